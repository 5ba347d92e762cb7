import { readFileSync } from "node:fs";
import { coreUrl } from "@corvo/raft";
import { expect, test } from "vitest";
import { requestedSeed } from "../../../../tools/scale.js";
import { expectPlantedBugFound, forEachSeed } from "../../../../tools/seeded.js";
import { Cluster } from "../cluster/cluster.js";
import { stepBugs } from "./bugs.js";
import { EngineRun, runOnCluster } from "./run.js";

/** A small set of runs that together have all the situations below. */
const fixedSeeds = [1, 2, 3, 4, 5, 6];
const situations = [
  ...["run completed", "run discarded", "run exhausted", "run cancelled", "sleep completed", "group completed"],
  ...["wait completed", "wait timed_out", "question completed", "question rejected", "patch completed"],
  ...["call completed", "call discarded", "call exhausted", "call cancelled", "start completed"],
  ...["own undo", "undo from another job", "undo failed", "undo skipped", "action stop", "action park", "resend"],
  ...["parked to pending", "parked to rolling_back", "rolling_back to parked", "held to rolling_back"],
  ...["rolling_back to dead", "rolling_back to cancelled", "dead to pending", "cancelled to pending"],
];

test("steps keep their promises", async () => {
  const covered = new Set<string>();
  await forEachSeed(fixedSeeds, 0.6, async (seed) => {
    const run = new EngineRun(seed);
    await run.run();
    for (const situation of run.promises.coverage) covered.add(situation);
  });
  if (requestedSeed === undefined) expect(situations.filter((situation) => !covered.has(situation))).toEqual([]);
});

test("steps keep their promises on a cluster that breaks", async () => {
  const core = await WebAssembly.compile(readFileSync(coreUrl));
  await forEachSeed([1], 0.4, async (seed) => {
    const { coverage } = await runOnCluster(new Cluster({ seed, core, founders: 3, syncMsMax: 4 }), 6);
    expect([...coverage]).toContain("run completed");
  });
});

test.each(Object.entries(stepBugs))("finds %s", (_name, { seed: foundBy, finding, distort }) =>
  expectPlantedBugFound(foundBy, (seed) =>
    new EngineRun(seed, distort).run().then(
      () => false,
      ({ message }: Error) => finding.test(message),
    ),
  ),
);
