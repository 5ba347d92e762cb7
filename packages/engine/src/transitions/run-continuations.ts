import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal } from "@corvo/protocol";
import { announceBatch, callbackAdded, memberReplaced } from "../batch/batch.js";
import { chainLeaves } from "../batch/chain.js";
import { release } from "../batch/dependencies.js";
import { memberLeaves } from "../batch/steps-elsewhere.js";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { shardOfName } from "../notes/shard-of.js";
import { withQueue } from "../queue/overflow.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { tenantOf } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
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

/** Also what becomes wanted meanwhile: a chain that leaves its shard can complete a batch. */
function add(s: State): void {
  while (s.follow.wanted.length > 0) addWanted(s);
  s.follow.w.reset();
}

function addWanted(s: State): void {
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
    const r = reader.read(w.buf, start, end);
    if (goesElsewhere(s, r, { batch, member })) continue;
    const job = withQueue(s, r);
    if (job === undefined) continue;
    s.intoBatch = member;
    const inserted = insert(s, job);
    s.intoBatch = 0;
    if (member !== 0) memberReplaced(s, member);
    if (batch !== 0 && !isRefusal(inserted)) callbackAdded(s, batch, inserted.seq, inserted.createdMs);
  }
  s.tenant = tenant;
}

/** True if the queue of a wanted job is in another shard, which gets a note. `batch`, `member`: see `Wanted`. */
function goesElsewhere(s: State, r: EnqueueRequestReader, of: { batch: number; member: number }): boolean {
  if (s.shards === 1) return false;
  const { namespace } = s.tenant;
  const shard = shardOfName(s, r.buf, r.queueStart, r.queueEnd);
  if (shard === s.shard) return false;
  chainLeaves(s, r);
  const memberOf = of.member === 0 ? -1 : s.entities.bySerial(EntityKind.batch, of.member);
  if (memberOf !== -1) {
    const request = r.buf.slice(r.start, r.end);
    memberLeaves(s, memberOf, shard, { kind: NoteKind.addStep, namespace: s.namespaceNames[namespace], request });
    return true;
  }
  const batch = of.batch === 0 ? -1 : s.entities.bySerial(EntityKind.batch, of.batch);
  sendNote(s, shard, {
    kind: NoteKind.addJob,
    namespace: s.namespaceNames[namespace],
    request: r.buf.slice(r.start, r.end),
    batchId: batch === -1 ? "" : textOf(s.entities.keyOf(batch)),
  });
  return true;
}
