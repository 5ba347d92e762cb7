import type { SlotsOf } from "../explain/index.js";
import { findQueueOf, reaches } from "../state/resolve.js";
import { writtenNameFor } from "../state/shown-names.js";
import type { CountRecord } from "../tables/counters.js";
import { EntityKind } from "../tables/entities.js";
import { priorities, type Queue } from "../tables/queues.js";
import { headOf } from "../worker/fetch.js";
import { EntityReads } from "./entity-reads.js";
import { type MeasuredQueue, measuredQueues } from "./measured-queues.js";
import { type QueueRecord, queueRecords } from "./records.js";
import { type ErrorGroupRecord, errorGroup, errorGroups } from "./stats.js";
import { heldJobs, type MarkedJob, pendingTrend, type QueueActivity, queueActivity } from "./watched.js";

const encoder = new TextEncoder();

/** Reads queues and their numbers. */
export class QueueReads extends EntityReads {
  /** Activity of one queue in a period, or of all queues of the tenant (`""`). Empty if the queue does not exist. */
  counts(queue: string, fromMs: number, toMs: number): CountRecord[] {
    const { counters, queues } = this.state;
    if (queue !== "") {
      const named = this.queueNamed(queue);
      return named === undefined ? [] : counters.records(named, fromMs, toMs);
    }
    // The totals include destroyed queues, so they are only for tenants that may see everything.
    if (this.seesAll) return counters.records(undefined, fromMs, toMs);
    const serials = new Set<number>();
    for (const one of queues.bySerial.values()) if (reaches(this.tenant, one)) serials.add(one.serial);
    return counters.sums(serials, fromMs, toMs);
  }
  /** Creation time of the oldest pending job of a queue. 0: none. */
  oldestPendingMs(queue: string): number {
    const named = this.queueNamed(queue);
    const row = named === undefined ? -1 : headOf(named);
    return row === -1 ? 0 : this.state.jobs.createdMs(row);
  }
  /**
   * Groups of similar errors, the most recent first, up to `max`, of the queues that `isWanted` accepts by their full
   * names.
   */
  errorGroups(max = Number.POSITIVE_INFINITY, isWanted: (queue: string) => boolean = () => true): ErrorGroupRecord[] {
    return errorGroups(this.state, max, isWanted);
  }
  /** The group with this ID, of any queue. Undefined: it does not exist. */
  errorGroup(id: string): ErrorGroupRecord | undefined {
    return errorGroup(this.state, this.tenant, id);
  }

  /** Name that the tenant has for a queue which an entity of this namespace calls `name`. */
  writtenName(namespace: number, queue: string): string {
    return writtenNameFor(this.state, this.tenant, namespace, queue);
  }

  /** Names of all queues. */
  queueNames(): Iterable<string> {
    return this.state.queues.byName.keys();
  }
  /**
   * Full names of the tenant's queues, as the read view knows them. Undefined: it reaches all namespaces. That all queues are
   * its own does not suffice: the view can have more when it answers.
   */
  fullQueueNames(): string[] | undefined {
    const { state, tenant } = this;
    if (tenant.allNamespaces) return undefined;
    return [...state.queues.bySerial.values()].filter((queue) => reaches(tenant, queue)).map(({ name }) => name);
  }

  /** The queues of all namespaces with their metrics, the oldest first. There can be 100,000, so pause between them. */
  measuredQueues(): Iterable<MeasuredQueue> {
    return measuredQueues(this.state);
  }

  /** The tenant's queues, the oldest first. There can be 100,000, so pause between them. */
  eachQueue(): Iterable<QueueRecord> {
    return queueRecords(this.state, this.tenant);
  }
  /** All of them, sorted by name. */
  queues(): QueueRecord[] {
    return [...this.eachQueue()].sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  }
  /**
   * The same with what happens in them now, in any order. `fetchWaits`: true if a fetch is waiting for the queue with
   * this full name. With `name`, returns only that queue, if it exists.
   */
  queueActivity(
    nowMs: number,
    fetchWaits: (queue: string) => boolean,
    slotsOf: SlotsOf = () => 0,
    name?: string,
  ): Iterable<QueueActivity> {
    const only = name === undefined ? undefined : [this.queueNamed(name) ?? []].flat();
    return queueActivity(this.state, this.tenant, nowMs, fetchWaits, slotsOf, only);
  }
  /** Pending jobs of a queue by priority, the highest first. Undefined: the queue does not exist. */
  pendingByPriority(queue: string): number[] | undefined {
    const named = this.queueNamed(queue);
    return named && [...named.count.subarray(0, priorities)];
  }
  /** Pending jobs at the start of each of the last `minutes` minutes, oldest first. Empty if the queue does not exist. */
  pendingTrend(queue: string, nowMs: number, minutes: number): number[] {
    const named = this.queueNamed(queue);
    return named === undefined ? [] : pendingTrend(this.state, named, Math.max(nowMs, this.state.logTimeMs), minutes);
  }
  /** Held jobs, up to `max`: from each queue those that have been held for the longest time. */
  heldJobs(max: number): MarkedJob[] {
    return heldJobs(this.state, this.tenant, max);
  }
  /** True: only `default` has queues, and no other namespace ever had any data. */
  get onlyDefaultNamespace(): boolean {
    const { queues, entities } = this.state;
    return queues.size === queues.countOf(0) && entities.count(EntityKind.namespaceNumber) === 0;
  }
  /** True if the tenant may know everything on this server, and therefore its totals. */
  get seesAll(): boolean {
    const { allNamespaces, namespace, inScope } = this.tenant;
    return allNamespaces || (namespace === 0 && inScope === undefined && this.onlyDefaultNamespace);
  }
  /** The queue that the tenant calls so. */
  protected queueNamed(name: string | Uint8Array): Queue | undefined {
    const { state, tenant } = this;
    if (typeof name === "string" && tenant.allNamespaces) return state.queues.byName.get(name);
    const bytes = typeof name === "string" ? encoder.encode(name) : name;
    const queue = findQueueOf(state, tenant, bytes, 0, bytes.length);
    return queue !== undefined && reaches(tenant, queue) ? queue : undefined;
  }
}
