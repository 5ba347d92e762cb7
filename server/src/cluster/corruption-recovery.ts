// Recovers a running node whose log or state is corrupt. The node rejoins the cluster under a new Raft ID and copies
// the state from the leader. This file recognizes the corruption and restarts the node. rejoin.ts sends the request to
// rejoin during the next start, and readmit.ts handles that request on the leader.
import { Diverged } from "@corvo/raft";
import type { Log } from "../util/log.js";
import type { ClusterFile, ClusterFileStore } from "./cluster-file.js";
import { damageIn, logDamage } from "./damage.js";
import type { Membership } from "./membership.js";
import { randomRaftId } from "./node-info.js";

/**
 * Handles data corruption that is found while a node is running. It restarts the node, which then rejoins the cluster
 * and gets a fresh copy of the data.
 */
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
    /**
     * Restarts the node. On startup, the node reads its cluster file to learn whether it must rejoin the cluster or
     * wait for an operator.
     */
    private readonly reopen: () => void,
    private readonly onFatal: (cause: Error) => void,
  ) {}

  /**
   * Tries to recover from the error that has stopped the replica, by restarting the node. Returns false if the node
   * cannot recover and the process must exit. If the node's data is damaged, the restarted node replaces it with a copy
   * from the leader. If the node has committed entries that the leader lacks (`Diverged`), it waits for an operator
   * instead.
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
   * Call this when this node learns that its Raft ID was removed from the cluster. If the node had asked to rejoin
   * under a new ID, the removal is expected, so this restarts the node to finish rejoining and returns true.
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

  /** Restarts the node, after saving `note` in `cluster.json` to tell the next start what to do. */
  private restartWith(note: Partial<ClusterFile>): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.fallSilent();
    this.file.change(note).then(this.reopen, this.onFatal);
  }
}
