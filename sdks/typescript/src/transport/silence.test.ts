// Outages in which nothing closes or refuses a connection, as when a machine freezes or is cut off.
import { EnqueueOutcome } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { connect, Worker } from "../index.js";
import { CuttingProxy } from "../testing/cutting-proxy.js";
import { during, gate } from "../testing/events.js";
import { type FakeServer, listen, never } from "../testing/fake-server.js";
import { leased, serving } from "../testing/fake-worker.js";
import { Http2Connection } from "./http2-connection.js";

/** Starts a server behind a proxy. Its jobs get its name as their ID. */
async function node(name: string, methods: FakeServer["worker"] = {}, frame?: FakeServer["frame"]) {
  const port = await listen({
    frame: (one, signal) => frame?.(one, signal) ?? added(name),
    worker: { heartbeat: () => ({}), ...methods },
  });
  const proxy = await CuttingProxy.start({ host: "127.0.0.1", port });
  onTestFinished(() => proxy.end());
  return proxy;
}

const added = (id: string) => ({ enqueuedJobIds: [id], enqueueOutcomes: [EnqueueOutcome.PENDING] });

function clientOf(...nodes: CuttingProxy[]) {
  // A PING would notice the silence only after 11 s.
  const client = connect({ url: nodes.map(({ url }) => url), requestTimeoutMs: 14_000 });
  onTestFinished(client.close);
  return client;
}

/** Lets the seconds of the PING timer pass a hundred times as fast. */
function hurryPings(): void {
  const spy = vi.spyOn(Http2Connection, "secondMs", "get").mockReturnValue(10);
  onTestFinished(() => spy.mockRestore());
}

test("a call moves from a silent node to one that serves", async () => {
  const nodes = [await node("a"), await node("b"), await node("c")];
  const client = clientOf(...nodes);
  expect((await client.enqueue("q", 1)).id).toBe("a");
  nodes[0].mute = nodes[1].mute = true;
  expect((await client.enqueue("q", 1)).id).toBe("c");
});

test("a slow call stays with a node that serves", async () => {
  const checked = gate<void>();
  const slow = await node(
    "a",
    {
      getServerInfo() {
        setTimeout(checked.open, 800); // the client would have left by then
        return { features: ["flow"] };
      },
    },
    () => checked.promise.then(() => added("a")),
  );
  expect((await clientOf(slow, await node("b")).enqueue("q", 1)).id).toBe("a");
});

test("an acknowledgement moves from a node that answers PINGs but serves nothing", async () => {
  const acked = gate<string>();
  const { frame } = serving([leased(1)]);
  const cutOff = await node("a", { getServerInfo: (_, { signal }) => never(signal) }, (one, signal) =>
    one.acks.length > 0 ? never(signal) : frame!(one, signal),
  );
  const worker = new Worker(clientOf(cutOff, await node("b", {}, serving([]).frame)), {
    shutdownSignals: false,
    onEvent(event) {
      if (event.type === "acked") acked.open("acked");
      if (event.type === "connection_lost" && !event.error.message.includes("another node"))
        acked.open(event.error.message);
    },
  });
  worker.handle("q", () => {});
  expect(await during(worker, () => acked.promise)).toBe("acked");
});

test("an idle worker outlasts a silence of several PINGs, and then works again", async () => {
  hurryPings();
  const handled = gate<string>();
  let losses = 0;
  const { frame } = serving([leased(1)]);
  const only: CuttingProxy = await node("a", {}, (one, signal) => {
    if (losses >= 3) return frame!(one, signal);
    only.mute = true;
    return never(signal);
  });
  const worker = new Worker(clientOf(only), {
    shutdownSignals: false,
    onEvent({ type }) {
      if (type === "connection_lost" && ++losses === 3) only.mute = false;
    },
  });
  worker.handle("q", () => handled.open("handled"));
  expect(await during(worker, () => handled.promise)).toBe("handled");
});

test("calls with short time limits do not keep a dead connection open", async () => {
  hurryPings();
  const only = await node("a");
  const client = connect({ url: only.url, tries: 1 });
  onTestFinished(client.close);
  only.mute = true;
  const reason = () => client.enqueue("q", 1, { requestTimeoutMs: 30 }).catch((error) => error.reason);
  while (only.connections < 2) expect(await reason()).toMatch(/TIMEOUT|UNAVAILABLE/);
});
