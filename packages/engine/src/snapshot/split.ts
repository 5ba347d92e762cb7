// Restoring a backup into several shards.
//
// A backup of one shard is split by namespace. `planSplit` gives each namespace a shard and converts what only a single
// shard can have. Each shard then starts from a copy of that state, removes the namespaces of the others (`keepOwnPart`)
// and rebuilds its archive. All IDs stay the same. The recent events stay in every shard, because their numbers can have
// no gaps; callers see only those of their own namespace.
//
// The parts of a backup of several shards need no split, but they can be from different moments. `reconcile` fixes that.
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { limits, namespaceIn } from "@corvo/protocol";
import { batchesRestored } from "../batch/batch.js";
import {
  budgetKey,
  budgetsChanged,
  findBudget,
  makeBudgetKey,
  namespaceOfBudget,
  Scope,
  scopeOfBudget,
  targetBytesOf,
  targetOf,
} from "../budget/budget-keys.js";
import { BudgetInt, BudgetNum, dayOf, scopeNames } from "../budget/budgets.js";
import { releaseLater } from "../budget/holds.js";
import { spentToday } from "../budget/ledger.js";
import { countTagBudgets } from "../budget/tag-budgets.js";
import { cancelTasksOfAllNamespaces } from "../bulk/bulk.js";
import { sweepJobsMax } from "../limits.js";
import { depthsRestored } from "../queue/depth.js";
import { schedulesRestored } from "../schedule/schedule.js";
import { isFinished } from "../state/archive-record.js";
import { textOf } from "../state/command.js";
import { leave } from "../state/lists.js";
import { defaultNamespace, queuesOf } from "../state/namespace-quotas.js";
import { emptiestShard } from "../state/placement.js";
import { findQueueByFullName, tenantOfJob } from "../state/resolve.js";
import { serverSettingsBytes, serverSettingsVersion, setServerSettingsVersion } from "../state/server-settings.js";
import type { State } from "../state/state.js";
import { numberedNamespace, unknownNamespace } from "../state/tenant.js";
import type { ArchivePlace } from "../tables/archive.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { wholeServer } from "../tables/entity-counts.js";
import { countedAs, forget } from "../transitions/finish.js";
import { addFollowersOfSweep } from "../transitions/run-continuations.js";
import { DeliveryNum, deliveryText, WebhookNum } from "../webhook/outbox.js";

/** The state cannot become that of several shards without losing something. The message says why. */
export class SplitImpossible extends Error {
  override name = "SplitImpossible";
}

export interface SplitPlan {
  /** The shard of each namespace, including `default`. */
  shards: ReadonlyMap<string, number>;
  /** What the operator must know, because it works differently after the split. */
  warnings: string[];
}

const encoder = new TextEncoder();
const nothing = new Uint8Array(0);

/** Prepares the state of a server with one shard. Throws `SplitImpossible`. */
export function planSplit(s: State, shardCount: number): SplitPlan {
  if (serverSettingsBytes(s) > limits.serverSettingsBytesMax)
    throw new SplitImpossible(
      `its server-wide webhooks and approval policies take more than ${limits.serverSettingsBytesMax / 2 ** 20} MiB`,
    );
  while (s.garbage.rows > 0 || s.garbage.dying.length > 0) {
    s.garbage.sweep(s, sweepJobsMax);
    addFollowersOfSweep(s);
    s.outbox.flush();
  }
  const warnings = rowsOf(s, EntityKind.budget).flatMap((row) =>
    namespaceOfBudget(s, row) === "" ? convertBudget(s, row) : [],
  );
  // A budget can name a namespace that has never been used.
  for (const row of rowsOf(s, EntityKind.budget)) ensureNumber(s, namespaceOfBudget(s, row));
  for (const id of cancelTasksOfAllNamespaces(s))
    warnings.push(`the bulk task ${id} covers all namespaces and is cancelled; start it again in each namespace`);

  const shards = new Map<string, number>();
  const counts = new Array<number>(shardCount).fill(0);
  const [ofDefault, ...others] = linkedNamespaces(s);
  for (const names of [ofDefault, ...others.sort((a, b) => b.length - a.length)]) {
    const shard = emptiestShard(counts);
    counts[shard] += names.length;
    for (const name of names) shards.set(name, shard);
    if (names.length > 1)
      warnings.push(
        `the namespaces ${names.join(", ")} all stay in shard ${shard}, because a batch or a unique key links their jobs`,
      );
  }
  return { shards, warnings };
}

function ensureNumber(s: State, namespace: string): void {
  const name = encoder.encode(namespace);
  if (numberedNamespace(s, name, 0, name.length) === unknownNamespace)
    throw new SplitImpossible(`there is no room for the namespace ${namespace}`);
}

/** Gives a server-wide budget to the namespace of its queue, or else to `default`. Returns the warning about that. */
function convertBudget(s: State, old: number): string {
  const { entities: e } = s;
  const scope = scopeOfBudget(s, old);
  const target = targetBytesOf(s, old);
  const owner = (scope === Scope.queue && namespaceIn(targetOf(s, old))) || defaultNamespace;
  const name = scope === Scope.global ? "global budget" : `budget for the ${scopeNames[scope]} "${targetOf(s, old)}"`;
  if (findBudget(s, scope, target, encoder.encode(owner)) !== -1)
    throw new SplitImpossible(
      `both the server and the namespace ${owner} have a ${name}, and only one of them can stay`,
    );
  const row = e.add(
    EntityKind.budget,
    noNamespace,
    budgetKey,
    0,
    makeBudgetKey(scope, target, encoder.encode(owner)),
    nothing,
    0,
    0,
  );
  for (const i of Object.values(BudgetNum)) e.setNum(row, i, e.num(old, i));
  for (const i of Object.values(BudgetInt)) e.setInt4(row, i, e.int4(old, i));
  e.setDue(row, e.dueMs(old));
  e.remove(old);
  budgetsChanged(s, owner, 1);
  if (scope === Scope.global) {
    e.setNum(row, BudgetNum.spent, spentToday(s, undefined, queuesOf(owner)));
    e.setNum(row, BudgetNum.day, dayOf(s.logTimeMs));
  }
  const effect = scope === Scope.queue ? "whose admins can change it" : "and no longer limits other namespaces";
  return `the server-wide ${name} now belongs to the namespace ${owner}, ${effect}`;
}

/**
 * Groups the namespaces that must stay together, starting with the group of `default`. An admin can link them in two ways:
 * with a batch that has live jobs of another namespace, or by moving a live job that holds a unique key.
 */
function linkedNamespaces(s: State): string[][] {
  const { entities, jobs, locks } = s;
  const groups = s.namespaceNames.map((_, number) => [number]);
  const link = (a: number, b: number): void => {
    if (groups[a] === groups[b]) return;
    const joined = [...groups[a], ...groups[b]];
    for (const number of joined) groups[number] = joined;
  };
  for (const row of liveRows(s)) {
    const { namespace } = tenantOfJob(s, row);
    const batch = entities.bySerial(EntityKind.batch, jobs.batch(row));
    if (batch !== -1) link(namespace, entities.namespace(batch));
    const lock = jobs.lock(row);
    if (lock !== -1 && !locks.isFree(lock) && locks.seq(lock) === jobs.seq(row)) link(namespace, locks.namespace(lock));
  }
  return [...new Set(groups)].map((group) => group.map((number) => s.namespaceNames[number]).sort());
}

function* liveRows({ jobs }: State): Generator<number> {
  for (let row = 0; row < jobs.rows; row++) if (jobs.state(row) !== 0) yield row;
}

function rowsOf({ entities }: State, kind: number): number[] {
  const rows: number[] = [];
  for (let row = entities.first(kind); row !== -1; row = entities.following(row)) rows.push(row);
  return rows;
}

/**
 * Removes everything that belongs to other shards, and all finished jobs. Returns the function that adds a finished job
 * again if its queue is in this shard.
 */
export function keepOwnPart(s: State, plan: SplitPlan): (record: Uint8Array, place: ArchivePlace) => void {
  const { entities, locks, queues, placement } = s;
  const { shard, shards } = placement;
  // Numbers that this shard gives out from now on have its own remainder, and are above all numbers in the backup.
  const nextOwn = (number: number): number => number + ((shard - (number % shards) + shards) % shards);
  s.lastSeq = nextOwn(s.lastSeq);
  entities.lastSerial = nextOwn(entities.lastSerial);
  placement.reassign(entities, plan.shards);
  const isOwn = (namespace: number): boolean => plan.shards.get(s.namespaceNames[namespace]) === shard;

  for (const row of liveRows(s)) {
    if (isOwn(tenantOfJob(s, row).namespace)) continue;
    leave(s, row);
    forget(s, row);
  }
  for (let lock = 0; lock < locks.rows; lock++)
    if (!locks.isFree(lock) && !isOwn(locks.namespace(lock))) locks.remove(lock);
  for (const worker of s.workers.byNumber) if (worker?.jobs === 0 && !isOwn(worker.namespace)) s.workers.remove(worker);
  s.remembered.keepOnly(isOwn);
  // The statistics of destroyed queues no longer have a namespace, so they stay in shard 0.
  s.counters.keepOnly((serial) => isOwn(s.queueBySerial(serial)?.namespace ?? 0), s.queueBySerial);
  for (const queue of [...queues.bySerial.values()]) {
    queue.completed = queue.dead = queue.cancelled = queue.depthMax = 0; // These are computed again below.
    if (isOwn(queue.namespace)) continue;
    queues.destroy(queue);
    queues.recycle(queue);
  }

  countAllBudgets(s, -1);
  for (const kind of Object.values(EntityKind))
    for (const row of rowsOf(s, kind)) if ((shardOfEntity(s, plan, row) ?? shard) !== shard) entities.remove(row);
  countAllBudgets(s, 1);
  if (entities.count(EntityKind.budgetHold) > 0) releaseLater(s); // The budget that held a job may no longer apply.
  countDeliveries(s);
  batchesRestored(s);
  schedulesRestored(s);
  depthsRestored(s);
  return restartArchive(s);
}

/** The only shard that keeps an entity. Undefined: every shard keeps it. */
function shardOfEntity(s: State, { shards }: SplitPlan, row: number): number | undefined {
  const { entities } = s;
  const kind = entities.kind(row);
  // A hold was removed with its job. Every shard keeps all namespace numbers, because they can have no gaps.
  if (kind === EntityKind.budgetHold || kind === EntityKind.namespaceNumber) return undefined;
  if (kind === EntityKind.audit) return 0;
  if (kind === EntityKind.budget) return shards.get(namespaceOfBudget(s, row));
  // Keys, roles and settings are stored under the number of `default`, so they stay in shard 0.
  if (entities.namespace(row) !== wholeServer) return shards.get(s.namespaceNames[entities.namespace(row)]);
  if (kind !== EntityKind.webhookDelivery) return undefined;
  // A delivery goes with its queue, so that the receiver gets it before the later events of the same job.
  const { buf, queueStart, queueEnd } = deliveryText.read(entities.textOf(row));
  return shards.get(namespaceIn(textOf(buf, queueStart, queueEnd))) ?? 0;
}

/** Adds all budgets to the settings that count them, or takes them out. */
function countAllBudgets(s: State, by: 1 | -1): void {
  for (const row of rowsOf(s, EntityKind.budget)) {
    budgetsChanged(s, namespaceOfBudget(s, row), by);
    if (scopeOfBudget(s, row) === Scope.tag) countTagBudgets(s, by);
  }
}

/** The server adds up the counters of a server-wide webhook over all shards, so only shard 0 keeps its history. */
function countDeliveries(s: State): void {
  const { entities: e } = s;
  for (const row of rowsOf(s, EntityKind.webhook)) {
    const isCopy = e.namespace(row) === wholeServer && s.placement.shard !== 0;
    for (const number of isCopy ? Object.values(WebhookNum) : [WebhookNum.pending, WebhookNum.dead])
      e.setNum(row, number, 0);
  }
  for (const row of rowsOf(s, EntityKind.webhookDelivery)) {
    const webhook = e.bySerial(EntityKind.webhook, e.num(row, DeliveryNum.webhook));
    const number = e.flag(row) === 1 ? WebhookNum.dead : WebhookNum.pending;
    if (webhook !== -1) e.setNum(webhook, number, e.num(webhook, number) + 1);
  }
  s.outbox.refresh();
}

/** Empties the archive. Its new segments get higher numbers, because a record must be younger than its queue. */
function restartArchive(s: State): (record: Uint8Array, place: ArchivePlace) => void {
  const { entities: e, archive } = s;
  archive.segments = [];
  archive.next.segment++;
  archive.next.offset = 0;
  s.marks.dropThrough(Number.MAX_SAFE_INTEGER);
  s.deleted.dropThrough(Number.MAX_SAFE_INTEGER);
  // A callback that is not delivered yet refers to the position of its job's record.
  const callbacks = new Map<string, number>();
  for (const row of rowsOf(s, EntityKind.webhookDelivery))
    if (e.num(row, DeliveryNum.segment) !== 0)
      callbacks.set(`${e.num(row, DeliveryNum.segment)}:${e.num(row, DeliveryNum.offset)}`, row);
  const reader = new ArchivedJobReader();
  return (record, oldPlace) => {
    const job = reader.read(record);
    const queue = findQueueByFullName(s, record, job.queueStart, job.queueEnd);
    if (queue === undefined || !isFinished(job.state)) return;
    const place = archive.append(job.seq, record, job.endedMs, queue.serial, countedAs[job.state]);
    queue.countFinished(job.state, 1);
    const callback = callbacks.get(`${oldPlace.segment}:${oldPlace.offset}`);
    if (callback === undefined) return;
    e.setNum(callback, DeliveryNum.segment, place.segment);
    e.setNum(callback, DeliveryNum.offset, place.offset);
  };
}

/** What shard 0 must know about each shard when their states can be from different moments. */
export interface Holdings {
  /** The namespaces that the shard stores. */
  namespaces: string[];
  serverSettingsVersion: number;
}

export function holdingsOf(s: State): Holdings {
  const { shard, byName } = s.placement;
  // Shard 0 also lists namespaces that it has only placed, so there it takes a queue to show that one is in use.
  const isStored = (name: string, number: number) =>
    byName.get(name) === shard && (shard !== 0 || s.queues.countOf(number) > 0);
  return { namespaces: s.namespaceNames.filter(isStored), serverSettingsVersion: serverSettingsVersion(s) };
}

/**
 * Brings shard 0 up to date with the `holdings` of all shards, and does nothing in another shard. It records the
 * namespaces that it has missed, whose jobs would otherwise be unreachable. A recovery also applies entries that were
 * never committed, so shard 0 can even name the wrong shard; the one that stores the namespace then wins. Its server
 * settings get a version above all copies, so that they replace these.
 */
export function reconcile(s: State, all: readonly Holdings[]): void {
  const { placement } = s;
  if (placement.shard !== 0) return;
  const stored = all.map(({ namespaces }) => new Set(namespaces));
  const corrected = new Map<string, number>();
  for (const [shard, names] of stored.entries())
    for (const name of names) {
      const recorded = placement.byName.get(name);
      if (recorded !== undefined && stored[recorded].has(name)) continue;
      ensureNumber(s, name);
      corrected.set(name, shard);
    }
  placement.reassign(s.entities, corrected);
  const newest = Math.max(...all.map((holdings) => holdings.serverSettingsVersion));
  if (newest > 0) setServerSettingsVersion(s, newest + 1);
}
