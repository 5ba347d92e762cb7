// Shard 0 stores what all shards need: keys, roles, sessions, and the shard of each namespace. Every node reads these from
// its own replica of shard 0, which can lag behind. This file bounds that lag, so that a revoked key stops working on all
// nodes within 5 s.
import { sleep } from "@corvo/protocol";
import type { Cluster, Leader } from "../cluster/cluster.js";
import { LeaderLease } from "../cluster/leader-lease.js";
import type { Membership } from "../cluster/membership.js";
import { ReadRounds } from "../cluster/read-rounds.js";

/** A change in shard 0 takes effect on every node that still serves after this time. */
export const lagMsMax = 5000;
/** Open calls are checked once a second, so the lease is a second shorter than the promise. */
const leaseTimes = { leaseMs: lagMsMax - 1000, renewMs: 500 };
const catchUpMsMax = 500;
const pollMs = 25;

/** Knows how current this node's replica of shard 0 is. */
export class FirstShardCopy {
  private readonly lease: LeaderLease;
  private readonly rounds: ReadRounds;

  constructor(readonly membership: Pick<Membership, "clock" | "confirm" | "hasPeers" | "isRecent">) {
    this.lease = new LeaderLease(membership.clock, (timeoutMs) => membership.confirm(timeoutMs), leaseTimes);
    this.rounds = new ReadRounds(membership.clock, () => this.lease.ask(catchUpMsMax));
    this.applied();
  }

  /** Call it after each entry of shard 0, which can add or remove the other nodes. */
  applied(): void {
    this.lease.follow(this.membership.hasPeers);
  }

  /** The monotonic time until which the replica is current enough to authenticate callers. */
  get currentUntilMs(): number {
    return this.membership.hasPeers ? this.lease.untilMs : Number.POSITIVE_INFINITY;
  }

  get isCurrent(): boolean {
    return this.membership.clock.monotonicMs() < this.currentUntilMs;
  }

  /** Waits until the replica has everything that was acknowledged before. Returns false if shard 0 has no leader. */
  async catchUp(isWanted?: () => boolean): Promise<boolean> {
    return !this.membership.hasPeers || this.rounds.wait(isWanted);
  }

  close(): void {
    this.lease.stop();
  }
}

/** The cluster of a shard other than 0. Its leader serves only while its node's replica of shard 0 is current. */
export class DependentCluster implements Cluster {
  constructor(
    private readonly own: Membership,
    private readonly first: FirstShardCopy,
  ) {}

  get clock() {
    return this.own.clock;
  }
  get http() {
    return this.own.http;
  }
  get hasPeers(): boolean {
    return this.own.hasPeers;
  }
  get leader(): Leader | undefined {
    return this.own.leader;
  }
  get leads(): boolean {
    return this.own.leads && this.first.isCurrent;
  }
  get takesWrites(): boolean {
    return this.own.takesWrites && this.first.isCurrent;
  }
  get leadsUntilMs(): number {
    // After an interrupted join, shard 0 can have another node while this shard has none, and so needs no lease.
    return Math.min(this.own.hasPeers ? this.own.leadsUntilMs : Number.POSITIVE_INFINITY, this.first.currentUntilMs);
  }

  /** Reports whether the shard has a leader, so that its data change, while this node may miss changes of keys. */
  get hasOutdatedKeys(): boolean {
    return this.own.leader !== undefined && !this.first.isCurrent;
  }

  get isRecent(): boolean {
    return this.own.isRecent && this.first.membership.isRecent && !this.hasOutdatedKeys;
  }

  async whenLeader(timeoutMs: number, isWanted = () => true): Promise<Leader | undefined> {
    const untilMs = this.clock.monotonicMs() + timeoutMs;
    for (;;) {
      const leader = await this.own.whenLeader(untilMs - this.clock.monotonicMs(), isWanted);
      if (leader === undefined || !this.own.leads || this.first.isCurrent) return leader;
      if (this.clock.monotonicMs() >= untilMs || !isWanted()) return undefined;
      await sleep(this.clock, pollMs);
    }
  }

  confirm(timeoutMs: number): Promise<boolean> {
    return this.own.confirm(timeoutMs);
  }
}
