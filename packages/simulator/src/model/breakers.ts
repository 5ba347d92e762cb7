// The circuit breakers of limits in the model. `limits.ts` has the keys, which keep the state of their breakers.

import { allKeys, fullConcurrency, hasUnfinishedJobs, type Key, pendingOf, sharedKeys, unitsUsed } from "./limits.js";
import type { Job, State } from "./state.js";

const hourMs = 3_600_000;

type Excuse = "outage" | "suspected";

export interface Breaker {
  /** The failures that have counted since the latest success. */
  failures: number;
  /** The newest lease from before the latest trip. The leases after it are probes. */
  trippedFence?: number;
  /** The newest lease from before the latest outage ended. */
  forgivenFence?: number;
  /** How many more jobs must succeed until those that have failed are taken to be bad. */
  doubt?: number;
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

/** Counts the error or the time limit of a job's handler, and returns why it uses no attempt, if it does not. */
export function countFailure(state: State, job: Job, error: string): Excuse | undefined {
  let excuse: Excuse | undefined;
  const uses = guardedUses(state, job);
  if (uses.length === 0) return undefined;
  const seenFence = job.breakerFence ?? 0;
  const hadFailed = job.failedMs !== undefined;
  job.breakerFence = job.fence;
  if (!hadFailed || job.breakerSinceMs === undefined) job.breakerSinceMs = state.servingMs;
  for (const { key } of [...uses.filter(({ key }) => key.name !== ""), ...uses.filter(({ key }) => key.name === "")]) {
    const { breakerFailures, breakerGiveUpMs } = optionsOf(key.limit);
    const hasPatience = state.servingMs - job.breakerSinceMs < breakerGiveUpMs;
    const outage = key.breaker?.outage;
    const isNews = !hadFailed || key.breaker?.doubt || seenFence <= (key.breaker?.forgivenFence ?? 0);
    if (!outage && !isNews) continue;
    key.breaker ??= { failures: 0, forgetServingMs: 0 };
    key.breaker.forgetServingMs = state.servingMs + hourMs;
    if (outage) {
      Object.assign(outage, { error, fenceMax: outage.probes % 2 === 0 ? 0 : state.fences, aside: [] });
      return hasPatience && state.nowMs - outage.sinceMs < breakerGiveUpMs ? "outage" : excuse;
    }
    if (hadFailed && hasPatience) excuse = "suspected";
    if (++key.breaker.failures < breakerFailures) continue;
    const { nowMs } = state;
    key.breaker.outage = { sinceMs: nowMs, error, probes: 0, probeMs: nowMs + 5_000, fenceMax: 0, aside: [] };
    key.breaker.recoveryUnits = undefined;
    key.breaker.trippedFence = state.fences;
    key.breaker.doubt ||= breakerFailures;
    return hadFailed && hasPatience ? "outage" : excuse;
  }
  return excuse;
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
    const doubt = job.failedMs !== undefined ? 0 : Math.max(0, (breaker.doubt ?? 0) - 1);
    Object.assign(breaker, { failures: 0, outage: undefined, recoveryUnits, forgetServingMs, doubt });
  }
}

export function reset(state: State, breaker: Breaker): void {
  Object.assign(breaker, { failures: 0, outage: undefined, recoveryUnits: undefined, doubt: 0 });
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
    if (key.breaker!.outage ? hasUnfinishedJobs(state, key) : pendingOf(state, key) > 0)
      key.breaker!.forgetServingMs = state.servingMs + hourMs;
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
