// Shard 0 stores the data that all shards need: API keys, roles, sessions, and the assignment of namespaces to shards.
// Every node reads this data from its own replica of shard 0, which can lag behind the leader. This file limits that
// lag, so that a revoked key stops working on all nodes within 5 seconds.
import { sleep, type Verb } from "@corvo/protocol";
import type { Cluster, Leader } from "../cluster/cluster.js";
import { LeaderLease } from "../cluster/leader-lease.js";
import type { Membership } from "../cluster/membership.js";
import { ReadRounds } from "../cluster/read-rounds.js";

/**
 * The maximum time until a change in shard 0, such as revoking an API key, takes effect on every node that is still
 * serving requests.
 */
export const lagMsMax = 5000;
/**
 * A revoked API key must stop working on every node within `lagMsMax`. Stopping its running requests can take one
 * second. This node therefore trusts its replica of shard 0, which stores the keys, for one second less than that
 * (`leaseMs`) after each time it catches up.
 */
const leaseTimes = { leaseMs: lagMsMax - 1000, renewMs: 500 };
const catchUpMsMax = 500;
const pollMs = 25;

/**
 * Tracks whether this node's replica of shard 0, the shard that stores the API keys, is up to date. It does so by
 * regularly catching up with that shard's leader.
 */
export class FirstShardCopy {
  private readonly lease: LeaderLease;
  private readonly rounds: ReadRounds;

  constructor(readonly membership: Pick<Membership, "clock" | "confirm" | "hasPeers" | "isRecent">) {
    this.lease = new LeaderLease(membership.clock, (timeoutMs) => membership.confirm(timeoutMs), leaseTimes);
    this.rounds = new ReadRounds(membership.clock, () => this.lease.ask(catchUpMsMax));
    this.applied();
  }

  /**
   * Call this after each log entry that shard 0 applies, because the entry may have added or removed nodes. While there
   * are other nodes, this node regularly checks that it has caught up with the leader of shard 0.
   */
  applied(): void {
    this.lease.follow(this.membership.hasPeers);
  }

  /**
   * The monotonic time until which this node's copy of the API keys (in shard 0) is fresh enough to authenticate
   * callers.
   */
  get currentUntilMs(): number {
    return this.membership.hasPeers ? this.lease.untilMs : Number.POSITIVE_INFINITY;
  }

  get isCurrent(): boolean {
    return this.membership.clock.monotonicMs() < this.currentUntilMs;
  }

  /** Waits until this node has applied all acknowledged entries of shard 0. Returns false if shard 0 has no leader. */
  async catchUp(isWanted?: () => boolean): Promise<boolean> {
    return !this.membership.hasPeers || this.rounds.wait(isWanted);
  }

  close(): void {
    this.lease.stop();
  }
}

/**
 * Implements `Cluster` for every shard except shard 0. A node acts as the leader of such a shard only while its replica
 * of shard 0 is current, because it needs the API keys in shard 0 to authenticate callers.
 */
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
    // This node may act as the leader only while its leader lease is valid and its copy of shard 0 is known to be
    // current. If this shard has no other nodes, which can happen after an interrupted join, it needs no leader lease.
    return Math.min(this.own.hasPeers ? this.own.leadsUntilMs : Number.POSITIVE_INFINITY, this.first.currentUntilMs);
  }

  /**
   * Whether this node may have missed changes to the API keys (stored in shard 0) while this shard still has a leader
   * and receives new data. The node must not serve even stale reads then, because a revoked key could read data that
   * was written after its revocation.
   */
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

  get isFrozen(): boolean {
    return this.own.isFrozen;
  }

  lacksLevelFor(verb: Verb): boolean {
    return this.own.lacksLevelFor(verb);
  }
}
