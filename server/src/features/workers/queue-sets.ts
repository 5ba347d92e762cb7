// Caches queue sets. A queue set lists the queue names and patterns that a worker fetches from, so that a worker with a
// thousand queues sends the list only once. Sets are kept only in this node's memory. If a set is missing, the response
// says so and the worker sends the set again.

import { hash } from "node:crypto";
import type { QueueSelection, QueueSetSpec } from "@corvo/engine";
import { isRefusal } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { rejected, SharedLimit } from "@corvo/transport";
import { toRpcError } from "../../util/messages.js";

type Caller = Parameters<Replica["engine"]["reads"]>[0];

export interface KnownQueueSet {
  /**
   * The hash of the queue set's content. If this node does not know the requested set, the ID is empty and `selection`
   * contains no queues.
   */
  readonly id: string;
  readonly selection: QueueSelection;
  /**
   * The selection's `list`, or else the first queue name in the set, if any. For a worker with admin credentials, the
   * first queue determines the worker's namespace.
   */
  readonly queues: readonly string[];
}

interface Entry extends KnownQueueSet {
  readonly namespace: string;
  readonly textBytes: number;
  chargedBytes: number;
}

/**
 * The memory limit for all cached queue sets (the lists of queues that workers fetch from). One namespace can use half
 * of it.
 */
const allBytesMax = 256 * 1024 * 1024;
/**
 * Each cached list of queues counts as at least this many bytes against the memory limit. This caps the number of
 * cached lists, which matters because each new job must be matched against them.
 */
const setBytes = 64 * 1024;
/** A set whose selection has a `list` needs no such cap, because its fetches wait for each queue by name. */
const listBytes = 4 * 1024;
const queueBytes = 128;

/** Caches queue sets by a hash of their content, and evicts the least recently used ones when memory is short. */
export class QueueSets {
  /** The cached queue sets, ordered from least to most recently used. */
  private readonly entries = new Map<string, Entry>();
  private readonly memory: SharedLimit;

  constructor(
    private readonly replica: Pick<Replica, "engine" | "waiters">,
    bytesMax = allBytesMax,
  ) {
    this.memory = new SharedLimit(bytesMax);
  }

  /**
   * Adds `set`, the queue names and patterns that a worker fetches from, to the cache unless an equal set is already
   * there. Returns the cached set. Throws if the caller may not use one of the patterns.
   */
  add(caller: Caller, set: QueueSetSpec): KnownQueueSet {
    const text = JSON.stringify(set);
    const id = hash("sha256", text, "base64url").slice(0, 22);
    const key = keyOf(caller, id);
    const entry = this.entries.get(key) ?? this.newEntry(caller, set, id, 2 * text.length);
    if (this.keep(key, entry)) return entry;
    throw rejected(
      "OVERLOADED",
      "Too many workers with different sets of queues are waiting for jobs. Give more workers the same handlers.",
    );
  }

  find(caller: Caller, id: string): KnownQueueSet {
    const key = keyOf(caller, id);
    const entry = this.entries.get(key);
    if (entry !== undefined && this.keep(key, entry)) return entry;
    return { id: "", selection: this.select(caller, { selectors: [], strict: false }), queues: [] };
  }

  private newEntry(caller: Caller, set: QueueSetSpec, id: string, textBytes: number): Entry {
    const selection = this.select(caller, set);
    const queues = selection.list ?? set.selectors.flatMap(({ queue }) => queue || []).slice(0, 1);
    return { id, selection, queues, namespace: caller.namespace, textBytes, chargedBytes: 0 };
  }

  private select(caller: Caller, set: QueueSetSpec): QueueSelection {
    const selection = this.replica.engine.reads(caller).selectQueues(set);
    if (isRefusal(selection)) throw toRpcError(selection);
    return selection;
  }

  /**
   * Caches a worker's list of queues as the most recently used entry. If memory is short, it evicts lists on which no
   * fetch is waiting. Returns false if the list still does not fit.
   */
  private keep(key: string, entry: Entry): boolean {
    this.remove(key, entry);
    const bytes = (entry.selection.list ? listBytes : setBytes) + entry.textBytes + queueBytes * entry.selection.size;
    const others = this.entries.entries();
    while (!this.memory.add([entry.namespace], bytes)) {
      const { done, value } = others.next();
      if (done) return false;
      const { namespace, selection } = value[1];
      const hasMore = this.memory.heldBy(namespace) >= this.memory.heldBy(entry.namespace);
      if (hasMore && !this.replica.waiters.has(selection)) this.remove(...value);
    }
    entry.chargedBytes = bytes;
    this.entries.set(key, entry);
    return true;
  }

  private remove(key: string, { namespace, chargedBytes }: Entry): void {
    if (this.entries.delete(key)) this.memory.add([namespace], -chargedBytes);
  }
}

/**
 * Returns the cache key of a queue set. The key includes the caller's access rights, because they determine which
 * queues the set selects.
 */
function keyOf({ flags, namespace, queueScope }: Caller, id: string): string {
  return JSON.stringify([flags, namespace, queueScope, id]);
}
