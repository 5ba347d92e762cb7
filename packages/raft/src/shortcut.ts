import { alreadyDurable, type LoggedEntry } from "@corvo/storage";
import type { AppendQueue } from "./append-queue.js";
import { type Message, type Ready, Role } from "./contract.js";
import type { WasmRaftCore } from "./core.js";
import { acknowledgementOf, appendOf, type Frame, joinAppends, type LogEnd, newEntriesAfter } from "./message.js";
import type { ResolvedOptions } from "./options.js";
import type { Outbox } from "./outbox.js";
import type { PayloadCache } from "./payloads.js";

/** A follower's core gets entries in groups of at most this age and size. So much later the follower applies earlier ones. */
const groupMs = 10;
const groupBytesMax = 32 * 1024;

/** Work that was done before the core asked for it. */
export interface Done {
  entries: LoggedEntry[];
  /** Resolves when all entries are durable. */
  written: Promise<void>;
  sent: readonly Message[];
}

/** Append messages that a follower has written, and that its core does not know yet. */
interface Group extends Done {
  messages: Uint8Array[];
  bytes: number;
  cancelTimer: () => void;
}

interface Parts {
  core: WasmRaftCore;
  appends: AppendQueue;
  outbox: Outbox;
  payloads: PayloadCache;
  /** Handles a Ready whose entries are in the log. */
  take(ready: Ready, done: Done): void;
  /** Calls `handOver`, and does the work that follows. */
  due(): void;
}

/**
 * Sends and writes first, and calls the core afterwards, in the two cases that leave the core no choice (Raft paper, figure 2): an idle
 * leader appends a proposal, and a follower appends entries of its leader at the end of its log. So no caller waits for these calls.
 *
 * The core gets every input in its order, and decides alone about terms, votes and commits. If it does not append the same entries, the
 * member stops. What it has written and sent until then is allowed by Raft.
 */
export class Shortcut {
  /** End of the log, including the group. Undefined: not known since the start or a snapshot. */
  #end: LogEnd | undefined;
  #group: Group | undefined;
  /** True: the core has accepted a proposal, and nothing has happened since that makes it drop the next one. */
  acceptsProposals = false;

  constructor(
    private readonly options: Pick<ResolvedOptions, "id" | "clock">,
    private readonly parts: Parts,
  ) {}

  /** Number of entries after the core's last one. */
  get ahead(): number {
    return this.#group?.entries.length ?? 0;
  }

  /** Call it with every Ready. */
  follow({ softState, snapshot, entries }: Ready): void {
    if (softState !== undefined) this.acceptsProposals = false;
    if (snapshot !== undefined) this.#end = undefined;
    if (entries.length > 0) this.#end = entries[entries.length - 1];
  }

  /**
   * The entry that a proposal becomes. `applied`: the last index that the core knows as applied; if that is all, its quota is unused.
   * Undefined: the core must decide.
   */
  entryOf(data: Uint8Array, applied: number): LoggedEntry | undefined {
    const { role, term, last } = this.parts.core;
    if (!this.acceptsProposals || role !== Role.Leader || last !== applied || this.#idleEnd()?.index !== last)
      return undefined;
    return { index: last + 1, term, type: 0, data };
  }

  /** Appends the result of `entryOf`. */
  propose(entry: LoggedEntry): void {
    const { core, appends, outbox, payloads } = this.parts;
    const end = this.#end as LogEnd;
    const followers = outbox.deferred.quorum.neededAt(end.index);
    const sent = followers.map((to) => appendOf(this.options.id, to, end, entry, core.commit));
    payloads.put(entry.index, entry.term, entry.data);
    outbox.send(sent);
    const entries = [entry];
    this.#tellCore({ entries, written: appends.write(entries), sent }, () => core.proposeSizes([entry.data.length]));
  }

  /** Handles a message of a peer. False: the core must decide. */
  step(frame: Frame): boolean {
    const { core, appends, outbox, payloads } = this.parts;
    if (core.role !== Role.Follower || frame.term !== core.term || frame.from !== core.lead) return false;
    const end = this.#idleEnd();
    const entries = end && newEntriesAfter(frame, end, groupBytesMax);
    if (entries === undefined) return false;
    const written = appends.write(entries);
    const last = entries[entries.length - 1];
    const sent = written === alreadyDurable ? [acknowledgementOf(this.options.id, frame.from, last)] : [];
    outbox.send(sent);
    this.#end = last;
    const group = Object.assign((this.#group ??= this.#newGroup()), { written, sent });
    group.messages.push(frame.message);
    for (const entry of entries) {
      payloads.put(entry.index, entry.term, entry.data);
      group.entries.push(entry);
      group.bytes += entry.data.length;
    }
    if (written !== alreadyDurable || group.bytes >= groupBytesMax) this.handOver();
    return true;
  }

  /** Gives the core the group. Call it before any other input: a vote must be decided with the whole log. */
  handOver(): void {
    const group = this.#group;
    if (group === undefined) return;
    this.stop();
    this.#tellCore(group, () => this.parts.core.step(joinAppends(group.messages)));
  }

  stop(): void {
    this.#group?.cancelTimer();
    this.#group = undefined;
  }

  /** Undefined while the core has work, or something is being written: term and vote may then not be durable. */
  #idleEnd(): LogEnd | undefined {
    return this.parts.core.hasReady || this.parts.appends.length > 0 ? undefined : this.#end;
  }

  #newGroup(): Group {
    const cancelTimer = this.options.clock.after(groupMs, this.parts.due);
    return { entries: [], written: alreadyDurable, sent: [], messages: [], bytes: 0, cancelTimer };
  }

  #tellCore(done: Done, input: () => void): void {
    if (done.written !== alreadyDurable) done.written.catch(() => {}); // the queue reports it, unless the core fails first
    input();
    const ready = this.parts.core.ready();
    if (ready === undefined || !appendsOnly(ready, done.entries))
      throw new Error(`the core has not appended entry ${done.entries[0].index}, which is already in the log`);
    this.parts.take(ready, done);
  }
}

/** True: the core appends exactly these entries, and has nothing else that must be durable. */
function appendsOnly({ softState, hardState, snapshot, entries }: Ready, expected: readonly LoggedEntry[]): boolean {
  if (softState !== undefined || snapshot !== undefined || entries.length !== expected.length) return false;
  if (hardState !== undefined && hardState.term !== expected[0].term) return false;
  return entries.every(({ index, term, type, size }, i) => {
    const entry = expected[i];
    return index === entry.index && term === entry.term && type === entry.type && size === entry.data.length;
  });
}

/** The messages of the core that were not sent before it returned them. */
export function unsent(messages: readonly Message[], { sent }: Done): Message[] {
  return messages.filter(({ bytes }) => !sent.some((one) => isEqual(one.bytes, bytes)));
}

function isEqual(one: Uint8Array, other: Uint8Array): boolean {
  for (let at = 0; at < one.length; at++) if (one[at] !== other[at]) return false;
  return one.length === other.length;
}
