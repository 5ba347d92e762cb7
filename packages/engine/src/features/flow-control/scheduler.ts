// Chooses the next job of a queue that has groups, limits or ageing, and follows its jobs through their states.
//
// Among the pending jobs whose keys are all open, the next job is the first by:
// 1. priority, or with ageing, the time at which it became pending plus its priority times `ageingMs`;
// 2. the lowest share of its group, which is the group's active jobs divided by its weight and rounded down;
// 3. the earliest turn of its group;
// 4. woken jobs in the order of their creation, then released jobs, then the order in which the jobs became pending.
//
// Turns alone would let a group with slow jobs occupy all workers, which is why rule 2 comes first. Plain jobs, which have
// neither limits nor a group, stay in the queue's own lists and together count as one more group with weight 1.

import type { LeaseCheck } from "../../core/hooks.js";
import type { State } from "../../core/state.js";
import { clearedStates, JobState, jobStateNames } from "../../core/tables/job-table.js";
import {
  type Excuse,
  priorities,
  type Queue,
  type QueueScheduler,
  resumesAttempt,
  schedulerFlag,
  schedulerList,
} from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import { countFailure, countSuccess, type GuardedUse } from "./breaker.js";
import { none } from "./columns.js";
import { DryRun } from "./demand.js";
import { addSharedUnits, capacityOf, chargeUse, hasRoom, refreshKey } from "./keys.js";
import { bestPassingTicket, firstOfTwo, shareOf } from "./passing.js";
import { countStart, stepAside } from "./probes.js";
import { type FlowState, flowOf, type Limit } from "./state.js";
import { breakerTable, isOpenFor, isRootOfWoken, keylessOffset, NodeKind } from "./tables.js";
import { arrivalOfWoken } from "./woken-order.js";

const gateKind = 2;
/** How far the turn of a group with weight 1 advances at a start. It is divisible by 1 to 12, so ties are exact. */
const turnLength = 55_440;

export class Scheduler implements QueueScheduler {
  readonly kind = gateKind;
  readonly countsActiveJobs = false;

  /** The waiting time that makes up for one level of priority, or 0 if ageing is off. */
  ageingMs = 0;
  /** The most unfinished jobs that a group may have, or 0 if there is no limit. */
  groupDepthMax = 0;
  /** The latest turn at which a job has started. */
  private turn = 0;
  /** The turn of the plain jobs. */
  private plainTurn = turnLength;
  /** How many jobs have entered the tree. */
  private arrivals = 0;
  lastFence = 0;

  // The following fields are not in snapshots. `restore.ts` rebuilds them.

  /** The roots of the tree and their numbers of jobs, in the order of `rootOf`. */
  readonly roots = new Int32Array(2 * keylessOffset).fill(none);
  readonly pendingByRoot = new Int32Array(2 * keylessOffset);
  /** The number of jobs below the roots of woken jobs. */
  private resumedJobs = 0;
  /** The number of jobs with a ticket in each `JobState`, without the jobs that were cleared. */
  readonly ticketsByState = new Int32Array(jobStateNames.length);
  /** The limits that bind the queue, oldest first. See `shared-keys.ts`. */
  boundLimits: readonly Limit[] = [];
  /** Those of them that have a pattern that matches the queue. */
  patternLimits: readonly Limit[] = [];

  constructor(
    private readonly flow: FlowState,
    private readonly queue: Queue,
  ) {}

  save(): number[] {
    return [this.ageingMs, this.groupDepthMax, this.turn, this.plainTurn, this.arrivals, this.lastFence];
  }

  static restore(kind: number, saved: readonly number[], s: State, queue: Queue): Scheduler | undefined {
    if (kind !== gateKind) return undefined;
    const [ageingMs, groupDepthMax, turn, plainTurn, arrivals, lastFence] = saved;
    const scheduler = new Scheduler(flowOf(s), queue);
    return Object.assign(scheduler, { ageingMs, groupDepthMax, turn, plainTurn, arrivals, lastFence });
  }

  private get isBound(): boolean {
    return this.boundLimits.length > 0;
  }

  get hasClosedSharedKey(): boolean {
    for (const { sharedKey } of this.boundLimits)
      if (!isOpenFor(this.flow.keys.state.get(sharedKey), false)) return true;
    return false;
  }

  /** Returns the limits of whose shared key a job takes a unit without naming it. */
  sharedLimitsOf(row: number): readonly Limit[] {
    const { flow } = this;
    if (!flow.s.jobs.hasFlag(row, schedulerFlag)) return this.boundLimits;
    const limits = flow.namesListingLimit(row, this.queue) ? this.patternLimits : this.boundLimits;
    return limits.length === 0 ? limits : limits.filter((limit) => !flow.namesLimit(row, limit));
  }

  get forbidsPrefetch(): boolean {
    return this.isBound;
  }

  get limitsDepth(): boolean {
    return this.groupDepthMax > 0;
  }

  get reorders(): boolean {
    return this.ageingMs !== 0 || this.queue.count[schedulerList] > 0;
  }

  /** Whether a job in the tree has only open keys. */
  private get hasOpenJob(): boolean {
    if (this.queue.count[schedulerList] === 0) return false;
    for (let priority = 0; priority < priorities; priority++) if (this.hasOpenJobAt(priority)) return true;
    return this.resumable > 0;
  }

  get resumable(): number {
    for (let at = priorities; this.resumedJobs > 0 && at < 2 * priorities; at++)
      if (this.hasOpenJobAt(at)) return this.resumedJobs;
    return 0;
  }

  get pendingByPriority(): Int32Array {
    const counts = new Int32Array(priorities);
    for (const [at, count] of this.pendingByRoot.entries()) counts[at % priorities] += count;
    return counts;
  }

  /** Returns the position of the root that a job is below, or is about to be added to. See `keylessOffset`. */
  rootOf(row: number): number {
    const { flow } = this;
    const { s, nodes, tickets } = flow;
    const at = s.jobs.priority(row) + (s.jobs.hasFlag(row, resumesAttempt) ? priorities : 0);
    const ticket = flow.ticketOf(row);
    if (tickets.firstUse.get(ticket) !== none) return at;
    // Engine level 1 had no keyless roots, and its jobs stay where they are.
    const node = tickets.node.get(ticket);
    const isApart = node === none ? s.level >= 2 : nodes.kind.get(nodes.parent.get(node)) === NodeKind.keylessRoot;
    return isApart ? at + keylessOffset : at;
  }

  /** Counts a job that enters or leaves the root at this position, and returns the root's new number of jobs. */
  countBelow(at: number, by: 1 | -1): number {
    if (isRootOfWoken(at)) this.resumedJobs += by;
    return (this.pendingByRoot[at] += by);
  }

  /** Reports whether a job below the root at this position, or below its keyless twin, has only open keys. */
  private hasOpenJobAt(at: number): boolean {
    const { roots } = this;
    return roots[at + keylessOffset] !== none || (roots[at] !== none && this.flow.nodes.best.get(roots[at]) !== none);
  }

  blocksNewAttempts(): boolean {
    return false;
  }

  room(queue: Queue, nowMs: number): number {
    if (!this.isBound) return this.hasOpenJob ? Infinity : queue.plainPending;
    if (queue.pending === 0 || this.next(queue.blocksNewAttempts(nowMs)) === none) return 0;
    return this.hasOpenJob ? Infinity : Math.max(1, new DryRun(this.flow, nowMs, 0).startPlain(queue, this, Infinity));
  }

  /** Reports whether a job has to wait for the shared key of one of the queue's limits. */
  private waitsForSharedKey(row: number): boolean {
    const { flow } = this;
    const isResumed = flow.s.jobs.hasFlag(row, resumesAttempt);
    return this.sharedLimitsOf(row).some(({ sharedKey }) => !isOpenFor(flow.keys.state.get(sharedKey), isResumed));
  }

  /** Returns the first plain job of a priority that can start. A woken job can pass those that wait for a rate. */
  private firstPlain(priority: number, onlyResumed: boolean): number {
    const row = this.queue.firstOf(priority, onlyResumed);
    if (row === none || !this.hasClosedSharedKey || !this.waitsForSharedKey(row)) return row;
    return onlyResumed ? none : this.firstPlain(priority, true);
  }

  /** Returns the ticket of the best job that can start below the root at this position and its keyless twin, or `none`. */
  private startableAt(at: number): number {
    return firstOfTwo(this.flow, this.startableBelow(at), this.startableBelow(at + keylessOffset));
  }

  private startableBelow(at: number): number {
    if (this.roots[at] === none) return none;
    const { flow } = this;
    const best = flow.tree.bestTicket(this.roots[at]);
    if (best === none || !this.hasClosedSharedKey) return best;
    const mustWait = (ticket: number): boolean => this.waitsForSharedKey(flow.tickets.job.get(ticket));
    if (!mustWait(best)) return best;
    // At engine level 1, such a job held back all that were behind it.
    const mayPass = flow.s.level >= 2 && at < keylessOffset && this.mayHaveExemptJob(isRootOfWoken(at));
    return mayPass ? bestPassingTicket(flow, this.roots[at], mustWait) : none;
  }

  /** Reports whether each shared key that is closed has a job in the queue that does not need it. */
  private mayHaveExemptJob(isResumed: boolean): boolean {
    const isOpen = ({ sharedKey }: Limit): boolean => isOpenFor(this.flow.keys.state.get(sharedKey), isResumed);
    return this.boundLimits.every((limit) => isOpen(limit) || this.hasJobExemptFrom(limit));
  }

  /** Reports whether an unfinished job of the queue names what keeps it out of a bound limit's shared key. */
  hasJobExemptFrom(limit: Limit): boolean {
    const { queue } = this;
    const isNamed = (one: Limit): boolean => one.jobsByQueue.has(queue.ownName);
    if (this.patternLimits.includes(limit)) return isNamed(limit);
    return this.boundLimits.some((one) => one.lists(queue) && isNamed(one));
  }

  /** Takes or returns a running job's unit of each shared key. A job that was woken or moved does not pay the rate. */
  private countShared(row: number, units: 1 | -1): void {
    const { flow } = this;
    const { jobs } = flow.s;
    const isStart = jobs.state(row) === JobState.pending && !jobs.hasFlag(row, resumesAttempt);
    for (const limit of this.sharedLimitsOf(row)) addSharedUnits(flow, limit, this.queue, units, Number(isStart));
  }

  /** Keys are opened by ticks, which wake the queue, so waiting fetches need no timer. */
  opensAtMs(): number {
    return 0;
  }

  /** Waiting fetches are woken only for the jobs that were counted, so each start passes the wake-up on. */
  recordLease(): void {
    const { s } = this.flow;
    this.lastFence = s.lastFence;
    if (this.hasOpenJob || (this.isBound && this.next() !== none)) s.wake(this.queue);
  }

  /** The scheduler stores no times. Those of the keys are shifted in the hook `clockStepped`. */
  moveTimes(): void {}

  countRunnable(nowMs: number, max: number): number {
    if (max <= 1) return this.hasOpenJob ? 1 : 0;
    // A key may be open only because a new capacity has not reached it yet. It takes a fetch to find that out.
    return Math.max(new DryRun(this.flow, nowMs, max).start(this, max), this.hasOpenJob ? 1 : 0);
  }

  next(onlyResumed = false): number {
    let best = none;
    let bestMs = Infinity;
    for (let priority = 0; priority < priorities; priority++) {
      const row = this.nextOfPriority(priority, onlyResumed);
      if (row === none) continue;
      if (this.ageingMs === 0) return row;
      const agedMs = this.waitingSinceMs(row, priority, onlyResumed) + priority * this.ageingMs;
      if (agedMs >= bestMs) continue;
      best = row;
      bestMs = agedMs;
    }
    return best;
  }

  /** A woken job counts as old as the jobs that it has passed, because it would otherwise keep them from ageing. */
  private waitingSinceMs(row: number, priority: number, onlyResumed: boolean): number {
    const { s, tickets } = this.flow;
    // The due time of a pending job is when it became pending.
    let sinceMs = s.jobs.dueMs(row);
    if (s.level < 2 || onlyResumed || !s.jobs.hasFlag(row, resumesAttempt)) return sinceMs;
    const plain = this.queue.head[priority];
    if (plain !== none) sinceMs = Math.min(sinceMs, s.jobs.dueMs(plain));
    const passed = this.startableAt(priority);
    return passed === none ? sinceMs : Math.min(sinceMs, s.jobs.dueMs(tickets.job.get(passed)));
  }

  private nextOfPriority(priority: number, onlyResumed: boolean): number {
    const { flow } = this;
    const { s, groups, tickets } = flow;
    const plain = this.firstPlain(priority, onlyResumed);
    const fresh = onlyResumed ? none : this.startableAt(priority);
    const best = firstOfTwo(flow, fresh, this.startableAt(priority + priorities));
    if (best === none) return plain;
    const row = tickets.job.get(best);
    if (plain === none) return row;
    const group = tickets.group.get(best);
    // Plain jobs have no arrival number, so the time at which the two jobs became pending decides a tie.
    const order =
      shareOf(flow, group) - this.plainActive ||
      groups.turn.get(group) - this.plainTurn ||
      s.jobs.dueMs(row) - s.jobs.dueMs(plain) ||
      s.jobs.seq(row) - s.jobs.seq(plain);
    return order < 0 ? row : plain;
  }

  get plainActive(): number {
    return this.queue.active - this.ticketsByState[JobState.active];
  }

  /**
   * Stops the next job from starting if it costs more than one of its keys has free. That key then closes and saves room
   * for the job, so that smaller jobs cannot keep overtaking it. The job also waits for the update of a key that its
   * limit's new capacity has not reached yet.
   */
  readonly leaseCheck: LeaseCheck = (row) => {
    const { flow } = this;
    const { s, keys, tickets, uses } = flow;
    if (!s.jobs.hasFlag(row, schedulerFlag)) return this.probeCheck(row);
    const ticket = flow.ticketOf(row);
    for (let use = tickets.firstUse.get(ticket); use !== none; use = uses.next.get(use)) {
      const key = uses.key.get(use);
      if (keys.version.get(key) !== flow.limitOf(key).version || !fits(flow, use)) return closerFor(flow, ticket);
    }
    return this.probeCheck(row);
  };

  private probeCheck(row: number): ReturnType<LeaseCheck> {
    return this.mayHaveFailingKey ? stepAside(this.flow, row, this.guardedUsesOf(row)) : undefined;
  }

  private get mayHaveFailingKey(): boolean {
    return breakerTable.count(this.flow.s) > 0;
  }

  /** Returns a job's keys whose limits have a circuit breaker. */
  private guardedUsesOf(row: number): GuardedUse[] {
    const { flow } = this;
    const { s, uses } = flow;
    const guarded: GuardedUse[] = [];
    for (const use of s.jobs.hasFlag(row, schedulerFlag) ? flow.usesOf(flow.ticketOf(row)) : []) {
      const key = uses.key.get(use);
      const limit = flow.limitOf(key);
      if (limit.breakerOptions) guarded.push({ limit, key, cost: uses.cost.get(use) });
    }
    for (const limit of this.sharedLimitsOf(row))
      if (limit.breakerOptions) guarded.push({ limit, key: limit.sharedKey, cost: 1 });
    return guarded;
  }

  succeeded(row: number, hadFailed: boolean): void {
    const { flow } = this;
    if (!this.mayHaveFailingKey || flow.s.jobs.state(row) !== JobState.active) return;
    for (const use of this.guardedUsesOf(row))
      if (use.limit.breakerOf(use.key)) countSuccess(flow, row, use, pendingOfKey(flow, use.key), hadFailed);
  }

  failed(row: number, error: Uint8Array, hadFailed: boolean): Excuse | undefined {
    const { flow } = this;
    if (flow.s.jobs.state(row) !== JobState.active) return undefined;
    const uses = this.guardedUsesOf(row);
    return uses.length === 0 ? undefined : countFailure(flow, row, uses, error, hadFailed);
  }

  /** Returns the turn for a group that has just started a job or got its first job. It has neither credit nor debt. */
  turnAfterNow(weight: number): number {
    return this.turn + Math.floor(turnLength / weight);
  }

  /** Advances the queue's turn for a start, and returns the next turn of the job's group. */
  private takeTurn(groupTurn: number, weight: number): number {
    this.turn = Math.max(this.turn, groupTurn);
    this.flow.s.hash.mix(Hashed.gate, this.turn, weight);
    return this.turnAfterNow(weight);
  }

  entering(row: number, state: number, atFront: boolean): void {
    const { flow } = this;
    const { s, tickets } = flow;
    if (state === JobState.active && this.mayHaveFailingKey && s.jobs.state(row) === JobState.pending)
      for (const use of this.guardedUsesOf(row)) countStart(flow, use);
    if (state === JobState.active && this.isBound) this.countShared(row, 1);
    if (!s.jobs.hasFlag(row, schedulerFlag)) return this.plainJobEntering(row, state);
    const ticket = flow.ticketOf(row);
    tickets.state.set(ticket, state);
    this.ticketsByState[state]++;
    if (state === JobState.active) return this.start(ticket, s.jobs.hasFlag(row, resumesAttempt));
    if (state !== JobState.pending) return;
    countPending(flow, ticket, 1);
    if (s.jobs.waits(row) !== 0) return;
    if (s.level >= 2 && s.jobs.hasFlag(row, resumesAttempt))
      this.addToTree(row, ticket, arrivalOfWoken(s.jobs.seq(row)));
    else this.addToTree(row, ticket, atFront ? -++this.arrivals : ++this.arrivals);
  }

  private addToTree(row: number, ticket: number, arrival: number): void {
    const { queue } = this;
    const { tree } = this.flow;
    const at = this.rootOf(row);
    if (this.countBelow(at, 1) === 1) this.roots[at] = tree.addRoot(queue.namespace, queue.number, at >= keylessOffset);
    tree.insert(this.roots[at], ticket, arrival, isRootOfWoken(at));
  }

  private plainJobEntering(row: number, state: number): void {
    const { queue } = this;
    const { jobs } = this.flow.s;
    if (jobs.state(row) === 0 || jobs.queue(row) !== queue.number) {
      if (sum(queue.count) === sum(this.ticketsByState)) this.plainTurn = this.turnAfterNow(1);
    } else if (state === JobState.active && jobs.state(row) === JobState.pending)
      this.plainTurn = this.takeTurn(this.plainTurn, 1);
  }

  /** Takes the job's cost from each of its keys, and gives its group its next turn. A woken job has paid the rates. */
  private start(ticket: number, isResumed: boolean): void {
    const { flow } = this;
    const { keys, groups, tickets, uses } = flow;
    for (let use = tickets.firstUse.get(ticket); use !== none; use = uses.next.get(use)) {
      const key = uses.key.get(use);
      const cost = uses.cost.get(use);
      const limit = flow.limitOf(key);
      if (!isResumed) limit.row.starts++;
      limit.unitsUsed += cost;
      keys.unitsUsed.set(key, keys.unitsUsed.get(key) + cost);
      flow.holders.append(key, use);
      uses.charged.set(use, 0);
      chargeUse(flow, use, isResumed ? 0 : cost);
    }
    const group = tickets.group.get(ticket);
    groups.turn.set(group, this.takeTurn(groups.turn.get(group), groups.weight.get(group)));
    groups.active.add(group, 1);
    flow.tree.groupChanged(group);
  }

  left(row: number): void {
    const { flow } = this;
    const { jobs } = flow.s;
    if (this.isBound && jobs.state(row) === JobState.active) this.countShared(row, -1);
    if (!jobs.hasFlag(row, schedulerFlag)) return;
    const ticket = flow.ticketOf(row);
    this.ticketsByState[flow.tickets.state.get(ticket)]--;
    if (flow.tickets.node.get(ticket) !== none) {
      const at = this.rootOf(row);
      if (this.countBelow(at, -1) === 0) this.roots[at] = none;
    }
    leaveState(flow, ticket);
  }

  /** Abandons the trees, whose nodes disappear as the cleared jobs are freed. The kept jobs move to new trees. */
  cleared(kept: readonly number[]): void {
    const { flow } = this;
    const { s, tree, tickets } = flow;
    this.roots.fill(none);
    this.pendingByRoot.fill(0);
    this.resumedJobs = 0;
    for (const state of clearedStates) this.ticketsByState[state] = 0;
    const rows = kept.filter((row) => s.jobs.hasFlag(row, schedulerFlag));
    for (const row of rows) this.ticketsByState[s.jobs.state(row)]++;
    const inTree = rows.filter((row) => tickets.node.get(flow.ticketOf(row)) !== none);
    // The tree adds most jobs only at its ends, so they must arrive in their original order.
    for (const row of inTree.sort((a, b) => Math.abs(this.arrivalOf(a)) - Math.abs(this.arrivalOf(b)))) {
      tree.remove(flow.ticketOf(row));
      this.addToTree(row, flow.ticketOf(row), this.arrivalOf(row));
    }
  }

  arrivalOf(row: number): number {
    return this.flow.tickets.arrival.get(this.flow.ticketOf(row));
  }
}

export function schedulerOf(queue: Queue): Scheduler | undefined {
  return queue.scheduler as Scheduler | undefined;
}

/** Returns a queue's scheduler, and adds it if needed. A queue keeps its scheduler until the queue is deleted. */
export function ensureScheduler(s: State, queue: Queue): Scheduler {
  if (queue.scheduler === undefined) {
    s.touchQueue(queue);
    s.queues.setGates(queue, [...queue.gates, new Scheduler(flowOf(s), queue)]);
  }
  return schedulerOf(queue)!;
}

/**
 * Counts the pending jobs that need a limit's shared key. In a queue where some jobs are exempt from that, because they
 * name a limit, only plain jobs count.
 */
export function sharedPending(limit: Limit): number {
  let jobs = 0;
  for (const queue of limit.boundQueues.keys())
    jobs += schedulerOf(queue)!.hasJobExemptFrom(limit) ? queue.plainPending : queue.pending;
  return jobs;
}

export function pendingOfKey(flow: FlowState, key: number): number {
  const limit = flow.limitOf(key);
  return flow.keys.pending.get(key) + (key === limit.sharedKey ? sharedPending(limit) : 0);
}

/** Takes a job out of the tree or returns its units, depending on the state that it is leaving. */
export function leaveState(flow: FlowState, ticket: number): void {
  const { tree, keys, groups, tickets, uses } = flow;
  const state = tickets.state.get(ticket);
  tickets.state.set(ticket, 0);
  if (state === JobState.pending) {
    countPending(flow, ticket, -1);
    if (tickets.node.get(ticket) !== none) tree.remove(ticket);
    for (let use = tickets.firstUse.get(ticket); use !== none; use = uses.next.get(use)) {
      const key = uses.key.get(use);
      if (keys.savingFor.get(key) !== use) continue;
      keys.savingFor.set(key, none);
      refreshKey(flow, key);
    }
  } else if (state === JobState.active) {
    for (let use = tickets.firstUse.get(ticket); use !== none; use = uses.next.get(use)) {
      const key = uses.key.get(use);
      flow.limitOf(key).unitsUsed -= uses.cost.get(use);
      keys.unitsUsed.set(key, keys.unitsUsed.get(key) - uses.cost.get(use));
      flow.holders.remove(key, use);
      refreshKey(flow, key);
    }
    const group = tickets.group.get(ticket);
    const activeBefore = groups.active.add(group, -1) + 1;
    if (activeBefore % groups.weight.get(group) === 0) tree.groupChanged(group);
  }
}

function countPending(flow: FlowState, ticket: number, by: 1 | -1): void {
  const { keys, groups, tickets, uses } = flow;
  groups.pending.add(tickets.group.get(ticket), by);
  for (let use = tickets.firstUse.get(ticket); use !== none; use = uses.next.get(use)) {
    keys.pending.add(uses.key.get(use), by);
    flow.limitOf(uses.key.get(use)).pending += by;
  }
}

/** Reports whether a key's concurrency limit has room for this use. */
export function fits(flow: FlowState, use: number): boolean {
  const key = flow.uses.key.get(use);
  return hasRoom(capacityOf(flow, key), flow.keys.unitsUsed.get(key), flow.uses.cost.get(use));
}

/** Returns a function that updates a job's keys, and closes those that are too full for the job. */
function closerFor(flow: FlowState, ticket: number): () => void {
  return () => {
    const { keys, uses } = flow;
    const all = flow.usesOf(ticket);
    for (const use of all) refreshKey(flow, uses.key.get(use));
    const isResumed = flow.s.jobs.hasFlag(flow.tickets.job.get(ticket), resumesAttempt);
    if (all.some((use) => !isOpenFor(keys.state.get(uses.key.get(use)), isResumed))) return;
    for (const use of all.filter((one) => !fits(flow, one))) {
      keys.savingFor.set(uses.key.get(use), use);
      refreshKey(flow, uses.key.get(use));
    }
  };
}

function sum(counts: Int32Array): number {
  let total = 0;
  for (let i = 0; i < counts.length; i++) total += counts[i];
  return total;
}
