// Runs seeded checks inside a test, so that each failure names the command that reproduces it. `scale.ts` chooses the
// seeds.
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { proving, scaleVariables, seedOr, seeds } from "./scale.js";

const root = fileURLToPath(new URL("..", import.meta.url));

/** The hardest planted bugs are found by about one seed in sixty, so a search of this length does not miss them. */
const searchedSeedsMax = 1000;

/** Returns the command that runs only the current test. */
function currentTestCommand(): string {
  const { testPath = "", currentTestName = "" } = expect.getState();
  // The option -t takes a regular expression, in which a dot stands in for any special character.
  const pattern = currentTestName.replace(/^.* > /, "").replace(/[^\w ,:;-]/g, ".");
  return `npx vitest run ${relative(root, testPath)} -t "${pattern}"`;
}

/** Runs a check with one seed. If it fails, the error says how to run it again. */
export async function withSeed<T>(seed: number, check: (seed: number) => T | Promise<T>): Promise<T> {
  try {
    return await check(seed);
  } catch (cause) {
    throw new Error(
      `Seed ${seed} failed. Reproduce it with: ${scaleVariables}CORVO_SEED=${seed} ${currentTestCommand()}`,
      {
        cause,
      },
    );
  }
}

/** Runs a check with each of the `fixed` seeds, and in a proof with new seeds for `share` (0 to 1) of its time. */
export async function forEachSeed(
  fixed: readonly number[],
  share: number,
  check: (seed: number) => unknown,
): Promise<void> {
  for (const seed of seeds(fixed, share)) await withSeed(seed, check);
}

/**
 * Shows that a check can fail, by running it on code with a planted bug. An ordinary run tries only the seed that is
 * recorded to find the bug. A proof searches from a new seed on, and prints the first one that finds it.
 */
export async function expectPlantedBugFound(
  recordedSeed: number,
  findsBug: (seed: number) => Promise<boolean>,
): Promise<void> {
  if (!proving) {
    if (await findsBug(recordedSeed)) return;
    throw new Error(
      `Seed ${recordedSeed} no longer finds this planted bug. Either the check is broken, or a change has given the ` +
        "seed a different run. Search for a new seed with the following command, and record the one that it prints:\n" +
        `CORVO_PROVE_SECONDS=1 CORVO_FROM_SEED=1 ${currentTestCommand()}`,
    );
  }
  const first = seedOr(recordedSeed);
  for (let seed = first; seed < first + searchedSeedsMax; seed++)
    if (await findsBug(seed)) return console.log(`Seed ${seed} finds the planted bug.`);
  throw new Error(`None of the ${searchedSeedsMax} seeds from ${first} on finds this planted bug.`);
}
