// Recovers from corruption on a running node: the node rejoins the cluster under a new Raft ID and copies the state
// from the leader. This file detects the need and restarts the node, rejoin.ts runs during the next start, and
// readmit.ts is the leader's side.
import type { Clock } from "@corvo/protocol";
import { Diverged } from "@corvo/raft";
import type { NodeInfo } from "@corvo/replica";
import type { Log } from "../util/log.js";
import type { ClusterFile, ClusterFileStore } from "./cluster-file.js";
import { damageIn, damageRunbook, logDamage } from "./damage.js";
import type { Membership } from "./membership.js";
import { randomRaftId } from "./node-info.js";
import { askToRejoin } from "./readmit.js";
import { rejoinsTooOften } from "./rejoin.js";

const pauseMs = 1000;

export class CorruptionRecovery {
  private asks = false;
  private isClosed = false;
  /** Whether the replica has stopped because of corruption and serves no more requests. */
  hasStopped = false;

  constructor(
    private readonly membership: Pick<Membership, "hasPeers" | "http" | "leads" | "leader" | "nodes">,
    private readonly file: ClusterFileStore,
    private readonly facts: () => NodeInfo,
    private readonly log: Log,
    /** Stops sending Raft messages to the other nodes. */
    private readonly fallSilent: () => void,
    /** Restarts the node, which then finds the note to rejoin in its cluster file. */
    private readonly reopen: () => void,
    private readonly onFatal: (cause: Error) => void,
    private readonly clock: Clock,
  ) {}

  /** Whether damage has been found, and this node has not yet started again to repair it. */
  get isDamaged(): boolean {
    return this.asks;
  }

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
   * Call this when a finished job or a large value turns out to be corrupt. The log and the state are intact, so the node keeps voting
   * until the leader lets it rejoin. It does not ask a third time within an hour, because it has to rejoin once the
   * leader accepts.
   */
  readonly archiveDamaged = ({ message: reason }: Error): void => {
    if (this.asks || !this.membership.hasPeers) return;
    this.asks = true;
    this.log.error(
      "jobs in this node's archive are damaged; it will rejoin the cluster and copy the data once the leader accepts it",
      {
        reason,
        runbook: damageRunbook,
        ...(rejoinsTooOften(this.file.content, this.clock.nowMs()) && {
          waits: "this is the third time within an hour; check this machine's disk and memory",
        }),
      },
    );
    this.askLeader(reason).catch(this.onFatal);
  };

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

  private async askLeader(reason: string): Promise<void> {
    const { membership, file } = this;
    const rejoin = { member: randomRaftId(), ...file.content.rejoin, reason, hidden: false };
    await file.change({ rejoin });
    let lastLogged = "";
    const pause = () => new Promise<void>((resolve) => this.clock.after(pauseMs, resolve, { unref: true }));
    for (; !this.isClosed; await pause()) {
      if (rejoinsTooOften(file.content, this.clock.nowMs())) continue;
      const { leader, leads } = membership;
      if (leads) await membership.nodes.handOver();
      if (leads || leader === undefined) continue;
      const facts = this.facts();
      const { clusterId } = file.content;
      const request = { clusterId, former: facts.id, member: { ...facts, id: rejoin.member } };
      const response = await askToRejoin(membership.http, leader.peerAddress, request).catch(() => undefined);
      if (response?.accepted) return this.rejoinCluster(reason);
      if (response === undefined || response.reason === lastLogged) continue;
      lastLogged = response.reason;
      this.log.warn("the leader has not allowed this node to rejoin yet", { waits: lastLogged });
    }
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
