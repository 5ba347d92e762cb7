import type { LoggedEntry } from "@corvo/storage";
import { type Message, MessageType } from "./contract.js";
import { decodeConf } from "./layout.js";
import {
  type EntryPlace,
  encodeFrame,
  hasNoEntries,
  joinAppends,
  keptEntries,
  snapshotIndexOf,
  withSnapshot,
} from "./message.js";
import type { ResolvedOptions, SnapshotWanted } from "./options.js";
import type { PayloadCache } from "./payloads.js";
import { LastQuorum } from "./quorum.js";

/** How long an append message may wait for the next one. So much later an entry is committed when a needed follower fails. */
const deferMs = 5;
/** Payload bytes that may wait. Under load entries are larger, and one message for each costs little. */
const deferredBytesMax = 8 * 1024;

const isSmall = ({ bytes }: Message): boolean =>
  keptEntries(bytes).reduce((sum, { size }) => sum + size, 0) <= deferredBytesMax;

/**
 * Turns messages of the core into frames: adds the payloads from the cache or, for slow followers, from the log. A
 * message that waits for the log delays only later append messages to the same follower.
 */
export class Outbox {
  readonly quorum = new LastQuorum();
  /** Followers whose append messages wait for the log. */
  readonly #waiting = new Map<number, Promise<void>>();
  /** Append messages for which nothing waits, by follower. The next message to it takes them along. */
  readonly #deferred = new Map<number, Message>();
  #cancelDeferred: (() => void) | undefined;

  constructor(
    readonly options: ResolvedOptions,
    readonly payloads: PayloadCache,
    readonly events: {
      wanted: (wanted: SnapshotWanted) => void;
      /** An append message could not be completed. The core must probe the follower again. */
      unreachable: (id: number) => void;
      failed: (error: unknown) => void;
    },
  ) {}

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.type === MessageType.Append) this.#appendOrDefer(message);
      else if (message.type === MessageType.Snapshot) this.#offer(message);
      else {
        this.#sendDeferred(message.to);
        this.options.network?.send(message.to, encodeFrame(message.bytes));
      }
    }
  }

  stop(): void {
    this.#cancelDeferred?.();
    this.#cancelDeferred = undefined;
    this.#deferred.clear();
  }

  /**
   * While requests come one after the other, the next entry follows at once and tells the commit index, too. A follower that the
   * majority does not need gets small entries together, so that it wakes, syncs and answers once for all of them.
   */
  #appendOrDefer(next: Message): void {
    const { to } = next;
    const deferred = this.#deferred.get(to);
    const joined = deferred && !hasNoEntries(deferred.bytes) ? joinAppends(deferred.bytes, next.bytes) : next.bytes;
    if (joined === undefined) this.#sendDeferred(to);
    const message = { ...next, bytes: joined ?? next.bytes };
    this.#deferred.set(to, message);
    if (hasNoEntries(message.bytes) || (this.quorum.isSpare(to) && isSmall(message)))
      this.#cancelDeferred ??= this.options.clock.after(deferMs, () => {
        for (const id of [...this.#deferred.keys()]) this.#sendDeferred(id);
      });
    else this.#sendDeferred(to);
  }

  #sendDeferred(to: number): void {
    const message = this.#deferred.get(to);
    if (message === undefined) return;
    this.#deferred.delete(to);
    if (this.#deferred.size === 0) this.stop();
    this.#append(message);
  }

  #append(message: Message): void {
    const places = keptEntries(message.bytes);
    const payloads = this.#cached(places);
    const before = this.#waiting.get(message.to);
    if (payloads !== undefined && before === undefined)
      this.options.network?.send(message.to, encodeFrame(message.bytes, payloads));
    else this.#appendLater(message, places, before);
  }

  #cached(places: readonly EntryPlace[]): Uint8Array[] | undefined {
    const payloads: Uint8Array[] = [];
    for (const { index, term } of places) {
      const data = this.payloads.get(index, term);
      if (data === undefined) return undefined;
      payloads.push(data);
    }
    return payloads;
  }

  #appendLater(message: Message, places: readonly EntryPlace[], before: Promise<void> = Promise.resolve()): void {
    const done = before
      .then(() => this.#cached(places) ?? this.#logged(places))
      .then(
        (payloads) => {
          if (payloads === undefined) this.events.unreachable(message.to);
          else this.options.network?.send(message.to, encodeFrame(message.bytes, payloads));
        },
        (error) => this.events.failed(error),
      )
      .then(() => {
        if (this.#waiting.get(message.to) === done) this.#waiting.delete(message.to);
      });
    this.#waiting.set(message.to, done);
  }

  /** Undefined: the log has changed. The entries are from another term, or were dropped. */
  async #logged(places: readonly EntryPlace[]): Promise<Uint8Array[] | undefined> {
    const { log } = this.options;
    const from = places[0].index;
    const to = places[places.length - 1].index;
    if (from < log.firstIndex || to > log.lastIndex) return undefined;
    const found = new Map<number, LoggedEntry>();
    try {
      for await (const slice of log.read(from, to)) for (const entry of slice) found.set(entry.index, entry);
    } catch (error) {
      if (from < log.firstIndex) return undefined; // dropped after a snapshot while it was read
      throw error;
    }
    const payloads = places.map(({ index, term }) =>
      found.get(index)?.term === term ? found.get(index)?.data : undefined,
    );
    return payloads.every((data) => data !== undefined) ? payloads : undefined;
  }

  #offer(message: Message): void {
    this.events.wanted({
      to: message.to,
      index: snapshotIndexOf(message.bytes),
      frame: ({ index, term, conf }) =>
        encodeFrame(withSnapshot(message.bytes, { index, term, conf: decodeConf(conf) })),
    });
  }
}
