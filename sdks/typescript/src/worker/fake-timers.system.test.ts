import { expect, onTestFinished, test, vi } from "vitest";
import { connect, Worker } from "../index.js";
import { TestServer } from "../testing/server.js";

test("a worker does its jobs, and a client reads them, while fake timers stand still", async () => {
  const server = await TestServer.start();
  const client = connect({ url: server.url });
  onTestFinished(() => {
    vi.useRealTimers();
    vi.unstubAllGlobals();
    client.close();
    return server.end();
  });
  vi.useFakeTimers();
  // Jest also stops these two, although not for Node's own modules.
  vi.stubGlobal("process", Object.create(process, { nextTick: { value: () => {} } }));
  vi.stubGlobal("queueMicrotask", () => {});
  // Its last fetch would wait longer than the test may take.
  const worker = new Worker(client, { shutdownSignals: false, waitMs: 60_000 }).handle("q", (n, job) =>
    job.step("one", () => n),
  );
  const running = worker.run();
  expect([await client.call("q", 1), await client.call("q", 2)]).toEqual([1, 2]);
  const { id } = await client.enqueue("other", 1);
  expect(await Promise.all(Array.from({ length: 40 }, () => client.job(id)))).toHaveLength(40);
  worker.stop();
  await running;
  vi.runAllTimers(); // This throws if a timer repeats for ever.
}, 50_000);
