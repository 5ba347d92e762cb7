import { parseArgs } from "node:util";
import { generateScenario } from "./generate.js";
import { allNodes } from "./programs.js";
import { describeOutcome, isFailure, printFailures, summarize } from "./report.js";
import { type Outcome, runInHelper, runOnServer } from "./runner.js";

/** The command line of `run.mjs`. Resolves with the exit code. */
export async function main(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      driver: { type: "string", default: "typescript" },
      helper: { type: "boolean", default: false },
      seed: { type: "string", default: "1" },
      programs: { type: "string", default: "150" },
      repeat: { type: "string", default: "1" },
      show: { type: "string", default: "3" },
      patience: { type: "string", default: "45" },
      verbose: { type: "boolean", short: "v" },
    },
  });
  const repeat = Number(values.repeat);
  const scenarios = Array.from({ length: Number(values.programs) * repeat }, (_, i) =>
    generateScenario(Number(values.seed) + Math.floor(i / repeat)),
  );
  const outcomes = await (values.helper ? runInHelper : runOnServer)(values.driver, scenarios, {
    patienceMs: 1000 * Number(values.patience),
    onOutcome: printFailures(values.driver, values.helper, 0),
    log: values.verbose ? (line) => process.stderr.write(`${line}\n`) : undefined,
  });
  const size = ({ scenario, history }: Outcome) => 3 * allNodes(scenario.program).length + history.events.length;
  const failures = outcomes.filter(isFailure).sort((a, b) => size(a) - size(b));
  const shown = (failures.length === 0 && values.programs === "1" ? outcomes.slice(0, 1) : failures).slice(
    0,
    Number(values.show),
  );
  const lines = [
    ...shown.map((outcome) => `${describeOutcome(values.driver, values.helper, outcome)}\n`),
    ...new Set(
      failures.map(
        ({ scenario, verdict }) => `seed ${scenario.seed}: ${"reason" in verdict && verdict.reason.slice(0, 120)}`,
      ),
    ),
    summarize(values.driver, outcomes),
  ];
  process.stdout.write(`${lines.join("\n")}\n`);
  return failures.length > 0 ? 1 : 0;
}
