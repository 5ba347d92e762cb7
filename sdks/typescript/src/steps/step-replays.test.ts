// What a handler sees of races, failures and cancellations, run by `work` without a server.
import { setTimeout } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { z } from "../../type-tests/zod.js";
import { recorder, work } from "../fakes/without-server.js";
import { JobCancelled, type JobContext, outcome, StepFailed, type StepRun, Worker } from "../index.js";
import { gate } from "../testing/events.js";

type Program = (job: JobContext) => unknown;
const workerFor = (program: Program) => new Worker(recorder()).handle("q", (_, job) => program(job));
const run = (program: Program, options?: Parameters<typeof work>[3]) => work(workerFor(program), "q", {}, options);
const soldOut = () => outcome.discard({ cause: "sold out" });

test.each<[string, (job: JobContext) => Promise<unknown>]>([
  ["a slower function", (job) => job.step("hotel", () => setTimeout(10))],
  ["two functions", (job) => job.step("search", () => setTimeout(5)).then(() => job.step("hotel", () => 1))],
  ["a slow read", (job) => setTimeout(20, 1, { signal: job.signal }).then(() => job.step("hotel", () => 1))],
])("every run of a catch block sees what a parallel branch with %s has done", async (_, bookHotel) => {
  const seen: string[][] = [];
  const { steps } = await run(async (job) => {
    const booked: string[] = [];
    try {
      await Promise.all([
        job.step("flight", soldOut).then(() => booked.push("flight")),
        bookHotel(job).then(() => booked.push("hotel")),
      ]);
    } catch (error) {
      if (!(error instanceof StepFailed)) throw error;
      seen.push([...booked]);
      for (const name of booked) await job.step(`undo-${name}`, () => 1);
      await job.sleep("replay", 1);
    }
  });
  expect(seen).toEqual([["hotel"], ["hotel"]]);
  expect(steps.filter(({ name }) => name.startsWith("undo"))).toMatchObject([{ name: "undo-hotel" }]);
});

test("a race has the same winner in a replay, although the winner's schema is slow", async () => {
  const validate = (value: unknown) => setTimeout(5, { value });
  const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
  const winners: unknown[] = [];
  const decided = gate<string>();
  await run(async (job) => {
    const slow = job.step("slow", () => decided.promise);
    winners.push(await Promise.race([slow, job.step("fast", () => "fast", { schema })]));
    decided.open("slow");
    await job.sleep("replay", 1);
  });
  expect(winners).toEqual(["fast", "fast"]);
});

test("a function that has no record from the first run does not overtake the slow winner of a race", async () => {
  const winners: unknown[] = [];
  await run(async (job) => {
    const slow = setTimeout(30, 1, { signal: job.signal }).then(() => job.step("slow", () => "slow"));
    // After a crash, a replay also runs a function of which the server knows nothing.
    const rivals = winners.length > 0 ? [job.step("lost", () => "lost")] : [];
    winners.push(await Promise.race([slow, ...rivals]));
    await job.sleep("replay", 1);
    await job.sleep("another replay", 1);
  });
  expect(winners).toEqual(["slow", "slow", "slow"]);
});

test("a race of children that were started earlier has the same winner in a replay", async () => {
  const winners: unknown[] = [];
  await run(
    async (job) => {
      const [early, late] = [await job.start("early", "other", 1), await job.start("late", "other", 2)];
      const indirect = async () => (await Promise.resolve(early)).result();
      winners.push(await Promise.race([late.result(), indirect()]));
      await job.sleep("replay", 1);
    },
    { children: { early: "early", late: "late" } },
  );
  expect(winners).toEqual(["early", "early"]);
});

test.each<[string, Program, number?]>([
  ["uses the signal", (job) => setTimeout(30, 1, { signal: job.signal })],
  ["is given time by the test", () => setTimeout(10), 100],
])("a slow branch that %s reaches its step beside a wait", async (_, read, lingerMs) => {
  const branch = (job: JobContext) => Promise.resolve(read(job)).then(() => job.step("send", () => 1));
  expect(await run((job) => Promise.all([job.waitFor("reply"), branch(job)]), { lingerMs })).toMatchObject({
    outcome: "suspend",
    steps: [{ name: "reply" }, { name: "send", state: "completed" }],
  });
});

test("a handler that returns after a slow read is not left waiting for the loser of a race", async () => {
  const program: Program = async (job) => {
    await Promise.race([job.waitFor("never"), job.step("a", () => 1)]);
    return setTimeout(10, "done");
  };
  expect(await run(program)).toMatchObject({ outcome: "complete", result: "done" });
});

test("a wait skips a signal that does not fit its schema", async () => {
  const worked = await run((job) => job.waitFor("paid", { schema: z.string() }), { signals: { paid: [12, "12"] } });
  expect(worked).toMatchObject({ result: "12", steps: [{ skippedSignals: 1 }] });
});

test.each<[string, (step: StepRun) => unknown]>([
  ["TOO_LARGE", () => "x".repeat(270_000)],
  ["INVALID_JSON", () => new Response("ok")],
  ["TIMED_OUT", ({ signal }) => setTimeout(60_000, 1, { signal })],
])("the handler can catch %s, and parallel steps are recorded", async (reason, ship) => {
  const options = { maxAttempts: 1, timeoutMs: reason === "TIMED_OUT" ? 10 : undefined };
  const { result, steps } = await run((job) =>
    Promise.all([job.step("ship", ship, options), job.step("mail", () => 1)]).catch((error) => [
      error.reason,
      error.key,
    ]),
  );
  expect([result, steps[1].state]).toEqual([[reason, "job_0/1/ship"], "completed"]);
});

test("a step has its own attempts, and a child has all of its attempts", async () => {
  const [ship, child] = [vi.fn().mockRejectedValue("busy"), vi.fn().mockRejectedValueOnce("busy").mockReturnValue(7)];
  const worker = workerFor((job) => job.step("ship", ship, { maxAttempts: 5 }).catch(() => job.call("a", "child", 1)));
  expect(await work(worker.handle("child", child), "q", {}, { retry: true })).toMatchObject({ result: 7 });
  expect(ship).toHaveBeenCalledTimes(5);
});

const order = (refund: () => unknown): Program => {
  return async (job) => {
    await job.step("charge", () => 1);
    try {
      await job.sleep("delay", 1);
      await job.callAll("pack", "other", [1, 2]);
      await job.step("ship", () => 1);
    } catch (error) {
      if (error instanceof JobCancelled) await job.step(`refund ${error.key}`, refund);
      throw error;
    }
  };
};
const children = { "pack/0": 1, "pack/1": 2 };

test.each(["delay", "pack", "ship"])("a test can cancel a job at the step %s", async (cancelAt) => {
  const { outcome, steps } = await run(order(vi.fn()), { cancelAt, children });
  expect([outcome, steps.at(-1)]).toMatchObject([
    "cancel",
    { name: expect.stringContaining(`refund job_0/1/${cancelAt}`), state: "completed" },
  ]);
});

test("a cancelled job fails if its refund fails, and a step that is never reached fails the test", async () => {
  expect(await run(order(soldOut), { cancelAt: "delay" })).toMatchObject({ outcome: "fail" });
  await expect(run(order(vi.fn()), { cancelAt: "shipp", children })).rejects.toThrow('never reached the step "shipp"');
});

test.each([
  ["an uncancellable step", { paid: [false] }, true],
  ["a step after a timeout", {}, false],
])("a test's cancellation does not cut short %s", async (_what, signals, uncancellable) => {
  const { steps } = await run(
    async (job) => {
      await job.waitFor("paid", { timeoutMs: 1000 });
      await job.step("refund", () => 1, { uncancellable });
      await job.sleep("pause", 1000);
    },
    { signals, cancelAt: "refund" },
  );
  expect(steps.map(({ state }) => state)).toEqual(["completed", "completed", "cancelled"]);
});

test("only a step's first empty text is written, as a reset", async () => {
  const { output } = await run(async (job) => {
    job.write("");
    await job.step("a", ({ write, log }) => void [write(""), log("between"), write("")]);
  });
  expect(output).toMatchObject([{ kind: "text", step: "a", text: "", reset: true }, { kind: "log" }]);
});

test("text outside of steps is written once, and again with a reset if it has changed", async () => {
  const write = async (...texts: string[]) => {
    const { output } = await run(async (job) => {
      job.write(texts.shift()!);
      await job.sleep("replay", 1);
      job.write("!");
    });
    return output.map(({ text, reset }) => (reset ? `<reset>${text}` : text)).join("");
  };
  expect([await write("Hi", "Hi"), await write("Hi", "Ho")]).toEqual(["<reset>Hi!", "<reset>Hi<reset>Ho!"]);
});
