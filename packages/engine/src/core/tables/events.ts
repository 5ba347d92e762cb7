// The ring buffer of recent events, from which event streams are served.

import { decodeUtf8 } from "@corvo/protocol";
import { noBytes } from "./bytes.js";
import { eventTypes } from "./event-types.js";

/** The queue that an event belongs to. After a restore, it may be just the name of a queue that no longer exists. */
export interface EventQueue {
  readonly name: string;
}

/** The worker that an event refers to. */
export interface EventWorker {
  /** The worker's ID followed by its hostname. The ID has `idBytes` bytes. */
  readonly name: Uint8Array;
  readonly idBytes: number;
}

/** The fields that only some events have. */
export interface EventExtra {
  data: Uint8Array;
  reason: Uint8Array;
}

/** One event, as readers get it. */
export interface EventRecord {
  /** Events are numbered consecutively, and the numbering continues after a restart. It jumps in a restore. */
  readonly seq: number;
  /** The index of the log entry that caused the event. */
  readonly index: number;
  readonly type: (typeof eventTypes)[number];
  /** The job's sequence number, or 0 if the event is not about a single job. */
  readonly jobSeq: number;
  readonly jobCreatedMs: number;
  readonly queue: string;
  /** The log time in Unix milliseconds. */
  readonly atMs: number;
  /** The job's attempt, or 0 if the event is not about an attempt. */
  readonly attempt: number;
  /** The worker that holds or held the job, if there is one. */
  readonly workerId: string;
  /** The caller whose request caused the event. It is empty for an event that a timer caused. */
  readonly actor: string;
  /** Why the event happened, if a reason was given. */
  readonly reason: string;
  /** Additional data as JSON, which may be empty. */
  readonly data: Uint8Array;
}

/** A copy of the recent events for a snapshot, oldest first. */
export interface EventsCopy {
  readonly firstSeq: number;
  readonly count: number;
  readonly types: Uint8Array;
  readonly jobs: Float64Array;
  readonly created: Float64Array;
  readonly times: Float64Array;
  readonly indexes: Float64Array;
  readonly attempts: Int32Array;
  readonly queues: (EventQueue | undefined)[];
  readonly workers: (EventWorker | undefined)[];
  readonly actors: string[];
  readonly extras: (EventExtra | undefined)[];
}

/** Read access to the events. To avoid creating objects, get an event's `slot` and pass it to the accessors. */
export type EventLog = Pick<
  Events,
  | "firstSeq"
  | "lastSeq"
  | "restoredPosition"
  | "slot"
  | "typeAt"
  | "jobSeqAt"
  | "jobCreatedMsAt"
  | "atMsAt"
  | "indexAt"
  | "attemptAt"
  | "queueAt"
  | "workerAt"
  | "actorAt"
  | "extraAt"
  | "record"
>;

/** The memory that an event takes in the ring, without its `EventExtra`. */
const eventBytes = 1 + 4 * 8 + 4 + 4 * 8;
const extraBytes = 96;
/** Reasons are truncated to this length. */
export const eventReasonBytesMax = 256;

/**
 * The most recent events, limited by their number and by the size of their data. Events are not part of the state hash:
 * each node decides how many it keeps, so no command may depend on them. Snapshots contain the newest events, so that
 * subscribers can continue after a restart. A reader that has missed events sees a gap in `seq`.
 */
export class Events {
  /** Stops a dry run before an event is added. See `State.guard`. */
  guard: (() => never) | undefined;
  /** The number of the newest event, or 0 if there has been none. */
  lastSeq = 0;
  /** The number of the oldest event that is still stored. */
  firstSeq = 1;
  /** The position to which the latest restore has jumped, or 0. */
  restoredPosition = 0;
  /** The index of the log entry that is being applied. */
  index = 0;
  /** The caller of the command that is being applied. */
  actor = "";
  /** Is called for each new event, before its data and reason are known. */
  listener:
    | ((type: number, jobSeq: number, createdMs: number, queue: EventQueue | undefined, atMs: number) => void)
    | undefined;
  /** Is called when the event that `listener` received last gets its data, reason or attempt. */
  details: ((extra: EventExtra | undefined, attempt: number, worker: EventWorker | undefined) => void) | undefined;
  /** The slot of the next event in the ring. */
  private at = 0;
  private readonly types: Uint8Array;
  private readonly jobs: Float64Array;
  private readonly created: Float64Array;
  private readonly times: Float64Array;
  private readonly indexes: Float64Array;
  private readonly attempts: Int32Array;
  private readonly queues: (EventQueue | undefined)[];
  private readonly workers: (EventWorker | undefined)[];
  private readonly actors: string[];
  private readonly extras: (EventExtra | undefined)[];
  extrasBytes = 0;
  /** The number of events of each type since this engine was created, for metrics. */
  readonly counts = new Float64Array(eventTypes.length);

  constructor(
    /** The maximum number of events in the ring. */
    readonly kept: number,
    /** The maximum total size of the events' data and reasons. */
    private readonly bytesMax = 32 * 1024 * 1024,
  ) {
    this.types = new Uint8Array(kept);
    this.jobs = new Float64Array(kept);
    this.created = new Float64Array(kept);
    this.times = new Float64Array(kept);
    this.indexes = new Float64Array(kept);
    this.attempts = new Int32Array(kept);
    this.queues = new Array<EventQueue | undefined>(kept).fill(undefined);
    this.workers = new Array<EventWorker | undefined>(kept).fill(undefined);
    this.actors = new Array<string>(kept).fill("");
    this.extras = new Array<EventExtra | undefined>(kept).fill(undefined);
  }

  get bytes(): number {
    return this.kept * eventBytes + this.extrasBytes;
  }

  /** Adds an event. Pass 0 as `jobSeq` if the event is not about a single job. */
  add(type: number, jobSeq: number, createdMs: number, queue: EventQueue | undefined, atMs: number): void {
    this.guard?.();
    if (this.kept > 0 && this.lastSeq + 1 - this.firstSeq >= this.kept) this.dropOldest();
    const seq = ++this.lastSeq;
    this.counts[type]++;
    if (this.listener !== undefined) this.listener(type, jobSeq, createdMs, queue, atMs);
    if (this.kept === 0) {
      this.firstSeq = seq + 1;
      return;
    }
    const at = this.at;
    this.at = at + 1 === this.kept ? 0 : at + 1;
    this.types[at] = type;
    this.jobs[at] = jobSeq;
    this.created[at] = createdMs;
    this.times[at] = atMs;
    this.indexes[at] = this.index;
    this.attempts[at] = 0;
    this.queues[at] = queue;
    this.workers[at] = undefined;
    this.actors[at] = this.actor;
  }

  /** Sets the attempt and the worker of the newest event. */
  setAttempt(attempt: number, worker?: EventWorker): void {
    if (this.details !== undefined) this.details(undefined, attempt, worker);
    if (this.kept === 0) return;
    const at = this.newest;
    this.attempts[at] = attempt;
    this.workers[at] = worker;
  }

  /** Sets the JSON data of the newest event. The bytes are not copied, so they must not change afterwards. */
  setData(data: Uint8Array): void {
    this.extend({ data, reason: noBytes });
  }

  /** Sets the reason of the newest event. It is truncated to `eventReasonBytesMax` and copied. */
  setReason(source: Uint8Array, start = 0, end = source.length): void {
    if (end === start) return;
    let to = Math.min(end, start + eventReasonBytesMax);
    if (to < end) while (to > start && (source[to] & 0xc0) === 0x80) to--;
    this.extend({ data: noBytes, reason: source.slice(start, to) });
  }

  private extend(more: EventExtra): void {
    if (this.details !== undefined) this.details(more, 0, undefined);
    if (this.kept === 0 || this.firstSeq > this.lastSeq) return;
    const at = this.newest;
    const known = this.extras[at];
    if (known === undefined) {
      this.extras[at] = more;
      this.extrasBytes += extraBytes;
    } else {
      this.extrasBytes -= known.data.length + known.reason.length;
      if (more.data.length > 0) known.data = more.data;
      if (more.reason.length > 0) known.reason = more.reason;
    }
    const now = this.extras[at]!;
    this.extrasBytes += now.data.length + now.reason.length;
    while (this.extrasBytes > this.bytesMax && this.firstSeq < this.lastSeq) this.dropOldest();
  }

  /** Removes a stored event's reason, and also its data unless `keepsData` is true. */
  erase(slot: number, keepsData: boolean): void {
    const { data, reason } = this.extras[slot]!;
    this.extrasBytes -= reason.length + (keepsData ? 0 : data.length);
    this.extras[slot] = { data: keepsData ? data : noBytes, reason: noBytes }; // A snapshot may be reading the old object.
  }

  private get newest(): number {
    return this.at === 0 ? this.kept - 1 : this.at - 1;
  }

  private dropOldest(): void {
    const at = this.slot(this.firstSeq++);
    const extra = this.extras[at];
    if (extra === undefined) return;
    this.extrasBytes -= extraBytes + extra.data.length + extra.reason.length;
    this.extras[at] = undefined;
  }

  /** Returns where a stored event is in the ring. The slot is valid until the next event is added. */
  slot(seq: number): number {
    const at = this.at - 1 - (this.lastSeq - seq);
    return at < 0 ? at + this.kept : at;
  }
  typeAt(slot: number): number {
    return this.types[slot];
  }
  jobSeqAt(slot: number): number {
    return this.jobs[slot];
  }
  jobCreatedMsAt(slot: number): number {
    return this.created[slot];
  }
  atMsAt(slot: number): number {
    return this.times[slot];
  }
  indexAt(slot: number): number {
    return this.indexes[slot];
  }
  attemptAt(slot: number): number {
    return this.attempts[slot];
  }
  queueAt(slot: number): EventQueue | undefined {
    return this.queues[slot];
  }
  workerAt(slot: number): EventWorker | undefined {
    return this.workers[slot];
  }
  actorAt(slot: number): string {
    return this.actors[slot];
  }
  extraAt(slot: number): EventExtra | undefined {
    return this.extras[slot];
  }

  /** Returns up to `max` events after `seq`, oldest first. If the first one is not `seq + 1`, some events were lost. */
  since(seq: number, max: number): EventRecord[] {
    const found: EventRecord[] = [];
    for (let n = Math.max(seq + 1, this.firstSeq); n <= this.lastSeq && found.length < max; n++)
      found.push(this.record(n));
    return found;
  }

  /** Returns a stored event. */
  record(seq: number): EventRecord {
    const at = this.slot(seq);
    const worker = this.workers[at];
    const extra = this.extras[at];
    return {
      seq,
      index: this.indexes[at],
      type: eventTypes[this.types[at]],
      jobSeq: this.jobs[at],
      jobCreatedMs: this.created[at],
      queue: this.queues[at]?.name ?? "",
      atMs: this.times[at],
      attempt: this.attempts[at],
      workerId: worker === undefined ? "" : decodeUtf8(worker.name.subarray(0, worker.idBytes)),
      actor: this.actors[at],
      reason: extra === undefined ? "" : decodeUtf8(extra.reason),
      data: extra?.data ?? noBytes,
    };
  }

  /** Copies the newest `max` events. */
  copy(max: number): EventsCopy {
    const count = Math.min(this.lastSeq - this.firstSeq + 1, max);
    const firstSeq = this.lastSeq - count + 1;
    const from = count === 0 ? 0 : this.slot(firstSeq);
    const numbers = <T extends Float64Array | Int32Array | Uint8Array>(array: T): T => {
      const made = new (array.constructor as new (length: number) => T)(count);
      const first = Math.min(count, this.kept - from);
      made.set(array.subarray(from, from + first));
      if (first < count) made.set(array.subarray(0, count - first), first);
      return made;
    };
    const objects = <T>(array: T[]): T[] => {
      const first = Math.min(count, this.kept - from);
      return array.slice(from, from + first).concat(array.slice(0, count - first));
    };
    return {
      firstSeq,
      count,
      types: numbers(this.types),
      jobs: numbers(this.jobs),
      created: numbers(this.created),
      times: numbers(this.times),
      indexes: numbers(this.indexes),
      attempts: numbers(this.attempts),
      queues: objects(this.queues),
      workers: objects(this.workers),
      actors: objects(this.actors),
      extras: objects(this.extras),
    };
  }

  /** Makes the numbering continue after `lastSeq`. If that skips numbers, the stored events are dropped. */
  skipTo(lastSeq: number): void {
    if (this.lastSeq === lastSeq) return;
    while (this.firstSeq <= this.lastSeq) this.dropOldest();
    this.lastSeq = lastSeq;
    this.firstSeq = lastSeq + 1;
  }

  /** Adds an event from a snapshot. Events must be added in order and without gaps. */
  restore(
    one: Omit<EventRecord, "type" | "queue" | "workerId" | "reason" | "data"> & {
      type: number;
      queue: EventQueue | undefined;
      worker: EventWorker | undefined;
      extra: EventExtra | undefined;
    },
  ): void {
    if (this.lastSeq + 1 !== one.seq) {
      this.lastSeq = one.seq - 1;
      this.firstSeq = one.seq;
    }
    const { listener, details } = this;
    this.listener = this.details = undefined;
    this.index = one.index;
    this.actor = one.actor;
    this.add(one.type, one.jobSeq, one.jobCreatedMs, one.queue, one.atMs);
    this.counts[one.type]--;
    if (one.attempt !== 0 || one.worker !== undefined) this.setAttempt(one.attempt, one.worker);
    if (one.extra !== undefined) this.extend(one.extra);
    this.listener = listener;
    this.details = details;
    this.index = 0;
    this.actor = "";
  }
}
