// Keeps one shard's continuous backup up to date. The shard's leader runs three independent tasks: uploading the Raft
// log, uploading base backups (full copies of the shard), and deleting expired files from the bucket.
//
// A successful upload proves nothing, because a bucket or a proxy can lose it. The leader therefore regularly lists what
// it has uploaded, uploads again what is missing, and records in the shard's status how far a restore would get. On
// leaders and followers alike, only a status that was read from the bucket resets the lag and releases the log.
//
// Entries are read from the log on disk, so no request waits for the bucket and nothing piles up in memory. Only
// committed entries are uploaded. They are the same on every node, so it does no harm if a former leader is still
// uploading.
import { type Clock, EntryReader, Verb } from "@corvo/protocol";
import type { TermSpan } from "@corvo/raft";
import { LogDamaged, type LoggedEntry } from "@corvo/storage";
import type { BackupOptions } from "../../config/backup-flags.js";
import type { Shard } from "../../shards/shard.js";
import { durationText } from "../../util/times.js";
import { BackupError, ignoreDamage, UploadLost } from "./errors.js";
import {
  type Base,
  digestOf,
  endOfLog,
  entryHeadBytes,
  hasCommands,
  type LogContent,
  type Moment,
  type ShardHistory,
  type Status,
  statusIntervalMs,
} from "./history.js";
import { dayMs, pruneShard } from "./retention.js";
import { Task } from "./task.js";
import { uploadBase } from "./upload-base.js";

/** How far the leader has got with this shard's backup. It is reloaded from the bucket in each new Raft term. */
interface Position {
  readonly term: number;
  readonly history: ShardHistory;
  /** The latest point that a listing of the bucket has shown to be restorable. */
  confirmed: Moment;
  /** Where the next upload continues, with the digest of the last entry that was sent. */
  sent: Moment & { digest?: string };
  /** Entries up to this index are not uploaded from the log any more, so only a base can supply them. */
  skippedIndex: number;
  /** The base from which the latest state is restored. It is undefined while a new one is needed. */
  base?: Base;
  /**
   * How many sections of the archive of finished jobs were known to be damaged when this node finished uploading the
   * full backup `base`. It is undefined if the node found `base` in the bucket instead of uploading it.
   */
  damageAtBase?: number;
  /** The bytes of Raft log that have been uploaded since the newest base backup. */
  logBytes: number;
}

export interface UploaderDeps {
  shard: Shard;
  options: BackupOptions;
  clock: Clock;
  /**
   * Resolves to the object that reads and writes this shard's backup. Rejects if this server must not write to the
   * backup.
   */
  history(): Promise<ShardHistory>;
  onBase(): Promise<void>;
  /** Resolves to the retention period that applies to the whole cluster. */
  retentionMs(): Promise<number>;
}

/**
 * If a base backup is dated more than this far in the future, it was written with a wrong clock. Its age is then
 * unknown, so a new base backup is uploaded.
 */
const clockSkewMsMax = 60_000;
/**
 * A full backup leaves out records that are damaged on the server's disk, so a new one is uploaded after they have been
 * repaired. It waits until the previous one is this many milliseconds old, so that a failing disk cannot cause constant
 * uploads.
 */
const damagedBaseMs = 600_000;

/**
 * A backup that is more than this many `--backup-interval`s behind has a problem, even if no request has failed. A
 * working backup is up to 15 intervals behind on the leader, and up to 20 on a follower.
 */
const lagIntervalsMax = 45;
/** How many `--backup-interval`s a follower waits before it reads the status of a working backup again. */
const followIntervals = 5;
/** How often a shutdown repeats its last uploads if the bucket loses them. */
const finishAttemptsMax = 10;

export const upkeepPauses = { afterSuccessMs: 3_600_000, afterFailureMsMax: 600_000 };

/**
 * Uploads one shard's Raft log and periodic full backups while this node leads the shard, and tracks how far the
 * uploads are behind.
 */
export class Uploader {
  /** Poll this task once per `--backup-interval`. It starts the other two. */
  readonly log: Task;
  readonly base: Task;
  readonly upkeep: Task;
  private position: Position | undefined;
  /** The status that this node has last read from the bucket. */
  private status: Status | undefined;
  /** All changes that were applied before this monotonic time can be restored from the backup. */
  private safeMs: number;
  /**
   * The monotonic time at which the leader next writes its backup progress to the bucket, or at which a follower next
   * reads that progress.
   */
  private statusDueMs = 0;
  /**
   * The sequence number of the engine's latest event at the time of the previous upload. If no event has occurred since
   * then, the shard may be idle, and the next upload can be postponed.
   */
  private lastEvent = -1;
  private readonly reader = new EntryReader();

  constructor(private readonly deps: UploaderDeps) {
    const { clock, options } = deps;
    this.safeMs = clock.monotonicMs();
    this.log = new Task(clock, { afterFailureMsMax: 4 * options.intervalMs }, () =>
      this.leads ? this.lead() : this.follow(),
    );
    this.base = new Task(clock, { afterFailureMsMax: 600 * options.intervalMs }, () => this.writeBase());
    this.upkeep = new Task(clock, upkeepPauses, () => this.prune());
  }

  get leads(): boolean {
    return this.deps.shard.replica.serving;
  }

  get error(): Error | undefined {
    return this.log.error ?? (this.leads ? (this.base.error ?? this.upkeep.error) : undefined);
  }

  /**
   * Every change that was acknowledged more than this many milliseconds ago can be restored, unless there is an `error`
   * or a `problem`. Only a single server can report 0, because a cluster's node may not know of the latest changes.
   */
  get lagMs(): number {
    const { shard, clock } = this.deps;
    const isCurrent = !shard.membership?.hasPeers && this.status?.index === shard.replica.engine.appliedIndex;
    return isCurrent ? 0 : Math.ceil(clock.monotonicMs() - this.safeMs);
  }

  /** Why the backup cannot be relied on, apart from a failed request. */
  get problem(): string | undefined {
    const { status, lagMs } = this;
    if (status === undefined) return "the backup has not been read back from the bucket yet";
    if (status.base === undefined) return "the latest changes cannot be restored until a new base has been uploaded";
    if (lagMs <= lagIntervalsMax * status.intervalMs) return undefined;
    const why = this.leads ? "the bucket is too slow" : "no leader has confirmed later changes";
    return `the backup is ${durationText(lagMs)} behind, because ${why}`;
  }

  /**
   * Uploads the rest of the Raft log once the node accepts no more writes. Rejects unless a listing of the bucket
   * confirms that it has all changes.
   */
  async finish(): Promise<void> {
    const { replica } = this.deps.shard;
    await (replica.frozen ? replica.whenDrained() : replica.whenIdle());
    await this.log.running;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.finishOnce(await this.locate());
      } catch (cause) {
        if (!(cause instanceof UploadLost) || attempt === finishAttemptsMax) throw cause;
      }
    }
  }

  private async finishOnce(position: Position): Promise<void> {
    // At shutdown, followers upload too, because there may be no leader to do it if all nodes stop at once.
    await this.uploadLog(position, false);
    await this.readBack(position);
    const { membership, replica, raft } = this.deps.shard;
    // A cluster outlives the shutdown of a node, but not a takeover, which freezes its leader.
    if (membership?.hasPeers && !(replica.frozen && raft.role === "leader")) {
      if (position.base !== undefined) return;
      throw new BackupError("the backup needs a new base", "run the cluster until its leader has uploaded one");
    }
    if (position.base === undefined) await this.base.running;
    if (position.base === undefined) await this.writeBase();
    await this.uploadLog(position, false);
    await this.writeStatus(position, true);
  }

  /**
   * Returns the current time in Unix milliseconds, by the clock that timestamps log entries. The result is never
   * earlier than the time of an applied entry.
   */
  private nowMs(): number {
    const { shard, clock } = this.deps;
    return Math.ceil(Math.max((shard.membership?.clock ?? clock).nowMs(), shard.replica.engine.logTimeMs));
  }

  private get knownDamage(): number {
    return [...this.deps.shard.repair.damage.values()].reduce((sum, { ranges }) => sum + ranges.length, 0);
  }

  private get isStatusDue(): boolean {
    return this.deps.clock.monotonicMs() >= this.statusDueMs;
  }

  private async follow(): Promise<void> {
    const { clock, options } = this.deps;
    this.position = undefined;
    if (!this.isStatusDue && this.problem === undefined) return;
    this.accept(await (await this.deps.history()).status().catch(ignoreDamage));
    this.statusDueMs = clock.monotonicMs() + followIntervals * options.intervalMs;
  }

  /** Takes over a status that was just read from the bucket. */
  private accept(status: Status | undefined): void {
    const { shard, clock } = this.deps;
    if (status?.base !== undefined && status.writtenMs !== this.status?.writtenMs)
      this.safeMs = clock.monotonicMs() - Math.max(0, this.nowMs() - status.timeMs);
    if (status !== undefined) shard.snapshotter.backedUpIndex = status.index;
    this.status = status;
  }

  private async lead(): Promise<void> {
    const position = await this.locate();
    // Delete expired files from the bucket first, because uploads fail if the bucket is full. Skip this while a
    // required full backup is being uploaded. If that upload is very slow, the cleanup could mistake it for an
    // abandoned one and delete its files.
    if (position.base !== undefined || this.base.running === undefined) this.upkeep.poll();
    // The shard waits to delete the entries that its latest snapshot covers. Confirming them only with the next regular
    // status could hold up a request to erase data from the disk.
    const isAwaited = position.base && (this.deps.shard.snapshotter.latest?.index ?? 0) > position.confirmed.index;
    const isStatusDue = isAwaited || this.isStatusDue;
    await this.uploadLog(position, !isStatusDue);
    if (isStatusDue) await this.writeStatus(position);
    if (this.isBaseDue(position)) this.base.poll();
    else this.base.error = undefined;
  }

  private isBaseDue({ base, logBytes, damageAtBase }: Position): boolean {
    if (base === undefined) return true;
    const { baseLogBytesMin, objectBytes } = this.deps.options;
    const ageMs = this.nowMs() - base.timeMs;
    const isLong = logBytes > Math.max(baseLogBytesMin, base.parts * objectBytes);
    const isRepaired = ageMs >= damagedBaseMs && base.damaged > 0 && this.knownDamage < (damageAtBase || 1);
    return isLong || isRepaired || ageMs >= dayMs || ageMs < -clockSkewMsMax;
  }

  /** Finds out where this shard's log in the bucket ends. */
  private async locate(): Promise<Position> {
    const { raft, replica, membership } = this.deps.shard;
    const history = await this.deps.history();
    const { term } = raft;
    if (this.position?.term === term) return this.position;
    const [status, bases] = await Promise.all([history.status().catch(ignoreDamage), history.bases()]);
    const base = bases.at(-1);
    // To find the end of the uploaded log, list its files from the last position that the backup's status recorded.
    // Starting from the last full backup instead could mean listing a whole day's files.
    const start = status?.index ? status : (base ?? { index: 0, timeMs: 0 });
    const log = await history.log(start.index);
    const end = endOfLog(start, log);
    const mayBeBehind = membership?.hasPeers && !this.leads;
    if (!mayBeBehind && end.index > replica.engine.appliedIndex) throw new Error("a later leader is uploading");
    const last = log.find(({ index }) => index === end.index);
    const content = last && (await history.readLog(last));
    const digest = content && digestOf(content.entries.at(-1)!);
    const position: Position = {
      term,
      history,
      confirmed: { index: start.index, timeMs: start.timeMs },
      sent: { ...end, digest },
      skippedIndex: 0,
      base: status?.base,
      logBytes: status?.logBytes ?? 0,
    };
    if (start.index === 0) this.skipLog(position);
    if (last && !content) this.requireBase(position, `${last.path} is damaged`);
    // Another build may replay the same log differently, so the latest state must never depend on that build's log.
    if (!mayBeBehind && status?.build !== this.deps.options.build) position.base = undefined;
    this.statusDueMs = 0;
    return (this.position = position);
  }

  private spanThrough(index: number): TermSpan | undefined {
    return this.deps.shard.raft.summaryThrough(index).newest;
  }

  /**
   * Gives up on the log entries that have not been uploaded, and continues from the last applied entry. The next
   * read-back finds the gap, and requests a new base.
   */
  private skipLog(position: Position): void {
    position.skippedIndex = this.deps.shard.replica.engine.appliedIndex;
    position.sent = { index: position.skippedIndex, timeMs: this.nowMs() };
    this.statusDueMs = 0;
  }

  private requireBase(position: Position, reason: string): void {
    position.base = undefined;
    position.skippedIndex = position.sent.index;
    if (this.leads) this.deps.shard.log.warn("the continuous backup has a gap, and needs a new base", { reason });
  }

  /**
   * Uploads all applied log entries that are not yet in the bucket. With `mayPostpone`, the last batch is left for a
   * later call if its entries only advance the clock (`TICK` commands) and produced no events.
   */
  private async uploadLog(position: Position, mayPostpone: boolean): Promise<void> {
    const { shard, options } = this.deps;
    const { log } = shard.stores;
    if (log.firstIndex > position.sent.index + 1) this.skipLog(position);
    const { appliedIndex, events } = shard.replica.engine;
    // The hash of the engine's state is uploaded so that a restore can verify its result. A follower omits the hash,
    // because it may be shutting down precisely because its state is wrong.
    const stateHash = this.leads ? shard.replica.engine.stateHash : undefined;
    const [timeMs, lastEvent, from] = [this.nowMs(), events.lastSeq, position.sent.index + 1];
    let entries: LoggedEntry[] = [];
    let bytes = 0;
    try {
      for await (const batch of from <= appliedIndex ? log.read(from, appliedIndex) : [])
        for (const entry of batch) {
          if (bytes > 0 && bytes + entry.data.length > options.objectBytes) {
            await this.put(position, { entries });
            [entries, bytes] = [[], 0];
            if (this.leads && this.isStatusDue) await this.writeStatus(position);
          }
          entries.push(entry);
          bytes += entryHeadBytes + entry.data.length;
        }
    } catch (cause) {
      if (!(cause instanceof LogDamaged)) throw cause;
      shard.log.warn("the continuous backup cannot read the log", { error: cause.message });
      return this.skipLog(position);
    }
    if (entries.length === 0) position.sent = { ...position.sent, timeMs };
    else if (!mayPostpone || lastEvent !== this.lastEvent || !entries.every((entry) => this.isTick(entry)))
      await this.put(position, { entries, stateHash }, timeMs);
    this.lastEvent = lastEvent;
  }

  private isTick(entry: LoggedEntry): boolean {
    return hasCommands(entry) && this.reader.read(entry.data).count === 1 && this.reader.command(0).verb === Verb.TICK;
  }

  /**
   * Uploads a run of Raft log entries as one object. Pass `untilMs` if the shard had applied no later entries by that
   * time. The backup then counts as complete up to that time.
   */
  private async put(position: Position, content: LogContent, untilMs?: number): Promise<void> {
    // A restore uses the time in the uploaded object's name to tell how far the backup reaches. That time comes from
    // the log entries and not from the clock. Otherwise a leader that has been replaced without noticing would mark its
    // outdated log as complete up to now.
    const timed = content.entries.findLast(hasCommands);
    const timeMs = timed ? this.reader.read(timed.data).logTimeMs : 0;
    const last = content.entries.at(-1)!;
    const span = this.spanThrough(last.index);
    const { history, sent } = position;
    await history.putLog({ ...content, span, previous: sent.digest, build: this.deps.options.build }, timeMs);
    for (const { data } of content.entries) position.logBytes += data.length;
    position.sent = { index: last.index, timeMs: untilMs ?? Math.max(timeMs, sent.timeMs), digest: digestOf(last) };
  }

  /**
   * Lists the base and the log that was sent since the previous read-back, and confirms them if they are complete.
   * Throws `UploadLost` if missing entries can be sent again, which the next upload then does. Any other loss calls for
   * a new base.
   */
  private async readBack(position: Position): Promise<void> {
    const { history, confirmed, sent, base } = position;
    const { raft, replica, stores } = this.deps.shard;
    if (base === undefined) return;
    const [hasBase, log] = await Promise.all([history.holds(base), history.log(confirmed.index)]);
    // A base that has arrived meanwhile makes these listings obsolete.
    if (base !== position.base) return this.readBack(position);
    if (!hasBase || (confirmed.index > base.index && !log.some(({ first }) => first <= confirmed.index)))
      return this.requireBase(position, "objects have disappeared from the bucket");
    // Objects overlap after a repeated upload, or if a copy of this server has run too. A restore cannot pass those.
    for (const one of log) {
      const overlaps = log.some((other) => other !== one && other.first <= one.index && one.first <= other.index);
      if (!overlaps || one.index <= base.index || one.index > replica.engine.appliedIndex) continue;
      const span = (await history.readLog(one))?.span;
      if (span && raft.summaryThrough(one.index).compare(span) !== "contains")
        return this.requireBase(position, "a copy of this server has uploaded other changes");
    }
    const canResendAfter = ({ index }: Moment): boolean =>
      index >= Math.max(position.skippedIndex, stores.log.firstIndex - 1);
    let end = endOfLog(confirmed, log);
    if (end.index < base.index && !canResendAfter(end)) end = endOfLog(base, log);
    if (end.index >= sent.index) position.confirmed = { index: sent.index, timeMs: sent.timeMs };
    else if (!canResendAfter(end)) this.requireBase(position, "the log was deleted before the bucket had stored it");
    else {
      position.sent = end;
      this.statusDueMs = 0;
      throw new UploadLost(`log entry ${end.index + 1}`);
    }
  }

  /** Reads back the latest uploads, and records the result in the shard's status. */
  private async writeStatus(position: Position, isStopping = false): Promise<void> {
    const { shard, clock, options } = this.deps;
    await this.readBack(position);
    const { history, confirmed, sent, base, logBytes } = position;
    if (isStopping && base === undefined) throw new UploadLost("the base");
    const status: Status = {
      ...confirmed,
      span: this.spanThrough(sent.index),
      base,
      logBytes,
      isStopped: isStopping,
      writtenMs: clock.nowMs(),
      servingMs: shard.replica.servingMs,
      intervalMs: options.intervalMs,
      build: options.build,
    };
    this.statusDueMs = 0;
    await history.putStatus(status);
    this.accept(status);
    // If a new full backup finished uploading while we wrote the status, the status is already outdated and must be
    // written again at once. Otherwise the next write can wait for the usual interval.
    if (base === this.position?.base) this.statusDueMs = clock.monotonicMs() + statusIntervalMs(options);
  }

  private async writeBase(): Promise<void> {
    const { position } = this;
    if (position === undefined) return;
    const { shard, options } = this.deps;
    const { logBytes } = position;
    const { base, omitsRepairable } = await uploadBase(shard, position.history, options.objectBytes, () =>
      this.nowMs(),
    );
    position.base = base;
    position.damageAtBase = this.knownDamage;
    position.logBytes -= logBytes;
    this.statusDueMs = 0;
    shard.log.info("uploaded a base for the continuous backup", {
      log_index: base.index,
      objects: base.parts,
      build: options.build,
    });
    // Update the time of the last successful backup. A backup does not count as successful if it skipped damaged
    // records that may still be repaired.
    if (!omitsRepairable) await this.deps.onBase();
  }

  /** Deletes expired objects. It also lists the whole log after the base, which is too long for every read-back. */
  private async prune(): Promise<void> {
    const { position } = this;
    if (position === undefined) return;
    const { history, base, confirmed } = position;
    const isCut = base !== undefined && endOfLog(base, await history.log(base.index)).index < confirmed.index;
    if (isCut && base === position.base) this.requireBase(position, "objects have disappeared from the bucket");
    const startMs = this.deps.shard.replica.servingMs - (await this.deps.retentionMs());
    await pruneShard(history, this.nowMs(), startMs);
  }
}
