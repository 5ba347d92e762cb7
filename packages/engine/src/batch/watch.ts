import type { NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { JobIdReader, jobIdBytes, jobIdSequences, putJobId } from "@corvo/protocol";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import { findJob, findSeq40, notLive } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { tenantOf } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { JobState } from "../tables/job-table.js";
import {
  addEdge,
  edgeOf,
  HeadNumber,
  headOf,
  release,
  removeEdge,
  setAwaited,
  stateOfFinished,
} from "./dependencies.js";

/**
 * Dependencies on jobs of other shards. The shard of the waiting jobs asks the one that the ID names to watch the job. If the job
 * is not there, or leaves, it asks all shards. They keep the question until it is withdrawn, so no move can overtake it.
 *
 * A question is an edge whose sequence is −1 − the shard that asks. A shard also asks itself, because only a note makes its
 * leader look for the job in the archive.
 */

/** Flag of a head: whom this shard has asked. 0: no shard. */
const Asked = { home: 1, all: 2 } as const;

const id = new Uint8Array(jobIdBytes);
const idReader = new JobIdReader();

/** Asks for the job of a head, unless that has happened. */
export function watch(s: State, head: number): void {
  if (s.entities.flag(head) !== 0) return;
  s.entities.setFlag(head, Asked.home);
  tellAsked(s, head, NoteKind.watchJob);
}

function watchEverywhere(s: State, head: number): void {
  s.entities.setFlag(head, Asked.all);
  tellAsked(s, head, NoteKind.watchJob);
}

/** Call it before the edge of a job is removed. The questions end with the last one: their job may never be completed. */
export function stopWatching(s: State, head: number): void {
  if (s.entities.flag(head) === 0 || ownWaiters(s, head) > 1) return;
  tellAsked(s, head, NoteKind.unwatchJob);
  s.entities.setFlag(head, 0);
}

/** The job of a head is completed. A shard that was asked alone knows that, or reports that it does not have the job. */
export function watchedCompleted(s: State, head: number): void {
  if (s.entities.flag(head) === Asked.all) tellAsked(s, head, NoteKind.unwatchJob);
}

function tellAsked(s: State, head: number, kind: number): void {
  const key = s.entities.keyOf(head);
  if (!idReader.read(key, 0, key.length)) return;
  const { seq40: seq, createdMs } = idReader;
  const everywhere = s.entities.flag(head) === Asked.all;
  const note = { kind, namespace: s.namespaceNames[s.entities.namespace(head)], seq, createdMs, everywhere };
  for (let shard = 0; shard < s.shards; shard++) if (everywhere || shard === seq % s.shards) sendNote(s, shard, note);
}

function askersOf(s: State, head: number): number[] {
  return Array.from({ length: s.shards }, (_, shard) => shard).filter((shard) => edgeOf(s, -1 - shard, head) !== -1);
}

function ownWaiters(s: State, head: number): number {
  return s.entities.num(head, HeadNumber.count) - askersOf(s, head).length;
}

type JobNumbers = Pick<NoteReader, "seq" | "createdMs">;

function headOfJob(s: State, namespace: number, { seq, createdMs }: JobNumbers): number {
  putJobId(id, 0, createdMs, seq);
  return headOf(s, namespace, id, 0, id.length);
}

/** Sends a note about one job. */
export function tell(s: State, shard: number, kind: number, namespace: number, { seq, createdMs }: JobNumbers): void {
  sendNote(s, shard, { kind, namespace: s.namespaceNames[namespace], seq: seq % jobIdSequences, createdMs });
}

/** A job goes to another shard, so all who wait for it must ask everywhere. */
export function watchedLeaves(s: State, namespace: number, job: JobNumbers): void {
  const head = headOfJob(s, namespace, job);
  if (head === -1) return;
  for (const asker of askersOf(s, head)) tell(s, asker, NoteKind.jobNotHere, namespace, job);
  if (ownWaiters(s, head) > 0) watchEverywhere(s, head);
}

/** A shard that was asked does not have the job. */
export function watchedNotThere(s: State, n: NoteReader, source: number): void {
  const { namespace } = s.tenant;
  const head = headOfJob(s, namespace, n);
  if (head !== -1 && ownWaiters(s, head) > 0) watchEverywhere(s, head);
  else tell(s, source, NoteKind.unwatchJob, namespace, n);
}

/** True if a shard asks about a finished job and the leader has not looked it up. */
export function watchedStateUnknown(s: State, { createdMs, seq }: JobNumbers): boolean {
  return findSeq40(s, s.tenant, createdMs, seq) === notLive && stateOfFinished(s) < 0;
}

/** Tells a shard when this job is completed, which may be now. */
export function watchFor(s: State, n: NoteReader, asker: number): void {
  const { namespace } = s.tenant;
  const row = findSeq40(s, s.tenant, n.createdMs, n.seq);
  const finished = row === notLive ? stateOfFinished(s) : 0;
  if (finished === JobState.completed)
    return asker === s.shard
      ? release(s, n.seq, n.createdMs, namespace)
      : tell(s, asker, NoteKind.jobCompleted, namespace, n);
  if (row < 0 && finished <= 0 && !n.everywhere) return tell(s, asker, NoteKind.jobNotHere, namespace, n);
  if (asker === s.shard) return;
  putJobId(id, 0, n.createdMs, n.seq);
  addEdge(s, -1 - asker, id, 0, id.length);
  if (row >= 0) setAwaited(s, row);
}

/** No job of that shard waits for this one any more. */
export function unwatchFor(s: State, n: NoteReader, asker: number): void {
  const head = headOfJob(s, s.tenant.namespace, n);
  const edge = head === -1 ? -1 : edgeOf(s, -1 - asker, head);
  if (edge !== -1) removeEdge(s, head, edge);
}

/** When a state is divided: a job of another shard waits for this one, which may have ended without being completed. */
export function waitFrom(s: State, namespace: number, other: Uint8Array, shard: number): void {
  const { tenant } = s;
  s.tenant = tenantOf(namespace);
  addEdge(s, -1 - shard, other, 0, other.length);
  const row = findJob(s, other, 0, other.length);
  if (row >= 0) setAwaited(s, row);
  s.tenant = tenant;
}

/** When a state is divided: any shard may have the question for a job that is not live here. */
export function countAsAsked(s: State): void {
  const { entities: e } = s;
  for (let head = e.first(EntityKind.dependency); head !== -1; head = e.following(head)) {
    const key = e.keyOf(head);
    const isHere = findJob(s, key, 0, key.length, tenantOf(e.namespace(head))) >= 0;
    if (!isHere && ownWaiters(s, head) > 0) e.setFlag(head, Asked.all);
  }
}
