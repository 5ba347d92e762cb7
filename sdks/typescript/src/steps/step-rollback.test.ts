// The undos of steps, run by `work` without a server. They must be right however the handler has joined its branches.
import { expect, expectTypeOf, test } from "vitest";
import { recorder, work } from "../fakes/without-server.js";
import { type JobContext, outcome, Worker } from "../index.js";

interface Tools {
  job: JobContext;
  acts: string[];
  book(name: string): Promise<unknown>;
  fail(name: string): Promise<unknown>;
}

async function run(program: (tools: Tools) => unknown, cancelAt?: string) {
  const acts: string[] = [];
  const worker = new Worker(recorder()).handle("q", (_, job) =>
    program({
      job,
      acts,
      book: (name) => job.step(name, () => acts.push(`+${name}`), { undo: () => acts.push(`-${name}`) }),
      fail: (name) => job.step(name, () => Promise.reject(outcome.discard({ cause: new Error("full") }))),
    }),
  );
  const worked = await work(worker, "q", {}, { cancelAt, retry: true });
  return { ...worked, acts: acts.join(" "), error: String(worked.error) };
}

test.each<[string, (branches: Promise<unknown>[]) => Promise<unknown>]>([
  ["Promise.all", (branches) => Promise.all(branches)],
  ["one await after another", async ([first, second]) => [await first, await second]],
  ["a pool's own promise", (branches) => new Promise((_, reject) => branches.map((one) => one.catch(reject)))],
])("a rollback undoes both branches of %s, and neither goes on", async (_, join) => {
  const worked = await run(({ job, book, fail }) => {
    const flight = async () => [await book("flight"), await fail("seat")];
    const hotel = async () => [await book("hotel"), await job.sleep("hold", 60_000), await book("spa")];
    return join([flight(), hotel()]);
  });
  expect(worked).toMatchObject({ acts: "+flight +hotel -hotel -flight", error: expect.stringContaining("full") });
});

test("an undo gets its step's result, and sees the variables that the handler had set", async () => {
  const worked = await run(async ({ job, acts }) => {
    const charge = await job.step("charge", ({ key }) => ({ key, at: new Date(0) }), {
      undo(undo): void {
        if (!undo.completed) return;
        expectTypeOf(undo.result).toEqualTypeOf<{ key: string; at: string }>();
        acts.push(undo.result.key, undo.originalKey, charge.key, undo.key);
      },
    });
    job.write("Paid.");
    return outcome.cancel();
  });
  expect(worked.acts).toBe("job_0/1/charge job_0/1/charge job_0/1/charge job_0/1/charge~undo");
  expect(worked).toMatchObject({ outcome: "cancel", output: [{ text: "Paid." }] });
});

test("a handler that swallows its cancellation still rolls back the steps that have started", async () => {
  const worked = await run(async ({ book }) => [await book("hotel"), await book("flight").catch(() => {})], "flight");
  expect(worked).toMatchObject({ acts: "+hotel -hotel", outcome: "cancel" });
});

test("a replay that gets past the original error starts no step", async () => {
  let runs = 0;
  const worked = await run(async ({ book }) => {
    await book("hotel");
    if (runs++ === 0) throw outcome.discard();
    await book("flight");
  });
  expect(worked).toMatchObject({ acts: "+hotel -hotel", outcome: "discard" });
});

test("an undo is retried, and one that calls a step stops the rollback", async () => {
  const worked = await run(async ({ job, acts, book, fail }) => {
    await book("hotel");
    await job.step("flight", () => 1, { undo: () => book("train") });
    await job.step("car", () => 1, { undo: () => acts.push("-car") < 3 && outcome.retry() });
    await fail("pay");
  });
  expect(worked).toMatchObject({ acts: "+hotel -car -car", error: expect.stringMatching(/NESTED_STEP.*flight~undo/) });
});

test.each([
  ["completes", "+charge refund release"],
  ["rolls back", "+charge void release"],
  ["rolls back below a job that only calls it", "+charge void release"],
  ["fails before its first undo", "refund release"],
  ["cannot roll back", "+charge void"],
])("the work of a child that %s is reversed at most once", async (course, expected) => {
  const acts: string[] = [];
  const worker = new Worker(recorder())
    .handle("payment", async (_, job) => {
      if (course === "fails before its first undo") return outcome.discard({ cause: new Error("no card") });
      await job.step("charge", () => acts.push("+charge"), {
        undo() {
          acts.push("void");
          if (course === "cannot roll back") throw outcome.discard({ cause: new Error("closed") });
        },
      });
      return course === "completes" ? "paid" : outcome.cancel();
    })
    .handle("middle", (_, job) => job.call("payment", "payment", {}))
    .handle("order", async (_, job) => {
      await job.step("reserve", () => 1, { undo: () => acts.push("release") });
      await job.call(
        "payment",
        course.includes("below") ? "middle" : "payment",
        {},
        { undo: () => acts.push("refund") },
      );
      return outcome.cancel();
    });
  await work(worker, "order", {}, { retry: true });
  expect(acts.join(" ")).toBe(expected);
});
