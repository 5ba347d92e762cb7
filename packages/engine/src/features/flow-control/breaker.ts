// The circuit breaker of a limit, which keeps an outage from using up the attempts of a key's jobs.
//
// - A key trips after several failures without a success between them. The breaker counts each job once, because a job that
//   fails again may be bad.
// - After a trip, it is in doubt whether the provider or the jobs were to blame, and every failure counts. If a job that had
//   failed succeeds, it was the provider, so the key forgives all earlier failures and their jobs can count once more. If as
//   many other jobs succeed as it takes to trip, it was the jobs.
// - Only a job's very first failure uses an attempt when it counts, so repeated trips cannot wear a job down.
// - A tripped key is closed, except for one probe after each pause (`probes.ts`), and its failures use no attempts.
// - A successful probe starts the recovery, in which each success makes room for one more job.
//
// A key that has not failed lately has no row in `breakerTable`, and while no key has one, a job that succeeds costs nothing here.

import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { updateFacts } from "../../core/document.js";
import type { State } from "../../core/state.js";
import { encodeUtf8, noBytes, textOf, truncateText } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { ensure } from "../../core/tables/invariant.js";
import type { Excuse } from "../../core/tables/queues.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { none } from "./columns.js";
import { fullCapacityOf, refreshKey, removeBreaker } from "./keys.js";
import { type FlowState, type Limit, unitsMax } from "./state.js";
import { type Breaker, breakerTable } from "./tables.js";

const firstPauseMs = 5_000;
const pauseMsMax = 60_000;
/** A key is forgotten when it has had no news for this long and no job waits, so that the keys of former customers take no memory. */
const forgetAfterMs = 3_600_000;
const errorBytesMax = 300;

/** What a job takes from a key whose limit has a breaker. */
export interface GuardedUse {
  limit: Limit;
  key: number;
  cost: number;
}

/** Counts the failure of an active job or of its step. Returns why it uses no attempt, if it does not. */
export function countFailure(flow: FlowState, row: number, uses: GuardedUse[], error: Uint8Array, hadFailed: boolean) {
  const { s } = flow;
  const sinceMs = (hadFailed && s.job(row).document.breakerSinceMs) || s.servingMs;
  let excuse: Excuse | undefined;
  // A customer's own outage must not also trip a key that all customers share, so such keys come last.
  const isShared = ({ key }: GuardedUse): number => Number(flow.keys.name(key) === "");
  for (const use of uses.toSorted((a, b) => isShared(a) - isShared(b))) {
    const isExcused = countForKey(flow, row, use, error, hadFailed);
    const isTripped = use.limit.breakerOf(use.key)?.isTripped;
    if (isExcused && s.servingMs < sinceMs + use.limit.breakerOptions!.giveUpMs)
      excuse = isTripped ? "outage" : "suspected";
    if (isTripped) break;
  }
  updateFacts(s, row, { breakerFence: s.jobs.fence(row), breakerSinceMs: sinceMs });
  return excuse;
}

function countForKey(flow: FlowState, row: number, use: GuardedUse, error: Uint8Array, hadFailed: boolean): boolean {
  const { s, keys } = flow;
  const { limit, key } = use;
  const options = limit.breakerOptions!;
  const known = limit.breakerOf(key);
  if (known?.isTripped) {
    noteOutage(s, known, error);
    return s.logTimeMs < known.trippedMs + options.giveUpMs;
  }
  const { breakerFence } = s.job(row).document;
  const hasCounted = hadFailed && breakerFence > (known?.forgivenFence ?? 0) && !known?.doubt;
  if (hasCounted || breakerFence === s.jobs.fence(row)) return false;
  const breaker = known ?? breakerTable.add(s, limit.namespace, keys.name(key));
  breaker.limit = limit.serial;
  limit.breakers.set(key, breaker);
  remember(s, breaker);
  if (++breaker.failures >= options.failures) {
    breaker.isTripped = true;
    breaker.doubt ||= options.failures;
    breaker.trippedMs = s.logTimeMs;
    breaker.trippedFence = s.lastFence;
    breaker.recoveryUnits = 0;
    startPause(s, breaker);
    noteOutage(s, breaker, error);
    s.emitJobEvent(EventType.breakerTripped, row);
    s.setEventData({ limit: limit.name, key: breaker.key, error: textOf(breaker.bytes) });
  }
  refreshKey(flow, key);
  return hadFailed;
}

/** Keeps the latest error of a tripped key, and lets a job that has not run yet be every other probe. */
function noteOutage(s: State, breaker: Breaker, error: Uint8Array): void {
  breaker.bytes = truncateText(error, errorBytesMax);
  breaker.fenceMax = breaker.probes % 2 === 0 ? 0 : s.lastFence;
  breaker.lowestFenceAside = 0;
  remember(s, breaker);
}

/** Closes a tripped key until its next probe. Call `refreshKey` afterwards. */
export function startPause(s: State, breaker: Breaker): void {
  breaker.probeMs = s.logTimeMs + Math.min(firstPauseMs * 2 ** breaker.probes, pauseMsMax);
  remember(s, breaker);
}

export function remember(s: State, breaker: Breaker): void {
  breaker.dueMs = s.servingMs + forgetAfterMs;
}

/** Counts a success for one key of a running job. `pending` is the number of the key's pending jobs. */
export function countSuccess(flow: FlowState, row: number, use: GuardedUse, pending: number, hadFailed: boolean): void {
  const { s, keys } = flow;
  const { limit, key, cost } = use;
  const breaker = limit.breakerOf(key)!;
  // The handler of a cancelled job may have done nothing.
  if (s.jobs.hasFlag(row, cancellingFlag)) return;
  if (breaker.isTripped) {
    // A job that was already running may have got its answer before the outage began.
    if (s.jobs.fence(row) <= breaker.trippedFence) return;
    endTrip(breaker);
    // Calls that still hang from the outage must not take the place of the next two jobs.
    breaker.recoveryUnits = Math.min(keys.unitsUsed.get(key), unitsMax);
    s.emitJobEvent(EventType.breakerRecovered, row);
    s.setEventData({ limit: limit.name, key: breaker.key });
  }
  const units = breaker.recoveryUnits + cost;
  const hasBacklog = pending > 0 || s.logTimeMs <= breaker.asideUntilMs;
  if (breaker.trippedFence !== 0) {
    const isBelowLimit = units < (fullCapacityOf(flow, key).concurrency || unitsMax);
    if (breaker.recoveryUnits > 0) remember(s, breaker);
    breaker.failures = 0;
    breaker.recoveryUnits = breaker.recoveryUnits > 0 && hasBacklog && isBelowLimit ? units : 0;
    breaker.doubt = hadFailed ? 0 : Math.max(0, breaker.doubt - 1);
    if (hadFailed && breaker.forgivenFence <= breaker.trippedFence) breaker.forgivenFence = s.lastFence;
  } else removeBreaker(limit, key);
  refreshKey(flow, key);
}

function endTrip(breaker: Breaker): void {
  breaker.isTripped = false;
  breaker.probes = 0;
  breaker.bytes = noBytes;
}

/** Lets all of a key's jobs start, and forgives their failures. Call `refreshKey` afterwards. */
export function resetBreaker(s: State, breaker: Breaker): void {
  endTrip(breaker);
  breaker.failures = breaker.recoveryUnits = breaker.doubt = 0;
  breaker.forgivenFence = s.lastFence;
  remember(s, breaker);
}

/** Returns the `BreakerStatus` of a key, or undefined if the key is healthy. */
export function describeBreaker(limit: Limit, key: number) {
  const breaker = limit.breakerOf(key);
  if (breaker === undefined || limit.breakerOptions === undefined) return undefined;
  const { failures, probes, trippedMs, recoveryUnits } = breaker;
  if (failures === 0 && recoveryUnits === 0) return undefined;
  if (!breaker.isTripped) return { failures, recoveryUnits: BigInt(recoveryUnits) };
  return {
    failures,
    probes,
    error: textOf(breaker.bytes),
    trippedAt: timestampFromMs(trippedMs),
    nextProbeAt: timestampFromMs(breaker.probeMs),
    givesUpAt: timestampFromMs(trippedMs + limit.breakerOptions.giveUpMs),
  };
}

export function keyOfBreaker({ keys }: FlowState, breaker: Breaker): number {
  return keys.find(breaker.limit, encodeUtf8(breaker.key));
}

/** Connects the breakers to their keys after a restore. */
export function indexBreakers(flow: FlowState): void {
  for (const breaker of breakerTable.rows(flow.s)) {
    const key = keyOfBreaker(flow, breaker);
    ensure(key !== none, `breaker ${breaker.serial} has no key`);
    flow.limits.get(breaker.limit)?.breakers.set(key, breaker);
  }
}

/** Keeps the remaining length of all outages and pauses when the system clock was set by `ms`. */
export function shiftBreakerTimes(s: State, ms: number): void {
  for (const breaker of breakerTable.rows(s))
    for (const column of ["trippedMs", "probeMs", "asideUntilMs"] as const)
      if (breaker[column] !== 0) breaker[column] = Math.max(1, breaker[column] + ms);
}
