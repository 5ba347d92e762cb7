// Runs a node's continuous backup, with one `Uploader` for each shard. It keeps checking that this cluster owns the
// bucket and has all changes that are in it, and otherwise makes the node stop serving.

import { create } from "@bufbuild/protobuf";
import { type ContinuousBackupStatus, ContinuousBackupStatusSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { repeat, sleep } from "@corvo/protocol";
import { OtherVersion } from "@corvo/protocol/formats";
import { type Conflict, jobsIn, stopServing } from "../../cluster/conflict.js";
import { deletionSettings } from "../../cluster/settings.js";
import type { BackupOptions } from "../../config/backup-flags.js";
import type { NodeDeps } from "../../shards/deps.js";
import type { Shard } from "../../shards/shard.js";
import type { BackgroundWork } from "../../util/idle.js";
import { type StartCheck, startMsMax } from "./before-start.js";
import { Bucket } from "./bucket.js";
import { BackupError } from "./errors.js";
import { type ShardHistory, statusIntervalMs } from "./history.js";
import { behindBackup, type Directory, newestEntry, type Owner, otherOwner, readOwner, tryClaim } from "./owner.js";
import { pruneEarlier } from "./retention.js";
import { Task } from "./task.js";
import { type Claim, claimPath, historyOf, listTimelines, readTimelines } from "./timelines.js";
import { Uploader, upkeepPauses } from "./uploader.js";

/**
 * How long a shutdown waits for the final upload. A cluster node waits less, because the remaining nodes usually upload
 * the same entries anyway.
 */
const closeMsMax = { alone: 20_000, withPeers: 3000 };

/** Coordinates the uploaders of all shards. */
export class ContinuousBackup implements BackgroundWork {
  private readonly bucket: Bucket;
  private readonly uploaders: Uploader[];
  private readonly claiming: Task;
  private readonly comparing: Task;
  private readonly upkeep: Task;
  private readonly finishing: Task;
  private claim: Claim | undefined;
  /** Whether a takeover has stopped this node, which may still upload its last changes to its own timeline. */
  private isReplaced = false;
  /** The timeline that this cluster claims unless the bucket has it or a later one. */
  private firstTimeline = 1;
  /** Whether this is a single server that began empty and is still starting. */
  private isUnused = false;
  /** The shards whose log has been compared with the bucket's since this node started. */
  private readonly compared = new Set<Shard>();
  /** Whether the first comparison found a shard without a base. */
  private lacksBase = false;
  /** Why this node has stopped serving. Once set, this field is never cleared. */
  private conflict: Conflict | undefined;
  private stopTimer: (() => void) | undefined;

  constructor(
    private readonly node: NodeDeps,
    private readonly options: BackupOptions,
  ) {
    const { clock, reports } = node;
    this.bucket = new Bucket(options, clock);
    this.claiming = new Task(clock, { afterSuccessMs: statusIntervalMs(options), afterFailureMsMax: 0 }, () =>
      this.checkClaim(),
    );
    this.comparing = new Task(clock, { afterSuccessMs: statusIntervalMs(options), afterFailureMsMax: 0 }, async () => {
      await Promise.all(node.shards.map((shard) => this.compareLog(shard)));
    });
    this.upkeep = new Task(clock, upkeepPauses, () => this.pruneTimelines());
    const warn = ({ message }: Error): void =>
      node.log.warn("stopping without having uploaded the latest changes; keep the data directory", { error: message });
    this.finishing = new Task(clock, { afterFailureMsMax: 0 }, async () => {
      await Promise.all(this.uploaders.map((uploader) => uploader.finish().catch(warn)));
    });
    const onBase = () => reports.noteBackup(clock.nowMs());
    this.uploaders = node.shards.map((shard) => {
      const history = () => this.comparedHistory(shard);
      return new Uploader({ shard, options, clock, history, onBase, retentionMs: () => this.readRetentionMs() });
    });
    reports.continuousBackup = () => this.status();
  }

  /** Starts the continuous backup. Call it before the server accepts requests. It rejects if the server must not. */
  async start(check: StartCheck, signal: AbortSignal): Promise<void> {
    const abort = (): void => this.bucket.close();
    signal.throwIfAborted();
    signal.addEventListener("abort", abort);
    this.stopTimer = repeat(this.node.clock, this.options.intervalMs, () => this.poll());
    if (typeof check === "number") this.firstTimeline = check;
    this.isUnused = typeof check === "number" && this.isAlone;
    try {
      if (check !== "unanswered") await this.compareAtStart(check !== "passed");
      this.isUnused = false;
      this.poll();
      if (this.conflict !== undefined) throw this.conflict;
      signal.throwIfAborted();
    } catch (cause) {
      this.stopTimer();
      this.stopTimer = undefined;
      throw cause;
    } finally {
      signal.removeEventListener("abort", abort);
    }
  }

  /**
   * Waits until the log has been compared with the bucket's. A new or restored server also waits until each shard has
   * uploaded its first full backup.
   */
  private async compareAtStart(wasEmpty: boolean): Promise<void> {
    const done = new AbortController();
    const compared = this.comparing.run().then(() => done.abort());
    await (wasEmpty ? compared : sleep(this.node.clock, startMsMax, done.signal));
    if (!wasEmpty && !(this.isAlone && this.lacksBase && this.claim!.number > 1)) return;
    for (const { log, base } of this.uploaders) {
      await log.run();
      if (this.isAlone) await base.running?.then(() => log.run());
      const error = log.error ?? base.error;
      if (error && wasEmpty) throw error;
    }
  }

  /** Uploads the last changes. Call it after the server has stopped accepting requests. */
  async close(): Promise<void> {
    this.stopTimer?.();
    if (this.stopTimer !== undefined && this.conflict === undefined) this.finishing.poll();
    const cancel = this.node.clock.after(closeMsMax[this.isAlone ? "alone" : "withPeers"], () => this.bucket.close());
    await this.claiming.running; // It starts the last upload if it finds a takeover.
    await this.finishing.running;
    cancel();
    this.bucket.close();
    await this.whenIdle();
  }

  get isIdle(): boolean {
    return this.tasks.every(({ running }) => running === undefined);
  }

  async whenIdle(): Promise<void> {
    while (!this.isIdle) await Promise.all(this.tasks.map(({ running }) => running));
  }

  private get tasks(): Task[] {
    const ofShards = this.uploaders.flatMap(({ log, base, upkeep }) => [log, base, upkeep]);
    return [this.comparing, this.upkeep, this.finishing, ...ofShards];
  }

  private get isAlone(): boolean {
    return !this.node.membership?.hasPeers;
  }

  private get retentionMs(): number {
    return deletionSettings(this.node)["backup-retention"];
  }

  private get directory(): Directory {
    const { shards, options } = this.node;
    return { dataDir: options.dataDir, clusterId: shards[0].stores.identity.clusterId, jobs: jobsIn(shards) };
  }

  /**
   * Resolves to the retention period by which objects may be deleted now. It reads the owner's record again, because
   * another cluster may have taken over, or another node may have stored a longer period there.
   */
  private async readRetentionMs(): Promise<number> {
    await this.claiming.run();
    await this.currentClaim();
    return this.retentionMs;
  }

  private poll(): void {
    if (this.conflict !== undefined) return;
    this.comparing.poll();
    for (const { log } of this.uploaders) log.poll();
    const [first] = this.uploaders;
    // Expired objects are deleted even while uploads are failing, because a full bucket may be the cause of the
    // failures.
    if (!first.leads) this.upkeep.error = undefined;
    else if (this.claiming.error === undefined && this.compared.size === this.uploaders.length) this.upkeep.poll();
  }

  private status(): ContinuousBackupStatus {
    const { uploaders } = this;
    const error = this.conflict ?? [...uploaders, this.upkeep].find((one) => one.error)?.error;
    const lagMs = Math.max(...uploaders.map((one) => one.lagMs));
    const late = uploaders.find((one) => one.problem)?.problem ?? "";
    const problem =
      error instanceof BackupError || error instanceof OtherVersion
        ? `${error.message}; ${error.hint}`
        : (error?.message ?? late);
    const timeline = this.claim?.number;
    return create(ContinuousBackupStatusSchema, { timeline, lagMs: BigInt(lagMs), problem: problem.slice(0, 400) });
  }

  /** Returns the record that makes this cluster the bucket's owner. It is read again unless that was done recently. */
  private async currentClaim(): Promise<Claim> {
    if (this.conflict === undefined) this.claiming.poll();
    await this.claiming.running;
    const error = this.conflict ?? this.claiming.error;
    if (error !== undefined) throw error;
    return this.claim!;
  }

  private async checkClaim(): Promise<void> {
    const { bucket, retentionMs, isUnused, firstTimeline: number } = this;
    const { shards, clock, log, reports } = this.node;
    const { clusterId } = this.directory;
    const createdMs = clock.nowMs();
    const own = this.claim ?? { number, clusterId, shards: shards.length, createdMs, retentionMs, isUnused };
    let owner = await readOwner(bucket, clusterId);
    if (owner === undefined || owner.number < number) owner = await tryClaim(bucket, own);
    if (owner.clusterId !== clusterId) return await this.giveWayTo(owner);
    const found = owner.claim ?? { ...own, number: owner.number };
    const claim = found.isUnused ? { ...found, isUnused } : found;
    if (owner.claim === undefined || claim.isUnused !== found.isUnused)
      await bucket.putJson(claimPath(claim.number), claim);
    if (this.claim === undefined) log.info("continuous backup is on", { url: bucket.url, timeline: claim.number });
    reports.backupRetentionMs = claim.retentionMs;
    this.claim = claim;
  }

  /** Stops this node. If its cluster was the owner, it uploads what it has acknowledged, for which a takeover waits. */
  private async giveWayTo(owner: Owner): Promise<void> {
    const wasOwner = this.claim !== undefined && this.conflict === undefined;
    this.stop(otherOwner(this.options, owner, this.directory));
    if (!wasOwner) return;
    // Writing to a timeline that has expired would leave a status without its record, which blocks every restore.
    const timelines = await listTimelines(this.bucket).catch(() => []);
    this.isReplaced = timelines.some(({ clusterId }) => clusterId === this.claim!.clusterId);
    this.finishing.poll();
  }

  /**
   * Stops this node if the bucket has log entries that the cluster lacks. The bucket is read first, so a node that then
   * catches up with its leader must have everything that was in it.
   */
  private async compareLog(shard: Shard): Promise<void> {
    const { raft, replica } = shard;
    const history = historyOf(this.bucket, await this.currentClaim(), shard.number);
    const isFirst = !this.compared.has(shard);
    const base = isFirst ? (await history.bases()).at(-1) : undefined;
    if (isFirst && base === undefined) this.lacksBase = true;
    const { span, index: logIndex } = await newestEntry(history, isFirst);
    const newest = Math.max(logIndex, base?.index ?? 0);
    const compareAt = (index: number): void => {
      const own = raft.summaryThrough(index);
      // A server that is refused and restarted again and again would otherwise forget the term, and then pass.
      const differs = span && (own.compare(span) !== "contains" || (isFirst && own.hasOutgrown(span)));
      if (differs || newest > index) this.stop(behindBackup(this.options, newest, this.directory, !isFirst));
      else this.compared.add(shard);
    };
    if (this.isAlone || newest === 0) return compareAt(replica.engine.appliedIndex);
    // A cluster that was rolled back may have no leader yet. The node that wins must compare before it hands out a job.
    if (isFirst && raft.role !== "leader")
      void replica.whenServing().then(() => compareAt(replica.engine.appliedIndex));
    const index = raft.leaderId === 0 ? undefined : await raft.readIndex();
    if (index === undefined) throw new Error("the cluster has no leader");
    compareAt(index);
  }

  /** Gives an uploader access to the bucket, once this cluster owns it and has all of the shard's changes in it. */
  private async comparedHistory(shard: Shard): Promise<ShardHistory> {
    if (!this.compared.has(shard)) await (this.comparing.running ?? this.comparing.run());
    const claim = await this.currentClaim().catch((cause) => (this.isReplaced ? this.claim! : Promise.reject(cause)));
    if (!this.compared.has(shard)) throw this.comparing.error;
    return historyOf(this.bucket, claim, shard.number);
  }

  private stop(conflict: Conflict): void {
    this.conflict ??= conflict;
    stopServing(this.node.shards, conflict, this.node.log);
  }

  private async pruneTimelines(): Promise<void> {
    const all = await readTimelines(this.bucket);
    const retentionMs = await this.readRetentionMs();
    const own = all.find(({ claim }) => claim.number === this.claim!.number);
    const servingMs = this.node.shards.map(({ replica }) => replica.servingMs);
    try {
      if (own !== undefined) await pruneEarlier(own, all, this.node.clock.nowMs(), servingMs, retentionMs);
    } finally {
      // Rewrite the record that registers this cluster's backup in the bucket. Unlike other objects, that record never
      // expires, so it would otherwise stay encrypted with the old key after a key rotation. This also stores the
      // current retention period.
      const claim = { ...(await this.currentClaim()), retentionMs };
      if (this.uploaders[0].log.error === undefined) await this.bucket.putJson(claimPath(claim.number), claim);
    }
  }
}
