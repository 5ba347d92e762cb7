// Finds the job that belongs to a codeQ task.

import type { JobBrief, JobRecord } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { readsOf } from "../rpc/context.js";
import { findJob, findWholeJob } from "../rpc/find-job.js";
import type { CodeqDeps } from "./deps.js";
import { jobIdOf } from "./ids.js";

const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/**
 * Returns the job for one of the caller's tasks. For a day after an import from codeQ, a task can also be found by its
 * original codeQ ID, which the import stores in the job's idempotency key.
 */
export async function findTask(
  deps: CodeqDeps,
  call: Call,
  id: string,
  find: typeof findLikelyLive = findWholeJob,
): Promise<JobRecord | undefined> {
  const job = await find(deps, call, jobIdOf(id));
  if (job !== undefined || !uuid.test(id)) return job;
  const imported = readsOf(deps, call).jobWithIdempotencyKey(`codeq ${id}`);
  return imported === undefined ? undefined : find(deps, call, imported);
}

/**
 * Returns a summary of a job that is still in memory, or undefined for any other job. This synchronous lookup is the
 * fast path, because workers mostly refer to jobs that have not finished yet.
 */
export function findBrief(deps: CodeqDeps, call: Call, jobId: string): JobBrief | undefined {
  const id = parseJobId(jobId);
  return id && readsOf(deps, call).briefOfLive(id);
}

/**
 * Finds a job that is expected to be unfinished, and therefore in memory. If the job has finished after all, it is read
 * from disk. Each namespace may run only one such read at a time, because a small batch can ask for thousands of jobs
 * and each read loads a whole job.
 */
export function findLikelyLive(deps: CodeqDeps, call: Call, jobId: string): Promise<JobRecord | undefined> {
  const id = parseJobId(jobId);
  const find = (): Promise<JobRecord | undefined> => findJob(deps, call, jobId);
  const hasEnded = id !== undefined && readsOf(deps, call).finishedSeq(id) !== undefined;
  return hasEnded ? deps.readTurns.long(call, find) : find();
}
