// Consistency checks of the whole state. Tests run them often, and a restore runs them on the backup.

import { always } from "./hooks.js";
import { checkPositions } from "./lists.js";
import { bytesOfJob } from "./memory.js";
import { isVisible } from "./resolve.js";
import type { State } from "./state.js";
import type { Cohort } from "./tables/cohorts.js";
import { checkEntities, EntityCounts, entityKindsMax } from "./tables/entities.js";
import { ensure, InvariantBroken } from "./tables/invariant.js";
import { JobState, Suspicion } from "./tables/job-table.js";
import { waitsForMemory } from "./tables/memory-lines.js";
import { NamespaceMemory } from "./tables/namespace-memory.js";
import { listOf, listsPerQueue, priorities, type Queue } from "./tables/queues.js";
import { checkValues, referencesOfJob } from "./values.js";

/** Checks that lists, counters, timers, indexes and texts agree with each other, or throws `InvariantBroken`. */
export function checkInvariants(s: State): void {
  const seen = new Uint8Array(s.jobs.rows); // A Set would hold at most 2^24 rows.
  let waiting = 0;
  for (const queue of s.queues.bySerial.values()) {
    ensure(s.queues.byNumber[queue.number] === queue && !queue.destroyed, `queue ${queue.name} is not at its number`);
    ensure(
      s.queues.find(queue.namespace, queue.ownBytes, 0, queue.ownBytes.length) === queue,
      `queue ${queue.name} is not found by its name`,
    );
    for (let list = 0; list < listsPerQueue; list++) checkList(s, queue, list, seen);
    for (const counter of [queue.completed, queue.dead, queue.cancelled, queue.failed])
      ensure(counter >= 0, `queue ${queue.name}: a counter is negative`);
  }
  for (const head of s.garbage.waiting()) {
    for (let row = head; row !== -1; row = s.jobs.next(row)) {
      ensure(seen[row] === 0, `deleted row ${row} is in a list`);
      ensure(s.jobs.state(row) !== 0 && !isVisible(s, row), `deleted row ${row} can be found`);
      seen[row] = 1;
      waiting++;
    }
  }
  ensure(waiting === s.garbage.rows, `${waiting} rows are to be removed, not ${s.garbage.rows}`);
  const listed = seen.reduce((sum, one) => sum + one, 0);
  ensure(listed === s.jobs.used, `${s.jobs.used} rows in use, ${listed} in lists`);
  ensure(s.jobs.freeRows() + s.jobs.used === s.jobs.rows, "job rows are neither free nor used");
  for (const table of s.pagedTables)
    ensure(table.freeRows() + table.used === table.rows, "rows of a paged table are neither free nor used");
  ensure(s.requestIds.freeRows() + s.requestIds.used === s.requestIds.rows, "request rows are neither free nor used");
  ensure(s.marks.freeRows() + s.marks.used === s.marks.rows, "mark rows are neither free nor used");
  ensure(s.deleted.freeRows() + s.deleted.used === s.deleted.rows, "rows of deleted jobs are neither free nor used");
  checkRows(s);
  s.leases.check("leases", (row) => s.jobs.dueMs(row));
  s.due.check("due", (row) => s.jobs.dueMs(row));
  s.expiries.check("expiries", (row) => s.jobs.expireMs(row));

  checkEntities(s.entities);
  checkMemory(s);

  s.arena.check(s);
  checkValues(s);
  checkArchive(s);
  ensure(s.deferred.length === 0, "deferred work was not run");
  s.hooks.check.each(always, s);
}

/** Recomputes the memory of each namespace, and compares it with the running total. */
function checkMemory(s: State): void {
  const counted = new NamespaceMemory();
  const ofQueues = new Float64Array(s.queues.byNumber.length);
  for (let row = 0; row < s.jobs.rows; row++)
    if (s.jobs.state(row) !== 0) ofQueues[s.jobs.queue(row)] += bytesOfJob(s, row);
  for (const queue of s.queues.byNumber) {
    if (queue === undefined) continue;
    ensure(queue.memoryBytes === ofQueues[queue.number], `queue ${queue.name} has miscounted its memory`);
    counted.add(queue.namespace, queue.memoryBytes);
  }
  for (const table of s.pagedTables)
    for (let row = 0; row < table.rows; row++)
      if (!table.isFree(row)) counted.add(table.namespace(row), table.bytesOf(row));
  const counts = new EntityCounts(counted, s.registry.meteredKinds);
  for (let kind = 1; kind < entityKindsMax; kind++)
    for (let row = s.entities.first(kind); row !== -1; row = s.entities.following(row))
      counts.add(kind, s.entities.namespace(row), 1, s.entities.bytesOf(row));
  const wrong = counted.firstDifference(s.memory);
  if (wrong !== -1)
    throw new InvariantBroken(`namespace ${wrong} takes ${counted.of(wrong)} bytes, not ${s.memory.of(wrong)}`);
}

function checkList(s: State, queue: Queue, list: number, seen: Uint8Array): void {
  const { jobs } = s;
  let prev = -1;
  let count = 0;
  for (let row = queue.head[list]; row !== -1; row = jobs.next(row)) {
    ensure(seen[row] === 0, `row ${row} is in two lists`);
    seen[row] = 1;
    ensure(jobs.prev(row) === prev, `row ${row} has the wrong neighbour`);
    ensure(
      jobs.queue(row) === queue.number && listOf(jobs, row, jobs.state(row)) === list,
      `row ${row} is in the wrong list`,
    );
    ensure(isVisible(s, row), `row ${row} is in a list but cannot be found`);
    prev = row;
    count++;
  }
  if (list < priorities) checkPositions(s, queue, list);
  ensure(
    queue.tail[list] === prev && queue.count[list] === count,
    `queue ${queue.name}, list ${list}: ${count} rows, ${queue.count[list]} counted`,
  );
}

function checkRows(s: State): void {
  const { jobs } = s;
  const held = new Map<number, number>();
  const suspicions = new Map<number, number>();
  for (let row = 0; row < jobs.rows; row++) {
    const state = jobs.state(row);
    if (state === 0) continue;
    ensure(s.sequences.get(jobs.seq(row)) === row, `row ${row} is not found by its sequence`);
    ensure(jobs.seq(row) <= s.lastSeq, `row ${row} is newer than the state`);
    ensure(jobs.fence(row) <= s.lastFence, `the fence of row ${row} is newer than the state`);
    const isParked = (jobs.waits(row) & ~waitsForMemory.mask) !== 0;
    ensure(!isParked || state !== JobState.active, `row ${row} is both active and parked`);
    ensure(s.holds(0, row, jobs.request(row)), `row ${row} has no request`);
    const timer = state === JobState.active || jobs.waitsForTime(row);
    const heap = state === JobState.active ? s.leases : s.due;
    if (isVisible(s, row)) {
      ensure(heap.has(row) === timer, `row ${row} in state ${state} has the wrong timer`);
      ensure(
        s.expiries.has(row) === (jobs.expireMs(row) > 0 && state !== JobState.active),
        `row ${row} in state ${state} has the wrong expiry`,
      );
      ensure(state !== JobState.active || jobs.fence(row) !== 0, `row ${row} is active without a fence`);
      ensure(jobs.worker(row) === 0 || state === JobState.active, `row ${row} in state ${state} has a worker`);
    }
    const worker = jobs.worker(row);
    if (worker === 0) continue;
    held.set(worker, (held.get(worker) ?? 0) + 1);
    suspicions.set(worker, Math.max(suspicions.get(worker) ?? Suspicion.none, jobs.suspicion(row)));
  }
  for (const worker of s.workers.byNumber) {
    if (worker === undefined) continue;
    const { number } = worker;
    ensure(worker.jobs === (held.get(number) ?? 0), `worker ${number} counts ${worker.jobs} jobs`);
    ensure(worker.suspicion === (suspicions.get(number) ?? Suspicion.none), `worker ${number} miscounts its suspects`);
  }
}

/** Recounts the finished jobs and the bytes in the archive, from the cohorts and the values of the unfinished jobs. */
function checkArchive(s: State): void {
  const { archive } = s;
  const ofSegments = new Map<number, number>();
  const ofQueues = new Map<Queue, number>();
  const add = <K>(sums: Map<K, number>, key: K, bytes: number) => sums.set(key, (sums.get(key) ?? 0) + bytes);
  for (let row = 0; row < s.jobs.rows; row++)
    for (const { segment, length } of s.jobs.state(row) === 0 ? [] : referencesOfJob(s, row)) {
      add(ofSegments, segment, length + archive.overheadBytes);
      add(ofQueues, s.queueOfJob(row), length + archive.overheadBytes);
    }
  const total = (cohorts: Cohort[], field: "jobs" | "bytes") => cohorts.reduce((sum, one) => sum + one[field], 0);
  const ofLedgers = new Map<number, number>();
  let listed = 0;
  let allBytes = 0;
  for (const queue of s.queues.byNumber) {
    if (queue === undefined) continue;
    const { name, unfinishedBytes, finishedBytes } = queue;
    const cohorts = queue.cohorts.map((rows) => rows.map((row) => archive.cohorts.at(row)));
    for (const [i, jobs] of [queue.completed, queue.dead, queue.cancelled].entries())
      ensure(jobs === total(cohorts[i], "jobs"), `queue ${name}: wrong count of finished jobs`);
    ensure(finishedBytes === total(cohorts.flat(), "bytes"), `queue ${name}: wrong size of finished jobs`);
    ensure(unfinishedBytes === (ofQueues.get(queue) ?? 0), `queue ${name}: wrong size of values`);
    allBytes += unfinishedBytes + finishedBytes;
    for (const cohort of cohorts.flat()) {
      ensure(cohort.jobs > 0, `queue ${name} has an empty cohort`);
      add(ofLedgers, cohort.ledgerId, cohort.bytes);
      listed++;
    }
  }
  ensure(listed === archive.cohorts.used, "a cohort has no queue");
  ensure(ofLedgers.size === archive.ledgers.byId.size, "the cohorts do not match the ledgers");
  for (const { id, liveBytes, bySegment } of archive.ledgers.byId.values()) {
    ensure(liveBytes === ofLedgers.get(id), `ledger ${id} does not have the size of its cohorts`);
    for (const [segment, bytes] of bySegment) add(ofSegments, segment, bytes);
  }
  ensure(allBytes === archive.unfinishedBytes + archive.finishedBytes, "the archive has the wrong total size");
  for (const number of new Set([...ofSegments.keys(), ...archive.segments.keys()])) {
    const counted = archive.segments.get(number)?.liveBytes;
    const bytes = ofSegments.get(number) ?? 0;
    ensure(counted === bytes, `archive segment ${number} has ${bytes} bytes in use, not ${counted}`);
    const isUnused = bytes === 0 && number !== archive.next.segment;
    ensure(isUnused === archive.unused.has(number), `the list of unused segments is wrong about segment ${number}`);
  }
}

/**
 * Checks a state that comes from an untrusted source, such as a backup. Broken lists cause an exception, because
 * nothing could traverse them safely. Any other inconsistency is reported to `onInconsistent`.
 */
export function examine(s: State, onInconsistent: (what: string) => void): void {
  checkLists(s);
  try {
    checkInvariants(s);
  } catch (cause) {
    if (!(cause instanceof InvariantBroken)) throw cause;
    onInconsistent(cause.message);
  }
}

/** Checks that every list of jobs or entities terminates, and has no more rows than its counter says. */
function checkLists(s: State): void {
  const { entities: e } = s;
  for (let kind = 1; kind < entityKindsMax; kind++) {
    let row = e.first(kind);
    for (let left = e.count(kind); left > 0 && row !== -1; left--) {
      ensure(row >= 0 && row < e.rows && e.kind(row) === kind, `entity row ${row} is in the wrong list`);
      row = e.following(row);
    }
    ensure(row === -1, `the list of entities of kind ${kind} has the wrong end`);
  }
  for (const queue of s.queues.bySerial.values()) {
    for (let list = 0; list < listsPerQueue; list++) {
      let row = queue.head[list];
      for (let left = queue.count[list]; left > 0 && row !== -1; left--) {
        ensure(row >= 0 && row < s.jobs.rows, `queue ${queue.name}: row ${row} does not exist`);
        row = s.jobs.next(row);
      }
      ensure(row === -1, `queue ${queue.name}: list ${list} has the wrong end`);
    }
  }
}
