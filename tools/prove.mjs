// npm run prove: runs the tests that scale, part by part, and prints one table. The tests learn about the scale from
// tools/scale.ts. The folder tools/proofs defines the parts, selects their tests and supervises their processes.
import { execFileSync } from "node:child_process";
import { ensureBuilt, main, root, whole } from "./lib.mjs";
import { estimateSeconds, oldestFirst, readRecords, recordsPath, writeRecord } from "./proof-records.mjs";
import { partNames, parts } from "./proofs/parts.mjs";
import { findScalingFiles, secondsPerFile, selectTests } from "./proofs/selection.mjs";
import { supervise } from "./proofs/supervise.mjs";
import { prepareSystemTools } from "./test-tools.mjs";
import { listTestFiles } from "./testing/tiers.mjs";

const help = `Runs the random tests with new seeds and large inputs, together with the tests that only make sense at scale.

Usage: npm run prove -- [parts] [flags]

Parts (all of them by default):
${partNames.map((name) => `  ${name.padEnd(12)} ${parts[name].about}`).join("\n")}

Flags:
  --short      run the tests that only proofs run, briefly and with fixed seeds, and leave out these parts:
               ${partNames.filter((name) => parts[name].longOnly).join(", ")}
  --seconds N  roughly how many seconds each part spends on random checks, in addition to its other tests (default: 600)
  --seed N     first seed for the random checks (default: a different one each time)
  --oldest     start with the parts that have never run or have failed, and continue with those that have waited longest
  --minutes N  after the first part, start only parts that are expected to finish within N minutes of the beginning
  -h, --help   show this help

Examples:
  npm run prove -- --short raft kills       run two parts as in CI
  npm run prove -- faults --seconds 1200    inject faults for twenty minutes
  npm run prove -- --oldest --minutes 35    run what has waited longest

A part is stopped after 30 minutes plus twice its --seconds. If a part fails, the others still run, and the exit code is 1.
Results are recorded in ${recordsPath}, unless you use --short, or set CORVO_SEED to repeat a single seed.
Network and disk faults need root on Linux and loop devices. Otherwise they are skipped, and a power cut is simulated by killing all nodes.
`;

const options = {
  short: { type: "boolean" },
  seconds: { type: "string" },
  seed: { type: "string" },
  oldest: { type: "boolean" },
  minutes: { type: "string" },
};

/** Real clusters mostly wait for their faults to end, so short parts overlap. A long part has the machine to itself. */
const shortRun = { short: true, partsAtOnce: 4, workers: 1, seconds: 10, budgetSeconds: Infinity };

function planRun({ short, ...flags }, chosen) {
  const known = partNames.filter((name) => !(short && parts[name].longOnly));
  const unknown = chosen.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Error(`there is no ${short ? "short " : ""}part "${unknown}"; choose from ${known.join(", ")}`);
  const names = chosen.length > 0 ? [...new Set(chosen)] : known;
  if (short) {
    const [flag] = Object.keys(flags);
    if (flag !== undefined) throw new Error(`--${flag} is only for long runs; remove it or --short`);
    return { ...shortRun, names };
  }
  return {
    names: flags.oldest ? oldestFirst(names, readRecords()) : names,
    partsAtOnce: 1,
    workers: 2,
    seconds: whole("seconds", flags.seconds ?? "600"),
    seed: whole("seed", flags.seed ?? String(1 + (Date.now() % 1_000_000))),
    budgetSeconds: flags.minutes === undefined ? Infinity : 60 * whole("minutes", flags.minutes),
  };
}

/** Returns the current commit, with "-dirty" if anything other than the records has changed since. */
function describeCommit() {
  const git = (...args) => execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();
  return git("rev-parse", "--short", "HEAD") + (git("status", "--porcelain", `:!${recordsPath}`) ? "-dirty" : "");
}

const secondsSince = (startMs) => Math.round((performance.now() - startMs) / 1000);

/** Runs one part, and returns its row of the table. */
async function runPart(name, { short, seconds, seed, workers }, scalingFiles, interrupted) {
  const startMs = performance.now();
  const output = [];
  const onLine = (line) => {
    output.push(`${name.padEnd(12)} | ${line}`);
    console.log(output.at(-1));
  };
  const command = `npm run prove -- ${name} ${short ? "--short" : `--seconds ${seconds} --seed ${seed}`}`;
  onLine(`Starting: ${command}`);
  const row = { name, command, result: "failed" };
  const deadline = AbortSignal.timeout((1800 + 2 * seconds) * 1000);
  try {
    const tests = selectTests(name, scalingFiles, short);
    const script = short ? undefined : parts[name].longScript;
    const args = ["tools/proofs/run-part.mjs", JSON.stringify({ tests, script })];
    const env = {
      CORVO_PROVE_SECONDS: String(short ? seconds : secondsPerFile(tests, seconds, workers)),
      CORVO_PROVE_SHORT: short ? "1" : "",
      CORVO_FROM_SEED: String(seed ?? ""),
      VITEST_MAX_WORKERS: String(workers), // Unlike --maxWorkers, this also overrides the setting of each project.
    };
    const signal = AbortSignal.any([interrupted, deadline]);
    const onMessage = (counts) => Object.assign(row, counts);
    if ((await supervise(args, { env, signal, onLine, onMessage })) && row.passed > 0) row.result = "passed";
  } catch (error) {
    onLine(`error: ${error.message}`);
  }
  if (deadline.aborted) row.result = "timed out";
  if (interrupted.aborted) row.result = "interrupted";
  onLine(`Result: ${row.result}`);
  return { ...row, elapsedSeconds: secondsSince(startMs), lastLines: output.slice(-80) };
}

function printTable(rows) {
  const print = (name, result, numbers, command) =>
    console.log(name.padEnd(13), result.padEnd(11), ...numbers.map((n) => String(n ?? "-").padStart(7)), "", command);
  console.log();
  print("Part", "Result", ["Passed", "Failed", "Seconds"], "To repeat it");
  for (const { name, result, passed, failed, elapsedSeconds, command = "" } of rows)
    print(name, result, [passed, failed, elapsedSeconds], command);
}

main(
  async (values, chosen) => {
    const plan = planRun(values, chosen);
    const startMs = performance.now();
    const commit = plan.short || process.env.CORVO_SEED ? undefined : describeCommit();
    await ensureBuilt();
    await prepareSystemTools();
    const scalingFiles = findScalingFiles(listTestFiles());

    const interruption = new AbortController();
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interruption.abort());
    process.stdout.on("error", () => interruption.abort()); // The reader of a pipe has exited.
    const rows = new Map();
    const waiting = [...plan.names];
    async function runWaitingParts() {
      while (waiting.length > 0 && !interruption.signal.aborted) {
        const name = waiting.shift();
        const seconds = Math.max(plan.seconds, parts[name].secondsMin ?? 0);
        // The first part always runs, because a part that is longer than the budget would otherwise wait for ever.
        const fits = secondsSince(startMs) + estimateSeconds(readRecords()[name], seconds) <= plan.budgetSeconds;
        if (!fits && rows.size > 0) continue;
        const workers = parts[name].workers ?? plan.workers;
        rows.set(name, await runPart(name, { ...plan, seconds, workers }, scalingFiles, interruption.signal));
        const { elapsedSeconds, result } = rows.get(name);
        if (commit === undefined || result === "interrupted") continue;
        writeRecord(name, { commit, date: new Date().toISOString(), seed: plan.seed, seconds, elapsedSeconds, result });
      }
    }
    await Promise.all(Array.from({ length: plan.partsAtOnce }, runWaitingParts));

    const failed = [...rows.values()].filter(({ result }) => result !== "passed");
    // The output of other parts has buried these lines, and a CI service may keep only the end of a log.
    if (rows.size > 1)
      for (const { name, lastLines } of failed) console.log([`\nThe last lines of ${name}:`, ...lastLines].join("\n"));
    printTable(plan.names.map((name) => rows.get(name) ?? { name, result: "not started" }));
    if (commit !== undefined) console.log(`\nCommit ${recordsPath} to keep these results.`);
    if (failed.length > 0) throw new Error(`these parts did not pass: ${failed.map(({ name }) => name).join(", ")}`);
  },
  { help, options, allowPositionals: true },
);
