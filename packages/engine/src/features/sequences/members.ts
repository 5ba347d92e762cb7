// The order of the jobs in each sequence. A sequence is a linked list of members, one for each unfinished job, and it
// exists only while it has members. Every job except the first is parked. While a handler that was asked to stop is
// still running, the sequence goes on existing, and its first job is parked too.

import type { RevokedLease } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { defer } from "../../core/command.js";
import { jobFlag, parkingCounter, perCommand } from "../../core/feature.js";
import { enter, leave, park, resetParking, timesParked, unpark } from "../../core/lists.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { linksOf, type WaitLink, WaitSearch, workOfSkippedRow } from "../../core/wait-links.js";
import { revokedLeaseOf } from "../../lifecycle/stopping.js";

export const inSequence = jobFlag(13);
export const behindEarlierJob = parkingCounter(14, 1);

/**
 * The key is the queue's serial followed by the sequence's key. `revokedSeq` is the job whose revoked lease the sequence
 * waits for, or 0. The other numbers are the serials of members.
 */
export const sequenceTable = defineTable({
  kind: 45,
  owner: "namespace",
  numbers: ["first", "last", "lastLinked", "revokedSeq"],
});

/**
 * A job's place in its sequence. The key is `seq`, the number in the job's ID. `sequence`, `prev` and `next` are serials.
 *
 * - `isOpen` says that later requests may be merged into the job.
 * - `hasStarted` says that the job has been leased since it joined.
 * - `dueByMs` is the latest time to which the mode `replace` can postpone the job, or 0 if there is no such time.
 * - `room` is the number of items that the mode `collect` can still add.
 * - `position` is higher for later members. It is the member's serial, unless the job has gone ahead of others.
 * - `isLinked` says that the job may also wait for a dependency or a child, although it need not be first. Such members are
 *   in a second list, of `prevLinked` and `nextLinked`, so that a search for a deadlock can skip all the others.
 */
export const memberTable = defineTable({
  kind: 46,
  owner: "namespace",
  numbers: ["seq", "sequence", "prev", "next", "dueByMs", "position", "prevLinked", "nextLinked"],
  integers: ["mode", "room"],
  flags: ["isOpen", "isLinked", "hasStarted"],
});
export type Member = RowIn<typeof memberTable>;

function tableKey(queue: Queue, key: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(8 + key.length);
  bytes.set(numericKey(queue.serial).subarray(0, 8));
  bytes.set(key, 8);
  return bytes;
}

/** Returns the member of a job that has the flag `inSequence`. */
export function memberOf(s: State, row: number): Member {
  return memberTable.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)))!;
}

export function firstMember(s: State, { sequence }: Member): Member {
  return memberTable.bySerial(s, sequenceTable.bySerial(s, sequence)!.first)!;
}

/** Returns the last member of a sequence. Its job may have been cleared, so check it with `isVisible`. */
export function lastMember(s: State, queue: Queue, key: Uint8Array): Member | undefined {
  const sequence = sequenceTable.find(s, queue.namespace, tableKey(queue, key));
  return sequence && memberTable.bySerial(s, sequence.last);
}

/**
 * Adds a job to the end of a sequence, and parks it unless it is the first. The job must not be in a list. Set `mayHaveCalls`
 * for a job that has already run.
 */
export function append(
  s: State,
  row: number,
  queue: Queue,
  key: Uint8Array,
  mode: SequenceMode,
  mayHaveCalls = false,
): Member {
  if (s.garbage.rows > 0) dropClearedJobs(s, queue, key);
  const sequence = sequenceTable.findOrAdd(s, queue.namespace, tableKey(queue, key));
  const member = memberTable.add(s, queue.namespace, numericKey(s.jobs.seq(row)));
  member.seq = s.jobs.seq(row);
  member.sequence = sequence.serial;
  member.position = member.serial;
  member.mode = mode || SequenceMode.APPEND;
  if (mayHaveCalls || s.jobs.waits(row) > 0) {
    member.isLinked = true;
    member.prevLinked = sequence.lastLinked;
    if (sequence.lastLinked !== 0) memberTable.bySerial(s, sequence.lastLinked)!.nextLinked = member.serial;
    sequence.lastLinked = member.serial;
  }
  if (sequence.last === 0) sequence.first = member.serial;
  else {
    member.prev = sequence.last;
    memberTable.bySerial(s, sequence.last)!.next = member.serial;
  }
  if (member.prev !== 0 || sequence.revokedSeq !== 0) park(s, row, behindEarlierJob);
  sequence.last = member.serial;
  s.jobs.setFlag(row, inSequence);
  return member;
}

/**
 * Moves a job that has just been appended, and is not yet in a list, directly ahead of a job that is waiting for a dependency.
 * That job is parked already, and linked.
 */
export function moveAhead(s: State, row: number, otherRow: number): void {
  const [member, next] = [memberOf(s, row), memberOf(s, otherRow)];
  const before = memberTable.bySerial(s, next.prev)?.position ?? 0;
  // Most of the gap is left for the other jobs that may come before the same job.
  member.position = before + (next.position - before) / 64;
  moveBefore(s, member, next, next);
}

/**
 * For each sequence, the member that the latest returning job has gone ahead of, both as serials. Neither that member nor a later
 * one has started, so the command's next job need not walk past them again.
 */
const overtaken = perCommand(() => new Map<number, number>());

/**
 * Moves a job that has just been appended, and is not yet in a list, back to the position that it once had. It stays behind
 * a job that has started, and behind the jobs that it waits for.
 */
export function returnToPosition(s: State, row: number, position: number): void {
  const member = memberOf(s, row);
  const awaited = new Set<number>();
  const collect = (link: WaitLink): boolean => {
    awaited.add(link.row);
    return false;
  };
  if (member.isLinked) new WaitSearch(s, collect).find(linksOf(s, row).filter(({ kind }) => kind !== "sequence"));
  member.position = Math.min(member.position, position);
  let next: Member | undefined;
  let nextLinked: Member | undefined;
  let isBlocked = false;
  const canSkip = !member.isLinked && member.next === 0;
  const known = canSkip ? memberTable.bySerial(s, overtaken(s).get(member.sequence) ?? 0) : undefined;
  let other = known && known.position > member.position ? known : memberTable.bySerial(s, member.prev);
  for (; other !== undefined && other.position > member.position; other = memberTable.bySerial(s, other.prev)) {
    s.work.archivedBytes += workOfSkippedRow;
    isBlocked ||= other.hasStarted || awaited.has(liveJobRow(s, other.seq));
    if (isBlocked) other.position = member.position;
    else [next, nextLinked] = [other, other.isLinked && member.isLinked ? other : nextLinked];
  }
  if (next === undefined) return;
  moveBefore(s, member, next, nextLinked);
  overtaken(s).set(member.sequence, next.serial);
}

/** Moves a member directly ahead of an earlier one. With `nextLinked`, it also goes ahead of that in the second list. */
function moveBefore(s: State, member: Member, next: Member, nextLinked: Member | undefined): void {
  const sequence = sequenceTable.bySerial(s, member.sequence)!;
  const at = (serial: number): Member => memberTable.bySerial(s, serial)!;
  at(member.prev).next = member.next;
  if (member.next === 0) sequence.last = member.prev;
  else at(member.next).prev = member.prev;
  if (nextLinked !== undefined) {
    leaveLinked(s, member);
    Object.assign(member, { isLinked: true, prevLinked: nextLinked.prevLinked, nextLinked: nextLinked.serial });
    if (nextLinked.prevLinked !== 0) at(nextLinked.prevLinked).nextLinked = member.serial;
    nextLinked.prevLinked = member.serial;
  }
  Object.assign(member, { prev: next.prev, next: next.serial });
  next.prev = member.serial;
  if (member.prev !== 0) return void (at(member.prev).next = member.serial);
  sequence.first = member.serial;
  if (sequence.revokedSeq === 0) resetParking(s, liveJobRow(s, member.seq), behindEarlierJob);
  parkOvertaken(s, liveJobRow(s, next.seq));
}

function parkOvertaken(s: State, row: number): void {
  s.jobs.touch(row);
  const isInLine = s.jobs.state(row) === JobState.pending && s.jobs.waits(row) === 0;
  const queue = isInLine ? leave(s, row) : undefined;
  if (timesParked(s, row, behindEarlierJob) === 0) park(s, row, behindEarlierJob);
  if (queue !== undefined) enter(s, row, queue, JobState.pending);
}

function leaveLinked(s: State, { isLinked, prevLinked, nextLinked, sequence }: Member): void {
  if (!isLinked) return;
  if (prevLinked !== 0) memberTable.bySerial(s, prevLinked)!.nextLinked = nextLinked;
  if (nextLinked === 0) sequenceTable.bySerial(s, sequence)!.lastLinked = prevLinked;
  else memberTable.bySerial(s, nextLinked)!.prevLinked = prevLinked;
}

/** One command takes at most this many cleared jobs out of their sequences. */
const dropBudget = perCommand(() => ({ left: 1000 }));

/** Cleared jobs are freed some time later. This removes them from the end of a sequence, so that no new job waits for them. */
function dropClearedJobs(s: State, queue: Queue, key: Uint8Array): void {
  for (const budget = dropBudget(s); budget.left > 0; budget.left--) {
    const last = lastMember(s, queue, key);
    const row = last === undefined ? -1 : liveJobRow(s, last.seq);
    if (row === -1 || isVisible(s, row)) return;
    remove(s, row);
    resetParking(s, row, behindEarlierJob);
  }
}

/** Takes a job out of its sequence. If it was the first, the next job is unparked at the end of the command. */
export function remove(s: State, row: number): void {
  const member = memberOf(s, row);
  const { prev, next, namespace, sequence: serial } = member;
  const sequence = sequenceTable.bySerial(s, serial)!;
  leaveLinked(s, member);
  member.remove();
  s.jobs.clearFlag(row, inSequence);
  if (prev === 0 && next === 0 && sequence.revokedSeq === 0) return sequence.remove();
  if (next === 0) sequence.last = prev;
  else memberTable.bySerial(s, next)!.prev = prev;
  if (prev !== 0) memberTable.bySerial(s, prev)!.next = next;
  else {
    sequence.first = next;
    defer(s, { namespace, run: () => unparkFirst(s, serial) });
  }
}

/** Keeps every job of a sequence from starting, because the lease of its running job is being revoked. */
export function awaitRevokedLease(s: State, row: number, lease: RevokedLease): void {
  if (!s.jobs.hasFlag(row, inSequence)) return;
  lease.sequence = memberOf(s, row).sequence;
  sequenceTable.bySerial(s, lease.sequence)!.revokedSeq = s.jobs.seq(row);
  park(s, row, behindEarlierJob);
}

export function continueAfterLease(s: State, _seq: number, lease: RevokedLease): void {
  const sequence = sequenceTable.bySerial(s, lease.sequence);
  if (sequence === undefined) return;
  sequence.revokedSeq = 0;
  if (sequence.first === 0) sequence.remove();
  else unparkFirst(s, sequence.serial);
}

function unparkFirst(s: State, serial: number): void {
  const sequence = sequenceTable.bySerial(s, serial);
  if (sequence === undefined || sequence.revokedSeq !== 0) return;
  const row = liveJobRow(s, memberTable.bySerial(s, sequence.first)!.seq);
  if (timesParked(s, row, behindEarlierJob) > 0) unpark(s, row, behindEarlierJob);
}

/** A search for a deadlock passes at most this many linked members to find the one that is ahead of a job. */
const skippedMax = 100_000;

/**
 * Returns the links from a member to the earlier jobs of its sequence that matter: the first job, and the nearest linked
 * job, which leads on to the others. With `includesSelf`, they are the links of a job that would come after the member.
 */
export function linksAhead(s: State, member: Member, includesSelf = false): WaitLink[] {
  if (member.prev === 0 && !includesSelf) return [];
  const first = firstMember(s, member);
  const isAhead = ({ serial, seq, position }: Member): boolean =>
    (serial === member.serial ? includesSelf : member.isLinked || position < member.position) &&
    isVisible(s, liveJobRow(s, seq));
  let linked = member.isLinked
    ? member
    : memberTable.bySerial(s, sequenceTable.bySerial(s, member.sequence)!.lastLinked);
  for (let left = skippedMax; linked !== undefined && !isAhead(linked); left--) {
    linked = left === 0 ? undefined : memberTable.bySerial(s, linked.prevLinked);
    s.work.archivedBytes += workOfSkippedRow;
  }
  const ahead = isVisible(s, liveJobRow(s, first.seq)) ? [first] : [];
  if (linked !== undefined && linked.serial !== first.serial) ahead.push(linked);
  return ahead.map(({ seq, serial }) => {
    const row = liveJobRow(s, seq);
    return { kind: "sequence", id: s.jobId(row), row, isBlocking: serial === first.serial };
  });
}

/** Checks that only the first job of a sequence can start, that no leased job is open, and that no row is left over. */
export function checkSequences(s: State): void {
  const { jobs } = s;
  let listed = 0;
  for (const sequence of sequenceTable.rows(s)) {
    let prev = 0;
    let prevLinked = 0;
    for (let serial = sequence.first; serial !== 0; listed++) {
      const member = memberTable.bySerial(s, serial);
      ensure(member?.sequence === sequence.serial && member.prev === prev, `member ${serial} is in the wrong place`);
      const row = liveJobRow(s, member.seq);
      ensure(row !== -1 && jobs.hasFlag(row, inSequence), `member ${serial} has no job`);
      ensure(memberOf(s, row)?.serial === serial, `member ${serial} is not found by its job`);
      const isParked = timesParked(s, row, behindEarlierJob) > 0;
      const mustWait = prev !== 0 || sequence.revokedSeq !== 0;
      ensure(isParked === mustWait, `row ${row} must be parked if and only if it is not next in its sequence`);
      ensure(!member.isOpen || jobs.fence(row) === 0, `row ${row} was leased, but its payload can still change`);
      if (member.isLinked) {
        const isNext = prevLinked === 0 || memberTable.bySerial(s, prevLinked)!.nextLinked === serial;
        ensure(isNext && member.prevLinked === prevLinked, `the linked member ${serial} is in the wrong place`);
        prevLinked = serial;
      }
      prev = serial;
      serial = member.next;
    }
    const isUsed = sequence.revokedSeq === 0 ? prev !== 0 : revokedLeaseOf(s, sequence.revokedSeq) !== undefined;
    ensure(isUsed && sequence.last === prev, `sequence ${sequence.serial} is unused or has the wrong end`);
    ensure(sequence.lastLinked === prevLinked, `sequence ${sequence.serial} has the wrong linked members`);
  }
  ensure(listed === memberTable.count(s), "a member is in no sequence");
  for (let row = 0; row < jobs.rows; row++) {
    if (jobs.state(row) === 0) continue;
    if (jobs.hasFlag(row, inSequence)) listed--;
    else ensure(timesParked(s, row, behindEarlierJob) === 0, `row ${row} waits for a sequence that it is not in`);
  }
  ensure(listed === 0, "a job of a sequence has no member");
}
