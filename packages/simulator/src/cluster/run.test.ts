import { readFileSync } from "node:fs";
import { coreUrl } from "@corvo/raft";
import { beforeAll, expect, test } from "vitest";
import { bugs, type Search } from "./bugs.js";
import { ClusterRun } from "./run.js";

const proveMs = Number(process.env.CORVO_PROVE_SECONDS ?? 0) * 1_000;
const given = process.env.CORVO_SEED ?? process.env.CORVO_FROM_SEED;
const from = Number(given ?? (proveMs > 0 ? Date.now() % 1_000_000_000 : 1));
const seeds = process.env.CORVO_SEED !== undefined ? 1 : proveMs > 0 ? Number.POSITIVE_INFINITY : 200;

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

async function run(seed: number, bug?: keyof typeof bugs) {
  const one = new ClusterRun({ seed, core, bug, kinds: bug && bugs[bug].kinds });
  try {
    return await one.run();
  } catch (cause) {
    const line = `CORVO_SEED=${seed} npx vitest run packages/simulator/src/cluster/run.test.ts`;
    throw new Error(`${(cause as Error).message}\n${line}\n${one.faults.join("\n")}`, { cause });
  }
}

test("the same seed gives the same run", async () => {
  expect(await run(from)).toEqual(await run(from));
});

test("a cluster on which one thing after the other breaks loses nothing", {
  timeout: proveMs + 1_800_000,
}, async () => {
  const sum = { seeds: 0, terms: 0, copies: 0, reads: 0, acknowledged: 0, entries: 0 };
  const endMs = Date.now() + (proveMs || Number.POSITIVE_INFINITY);
  for (let seed = from; seed < from + seeds && Date.now() < endMs; seed++) {
    const report = await run(seed);
    sum.seeds++;
    for (const key of ["terms", "copies", "reads", "acknowledged", "entries"] as const) sum[key] += report[key];
  }
  console.log(`from CORVO_SEED=${from}:`, JSON.stringify(sum));
  // The faults did happen, and work went on between them.
  if (sum.seeds < 50) return;
  expect(sum.terms).toBeGreaterThan(2 * sum.seeds);
  expect(sum.copies).toBeGreaterThan(sum.seeds / 4);
  expect(sum.acknowledged).toBeGreaterThan(20 * sum.seeds);
});

/** If a planted bug is not found, the runs above prove nothing. */
test.each(Object.entries(bugs) as [keyof typeof bugs, Search][])(
  "found: %s",
  async (bug, { seed: foundBy, finding }) => {
    const isFound = (seed: number) =>
      run(seed, bug).then(
        () => false,
        ({ message }: Error) => finding.test(message),
      );
    for (let seed = foundBy; seed < foundBy + 40; seed++) {
      if (!(await isFound(seed))) continue;
      if (seed !== foundBy) console.log(`bugs.ts can name seed ${seed} for "${bug}"`);
      return;
    }
    throw new Error("40 runs did not find it");
  },
);
