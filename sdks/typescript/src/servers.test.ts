import { once } from "node:events";
import { createServer as createHttp2Server } from "node:http2";
import { type AddressInfo, createServer } from "node:net";
import { Code, ConnectError, createRouterTransport, type Transport } from "@connectrpc/connect";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { AckOutcome, type LifecycleStreamRequest, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { serveInRealTime } from "../../../server/test/harness.js";
import { CorvoClient } from "./client.js";
import { connect, Worker } from "./index.js";
import { type ProbeConnection, probeLeader } from "./leader-probe.js";
import { Servers } from "./servers.js";
import { during, Events } from "./testing/events.js";
import { never } from "./testing/fake-server.js";

/** Three servers in memory. Any takes any call; streams are for the leader. */
class FakeCluster {
  readonly down = new Set<string>();
  leader = "http://c";
  /** The address that the others tell for the leader. */
  named: string | undefined;
  readonly log: string[] = [];
  readonly frames: LifecycleStreamRequest[] = [];
  readonly probed: string[] = [];
  jobs = 1;
  /** Acknowledgements whose answers get lost, with the leader. */
  lost = 0;

  constructor(readonly urls = ["http://a", "http://b"]) {}

  readonly open = (url: string): Transport =>
    createRouterTransport(({ service }) =>
      service(WorkerService, {
        enqueue: (_, { responseHeader }) => {
          this.reach(url, "enqueue");
          if (url !== this.leader) responseHeader.set("Corvo-Leader", this.named ?? this.leader);
          return { jobId: "job_1", status: "pending" };
        },
        streamLifecycle: (frames, { signal, requestHeader }) =>
          this.stream(url, frames, signal, requestHeader.has("x-corvo-proxy-stream")),
      }),
    );

  private reach(url: string, what: string): void {
    this.log.push(`${what} ${url.slice(7)}`);
    if (this.down.has(url)) throw new ConnectError("connection refused", Code.Unavailable);
  }

  private async *stream(
    url: string,
    frames: AsyncIterable<LifecycleStreamRequest>,
    signal: AbortSignal,
    proxy: boolean,
  ) {
    this.reach(url, proxy ? "proxied stream" : "stream");
    if (url !== this.leader && !proxy) {
      yield { error: "NOT_LEADER", leaderAddr: this.named ?? `${this.leader}/` };
      return;
    }
    for await (const frame of frames) {
      if (frame.acks.length > 0) {
        this.frames.push(frame);
        if (this.lost-- > 0) {
          this.down.add(this.leader);
          this.leader = "http://b";
          throw new ConnectError("the connection broke", Code.Unavailable);
        }
        yield { outcomes: frame.acks.map(() => AckOutcome.ACKED) };
      } else if (this.jobs-- > 0)
        yield { jobs: [{ jobId: "job_1", queue: "q", payloadJson: "1", attempt: 1, fence: 1n }] };
      else await never(signal);
    }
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

test("a 404 of a proxy, for example while its routes change, is an outage: the next server is asked", async () => {
  const proxy = createHttp2Server().on("stream", (stream) => stream.respond({ ":status": 404 }, { endStream: true }));
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const server = await serveInRealTime();
  const client = connect({ url: [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, server.url] });
  try {
    const events = new Events();
    const worker = new Worker(client, { signals: false, onEvent: events.onEvent }).handle("q", () => {});
    await during(worker, async () => {
      await connect({ url: server.url }).enqueue("q", 1);
      await events.until("acked");
    });
  } finally {
    client.close();
    proxy.close();
    await server.stop();
  }
});

const work = async (cluster: FakeCluster) => {
  const events = new Events();
  const worker = new Worker(cluster.client(), { signals: false, onEvent: events.onEvent }).handle("q", () => {});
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

test("a producer moves to the leader after a probe", async () => {
  const cluster = new FakeCluster();
  await produce(cluster);
  expect(cluster.log).toEqual(["enqueue a", "enqueue c", "enqueue c"]);
});

test("a leader that fails its probe gets no call, and is not probed again at once", async () => {
  const cluster = new FakeCluster();
  cluster.down.add(cluster.leader);
  await produce(cluster);
  expect(cluster.log).toEqual(["enqueue a", "enqueue a", "enqueue a"]);
  expect(cluster.probed).toEqual([cluster.leader]);
});

test.each(["http://c", "no URL"])("a producer with TLS ignores the leader %s", async (named) => {
  const cluster = new FakeCluster(["https://a"]);
  cluster.named = named;
  await produce(cluster);
  expect(cluster.probed).toEqual([]);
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

test("a worker goes to the leader that a server names, without an error", async () => {
  const cluster = new FakeCluster();
  const events = await work(cluster);
  expect(cluster.log.slice(0, 2)).toEqual(["stream a", "stream c"]);
  expect(events.of("connection_lost")).toEqual([]);
});

test("an acknowledgement whose answer was lost with the leader is sent unchanged to the next one", async () => {
  const cluster = new FakeCluster();
  cluster.lost = 1;
  const events = await work(cluster);
  expect(cluster.frames.map(({ retryId, acks }) => [retryId, acks.length])).toEqual(
    Array(2).fill([cluster.frames[0].retryId, 1]),
  );
  expect(cluster.frames[0].retryId).not.toBe("");
  expect(events.of("ack_refused")).toEqual([]);
});

test("a leader that only the servers can reach gets its streams through one of them", async () => {
  const cluster = new FakeCluster(["http://a"]);
  cluster.named = "http://inside";
  cluster.down.add("http://inside");
  await work(cluster);
  expect(cluster.log).toContain("proxied stream a");
});

test.each(["https://a", "HTTPS://a"])("credentials do not go from %s to a server without TLS", async (url) => {
  const cluster = new FakeCluster([url]);
  await work(cluster);
  expect(cluster.log.filter((line) => !line.endsWith("/a"))).toEqual([]);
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
