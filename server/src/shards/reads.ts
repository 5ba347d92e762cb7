import { type ArchivePlace, EntityKind, type EventLog, type Reads, type ScheduleRecord } from "@corvo/engine";
import { parseJobId } from "@corvo/protocol";
import { mergedTask } from "./bulk.js";
import type { Measured, QueueFilter, ReadAccess, UsageAccess } from "./interfaces.js";
import { mergedCounts, mergedMeasured, mergedWorkers, sumOfFamilies, UsageOfAll } from "./merge.js";
import {
  homeOfBatch,
  isSameWebhook,
  mergedBatch,
  mergedChain,
  mergedWebhooks,
  newestOfAll,
} from "./merge-relations.js";
import { stringField } from "./wire.js";

type Id = { createdMs: number; seq40: number };
type Given<Name extends keyof Reads> = Reads[Name] extends (...given: infer P) => unknown ? P : never;
type Found<Name extends keyof Reads> = Reads[Name] extends (...given: never) => infer R ? R : never;

/** A place in the archive of one shard. */
export interface PlaceInShard extends ArchivePlace {
  shard?: number;
}

/**
 * Several shards, read as one. A job or a queue is in one of them, settings of the whole server are in the first.
 * Everything else is added up, or put in one order.
 */
export class ShardedReads implements ReadAccess {
  constructor(
    private readonly parts: readonly Reads[],
    readonly events: EventLog,
  ) {}

  reads(caller: Given<"reads">[0]): ReadAccess {
    const parts = this.parts.map((part) => part.reads(caller));
    return new ShardedReads(parts, this.events);
  }

  /** The shard that has a live job. It can have moved, or was restored, so its ID may name another one. */
  shardOfLive(id: Id): number | undefined {
    const home = id.seq40 % this.parts.length;
    if (this.parts[home].stateOfLive(id) !== undefined) return home;
    const other = this.parts.findIndex((part, i) => i !== home && part.stateOfLive(id) !== undefined);
    return other === -1 ? undefined : other;
  }
  get hadForeignJobs(): boolean {
    return this.parts.some((part) => part.hadForeignJobs);
  }
  private of(id: Id): ReadAccess {
    return this.parts[(this.hadForeignJobs ? this.shardOfLive(id) : undefined) ?? id.seq40 % this.parts.length];
  }
  private get first(): ReadAccess {
    return this.parts[0];
  }
  private sum(of: (part: ReadAccess) => number): number {
    let sum = 0;
    for (const part of this.parts) sum += of(part);
    return sum;
  }
  /** What the one shard says that knows it. */
  private known<T>(of: (part: ReadAccess) => T | undefined): T | undefined {
    for (const part of this.parts) {
      const found = of(part);
      if (found !== undefined) return found;
    }
    return undefined;
  }
  private all<T>(of: (part: ReadAccess) => Iterable<T>): T[] {
    return this.parts.flatMap((part) => [...of(part)]);
  }

  // Jobs.

  findLive(id: Id) {
    return this.of(id).findLive(id);
  }
  briefOfLive(id: Id) {
    return this.of(id).briefOfLive(id);
  }
  stateOfLive(id: Id) {
    return this.of(id).stateOfLive(id);
  }
  queueOfLive(id: Id) {
    return this.of(id).queueOfLive(id);
  }
  traceparentOfLive(id: Id) {
    return this.of(id).traceparentOfLive(id);
  }
  leaseOfLive(id: Id): ReturnType<Reads["leaseOfLive"]> {
    return this.of(id).leaseOfLive(id);
  }
  heldSinceMs(id: Id) {
    return this.of(id).heldSinceMs(id);
  }
  liveIterations(id: Id) {
    return this.of(id).liveIterations(id);
  }
  finishedSeq(id: Id) {
    return this.of(id).finishedSeq(id);
  }
  seqOf(id: Id) {
    return this.first.seqOf(id);
  }
  explain(...given: Given<"explain">) {
    return this.of(given[0]).explain(...given);
  }
  stillWaits(...given: Given<"stillWaits">) {
    return this.parts.some((part) => part.stillWaits(...given));
  }
  waitingFor(job: Given<"waitingFor">[0], max: number) {
    return this.all((part) => part.waitingFor(job, max)).slice(0, max);
  }
  heldJobs(max: number) {
    return this.all((part) => part.heldJobs(max)).slice(0, max);
  }
  readArchived(bytes: Uint8Array, place: PlaceInShard) {
    return this.parts[place.shard ?? 0].readArchived(bytes, place);
  }
  ownsArchived(bytes: Uint8Array, place: PlaceInShard) {
    return this.parts[place.shard ?? 0].ownsArchived(bytes, place);
  }
  archivedIterations(record: Uint8Array) {
    return this.first.archivedIterations(record);
  }
  dependenciesOfRecord(record: Uint8Array) {
    return this.first.dependenciesOfRecord(record);
  }
  runsAgain(verb: number) {
    return this.first.runsAgain(verb);
  }
  needsArchive(body: Uint8Array): number | undefined {
    const id = parseJobId(stringField(body, 1));
    return id && this.of(id).needsArchive(body);
  }

  // Queues and their numbers.

  *eachQueue() {
    for (const part of this.parts) yield* part.eachQueue();
  }
  queueNames() {
    return this.all((part) => part.queueNames());
  }
  *queueActivity(...given: Given<"queueActivity">) {
    for (const [shard, part] of this.parts.entries())
      for (const queue of part.queueActivity(...given)) yield { ...queue, shard };
  }
  fullQueueNames(): string[] | undefined {
    const names = this.parts.map((part) => part.fullQueueNames());
    return names[0] && names.flatMap((own) => own ?? []);
  }
  oldestPendingMs(queue: string) {
    return this.known((part) => part.oldestPendingMs(queue) || undefined) ?? 0;
  }
  pendingByPriority(queue: string) {
    return this.known((part) => part.pendingByPriority(queue));
  }
  pendingTrend(...given: Given<"pendingTrend">) {
    return this.parts.map((part) => part.pendingTrend(...given)).find((trend) => trend.length > 0) ?? [];
  }
  oldest(visit: Given<"oldest">[0], queuesMax: number) {
    for (const part of this.parts) part.oldest(visit, Math.ceil(queuesMax / this.parts.length));
  }
  counts(...given: Given<"counts">) {
    return mergedCounts(this.parts.map((part) => part.counts(...given)));
  }
  errorGroups(max?: number, isWanted?: QueueFilter) {
    const all = this.all((part) => part.errorGroups(max, isWanted));
    return all.sort((a, b) => b.lastMs - a.lastMs).slice(0, max);
  }
  errorGroup(id: string) {
    return this.known((part) => part.errorGroup(id));
  }
  eachWorker(withJobs?: boolean) {
    return mergedWorkers(this.parts.map((part) => [...part.eachWorker(withJobs)]));
  }

  // Relations of jobs.

  batch(id: string) {
    return mergedBatch(
      this.parts.map((part) => part.batch(id)),
      homeOfBatch(id, this.parts.length),
    );
  }
  batches(query: Given<"batches">[0], state: string) {
    return newestOfAll(
      query,
      this.parts.map((part, shard) => (one) => {
        const { found, next } = part.batches(one, state);
        // Shards with only a part of a batch do not list it.
        const own = found.filter(({ id }) => homeOfBatch(id, this.parts.length) === shard);
        return { found: own.map((batch) => this.batch(batch.id) ?? batch), next };
      }),
    );
  }
  chain(id: string) {
    return mergedChain(this.parts.map((part) => part.chain(id)));
  }
  chains(query: Given<"chains">[0], state: string) {
    return newestOfAll(
      query,
      this.parts.map((part) => (one) => {
        const { found, next } = part.chains(one, state);
        const own = found.filter((chain) => chain.state !== "elsewhere");
        return { found: own.map((chain) => ({ ...(this.chain(chain.id) ?? chain), serial: chain.serial })), next };
      }),
    );
  }
  children(parentId: string) {
    return sumOfFamilies(this.parts.map((part) => part.children(parentId)));
  }

  // Schedules. A namespace has another number in each shard, so those of schedules contain their shard.

  schedule(name: string): Found<"schedule"> {
    return this.schedulesOf((part) => [part.schedule(name)].filter((one) => one !== undefined))[0];
  }
  schedules(afterSerial: number, max: number): Found<"schedules"> {
    const pages = this.parts.map((part) => part.schedules(afterSerial, max));
    // Up to this serial, every shard has said what it has.
    const end = Math.min(...pages.map(({ next }) => next || Number.POSITIVE_INFINITY));
    const all = this.schedulesOf((_part, shard) => pages[shard].found.filter(({ serial }) => serial <= end));
    const found = all.sort((a, b) => a.serial - b.serial).slice(0, max);
    return { found, next: all.length > max ? found[max - 1].serial : Number.isFinite(end) ? end : 0 };
  }
  private schedulesOf(of: (part: ReadAccess, shard: number) => ScheduleRecord[]): ScheduleRecord[] {
    const { length } = this.parts;
    return this.parts.flatMap((part, shard) =>
      of(part, shard).map((one) => ({ ...one, namespace: one.namespace * length + shard })),
    );
  }
  writtenName(namespace: number, queue: string) {
    const { length } = this.parts;
    return this.parts[namespace % length].writtenName(Math.floor(namespace / length), queue);
  }

  // Bulk operations and money. The serial of an entity has its shard as remainder.

  bulkTask(id: string) {
    return mergedTask(this.tasksOf(id));
  }
  bulkTaskOfRequest(requestId: string, hash: Uint8Array) {
    return this.parts.map((part) => part.bulkTaskOfRequest(requestId, hash)).find((task) => task !== undefined);
  }
  private tasksOf(id: string) {
    return this.parts.map((part) => part.bulkTask(id)).filter((task) => task !== undefined);
  }
  bulkTasks() {
    const ids = new Set(this.all((part) => part.bulkTasks()).map(({ id }) => id));
    return Array.from(ids, (id) => this.bulkTask(id)!).sort((a, b) => b.createdMs - a.createdMs);
  }
  /** A task has the serial of its first part, and the blocks of all parts. */
  bulkBlock(serial: number, number: number) {
    const id =
      this.serialIn(serial)
        .bulkTasks()
        .find((task) => task.serial === serial)?.id ?? "";
    let at = number;
    for (const task of this.tasksOf(id)) {
      if (at < task.blocks) return this.serialIn(task.serial).bulkBlock(task.serial, at);
      at -= task.blocks;
    }
    return this.serialIn(serial).bulkBlock(serial, number);
  }
  private serialIn(serial: number): ReadAccess {
    return this.parts[serial % this.parts.length];
  }
  budgets(nowMs: number) {
    const name = ({ scope, target, namespace }: Found<"budgets">[0]): string => `${scope}\0${target}\0${namespace}`;
    // Other shards have copies of those that are not for one queue.
    const all = this.all((part) => part.budgets(nowMs).filter(({ scope }) => scope === "queue" || part === this.first));
    return all.sort((a, b) => (name(a) < name(b) ? -1 : 1));
  }
  get heldForBudgets() {
    return this.sum((part) => part.heldForBudgets);
  }
  budgetHoldsFrom(serial: number, rows: number): Found<"budgetHoldsFrom"> {
    const shard = serial % this.parts.length;
    const found = this.parts[shard].budgetHoldsFrom(serial, rows);
    if (found === undefined || found.next !== 0) return found;
    for (const part of this.parts.slice(shard + 1)) {
      const first = part.budgetHoldsFrom(0, 0)?.next ?? 0;
      if (first !== 0) return { count: found.count, next: first };
    }
    return found;
  }
  spentTodayUsd(ofQueue?: QueueFilter) {
    return this.sum((part) => part.spentTodayUsd(ofQueue));
  }
  usageWalk(...given: Parameters<ReadAccess["usageWalk"]>): UsageAccess {
    return new UsageOfAll(this.parts.map((part) => part.usageWalk(...given)));
  }

  // Settings of the whole server.

  webhooks() {
    return mergedWebhooks(this.parts.map((part) => part.webhooks()));
  }
  webhookDeliveries(...[webhook, dead, max]: Given<"webhookDeliveries">) {
    const wanted = this.first.webhooks().find(({ serial }) => serial === webhook);
    const all = this.all((part) => {
      const own = wanted && part.webhooks().find((one) => isSameWebhook(one, wanted));
      return own ? part.webhookDeliveries(own.serial, dead, max) : [];
    });
    return all.sort((a, b) => a.atMs - b.atMs).slice(0, max);
  }
  jobWithIdempotencyKey(key: string) {
    return this.known((part) => part.jobWithIdempotencyKey(key));
  }
  document(name: string) {
    return this.first.document(name);
  }
  documents(prefix: string, after: string, max: number) {
    return this.first.documents(prefix, after, max);
  }
  allDocuments(prefix: string) {
    return this.first.allDocuments(prefix);
  }
  get documentsVersion() {
    return this.first.documentsVersion;
  }
  /** Of the namespaces of documents. */
  namespaceName(number: number) {
    return this.first.namespaceName(number);
  }
  policies() {
    return this.first.policies();
  }
  workerOrder(namespace: string, id: string) {
    return this.first.workerOrder(namespace, id);
  }
  entities(kind: number) {
    return this.first.entities(kind);
  }
  entitiesOf(kind: number, key: string) {
    return this.first.entitiesOf(kind, key);
  }
  entity(kind: number, key: string) {
    // A namespace gets a number in each shard that it uses.
    if (kind !== EntityKind.namespaceNumber) return this.first.entity(kind, key);
    return this.known((part) => part.entity(kind, key));
  }
  auditRecords(query: Given<"auditRecords">[0]): Found<"auditRecords"> {
    return this.first.auditRecords(query);
  }
  takeAuthChanges(): Found<"takeAuthChanges"> {
    return this.first.takeAuthChanges();
  }
  get authVersion() {
    return this.first.authVersion;
  }

  // Of everything.

  /** Rises with every entry of every shard. */
  get appliedIndex() {
    return this.sum((part) => part.appliedIndex);
  }
  get logTimeMs() {
    return Math.max(...this.parts.map((part) => part.logTimeMs));
  }
  get stateHash() {
    const hashes = this.parts.map((part) => part.stateHash);
    const mixed = (half: "low" | "high"): number => hashes.reduce((all, one) => all ^ one[half], 0);
    return { low: mixed("low"), high: mixed("high") };
  }
  get measured(): Measured {
    return mergedMeasured(() => this.parts.map((part) => part.measured));
  }
  eventsOf(type: Given<"eventsOf">[0]) {
    return this.sum((part) => part.eventsOf(type));
  }
  get jobsAdded() {
    return this.sum((part) => part.jobsAdded);
  }
  get liveJobs() {
    return this.sum((part) => part.liveJobs);
  }
  get stateBytes() {
    return this.sum((part) => part.stateBytes);
  }
  get seesAll() {
    return this.parts.every((part) => part.seesAll);
  }
  get unused() {
    return this.parts.every((part) => part.unused);
  }
  memoryOf(namespace: string) {
    return this.sum((part) => part.memoryOf(namespace));
  }
  memoryByNamespace() {
    const names = new Set(this.all((part) => part.memoryByNamespace()).map(({ namespace }) => namespace));
    return Array.from(names, (namespace) => ({ namespace, bytes: this.memoryOf(namespace) }));
  }
}
