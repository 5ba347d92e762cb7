import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { Code, ConnectError, createRouterTransport } from "@connectrpc/connect";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { AckOutcome, type LifecycleStreamRequest, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { serveInRealTime } from "../../../../server/test/harness.js";
import { CorvoClient } from "../client/client.js";
import { connect, Worker } from "../index.js";
import { during, Events } from "../testing/events.js";
import { never } from "../testing/fake-server.js";
import { leased } from "../testing/fake-worker.js";
import { frameMethod } from "./frames.js";
import { type ProbeConnection, probeLeader } from "./leader-probe.js";
import { Servers } from "./servers.js";

/** Three servers in memory. Any of them takes any call. */
class FakeCluster {
  readonly down = new Set<string>();
  leader = "http://c";
  /** The address that the others tell for the leader. */
  named: string | undefined;
  readonly log: string[] = [];
  readonly frames: LifecycleStreamRequest[] = [];
  readonly probed: string[] = [];
  jobs = 1;
  /** Acknowledgements whose responses get lost, together with their server. */
  lost = 0;

  constructor(readonly urls = ["http://a", "http://b"]) {}

  readonly open = (url: string) => ({
    transport: createRouterTransport(({ rpc }) => {
      rpc(WorkerService.method.getServerInfo, () => ({ features: ["flow"] }));
      rpc(WorkerService.method.enqueue, (_, { responseHeader }) => {
        this.reach(url, "enqueue");
        if (url !== this.leader) responseHeader.set("Corvo-Leader", this.named ?? this.leader);
        return { jobId: "job_1", status: "pending" };
      });
      rpc(frameMethod, (frame, { signal }) => this.frame(url, frame, signal));
    }),
  });

  private reach(url: string, what: string): void {
    this.log.push(`${what} ${url.slice(7)}`);
    if (this.down.has(url)) throw new ConnectError("connection refused", Code.Unavailable);
  }

  private frame(url: string, frame: LifecycleStreamRequest, signal: AbortSignal) {
    this.reach(url, "frame");
    if (frame.acks.length === 0) return this.jobs-- > 0 ? { jobs: [leased(1)] } : never(signal);
    this.frames.push(frame);
    if (this.lost-- > 0) this.down.add(url);
    this.reach(url, "response");
    return { outcomes: frame.acks.map(() => AckOutcome.ACKED) };
  }

  client(): CorvoClient {
    const probe = async (leader: string) => {
      this.probed.push(leader);
      return !this.down.has(leader);
    };
    const { transport } = new Servers(this.urls, this.open, { probe });
    return new CorvoClient({ transport, backoff: { baseMs: 1, capMs: 5 } });
  }
}

const work = async (cluster: FakeCluster) => {
  const events = new Events();
  const worker = new Worker(cluster.client(), { shutdownSignals: false, onEvent: events.onEvent }).handle(
    "q",
    () => {},
  );
  await during(worker, () => events.until("acked"));
  return events;
};

test("a call that one server does not answer goes to the next, and later calls stay there", async () => {
  const cluster = new FakeCluster();
  cluster.down.add("http://a");
  const client = cluster.client();
  await client.enqueue("q", 1);
  await client.enqueue("q", 1);
  expect(cluster.log).toEqual(["enqueue a", "enqueue b", "enqueue b"]);
});

/** Adds a job each second, three times. */
async function produce(cluster: FakeCluster): Promise<void> {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const client = cluster.client();
  for (let i = 0; i < 3; i++) {
    await client.enqueue("q", 1);
    await vi.advanceTimersByTimeAsync(1000);
  }
}

test("a leader that fails its probe gets no call, and is not probed again at once", async () => {
  const cluster = new FakeCluster();
  cluster.down.add(cluster.leader);
  await produce(cluster);
  expect(cluster.log).toEqual(["enqueue a", "enqueue a", "enqueue a"]);
  expect(cluster.probed).toEqual([cluster.leader]);
});

test.each([
  ["https://a", "http://c"],
  ["HTTPS://a", "http://c"],
  ["https://a", "no URL"],
])("a client of %s ignores the leader %s", async (url, named) => {
  const cluster = new FakeCluster([url]);
  cluster.named = named;
  await produce(cluster);
  expect(cluster.probed).toEqual([]);
});

test.each([
  ["a", "http://c", []],
  ["a", "https://c", ["https://c"]],
  ["a,c", "http://c", ["http://c"]],
  ["other", "http://c", ["http://c"]],
])("no proxy can read a credential only because of a leader (NO_PROXY=%s, %s)", async (noProxy, named, probed) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("http_proxy", "proxy:3128").stubEnv("https_proxy", "proxy:3128").stubEnv("no_proxy", noProxy);
  const cluster = new FakeCluster(["http://a"]);
  cluster.named = named;
  await produce(cluster);
  expect(cluster.probed.slice(0, 1)).toEqual(probed);
});

test("a leader fails its probe if it sees another caller, as when a proxy adds the namespace", async () => {
  const node = (namespace: string): ProbeConnection => {
    const { unary } = createRouterTransport(({ rpc }) => {
      rpc(WorkerService.method.getServerInfo, () => ({ clusterId: "1" }));
      rpc(AuthService.method.whoAmI, () => ({ principal: "app", role: "admin", namespace }));
    });
    return { withCredential: unary, withoutCredential: unary, close() {} };
  };
  expect(await probeLeader(node("acme"), node("acme"))).toBe(true);
  expect(await probeLeader(node("default"), node("acme"))).toBe(false);
});

test("an acknowledgement whose answer was lost with its server is sent unchanged to the next one", async () => {
  const cluster = new FakeCluster();
  cluster.lost = 1;
  const events = await work(cluster);
  expect(cluster.frames.map(({ retryId, acks }) => [retryId, acks.length])).toEqual(
    Array(2).fill([cluster.frames[0].retryId, 1]),
  );
  expect(cluster.frames[0].retryId).not.toBe("");
  expect(events.of("ack_refused")).toEqual([]);
});

test("a server that never completes its connection is left for the next", async () => {
  const silent = createServer().listen(0, "127.0.0.1"); // accepts, but says nothing in the TLS handshake
  await once(silent, "listening");
  const server = await serveInRealTime();
  const client = connect({ url: [`https://127.0.0.1:${(silent.address() as AddressInfo).port}`, server.url] });
  try {
    expect(await client.enqueue("q", 1)).toMatchObject({ status: "pending" });
  } finally {
    client.close();
    silent.close();
    await server.stop();
  }
});
