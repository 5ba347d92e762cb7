// The whole state of one engine. It contains jobs, queues, workers and the storage for features, but knows no feature by
// name. Commands change it one at a time, in log order.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { engineLevel, formatJobId, limits } from "@corvo/protocol";
import { assertLevel } from "@corvo/protocol/formats";
import { Command, CommandWork, type DeferredWork } from "./command.js";
import type { Registry } from "./feature.js";
import type { HookLists } from "./hooks.js";
import { LiveJob } from "./job-view.js";
import { Placement } from "./placement.js";
import type { ValueReader, ValueUnreadable } from "./read-values.js";
import { type PagedTable, pagedTablesMax } from "./table.js";
import { Archive, type ArchiveSink } from "./tables/archive.js";
import { ArchiveMarks } from "./tables/archive-marks.js";
import { Arena, TextKind, type TextOwners } from "./tables/arena.js";
import { encodeUtf8 } from "./tables/bytes.js";
import { Counters } from "./tables/counters.js";
import { DeletedJobs } from "./tables/deleted-jobs.js";
import { EntityCounts, EntityTable } from "./tables/entities.js";
import { type EventQueue, Events } from "./tables/events.js";
import { Garbage } from "./tables/garbage.js";
import { expiryField, JobTable, timerField } from "./tables/job-table.js";
import { LeaseTimers } from "./tables/lease-timers.js";
import { MemoryLines } from "./tables/memory-lines.js";
import { NamespaceMemory } from "./tables/namespace-memory.js";
import type { Pages } from "./tables/pages.js";
import { Measurements } from "./tables/queue-metrics.js";
import { RowPositions } from "./tables/queue-positions.js";
import { type Queue, Queues } from "./tables/queues.js";
import { RequestIdTable } from "./tables/request-id-table.js";
import { RollingHash } from "./tables/rolling-hash.js";
import { SequenceIndex } from "./tables/sequence-index.js";
import { TimerHeap } from "./tables/timer-heap.js";
import { WaitingSteps } from "./tables/waiting-steps.js";
import { type Worker, Workers } from "./tables/workers.js";
import { serverTenant, type Tenant } from "./tenant.js";
import { ViewFeed } from "./view-feed.js";

/** A feature adds its own options to this interface with `declare module`. */
export interface EngineOptions {
  /** Receives finished jobs. */
  archive: ArchiveSink;
  /** Reads values from the archive for responses and queries. Without it, every value counts as erased. */
  values?: ValueReader;
  /** The bytes that the archive adds to each record. It must be the same on all replicas. */
  archiveRecordOverheadBytes: number;
  /** The archive starts a new segment when a record would exceed this size. It must be the same on all replicas. */
  archiveSegmentBytesMax: number;
  /**
   * The number of cohorts and ledger entries from which new cohorts share ledgers. Only tests lower it, and it must be
   * the same on all replicas.
   */
  sharedLedgersFrom?: number | undefined;
  /** The number of recent events that are kept for subscribers. The default is 65,536. */
  eventsKept?: number;
  /** A secret of this node that prevents clients from choosing keys with colliding hashes. The default is 0. */
  hashSeed?: number;
  /** Whether to collect changes for the search index. The default is false. */
  viewFeed?: boolean;
  /** The highest engine level that this engine accepts. Only tests override the default, `engineLevel`. */
  levelMax?: number;
  /** Tests can lower this and the next two limits. They affect results, so they must be the same on all replicas. */
  queuesMax?: number;

  workersMax?: number;
  requestIdsMax?: number;

  /**
   * The maximum number of 2 MiB segments in the arena. The default is 16,384, which is also the highest possible value.
   */
  textSegmentsMax?: number;
  /** This engine's shard number. `shards` is the number of shards. By default, the engine is shard 0 of 1. */
  shard?: number;
  shards?: number;
}

/** A job that was leased, but not sent to its worker because one of its values could not be read. */
export interface UndeliveredJob {
  problem: ValueUnreadable;
  fence: number;
}

/** A running snapshot, which saves a queue or a worker just before it changes. */
export interface ObjectCut {
  readonly serial: number;
  keepQueue(queue: Queue): void;
  keepWorker(worker: Worker): void;
}

/** Is told that a job has changed. `finalState` is the state in which the job is about to finish, or otherwise 0. */
type JobWatcher = (row: number, finalState: number) => void;

export class State implements TextOwners {
  readonly arena: Arena;
  readonly jobs = new JobTable();
  readonly sequences = new SequenceIndex();
  readonly queues: Queues;
  readonly workers: Workers;
  /** The ticket of each pending job, from which its position in the queue is computed. */
  readonly queuePositions = new RowPositions();
  readonly waitingSteps = new WaitingSteps();
  readonly memoryLines = new MemoryLines(this.jobs);

  /** Active jobs, ordered by when their lease expires in serving time, and then by fencing token. */
  readonly leases = new LeaseTimers(this.jobs, timerField);
  /** Scheduled and retrying jobs, ordered by when they are due, and then by sequence number. */
  readonly due = new TimerHeap(this.jobs, timerField);
  /** Waiting jobs that have an expiry time, ordered by that time, and then by sequence number. */
  readonly expiries = new TimerHeap(this.jobs, expiryField);
  readonly requestIds: RequestIdTable;
  readonly archive: Archive;
  readonly marks: ArchiveMarks;
  readonly deleted: DeletedJobs;
  readonly events: Events;
  readonly hash = new RollingHash();
  /** The rows of the features' tables. Use it through `Table`. */
  readonly entities: EntityTable;
  readonly pagedTables: readonly PagedTable[];
  /** The values of `perEngine`, `perEntry` and `perCommand`. */
  readonly featureValues: unknown[] = [];
  readonly entryValues: unknown[] = [];
  readonly commandValues: unknown[] = [];
  readonly hooks: HookLists;
  readonly memory = new NamespaceMemory();
  /** The part of `memory` that idempotency keys and unique keys take. */
  readonly keyMemory = new NamespaceMemory();
  /** The part of `memory` that the tables with `holdsWebhookEvents` take. */
  readonly webhookEventMemory = new NamespaceMemory();
  /**
   * The memory that is free for jobs, according to the current entry. It is Infinity while there is plenty, and
   * negative when the limit is exceeded.
   */
  freeBytes = Infinity;
  /** What `memory.total` was when the leader measured `freeBytes`. */
  measuredBytes = 0;
  readonly queuesMax: number;

  /** Statistics for each queue and minute. */
  readonly counters = new Counters();
  readonly queueBySerial = (serial: number): Queue | undefined => this.queues.bySerial.get(serial);

  /** Collects changes for the search index, if this node has one. */
  readonly feed: ViewFeed | undefined;

  /** Metrics that this node measures. They are not replicated. */
  readonly measured: Measurements;

  /** The highest engine level of any applied entry. It determines how commands behave, and the format of snapshots. */
  level = 1;
  readonly levelMax: number;
  /** The index of the last entry that was applied. */
  appliedIndex = 0;
  /**
   * The highest timestamp that a leader has written into an entry, in Unix milliseconds. It decreases only in
   * `stepClock`, which also shifts all running durations.
   */
  logTimeMs = 0;
  /**
   * The total time by which the clock has been set back. A job's creation time can be up to this much earlier than that
   * of an older job.
   */
  putBackMs = 0;
  /** The total time during which the server was not serving. `logTimeMs - pausedMs` never decreases. */
  pausedMs = 0;
  /** The serving time before the current entry. */
  servingBeforeMs = 0;
  /** The sequence number of the newest job. */
  lastSeq: number;
  /**
   * The number in a new ID is `idOffset` plus a multiple of `idStep`. They are the shard's number and the number of
   * shards, which makes IDs unique across the server.
   */
  readonly idOffset: number;
  readonly idStep: number;
  /** Which shard has each namespace. It is derived from the table `namespaceNumbers`. */
  readonly placement: Placement;
  /** The fencing token of the newest lease. */
  lastFence = 0;
  /** The sequence number of the newest job at the time of the latest restore, or 0. */
  restoredSeq = 0;
  /** The rows of cleared and destroyed queues that have not been freed yet. */
  readonly garbage = new Garbage();

  /** The snapshot that is being written, if any. */
  cut: ObjectCut | undefined;
  /** The queues in which jobs may have become available since the last `takeReady`. */
  ready: Queue[] = [];
  /** The queues that have gone from empty to having a pending job since the last `takeRefilled`. */
  refilled: Queue[] = [];
  /** The workers that have lost a lease since the last `takeInterruptedWorkers`. This is not replicated. */
  readonly interrupted = new Set<Worker>();
  /** The readers on this node who follow a job, by its sequence number. This is not replicated. */
  private readonly jobWatchers = new Map<number, Set<JobWatcher>>();

  /** Work that runs at the end of the current command. See `defer`. */
  deferred: DeferredWork[] = [];
  readonly work = new CommandWork();
  /** The command that is being applied. */
  command = new Command();
  /** The tenant of the current command. Between commands, it is `serverTenant`. */
  tenant: Tenant = serverTenant;
  /** The names of the namespaces, indexed by number. They are derived from the table `namespaceNumbers`. */
  readonly namespaceNames: string[] = ["default"];
  /**
   * The jobs that finished in this command, by sequence number. It is set only if the rest of the command may depend on
   * them.
   */
  endedNow: Map<number, { state: number; createdMs: number; namespace: number }> | undefined;

  /** The buffer for the response to the current command. */
  readonly out = new Writer(64 * 1024);
  /** Whether anyone will read the response. If not, as on a follower, commands skip writing it. */
  needsResponse = false;
  /** Whether a caller waits for the response. A response that is only kept for retries is written without its jobs. */
  hasCaller = false;
  /** The leases whose jobs were left out of a response since the last `takeUndelivered`. This is not replicated. */
  undelivered: UndeliveredJob[] = [];
  /** The number of jobs that the current command has leased. */
  granted = 0;
  /** The sequence numbers of the leased jobs, and the range of `out` that contains them. */
  readonly grants = { seqs: new Float64Array(limits.itemsMax), start: 0, end: 0 };
  /** The sequence number and creation time in the ID that `findJob` parsed last. */
  foundSeq = 0;
  foundCreatedMs = 0;

  constructor(
    readonly options: EngineOptions,
    readonly registry: Registry,
  ) {
    this.hooks = registry.hooks;
    const seed = options.hashSeed ?? 0;
    this.levelMax = options.levelMax ?? engineLevel;
    const { shard = 0, shards = 1 } = options;
    this.placement = new Placement(shard, shards);
    this.lastSeq = this.idOffset = shard;
    this.idStep = shards;
    this.arena = new Arena(options.textSegmentsMax);
    this.queuesMax = options.queuesMax ?? limits.queuesMax;

    this.queues = new Queues(seed);
    this.measured = new Measurements(this.queues);
    this.workers = new Workers(seed, options.workersMax ?? limits.workersMax);
    this.requestIds = new RequestIdTable(this.arena, seed, options.requestIdsMax ?? limits.requestIdsMax);
    const counts = new EntityCounts(this.memory, registry.meteredKinds);
    for (const { kind, spec } of registry.tables)
      if (spec.holdsWebhookEvents) counts.parts[kind] = this.webhookEventMemory;
    this.entities = new EntityTable(this.arena, seed, this.hash, counts, shard, shards, registry.servingKinds);
    this.pagedTables = registry.pagedTables.map((table, slot) => table.create(this, slot));
    this.marks = new ArchiveMarks(seed);
    this.deleted = new DeletedJobs(seed);
    this.archive = new Archive(
      options.archive,
      options.archiveRecordOverheadBytes,
      options.archiveSegmentBytesMax,
      (queue) => this.touchQueue(queue),
      options.sharedLedgersFrom,
    );
    this.events = new Events(options.eventsKept ?? 65_536);
    if (options.viewFeed) this.jobs.feed = this.archive.feed = this.feed = new ViewFeed(this);
  }

  /**
   * The log time minus all outages and jumps of the clock. It measures leases, and every period that ends in
   * forgetting, so neither a stopped server nor a wrong clock can end them.
   */
  get servingMs(): number {
    return this.logTimeMs - this.pausedMs;
  }

  /** Estimates the serving time of a past log time that comes from a backup. Outages since then count as served. */
  servingMsAt(logTimeMs: number): number {
    return Math.min(logTimeMs, this.logTimeMs) - this.pausedMs;
  }

  emitQueueEvent(type: number, queue: EventQueue | undefined): void {
    this.events.add(type, 0, 0, queue, this.logTimeMs);
  }
  emitJobEvent(type: number, row: number, queue = this.queueOfJob(row)): void {
    this.events.add(type, this.jobs.seq(row), this.jobs.createdMs(row), queue, this.logTimeMs);
  }
  /** Adds a JSON object to the newest event. */
  setEventData(data: object): void {
    this.events.setData(encodeUtf8(JSON.stringify(data)));
  }
  queueOfJob(row: number): Queue {
    return this.queues.of(this.jobs.queue(row));
  }
  jobId(row: number): string {
    return formatJobId(this.jobs.createdMs(row), this.jobs.seq(row));
  }
  /** Returns the view of an unfinished job. */
  job(row: number): LiveJob {
    return new LiveJob(this, row);
  }
  /** Works like `job(row).request` with a shared reader, for code that runs for every plain job. */
  readRequest(row: number, reader: EnqueueRequestReader): EnqueueRequestReader {
    const address = this.jobs.request(row);
    const start = this.arena.start(address);
    return reader.read(this.arena.memory(address), start, start + this.arena.length(address));
  }
  /** During a dry run, this function is called before the first change and throws to stop the command. */
  guard: (() => never) | undefined;

  /**
   * Call this before a change that does not go through `touch`, `touchQueue` or `touchWorker`, so that dry runs stop.
   */
  change(): void {
    this.guard?.();
  }

  /** Call this before you change a queue, so that snapshots, dry runs and the search index notice. */
  touchQueue(queue: Queue): void {
    if (this.cut !== undefined && queue.cutSerial !== this.cut.serial) this.cut.keepQueue(queue);
    if (this.feed !== undefined && !queue.isInViewFeed) this.feed.queue(queue);
  }

  /** Call this before you change a worker, so that snapshots and dry runs notice. */
  touchWorker(worker: Worker): void {
    if (this.cut !== undefined && worker.cutSerial !== this.cut.serial) this.cut.keepWorker(worker);
  }

  /** Call this when jobs may have become available in a queue, so that waiting fetches wake up. */
  wake(queue: Queue): void {
    queue.mayHaveJobs = true;
    if (queue.ready) return;
    queue.ready = true;
    this.ready.push(queue);
  }

  /** Call this when an empty queue gets a pending job. */
  refill(queue: Queue): void {
    if (queue.refilled) return;
    queue.refilled = true;
    this.refilled.push(queue);
  }

  /** Adds a watcher, which must not change the state, until the returned function is called. */
  watchJob(seq: number, watcher: JobWatcher): () => void {
    const watchers = this.jobWatchers.get(seq) ?? new Set();
    this.jobWatchers.set(seq, watchers.add(watcher));
    return () => {
      if (watchers.delete(watcher) && watchers.size === 0) this.jobWatchers.delete(seq);
    };
  }

  /** Call this when a job has new output, or is about to finish or to be deleted. */
  notifyWatchers(row: number, finalState = 0): void {
    if (this.jobWatchers.size === 0) return;
    for (const watcher of this.jobWatchers.get(this.jobs.seq(row)) ?? []) watcher(row, finalState);
  }

  holds(kind: number, owner: number, address: number): boolean {
    switch (kind) {
      case TextKind.request:
        return owner < this.jobs.rows && this.jobs.state(owner) !== 0 && this.jobs.request(owner) === address;
      case TextKind.document:
        return owner < this.jobs.rows && this.jobs.state(owner) !== 0 && this.jobs.document(owner) === address;
      case TextKind.feature:
        if (owner < 0) return this.entities.holds(owner, address);
        return this.pagedTables[owner % pagedTablesMax]?.textAddress(Math.floor(owner / pagedTablesMax)) === address;
      default:
        return this.requestIds.text(owner) === address;
    }
  }

  moved(kind: number, owner: number, address: number): void {
    switch (kind) {
      case TextKind.request:
        this.jobs.keep(owner);
        this.jobs.setRequest(owner, address);
        break;
      case TextKind.document:
        this.jobs.keep(owner);
        this.jobs.setDocument(owner, address);
        break;
      case TextKind.feature:
        if (owner < 0) this.entities.moved(owner, address);
        else this.pagedTables[owner % pagedTablesMax].setTextAddress(Math.floor(owner / pagedTablesMax), address);
        break;
      default:
        this.requestIds.moveText(owner, address);
    }
  }

  /** Returns all tables with pages, in the order in which snapshots number them. */
  pages(): Pages[] {
    const { jobs, requestIds, marks, deleted, entities, counters, archive } = this;
    return [jobs, requestIds, marks, deleted, entities, counters, archive.cohorts, ...this.pagedTables];
  }
  /** The memory of the state in bytes, including texts and indexes, but without the room that new rows and texts reuse. */
  get stateBytes(): number {
    const others = [this.sequences, this.leases, this.due, this.expiries, this.events, this.queuePositions];
    return [...this.pages(), ...others, this.archive].reduce((sum, { bytes }) => sum + bytes, this.arena.takenBytes);
  }
}

/** Raises the state to the engine level of an entry or a snapshot. Call it before reading anything else from them. */
export function reachLevel(s: State, level: number): void {
  assertLevel(level, s.levelMax, "the data");
  s.level = Math.max(s.level, level);
}
