import type { Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import { changeDocument, edit } from "../state/document.js";
import { factsOf, JobFacts } from "../state/job-facts.js";
import { assign, enter, leave } from "../state/lists.js";
import { cannotBe, job } from "../state/named-job.js";
import { takeLease } from "../state/stale-fence.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { JobState } from "../tables/job-table.js";

const facts = new JobFacts();

/**
 * Holds a pending, active, scheduled or retrying job until it is approved or rejected. Keeps the time for which it
 * waits.
 */
export function hold(s: State, c: Command): Refusal | undefined {
  const refusal = job.find(s, c);
  if (refusal !== undefined) return refusal;
  const { row } = job;
  if (row < 0 || job.state === JobState.held) return cannotBe("held");
  const waits = job.state === JobState.scheduled || job.state === JobState.retrying;
  if (job.state === JobState.active) takeLease(s, row);
  const queue = leave(s, row);
  if (!waits) s.jobs.setDueMs(row, 0);
  assign(s, row, 0);
  const change = edit.clear(s.out.buf);
  change.facts = factsOf(s, row, facts);
  facts.heldAtMs = s.logTimeMs;
  changeDocument(s, row, change);
  enter(s, row, queue, JobState.held);
  s.events.add(EventType.held, s.jobs.seq(row), s.jobs.createdMs(row), queue, s.logTimeMs);
  job.explainEvent(s);
  if (s.answering) answerStatus(s.out, "held");
  return undefined;
}
