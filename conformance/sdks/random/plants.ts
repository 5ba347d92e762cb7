// Bugs in durable steps that the random test must find: at least one for each rule, in the server and in the TypeScript SDK.
import type { Bug } from "../plants.js";

const sdk = (file: string, right: string, wrong: string): Bug => ({
  file: `sdks/typescript/src/${file}`,
  right,
  wrong,
});

export const stepPlants: Readonly<Record<string, Bug>> = {
  // A call is recorded before it acts, and its outcome never changes.
  "key-changes-with-attempt": sdk("steps/step-function.ts", "this.key = key;", "this.key = key + failures;"),

  // A branch makes one call at a time.
  "allows-nested-calls": sdk("steps/step-call.ts", "branch.openCall !== undefined || branch.hasEnded", "false"),
  "allows-repeated-names": sdk("steps/step-execution.ts", "if (this.names.has(name))", "if (false)"),

  // Branches take turns.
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
  "reports-outage-as-discard": sdk("worker/attempt.ts", "reason: meaning.reason", 'reason: "discarded"'),

  // An undo is a job.
  "releases-while-function-runs": sdk(
    "steps/step-execution.ts",
    'while (this.running.size > 0 && this.halt?.call !== "parked")',
    "while (false)",
  ),

  // An irreversible step is a point of no return.
  "drops-irreversible": sdk(
    "steps/step-calls.ts",
    "{ irreversible, maxAttempts, reserveUsd }",
    "{ maxAttempts, reserveUsd }",
  ),

  // A retry continues.
  "omits-failed-steps": sdk("worker/attempt.ts", "= failedStepsOf(thrown)", "= []"),
};
