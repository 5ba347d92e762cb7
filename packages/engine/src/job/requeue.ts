import { isRefusal, type Refusal } from "@corvo/protocol";
import { queueOfRecord, record, revivable, revive } from "../state/archive-record.js";
import { answerStatus, type Command, staleLookup } from "../state/command.js";
import { memoryRefusal } from "../state/memory-share.js";
import { jobNotFound, namedJob, wrongState } from "../state/named-job.js";
import { keptJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { JobState, jobStateNames } from "../tables/job-table.js";
import { Hashed } from "../tables/rolling-hash.js";
import { keyRefusal } from "../unique-key.js";

/** Runs a dead job again without new attempts: the next failure ends it. */
export function requeue(s: State, c: Command): Refusal | undefined {
  const job = namedJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row >= 0 || state !== JobState.dead)
    return wrongState(`job "${job.id}" cannot be requeued from state "${jobStateNames[state]}"`);
  const held = keyRefusal(s, record, job.id, "requeued") ?? memoryRefusal(s, queueOfRecord(s).namespace);
  if (held !== undefined) return held;
  if (!revivable(s)) return staleLookup;
  const { attempt } = record;
  const queue = revive(s, c);
  const again = keptJob(s, record.seq);
  s.jobs.touch(again);
  s.jobs.setAttempt(again, attempt);
  s.hash.mix(Hashed.requeued, record.seq, attempt);
  s.events.add(EventType.requeued, record.seq, record.createdMs, queue, s.logTimeMs);
  if (s.answering) answerStatus(s.out, "requeued");
  return undefined;
}
