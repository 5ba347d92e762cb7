// Steps of chains and callbacks of batches are added later by the server, with the options that the request gave them.
import { beforeAll, expect, test } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve(withoutSearch);
});

const options = { priority: "high", max_retries: 9, retry_backoff: "fixed", tags: { team: "a" } };
const stored = { priority: 1, max_retries: 9, retry_backoff: "fixed", tags: { team: "a" } };

async function complete(queue: string): Promise<unknown> {
  const { job_id } = await server.rest.take(queue, 60);
  await server.rest.post(`ack/${job_id}`, {});
  return server.rest.job(job_id);
}

test("each step of a chain has its own options", async () => {
  const steps = [{ queue: "one" }, { queue: "two", options }, { queue: "three" }];
  await server.rest.post("enqueue", { queue: "one", chain: { steps, on_exit: { queue: "exit", options } } });
  await complete("one");
  expect(await complete("two")).toMatchObject(stored);
  expect(await complete("three")).toMatchObject({ priority: 2, max_retries: 3 });
  expect(await complete("exit")).toMatchObject(stored);
});

test("chain_config shows the options of the steps, and accepts them in the same form", async () => {
  const chain_config = { steps: [{ queue: "raw" }, { queue: "next", options }], on_exit: { queue: "exit", options } };
  await server.rest.post("enqueue", { queue: "raw", chain_config });
  expect(await complete("raw")).toMatchObject({ chain_config });
  expect(await complete("next")).toMatchObject(stored);
});

test("the callback of a batch has its options, however the batch was created", async () => {
  const batch = { callback_queue: "done", callback_options: options };
  await server.rest.post("enqueue/batch", { jobs: [{ queue: "member" }], batch });
  await complete("member");
  expect(await complete("done")).toMatchObject(stored);
  await server.rest.post(`batch/${(await server.rest.post("batch", batch)).json.batch_id}/seal`);
  expect(await complete("done")).toMatchObject(stored);
});

test.each([
  ["enqueue", { queue: "a", chain: { steps: [{ queue: "a", options }, { queue: "b" }] } }, "chain.steps[0].options"],
  [
    "enqueue",
    { queue: "a", chain: { steps: [{ queue: "a" }, { queue: "b", options: { retry_base_delay: "soon" } }] } },
    "chain.steps[1].options.retry_base_delay",
  ],
  ...[{ max_retries: "many" }, { priorty: "high" }, 7].map((wrong): [string, object, string] => [
    "enqueue",
    { queue: "a", chain_config: { steps: [{ queue: "a" }, { queue: "b", options: wrong }] } },
    "chain_config",
  ]),
  ["batch", { callback_options: options }, "callback_queue"],
  ["batch", { callback_queue: "q", callback_options: { delay_ms: -1 } }, "callback_options.delay_ms"],
])("invalid options are rejected with their field (%#)", async (path, body, field) => {
  expect(await server.rest.post(path, body)).toMatchObject({ status: 400, json: { field } });
});
