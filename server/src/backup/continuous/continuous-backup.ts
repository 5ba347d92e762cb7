// Runs a node's continuous backup. It finds or creates the cluster's timeline (the part of the bucket that holds this
// cluster's history), watches for other servers that write to the same bucket, and runs one `Uploader` for each shard.

import { create } from "@bufbuild/protobuf";
import { type ContinuousBackupStatus, ContinuousBackupStatusSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { refuse, repeat, sleep } from "@corvo/protocol";
import { OtherVersion } from "@corvo/protocol/formats";
import { deletionSettings } from "../../cluster/settings.js";
import type { BackupOptions } from "../../config/backup-flags.js";
import type { NodeDeps } from "../../shards/deps.js";
import type { BackgroundWork } from "../../util/idle.js";
import { forgetSource } from "../source-file.js";
import { Bucket } from "./bucket.js";
import { BackupError, HistoryDiffers, ignoreDamage } from "./errors.js";
import { silenceMs, statusIntervalMs } from "./history.js";
import { pruneEarlier } from "./retention.js";
import { assertContinuesSource } from "./source.js";
import { Task } from "./task.js";
import {
  type Claim,
  claimNext,
  claimPath,
  hasBackup,
  historyOf,
  overlap,
  readTimelines,
  timelineNumbers,
} from "./timelines.js";
import { Uploader, upkeepPauses } from "./uploader.js";

/**
 * How long a standalone server that already has data waits at startup for a slow backup bucket, in milliseconds. After
 * that, or as soon as a request to the bucket has failed, the server starts without the response.
 */
const startMsMax = 60_000;
/** How often the server checks during that wait whether only uploads remain, in milliseconds. */
const startCheckMs = 5000;
/**
 * How long a shutdown waits for the final upload. A cluster node waits less, because the remaining nodes usually upload
 * the same entries anyway.
 */
const closeMsMax = { alone: 20_000, withPeers: 3000 };

/**
 * Coordinates the uploaders of all shards. It also makes a standalone server read-only if another server has restored
 * the backup and taken over.
 */
export class ContinuousBackup implements BackgroundWork {
  private readonly bucket: Bucket;
  private readonly uploaders: Uploader[];
  private readonly claiming: Task;
  private readonly watching: Task;
  private readonly upkeep: Task;
  private claim: Claim | undefined;
  /**
   * True while a standalone server that started with an empty data directory is uploading the first base backup (a full
   * copy) of each shard.
   */
  private isStarting = false;
  /**
   * The reason why this server is read-only: another server has taken over, or the bucket has changes that this server
   * lacks. Once set, this field is never cleared.
   */
  private replaced: BackupError | undefined;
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
    this.watching = new Task(clock, { afterSuccessMs: silenceMs(options), afterFailureMsMax: 4000 }, () =>
      this.assertOnlyWriter(),
    );
    this.upkeep = new Task(clock, upkeepPauses, () => this.pruneTimelines());
    const onBase = () => reports.noteBackup(clock.nowMs());
    this.uploaders = node.shards.map((shard) => {
      const history = async () => historyOf(this.bucket, await this.currentClaim(), shard.number);
      return new Uploader({ shard, options, clock, history, onBase, retentionMs: () => this.readRetentionMs() });
    });
    reports.continuousBackup = () => this.status();
  }

  /**
   * Starts the continuous backup. Call it before the server accepts requests. `wasEmpty` is true if the data directory
   * was empty at startup, so that its data is new or has just been restored.
   */
  async start(wasEmpty: boolean, signal: AbortSignal): Promise<void> {
    const abort = (): void => this.bucket.close();
    signal.throwIfAborted();
    signal.addEventListener("abort", abort);
    this.stopTimer = repeat(this.node.clock, this.options.intervalMs, () => this.poll());
    try {
      if (this.isAlone) await this.startAlone(wasEmpty);
      else this.poll();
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
   * Starts the continuous backup of a standalone server. Rejects if the backup is newer than the local data, as happens
   * when a disk was rolled back. On a new or restored server, it also waits until each shard has uploaded its first
   * full backup.
   */
  private async startAlone(wasEmpty: boolean): Promise<void> {
    const { uploaders } = this;
    this.isStarting = wasEmpty;
    const done = new AbortController();
    const uploaded = Promise.all(uploaders.map(({ log }) => log.run())).then(() => done.abort());
    if (wasEmpty) await uploaded;
    // Once every shard has compared its log with the bucket's, a long upload can continue in the background.
    for (let ms = 0; ms < startMsMax && !done.signal.aborted; ms += startCheckMs) {
      await sleep(this.node.clock, startCheckMs, done.signal);
      if (uploaders.every(({ hasComparedLog }) => hasComparedLog)) break;
    }
    if (wasEmpty || (this.claim?.number ?? 0) > 1)
      await Promise.all(
        uploaders.map(({ needsFirstBase, base, log }) => needsFirstBase && base.running?.then(() => log.run())),
      );
    for (const { log, base } of uploaders) {
      const error = log.error ?? base.error;
      if (error && (wasEmpty || error instanceof HistoryDiffers)) throw error;
    }
    this.isStarting = false;
  }

  /** Uploads the last changes. Call it after the server has stopped accepting requests. */
  async close(): Promise<void> {
    const { clock, log } = this.node;
    this.stopTimer?.();
    if (this.stopTimer !== undefined && this.replaced === undefined) {
      const cancel = clock.after(closeMsMax[this.isAlone ? "alone" : "withPeers"], () => this.bucket.close());
      const warn = ({ message }: Error): void =>
        log.warn("stopping without having uploaded the latest changes; keep the data directory", { error: message });
      await Promise.all(this.uploaders.map((uploader) => uploader.finish().catch(warn)));
      cancel();
    }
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
    return [this.watching, this.upkeep, ...this.uploaders.flatMap(({ log, base, upkeep }) => [log, base, upkeep])];
  }

  private get isAlone(): boolean {
    return !this.node.membership?.hasPeers;
  }

  private get retentionMs(): number {
    return deletionSettings(this.node)["backup-retention"];
  }

  /**
   * Resolves to the retention period by which objects may be deleted now. It reads the claim again, because another node
   * may have stored a longer period there.
   */
  private async readRetentionMs(): Promise<number> {
    const claim = await this.currentClaim();
    const stored = await this.bucket.getJson<Claim>(claimPath(claim.number)).catch(ignoreDamage);
    this.node.reports.backupRetentionMs = (stored ?? claim).retentionMs;
    return (claim.retentionMs = this.retentionMs);
  }

  private poll(): void {
    if (this.replaced !== undefined) return;
    const differs = this.uploaders.map(({ log }) => log.error).find((error) => error instanceof HistoryDiffers);
    if (differs !== undefined && this.isAlone) {
      this.freeze(differs, "Ask its operator to restore the backup.");
      return;
    }
    for (const uploader of this.uploaders) uploader.poll();
    const [first] = this.uploaders;
    // Expired objects are deleted even while uploads are failing, because a full bucket may be the cause of the
    // failures.
    const isReadable = this.claiming.error === undefined && differs === undefined;
    for (const task of [this.watching, this.upkeep]) {
      if (!first.leads) task.error = undefined;
      else if (first.log.error === undefined || (task === this.upkeep && isReadable)) task.poll();
    }
  }

  private status(): ContinuousBackupStatus {
    const { uploaders } = this;
    const error = this.replaced ?? [...uploaders, this.watching, this.upkeep].find((one) => one.error)?.error;
    const lagMs = Math.max(...uploaders.map((one) => one.lagMs));
    const late = uploaders.find((one) => one.problem)?.problem ?? "";
    const problem =
      error instanceof BackupError || error instanceof OtherVersion
        ? `${error.message}; ${error.hint}`
        : (error?.message ?? late);
    const timeline = this.claim?.number;
    return create(ContinuousBackupStatusSchema, { timeline, lagMs: BigInt(lagMs), problem: problem.slice(0, 400) });
  }

  /**
   * Returns the record that reserves a numbered section of the bucket for this cluster's backup. It first checks that
   * the reservation is still valid, unless that was checked recently.
   */
  private async currentClaim(): Promise<Claim> {
    this.claiming.poll();
    await this.claiming.running;
    if (this.claiming.error !== undefined) throw this.claiming.error;
    return this.claim!;
  }

  private async checkClaim(): Promise<void> {
    const { bucket } = this;
    const claim = (this.claim ??= await this.findClaim());
    const numbers = await timelineNumbers(bucket, ["timelines"]);
    for (const number of numbers)
      if (number > claim.number && this.isAlone && (await bucket.getJson<Claim>(claimPath(number))).isTakeover)
        throw this.stepDown(number);
    if (!numbers.includes(claim.number)) await bucket.putJson(claimPath(claim.number), claim, true);
    if (claim.isStarting && !this.isStarting) {
      await bucket.putJson(claimPath(claim.number), { ...claim, isStarting: false });
      claim.isStarting = false;
    }
  }

  private async findClaim(): Promise<Claim> {
    const { bucket } = this;
    const { shards, clock, log } = this.node;
    const { clusterId } = shards[0].stores.identity;
    let claim: Claim | undefined;
    while (claim === undefined) {
      const known = await readTimelines(bucket);
      claim = known.find((one) => one.claim.clusterId === clusterId)?.claim;
      if (claim !== undefined) break;
      await assertContinuesSource(this.node.options.dataDir, known);
      claim = await claimNext(bucket, known, {
        clusterId,
        shards: shards.length,
        createdMs: clock.nowMs(),
        retentionMs: this.retentionMs,
        isTakeover: false,
        isStarting: this.isStarting,
      });
    }
    this.node.reports.backupRetentionMs = claim.retentionMs;
    await forgetSource(this.node.options.dataDir);
    // Warn if the bucket does not support conditional writes. If the test itself fails, carry on: the bucket may be
    // full, and the server can delete expired objects to free space only after this method has succeeded.
    if (!(await bucket.hasConditionalWrites().catch(() => true)))
      log.warn("the backup's bucket ignores conditional writes, so --restore-if-empty cannot restore from it");
    log.info("continuous backup is on", { url: bucket.url, timeline: claim.number });
    return claim;
  }

  private stepDown(successor: number): BackupError {
    const why = `another server has restored this server's backup and taken its place (timeline ${successor})`;
    return this.freeze(new BackupError(why, "this server rejects writes, so stop it"), "Send requests to that server.");
  }

  /** Makes the server read-only, so that it rejects all further writes. `advice` tells clients what to do instead. */
  private freeze(error: BackupError, advice: string): BackupError {
    const refusal = refuse("READ_ONLY", `This server is read-only, because ${error.message}. ${advice}`);
    for (const { replica } of this.node.shards) replica.freeze(refusal);
    return (this.replaced = error);
  }

  private async readOwn() {
    const { number } = await this.currentClaim();
    const all = await readTimelines(this.bucket);
    return { all, own: all.find(({ claim }) => claim.number === number) };
  }

  private async assertOnlyWriter(): Promise<void> {
    const { all, own } = await this.readOwn();
    const nowMs = this.node.clock.nowMs();
    const other =
      own && all.find((one) => overlap(one, own) && !one.isStopped && one.writtenMs > nowMs - one.silenceMs);
    if (other !== undefined)
      throw new BackupError(
        `another server is writing timeline ${other.claim.number} to ${this.bucket.url}`,
        "stop one of the two, or give it its own --backup-url",
      );
    const newest = all.at(-1);
    if (own !== undefined && newest !== undefined && newest !== own && (await hasBackup([newest])))
      throw new BackupError(
        `${this.bucket.url} has the newer timeline ${newest.claim.number}, so this data directory may be outdated`,
        "restore that timeline, or give --backup-url a new prefix to continue with this directory",
      );
  }

  private async pruneTimelines(): Promise<void> {
    const { all, own } = await this.readOwn();
    const retentionMs = await this.readRetentionMs();
    try {
      if (own !== undefined) await pruneEarlier(own, all, this.node.clock.nowMs(), retentionMs);
    } finally {
      // Rewrite the record that registers this cluster's backup in the bucket. Unlike other objects, that record never
      // expires, so it would otherwise stay encrypted with the old key after a key rotation. This also stores the
      // current retention period.
      const claim = await this.currentClaim();
      if (this.uploaders[0].log.error === undefined) await this.bucket.putJson(claimPath(claim.number), claim);
    }
  }
}
