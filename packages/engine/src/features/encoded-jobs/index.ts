// Gives a job with encoded values only to workers that have a codec, so that no handler receives ciphertext.
//
// As in `lifecycle/crash-isolation.ts`, a fetch that may not take the next job postpones that job. It then blocks no plain
// job behind it, and long polls need to know nothing about workers.

import { hasEncodedValues } from "../../core/encoded-jobs.js";
import { defineFeature, perEngine } from "../../core/feature.js";
import { enter, leave } from "../../core/lists.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import type { State } from "../../core/state.js";
import { hashNumber } from "../../core/tables/hash-index.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";

/** The bounds of a postponed job's delay. Jitter adds up to the same amount again. */
const postponeMsMin = 100;
const postponeMsMax = 5_000;
/** After this time without another fetch, the worker without a codec is no longer the reason why a job waits. */
const rememberedMs = 60_000;

/** When a queue last had to postpone a job, unless it has leased an encoded job since. Only `explain` reads this. */
const postponedMs = perEngine(() => new WeakMap<Queue, number>());

export const encodedJobs = defineFeature({
  jobFlags: [hasEncodedValues],
  hooks: {
    skipForFetch: (s, row, fetch) => (fetch.canDecode ? undefined : () => postpone(s, row)),
    leased: (s, row) => void postponedMs(s).delete(s.queueOfJob(row)),
    revived(s, row, _request, job) {
      if (job.jobFlags & hasEncodedValues) s.jobs.setFlag(row, hasEncodedValues);
    },
    explainJob,
  },
});

/** The delay grows with the job's age, so that jobs which nobody can decode cause little work. */
function postpone(s: State, row: number): void {
  const { jobs, logTimeMs } = s;
  const quarterMs = Math.floor((logTimeMs - jobs.createdMs(row)) / 4);
  const leastMs = Math.min(Math.max(quarterMs, postponeMsMin), postponeMsMax);
  const queue = leave(s, row);
  jobs.setDueMs(row, logTimeMs + leastMs + (hashNumber(jobs.seq(row), logTimeMs % rememberedMs) % (leastMs + 1)));
  enter(s, row, queue, JobState.scheduled);
  postponedMs(s).set(queue, logTimeMs);
}

function explainJob({ s, row, queue, state, nowMs }: ExplainSubject, reasons: Reason[]): void {
  const lastMs = postponedMs(s).get(queue);
  if (lastMs === undefined || nowMs - lastMs > rememberedMs || !s.jobs.hasFlag(row, hasEncodedValues)) return;
  const isDueSoon = state === JobState.scheduled && s.jobs.dueMs(row) <= lastMs + 2 * postponeMsMax;
  if (state !== JobState.pending && !isDueSoon) return;
  const message =
    "The job has encoded values, and the workers that have asked for it have no codec. Start a worker with the producer's codec.";
  reasons.unshift({ code: ReasonCode.needsCodec, message });
}
