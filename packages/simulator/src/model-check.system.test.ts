import { expect, test } from "vitest";
import { proving, requestedSeed } from "../../../tools/scale.js";
import { expectPlantedBugFound, forEachSeed, withSeed } from "../../../tools/seeded.js";
import { planted, plantedInFamilies, plantedInFlow } from "./injected-bugs.js";
import { Model } from "./model/model.js";
import { type Coverage, checkProgram, checkSeed, Disagreement, noCoverage } from "./model-check.js";
import { randomProgram } from "./program.js";
import { randomBreakerProgram } from "./program-breakers.js";
import { withChanges } from "./program-changes.js";
import { randomFamilyProgram } from "./program-families.js";
import { randomFlowProgram } from "./program-flow.js";
import { randomWaitProgram } from "./program-waits.js";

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
const flowSeeds = [1, 3, 5, 6, 18, 1019];
const flowOutcomes = [
  "key full",
  "key saving room",
  "key rate_limited",
  "key paused",
  "merged by replace",
  "merged by collect",
  "held on failure",
  "time limit exceeded",
  ...["cancelled", "held", "deleted"].map((cause) => `lease revoked, ${cause}`),
];

test("engine and model agree on limits, groups and sequences", async () => {
  const coverage = noCoverage();
  // The last seed lets a chain inherit the priority `low`, which can also be written as `5`.
  await forEachSeed([...flowSeeds, 281_303], 0.4, (seed) => checkSeed(seed, steps, coverage, randomFlowProgram));
  if (requestedSeed !== undefined) return;
  if (proving) console.log(`Engine and model agreed on ${coverage.programs} programs with flow control.`);
  const lacking = () => flowOutcomes.filter((kind) => !coverage.outcomes.has(kind));
  // A change of the engine gives a seed another program, so further seeds make up for what the fixed ones have lost.
  for (let seed = 19; seed <= 60 && lacking().length > 0; seed++) {
    const before = lacking().length;
    await withSeed(seed, () => checkSeed(seed, steps, coverage, randomFlowProgram));
    if (lacking().length < before) console.log(`Add ${seed} to the fixed seeds of flow control to save time.`);
  }
  expect(lacking()).toEqual([]);
});

test("engine and model agree on circuit breakers, and a tripped key grants one lease in each pause", async () => {
  const coverage = noCoverage();
  await forEachSeed([1, 2, 4], 0.2, (seed) => checkSeed(seed, steps, coverage, randomBreakerProgram));
  if (requestedSeed !== undefined) return;
  const outcomes = ["key tripped", "key probed", "key recovering", "job stepped aside", "resetLimitKey limitKey"];
  expect(outcomes.filter((kind) => !coverage.outcomes.has(kind))).toEqual([]);
});

test("engine and model agree on children, decisions and output", async () => {
  const coverage = noCoverage();
  await forEachSeed([1, 2, 3], 0.2, (seed) => checkSeed(seed, steps, coverage, randomFamilyProgram));
  if (requestedSeed === undefined)
    expect([...coverage.outcomes.keys()]).toEqual(
      expect.arrayContaining(["appendOutput outputAppended", "lease revoked, retried"]),
    );
});

test.each([
  ["plain jobs", randomProgram],
  ["flow control", randomFlowProgram],
])("engine and model agree on changes of waiting jobs, with %s", async (_, generate) => {
  const coverage = noCoverage();
  await forEachSeed([1, 2], 0.1, (seed) => checkSeed(seed, steps, coverage, withChanges(generate)));
  if (requestedSeed === undefined)
    expect([...coverage.outcomes.keys()]).toEqual(expect.arrayContaining(["changeJob done", "changeJob refused"]));
});

/** A small set of programs with linked jobs that together have all the outcomes below. */
const waitSeeds = [1, 2, 9];
const waitOutcomes = ["deadlock retry", "deadlock move"];

test("engine and model agree on deadlocks, and leave none", async () => {
  const coverage = noCoverage();
  // Seed 954,563 fails a job in the entry that cancels it, so that the failure is sent back. Seed 281,260 retries a job
  // that shares its dependency with a younger one.
  const seeds = [...waitSeeds, 954_563, 281_260];
  await forEachSeed(seeds, 0.2, (seed) => checkSeed(seed, steps, coverage, randomWaitProgram));
  if (requestedSeed !== undefined) return;
  if (proving) console.log(`Engine and model agreed on ${coverage.programs} programs with linked jobs.`);
  expect(waitOutcomes.filter((kind) => !coverage.outcomes.has(kind))).toEqual([]);
});

test.each([
  ...Object.entries(planted).map(([name, bug]) => [name, bug, randomProgram] as const),
  ...Object.entries(plantedInFlow).map(([name, bug]) => [name, bug, randomFlowProgram] as const),
  ...Object.entries(plantedInFamilies).map(([name, bug]) => [name, bug, randomFamilyProgram] as const),
])("finds %s", (_name, { foundBy, mistake }, generate) =>
  expectPlantedBugFound(foundBy, async (seed) => {
    const model = new Model();
    const run = model.run.bind(model);
    model.run = (command) => mistake(model, command, run);
    const failure = await checkProgram(generate(seed, steps), seed, noCoverage(), model).catch((cause) => cause);
    return failure instanceof Disagreement;
  }),
);

test.each([
  ["plain jobs", randomProgram],
  ["flow control", randomFlowProgram],
])("the engine agrees with the model if queues with %s are cleared with a token", async (_, generate) => {
  for (const seed of [1, 2, 3]) {
    const program = generate(seed, steps);
    const names = [...JSON.stringify(program).matchAll(/"queue":"(\w+)"/g)].map(([, name]) => name);
    for (let i = 9; i < program.length; i += 10) {
      const token = [i >> 1, i >> 1, 10 ** 14, i % 20 === 9 ? 1000 : 1, i % 30 === 9 ? 0 : 1000].join("-");
      program[i].specs.push({ do: "command", command: { verb: "clearQueue", name: names[i % names.length], token } });
    }
    await expect(checkProgram(program, seed, noCoverage())).resolves.not.toBeInstanceOf(Error);
  }
});
