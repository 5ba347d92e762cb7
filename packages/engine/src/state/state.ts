import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { engineLevel, limits } from "@corvo/protocol";
import { ErrorTrends } from "../errors/trends.js";
import { errorGroupsMax, usageRowsMax } from "../limits.js";
import { Archive, type ArchiveSink } from "../tables/archive.js";
import { ArchiveMarks } from "../tables/archive-marks.js";
import { Arena, TextKind, type TextOwners } from "../tables/arena.js";
import { Counters } from "../tables/counters.js";
import { DeletedJobs } from "../tables/deleted-jobs.js";
import { EntityTable } from "../tables/entities.js";
import { Events } from "../tables/events.js";
import { Garbage } from "../tables/garbage.js";
import { IdempotencyTable } from "../tables/idempotency.js";
import { expiryField, JobTable, timerField } from "../tables/job-table.js";
import { LeaseTimers } from "../tables/lease-timers.js";
import { NamespaceMemory } from "../tables/namespace-memory.js";
import type { Pages } from "../tables/pages.js";
import { RowPositions } from "../tables/queue-positions.js";
import { type Queue, Queues } from "../tables/queues.js";
import { RollingHash } from "../tables/rolling-hash.js";
import { SequenceIndex } from "../tables/sequence-index.js";
import { TimerHeap } from "../tables/timer-heap.js";
import { UniqueLocks } from "../tables/unique-locks.js";
import { type Worker, Workers } from "../tables/workers.js";
import { ViewFeed } from "../view/feed.js";
import { Outbox } from "../webhook/outbox.js";
import { Command } from "./command.js";
import { Continuations } from "./continuations.js";
import { EntryMemo } from "./entry-memo.js";
import { Measurements } from "./measurements.js";
import { Placement } from "./placement.js";
import { everyTenant, type Tenant } from "./tenant.js";

/** Options of an engine. */
export interface EngineOptions {
  /** Receives finished jobs. */
  archive: ArchiveSink;
  /** Size of an archive record in addition to its bytes. The same on all replicas. */
  archiveRecordOverheadBytes: number;
  /** The archive starts a new segment if a record would end after this offset. The same on all replicas. */
  archiveSegmentBytesMax: number;
  /** Number of events that are kept for subscribers. Default: 65,536, a minute at 1,000 jobs per second. */
  eventsKept?: number;
  /** Secret of this node, so that clients cannot choose colliding keys. Default: 0. */
  hashSeed?: number;
  /** True: collects changes for a read view. Default: false, which costs nothing. */
  viewFeed?: boolean;
  /** Highest engine level that is applied, for tests. Default: `engineLevel`. */
  levelMax?: number;
  /** Limits that affect results, for tests. The same on all replicas. Default: those of `limits`. */
  queuesMax?: number;
  schedulesMax?: number;
  workersMax?: number;
  requestIdsMax?: number;
  dependentsMax?: number;
  usageRowsMax?: number;
  errorGroupsMax?: number;
  /** Maximum number of 2 MiB segments for the texts of live jobs. Default: 16,384, the highest possible number. */
  textSegmentsMax?: number;
  /** Number of this shard, and of all shards. The same on all replicas. Default: 0 of 1. */
  shard?: number;
  shards?: number;
}

/** Receives the content of an object before it changes. */
export interface ObjectCut {
  readonly serial: number;
  keepQueue(queue: Queue): void;
  keepWorker(worker: Worker): void;
}

/** The whole state of the engine. Verbs change it, one at a time, in log order. */
export class State implements TextOwners {
  readonly arena: Arena;
  readonly jobs = new JobTable();
  readonly sequences = new SequenceIndex();
  readonly queues: Queues;
  readonly workers: Workers;
  /** Positions of pending jobs. */
  readonly tickets = new RowPositions();
  /** Events for webhooks. */
  readonly outbox: Outbox;
  /** Active jobs by the end of their lease in serving time, then by fence. */
  readonly leases = new LeaseTimers(this.jobs, timerField);
  /** Scheduled and retrying jobs by their time, then by sequence. */
  readonly due = new TimerHeap(this.jobs, timerField);
  /** Jobs that can expire (live, not active, with an expiry) by that time, then by sequence. */
  readonly expiries = new TimerHeap(this.jobs, expiryField);
  readonly locks: UniqueLocks;
  readonly remembered: IdempotencyTable;
  readonly archive: Archive;
  readonly marks: ArchiveMarks;
  readonly deleted: DeletedJobs;
  readonly events: Events;
  readonly hash = new RollingHash();
  readonly entities: EntityTable;
  readonly memory = new NamespaceMemory();
  /** Free memory for live jobs, as the entry that is applied says. Infinity: plenty. Negative: too little. */
  freeBytes = Infinity;
  readonly queuesMax: number;
  readonly schedulesMax: number;
  readonly dependentsMax: number;
  readonly usageRowsMax: number;
  readonly errorGroupsMax: number;
  /** Statistics by queue and minute. */
  readonly counters = new Counters();
  readonly queueBySerial = (serial: number): Queue | undefined => this.queues.bySerial.get(serial);
  readonly errorTrends = new ErrorTrends();
  /** Changes for the read view. Undefined: there is no view. */
  readonly feed: ViewFeed | undefined;

  /** For metrics. Not part of the state. */
  readonly measured: Measurements;

  /** Highest engine level of the entries so far: it decides the behaviour of all verbs, and the format of snapshots. */
  level = 1;
  readonly levelMax: number;
  /** Index of the last entry that was applied. */
  appliedIndex = 0;
  /**
   * Wall clock of the leaders at the newest entry, in Unix milliseconds. It decreases only in `stepClock`, which also
   * moves all durations.
   */
  logTimeMs = 0;
  /**
   * Total time by which the clock was set back. The creation time of a job is at most this much below that of an older
   * job.
   */
  putBackMs = 0;
  /** Total time without a running server. Invariant: serving time = logTimeMs − pausedMs, and never decreases. */
  pausedMs = 0;
  /** Sequence of the newest job. */
  lastSeq: number;
  /**
   * The numbers in the IDs of new jobs, entities and webhook events are `idOffset` plus a multiple of `idStep`. These are
   * the number of this shard and of all shards, so IDs are unique in the whole server.
   */
  readonly idOffset: number;
  readonly idStep: number;
  /** Which shard has each namespace. Derived from the entities. */
  readonly placement: Placement;
  /** Fence of the newest lease. */
  lastFence = 0;
  /** Rows of cleared lists and destroyed queues. */
  readonly garbage = new Garbage();

  /** The current snapshot. */
  cut: ObjectCut | undefined;
  /** Queues from which jobs may have become available since the last `takeReady`. */
  ready: Queue[] = [];
  /** Queues that had no pending job and got one, since the last `takeRefilled`. */
  refilled: Queue[] = [];

  /** Incremented when keys, roles, namespaces or limits change. Not part of the state. */
  authVersion = 1;
  /** Since the last `takeAuthChanges`. */
  authChanges: AuthChange[] = [];
  /** Incremented when the members of the cluster change. Not part of the state. */
  membersVersion = 1;
  /** Work that the end of jobs causes. */
  readonly follow = new Continuations();
  readonly memo = new EntryMemo();
  /** The `tagKeyHash` of the budgets for tags, by their namespace. It follows from them; undefined after a change. */
  budgetTagKeys: Map<string, Set<number>> | undefined;
  /** The command that is being applied. */
  command = new Command();
  /** The tenant for which it runs. Between commands: the server itself. */
  tenant: Tenant = everyTenant;
  /** Names of namespaces by their numbers. Follow from the entities. */
  readonly namespaceNames: string[] = ["default"];
  /**
   * State of the jobs that ended in this command, by sequence. Only set if later parts of the command may depend on
   * them.
   */
  endedNow: Map<number, { state: number; createdMs: number; namespace: number }> | undefined;
  /** Serial of the batch that new jobs join, whatever their requests say. 0: none. */
  intoBatch = 0;

  /** Buffer for the response of the current command. */
  readonly out = new Writer(64 * 1024);
  /** False: no caller needs the response, so verbs do not write it. */
  answering = false;
  /** Number of jobs leased by the current command. */
  granted = 0;
  /** The sequences of those jobs, and the part of `out` that contains them. */
  readonly grants = { seqs: new Float64Array(limits.itemsMax), start: 0, end: 0 };
  /** Sequence and creation time of the job that `findJob` last looked for. */
  foundSeq = 0;
  foundCreatedMs = 0;

  constructor(options: EngineOptions) {
    const seed = options.hashSeed ?? 0;
    this.levelMax = options.levelMax ?? engineLevel;
    const { shard = 0, shards = 1 } = options;
    this.placement = new Placement(shard, shards);
    this.lastSeq = this.idOffset = shard;
    this.idStep = shards;
    this.arena = new Arena(options.textSegmentsMax);
    this.queuesMax = options.queuesMax ?? limits.queuesMax;
    this.schedulesMax = options.schedulesMax ?? limits.schedulesMax;
    this.dependentsMax = options.dependentsMax ?? limits.dependentsMax;
    this.usageRowsMax = options.usageRowsMax ?? usageRowsMax;
    this.errorGroupsMax = options.errorGroupsMax ?? errorGroupsMax;
    this.queues = new Queues(seed);
    this.measured = new Measurements(this.queues);
    this.workers = new Workers(seed, options.workersMax ?? limits.workersMax);
    this.locks = new UniqueLocks(this.arena, seed, this.memory);
    this.remembered = new IdempotencyTable(this.arena, seed, options.requestIdsMax ?? limits.requestIdsMax);
    this.outbox = new Outbox(this);
    this.entities = new EntityTable(this.arena, seed, this.hash, this.memory, this.idOffset, this.idStep);
    this.marks = new ArchiveMarks(seed);
    this.deleted = new DeletedJobs(seed);
    this.archive = new Archive(options.archive, options.archiveRecordOverheadBytes, options.archiveSegmentBytesMax);
    this.events = new Events(options.eventsKept ?? 65_536);
    if (options.viewFeed) this.jobs.feed = this.archive.feed = this.feed = new ViewFeed(this);
  }

  /** Log time without outages. Leases are measured in it. */
  get servingMs(): number {
    return this.logTimeMs - this.pausedMs;
  }

  /** Writes an event about a queue. */
  queueChanged(type: number, queue: Queue): void {
    this.events.add(type, 0, 0, queue, this.logTimeMs);
  }

  /** Number of queues with a `depthMax`. */
  depthLimits = 0;
  /** Number of open batches, by number of their namespace. Derived from the entities. */
  readonly openBatches = new Map<number, number>();
  /**
   * Incremented when a row of the usage ledger is merged into a coarser one. Readers of the ledger must then start
   * again. Not part of snapshots.
   */
  usageFolds = 0;
  /** Serials of schedules that need slots from the leader. Derived from the entities, like `awaited`. */
  readonly asking = new Set<number>();
  /** Jobs for whose end a slot waits, with the serial of the schedule. */
  readonly awaited = new Map<number, number>();

  /** Set during a dry run. Called before the first change, it throws. */
  guard: (() => never) | undefined;

  /** Call it before a change that no table, queue or worker detects itself (see `touch`). */
  change(): void {
    this.guard?.();
  }

  /** Call before a queue changes. */
  touchQueue(queue: Queue): void {
    if (this.cut !== undefined && queue.cutSerial !== this.cut.serial) this.cut.keepQueue(queue);
    if (this.feed !== undefined && !queue.fed) this.feed.queue(queue);
  }

  /** Call before a worker changes. */
  touchWorker(worker: Worker): void {
    if (this.cut !== undefined && worker.cutSerial !== this.cut.serial) this.cut.keepWorker(worker);
  }

  /** Call it when jobs of a queue may have become available, so that waiting fetches are woken. */
  wake(queue: Queue): void {
    if (queue.ready) return;
    queue.ready = true;
    this.ready.push(queue);
  }

  /** Call it when a queue has got its first pending job. */
  refill(queue: Queue): void {
    if (queue.refilled) return;
    queue.refilled = true;
    this.refilled.push(queue);
  }

  holds(kind: number, owner: number, address: number): boolean {
    switch (kind) {
      case TextKind.request:
        return owner < this.jobs.rows && this.jobs.state(owner) !== 0 && this.jobs.request(owner) === address;
      case TextKind.document:
        return owner < this.jobs.rows && this.jobs.state(owner) !== 0 && this.jobs.document(owner) === address;
      case TextKind.uniqueKey:
        return owner < 0 ? this.entities.holds(owner, address) : this.locks.key(owner) === address;
      default:
        return this.remembered.text(owner) === address;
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
      case TextKind.uniqueKey:
        if (owner < 0) this.entities.moved(owner, address);
        else this.locks.moveKey(owner, address);
        break;
      default:
        this.remembered.moveText(owner, address);
    }
  }

  /** All tables with pages. */
  pages(): Pages[] {
    const { jobs, locks, remembered, marks, deleted, entities, counters } = this;
    return [jobs, locks, remembered, marks, deleted, entities, counters];
  }

  /** Memory of the live state in bytes: pages, texts, indexes. */
  get stateBytes(): number {
    const {
      arena,
      jobs,
      sequences,
      leases,
      due,
      expiries,
      locks,
      remembered,
      marks,
      deleted,
      events,
      entities,
      tickets,
      counters,
    } = this;
    return (
      arena.bytes +
      jobs.bytes +
      sequences.bytes +
      leases.bytes +
      due.bytes +
      expiries.bytes +
      locks.bytes +
      remembered.bytes +
      marks.bytes +
      deleted.bytes +
      counters.bytes +
      events.bytes +
      entities.bytes +
      tickets.bytes
    );
  }
}

/** A change of who may do what. A key is named by its hash and includes its roles; sign-outs are named by their user. */
export interface AuthChange {
  what: "key" | "role" | "deleted role" | "namespace" | "sign-out" | "sso";
  name: string;
}
