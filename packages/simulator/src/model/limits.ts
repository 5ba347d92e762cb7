// Concurrency and rate limits per key in the model. Nothing is counted: each question is answered by looking at all jobs.

import type { Refused } from "./admit.js";
import { type Breaker, breakerRecord, optionsOf, reset } from "./breakers.js";
import type { CommandOf, Flow, LimitKeyRecord, LimitRecord, LimitReport, Outcome } from "./command.js";
import { matches } from "./patterns.js";
import type { Handlers, Job, State } from "./state.js";
import { namespaceOf, ownNameOf } from "./workflows.js";

export const limitCommands: Handlers = {
  putLimit,
  deleteLimit,
  setLimitKey: changeKey,
  pauseLimitKey: changeKey,
  resumeLimitKey: changeKey,
  probeLimitKey: changeBreaker,
  resetLimitKey: changeBreaker,
};

export interface Limit {
  namespace: string;
  settings: CommandOf<"putLimit">;
  starts: number;
  /** Every key that was ever used. */
  keys: Map<string, Key>;
}

export interface Key {
  limit: Limit;
  name: string;
  /** The key's own capacity. */
  own?: LimitKeyRecord["own"];
  /** The units that are missing from the rate's bucket, multiplied by the period so that the number stays whole. */
  spent: number;
  pausedUntilMs: number;
  /** The job with a high cost for which the key is saving room. */
  saver?: Job;
  breaker?: Breaker;
}

/** What a job takes from one key. `charged` is what the current attempt has paid to the key's rate. */
export interface Use {
  key: Key;
  cost: number;
  charged: number;
}

export const allKeys = (state: State): Key[] => state.limits.flatMap(({ keys }) => [...keys.values()]);

function limitNamed(state: State, namespace: string, name: string): Limit | undefined {
  return state.limits.find((limit) => limit.namespace === namespace && limit.settings.name === name);
}

function keyNamed(limit: Limit, name: string): Key {
  if (!limit.keys.has(name)) limit.keys.set(name, { limit, name, spent: 0, pausedUntilMs: 0 });
  return limit.keys.get(name)!;
}

const notFound: Refused = { kind: "refused", code: "not_found", reason: "NOT_FOUND" };

/** Returns an error if one of a job's limits does not exist or does not list its queue. */
export function unknownLimit(state: State, { queue, flow }: { queue: string; flow?: Flow }): Refused | undefined {
  const isKnown = (name: string) => {
    const namespace = namespaceOf(queue);
    const { queues, patterns } = limitNamed(state, namespace, name)?.settings ?? {};
    return queues?.includes(queue) || patterns?.some((pattern) => matches({ pattern, namespace }, queue));
  };
  const use = flow?.limits.find(({ name }) => !isKnown(name));
  if (!use) return undefined;
  const remedy = "Create the limit, or add the queue to the limit's queues.";
  return { ...notFound, message: `Queue "${ownNameOf(queue)}" has no limit "${use.name}". ${remedy}` };
}

/** Connects a job to the keys of its limits. */
export function joinLimits(state: State, job: Job): void {
  job.uses = (job.flow?.limits ?? []).map(({ name, key, cost = 1 }) => {
    return { key: keyNamed(limitNamed(state, namespaceOf(job.queue), name)!, key), cost, charged: 0 };
  });
}

const hasPatternFor = ({ namespace, settings }: Limit, queue: string): boolean =>
  settings.patterns.some((pattern) => matches({ pattern, namespace }, queue));
const lists = ({ namespace, settings }: Limit, queue: string): boolean =>
  namespace === namespaceOf(queue) && settings.queues.includes(queue);

/** Returns the limits that list a queue, or have a pattern that matches it. */
export function limitsOfQueue(state: State, queue: string): Limit[] {
  return state.limits.filter((limit) => lists(limit, queue) || hasPatternFor(limit, queue));
}

const names = (job: Job, limit: Limit): boolean => job.uses.some(({ key }) => key.limit === limit);
const isShared = ({ name }: Key): boolean => name === "";

/** Reports whether a job has named what keeps it out of the empty key of one of its queue's limits. */
function isExempt(job: Job, limit: Limit): boolean {
  return hasPatternFor(limit, job.queue) ? names(job, limit) : job.uses.some(({ key }) => lists(key.limit, job.queue));
}

/** Returns the keys of which a job takes one unit without naming them. */
export function sharedKeys(state: State, job: Job): Key[] {
  return limitsOfQueue(state, job.queue).flatMap((limit) => (isExempt(job, limit) ? [] : keyNamed(limit, "")));
}

const shares = (state: State, job: Job, key: Key): boolean =>
  isShared(key) && !state.swept.includes(job) && sharedKeys(state, job).includes(key);

/** In a queue where some jobs are exempt, the server counts only the waiting jobs without limits or a group. */
function sharedPending(state: State, key: Key): number {
  const isMixed = (queue: string) => state.unfinished().some((job) => job.queue === queue && isExempt(job, key.limit));
  return [...state.queues.values()]
    .flatMap(({ arrivals }) => arrivals)
    .filter((job) => shares(state, job, key) && !((job.flow?.group || job.flow?.limits.length) && isMixed(job.queue)))
    .length;
}

function capacityOf({ limit: { settings }, own }: Pick<Key, "limit" | "own">) {
  const hasOwnRate = own?.rate !== undefined;
  const rate = own?.rate ?? settings.rate;
  const periodMs = own?.periodMs || settings.periodMs || 1_000;
  const burst = own?.burst || (hasOwnRate ? 0 : settings.burst) || Math.ceil((rate * 100) / periodMs);
  const concurrency = own?.concurrency ?? settings.concurrency;
  return rate === 0 ? { concurrency, rate, periodMs: 0, burst: 0 } : { concurrency, rate, periodMs, burst };
}

const costOf = (job: Job, key: Key): number => job.uses.find((use) => use.key === key)?.cost ?? 0;
const jobsOf = (state: State, key: Key): Job[] => state.unfinished().filter((job) => costOf(job, key) > 0);
const holdersOf = (state: State, key: Key): Job[] =>
  state.unfinished().filter((job) => job.state === "active" && (costOf(job, key) > 0 || shares(state, job, key)));
const sum = (numbers: number[]): number => numbers.reduce((total, one) => total + one, 0);
const revokedUnits = (state: State, key: Key): number =>
  sum(state.revoked.flatMap(({ units }) => units).map((use) => (use.key === key ? use.cost : 0)));
export const unitsUsed = (state: State, key: Key): number =>
  sum(holdersOf(state, key).map((job) => costOf(job, key) || 1)) + revokedUnits(state, key);

export const pendingOf = (state: State, key: Key): number =>
  jobsOf(state, key).filter((job) => job.state === "pending").length + sharedPending(state, key);
export const hasUnfinishedJobs = (state: State, key: Key): boolean =>
  state
    .unfinished()
    .some((job) => costOf(job, key) > 0 || (isShared(key) && limitsOfQueue(state, job.queue).includes(key.limit)));
export const fullConcurrency = (key: Key): number => capacityOf(key).concurrency || Infinity;
const concurrencyNow = (key: Key): number => Math.min(fullConcurrency(key), key.breaker?.recoveryUnits ?? Infinity);

/** A job that costs more than the whole capacity runs alone. */
function hasRoom(state: State, key: Key, cost: number): boolean {
  const used = unitsUsed(state, key);
  return used === 0 || used + cost <= concurrencyNow(key);
}

const probeMsOf = (key: Key): number => key.breaker?.outage?.probeMs ?? 0;
const isFull = (state: State, key: Key): boolean => key.saver !== undefined || !hasRoom(state, key, 1);

/** Returns how long it takes until the key's bucket has one unit. */
function refillMs(key: Key): number {
  const { rate, periodMs, burst } = capacityOf(key);
  return rate === 0 ? 0 : Math.max(0, Math.ceil((key.spent - (burst - 1) * periodMs) / rate));
}

export function stateOf(state: State, key: Key): "paused" | "tripped" | "full" | "rate_limited" | "open" {
  if (key.pausedUntilMs > state.nowMs) return "paused";
  if (probeMsOf(key) > state.nowMs) return "tripped";
  if (isFull(state, key)) return "full";
  return refillMs(key) > 0 ? "rate_limited" : "open";
}

/** Returns how many jobs with a cost of 1 could start on a key at once. */
export function freeUnits(state: State, key: Key): number {
  if (stateOf(state, key) !== "open") return 0;
  const { rate, periodMs, burst } = capacityOf(key);
  const byRate = rate === 0 ? Infinity : Math.floor(burst - key.spent / periodMs);
  return Math.min(concurrencyNow(key) - unitsUsed(state, key), byRate, key.breaker?.outage ? 1 : Infinity);
}

/** Closes the keys that have no room for this job until they have. Returns whether there were any. */
export function saveRoom(state: State, job: Job): boolean {
  const short = job.uses.filter(({ key, cost }) => !hasRoom(state, key, cost));
  for (const { key } of short) key.saver = job;
  return short.length > 0;
}

/** Opens the keys whose large job now fits, or is no longer in line. */
export function stopSaving(state: State): void {
  for (const key of allKeys(state)) {
    const job = key.saver;
    if (!job) continue;
    const isInLine = state.queues.get(job.queue)?.arrivals.includes(job) || state.swept.includes(job);
    if (!isInLine || hasRoom(state, key, costOf(job, key))) key.saver = undefined;
  }
}

/** Shortens a debt so that the key opens within this time, and returns how many whole units that has forgiven. */
function forgive(key: Key, withinMs = 86_400_000): number {
  const { rate, periodMs, burst } = capacityOf(key);
  if (refillMs(key) <= withinMs) return 0;
  const before = key.spent;
  key.spent = (burst - 1) * periodMs + withinMs * rate;
  return Math.floor((before - key.spent) / periodMs);
}

/** Makes an attempt cost this many units in total. The bucket never gets more than full. */
function charge(use: Use, units: number): void {
  use.key.spent = Math.max(0, use.key.spent + (units - use.charged) * capacityOf(use.key).periodMs);
  use.charged = units - forgive(use.key);
}

export function chargeStart(state: State, job: Job): void {
  for (const use of [...job.uses, ...sharedKeys(state, job).map((key) => ({ key, cost: 1, charged: 0 }))]) {
    use.charged = 0;
    charge(use, use.cost);
    use.key.limit.starts++;
  }
}

/** Refills the buckets for the time that has passed since the previous entry. */
export function refill(state: State): void {
  for (const key of allKeys(state)) key.spent = Math.max(0, key.spent - state.elapsedMs * capacityOf(key).rate);
}

const useOf = (job: Job, name: string) => job.uses.find(({ key }) => key.limit.settings.name === name);

/** Returns an error if a report names a limit that the job does not use. */
export function strayReport(job: Job, reports: readonly LimitReport[] = []): Refused | undefined {
  const isStray = reports.some(({ name }) => !useOf(job, name));
  return isStray ? { kind: "refused", code: "invalid_argument", reason: "INVALID_VALUE" } : undefined;
}

export function applyReports(state: State, job: Job, reports: readonly LimitReport[] = []): void {
  for (const { name, cost, pauseMs } of reports) {
    const use = useOf(job, name)!;
    if (cost !== undefined) charge(use, cost);
    if (pauseMs > 0) use.key.pausedUntilMs = Math.max(use.key.pausedUntilMs, state.nowMs + pauseMs);
  }
}

/** Changes capacities. A debt keeps its size in units. */
function edit(state: State, limit: Limit, change: () => void): void {
  const debts = [...limit.keys.values()].map((key) => ({ key, before: capacityOf(key) }));
  change();
  for (const { key, before } of debts)
    if (key.spent > 0) key.spent = Math.ceil((key.spent * capacityOf(key).periodMs) / before.periodMs);
  for (const { key } of debts) forgive(key);
  stopSaving(state);
}

function putLimit(state: State, settings: CommandOf<"putLimit">): Outcome {
  const namespace = state.namespace || "default";
  const limit = limitNamed(state, namespace, settings.name) ?? { namespace, settings, starts: 0, keys: new Map() };
  if (!state.limits.includes(limit)) state.limits.push(limit);
  edit(state, limit, () => {
    limit.settings = settings;
    keyNamed(limit, "");
    for (const key of settings.breaker ? [] : limit.keys.values()) key.breaker = undefined;
  });
  return { kind: "limit", limit: limitRecord(state, limit) };
}

function deleteLimit(state: State, { name }: CommandOf<"deleteLimit">): Outcome {
  const limit = limitNamed(state, state.namespace || "default", name);
  if (!limit) return notFound;
  if ([...limit.keys.values()].some((key) => jobsOf(state, key).length > 0))
    return { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };
  state.limits.splice(state.limits.indexOf(limit), 1);
  return { kind: "done", status: "" };
}

function changeKey(state: State, command: CommandOf<"setLimitKey" | "pauseLimitKey" | "resumeLimitKey">): Outcome {
  const limit = limitNamed(state, state.namespace || "default", command.name);
  if (!limit) return notFound;
  const key = keyNamed(limit, command.key);
  if (command.verb === "resumeLimitKey") {
    key.pausedUntilMs = 0;
    forgive(key, 0);
  } else if (command.verb === "pauseLimitKey")
    key.pausedUntilMs = Math.max(key.pausedUntilMs, state.nowMs + (command.durationMs || Infinity));
  else {
    const { concurrency, rate, periodMs, burst } = command;
    const isEmpty = concurrency === undefined && rate === undefined && periodMs + burst === 0;
    edit(state, limit, () => {
      key.own = isEmpty ? undefined : { concurrency, rate, periodMs, burst };
    });
  }
  return { kind: "limitKey", key: keyRecord(state, key) };
}

function changeBreaker(state: State, command: CommandOf<"probeLimitKey" | "resetLimitKey">): Outcome {
  const limit = limitNamed(state, state.namespace || "default", command.name);
  if (!limit) return notFound;
  if (!limit.settings.breaker) return { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };
  const key = keyNamed(limit, command.key);
  if (command.verb === "resetLimitKey" && key.breaker) reset(state, key.breaker);
  else if (key.breaker?.outage) key.breaker.outage.probeMs = Math.min(probeMsOf(key), state.nowMs);
  stopSaving(state);
  return { kind: "limitKey", key: keyRecord(state, key) };
}

/** Reports whether a key changes by itself, because it has a debt, a pause that ends or a probe to come. */
export function isRecovering(state: State, key: Key): boolean {
  return (
    key.spent > 0 || probeMsOf(key) > state.nowMs || (key.pausedUntilMs > state.nowMs && key.pausedUntilMs < Infinity)
  );
}

/** Returns when a key's pause has ended and its bucket has a unit, or Infinity if it does not wait for either. */
export function opensMs(state: State, key: Key): number {
  const atMs = Math.max(key.pausedUntilMs, probeMsOf(key), state.nowMs + refillMs(key));
  return atMs > state.nowMs && !isFull(state, key) ? atMs : Infinity;
}

/** Returns the keys that the server shows. Apart from the empty key of each limit, all other keys must use no memory. */
export function keysInUse(state: State, limit: Limit): Key[] {
  return [...limit.keys.values()].filter(
    (key) =>
      (isShared(key) && limit.settings.patterns.length + sharedPending(state, key) > 0) ||
      key.own ||
      key.breaker ||
      key.spent > 0 ||
      key.pausedUntilMs > state.nowMs ||
      jobsOf(state, key).length + unitsUsed(state, key) > 0,
  );
}

export function keyRecord(state: State, key: Key): LimitKeyRecord {
  const holders = holdersOf(state, key).flatMap(({ id }) => (state.jobs.has(id) ? id : []));
  return {
    key: key.name,
    state: key.breaker?.outage && key.pausedUntilMs <= state.nowMs ? "tripped" : stateOf(state, key),
    ...capacityOf(key),
    unitsUsed: unitsUsed(state, key),
    pending: pendingOf(state, key),
    holders: holders.length < 10 ? holders.sort() : [],
    own: key.own,
    breaker: breakerRecord(key),
    version: "", // The server adds versions to what the engine returns.
  };
}

export function limitRecord(state: State, limit: Limit): LimitRecord {
  const keys = keysInUse(state, limit).map((key) => keyRecord(state, key));
  const count = (...states: string[]) => keys.filter((key) => states.includes(key.state)).length;
  return {
    name: limit.settings.name,
    queues: limit.settings.queues.map(ownNameOf),
    patterns: limit.settings.patterns,
    ...capacityOf({ limit }),
    unitsUsed: sum(keys.map((key) => key.unitsUsed)),
    pending: sum(keys.map((key) => key.pending)),
    openKeys: count("open"),
    fullKeys: count("full", "rate_limited"),
    pausedKeys: count("paused"),
    trippedKeys: count("tripped"),
    ...optionsOf(limit),
    starts: limit.starts,
    burstIsSet: limit.settings.burst > 0,
    version: "",
  };
}
