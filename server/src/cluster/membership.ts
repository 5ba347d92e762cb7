// This node's membership in the Raft group of one shard. It owns the connections to the other nodes, follows who leads,
// and connects the parts of this folder: snapshot transfers, the leader's lease and health, and the recovery from
// corruption.
import { randomBytes } from "node:crypto";
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  type PeerGoodbye,
  type PeerHello,
  type PeerReportSchema,
  PeerGoodbye_Reason as Reason,
} from "@corvo/gen/corvo/internal/v1/peer_pb.js";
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
import { respondAsNode } from "./discover.js";
import { canTakeOver, handOverWhileDrained } from "./drain.js";
import { Elections } from "./elections.js";
import { Lag } from "./lag.js";
import { LeaderHealth } from "./leader-health.js";
import { LeaderLease, LeaderLeaseTimes } from "./leader-lease.js";
import { acceptChanges } from "./membership-changes.js";
import { defaultClientUrl, describeBuild, factsOf } from "./node-info.js";
import { NodeReports } from "./node-reports.js";
import { PeerHttp } from "./peer-http.js";
import { isPeerAddress } from "./peer-input.js";
import { readmit } from "./readmit.js";
import { deleteFormerData } from "./rejoin.js";
import { SharedPoll } from "./shared-poll.js";
import { SnapshotTransfers } from "./snapshot-transfer.js";

/** The other nodes reject this one, because the cluster needs a newer version of Corvo. */
export class NodeTooOld extends Error {
  override name = "NodeTooOld";
}

/** The node must start again, because it received a snapshot or found its data corrupt while it was starting. */
export class MustReopen extends Error {
  override name = "MustReopen";
}

export class Membership implements Cluster {
  readonly http: PeerHttp;
  readonly peers: Peers;
  /** Carries Raft's messages. */
  readonly network: Network;
  readonly self: { -readonly [Name in keyof Self]: Self[Name] };
  hasPeers = false;
  /** Resolves when the group must be opened again: a copy of the state has arrived, or the data are damaged. */
  readonly mustReopen: Promise<void>;
  private reopen: () => void = () => {};
  readonly elections = new Elections();
  readonly reports: NodeReports;
  /** IDs of the nodes that have announced a clean stop, and have not connected since. */
  readonly stopped = new Set<number>();
  /**
   * Set shortly before a restart with new data, to stop sending Raft messages. Otherwise the leader could make this
   * node a voter and then miss its vote.
   */
  private isLeaving = false;
  readonly kept: ClusterFileStore;
  readonly recovery: CorruptionRecovery;
  /** Damaged data from before this node joined again are deleted once. */
  private formerDeleted = false;
  private opened: OpenedReplica | undefined;
  /** The median of the nodes' clocks, so that one wrong clock cannot change the time of the log. */
  readonly clock: ClusterClock;
  private known: ClusterNodes | undefined;
  private agreement: Agreement | undefined;
  private acknowledgements: Acknowledgements | undefined;
  /** It is created by `begin`. */
  copies: SnapshotTransfers | undefined;
  private watch: Watch | undefined;
  private stopDraining: (() => void) | undefined;
  /** It is created by `begin`. */
  health: LeaderHealth | undefined;
  private readonly lag = new Lag();
  private readonly elected: SharedPoll;
  private readonly lease: LeaderLease;
  private readonly leaseTimes = new LeaderLeaseTimes();
  /** The last leader that this node knew, also during an election. */
  private lastLeader: NodeState | undefined;
  readonly addresses: Addresses;
  /** This node's memberships in all shards. It is set after all shards have started. */
  inAllShards: readonly Membership[] = [];
  /** False while the node starts. It takes part in Raft before that, and reports itself as behind. */
  servesClients = false;
  /** The address of the peer port, once it is open. */
  listensOn: string | undefined;
  /** Returns the engine level of shard 0. It is undefined in shard 0 itself. */
  followsLevel: (() => number) | undefined;

  constructor(
    file: ClusterFile,
    readonly options: ServerOptions,
    private readonly stores: Pick<Storage, "log" | "space" | "identity">,
    private readonly log: Log,
    /** Ends the process. */
    private readonly onFatal: (cause: Error | string, message?: string) => void,
    /** URL at which clients reach this node. */
    clientUrl: string,
  ) {
    this.clock = new ClusterClock(options.clock);
    this.elected = new SharedPoll(options.clock, () => this.takesWrites || this.nodes.leader?.id);
    const { electionTimeoutMs } = options.cluster.timing;
    this.leaseTimes.consider(electionTimeoutMs);
    this.lease = new LeaderLease(options.clock, (timeoutMs) => this.confirm(timeoutMs), this.leaseTimes);
    this.kept = new ClusterFileStore(options.dataDir, file);
    this.reports = new NodeReports(options.dataDir, options.clock, file.member);
    const keys = clusterKeys(options.cluster.keys, file);
    if (keys.length === 0) throw new Error("This node was set up with --cluster-key. Start it with the same key.");
    const links = new TlsLinks({
      credentials: { keys },
      unprovenMax: options.socketsPerUseMax,
      onError: (address, error) => log.debug("connection to another node failed", { address, error: error.message }),
    });
    respondAsNode(links, () => this.self.clientUrl);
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
      acknowledgedBy: (id) => this.acknowledgements?.by(id),
    };
    this.peers = new Peers({
      links,
      clock: this.options.clock,
      self: this.self,
      report: () => this.report(),
      hasLeader: () => this.isSettled && this.opened?.raft.leaderId !== 0,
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
      onGoodbye: (from, goodbye) => this.rejected(from, goodbye),
      onBadFrame: (from, error) =>
        log.warn("received an invalid message from another node", { node: this.nameOf(from), error: error.message }),
    });
    this.addresses = new Addresses({
      options,
      shard: stores.identity.shard,
      nodes: () => this.known?.all() ?? [],
      hasLeader: () => !this.hasPeers || this.opened?.raft.leaderId !== 0,
      isConnected: (id) => this.peers.isConnected(id),
      changed: () => this.follow(),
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
    this.recovery = new CorruptionRecovery(this, this.kept, log, fallSilent, this.reopen, onFatal);
  }

  get file(): ClusterFile {
    return this.kept.content;
  }

  /** The nodes of the cluster. Reading this throws before `begin`. */
  get nodes(): ClusterNodes {
    if (this.known === undefined) throw new Error("this node is still loading its data");
    return this.known;
  }

  /** Advertises this host to the other nodes from now on. Returns false if a flag has fixed the address. */
  async moveTo(host: string): Promise<boolean> {
    const { cluster } = this.options;
    const { peerBind, clientUrl } = cluster;
    if (cluster.peerAddress !== "" || !isAnyHost(peerBind.host)) return false;
    const peerAddress = `${host}:${peerBind.port}`;
    await this.kept.change({ peerAddress, peerBind: joinHostPort(peerBind) });
    if (clientUrl === "")
      this.self.clientUrl = defaultClientUrl(this.options, peerAddress, Number(new URL(this.self.clientUrl).port));
    this.self.peerAddress = peerAddress;
    this.log.info("this node now advertises a new address to the other nodes", { advertise: peerAddress });
    this.nodes.announce(factsOf(this.self));
    return true;
  }

  /** Raft needs a copy of the state for another node. */
  readonly snapshotWanted = (wanted: SnapshotWanted): void => {
    const to = this.known?.all().find(({ id }) => id === wanted.to);
    detach("sending a snapshot to another node", this.copies?.send(wanted, to?.peerAddress));
  };

  /** Connects with the others. Opens the peer port if there are any, or if its flag was given. */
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
    this.known = new ClusterNodes({
      replica,
      raft,
      clock: this.options.clock,
      lastSeenMs,
      followsLevel: this.followsLevel,
      isDrained: (name) => this.isDrained(name),
    });
    this.known.onChanged = () => this.follow();
    this.known.announce(factsOf(this.self));
    readmit(this.http, this.self.clusterId, this.known, ({ name }) =>
      this.log.info("accepted a damaged node back into the cluster; sending it a copy of the data", { node: name }),
    );
    serveArchiveRanges(this.http, this.self, opened.repair);
    acceptChanges(this.http, this.known);
    this.follow();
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

  /** Resolves when a leader is known, or after 5 s, because clients should then get a response in any case. */
  async whenReady(): Promise<void> {
    if (this.hasPeers) await this.whenLeader(startMsMax);
  }

  /** The cluster key to send to a new node. It is empty if all nodes get the key from `--cluster-key`. */
  get keyForNew(): string {
    return this.options.cluster.keys.length > 0 ? "" : this.file.key;
  }

  /** Whether this node's state lists the node itself. That is false after a join, until the first snapshot arrives. */
  private get isSettled(): boolean {
    return this.known?.all().some(({ id }) => id === this.self.id) === true;
  }

  get leads(): boolean {
    return this.opened?.replica.serving === true;
  }

  get takesWrites(): boolean {
    return this.leads && this.opened?.replica.handingOver.isRunning === false;
  }

  get leadsUntilMs(): number {
    return this.lease.untilMs;
  }

  /** Whether this node is receiving its state from the leader, or still waiting for it. */
  get receivesCopy(): boolean {
    return this.copies?.receiving === true || (this.hasPeers && !this.isSettled);
  }

  /** The progress of the copies that this node is receiving, summed over all shards. */
  get copyProgress(): { copiedBytes: bigint; copyTotalBytes: bigint } {
    const sum = (field: "copiedBytes" | "totalBytes"): bigint =>
      BigInt(Math.round(this.inAllShards.reduce((bytes, { copies }) => bytes + (copies?.progress?.[field] || 0), 0)));
    return { copiedBytes: sum("copiedBytes"), copyTotalBytes: sum("totalBytes") };
  }

  /** This node's state is not recent. */
  get isBehind(): boolean {
    const { opened } = this;
    if (opened === undefined || !this.hasPeers || opened.raft.role === "leader") return false;
    return this.lag.isBehind(opened.replica.engine.appliedIndex, this.clock.monotonicMs());
  }

  /** The cluster is new, and nodes of `--expect` have not joined yet. */
  get isForming(): boolean {
    if (this.opened === undefined || this.opened.raft.nodes.voters.length > 1) return false;
    return this.nodes.all().length + this.nodes.removed().size < this.options.cluster.expect;
  }

  get leader(): NodeState | undefined {
    return this.known?.leader;
  }

  async whenLeader(timeoutMs: number, isWanted = () => true): Promise<NodeState | undefined> {
    const untilMs = this.clock.monotonicMs() + timeoutMs;
    for (;;) {
      const leader = await this.nodes.whenLeader(Math.min(wantedCheckMs, untilMs - this.clock.monotonicMs()));
      if (leader !== undefined && (leader.id !== this.self.id || this.takesWrites)) return leader;
      if (this.clock.monotonicMs() >= untilMs || !isWanted()) return undefined;
      if (leader !== undefined) await this.elected.changed(); // it serves when its first entry is applied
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

  /**
   * Call it on the leader before it stops: another node takes over, and until then this one continues. Returns the name of the new
   * leader, or undefined if no node took over.
   */
  async leave(): Promise<string | undefined> {
    if (!(await this.nodes.handOver())) return undefined;
    // This node steps down when the election starts, and learns the result a moment later.
    return (await this.nodes.whenLeader(this.options.cluster.timing.electionTimeoutMs))?.name;
  }

  private nameOf(id: number | undefined): string | undefined {
    return this.known?.all().find((node) => node.id === id)?.name ?? id?.toString();
  }

  /** This node should not lead any more. */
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
    this.known?.stop();
    this.lease.stop();
    await this.peers.close();
    await this.http.close();
    await this.kept.settled();
  }

  private follow(): void {
    if (this.opened === undefined || this.known === undefined) return;
    this.elections.seen(this.opened.raft.leaderId, this.clock.monotonicMs());
    const { voters, learners } = this.opened.raft.nodes;
    const all = this.known.all();
    this.hasPeers = [...voters, ...learners, ...all.map(({ id }) => id)].some((id) => id !== this.self.id);
    this.lease.follow(this.hasPeers && this.leads);
    this.abandonSilentLeader();
    // A node whose own state has replaced it connects to nobody, so no other node would tell it to finish its rejoin.
    if (this.known.removed().has(this.self.id)) this.recovery.replaced();
    if (!this.isSettled) return; // it accepts everybody who knows the key
    this.peers.update(new Map(all.map((node) => [node.id, this.addresses.of(node)])), this.known.removed());
    this.remember(all);
  }

  /**
   * Ends the calls that were forwarded to a leader which has gone silent and was replaced, so that they go to the new one
   * at once. A former leader that is still heard responds to its calls itself, and knows whether it has executed them.
   */
  private abandonSilentLeader(): void {
    const { leader, lastLeader } = this;
    this.lastLeader = leader ?? lastLeader;
    if (leader === undefined || lastLeader === undefined || [leader.id, this.self.id].includes(lastLeader.id)) return;
    const silentMs = this.clock.monotonicMs() - this.peers.lastSeenMs(lastLeader.id);
    if (silentMs >= this.options.cluster.timing.electionTimeoutMs / 2) this.http.disconnect(lastLeader.peerAddress);
  }

  /** A node has connected. */
  private onHelloReceived(hello: PeerHello): void {
    this.stopped.delete(Number(hello.sender));
    this.reports.onHelloReceived(Number(hello.sender), hello.bootId);
    this.leaseTimes.consider(hello.electionTimeoutMs);
    try {
      this.acknowledgements?.assertHeld(hello.acknowledged);
    } catch (cause) {
      return this.opened?.replica.stopNow(cause);
    }
    this.kept.keysAccepted(this.options.cluster.keys);
    if (!isPeerAddress(hello.peerAddress)) return; // the address that is known stays in use
    this.known?.announce(factsOf(hello));
    this.addresses.found(Number(hello.sender), hello.peerAddress);
  }

  private remember(all: readonly NodeState[]): void {
    const failed = (cause: Error) =>
      this.log.debug("could not save the list of cluster nodes", { error: cause.message });
    this.kept.saveNodes(all).catch(failed);
    if (this.formerDeleted || !all.some(({ id, voter }) => voter && id === this.self.id)) return;
    this.formerDeleted = true;
    deleteFormerData(this.options.dataDir, this.options.clock.nowMs(), this.log).catch(failed);
  }

  private rejected(from: number | undefined, { reason, message }: PeerGoodbye): void {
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
    // It leaves the groups of all shards, that of the first one last.
    if (this.self.shard > 0) return this.log.warn("this node was removed from a shard", { shard: this.self.shard });
    this.onFatal(
      "to rejoin the cluster, start this node with an empty data directory and --join",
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

const recentMsMax = 60_000;
/** How often a wait for a leader checks that its client is still there. The request takes memory meanwhile. */
const wantedCheckMs = 100;
const startMsMax = 5000;
