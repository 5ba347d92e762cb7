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
 * Returns the job of one of the caller's tasks. For a day after `corvo import codeq`, an imported task is also found by
 * its old ID, which is part of its idempotency key.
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

/** Returns a job if it is live. Most jobs that workers name are, and this lookup needs no `await`. */
export function findBrief(deps: CodeqDeps, call: Call, jobId: string): JobBrief | undefined {
  const id = parseJobId(jobId);
  return id && readsOf(deps, call).briefOfLive(id);
}

/**
 * Works like `findJob`, for callers that expect a live job. A namespace's finished jobs are read one at a time, because
 * a small batch can ask for thousands of them and each read holds a whole job in memory.
 */
export function findLikelyLive(deps: CodeqDeps, call: Call, jobId: string): Promise<JobRecord | undefined> {
  const id = parseJobId(jobId);
  const find = (): Promise<JobRecord | undefined> => findJob(deps, call, jobId);
  const hasEnded = id !== undefined && readsOf(deps, call).finishedSeq(id) !== undefined;
  return hasEnded ? deps.readTurns.long(call, find) : find();
}
