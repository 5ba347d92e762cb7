// Runs the same generated programs with each SDK. See README.md.
import { expect, onTestFinished, test } from "vitest";
import { removePatch, writePatch } from "../plants.js";
import { checkPrograms, seedsFrom, targets } from "./check.js";
import { generateScenario } from "./generate.js";
import { runInHelper } from "./runner.js";

/** Add every later seed that has found a bug. */
const seeds = [...seedsFrom(0, 151), 163, 164, 220, 352, 1506, 1715, 7115, 7203, 345110, 346346, 747924, 748711];

test.each(targets)("no program is silently wrong or stuck with $sdk on $place", { timeout: 600_000 }, (target) =>
  checkPrograms(target, seeds),
);

test("the programs notice an SDK that replays results in the order in which their steps started", async () => {
  const patch = writePatch({
    file: "sdks/python/src/corvo/steps/order.py",
    right: "Result(taken, last.finished_version,",
    wrong: "Result(taken, last.after_version,",
  });
  onTestFinished(() => removePatch(patch));
  const outcomes = await runInHelper("python", seeds.map(generateScenario), { patch });
  expect(outcomes.map(({ verdict }) => verdict.kind)).toContain("wrong");
});
