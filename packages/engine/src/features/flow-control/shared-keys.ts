// Applies a limit to the jobs that do not name it. Each of them takes one unit of the limit's empty key, which is called
// its shared key here. A limit binds the queues that it lists, and those that match its patterns:
//
// - Through a pattern, it counts every job that does not name it.
// - Through its list, it counts the jobs that name none of the limits that list their queue.
//
// Nothing is stored with such a job. The queue's scheduler checks the shared key before each start, and counts the
// running jobs. A new, changed or deleted limit therefore takes effect at once, however many jobs are waiting.

import { findQueueNamed } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { noBytes } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";
import { List, type Queue } from "../../core/tables/queues.js";
import { tenantOf } from "../../core/tenant.js";
import { none } from "./columns.js";
import { addSharedUnits, debtOf, findOrAddKey, hasOwnCapacity, refreshKey } from "./keys.js";
import { ensureScheduler, schedulerOf, sharedPending } from "./scheduler.js";
import { type FlowState, flowOf, type Limit } from "./state.js";

/** Yields the running jobs of a bound queue that use the limit's shared key without naming it. */
export function* sharedHolders(flow: FlowState, limit: Limit, queue: Queue): Iterable<number> {
  const scheduler = schedulerOf(queue)!;
  let row = queue.head[List.active];
  for (let left = queue.active; left > 0 && row !== none; left--, row = flow.s.jobs.next(row))
    if (scheduler.sharedLimitsOf(row).includes(limit)) yield row;
}

/** Most limits without patterns are named by all their jobs, so the API leaves out their shared key until it is in use. */
export function hidesSharedKey(flow: FlowState, limit: Limit, nowMs: number): boolean {
  const { keys } = flow;
  const key = limit.sharedKey;
  if (key === none || limit.hasPatterns || limit.breakerOf(key)) return false;
  const hasUsers = keys.jobs.get(key) + keys.unitsUsed.get(key) + sharedPending(limit) > 0;
  const hasSettings = hasOwnCapacity(flow, key) || keys.pausedUntilMs.get(key) !== 0;
  return !hasUsers && !hasSettings && debtOf(flow, key, limit.capacity, nowMs) === 0;
}

/** The units by which the shared key of each limit has to change. */
type UnitChanges = Map<Limit, number>;

/** Gives a queue's scheduler the limits that bind the queue, and counts its running jobs for each of them again. */
function bindQueue(flow: FlowState, queue: Queue, candidates: Iterable<Limit>, changes?: UnitChanges): void {
  // The order must be the same after a restore, because each change of a key goes into the state hash.
  const limits = [...candidates].filter((limit) => limit.binds(queue)).sort((a, b) => a.serial - b.serial);
  if (limits.length === 0 && queue.scheduler === undefined) return;
  const scheduler = ensureScheduler(flow.s, queue);
  for (const limit of scheduler.boundLimits) {
    changes?.set(limit, (changes.get(limit) ?? 0) - (limit.boundQueues.get(queue) ?? 0));
    limit.boundQueues.delete(queue);
  }
  scheduler.boundLimits = limits;
  scheduler.patternLimits = limits.filter((limit) => limit.matches(queue));
  for (const limit of limits) {
    const units = [...sharedHolders(flow, limit, queue)].length;
    limit.boundQueues.set(queue, units);
    changes?.set(limit, (changes.get(limit) ?? 0) + units);
  }
}

/** Returns the queues that a limit binds now, or has bound so far. */
function queuesOf({ s }: FlowState, limit: Limit): Set<Queue> {
  const queues = new Set(limit.boundQueues.keys());
  const listed = [...limit.queues].flatMap((name) => findQueueNamed(s, tenantOf(limit.namespace), name) ?? []);
  for (const queue of limit.hasPatterns ? s.queues.bySerial.values() : listed)
    if (limit.binds(queue)) queues.add(queue);
  return queues;
}

/** Call this after a limit was created, changed or deleted. A change of its list also concerns its queues' other limits. */
export function bindLimit(flow: FlowState, limit: Limit): void {
  if (!limit.hasSharedKey && limit.sharedKey === none) return;
  const { s, keys } = flow;
  const changes: UnitChanges = new Map([[limit, 0]]);
  for (const queue of queuesOf(flow, limit)) {
    bindQueue(flow, queue, new Set([...(schedulerOf(queue)?.boundLimits ?? []), limit]), changes);
    if (queue.pending > 0) s.wake(queue);
  }
  s.work.schedulerUpdates += limit.hasPatterns || s.level < 2 ? s.queues.size : limit.queues.size;
  for (const [changed, units] of [...changes].sort(([a], [b]) => a.serial - b.serial)) {
    if (changed !== limit && units === 0) continue;
    const key = findOrAddKey(flow, changed, noBytes);
    changed.sharedKey = changed.hasSharedKey ? key : none;
    changed.unitsUsed += units;
    keys.unitsUsed.set(key, keys.unitsUsed.get(key) + units);
    refreshKey(flow, key);
  }
}

/** At engine level 1, only patterns bound queues. The lists of existing limits begin to do so when the level rises. */
export function bindListedQueues(s: State): void {
  const flow = flowOf(s);
  for (const limit of flow.limits.values()) if (limit.queues.size > 0) bindLimit(flow, limit);
}

export function bindNewQueue(s: State, queue: Queue): void {
  const flow = flowOf(s);
  const limits = flow.limitsByName.get(queue.namespace);
  if (limits !== undefined) bindQueue(flow, queue, limits.values());
}

export function unbindDeletedQueue(s: State, queue: Queue): void {
  const scheduler = schedulerOf(queue);
  if (scheduler === undefined) return;
  for (const limit of scheduler.boundLimits) {
    addSharedUnits(flowOf(s), limit, queue, -limit.boundQueues.get(queue)!);
    limit.boundQueues.delete(queue);
  }
  scheduler.boundLimits = scheduler.patternLimits = [];
}

/** Connects limits and queues after a restore. The keys already include the units of the running jobs. */
export function rebuildSharedKeys(flow: FlowState): void {
  const { s, keys } = flow;
  const limits = [...flow.limits.values()].filter((limit) => limit.hasSharedKey);
  for (const limit of limits) {
    limit.sharedKey = keys.find(limit.serial, noBytes);
    ensure(limit.sharedKey !== none, `limit ${limit.name} has no shared key`);
  }
  for (const queue of s.queues.withGates) {
    const scheduler = schedulerOf(queue);
    if (scheduler === undefined) continue;
    scheduler.boundLimits = scheduler.patternLimits = [];
    bindNewQueue(s, queue);
  }
}

/** Checks a limit's queues, and returns the units of the running jobs that use its shared key without naming it. */
export function checkSharedKey(flow: FlowState, limit: Limit): number {
  let total = 0;
  for (const queue of queuesOf(flow, limit)) {
    const isBound = limit.binds(queue) && schedulerOf(queue)?.boundLimits.includes(limit);
    const units = isBound ? [...sharedHolders(flow, limit, queue)].length : -1;
    ensure(limit.boundQueues.get(queue) === units, `limit ${limit.name} miscounts the jobs of queue ${queue.name}`);
    total += units;
  }
  return total;
}
