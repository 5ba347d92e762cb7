import { expect, test } from "vitest";
import { proving, requestedSeed } from "../../../tools/scale.js";
import { expectPlantedBugFound, forEachSeed, withSeed } from "../../../tools/seeded.js";
import { planted, plantedInFlow, plantedInSteps } from "./injected-bugs.js";
import type { StepWrite } from "./model/command.js";
import { Model } from "./model/model.js";
import { type Coverage, checkProgram, checkSeed, Disagreement, noCoverage } from "./model-check.js";
import { randomProgram } from "./program.js";
import { randomFlowProgram } from "./program-flow.js";
import { randomFamilyRollbackProgram, randomStepProgram, randomUndoProgram } from "./program-steps.js";
import { randomWaitProgram } from "./program-waits.js";
import type { JobSpec, Spec, UpdateSpec } from "./spec.js";

const steps = 120;
/** A small set of programs that together have all the outcomes below. */
const fixedSeeds = [1, 2, 6, 8, 10, 12, 13, 18, 20, 27, 28, 32, 34, 36, 40, 48, 67, 1012];

/** Outcomes that the programs must have three times. */
const usual = [
  "ack acked",
  "fail failed",
  "retry done",
  "approve done",
  "reject done",
  "move done",
  "delete done",
  "ack refused",
  "revise done",
  "replay enqueued",
  "setBudget budget",
  "setPolicy policy",
  "iteration pending",
  "iteration held",
  "iteration completed",
  "over budget fetch",
  "held for a budget",
  "requeue done",
  "changePriority done",
  "full enqueue",
  "full enqueueBatch",
  "batch completed with callback",
  "chain failed",
  "chain cancelled",
  "chain running behind its first step",
  "children ended",
  "dependent started",
  "bulk bulk",
  "of a namespace with a request id",
  "bulkStart bulkStarted",
  "bulk task completed",
  "runSchedule scheduleRun",
  "slot fired",
  "slot skipped",
  "slot missed",
  "named chain completed",
];
/** Outcomes that they must have once. */
const rare = [
  "over budget ack",
  "over budget heartbeat",
  "full commit",
  "full replay",
  "full frame",
  "chain exited",
  "slot buffered",
  "chain completed behind its first step",
];

/** What has not happened often enough. */
function missing({ outcomes, ...totals }: Coverage): string[] {
  const above = { restoresOfRunningCuts: 10, archived: 10, sentAgain: 10, rejectedAgain: 30 };
  return [
    ...(Object.keys(above) as (keyof typeof above)[]).filter((name) => totals[name] <= above[name]),
    ...usual.filter((kind) => (outcomes.get(kind) ?? 0) < 3),
    ...rare.filter((kind) => !outcomes.has(kind)),
  ];
}

/** Also checks the invariants, that a replay gives the same state, and that a rejected command changes nothing. */
test("engine and model agree", async () => {
  const coverage = noCoverage();
  await forEachSeed(fixedSeeds, 0.6, (seed) => checkSeed(seed, steps, coverage));
  if (requestedSeed !== undefined) return;
  // After a change of the generator, the fixed programs may miss an outcome. Further ones then make up for it.
  for (let seed = 1; seed <= 200 && missing(coverage).length > 0; seed++) {
    if (fixedSeeds.includes(seed)) continue;
    const before = missing(coverage);
    await withSeed(seed, () => checkSeed(seed, steps, coverage));
    const added = before.filter((kind) => !missing(coverage).includes(kind));
    if (added.length > 0) console.log(`Add ${seed} to the fixed seeds to save time. It covers: ${added.join(", ")}.`);
  }
  const { outcomes, ...totals } = coverage;
  if (proving) console.log("model check:", JSON.stringify({ ...totals, ...Object.fromEntries([...outcomes].sort()) }));
  expect(missing(coverage)).toEqual([]);
});

/** A small set of programs with flow control that together have all the outcomes below. */
const flowSeeds = [1, 5, 1019];
const flowOutcomes = [
  "key full",
  "key saving room",
  "key rate_limited",
  "key paused",
  "merged by replace",
  "merged by collect",
  "held on failure",
  "time limit exceeded",
];

test("engine and model agree on limits, groups and sequences", async () => {
  const coverage = noCoverage();
  await forEachSeed(flowSeeds, 0.4, (seed) => checkSeed(seed, steps, coverage, randomFlowProgram));
  if (requestedSeed !== undefined) return;
  if (proving) console.log(`Engine and model agreed on ${coverage.programs} programs with flow control.`);
  expect(flowOutcomes.filter((kind) => !coverage.outcomes.has(kind))).toEqual([]);
});

/** A small set of programs with durable steps that together have all the outcomes below. */
const stepSeeds = [1, 2, 3, 4, 5, 6, 7, 8, 11];
const stepOutcomes = [
  ...["run completed", "run failed", "run estimated", "run BUDGET_EXCEEDED"],
  ...["wait signal", "wait step", "question answer", "wait timeout", "wait cancelled"],
  ...["call completed", "call cancelled", "call CHILD_DEAD", "call CHILD_CANCELLED", "call CHILD_DELETED"],
  ...["suspended and scheduled", "suspended and held", "held for a reservation", "reservation waits"],
  ...["run JOB_CANCELLED", "wait JOB_CANCELLED", "question JOB_CANCELLED", "call JOB_CANCELLED"],
  "continueCall silent",
];

test("engine and model agree on steps, signals and reservations", async () => {
  const coverage = noCoverage();
  await forEachSeed(stepSeeds, 0.4, (seed) => checkSeed(seed, steps, coverage, randomStepProgram));
  if (requestedSeed !== undefined) return;
  if (proving) console.log(`Engine and model agreed on ${coverage.programs} programs with steps.`);
  expect(stepOutcomes.filter((kind) => !coverage.outcomes.has(kind))).toEqual([]);
});

/** A small set of programs with linked jobs that together have all the outcomes below. */
const waitSeeds = [1, 2, 3];
const waitOutcomes = ["call DEADLOCK", "deadlock retry", "deadlock move"];

test("engine and model agree on deadlocks, and leave none", async () => {
  const coverage = noCoverage();
  await forEachSeed(waitSeeds, 0.2, (seed) => checkSeed(seed, steps, coverage, randomWaitProgram));
  if (requestedSeed !== undefined) return;
  if (proving) console.log(`Engine and model agreed on ${coverage.programs} programs with linked jobs.`);
  expect(waitOutcomes.filter((kind) => !coverage.outcomes.has(kind))).toEqual([]);
});

/** A small set of programs with undos that together have all the outcomes below. */
const undoSeeds = [1, 2, 3, 4, 5, 6, 90729, 90762, 500016];
const undoOutcomes = ["undo completed", "undo failed", "rollback of a dead job", "rollback of a cancelled job"];

test("engine and model agree on rollbacks", async () => {
  const coverage = noCoverage();
  await forEachSeed(undoSeeds, 0.2, (seed) => checkSeed(seed, steps, coverage, randomUndoProgram));
  if (requestedSeed !== undefined) return;
  if (proving) console.log(`Engine and model agreed on ${coverage.programs} programs with undos.`);
  expect(undoOutcomes.filter((kind) => !coverage.outcomes.has(kind))).toEqual([]);
});

test("engine and model agree on the undos of calls whose children have rolled back", async () => {
  const coverage = noCoverage();
  await forEachSeed([1, 12, 16, 7000090], 0.1, (seed) => checkSeed(seed, steps, coverage, randomFamilyRollbackProgram));
  if (requestedSeed === undefined) expect([...coverage.outcomes.keys()]).toContain("undo skipped");
});

// The next programs are written by hand, because random ones rarely reach these cases.
const [parent, child, third] = [0, 1, 2].map((n): JobSpec => ({ among: "any", n }));
const fetchFrom = (queue: string): Spec => ({
  do: "fetch",
  from: { queues: [queue], workerId: "w1", hostname: "", leaseDuration: 60 },
});
const write = (job: JobSpec, step: Omit<StepWrite, "afterVersion">, suspend?: UpdateSpec["suspend"]): Spec => ({
  do: "writeSteps",
  items: [{ job, fence: "right", items: [{ ...step, afterVersion: 0 }], suspend }],
});
const call = (name: string, queue: string) => ({ name, call: { job: { queue, payload: '"child"' }, detached: false } });
const giveUp = (job: JobSpec): Spec => ({ do: "fail", job, fence: "right", error: "boom", backtrace: "", final: true });

/** Starts a job in the queue `a`, compares engine and model on these commands, and returns that job's steps by name. */
async function stepsAfter(specs: Spec[]) {
  const start: Spec[] = [{ do: "enqueue", job: { queue: "a", payload: "1" } }, fetchFrom("a")];
  const program = [...start, ...specs].map((spec) => ({ move: { byMs: 1 }, specs: [spec] }));
  const model = new Model();
  await checkProgram(program, 1, noCoverage(), model);
  const [job] = model.state.jobs.values();
  return Object.fromEntries(job.steps.map((step) => [step.name, step]));
}

test("engine and model agree on a job that is deleted with its queue after the child of its withdrawn call", async () => {
  const { c1 } = await stepsAfter([
    write(parent, { name: "r1", begin: true, undoKey: "r1" }),
    write(parent, call("c1", "b")),
    fetchFrom("b"),
    write(child, call("c1", "mail")),
    write(child, { name: "c1", cancel: true }),
    { do: "onJob", job: third, command: { verb: "delete" } },
    { do: "command", command: { verb: "destroyQueue", name: "b" } },
  ]);
  expect(c1).toMatchObject({ errorReason: "CHILD_DELETED", blocksRollback: true });
});

test("engine and model agree that a child's retry does not take back a failed undo that its parent has handled", async () => {
  const { c1 } = await stepsAfter([
    write(parent, call("c1", "b")),
    fetchFrom("b"),
    write(child, { name: "r1", begin: true, undoKey: "r1" }),
    giveUp(child),
    { do: "tick" },
    fetchFrom("b"),
    giveUp(child),
    write(parent, call("c2", "mail"), { steps: ["c2"], count: 1 }),
    { do: "onJob", job: child, command: { verb: "retry" } },
  ]);
  expect(c1).toMatchObject({ state: "failed", errorReason: "CHILD_UNDO_FAILED", blocksRollback: true });
});

test("engine and model agree that a race which starts after a cancellation ends after the earlier waits", async () => {
  const { w2, race } = await stepsAfter([
    write(parent, { name: "w1", wait: { signals: ["paid"] } }),
    write(parent, { name: "w2", wait: { signals: ["sent"] } }),
    { do: "onJob", job: parent, command: { verb: "cancel" } },
    write(parent, { name: "race", wait: { steps: ["w1"] } }),
  ]);
  expect(race.finishedVersion).toBeGreaterThan(w2.finishedVersion);
});

test("engine and model agree that a held parent stops the retry of a child that it has replaced", async () => {
  await stepsAfter([
    write(parent, call("c1", "b")),
    fetchFrom("b"),
    write(child, { name: "r1", begin: true, undoKey: "r1" }),
    giveUp(child),
    { do: "onJob", job: parent, command: { verb: "cancel", force: true } },
    { do: "onJob", job: parent, command: { verb: "retry", fromStart: true, force: true } },
    { do: "onJob", job: child, command: { verb: "retry" } },
  ]);
});

test("the invariants learn the attempts of a child that was moved before its first lease", async () => {
  const { c1 } = await stepsAfter([
    write(parent, { name: "c1", call: { job: { queue: "b", payload: '"child"', maxRetries: 1 }, detached: false } }),
    { do: "onJob", job: child, command: { verb: "move", queue: "mail" } },
    fetchFrom("mail"),
    { do: "fail", job: child, fence: "right", error: "boom", backtrace: "" },
  ]);
  expect(c1.errorReason).toBe("CHILD_DEAD");
});

test.each([
  ...Object.entries(planted).map(([name, bug]) => [name, bug, randomProgram] as const),
  ...Object.entries(plantedInFlow).map(([name, bug]) => [name, bug, randomFlowProgram] as const),
  ...Object.entries(plantedInSteps).map(([name, bug]) => [name, bug, randomStepProgram] as const),
])("finds %s", (_name, { foundBy, mistake }, generate) =>
  expectPlantedBugFound(foundBy, async (seed) => {
    const model = new Model();
    const run = model.run.bind(model);
    model.run = (command) => mistake(model, command, run);
    const failure = await checkProgram(generate(seed, steps), seed, noCoverage(), model).catch((cause) => cause);
    return failure instanceof Disagreement;
  }),
);
