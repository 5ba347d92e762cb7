// Tests what the record of proofs keeps, and which suites it makes due, in a repository of its own.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const load = (path: string) => import(new URL(path, import.meta.url).href);
const { suiteNames } = await load("list.mjs");
const { changedFirst, describeCommit, describeDueSuites, oldestFirst, readRecords, recordsPath, writeRecord } =
  await load("records.mjs");

/** Creates a repository in which every suite has just passed. */
function newRepository() {
  const cwd = mkdtempSync(join(tmpdir(), "corvo-records-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const git = (...args: string[]) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@example.com", ...args], { cwd });
  const commit = (path: string, text = "") => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
    git("add", ".");
    git("commit", "-m", path);
  };
  let runs = 0;
  const record = (name: string, result: string, at = describeCommit(cwd)) =>
    writeRecord(name, { commit: at, date: new Date(++runs).toISOString(), result }, cwd);
  git("init", "--quiet");
  commit(recordsPath, "{}");
  const first = describeCommit(cwd);
  for (const name of suiteNames) record(name, "passed", first);
  return { cwd, git, commit, record };
}

test("only a full pass makes up for a failure", () => {
  const { cwd, record } = newRepository();
  record("kills", "shortened");
  expect(describeDueSuites(cwd)).toMatch(/^Every suite has passed/);
  record("raft", "timed out");
  expect(describeDueSuites(cwd)).toContain("have failed their long proof: raft.");
  for (const result of ["shortened", "incomplete"]) {
    record("raft", result);
    expect(describeDueSuites(cwd)).toContain("no full pass in the last 500 commits: raft.");
  }
  expect(oldestFirst(suiteNames, readRecords(cwd)).slice(0, 2)).toEqual(["raft", suiteNames[0]]);
  record("raft", "passed");
  expect(describeDueSuites(cwd)).toMatch(/^Every suite has passed/);
});

test("a suite is overdue after 500 commits, or if its pass is not in the history", () => {
  const { cwd, git, record } = newRepository();
  record("raft", "passed", "0123456789");
  for (let count = 0; count < 499; count++) git("commit", "--allow-empty", "-m", "more");
  expect(describeDueSuites(cwd)).toContain("commits: raft.");
  git("commit", "--allow-empty", "-m", "more");
  expect(describeDueSuites(cwd)).toContain(`commits: ${suiteNames.join(", ")}.`);
});

test("the last stage of CI begins with the suites that have changed, and gives each of them a turn", () => {
  const { cwd, commit, record } = newRepository();
  const runs = ["deploy", "docs", "dashboard", "tools"].map((name) => ({ name }));
  const order = () => changedFirst(runs, cwd).map(({ name }: { name: string }) => name);
  commit("packages/dashboard/src/app.tsx");
  expect(order()).toEqual(["dashboard", "tools", "deploy", "docs"]);
  record("tools", "failed");
  expect(order()).toEqual(["dashboard", "tools", "deploy", "docs"]);
  commit("README.md");
  expect(order()).toEqual(["tools", "dashboard", "docs", "deploy"]);
});
