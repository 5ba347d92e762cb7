// Rebuilds a node's Raft state from its log and snapshot at startup, or bootstraps a new cluster.

import type { HardState, LoggedEntry } from "@corvo/storage";
import { type ConfState, type CoreHardState, confOf, type EntryHead } from "./contract.js";
import { WasmRaftCore } from "./core.js";
import { LogHistory } from "./history.js";
import { decodeConf, encodeConf } from "./layout.js";
import { isAlone, type ResolvedOptions } from "./options.js";

/**
 * The type of the entry at index 1, which contains the cluster's first nodes and takes the place of a snapshot. Neither
 * the core nor the state machine ever sees it.
 */
export const bootstrapEntryType = 3;
const bootstrapIndex = 1;
const bootstrapTerm = 1;

/** The state from which a core starts. Everything up to `applied` was delivered. */
export interface Recovered {
  hardState: CoreHardState;
  applied: number;
  /** The membership at `applied`. */
  conf: ConfState;
  /** The index and term before the first entry in `heads`. */
  floor: { index: number; term: number };
  /** The entries after `floor` up to `applied`, for slow followers. */
  heads: EntryHead[];
  /** The history of the log up to `applied`. */
  history: LogHistory;
}

interface Base {
  index: number;
  term: number;
  conf: ConfState;
  /** Why the log has to start anew after the snapshot, if it has to. */
  mismatch?: string;
}

type Stored = Pick<ResolvedOptions, "log" | "snapshot">;

/** Thrown if the log and the snapshot do not match. The node must not serve. */
export class RecoveryError extends Error {
  override name = "RecoveryError";
}

/**
 * Combines log and snapshot, and delivers the committed entries after the snapshot to `onCommitted` in parts. This does
 * not use the core and keeps only one part in memory.
 */
export async function recover(options: ResolvedOptions): Promise<Recovered> {
  const { log, onCommitted } = options;
  if (isNew(log) && options.snapshot === undefined) await bootstrap(options);
  const base = await baseOf(options);
  if (base.mismatch !== undefined) {
    if (!isNew(log))
      options.onLog(1, `${base.mismatch}: replacing the log with this snapshot, which came from the leader`);
    await log.resetTo(base.index, base.term);
  }
  const hardState = hardStateOver(base, log.found.hardState ?? bootstrapHardState, log.lastIndex);

  const nodes = new Membership(options, base.conf);
  const history = LogHistory.of(options.snapshot);
  const tail = new Tail(options.coreEntriesKept, base);
  const firstHead = isAlone(base.conf, options.id)
    ? base.index + 1
    : Math.max(log.firstIndex, base.index + 1 - options.coreEntriesKept);
  if (firstHead <= hardState.commit)
    for await (const slice of log.read(firstHead, hardState.commit)) {
      for (const entry of slice) tail.push(entry);
      const fresh = slice.filter((entry) => entry.index > base.index);
      for (const entry of fresh) {
        history.add(entry);
        if (entry.type !== 0) nodes.apply(entry);
      }
      if (fresh.length > 0) onCommitted(fresh);
      const backPressure = options.backPressure();
      if (backPressure !== undefined) await backPressure;
    }
  if (tail.last !== hardState.commit)
    throw new RecoveryError(`the log ends at ${tail.last}, but entries up to ${hardState.commit} were committed`);

  const kept = isAlone(nodes.conf, options.id)
    ? { floor: tail.end, heads: [] }
    : { floor: tail.floor, heads: tail.heads };
  return { hardState, applied: hardState.commit, conf: nodes.conf, history, ...kept };
}

/** Throws `RecoveryError` if entries are missing between the snapshot and the commit index. It changes nothing. */
export async function assertRecoverable({ log, snapshot }: Stored): Promise<void> {
  if (isNew(log)) return;
  hardStateOver(await baseOf({ log, snapshot }), log.found.hardState ?? bootstrapHardState, log.lastIndex);
}

const isNew = (log: Stored["log"]): boolean => log.lastIndex === 0 && log.found.hardState === undefined;

const bootstrapHardState: HardState = { term: bootstrapTerm, vote: 0, commit: bootstrapIndex };

/** Bootstraps an empty log. Each of the first nodes writes the same membership at index 1, without communicating. */
async function bootstrap({ log, nodes }: ResolvedOptions): Promise<void> {
  if (nodes.length === 0)
    throw new RecoveryError("the log is empty, and no initial nodes were given to bootstrap the cluster");
  const data = encodeConf(confOf(...[...nodes].sort((a, b) => a - b)));
  await log.append({
    entries: [{ index: bootstrapIndex, term: bootstrapTerm, type: bootstrapEntryType, data }],
    hardState: bootstrapHardState,
  });
}

/** Returns the initial state, from the snapshot or the first entry. Throws if the log cannot continue that state. */
async function baseOf({ log, snapshot }: Stored): Promise<Base> {
  if (snapshot === undefined) {
    const entry = log.firstIndex === bootstrapIndex ? await readOne(log, bootstrapIndex) : undefined;
    if (entry === undefined || entry.type !== bootstrapEntryType)
      throw new RecoveryError(
        `the log starts at index ${log.firstIndex}, and no snapshot contains the entries before it`,
      );
    return { index: bootstrapIndex, term: bootstrapTerm, conf: decodeConf(entry.data) };
  }
  const { index, term } = snapshot;
  const base = { index, term, conf: decodeConf(snapshot.conf) };
  const held = index >= log.firstIndex && index <= log.lastIndex ? await readOne(log, index) : undefined;
  if (index > log.lastIndex || (held !== undefined && held.term !== term)) {
    const what =
      held === undefined ? `the log ends at index ${log.lastIndex}` : `entry ${index} of the log has term ${held.term}`;
    const why = `${what}, but the newest snapshot has index ${index} and term ${term}`;
    // A new log follows a restored snapshot. A received snapshot replaces the log, and the node stopped before it could
    // do so. Any other snapshot was made from entries that the log had, so the node has lost them, and perhaps its
    // vote.
    if (!isNew(log) && snapshot.received !== true)
      throw new RecoveryError(`${why}: the log has lost committed entries`);
    return { ...base, mismatch: why };
  }
  if (log.firstIndex > index + 1)
    throw new RecoveryError(`the log starts at index ${log.firstIndex}, but the newest snapshot ends at ${index}`);
  return base;
}

function hardStateOver(base: Base, saved: HardState, lastIndex: number): CoreHardState {
  if (saved.commit > Math.max(lastIndex, base.index))
    throw new RecoveryError(`the log ends at index ${lastIndex}, but entries up to ${saved.commit} were committed`);
  const commit = Math.max(saved.commit, base.index);
  return saved.term >= base.term
    ? { term: saved.term, vote: saved.vote, commit }
    : { term: base.term, vote: 0, commit };
}

async function readOne(log: ResolvedOptions["log"], index: number): Promise<LoggedEntry | undefined> {
  for await (const slice of log.read(index, index)) return slice[0];
  return undefined;
}

/**
 * Follows the membership through the log's changes. Only the core can compute it, so the first change creates a
 * temporary core.
 */
class Membership {
  #scratch: WasmRaftCore | undefined;

  constructor(
    readonly options: ResolvedOptions,
    public conf: ConfState,
  ) {}

  apply(entry: LoggedEntry): void {
    this.#scratch ??= this.#start();
    this.conf = this.#scratch.applyConf({ ...entry, size: entry.data.length });
  }

  #start(): WasmRaftCore {
    const { options, conf } = this;
    const core = new WasmRaftCore(options.core, { random: (bytes) => options.random.fill(bytes) });
    const hardState = { ...bootstrapHardState };
    core.create({
      ...coreLimits(options),
      applied: bootstrapIndex,
      conf,
      hardState,
      snapshot: { index: bootstrapIndex, term: bootstrapTerm, conf },
    });
    core.start();
    return core;
  }
}

/** The last entries that were read. */
class Tail {
  heads: EntryHead[] = [];
  floor: { index: number; term: number };

  constructor(
    readonly headsMax: number,
    base: Base,
  ) {
    this.floor = { index: base.index, term: base.term };
  }

  get end(): { index: number; term: number } {
    const last = this.heads.at(-1);
    return last === undefined ? this.floor : { index: last.index, term: last.term };
  }
  get last(): number {
    return this.end.index;
  }

  push(entry: LoggedEntry): void {
    if (entry.index <= this.floor.index && this.heads.length === 0) {
      // The first entry is before the base, so only its term is needed.
      this.floor = { index: entry.index, term: entry.term };
      return;
    }
    this.heads.push(headOf(entry));
    if (this.heads.length < 2 * this.headsMax) return;
    const { index, term } = this.heads[this.headsMax - 1];
    this.floor = { index, term };
    this.heads = this.heads.slice(this.headsMax);
  }
}

/**
 * Converts an entry to the core's form, in which membership changes keep their bytes and all other entries only their
 * size.
 */
export function headOf({ index, term, type, data }: LoggedEntry): EntryHead {
  const inside = type !== 0 || data.length === 0;
  return { index, term, type, size: data.length, data: inside ? data : undefined };
}

export function coreLimits(options: ResolvedOptions) {
  return {
    id: options.id,
    electionTicks: options.electionTicks,
    heartbeatTicks: options.heartbeatTicks,
    inflightMessagesMax: 256,
    messageBytesMax: options.messageBytesMax,
    inflightBytesMax: options.inflightBytesMax,
    uncommittedBytesMax: options.uncommittedBytesMax,
    committedBytesMax: 32 * 1024 * 1024,
  };
}
