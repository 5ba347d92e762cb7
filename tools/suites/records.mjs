// Keeps the latest long run of each suite in a committed file, and decides from it which suites are due.
//
// A record has the `commit`, `date`, `seed`, `seconds`, `elapsedSeconds` and `result` of that run, and `missing` if the
// machine lacked something. Its `pass` has the commit and the date of the latest full pass, unless the suite has failed
// since. A commit ends with "-dirty" if the checkout had changes.
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../lib.mjs";
import { suiteNames, suites } from "./list.mjs";

export const recordsPath = "tools/suites/records.json";

/** A suite is overdue when this many commits have followed its latest pass. */
const commitsBetweenPassesMax = 500;

/** Whether a result means that something is broken. A shortened or incomplete run is neither a pass nor a failure. */
export const isFailure = (result) => result === "failed" || result === "timed out";

/** Returns the records by the name of their suite. */
export const readRecords = (cwd = root) => JSON.parse(readFileSync(join(cwd, recordsPath), "utf8"));

export function writeRecord(name, run, cwd = root) {
  const records = readRecords(cwd);
  const earlierPass = isFailure(run.result) ? undefined : records[name]?.pass;
  records[name] = { ...run, pass: run.result === "passed" ? { commit: run.commit, date: run.date } : earlierPass };
  const ordered = Object.fromEntries(suiteNames.map((suite) => [suite, records[suite]]));
  writeFileSync(join(cwd, recordsPath), `${JSON.stringify(ordered, null, 2)}\n`);
}

/** Returns the output of a Git command, or undefined if it fails, as it does for a commit that this clone lacks. */
function git(cwd, ...args) {
  const { status, stdout } = spawnSync("git", args, { cwd, encoding: "utf8", maxBuffer: Infinity });
  return status === 0 ? stdout.trim() : undefined;
}

/** Returns the current commit, with "-dirty" if anything other than the records has changed since. */
export const describeCommit = (cwd = root) =>
  git(cwd, "rev-parse", "--short", "HEAD") + (git(cwd, "status", "--porcelain", `:!${recordsPath}`) ? "-dirty" : "");

const commitOf = (pass) => pass.commit.replace(/-dirty$/, "");

/** Sorts suites by the age of their latest pass. Those without one come first, in the order of their latest runs. */
export function oldestFirst(names, records) {
  const passDate = (name) => records[name]?.pass?.date ?? "";
  const runDate = (name) => records[name]?.date ?? "";
  return names.toSorted((a, b) => passDate(a).localeCompare(passDate(b)) || runDate(a).localeCompare(runDate(b)));
}

/** Estimates how long a suite takes with `--seconds`. A run that failed may have ended early, so it says nothing. */
export function estimateSeconds(record, seconds) {
  if (record === undefined || isFailure(record.result)) return seconds + 300;
  return record.elapsedSeconds + Math.max(0, seconds - record.seconds);
}

/**
 * Sorts the runs of CI's last stage. Those come first whose suite's own files have changed since its latest pass. Both
 * groups rotate with the number of commits, so that every run gets its turn.
 */
export function changedFirst(runs, cwd = root) {
  const records = readRecords(cwd);
  const hasChanged = ({ name }) => {
    const pass = records[name]?.pass;
    const paths = pass && git(cwd, "diff", "--name-only", commitOf(pass), "--", `:!${recordsPath}`);
    return paths === undefined || paths.split("\n").some((path) => path !== "" && suites[name].files.test(path));
  };
  const commits = Number(git(cwd, "rev-list", "--count", "HEAD") ?? 0);
  const rotate = (group = []) => group.map((_, index) => group[(index + commits) % group.length]);
  const groups = Map.groupBy(runs, hasChanged);
  return [...rotate(groups.get(true)), ...rotate(groups.get(false))];
}

/** Names the suites whose long proof has failed or is overdue, and says how to run them. */
export function describeDueSuites(cwd = root) {
  const records = readRecords(cwd);
  const isRecent = (pass) =>
    pass !== undefined && Number(git(cwd, "rev-list", "--count", `${commitOf(pass)}..HEAD`)) < commitsBetweenPassesMax;
  const failed = suiteNames.filter((name) => isFailure(records[name]?.result));
  const overdue = suiteNames.filter((name) => !failed.includes(name) && !isRecent(records[name]?.pass));
  const period = `the last ${commitsBetweenPassesMax} commits`;
  if (failed.length + overdue.length === 0) return `Every suite has passed its long proof in ${period}.`;
  return [
    ...(failed.length > 0 ? [`These suites have failed their long proof: ${failed.join(", ")}.`] : []),
    ...(overdue.length > 0 ? [`These suites have had no full pass in ${period}: ${overdue.join(", ")}.`] : []),
    "To run those that have waited longest: npm run prove -- --oldest --minutes 35",
  ].join("\n");
}
