// Encodes a range of consecutive events once, and gives each subscriber the events that match the subscriber's filter.

import type { EventLog } from "@corvo/engine";
import { chunkHeadBytes, chunkTailBytes, EventEncoder, type EventForm } from "./encode.js";
import type { EventFilter } from "./filter.js";

/**
 * The maximum number of events in a block. A full block usually takes 80 KiB. Full blocks start at sequence numbers
 * that are multiples of this number, so that subscribers who are catching up can share the same blocks.
 */
export const blockEvents = 512;

interface Encoded {
  bytes: Buffer;
  /** The offset of each event in `bytes`, followed by the end of the last one. */
  starts: Int32Array;
}

const encoder = new EventEncoder();

/**
 * A range of consecutive events that is encoded once and shared by all subscribers. The events that match each filter
 * are cached too. Filters by queue or job use an index instead of checking each event, so a thousand such filters cost
 * little more than a single filter.
 */
export class EventBlock {
  readonly count: number;
  private readonly types: Uint8Array;
  private readonly jobs: Float64Array;
  private readonly queues: string[];
  private readonly forms = new Map<EventForm, Encoded>();
  private readonly filtered = new Map<string, Buffer>();
  private byQueue: Map<string, number[]> | undefined;
  private byJob: Map<number, number[]> | undefined;

  constructor(
    private readonly events: EventLog,
    readonly firstSeq: number,
    form: EventForm,
    lastSeq: number,
  ) {
    this.count = lastSeq - firstSeq + 1;
    this.forms.set(form, this.encode(form));
    this.types = new Uint8Array(this.count);
    this.jobs = new Float64Array(this.count);
    this.queues = new Array<string>(this.count);
    for (let i = 0; i < this.count; i++) {
      const at = events.slot(firstSeq + i);
      this.types[i] = events.typeAt(at);
      this.jobs[i] = events.jobSeqAt(at);
      this.queues[i] = events.queueAt(at)?.name ?? "";
    }
  }

  get lastSeq(): number {
    return this.firstSeq + this.count - 1;
  }
  /** The number of bytes that the block's encoded events take in memory. */
  get bytes(): number {
    let sum = 0;
    for (const { bytes } of this.forms.values()) sum += bytes.length;
    for (const bytes of this.filtered.values()) sum += bytes.length;
    return sum;
  }

  /**
   * Returns the block's encoded events that come after `seq` and match the filter. Returns undefined if the events
   * still need to be encoded for this subscriber, but the engine has already discarded them.
   */
  select(form: EventForm, filter: EventFilter, seq: number): Buffer | undefined {
    const from = Math.max(0, seq + 1 - this.firstSeq);
    if (filter.all) {
      const encoded = this.form(form);
      return encoded && (from === 0 ? encoded.bytes : encoded.bytes.subarray(encoded.starts[from]));
    }
    const matches = this.matches(filter, from);
    if (matches.length === 0) return nothing;
    if (filter.view !== undefined && this.events.firstSeq > this.firstSeq) return undefined;
    const encoded = this.form(form);
    if (encoded === undefined) return undefined;
    if (from > 0 || filter.view !== undefined) return this.cut(form, encoded, matches, filter);
    const key = form + filter.key;
    let bytes = this.filtered.get(key);
    if (bytes === undefined) this.filtered.set(key, (bytes = this.cut(form, encoded, matches, filter)));
    return bytes;
  }

  private cut(form: EventForm, encoded: Encoded, matches: readonly number[], filter: EventFilter): Buffer {
    if (filter.view !== undefined) {
      encoder.pos = 0;
      for (const i of matches) encoder.add(form, this.events, this.firstSeq + i, filter.view);
      return Buffer.from(encoder.buf.subarray(0, encoder.pos));
    }
    const { bytes, starts } = encoded;
    let size = 0;
    for (const i of matches) size += starts[i + 1] - starts[i];
    const found = Buffer.allocUnsafe(size);
    let at = 0;
    for (const i of matches) at += bytes.copy(found, at, starts[i], starts[i + 1]);
    return found;
  }

  private matches(filter: EventFilter, from: number): number[] {
    const matches: number[] = [];
    for (const i of this.candidates(filter))
      if (i >= from && filter.passes(this.types[i], this.jobs[i], this.queues[i])) matches.push(i);
    return matches;
  }

  private candidates(filter: EventFilter): Iterable<number> {
    if (filter.jobs !== undefined) {
      this.byJob ??= grouped(this.count, (i) => this.jobs[i] % 2 ** 40);
      return merged(this.byJob, filter.jobs);
    }
    if (filter.queues !== undefined && filter.view === undefined) {
      this.byQueue ??= grouped(this.count, (i) => this.queues[i]);
      return merged(this.byQueue, filter.queues);
    }
    return Array(this.count).keys();
  }

  private form(form: EventForm): Encoded | undefined {
    const known = this.forms.get(form);
    if (known !== undefined) return known;
    if (this.events.firstSeq > this.firstSeq) return undefined;
    const encoded = this.encode(form);
    this.forms.set(form, encoded);
    return encoded;
  }

  private encode(form: EventForm): Encoded {
    encoder.pos = 0;
    const starts = new Int32Array(this.count + 1);
    for (let i = 0; i < this.count; i++) {
      encoder.add(form, this.events, this.firstSeq + i);
      starts[i + 1] = encoder.pos;
    }
    return { bytes: Buffer.from(encoder.buf.subarray(0, encoder.pos)), starts };
  }
}

const nothing = Buffer.alloc(0);

function grouped<K>(count: number, key: (i: number) => K): Map<K, number[]> {
  const groups = new Map<K, number[]>();
  for (let i = 0; i < count; i++) {
    const k = key(i);
    const group = groups.get(k);
    if (group === undefined) groups.set(k, [i]);
    else group.push(i);
  }
  return groups;
}

/** Looks up each key in `groups`, and merges the event positions that it finds into one list in ascending order. */
function merged<K>(groups: ReadonlyMap<K, number[]>, keys: ReadonlySet<K>): number[] {
  const found: number[] = [];
  let count = 0;
  for (const key of keys) {
    const group = groups.get(key);
    if (group === undefined) continue;
    for (const i of group) found.push(i);
    count++;
  }
  return count > 1 ? found.sort((a, b) => a - b) : found;
}

/**
 * Removes the HTTP/1.1 chunk framing from encoded server-sent events, so that they can be sent over HTTP/2, which has
 * no chunks.
 */
export function withoutChunks(bytes: Buffer): Buffer {
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = Number.parseInt(bytes.toString("latin1", at, at + 6), 16);
    parts.push(bytes.subarray(at + chunkHeadBytes, at + chunkHeadBytes + length));
    at += chunkHeadBytes + length + chunkTailBytes;
  }
  return Buffer.concat(parts);
}
