// Delivers a shard's events to the subscribers of its event streams. Subscribers must never slow down jobs, so the work
// for them has a time budget, and a subscriber that falls too far behind skips events.

import { performance as hooks } from "node:perf_hooks";
import type { EventLog } from "@corvo/engine";
import { type Clock, ConditionWaits, repeat, systemClock } from "@corvo/protocol";
import { blockEvents, EventBlock } from "./block.js";
import { EventEncoder, type EventForm, gapData, gapMessage, gapType } from "./encode.js";
import type { EventFilter } from "./filter.js";
import { IdleSubscribers } from "./idle-subscribers.js";

/** The connection to which a subscriber's events are written. */
export interface EventSink {
  readonly form: EventForm;
  /**
   * Returns false while the connection still has buffered data to send. The sink must call `Subscription.resume` when
   * it is ready again.
   */
  ready(): boolean;
  /** Returns the number of written bytes that the operating system has not accepted yet. */
  unsent?(): number;
  /** Sends encoded events. The bytes are shared with other subscribers, and must not be changed. */
  write(bytes: Buffer): void;
  /** Sends a keep-alive. */
  keepalive(): void;
  /** Ends the stream because the server is shutting down. */
  end(): void;
  /** Disconnects a subscriber that has not read for too long. */
  giveUp(): void;
}

/** The handle that an `EventSink` uses to resume or end its subscription. */
export interface Subscription {
  /** The sequence number of the last event that was sent or filtered out. */
  readonly after: number;
  /** Tells the hub that the sink is ready for more events. */
  resume(): void;
  close(): void;
}

export interface HubCounters {
  subscribers: number;
  /** The number of bytes that were sent to subscribers. */
  sentBytes: number;
  /**
   * `gaps` counts how often a subscriber fell so far behind that it lost events, and `missed` counts the lost events.
   */
  gaps: number;
  missed: number;
  /** The number of subscribers that were disconnected because they did not read. */
  dropped: number;
  /** The time that the event loop has spent on subscribers. */
  busyMs: number;
}

interface Reader extends Subscription {
  /**
   * The sequence number of the last event that was sent to this subscriber or filtered out. It is not updated while
   * `quiet` is true.
   */
  position: number;
  /** Whether the subscriber has caught up and was moved from `EventHub.readers` to `IdleSubscribers`. */
  quiet: boolean;
  filter: EventFilter;
  sink: EventSink;
  lastSeenMs: number;
  stuckSinceMs: number;
  fellBehind: boolean;
}

/** The hub yields to other work after it has spent this many milliseconds on sending events to subscribers. */
const sliceMs = 1;
/**
 * After serving subscribers, the hub pauses for this multiple of the time that it spent. It therefore uses at most an
 * eighth of the event loop's time.
 */
const pauseFactor = 7;
/**
 * While the event loop's utilization is above `busyShare`, sending events is throttled more strongly: each millisecond
 * of sending is followed by a pause of this many milliseconds. Sending then takes at most a sixteenth of the event
 * loop's time.
 */
const busyPauseFactor = 15;
const busyShare = 0.7;
/**
 * The initial estimate of how many milliseconds the event loop spends on writing one buffered byte to a socket. The hub
 * adjusts the estimate from measurements, up to `msPerByteMax`.
 */
const msPerByteFirst = 5e-7;
const msPerByteMax = 5e-6;
const keepaliveMs = 15_000;
/** A subscriber that does not read its events for this long is disconnected. */
const stuckMsMax = 60_000;
/** The size limit, in bytes, for the cache of encoded events from which slower subscribers catch up. */
const blocksBytesMax = 16 * 1024 * 1024;

/**
 * Sends events to all subscribers. Each event is encoded once, and events from the same turn of the event loop are sent
 * together. A slow subscriber catches up from the recent events that the engine keeps in memory. If the engine has
 * already discarded them, the subscriber gets a `gap` event with the range that it missed. The hub uses at most an
 * eighth of the event loop's time, or a sixteenth while the server is busy.
 */
export class EventHub {
  readonly counters: HubCounters = { subscribers: 0, sentBytes: 0, gaps: 0, missed: 0, dropped: 0, busyMs: 0 };
  private readonly all = new Set<Reader>();
  /** The subscribers that may have new events to receive. All other subscribers are kept in `quiet`. */
  private readers: Reader[] = [];
  private readonly quiet: IdleSubscribers<Reader>;
  private next = 0;
  /**
   * An estimate of how many milliseconds the event loop will need to send the data that is still in socket buffers.
   * Event delivery limits its CPU use by pausing in proportion to its work, and this time counts as part of that work.
   */
  private owedMs = 0;
  private msPerByte = msPerByteFirst;
  private loop = hooks.eventLoopUtilization();
  /**
   * Caches full blocks of encoded events, in the order in which they were encoded. The key is an event's sequence
   * number divided by `blockEvents`.
   */
  private readonly fullBlocks = new Map<number, EventBlock>();
  private bytesKept = 0;
  private mergeSeq = 0;
  /** The encoded block with the newest events, which are still too few to make up a full block. */
  private head: EventBlock | undefined;
  private planned = false;
  private readonly waits = new ConditionWaits();
  private notBeforeMs = 0;
  private stopChecks: (() => void) | undefined;
  private readonly entryListeners = new Set<() => void>();
  private readonly gapEncoder = new EventEncoder();

  constructor(
    private readonly events: EventLog,
    readonly clock: Clock,
    /**
     * The clock that is used to limit the time spent on subscribers. Unlike `clock`, which can be stopped, it always
     * follows real time.
     */
    private readonly workClock = systemClock,
  ) {
    this.quiet = new IdleSubscribers(events);
  }

  /** Call this after each applied log entry. */
  notify(): void {
    this.quiet.inspect(this.wake);
    if (this.readers.length > 0) this.plan();
    if (this.entryListeners.size > 0) for (const run of this.entryListeners) run();
  }

  /** Whether all events have been sent, except to subscribers that are not currently accepting data. */
  get isIdle(): boolean {
    return !this.planned;
  }

  whenIdle(): Promise<void> {
    return this.waits.until(() => this.isIdle);
  }

  /** Calls `run` after each Raft log entry is applied, until the returned function is called. */
  onEntry(run: () => void): () => void {
    this.entryListeners.add(run);
    return () => void this.entryListeners.delete(run);
  }

  /**
   * Adds a subscriber that gets the events after the sequence number `after`, or only new events if that is undefined.
   */
  subscribe(filter: EventFilter, after: number | undefined, sink: EventSink): Subscription {
    const nowMs = this.clock.monotonicMs();
    const position = after ?? this.events.lastSeq;
    const { quiet } = this;
    const reader: Reader = {
      // Position 0 asks for all events that are still stored, so older events that were discarded are not reported as a
      // gap.
      position: position === 0 ? this.events.firstSeq - 1 : position,
      quiet: false,
      get after() {
        return this.quiet ? Math.max(this.position, quiet.inspectedSeq) : this.position;
      },
      filter,
      sink,
      lastSeenMs: nowMs,
      stuckSinceMs: 0,
      fellBehind: false,
      resume: () => {
        if (reader.stuckSinceMs !== 0) this.plan();
      },
      close: () => this.remove(reader),
    };
    // A position above the newest event is from a server with other data. `serve` reports all other gaps.
    if (reader.position > this.events.lastSeq) this.gap(reader, this.events.firstSeq - 1);
    this.all.add(reader);
    this.readers.push(reader);
    this.counters.subscribers++;
    this.stopChecks ??= repeat(this.clock, 1000, () => this.checkReaders(), { unref: true });
    this.plan();
    return reader;
  }

  close(): void {
    this.stopChecks?.();
    this.readers = [];
    for (const reader of this.all) reader.sink.end();
    this.all.clear();
  }

  private remove(reader: Reader): void {
    if (!this.all.delete(reader)) return;
    if (reader.quiet) this.quiet.delete(reader);
    else this.leave(this.readers.indexOf(reader));
    this.counters.subscribers--;
    if (this.all.size > 0) return;
    this.stopChecks?.();
    this.stopChecks = undefined;
    this.fullBlocks.clear();
    this.bytesKept = 0;
    this.head = undefined;
  }

  private leave(at: number): void {
    this.readers[at] = this.readers[this.readers.length - 1];
    this.readers.pop();
  }

  private readonly wake = (reader: Reader, seen: number): void => {
    reader.quiet = false;
    reader.position = Math.max(reader.position, seen);
    this.readers.push(reader);
  };

  private plan(): void {
    if (this.planned) return;
    this.planned = true;
    const waitMs = this.notBeforeMs - this.workClock.monotonicMs();
    if (waitMs <= 0) setImmediate(this.run);
    else this.workClock.after(waitMs, this.run);
  }

  private readonly run = (): void => {
    this.planned = false;
    const startMs = this.workClock.monotonicMs();
    const startCpu = process.cpuUsage();
    const sentBefore = this.counters.sentBytes;
    let idle = 0;
    while (idle < this.readers.length) {
      if (this.next >= this.readers.length) this.next = 0;
      const at = this.next++;
      const reader = this.readers[at];
      const served = this.serve(reader);
      if (reader.position >= this.events.lastSeq && IdleSubscribers.fits(reader)) {
        this.leave(at);
        this.next = at;
        reader.quiet = true;
        this.quiet.add(reader, reader.position);
      } else if (!served) idle++;
      if (!served) continue;
      idle = 0;
      if (this.workClock.monotonicMs() - startMs > sliceMs) break;
    }
    const endMs = this.workClock.monotonicMs();
    // Count no more than the CPU time used, because other processes may have run during much of the elapsed time.
    const cpu = process.cpuUsage(startCpu);
    const spentMs = Math.min(endMs - startMs, (cpu.user + cpu.system) / 1000);
    this.updateByteCost(this.counters.sentBytes - sentBefore, spentMs);
    const costMs = spentMs + this.owedMs;
    this.owedMs = 0;
    this.counters.busyMs += costMs;
    this.notBeforeMs = endMs + costMs * (this.loopIsBusy() ? busyPauseFactor : pauseFactor);
    if (idle < this.readers.length) this.plan();
    this.waits.check();
  };

  /** Reports whether the event loop has been busy since the previous call. */
  private loopIsBusy(): boolean {
    const now = hooks.eventLoopUtilization();
    const { utilization } = hooks.eventLoopUtilization(now, this.loop);
    this.loop = now;
    return utilization > busyShare;
  }

  /**
   * Updates `msPerByte`, the estimated time to send one byte. Measurements of less than 256 KiB are too imprecise, and
   * are ignored.
   */
  private updateByteCost(bytes: number, spentMs: number): void {
    if (bytes < 256 * 1024) return;
    this.msPerByte += (Math.min(spentMs / bytes, msPerByteMax) - this.msPerByte) / 16;
  }

  /**
   * Sends the next block of events to a subscriber. Returns false if there are none, or if the subscriber is not
   * reading.
   */
  private serve(reader: Reader): boolean {
    const { events } = this;
    if (reader.position >= events.lastSeq) return false;
    if (!reader.sink.ready()) {
      reader.stuckSinceMs ||= this.clock.monotonicMs();
      return false;
    }
    reader.stuckSinceMs = 0;
    if (reader.position + 1 < events.firstSeq) {
      // The engine has already discarded the subscriber's next events, so the subscriber must skip ahead. Subscribers
      // that fall behind repeatedly all skip to the same position, so that they can share the same encoded events.
      const to = reader.fellBehind ? Math.max(this.mergePoint() - 1, events.firstSeq - 1) : events.firstSeq - 1;
      reader.fellBehind = true;
      // Tell the subscriber which events it has missed, and send it the next events right away. If we waited for its
      // next turn, those events could be discarded too.
      this.gap(reader, to);
    }
    const block = this.blockAt(reader.position + 1, reader.sink.form);
    const held = block.bytes;
    const bytes = block.select(reader.sink.form, reader.filter, reader.position);
    if (block !== this.head) this.bytesKept += block.bytes - held;
    if (bytes === undefined) {
      this.gap(reader, block.lastSeq);
      return true;
    }
    reader.position = block.lastSeq;
    if (reader.position >= events.lastSeq) reader.fellBehind = false;
    if (bytes.length > 0) this.send(reader, bytes);
    return true;
  }

  /**
   * Returns the event to which a subscriber skips if it keeps falling behind. All such subscribers get the same
   * sequence number, so that they can share the same encoded events. The event is three quarters of the way from the
   * oldest stored event to the newest, and a new one is chosen only when it is about to be discarded.
   */
  private mergePoint(): number {
    const { firstSeq, lastSeq } = this.events;
    const kept = lastSeq - firstSeq;
    if (this.mergeSeq < firstSeq + kept / 8)
      this.mergeSeq = Math.floor((firstSeq + kept * 0.75) / blockEvents) * blockEvents;
    return this.mergeSeq;
  }

  private gap(reader: Reader, to: number): void {
    const gap = gapData(this.events, reader.position, to);
    reader.position = to;
    this.counters.gaps++;
    this.counters.missed += gap.missed ?? 0;
    this.gapEncoder.pos = 0;
    const data = JSON.stringify(gap);
    if (reader.sink.form === "sse")
      this.gapEncoder.addSseText(
        `id: ${to}\nevent: ${gapType}\ndata: {"at_ns":${this.clock.nowMs()}000000,"seq":${to},"type":"${gapType}","data":${data}}\n\n`,
      );
    else this.gapEncoder.addRpcMessage(gapMessage(to, data, this.clock.nowMs()));
    this.send(reader, Buffer.from(this.gapEncoder.buf.subarray(0, this.gapEncoder.pos)));
  }

  private send(reader: Reader, bytes: Buffer): void {
    reader.lastSeenMs = this.clock.monotonicMs();
    this.counters.sentBytes += bytes.length;
    reader.sink.write(bytes);
    // Bytes that are still buffered will cost event loop time when they are written to the socket later. We estimate
    // that time and add it to the time spent on subscribers, which determines how long the hub pauses.
    this.owedMs += Math.min(bytes.length, reader.sink.unsent?.() ?? 0) * this.msPerByte;
  }

  /**
   * Returns the block (a cached run of encoded events) that contains the event `seq`, and creates it if needed. Blocks
   * normally start at multiples of `blockEvents`, so that subscribers who are catching up can share them. The newest
   * events, which do not fill such a block yet, go into a smaller block.
   */
  private blockAt(seq: number, form: EventForm): EventBlock {
    const { events } = this;
    const number = Math.floor(seq / blockEvents);
    const first = number * blockEvents;
    const last = first + blockEvents - 1;
    if (last <= events.lastSeq) {
      const known = this.fullBlocks.get(number);
      if (known !== undefined && known.firstSeq <= seq) return known;
      const made = new EventBlock(events, Math.max(first, events.firstSeq), form, last);
      if (known !== undefined) this.bytesKept -= known.bytes;
      this.fullBlocks.set(number, made);
      this.bytesKept += made.bytes;
      for (const [oldest, block] of this.fullBlocks) {
        if (this.bytesKept <= blocksBytesMax || block === made) break;
        this.bytesKept -= block.bytes;
        this.fullBlocks.delete(oldest);
      }
      return made;
    }
    if (this.head !== undefined && this.head.firstSeq <= seq && this.head.lastSeq >= seq) return this.head;
    this.head = new EventBlock(events, seq, form, events.lastSeq);
    return this.head;
  }

  private checkReaders(): void {
    const nowMs = this.clock.monotonicMs();
    for (const reader of [...this.all]) {
      if (reader.stuckSinceMs !== 0 && nowMs - reader.stuckSinceMs > stuckMsMax) {
        this.counters.dropped++;
        reader.close();
        reader.sink.giveUp();
      } else if (nowMs - reader.lastSeenMs >= keepaliveMs && reader.sink.ready()) {
        reader.lastSeenMs = nowMs;
        reader.sink.keepalive();
      }
    }
  }
}
