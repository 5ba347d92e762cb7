import { expect, test } from "vitest";
import { serve } from "./harness.js";

test("a test server's time stands still, and advance and idle wait for the consequences", async () => {
  const server = await serve();
  const { rest } = server;
  const scheduled_at = new Date(server.clock.nowMs() + 10_000).toISOString();
  await rest.post("/api/v1/enqueue", { queue: "later", payload: {}, scheduled_at });
  const fetched = rest.post("/api/v1/fetch", { queues: ["later"], worker_id: "w", timeout: 20 });
  await server.whenFetchesWait();
  await server.advance(9_999);
  await server.whenFetchesWait();
  await server.advance(1);
  expect((await fetched).status).toBe(200);
  await server.stop();
});
