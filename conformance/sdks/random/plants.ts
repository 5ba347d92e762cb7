// Bugs in durable steps that the random test must find: at least one for each rule, in the server and in the TypeScript SDK.
import type { Bug } from "../plants.js";

const sdk = (file: string, right: string, wrong: string): Bug => ({
  file: `sdks/typescript/src/${file}`,
  right,
  wrong,
});

const server = (file: string, right: string, wrong: string): Bug => ({
  file: `packages/engine/src/features/steps/${file}`,
  right,
  wrong,
});

export const stepPlants: Readonly<Record<string, Bug>> = {
  // A call is recorded before it acts, and its outcome never changes.
  "accepts-a-stale-fence": server("write.ts", "fence === s.jobs.fence(row)", "true"),
  "key-changes-with-attempt": sdk("steps/step-function.ts", "this.key = key;", "this.key = key + failures;"),

  // A branch makes one call at a time.
  "mistake-rolls-back": server(
    "write.ts",
    "parkWithError(run, mistake, FailureKind.STEP_MISTAKE);",
    "deferEnd(s, row, { state: JobState.dead, change: Object.assign(new DocumentEdit(), { reason: 1 }) });",
  ),
  "allows-nested-calls": sdk("steps/step-call.ts", "branch.openCall !== undefined || branch.hasEnded", "false"),
  "allows-repeated-names": sdk("steps/step-execution.ts", "if (this.names.has(name))", "if (false)"),

  // Branches take turns.
  "suspends-on-a-stale-cursor": server("write.ts", " && update.cursor === currentCursor(s, row)", ""),
  "delivers-in-call-order": sdk("steps/step-turns.ts", "version > waiter.version", "false"),
  "group-throws-at-once": sdk(
    "steps/step-groups.ts",
    "unfinished === 0 &&",
    "(unfinished === 0 || errors.length > 0) &&",
  ),

  // Replay comes first.
  "starts-during-replay": sdk(
    "steps/step-execution.ts",
    "this.halt || this.unreached.size === 0",
    "!this.root.hasEnded || this.halt || this.unreached.size === 0",
  ),
  "ends-during-replay": sdk(
    "steps/step-execution.ts",
    "this.halt || this.unreached.size === 0",
    "this.root.hasEnded || this.halt || this.unreached.size === 0",
  ),
  "patched-is-always-true": sdk("steps/step-calls.ts", "|| execution.hasReachedAll", "|| true"),

  // Only a decision starts a rollback.
  "outage-rolls-back": server(
    "ending.ts",
    "reason === FailureReason.EXHAUSTED && isWorthParking(run, failedSteps)",
    "false",
  ),
  "bug-rolls-back": server("ending.ts", "reason === 0 ||", ""),
  "starts-after-a-cancellation": server("write.ts", "return s.jobs.hasFlag(row, cancellingFlag) || ", "return "),
  "reports-outage-as-discard": sdk("worker/attempt.ts", "reason: meaning.reason", 'reason: "discarded"'),

  // An undo is a job.
  "undoes-in-start-order": server("undos.ts", "undo.order >= (latest?.order ?? 0)", "latest === undefined"),
  "adopts-no-undos": server("children.ts", "adoptUndos(run, step, report.undos ?? []);", ""),
  "skips-a-dead-undo": server("ending.ts", "if (state !== JobState.completed) {", "if (false) {"),
  "leaves-children-running": server("ending.ts", "stopChildren(run, { undoAnyway });", ""),
  "releases-while-function-runs": sdk(
    "steps/step-execution.ts",
    'while (this.running.size > 0 && this.halt?.call !== "parked")',
    "while (false)",
  ),

  // An irreversible step is a point of no return.
  "cancellation-ignores-the-pin": server("ending.ts", "request.undoAnyway || ", "true || "),
  "child-does-not-pin-its-parent": server("pins.ts", "const isPinNews = ", "const isPinNews = false && "),
  "drops-irreversible": sdk(
    "steps/step-calls.ts",
    "{ irreversible, maxAttempts, reserveUsd }",
    "{ maxAttempts, reserveUsd }",
  ),

  // A retry continues.
  "resumes-a-child-that-rolled-back": {
    ...server("retry.ts", 'if (childObstacle !== "")', "if (false)"),
    // Only the undos of the job that a person retries still prevent the retry.
    also: {
      right: "const obstacle = history.facts.hasUndone",
      wrong: "const obstacle = !isForParent && document.undoneCount > 0",
    },
  },
  "reopens-a-handled-failure": server("retry.ts", "if (later)", "if (false)"),
  "retries-after-an-undo": server("retry.ts", "const obstacle = history.facts.hasUndone ?", "const obstacle = false ?"),
  "retries-a-child-alone": server("retry.ts", "hasParentStep && !detached && !isForParent", "false"),
  "omits-failed-steps": sdk("worker/attempt.ts", "= failedStepsOf(thrown)", "= []"),

  // Starting again makes a new job.
  "starts-again-twice": server("retry.ts", 'if (retriedAs === "") return undefined;', "return undefined;"),
};
