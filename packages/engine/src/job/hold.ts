import { isRefusal, type Refusal } from "@corvo/protocol";
import { answerStatus, type Command } from "../state/command.js";
import { changeDocument, edit } from "../state/document.js";
import { factsOf, JobFacts } from "../state/job-facts.js";
import { assign, enter, leave } from "../state/lists.js";
import { cannotBe, explainEvent, namedJob } from "../state/named-job.js";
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
  const job = namedJob(s, c);
  if (isRefusal(job)) return job;
  const { row } = job;
  if (row < 0 || job.state === JobState.held) return cannotBe(job, "held");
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
  explainEvent(s, c);
  if (s.answering) answerStatus(s.out, "held");
  return undefined;
}
