import { expect, test } from "vitest";
import { requestedSeed } from "../../../../tools/scale.js";
import { forEachSeed, withSeed } from "../../../../tools/seeded.js";
import { memoryBugs } from "./bugs.js";
import { MemoryRun } from "./run.js";

/** Any change of the engine gives a seed another run, so the tests go on with further seeds until they have their case. */
const seedsMax = 50;
const situations = [
  "a producer is rejected",
  "a workflow waits for memory",
  "the reserve is used up",
  "an undo runs",
  "an event is delivered",
];

test("everything that was accepted finishes with little memory", async () => {
  const covered = new Set<string>();
  const play = async (seed: number) => {
    const run = new MemoryRun(seed);
    await run.run();
    for (const situation of run.coverage) covered.add(situation);
  };
  await forEachSeed([6, 7, 9], 1.5, play);
  if (requestedSeed !== undefined) return;
  const missing = () => situations.filter((situation) => !covered.has(situation));
  for (let seed = 5; seed <= seedsMax && missing().length > 0; seed++) await withSeed(seed, play);
  expect(missing()).toEqual([]);
});

test.each(Object.entries(memoryBugs))("finds %s", async (_name, bug) => {
  let report = "";
  for (let seed = 1; seed <= seedsMax && !bug.finding.test(report); seed++)
    report = await new MemoryRun(seed, bug).run().then(
      () => "",
      ({ message }: Error) => message,
    );
  expect(report).toMatch(bug.finding);
});
