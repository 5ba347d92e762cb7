import { expect, test } from "vitest";
import { noteBugs, ShardRun } from "./run.js";

const proveMs = Number(process.env.CORVO_PROVE_SECONDS ?? 0) * 1_000;
const given = process.env.CORVO_SEED ?? process.env.CORVO_FROM_SEED;
const from = Number(given ?? (proveMs > 0 ? Date.now() % 1_000_000_000 : 1));
const seeds = process.env.CORVO_SEED !== undefined ? 1 : proveMs > 0 ? Number.POSITIVE_INFINITY : 60;

function run(seed: number, ...bug: ConstructorParameters<typeof ShardRun>[2][]) {
  try {
    return new ShardRun(seed, 2 + (seed % 4), ...bug).run();
  } catch (cause) {
    const line = `CORVO_SEED=${seed} npx vitest run packages/simulator/src/shards`;
    throw new Error(`${(cause as Error).message}\n${line}`, { cause });
  }
}

test("shards act on each other once and in order, whatever happens to the notes between them", {
  timeout: proveMs + 120_000,
}, () => {
  const sum = { seeds: 0, delivered: 0, jobs: 0 };
  const endMs = Date.now() + (proveMs || Number.POSITIVE_INFINITY);
  for (let seed = from; seed < from + seeds && Date.now() < endMs; seed++) {
    const { delivered, jobs } = run(seed);
    sum.seeds++;
    sum.delivered += delivered;
    sum.jobs += jobs;
  }
  console.log(`from CORVO_SEED=${from}:`, JSON.stringify(sum));
  expect(sum.delivered).toBeGreaterThan(50 * sum.seeds);
});

/** If a planted bug is not found in every run, the runs above prove nothing. */
test.each(noteBugs)("found in every run: %s", { timeout: 120_000 }, (bug) => {
  for (let seed = from; seed < from + 20; seed++) expect(() => run(seed, bug), `seed ${seed}`).toThrow();
});
