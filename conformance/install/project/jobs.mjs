// Runs jobs with a client and a worker, in Node, Bun or Deno. It mixes `import` and `require`, which can load two copies.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import process from "node:process";
import { connect, Worker } from "@corvo/sdk";

const { CorvoError, outcome, StepFailed } = createRequire(import.meta.url)("@corvo/sdk");
const client = connect();
const queue = (name) => `${name}-${process.pid}`;
const worker = new Worker(client, { onEvent() {} })
  .handle(queue("echo"), (payload) => payload)
  .handle(queue("discard"), () => outcome.discard())
  .handle(queue("steps"), async (value, job) => {
    const first = await job.step("first", () => value + 1);
    await job.sleep("sleep", 1);
    await assert.rejects(job.call("failing", queue("discard"), 0), StepFailed);
    return job.callAll("children", queue("echo"), [first, first + 1]);
  })
  .handle(queue("cancel"), async (_, { id, signal }) => {
    const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve));
    await client.cancel(id);
    await aborted;
    await client.signal(waiting.id, "aborted");
  })
  .handle(queue("wait"), (_, job) => job.waitFor("aborted"))
  .handle(queue("last"), async () => {
    await new Promise((resolve) => process.once("SIGTERM", resolve).kill(process.pid, "SIGTERM"));
    return "finished after SIGTERM";
  });
const running = worker.run();

const payloads = [...Array(200).keys(), "é".repeat(100_000)];
assert.deepEqual(await Promise.all(payloads.map((payload) => client.call(queue("echo"), payload))), payloads);
await assert.rejects(
  client.call(queue("discard"), 0),
  (error) => error instanceof CorvoError && !(error instanceof StepFailed),
);
assert.deepEqual(await client.call(queue("steps"), 1), [2, 3]);
const waiting = await client.enqueue(queue("wait"), 0);
await client.enqueue(queue("cancel"), 0);
assert.equal((await client.finished(waiting.id)).state, "completed");
const { id } = await client.enqueue(queue("last"), 0);
await running;
// The client stays open, because an idle connection must not keep the process alive.
console.log((await client.job(id)).result);
