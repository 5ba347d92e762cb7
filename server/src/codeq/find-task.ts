import type { JobBrief, JobRecord } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { readsOf } from "../rpc/context.js";
import { findJob, findWholeJob } from "../rpc/find-job.js";
import type { CodeqDeps } from "./deps.js";
import { jobIdOf } from "./ids.js";

const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/**
 * The job of a task of the caller. For a day, a task that `corvo import codeq` has brought is also found by the ID that it
 * had there: its idempotency key contains it.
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

/** The job with this ID, if it is live. Most are, and nothing has to be awaited for them. */
export function findBrief(deps: CodeqDeps, call: Call, jobId: string): JobBrief | undefined {
  const id = parseJobId(jobId);
  return id && readsOf(deps, call).briefOfLive(id);
}

/**
 * `findJob` for what expects a live job. Those of a namespace that have ended are read one after another: a few bytes of a batch
 * or a stream can ask for thousands of them, and each read holds a whole job.
 */
export function findLikelyLive(deps: CodeqDeps, call: Call, jobId: string): Promise<JobRecord | undefined> {
  const id = parseJobId(jobId);
  const find = (): Promise<JobRecord | undefined> => findJob(deps, call, jobId);
  const hasEnded = id !== undefined && readsOf(deps, call).finishedSeq(id) !== undefined;
  return hasEnded ? deps.readTurns.long(call, find) : find();
}
