// Writes and reads the parts of the state that are objects instead of table rows: queues, workers and recent events.

import { decodeUtf8 } from "@corvo/protocol";
import { always } from "../hooks.js";
import type { State } from "../state.js";
import { encodeUtf8, noBytes } from "../tables/bytes.js";
import { EventType } from "../tables/event-types.js";
import type { EventExtra, EventQueue, EventsCopy, EventWorker } from "../tables/events.js";
import { ensure } from "../tables/invariant.js";
import { List, listsPerQueue, Queue } from "../tables/queues.js";
import { Worker } from "../tables/workers.js";
import { ObjectReader, ObjectType, type ObjectWriter } from "./format.js";

/** Identifies the lists of numbers that are stored outside the tables. */
export const NumberList = {
  freeQueues: 1,
  freeWorkers: 2,
  garbage: 3,
  dyingQueues: 4,
  dyingAfter: 5,
  archive: 6,
  ledgers: 7,
} as const;

export function writeNumbers(w: ObjectWriter, list: number, numbers: readonly number[]): void {
  w.begin(ObjectType.numbers);
  w.u32(list);
  w.doubles(numbers);
  w.end();
}

/** A queue without this flag comes from a version that had no lists from `List.waiting` on. */
const hasWorkflowLists = 4;

export function writeQueue(w: ObjectWriter, q: Queue): void {
  w.begin(ObjectType.queue);
  w.u32(q.number);
  w.f64(q.serial);
  w.u32(q.namespace);
  w.raw(q.nameBytes);
  w.f64(q.createdMs);
  w.u32((q.paused ? 1 : 0) | (q.destroyed ? 2 : 0) | hasWorkflowLists);
  w.u32(q.epoch);
  for (let list = 0; list < listsPerQueue; list++) {
    w.u32(q.head[list]);
    w.u32(q.tail[list]);
    w.u32(q.count[list]);
  }
  for (const counter of [q.completed, q.dead, q.cancelled, q.failed]) w.f64(counter);
  for (const bytes of [q.unfinishedBytes, q.finishedBytes, q.retention.maxBytes]) w.f64(bytes);
  w.doubles(q.retention.keepMs);
  w.u32(q.gates.length);
  for (const gate of q.gates) {
    w.u32(gate.kind);
    w.doubles(gate.save());
  }
  w.end();
}

export function writeWorker(w: ObjectWriter, worker: Worker): void {
  w.begin(ObjectType.worker);
  w.u32(worker.number);
  w.u32(worker.namespace);
  w.raw(worker.name);
  w.u32(worker.idBytes);
  w.f64(worker.lastSeenMs);
  w.f64(worker.startedMs);
  w.f64(worker.fetchedFence);
  w.u32(worker.stopGraceMs);
  w.raw(worker.version);
  w.u32(worker.queues.length);
  for (const queue of worker.queues) w.raw(encodeUtf8(queue));
  w.end();
}

/** The lists of numbers that a restore has read so far. */
export type NumberLists = Map<number, number[]>;

/** Reads one object of the stream and adds it to the state. */
export function readObject(s: State, type: number, bytes: Uint8Array, lists: NumberLists): void {
  const r = new ObjectReader(bytes);
  switch (type) {
    case ObjectType.numbers:
      lists.set(r.u32(), r.doubles());
      break;
    case ObjectType.queue:
      readQueue(s, r);
      break;
    case ObjectType.worker: {
      const number = readNumber(r, "worker");
      const worker = new Worker(number, r.u32(), r.raw(), r.u32());
      worker.lastSeenMs = r.f64();
      worker.startedMs = r.f64();
      worker.fetchedFence = r.f64();
      worker.stopGraceMs = r.u32();
      worker.version = r.raw();
      for (let left = r.u32(); left > 0; left--) worker.queues.push(decodeUtf8(r.raw()));
      s.workers.put(worker);
      break;
    }
    case ObjectType.events:
      readEvents(s, r);
      break;
  }
  r.done();
}

/** This is far more queues or workers than fit into memory. */
const numberMax = 2 ** 24;

/** Reads the number of a queue or worker. It is used as an array index, so a huge number would crash the process. */
function readNumber(r: ObjectReader, of: string): number {
  const number = r.u32();
  ensure(number <= numberMax, `a ${of} has the number ${number}`);
  return number;
}

function readQueue(s: State, r: ObjectReader): void {
  const number = readNumber(r, "queue");
  const serial = r.f64();
  const q = new Queue({
    number,
    serial,
    namespace: r.u32(),
    nameBytes: r.raw(),
    createdMs: r.f64(),
  });
  const flags = r.u32();
  q.paused = (flags & 1) !== 0;
  q.destroyed = (flags & 2) !== 0;

  q.epoch = r.u32();
  for (let list = 0; list < (flags & hasWorkflowLists ? listsPerQueue : List.waiting); list++) {
    q.head[list] = r.i32();
    q.tail[list] = r.i32();
    q.count[list] = r.u32();
  }
  q.completed = r.f64();
  q.dead = r.f64();
  q.cancelled = r.f64();
  q.failed = r.f64();
  q.unfinishedBytes = r.f64();
  q.finishedBytes = r.f64();
  q.retention = { maxBytes: r.f64(), keepMs: r.doubles() };
  for (let gates = r.u32(); gates > 0; gates--) {
    const kind = r.u32();
    const gate = s.hooks.restoreGate.first(always, kind, r.doubles(), s, q);
    ensure(gate !== undefined, `queue ${q.name} has a gate of the unknown kind ${kind}`);
    s.queues.setGates(q, [...q.gates, gate]);
  }
  s.queues.put(q);
}

/** Events are written in groups of this size, so that writing one object is quick. */
export const eventsPerObject = 1024;

/** Writes one group of events, starting at index `from`. Each name is written only once per group. */
export function writeEvents(w: ObjectWriter, events: EventsCopy, from: number): void {
  const to = Math.min(events.count, from + eventsPerObject);
  const queues = new Numbering(events.queues, from, to);
  const workers = new Numbering(events.workers, from, to);
  const actors = new Numbering<string>(events.actors, from, to);
  w.begin(ObjectType.events);
  w.f64(events.firstSeq + from);
  w.u32(to - from);
  w.u32(queues.values.length);
  for (const queue of queues.values) w.raw(encodeUtf8(queue.name));
  w.u32(workers.values.length);
  for (const worker of workers.values) {
    w.raw(worker.name);
    w.u32(worker.idBytes);
  }
  w.u32(actors.values.length);
  for (const actor of actors.values) w.raw(encodeUtf8(actor));
  for (let i = from; i < to; i++) {
    w.u32(events.types[i]);
    w.f64(events.jobs[i]);
    w.f64(events.created[i]);
    w.f64(events.times[i]);
    w.f64(events.indexes[i]);
    w.u32(events.attempts[i]);
    w.u32(queues.numberOf(events.queues[i]));
    w.u32(workers.numberOf(events.workers[i]));
    w.u32(actors.numberOf(events.actors[i] || undefined));
    w.raw(events.extras[i]?.data ?? noBytes);
    w.raw(events.extras[i]?.reason ?? noBytes);
  }
  w.end();
}

/** Assigns the numbers 1, 2, 3 and so on to distinct values. An absent value has the number 0. */
class Numbering<T> {
  readonly values: T[] = [];
  private readonly numbers = new Map<T, number>();
  constructor(all: readonly (T | undefined)[], from: number, to: number) {
    for (let i = from; i < to; i++) {
      const value = all[i];
      if (value === undefined || value === "" || this.numbers.has(value)) continue;
      this.values.push(value);
      this.numbers.set(value, this.values.length);
    }
  }
  numberOf(value: T | undefined): number {
    return value === undefined ? 0 : this.numbers.get(value)!;
  }
}

/** Reads one group of events. The queues must have been read already. */
function readEvents(s: State, r: ObjectReader): void {
  const firstSeq = r.f64();
  const count = r.u32();
  const queues: EventQueue[] = [];
  for (let left = r.u32(); left > 0; left--) {
    const name = decodeUtf8(r.raw());
    queues.push(s.queues.byName.get(name) ?? { name });
  }
  const workers: EventWorker[] = [];
  for (let left = r.u32(); left > 0; left--) workers.push({ name: r.raw(), idBytes: r.u32() });
  const actors: string[] = [];
  for (let left = r.u32(); left > 0; left--) actors.push(decodeUtf8(r.raw()));
  for (let i = 0; i < count; i++) {
    const type = r.u32();
    const jobSeq = r.f64();
    const jobCreatedMs = r.f64();
    const atMs = r.f64();
    const index = r.f64();
    const attempt = r.u32();
    const queue = queues[r.u32() - 1];
    const worker = workers[r.u32() - 1];
    const actor = actors[r.u32() - 1] ?? "";
    const data = r.raw();
    const reason = r.raw();
    const extra: EventExtra | undefined = data.length + reason.length > 0 ? { data, reason } : undefined;
    if (type === EventType.queuePaused || type === EventType.queueDrained) notePause(s, queue, firstSeq + i);
    s.events.restore({
      seq: firstSeq + i,
      index,
      type,
      jobSeq,
      jobCreatedMs,
      queue,
      atMs,
      attempt,
      worker,
      actor,
      extra,
    });
  }
}

/** Links a queue to the event that paused it, so that `explain` can say who paused the queue. */
function notePause(s: State, { name }: EventQueue, seq: number): void {
  const queue = s.queues.byName.get(name);
  if (queue !== undefined) queue.pauseSeq = seq;
}
