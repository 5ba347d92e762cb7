import { hash } from "node:crypto";
import type { EventLog } from "@corvo/engine";

/** No command waits longer for its log, so no event was numbered later than this after its time. */
const lateMsMax = 10_000;
/** Ends of pages that are kept. A reader whose one is forgotten gets some events again. */
const pageEndsMax = 10_000;

/**
 * The events of all shards as one log, in the order in which this node applied them. An event has the sum of the events
 * of all shards up to it as its number, so numbers go on after a restart and on another node. There, the order can differ
 * from that in which readers got the events: a reader that continues among them gets some again.
 */
export class ShardedEvents implements EventLog {
  firstSeq = 1;
  lastSeq = 0;
  private readonly kept: number;
  /** By number modulo `kept`: the shard of the event, its number there, and the log index of the server at that time. */
  private readonly shards: Uint8Array;
  private readonly seqs: Float64Array;
  private readonly indexes: Float64Array;
  /** Number of the last event that was taken from each shard. */
  private readonly seen: number[];
  /** For each shard: no event of it before this number is still here. */
  private readonly oldest: number[];
  /** Number of the last event that readers may have got in another order: before the start, or from another node. */
  private lastStored: number;
  /** Where pages of this node have ended below `lastStored`, each with its reader. The oldest is first. */
  private readonly pageEnds = new Set<string>();

  constructor(
    private readonly logs: readonly EventLog[],
    /** Maximum number of events of each shard. */
    keptOfShard: number,
    private readonly appliedIndex: () => number,
  ) {
    this.kept = Math.max(1, keptOfShard * logs.length);
    this.shards = new Uint8Array(this.kept);
    this.seqs = new Float64Array(this.kept);
    this.indexes = new Float64Array(this.kept);
    this.seen = logs.map(({ firstSeq }) => firstSeq - 1);
    this.oldest = logs.map(() => 0);
    this.lastSeq = this.seen.reduce((sum, seq) => sum + seq, 0);
    this.firstSeq = this.lastSeq + 1;
    this.takeStored();
    this.lastStored = this.lastSeq;
  }

  /** From now on, this node answers those who read the events of another one. All of those are here. */
  takeOver(): void {
    this.lastStored = this.lastSeq;
    this.pageEnds.clear();
  }

  /** A number does not say which node gave it. So a reader of pages goes back unless it has its number from this one. */
  pageEnded(seq: number, reader: string): void {
    if (seq >= this.lastStored) return;
    const { pageEnds } = this;
    const end = pageEnd(seq, reader);
    pageEnds.delete(end);
    pageEnds.add(end);
    if (pageEnds.size > pageEndsMax) pageEnds.delete(pageEnds.values().next().value!);
  }

  resumeAfter(seq: number, reader?: string): number {
    if (seq >= this.lastStored || seq < this.firstSeq) return seq;
    if (reader !== undefined && this.pageEnds.has(pageEnd(seq, reader))) return seq;
    const fromMs = this.atMsAt(this.slot(seq)) - lateMsMax;
    let after = seq;
    while (after >= this.firstSeq && this.atMsAt(this.slot(after)) >= fromMs) after--;
    return after;
  }

  /** Takes what is stored, by time. */
  private takeStored(): void {
    const { logs, seen } = this;
    const next = (shard: number): number => {
      const log = logs[shard];
      return seen[shard] < log.lastSeq ? log.atMsAt(log.slot(seen[shard] + 1)) : Number.POSITIVE_INFINITY;
    };
    const times = logs.map((_, shard) => next(shard));
    for (;;) {
      const earliest = Math.min(...times);
      if (earliest === Number.POSITIVE_INFINITY) return;
      const shard = times.indexOf(earliest);
      this.add(shard, ++seen[shard], this.appliedIndex());
      times[shard] = next(shard);
    }
  }

  /** A shard has applied an entry: takes its new events. */
  take(shard: number): void {
    const { lastSeq, firstSeq } = this.logs[shard];
    if (this.seen[shard] === lastSeq) return;
    // Events that are gone already leave a gap.
    const missed = Math.max(0, firstSeq - 1 - this.seen[shard]);
    if (missed > 0) {
      this.lastSeq += missed;
      this.firstSeq = this.lastSeq + 1;
      this.seen[shard] += missed;
    }
    const index = this.appliedIndex();
    while (this.seen[shard] < lastSeq) this.add(shard, ++this.seen[shard], index);
    this.forget(shard);
  }

  private add(shard: number, seq: number, index: number): void {
    if (this.lastSeq + 1 - this.firstSeq >= this.kept) this.firstSeq++;
    const at = ++this.lastSeq % this.kept;
    this.shards[at] = shard;
    this.seqs[at] = seq;
    this.indexes[at] = index;
  }

  /** Events that their shard has dropped cannot be read any more. Numbers have no holes, so all before them go, too. */
  private forget(shard: number): void {
    let seq = Math.max(this.oldest[shard], this.firstSeq);
    for (; seq <= this.lastSeq; seq++) {
      const at = seq % this.kept;
      if (this.shards[at] !== shard) continue;
      if (this.seqs[at] >= this.logs[shard].firstSeq) break;
      this.firstSeq = seq + 1;
    }
    this.oldest[shard] = seq;
  }

  slot(seq: number): number {
    return seq % this.kept;
  }
  private logAt(slot: number): EventLog {
    return this.logs[this.shards[slot]];
  }
  private slotAt(slot: number): number {
    return this.logAt(slot).slot(this.seqs[slot]);
  }
  indexAt(slot: number): number {
    return this.indexes[slot];
  }
  typeAt(slot: number) {
    return this.logAt(slot).typeAt(this.slotAt(slot));
  }
  jobSeqAt(slot: number) {
    return this.logAt(slot).jobSeqAt(this.slotAt(slot));
  }
  jobCreatedMsAt(slot: number) {
    return this.logAt(slot).jobCreatedMsAt(this.slotAt(slot));
  }
  atMsAt(slot: number) {
    return this.logAt(slot).atMsAt(this.slotAt(slot));
  }
  attemptAt(slot: number) {
    return this.logAt(slot).attemptAt(this.slotAt(slot));
  }
  queueAt(slot: number) {
    return this.logAt(slot).queueAt(this.slotAt(slot));
  }
  workerAt(slot: number) {
    return this.logAt(slot).workerAt(this.slotAt(slot));
  }
  actorAt(slot: number) {
    return this.logAt(slot).actorAt(this.slotAt(slot));
  }
  extraAt(slot: number) {
    return this.logAt(slot).extraAt(this.slotAt(slot));
  }
  record(seq: number) {
    const slot = this.slot(seq);
    return { ...this.logAt(slot).record(this.seqs[slot]), seq, index: this.indexes[slot] };
  }
}

/** Short, because a reader's filter can be long. */
function pageEnd(seq: number, reader: string): string {
  return hash("sha256", `${seq} ${reader}`, "base64");
}
