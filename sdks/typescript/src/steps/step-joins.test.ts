// The branches that `Promise.all` leaves behind when one of them throws, run by `work` without a server.
import { expect, test } from "vitest";
import { recorder, work } from "../fakes/without-server.js";
import { type JobContext, outcome, Worker } from "../index.js";

interface Tools {
  job: JobContext;
  act(name: string): Promise<unknown>;
  fail(name: string): Promise<unknown>;
}

async function run(program: (tools: Tools) => unknown) {
  const acts: string[] = [];
  const worker = new Worker(recorder()).handle("q", (_, job) =>
    program({
      job,
      act: (name) => job.step(name, () => acts.push(name)),
      fail: (name) => job.step(name, () => Promise.reject(outcome.discard({ cause: new Error("full") }))),
    }),
  );
  const worked = await work(worker, "q", {});
  return { acts: acts.join(), outcome: worked.outcome, error: String(worked.error) };
}

test.each<[string, (tools: Tools) => Promise<unknown>]>([
  ["a failed step", ({ fail }) => fail("hotel")],
  ["an ordinary error", ({ job }) => job.sleep("quote", 1).then(() => Promise.reject(new Error("too expensive")))],
  ["a failed step in an inner join", ({ job, fail }) => Promise.all([fail("hotel"), job.waitFor("room")])],
])("a branch does not wake up during the undo that follows %s", async (_, failing) => {
  const worked = await run(async (tools) => {
    const { job, act } = tools;
    try {
      await Promise.all([job.sleep("hold", 60_000).then(() => act("pay")), failing(tools)]);
    } catch {
      await act("refund");
      await job.sleep("settle", 120_000);
      await act("apologize");
    }
  });
  expect(worked).toMatchObject({ acts: "refund,apologize", outcome: "complete" });
});

test("a branch goes on if the catch block waits for it", async () => {
  const worked = await run(async ({ job, act, fail }) => {
    const branches = [job.sleep("hold", 60_000).then(() => act("pay")), fail("hotel")];
    await Promise.all(branches).catch(() => Promise.allSettled(branches));
    await act("refund");
  });
  expect(worked).toMatchObject({ acts: "pay,refund", outcome: "complete" });
});

test("a branch goes on if the handler waits for it later", async () => {
  const worked = await run(async ({ job, act, fail }) => {
    const paying = job.sleep("hold", 60_000).then(() => act("pay"));
    await Promise.all([paying, fail("hotel")]).catch(() => act("log"));
    await paying;
  });
  expect(worked).toMatchObject({ acts: "log,pay", outcome: "complete" });
});

test("a branch that the handler awaits again can still win a race", async () => {
  const worked = await run(async ({ job, act, fail }) => {
    const paid = job.sleep("payment", 60_000).then(() => "ship");
    await Promise.all([paid, fail("mail")]).catch(() => act("log"));
    await act(await Promise.race([paid, job.sleep("deadline", 120_000).then(() => "expire")]));
  });
  expect(worked).toMatchObject({ acts: "log,ship", outcome: "complete" });
});

test("a join in a loop forgets which branch has failed in an earlier round", async () => {
  const worked = await run(async ({ job, fail }) => {
    for (const round of [0, 1]) {
      const branches = [0, 1].map((i) => (i === round ? fail(`book-${i}`) : job.sleep(`hold-${i}`, 60_000)));
      await Promise.all(branches).catch(() => {});
    }
  });
  expect(worked.outcome).toBe("complete");
});

test("a join that is raced again and again keeps its branches", async () => {
  const worked = await run(async ({ job, act, fail }) => {
    const both = Promise.all([90_000, 150_000].map((ms) => job.sleep(`wait-${ms}`, ms).then(() => act(`after-${ms}`))));
    for (let i = 0; !(await Promise.race([both, job.sleep(`pause-${i}`, 60_000)])); i++)
      await fail(`remind-${i}`).catch(() => {});
  });
  expect(worked).toMatchObject({ acts: "after-90000,after-150000", outcome: "complete" });
});

test("an undo that the end of the handler skips fails the job by name", async () => {
  const worked = await run(({ act, fail }) => {
    const book = (what: string) => fail(what).catch((error) => act(`free-${what}`).then(() => Promise.reject(error)));
    return Promise.all([book("hotel"), book("flight")]).catch(() => "sorry");
  });
  expect(worked).toMatchObject({ acts: "free-hotel", error: expect.stringMatching(/BRANCH_ABANDONED.*"free-flight"/) });
});

test("an undo that has not seen the result of a parallel function fails the job by name", async () => {
  const worked = await run(({ act }) =>
    Promise.all([act("quote").then(() => Promise.reject(new Error("too expensive"))), act("hotel")]).catch(() =>
      act("refund"),
    ),
  );
  expect(worked.error).toMatch(/BRANCH_ABANDONED.*"hotel"/);
});
