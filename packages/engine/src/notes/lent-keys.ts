import type { NoteInit, NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { addToCount, countOf } from "../state/counts.js";
import { seqKey } from "../state/keys.js";
import type { State } from "../state/state.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { Hashed } from "../tables/rolling-hash.js";
import { NoteKind } from "./kinds.js";
import { sendNote } from "./send.js";

/**
 * A unique key stays with the queue to which its job was added. While the job is in another shard, the key is lent: its lock has
 * no end, and an entity (kind `lentKey`, key: sequence of the job, text: the unique key) leads to it. The row of the job has
 * −2 − the shard of the key instead of a lock, and its end gives the key back with a note.
 */
const LentNumber = { seq: 0, queueSerial: 1 } as const;
const neverMs = Number.MAX_SAFE_INTEGER;
const firstLender = -2;

/** The live job leaves this shard. Returns the shard that holds its unique key. -1: it has none. */
export function lendKey(s: State, row: number): number {
  const { jobs } = s;
  const lock = jobs.lock(row);
  if (lock === -1) return -1;
  jobs.touch(row);
  jobs.setLock(row, -1);
  if (lock <= firstLender) return firstLender - lock;
  lend(s, lock);
  return s.shard;
}

/** The job of this lock is live in another shard from now on. */
export function lend(s: State, lock: number): void {
  const { entities: e, locks } = s;
  const seq = locks.seq(lock);
  const former = lentKeyOf(s, seq);
  if (former !== -1) e.remove(former);
  const key = s.arena.view(locks.key(lock)).slice();
  const lent = e.add(EntityKind.lentKey, noNamespace, seqKey(seq), 0, 8, key, 0, key.length);
  e.setNum(lent, LentNumber.seq, seq);
  e.setNum(lent, LentNumber.queueSerial, locks.queueSerial(lock));
  locks.keepUntil(lock, neverMs);
}

export function isLent(s: State, seq: number): boolean {
  return lentKeyOf(s, seq) !== -1;
}

/** A live job has arrived whose unique key is held by this shard or by another one. */
export function borrowKey(s: State, row: number, lender: number): void {
  s.jobs.setLock(row, lender === s.shard ? takeBack(s, s.jobs.seq(row)) : firstLender - lender);
}

/** The job with a lent key ends. `keepMs`: how long the key stays taken. */
export function returnKey(s: State, row: number, keepMs: number): void {
  s.change();
  sendKeyNote(s, firstLender - s.jobs.lock(row), { kind: NoteKind.returnKey, seq: s.jobs.seq(row), keepMs });
  s.jobs.keep(row);
  s.jobs.setLock(row, -1);
}

const returned = "keys returned";

/** Sends a note that frees a key. */
export function sendKeyNote(s: State, shard: number, note: NoteInit): void {
  sendNote(s, shard, note);
  addToCount(s, returned, 1);
}

export function keysReturned(s: State): number {
  return countOf(s, returned);
}

export function hasLentKeys({ entities }: State): boolean {
  return entities.count(EntityKind.lentKey) > 0;
}

export function keyReturned(s: State, { seq, keepMs }: Pick<NoteReader, "seq" | "keepMs">): void {
  const lock = takeBack(s, seq);
  if (lock === -1) return;
  if (keepMs === 0) s.locks.remove(lock);
  else s.locks.keepUntil(lock, Math.min(s.logTimeMs + keepMs, neverMs));
  s.hash.mix(Hashed.uniqueKey, seq, keepMs);
}

/** After the loss of a log: frees the keys of jobs that no shard has, because no note will. */
export function freeKeysOfLostJobs(s: State, isLive: (seq: number) => boolean): void {
  const { entities: e } = s;
  for (let lent = e.first(EntityKind.lentKey); lent !== -1; ) {
    const seq = e.num(lent, LentNumber.seq);
    lent = e.following(lent);
    if (!isLive(seq)) keyReturned(s, { seq, keepMs: 0 });
  }
}

/** Ends the loan. Returns the lock, as that of a live job. -1: it is not lent, or the job runs here again and has taken it. */
function takeBack(s: State, seq: number): number {
  const { entities: e, locks } = s;
  const lent = lentKeyOf(s, seq);
  if (lent === -1) return -1;
  const key = e.textOf(lent);
  const serial = e.num(lent, LentNumber.queueSerial);
  e.remove(lent);
  const lock = locks.find(serial, key, 0, key.length);
  if (lock === -1 || locks.seq(lock) !== seq || locks.untilMs(lock) === 0) return -1;
  const queue = { serial, namespace: locks.namespace(lock) };
  const createdMs = locks.createdMs(lock);
  locks.remove(lock);
  return locks.add(queue, key, 0, key.length, seq, createdMs);
}

function lentKeyOf(s: State, seq: number): number {
  return s.entities.find(EntityKind.lentKey, noNamespace, seqKey(seq), 0, 8);
}
