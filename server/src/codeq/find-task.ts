import type { JobRecord } from "@corvo/engine";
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
export async function findTask(group: Group, call: Call, id: string): Promise<JobRecord | undefined> {
  const job = await findJob(group, call, jobIdOf(id));
  if (job !== undefined || !uuid.test(id)) return job;
  const imported = readsOf(group, call).jobWithIdempotencyKey(`codeq ${id}`);
  return imported === undefined ? undefined : findJob(group, call, imported);
}
