// Transfers leadership away from an unhealthy leader. A leader is unhealthy if its disk is full or slow, or if other
// nodes cannot connect to it and therefore cannot forward requests.
import type { PeerReport } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import type { Clock } from "@corvo/protocol";
import type { Peers } from "@corvo/raft";
import type { LogCounters, SpaceReserve } from "@corvo/storage";
import { type MainThread, SyncSpeed, watchEventLoop } from "./sync-speed.js";

const checkMs = 1000;
/**
 * A fault must last this long before leadership is transferred, because a leader change disrupts clients more than a
 * brief fault does.
 */
const lastingMs = 3000;
/** A disk counts as too slow if a sync takes this long, regardless of how fast the other nodes' disks are. */
const slowSyncMs = 1000;
/**
 * A disk also counts as too slow if its syncs take at least `noticeableSyncMs`, and are `slowerFactor` times slower
 * than the syncs on other nodes.
 */
const noticeableSyncMs = 100;
const slowerFactor = 5;
/** Another node's report is ignored once it is this old. Nodes report every second. */
const reportMsMax = 3000;
/**
 * The minimum time between two leadership transfers, so that unhealthy nodes do not keep passing leadership to each
 * other.
 */
const pauseMs = 60_000;
/**
 * After a node has given up leadership because it was unhealthy, load balancing does not make it the leader of any
 * shard for this long. The node may look healthy as a follower, because some faults appear only on a leader.
 */
const resignedMs = 5 * 60_000;

type Report = Pick<PeerReport, "diskFull" | "slowestSyncUs"> & Partial<Pick<PeerReport, "resigned" | "typicalSyncUs">>;

export interface LeaderHealthOptions {
  clock: Clock;
  peers: Pick<Peers, "isConnected" | "isCalledBy">;
  space: Pick<SpaceReserve, "pressure">;
  syncs: Pick<LogCounters, "syncMsLast" | "syncMsSum" | "syncs" | "syncingSinceMs">;
  /** Measures how busy the main thread is. If this is omitted, the event loop of this process is measured. */
  mainThread?: MainThread;
  /** Returns the IDs of the other voters if this node is the leader, and otherwise undefined. */
  followers: () => readonly number[] | undefined;
  handOver: (to: number, why: string) => void;
  isDrained: (id: number) => boolean;
  hasCaughtUp: (id: number) => boolean;
}

/** Checks this node's health once a second, and tracks which other nodes are healthy enough to take over from it. */
export class LeaderHealth {
  private readonly reports = new Map<number, { atMs: number; isFit: boolean; resigned: boolean; syncMs: number }>();
  private readonly speed: SyncSpeed;
  private syncsSeen = 0;
  private slowSyncs = 0;
  /** The leader's current fault, and the monotonic time at which it began. */
  private fault: { why: string; sinceMs: number } | undefined;
  private pauseUntilMs = 0;
  private resignedUntilMs = 0;
  private readonly cancel: () => void;

  constructor(private readonly options: LeaderHealthOptions) {
    const { mainThread = watchEventLoop() } = options;
    this.speed = new SyncSpeed(options.syncs, mainThread);
    let cancel = (): void => {};
    const later = (): void => {
      cancel = options.clock.after(checkMs, () => {
        this.check();
        later();
      });
    };
    later();
    this.cancel = () => {
      cancel();
      mainThread.stop?.();
    };
  }

  stop(): void {
    this.cancel();
  }

  /** Records the health that another node has reported. */
  observe(from: number, { diskFull, slowestSyncUs, resigned = false, typicalSyncUs = 0n }: Report): void {
    const isFit = !diskFull && slowestSyncUs < slowSyncMs * 1000;
    this.reports.set(from, {
      atMs: this.options.clock.monotonicMs(),
      isFit,
      resigned,
      syncMs: Number(typicalSyncUs) / 1000,
    });
  }

  /** Whether this node has recently given up leadership because it was unhealthy. */
  get hasResigned(): boolean {
    return this.options.clock.monotonicMs() < this.resignedUntilMs;
  }

  /** Whether this node is healthy enough to lead more shards. */
  get mayLead(): boolean {
    return !this.hasResigned && this.options.space.pressure === "none" && this.slowSyncUs === 0;
  }

  /** Reports whether another node is healthy enough to lead more shards, according to its reports. */
  otherMayLead(id: number): boolean {
    return this.isFit(id, this.options.clock.monotonicMs()) && this.reports.get(id)?.resigned === false;
  }

  /** The duration of the current or last sync in microseconds if it is slow, and otherwise 0. */
  get slowSyncUs(): number {
    if (this.hangsMs >= slowSyncMs) return Math.round(this.hangsMs * 1000);
    return this.slowSyncs > 0 ? Math.round(this.options.syncs.syncMsLast * 1000) : 0;
  }

  /**
   * This node's median time for a disk sync in microseconds, or 0 if it is unknown. The leader uses this value to
   * compare its own disk with this node's disk.
   */
  get typicalSyncUs(): bigint {
    return BigInt(Math.ceil(this.speed.typicalMs * 1000));
  }

  /** How long the disk sync that is currently in progress has been running, in milliseconds. */
  private get hangsMs(): number {
    const { clock, syncs } = this.options;
    return syncs.syncingSinceMs === undefined ? 0 : clock.monotonicMs() - syncs.syncingSinceMs;
  }

  private check(): void {
    const { clock, followers, handOver } = this.options;
    const nowMs = clock.monotonicMs();
    this.countSyncs();
    this.speed.sample();
    // A node that has given up leadership may not lead again for a while. Extend that period as long as its disk is far
    // slower than another node's, so that load balancing does not make it a leader again.
    if (this.hasResigned && [...this.reports.keys()].some((id) => this.isFarFaster(id)))
      this.resignedUntilMs = nowMs + resignedMs;
    const others = followers();
    const why = others && this.whatIsWrong(others);
    if (why === undefined || why !== this.fault?.why)
      this.fault = why === undefined ? undefined : { why, sinceMs: nowMs };
    if (this.fault === undefined || nowMs - this.fault.sinceMs < lastingMs || nowMs < this.pauseUntilMs) return;
    const fit = others?.filter((id) => this.isFit(id, nowMs) && !this.options.isDrained(id));
    const ready = fit?.filter(this.options.hasCaughtUp);
    // Normally the new leader must have caught up with the log. If this node's disk hangs, the followers may never
    // catch up, so any healthy follower is accepted as a last resort.
    const lastResort = this.hangsMs >= slowSyncMs ? fit?.[0] : undefined;
    const successor = ready?.find((id) => this.isFarFaster(id)) ?? ready?.[0] ?? lastResort;
    if (successor === undefined) return;
    this.pauseUntilMs = nowMs + pauseMs;
    this.resignedUntilMs = nowMs + resignedMs;
    handOver(successor, this.fault.why);
  }

  /**
   * Updates `slowSyncs`, the number of consecutive health checks that have found a newly finished disk sync to be slow.
   */
  private countSyncs(): void {
    const { syncs, syncMsLast } = this.options.syncs;
    if (syncMsLast < slowSyncMs) this.slowSyncs = 0;
    else if (syncs > this.syncsSeen) this.slowSyncs++;
    this.syncsSeen = syncs;
  }

  private whatIsWrong(others: readonly number[]): string | undefined {
    const { space, peers } = this.options;
    if (space.pressure !== "none") return "its disk is full";
    if (this.slowSyncs > 1 || this.hangsMs >= slowSyncMs) return "its disk takes more than a second to sync";
    const oneWayPeers = others.filter((id) => peers.isConnected(id) && !peers.isCalledBy(id));
    if (oneWayPeers.length > 0 && oneWayPeers.length * 2 >= others.length) return "other nodes cannot connect to it";
    // Giving up leadership speeds up writes only if the nodes with faster disks form a majority without this node.
    const faster = others.filter((id) => this.isFarFaster(id));
    if (faster.length * 2 > others.length + 1 && !faster.every(this.options.isDrained))
      return "its disk is far slower than those of the other nodes";
    return undefined;
  }

  /**
   * Reports whether another node's disk is far faster than this node's. Returns false for a node that has recently
   * given up leadership because it was unhealthy, since its disk may be fast only while it is a follower.
   */
  private isFarFaster(id: number): boolean {
    const otherMs = this.reports.get(id)?.syncMs ?? 0;
    return (
      otherMs > 0 && this.otherMayLead(id) && this.speed.leastMs >= Math.max(noticeableSyncMs, slowerFactor * otherMs)
    );
  }

  private isFit(id: number, nowMs: number): boolean {
    const report = this.reports.get(id);
    return report?.isFit === true && nowMs - report.atMs < reportMsMax && this.options.peers.isConnected(id);
  }
}
