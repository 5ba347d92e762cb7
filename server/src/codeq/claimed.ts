import { type JobBrief, JobState } from "@corvo/engine";
import { FetchBatchJobReader, FetchBatchResponseReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, JobIdReader, jobIdBytes, textOf } from "@corvo/protocol";
import type { ReadAccess } from "../shards/interfaces.js";
import { repeatedText } from "./read-fields.js";

/** A leased job. Its ID and its payload stay in the response of the engine. */
export interface Claimed {
  answer: Uint8Array;
  idStart: number;
  payloadStart: number;
  payloadEnd: number;
  fence: number;
  /** Jobs that follow each other share this object if they can. What is made of it is then made once. */
  traits: Traits;
}

/** What the jobs of one batch mostly have in common. */
export type Traits = Omit<JobBrief, "id" | "payload" | "fence" | "state">;

const response = new FetchBatchResponseReader();
const fetched = new FetchBatchJobReader();
const first = new FetchBatchJobReader();
const jobId = new JobIdReader();
const queueName = repeatedText(textOf);
const noTags = new Uint8Array(0);

type Leases = Pick<ReadAccess, "leaseOfLive">;

/** The leased jobs in a response with `commandFlags.runs`. One that was cancelled or deleted meanwhile may be left out. */
export function claimedIn(answer: Uint8Array, reads: Leases, workerId: string): Claimed[] {
  const { jobsCount, jobsStart, jobsEnd } = response.read(answer);
  const jobs: Claimed[] = [];
  let traits: Traits | undefined;
  for (let i = 0; i < jobsCount; i++) {
    const r = fetched.read(answer, jobsStart[i], jobsEnd[i]);
    const { jobIdStart: idStart, payloadJsonStart: payloadStart, payloadJsonEnd: payloadEnd, fence } = r;
    if (r.queueEnd !== 0) {
      first.read(answer, jobsStart[i], jobsEnd[i]);
      traits = undefined;
    }
    traits ??= traitsOf(first, idStart, reads, workerId);
    if (traits !== undefined) jobs.push({ answer, idStart, payloadStart, payloadEnd, fence, traits });
  }
  return jobs;
}

/** `r`: the first job of a run. `idStart`: of any of its jobs. Undefined: that one is not active any more. */
function traitsOf(r: FetchBatchJobReader, idStart: number, reads: Leases, workerId: string): Traits | undefined {
  const { buf } = r;
  const lease = jobId.read(buf, idStart, idStart + jobIdBytes) ? reads.leaseOfLive(jobId) : undefined;
  if (lease === undefined) return undefined;
  return {
    queue: queueName(buf, r.queueStart, r.queueEnd),
    tags: r.tagsJsonEnd === 0 ? noTags : buf.subarray(r.tagsJsonStart, r.tagsJsonEnd),
    priority: lease.priority,
    callbackUrl: lease.callbackUrl,
    traceparent: textOf(buf, r.traceparentStart, r.traceparentEnd),
    attempt: r.attempt,
    maxRetries: r.maxRetries,
    failuresTotal: lease.failuresTotal,
    createdMs: jobId.createdMs,
    startedMs: lease.startedMs,
    failedMs: lease.failedMs,
    leaseExpiresMs: lease.leaseExpiresMs,
    workerId,
  };
}

export function idOfClaimed({ answer, idStart }: Claimed): string {
  jobId.read(answer, idStart, idStart + jobIdBytes);
  return formatJobId(jobId.createdMs, jobId.seq40);
}

/** Names each member, because spreading takes several times as long. */
export function briefOf(job: Claimed): JobBrief {
  const { traits } = job;
  return {
    id: idOfClaimed(job),
    queue: traits.queue,
    state: JobState.active,
    payload: job.answer.subarray(job.payloadStart, job.payloadEnd),
    tags: traits.tags,
    priority: traits.priority,
    callbackUrl: traits.callbackUrl,
    traceparent: traits.traceparent,
    attempt: traits.attempt,
    maxRetries: traits.maxRetries,
    failuresTotal: traits.failuresTotal,
    workerId: traits.workerId,
    fence: job.fence,
    createdMs: traits.createdMs,
    startedMs: traits.startedMs,
    failedMs: traits.failedMs,
    leaseExpiresMs: traits.leaseExpiresMs,
  };
}
