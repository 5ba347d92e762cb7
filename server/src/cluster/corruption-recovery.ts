// Recovers from a corrupt log or state on a running node: the node rejoins the cluster under a new Raft ID and copies the state
// from the leader. This file detects the need and restarts the node, rejoin.ts runs during the next start, and
// readmit.ts is the leader's side.
import { Diverged } from "@corvo/raft";
import type { Log } from "../util/log.js";
import type { ClusterFile, ClusterFileStore } from "./cluster-file.js";
import { damageIn, logDamage } from "./damage.js";
import type { Membership } from "./membership.js";
import { randomRaftId } from "./node-info.js";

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
   * The replica has stopped for this reason. Returns false if the process must end. Otherwise this node starts again, either to replace its
   * damaged data with that of the others, or to wait for an operator because it has diverged.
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
   * Call this when the cluster no longer has a node with this ID. Returns true if that is because it is rejoining under
   * a new ID.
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

  /** Leaves a note for the next start in the cluster file, and starts again. */
  private restartWith(note: Partial<ClusterFile>): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.fallSilent();
    this.file.change(note).then(this.reopen, this.onFatal);
  }
}
