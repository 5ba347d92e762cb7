// Questions are waits that a person completes. Each has a hold ID from the moment that it is asked, and an answer must
// name that ID. The oldest question that a suspended job is waiting for is also one of the job's holds.

import { create } from "@bufbuild/protobuf";
import { type Hold, HoldKind, HoldSchema } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { readDocument, updateFacts } from "../../core/document.js";
import type { HoldRules } from "../../core/hold-rules.js";
import { textOf } from "../../core/tables/bytes.js";
import { noteApproval } from "../../lifecycle/ancestors.js";
import { announceDecision, staleHold } from "../../lifecycle/decisions.js";
import { finishStep, isAwaited } from "./finish.js";
import { isInTime, oldestWait } from "./listeners.js";
import { findStep, hasRoom, nameOf, readStep } from "./records.js";
import { findRun, type Run, type Step } from "./tables.js";
import { journalFull } from "./waits.js";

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
    if (note.length > 0 && !hasRoom(run, note.length)) return journalFull(s, row, "note");
    announceDecision(s, row, hold, approved ? "approved" : "rejected", note);
    if (approved) {
      updateFacts(s, row, { approvals: readDocument(s, row).approvals + 1 });
      noteApproval(s, row);
    }
    const { actor } = s.events;
    finishStep(run, wait, { state: StepState.COMPLETED, trigger: WaitTrigger.ANSWER, approved, actor, note });
    return undefined;
  },
  explain: () => undefined, // `explainSteps` lists it with the job's other waits.
};

function holdIdOf(wait: Step): string {
  const { buf, holdIdStart, holdIdEnd } = readStep(wait);
  return textOf(buf, holdIdStart, holdIdEnd);
}

function questionOf(wait: Step): string {
  const { buf, questionStart, questionEnd } = readStep(wait);
  return textOf(buf, questionStart, questionEnd);
}

export function asHold(wait: Step): Hold {
  const step = nameOf(readStep(wait));
  return create(HoldSchema, { id: holdIdOf(wait), kind: HoldKind.QUESTION, reason: questionOf(wait), step });
}

/** Returns the oldest question that a suspended job is waiting for. */
export function awaitedQuestion(run: Run): Step | undefined {
  return oldestWait(run, "answer", (wait) => isAwaited(run, wait));
}
