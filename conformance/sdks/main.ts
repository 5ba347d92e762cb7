import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Bed } from "./bed.js";
import { readCases } from "./case.js";
import { plants } from "./plants.js";
import { setPatience } from "./play.js";
import { table } from "./report.js";
import { driverNames, type Outcome, type PlayOptions, playCases } from "./suite.js";

/** The command line of `run.mjs`. Resolves with the exit code. */
export async function main(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      driver: { type: "string" },
      text: { type: "string", short: "t", multiple: true, default: [""] },
      verbose: { type: "boolean", short: "v" },
      http1: { type: "boolean" },
      slow: { type: "boolean" },
      patience: { type: "string" },
      cluster: { type: "boolean" },
      shards: { type: "string", default: "1" },
      json: { type: "string" },
      plant: { type: "string" },
    },
  });
  if (values.plant !== undefined && !(values.plant in plants)) {
    process.stderr.write(`error: unknown bug "${values.plant}"\nhint:  ${Object.keys(plants).join(", ")}\n`);
    return 2;
  }
  const plant = values.plant === undefined ? undefined : plants[values.plant];
  const drivers = values.driver?.split(",") ?? (plant ? [plant.sdk] : driverNames());
  const cases = readCases().filter(
    ({ name, tags }) => values.text.some((text) => name.includes(text)) && (values.slow || !tags.includes("slow")),
  );
  if (values.patience !== undefined) setPatience(Number(values.patience));
  const options: PlayOptions = {
    http1: values.http1,
    onWrong: (driver, name, why) => process.stderr.write(`${driver}: ${name}\n    ${why}\n`),
    log: values.verbose ? (line) => process.stderr.write(`${line}\n`) : undefined,
  };
  const report: Outcome[] = [];
  const bed = await Bed.start({ nodes: values.cluster ? 3 : 1, shards: Number(values.shards) });
  try {
    for (const driver of drivers)
      report.push(
        await playCases(bed, driver, cases, { ...options, plant: driver === plant?.sdk ? plant : undefined }),
      );
  } finally {
    await bed.close();
  }
  process.stdout.write(`${table(report)}\n`);
  if (values.json) writeFileSync(values.json, `${JSON.stringify(report, null, 2)}\n`);
  return report.some(({ wrong }) => wrong.length > 0) ? 1 : 0;
}
