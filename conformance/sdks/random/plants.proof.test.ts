// Shows that the random test can fail: it must find every planted bug. A run ends at its first fault, so most take seconds.
import { expect, test } from "vitest";
import { stepPlants } from "./plants.js";
import { faultyTrials } from "./report.js";
import { runPrograms, seedsFrom } from "./runner.js";

test.each(Object.entries(stepPlants))(
  "random workflows find the bug %s",
  { timeout: 1_800_000 },
  async (name, plant) => {
    const trials = await runPrograms("typescript", seedsFrom(1, 10_000), { plant });
    const [found] = faultyTrials(trials);
    expect(found, `npx node conformance/sdks/random/run.mjs --plant ${name} --programs 10000`).toBeDefined();
    console.log(`${name}: seed ${found.scenario.seed}: ${found.fault}`);
  },
);
