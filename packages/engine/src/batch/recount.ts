import type { NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { parseEntityId } from "@corvo/protocol";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { JobState } from "../tables/job-table.js";
import { BatchFlag, BatchInt, BatchNumber, joinBatch } from "./batch.js";
import { addPart, batchOf, homeOf } from "./parts.js";

/**
 * Finished members of a batch of another shard that run again. The outcome of a member counts in the part of its shard until that
 * reports, or until the member moves on; from then on it counts in the batch itself. Outcomes are only numbers, so it does not
 * matter whose one a part takes back. The tenant is that of the job.
 */

const outcomes = ["succeeded", "failed", "cancelled"] as const;
type Outcome = (typeof outcomes)[number];
const encoder = new TextEncoder();

function outcomeOf(state: number): Outcome {
  return state === JobState.completed ? "succeeded" : state === JobState.dead ? "failed" : "cancelled";
}

/** The batch that a request names, if it belongs to another shard. */
function foreignBatch(s: State, buf: Uint8Array, start: number, end: number) {
  const text = textOf(buf, start, end);
  const batchId = text.slice(text.lastIndexOf(":") + 1);
  const home = homeOf(s, batchId);
  if (home === s.shard || parseEntityId("batch_", batchId) === undefined) return undefined;
  const key = { buf: encoder.encode(batchId), batchIdStart: 0, batchIdEnd: batchId.length };
  return { home, key, name: { batchId, namespace: s.namespaceNames[s.tenant.namespace] } };
}

function countOutcome({ entities: e }: State, batch: number, outcome: Outcome, by: number): void {
  for (const number of [BatchNumber[outcome], BatchNumber.total]) e.setNum(batch, number, e.num(batch, number) + by);
}

/** A member that has ended in this state moves to another shard. */
export function finishedMemberLeaves(s: State, buf: Uint8Array, start: number, end: number, state: number): void {
  const batch = foreignBatch(s, buf, start, end);
  const part = batch === undefined ? -1 : batchOf(s, batch.key);
  const outcome = outcomeOf(state);
  if (batch === undefined || part === -1 || s.entities.num(part, BatchNumber[outcome]) === 0) return;
  countOutcome(s, part, outcome, -1);
  sendNote(s, batch.home, { kind: NoteKind.countMember, ...batch.name, [outcome]: 1 });
}

export function countMember(s: State, n: NoteReader): void {
  const batch = batchOf(s, n);
  if (batch !== -1) for (const outcome of outcomes) countOutcome(s, batch, outcome, n[outcome]);
}

/** A member runs again whose outcome does not count in this shard. Its part begins again. */
export function reviveInPart(s: State, row: number, buf: Uint8Array, start: number, end: number, state: number): void {
  const { entities: e } = s;
  const batch = foreignBatch(s, buf, start, end);
  if (batch === undefined) return;
  const known = batchOf(s, batch.key);
  const part = known === -1 ? addPart(s, batch.key) : known;
  e.setFlag(part, e.flag(part) & ~BatchFlag.completed);
  e.setNum(part, BatchNumber.completedMs, 0);
  joinBatch(s, row, part);
  const sealed = (e.flag(part) & BatchFlag.sealed) !== 0;
  sendNote(s, batch.home, { kind: NoteKind.memberRevived, ...batch.name, [outcomeOf(state)]: 1, sealed });
}

/** The batch takes the outcome back, and waits for that part. If the batch is gone, the part must still end. */
export function revivedInPart(s: State, n: NoteReader, shard: number): void {
  const { entities: e } = s;
  const batch = batchOf(s, n);
  if (batch !== -1) {
    e.setInt4(batch, BatchInt.parts, e.int4(batch, BatchInt.parts) | (1 << shard));
    for (const outcome of outcomes)
      countOutcome(s, batch, outcome, -Math.min(n[outcome], e.num(batch, BatchNumber[outcome])));
  }
  if (n.sealed || (batch !== -1 && (e.flag(batch) & BatchFlag.sealed) === 0)) return;
  const batchId = textOf(n.buf, n.batchIdStart, n.batchIdEnd);
  sendNote(s, shard, { kind: NoteKind.batchSealed, namespace: s.namespaceNames[s.tenant.namespace], batchId });
}
