// Collects the reports that nodes send each other every second: progress, disk space, sync times and clocks. The
// cluster status, the metrics and the conditions are built from them.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { PeerReport, PeerReportSchema } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import type {
  ArchiveStatus,
  ClusterNodeSchema,
  ContinuousBackupStatus,
  DiskForecast,
} from "@corvo/gen/corvo/v1/cluster_pb.js";
import type { Condition } from "@corvo/gen/corvo/v1/condition_pb.js";
import type { Clock } from "@corvo/protocol";
import { diskSpace } from "@corvo/storage";
import { freeBytesOf } from "../util/free-space.js";
import { timestamp } from "../util/messages.js";
import { RecentTimes } from "../util/recent-times.js";
import { detach } from "../util/uncaught.js";

const rateSpanMs = 10_000;
const diskEveryMs = 10_000;

type NodeFacts = Pick<
  MessageInitShape<typeof ClusterNodeSchema>,
  | "appliedIndex"
  | "entriesPerSecond"
  | "roundTripUs"
  | "syncP50Us"
  | "syncP99Us"
  | "diskFreeBytes"
  | "diskBytes"
  | "snapshotAt"
  | "clockOffsetMs"
  | "heardAt"
  | "copiedBytes"
  | "copyTotalBytes"
  | "certificateExpiresAt"
  | "diskForecast"
  | "archive"
  | "continuousBackup"
>;
type OwnReport = Pick<
  MessageInitShape<typeof PeerReportSchema>,
  | "appliedIndex"
  | "wallTimeMs"
  | "diskFreeBytes"
  | "diskBytes"
  | "sentUs"
  | "echoes"
  | "diskForecast"
  | "archive"
  | "snapshotAtMs"
  | "backupAtMs"
  | "continuousBackup"
  | "conditions"
  | "certificateExpiresMs"
  | "syncP50Us"
  | "syncP99Us"
>;

interface ReportedNode {
  pace: RateMeter;
  report: PeerReport;
  lastSeenMs: number;
  lastSeenUs: bigint;
  /** The most recently measured round-trip times to the node, in microseconds. */
  trips: bigint[];
}

/**
 * The number of round-trip times that are kept for each node. The cluster status reports the shortest of them, because
 * event loop delays can inflate a measurement but never shorten it.
 */
const tripsKept = 8;
const nowUs = (clock: Clock): bigint => BigInt(Math.round(clock.monotonicMs() * 1000));
const timeOf = (ms: bigint | undefined) => (ms ? timestamp(Number(ms)) : undefined);

/** Measures how fast a counter grows, as a moving average over about ten seconds. */
export class RateMeter {
  perSecond = 0;
  private last: { index: number; ms: number } | undefined;

  seen(index: number, ms: number): void {
    const { last } = this;
    const passedMs = ms - (last?.ms ?? ms);
    if (last !== undefined && passedMs < 500) return;
    this.last = { index, ms };
    if (last === undefined) return;
    const now = Math.max(0, index - last.index) / (passedMs / 1000);
    const weight = 1 - Math.exp(-passedMs / rateSpanMs);
    this.perSecond += (now - this.perSecond) * weight;
  }
}

/** Holds the latest report of each other node, and builds this node's own report. */
export class NodeReports {
  /** The time of the latest backup by any node, in Unix milliseconds, or 0 if no backup is known. */
  backupMs = 0;
  /** Called when `backupMs` has changed. */
  onBackup = async (): Promise<void> => {};
  /** When this node wrote its last snapshot, in Unix milliseconds. */
  snapshotMs = () => 0;
  /** When this node's TLS certificate expires, in Unix milliseconds, or 0 without TLS. */
  certificateExpiresMs = () => 0;
  /** Returns the damage and the repairs in the archives of this node's shards. */
  archive = (): ArchiveStatus | undefined => undefined;
  /** The state of this node's continuous backup, if it has one. */
  continuousBackup = (): ContinuousBackupStatus | undefined => undefined;
  /** Returns the conditions that only this node can see. */
  conditions = (): Condition[] => [];
  /** How many bytes this process could still write to the data disk when it last looked, or why it could not look. */
  writable: number | Error = Number.POSITIVE_INFINITY;
  /** The retention period that this node last read from its continuous backup, in milliseconds, or 0 if it has none. */
  backupRetentionMs = 0;
  /** The latest forecast for this node's disk. */
  diskForecast: DiskForecast | undefined;
  /** The durations of the recent log syncs in all of this node's shards. */
  readonly syncTimes = new RecentTimes();
  private readonly nodes = new Map<number, ReportedNode>();
  private readonly bootIds = new Map<number, string>();
  private readonly ownPace = new RateMeter();
  private disk = { freeBytes: 0n, bytes: 0n, atMs: Number.NEGATIVE_INFINITY };

  /** `member` is this node's Raft ID, or 0 on a standalone server that cannot be part of a cluster. */
  constructor(
    private readonly dataDir: string,
    private readonly clock: Clock,
    private readonly member = 0,
  ) {}

  /** Handles a new connection from another node. If that node has restarted, its earlier report is discarded. */
  onHelloReceived(id: number, bootId: Uint8Array): void {
    const text = Buffer.from(bootId).toString("hex");
    if (this.bootIds.get(id) !== text) this.nodes.delete(id);
    this.bootIds.set(id, text);
  }

  /** Records a report of another node. `nowMs` is this node's wall clock. */
  observe(id: number, report: PeerReport, nowMs: number): void {
    const known = this.nodes.get(id);
    // The same report arrives on every connection to that node, so duplicates are ignored.
    if (known !== undefined && report.sentUs !== 0n && known.report.sentUs === report.sentUs) return;
    const pace = known?.pace ?? new RateMeter();
    pace.seen(Number(report.appliedIndex), nowMs);
    const lastSeenUs = nowUs(this.clock);
    const echo = report.echoes.find(({ member: raftId }) => Number(raftId) === this.member);
    const trip = echo && lastSeenUs - echo.sentUs - echo.heldUs;
    const trips = [...(trip !== undefined && trip > 0n ? [trip] : []), ...(known?.trips ?? [])].slice(0, tripsKept);
    this.nodes.set(id, { pace, report, lastSeenMs: nowMs, lastSeenUs, trips });
    // A backup time in the future comes from a wrong clock. It is ignored, because it would make the last backup look
    // recent even after backups have stopped.
    const backupMs = Number(report.backupAtMs);
    if (backupMs > this.backupMs && backupMs <= nowMs) detach("recording a backup", this.noteBackup(backupMs));
  }

  /** Returns the report that this node sends to the others. */
  own(appliedIndex: number, nowMs: number): OwnReport {
    const { diskFreeBytes, diskBytes, syncP50Us, syncP99Us, archive } = this.ofSelf(appliedIndex, nowMs);
    const sentUs = nowUs(this.clock);
    return {
      appliedIndex: BigInt(appliedIndex),
      wallTimeMs: BigInt(nowMs),
      diskFreeBytes,
      diskBytes,
      sentUs,
      echoes: [...this.nodes].map(([id, { report, lastSeenUs }]) => ({
        member: BigInt(id),
        sentUs: report.sentUs,
        heldUs: sentUs - lastSeenUs,
      })),
      archive,
      conditions: this.conditions(),
      continuousBackup: this.continuousBackup(),
      diskForecast: this.diskForecast,
      snapshotAtMs: BigInt(this.snapshotMs()),
      certificateExpiresMs: BigInt(this.certificateExpiresMs()),
      backupAtMs: BigInt(this.backupMs),
      syncP50Us: Number(syncP50Us),
      syncP99Us: Number(syncP99Us),
    };
  }

  /** Records that a backup was completed, on this node or on another one. */
  noteBackup(atMs: number): Promise<void> {
    this.backupMs = atMs;
    return this.onBackup();
  }

  /**
   * Reports whether another node is still starting or lags behind the leader. A node that has not sent a report yet
   * counts as behind.
   */
  isBehind(id: number): boolean {
    return this.nodes.get(id)?.report.behind !== false;
  }

  /** Returns the conditions that another node has last reported about itself. */
  conditionsOf(id: number): Condition[] {
    return this.nodes.get(id)?.report.conditions ?? [];
  }

  /** Returns how far each node is behind, by its name, as the leader with this ID has last reported. */
  lagsFrom(leaderId: number): Map<string, number> {
    const lags = this.nodes.get(leaderId)?.report.lags ?? {};
    return new Map(Object.entries(lags).map(([name, lag]) => [name, Number(lag)]));
  }

  /** Returns the status fields of another node, or an empty object if it has not reported. */
  of(id: number): NodeFacts {
    const known = this.nodes.get(id);
    if (known === undefined) return {};
    const { pace, report, lastSeenMs, trips } = known;
    const { appliedIndex, diskFreeBytes, diskBytes, wallTimeMs } = report;
    const roundTripUs = trips.reduce((least, trip) => (trip < least ? trip : least), trips[0] ?? 0n);
    const entriesPerSecond = Math.round(pace.perSecond * 10) / 10;
    const clockOffsetMs = wallTimeMs - BigInt(lastSeenMs);
    return {
      appliedIndex,
      entriesPerSecond,
      roundTripUs,
      syncP50Us: BigInt(report.syncP50Us),
      syncP99Us: BigInt(report.syncP99Us),
      diskFreeBytes,
      diskBytes,
      archive: report.archive,
      continuousBackup: report.continuousBackup,
      diskForecast: report.diskForecast,
      snapshotAt: timeOf(report.snapshotAtMs),
      clockOffsetMs,
      certificateExpiresAt: timeOf(report.certificateExpiresMs),
      copiedBytes: report.copiedBytes,
      copyTotalBytes: report.copyTotalBytes,
      heardAt: timestamp(lastSeenMs),
    };
  }

  /**
   * Returns the status fields of this node. Call it regularly, because each call also samples the applied index to
   * compute how many entries this node applies per second.
   */
  ofSelf(appliedIndex: number, nowMs: number): NodeFacts {
    this.ownPace.seen(appliedIndex, nowMs);
    this.refreshDisk(nowMs);
    const entriesPerSecond = Math.round(this.ownPace.perSecond * 10) / 10;
    const { freeBytes: diskFreeBytes, bytes: diskBytes } = this.disk;
    const snapshotAt = timeOf(BigInt(this.snapshotMs()));
    const syncP50Us = BigInt(Math.round(this.syncTimes.median(this.clock.monotonicMs()) * 1000));
    const syncP99Us = BigInt(Math.round(this.syncTimes.p99(this.clock.monotonicMs()) * 1000));
    return {
      appliedIndex: BigInt(appliedIndex),
      entriesPerSecond,
      syncP50Us,
      syncP99Us,
      diskFreeBytes,
      diskBytes,
      snapshotAt,
      certificateExpiresAt: timeOf(BigInt(this.certificateExpiresMs())),
      archive: this.archive(),
      continuousBackup: this.continuousBackup(),
      diskForecast: this.diskForecast,
    };
  }

  /**
   * Returns the free and total bytes of the data disk, which is measured at most every 10 seconds. Both numbers are 0
   * before the first measurement.
   */
  diskSpace(): { freeBytes: number; totalBytes: number } {
    this.refreshDisk(this.clock.nowMs());
    return { freeBytes: Number(this.disk.freeBytes), totalBytes: Number(this.disk.bytes) };
  }

  private refreshDisk(nowMs: number): void {
    if (nowMs - this.disk.atMs > diskEveryMs) detach("measuring the free disk space", this.readDisk(nowMs));
  }

  async measureWritable(): Promise<void> {
    this.writable = await freeBytesOf(this.dataDir).catch((cause: Error) => cause);
  }

  /** Measures the data disk now. */
  async readDisk(nowMs: number): Promise<void> {
    this.disk.atMs = nowMs;
    // If the disk cannot be measured, `writable` has the error.
    const [space] = await Promise.all([diskSpace(this.dataDir).catch(() => undefined), this.measureWritable()]);
    if (space) this.disk = { freeBytes: BigInt(space.freeBytes), bytes: BigInt(space.totalBytes), atMs: nowMs };
  }
}
