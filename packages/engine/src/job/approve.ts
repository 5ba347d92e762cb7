import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import { changeDocument, edit } from "../state/document.js";
import { releaseHeld } from "../state/lists.js";
import { cannotBe, explainEvent, namedJob } from "../state/named-job.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { JobFlag, JobState, jobStateNames } from "../tables/job-table.js";

/**
 * Approves a held job: it can run when its time has come. A job that a budget holds runs once in spite of the budget.
 */
export function approve(s: State, c: Command): Refusal | undefined {
  const job = namedJob(s, c);
  if (isRefusal(job)) return job;
  const { row } = job;
  if (row < 0 || job.state !== JobState.held) return cannotBe(job, "approved");
  clearHold(s, row);
  const flags = s.jobs.flags(row);
  if ((flags & JobFlag.overBudget) !== 0) s.jobs.setFlags(row, flags | JobFlag.overruled);
  s.events.add(EventType.approved, s.jobs.seq(row), s.jobs.createdMs(row), releaseHeld(s, row), s.logTimeMs);
  explainEvent(s, c);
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
