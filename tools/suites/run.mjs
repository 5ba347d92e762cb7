// Runs suites, each in a supervised process, and prints their results. A run is `{ name, size }`, with one of these sizes:
//
//   system   the suite's system tests
//   short    its proof files and its tests with the tag `proof`, briefly and with fixed seeds
//   long     all its tests at full scale, for which the run also has `seconds` and a `seed`
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "../lib.mjs";
import { listTestFiles, tierOf } from "../testing/tiers.mjs";
import { fullSeconds, suiteOf, suites } from "./list.mjs";
import { isFailure } from "./records.mjs";
import { supervise } from "./supervise.mjs";

const readSource = (file) => readFileSync(join(root, file), "utf8");

/** Returns the files of a run as `{ file, tags }`. Without `tags`, all tests of the file run. */
export function selectFiles({ name, size }, testFiles = listTestFiles()) {
  const own = testFiles.filter((file) => suiteOf(file) === name);
  if (size === "long") return own.map((file) => ({ file }));
  if (size === "system") return own.filter((file) => tierOf(file) === "system").map((file) => ({ file }));
  if (suites[name].longOnly) return [];
  return own.flatMap((file) => {
    if (tierOf(file) === "proof") return { file };
    // Loading a file can start a database or a browser, so those that do not mention the tag are left out.
    return /\btags: [^}]*"proof"/.test(readSource(file)) ? { file, tags: ["proof"] } : [];
  });
}

/** Divides a suite's time among those of its files that repeat a check until their time is up. */
function secondsPerFile(files, seconds, workers) {
  const repeats = /\b(seeds\(|forEachSeed\(|startDeadline\(|proofSeconds\b)/;
  const timed = files.filter(({ file }) => repeats.test(readSource(file)));
  return Math.ceil(seconds / Math.max(1, Math.ceil(timed.length / workers)));
}

/** Returns how many files run at once, the variables for tools/scale.ts, and the command that repeats the run. */
function settingsOf({ name, size, seconds, seed }, files) {
  if (size === "system") return { workers: 3, env: {}, command: `npm run test:system -- ${name}` };
  if (size === "short") {
    const env = { CORVO_PROVE_SECONDS: "10", CORVO_PROVE_SHORT: "1" };
    return { workers: 1, env, command: `npm run prove -- ${name} --short` };
  }
  const workers = suites[name].workers ?? 2;
  const env = { CORVO_PROVE_SECONDS: String(secondsPerFile(files, seconds, workers)), CORVO_FROM_SEED: String(seed) };
  return { workers, env, command: `npm run prove -- ${name} --seconds ${seconds} --seed ${seed}` };
}

/** Names the result of a run. Only a run that did everything, at its full length, has passed. */
export function judge({ size, seconds }, { succeeded, stoppedAs, passed, failed, missing }) {
  if (failed > 0) return "failed";
  if (!succeeded) return stoppedAs ?? "failed";
  if (missing.length > 0) return "incomplete";
  if (passed === 0) return "failed";
  return size === "long" && seconds < fullSeconds ? "shortened" : "passed";
}

const secondsSince = (startMs) => Math.round((performance.now() - startMs) / 1000);

/** Runs one suite until it ends or `stop` is aborted, and returns its row of the table. */
export async function runSuite(run, stop) {
  const startMs = performance.now();
  const output = [];
  const onLine = (line) => {
    output.push(`${run.name.padEnd(12)} | ${line}`);
    console.log(output.at(-1));
  };
  const files = selectFiles(run);
  const { workers, env, command } = settingsOf(run, files);
  onLine(`Starting: ${command}`);
  const script = run.size === "long" ? suites[run.name].longScript : undefined;
  const folder = mkdtempSync(join(tmpdir(), "corvo-suite-"));
  const missingFile = join(folder, "missing");
  const counts = { passed: 0, failed: 0, skipped: 0 };
  const deadline = AbortSignal.timeout((1800 + 2 * (run.seconds ?? 0)) * 1000);
  const succeeded = await supervise(["tools/suites/run-files.mjs", JSON.stringify({ files, script })], {
    // Unlike --maxWorkers, the variable also overrides the setting of each project.
    env: { ...env, VITEST_MAX_WORKERS: String(workers), CORVO_MISSING_FILE: missingFile },
    signal: AbortSignal.any([stop, deadline]),
    onLine,
    onMessage: (state) => counts[state]++,
  }).catch((error) => onLine(`error: ${error.message}`));

  const missing = new Set(existsSync(missingFile) ? readFileSync(missingFile, "utf8").trim().split("\n") : []);
  if (process.platform !== "linux" || process.arch !== "x64") missing.add("Linux on x64");
  rmSync(folder, { recursive: true });
  const stoppedAs = (deadline.aborted && "timed out") || (stop.aborted && "unfinished") || undefined;
  const facts = { ...counts, succeeded, stoppedAs, missing: [...missing] };
  const result = judge(run, facts);
  onLine(`Result: ${result}`);
  return { ...run, ...facts, result, command, elapsedSeconds: secondsSince(startMs), lastLines: output.slice(-80) };
}

/**
 * Starts runs in their order until `stop` is aborted, and returns a row for each. Short proofs mostly wait for their
 * faults to end, so three of them overlap. Any other run has the machine to itself.
 */
export async function runInOrder(runs, stop) {
  const overlaps = ({ name, size }) => size === "short" && !suites[name].alone;
  const running = new Map();
  const canStart = (run) => running.size === 0 || (running.size < 3 && [run, ...running.keys()].every(overlaps));
  const rows = [];
  for (const run of runs) {
    while (!canStart(run)) await Promise.race(running.values());
    if (stop.aborted) rows.push({ ...run, result: "left out", command: settingsOf(run, []).command });
    else {
      rows.push(runSuite(run, stop).finally(() => running.delete(run)));
      running.set(run, rows.at(-1));
    }
  }
  return Promise.all(rows);
}

/** Returns a signal that is aborted when this process is told to stop. */
export function watchInterruption() {
  const interruption = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interruption.abort());
  process.stdout.on("error", () => interruption.abort()); // The reader of a pipe has exited.
  return interruption.signal;
}

/** Prints the table of results, and throws if a suite has failed or `interruption` is aborted. */
export function report(rows, interruption) {
  const failures = rows.filter(({ result }) => isFailure(result));
  // The output of other suites has buried these lines, and a CI service may keep only the end of a log.
  if (rows.length > 1)
    for (const { name, lastLines } of failures) console.log([`\nThe last lines of ${name}:`, ...lastLines].join("\n"));
  const print = (name, result, numbers, command) =>
    console.log(name.padEnd(13), result.padEnd(11), ...numbers.map((n) => String(n ?? "-").padStart(7)), "", command);
  console.log();
  print("Suite", "Result", ["Passed", "Failed", "Seconds"], "To run it");
  for (const { name, result, passed, failed, elapsedSeconds, command = "" } of rows)
    print(name, result, [passed, failed, elapsedSeconds], command);
  for (const { name, missing = [] } of rows)
    if (missing.length > 0) console.log(`${name} left out tests or faults, for lack of ${missing.join(" and ")}.`);
  if (failures.length > 0) throw new Error(`these suites have failed: ${failures.map(({ name }) => name).join(", ")}`);
  if (interruption.aborted) throw new Error("the run was interrupted");
}
