import { expect, onTestFinished, test } from "vitest";
import { Client } from "../src/core/client.js";
import { FakeServer } from "./support/fake-server.js";

test.each([
  ["UNAVAILABLE", 1],
  ["SHUTTING_DOWN", 1],
  ["OUTCOME_UNKNOWN", 0],
])("after %s, the next server gets the call %i times", async (reason, times) => {
  const [first, next] = [await new FakeServer().start(), await new FakeServer().start()];
  first.on("POST /api/v1/enqueue", 503, { error: "not now", reason });
  next.on("POST /api/v1/enqueue", 201, {});
  const servers = [first.url, next.url];
  const client = new Client({ servers, apiKey: "", namespace: "", validateOnly: false, timeoutMs: 60_000 });
  onTestFinished(async () => {
    client.close();
    await Promise.all([first.stop(), next.stop()]);
  });
  const status = await client.call("enqueue").then(
    (answer) => answer.status,
    (refusal) => refusal.status,
  );
  expect([status, next.seen.length]).toEqual([times === 1 ? 201 : 503, times]);
});
