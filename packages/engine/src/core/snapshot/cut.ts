// Takes a snapshot while the engine keeps applying entries. A "cut" is the state as it was when the snapshot started.

import { snapshotEventsMax } from "../limits.js";
import type { ObjectCut, State } from "../state.js";
import type { ArenaCut } from "../tables/arena.js";
import type { EventsCopy } from "../tables/events.js";
import type { PagesCut } from "../tables/pages.js";
import type { Queue } from "../tables/queues.js";
import type { Worker } from "../tables/workers.js";
import {
  ChunkKind,
  chunkBytesMax,
  chunkHeaderBytes,
  type Header,
  headerFields,
  ObjectType,
  ObjectWriter,
  unusedPageBytes,
  writeChunk,
} from "./format.js";
import { eventsPerObject, NumberList, writeEvents, writeNumbers, writeQueue, writeWorker } from "./objects.js";

/** A snapshot that is being read. */
export interface SnapshotCut {
  /** Returns the next chunk of at most about 512 KiB, or undefined after the last one. The caller owns its memory. */
  next(): Uint8Array | undefined;
  /** Frees all resources. Call it exactly once, even if you have not read all chunks. */
  release(): void;
}

/**
 * A chunk holds about this many bytes of objects. It is smaller than other chunks, because objects are slower to write.
 */
const objectBytes = 64 * 1024;

/**
 * Takes a snapshot of the current state. The expensive work happens later, chunk by chunk. Until then, pages are copied
 * before their first change, objects are written before their first change, and text segments are not overwritten.
 */
export function cutState(s: State, term: number, serial: number): SnapshotCut {
  return new Cut(s, term, serial);
}

class Cut implements SnapshotCut, ObjectCut {
  private readonly level: number;
  private readonly header: Header;
  private readonly pagedRows: number[];
  private readonly tables: { pages: PagesCut; pageBytes: number }[];
  private readonly texts: ArenaCut;
  private readonly queues: Queue[];
  private readonly workers: Worker[] = [];
  private readonly events: EventsCopy;
  private readonly numbers: [number, number[]][];
  /** The old content of the objects that have changed since the snapshot started. */
  private readonly kept = new Map<Queue | Worker, Uint8Array>();
  private readonly objects = new ObjectWriter();
  private readonly one = new ObjectWriter();
  private sent = 0;
  private stage: number = ChunkKind.header;
  private at = 0;
  private part = 0;
  private chunks = 0;

  constructor(
    private readonly s: State,
    term: number,
    readonly serial: number,
  ) {
    const { garbage, archive } = s;
    this.level = s.level;
    this.pagedRows = s.pagedTables.map((table) => table.rows);
    this.header = {
      appliedIndex: s.appliedIndex,
      appliedTerm: term,
      logTimeMs: s.logTimeMs,
      pausedMs: s.pausedMs,
      putBackMs: s.putBackMs,
      lastSeq: s.lastSeq,
      lastFence: s.lastFence,
      restoredPosition: s.events.restoredPosition,
      restoredSeq: s.restoredSeq,
      hashLow: s.hash.low,
      hashHigh: s.hash.high,
      queueSerial: s.queues.lastSerial,
      archiveSegment: archive.next.segment,
      archiveOffset: archive.next.offset,
      lastEvent: s.events.lastSeq,
      jobRows: s.jobs.rows,

      rememberedRows: s.requestIds.rows,
      rememberedOldest: s.requestIds.oldest,
      markRows: s.marks.rows,
      deletedRows: s.deleted.rows,
      cohortRows: s.archive.cohorts.rows,
      garbageRows: garbage.rows,
      garbageUnhooked: garbage.unhooked,
      garbageSwept: garbage.swept,
      entityRows: s.entities.rows,
      entitySerial: s.entities.lastSerial,
      counterRows: s.counters.rows,
      counterMinute: s.counters.minute,
    };
    this.tables = s.pages().map((table) => ({ pages: table.cut(), pageBytes: table.strideBytes * 1024 }));
    this.texts = s.arena.cut();
    this.queues = s.queues.byNumber.filter((queue) => queue !== undefined) as Queue[];
    for (let worker = s.workers.oldest; worker !== undefined; worker = worker.newer) this.workers.push(worker);
    this.events = s.events.copy(snapshotEventsMax);
    this.numbers = [
      [NumberList.freeQueues, s.queues.freeNumbers.slice()],
      [NumberList.freeWorkers, s.workers.freeNumbers.slice()],
      [NumberList.garbage, garbage.waiting()],
      [NumberList.dyingQueues, garbage.dying.map(({ queue }) => queue.number)],
      [NumberList.dyingAfter, garbage.dying.map(({ after }) => after)],
      [NumberList.archive, archive.save()],
      [NumberList.ledgers, archive.ledgers.save()],
    ];
    s.cut = this;
  }

  keepQueue(queue: Queue): void {
    this.keep(queue, (w) => writeQueue(w, queue));
  }
  keepWorker(worker: Worker): void {
    this.keep(worker, (w) => writeWorker(w, worker));
  }
  private keep(object: Queue | Worker, write: (w: ObjectWriter) => void): void {
    object.cutSerial = this.serial;
    this.one.reset();
    write(this.one);
    this.kept.set(object, this.one.copy());
  }

  next(): Uint8Array | undefined {
    const chunk = this.make();
    if (chunk !== undefined) this.chunks++;
    return chunk;
  }

  private make(): Uint8Array | undefined {
    switch (this.stage) {
      case ChunkKind.header:
        this.stage = ChunkKind.objects;
        return this.headerChunk();
      case ChunkKind.objects: {
        const chunk = this.objectChunk();
        if (chunk !== undefined) return chunk;
        this.stage = ChunkKind.pages;
        this.at = 0;
        return this.make();
      }
      case ChunkKind.pages: {
        const chunk = this.pageChunk();
        if (chunk !== undefined) return chunk;
        this.stage = ChunkKind.texts;
        this.at = 0;
        return this.make();
      }
      case ChunkKind.texts: {
        const chunk = this.textChunk();
        if (chunk !== undefined) return chunk;
        this.stage = ChunkKind.end;
        return writeChunk(ChunkKind.end, this.chunks, 0, 0).chunk;
      }
      default:
        return undefined;
    }
  }

  private headerChunk(): Uint8Array {
    const numbers = [...headerFields.map((field) => this.header[field]), ...this.pagedRows];
    const { chunk } = writeChunk(ChunkKind.header, numbers.length, this.level, numbers.length * 8);
    new Float64Array(chunk.buffer, chunkHeaderBytes).set(numbers);
    return chunk;
  }

  /** Returns the next chunk of objects. A large object is spread over several chunks. */
  private objectChunk(): Uint8Array | undefined {
    const w = this.objects;
    if (this.sent === w.pos) {
      w.reset();
      this.sent = 0;
      while (w.pos < objectBytes && this.oneObject(w)) this.at++;
      if (w.pos === 0) return undefined;
    }
    const to = Math.min(w.pos, this.sent + chunkBytesMax);
    const { chunk } = writeChunk(ChunkKind.objects, to - this.sent, 0, to - this.sent);
    chunk.set(w.view8(this.sent, to), chunkHeaderBytes);
    this.sent = to;
    return chunk;
  }

  private oneObject(w: ObjectWriter): boolean {
    let i = this.at;
    if (i < this.numbers.length) {
      writeNumbers(w, ...this.numbers[i]);
      return true;
    }
    i -= this.numbers.length;
    if (i < this.queues.length) return this.put(w, this.queues[i], writeQueue);
    i -= this.queues.length;
    if (i < this.workers.length) return this.put(w, this.workers[i], writeWorker);
    i -= this.workers.length;
    if (i * eventsPerObject < this.events.count) {
      writeEvents(w, this.events, i * eventsPerObject);
      return true;
    }
    if (i > Math.ceil(this.events.count / eventsPerObject)) return false;
    w.begin(ObjectType.done);
    w.end();
    return true;
  }

  private put<T extends Queue | Worker>(
    w: ObjectWriter,
    object: T,
    write: (w: ObjectWriter, object: T) => void,
  ): boolean {
    const kept = this.kept.get(object);
    if (kept === undefined) {
      object.cutSerial = this.serial;
      write(w, object);
    } else {
      this.kept.delete(object);
      w.append(kept);
    }
    return true;
  }

  private pageChunk(): Uint8Array | undefined {
    for (; this.at < this.tables.length; this.at++, this.part = 0) {
      const { pages, pageBytes } = this.tables[this.at];
      if (this.part === pages.pages) continue;
      const count = pages.countUsed(Math.min(pages.pages - this.part, Math.floor(chunkBytesMax / pageBytes)));
      if (count === 0) {
        pages.take();
        this.part++;
        return writeChunk(ChunkKind.pages, this.at, 0, unusedPageBytes).chunk;
      }
      const { chunk } = writeChunk(ChunkKind.pages, this.at, count, count * pageBytes);
      for (let i = 0; i < count; i++) chunk.set(pages.take()!, chunkHeaderBytes + i * pageBytes);
      this.part += count;
      return chunk;
    }
    return undefined;
  }

  private textChunk(): Uint8Array | undefined {
    const segment = this.texts.parts[this.at];
    if (segment === undefined) return undefined;
    const to = Math.min(segment.used, this.part + chunkBytesMax);
    const { chunk, words } = writeChunk(ChunkKind.texts, segment.number, segment.used, 8 + to - this.part);
    new Uint32Array(words.buffer, chunkHeaderBytes, 1)[0] = this.part;
    segment.copy(this.part, chunk.subarray(chunkHeaderBytes + 8));
    this.part = to;
    if (to === segment.used) {
      this.at++;
      this.part = 0;
    }
    return chunk;
  }

  release(): void {
    if (this.s.cut !== this) return;
    this.s.cut = undefined;
    for (const { pages } of this.tables) pages.end();
    this.texts.end();
    this.kept.clear();
    this.stage = 0;
  }
}
