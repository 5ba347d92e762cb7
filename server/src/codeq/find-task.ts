// Finds the job that belongs to a codeQ task.

import type { QueriedJob } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { readsOf } from "../rpc/context.js";
import { findJob } from "../rpc/find-job.js";
import type { CodeqDeps } from "./deps.js";

/**
 * Returns a job that is still in memory, or undefined for any other job. This synchronous lookup is the
 * fast path, because workers mostly refer to jobs that have not finished yet.
 */
export function findUnfinished(deps: CodeqDeps, call: Call, jobId: string): QueriedJob | undefined {
  const id = parseJobId(jobId);
  return id && readsOf(deps, call).findLive(id);
}

/**
 * Finds a job that is expected to be unfinished, and therefore in memory. If the job has finished after all, it is read
 * from disk. Each namespace may run only one such read at a time, because a small batch can ask for thousands of jobs
 * and each read loads a whole job.
 */
export function findLikelyLive(deps: CodeqDeps, call: Call, jobId: string): Promise<QueriedJob | undefined> {
  const id = parseJobId(jobId);
  const find = (): Promise<QueriedJob | undefined> => findJob(deps, call, jobId);
  const hasEnded = id !== undefined && readsOf(deps, call).finishedSeq(id) !== undefined;
  return hasEnded ? deps.readTurns.long(call, find) : find();
}
