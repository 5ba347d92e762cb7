import { isRefusal, type Refusal } from "@corvo/protocol";
import { onJobEnded } from "../batch/ended.js";
import { record, voidRecord } from "../state/archive-record.js";
import { answerStatus, type Command } from "../state/command.js";
import { leave } from "../state/lists.js";
import { jobNotFound, namedJob } from "../state/named-job.js";
import type { State } from "../state/state.js";
import { EventType } from "../tables/events.js";
import { Hashed } from "../tables/rolling-hash.js";
import { forget } from "../transitions/finish.js";
import { releaseFinishedKey } from "../unique-key.js";

/** Deletes a job in any state. The deletion is remembered until the archive segment of that time is dropped. */
export function deleteJob(s: State, c: Command): Refusal | undefined {
  const job = namedJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row < 0) {
    const queue = voidRecord(s, c);
    releaseFinishedKey(s, record);
    s.deleted.add(record.seq, s.archive.next.segment);
    s.feed?.deleted(record.seq);
    s.events.add(EventType.deleted, record.seq, record.createdMs, queue, s.logTimeMs);
  } else {
    const seq = s.jobs.seq(row);
    onJobEnded(s, row, 0, undefined);
    s.events.add(EventType.deleted, seq, s.jobs.createdMs(row), leave(s, row), s.logTimeMs);
    s.deleted.add(seq, s.archive.next.segment);
    s.feed?.deleted(seq);
    s.hash.mix(Hashed.deleted, seq, state);
    forget(s, row);
  }
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}
