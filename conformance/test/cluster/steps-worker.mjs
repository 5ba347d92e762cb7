// The worker of steps.proof.test.ts. It appends a line to a file whenever a step's function starts, and whenever a
// step has been recorded. The writes are synchronous, so they survive a kill.
import { openSync, writeSync } from "node:fs";
import { connect, defineJob, Worker } from "@corvo/sdk";

const journal = openSync(process.env.JOURNAL, "a");
const double = defineJob("double", { maxAttempts: 100, backoff: "none" });
const worker = new Worker(connect(), { concurrency: 100, leaseSeconds: 5, onEvent() {} });

worker.handle(double, (value) => 2 * value);
worker.handle("runs", async (n, job) => {
  async function increment(job, name, value) {
    const result = await job.step(name, () => {
      writeSync(journal, `started ${n}/${name} ${job.fence}\n`);
      return { value: value + 1, fence: job.fence };
    });
    // The handler can get a result before it is stored, but its next call returns only afterwards.
    await job.sleep(`after-${name}`, n % 200);
    writeSync(journal, `recorded ${n}/${name} ${result.fence}\n`);
    return result.value;
  }
  const a = await increment(job, "a", n);
  const first = await job.waitFor("first", { signal: "message" });
  const { b, child } = await job.all("middle", {
    b: (job) => increment(job, "b", a),
    child: (job) => job.call("child", double, a),
  });
  const second = await job.waitFor("second", { signal: "message" });
  const [x, y] = await job.callAll("children", double, [b, child]);
  return [first, second, await increment(job, "c", x + y)];
});
await worker.run();
