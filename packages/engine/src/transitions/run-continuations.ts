import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal } from "@corvo/protocol";
import { announceBatch, callbackAdded, memberReplaced } from "../batch/batch.js";
import { release } from "../batch/dependencies.js";
import { withQueue } from "../queue/overflow.js";
import type { State } from "../state/state.js";
import { tenantOf } from "../state/tenant.js";
import { insert } from "../worker/enqueue.js";

const reader = new EnqueueRequestReader();

/** Runs the collected work (see `Continuations`). */
export function runContinuations(s: State): void {
  if (s.follow.wanted.length > 0) add(s);
}

/**
 * Same after freeing rows of a queue: in the order in which the batches were created, independent of the order of rows.
 */
export function addFollowersOfSweep(s: State): void {
  if (s.follow.wanted.length === 0) return;
  s.follow.wanted.sort((a, b) => a.batch - b.batch);
  add(s);
}

function add(s: State): void {
  const { w, wanted } = s.follow;
  const { tenant } = s;
  for (const { start, end, batch, member, completedSeq, completedCreatedMs, namespace } of wanted.splice(0)) {
    s.tenant = tenantOf(namespace);
    if (completedSeq !== 0) {
      release(s, completedSeq, completedCreatedMs, namespace);
      continue;
    }
    if (batch !== 0) announceBatch(s, batch);
    if (end === start) continue;
    const job = withQueue(s, reader.read(w.buf, start, end));
    if (job === undefined) continue;
    s.intoBatch = member;
    const inserted = insert(s, job);
    s.intoBatch = 0;
    if (member !== 0) memberReplaced(s, member);
    if (batch !== 0 && !isRefusal(inserted)) callbackAdded(s, batch, inserted.seq, inserted.createdMs);
  }
  s.tenant = tenant;
  w.reset();
}
