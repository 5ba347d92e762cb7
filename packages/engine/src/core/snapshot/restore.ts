// Loads a snapshot, and rebuilds the indexes and timers that it does not contain. A backup can come from anywhere, so
// malformed input must cause an error and never a hang or a huge allocation.

import { assertReleasedSnapshot } from "@corvo/protocol/formats";
import { always } from "../hooks.js";
import { countJobMemory } from "../memory.js";
import { reachLevel, type State } from "../state.js";
import { TextKind } from "../tables/arena.js";
import { ensure, InvariantBroken } from "../tables/invariant.js";
import { expiryField, JobState, timerField } from "../tables/job-table.js";
import { pageRows } from "../tables/pages.js";
import { priorities, resumesAttempt } from "../tables/queues.js";
import { indexNamespaces } from "../tenant.js";
import {
  ChunkKind,
  chunkHeaderBytes,
  type Header,
  headerFields,
  ObjectType,
  snapshotMagic,
  unusedPageBytes,
} from "./format.js";
import { NumberList, type NumberLists, readObject } from "./objects.js";

/**
 * Fills an empty state from the chunks of a snapshot, and returns the snapshot's Raft term. Throws `InvariantBroken` if
 * the snapshot is malformed or incomplete.
 */
export async function restoreState(s: State, chunks: AsyncIterable<Uint8Array>): Promise<number> {
  const restore = new Restore(s);
  for await (const chunk of chunks) restore.feed(chunk);
  return restore.finish();
}

class Restore {
  private header: Header | undefined;
  private pagedRows: number[] = [];
  private readonly lists: NumberLists = new Map();
  private stage: number = ChunkKind.header;
  private chunks = 0;
  /** The beginning of an object that continues in the next chunk. */
  private rest: Uint8Array = new Uint8Array(0);
  private objectsDone = false;
  /** The number of the arena segment that is being read. */
  private textNumber = 0;
  private textUsed = 0;
  private textEnd = 0;

  constructor(private readonly s: State) {}

  feed(given: Uint8Array): void {
    // The chunk may be a Buffer, whose `slice` does not copy, so view it as a plain Uint8Array.
    const chunk = new Uint8Array(given.buffer, given.byteOffset, given.length);
    ensure(chunk.length >= chunkHeaderBytes, "a chunk of the snapshot is too short");
    const view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length);
    const kind = view.getUint32(4, true);
    const a = view.getUint32(8, true);
    const b = view.getUint32(12, true);
    ensure(view.getUint32(0, true) === snapshotMagic, "a chunk is not one of a snapshot of this version");
    ensure(
      this.stage !== 0 && kind >= this.stage && (kind === ChunkKind.header) === (this.chunks === 0),
      `chunk ${this.chunks} is out of order`,
    );
    this.stage = kind;
    const body = new Uint8Array(chunk.buffer, chunk.byteOffset + chunkHeaderBytes, chunk.length - chunkHeaderBytes);
    switch (kind) {
      case ChunkKind.header:
        reachLevel(this.s, b);
        ensure(body.length === a * 8, "the snapshot's header has the wrong length");
        if (a !== headerFields.length + this.s.pagedTables.length) {
          assertReleasedSnapshot(chunk, "the data");
          ensure(false, "the snapshot's header has the wrong length");
        }
        this.pagedRows = this.s.pagedTables.map((_, i) =>
          view.getFloat64(chunkHeaderBytes + (headerFields.length + i) * 8, true),
        );
        this.header = Object.fromEntries(
          headerFields.map((field, i) => [field, view.getFloat64(chunkHeaderBytes + i * 8, true)]),
        ) as Header;
        break;
      case ChunkKind.objects:
        ensure(a === body.length && !this.objectsDone, "wrong length of the objects");
        this.feedObjects(body);
        break;
      case ChunkKind.pages: {
        const table = this.s.pages()[a];
        ensure(table !== undefined && this.objectsDone, `pages of table ${a}`);
        const pageBytes = table.strideBytes * pageRows;
        ensure(body.length === (b * pageBytes || unusedPageBytes), `wrong length of the pages of table ${a}`);
        if (b === 0) table.restorePage(new Uint8Array(pageBytes));
        for (let i = 0; i < b; i++) table.restorePage(body.subarray(i * pageBytes, (i + 1) * pageBytes));
        break;
      }
      case ChunkKind.texts:
        ensure(body.length >= 8, "a part of a text segment is too short");
        this.feedText(a, b, view.getUint32(chunkHeaderBytes, true), body.subarray(8));
        break;
      case ChunkKind.end:
        ensure(a === this.chunks && body.length === 0, `the snapshot has ${this.chunks} chunks, not ${a}`);
        this.stage = 0;
        break;
      default:
        ensure(false, `a chunk of kind ${kind}`);
    }
    this.chunks++;
  }

  /** Requires segments to be complete and in order, so that a snapshot cannot claim more memory than it has content. */
  private feedText(number: number, used: number, at: number, part: Uint8Array): void {
    const follows =
      at === 0
        ? this.textEnd === this.textUsed
        : number === this.textNumber && at === this.textEnd && used === this.textUsed;
    ensure(follows, `a part of text segment ${number} is out of order`);
    this.textNumber = number;
    this.textUsed = used;
    this.textEnd = at + part.length;
    this.s.arena.restore(number, used, at, part);
  }

  private feedObjects(body: Uint8Array): void {
    let bytes = body;
    if (this.rest.length > 0) {
      bytes = new Uint8Array(this.rest.length + body.length);
      bytes.set(this.rest);
      bytes.set(body, this.rest.length);
    }
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = 0;
    while (bytes.length - at >= 8) {
      const length = view.getUint32(at, true);
      const type = view.getUint32(at + 4, true);
      if (bytes.length - at - 8 < length) break;
      if (type === ObjectType.done) this.objectsDone = true;
      else readObject(this.s, type, bytes.subarray(at + 8, at + 8 + length), this.lists);
      at += 8 + length;
    }
    this.rest = bytes.slice(at);
  }

  finish(): number {
    const { s, header: h } = this;
    ensure(
      h !== undefined && this.stage === 0 && this.chunks > 0 && this.rest.length === 0,
      "the snapshot is incomplete",
    );
    ensure(this.textEnd === this.textUsed, "a text segment of the snapshot is truncated");
    const rows = [
      h.jobRows,
      h.rememberedRows,
      h.markRows,
      h.deletedRows,
      h.entityRows,
      h.counterRows,
      h.cohortRows,
      ...this.pagedRows,
    ];
    for (const [i, table] of s.pages().entries()) {
      ensure(
        Number.isInteger(rows[i]) && rows[i] >= 0 && rows[i] <= table.pages * pageRows,
        `table ${i} has ${rows[i]} rows in ${table.pages} pages`,
      );
    }
    s.appliedIndex = h.appliedIndex;
    s.logTimeMs = h.logTimeMs;
    s.pausedMs = h.pausedMs;
    s.putBackMs = h.putBackMs;
    s.lastSeq = h.lastSeq;
    s.lastFence = h.lastFence;
    s.events.restoredPosition = h.restoredPosition;
    s.restoredSeq = h.restoredSeq;
    s.hash.restore(h.hashLow, h.hashHigh);
    s.hash.keep(h.appliedIndex);
    s.queues.lastSerial = h.queueSerial;
    s.queues.freeNumbers = this.numbers(NumberList.freeQueues);
    s.workers.freeNumbers = this.numbers(NumberList.freeWorkers);
    s.archive.next.segment = h.archiveSegment;
    s.archive.next.offset = h.archiveOffset;
    s.archive.cohorts.restored(h.cohortRows, s.queues.byNumber);
    s.archive.ledgers.restore(this.numbers(NumberList.ledgers));
    s.archive.restore(
      this.numbers(NumberList.archive),
      s.queues.byNumber.filter((queue) => queue !== undefined),
    );
    s.events.skipTo(h.lastEvent);
    const { garbage } = s;
    garbage.lists = this.numbers(NumberList.garbage);
    garbage.rows = h.garbageRows;
    garbage.unhooked = h.garbageUnhooked;
    garbage.swept = h.garbageSwept;
    const after = this.numbers(NumberList.dyingAfter);
    garbage.dying = this.numbers(NumberList.dyingQueues).map((number, i) => ({
      queue: s.queues.of(number),
      after: after[i],
    }));
    this.finishJobs(h.jobRows);
    for (const [i, table] of s.pagedTables.entries()) table.restored(this.pagedRows[i]);
    s.requestIds.restored(h.rememberedRows, h.rememberedOldest);
    s.marks.restored(h.markRows);
    s.deleted.restored(h.deletedRows);
    s.entities.restored(h.entityRows, h.entitySerial);
    s.counters.restored(h.counterRows, h.counterMinute, s.queueBySerial);
    s.arena.restored();
    indexNamespaces(s);
    s.hooks.restored.each(always, s);
    let listed = garbage.rows;
    for (const queue of s.queues.bySerial.values()) {
      for (const count of queue.count) listed += count;
      if (queue.pending > 0) s.wake(queue);
    }
    ensure(listed === s.jobs.used, `${s.jobs.used} rows, but ${listed} in lists`);
    return h.appliedTerm;
  }

  private numbers(list: number): number[] {
    const numbers = this.lists.get(list);
    ensure(numbers !== undefined, `the snapshot lacks list ${list}`);
    return numbers;
  }

  /**
   * Rebuilds the sequence index, timers, arena usage and worker counts from the job rows. A row tells whether it has a
   * timer, but its stored position in the heap is not valid after a restore.
   */
  private finishJobs(rows: number): void {
    const { s } = this;
    const { jobs } = s;
    jobs.restored(rows);
    for (let row = 0; row < rows; row++) {
      const state = jobs.state(row);
      if (state === 0) continue;
      const seq = jobs.seq(row);
      s.sequences.set(seq, row);
      s.arena.restoreLive(TextKind.request, row, jobs.request(row));
      if (jobs.document(row) !== 0) s.arena.restoreLive(TextKind.document, row, jobs.document(row));
      countJobMemory(s, row, 1);
      if (state === JobState.pending) s.memoryLines.add(s.queueOfJob(row), row);
      if (jobs.int(row, timerField) !== 0) {
        if (state === JobState.active) s.leases.addUnordered(row, jobs.dueMs(row), jobs.fence(row));
        else s.due.addUnordered(row, jobs.dueMs(row), seq);
      }
      if (jobs.int(row, expiryField) !== 0) s.expiries.addUnordered(row, jobs.expireMs(row), seq);
      const worker = jobs.worker(row);
      if (worker === 0) continue;
      const holder = s.workers.byNumber[worker];
      if (holder === undefined)
        throw new InvariantBroken(`row ${row} refers to worker ${worker}, which does not exist`);
      holder.jobs++;
      holder.countSuspect(jobs.suspicion(row), 1);
    }
    // Each row is in at most one list. Counting the rows stops the loop if a malicious backup has a circular list.
    let left = rows;
    for (const queue of s.queues.byNumber) {
      for (let list = 0; queue !== undefined && list < priorities; list++) {
        for (let row = queue.head[list]; row !== -1; row = jobs.next(row)) {
          ensure(row >= 0 && row < rows && left-- > 0, `a list of queue ${queue.number} has invalid rows`);
          s.queuePositions.set(row, queue.order(list).draw());
          if (jobs.hasFlag(row, resumesAttempt)) queue.addResumed(s, list, row);
        }
      }
    }
    s.leases.order();
    s.due.order();
    s.expiries.order();
  }
}
