// npm run prove: runs the suites of tools/suites/list.mjs at scale, records their results, and prints one table. The tests
// learn about the scale from tools/scale.ts.
import { ensureBuilt, main, whole } from "./lib.mjs";
import { describeSuites, fullSeconds, suiteNames, suites } from "./suites/list.mjs";
import {
  describeCommit,
  estimateSeconds,
  oldestFirst,
  readRecords,
  recordsPath,
  writeRecord,
} from "./suites/records.mjs";
import { report, runInOrder, runSuite, selectFiles, watchInterruption } from "./suites/run.mjs";
import { prepareSystemTools } from "./test-tools.mjs";
import { listTestFiles } from "./testing/tiers.mjs";

const help = `Runs all tests of a suite with new seeds and large inputs, including those that only make sense at scale.

Usage: npm run prove -- [suites] [flags]

Suites (all of them by default):
${describeSuites(suiteNames)}

Flags:
  --short      run only the tests that need a proof, briefly and with fixed seeds; not every suite has this form
  --seconds N  roughly how many seconds each suite spends on random checks, in addition to its other tests (default: ${fullSeconds})
  --seed N     first seed for the random checks (default: a different one each time)
  --oldest     start with the suites that have no full pass, and continue with those that have waited longest
  --minutes N  after the first suite, start only suites that are expected to finish within N minutes of the beginning
  -h, --help   show this help

Examples:
  npm run prove -- --short raft kills       run two suites as in CI
  npm run prove -- faults --seconds 1200    inject faults for twenty minutes
  npm run prove -- --oldest --minutes 35    run what has waited longest

A suite is stopped after 30 minutes plus twice its --seconds. If a suite fails, the others still run, and the exit code is 1.
Results are recorded in ${recordsPath}, unless you use --short, or set CORVO_SEED to repeat a single seed.
A run with fewer seconds than the default is recorded as shortened. It is incomplete if the machine lacks something that a
test or a fault needs, such as root on Linux. Neither counts as a pass.
`;

const options = {
  short: { type: "boolean" },
  seconds: { type: "string" },
  seed: { type: "string" },
  oldest: { type: "boolean" },
  minutes: { type: "string" },
};

function chooseSuites(chosen, size) {
  const testFiles = listTestFiles();
  const known = suiteNames.filter((name) => selectFiles({ name, size }, testFiles).length > 0);
  const unknown = chosen.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`there is no ${size} proof "${unknown}"; choose from ${known.join(", ")}`);
  return chosen.length > 0 ? [...new Set(chosen)] : known;
}

async function prepare() {
  await ensureBuilt();
  await prepareSystemTools();
  return watchInterruption();
}

async function proveShort(flags, chosen) {
  const [flag] = Object.keys(flags);
  if (flag !== undefined) throw new Error(`--${flag} is only for long runs; remove it or --short`);
  const runs = chooseSuites(chosen, "short").map((name) => ({ name, size: "short" }));
  const interruption = await prepare();
  report(await runInOrder(runs, interruption), interruption);
}

async function proveLong(flags, chosen) {
  const names = chooseSuites(chosen, "long");
  const wantedSeconds = whole("seconds", flags.seconds ?? String(fullSeconds));
  const seed = whole("seed", flags.seed ?? String(1 + (Date.now() % 1_000_000)));
  const endMs = flags.minutes === undefined ? Infinity : performance.now() + 60_000 * whole("minutes", flags.minutes);
  const isRecorded = !process.env.CORVO_SEED;
  const interruption = await prepare();
  const commit = describeCommit();

  const rows = [];
  for (const name of flags.oldest ? oldestFirst(names, readRecords()) : names) {
    const seconds = Math.max(wantedSeconds, suites[name].secondsMin ?? 0);
    // The first suite always runs, because one that is longer than the budget would otherwise wait for ever.
    const fits = rows.length === 0 || performance.now() + 1000 * estimateSeconds(readRecords()[name], seconds) <= endMs;
    if (!fits || interruption.aborted) {
      rows.push({ name, result: "left out" });
      continue;
    }
    rows.push(await runSuite({ name, size: "long", seconds, seed }, interruption));
    const { elapsedSeconds, result, missing } = rows.at(-1);
    if (!isRecorded || result === "unfinished") continue;
    const run = { commit, date: new Date().toISOString(), seed, seconds, elapsedSeconds, result };
    writeRecord(name, missing.length > 0 ? { ...run, missing } : run);
  }
  if (isRecorded) console.log(`\nCommit ${recordsPath} to keep these results.`);
  report(rows, interruption);
}

main(({ short, ...flags }, chosen) => (short ? proveShort(flags, chosen) : proveLong(flags, chosen)), {
  help,
  options,
  allowPositionals: true,
});
