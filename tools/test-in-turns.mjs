// The last stage of .ci/run: `tools/node tools/test-in-turns.mjs SECONDS`. The system tests of stage 4 and the short
// proofs need more time than CI has, so this runs as many of them as fit, and prints what it left out.
import { ensureBuilt, main, whole } from "./lib.mjs";
import { suiteNames, suites } from "./suites/list.mjs";
import { changedFirst } from "./suites/records.mjs";
import { report, runInOrder, selectFiles, watchInterruption } from "./suites/run.mjs";
import { prepareSystemTools } from "./test-tools.mjs";
import { listTestFiles } from "./testing/tiers.mjs";

main(async () => {
  const timeIsUp = AbortSignal.timeout(1000 * whole("seconds", process.argv[2]));
  await ensureBuilt();
  await prepareSystemTools();
  const testFiles = listTestFiles();
  const runs = [
    ...suiteNames.filter((name) => suites[name].stage === 4).map((name) => ({ name, size: "system" })),
    ...suiteNames.map((name) => ({ name, size: "short" })),
  ].filter((run) => selectFiles(run, testFiles).length > 0);
  const interruption = watchInterruption();
  report(await runInOrder(changedFirst(runs), AbortSignal.any([timeIsUp, interruption])), interruption);
});
