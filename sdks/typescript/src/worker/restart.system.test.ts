import { afterAll, beforeAll, expect, test } from "vitest";
import { connect, Worker } from "../index.js";
import { Events } from "../testing/events.js";
import { TestServer } from "../testing/server.js";

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.end());

test("a worker waits for a server that is not there yet", async () => {
  await server.kill();
  const client = connect({ url: server.url, backoff: { baseMs: 10, capMs: 50 }, tries: 1_000 });
  const events = new Events();
  const worker = new Worker(client, { shutdownSignals: false, onEvent: events.onEvent }).handle("early", () => {});
  const run = worker.run();
  expect(await events.until("connection_lost", 3)).toMatchObject(
    Array(3).fill({ during: "fetch", error: { reason: "UNAVAILABLE" } }),
  );
  const adding = client.enqueue("early", 1);
  await server.start();
  await adding;
  await events.until("acked");
  await server.kill();
  await events.until("connection_lost", events.of("connection_lost").length + 1);
  worker.stop(); // even while the server does not respond
  await run;
  client.close();
});
