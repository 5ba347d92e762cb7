import { BulkStartedReader } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import type { Refusal } from "@corvo/protocol";
import { Verb } from "@corvo/protocol";
import { type PolicyRecord, policyRecords } from "../agent/policies.js";
import { type AuditQuery, type AuditRecord, auditRecords } from "../audit-records.js";
import {
  type BatchRecord,
  batchRecord,
  batchState,
  type ChainRecord,
  chainRecord,
  chainState,
  type FamilyRecord,
  familyRecord,
  inScope,
  newestFirst,
  type Page,
  type PageQuery,
} from "../batch/records.js";
import { type BudgetRecord, budgetRecords } from "../budget/budget-set.js";
import { fetchRefusal, hasBudgets } from "../budget/budgets.js";
import { spentToday, type UsageRecord, usageSince } from "../budget/ledger.js";
import { usdOf } from "../budget/money.js";
import { type UsageGrouping, UsageWalk } from "../budget/usage-walk.js";
import { type BulkTaskRecord, bulkBlock, bulkTask, bulkTasks } from "../bulk/bulk.js";
import { allDocuments, type DocumentRecord, documentNamed, documentsAfter } from "../documents/records.js";
import { jobWithIdempotencyKey } from "../idempotency-key.js";
import { type MemberRecord, memberRecords } from "../members/records.js";
import {
  type ScheduleAwaitingSlots,
  type SchedulePage,
  type ScheduleRecord,
  scheduleNamed,
  schedulePage,
  schedulesAwaitingSlots,
} from "../schedule/records.js";
import { isSettledVersion } from "../schedule/sets.js";
import { textOf } from "../state/command.js";
import { memoryRefusal } from "../state/memory-share.js";
import { findEntity, keptJob, reaches } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { namespaceNumber, type Tenant, unknownNamespace } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { type EventLog, type EventRecord, eventTypes } from "../tables/events.js";
import {
  type WebhookDeliveryRecord,
  type WebhookRecord,
  webhookDeliveries,
  webhookDelivery,
  webhookPending,
  webhookRecords,
} from "../webhook/records.js";
import { rememberedAnswer } from "../worker/request-ids.js";
import { type WorkerOrder, workerOrder } from "../worker/worker-orders.js";
import { type EntityRecord, entityRecord, entityRecords, entityRecordsOf } from "./entity-records.js";
import { sortedWorkers, type WorkerRecord, workerRecords } from "./worker-records.js";

const encoder = new TextEncoder();

/** Reads everything except jobs and queues: webhooks, budgets, schedules, keys, batches, events and so on. */
export class EntityReads {
  constructor(
    protected readonly state: State,
    /** For whom it reads: things of other tenants are not found, and names are those that it uses. */
    protected readonly tenant: Tenant,
  ) {}

  /**
   * Why a namespace (empty: `default`; undefined: any) could add no jobs while this much memory is free. Undefined: it
   * could.
   */
  memoryRefusal(namespace: string | undefined, freeBytes: number): Refusal | undefined {
    const { state: s } = this;
    return memoryRefusal(s, namespace === undefined ? unknownNamespace : numberOf(s, namespace), freeBytes);
  }

  /** Memory that the live jobs, unique keys, schedules, batches and so on of a namespace take, in bytes. */
  memoryOf(namespace: string): number {
    return this.state.memory.of(numberOf(this.state, namespace));
  }

  /** The same for all namespaces that take any. */
  memoryByNamespace(): { namespace: string; bytes: number }[] {
    const { memory, namespaceNames } = this.state;
    return namespaceNames
      .map((namespace, number) => ({ namespace, bytes: memory.of(number) }))
      .filter(({ bytes }) => bytes > 0);
  }

  /** The webhooks that the tenant may see, oldest first, including their secrets. */
  webhooks(): WebhookRecord[] {
    return webhookRecords(this.state, this.tenant);
  }

  /** Incremented when a webhook is set or deleted, and when dead letters are delivered again. */
  get webhooksVersion(): number {
    return this.state.outbox.version;
  }

  /** Deliveries of a webhook: pending (`dead` false), dead letters (true), or both (undefined). */
  webhookDeliveries(webhook: number, dead: boolean | undefined, max: number): WebhookDeliveryRecord[] {
    return webhookDeliveries(this.state, webhook, dead, max);
  }

  webhookDelivery(serial: number): WebhookDeliveryRecord | undefined {
    return webhookDelivery(this.state, serial);
  }

  /** Pending deliveries with a serial above this one, in the order of delivery. */
  webhookPending(afterSerial: number): { serial: number; webhook: number; jobSeq: number; attempts: number }[] {
    return webhookPending(this.state, afterSerial);
  }

  /** Serial of the newest stored delivery. 0: none. */
  get lastDeliverySerial(): number {
    const row = this.state.entities.last(EntityKind.webhookDelivery);
    return row === -1 ? 0 : this.state.entities.serial(row);
  }

  /** The tenant's budgets by scope, then target, with their cost on the UTC day of this time. */
  budgets(nowMs: number): BudgetRecord[] {
    return budgetRecords(this.state, this.tenant, Math.max(nowMs, this.state.logTimeMs));
  }

  /** Of any tenant. */
  get hasBudgets(): boolean {
    return hasBudgets(this.state);
  }

  /** Number of jobs that budgets hold. */
  get heldForBudgets(): number {
    return this.state.entities.count(EntityKind.budgetHold);
  }

  /**
   * Counts some of the tenant's jobs that budgets hold, starting at the hold with this serial (0: the first). Undefined: it no
   * longer exists. `next` 0: finished.
   */
  budgetHoldsFrom(serial: number, rows: number): { count: number; next: number } | undefined {
    const { entities: e, jobs, queues } = this.state;
    let hold = serial === 0 ? e.first(EntityKind.budgetHold) : e.bySerial(EntityKind.budgetHold, serial);
    if (serial !== 0 && hold === -1) return undefined;
    let count = 0;
    for (let left = rows; hold !== -1 && left > 0; left--, hold = e.following(hold)) {
      const row = keptJob(this.state, e.num(hold, 0));
      if (row !== -1 && reaches(this.tenant, queues.of(jobs.queue(row)))) count++;
    }
    return { count, next: hold === -1 ? 0 : e.serial(hold) };
  }

  /** The approval policies that the tenant may see, newest first. */
  policies(): PolicyRecord[] {
    return policyRecords(this.state, this.tenant);
  }

  /** Reported cost on the current UTC day in US dollars, of the queues that `ofQueue` accepts. Undefined: of all. */
  spentTodayUsd(ofQueue?: (queue: string) => boolean): number {
    return usdOf(spentToday(this.state, undefined, ofQueue));
  }

  /** Totals of the usage ledger since the minute, hour or day that contains this time. */
  usageSince(fromMs: number): UsageRecord[] {
    return usageSince(this.state, fromMs);
  }

  /** Why a fetch from these queues would be refused at this time, whatever jobs they have. Undefined: it would not. */
  refusesFetch(queues: readonly (string | Uint8Array)[], nowMs: number): Refusal | undefined {
    if (!hasBudgets(this.state)) return undefined;
    for (const name of queues) {
      const refusal = fetchRefusal(
        this.state,
        typeof name === "string" ? encoder.encode(name) : name,
        Math.max(nowMs, this.state.logTimeMs),
      );
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  /** Bulk tasks, newest first. */
  bulkTasks(): BulkTaskRecord[] {
    return bulkTasks(this.state, this.tenant);
  }

  bulkTask(id: string): BulkTaskRecord | undefined {
    return bulkTask(this.state, this.tenant, id);
  }

  /** The task that a request with this ID and hash has started, for as long as request IDs are remembered. */
  bulkTaskOfRequest(requestId: string, hash: Uint8Array): { id: string; logIndex: number } | undefined {
    const answer = rememberedAnswer(this.state, this.tenant.namespace, Verb.BULK_START, requestId, hash);
    if (answer === undefined) return undefined;
    const { idStart, idEnd, logIndex } = new BulkStartedReader().read(answer, 0, answer.length);
    return { id: textOf(answer, idStart, idEnd), logIndex };
  }

  /** One block of its jobs, as a BulkBlock. */
  bulkBlock(serial: number, number: number): Uint8Array {
    return bulkBlock(this.state, serial, number);
  }

  /** True: some schedules need slots from the leader. */
  get asksForSlots(): boolean {
    return this.state.asking.size > 0;
  }

  /**
   * Schedules that need slots from the leader, the longest waiting first, except those whose serial is in `without`.
   */
  schedulesAwaitingSlots(max: number, without: ReadonlySet<number>): ScheduleAwaitingSlots[] {
    return this.state.asking.size === 0 ? [] : schedulesAwaitingSlots(this.state, max, without);
  }

  /** The schedule with this name. */
  schedule(name: string): ScheduleRecord | undefined {
    return scheduleNamed(this.state, this.tenant, name);
  }

  /** Reports whether this version of a set of schedules is in effect, and no rollback to another has begun. */
  isScheduleSetAt(name: string, version: string): boolean {
    return isSettledVersion(this.state, this.tenant, name, version);
  }

  /** Up to `max` schedules that were created after the one with this serial, oldest first. Fewer if they are large. */
  schedules(afterSerial: number, max: number): SchedulePage {
    return schedulePage(this.state, this.tenant, afterSerial, max);
  }

  /**
   * Workers in any order. `withJobs`: with the IDs of their jobs. There can be 100,000, so pause between them. Each one is
   * as it is when it is read.
   */
  eachWorker(withJobs = false): Iterable<WorkerRecord> {
    return workerRecords(this.state, this.tenant, withJobs);
  }
  /** All workers, sorted by ID. */
  workers(): WorkerRecord[] {
    return sortedWorkers(this.eachWorker());
  }

  /** The usage ledger since the minute, hour or day that contains this time, for summing in parts. */
  usageWalk(fromMs: number, by: UsageGrouping | undefined, ofQueue?: (queue: string) => boolean): UsageWalk {
    return new UsageWalk(this.state, fromMs, by, ofQueue);
  }

  /** Active order for a worker of a namespace (empty: `default`). Empty: none. */
  workerOrder(namespace: string, id: string): WorkerOrder {
    return workerOrder(this.state, namespace, id);
  }

  /** Copies of all entities of a kind, oldest first. */
  entities(kind: number): EntityRecord[] {
    return entityRecords(this.state, kind);
  }

  /** The oldest entity of a kind with this key. */
  entity(kind: number, key: string): EntityRecord | undefined {
    return entityRecord(this.state, kind, key);
  }

  /** All entities of a kind with this key. */
  entitiesOf(kind: number, key: string): EntityRecord[] {
    return entityRecordsOf(this.state, kind, key);
  }

  /** ID of the job that has this idempotency key in the tenant's namespace. */
  jobWithIdempotencyKey(key: string): string | undefined {
    return jobWithIdempotencyKey(this.state, this.tenant.namespace, key);
  }

  /** A document that a part of the server keeps for the tenant's namespace. */
  document(name: string): DocumentRecord | undefined {
    return documentNamed(this.state, this.tenant, name);
  }

  /** The first `max` documents that the tenant may see whose names begin with `prefix` and follow `after`, by name. */
  documents(prefix: string, after: string, max: number): DocumentRecord[] {
    return documentsAfter(this.state, this.tenant, prefix, after, max);
  }

  /** The documents of all namespaces whose names begin so, oldest first. */
  allDocuments(prefix: string): DocumentRecord[] {
    return allDocuments(this.state, prefix);
  }

  /** Rises whenever a document is added, removed or gets another text, for readers with copies. */
  get documentsVersion(): number {
    return this.state.entities.counts.changes(EntityKind.document);
  }

  /** Rows of the audit log. */
  auditRecords(query: AuditQuery): { total: number; rows: AuditRecord[] } {
    return auditRecords(this.state, query);
  }

  /**
   * Incremented when a key, role, namespace or limit changes, so that data derived from them must be computed again.
   */
  get authVersion(): number {
    return this.state.authVersion;
  }

  /** What has changed since the last call. */
  takeAuthChanges(): State["authChanges"] {
    return this.state.authChanges.splice(0);
  }

  /** All members of the cluster and former ones, in the order in which they joined. */
  memberRecords(): MemberRecord[] {
    return memberRecords(this.state);
  }

  /** Incremented when `memberRecords` changes. */
  get membersVersion(): number {
    return this.state.membersVersion;
  }

  /** The latest state hashes after every 1,024th entry, oldest first. */
  hashMarks(): readonly { index: number; low: number; high: number }[] {
    return this.state.hash.marks;
  }

  /** Name of the namespace with this number. */
  namespaceName(number: number): string {
    return this.state.namespaceNames[number];
  }

  /** A batch, or undefined. */
  batch(id: string): BatchRecord | undefined {
    const row = this.entityNamed(EntityKind.batch, id);
    return this.shown(row === -1 ? undefined : batchRecord(this.state, this.tenant, row));
  }

  /** Batches in this state (empty: any), newest first. */
  batches(query: PageQuery, state: string): Page<BatchRecord> {
    const { state: s, tenant } = this;
    const wants = (row: number): boolean => state === "" || batchState(s, row) === state;
    return newestFirst(s, tenant, EntityKind.batch, query, wants, (row) => batchRecord(s, tenant, row));
  }

  /** A chain, or undefined. */
  chain(id: string): ChainRecord | undefined {
    const row = this.entityNamed(EntityKind.chain, id);
    return this.shown(row === -1 ? undefined : chainRecord(this.state, this.tenant, row));
  }

  chains(query: PageQuery, state: string): Page<ChainRecord> {
    const { state: s, tenant } = this;
    const wants = (row: number): boolean => state === "" || chainState(s, row) === state;
    return newestFirst(s, tenant, EntityKind.chain, query, wants, (row) => chainRecord(s, tenant, row));
  }

  /**
   * Outcomes of the jobs with this parent. Undefined: there are none. They include all queues, so a key that is limited
   * to some gets none.
   */
  children(parentId: string): FamilyRecord | undefined {
    return this.tenant.inScope === undefined
      ? familyRecord(this.state, encoder.encode(parentId), this.tenant)
      : undefined;
  }

  /** Undefined: a queue scope hides it. */
  private shown<R extends BatchRecord | ChainRecord>(record: R | undefined): R | undefined {
    return record !== undefined && inScope(this.tenant, record) ? record : undefined;
  }

  private entityNamed(kind: number, id: string): number {
    const key = encoder.encode(id);
    return findEntity(this.state, kind, key, 0, key.length, this.tenant);
  }

  /** Events after this number, oldest first. */
  eventsSince(seq: number, max: number): EventRecord[] {
    return this.state.events.since(seq, max);
  }
  /** Number of events of this type since this engine was created or restored, including those of replayed entries. */
  eventsOf(type: EventRecord["type"]): number {
    return this.state.events.counts[eventTypes.indexOf(type)];
  }
  /** The events themselves, for readers that create no objects. */
  get events(): EventLog {
    return this.state.events;
  }
  /** Number of the newest event. 0: none. */
  get lastEventSeq(): number {
    return this.state.events.lastSeq;
  }
  /** Number of the oldest stored event. */
  get firstEventSeq(): number {
    return this.state.events.firstSeq;
  }
}

function numberOf(s: State, namespace: string): number {
  const name = encoder.encode(namespace);
  return namespaceNumber(s, name, 0, name.length);
}
