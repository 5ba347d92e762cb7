// Manages this node's membership in the Raft group of one shard. The `Membership` class owns the connections to the
// other nodes and tracks the leader. It also sets up snapshot transfers, the leader's lease and health checks, and the
// recovery from corruption.
import { randomBytes } from "node:crypto";
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  type PeerGoodbye,
  type PeerHello,
  type PeerReportSchema,
  PeerGoodbye_Reason as Reason,
} from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import type { Verb } from "@corvo/protocol";
import { type Network, Peers, type Self, type SnapshotWanted, TlsLinks, Watch } from "@corvo/raft";
import {
  Acknowledgements,
  Agreement,
  ClusterClock,
  ClusterNodes,
  type NodeState,
  type OpenedReplica,
} from "@corvo/replica";
import type { Storage } from "@corvo/storage";
import { isAnyHost, joinHostPort } from "../config/cluster-options.js";
import type { ServerOptions } from "../config/options.js";
import { freeBytesOf } from "../util/free-space.js";
import type { Log } from "../util/log.js";
import { detach } from "../util/uncaught.js";
import { Addresses } from "./addresses.js";
import { serveArchiveRanges } from "./archive-ranges.js";
import type { Cluster } from "./cluster.js";
import { type ClusterFile, ClusterFileStore, clusterKeys } from "./cluster-file.js";
import { CorruptionRecovery } from "./corruption-recovery.js";
import { canTakeOver, handOverWhileDrained } from "./drain.js";
import { Elections } from "./elections.js";
import { reportedLags } from "./group-facts.js";
import type { Neighbor } from "./identity.js";
import { Lag } from "./lag.js";
import { LeaderHealth } from "./leader-health.js";
import { LeaderLease, LeaderLeaseTimes } from "./leader-lease.js";
import { acceptChanges } from "./membership-changes.js";
import { defaultClientUrl, describeBuild, nodeInfoOf } from "./node-info.js";
import { NodeReports } from "./node-reports.js";
import { PeerHttp } from "./peer-http.js";
import { isPeerAddress } from "./peer-input.js";
import { readmit } from "./readmit.js";
import { SharedPoll } from "./shared-poll.js";
import { SnapshotTransfers } from "./snapshot-transfer.js";

/** The error for a node that the other nodes reject because its version of Corvo is too old for the cluster. */
export class NodeTooOld extends Error {
  override name = "NodeTooOld";
}

/** Thrown if the node must start again, because it received a snapshot or found corrupt data while it was starting. */
export class MustReopen extends Error {
  override name = "MustReopen";
}

/**
 * This node's connection to the other nodes of one shard. It is created before the shard's replica, which needs its
 * `network`, and becomes fully usable once `begin` has been called with that replica.
 */
export class Membership implements Cluster {
  readonly http: PeerHttp;
  readonly peers: Peers;
  /** Carries Raft's messages. */
  readonly network: Network;
  readonly self: { -readonly [Name in keyof Self]: Self[Name] };
  hasPeers = false;
  /**
   * Resolves when the shard must be reopened, because a snapshot has arrived from the leader or the data is damaged.
   */
  readonly mustReopen: Promise<void>;
  private reopen: () => void = () => {};
  readonly elections = new Elections();
  readonly reports: NodeReports;
  /** The IDs of the nodes that have announced a clean shutdown, and have not connected since. */
  readonly stopped = new Set<number>();
  /**
   * This flag is set shortly before the node restarts to load new data, and it stops all outgoing Raft messages.
   * Otherwise the leader could promote this node to a voter just as the restart makes it unavailable.
   */
  private isLeaving = false;
  readonly fileStore: ClusterFileStore;
  readonly recovery: CorruptionRecovery;
  private opened: OpenedReplica | undefined;
  /**
   * A clock that follows the majority of the voters, so that one node with a wrong clock cannot distort the timestamps
   * in the log.
   */
  readonly clock: ClusterClock;
  private clusterNodes: ClusterNodes | undefined;
  private agreement: Agreement | undefined;
  private acknowledgements: Acknowledgements | undefined;
  /** Sends and receives snapshots. It is undefined until `begin` has been called. */
  copies: SnapshotTransfers | undefined;
  private watch: Watch | undefined;
  private stopDraining: (() => void) | undefined;
  /** Watches the health of this node and its peers. It is undefined until `begin` has been called. */
  health: LeaderHealth | undefined;
  private readonly lag = new Lag();
  private readonly leaderPoll: SharedPoll;
  private readonly lease: LeaderLease;
  private readonly leaseTimes = new LeaderLeaseTimes();
  /** The most recent leader that this node has known. It keeps its value during an election. */
  private lastLeader: NodeState | undefined;
  readonly addresses: Addresses;
  /**
   * This node's `Membership` object for each shard, indexed by shard number. The list is empty until all shards have
   * started.
   */
  inAllShards: readonly Membership[] = [];
  /** Whether the node has finished starting. Until then, it takes part in Raft but reports itself as behind. */
  servesClients = false;
  /** The nodes in `--join` or `--discover` that belong to another cluster. Only shard 0 has them. */
  otherClusters: readonly Neighbor[] = [];
  /** The address of the peer port, once it is open. */
  listensOn: string | undefined;
  /**
   * Returns the version of the state machine's behavior that shard 0 runs, so that this shard can switch to the same
   * version. In shard 0 itself, this field is undefined.
   */
  followsLevel: (() => number) | undefined;

  constructor(
    file: ClusterFile,
    readonly options: ServerOptions,
    private readonly stores: Pick<Storage, "log" | "space" | "identity">,
    private readonly log: Log,
    /** Logs a fatal error and exits the process. */
    private readonly onFatal: (cause: Error | string, message?: string) => void,
    /** The URL at which clients reach this node. */
    clientUrl: string,
  ) {
    this.clock = new ClusterClock(options.clock, file.member, {
      voters: () => this.opened?.raft.nodes.voters ?? [],
      logTimeMs: () => this.opened?.replica.engine.logTimeMs ?? 0,
    });
    this.leaderPoll = new SharedPoll(options.clock, () => this.takesWrites || this.nodes.leader?.id);
    const { electionTimeoutMs } = options.cluster.timing;
    this.leaseTimes.consider(electionTimeoutMs);
    this.lease = new LeaderLease(options.clock, (timeoutMs) => this.confirm(timeoutMs), this.leaseTimes);
    this.fileStore = new ClusterFileStore(options.dataDir, file);
    this.reports = new NodeReports(options.dataDir, options.clock, file.member);
    const keys = clusterKeys(options.cluster.keys, file);
    if (keys.length === 0) throw new Error("This node was set up with --cluster-key. Start it with the same key.");
    const links = new TlsLinks({
      credentials: { keys },
      unprovenMax: options.socketsPerUseMax,
      onError: (address, error) => log.debug("connection to another node failed", { address, error: error.message }),
    });
    this.http = new PeerHttp(links, options.clock);
    const level = (): number => this.opened?.replica.engine.level ?? 1;
    this.self = {
      clusterId: file.clusterId,
      shard: stores.identity.shard,
      shardCount: options.shards,
      id: file.member,
      bootId: randomBytes(16),
      name: options.nodeId,
      peerAddress: options.cluster.peerAddress || file.peerAddress,
      clientUrl,
      ...describeBuild(options),
      electionTimeoutMs,
      settings: options.sharedFlags,
      get engineLevel() {
        return level();
      },
      get wallTimeMs() {
        return BigInt(options.clock.nowMs());
      },
      acknowledgedBy: (id) => this.acknowledgements?.by(id),
    };
    this.peers = new Peers({
      links,
      clock: this.options.clock,
      self: this.self,
      report: () => this.report(),
      hasLeader: () => this.isListedInState && this.opened?.raft.leaderId !== 0,
      onHello: (hello) => this.onHelloReceived(hello),
      onReport: (from, report) => {
        this.reports.observe(from, report, this.options.clock.nowMs());
        this.acknowledgements?.observe(report.acknowledged);
        this.clock.observe(from, Number(report.wallTimeMs));
        this.health?.observe(from, report);
        if (from === this.opened?.raft.leaderId)
          this.lag.observe(Number(report.appliedIndex), this.clock.monotonicMs());
        this.agreement?.compare(from, report.stateHashes);
      },
      onGoodbye: (from, goodbye) => this.onGoodbyeReceived(from, goodbye),
      onBadFrame: (from, error) =>
        log.warn("received an invalid message from another node", { node: this.nameOf(from), error: error.message }),
    });
    this.addresses = new Addresses({
      options,
      shard: stores.identity.shard,
      nodes: () => this.clusterNodes?.all() ?? [],
      hasLeader: () => !this.hasPeers || this.opened?.raft.leaderId !== 0,
      isConnected: (id) => this.peers.isConnected(id),
      changed: () => this.onClusterChanged(),
    });
    this.network = {
      send: (to, frame) => {
        if (!this.isLeaving) this.peers.send(to, frame);
      },
      onMessage: (receive, unreachable) => this.peers.onMessage(receive, unreachable),
    };
    this.mustReopen = new Promise((resolve) => {
      this.reopen = resolve;
    });
    const fallSilent = (): void => {
      this.isLeaving = true;
    };
    this.recovery = new CorruptionRecovery(this, this.fileStore, log, fallSilent, this.reopen, onFatal);
  }

  get file(): ClusterFile {
    return this.fileStore.content;
  }

  /** The nodes of the cluster. This getter throws if `begin` has not been called yet. */
  get nodes(): ClusterNodes {
    if (this.clusterNodes === undefined) throw new Error("this node is still loading its data");
    return this.clusterNodes;
  }

  /**
   * Changes the host in the address that this node advertises to the other nodes. Returns false, and changes nothing,
   * if a flag sets that address.
   */
  async moveTo(host: string): Promise<boolean> {
    const { cluster } = this.options;
    const { peerBind, clientUrl } = cluster;
    if (cluster.peerAddress !== "" || !isAnyHost(peerBind.host)) return false;
    const peerAddress = `${host}:${peerBind.port}`;
    await this.fileStore.change({ peerAddress, peerBind: joinHostPort(peerBind) });
    if (clientUrl === "")
      this.self.clientUrl = defaultClientUrl(this.options, peerAddress, Number(new URL(this.self.clientUrl).port));
    this.self.peerAddress = peerAddress;
    this.log.info("this node now advertises a new address to the other nodes", { advertise: peerAddress });
    this.nodes.announce(nodeInfoOf(this.self));
    return true;
  }

  /** Sends a snapshot to another node. Raft calls this when that node needs entries that the log no longer has. */
  readonly snapshotWanted = (wanted: SnapshotWanted): void => {
    const to = this.clusterNodes?.all().find(({ id }) => id === wanted.to);
    detach("sending a snapshot to another node", this.copies?.send(wanted, to?.peerAddress));
  };

  /**
   * Connects the replica to the other nodes. The peer port is opened if there are other nodes, or if a flag asks for
   * it.
   */
  async begin(opened: OpenedReplica, archive: Storage["archive"]): Promise<void> {
    const { raft, replica } = opened;
    this.opened = opened;
    this.copies = new SnapshotTransfers(
      this.http,
      opened,
      this.log,
      {
        archive,
        freeBytes: () => freeBytesOf(this.options.dataDir),
      },
      this.options.clock,
    );
    this.copies.accept(() => {
      this.isLeaving = true;
    }, this.reopen);
    this.agreement = new Agreement({ replica, raft });
    this.acknowledgements = new Acknowledgements(raft);
    const lastSeenMs = (id: number): number => this.peers.lastSeenMs(id);
    this.clusterNodes = new ClusterNodes({
      replica,
      raft,
      clock: this.options.clock,
      lastSeenMs,
      followsLevel: this.followsLevel,
      onLevelCountdown: (level, leftMs) =>
        this.log.info("all nodes support a higher engine level; you can downgrade only until it rises", {
          engine_level: level,
          rises_at: new Date(this.options.clock.nowMs() + leftMs).toISOString(),
        }),
      isDrained: (name) => this.isDrained(name),
    });
    this.clusterNodes.onChanged = () => this.onClusterChanged();
    this.clusterNodes.announce(nodeInfoOf(this.self));
    readmit(this.http, this.self.clusterId, this.clusterNodes, ({ name }) =>
      this.log.info("accepted a damaged node back into the cluster; sending it a copy of the data", { node: name }),
    );
    serveArchiveRanges(this.http, this.self, opened.repair);
    acceptChanges(this.http, this.clusterNodes);
    this.onClusterChanged();
    if (this.hasPeers || this.options.cluster.peerPortGiven) {
      this.listensOn = await this.peers.listen(joinHostPort(this.options.cluster.peerBind));
    }
    this.watch = new Watch(this.options.clock, raft, this.peers, this.options.cluster.timing.electionTimeoutMs);
    this.health = new LeaderHealth({
      clock: this.options.clock,
      peers: this.peers,
      space: this.stores.space,
      syncs: this.stores.log.counters,
      followers: () => (this.takesWrites ? raft.nodes.voters.filter((id) => id !== this.self.id) : undefined),
      handOver: (to, why) => this.resign(to, why),
      isDrained: (id) => this.isDrained(this.nameOf(id)),
      hasCaughtUp: (id) => canTakeOver(this, id),
    });
    this.stopDraining = handOverWhileDrained(this, this.log);
  }

  /** Reports whether an operator has drained the node with this name. Shard 0 records that for all shards. */
  isDrained(name: string | undefined): boolean {
    return this.inAllShards[0]?.nodes.all().some((node) => node.name === name && node.drained) === true;
  }

  /**
   * Resolves when a leader is known. It gives up after five seconds, so that clients get a response even without one.
   */
  async whenReady(): Promise<void> {
    if (this.hasPeers) await this.whenLeader(startMsMax);
  }

  /** The cluster key to send to a new node. It is empty if all nodes get the key from `--cluster-key`. */
  get keyForNew(): string {
    return this.options.cluster.keys.length > 0 ? "" : this.file.key;
  }

  /**
   * Whether the list of nodes in this node's replicated state includes this node. For a node that has just joined, this
   * is false until the first snapshot arrives from the leader.
   */
  private get isListedInState(): boolean {
    return this.clusterNodes?.all().some(({ id }) => id === this.self.id) === true;
  }

  get leads(): boolean {
    return this.opened?.replica.serving === true;
  }

  get isFrozen(): boolean {
    return this.opened?.replica.frozen !== undefined;
  }

  get takesWrites(): boolean {
    return this.leads && this.opened?.replica.handingOver.isRunning === false;
  }

  get leadsUntilMs(): number {
    return this.lease.untilMs;
  }

  /** Whether this node is receiving its state from the leader, or still waiting for it. */
  get receivesCopy(): boolean {
    return this.copies?.receiving === true || (this.hasPeers && !this.isListedInState);
  }

  /** The progress in bytes of the snapshots that this node is receiving from the leaders, summed over all shards. */
  get copyProgress(): { copiedBytes: bigint; copyTotalBytes: bigint } {
    const sum = (field: "copiedBytes" | "totalBytes"): bigint =>
      BigInt(Math.round(this.inAllShards.reduce((bytes, { copies }) => bytes + (copies?.progress?.[field] || 0), 0)));
    return { copiedBytes: sum("copiedBytes"), copyTotalBytes: sum("totalBytes") };
  }

  /** Whether this node is a follower whose state lags too far behind the leader's (see `Lag`). */
  get isBehind(): boolean {
    const { opened } = this;
    if (opened === undefined || !this.hasPeers || opened.raft.role === "leader") return false;
    return this.lag.isBehind(opened.replica.engine.appliedIndex, this.clock.monotonicMs());
  }

  /** Whether the cluster is new and is still waiting for the number of nodes given in `--expect`. */
  get isForming(): boolean {
    if (this.opened === undefined || this.opened.raft.nodes.voters.length > 1) return false;
    return this.nodes.all().length + this.nodes.removed().size < this.options.cluster.expect;
  }

  get leader(): NodeState | undefined {
    return this.clusterNodes?.leader;
  }

  async whenLeader(timeoutMs: number, isWanted = () => true): Promise<NodeState | undefined> {
    const untilMs = this.clock.monotonicMs() + timeoutMs;
    for (;;) {
      const leader = await this.nodes.whenLeader(Math.min(wantedCheckMs, untilMs - this.clock.monotonicMs()));
      if (leader !== undefined && (leader.id !== this.self.id || this.takesWrites)) return leader;
      if (this.clock.monotonicMs() >= untilMs || !isWanted()) return undefined;
      // If there is a leader at this point, it is this node, which does not accept writes yet. A new leader must first
      // apply an entry of its own term, so wait for that.
      if (leader !== undefined) await this.leaderPoll.changed();
    }
  }

  get isRecent(): boolean {
    const { opened, self } = this;
    if (opened === undefined || this.receivesCopy) return false;
    const { voters } = opened.raft.nodes;
    const lastSeenMs = voters.map((id) => (id === self.id ? this.clock.monotonicMs() : this.peers.lastSeenMs(id)));
    const ofMajority = lastSeenMs.sort((a, b) => b - a)[Math.floor(voters.length / 2)] ?? 0;
    return this.clock.monotonicMs() - ofMajority < recentMsMax;
  }

  async confirm(timeoutMs: number): Promise<boolean> {
    return (await this.opened?.raft.readIndex(timeoutMs)) !== undefined;
  }

  lacksLevelFor(verb: Verb): boolean {
    return this.opened?.replica.level.refusal({ verb, flags: 0, body: noBytes }) !== undefined;
  }

  /**
   * Transfers leadership before this node stops, and keeps serving until another node has taken over. Returns the name
   * of the new leader, or undefined if no node took over.
   */
  async leave(): Promise<string | undefined> {
    if (!(await this.nodes.handOver())) return undefined;
    // The handover starts an election, and this node steps down before the winner is known. Wait briefly to learn which
    // node won.
    return (await this.nodes.whenLeader(this.options.cluster.timing.electionTimeoutMs))?.name;
  }

  private nameOf(id: number | undefined): string | undefined {
    return this.clusterNodes?.all().find((node) => node.id === id)?.name ?? id?.toString();
  }

  /** Transfers leadership to another node because this node is unhealthy. */
  private resign(to: number, reason: string): void {
    const name = this.nameOf(to);
    this.log.warn("this node is unhealthy, so it is transferring leadership to another node", { to: name, reason });
    detach("transferring leadership", this.nodes.handOver(name));
  }

  async close(): Promise<void> {
    this.recovery.close();
    this.watch?.stop();
    this.health?.stop();
    this.stopDraining?.();
    this.addresses.stop();
    this.clusterNodes?.stop();
    this.lease.stop();
    await this.peers.close();
    await this.http.close();
    await this.fileStore.settled();
  }

  /**
   * Updates this node's leader lease and its connections to other nodes. It runs after the leader, the list of nodes or
   * a node's address has changed.
   */
  private onClusterChanged(): void {
    if (this.opened === undefined || this.clusterNodes === undefined) return;
    this.elections.seen(this.opened.raft.leaderId, this.clock.monotonicMs());
    const { voters, learners } = this.opened.raft.nodes;
    const all = this.clusterNodes.all();
    this.hasPeers = [...voters, ...learners, ...all.map(({ id }) => id)].some((id) => id !== this.self.id);
    this.lease.follow(this.hasPeers && this.leads);
    this.abandonSilentLeader();
    // If this node was removed because its data is damaged, it must restart to rejoin under a new Raft ID. The node has
    // to notice the removal by itself here. The other nodes cannot tell it, because a removed node no longer connects
    // to them.
    if (this.clusterNodes.removed().has(this.self.id)) this.recovery.replaced();
    // Until the replicated state lists this node, the node does not know its peers. The list of allowed peers is then
    // left unset, so that any node with the cluster key can connect.
    if (!this.isListedInState) return;
    this.peers.update(new Map(all.map((node) => [node.id, this.addresses.of(node)])), this.clusterNodes.removed());
    this.fileStore
      .saveNodes(all)
      .catch((cause: Error) => this.log.debug("could not save the list of cluster nodes", { error: cause.message }));
  }

  /**
   * Disconnects from a former leader that has stopped responding, so that the requests forwarded to it fail over to the
   * new leader at once. If the former leader is still reachable, the connection stays open, because only that node
   * knows whether it executed those requests.
   */
  private abandonSilentLeader(): void {
    const { leader, lastLeader } = this;
    this.lastLeader = leader ?? lastLeader;
    if (leader === undefined || lastLeader === undefined || [leader.id, this.self.id].includes(lastLeader.id)) return;
    const silentMs = this.clock.monotonicMs() - this.peers.lastSeenMs(lastLeader.id);
    if (silentMs >= this.options.cluster.timing.electionTimeoutMs / 2) this.http.disconnect(lastLeader.peerAddress);
  }

  /** Handles the greeting that another node sends when it connects. */
  private onHelloReceived(hello: PeerHello): void {
    this.stopped.delete(Number(hello.sender));
    this.reports.onHelloReceived(Number(hello.sender), hello.bootId);
    this.clock.observe(Number(hello.sender), Number(hello.wallTimeMs));
    this.leaseTimes.consider(hello.electionTimeoutMs);
    try {
      this.acknowledgements?.assertHeld(hello.acknowledged);
    } catch (cause) {
      return this.opened?.replica.stopNow(cause);
    }
    this.fileStore.keysAccepted(this.options.cluster.keys);
    // If the reported address is invalid, the known address stays in use.
    if (!isPeerAddress(hello.peerAddress)) return;
    this.clusterNodes?.announce(nodeInfoOf(hello));
    this.addresses.found(Number(hello.sender), hello.peerAddress);
  }

  /** Handles the goodbye message, in which another node says why it is closing its connection to this node. */
  private onGoodbyeReceived(from: number | undefined, { reason, message }: PeerGoodbye): void {
    if (reason === Reason.STOPPING) {
      if (from !== undefined) this.stopped.add(from);
      return;
    }
    if (reason === Reason.TOO_OLD) return this.onFatal(new NodeTooOld(message));
    if (reason !== Reason.REMOVED)
      return this.log.warn("another node rejected the connection from this node", {
        node: this.nameOf(from),
        reason: message,
      });
    if (this.recovery.replaced()) return;
    // A node is removed from shard 0 last. The process therefore keeps running when it is removed from any other shard.
    if (this.self.shard > 0) return this.log.warn("this node was removed from a shard", { shard: this.self.shard });
    this.onFatal(
      "to rejoin the cluster, move the data directory aside, and start this node with --join",
      "this node was removed from its cluster; exiting",
    );
  }

  private report(): MessageInitShape<typeof PeerReportSchema> {
    const { opened } = this;
    const appliedIndex = opened?.replica.engine.appliedIndex ?? 0;
    return {
      ...this.reports.own(appliedIndex, this.options.clock.nowMs()),
      stateHashes: this.agreement?.hashes(),
      acknowledged: this.acknowledgements?.report(),
      lags: opened && this.clusterNodes && reportedLags(this, opened.raft),
      engineLevel: this.self.engineLevel,
      engineLevelMax: this.self.engineLevelMax,
      diskFull: this.stores.space.pressure !== "none",
      slowestSyncUs: this.health?.slowSyncUs,
      typicalSyncUs: this.health?.typicalSyncUs,
      ...this.copyProgress,
      resigned: this.health?.hasResigned,
      behind: this.isBehind || !this.servesClients,
    };
  }
}

const noBytes = new Uint8Array();
const recentMsMax = 60_000;
/**
 * While a request waits for a leader, the node checks at this interval whether the client has disconnected, so that it
 * can free the request's memory.
 */
const wantedCheckMs = 100;
const startMsMax = 5000;
