// State transitions of unfinished jobs. Each job is in exactly one list of its queue. To change its state, call `leave`
// and then `enter`, which also maintain the timers, the state hash and the wake-ups of waiting fetches.

import { type ParkingCounter, parkingCounter } from "./feature.js";
import { isVisible } from "./resolve.js";
import type { State } from "./state.js";
import { EventType } from "./tables/event-types.js";
import { ensure } from "./tables/invariant.js";
import { JobState, Suspicion } from "./tables/job-table.js";
import { listOf, parkedList, priorities, type Queue, resumesAttempt } from "./tables/queues.js";
import { Hashed } from "./tables/rolling-hash.js";

/** Parks a job while a handler that was asked to stop is still running it. See `lifecycle/stopping.ts`. */
export const behindOwnLease = parkingCounter(15, 1);

/**
 * Appends a job to the list for its new state, and starts the timers of that state. The job must not be in a list, and
 * its `dueMs`, `fence`, `priority` and `waits` must already be set.
 */
export function enter(s: State, row: number, queue: Queue, state: number): void {
  const { jobs } = s;
  if (state !== JobState.active) announceLeaseEnd(s, row);
  s.touchQueue(queue);
  if (queue.scheduler !== undefined) queue.scheduler.entering(row, state, false);
  const list = listOf(jobs, row, state);
  jobs.setState(row, state);
  jobs.setQueue(row, queue.number);
  link(s, row, queue, list);
  entered(s, row, queue, state, list);
}

/** Appends a job to a list. Unlike `enter`, it leaves its state, its timers and the scheduler alone. */
export function link(s: State, row: number, queue: Queue, list: number): void {
  const { jobs } = s;
  const tail = queue.tail[list];
  jobs.setEpoch(row, queue.epoch);
  jobs.setPrev(row, tail);
  jobs.setNext(row, -1);
  if (tail === -1) queue.head[list] = row;
  else {
    jobs.keep(tail);
    jobs.setNext(tail, row);
  }
  queue.tail[list] = row;
  queue.count[list]++;
  if (list >= priorities) return;
  s.queuePositions.set(row, queue.order(list).draw());
  if (jobs.hasFlag(row, resumesAttempt)) queue.addResumed(s, list, row);
}

export function* rowsInList({ jobs }: State, queue: Queue, list: number): Iterable<number> {
  for (let row = queue.head[list]; row !== -1; row = jobs.next(row)) yield row;
}

/** Undoes `link`. */
export function unlink(s: State, row: number, queue: Queue, list: number): void {
  const { jobs } = s;
  const prev = jobs.prev(row);
  const next = jobs.next(row);
  if (prev === -1) queue.head[list] = next;
  else {
    jobs.keep(prev);
    jobs.setNext(prev, next);
  }
  if (next === -1) queue.tail[list] = prev;
  else {
    jobs.keep(next);
    jobs.setPrev(next, prev);
  }
  queue.count[list]--;
  if (list >= priorities) return;
  queue.order(list).giveBack(s.queuePositions.of(row));
  if (jobs.hasFlag(row, resumesAttempt)) queue.resumed!.remove(list, row);
}

/** Makes a job pending and puts it ahead of all other jobs of its priority. The job must not be in a list. */
export function enterFirst(s: State, row: number, queue: Queue): void {
  const { jobs } = s;
  announceLeaseEnd(s, row);
  s.touchQueue(queue);
  if (queue.scheduler !== undefined) queue.scheduler.entering(row, JobState.pending, true);
  const list = listOf(jobs, row, JobState.pending);
  const head = queue.head[list];
  jobs.setState(row, JobState.pending);
  jobs.setQueue(row, queue.number);
  jobs.setEpoch(row, queue.epoch);
  jobs.setPrev(row, -1);
  jobs.setNext(row, head);
  if (head === -1) queue.tail[list] = row;
  else {
    jobs.keep(head);
    jobs.setPrev(head, row);
  }
  queue.head[list] = row;
  queue.count[list]++;
  if (list < priorities)
    s.queuePositions.set(
      row,
      head === -1 ? queue.order(list).draw() : queue.order(list).drawBefore(s.queuePositions.of(head)),
    );
  if (list < priorities && jobs.hasFlag(row, resumesAttempt)) queue.addResumed(s, list, row);
  entered(s, row, queue, JobState.pending, list);
}

/** Tells the features if a job's change of state ends its lease. A revoked lease ends later. */
function announceLeaseEnd(s: State, row: number): void {
  const flags = s.jobs.flags(row);
  if (flags !== 0 && s.jobs.state(row) === JobState.active && timesParked(s, row, behindOwnLease) === 0)
    s.hooks.leaseEnded.each(flags, s, row);
}

function entered(s: State, row: number, queue: Queue, state: number, list: number): void {
  const { jobs } = s;
  const seq = jobs.seq(row);
  // For a pending job, `dueMs` records when it became pending, so that its waiting time can be measured.
  if (state === JobState.pending) jobs.setDueMs(row, s.logTimeMs);
  if (state === JobState.active) s.leases.add(row, jobs.dueMs(row), jobs.fence(row));
  else {
    if (state !== JobState.pending && jobs.waitsForTime(row)) s.due.add(row, jobs.dueMs(row), seq);
    else if (state === JobState.pending && jobs.waits(row) === 0) {
      // Test the cheap condition first: the queue's only pending job must also be the only one in its list.
      if (queue.count[list] === 1 && queue.pending === 1) s.refill(queue);
      s.wake(queue);
    } else if (state === JobState.pending) s.memoryLines.add(queue, row);
    if (jobs.expireMs(row) > 0) s.expiries.add(row, jobs.expireMs(row), seq);
  }
  s.hash.mix(state, seq, queue.serial);
  s.hash.mix(jobs.attempt(row), jobs.fence(row), jobs.dueMs(row));
}

/** Removes a job from its list and stops its timers. The job keeps its state until it enters another list. */
export function leave(s: State, row: number): Queue {
  const { jobs } = s;
  jobs.touch(row);
  const queue = s.queues.of(jobs.queue(row));
  s.touchQueue(queue);
  const state = jobs.state(row);
  const list = listOf(jobs, row, state);
  unlink(s, row, queue, list);
  if (list === parkedList) s.memoryLines.remove(queue, row);
  if (queue.scheduler !== undefined) queue.scheduler.left(row);
  if (state === JobState.active) {
    const ranMs = s.logTimeMs - jobs.startedMs(row);
    s.measured.running.add(ranMs);
    s.measured.of(queue)?.running.add(ranMs);
    s.leases.remove(row);
    if (queue.gates.length > 0 && queue.pending > 0 && queue.gates.some((gate) => gate.countsActiveJobs)) s.wake(queue);
  } else {
    if (state === JobState.scheduled || state === JobState.retrying) s.due.remove(row);
    if (jobs.expireMs(row) > 0) s.expiries.remove(row);
  }
  return queue;
}

/** Assigns a job to the worker with this number, or to no worker if the number is 0. */
export function assign(s: State, row: number, worker: number): void {
  const before = s.jobs.worker(row);
  if (before === worker) return;
  if (before !== 0) s.workers.byNumber[before]!.jobs--;
  if (worker !== 0) s.workers.byNumber[worker]!.jobs++;
  s.jobs.setWorker(row, worker);
  const suspicion = s.jobs.suspicion(row);
  if (suspicion === Suspicion.none) return;
  s.workers.byNumber[before]?.countSuspect(suspicion, -1);
  s.workers.byNumber[worker]?.countSuspect(suspicion, 1);
}

/** Makes an unfinished job pending, behind all other jobs of its priority. */
export function makePending(s: State, row: number): Queue {
  const queue = leave(s, row);
  s.jobs.setDueMs(row, 0);
  assign(s, row, 0);
  enter(s, row, queue, JobState.pending);
  return queue;
}

/**
 * Keeps a new or revived job from being leased until `unpark` has been called as often as `park`. The job must not be in
 * a list yet. A parked job keeps its state and still counts as waiting. It can be held, cancelled or cleared, so remove it
 * from your own wait list in the hook `jobEnded`.
 */
export function park(s: State, row: number, counter: ParkingCounter): void {
  s.jobs.setWaits(row, s.jobs.waits(row) + (1 << counter.firstBit));
}

/** Returns how often a feature has parked a job without unparking it. */
export function timesParked(s: State, row: number, { mask, firstBit }: ParkingCounter): number {
  return (s.jobs.waits(row) & mask) >>> firstBit;
}

/** Undoes all of a feature's calls of `park` for a job that is not in a list. */
export function resetParking(s: State, row: number, counter: ParkingCounter): void {
  s.jobs.keep(row);
  s.jobs.setWaits(row, s.jobs.waits(row) & ~counter.mask);
}

/** Undoes one `park`. When no feature parks a pending job any longer, the job joins the end of the line. */
export function unpark(s: State, row: number, counter: ParkingCounter): void {
  const { jobs } = s;
  const waits = jobs.waits(row) - (1 << counter.firstBit);
  s.hash.mix(Hashed.unparked, jobs.seq(row), waits);
  jobs.touch(row);
  if (waits > 0 || jobs.state(row) !== JobState.pending || !isVisible(s, row)) return jobs.setWaits(row, waits);
  const queue = leave(s, row);
  jobs.setWaits(row, 0);
  enter(s, row, queue, JobState.pending);
  s.emitJobEvent(EventType.promoted, row, queue);
}

/**
 * Returns the position of a pending job in its queue, where 1 is next in line. It reads at most 1,024 jobs, and one
 * counter for every 1,024 jobs ahead of those.
 */
export function positionInQueue(s: State, row: number, queue: Queue): number {
  const { jobs, queuePositions: tickets } = s;
  const priority = jobs.priority(row);
  const order = queue.orders[priority]!;
  const ticket = tickets.of(row);
  let ahead = order.before(ticket);
  for (
    let before = jobs.prev(row);
    before !== -1 && order.sameBlock(ticket, tickets.of(before));
    before = jobs.prev(before)
  )
    ahead++;
  ahead = queue.resumed?.countAhead(priority, row, ahead) ?? ahead;
  for (let higher = 0; higher < priority; higher++) ahead += queue.count[higher];
  return ahead + 1;
}

/** Checks `positionInQueue` for a sample of a list's jobs by walking through the list. */
export function checkPositions(s: State, queue: Queue, list: number): void {
  let ahead = 0;
  for (let higher = 0; higher < list; higher++) ahead += queue.count[higher];
  const rows = [...rowsInList(s, queue, list)];
  for (const [i, row] of rows.entries())
    if (i > 0 && s.queuePositions.of(row) <= s.queuePositions.of(rows[i - 1]))
      ensure(false, `row ${row} has a lower position than the one before it`);
  const isWoken = (row: number): boolean => s.jobs.hasFlag(row, resumesAttempt);
  const woken = rows.filter(isWoken);
  if (s.level >= 2) woken.sort((a, b) => s.jobs.seq(a) - s.jobs.seq(b));
  for (const row of s.level >= 2 ? [...woken, ...rows.filter((one) => !isWoken(one))] : rows) {
    ahead++;
    if (ahead % 97 === 1 || row === queue.tail[list])
      ensure(positionInQueue(s, row, queue) === ahead, `row ${row} has another position than ${ahead}`);
  }
  ensure(queue.firstOf(list, true) === (woken[0] ?? -1), `queue ${queue.name}, list ${list}: wrong first woken job`);
  ensure((queue.orders[list]?.jobs ?? 0) === queue.count[list], `queue ${queue.name}, list ${list}: wrong positions`);
}
