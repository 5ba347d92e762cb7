import { sleep } from "@corvo/protocol";
import type { Cluster, Leader } from "../cluster/cluster.js";
import type { InGroup } from "../cluster/in-group.js";
import type { Membership } from "../cluster/membership.js";

const confirmMs = 500;
const pauseMs = 25;

/**
 * A cluster with several shards, each of which has a leader of its own. The leader of the first one answers all calls: it
 * has the state of all shards, and brings commands to their leaders.
 */
export class ShardedCluster implements Cluster {
  /** This node leads the first shard, and its state of all shards contains what was acknowledged before. */
  private isComplete = false;
  /** Identifies the current period of leadership. It is undefined while this node does not lead. */
  private leading: symbol | undefined;
  private isStopped = false;

  /** `begin`: called each time when this node begins to answer calls. Rejects if it cannot yet. */
  constructor(
    private readonly first: Membership,
    private readonly all: readonly InGroup[],
    private readonly begin: () => Promise<void>,
  ) {}

  /** Call it after each entry that the first shard has applied. */
  follow(): void {
    const leads = this.first.leads && !this.isStopped;
    if (leads === (this.leading !== undefined)) return;
    this.isComplete = false;
    this.leading = leads ? Symbol() : undefined;
    if (this.leading !== undefined) void this.prepare(this.leading);
  }

  private async prepare(leading: symbol): Promise<void> {
    while (this.leading === leading) {
      const isReady =
        (await this.confirm(confirmMs)) &&
        (await this.begin().then(
          () => true,
          () => false,
        ));
      if (isReady && this.leading === leading) {
        this.isComplete = true;
        return;
      }
      await sleep(this.clock, pauseMs);
    }
  }

  /** This node answers no more calls. */
  stop(): void {
    this.isStopped = true;
    this.follow();
  }

  get clock() {
    return this.first.clock;
  }
  get http() {
    return this.first.http;
  }
  get hasPeers(): boolean {
    return this.first.hasPeers;
  }
  get leads(): boolean {
    return this.isComplete && this.first.leads;
  }
  get takesWrites(): boolean {
    return this.isComplete && this.first.takesWrites;
  }
  get leadsUntilMs(): number {
    return this.first.leadsUntilMs;
  }
  get leader(): Leader | undefined {
    return this.first.leader;
  }

  async whenLeader(timeoutMs: number, isWanted = () => true): Promise<Leader | undefined> {
    const untilMs = this.clock.monotonicMs() + timeoutMs;
    for (;;) {
      const leader = await this.first.whenLeader(untilMs - this.clock.monotonicMs(), isWanted);
      if (leader === undefined || !this.first.leads || this.isComplete) return leader;
      if (this.clock.monotonicMs() >= untilMs || !isWanted()) return undefined;
      await sleep(this.clock, pauseMs);
    }
  }

  get isRecent(): boolean {
    return this.all.every((one) => one.isRecent);
  }

  async confirm(timeoutMs: number): Promise<boolean> {
    return (await Promise.all(this.all.map((one) => one.confirm(timeoutMs)))).every((confirmed) => confirmed);
  }
}
