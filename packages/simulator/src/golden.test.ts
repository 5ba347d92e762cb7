import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { fromBinary } from "@bufbuild/protobuf";
import { LogEntrySchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { engineLevel, Verb } from "@corvo/protocol";
import { beforeAll, expect, test } from "vitest";
import { type GoldenLog, goldenLogOf, recordGolden, replayGolden } from "./golden.js";
import { modelledVerbs } from "./model/model.js";
import { randomProgram } from "./program.js";
import { randomBreakerProgram } from "./program-breakers.js";
import { withChanges } from "./program-changes.js";
import { randomFamilyProgram } from "./program-families.js";
import { randomFlowProgram } from "./program-flow.js";
import { EngineRun } from "./steps/run.js";
import { logVerbOf } from "./wire/commands.js";

/**
 * One file of logs per engine level, from random programs with all verbs. Replaying them must result in the recorded
 * state and bytes. If this test fails, your change needs a new engine level, for which `npm run record:golden` adds a
 * file. See "Compatibility" in conformance/releases/README.md.
 */
const folder = new URL("../testdata/", import.meta.url);
const current = `level-${engineLevel}.json`;
const programs = 4;
const steps = 120;
const firstSeed = 2_021;
/** This program with flow control has all of its verbs. */
const flowSeed = 1;
/** This program trips circuit breakers. */
const breakerSeed = 2;
/** This program also writes output. */
const familySeed = 2_035;

const situations = ["group completed", "call completed", "own undo", "undo from another job", "parked to pending"];

/** Records the first random run of workflows that has a group, a child, undos and a parked job. */
async function recordGoldenWorkflows(): Promise<GoldenLog> {
  // These seeds run on a single shard, as the replay does.
  for (let seed = 3; seed <= 300; seed += 3) {
    const run = new EngineRun(seed);
    await run.run();
    if (situations.every((situation) => run.promises.coverage.has(situation))) return goldenLogOf(seed, run.log);
  }
  throw new Error(`no run has all of these situations: ${situations.join(", ")}`);
}

beforeAll(async () => {
  if (process.env.RECORD_GOLDEN !== "1") return;
  const logs = Array.from({ length: programs }, (_, i) =>
    recordGolden(firstSeed + i, randomProgram(firstSeed + i, steps)),
  );
  logs.push(recordGolden(flowSeed, randomFlowProgram(flowSeed, steps)));
  logs.push(recordGolden(breakerSeed, randomBreakerProgram(breakerSeed, steps)));
  logs.push(recordGolden(familySeed, randomFamilyProgram(familySeed, steps)));
  logs.push(recordGolden(flowSeed, withChanges(randomFlowProgram)(flowSeed, steps)));
  logs.push(await recordGoldenWorkflows());
  writeFileSync(new URL(current, folder), `${JSON.stringify(logs)}\n`);
}, 300_000);

function golden(): GoldenLog[] {
  return readdirSync(folder).flatMap((name) => JSON.parse(readFileSync(new URL(name, folder), "utf8")) as GoldenLog[]);
}

test("golden logs replay to their recorded state", () => {
  for (const { entries, ...recorded } of golden())
    expect({ seed: recorded.seed, ...replayGolden({ entries }) }).toEqual(recorded);
});

test("golden logs hold every verb that random programs have", () => {
  const seen = new Set(
    golden().flatMap(({ entries }) => entries.flatMap(([, entry]) => verbsIn(Buffer.from(entry, "base64")))),
  );
  // Only a real server's leader looks for missing dependencies.
  expect(modelledVerbs.filter((verb) => !seen.has(logVerbOf(verb)))).toEqual(["failDependents"]);
  expect(seen).toContain(Verb.WRITE_STEPS);
});

function verbsIn(entry: Uint8Array): number[] {
  return fromBinary(LogEntrySchema, entry).commands.map(({ verb }) => verb);
}
