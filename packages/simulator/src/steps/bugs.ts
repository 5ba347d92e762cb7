// Bugs that can be planted between the clients and the engine, to prove that the checks of steps find them. Each one
// changes a command, so that the engine behaves as if it had forgotten a rule.

import type { CommandOf, StepUpdate, Verb } from "../model/command.js";
import type { Distortion } from "./run.js";

export interface StepBug {
  /** The message with which the checks report the bug. */
  finding: RegExp;
  distort: Distortion;
}

/** Returns a bug that replaces some fields in the commands of one verb. */
function changing<V extends Verb>(verb: V, fields: (command: CommandOf<V>) => object): Distortion {
  return (command) => (command.verb === verb ? { ...command, ...fields(command as CommandOf<V>) } : command);
}

const inUpdates = (fields: (update: StepUpdate) => StepUpdate): Distortion =>
  changing("writeSteps", ({ updates }) => ({ updates: updates.map((update) => ({ ...update, ...fields(update) })) }));

const ignoring =
  (verb: Verb): Distortion =>
  (command) =>
    command.verb === verb ? undefined : command;

export const stepBugs: Record<string, StepBug> = {
  "a result that is acknowledged and not recorded": {
    finding: /^results: /,
    distort: inUpdates(({ finish }) => ({ finish: finish?.filter(({ usage }) => !usage) })),
  },
  "a cancellation that is accepted and forgotten": { finding: /^cancellation: /, distort: ignoring("cancel") },
  "a cancellation that ignores a point of no return": {
    finding: /^pins: .* was cancelled/,
    distort: changing("cancel", () => ({ undoAnyway: true })),
  },
  "a rollback after a point of no return": {
    finding: /^pins: .* undoes/,
    distort: inUpdates(({ start }) => ({ start: start?.map((one) => ({ ...one, irreversible: false })) })),
  },
  "a cancellation that runs no undos": {
    finding: /^rollback: /,
    distort: changing("cancel", () => ({ force: true })),
  },
  "an outage that starts a rollback": {
    finding: /^decisions: /,
    distort: changing("fail", ({ reason }) => ({ reason: reason && "discarded" })),
  },
  "a bug in the handler that starts a rollback": {
    finding: /^decisions: /,
    distort: changing("fail", ({ reason }) => ({ reason: reason ?? "discarded" })),
  },
  "a budget that should hold a job and rolls it back": {
    finding: /^decisions: /,
    distort: changing("setBudget", () => ({ onExceed: "reject" })),
  },
  "a step in a group whose undo is lost": {
    finding: /^order: /,
    distort: inUpdates(({ start }) => ({
      start: start?.map((one) => (one.branch ? { ...one, undo: undefined } : one)),
    })),
  },
  "a retry that skips the undo which has failed": {
    finding: /^(order|rollback): /,
    distort: changing("retry", ({ asNew }) => ({ skipUndo: !asNew })),
  },
  "a failed step that is kept although its handler has undone it": {
    finding: /^endings: .* neither undone nor kept/,
    distort: inUpdates(({ start }) => ({
      start: start?.map((one) => (one.wait?.undoSteps ? { ...one, wait: { keepSteps: one.wait.undoSteps } } : one)),
    })),
  },
  "a signal that is lost": { finding: /^stuck: /, distort: ignoring("signal") },
  "a resent start that makes a new step": {
    finding: /^resends: /,
    distort: (command) => {
      const [update] = command.verb === "writeSteps" ? command.updates : [];
      const isResent = update && sent.has(update);
      if (update) sent.add(update);
      const start = [...(update?.start ?? []), { name: "again", kind: "patch" }];
      return isResent ? { verb: "writeSteps", updates: [{ ...update, start }] } : command;
    },
  },
};

const sent = new WeakSet<StepUpdate>();
