// Read access to jobs, queues, workers and events between two log entries. The leader uses it before it proposes a
// command, and so do API handlers and metrics. `Reads` adds the queries of the features to this class.

import { CancelJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { formatJobId, type Refusal, Verb } from "@corvo/protocol";
import { staleLookup } from "../core/command.js";
import { contentDigest } from "../core/digest.js";
import { always } from "../core/hooks.js";
import { checkInvariants, examine } from "../core/invariants.js";
import { readArchivedJob } from "../core/job-view.js";
import { hasOthers, memoryRefusal } from "../core/memory.js";
import { type MemoryCause, memoryCause } from "../core/memory-cause.js";
import type { ValueRange } from "../core/read-values.js";
import type { SlotsOf } from "../core/reasons.js";
import { largeQueueRefusal } from "../core/reserve.js";
import {
  canAccess,
  findJobById,
  findQueueNamed,
  findSeq40,
  isVisible,
  liveJobRow,
  notLive,
  queuesMatching,
  unusedQueue,
} from "../core/resolve.js";
import { lastPosition } from "../core/restored-positions.js";
import type { State, UndeliveredJob } from "../core/state.js";
import type { ArchivePlace, SegmentUsage } from "../core/tables/archive.js";
import { encodeUtf8, textOf } from "../core/tables/bytes.js";
import type { CountRecord } from "../core/tables/counters.js";
import { eventTypes } from "../core/tables/event-types.js";
import type { EventLog, EventRecord } from "../core/tables/events.js";
import { JobState } from "../core/tables/job-table.js";
import type { Measurements } from "../core/tables/queue-metrics.js";
import { priorities, type Queue } from "../core/tables/queues.js";
import type { ValueReference } from "../core/tables/value-reference.js";
import {
  findNamespace,
  nameFor,
  namespaceNumbers,
  type Tenant,
  tenantNamed,
  unknownNamespace,
  writtenNameFor,
} from "../core/tenant.js";
import { hasValueAt, referencesOfJob, referencesOfRecord } from "../core/values.js";
import type { ViewFeed } from "../core/view-feed.js";
import {
  hasNewerRecord,
  isWrittenOff,
  possibleCohorts,
  segmentsReferringTo,
  writtenOffJobs,
  writtenOffSegments,
} from "./damaged-jobs.js";
import { type Explanation, explain } from "./explain.js";
import { textBytes } from "./fetch.js";
import { archivedQueue, type QueriedJob, queryEndedJob, queryFinishedJob, queryLiveJob } from "./queried-job.js";
import { takeValuesAhead } from "./read-ahead.js";
import { type HeldJob, type HeldPage, heldJobs, heldQueues } from "./read-held.js";
import {
  type MeasuredQueue,
  measuredQueues,
  oldestPendingMs,
  pendingTrend,
  type QueueActivity,
  type QueueRecord,
  queueActivity,
  queueRecords,
  sortedWorkers,
  type WorkerRecord,
  workerRecords,
} from "./read-queues.js";
import { pinnedSegments } from "./retention.js";
import { nextTimerMs } from "./time.js";

/** The parts of a job ID, as `parseJobId` returns them. */
export interface ParsedId {
  createdMs: number;
  seq40: number;
}

/** One call of `liveFrom` stops after reading this many bytes of jobs. */
const liveBytesMax = 1024 * 1024;
/** One call of `liveFrom` looks at no more than this many rows, including free rows and those of other tenants. */
const liveRowsMax = 10_000;

export class JobReads {
  constructor(
    protected readonly state: State,
    /** Queries find only this tenant's data, and return names as this tenant sees them. */
    protected readonly tenant: Tenant,
  ) {}

  /**
   * Returns an error if a namespace could not add jobs with this much free memory. An empty name means `default`. Pass
   * undefined to ask whether every namespace would be rejected.
   */
  memoryRefusal(namespace: string | undefined, freeBytes: number): Refusal | undefined {
    const { state: s } = this;
    return memoryRefusal(
      s,
      namespace === undefined ? unknownNamespace : findNamespace(s, encodeUtf8(namespace)),
      freeBytes,
    );
  }

  /** Does the same for the producers of large queues, which are rejected earlier. */
  largeQueueRefusal(namespace: string | undefined, freeBytes: number): Refusal | undefined {
    const { state: s } = this;
    if (namespace === undefined && hasOthers(s)) return undefined;
    return largeQueueRefusal(s, findNamespace(s, encodeUtf8(namespace ?? "")), freeBytes);
  }

  /** Returns what takes most of a namespace's memory, or else of the memory of all namespaces. */
  memoryCause(namespace?: string): MemoryCause {
    const { state: s } = this;
    return memoryCause(s, namespace === undefined ? undefined : findNamespace(s, encodeUtf8(namespace)));
  }

  /**
   * Returns the bytes of memory that a namespace uses for unfinished jobs, unique keys, schedules, batches and the
   * like.
   */
  memoryOf(namespace: string): number {
    return this.state.memory.of(findNamespace(this.state, encodeUtf8(namespace)));
  }

  /**
   * Returns the namespaces whose values and finished jobs take more of the disk than is free, with their bytes. If `default`
   * is the only namespace, it may use the whole disk.
   */
  namespacesAboveDiskShare(freeBytes: number): Map<string, number> {
    const { state: s } = this;
    const used = new Map<string, number>();
    if (s.archive.unfinishedBytes + s.archive.finishedBytes <= freeBytes || !hasOthers(s)) return used;
    for (const { namespace, unfinishedBytes, finishedBytes } of s.queues.bySerial.values()) {
      const name = s.namespaceNames[namespace];
      used.set(name, (used.get(name) ?? 0) + unfinishedBytes + finishedBytes);
    }
    return new Map([...used].filter(([, bytes]) => bytes > freeBytes));
  }

  /** Returns `memoryOf` for each namespace that uses memory. */
  memoryByNamespace(): { namespace: string; bytes: number }[] {
    const { memory, namespaceNames } = this.state;
    return namespaceNames
      .map((namespace, number) => ({ namespace, bytes: memory.of(number) }))
      .filter(({ bytes }) => bytes > 0);
  }

  /**
   * Yields the workers in any order, optionally with the IDs of their jobs. There can be 100,000 workers, so yield to
   * the event loop between them. Each record is current when it is yielded.
   */
  eachWorker(withJobs = false): Iterable<WorkerRecord> {
    return workerRecords(this.state, this.tenant, withJobs);
  }

  /** Returns all workers, sorted by ID. */
  workers(): WorkerRecord[] {
    return sortedWorkers(this.eachWorker());
  }

  /** Returns the most recent of the state hashes that are kept after every 1,024th entry, oldest first. */
  hashMarks(): readonly { index: number; low: number; high: number }[] {
    return this.state.hash.marks;
  }

  /** Returns the name of the namespace with this number. */
  namespaceName(number: number): string {
    return this.state.namespaceNames[number];
  }

  /** Returns up to `max` events after this event number, oldest first. */
  eventsSince(seq: number, max: number): EventRecord[] {
    return this.state.events.since(seq, max);
  }

  /** Counts the events of a type since this engine was created or restored, including those of replayed entries. */
  eventsOf(type: EventRecord["type"]): number {
    return this.state.events.counts[eventTypes.indexOf(type)];
  }

  /** Direct access to the events, for readers that must not create an object for each one. */
  get events(): EventLog {
    return this.state.events;
  }

  /** The number of the newest event, or 0 if there has been none. */
  get lastEventSeq(): number {
    return this.state.events.lastSeq;
  }

  /** The number of the oldest event that is still stored. */
  get firstEventSeq(): number {
    return this.state.events.firstSeq;
  }

  /** The index of the last entry that was applied or skipped. */
  get appliedIndex(): number {
    return this.state.appliedIndex;
  }

  /** The engine's current time, in Unix milliseconds. */
  get logTimeMs(): number {
    return this.state.logTimeMs;
  }

  get servingMs(): number {
    return this.state.servingMs;
  }

  /** The hash of all changes so far. All replicas have the same hash at the same log index. */
  get stateHash(): { low: number; high: number } {
    return { low: this.state.hash.low, high: this.state.hash.high };
  }

  /**
   * Hashes the content of the state, regardless of its history. It reads everything, so use it only for verification.
   */
  contentDigest(): string {
    return contentDigest(this.state);
  }

  /** The changes for the search index, if this node has one. */
  get feed(): ViewFeed | undefined {
    return this.state.feed;
  }

  /** The memory that the state uses, in bytes. */
  get stateBytes(): number {
    return this.state.stateBytes;
  }

  /** The part of `stateBytes` that is charged to namespaces. */
  get namespaceBytes(): number {
    return this.state.memory.total;
  }

  /** The part of `stateBytes` that only remembers recent requests and events. It has limits of its own. */
  get historyBytes(): number {
    return this.state.requestIds.chargedBytes + this.state.events.extrasBytes;
  }

  /** The room that the arena has left for new jobs, in bytes. No jobs may be added when it is 0 or less. */
  get freeTextBytes(): number {
    return this.state.arena.freeBytes;
  }

  /** The number of unfinished jobs. */
  get liveJobs(): number {
    return this.state.jobs.used - this.state.garbage.rows;
  }

  /**
   * Returns how many jobs a fetch from these queues could lease now. It also records that a worker is fetching from
   * them. Jobs with limits or a group are slower to count, so at most `wanted` of them are counted for each queue.
   */
  fetchable(queues: readonly (string | Uint8Array)[], nowMs: number, wanted = 1): number {
    let jobs = 0;
    for (const name of queues) {
      const queue = this.queueNamed(name);
      if (queue === undefined) continue;
      queue.askedMs = Math.max(nowMs, this.state.logTimeMs);
      const atMost = queue.grantable(queue.askedMs);
      if (atMost > 0 && this.state.hooks.blocksQueue.first(always, this.state, queue, queue.askedMs)) continue;
      if (atMost === 0 || queue.scheduler === undefined) jobs += atMost;
      else jobs += Math.min(atMost, queue.plainPending + queue.scheduler.countRunnable(queue.askedMs, wanted));
    }
    return jobs;
  }

  /**
   * Returns how many new jobs of a queue could be leased at once, which can be Infinity. The result is 0 for a queue with
   * a scheduler, whose fetches must take turns with those of other queues (see `takeReady`).
   */
  roomForLeases(name: string, nowMs: number): number {
    const queue = this.queueNamed(name);
    if (queue === undefined) return Infinity;
    const atMs = Math.max(nowMs, this.state.logTimeMs);
    if (queue.isPaused || queue.scheduler !== undefined) return 0;
    if (this.state.hooks.blocksQueue.first(always, this.state, queue, atMs)) return 0;
    return Math.max(0, Math.min(...queue.gates.map((gate) => gate.room(queue, atMs))) - queue.pending);
  }

  /**
   * Returns the queues in which jobs may have become available since the last call, so that waiting fetches can be
   * woken. A rate limit that opens over time is not reported here, but by `throttledUntilMs`. Queues that may share a
   * limit take turns: the queue whose last job started longest ago comes first.
   */
  takeReady(): string[] {
    const { ready } = this.state;
    if (ready.length === 0) return [];
    this.state.ready = [];
    if (ready.length > 1) ready.sort((a, b) => (a.scheduler?.lastFence ?? 0) - (b.scheduler?.lastFence ?? 0));
    return ready.map((queue) => {
      queue.ready = false;
      return queue.name;
    });
  }

  /** Returns the workers that have lost a lease since the last call, for example because their job was cancelled. */
  takeInterruptedWorkers(): { namespace: string; id: string }[] {
    const { interrupted, namespaceNames } = this.state;
    if (interrupted.size === 0) return [];
    const workers = [...interrupted].map(({ namespace, id }) => ({
      namespace: namespaceNames[namespace],
      id: textOf(id),
    }));
    interrupted.clear();
    return workers;
  }

  /** Returns the jobs that were leased since the last call, but left out of the response because of an unreadable value. */
  takeUndelivered(): readonly UndeliveredJob[] {
    const { undelivered } = this.state;
    if (undelivered.length > 0) this.state.undelivered = [];
    return undelivered;
  }

  /** Returns values that fetches are about to read, so that the node can load them in the background. */
  takeValuesAhead(): ValueRange[] {
    return takeValuesAhead(this.state);
  }

  /** Returns the queues that have gone from empty to having a pending job since the last call. */
  takeRefilled(): string[] {
    const { refilled } = this.state;
    if (refilled.length === 0) return [];
    this.state.refilled = [];
    return refilled.map((queue) => {
      queue.refilled = false;
      return queue.name;
    });
  }

  /**
   * Returns when a queue's rate limit allows the next fetch, in Unix milliseconds. A time up to `nowMs` means
   * immediately.
   */
  throttledUntilMs(queue: string | Uint8Array, nowMs: number): number {
    const gates = this.queueNamed(queue)?.gates ?? [];
    return Math.max(0, ...gates.map((gate) => gate.opensAtMs(Math.max(nowMs, this.state.logTimeMs))));
  }

  /** Whether any job is leased. */
  get leasing(): boolean {
    return this.state.leases.nextMs !== Number.POSITIVE_INFINITY;
  }

  /** Returns the log time at which the next tick is needed, in Unix milliseconds, or Infinity. */
  nextTimerMs(): number {
    return nextTimerMs(this.state);
  }

  /** Returns the log times at which the next lease expires and the next delayed job is due. Each can be Infinity. */
  nextDeadlines(): { leaseMs: number; scheduledMs: number } {
    const { leases, due, pausedMs } = this.state;
    return { leaseMs: leases.nextMs + pausedMs, scheduledMs: due.nextMs };
  }

  /**
   * Returns the sequence number of a request's job if the job may be in the archive. The leader must then look it up
   * and propose a `FinishedJobCommand`, whether or not it finds a record. If the result is undefined, the leader
   * proposes the request unchanged. Call it only for commands that have `mayNeedArchive`. A key in the
   * request is resolved for `caller`.
   */
  needsArchive(
    body: Uint8Array,
    caller?: { flags: number; namespace: string; queueScope?: string },
  ): number | undefined {
    let jobId: Uint8Array;
    try {
      jobId = new CancelJobRequestReader().read(body).jobIdBytes;
    } catch {
      return undefined; // The request is rejected when it is applied.
    }
    const tenant = caller ? tenantNamed(this.state, caller.flags, caller.namespace, caller.queueScope) : this.tenant;
    return findJobById(this.state, jobId, tenant) === notLive ? this.state.foundSeq : undefined;
  }

  /** Reports whether a command runs a finished job again. The leader must then also look up `dependenciesOfRecord`. */
  runsAgain(verb: number): boolean {
    return verb === Verb.RETRY || verb === Verb.REQUEUE;
  }

  /**
   * Reports whether a command failed because its job changed while the leader was reading the archive. The leader
   * should then call `needsArchive` again and resubmit the command, instead of returning the error.
   */
  isStaleLookup(refusal: Refusal): boolean {
    return refusal === staleLookup;
  }

  /** Reads an unfinished job, or returns undefined if there is none with this ID. */
  findLive(id: ParsedId): QueriedJob | undefined {
    const row = this.rowOf(id);
    return row < 0 ? undefined : queryLiveJob(this.state, this.tenant, row);
  }

  /** Returns an unfinished job's W3C trace context, if it has one. The bytes are valid until the next command. */
  traceparentOfLive(id: ParsedId): Uint8Array | undefined {
    const row = this.rowOf(id);
    const request = row < 0 ? undefined : this.state.job(row).request;
    return request?.hasTraceparent ? request.traceparentBytes : undefined;
  }

  /** Returns the queue of an unfinished job, without reading the whole job. */
  queueOfLive(id: ParsedId): string | undefined {
    const row = this.rowOf(id);
    return row < 0 ? undefined : nameFor(this.tenant, this.state.queues.of(this.state.jobs.queue(row)));
  }

  /** Returns the state of an unfinished job, without reading the whole job. */
  stateOfLive(id: ParsedId): number | undefined {
    const row = this.rowOf(id);
    return row < 0 ? undefined : this.state.jobs.state(row);
  }

  /** Returns the sequence number with which to look up a job in the archive, or undefined if it cannot be there. */
  finishedSeq(id: ParsedId): number | undefined {
    return this.rowOf(id) === notLive ? this.state.foundSeq : undefined;
  }

  /** Reads an archived job. Returns undefined if the job was deleted or retried, or has a newer record. */
  readArchived(bytes: Uint8Array, place: ArchivePlace): QueriedJob | undefined {
    const record = readArchivedJob(bytes);
    const queue = archivedQueue(this.state, this.tenant, record, place);
    return queue && queryFinishedJob(this.state, this.tenant, queue, record);
  }

  /**
   * Reads an archived job even if its record is outdated. It ignores the tenant, so only the server itself may use it.
   */
  readEnded(bytes: Uint8Array): QueriedJob | undefined {
    return queryEndedJob(this.state, bytes);
  }

  /** Reports whether the unfinished job with this sequence number refers to the value at this place. */
  isValueOfLiveJob(seq: number, place: ArchivePlace): boolean {
    const row = liveJobRow(this.state, seq);
    return row !== -1 && hasValueAt(this.state, row, place);
  }

  /** Yields the values of all unfinished jobs. Apply no entries until the loop has ended. */
  *liveValues(): Iterable<{ seq: number; reference: ValueReference }> {
    const s = this.state;
    for (let row = 0; row < s.jobs.rows; row++)
      if (s.jobs.state(row) !== 0)
        for (const reference of referencesOfJob(s, row)) yield { seq: s.jobs.seq(row), reference };
  }

  /** Returns the ID of the job with this sequence number, or undefined if it has no row in memory. */
  idOfUnfinished(seq: number): string | undefined {
    const row = liveJobRow(this.state, seq);
    return row === -1 ? undefined : formatJobId(this.state.jobs.createdMs(row), seq);
  }

  /** Reports whether a job was deleted. That is remembered for the server's retention period. */
  wasDeleted(seq: number): boolean {
    return this.state.deleted.has(seq);
  }

  /** Like `ownsArchived` for a record that cannot be read. It looks at every queue, and ignores the tenant. */
  mayOwnArchived(seq: number, place: ArchivePlace): boolean {
    return !this.wasDeleted(seq) && possibleCohorts(this.state, seq, place).length > 0;
  }

  /** Reports whether a job has finished again since it got its record at this place. */
  hasNewerRecord(seq: number, place: ArchivePlace): boolean {
    return hasNewerRecord(this.state, seq, place);
  }

  /** Reports whether the job with this sequence number has a row in memory. */
  isUnfinished(seq: number): boolean {
    return liveJobRow(this.state, seq) !== -1;
  }

  /**
   * Reports whether a job may still need the value at this place. `found` is the job's latest record in the archive,
   * which you must look up after the job has finished. The result is true if the job has a newer record by now.
   */
  isValueInUse(
    seq: number,
    value: ArchivePlace,
    found: { place: ArchivePlace; bytes: Uint8Array } | undefined,
  ): boolean {
    if (this.isUnfinished(seq)) return this.isValueOfLiveJob(seq, value);
    if (this.hasNewerRecord(seq, found?.place ?? { segment: 0, offset: 0 })) return true;
    if (found === undefined || !this.isRecordInUse(found.bytes, found.place)) return false;
    return this.valuesOfRecord(found.bytes).some((one) => one.segment === value.segment && one.offset === value.offset);
  }

  /** Reports whether a job's record counts towards `usageOfSegment`, and so must not become a gap. */
  isRecordInUse(bytes: Uint8Array, place: ArchivePlace): boolean {
    return this.ownsArchived(bytes, place) || this.isWrittenOff(bytes, place);
  }

  /** Reports whether a record is that of a job which was deleted while no node could read it. */
  isWrittenOff(bytes: Uint8Array, place: ArchivePlace): boolean {
    return isWrittenOff(this.state, bytes, place);
  }

  /** Returns the sequences of the jobs that were deleted while no node could read them, and whose bytes still count. */
  writtenOffJobs(): Set<number> {
    return writtenOffJobs(this.state);
  }

  /** Returns the segments in which the `writtenOffJobs` can have values. */
  writtenOffSegments(): Set<number> {
    return writtenOffSegments(this.state);
  }

  /** Returns the segments with the records of all finished jobs that can have a value in this segment. */
  segmentsReferringTo(segment: number): Set<number> {
    return segmentsReferringTo(this.state, segment);
  }

  /** Returns the values to which an archive record refers, whether or not the record is current. */
  valuesOfRecord(bytes: Uint8Array): readonly ValueReference[] {
    return referencesOfRecord(this.state, bytes);
  }

  /** Reports whether an archive record is current and belongs to the tenant. */
  ownsArchived(bytes: Uint8Array, place: ArchivePlace): boolean {
    return archivedQueue(this.state, this.tenant, readArchivedJob(bytes), place) !== undefined;
  }

  /** Returns the queue of an archived job, without reading the whole job. */
  queueOfArchived(bytes: Uint8Array, place: ArchivePlace): string | undefined {
    const queue = archivedQueue(this.state, this.tenant, readArchivedJob(bytes), place);
    return queue && nameFor(this.tenant, queue);
  }

  /**
   * Explains why a job is not running, or returns undefined if it has finished or does not exist. `fetchWaits` tells
   * whether a fetch is waiting for the queue with a full name.
   */
  explain(
    id: ParsedId,
    nowMs: number,
    fetchWaits: (queue: string) => boolean,
    slotsOf: SlotsOf = () => 0,
  ): Explanation | undefined {
    const row = this.rowOf(id);
    if (row < 0) return undefined;
    const queue = this.state.queues.of(this.state.jobs.queue(row));
    return explain(this.state, this.tenant, row, nowMs, fetchWaits(queue.name), slotsOf);
  }

  /** Returns the full sequence number for a job ID, which contains only its lowest 40 bits. */
  seqOf(id: ParsedId): number {
    this.rowOf(id);
    return this.state.foundSeq;
  }

  /** The durations and counters that this node has measured for Prometheus. */
  get measured(): Measurements {
    return this.state.measured;
  }

  /** The highest fencing token, log index or event number. */
  get lastPosition(): number {
    return lastPosition(this.state);
  }

  /** The sequence number of the newest job. */
  get lastSeq(): number {
    return this.state.lastSeq;
  }

  /** The number of jobs that have ever been added. */
  get jobsAdded(): number {
    return Math.floor(this.state.lastSeq / this.state.idStep);
  }

  /** Returns a namespace's shard, or undefined if it has none yet. Only the engine of shard 0 knows all namespaces. */
  shardOfNamespace(name: string): number | undefined {
    return name === "" ? 0 : this.state.placement.byName.get(name);
  }

  /** Returns the shard of every namespace, including `default`. Only the engine of shard 0 knows all namespaces. */
  namespaceShards(): Map<string, number> {
    return new Map(this.state.placement.byName);
  }

  /** The newest fencing token. */
  get lastFence(): number {
    return this.state.lastFence;
  }

  /** The position of the next archive record. Replaying the log rewrites everything after it. */
  get archiveEnd(): ArchivePlace {
    return { ...this.state.archive.next };
  }

  /** The numbers of the archive segments that have not been dropped. */
  get archiveSegments(): number[] {
    return [...this.state.archive.segments.keys()];
  }

  /** The number of finished jobs in all queues. */
  get finishedJobs(): number {
    let jobs = 0;
    for (const { completed, dead, cancelled } of this.state.queues.bySerial.values())
      jobs += completed + dead + cancelled;
    return jobs;
  }

  /** Returns how much of a segment is in use, or undefined if the engine has dropped it. */
  usageOfSegment(number: number): SegmentUsage | undefined {
    return this.state.archive.usageOf(number);
  }

  /** The exact size of the garbage that the `bytesMax` of all segments together still include. */
  get unplacedGarbageBytes(): number {
    return this.state.archive.ledgers.unplacedBytes;
  }

  /** The segments that must not be compacted yet, because they have garbage that a callback still needs. */
  get pinnedSegments(): Set<number> {
    return pinnedSegments(this.state);
  }

  /** The space in the archive that all queues use. See the fields of `QueueRecord` with the same names. */
  get archiveUsage(): { unfinishedBytes: number; finishedBytes: number } {
    const { unfinishedBytes, finishedBytes } = this.state.archive;
    return { unfinishedBytes, finishedBytes };
  }

  /** The server's retention periods as a leader last logged them. `generalMs` is the value of `--retention`. */
  get loggedRetention(): { generalMs: number; completedMs: number; deadMs: number; cancelledMs: number } {
    const { generalMs, keepMs } = this.state.archive.defaults;
    const [completedMs, deadMs, cancelledMs] = keepMs;
    return { generalMs, completedMs, deadMs, cancelledMs };
  }

  /** Lists the queues that have finished jobs, with the size of those jobs, their average retention and their size limit. */
  retainedByQueue(): { serial: number; bytes: number; keepMs: number; maxBytes: number }[] {
    const { queues, archive } = this.state;
    return [...queues.bySerial.values()].flatMap((queue) => {
      const { serial, completed, dead, cancelled, finishedBytes: bytes, retention } = queue;
      const jobs = completed + dead + cancelled;
      if (jobs === 0) return [];
      const sumMs =
        completed * archive.keepMs(queue, JobState.completed) +
        dead * archive.keepMs(queue, JobState.dead) +
        cancelled * archive.keepMs(queue, JobState.cancelled);
      return { serial, bytes, keepMs: sumMs / jobs, maxBytes: retention.maxBytes };
    });
  }

  /** A low estimate of the size of a snapshot. Unlike the memory of the state, it falls when jobs finish. */
  get snapshotBytes(): number {
    const s = this.state;
    const tables = s.pages().map((table) => (table === s.jobs ? table.used * table.strideBytes : table.bytes));
    return tables.reduce((sum, bytes) => sum + bytes, s.arena.liveBytes);
  }

  /** The index of the last entry that asked the nodes to erase deleted data from their files, or 0. */
  get erasureIndex(): number {
    return this.state.archive.erasureIndex;
  }

  /** The log time of the first deletion after `erasureIndex`, or 0 if there has been none. */
  get deletedSinceMs(): number {
    return this.state.archive.deletedSinceMs;
  }

  /**
   * Whether the engine has never had a job and has no queues, schedules or similar data. It may have configuration,
   * such as API keys and roles.
   */
  get unused(): boolean {
    const s = this.state;
    const hasRows = s.registry.tables.some((table) => !table.spec.administrative && table.count(s) > 0);
    return s.lastSeq < s.idStep && s.queues.size === 0 && !hasRows;
  }

  /**
   * Checks a state from an untrusted source. Throws `InvariantBroken` for broken lists, and reports other
   * inconsistencies.
   */
  examine(onInconsistent: (what: string) => void): void {
    examine(this.state, onInconsistent);
  }

  /**
   * Reads up to `max` of the tenant's unfinished jobs, starting at a row. It can return fewer jobs, or none, if they
   * are large or far apart. Continue at the row `next` until that is undefined.
   */
  liveFrom(row: number, max: number): { jobs: QueriedJob[]; next: number | undefined } {
    const s = this.state;
    const jobs: QueriedJob[] = [];
    let at = row;
    const end = Math.min(s.jobs.rows, row + liveRowsMax);
    for (let bytes = 0; at < end && jobs.length < max && bytes < liveBytesMax; at++) {
      if (s.jobs.state(at) === 0 || !isVisible(s, at)) continue;
      if (!canAccess(this.tenant, s.queues.of(s.jobs.queue(at)))) continue;
      jobs.push(queryLiveJob(s, this.tenant, at));
      bytes += textBytes(s, at);
    }
    return { jobs, next: at < s.jobs.rows ? at : undefined };
  }

  /** Checks the whole state, and throws `InvariantBroken` if anything is inconsistent. Tests use it. */
  checkInvariants(): void {
    checkInvariants(this.state);
  }

  /** Returns when the lease of a job expires, or 0 if the job is not active. */
  leaseExpiresMs(id: ParsedId): number {
    const row = this.rowOf(id);
    const { jobs, pausedMs } = this.state;
    return row < 0 || jobs.state(row) !== JobState.active ? 0 : jobs.dueMs(row) + pausedMs;
  }

  /** Returns a queue's statistics for a time range. An empty name selects all of the tenant's queues together. */
  counts(queue: string, fromMs: number, toMs: number): CountRecord[] {
    const { counters, queues } = this.state;
    if (queue !== "") {
      const named = this.queueNamed(queue);
      return named === undefined ? [] : counters.records(named, fromMs, toMs);
    }
    // The totals include destroyed queues, so they are only for tenants that may see everything.
    if (this.seesAll) return counters.records(undefined, fromMs, toMs);
    const serials = new Set<number>();
    for (const one of queues.bySerial.values()) if (canAccess(this.tenant, one)) serials.add(one.serial);
    return counters.sums(serials, fromMs, toMs);
  }

  /** Returns when the job that is next in line was created, or 0 if the queue has no pending job. */
  oldestPendingMs(queue: string): number {
    const named = this.queueNamed(queue);
    return named === undefined ? 0 : oldestPendingMs(this.state, named);
  }

  /** Returns how the tenant sees a queue name that is stored in this namespace, for example in a schedule. */
  writtenName(namespace: number, queue: string): string {
    return writtenNameFor(this.state, this.tenant, namespace, queue);
  }

  hasQueue(name: string): boolean {
    return findQueueNamed(this.state, this.tenant, name) !== undefined;
  }

  /** Returns the full names of all queues in all namespaces. */
  queueNames(): Iterable<string> {
    return this.state.queues.byName.keys();
  }

  /**
   * Returns the full names of the tenant's queues, for filtering the search index. It returns undefined only for a
   * tenant of all namespaces: even if a tenant owns every queue now, the index may have others by the time it is
   * queried.
   */
  fullQueueNames(): string[] | undefined {
    const { state, tenant } = this;
    if (tenant.allNamespaces) return undefined;
    return [...state.queues.bySerial.values()].filter((queue) => canAccess(tenant, queue)).map(({ name }) => name);
  }

  /**
   * Yields the queues of all namespaces with their metrics, oldest first. There can be 100,000, so pause between them.
   */
  measuredQueues(): Iterable<MeasuredQueue> {
    return measuredQueues(this.state);
  }

  /** Yields the tenant's queues, oldest first. There can be 100,000, so pause between them. */
  eachQueue(): Iterable<QueueRecord> {
    return queueRecords(this.state, this.tenant);
  }

  /** Returns the tenant's queues, sorted by name. */
  queues(): QueueRecord[] {
    return [...this.eachQueue()].sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  }

  /**
   * Yields the tenant's queues with their current rates, or only those with a name or a pattern. A named queue need not
   * exist. `fetchWaits` tells whether a fetch is waiting for the queue with a full name.
   */
  queueActivity(
    nowMs: number,
    fetchWaits: (queue: string) => boolean,
    slotsOf: SlotsOf = () => 0,
    wanted?: string | { pattern: string },
  ): Iterable<QueueActivity> {
    const only =
      typeof wanted === "string"
        ? [this.queueNamed(wanted) ?? unusedQueue(this.state, this.tenant, wanted)]
        : wanted && queuesMatching(this.state, this.tenant, wanted.pattern);
    return queueActivity(this.state, this.tenant, nowMs, fetchWaits, slotsOf, only);
  }

  /** Counts a queue's pending jobs by priority, highest first. Returns undefined if the queue does not exist. */
  pendingByPriority(queue: string): number[] | undefined {
    const named = this.queueNamed(queue);
    return (
      named &&
      Array.from(
        named.count.subarray(0, priorities),
        (jobs, priority) => jobs + (named.scheduler?.pendingByPriority[priority] ?? 0),
      )
    );
  }

  /** Returns a queue's number of pending jobs at the start of each of the last `minutes` minutes, oldest first. */
  pendingTrend(queue: string, nowMs: number, minutes: number): number[] {
    const named = this.queueNamed(queue);
    return named === undefined ? [] : pendingTrend(this.state, named, Math.max(nowMs, this.state.logTimeMs), minutes);
  }

  /** Returns a page of the held jobs, those that have waited longest first. */
  heldJobs(page: HeldPage): HeldJob[] {
    return heldJobs(this.state, this.tenant, page);
  }

  /** Returns the queues that have held jobs, with the number of those jobs. */
  heldQueues(): { queue: string; jobs: number }[] {
    return heldQueues(this.state, this.tenant);
  }

  /** Whether `default` is the only namespace that has ever been used. */
  get onlyDefaultNamespace(): boolean {
    const { queues } = this.state;
    return queues.size === queues.countOf(0) && namespaceNumbers.count(this.state) === 0;
  }

  /** Whether the tenant may see everything on this server, and therefore also the server's totals. */
  get seesAll(): boolean {
    const { allNamespaces, namespace, inScope } = this.tenant;
    return allNamespaces || (namespace === 0 && inScope === undefined && this.onlyDefaultNamespace);
  }

  /** Finds a queue by the name that the tenant uses for it. */
  protected queueNamed(name: string | Uint8Array): Queue | undefined {
    const { state, tenant } = this;
    const exact = typeof name === "string" && tenant.allNamespaces ? state.queues.byName.get(name) : undefined;
    return exact ?? findQueueNamed(state, tenant, name);
  }

  private rowOf({ createdMs, seq40 }: ParsedId): number {
    return findSeq40(this.state, this.tenant, createdMs, seq40);
  }
}
