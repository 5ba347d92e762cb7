// Stores the entries of a job's output. New entries go into the job's tail, a small record in memory. A full tail becomes a
// block, whose entries are a value in the archive, and the oldest blocks are dropped when the job has too much output.
// Appending therefore takes the same time however much a job has written, and never reads from the disk.

import { beginMessage, endMessage, putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeOutputTail, OutputTailReader } from "@corvo/gen/corvo/internal/v1/output_fast.js";
import { OutputBlockSchema } from "@corvo/gen/corvo/internal/v1/output_pb.js";
import { encodeOutputEntry, type OutputEntryInit } from "@corvo/gen/corvo/v1/output_fast.js";
import { OutputKind, ReadOutputResponseSchema } from "@corvo/gen/corvo/v1/output_pb.js";
import { limits, timestamp } from "@corvo/protocol";
import { jobFlag } from "../../core/feature.js";
import { entryWorkOfEvent, valueBytesMin } from "../../core/limits.js";
import { hasRoomForData } from "../../core/memory.js";
import { addOwnedRecord, oldestOwnedRecord } from "../../core/owned-records.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { encode } from "../../core/tables/bytes.js";
import { jobStateNames } from "../../core/tables/job-table.js";
import { bytesOfValues, referencesOfOwnedRecord, releaseValues, storeValue } from "../../core/values.js";

/** Marks the jobs that have a tail, and those that were unfinished in a restore. */
export const hasOutput = jobFlag(14);

/** A job with output has one record here, an `OutputTail`. */
export const tails = defineTable({ kind: 41, owner: "job" });
export const blocks = defineTable({ kind: 42, owner: "job", valueFields: [OutputBlockSchema.field.entries] });

/** A tail of this size becomes a block. Each append rewrites the tail, and each block takes about 220 bytes of memory. */
const tailBytesMax = 4096;
/** When memory or disk space is low, a job's output can still grow to this size. Beyond it, new entries replace old ones. */
const lowSpaceBytesMax = 32 * 1024;

const entryTag = (ReadOutputResponseSchema.field.entries.number << 3) | 2;
const entries = new Writer(2 * tailBytesMax);
const encodedTail = new Writer(2 * tailBytesMax);

/** Appends entries to the output of one unfinished job. Writers share their buffers, so call `save` before you create another. */
export class OutputWriter {
  private readonly tail = new OutputTailReader();
  private readonly blockBytesMax: number;

  constructor(
    private readonly s: State,
    private readonly row: number,
    isDiskLow = false,
  ) {
    oldestOwnedRecord(s, tails, row)?.read(this.tail);
    putRaw(entries.reset(), this.tail.entriesBytes);
    this.blockBytesMax =
      !isDiskLow && hasRoomForData(s, s.queueOfJob(row).namespace)
        ? limits.outputBytesMax
        : Math.max(lowSpaceBytesMax, this.tail.blockBytes);
  }

  /** Whether the job's worker has sent nothing yet under the current lease. */
  get isNewLease(): boolean {
    return this.tail.fence !== this.s.jobs.fence(this.row);
  }

  /** Records that the current lease has sent at least `count` entries. Returns how many it had sent before. */
  receive(count: number): number {
    const before = this.isNewLease ? 0 : this.tail.received;
    this.tail.fence = this.s.jobs.fence(this.row);
    this.tail.received = Math.max(before, count);
    return before;
  }

  /** Gives an entry its number. By default, it also gets the current time and attempt. */
  add(entry: OutputEntryInit): this {
    return this.skipLostNumbers().append(entry);
  }

  /** Stores the `end` entry of a job that runs again, under the number that its readers have seen. */
  addEnd(ending: Ending): this {
    return this.append(endEntry(ending));
  }

  /** A job from before a restore may have written entries that the backup lacks. Their numbers are not used again. */
  skipLostNumbers(): this {
    const { s, row } = this;
    if (s.jobs.seq(row) <= s.restoredSeq) this.tail.lastSeq = Math.max(this.tail.lastSeq, s.events.restoredPosition);
    return this;
  }

  private append(entry: OutputEntryInit): this {
    const { s, row } = this;
    const start = beginMessage(entries, entryTag);
    encodeOutputEntry(entries, {
      seq: ++this.tail.lastSeq,
      at: timestamp(s.logTimeMs),
      attempt: s.jobs.attempt(row),
      ...entry,
    });
    endMessage(entries, start);
    s.work.featureWork += entryWorkOfEvent;
    return entries.pos < tailBytesMax ? this : this.seal();
  }

  /** Moves the tail's entries into a block, unless they are too small to be a value. */
  seal(): this {
    if (entries.pos < valueBytesMin) return this;
    const { s, row } = this;
    while (this.tail.blockBytes > 0 && this.tail.blockBytes + entries.pos > this.blockBytesMax) this.dropOldestBlock();
    const block = { lastSeq: BigInt(this.tail.lastSeq), entries: storeValue(s, row, entries.view()) };
    addOwnedRecord(s, blocks, row, encode(OutputBlockSchema, block));
    this.tail.blockBytes += entries.pos;
    this.tail.sealedSeq = this.tail.lastSeq;
    entries.reset();
    return this;
  }

  /** Nothing else refers to a block's value, so it is released without a search through the job's other records. */
  private dropOldestBlock(): void {
    const oldest = oldestOwnedRecord(this.s, blocks, this.row)!;
    const values = referencesOfOwnedRecord(blocks, oldest);
    oldest.remove();
    releaseValues(this.s, this.row, values);
    this.tail.blockBytes -= bytesOfValues(values);
  }

  save(): void {
    const { s, row } = this;
    const { sealedSeq, lastSeq, blockBytes, fence, received } = this.tail;
    encodeOutputTail(encodedTail.reset(), {
      sealedSeq,
      lastSeq,
      blockBytes,
      fence,
      received,
      entries: entries.view(),
    });
    const record = oldestOwnedRecord(s, tails, row);
    if (record === undefined) addOwnedRecord(s, tails, row, encodedTail.view());
    else record.bytes = encodedTail.view();
    s.jobs.setFlag(row, hasOutput);
    s.notifyWatchers(row);
  }
}

/** Tells the readers of a job's output that one of its steps is waiting for a person's answer. */
export function appendQuestion(s: State, row: number, step: string, text: string, holdId: string): void {
  new OutputWriter(s, row).add({ kind: OutputKind.QUESTION, step, text, holdId }).save();
}

/** How and when a job has finished. */
export interface Ending {
  state: number;
  endedMs: number;
  attempt: number;
}

export function endEntry({ state, endedMs, attempt }: Ending) {
  return { kind: OutputKind.END, state: jobStateNames[state], at: timestamp(endedMs), attempt };
}
