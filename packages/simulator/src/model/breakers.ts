// The circuit breakers of limits in the model. `limits.ts` has the keys, which keep the state of their breakers.

import { allKeys, fullConcurrency, type Key, pendingOf, sharedKeys, unitsUsed } from "./limits.js";
import type { Job, State } from "./state.js";

const hourMs = 3_600_000;

export interface Breaker {
  /** The failures that have counted since the latest success. */
  failures: number;
  /** The newest lease from before the latest trip. The leases after it are probes. */
  trippedFence?: number;
  /** The newest lease from before the latest outage ended. */
  forgivenFence?: number;
  outage?: Outage;
  /** The concurrency of a recovering key. */
  recoveryUnits?: number;
  /** Until when jobs have stepped aside for a better probe. */
  asideUntilMs?: number;
  forgetServingMs: number;
}

interface Outage {
  sinceMs: number;
  error: string;
  probes: number;
  probeMs: number;
  /** The newest lease that a job may have had to be the next probe. */
  fenceMax: number;
  /** The leases of the jobs that have stepped aside most recently. */
  aside: number[];
}

/** Returns a job's keys that have a breaker, each with the job's cost. */
export function guardedUses(state: State, job: Job): { key: Key; cost: number }[] {
  const shared = sharedKeys(state, job).map((key) => ({ key, cost: 1 }));
  return [...job.uses, ...shared].filter(({ key }) => key.limit.settings.breaker);
}

export function optionsOf({ settings }: Key["limit"]) {
  const { breaker, breakerFailures, breakerGiveUpMs } = settings;
  if (!breaker) return { breaker: false, breakerFailures: 0, breakerGiveUpMs: 0 };
  return { breaker, breakerFailures: breakerFailures || 5, breakerGiveUpMs: breakerGiveUpMs || 24 * hourMs };
}

/** Counts the error or the time limit of a job's handler, and returns whether it is part of an outage. */
export function countFailure(state: State, job: Job, error: string): boolean {
  let isExcused = false;
  const seenFence = job.breakerFence;
  const hadFailed = job.failedMs !== undefined;
  for (const { key } of guardedUses(state, job)) {
    job.breakerFence = job.fence;
    const { breakerFailures, breakerGiveUpMs } = optionsOf(key.limit);
    const outage = key.breaker?.outage;
    const isNews = !hadFailed || seenFence === undefined || seenFence <= (key.breaker?.forgivenFence ?? 0);
    if (!outage && !isNews) continue;
    isExcused ||= !outage && hadFailed;
    key.breaker ??= { failures: 0, forgetServingMs: 0 };
    key.breaker.forgetServingMs = state.servingMs + hourMs;
    if (outage) {
      Object.assign(outage, { error, fenceMax: 0, aside: [] });
      isExcused ||= state.nowMs - outage.sinceMs < breakerGiveUpMs;
    } else if (++key.breaker.failures >= breakerFailures) {
      const { nowMs } = state;
      key.breaker.outage = { sinceMs: nowMs, error, probes: 0, probeMs: nowMs + 5_000, fenceMax: 0, aside: [] };
      key.breaker.recoveryUnits = undefined;
      key.breaker.trippedFence = state.fences;
    }
  }
  return isExcused;
}

/** Counts the ack of a job that is still active. */
export function countSuccess(state: State, job: Job): void {
  for (const { key, cost } of guardedUses(state, job)) {
    const { breaker } = key;
    if (!breaker || (breaker.outage && job.fence <= breaker.trippedFence!)) continue;
    const before = breaker.outage ? unitsUsed(state, key) : breaker.recoveryUnits;
    const hasBacklog = pendingOf(state, key) > 0 || state.nowMs <= (breaker.asideUntilMs ?? 0);
    const units = (before ?? Infinity) + cost;
    const recoveryUnits = hasBacklog && units < Math.min(fullConcurrency(key), 1e9) ? units : undefined;
    const forgetServingMs = before === undefined ? breaker.forgetServingMs : state.servingMs + hourMs;
    const { trippedFence, forgivenFence = 0 } = breaker;
    if (trippedFence === undefined) key.breaker = undefined;
    else if (job.failedMs !== undefined && forgivenFence <= trippedFence) breaker.forgivenFence = state.fences;
    Object.assign(breaker, { failures: 0, outage: undefined, recoveryUnits, forgetServingMs });
  }
}

export function reset(state: State, breaker: Breaker): void {
  Object.assign(breaker, { failures: 0, outage: undefined, recoveryUnits: undefined });
  breaker.forgivenFence = state.fences;
  breaker.forgetServingMs = state.servingMs + hourMs;
}

/** Makes a job that starts the probe of its tripped keys. */
export function countStart(state: State, job: Job): void {
  for (const { breaker } of guardedUses(state, job).map(({ key }) => key)) {
    if (!breaker?.outage) continue;
    const { outage } = breaker;
    outage.probeMs = state.nowMs + ([10_000, 20_000, 40_000][outage.probes++] ?? 60_000);
    outage.fenceMax = Infinity;
    breaker.forgetServingMs = state.servingMs + hourMs;
  }
}

/** Delays a job if one of its keys is looking for a probe that has gone longer without running. Returns whether it did. */
export function stepAside(state: State, job: Job): boolean {
  for (const { breaker } of guardedUses(state, job).map(({ key }) => key)) {
    if (!breaker?.outage) continue;
    const { outage } = breaker;
    const isOver = state.nowMs >= (breaker.asideUntilMs ?? 0);
    if (isOver && outage.aside.length > 0) outage.fenceMax = Math.max(outage.fenceMax, Math.min(...outage.aside));
    if (isOver) outage.aside = [];
    if (job.fence <= outage.fenceMax) continue;
    if (isOver) breaker.asideUntilMs = state.nowMs + 100;
    outage.aside.push(job.fence);
    state.leaveLine(job);
    job.state = "retrying";
    job.dueMs = breaker.asideUntilMs;
    return true;
  }
  return false;
}

/** Forgets the breakers that have had no news for an hour, unless jobs wait for their keys. */
export function forgetBreakers(state: State): void {
  for (const { key, atMs } of forgettings(state)) {
    if (atMs > state.nowMs) continue;
    if (pendingOf(state, key) > 0) key.breaker!.forgetServingMs = state.servingMs + hourMs;
    else key.breaker = undefined;
  }
}

/** Returns when each breaker may be forgotten, in log time. */
export function forgettings(state: State): { key: Key; atMs: number }[] {
  return allKeys(state).flatMap((key) =>
    key.breaker ? { key, atMs: key.breaker.forgetServingMs + state.pausedMs } : [],
  );
}

export function shiftBreaker({ breaker }: Key, ms: number): void {
  if (breaker?.asideUntilMs !== undefined) breaker.asideUntilMs += ms;
  if (!breaker?.outage) return;
  breaker.outage.sinceMs += ms;
  breaker.outage.probeMs += ms;
}

export function breakerRecord({ breaker, limit }: Key) {
  if (!breaker?.failures && !breaker?.recoveryUnits) return undefined;
  const { failures, outage, recoveryUnits = 0 } = breaker;
  return {
    failures,
    recoveryUnits,
    error: outage?.error ?? "",
    probes: outage?.probes ?? 0,
    trippedAtMs: outage?.sinceMs,
    nextProbeAtMs: outage?.probeMs,
    givesUpAtMs: outage && outage.sinceMs + optionsOf(limit).breakerGiveUpMs,
  };
}
