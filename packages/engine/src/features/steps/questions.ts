// Questions are waits that a person ends. Each has a hold ID from the moment that it is asked, and an answer must name
// that ID. The oldest question of a suspended job is also one of the job's holds.

import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { HoldRules } from "../../core/hold-rules.js";
import { textOf } from "../../core/tables/bytes.js";
import { announceDecision, staleHold } from "../../lifecycle/decisions.js";
import { isInTime, oldestWait } from "./listeners.js";
import { asHold, failed, finishStep } from "./outcomes.js";
import { findStep, readStep } from "./records.js";
import { excessOf } from "./room.js";
import { journalFull } from "./signals.js";
import { findRun, type Step } from "./tables.js";

export const questionRules: HoldRules = {
  kind: HoldKind.QUESTION,
  needsIdFor: ["approved", "rejected"],
  allowsCancel: true,
  find(s, row, id) {
    const run = findRun(s, row);
    const wait = run && oldestWait(run, "answer", (one) => holdIdOf(one) === id);
    return wait && asHold(wait);
  },
  answer(s, row, hold, approved, note) {
    const run = findRun(s, row)!;
    const wait = findStep(run, hold.step)!;
    if (!isInTime(run, wait)) return staleHold(s.jobId(row), hold.id);
    const excess = note.length > 0 ? excessOf(s, run, 0, note.length) : undefined;
    if (excess !== undefined) return journalFull(s, row, "note", excess);
    announceDecision(s, row, hold, approved ? "approved" : "rejected", note);
    const refused = failed(
      FailureReason.REJECTED,
      `A reviewer has said no${note.length > 0 ? `: ${textOf(note)}` : "."}`,
    );
    finishStep(run, wait, { ...(approved ? { state: StepState.COMPLETED } : refused), actor: s.events.actor, note });
    return undefined;
  },
  explain: () => undefined, // `explainSteps` lists it with the job's other waits.
};

function holdIdOf(wait: Step): string {
  return readStep(wait).holdId;
}
