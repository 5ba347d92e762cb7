// Running one command: its bytes, the dispatch to its handler, the work that it may do, and dry runs.

import { putText, WireError, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { FinishedJobCommandReader, type FinishedJobFactReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { commandFlags, limits, type Refusal, refuse, type Verb } from "@corvo/protocol";
import {
  entryWorkOfEvent,
  entryWorkOfSchedulerUpdate,
  schedulerUpdatesMax,
  skippedJobsMax,
  tagWorkMax,
  writtenBytesMax,
} from "./limits.js";
import type { State } from "./state.js";
import { equalBytes } from "./tables/bytes.js";
import { ensure } from "./tables/invariant.js";
import { isReference } from "./tables/value-reference.js";
import { tenantOf } from "./tenant.js";

const wrapped = new FinishedJobCommandReader();

/** A value that the leader has read for a command. */
export interface AttachedValue {
  reference: Uint8Array;
  content: Uint8Array;
}

/** The command that is being applied. A single instance is reused, and all ranges refer to `buf`. */
export class Command {
  verb: Verb = 0;
  flags = 0;
  /** Whether the command handles one job of a bulk operation. */
  inBulk = false;
  /** The note of that bulk operation. */
  bulkNote: Uint8Array | undefined;
  buf: Uint8Array = new Uint8Array(0);
  /** The range of the request, as the client sent it. */
  start = 0;
  end = 0;
  /** Whether the leader has looked up the job in the archive before logging the command. */
  isLookedUp = false;
  /** The range of the archive record that the leader found. It is empty if there was none. */
  recordStart = 0;
  recordEnd = 0;
  /** The position of that record in the archive. */
  segment = 0;
  offset = 0;
  /** Maps the sequence number of each looked-up dependency to what the leader found. It is built on first use. */
  private facts: Map<number, FinishedJobFactReader> | undefined;

  set(verb: Verb, flags: number, buf: Uint8Array, start: number, end: number): this {
    this.verb = verb;
    this.flags = flags;
    this.buf = buf;
    this.isLookedUp = (flags & commandFlags.finishedJob) !== 0;
    this.start = start;
    this.end = end;
    this.facts = undefined;
    if (!this.isLookedUp) return this;
    wrapped.read(buf, start, end);
    this.start = wrapped.requestStart;
    this.end = wrapped.requestEnd;
    this.recordStart = wrapped.archivedJobStart;
    this.recordEnd = wrapped.archivedJobEnd;
    this.segment = wrapped.segment;
    this.offset = wrapped.offset;
    return this;
  }

  /** Returns what the leader found in the archive about a dependency, if it looked. */
  fact(seq: number): FinishedJobFactReader | undefined {
    if (!this.isLookedUp) return undefined;
    this.facts ??= new Map(wrapped.others.map((fact) => [fact.seq, fact]));
    return this.facts.get(seq);
  }

  /** Whether the leader has attached values to the command. */
  get hasValues(): boolean {
    return this.isLookedUp && wrapped.valuesCount > 0;
  }

  /** Returns the text of a stored field, or undefined if it is a value that the leader has not attached. */
  resolve(stored: Uint8Array): Uint8Array | undefined {
    if (!isReference(stored)) return stored;
    if (!this.isLookedUp) return undefined;
    return wrapped.values.find(({ referenceBytes }) => equalBytes(stored, referenceBytes))?.contentBytes;
  }

  get body(): Uint8Array {
    return this.buf.subarray(this.start, this.end);
  }
  /** Reads the request in place. */
  read<R>(reader: { read(buf: Uint8Array, start: number, end: number): R }): R {
    return reader.read(this.buf, this.start, this.end);
  }
  /** The archive record that the leader found. */
  get record(): Uint8Array {
    return this.buf.subarray(this.recordStart, this.recordEnd);
  }
  /** Whether the leader could not read what the command needs from the archive. */
  get isDamaged(): boolean {
    return this.isLookedUp && Boolean(wrapped.damaged);
  }
  /** Whether no other node could either. */
  get isLost(): boolean {
    return this.isDamaged && Boolean(wrapped.lost);
  }
  /** Whether the leader found the job in the archive. */
  get hasRecord(): boolean {
    return this.isLookedUp && this.recordEnd > this.recordStart;
  }
}

/**
 * A command returns this if its job changed between the leader's archive lookup and this entry. The caller never sees
 * it: the replica repeats the lookup and submits the command again. Compare it by identity.
 */
export const staleLookup: Refusal = refuse(
  "WRONG_STATE",
  "The job changed while the request was being processed. Retry the request.",
);

/** Returns why the command was rejected without changing anything. Otherwise its response is in `s.out`. */
export function runCommand(s: State, c: Command): Refusal | undefined {
  if (s.commandValues.length > 0) s.commandValues.length = 0;
  s.work.begin(c, s.arena.addedBytes);
  const run = s.registry.commands[c.verb];
  return run === undefined
    ? refuse("UNSUPPORTED", `This version of Corvo does not support the command with number ${c.verb}. Upgrade Corvo.`)
    : run(s, c);
}

const statusTag = (1 << 3) | 2;

/** Writes a response that has only `string status = 1`. */
export function respondWithStatus(w: Writer, status: string): void {
  putText(w, statusTag, status);
}

/** Returns the error for a list in a request that has more than `max` entries. */
export function listTooLong(field: string, count: number, max: number = limits.itemsMax): Refusal {
  return refuse(
    "TOO_LARGE",
    `The field "${field}" has ${count} entries, but the limit is ${max}. Send fewer entries.`,
    { field },
  );
}

/** Returns the error for a text in a request that is longer than `max` bytes. */
export function textTooLong(field: string, bytes: number, max: number): Refusal {
  return refuse("TOO_LARGE", `The field "${field}" has ${bytes} bytes, but the limit is ${max}. Use a shorter value.`, {
    field,
  });
}

/** Returns the error for a malformed message, and rethrows any other exception. */
export function badMessage(error: unknown): Refusal {
  if (!(error instanceof WireError)) throw error;
  return refuse("INVALID_MESSAGE", error.message);
}

/** Counts the work of the current command, so that no request can stall the replica. It is the same on all replicas. */
export class CommandWork {
  /** The work of reading tags, which `tagWorkMax` limits. */
  tagWork = 0;
  /** Other work of features, in the units of `entryWorkMax`. */
  featureWork = 0;
  /** The jobs that timers have looked at without necessarily changing them. See `skippedJobsMax`. */
  jobsReviewed = 0;
  /** `Arena.addedBytes` at the start of the command. See `writtenBytesMax`. */
  addedBytesBefore = 0;
  archivedBytes = 0;
  /** The size of the jobs that deferred work will add, rewrite or archive. */
  deferredBytes = 0;
  leasedBytes = 0;
  /** The updates that schedulers have made to their data structures, which `schedulerUpdatesMax` limits. */
  schedulerUpdates = 0;
  /** The number of items that the command has handled if it leaves others to a further command, and otherwise 0. */
  stoppedAfter = 0;

  begin(c: Command, addedBytes: number): void {
    this.tagWork = this.featureWork = this.jobsReviewed = 0;
    if (c.inBulk) return; // The jobs of a bulk command share one limit.
    this.addedBytesBefore = addedBytes;
    this.archivedBytes = this.leasedBytes = this.schedulerUpdates = this.stoppedAfter = 0;
  }
}

export function hasWrittenEnough({ arena, work }: State): boolean {
  return arena.addedBytes - work.addedBytesBefore + work.archivedBytes + work.deferredBytes >= writtenBytesMax;
}

export function isTagWorkSpent(s: State): boolean {
  return s.work.tagWork >= tagWorkMax;
}

export function isSchedulerWorkSpent(s: State): boolean {
  return s.work.schedulerUpdates >= schedulerUpdatesMax;
}

/** Reports whether the command must leave further jobs to another command. */
export function isWorkSpent(s: State): boolean {
  return hasWrittenEnough(s) || isTagWorkSpent(s) || isSchedulerWorkSpent(s) || s.work.jobsReviewed >= skippedJobsMax;
}

/** Returns what the command that has just run counts towards `entryWorkMax`. */
export function workOfCommand({ arena, work }: State, events: number): number {
  const bytes = arena.addedBytes - work.addedBytesBefore + work.archivedBytes + work.leasedBytes;
  const steps = events * entryWorkOfEvent + work.schedulerUpdates * entryWorkOfSchedulerUpdate;
  return bytes + steps + work.tagWork + work.featureWork;
}

export interface DeferredWork {
  /** `run` gets this namespace as its tenant. */
  readonly namespace: number;
  /** The size of the job that `run` adds, rewrites or archives, if any. */
  readonly bytes?: number;
  /** Orders the work that a cleared queue causes, which must not depend on the order of its rows. The default is 0. */
  readonly rank?: number;
  run(): void;
}

/**
 * Postpones work until the end of the command, or of a frame's acks. A job that is ending cannot safely add or release
 * other jobs, so chains, batches and dependencies do that here.
 */
export function defer(s: State, work: DeferredWork): void {
  s.deferred.push(work);
  s.work.deferredBytes += work.bytes ?? 0;
}

export function runDeferred(s: State): void {
  const { tenant } = s;
  while (s.deferred.length > 0)
    for (const work of s.deferred.splice(0)) {
      s.tenant = tenantOf(work.namespace);
      work.run();
    }
  s.tenant = tenant;
  s.work.deferredBytes = 0;
}

/** A dry run throws this at the first change, and `dryRun` catches it. */
const accepted = Symbol("accepted");

function stop(): never {
  throw accepted;
}

const nothingTouched = {
  serial: Number.NaN, // No queue or worker has this serial, so every change is reported.
  keepQueue: stop,
  keepWorker: stop,
};

/**
 * Runs a command up to its first change, and returns its error if it has one. The state stays unchanged. This relies on
 * two rules for all commands: they check everything before they change anything, and they call `touch` before each
 * change. Adding an event counts as a change.
 */
export function dryRun(s: State, nowMs: number, run: () => Refusal | undefined): Refusal | undefined {
  const { cut, guard, needsResponse, granted, logTimeMs, lastSeq, lastFence, command } = s;
  const { low, high } = s.hash;
  const open = s.pages().map((table) => table.guard(stop));
  s.guard = s.events.guard = stop;
  s.cut = nothingTouched;
  s.needsResponse = false;
  s.granted = 0;
  s.logTimeMs = Math.max(logTimeMs, nowMs);
  try {
    return run();
  } catch (thrown) {
    if (thrown !== accepted) throw thrown;
    return undefined;
  } finally {
    for (const end of open) end();
    s.guard = s.events.guard = guard;
    s.command = command;
    s.cut = cut;
    s.needsResponse = needsResponse;
    s.granted = granted;
    s.logTimeMs = logTimeMs;
    s.lastSeq = lastSeq;
    s.lastFence = lastFence;
    s.out.reset();
    ensure(s.hash.low === low && s.hash.high === high, "a dry run changed the state");
  }
}
