import { expect, test } from "vitest";
import { forEachSeed } from "../../../../tools/seeded.js";
import { noteBugs, ShardRun } from "./run.js";

function run(seed: number, ...bug: ConstructorParameters<typeof ShardRun>[2][]) {
  return new ShardRun(seed, 2 + (seed % 4), ...bug).run();
}

test("shards act on each other once and in order, whatever happens to the notes between them", async () => {
  const sum = { seeds: 0, delivered: 0, jobs: 0 };
  await forEachSeed([1, 2, 3, 4], 1, (seed) => {
    const { delivered, jobs } = run(seed);
    sum.seeds++;
    sum.delivered += delivered;
    sum.jobs += jobs;
  });
  console.log("simulated shards:", JSON.stringify(sum));
  expect(sum.delivered).toBeGreaterThan(50 * sum.seeds);
});

/** If a planted bug is not found in every run, the runs above prove nothing. */
test.each(noteBugs)("found in every run: %s", (bug) =>
  forEachSeed([1, 2, 3, 4], 0.02, (seed) => expect(() => run(seed, bug)).toThrow()),
);
