import { expect, test } from "vitest";
import { generateScenario } from "./generate.js";
import { type FinishedJob, History, type Run, type UndoRun } from "./history.js";
import { allNodes, type Program, type Step } from "./programs.js";
import { judge } from "./verdict.js";

const step = (label: string): Step => ({ kind: "step", label, undo: {} });
const steps = [step("a"), step("b"), step("c")];
const stopped: FinishedJob = { state: "dead", error: "The rollback has stopped after a planned failure." };

/**
 * Judges a list of events, after `edit` has changed their history. `a` runs a function and `-a` its undo, and both fail for good if
 * they end with `!`. `lost` takes the lease and starts another execution. The job is dead, and its child has completed.
 */
function verdictOf(program: Program, events: string, edit?: (history: History) => unknown): string {
  const history = new History();
  history.job = { state: "dead" };
  history.children.set("child", { id: "job_1", state: "completed", result: ["inner"] });
  let execution = { startedAt: 0, lost: false };
  for (const word of events.split(" ")) {
    const [at, label, key] = [history.note(word), word.replace(/[-!]/g, ""), word.replace("!", "")];
    const run: Run = {
      at,
      seenAt: at,
      key,
      execution,
      outcome: word === key ? "returned" : "final error",
      value: label,
    };
    if (word === "lost") {
      execution.lost = true;
      execution = { startedAt: at, lost: false };
    } else if (word === "retry") history.retriedAt.push(at);
    else if (word.startsWith("-")) {
      const child = history.children.get(label);
      const result = child?.result ?? (history.runsOf(label).at(-1)?.outcome === "returned" ? label : null);
      const undo = { ...run, originalKey: label, completed: result !== null, result, childId: child?.id };
      history.undos.set(label, [...history.undosOf(label), undo]);
    } else history.runs.set(label, [...history.runsOf(label), run]);
  }
  edit?.(history);
  const platform = { cancelsBranches: true, scriptsChildren: false };
  const verdict = judge({ seed: 0, program, maxAttempts: 3, retries: true }, history, platform);
  return verdict.kind === "wrong" ? verdict.reason : verdict.kind;
}

const endsAs = (job: FinishedJob) => (history: History) => Object.assign(history, { job });
const undoHas = (label: string, fields: Partial<UndoRun>) => (history: History) =>
  Object.assign(history.undosOf(label)[0], fields);

test.each([
  ["a b! -b -a", "right"],
  ["a b! -b lost -b -a", "right"],
  ["a b! -b! retry -b -a", "right"],
  ["a b!", "a was not undone"],
  ["a b! -b", "a was not undone"],
  ["a b! -a", "a was undone before the undo of b"],
  ["a b! -a -b", "a was undone before the undo of b"],
  ["a b! -b! -a", "a was undone before the undo of b"],
  ["a b! -b -a lost -b", "a was undone before the undo of b"],
  ["a b! -b -a -a", "The undo of a ran again"],
  ["a b! -c -b -a", "c was undone although it had never started"],
  ["a b! -b lost b! -a", "b was running after the first undo"],
])("the verdict on the rollback %s is: %s", (events, verdict) => {
  expect(verdictOf(steps, events)).toContain(verdict);
});

test.each<[Partial<UndoRun>, string]>([
  [{ key: "other" }, "two different keys"],
  [{ originalKey: "b" }, "got the original key b"],
  [{ result: "b" }, "got a wrong outcome"],
  [{ completed: false, result: null }, "got a wrong outcome"],
])("an undo must not get %j", (fields, verdict) => {
  expect(verdictOf(steps, "a b! -b -a lost -a", undoHas("a", fields))).toContain(verdict);
});

test("the undo of a failed step has its own key, and is not told that the step has completed", () => {
  expect(verdictOf(steps, "a b! -b -a", undoHas("b", { key: "b" }))).toContain("ran with the key of b");
  expect(verdictOf(steps, "a b! -b -a", undoHas("b", { completed: true, result: "b" }))).toContain("wrong outcome");
});

test("a completed job undoes nothing", () => {
  const completes = endsAs({ state: "completed", result: ["a", "b", "c"] });
  expect(verdictOf(steps, "a b c", completes)).toBe("right");
  expect(verdictOf(steps, "a b c -c", completes)).toContain("although its job completed");
});

test("a rollback stops only at a failed undo, says so, and continues after a retry", () => {
  expect(verdictOf(steps, "a b! -b!", endsAs(stopped))).toBe("right");
  expect(verdictOf(steps, "a b! -b!")).toContain("does not say so");
  expect(verdictOf(steps, "a b! -b", endsAs(stopped))).toContain("without a cause");
  expect(verdictOf(steps, "a b! -b! retry", endsAs(stopped))).toContain("without a cause");
});

test("a child is undone with its ID and result, after it has finished", () => {
  const child = { label: "child", program: [step("inner")] };
  const program: Program = [{ kind: "call", label: "call", child, undo: {}, meanwhile: [step("a")] }];
  const events = "inner a! -a -child";
  expect(verdictOf(program, events)).toBe("right");
  expect(verdictOf(program, "inner a! -a")).toContain("child was not undone");
  expect(verdictOf(program, "inner a! -inner -a -child")).toContain("although its job completed");
  expect(verdictOf(program, "a! -a inner -child")).toContain("inner was running after");
  expect(verdictOf(program, events, (history) => (history.runsOf("inner")[0].seenAt = 3))).toContain(
    "was running after",
  );
  expect(verdictOf(program, events, undoHas("child", { childId: "job_2" }))).toContain("another child");
  expect(verdictOf(program, events, undoHas("child", { result: [] }))).toContain("wrong outcome");
});

test("a child that has rolled back is not undone again by its call", () => {
  const child = { label: "child", program: [step("inner")] };
  const program: Program = [step("a"), { kind: "call", label: "call", child, undo: {} }];
  const childDies = (history: History) => history.children.set("child", { id: "job_1", state: "dead" });
  expect(verdictOf(program, "a inner! -inner -a", childDies)).toBe("right");
  expect(verdictOf(program, "a inner! -inner -child -a", childDies)).toContain("had rolled back its own work");
});

test("the seeds of the system test have every kind of undo", () => {
  const nodes = Array.from({ length: 150 }, (_, i) => allNodes(generateScenario(i + 1).program)).flat();
  expect(new Set(nodes.flatMap((node) => ("undo" in node ? node.kind : []))).size).toBe(3);
  expect(new Set(nodes.flatMap((node) => ("undo" in node ? JSON.stringify(node.undo) : []))).size).toBe(12);
});
