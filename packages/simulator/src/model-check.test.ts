import { expect, test } from "vitest";
import { planted } from "./injected-bugs.js";
import { Model } from "./model/model.js";
import { type Coverage, checkProgram, checkSeed, Disagreement, noCoverage } from "./model-check.js";
import { randomProgram } from "./program.js";

const proveMs = Number(process.env.CORVO_PROVE_SECONDS ?? 0) * 1_000;
const steps = Number(process.env.CORVO_STEPS ?? 120);
/** `npm test` runs at least the first number of programs, and more until they have covered everything. */
const [programsMin, programsMax] = [40, 200];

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
  "full step",
  "full replay",
  "full frame",
  "chain exited",
  "slot buffered",
  "chain completed behind its first step",
];

/** What has not happened often enough. */
function missing({ outcomes, ...totals }: Coverage): string[] {
  const above = { restoresOfRunningCuts: 10, archived: 10, sentAgain: 10, refusedAgain: 30 };
  return [
    ...(Object.keys(above) as (keyof typeof above)[]).filter((name) => totals[name] <= above[name]),
    ...usual.filter((kind) => (outcomes.get(kind) ?? 0) < 3),
    ...rare.filter((kind) => !outcomes.has(kind)),
  ];
}

/** J3 to J13, J15, J18, J24. With CORVO_SEED: that seed alone. With CORVO_PROVE_SECONDS: for so long, from CORVO_FROM_SEED or a new seed on. */
test("engine and model agree", { timeout: proveMs + 600_000 }, async () => {
  const given = process.env.CORVO_SEED;
  const first = Number(given ?? process.env.CORVO_FROM_SEED ?? (proveMs > 0 ? Date.now() % 1_000_000_000 : 1));
  const endMs = Date.now() + proveMs;
  const coverage = noCoverage();
  if (given) return await checkSeed(first, steps, coverage);
  const isEnough = (): boolean => coverage.programs >= (missing(coverage).length === 0 ? programsMin : programsMax);
  for (let seed = first; !isEnough() || Date.now() < endMs; seed++) await checkSeed(seed, steps, coverage);
  const { outcomes, ...totals } = coverage;
  const counts = proveMs > 0 ? JSON.stringify(Object.fromEntries([...outcomes].sort())) : "";
  console.log(`from CORVO_SEED=${first}:`, JSON.stringify(totals), counts);
  expect(missing(coverage)).toEqual([]);
});

/** The seed whose program found it last time comes first, as a rule the only one; the others follow, so a stale number costs time and hides nothing. */
test.each(Object.entries(planted))("finds %s", { timeout: 300_000 }, async (name, { foundBy, mistake }) => {
  const seeds = [foundBy, ...Array.from({ length: 80 }, (_, i) => i + 1).filter((seed) => seed !== foundBy)];
  const found: unknown[] = [];
  for (const seed of seeds) {
    const model = new Model();
    const run = model.run.bind(model);
    model.run = (command) => mistake(model, command, run);
    await checkProgram(randomProgram(seed, steps), seed, noCoverage(), model).catch((cause) => found.push(cause));
    if (found.length === 0) continue;
    if (seed !== foundBy)
      console.log(
        `${name}: seed ${seed} found it, and ${foundBy} did not; \`foundBy\` in injected-bugs.ts may be ${seed}`,
      );
    break;
  }
  expect(found[0]).toBeInstanceOf(Disagreement);
});
