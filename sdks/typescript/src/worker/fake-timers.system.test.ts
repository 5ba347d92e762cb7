import { expect, onTestFinished, test, vi } from "vitest";
import { connect, Worker } from "../index.js";
import { TestServer } from "../testing/server.js";

test("a worker does its jobs and stops while fake timers stand still", async () => {
  const server = await TestServer.start();
  const client = connect({ url: server.url });
  onTestFinished(() => {
    vi.useRealTimers();
    client.close();
    return server.end();
  });
  vi.useFakeTimers();
  // Its last fetch would wait longer than the test may take.
  const worker = new Worker(client, { shutdownSignals: false, waitMs: 60_000 }).handle("q", (n) => n);
  const running = worker.run();
  expect([await client.call("q", 1), await client.call("q", 2)]).toEqual([1, 2]);
  worker.stop();
  await running;
}, 50_000);
