// Applies a limit to all jobs of the queues that match its patterns. A job that does not name the limit takes one unit
// of the limit's empty key, which is called its shared key here.
//
// Nothing is stored with such a job. The queue's scheduler checks the shared key before each start, and counts the
// running jobs. A new, changed or deleted pattern therefore takes effect at once, however many jobs are waiting.

import type { State } from "../../core/state.js";
import { noBytes } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";
import { List, type Queue } from "../../core/tables/queues.js";
import { none } from "./columns.js";
import { addSharedUnits, findOrAddKey, refreshKey } from "./keys.js";
import { ensureScheduler, schedulerOf } from "./scheduler.js";
import { type FlowState, flowOf, type Limit } from "./state.js";

/** Yields the running jobs of a matching queue that do not name the limit. */
export function* sharedHolders(flow: FlowState, limit: Limit, queue: Queue): Iterable<number> {
  let row = queue.head[List.active];
  for (let left = queue.active; left > 0 && row !== none; left--, row = flow.s.jobs.next(row))
    if (!flow.namesLimit(row, limit)) yield row;
}

/** Connects a queue to a limit, and returns the units that its running jobs take from the shared key. */
function bind(flow: FlowState, limit: Limit, queue: Queue): number {
  const scheduler = ensureScheduler(flow.s, queue);
  // The order must be the same after a restore, because each change of a key goes into the state hash.
  scheduler.patternLimits = [...scheduler.patternLimits, limit].sort((a, b) => a.serial - b.serial);
  const units = [...sharedHolders(flow, limit, queue)].length;
  limit.boundQueues.set(queue, units);
  return units;
}

/** Undoes `bind`, and returns the units that become free. */
function unbind(limit: Limit, queue: Queue): number {
  const scheduler = schedulerOf(queue)!;
  scheduler.patternLimits = scheduler.patternLimits.filter((other) => other !== limit);
  const units = limit.boundQueues.get(queue)!;
  limit.boundQueues.delete(queue);
  return units;
}

/** Call this after a limit was created, changed or deleted. */
export function applyPatterns(flow: FlowState, limit: Limit): void {
  if (!limit.hasPatterns && limit.sharedKey === none) return;
  const { s, keys } = flow;
  let units = 0;
  for (const queue of s.queues.bySerial.values()) {
    const binds = limit.binds(queue);
    if (binds === limit.boundQueues.has(queue)) continue;
    units += binds ? bind(flow, limit, queue) : -unbind(limit, queue);
    if (queue.pending > 0) s.wake(queue);
  }
  s.work.schedulerUpdates += s.queues.size;
  const key = findOrAddKey(flow, limit, noBytes);
  limit.sharedKey = limit.hasPatterns ? key : none;
  limit.unitsUsed += units;
  keys.unitsUsed.set(key, keys.unitsUsed.get(key) + units);
  refreshKey(flow, key);
}

export function bindNewQueue(s: State, queue: Queue): void {
  const flow = flowOf(s);
  for (const limit of flow.limitsByName.get(queue.namespace)?.values() ?? [])
    if (limit.binds(queue)) bind(flow, limit, queue);
}

export function unbindDeletedQueue(s: State, queue: Queue): void {
  for (const limit of schedulerOf(queue)?.patternLimits ?? []) {
    addSharedUnits(flowOf(s), limit, queue, -limit.boundQueues.get(queue)!);
    unbind(limit, queue);
  }
}

/** Connects limits and queues after a restore. The keys already include the units of the running jobs. */
export function rebuildPatterns(flow: FlowState): void {
  const { s, keys } = flow;
  const limits = [...flow.limits.values()].filter((limit) => limit.hasPatterns);
  for (const limit of limits) {
    limit.sharedKey = keys.find(limit.serial, noBytes);
    ensure(limit.sharedKey !== none, `limit ${limit.name} has patterns, but no shared key`);
  }
  for (const queue of s.queues.withGates) {
    const scheduler = schedulerOf(queue);
    if (scheduler === undefined) continue;
    scheduler.patternLimits = [];
    bindNewQueue(s, queue);
  }
}

/** Checks a limit's queues, and returns the units of the running jobs that do not name it. */
export function checkPatterns(flow: FlowState, limit: Limit): number {
  let total = 0;
  for (const queue of limit.hasPatterns ? flow.s.queues.bySerial.values() : []) {
    const units = limit.binds(queue) ? [...sharedHolders(flow, limit, queue)].length : undefined;
    ensure(limit.boundQueues.get(queue) === units, `limit ${limit.name} miscounts the jobs of queue ${queue.name}`);
    total += units ?? 0;
  }
  return total;
}
