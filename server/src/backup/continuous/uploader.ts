// Keeps one shard's continuous backup up to date. The shard's leader runs three independent tasks: uploading the Raft
// log, uploading base backups (full copies of the shard), and deleting expired files from the bucket. A follower only
// checks how far the backup has got, so that it keeps the log entries that have not been uploaded yet.
//
// Entries are read back from the log on disk, so no request waits for the bucket and nothing piles up in memory. Only
// committed entries are uploaded. They are the same on every node, so it does no harm if a former leader is still
// uploading.
import { type Clock, EntryReader, Verb } from "@corvo/protocol";
import type { TermSpan } from "@corvo/raft";
import { LogDamaged, type LoggedEntry } from "@corvo/storage";
import type { BackupOptions } from "../../config/backup-flags.js";
import type { Shard } from "../../shards/shard.js";
import { BackupError, HistoryDiffers, ignoreDamage } from "./errors.js";
import {
  type Base,
  decodeLog,
  digestOf,
  endOfLog,
  entryHeadBytes,
  hasCommands,
  type LogContent,
  type Moment,
  type ShardHistory,
  type Status,
  silenceMs,
  statusIntervalMs,
} from "./history.js";
import { completeBases, dayMs, pruneShard } from "./retention.js";
import { Task } from "./task.js";
import { uploadBase } from "./upload-base.js";

/**
 * The leader's record of how far this shard's backup has progressed. It is reloaded from the bucket in each new Raft
 * term.
 */
interface Position {
  readonly term: number;
  readonly history: ShardHistory;
  /** The log index and time up to which the Raft log has been uploaded, and the digest of the last uploaded entry. */
  uploaded: Moment & { digest?: string };
  /**
   * The latest point that can be restored. It normally equals `uploaded`, but stays behind after a gap in the uploaded
   * log, until a new full copy of the shard has been uploaded.
   */
  restorable: Moment;
  /**
   * Set when a new full backup is needed, for example after a gap in the uploaded Raft log. Later changes cannot be
   * restored until a full backup that reaches at least this log index has been uploaded.
   */
  needsBaseFrom?: number;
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

export const upkeepPauses = { afterSuccessMs: 3_600_000, afterFailureMsMax: 600_000 };

/**
 * Uploads one shard's Raft log and periodic full backups while this node leads the shard, and tracks how far the
 * uploads are behind.
 */
export class Uploader {
  readonly log: Task;
  readonly base: Task;
  readonly upkeep: Task;
  private position: Position | undefined;
  /** All changes that were applied before this time, in Unix milliseconds, can be restored from the backup. */
  private safeMs: number;
  /**
   * The monotonic time at which the leader next writes its backup progress to the bucket, or at which a follower next
   * reads that progress.
   */
  private statusDueMs = 0;
  /**
   * Lets a follower notice that no leader is updating the backup. `writtenMs` is the time of the latest update that the
   * leader has recorded in the bucket. `sinceMs` is the monotonic time at which the follower first saw that value.
   */
  private seen: { writtenMs?: number; sinceMs: number } | undefined;
  /**
   * The sequence number of the engine's latest event at the time of the previous upload. If no event has occurred since
   * then, the shard may be idle, and the next upload can be postponed.
   */
  private lastEvent = -1;
  private readonly reader = new EntryReader();

  constructor(private readonly deps: UploaderDeps) {
    const { clock } = deps;
    this.safeMs = this.nowMs();
    this.log = new Task(clock, { afterFailureMsMax: 4000 }, () => (this.leads ? this.lead() : this.follow()));
    this.base = new Task(clock, { afterFailureMsMax: 600_000 }, () => this.writeBase());
    this.upkeep = new Task(clock, upkeepPauses, () => this.pruneAndCheck());
  }

  get leads(): boolean {
    return this.deps.shard.replica.serving;
  }

  get error(): Error | undefined {
    return this.log.error ?? (this.leads ? (this.base.error ?? this.upkeep.error) : undefined);
  }

  /**
   * The age in milliseconds of the oldest change that cannot be restored yet. It can overestimate by up to one
   * `--backup-interval`, and is 0 on a follower.
   */
  get lagMs(): number {
    return this.leads && !this.isCurrent ? Math.max(0, this.nowMs() - this.safeMs) : 0;
  }

  /** Whether this node has confirmed that the bucket has no log entries that it lacks. */
  get hasComparedLog(): boolean {
    return this.position !== undefined;
  }

  get needsBase(): boolean {
    return this.position?.needsBaseFrom !== undefined;
  }

  /** Whether the bucket is known to contain no full backup (base backup) of this shard yet. */
  get needsFirstBase(): boolean {
    return this.needsBase && this.position?.base === undefined;
  }

  private get isCurrent(): boolean {
    return !this.needsBase && this.position?.uploaded.index === this.deps.shard.replica.engine.appliedIndex;
  }

  /** Starts an upload if one is due. Call it once per `--backup-interval`. */
  poll(): void {
    if (this.isCurrent) this.safeMs = this.nowMs();
    this.log.poll();
  }

  /**
   * Uploads the rest of the Raft log during a shutdown, after the last request has been handled. Rejects if the backup
   * still lacks some changes afterwards.
   */
  async finish(): Promise<void> {
    const { replica, membership } = this.deps.shard;
    await replica.whenIdle();
    await this.log.running;
    // At shutdown, followers upload too, because there may be no leader to do it if all nodes stop at once.
    const position = await this.locate();
    if (membership?.hasPeers) {
      if (!this.needsBase) await this.uploadLog(position, false);
      if (this.needsBase)
        throw new BackupError("the backup needs a new base", "run the cluster until its leader has uploaded one");
      return;
    }
    await this.uploadLog(position, false);
    if (this.needsBase) await this.base.running;
    if (this.needsBase) await this.writeBase();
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
    const { shard, clock, options } = this.deps;
    this.position = undefined;
    if (!this.isStatusDue) return;
    const status = await (await this.deps.history()).status().catch(ignoreDamage);
    if (status?.base) [shard.snapshotter.backedUpIndex, this.safeMs] = [status.index, status.timeMs];
    if (this.seen === undefined || this.seen.writtenMs !== status?.writtenMs)
      this.seen = { writtenMs: status?.writtenMs, sinceMs: clock.monotonicMs() };
    if (clock.monotonicMs() - this.seen.sinceMs > silenceMs(status ?? options))
      throw new BackupError("no leader has written to the backup recently", "give every node the same backup settings");
    this.statusDueMs = clock.monotonicMs() + statusIntervalMs(options);
  }

  private async lead(): Promise<void> {
    const { shard, options } = this.deps;
    const position = await this.locate();
    // Delete expired files from the bucket first, because uploads fail if the bucket is full. Skip this while a
    // required full backup is being uploaded. If that upload is very slow, the cleanup could mistake it for an
    // abandoned one and delete its files.
    if (!this.needsBase || this.base.running === undefined) this.upkeep.poll();
    const { isStatusDue } = this;
    // Upload now if the shard is waiting to delete log entries, which is the case if its latest snapshot covers entries
    // that have not been uploaded. Postponing the upload could hold up a request to erase data from the disk.
    const mayPostpone = !isStatusDue && (shard.snapshotter.latest?.index ?? 0) <= position.uploaded.index;
    await this.uploadLog(position, mayPostpone);
    if (isStatusDue) await this.writeStatus(position);
    const { base, logBytes } = position;
    const isLong = logBytes > Math.max(options.baseLogBytesMin, (base?.parts ?? 0) * options.objectBytes);
    const ageMs = this.nowMs() - (base?.timeMs ?? 0);
    const isRepaired = ageMs >= damagedBaseMs && !!base?.damaged && this.knownDamage < (position.damageAtBase || 1);
    if (this.needsBase || isLong || isRepaired || ageMs >= dayMs || ageMs < -clockSkewMsMax) this.base.poll();
    else this.base.error = undefined;
  }

  /**
   * Finds out where this shard's log in the bucket ends. Throws `HistoryDiffers` if the bucket has entries that this
   * node's log lacks or contradicts.
   */
  private async locate(): Promise<Position> {
    const { raft, replica, snapshotter, membership } = this.deps.shard;
    const history = await this.deps.history();
    const { term } = raft;
    if (this.position?.term === term) return this.position;
    const [status, bases] = await Promise.all([history.status().catch(ignoreDamage), history.bases()]);
    const base = bases.at(-1);
    // To find the end of the uploaded log, list its files from the last position that the backup's status recorded.
    // Starting from the last full backup instead could mean listing a whole day's files.
    const start = (status?.base && status) ?? base ?? { index: 0, timeMs: 0 };
    const log = await history.log(start.index);
    const end = endOfLog(start, log);
    const highest = log.reduce((most, { index }) => Math.max(most, index), Math.max(end.index, base?.index ?? 0));
    const mayBeBehind = membership?.hasPeers && !this.leads;
    if (!mayBeBehind && highest > replica.engine.appliedIndex) throw new HistoryDiffers(highest);
    const last = log.find(({ index }) => index === end.index);
    const bytes = last && (await history.bucket.get(last.path).catch(ignoreDamage));
    const content = bytes && decodeLog(last, bytes);
    const digest = content && digestOf(content.entries.at(-1)!);
    const ownDigest = digest && (await this.ownDigest(end.index));
    if (ownDigest !== undefined && ownDigest !== digest) throw new HistoryDiffers(end.index);
    for (const span of [status?.span, content?.span]) {
      if (span === undefined || (ownDigest !== undefined && span.lastIndex <= end.index)) continue;
      if (!mayBeBehind || span.lastIndex <= replica.engine.appliedIndex) this.assertHasApplied(span);
    }
    const position = {
      term,
      history,
      base,
      uploaded: { ...end, digest },
      restorable: end,
      logBytes: status?.logBytes ?? 0,
    };
    snapshotter.backedUpIndex = end.index;
    if (base === undefined) this.startOver(position);
    else if (last && !content) this.startOver(position, `${last.path} is damaged`);
    if (base !== undefined) this.safeMs = end.timeMs;
    this.statusDueMs = 0;
    return (this.position = position);
  }

  private assertHasApplied(span: TermSpan): void {
    const { raft, replica, membership } = this.deps.shard;
    const own = raft.summaryThrough(replica.engine.appliedIndex);
    // The comparison with the backup needs the Raft term in `span`, but a node remembers only its recent terms. In a
    // cluster, a forgotten term is accepted, because a node forgets its terms whenever it copies the leader's data. On
    // a standalone server, it counts as a mismatch. Otherwise a server that keeps failing this check and being
    // restarted would eventually forget the term and pass.
    const isUnknown = own.hasForgotten(span) && !membership?.hasPeers;
    if (isUnknown || own.compare(span) !== "contains") throw new HistoryDiffers(span.lastIndex);
  }

  private spanThrough(index: number): TermSpan | undefined {
    return this.deps.shard.raft.summaryThrough(index).newest;
  }

  private async ownDigest(index: number): Promise<string | undefined> {
    const { stores, replica } = this.deps.shard;
    if (index < stores.log.firstIndex || index > replica.engine.appliedIndex) return undefined;
    try {
      for await (const [entry] of stores.log.read(index, index)) return digestOf(entry);
    } catch (cause) {
      if (!(cause instanceof LogDamaged)) throw cause;
    }
    return undefined;
  }

  /**
   * Gives up on the log entries that have not been uploaded, and continues from the last applied entry. This leaves a
   * gap in the backup, so it also requests a new full copy of the shard. `reason` explains the gap in a logged warning.
   */
  private startOver(position: Position, reason?: string): void {
    const index = this.deps.shard.replica.engine.appliedIndex;
    position.uploaded = { index, timeMs: this.nowMs() };
    this.requireBase(position, reason);
  }

  private requireBase(position: Position, reason?: string): void {
    position.needsBaseFrom = position.uploaded.index;
    if (reason !== undefined && this.leads)
      this.deps.shard.log.warn("the continuous backup has a gap, and needs a new base", { reason });
  }

  /**
   * Uploads all applied log entries that are not yet in the bucket. With `mayPostpone`, the last batch is left for a
   * later call if its entries only advance the clock (`TICK` commands) and produced no events.
   */
  private async uploadLog(position: Position, mayPostpone: boolean): Promise<void> {
    const { shard, options } = this.deps;
    const { log } = shard.stores;
    if (log.firstIndex > position.uploaded.index + 1)
      this.startOver(position, "the log was deleted before it was uploaded");
    const { appliedIndex, events } = shard.replica.engine;
    // The hash of the engine's state is uploaded so that a restore can verify its result. A follower omits the hash,
    // because it may be shutting down precisely because its state is wrong.
    const stateHash = this.leads ? shard.replica.engine.stateHash : undefined;
    const [timeMs, lastEvent, from] = [this.nowMs(), events.lastSeq, position.uploaded.index + 1];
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
      return this.startOver(position, cause.message);
    }
    if (entries.length === 0) this.reach(position, { ...position.uploaded, timeMs });
    else if (!mayPostpone || lastEvent !== this.lastEvent || !entries.every((entry) => this.isTick(entry)))
      await this.put(position, { entries, stateHash }, timeMs);
    else if (!this.needsBase) this.safeMs = timeMs;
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
    await position.history.putLog({ ...content, span, previous: position.uploaded.digest }, timeMs);
    for (const { data } of content.entries) position.logBytes += data.length;
    this.reach(position, {
      index: last.index,
      timeMs: untilMs ?? Math.max(timeMs, position.uploaded.timeMs),
      digest: digestOf(last),
    });
  }

  private reach(position: Position, uploaded: Position["uploaded"]): void {
    const { index, timeMs } = (position.uploaded = uploaded);
    this.deps.shard.snapshotter.backedUpIndex = index;
    if (position.needsBaseFrom !== undefined) return;
    position.restorable = { index, timeMs };
    this.safeMs = timeMs;
  }

  private async writeStatus(position: Position, isStopped = false): Promise<void> {
    const { history, uploaded, restorable, base, logBytes } = position;
    const span = this.spanThrough(uploaded.index);
    const { clock, options } = this.deps;
    const { intervalMs } = options;
    const status: Status = { ...restorable, span, base, logBytes, isStopped, writtenMs: clock.nowMs(), intervalMs };
    await history.bucket.putJson(history.statusPath, status);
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
    if (base.index >= (position.needsBaseFrom ?? 0)) position.needsBaseFrom = undefined;
    this.reach(position, position.uploaded);
    this.statusDueMs = 0;
    shard.log.info("uploaded a base for the continuous backup", { log_index: base.index, objects: base.parts });
    // Update the time of the last successful backup. A backup does not count as successful if it skipped damaged
    // records that may still be repaired.
    if (!omitsRepairable) await this.deps.onBase();
  }

  /**
   * Deletes expired objects. It also requests a new base backup if someone has deleted an object that is needed to
   * restore the latest state.
   */
  private async pruneAndCheck(): Promise<void> {
    const { position } = this;
    if (position === undefined) return;
    const { history, restorable } = position;
    if (!this.needsBase) {
      const base = (await completeBases(history)).at(-1);
      if (base === undefined || endOfLog(base, await history.log(base.index)).index < restorable.index)
        this.requireBase(position, "objects have been deleted from the bucket");
    }
    await pruneShard(history, this.nowMs(), await this.deps.retentionMs());
  }
}
