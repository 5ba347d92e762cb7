// Applies log entries. This is the only way in which the state changes while a node is serving.

import type { CommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { commandFlags, EntryReader, isRefusal, type Refusal, Verb } from "@corvo/protocol";
import { badMessage, type Command, dryRun, runCommand, runDeferred, workOfCommand } from "./core/command.js";
import { always } from "./core/hooks.js";
import { compactBytesMax, entryWorkMax, entryWorkOfEvent, forgetMax } from "./core/limits.js";
import { rememberedBytesMax } from "./core/memory.js";
import { tooManyNamespaces } from "./core/resolve.js";
import { jumpPositions } from "./core/restored-positions.js";
import { cutState, type SnapshotCut } from "./core/snapshot/cut.js";
import { restoreState } from "./core/snapshot/restore.js";
import { type EngineOptions, reachLevel, State } from "./core/state.js";
import { encodeUtf8, TextCache, textOf } from "./core/tables/bytes.js";
import { ensure, InvariantBroken } from "./core/tables/invariant.js";
import { Hashed } from "./core/tables/rolling-hash.js";
import {
  findNamespace,
  getOrCreateNamespace,
  serverTenant,
  tenantNamed,
  tenantOf,
  tenantOfCaller,
  unknownNamespace,
} from "./core/tenant.js";
import { forgetNodes } from "./features/cluster-nodes/index.js";
import {
  type FinishedJobsOfPart,
  type Holdings,
  holdingsOf,
  keepOwnPart,
  planSplit,
  reconcile,
  type SplitPlan,
} from "./features/shards/split.js";
import { idleFrame } from "./lifecycle/frame.js";
import { type Remainder, remainderOf, stoppedAfter } from "./lifecycle/partial-commands.js";
import { sweepGarbage } from "./lifecycle/queue-commands.js";
import { RequestKeys, requestIdReused } from "./lifecycle/request-ids.js";
import { cleanUpArchive, removeJobsOfSegments, wouldPurge } from "./lifecycle/retention.js";
import { convertResponse } from "./lifecycle/retried-acks.js";
import { packFetch, RememberedFetch, RepeatedFetches } from "./lifecycle/retried-fetches.js";
import { stepClock } from "./lifecycle/time.js";
import { Reads, registry } from "./reads.js";

/** Receives the outcome of each command in an entry. It is called at most once per command, in log order. */
export interface OutcomeSink {
  /**
   * Receives an encoded response, whose bytes are valid only during the call. `granted` is the number of leased jobs,
   * or 1 for a retried fetch. If the command handled only some of its items, `rest` is a command for the others.
   */
  respond(command: number, bytes: Uint8Array, granted: number, rest?: Remainder): void;
  reject(command: number, refusal: Refusal): void;
  /**
   * Reports that a command with the flag `mayWait` was skipped because of `entryWorkMax`. `body` points into the entry.
   */
  leftOut?(command: number, body: Uint8Array): void;
}

/** Reports whether a command leases jobs. When such a command is retried, it does not wait for new jobs. */
function fetches(verb: Verb): boolean {
  return verb === Verb.FETCH || verb === Verb.FETCH_BATCH || verb === Verb.LIFECYCLE;
}

/** A command for a dry run, which has not been written to the log. */
interface CommandToTry {
  verb: number;
  flags: number;
  namespace: string;
  queueScope?: string;
  requestHash: Uint8Array | undefined;
  body: Uint8Array;
}

/**
 * Decides what happens to every job. The engine is a pure function of its state and the next log entry: it uses no
 * clock, randomness, promises or I/O. Replicas that apply the same entries in the same order have exactly the same
 * state.
 */
export class Engine extends Reads {
  private readonly reader = new EntryReader();
  private readonly repeated = new RepeatedFetches();
  private readonly memory = new RequestKeys();
  private readonly actors = new TextCache();
  private term = 0;
  private cuts = 0;
  /** The work that the current entry has done so far. See `entryWorkMax`. */
  private work = 0;

  constructor(options: EngineOptions) {
    super(new State(options, registry), serverTenant);
  }

  /** Restores an engine from all chunks of a snapshot, in order. */
  static async restore(options: EngineOptions, chunks: AsyncIterable<Uint8Array>): Promise<Engine> {
    const engine = new Engine(options);
    engine.term = await restoreState(engine.state, chunks);
    return engine;
  }

  /**
   * Applies the next log entry. Indexes must increase, but may skip entries that do not concern the engine. It throws
   * only if an invariant is violated, or if the entry is malformed or needs a newer version of Corvo. The replica must
   * then stop.
   */
  apply(entry: Uint8Array, index: number, term: number, sink?: OutcomeSink): void {
    const s = this.state;
    ensure(index > s.appliedIndex, `entry ${index} follows ${s.appliedIndex}`);
    const { reader } = this;
    try {
      reader.read(entry);
    } catch (cause) {
      throw new InvariantBroken(`entry ${index}: ${(cause as Error).message}`);
    }
    const levelBefore = s.level;
    if (reader.level > s.level) reachLevel(s, reader.level);
    s.servingBeforeMs = s.servingMs;
    s.appliedIndex = index;
    s.events.index = index;
    if (s.entryValues.length > 0) s.entryValues.length = 0;
    this.term = term;
    this.work = 0;
    s.freeBytes = reader.freeMemoryBytes;
    s.measuredBytes = reader.usedMemoryBytes ?? s.memory.total;
    if (reader.clockStepMs !== 0) stepClock(s, reader.clockStepMs);
    if (reader.logTimeMs > s.logTimeMs) s.logTimeMs = reader.logTimeMs;
    s.counters.advance(s.logTimeMs, s.queueBySerial);
    if (s.level > levelBefore) s.hooks.levelReached.each(always, s, levelBefore);
    // Serving time is too high until a pause has been applied, which is always the first command of its entry.
    if (reader.count === 0 || reader.command(0).verb !== Verb.LEADERSHIP) {
      s.requestIds.forget(s.servingMs, forgetMax);
      s.hooks.beforeEntry.each(always, s);
    }
    const rememberedBefore = s.requestIds.used;
    for (let i = 0; i < reader.count; i++) {
      this.applyCommand(i, sink);
      s.hooks.afterCommand.each(always, s);
    }
    if (s.entryValues.length > 0) s.entryValues.length = 0;
    s.requestIds.shrinkTo(rememberedBytesMax(s), forgetMax + 2 * (s.requestIds.used - rememberedBefore));
    s.counters.trim(s.queueBySerial);
    sweepGarbage(s);
    s.hooks.afterEntry.each(always, s);
    cleanUpArchive(s);
    s.arena.compact(s, compactBytesMax, s.freeBytes !== Infinity);
    s.hash.mix(Hashed.entry, index, s.logTimeMs);
    s.hash.keep(index);
  }

  /**
   * Reports whether the request's ID has been used before. If you pass `requestHash` or a prefix of it, the earlier
   * request must also have had the same content.
   */
  remembers(verb: number, namespace: string, body: Uint8Array, requestHash?: Uint8Array): boolean {
    const { memory, state: s } = this;
    // This runs for every frame, so avoid encoding an empty name.
    const bytes = namespace === "" ? undefined : encodeUtf8(namespace);
    s.tenant = tenantOf(bytes ? findNamespace(s, bytes, 0, bytes.length) : 0);
    const known = memory.begin(s, verb, body, 0, body.length) ? memory.find(s) : -1;
    s.tenant = serverTenant;
    return (
      known !== -1 && (requestHash === undefined || s.requestIds.sameHash(known, requestHash, 0, requestHash.length))
    );
  }

  /**
   * Returns the error that a command would get now, without changing anything. `body` must be exactly what would be
   * logged (see `needsArchive`), and `nowMs` is the leader's clock. A command with a separate outcome for each item is
   * accepted if at least one item would change something.
   */
  dryRun(given: CommandToTry, nowMs: number): Refusal | undefined {
    const s = this.state;
    const { memory } = this;
    const c = s.command;
    try {
      c.set(given.verb, given.flags, given.body, 0, given.body.length);
      s.tenant = tenantNamed(s, given.flags, given.namespace, given.queueScope);
      if (given.requestHash !== undefined && memory.begin(s, given.verb, c.buf, c.start, c.end)) {
        const known = memory.find(s);
        if (known !== -1) return s.requestIds.sameHash(known, given.requestHash, 0) ? undefined : requestIdReused();
      }
      return dryRun(s, nowMs, () => runCommand(s, c));
    } catch (cause) {
      return badMessage(cause);
    } finally {
      s.tenant = serverTenant;
    }
  }

  /** Skips an entry that does not concern the engine: a membership change, or the empty entry of a new leader. */
  skip(index: number, term: number): void {
    ensure(index > this.state.appliedIndex, `entry ${index} follows ${this.state.appliedIndex}`);
    this.state.appliedIndex = index;
    this.term = term;
    this.state.hash.keep(index);
  }

  private applyCommand(i: number, sink: OutcomeSink | undefined): void {
    const s = this.state;
    const one = this.reader.command(i);
    if (this.work >= entryWorkMax && (one.flags & commandFlags.mayWait) !== 0)
      return sink?.leftOut?.(i, one.buf.subarray(one.bodyStart, one.bodyEnd));
    s.out.reset();
    s.granted = 0;
    s.events.actor =
      one.principalEnd === one.principalStart ? "" : this.actors.of(one.buf, one.principalStart, one.principalEnd);
    const namespace =
      one.namespaceEnd === one.namespaceStart
        ? 0
        : getOrCreateNamespace(s, one.buf, one.namespaceStart, one.namespaceEnd);
    if (namespace === unknownNamespace) return sink?.reject(i, tooManyNamespaces());
    const scope =
      one.queueScopeEnd === one.queueScopeStart ? "" : textOf(one.buf, one.queueScopeStart, one.queueScopeEnd);
    s.tenant = tenantOfCaller(one.flags, namespace, scope);
    s.needsResponse = s.hasCaller = sink !== undefined;
    const answer = this.answerOf(one);
    s.endedNow = undefined;
    // A caller may send the next command as soon as it has its response.
    s.tenant = serverTenant;
    if (isRefusal(answer)) sink?.reject(i, answer);
    else if (s.work.stoppedAfter === 0) sink?.respond(i, answer, s.granted);
    else sink?.respond(i, answer, s.granted, remainderOf(one, s.command, s.work.stoppedAfter));
  }

  /** Runs a command for `s.tenant`. If its request ID was used before, it returns the stored response instead. */
  private answerOf(one: CommandReader): Uint8Array | Refusal {
    const { state: s, memory } = this;
    const c = s.command;
    let remember = false;
    let refusal: Refusal | undefined;
    try {
      c.set(one.verb, one.flags, one.buf, one.bodyStart, one.bodyEnd);
      remember = one.requestHashEnd - one.requestHashStart === 16 && memory.begin(s, one.verb, c.buf, c.start, c.end);
      const known = remember ? memory.find(s) : -1;
      if (known !== -1) {
        s.granted = fetches(one.verb) ? 1 : 0;
        return s.requestIds.sameHash(known, one.buf, one.requestHashStart) ? this.repeat(c, known) : requestIdReused();
      }
      s.needsResponse ||= remember;
      const eventsBefore = s.events.lastSeq;
      refusal = runCommand(s, c);
      runDeferred(s);
      this.work += workOfCommand(s, s.events.lastSeq - eventsBefore);
    } catch (cause) {
      refusal = badMessage(cause);
    }
    if (refusal !== undefined) return refusal;
    const empty = s.granted === 0 && fetches(one.verb) && (one.verb !== Verb.LIFECYCLE || idleFrame());
    if (remember && !empty)
      memory.keep(
        s,
        one.buf,
        one.requestHashStart,
        fetches(one.verb) ? packFetch(s) : convertResponse(c, s.out.view(), "stored"),
      );
    return s.out.view();
  }

  /** Returns the stored response for a retried request. A fetch gets only the jobs that its worker still holds. */
  private repeat(c: Command, known: number): Uint8Array | Refusal {
    const s = this.state;
    const answer = convertResponse(c, s.requestIds.response(known), "sent");
    const fetch = fetches(c.verb) ? new RememberedFetch(answer) : undefined;
    s.work.stoppedAfter = stoppedAfter(c, fetch?.rest ?? answer);
    if (fetch === undefined) return answer;
    this.work += fetch.jobs * entryWorkOfEvent;
    if (!s.needsResponse) return fetch.rest;
    const { rows, bytes } = fetch.stillLeased(s);
    const refusal = this.repeated.refusal(s.tenant.namespace, s.events.actor, answer.length + bytes, s.logTimeMs);
    return refusal ?? fetch.write(s, c.verb, rows);
  }

  /** Reports whether an encoded `PurgeCommand` would change anything. `nowMs` is the leader's clock. */
  wouldPurge(body: Uint8Array, nowMs: number): boolean {
    return wouldPurge(this.state, body, nowMs);
  }

  /** The highest engine level of any applied entry. */
  get level(): number {
    return this.state.level;
  }

  get appliedTerm(): number {
    return this.term;
  }

  /**
   * Starts a snapshot of the current state, which you can read in chunks while entries are applied. Only one snapshot
   * can run at a time, so call `release` when you are done.
   */
  cut(): SnapshotCut {
    return cutState(this.state, this.term, ++this.cuts);
  }

  /**
   * Call this once after restoring a backup, before the node serves requests. It forgets the original cluster's nodes,
   * and makes all positions, including the log index, continue above `floor` (see `restored-positions.ts`).
   * `clusterId` is the ID of the cluster that wrote the backup.
   */
  restoredFromBackup(floor: number, clusterId: string): void {
    const s = this.state;
    jumpPositions(s, floor);
    forgetNodes(s);
    s.hooks.restoredFromBackup.each(always, s, clusterId);
    s.hash.mix(Hashed.restored, s.lastFence, s.lastSeq);
    s.hash.keep(s.appliedIndex);
  }

  /** The namespaces that this shard stores, which shard 0 needs to know after a restore or recovery. */
  get holdings(): Holdings {
    return holdingsOf(this.state);
  }

  /**
   * Corrects shard 0's list of namespaces from the `holdings` of all shards. Call it before the node serves requests.
   */
  reconcile(all: readonly Holdings[]): void {
    reconcile(this.state, all);
  }

  /** Prepares this server's state for a split into `parts` by namespace. See `features/shards/split.ts` for the steps. */
  planSplit(parts: number): SplitPlan {
    return planSplit(this.state, parts);
  }

  /** Reduces a copy of the prepared state to this engine's shard. */
  keepOwnPart(plan: SplitPlan): FinishedJobsOfPart {
    return keepOwnPart(this.state, plan);
  }

  /**
   * Drops all finished jobs. Call it once after restoring a backup that has no archive, before the node serves
   * requests.
   */
  restoredWithoutArchive(): void {
    removeJobsOfSegments(this.state, () => true);
    this.state.hooks.purged.each(always, this.state, Number.MAX_SAFE_INTEGER);
  }

  /**
   * Drops the finished jobs that need one of the missing segments. Call it once after restoring a backup from which
   * retention had removed them.
   */
  restoredWithoutSegments(isMissing: (segment: number) => boolean): void {
    removeJobsOfSegments(this.state, isMissing);
  }
}
