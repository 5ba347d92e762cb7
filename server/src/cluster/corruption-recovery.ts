// Recovers from a corrupt log or state on a running node: the node rejoins the cluster under a new Raft ID and copies the state
// from the leader. This file detects the need and restarts the node, rejoin.ts runs during the next start, and
// readmit.ts is the leader's side.
import { Diverged } from "@corvo/raft";
import type { Log } from "../util/log.js";
import type { ClusterFile, ClusterFileStore } from "./cluster-file.js";
import { damageIn, logDamage } from "./damage.js";
import type { Membership } from "./membership.js";
import { randomRaftId } from "./node-info.js";

/** Restarts a running node so that it can rejoin the cluster, when its replica has stopped because of corruption. */
export class CorruptionRecovery {
  private isClosed = false;
  /** Whether the replica has stopped because of corruption and serves no more requests. */
  hasStopped = false;

  constructor(
    private readonly membership: Pick<Membership, "hasPeers">,
    private readonly file: ClusterFileStore,
    private readonly log: Log,
    /** Stops sending Raft messages to the other nodes. */
    private readonly fallSilent: () => void,
    /** Restarts the node, which then finds the note to rejoin in its cluster file. */
    private readonly reopen: () => void,
    private readonly onFatal: (cause: Error) => void,
  ) {}

  /**
   * Handles the error that has stopped the replica. Returns false if the process must exit. Otherwise the node
   * restarts, either to replace its damaged data with a copy from the leader, or to wait for an operator because it has
   * diverged.
   */
  recover(cause: unknown): boolean {
    if (cause instanceof Diverged) {
      this.hasStopped = true;
      this.restartWith({ diverged: cause.message });
      return true;
    }
    const reason = this.membership.hasPeers ? damageIn(cause) : undefined;
    if (reason === undefined) return false;
    logDamage(reason, this.log);
    this.hasStopped = true;
    this.rejoinCluster(reason);
    return true;
  }

  /**
   * Handles the news that this node's ID is no longer in the cluster. If the node was already rejoining under a new ID,
   * this restarts it to finish that, and returns true.
   */
  replaced(): boolean {
    const { rejoin } = this.file.content;
    if (rejoin === undefined) return false;
    this.rejoinCluster(rejoin.reason);
    return true;
  }

  close(): void {
    this.isClosed = true;
  }

  private rejoinCluster(reason: string): void {
    this.restartWith({ rejoin: { member: randomRaftId(), ...this.file.content.rejoin, reason, hidden: true } });
  }

  /** Records in the cluster file what the next start has to do, and then restarts the node. */
  private restartWith(note: Partial<ClusterFile>): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.fallSilent();
    this.file.change(note).then(this.reopen, this.onFatal);
  }
}
