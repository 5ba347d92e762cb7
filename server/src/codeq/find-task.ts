import type { JobBrief, JobRecord } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import type { Group } from "../group.js";
import { readsOf } from "../rpc/context.js";
import { findJob } from "../rpc/find-job.js";
import { jobIdOf } from "./ids.js";

const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/**
 * The job of a task of the caller. For a day, a task that `corvo import codeq` has brought is also found by the ID that it
 * had there: its idempotency key contains it.
 */
export async function findTask(group: Group, call: Call, id: string, find = findJob): Promise<JobRecord | undefined> {
  const job = await find(group, call, jobIdOf(id));
  if (job !== undefined || !uuid.test(id)) return job;
  const imported = readsOf(group, call).jobWithIdempotencyKey(`codeq ${id}`);
  return imported === undefined ? undefined : find(group, call, imported);
}

/** The job with this ID, if it is live. Most are, and nothing has to be awaited for them. */
export function findBrief(group: Group, call: Call, jobId: string): JobBrief | undefined {
  const id = parseJobId(jobId);
  return id && readsOf(group, call).briefOfLive(id);
}

/**
 * `findJob` for what expects a live job. Those of a namespace that have ended are read one after another: a few bytes of a batch
 * or a stream can ask for thousands of them, and each read holds a whole job.
 */
export function findLikelyLive(group: Group, call: Call, jobId: string): Promise<JobRecord | undefined> {
  const id = parseJobId(jobId);
  const find = (): Promise<JobRecord | undefined> => findJob(group, call, jobId);
  const hasEnded = id !== undefined && readsOf(group, call).finishedSeq(id) !== undefined;
  return hasEnded ? group.readTurns.long(call, find) : find();
}
