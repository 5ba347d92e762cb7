// A worker of upgrade.proof.test.ts. It runs on the SDK of the last release too, so it may use only what that SDK has. It prints
// a line for each event, each step that starts, and each job that it has enqueued.
import { connect, Worker } from "@corvo/sdk";

const corvo = connect();
const onEvent = ({ type, job, error }) => console.log(`event ${type} ${job?.id} ${JSON.stringify(`${error ?? ""}`)}`);
const worker = new Worker(corvo, { concurrency: 20, onEvent });

for (const queue of ["double", "double-later"]) worker.handle(queue, (value) => 2 * value);
worker.handle("workflows", async ({ n, sleepMs, childQueue }, job) => {
  await job.step("first", async () => {
    console.log(`step ${n}/first`);
    console.log(`enqueued ${(await corvo.enqueue("double", n)).id}`);
  });
  await job.sleep("sleep", sleepMs);
  const message = await job.waitFor("message");
  const doubled = await job.call("child", childQueue, n);
  return await job.step("last", () => {
    console.log(`step ${n}/last`);
    return `${message} ${doubled}`;
  });
});
await worker.run();
