// The methods of `LimitService`. A limit belongs to the caller's namespace. An API key with a queue scope can see and
// change a limit only if the scope includes all queues that use it, because the limit's keys describe their jobs.

import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import {
  LimitKeyState,
  LimitService,
  type PutLimitRequest,
  PutLimitRequestSchema,
} from "@corvo/gen/corvo/v1/limit_pb.js";
import { commandFlags, isRefusal, quoted, type Refusal, refuse } from "@corvo/protocol";
import { command, query } from "../../core/feature.js";
import { memoryRefusal } from "../../core/memory.js";
import { quotaExceeded } from "../../core/quotas.js";
import { listedMax } from "../../core/reasons.js";
import { canAccess, findQueueNamed, isVisible, nameRefusal, patternRefusal, qualifierEnd } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encode, encodeUtf8, equalBytes, textOf } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import type { Queue } from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import { nameFor, ownNameFor, type Tenant, tenantOf } from "../../core/tenant.js";
import { notePause, noteResume, type Pausable, pauseIdOf, pauseOf } from "../../lifecycle/pauses.js";
import { describeBreaker, keyOfBreaker, remember, resetBreaker } from "./breaker.js";
import { none } from "./columns.js";
import {
  applyChanges,
  capacityOf,
  debtOf,
  extendPause,
  findOrAddKey,
  fullCapacityOf,
  hasOwnCapacity,
  msUntilUnit,
  refreshKey,
  removeBreaker,
  resumeKey,
  settingsOfKey,
} from "./keys.js";
import { pendingOfKey, sharedPending } from "./scheduler.js";
import { quotasOfOthers, rankByPending, settingsRefusal } from "./settings.js";
import { bindLimit, hidesSharedKey, sharedHolders } from "./shared-keys.js";
import { type Capacity, type FlowState, flowOf, type Limit, unitsMax } from "./state.js";
import { type Breaker, keyTimerTable, limitTable } from "./tables.js";

const { method } = LimitService;
/** A namespace can have this many limits. */
const limitsMax = 1000;
/** This many of them can have patterns, which bounds the work for each job and for each new queue. */
const patternLimitsMax = 100;
const periodMsMax = 86_400_000;

export const limitCommands = [
  command(method.putLimit, putLimit),
  command(method.deleteLimit, (s, { name }) => {
    const flow = flowOf(s);
    const limit = findLimitToChange(s, name);
    if (isRefusal(limit)) return limit;
    if (limit.jobs > 0)
      return refuse(
        "WRONG_STATE",
        `The limit ${quoted(name)} cannot be deleted, because ${limit.jobs === 1 ? "1 unfinished job uses" : `${limit.jobs} unfinished jobs use`} it. Wait until these jobs have finished, or cancel them.`,
      );
    limit.row.isDeleted = true;
    flow.limitsByName.get(limit.namespace)!.delete(name);
    bindLimit(flow, limit);
    applyChanges(flow, limit);
    return {};
  }),
  command(method.setLimitKey, (s, request) => {
    const flow = flowOf(s);
    const { keys } = flow;
    const { concurrency = none, rate = none, periodMs, burst } = request;
    const limit = findLimitToChange(s, request.name);
    if (isRefusal(limit)) return limit;
    const refusal = capacityRefusal({ concurrency, rate: rate === none ? limit.capacity.rate : rate, periodMs, burst });
    if (refusal !== undefined) return refusal;
    const isSetting = concurrency !== none || rate !== none || periodMs > 0 || burst > 0;
    return changeKey(s, limit, request.key, isSetting, (key) => {
      const before = settingsOfKey(flow, key);
      keys.ownConcurrency.set(key, concurrency);
      keys.ownRate.set(key, rate);
      keys.ownPeriodMs.set(key, Number(periodMs));
      keys.ownBurst.set(key, burst);
      for (const value of [concurrency, rate, Number(periodMs), burst]) s.hash.mix(Hashed.pagedTable, 0, value + 1);
      flow.countSettings(limit.namespace, settingsOfKey(flow, key) - before);
    });
  }),
  command(method.pauseLimitKey, (s, { name, key, durationMs }) => {
    const untilMs = durationMs > 0 ? s.logTimeMs + Number(durationMs) : Infinity;
    const limit = findLimitToChange(s, name);
    if (isRefusal(limit)) return limit;
    return changeKey(s, limit, key, true, (row) => {
      extendPause(flowOf(s), row, untilMs, true);
      notePause(s, pausableKey(limit, key));
    });
  }),
  command(method.resumeLimitKey, (s, { name, key, pauseId }) => {
    const limit = findLimitToChange(s, name);
    if (isRefusal(limit)) return limit;
    const known = flowOf(s).keys.find(limit.serial, encodeUtf8(key));
    // A pause that has expired leaves its ID behind, but there is nothing left to protect.
    const isPaused = known !== none && pauseIdOfKey(flowOf(s), known) !== undefined;
    const refusal = noteResume(s, pausableKey(limit, key), isPaused ? pauseId : "");
    return refusal ?? changeKey(s, limit, key, false, (row) => resumeKey(flowOf(s), row));
  }),
  command(method.probeLimitKey, (s, { name, key }) =>
    changeBreaker(s, name, key, (breaker) => {
      if (breaker.isTripped) breaker.probeMs = Math.min(breaker.probeMs, s.logTimeMs);
    }),
  ),
  command(method.resetLimitKey, (s, { name, key }) =>
    changeBreaker(s, name, key, (breaker) => resetBreaker(s, breaker)),
  ),
];

export const limitQueries = [
  query(method.getLimit, (s, tenant, { name }) => {
    const limit = findLimit(s, tenant, name);
    return isRefusal(limit) ? limit : { limit: describeLimit(flowOf(s), limit), logIndex: BigInt(s.appliedIndex) };
  }),
  query(method.listLimits, (s, tenant) => {
    const all = [...(flowOf(s).limitsByName.get(tenant.namespace)?.values() ?? [])];
    const visible = all.filter((limit) => isInScope(tenant, limit)).sort((a, b) => (a.name < b.name ? -1 : 1));
    return { limits: visible.map((limit) => describeLimit(flowOf(s), limit)), logIndex: BigInt(s.appliedIndex) };
  }),
  query(method.listLimitKeys, (s, tenant, request, nowMs) => {
    const flow = flowOf(s);
    const limit = findLimit(s, tenant, request.name);
    if (isRefusal(limit)) return limit;
    const logIndex = BigInt(s.appliedIndex);
    if (request.key !== undefined)
      return { keys: [describeKeyNamed(flow, tenant, limit, request.key, nowMs)], logIndex };
    const hidden = hidesSharedKey(flow, limit, nowMs) ? limit.sharedKey : none;
    const { rows, sampled } = rankByPending(flow.keys, limit.serial, request.limit, hidden);
    return { keys: rows.map((key) => describeKey(flow, tenant, key, nowMs)), sampled, logIndex };
  }),
];

export function isInScope({ inScope }: Tenant, limit: Limit): boolean {
  return (
    inScope === undefined ||
    [...limit.queues, ...limit.settings.patterns, ...limit.jobsByQueue.keys()].every((queue) => inScope(queue))
  );
}

function findLimit(s: State, tenant: Tenant, name: string): Limit | Refusal {
  const limit = flowOf(s).findLimit(tenant.namespace, name);
  if (limit === undefined) return refuse("NOT_FOUND", `The limit ${quoted(name)} does not exist.`, { field: "name" });
  return scopeRefusal(tenant, limit) ?? limit;
}

function findLimitToChange(s: State, name: string): Limit | Refusal {
  const limit = findLimit(s, s.tenant, name);
  return isRefusal(limit) ? limit : (permissionRefusal(s, limit.hasPatterns, "name") ?? limit);
}

/** A limit with patterns can slow down or stop whole queues, so it needs the same permission as their settings. */
function permissionRefusal(s: State, hasPatterns: boolean, field: string): Refusal | undefined {
  if (!hasPatterns || (s.command.flags & commandFlags.cannotConfigureQueues) === 0) return undefined;
  const message =
    "A limit with patterns applies to whole queues, so this request needs the permission queues:configure. Use the role operator, or add the permission to a custom role.";
  return refuse("FORBIDDEN", message, { field });
}

function scopeRefusal(tenant: Tenant, limit: Limit): Refusal | undefined {
  if (isInScope(tenant, limit)) return undefined;
  const message = `The limit ${quoted(limit.name)} applies to a queue outside the key's queue scope. Use a key whose scope includes all of the limit's queues, and those whose jobs still use it.`;
  return refuse("FORBIDDEN", message, { field: "name" });
}

function putLimit(s: State, request: PutLimitRequest) {
  const flow = flowOf(s);
  const { name, concurrency, rate, periodMs, burst } = request;
  const { breaker, breakerFailures, breakerGiveUpMs } = request;
  const { namespace } = s.tenant;
  const known = flow.findLimit(namespace, name);
  const queues = ownQueueNames(s, request.queues);
  if (isRefusal(queues)) return queues;
  const patterns = [...new Set(request.patterns)];
  const refusal =
    permissionRefusal(s, patterns.length > 0, "patterns") ??
    permissionRefusal(s, known?.hasPatterns === true, "name") ??
    coverageRefusal(s, request, known) ??
    capacityRefusal(request) ??
    (s.level >= 2 ? breakerRefusal(request) : undefined) ??
    (known ? scopeRefusal(s.tenant, known) : limitsRefusal(s, namespace));
  if (refusal !== undefined) return refusal;
  const ofBreaker = s.level >= 2 ? { breaker, breakerFailures, breakerGiveUpMs } : {};
  const value = encode(PutLimitRequestSchema, { queues, patterns, concurrency, rate, periodMs, burst, ...ofBreaker });
  // Only the names of queues take much room, and operators must be able to change a capacity when memory is full.
  const grows =
    queues.some((queue) => !known?.queues.has(queue)) ||
    patterns.some((one) => !known?.settings.patterns.includes(one));
  const full = grows ? memoryRefusal(s, namespace) : undefined;
  if (full !== undefined) return full;
  if (known === undefined) {
    flow.timerRow ??= keyTimerTable.add(s, noNamespace, "");
    const limit = flow.indexLimit(limitTable.add(s, namespace, name, value));
    bindLimit(flow, limit);
    return { limit: describeLimit(flow, limit) };
  }
  const stored = known.row.bytes;
  if (!equalBytes(stored, value)) {
    known.row.bytes = value;
    known.row.version++;
    known.reload();
    bindLimit(flow, known);
    applyChanges(flow, known);
  }
  return { limit: describeLimit(flow, known) };
}

/** Rejects a limit that no job could use, or that reaches beyond the key's scope. */
function coverageRefusal(
  s: State,
  { queues, patterns }: PutLimitRequest,
  known: Limit | undefined,
): Refusal | undefined {
  if (queues.length + patterns.length === 0)
    return refuse("REQUIRED", 'A limit needs at least one entry in "queues" or "patterns".', { field: "queues" });
  if (patterns.length > 0 && !known?.hasPatterns) {
    const others = [...(flowOf(s).limitsByName.get(s.tenant.namespace)?.values() ?? [])];
    const message = `A namespace can have ${patternLimitsMax} limits with patterns. Delete one of them, or use "queues".`;
    if (others.filter((limit) => limit.hasPatterns).length >= patternLimitsMax)
      return refuse("INVALID_VALUE", message, { field: "patterns" });
  }
  const at = queues.findIndex(
    (name) => name.includes("*") && !known?.queues.has(name) && !findQueueNamed(s, s.tenant, name),
  );
  if (at !== -1) {
    const message = `There is no queue named ${quoted(queues[at])}. To select queues by a wildcard, list it in "patterns".`;
    return refuse("NOT_FOUND", message, { field: `queues[${at}]` });
  }
  return patterns.map((pattern, i) => patternRefusal(s.tenant, pattern, "change", `patterns[${i}]`)).find(isRefusal);
}

/** Returns the names of a limit's queues without their namespace prefix and without duplicates. */
function ownQueueNames(s: State, names: readonly string[]): string[] | Refusal {
  const own = new Set<string>();
  for (const [i, name] of names.entries()) {
    const field = `queues[${i}]`;
    const refusal = nameRefusal(s, name, field);
    if (refusal !== undefined) return refusal;
    const ownName = ownNameFor(s, tenantOf(s.tenant.namespace), name);
    const bytes = encodeUtf8(ownName);
    if (s.tenant.allNamespaces && qualifierEnd(bytes) !== -1) {
      const message = `The queue ${quoted(name)} is in another namespace than the limit. Select the queue's namespace with --namespace or the X-Corvo-Namespace header.`;
      return refuse("INVALID_VALUE", message, { field });
    }
    own.add(ownName);
  }
  return [...own];
}

function capacityRefusal(given: Omit<Capacity, "periodMs"> & { periodMs: bigint }): Refusal | undefined {
  const { concurrency, rate, periodMs, burst } = given;
  // Validation has checked the ranges too, but a bad log entry must do no harm.
  if (Math.max(concurrency, rate, burst) > unitsMax || periodMs < 0 || periodMs > periodMsMax)
    return refuse("INVALID_VALUE", `A limit can have up to ${unitsMax} units, and a period of up to a day.`);
  const field = periodMs > 0 ? "period_ms" : burst > 0 ? "burst" : undefined;
  if (rate > 0 || field === undefined) return undefined;
  return refuse("INVALID_VALUE", `The field "${field}" needs a rate limit. Set "rate" too, or omit "${field}".`, {
    field,
  });
}

function breakerRefusal({ breaker, breakerFailures, breakerGiveUpMs }: PutLimitRequest): Refusal | undefined {
  const field = breakerFailures > 0 ? "breaker_failures" : breakerGiveUpMs > 0 ? "breaker_give_up_ms" : undefined;
  if (breaker || field === undefined) return undefined;
  const message = `The field "${field}" needs a circuit breaker. Set "breaker" too, or omit "${field}".`;
  return refuse("INVALID_VALUE", message, { field });
}

function limitsRefusal(s: State, namespace: number): Refusal | undefined {
  const own = flowOf(s).limitsByName.get(namespace)?.size ?? 0;
  const { ofOthers } = limitTable.share(s, namespace);
  const name = s.namespaceNames[namespace] ?? "";
  return quotaExceeded("limits", name, own, limitsMax, ofOthers, limitsMax * quotasOfOthers);
}

/** Changes one key and describes the result. `isSetting` says that the key then counts towards the quota of settings. */
function changeKey(s: State, limit: Limit | Refusal, name: string, isSetting: boolean, change: (key: number) => void) {
  if (isRefusal(limit)) return limit;
  const flow = flowOf(s);
  const bytes = encodeUtf8(name);
  const known = flow.keys.find(limit.serial, bytes);
  const isNewSetting = isSetting && (known === none || settingsOfKey(flow, known) === 0);
  const refusal = isNewSetting ? settingsRefusal(flow, limit.namespace, known === none) : undefined;
  if (refusal !== undefined) return refusal;
  const key = findOrAddKey(flow, limit, bytes);
  change(key);
  refreshKey(flow, key);
  return { key: describeKeyNamed(flow, s.tenant, limit, name, s.logTimeMs) };
}

const pausableKey = ({ namespace, name: limit }: Limit, name: string): Pausable => ({
  kind: "key",
  namespace,
  name,
  limit,
});

/** A key that waits for its rate limit has an ID too, because resuming it would also end a newer pause. */
export function pauseIdOfKey(flow: FlowState, key: number): string | undefined {
  const state = flow.keys.state.get(key);
  if (state !== LimitKeyState.PAUSED && state !== LimitKeyState.RATE_LIMITED) return undefined;
  return pauseIdOf(flow.s, pausableKey(flow.limitOf(key), flow.keys.name(key)));
}

export function pauseOfKey(flow: FlowState, key: number) {
  if (flow.keys.state.get(key) !== LimitKeyState.PAUSED) return undefined;
  return pauseOf(flow.s, pausableKey(flow.limitOf(key), flow.keys.name(key)));
}

function changeBreaker(s: State, name: string, key: string, change: (breaker: Breaker) => void) {
  if (s.level < 2) return refuse("UNSUPPORTED", "Circuit breakers need engine level 2.");
  const limit = findLimitToChange(s, name);
  if (isRefusal(limit)) return limit;
  if (limit.breakerOptions === undefined)
    return refuse("WRONG_STATE", `The limit ${quoted(name)} has no circuit breaker.`, { field: "name" });
  return changeKey(s, limit, key, false, (row) => {
    const breaker = limit.breakerOf(row);
    if (breaker !== undefined) change(breaker);
  });
}

/** Forgets a key that has had no news. While jobs wait, as for a worker or a late retry, its outage may still be going on. */
export function forgetBreaker(s: State, breaker: Breaker): void {
  const flow = flowOf(s);
  const key = keyOfBreaker(flow, breaker);
  const limit = flow.limitOf(key);
  const hasJobs = (queue: Queue): boolean => queue.count.some((jobs) => jobs > 0);
  const isInUse = flow.keys.jobs.get(key) > 0 || (key === limit.sharedKey && limit.boundQueues.keys().some(hasJobs));
  if (breaker.isTripped ? isInUse : pendingOfKey(flow, key) > 0) return remember(s, breaker);
  removeBreaker(limit, key);
  refreshKey(flow, key);
}

function describeCapacity({ concurrency, rate, periodMs, burst }: Capacity) {
  return { concurrency, rate, periodMs: BigInt(periodMs), burst };
}

/** The API shows a key as tripped even while it is open for a probe. */
function shownStateOf({ keys }: FlowState, limit: Limit, key: number): LimitKeyState {
  const state = keys.state.get(key);
  return state !== LimitKeyState.PAUSED && limit.breakerOf(key)?.isTripped ? LimitKeyState.TRIPPED : state;
}

/** Returns the number of a limit's keys in each `LimitKeyState`, as far as the API shows them. */
function shownKeysByState(flow: FlowState, limit: Limit): Int32Array {
  const counts = limit.keysByState.slice();
  if (hidesSharedKey(flow, limit, flow.s.logTimeMs)) counts[flow.keys.state.get(limit.sharedKey)]--;
  for (const key of limit.breakers.keys()) {
    counts[flow.keys.state.get(key)]--;
    counts[shownStateOf(flow, limit, key)]++;
  }
  return counts;
}

function describeLimit(flow: FlowState, limit: Limit) {
  const keysByState = shownKeysByState(flow, limit);
  return {
    name: limit.name,
    queues: limit.settings.queues,
    patterns: limit.settings.patterns,
    ...describeCapacity(limit.capacity),
    burstIsSet: limit.settings.burst > 0,
    unitsUsed: BigInt(limit.unitsUsed),
    pending: BigInt(limit.pending + sharedPending(limit)),
    openKeys: BigInt(keysByState[LimitKeyState.OPEN]),
    fullKeys: BigInt(keysByState[LimitKeyState.FULL] + keysByState[LimitKeyState.RATE_LIMITED]),
    pausedKeys: BigInt(keysByState[LimitKeyState.PAUSED]),
    trippedKeys: BigInt(keysByState[LimitKeyState.TRIPPED]),
    starts: BigInt(limit.row.starts),
    breaker: limit.breakerOptions !== undefined,
    breakerFailures: limit.breakerOptions?.failures ?? 0,
    breakerGiveUpMs: BigInt(limit.breakerOptions?.giveUpMs ?? 0),
  };
}

function describeKeyNamed(flow: FlowState, tenant: Tenant, limit: Limit, name: string, nowMs: number) {
  const key = flow.keys.find(limit.serial, encodeUtf8(name));
  if (key !== none) return describeKey(flow, tenant, key, nowMs);
  return { key: name, state: LimitKeyState.OPEN, ...describeCapacity(limit.capacity) };
}

function describeKey(flow: FlowState, tenant: Tenant, key: number, nowMs: number) {
  const { keys } = flow;
  const limit = flow.limitOf(key);
  const overridden = hasOwnCapacity(flow, key);
  const optional = (value: number): number | undefined => (value === none ? undefined : value);
  const own = {
    concurrency: optional(keys.ownConcurrency.get(key)),
    rate: optional(keys.ownRate.get(key)),
    periodMs: BigInt(keys.ownPeriodMs.get(key)),
    burst: keys.ownBurst.get(key),
  };
  const opensMs = opensAtMs(flow, key, nowMs);
  const pause = pauseOfKey(flow, key);
  return {
    key: keys.name(key),
    state: shownStateOf(flow, limit, key),
    ...describeCapacity(fullCapacityOf(flow, key)),
    overridden,
    own: overridden ? own : undefined,
    unitsUsed: BigInt(keys.unitsUsed.get(key)),
    pending: BigInt(pendingOfKey(flow, key)),
    opensAt: opensMs === undefined ? undefined : timestampFromMs(opensMs),
    holders: holdersOf(flow, tenant, key),
    pauseId: pauseIdOfKey(flow, key),
    pausedBy: pause?.actor,
    pausedAt: pause && timestampFromMs(pause.atMs),
    breaker: describeBreaker(limit, key),
  };
}

/** Returns when a key's pause, breaker and rate limit all let jobs start, or undefined if the key is not waiting for a time. */
export function opensAtMs(flow: FlowState, key: number, nowMs: number): number | undefined {
  const { keys } = flow;
  const state = keys.state.get(key);
  if (state === LimitKeyState.OPEN || state === LimitKeyState.FULL || keys.timerMs.get(key) === 0) return undefined;
  const capacity = capacityOf(flow, key);
  const waitMs = msUntilUnit(capacity, debtOf(flow, key, capacity, nowMs));
  const breaker = flow.limitOf(key).breakerOf(key);
  const probeMs = breaker?.isTripped ? breaker.probeMs : 0;
  return Math.max(keys.timerMs.get(key), probeMs, waitMs === 0 ? 0 : nowMs + waitMs);
}

/** At most this many of a key's running jobs are searched for those that the caller may see. */
const holdersSearched = 1000;

function* runningJobsOf(flow: FlowState, key: number): Iterable<{ row: number; cost: number }> {
  const { tickets, uses } = flow;
  for (const use of flow.holders.items(key, holdersSearched))
    yield { row: tickets.job.get(uses.ticket.get(use)), cost: uses.cost.get(use) };
  const limit = flow.limitOf(key);
  if (key !== limit.sharedKey) return;
  const busy = [...limit.boundQueues.keys()].filter((queue) => limit.boundQueues.get(queue)! > 0);
  for (const queue of busy.sort((a, b) => a.serial - b.serial))
    for (const row of sharedHolders(flow, limit, queue)) yield { row, cost: 1 };
}

/** Returns some of the running jobs that use a key. Those that name it come first, in the order of their starts. */
export function holdersOf(flow: FlowState, tenant: Tenant, key: number) {
  const { s } = flow;
  let searched = 0;
  const holders: { jobId: string; queue: string; workerId: string; cost: number; startedMs: number }[] = [];
  for (const { row, cost } of runningJobsOf(flow, key)) {
    if (searched++ === holdersSearched) break;
    const queue = s.queueOfJob(row);
    if (!isVisible(s, row) || !canAccess(tenant, queue)) continue;
    const worker = s.workers.byNumber[s.jobs.worker(row)];
    const workerId = worker === undefined ? "" : textOf(worker.name, 0, worker.idBytes);
    holders.push({
      jobId: s.jobId(row),
      queue: nameFor(tenant, queue),
      workerId,
      cost,
      startedMs: s.jobs.startedMs(row),
    });
    if (holders.length === listedMax) break;
  }
  return holders;
}

/** The totals of one limit, for metrics. */
export interface LimitMetrics {
  namespace: string;
  name: string;
  unitsUsed: number;
  pending: number;
  /** The number of keys in each state. */
  keys: { open: number; full: number; rate_limited: number; paused: number; tripped: number };
  starts: number;
}

/** Yields the limits of all namespaces, oldest first. */
export function* limitMetrics(s: State): Generator<LimitMetrics> {
  for (const limit of flowOf(s).limits.values()) {
    const { row, namespace, name, unitsUsed } = limit;
    const pending = limit.pending + sharedPending(limit);
    if (row.isDeleted) continue;
    const [, open, full, rate_limited, paused, tripped] = shownKeysByState(flowOf(s), limit);
    const keys = { open, full, rate_limited, paused, tripped };
    yield { namespace: s.namespaceNames[namespace], name, unitsUsed, pending, keys, starts: row.starts };
  }
}

/** Describes each limit that has tripped keys, by the key that has been tripped for the longest. */
export function trippedLimits(s: State, tenant: Tenant) {
  const flow = flowOf(s);
  return [...flow.limits.values()].flatMap((limit) => {
    const tripped = [...limit.breakers].filter(([key]) => shownStateOf(flow, limit, key) === LimitKeyState.TRIPPED);
    const isOwn = tenant.allNamespaces || limit.namespace === tenant.namespace;
    if (tripped.length === 0 || limit.row.isDeleted || !isOwn || !isInScope(tenant, limit)) return [];
    const [, oldest] = tripped.reduce((a, b) => (b[1].trippedMs < a[1].trippedMs ? b : a));
    return {
      name: limit.name,
      /** It is empty for the caller's own namespace. */
      namespace: limit.namespace === tenant.namespace ? "" : s.namespaceNames[limit.namespace],
      keys: tripped.length,
      pending: tripped.reduce((sum, [key]) => sum + pendingOfKey(flow, key), 0),
      key: oldest.key,
      error: textOf(oldest.bytes),
      trippedMs: oldest.trippedMs,
      probeMs: oldest.probeMs,
    };
  });
}
