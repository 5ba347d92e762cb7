// SDKs send a frame with a new retry ID for every job, and the server remembers each of them.
import { randomUUID } from "node:crypto";
import { expect, test } from "vitest";
import { serve } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { withoutSearch } from "./small-files.js";

test("retry IDs never fill the memory, and do not push out an application's request ID", async () => {
  const server = await serve({ ...withoutSearch, "max-memory": "16MiB", durable: "false" });
  const own = { queue: "own", request_id: "chosen" };
  const { job_id } = (await server.rest.post("enqueue", own)).json;
  // The longest IDs that are allowed: together they would take more than the limit.
  const newId = () => `corvo-sdk-${randomUUID()}`.padEnd(128, "x");
  const produce = async (stream: Stream) => {
    for (let i = 0; i < 1_000; i++) {
      // All but the first of these jobs are duplicates, so only the retry IDs take memory.
      const { error } = await stream.ask({ retryId: newId(), enqueues: [{ queue: "q", uniqueKey: "only" }] });
      expect(error).toBe("");
    }
    stream.end();
  };
  await Promise.all(Array.from({ length: 80 }, () => produce(new Stream(server.rpc.worker))));
  expect((await server.rest.post("enqueue", own)).json.job_id).toBe(job_id);
}, 600_000);
