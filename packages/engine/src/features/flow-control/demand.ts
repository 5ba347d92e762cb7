// Counts the jobs that could start together, so that autoscalers do not add workers for jobs that wait for a limit.

import type { GetDemandRequest } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import { listTooLong } from "../../core/command.js";
import { findQueueNamed } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { Queue } from "../../core/tables/queues.js";
import { ownNameFor, type Tenant } from "../../core/tenant.js";
import { none } from "./columns.js";
import { capacityOf, debtOf, hasRoom, msUntilUnit } from "./keys.js";
import type { FlowState, Limit } from "./state.js";
import { isKeyNode, isOpenFor, isRootOfWoken } from "./tables.js";

/** A dry run gives up after visiting this many nodes for each job that it may count. */
const visitsPerJob = 10;
/** The queues of a dry run share its visits, but each gets this many, so that a blocked queue cannot hide the others. */
const visitsPerQueueMin = 100;
/** A request can name this many queues, including those in lists with commas. */
const queuesMax = 100;

/** What a dry run needs from a queue's scheduler. */
interface Scheduled {
  readonly roots: Int32Array;
  readonly boundLimits: readonly Limit[];
  sharedLimitsOf(row: number): readonly Limit[];
}

/**
 * Pretends to start jobs, without changing anything. It does not follow the order of a fetch, so its count is exact only
 * if all costs are 1 and the keys contain each other, as tenants contain users.
 */
export class DryRun {
  /** The units that the counted jobs have taken from each key. */
  private readonly taken = new Map<number, number>();
  /** The part of `taken` that also comes out of the key's token bucket. */
  private readonly charged = new Map<number, number>();
  /** Whether the jobs that are being visited are woken jobs, which have already paid their rates. */
  private isResumed = false;
  /** The keys of the nodes that are being visited. */
  private readonly path: number[] = [];
  private jobsLeft = 0;
  private visitsLeft = 0;
  /** The number of nodes that all calls of `start` have visited. */
  visits = 0;

  constructor(
    private readonly flow: FlowState,
    private readonly nowMs: number,
    /** The most jobs that all calls of `start` will count together. */
    private readonly jobsMax: number,
  ) {}

  /** Counts up to `max` jobs below these roots. The units that they take are also missing in later calls. */
  start(scheduled: Scheduled, max: number): number {
    this.jobsLeft = max;
    this.visitsLeft = Math.max(visitsPerJob * this.jobsMax - this.visits, visitsPerQueueMin);
    for (const [at, root] of scheduled.roots.entries()) {
      this.isResumed = isRootOfWoken(at);
      if (root !== none) this.visit(scheduled, root);
    }
    return max - this.jobsLeft;
  }

  /** Counts up to `max` of a queue's plain jobs, which need only the shared keys. */
  startPlain(queue: Queue, { boundLimits }: Scheduled, max: number): number {
    const resumed = queue.resumed?.total ?? 0;
    let total = 0;
    for (const isResumed of [true, false]) {
      this.isResumed = isResumed;
      let jobs = Math.min(max - total, isResumed ? resumed : queue.plainPending - resumed);
      if (jobs === 0) continue;
      for (const { sharedKey } of boundLimits) jobs = Math.min(jobs, this.freeUnits(sharedKey));
      for (const { sharedKey } of boundLimits) this.take(sharedKey, jobs);
      total += jobs;
    }
    return total;
  }

  /** Returns how many more jobs with a cost of 1 a key has room for. */
  private freeUnits(key: number): number {
    const { flow } = this;
    if (!isOpenFor(flow.keys.state.get(key), this.isResumed)) return 0;
    const capacity = capacityOf(flow, key);
    const { concurrency, rate, periodMs, burst } = capacity;
    let free = (concurrency || Infinity) - flow.keys.unitsUsed.get(key) - (this.taken.get(key) ?? 0);
    if (rate > 0 && !this.isResumed) {
      const spent = Math.ceil(debtOf(flow, key, capacity, this.nowMs) / periodMs) + (this.charged.get(key) ?? 0);
      free = Math.min(free, burst - spent);
    }
    return Math.max(0, Math.min(free, this.probesLeft(key)));
  }

  /** A tripped key that is open closes again after one job. */
  private probesLeft(key: number): number {
    if (!this.flow.limitOf(key).breakerOf(key)?.isTripped) return Infinity;
    return this.taken.get(key) ? 0 : 1;
  }

  private visit(scheduled: Scheduled, node: number): void {
    const { nodes, tickets, uses } = this.flow;
    for (let ticket = nodes.firstTicket.get(node); ticket !== none; ticket = tickets.next.get(ticket)) {
      const all = this.flow.usesOf(ticket);
      if (this.jobsLeft === 0 || !all.every((use) => this.fits(uses.key.get(use), uses.cost.get(use)))) break;
      const shared = scheduled.sharedLimitsOf(tickets.job.get(ticket));
      if (shared.some(({ sharedKey }) => this.freeUnits(sharedKey) === 0)) break;
      for (const { sharedKey } of shared) this.take(sharedKey, 1);
      for (const use of all) this.take(uses.key.get(use), uses.cost.get(use));
      this.jobsLeft--;
    }
    const heap = [nodes.best.get(node)];
    while (heap.length > 0 && this.jobsLeft > 0 && this.visitsLeft > 0 && this.path.every((key) => this.fits(key, 1))) {
      const child = heap.pop()!;
      if (child === none) continue;
      this.visitsLeft--;
      this.visits++;
      heap.push(nodes.left.get(child), nodes.right.get(child));
      const isKey = isKeyNode(nodes.kind.get(child));
      if (isKey) this.path.push(nodes.subject.get(child));
      this.visit(scheduled, child);
      if (isKey) this.path.pop();
    }
  }

  private take(key: number, cost: number): void {
    this.taken.set(key, (this.taken.get(key) ?? 0) + cost);
    if (!this.isResumed) this.charged.set(key, (this.charged.get(key) ?? 0) + cost);
  }

  private fits(key: number, cost: number): boolean {
    const { flow } = this;
    const capacity = capacityOf(flow, key);
    const taken = this.taken.get(key) ?? 0;
    const debt = debtOf(flow, key, capacity, this.nowMs) + (this.charged.get(key) ?? 0) * capacity.periodMs;
    const hasUnit = this.isResumed || msUntilUnit(capacity, debt) === 0;
    return hasUnit && this.probesLeft(key) > 0 && hasRoom(capacity, flow.keys.unitsUsed.get(key) + taken, cost);
  }
}

export interface Demand {
  active: number;
  runnable: number;
  /** The cost of the dry run, in jobs. Looking at jobs that cannot start adds to the cost too. */
  simulated: number;
}

/** Returns the demand of some queues together. `max` limits how many jobs with limits or a group are counted. */
export function demandOf(
  flow: FlowState,
  queues: Iterable<Queue>,
  schedulerOf: (queue: Queue) => Scheduled | undefined,
  nowMs: number,
  max: number,
): Demand {
  const dryRun = new DryRun(flow, nowMs, max);
  const demand = { active: 0, runnable: 0 };
  let left = max;
  for (const queue of queues) {
    const room = queue.grantable(nowMs);
    const scheduler = schedulerOf(queue);
    const plain = scheduler ? dryRun.startPlain(queue, scheduler, room) : Math.min(room, queue.plainPending);
    const counted = scheduler === undefined ? 0 : dryRun.start(scheduler, Math.min(left, room - plain));
    left -= counted;
    demand.active += queue.active;
    demand.runnable += plain + counted;
  }
  return { ...demand, simulated: Math.max(max - left, Math.floor(dryRun.visits / visitsPerJob)) };
}

/** Returns the existing queues that a request names. A name with commas is a list, unless a queue has that name. */
export function queuesOfRequest(s: State, tenant: Tenant, request: GetDemandRequest): Set<Queue> | Refusal {
  const find = (name: string): Queue | undefined => findQueueNamed(s, tenant, name);
  const isHidden = (name: string): boolean => tenant.inScope?.(ownNameFor(s, tenant, name)) === false;
  const names = request.queues.flatMap((name) => (find(name) ? [name] : name.split(",")));
  if (names.length > queuesMax) return listTooLong("queues", names.length, queuesMax);
  const hidden = names.find(isHidden);
  if (hidden !== undefined)
    return refuse("FORBIDDEN", `queue ${quoted(hidden)} is outside the key's queue scope`, { field: "queues" });
  return new Set(names.flatMap((name) => find(name) ?? []));
}
