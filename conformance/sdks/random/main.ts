// The command line of `run.mjs`.
import { parseArgs } from "node:util";
import { stepPlants } from "./plants.js";
import { describeFault, faultyTrials, summarize } from "./report.js";
import { runPrograms, seedsFrom } from "./runner.js";

/** Resolves with the exit code. */
export async function main(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      driver: { type: "string", default: "typescript" },
      seed: { type: "string", default: "1" },
      programs: { type: "string", default: "300" },
      repeat: { type: "string", default: "1" },
      "force-replay": { type: "boolean" },
      plant: { type: "string" },
      patience: { type: "string", default: "120" },
      verbose: { type: "boolean", short: "v" },
    },
  });
  const { driver, plant, "force-replay": forceReplay } = values;
  if (plant !== undefined && !(plant in stepPlants)) {
    process.stderr.write(`error: unknown bug "${plant}"\nhint:  ${Object.keys(stepPlants).join(", ")}\n`);
    return 2;
  }
  const repeated = (seed: number) => Array<number>(Number(values.repeat)).fill(seed);
  const seeds = seedsFrom(Number(values.seed), Number(values.programs)).flatMap(repeated);
  const trials = await runPrograms(driver, seeds, {
    plant: plant === undefined ? undefined : stepPlants[plant],
    forceReplay,
    patienceMs: 1000 * Number(values.patience),
    log: values.verbose ? (line) => process.stderr.write(`${line}\n`) : undefined,
  });
  const [shortest, ...others] = faultyTrials(trials);
  const flags = `--driver ${driver}${forceReplay ? " --force-replay" : ""}${plant ? ` --plant ${plant}` : ""}`;
  const lines = [
    ...(shortest ? [describeFault(shortest, flags)] : []),
    ...others.slice(0, 10).map(({ scenario, fault }) => `Seed ${scenario.seed}: ${fault}`),
    summarize(driver, trials),
  ];
  process.stdout.write(`${lines.join("\n")}\n`);
  return shortest ? 1 : 0;
}
