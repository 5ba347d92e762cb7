// The step calls and the output of a handler, run by `work` without a server.

import { setImmediate, setTimeout } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "../../type-tests/zod.js";
import { recorder, work } from "../fakes/without-server.js";
import {
  captureConsole,
  defineJob,
  Interrupted,
  type JobContext,
  jobLogStream,
  outcome,
  type StandardSchema,
  StepFailed,
  Worker,
} from "../index.js";
import { gate } from "../testing/events.js";
import type { Delivery } from "../worker/delivery.js";
import { RecordCache, Records } from "./step-records.js";

type Program = (job: JobContext) => unknown;
const workerFor = (program: Program) => new Worker(recorder()).handle("q", (_, job) => program(job));
const run = (program: Program, options?: Parameters<typeof work>[3]) => work(workerFor(program), "q", {}, options);
const broken = () => Promise.reject(new Error("broken"));

test("a workflow is suspended and replayed, and runs each step and writes each line once", async () => {
  const translate = defineJob<string, string>("translate");
  const seen: string[] = [];
  const worker = workerFor(async ({ step, callAll, approval, waitFor, sleep, log, progress }) => {
    seen.push("start");
    try {
      log("begin");
      void progress({ percent: 1 });
      await step(
        "draft",
        ({ write, usage, key }) => {
          seen.push(key);
          for (const token of ["On ", "crows"]) {
            write(token);
            usage({ costUsd: 0.01 });
          }
        },
        { reserveUsd: 0.1 },
      );
      const texts = await callAll("translate", translate, ["de", "fr"]);
      const { approved } = await approval("review", "Publish?");
      const paid = await waitFor("paid");
      await sleep("embargo", 86_400_000);
      log.warn("done", { count: 2n });
      return { texts, approved, paid };
    } finally {
      seen.push("finally");
    }
  }).handle(translate, (to) => to.toUpperCase());
  const inputs = { signals: { paid: [5, 6] }, answers: { review: true }, children: { "translate/1": "given" } };
  expect(await work(worker, "q", {}, inputs)).toMatchObject({
    result: { texts: ["DE", "given"], approved: true, paid: 5 },
    usage: [{ costUsd: 0.02 }],
    progress: [{ percent: 1 }],
    steps: { length: 6 },
    unreadSignals: [{ name: "paid", value: 6 }],
    output: [
      { text: "begin" },
      { step: "draft", text: "On crows", reset: true },
      { level: "warn", data: { count: "2" } },
    ],
  });
  expect(seen).toEqual(["start", "job_0/1/draft", "finally", ...Array(3).fill(["start", "finally"]).flat()]);
});

test("a result passes through JSON the first time too, and a schema restores or rejects it", async () => {
  const { error, outcome } = await run(async (job) => {
    expect((await job.step("plain", () => new Date(0))) satisfies string).toBe("1970-01-01T00:00:00.000Z");
    expect(await job.step("parsed", () => new Date(0), { schema: z.coerce.date() })).toEqual(new Date(0));
    await job.step("total", () => 5, { schema: z.string() });
  });
  expect([outcome, String(error)]).toEqual(["fail", expect.stringContaining('Step "total" returned a value')]);
  const schemas = [z.string(), z.coerce.date()];
  const changed = await run(async (job) => {
    await job.step("total", () => "many", { schema: schemas.shift() as StandardSchema });
    await job.sleep("replay", 1);
  });
  expect(String(changed.error)).toContain('STEP_CHANGED in step "total"');
});

test("an answer applies only to the recorded question, which may contain a lone surrogate", async () => {
  const ask = (...questions: string[]) => run((job) => job.approval("a", questions.shift()!), { answers: { a: true } });
  expect(String((await ask("Refund $5?", "Refund $5000?")).error)).toContain('STEP_CHANGED in step "a"');
  expect(await ask("Refund \ud83d?", "Refund \ud83d?")).toMatchObject({ result: { approved: true } });
});

test("the handler sees a step's error only after the last attempt, and middleware and onError see it once", async () => {
  const seen: unknown[] = [];
  const worker = new Worker(recorder(), { onError: (error) => void seen.push(`onError ${error}`) })
    .use((_, next) => next().catch((error) => seen.push(`middleware ${error}`) && Promise.reject(error)))
    .handle("q", (_, job) => job.step("ship", broken).catch((error) => error instanceof StepFailed && error.message));
  expect(await work(worker, "q", {})).toMatchObject({ outcome: "fail", steps: [{ state: "open", failures: 1 }] });
  expect(seen).toEqual(["onError Error: broken", "middleware Error: broken"]);
  expect(await work(worker, "q", {}, { attempt: 3 })).toMatchObject({ result: 'Step "ship" failed: broken' });
});

test.each<[string, Program, object]>([
  [
    "an outcome from a step applies to the job",
    (job) => job.step("a", () => outcome.snooze({ delayMs: 5 })),
    { outcome: "snooze", steps: [{ state: "open", failures: 0 }] },
  ],
  [
    "a wait that is not awaited yet does not suspend the job",
    async (job) => {
      const later = job.waitFor("later");
      await setTimeout(20);
      await job.step("a", () => 1);
      await later;
    },
    { outcome: "suspend", steps: [{ state: "open" }, { name: "a" }] },
  ],
  [
    "a step that is not awaited is still recorded",
    (job) => void job.step("a", () => setTimeout(5, 1)),
    { outcome: "complete", steps: [{ result: 1 }] },
  ],
  [
    "a failure that is awaited late is not an unhandled rejection",
    async (job) => {
      const failing = job.step("a", () => outcome.discard());
      await job.step("b", () => setTimeout(20));
      await failing;
    },
    { outcome: "fail", error: { step: "a" } },
  ],
  [
    "a failure lets running steps finish, but starts no new step",
    (job) =>
      Promise.all([job.step("a", broken), job.step("b", () => setTimeout(5)).then(() => job.step("c", () => 1))]),
    { outcome: "fail", steps: [{ state: "open" }, { name: "b", state: "completed" }] },
  ],
  [
    "a branch continues while another waits",
    (job) =>
      Promise.all([job.callAll("part", "other", [1, 2]), job.sleep("nap", 5).then(() => job.step("a", () => 1))]),
    { outcome: "suspend", steps: { length: 4 } },
  ],
  [
    "a race times out",
    async (job) => job.first("race", { children: [await job.start("a", "other", 1)], timeoutMs: 5 }),
    { result: { kind: "timeout" } },
  ],
  ["a list without results is stored", (job) => job.step("a", () => Promise.all([undefined])), { result: [null] }],
  ["an empty list of children needs no wait", (job) => job.callAll("part", "other", []), { result: [] }],
])("%s", async (_, program, expected) => {
  expect(await run(program)).toMatchObject(expected);
});

test.each<[string, Program]>([
  ["DUPLICATE_STEP", (job) => job.sleep("x", 1).then(() => job.sleep("x", 1))],
  ["NESTED_STEP", (job) => job.step("outer", () => setTimeout(1).then(() => job.sleep("x", 1)))],
  ["TOO_LARGE", (job) => job.callAll("x", "other", Array(10_001).fill(1))],
  ["INVALID_VALUE", (job) => job.step("x", () => 1, { maxAttempts: 0 })],
  ["INVALID_VALUE", (job) => job.step("x", () => 1, { timeoutMs: -1 })],
  ["INVALID_VALUE", (job) => job.sleepUntil("x", "2030-01-01T09:00")],
  ["INVALID_VALUE", (job) => job.sleep("x", Number.NaN)],
  ["INVALID_VALUE", (job) => job.waitFor("x", { timeout: 1 } as object)],
  ["INVALID_VALUE", (job) => job.call("x", "other", 1, { agent: { maxIterations: 0.5 } })],
])("%s names the step, and the handler cannot swallow it (%#)", async (reason, program) => {
  const { error } = await run((job) => Promise.resolve(program(job)).catch(() => {}));
  expect(String(error)).toMatch(new RegExp(`${reason} in step "x(/0)?"`));
});

test("a suspension returns to middleware and leaves the signal alone, and a late branch runs no step", async () => {
  const slow = gate();
  const [late, after] = [vi.fn(), vi.fn()];
  const worker = workerFor((job) => Promise.all([job.waitFor("go"), slow.promise.then(() => job.step("late", late))]));
  worker.use(async (job, next) => after(await next(), job.signal.aborted));
  expect(await work(worker, "q", {})).toMatchObject({ outcome: "suspend" });
  slow.open();
  await setImmediate();
  expect([late.mock.calls, after.mock.calls]).toEqual([[], [[undefined, false]]]);
});

test.each(["all", "allSettled", "race", "any"] as const)(
  "Promise.%s settles at a suspension, which waits for the handler's cleanup",
  async (combinator) => {
    const seen: unknown[] = [];
    const { outcome } = await run(async (job) => {
      try {
        const waits = [job.waitFor("a"), job.waitFor("b")];
        await (Promise[combinator] as typeof Promise.all)(waits);
        await waits[0];
      } finally {
        seen.push(await job.step("refund", () => "refunded").catch((error) => error instanceof Interrupted));
        seen.push(await job.commit({}).catch((error) => error.reason));
        seen.push(await setTimeout(5, "released"));
      }
    });
    expect([outcome, seen]).toEqual(["suspend", [true, "SUSPENDED", "released"]]);
  },
);

const originalEmit = process.emit;

test("branches that nobody awaits are unwound without an unhandled rejection", async () => {
  const [unhandled, released] = [vi.fn(), vi.fn()];
  process.on("unhandledRejection", unhandled);
  onTestFinished(() => void process.off("unhandledRejection", unhandled));
  const branch = (job: JobContext, name: string) => job.waitFor(name).finally(released);
  await run(async (job) => {
    const [a, b] = [branch(job, "a"), branch(job, "b")];
    void Promise.any([branch(job, "c")]);
    await a;
    await b;
  });
  expect(await run((job) => void branch(job, "left behind"))).toMatchObject({ outcome: "complete" });
  await setTimeout(1);
  expect([released.mock.calls.length, unhandled.mock.calls]).toEqual([4, []]);
  // Libraries such as signal-exit replace `process.emit` with the function that they saw when they were imported.
  process.emit = originalEmit;
  await run((job) => void branch(job, "after another library"));
  await setTimeout(1);
  expect(unhandled).not.toHaveBeenCalled();
  // Other errors still reach the listeners. The test runner's own listener would fail the run.
  const listeners = process.listeners("unhandledRejection").filter((one) => one !== unhandled);
  for (const listener of listeners) process.off("unhandledRejection", listener);
  void broken();
  await setTimeout(1);
  for (const listener of listeners) process.on("unhandledRejection", listener);
  expect(unhandled).toHaveBeenCalledOnce();
});

test.each<[string, Program]>([
  [
    "keeps calling steps",
    async (job) => {
      for (;;) await job.waitFor("go").catch(() => {});
    },
  ],
  ["still running", (job) => new Promise((resolve) => job.waitFor("go").then(resolve))],
])("a job is suspended although its handler never returns: %s", async (warning, program) => {
  const spy = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => spy.mockRestore());
  // The grace period must not end before the calls are used up, however slow the machine is.
  const withGrace: Program = (job) => {
    if (warning === "keeps calling steps") (job as Delivery).backend.stuckGraceMs = 600_000;
    return program(job);
  };
  expect(await run(withGrace)).toMatchObject({ outcome: "suspend" });
  expect(spy.mock.calls).toEqual([[expect.stringContaining(warning), "CorvoWarning"]]);
});

test("long text is split between characters, and values that do not fit become warnings", async () => {
  const text = `a${"🐦".repeat(50_000)}`;
  const { output } = await run((job) => {
    job.data(text);
    job.data(1n);
    job.write(text);
  });
  expect(output.splice(0, 2)).toMatchObject([{ level: "warn" }, { level: "warn" }]);
  expect(output.map((entry) => entry.text).join("")).toBe(text);
  expect(Math.max(...output.map((entry) => Buffer.byteLength(entry.text)))).toBeLessThanOrEqual(65_536);
});

test("loggers find their own job and step while jobs run in parallel", async () => {
  const print = vi.spyOn(console, "error").mockImplementation(() => {});
  onTestFinished(() => print.mockRestore());
  onTestFinished(captureConsole());
  const stream = jobLogStream();
  const logs = async (name: string) => {
    const { output } = await run(async (job) => {
      await job.step(name, () => setTimeout(1).then(() => console.error("in %s", name)));
      stream.write(`{"level":40,"pid":1,"msg":"${name}","order":7}\n`);
      stream.write({ level: "verbose", message: name });
    });
    expect(output).toMatchObject([
      { step: name, level: "error", text: `in ${name}` },
      { step: "", level: "warn", text: name, data: { order: 7 } },
      { level: "debug", text: name },
    ]);
  };
  await Promise.all([logs("a"), logs("b")]);
  expect(print).toHaveBeenCalledTimes(2);
});

test("a recorder lists the signals that were sent", async () => {
  const client = recorder();
  await client.signal({ queue: "q", uniqueKey: "k" }, "paid");
  expect(client.signals).toEqual([{ job: { queue: "q", uniqueKey: "k" }, name: "paid", value: true }]);
});

test("a full cache evicts the job that left first", () => {
  const cache = new RecordCache(2 * new Records().bytes);
  for (const id of ["a", "b", "a", "c"]) cache.put(id, new Records());
  expect(["a", "b", "c"].filter((id) => cache.take(id))).toEqual(["a", "c"]);
});
