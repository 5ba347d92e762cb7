import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import { changeDocument, edit } from "../state/document.js";
import { releaseHeld } from "../state/lists.js";
import { cannotBe, job } from "../state/named-job.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState, jobStateNames } from "../tables/job-table.js";

/**
 * Approves a held job: it can run when its time has come. A job that a budget holds runs once in spite of the budget.
 */
export function approve(s: State, c: Command): Refusal | undefined {
  const refusal = job.find(s, c);
  if (refusal !== undefined) return refusal;
  const { row } = job;
  if (row < 0 || job.state !== JobState.held) return cannotBe("approved");
  clearHold(s, row);
  const flags = s.jobs.flags(row);
  if ((flags & JobFlag.overBudget) !== 0) s.jobs.setFlags(row, flags | JobFlag.overruled);
  s.events.add(EventType.approved, s.jobs.seq(row), s.jobs.createdMs(row), releaseHeld(s, row), s.logTimeMs);
  job.explainEvent(s);
  if (s.answering) answerStatus(s.out, jobStateNames[s.jobs.state(row)]);
  return undefined;
}

function clearHold(s: State, row: number): void {
  if (s.jobs.document(row) === 0) return;
  const change = edit.clear(s.out.buf);
  change.clearHold = true;
  s.jobs.touch(row);
  changeDocument(s, row, change);
}
