// One machine of a simulated cluster, which can be started, stopped, paused, killed and cut off from power.

import { PeerGoodbye_Reason as Reason } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import type { Clock } from "@corvo/protocol";
import { Peers, type Self, type SnapshotWanted, Watch } from "@corvo/raft";
import {
  Acknowledgements,
  Agreement,
  buildLevels,
  ClusterClock,
  ClusterNodes,
  type Levels,
  type NodeInfo,
  type OpenedReplica,
  openReplica,
} from "@corvo/replica";
import { ArchiveDamaged, type LogStore, type SimulatedDisk, type Storage } from "@corvo/storage";
import { type LogRecord, recording, SimulatedNode } from "../node.js";
import { archiveSegmentBytesMax, sharedLedgersFrom } from "../subject.js";
import { logOf, raftOf, storageOf } from "./bugs.js";
import type { Cluster } from "./cluster.js";

/** The parts that run on a machine from a start until the process exits. */
export interface Process {
  storage: Storage;
  opened: OpenedReplica;
  /** Clients send their calls to this node. */
  node: SimulatedNode;
  /** Resolves when the process has exited. */
  over: Promise<void>;
  peers: Peers;
  watch: Watch;
  nodes: ClusterNodes;
  agreement: Agreement;
  acknowledgements: Acknowledgements;
}

/**
 * A machine with its own disk and clock, and a process of the same parts as in the server. Its limits are small, so that
 * snapshots, copies and deletions of the log happen within seconds.
 */
export class Machine {
  readonly record: LogRecord = new Map();
  readonly disk: SimulatedDisk;
  /** The data that the node had before it rejoined, until it votes again. */
  formerData: readonly SimulatedDisk[] = [];
  process: Process | undefined;
  /** The difference between the machine's wall clock and the true time. */
  wallOffsetMs = 0;
  /** Why the process exited by itself. */
  fatal: unknown;
  /** The addresses that the node learned when it joined, as in `cluster.json`. */
  contacts: ReadonlyMap<number, string> = new Map();
  /** The engine levels of the version that the machine will start next. */
  levels: Levels;
  /** Why the other nodes last rejected this one as too old. */
  tooOld: string | undefined;
  /** The timers that became due while the process was paused. This is undefined while it is not paused. */
  private overdue: (() => void)[] | undefined;
  private isStarting = false;
  private isStopping = false;
  private log: LogStore | undefined;
  private incarnation = 0;
  private endProcess = (): void => {};

  constructor(
    readonly cluster: Cluster,
    readonly id: number,
    readonly name: string,
  ) {
    this.disk = cluster.makeDisk();
    this.levels = cluster.options.levels ?? buildLevels;
  }

  get address(): string {
    return `${this.name}:9400`;
  }
  get facts() {
    const { id, name, address } = this;
    const program = { version: "1", engineLevelMax: this.levels.max };
    return { id, name, peerAddress: address, clientUrl: `http://${name}:8080`, ...program };
  }
  get serves(): boolean {
    return this.process?.opened.replica.serving === true;
  }
  /** Whether no process is running, starting or stopping on the machine. */
  get isOff(): boolean {
    return this.process === undefined && !this.isStarting && !this.isStopping;
  }
  get isPaused(): boolean {
    return this.overdue !== undefined;
  }
  get engine() {
    return this.process?.opened.replica.engine;
  }

  /** Whether the process has checked its whole archive, and has repaired all damage that it knows of. */
  get hasIntactArchive(): boolean {
    const opened = this.process?.opened;
    return opened !== undefined && opened.scrub.checkedMs > 0 && opened.repair.damage.size === 0;
  }

  /** The last index of the machine's log, also after its process has exited. */
  get lastIndex(): number {
    return this.log?.lastIndex ?? 0;
  }

  /** Resolves when the log is replayed. */
  async start(): Promise<void> {
    this.isStarting = true;
    const incarnation = this.incarnation + 1;
    try {
      await this.boot();
    } catch (cause) {
      this.cluster.ended(this, incarnation === this.incarnation, cause);
    } finally {
      if (incarnation === this.incarnation) this.isStarting = false;
    }
  }

  private async boot(): Promise<void> {
    const { world, links, core, options } = this.cluster;
    const incarnation = ++this.incarnation;
    const alive = () => incarnation === this.incarnation;
    let opened: OpenedReplica | undefined;
    const clock = new ClusterClock(this.clockOf(alive), this.id, {
      voters: () => opened?.raft.nodes.voters ?? [],
      logTimeMs: () => opened?.replica.engine.logTimeMs ?? 0,
    });
    const observe = (from: number, wallTimeMs: bigint): void => {
      if (options.bug !== "wall clock as log time") clock.observe(from, Number(wallTimeMs));
    };
    this.fatal = undefined;
    links.powerOn(this.name);
    const end = (cause: unknown) => this.cluster.ended(this, alive(), cause);
    const storage = await storageOf(options.bug, {
      disk: this.disk,
      identity: { clusterId, nodeId: this.id },
      random: world.random,
      segmentBytes: 16 * 1024,
      archiveReserveBytes: 4 * 1024,
      monotonicMs: () => world.nowMs,
      after: (delayMs, run) => clock.after(delayMs, run),
      inlineSyncMsMax: options.syncMsMax ? 0 : 1, // On a fast disk, small records are synced on the calling thread.
      onFailure: end,
    });
    this.log = storage.log;
    const heard = new Map<number, NodeInfo>();
    const peers = new Peers({
      links: links.of(this.name),
      clock,
      self: this.self(),
      report: () => ({
        appliedIndex: BigInt(opened?.raft.appliedIndex ?? 0),
        wallTimeMs: BigInt(this.wallMs()),
        stateHashes: this.process?.agreement.hashes(),
        acknowledged: this.process?.acknowledgements.report(),
      }),
      onReport: (from, { stateHashes, wallTimeMs, acknowledged }) => {
        this.process?.acknowledgements.observe(acknowledged);
        observe(from, wallTimeMs);
        this.process?.agreement.compare(from, stateHashes);
      },
      onGoodbye: (_, { reason, message }) => {
        if (reason === Reason.TOO_OLD) this.tooOld = message;
      },
      hasLeader: () => (opened?.raft.leaderId ?? 0) !== 0,
      onHello: ({ sender, name, peerAddress, clientUrl, version, engineLevelMax, acknowledged, wallTimeMs }) => {
        observe(Number(sender), wallTimeMs);
        try {
          this.process?.acknowledgements.assertHeld(acknowledged);
        } catch (cause) {
          return this.process?.opened.replica.stopNow(cause);
        }
        const facts = { id: Number(sender), name, peerAddress, clientUrl, version, engineLevelMax };
        heard.set(facts.id, facts);
        this.process?.nodes.announce(facts);
      },
    });
    await peers.listen(this.address);
    peers.update(this.contacts);
    opened = await openReplica({
      log: logOf(options.bug, recording(storage.log, this.record)),
      archive: storage.archive,
      snapshots: storage.snapshots,
      core,
      random: world.random,
      clock,
      network: peers,
      id: this.id,
      nodes: this.cluster.founders,
      coreEntriesKept: options.coreEntriesKept ?? 20,
      eventsKept: options.eventsKept ?? 64,
      calendar: options.calendar,
      levels: this.levels,
      snapshotThresholdEntries: 40,
      snapshotLogBytesMin: 0,
      archiveSegmentBytesMax,
      sharedLedgersFrom,
      hashSeed: world.rng.bits(),
      pendingMax: 1000,
      entriesInFlightMax: 2,
      memoryBytesMax: 1e9,
      stateHashEntries: 5,
      diskPressure: () => storage.space.pressure !== "none",
      onDamagedSnapshot: options.damagesSnapshots ? () => {} : end,
      onFatal: end,
      formerData: async () => this.formerData,
      onSnapshotWanted: (wanted: SnapshotWanted) => void this.cluster.copy(this, wanted),
    });
    if (!alive()) return;
    const { replica, raft } = opened;
    const { eraseWithinMs } = options;
    if (eraseWithinMs !== undefined) opened.compactor.start({ eraseWithinMs, onError: end });
    if (options.repairsArchive) {
      opened.repair.start({ fetch: (node, range) => this.cluster.fetchRange(this, node, range) });
      opened.scrub.start(end);
    } else {
      // No fault damages the archive in such a run, so any damage is a bug.
      storage.archive.onDamaged = ({ segment, offset }) => end(new ArchiveDamaged(segment, offset, "it is unreadable"));
      for (const segment of storage.archive.unindexedSegments())
        throw new ArchiveDamaged(segment, 0, "records are missing");
    }
    const nodes = new ClusterNodes({
      replica,
      raft: raftOf(options.bug, raft),
      clock,
      lastSeenMs: (id) => peers.lastSeenMs(id),
    });
    nodes.onChanged = () => {
      this.follow();
      this.cluster.changed(this);
    };
    const over = new Promise<void>((resolve) => {
      this.endProcess = resolve;
    });
    const node = new SimulatedNode(storage, opened);
    replica.onApplied = (index) => this.cluster.applied(this, index, replica.engine);
    const agreement = new Agreement({ replica, raft });
    const acknowledgements = new Acknowledgements(raft);
    const watch = new Watch(clock, raft, peers);
    this.process = { storage, opened, node, over, peers, nodes, agreement, acknowledgements, watch };
    this.follow();
    for (const facts of [this.facts, ...heard.values()]) nodes.announce(facts);
  }

  /** Connects to the nodes that the replicated state lists. */
  private follow(): void {
    if (this.process === undefined) return;
    const { nodes, peers, opened } = this.process;
    const known = nodes.all().map(({ id, peerAddress }): [number, string] => [id, peerAddress]);
    if (known.length === 0) return;
    // The state does not list the bootstrapping nodes at first.
    const { voters } = opened.raft.nodes;
    if (voters.includes(this.id)) this.formerData = [];
    this.contacts = new Map([...[...this.contacts].filter(([id]) => voters.includes(id)), ...known]);
    peers.update(this.contacts, nodes.removed());
  }

  /** Shuts the process down gracefully. */
  async stop(): Promise<void> {
    const { process } = this;
    if (process === undefined) return;
    this.process = undefined;
    this.isStopping = true;
    process.nodes.stop();
    process.watch.stop();
    await process.opened.stop();
    await process.peers.close();
    await process.storage.close();
    this.isStopping = false;
    this.incarnation++;
    this.endProcess();
  }

  /**
   * Ends the process abruptly. After a kill, the page cache survives. After a power cut, unsynced data may be lost, and
   * other nodes are not notified.
   */
  end(how: "kill" | "power"): void {
    this.incarnation++;
    const { process } = this;
    this.process = undefined;
    if (how === "kill") this.cluster.links.kill(this.name);
    else this.cluster.links.powerOff(this.name);
    process?.nodes.stop();
    process?.watch.stop();
    this.disk.crash({ keep: how === "kill" ? "all" : "random" });
    this.isStarting = false;
    this.isStopping = false;
    this.endProcess();
  }

  /** As with SIGSTOP, a paused process runs no timers, and what others send to it waits in the network. */
  setPaused(isPaused: boolean): void {
    const { overdue = [] } = this;
    this.overdue = isPaused ? overdue : undefined;
    this.cluster.links.setPaused(this.name, isPaused);
    if (!isPaused) for (const run of overdue) this.cluster.world.plan(0, run);
  }

  private wallMs(): number {
    return this.cluster.world.clock.nowMs() + this.wallOffsetMs;
  }

  /** Returns a clock whose timers stop firing when the process exits. */
  private clockOf(alive: () => boolean): Clock {
    const { world } = this.cluster;
    const after = (delayMs: number, run: () => void) => {
      let isCancelled = false;
      const fire = (): void => {
        if (this.overdue !== undefined) this.overdue.push(fire);
        else if (alive() && !isCancelled) run();
      };
      const cancel = world.plan(delayMs, fire);
      return () => {
        isCancelled = true;
        cancel();
      };
    };
    return {
      nowMs: () => this.wallMs(),
      monotonicMs: () => world.nowMs,
      after,
      soon: (run) => void after(0, run),
    };
  }

  private self(): Self {
    const bootId = new Uint8Array(16);
    this.cluster.world.rng.fill(bootId);
    const level = () => this.engine?.level ?? 1;
    const wallMs = () => this.wallMs();
    return {
      ...{ clusterId, shard: 0, shardCount: 1, bootId, ...this.facts },
      get engineLevel() {
        return level();
      },
      get wallTimeMs() {
        return BigInt(wallMs());
      },
      acknowledgedBy: (node) => this.process?.acknowledgements.by(node),
    };
  }
}

const clusterId = "11".repeat(16);
