import type { NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, isRefusal } from "@corvo/protocol";
import { heldIdempotencyKey } from "../idempotency-key.js";
import { gotForeignJobs } from "../job/move-away.js";
import { withQueue } from "../queue/overflow.js";
import { keptJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { holderOf, type Inserted, insertGiven } from "../worker/enqueue.js";
import { ItemKeys, StepResults } from "../worker/request-ids.js";

/**
 * Adds a job of a step in another shard, which has given it an ID. Only this shard knows the keys of its queue. If one of them
 * names another job, that is remembered under the ID, and the server puts it into the response of the step.
 */
export function addJobOfStep(s: State, n: NoteReader, r: EnqueueRequestReader): void {
  if (keptJob(s, n.seq) >= 0) return; // a second copy, after the loss of a log: see `agree.ts`
  const known = ItemKeys.find(s, r);
  const result = known > 0 ? ItemKeys.recall() : add(s, n, r);
  if (result === undefined) return;
  if (known === 0) ItemKeys.keep(s, r, result);
  if (result.seq !== n.seq) StepResults.keep(s, formatJobId(n.createdMs, n.seq), result);
}

function add(s: State, n: NoteReader, given: EnqueueRequestReader): Inserted | undefined {
  const isKeyOpen = n.scoped || given.uniqueKeyEnd > given.uniqueKeyStart; // the step has not taken it
  const lock = isKeyOpen ? heldIdempotencyKey(s, given) : -1;
  if (lock !== -1) return holderOf(s, lock);
  const r = withQueue(s, given);
  if (r === undefined) return undefined;
  gotForeignJobs(s);
  const { tenant } = s;
  if (n.scoped) s.tenant = { ...tenant, inScope: () => true }; // its scope was checked by the step
  const inserted = insertGiven(s, r, n);
  s.tenant = tenant;
  return isRefusal(inserted) ? undefined : inserted;
}
