// The state of one key of a limit: its concurrency, its token bucket, its pause and its breaker. Whatever changes a key
// calls `refreshKey` afterwards, which opens, closes or removes the key and sets its timer.

import { LimitKeyState } from "@corvo/gen/corvo/v1/limit_pb.js";
import { isWorkSpent } from "../../core/command.js";
import type { Queue } from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import { none } from "./columns.js";
import { type Capacity, capacityWithDefaults, type FlowState, type Limit } from "./state.js";
import { isOpenFor } from "./tables.js";

/** A job's cost or a worker's pause blocks a key for at most a day. */
export const blockedMsMax = 86_400_000;

/** Returns a key's row, and adds it if needed. Call `refreshKey` on a key that may remain without jobs. */
export function findOrAddKey(flow: FlowState, limit: Limit, name: Uint8Array): number {
  const { keys } = flow;
  const known = keys.find(limit.serial, name);
  if (known !== none) return known;
  const key = keys.add(limit.namespace, limit.serial, name);
  keys.serial.set(key, ++flow.timerRow!.lastKeySerial);
  keys.state.set(key, LimitKeyState.OPEN);
  keys.version.set(key, limit.version);
  limit.keysByState[LimitKeyState.OPEN]++;
  return key;
}

export function hasOwnCapacity({ keys }: FlowState, key: number): boolean {
  return (
    keys.ownConcurrency.get(key) !== none ||
    keys.ownRate.get(key) !== none ||
    keys.ownPeriodMs.get(key) !== 0 ||
    keys.ownBurst.get(key) !== 0
  );
}

/** Returns how many settings a key counts towards its namespace's quota, which is 0 or 1. */
export function settingsOfKey(flow: FlowState, key: number): number {
  return hasOwnCapacity(flow, key) || flow.keys.isPausedByOperator.get(key) === 1 ? 1 : 0;
}

/** Returns the capacity that a key has now, which is lower while it recovers from an outage. */
export function capacityOf(flow: FlowState, key: number, limit = flow.limitOf(key)): Capacity {
  const capacity = fullCapacityOf(flow, key, limit);
  const recoveryUnits = limit.breakerOf(key)?.recoveryUnits ?? 0;
  if (recoveryUnits === 0) return capacity;
  return { ...capacity, concurrency: Math.min(recoveryUnits, capacity.concurrency || Infinity) };
}

/** Returns the capacity that a key was given: its own values, and those of its limit for the rest. */
export function fullCapacityOf(flow: FlowState, key: number, limit = flow.limitOf(key)): Capacity {
  if (!hasOwnCapacity(flow, key)) return limit.capacity;
  const { keys } = flow;
  const { settings } = limit;
  const concurrency = keys.ownConcurrency.get(key);
  const rate = keys.ownRate.get(key);
  return capacityWithDefaults(
    concurrency === none ? settings.concurrency : concurrency,
    rate === none ? settings.rate : rate,
    keys.ownPeriodMs.get(key) || Number(settings.periodMs),
    keys.ownBurst.get(key) || (rate === none ? settings.burst : 0),
  );
}

/** Reports whether the concurrency limit has room for a job. A job that exceeds the whole capacity can run alone. */
export function hasRoom({ concurrency }: Capacity, unitsUsed: number, cost: number): boolean {
  return concurrency === 0 || unitsUsed === 0 || unitsUsed + cost <= concurrency;
}

/** Returns a key's debt at this time, in units times the period of `capacity`. */
export function debtOf({ keys }: FlowState, key: number, capacity: Capacity, nowMs: number): number {
  const { rate, periodMs } = capacity;
  if (rate === 0 || keys.debt.get(key) === 0) return 0;
  const debt = Math.max(0, keys.debt.get(key) - (nowMs - keys.debtAtMs.get(key)) * keys.debtRate.get(key));
  const debtPeriodMs = keys.debtPeriodMs.get(key);
  const converted = debtPeriodMs === periodMs ? debt : Math.ceil((debt * periodMs) / debtPeriodMs);
  return Math.min(converted, debtLasting(capacity, blockedMsMax));
}

/** Returns the debt with which a token bucket needs this long until it has one unit. */
function debtLasting({ rate, periodMs, burst }: Capacity, ms: number): number {
  return Math.max(0, (burst - 1) * periodMs + rate * ms);
}

/**
 * Makes an attempt cost this many units in total. Units beyond the largest debt do not count as charged, because
 * refunding them later would erase what other jobs have used.
 */
export function chargeUse(flow: FlowState, use: number, cost: number): void {
  const { uses } = flow;
  const key = uses.key.get(use);
  const capacity = capacityOf(flow, key);
  const room = debtLasting(capacity, blockedMsMax) - debtOf(flow, key, capacity, flow.s.logTimeMs);
  const roomInUnits = capacity.rate === 0 ? Infinity : Math.ceil(room / capacity.periodMs);
  const units = Math.min(cost - uses.charged.get(use), roomInUnits);
  uses.charged.set(use, uses.charged.get(use) + units);
  refreshKey(flow, key, units);
}

/** Counts running jobs of a bound queue that do not name the limit. `starts` is how many of them pay the rate. */
export function addSharedUnits(flow: FlowState, limit: Limit, queue: Queue, units: number, starts = 0): void {
  const { s, keys } = flow;
  const key = limit.sharedKey;
  if (starts > 0) limit.row.starts += starts;
  limit.boundQueues.set(queue, limit.boundQueues.get(queue)! + units);
  limit.unitsUsed += units;
  keys.unitsUsed.set(key, keys.unitsUsed.get(key) + units);
  s.work.schedulerUpdates++;
  refreshKey(flow, key, starts);
}

/** Ends a key's pause, and forgives as much of its debt as the next job needs to start. Call `refreshKey` afterwards. */
export function resumeKey(flow: FlowState, key: number): void {
  const capacity = capacityOf(flow, key);
  setPause(flow, key, 0, false);
  setDebt(flow, key, capacity, Math.min(debtOf(flow, key, capacity, flow.s.logTimeMs), debtLasting(capacity, 0)));
}

function setDebt({ s, keys }: FlowState, key: number, { rate, periodMs }: Capacity, debt: number): void {
  keys.debt.set(key, debt);
  if (debt === 0) return;
  keys.debtAtMs.set(key, s.logTimeMs);
  keys.debtRate.set(key, rate);
  keys.debtPeriodMs.set(key, periodMs);
}

/** Returns how long a token bucket with this debt needs until it has one unit. The result is 0 if it has one. */
export function msUntilUnit({ rate, periodMs, burst }: Capacity, debt: number): number {
  return rate === 0 ? 0 : Math.max(0, Math.ceil((debt - (burst - 1) * periodMs) / rate));
}

/**
 * Brings a key up to date with the log time and with its capacity, after taking `units` from its token bucket. A
 * negative amount is a refund. A key that nothing refers to any more is removed.
 */
export function refreshKey(flow: FlowState, key: number, units = 0): void {
  const { s, keys, uses } = flow;
  const nowMs = s.logTimeMs;
  const limit = flow.limitOf(key);
  if (keys.version.get(key) !== limit.version) {
    keys.version.set(key, limit.version);
    keys.moveToEnd(key); // This keeps the outdated keys at the start of the list, where `applyChanges` finds them.
    if (limit.breakerOptions === undefined) removeBreaker(limit, key);
  }
  const capacity = capacityOf(flow, key, limit);
  const breaker = limit.breakerOf(key);

  const owed = debtOf(flow, key, capacity, nowMs) + units * capacity.periodMs;
  const debt = Math.max(0, Math.min(owed, debtLasting(capacity, blockedMsMax)));
  setDebt(flow, key, capacity, debt);
  if (keys.pausedUntilMs.get(key) !== 0 && keys.pausedUntilMs.get(key) <= nowMs) setPause(flow, key, 0, false);
  const pausedUntilMs = keys.pausedUntilMs.get(key);
  const savingFor = keys.savingFor.get(key);
  const isFull = !hasRoom(capacity, keys.unitsUsed.get(key), savingFor === none ? 1 : uses.cost.get(savingFor));
  if (!isFull && savingFor !== none) keys.savingFor.set(key, none);
  const waitMs = msUntilUnit(capacity, debt);
  const hasUsers = keys.jobs.get(key) > 0 || keys.unitsUsed.get(key) > 0;
  const isUnused = !hasUsers && !hasOwnCapacity(flow, key) && key !== limit.sharedKey && breaker === undefined;
  if (isUnused && debt === 0 && pausedUntilMs === 0) return removeKey(flow, key);

  let state = isFull ? LimitKeyState.FULL : LimitKeyState.OPEN;
  let timerMs = 0;
  if (pausedUntilMs !== 0) {
    state = LimitKeyState.PAUSED;
    if (pausedUntilMs !== Infinity) timerMs = pausedUntilMs;
  } else if (breaker?.isTripped && breaker.probeMs > nowMs) {
    state = LimitKeyState.TRIPPED;
    timerMs = breaker.probeMs;
  } else if (waitMs > 0 && !isFull) {
    state = LimitKeyState.RATE_LIMITED;
    timerMs = nowMs + waitMs;
  } else if (isUnused) timerMs = nowMs + Math.ceil(debt / capacity.rate);
  setTimer(flow, key, timerMs);
  s.hash.mix(Hashed.pagedTable, keys.serial.get(key) * 8 + state, debt + keys.unitsUsed.get(key) + timerMs);

  const stateBefore = keys.state.get(key);
  if (state === stateBefore) return;
  keys.state.set(key, state);
  limit.keysByState[stateBefore]--;
  limit.keysByState[state]++;
  const concernsWoken = flow.tree.paidKeyNodes > 0 && isOpenFor(state, true) !== isOpenFor(stateBefore, true);
  if (state === LimitKeyState.OPEN || stateBefore === LimitKeyState.OPEN || concernsWoken) flow.tree.keyChanged(key);
  if (key !== limit.sharedKey || stateBefore === LimitKeyState.OPEN || !isOpenFor(state, true)) return;
  for (const queue of limit.boundQueues.keys())
    if ((state === LimitKeyState.OPEN ? queue.pending : queue.resumable) > 0) s.wake(queue);
}

/** Removes a key that has no jobs, with its settings. */
function removeKey(flow: FlowState, key: number): void {
  const { s, keys } = flow;
  setTimer(flow, key, 0);
  s.hash.mix(Hashed.pagedTable, keys.serial.get(key), 0);
  flow.limitOf(key).keysByState[keys.state.get(key)]--;
  flow.countSettings(keys.rows.namespace(key), -settingsOfKey(flow, key));
  removeBreaker(flow.limitOf(key), key);
  keys.remove(key);
}

/** Forgets a key's failures. Call `refreshKey` afterwards. */
export function removeBreaker(limit: Limit, key: number): void {
  limit.breakerOf(key)?.remove();
  limit.breakers.delete(key);
}

/** Sets or removes a key's pause. Call `refreshKey` afterwards. */
function setPause(flow: FlowState, key: number, untilMs: number, isByOperator: boolean): void {
  const { keys } = flow;
  const before = settingsOfKey(flow, key);
  keys.pausedUntilMs.set(key, untilMs);
  keys.isPausedByOperator.set(key, isByOperator ? 1 : 0);
  flow.countSettings(keys.rows.namespace(key), settingsOfKey(flow, key) - before);
}

/** Pauses a key until this time, unless it is already paused for longer. Call `refreshKey` afterwards. */
export function extendPause(flow: FlowState, key: number, untilMs: number, isByOperator: boolean): void {
  const { keys } = flow;
  const laterMs = Math.max(keys.pausedUntilMs.get(key), untilMs);
  setPause(flow, key, laterMs, isByOperator || keys.isPausedByOperator.get(key) === 1);
}

function setTimer(flow: FlowState, key: number, timerMs: number): void {
  const { keys, timers } = flow;
  if (keys.timerMs.get(key) === timerMs) return;
  keys.timerMs.set(key, timerMs);
  timers.remove(key);
  if (timerMs !== 0) timers.add(key, timerMs, keys.serial.get(key));
  scheduleKeyTimers(flow);
}

/** Asks for a tick when the earliest timer of any key is due. */
export function scheduleKeyTimers({ timers, timerRow }: FlowState): void {
  const dueMs = timers.size === 0 ? 0 : timers.nextMs;
  if (timerRow !== undefined && timerRow.dueMs !== dueMs) timerRow.dueMs = dueMs;
}

/** Opens or removes the keys whose time has come, as far as the work of one tick allows. */
export function fireKeyTimers(flow: FlowState): void {
  const { s, timers } = flow;
  for (; timers.nextMs <= s.logTimeMs && !isWorkSpent(s); s.work.jobsReviewed++) refreshKey(flow, timers.next);
  scheduleKeyTimers(flow);
}

/**
 * Applies a limit's new capacity to its keys, or removes the keys of a deleted limit and then the limit itself. If that
 * is too much work for one command, the limit's timer continues it.
 */
export function applyChanges(flow: FlowState, limit: Limit): void {
  const { s, keys } = flow;
  const { isDeleted } = limit.row;
  for (; ; s.work.jobsReviewed++) {
    const key = keys.byOwner.first.get(limit.serial);
    if (key === none || (!isDeleted && keys.version.get(key) === limit.version)) break;
    if (isWorkSpent(s)) return void (limit.row.dueMs = Math.max(1, s.logTimeMs));
    s.work.schedulerUpdates++;
    if (isDeleted) removeKey(flow, key);
    else refreshKey(flow, key);
  }
  if (!isDeleted) return;
  flow.limits.delete(limit.serial);
  limit.row.remove();
}

/** Keeps the remaining length of all debts and pauses when the system clock was set by `ms`. */
export function shiftKeyTimes(flow: FlowState, ms: number): void {
  const { keys } = flow;
  for (const key of keys.rows.all()) {
    if (keys.debt.get(key) !== 0) keys.debtAtMs.set(key, keys.debtAtMs.get(key) + ms);
    for (const column of [keys.pausedUntilMs, keys.timerMs])
      if (column.get(key) !== 0) column.set(key, Math.max(1, column.get(key) + ms));
  }
  flow.timers.reorder((key) => keys.timerMs.get(key));
  scheduleKeyTimers(flow);
}
