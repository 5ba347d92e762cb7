// Signals that reach a wait which has lost a race, with a real server, because they must arrive in the middle of a step.
import { setImmediate } from "node:timers/promises";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { serveInRealTime } from "../../../../server/test/harness.js";
import { connect, type JobContext, Worker } from "../index.js";

const started = await serveInRealTime();
afterAll(() => started.stop());

/** `remind` is a step during which the signal `paid` arrives. */
type Program = (job: JobContext, remind: (name?: string) => Promise<unknown>) => Promise<unknown>;

let queues = 0;

/** Returns the job's result or error. */
async function run(program: Program): Promise<unknown> {
  const [corvo, queue] = [connect({ url: started.url }), `signals-${queues++}`];
  const worker = new Worker(corvo, { shutdownSignals: false }).handle(queue, (_, job) =>
    program(job, (name = "remind") => job.step(name, () => corvo.signal(job.id, "paid", name).then(() => {}))),
  );
  const running = worker.run();
  onTestFinished(() => Promise.all([worker.stop(), running]).then(corvo.close));
  return corvo.call(queue, {}, { maxAttempts: 1 }).catch((error: Error) => error.message);
}

const paid = (job: JobContext, name: string, timeoutMs?: number) => job.waitFor(name, { signal: "paid", timeoutMs });

test.each<[string, (job: JobContext) => Promise<unknown>]>([
  ["a wait", (job) => Promise.race([paid(job, "early"), job.sleep("day", 1)])],
  ["a chained wait", (job) => Promise.race([paid(job, "early").then(String), job.sleep("day", 1).then(String)])],
  ["a function's wait", (job) => Promise.race([(async () => [await paid(job, "early")])(), job.sleep("day", 1)])],
  [
    "an abandoned wait",
    (job) => Promise.all([paid(job, "early"), job.sleep("day", 1).then(() => Promise.reject())]).catch(() => {}),
  ],
])("a later wait fails if %s that nobody awaits any more has taken its signal", async (_, race) => {
  for (const isSuspended of [false, true]) {
    const error = await run(async (job, remind) => {
      await race(job);
      await remind();
      if (isSuspended) await job.sleep("pause", 100);
      return paid(job, "late", 300);
    });
    expect(error).toMatch(/SIGNAL_MISSED in step "late".*"paid".*"early".*job\.first/);
  }
});

test.each<[string, Program]>([
  [
    "uses job.first",
    async (job, remind) => {
      await job.first("early", { signals: ["paid"], timeoutMs: 1 });
      await remind("second");
    },
  ],
  [
    "awaits the loser again",
    async (job, remind) => {
      const early = paid(job, "early");
      await Promise.race([early, job.sleep("day", 1)]);
      await remind();
      await remind("second");
      await early;
    },
  ],
  [
    "runs a step in the losing branch",
    async (job, remind) => {
      const branch = paid(job, "early").then(() => remind("second"));
      await Promise.race([branch, job.sleep("day", 1)]);
      await remind();
      await branch;
    },
  ],
  [
    "waits in parallel with other steps",
    async (job, remind) => {
      // The branch continues only in the next turn of the event loop, so its signal leads to no step right away.
      const listen = async () => setImmediate(await paid(job, "early"));
      await Promise.all([listen(), job.sleep("day", 1).then(() => remind())]);
      await remind("second");
    },
  ],
])("a handler that %s gets the next signal", async (_, program) => {
  expect(await run((job, remind) => program(job, remind).then(() => paid(job, "late")))).toBe("second");
});
