// Runs the same generated programs with each SDK. See README.md.
import { expect, onTestFinished, test } from "vitest";
import { removePatch, writePatch } from "../plants.js";
import { checkPrograms, seedsFrom, targets } from "./check.js";
import { bookingSeeds, generateScenario, seedsWithoutUndos } from "./generate.js";
import type { Program } from "./programs.js";
import { runInHelper } from "./runner.js";

/** Add every later seed that has found a bug. */
const seeds = [
  ...seedsFrom(0, 151),
  ...seedsWithoutUndos,
  965059,
  965647,
  966067,
  793185,
  793260,
  793522,
  43006,
  43830,
];

test.each(targets)("no program is silently wrong or stuck with $sdk on $place", { timeout: 600_000 }, (target) =>
  checkPrograms(target, seeds),
);

/** The sleep that starts first ends last, whatever the timing. Random programs depend on that order only by chance. */
const overtakenSleep: Program = [
  {
    kind: "parallel",
    branches: [
      [
        { kind: "sleep", label: "sleep1", ms: 3_600_000 },
        { kind: "step", label: "step2", counted: true },
      ],
      [
        { kind: "step", label: "step3" },
        { kind: "sleep", label: "sleep4", ms: 60_000 },
        { kind: "step", label: "step5", counted: true },
      ],
    ],
  },
];

test.each([
  {
    fault: "replays results in the order in which their steps started",
    file: "sdks/python/src/corvo/steps/order.py",
    right: "Result(taken, last.finished_version,",
    wrong: "Result(taken, last.after_version,",
    scenarios: [{ ...generateScenario(0), program: overtakenSleep }],
  },
  {
    fault: "lets a branch go on during an undo",
    file: "sdks/python/src/corvo/steps/branches.py",
    right: "self.joins.abandon(left)",
    wrong: "pass",
    scenarios: bookingSeeds.map(generateScenario),
  },
])("the programs notice an SDK that $fault", async ({ file, right, wrong, scenarios }) => {
  const patch = writePatch({ file, right, wrong });
  onTestFinished(() => removePatch(patch));
  const verdicts = async (options: { patch?: typeof patch }) =>
    (await runInHelper("python", scenarios, options)).map(({ verdict }) => verdict.kind);
  expect(await verdicts({})).not.toContain("wrong");
  expect(await verdicts({ patch })).toContain("wrong");
});
