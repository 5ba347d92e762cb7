import { type JobBrief, JobState } from "@corvo/engine";
import { FetchBatchJobReader, FetchBatchResponseReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, JobIdReader, rangeIs, textOf } from "@corvo/protocol";
import type { ReadAccess } from "../shards/interfaces.js";
import { rangeHas, repeatedText } from "./read-fields.js";

/** A leased job. Its ID and its payload stay in the response of the engine. */
export interface Claimed {
  answer: Uint8Array;
  idStart: number;
  seq40: number;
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
const jobId = new JobIdReader();
const queueName = repeatedText(textOf);
const noTags = new Uint8Array(0);

/** The leased jobs, without those that were cancelled or deleted meanwhile. */
export function claimedIn(answer: Uint8Array, reads: Pick<ReadAccess, "leaseOfLive">, workerId: string): Claimed[] {
  const { jobsCount, jobsStart, jobsEnd } = response.read(answer);
  const jobs: Claimed[] = [];
  let traits: Traits | undefined;
  for (let i = 0; i < jobsCount; i++) {
    const r = fetched.read(answer, jobsStart[i], jobsEnd[i]);
    const lease = jobId.read(answer, r.jobIdStart, r.jobIdEnd) ? reads.leaseOfLive(jobId) : undefined;
    if (lease === undefined) continue;
    const queue = queueName(answer, r.queueStart, r.queueEnd);
    if (
      traits?.queue !== queue ||
      !rangeHas(answer, r.tagsJsonStart, r.tagsJsonEnd, traits.tags) ||
      traits.priority !== lease.priority ||
      traits.callbackUrl !== lease.callbackUrl ||
      !rangeIs(answer, r.traceparentStart, r.traceparentEnd, traits.traceparent) ||
      traits.attempt !== r.attempt ||
      traits.maxRetries !== r.maxRetries ||
      traits.failuresTotal !== lease.failuresTotal ||
      traits.createdMs !== jobId.createdMs ||
      traits.startedMs !== lease.startedMs ||
      traits.failedMs !== lease.failedMs ||
      traits.leaseExpiresMs !== lease.leaseExpiresMs
    )
      traits = {
        queue,
        tags: r.tagsJsonEnd === 0 ? noTags : answer.subarray(r.tagsJsonStart, r.tagsJsonEnd),
        priority: lease.priority,
        callbackUrl: lease.callbackUrl,
        traceparent: textOf(answer, r.traceparentStart, r.traceparentEnd),
        attempt: r.attempt,
        maxRetries: r.maxRetries,
        failuresTotal: lease.failuresTotal,
        createdMs: jobId.createdMs,
        startedMs: lease.startedMs,
        failedMs: lease.failedMs,
        leaseExpiresMs: lease.leaseExpiresMs,
        workerId,
      };
    const { jobIdStart: idStart, payloadJsonStart: payloadStart, payloadJsonEnd: payloadEnd, fence } = r;
    jobs.push({ answer, idStart, seq40: jobId.seq40, payloadStart, payloadEnd, fence, traits });
  }
  return jobs;
}

export function idOfClaimed({ traits, seq40 }: Claimed): string {
  return formatJobId(traits.createdMs, seq40);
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
