import { readFileSync } from "node:fs";
import { coreUrl } from "@corvo/raft";
import { buildLevels } from "@corvo/replica";
import { expect, test } from "vitest";
import { requestedSeed } from "../../../../tools/scale.js";
import { forEachSeed, withSeed } from "../../../../tools/seeded.js";
import { Cluster } from "../cluster/cluster.js";
import { stepBugs } from "./bugs.js";
import { EngineRun, runOnCluster } from "./run.js";

/** Any change of the engine gives a seed another run, so the tests go on with further seeds until they have their case. */
const seedsMax = 100;
/** These seeds have the rare cases, so they are tried first. */
const richSeeds = [1, 2, 3, 4, 7, 21, 25, 42];
const allSeeds = [...new Set([...richSeeds, ...Array.from({ length: seedsMax }, (_, i) => i + 1)])];
const situations = [
  ...["run completed", "run discarded", "run exhausted", "run cancelled", "sleep completed", "group completed"],
  ...["wait completed", "wait timed_out", "question completed", "question rejected", "patch completed"],
  ...["call completed", "call discarded", "call exhausted", "call cancelled", "start completed"],
  ...["own undo", "undo from another job", "undo failed", "undo skipped", "action stop", "action park", "resend"],
  ...["parked to pending", "parked to rolling_back", "rolling_back to parked", "held to rolling_back"],
  ...["rolling_back to dead", "rolling_back to cancelled", "dead to pending", "cancelled to pending"],
  ...["child runs on", "undo undecided", "undo of a failed step", "skipped signal", "completed to pending"],
];

test("steps keep their promises", async () => {
  const covered = new Set<string>();
  const play = async (seed: number) => {
    const run = new EngineRun(seed);
    await run.run();
    for (const situation of run.promises.coverage) covered.add(situation);
  };
  await forEachSeed([1, 2, 3, 4, 954556], 0.6, play);
  if (requestedSeed !== undefined) return;
  const missing = () => situations.filter((situation) => !covered.has(situation));
  for (const seed of allSeeds.slice(4)) if (missing().length > 0) await withSeed(seed, play);
  expect(missing()).toEqual([]);
});

test("steps keep their promises on a cluster that breaks", async () => {
  const core = await WebAssembly.compile(readFileSync(coreUrl));
  await forEachSeed([1, 281_256], 0.4, async (seed) => {
    const levels = { ...buildLevels, waitMs: 0 };
    const { coverage } = await runOnCluster(new Cluster({ seed, core, founders: 3, syncMsMax: 4, levels }), 6);
    expect([...coverage]).toContain("run completed");
  });
});

test.each(Object.entries(stepBugs))("finds %s", async (_name, { finding, distort }) => {
  let report = "";
  for (const seed of allSeeds) {
    if (finding.test(report)) break;
    report = await new EngineRun(seed, distort).run().then(
      () => "",
      ({ message }: Error) => message,
    );
  }
  expect(report).toMatch(finding);
});
