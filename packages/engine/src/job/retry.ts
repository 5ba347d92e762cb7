import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, type Refusal } from "@corvo/protocol";
import { isFinished, queueOfRecord, record, revivable, revive } from "../state/archive-record.js";
import { answerStatus, type Command, staleLookup } from "../state/command.js";
import { assign, enter, leave } from "../state/lists.js";
import { memoryRefusal } from "../state/memory-share.js";
import { jobNotFound, namedJob, wrongState } from "../state/named-job.js";
import { takeLease } from "../state/stale-fence.js";
import type { State } from "../state/state.js";
import { countRun } from "../state/statistics.js";
import { EventType } from "../tables/events.js";
import { JobState, jobStateNames } from "../tables/job-table.js";
import type { Queue } from "../tables/queues.js";
import { keyRefusal } from "../unique-key.js";
import { expiryOf } from "../worker/enqueue.js";

const request = new EnqueueRequestReader();

/** Makes a waiting or active job pending now. Its attempts stay counted. */
function bringForward(s: State, row: number): Queue {
  const { jobs, arena } = s;
  const queue = leave(s, row);
  if (jobs.state(row) === JobState.active) {
    countRun(s, row, queue);
    takeLease(s, row);
  }
  if (jobs.expireMs(row) > 0) {
    const address = jobs.request(row);
    const start = arena.start(address);
    jobs.setExpireMs(
      row,
      expiryOf(request.read(arena.memory(address), start, start + arena.length(address)), s.logTimeMs),
    );
  }
  assign(s, row, 0);
  enter(s, row, queue, JobState.pending);
  return queue;
}

/**
 * Runs a job again, with a new expiry period. A finished job restarts at attempt 0. A scheduled or retrying job, or an
 * active one that seems stuck, becomes pending now. A bulk action ignores active jobs, because a filter must not
 * restart jobs that are running normally.
 */
export function retry(s: State, c: Command): Refusal | undefined {
  const job = namedJob(s, c);
  if (isRefusal(job)) return job;
  const { row, state } = job;
  if (state === 0) return jobNotFound(job);
  if (row < 0 && isFinished(state)) {
    const held = keyRefusal(s, record, job.id, "retried") ?? memoryRefusal(s, queueOfRecord(s).namespace);
    if (held !== undefined) return held;
    if (!revivable(s)) return staleLookup;
    const queue = revive(s, c);
    s.events.add(EventType.retried, record.seq, record.createdMs, queue, s.logTimeMs);
  } else if (state === JobState.scheduled || state === JobState.retrying || (state === JobState.active && !c.inBulk)) {
    s.events.add(EventType.retried, s.jobs.seq(row), s.jobs.createdMs(row), bringForward(s, row), s.logTimeMs);
  } else return wrongState(`job "${job.id}" cannot be retried from state "${jobStateNames[state]}"`);
  if (s.answering) answerStatus(s.out, "retried");
  return undefined;
}
