import { BatchPartCommandReader, type NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { parseEntityId, type Refusal } from "@corvo/protocol";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { answerStatus, type Command, textOf } from "../state/command.js";
import { findEntityOf, findOwnEntity } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { BatchFlag, BatchInt, BatchNumber, completeWhenDone, joinRefusal } from "./batch.js";

/**
 * Members of a batch can be in several shards. Each of these shards has a part: a batch with the same ID, which counts
 * its own members. The shard that the ID names has the batch itself. It tells the parts when it is sealed; they say when
 * their members have ended, and with which outcomes.
 */

const reader = new BatchPartCommandReader();
const outcomes = ["succeeded", "failed", "cancelled", "deleted"] as const;
const nothing = new Uint8Array(0);

/** Lets jobs of another shard join a batch: executed by the shard of the batch first, which refuses if it is sealed. */
export function batchPart(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  const given = { buf: c.buf, batchIdStart: r.batchIdStart, batchIdEnd: r.batchIdEnd };
  if (r.shard !== s.shard) {
    const batch = findEntityOf(s, s.tenant, EntityKind.batch, c.buf, r.batchIdStart, r.batchIdEnd);
    const refusal = joinRefusal(s, batch, c.buf, r.batchIdStart, r.batchIdEnd);
    if (refusal !== undefined) return refusal;
    s.entities.setInt4(batch, BatchInt.parts, s.entities.int4(batch, BatchInt.parts) | (1 << r.shard));
  } else if (batchOf(s, given) === -1) addPart(s, given);
  if (s.answering) answerStatus(s.out, "ok");
  return undefined;
}

type Given = Pick<NoteReader, "buf" | "batchIdStart" | "batchIdEnd">;

/** The batch of the tenant with this ID, or its part in this shard. -1: there is none. */
export function batchOf(s: State, { buf, batchIdStart, batchIdEnd }: Given): number {
  return findOwnEntity(s, s.tenant, EntityKind.batch, buf, batchIdStart, batchIdEnd);
}

/** The shard of the batch itself. */
export function homeOf(s: State, batchId: string): number {
  return (parseEntityId("batch_", batchId)?.serial ?? 0) % s.shards;
}

export function addPart(s: State, { buf, batchIdStart, batchIdEnd }: Given): number {
  const { entities } = s;
  const { namespace } = s.tenant;
  const part = entities.add(EntityKind.batch, namespace, buf, batchIdStart, batchIdEnd, nothing, 0, 0);
  entities.setNum(part, BatchNumber.createdMs, s.logTimeMs);
  entities.setFlag(part, BatchFlag.part);
  return part;
}

/** The batch was sealed, so nothing more joins its part here. */
export function partSealed(s: State, n: NoteReader): void {
  const known = batchOf(s, n);
  const part = known === -1 ? addPart(s, n) : known;
  s.entities.setFlag(part, s.entities.flag(part) | BatchFlag.sealed);
  completeWhenDone(s, part);
}

/** Tells the parts of a batch that it was sealed. */
export function sealParts(s: State, batch: number): void {
  const parts = s.entities.int4(batch, BatchInt.parts);
  for (let shard = 0; shard < s.shards; shard++)
    if ((parts & (1 << shard)) !== 0) sendNote(s, shard, { kind: NoteKind.batchSealed, ...nameOf(s, batch) });
}

/** All members of a part have ended. From now on the batch counts them, so that a further report has only later ones. */
export function reportPart(s: State, part: number): void {
  const { batchId, namespace } = nameOf(s, part);
  const n = (i: number): number => s.entities.num(part, i);
  sendNote(s, homeOf(s, batchId), {
    kind: NoteKind.partEnded,
    namespace,
    batchId,
    succeeded: n(BatchNumber.succeeded),
    failed: n(BatchNumber.failed),
    cancelled: n(BatchNumber.cancelled),
    deleted: n(BatchNumber.deleted),
    steps: s.entities.int4(part, BatchInt.steps),
  });
  for (const name of [...outcomes, "total"] as const) s.entities.setNum(part, BatchNumber[name], 0);
  s.entities.setInt4(part, BatchInt.steps, 0);
}

/** The members of a part in another shard have ended: they count here from now on. */
export function partEnded(s: State, n: NoteReader, shard: number): void {
  const { entities } = s;
  const batch = batchOf(s, n);
  if (batch === -1) return;
  entities.setInt4(batch, BatchInt.parts, entities.int4(batch, BatchInt.parts) & ~(1 << shard));
  // After the loss of a log, a part can report steps that the batch has forgotten.
  entities.setInt4(batch, BatchInt.steps, Math.max(0, entities.int4(batch, BatchInt.steps) - n.steps));
  for (const name of outcomes) {
    entities.setNum(batch, BatchNumber[name], entities.num(batch, BatchNumber[name]) + n[name]);
    entities.setNum(batch, BatchNumber.total, entities.num(batch, BatchNumber.total) + n[name]);
  }
  completeWhenDone(s, batch);
}

function nameOf(s: State, batch: number): { batchId: string; namespace: string } {
  return { batchId: textOf(s.entities.keyOf(batch)), namespace: s.namespaceNames[s.entities.namespace(batch)] };
}
