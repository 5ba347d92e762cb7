import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { connectNodeAdapter } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test } from "vitest";
import { connect, Worker } from "./index.js";
import { during, gate } from "./testing/events.js";
import { type FakeServer, never } from "./testing/fake-server.js";
import { leased, serving } from "./testing/fake-worker.js";

async function listen(methods: FakeServer["worker"] = {}): Promise<string> {
  const server = createServer(connectNodeAdapter({ routes: (router) => router.service(WorkerService, methods) }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("heartbeats that a server does not answer go to the next one", async () => {
  const renewed = gate<string>();
  const { frame } = serving([leased(1)]);
  const silent = await listen({
    async *streamLifecycle(frames, { signal }) {
      for await (const one of frames) yield await frame(one, signal);
    },
    heartbeat: (_, { signal }) => never(signal),
  });
  const next = await listen({
    heartbeat({ jobs }) {
      for (const id of Object.keys(jobs)) renewed.open(id);
      return {};
    },
  });
  const client = connect({ url: [silent, next] });
  onTestFinished(client.close);
  const worker = new Worker(client, { signals: false, leaseSeconds: 3, onEvent: () => {} });
  worker.handle("q", () => renewed.promise);
  expect(await during(worker, () => renewed.promise)).toBe("job_1");
});
