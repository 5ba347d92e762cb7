// Adds, replaces and removes the nodes of a cluster. The engine's state lists the nodes that should belong to the
// cluster, and the leader updates Raft's configuration to match that list, one safe change at a time.

import { create, toBinary } from "@bufbuild/protobuf";
import { type MemberRecord, Standing } from "@corvo/engine";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeRemoveMemberCommand } from "@corvo/gen/corvo/internal/v1/member_fast.js";
import { MemberCommandSchema } from "@corvo/gen/corvo/internal/v1/member_pb.js";
import { type Clock, isRefusal, type Refusal, refuse, Verb } from "@corvo/protocol";
import { ConfChangeType, heartbeatsPerTimeoutMin, type RaftNode } from "@corvo/raft";
import { notLeader } from "../commands.js";
import { internalCommand } from "../internal-commands.js";
import type { Replica } from "../replica.js";
import { waitUntil } from "../wait-until.js";
import { CatchUp } from "./catch-up.js";
import { LevelRise, type LevelRiseOptions } from "./level-rise.js";
import { nextChange } from "./next-change.js";

/** The description of itself that a node sends when it joins the cluster or connects to a peer. */
export interface NodeInfo {
  /** The node's Raft ID, from 1 to 2^53 - 1. It is never reused after the node is removed. */
  id: number;
  /** The node's name, which is unique in the cluster. */
  name: string;
  /** The `host:port` at which the other nodes reach this node. */
  peerAddress: string;
  /** The URL at which clients reach this node. */
  clientUrl: string;
  /** The node's Corvo version. */
  version: string;
  /** The highest engine level that the node's version supports. */
  engineLevelMax: number;
  /** The values of the flags that should be the same on all nodes. They are sent on connecting, but not on joining. */
  settings?: Readonly<Record<string, string>>;
}

export interface NodeState extends NodeInfo, Pick<MemberRecord, "drained"> {
  /**
   * Whether the node counts towards majorities. It is false for a learner, which only receives the log, and for a node
   * whose promotion to a voter is still in progress.
   */
  voter: boolean;
  /** Whether the node is rejoining under a new ID because its data was damaged or lost, and does not vote yet. */
  rejoining: boolean;
}

export interface ClusterNodesOptions extends Pick<LevelRiseOptions, "onLevelCountdown"> {
  replica: Replica;
  raft: RaftNode;
  clock: Clock;
  /** Returns when a node was last heard from, in monotonic milliseconds, or 0 if it never was. */
  lastSeenMs: (id: number) => number;
  /** Returns the engine level of another shard on the same nodes, which this shard then adopts (see `LevelRise`). */
  followsLevel?: () => number;
  /** Reports whether the node with this name should lead only if no other node can. By default no node is drained. */
  isDrained?: (name: string) => boolean;
}

/** A node counts as reachable if it was heard from within this time. Every node sends a report once a second. */
const reachableWithinMs = 3000;
/** A joining node may take over the name of a node that has been silent for this long. */
const replaceableMs = 10_000;
const checkMs = 250;
/** Under load, a healthy follower may lag by up to this much time, or by up to `entriesBehindMax` entries. */
const behindMsMax = 1000;
const entriesBehindMax = 1000;

/**
 * The nodes of the cluster, as of the last applied entry. The leader changes the Raft group to match them. Everything
 * is derived from the state, so the next leader continues where the last one stopped.
 */
export class ClusterNodes {
  /** Called when the nodes, their addresses or the leader have changed. */
  onChanged: () => void = () => {};
  private readonly catchUp: CatchUp;
  private readonly levelRise: LevelRise;
  /** The latest description that each node has sent since this process started, by Raft ID. */
  private readonly announced = new Map<number, NodeInfo>();
  /** The checks of the callers of `until`, which run whenever the nodes or the leader change. */
  private readonly waiting = new Set<() => void>();
  /** Whether a node's announcement is being written to the log. Only one is written at a time. */
  private isLoggingNode = false;
  /**
   * The engine's node records are decoded only when they change, because every forwarded request looks up the leader.
   */
  private decoded: { version: number; records: MemberRecord[] } | undefined;
  private cancelCheck: (() => void) | undefined;

  constructor(private readonly options: ClusterNodesOptions) {
    this.catchUp = new CatchUp(options.raft, options.clock);
    this.levelRise = new LevelRise({ ...options, isReachable: (id) => this.isReachable(id) });
    options.replica.onMembership = () => this.changed();
    this.changed();
  }

  /**
   * Returns the nodes in the order in which they joined. A node that is being removed stays in the list until it has
   * left the Raft configuration.
   */
  all(): readonly NodeState[] {
    const { voters, votersOutgoing } = this.options.raft.nodes;
    const votes = (id: number) => voters.includes(id) && (votersOutgoing.length === 0 || votersOutgoing.includes(id));
    return this.records()
      .filter((one) => !this.isGone(one))
      .map(({ standing: _, ...node }) => {
        const rejoining = !votes(node.id) && this.replacedVoter(node.name) !== undefined;
        return { ...node, voter: votes(node.id), rejoining };
      });
  }

  /** Returns the Raft IDs of the nodes that were removed or replaced. Those IDs are never reused. */
  removed(): ReadonlySet<number> {
    return new Set(this.records().flatMap((one) => (this.isGone(one) ? one.id : [])));
  }

  /** The leader, if one is known. */
  get leader(): NodeState | undefined {
    const { leaderId } = this.options.raft;
    return leaderId === 0 ? undefined : this.all().find(({ id }) => id === leaderId);
  }

  /** Resolves to the leader once one is known, or to undefined after `timeoutMs`. */
  async whenLeader(timeoutMs: number): Promise<NodeState | undefined> {
    await this.until(() => this.leader !== undefined, timeoutMs);
    return this.leader;
  }

  /**
   * Records the description that a node sends in its `PeerHello`, or that this node gives at startup. If it differs
   * from the replicated state, the leader logs the change. Nodes that have not joined the cluster are ignored.
   */
  announce(node: NodeInfo): void {
    this.announced.set(node.id, { ...node });
    this.levelRise.observe(node.id, node.engineLevelMax);
    this.reconcile();
  }

  /**
   * Adds a node to the cluster, and must be called on the leader. The node receives the log or a snapshot, and can
   * become a voter once it has caught up. `added` is false if the node had already joined. If the name is taken, the
   * new node replaces the old one, provided that both have the same address or the old one has been silent for 10
   * seconds.
   */
  async join(node: NodeInfo): Promise<{ added: boolean } | Refusal> {
    const { replica, raft, clock, lastSeenMs } = this.options;
    if (!replica.serving) return notLeader();
    const known = this.records().find(({ id }) => id === node.id);
    const sameName = this.records().find(
      ({ id, name, standing }) => name === node.name && id !== node.id && standing === Standing.member,
    );
    if (sameName !== undefined) {
      const isSilent = sameName.id !== raft.id && clock.monotonicMs() - lastSeenMs(sameName.id) >= replaceableMs;
      if (known !== undefined || !(isSilent || sameName.peerAddress === node.peerAddress))
        return refuse(
          "ALREADY_EXISTS",
          `The node name ${node.name} is already used by a running node at ${sameName.peerAddress}. Choose another name with --node-id.`,
          { field: "name" },
        );
    }
    this.announced.set(node.id, { ...this.announced.get(node.id), ...node });
    const refusal = await this.set(node);
    return refusal ?? { added: known === undefined };
  }

  /**
   * Replaces the Raft ID `former` of a node whose data is damaged with the new ID in `node`. It must be called on the
   * leader. The request is rejected while another node is rejoining, and unless a majority of the voters is reachable
   * and has every committed entry without this node. The node may set its data aside only after this has succeeded.
   * The error NOT_FOUND means that the node was removed from the cluster.
   */
  async rejoin(former: number, node: NodeInfo): Promise<Refusal | undefined> {
    const { replica, raft } = this.options;
    if (!replica.serving) return notLeader();
    const records = this.records();
    const known = records.find(({ id }) => id === node.id);
    // If the new ID is already known, the node is retrying its request, perhaps because the response was lost. But if
    // that ID already votes, the node's disk must have been rolled back and it has forgotten its votes.
    if (known?.standing === Standing.member && !raft.nodes.voters.includes(node.id))
      return this.dataLossRefusal(former);
    const old = records.find(({ id, standing }) => id === former && standing === Standing.member);
    if (known !== undefined || old === undefined)
      return refuse("NOT_FOUND", `Node ${node.name} was removed from the cluster or replaced by another node.`, {
        field: "name",
      });
    const other = this.replacedVoter();
    if (other !== undefined && other.name !== old.name)
      return refuse(
        "UNAVAILABLE",
        `Node ${other.name} is already rejoining the cluster, and only one node can rejoin at a time.`,
        { field: "name" },
      );
    const { voters } = raft.nodes;
    const reachable = voters.filter((id) => id !== former && (id === raft.id || this.isReachable(id)));
    if (voters.includes(former) && reachable.length * 2 <= voters.length)
      return refuse(
        "UNAVAILABLE",
        `Without this node, only ${reachable.length} of the ${voters.length} voting nodes are reachable, which is not a majority.`,
        {
          field: "name",
        },
      );
    return (await this.dataLossRefusal(former)) ?? this.set({ ...node, name: old.name });
  }

  /** Returns an error unless a majority of the voters has every committed entry, without counting `voter`. */
  private async dataLossRefusal(voter: number): Promise<Refusal | undefined> {
    const { raft, clock } = this.options;
    const { voters } = raft.nodes;
    const { commitIndex } = raft;
    const holds = ({ id, match }: { id: number; match: number }) =>
      id !== voter && voters.includes(id) && match >= commitIndex;
    const others = () => raft.status().progress.filter(holds).length;
    if (!voters.includes(voter) || (await waitUntil(clock, () => others() * 2 > voters.length, behindMsMax)))
      return undefined;
    return refuse("UNAVAILABLE", "The other nodes have not caught up with the leader yet.", { field: "name" });
  }

  /**
   * Removes a node from the cluster, and must be called on the leader. The request is rejected unless a majority of the
   * remaining voters is reachable. It resolves once the removal is in the log, and the Raft configuration follows
   * later.
   */
  async remove(name: string): Promise<Refusal | undefined> {
    const { replica } = this.options;
    if (!replica.serving) return notLeader();
    const node = this.records().find((one) => one.name === name && one.standing === Standing.member);
    if (node === undefined) return unknownNode(name);
    const refusal = this.removalRefusal(node);
    if (refusal !== undefined) return refusal;
    const w = new Writer(16);
    encodeRemoveMemberCommand(w, { id: node.id });
    const response = await replica.call(internalCommand(Verb.REMOVE_MEMBER, w.copy()));
    return isRefusal(response) ? response : undefined;
  }

  /** Marks a node as drained or not, and must be called on the leader. At least one voter must stay undrained. */
  async setDrained(name: string, drained: boolean): Promise<Refusal | undefined> {
    const node = this.records().find((one) => one.name === name && one.standing === Standing.member);
    if (node === undefined) return unknownNode(name);
    if (drained && !this.all().some((other) => other.voter && !other.drained && other.name !== name))
      return refuse(
        "WRONG_STATE",
        `Node ${name} cannot be drained, because no other voting node could lead. Add nodes, or run \`corvo cluster undrain\` for another node first.`,
        { field: "name" },
      );
    return this.set({ ...node, settings: undefined }, drained);
  }

  /**
   * Transfers leadership to the named node, or by default to the voter with the longest log. Resolves to false if no
   * node took over in time.
   */
  async handOver(to?: string): Promise<boolean> {
    const { raft, replica } = this.options;
    if (raft.role !== "leader") return true;
    const successor =
      to === undefined ? this.longestLog() : this.all().find(({ name, voter }) => voter && name === to)?.id;
    if (successor === undefined || successor === raft.id || !replica.serving) return false;
    return replica.handOver(() => raft.transferLeader(successor));
  }

  /** Reports, on the leader, whether a node has almost the whole log, so that it could lead at once. */
  isCurrent(id: number): boolean {
    const { raft } = this.options;
    const match = raft.status().progress.find((one) => one.id === id)?.match ?? 0;
    return raft.lastIndex - match <= entriesBehindMax;
  }

  /** Stops the timers, and stops listening to the replica. */
  stop(): void {
    this.options.replica.onMembership = undefined;
    this.levelRise.stop();
    this.cancelCheck?.();
    this.cancelCheck = undefined;
  }

  private records(): MemberRecord[] {
    const { engine } = this.options.replica;
    if (this.decoded?.version !== engine.membersVersion)
      this.decoded = { version: engine.membersVersion, records: engine.memberRecords() };
    return this.decoded.records;
  }

  private isGone({ id, standing }: MemberRecord): boolean {
    const { voters, learners, votersOutgoing } = this.options.raft.nodes;
    if (standing !== Standing.leaving) return standing === Standing.replaced;
    return !voters.includes(id) && !learners.includes(id) && !votersOutgoing.includes(id);
  }

  /** Returns the voter with the longest log, preferring those that are reachable, and then those that are not drained. */
  private longestLog(): number | undefined {
    const { raft, clock, lastSeenMs } = this.options;
    const { voters } = raft.nodes;
    const silentMs = (id: number) => clock.monotonicMs() - lastSeenMs(id);
    const others = raft.status().progress.filter(({ id }) => id !== raft.id && voters.includes(id));
    const reachable = others.filter(({ id }) => silentMs(id) < heartbeatsPerTimeoutMin * raft.heartbeatMs);
    const drained = (id: number) =>
      Number(this.all().some((node) => node.id === id && this.options.isDrained?.(node.name)));
    return (reachable.length > 0 ? reachable : others).sort(
      (a, b) => drained(a.id) - drained(b.id) || b.match - a.match,
    )[0]?.id;
  }

  private isReachable(id: number): boolean {
    const { clock, lastSeenMs } = this.options;
    return lastSeenMs(id) > 0 && clock.monotonicMs() - lastSeenMs(id) < reachableWithinMs;
  }

  /** Finds a voter that is being replaced by a rejoining node. If `name` is given, the voter must have that name. */
  private replacedVoter(name?: string): MemberRecord | undefined {
    const { voters } = this.options.raft.nodes;
    return this.records().find(
      (one) =>
        one.standing === Standing.replaced && voters.includes(one.id) && (name === undefined || one.name === name),
    );
  }

  /** Returns an error if removing this node would leave the cluster without a reachable majority. */
  private removalRefusal({ id, name }: MemberRecord): Refusal | undefined {
    const { raft } = this.options;
    if (!raft.nodes.voters.includes(id)) return undefined;
    const former = new Set(this.records().flatMap((one) => (one.standing === Standing.member ? [] : one.id)));
    const left = raft.nodes.voters.filter((one) => one !== id && !former.has(one));
    const reachable = left.filter((one) => one === raft.id || this.isReachable(one));
    if (reachable.length * 2 > left.length) return undefined;
    const why =
      left.length === 0
        ? "it is the only voting node"
        : `only ${reachable.length} of the ${left.length} remaining voting nodes are reachable, which is not a majority`;
    return refuse("WRONG_STATE", `Node ${name} cannot be removed: ${why}.`, { field: "name" });
  }

  /** Writes a node's description to the log, unless its version is too old for the cluster. */
  private async set(node: NodeInfo, drained?: boolean): Promise<Refusal | undefined> {
    const tooOld = this.levelRise.admit(node);
    if (tooOld !== undefined) return tooOld;
    const body = toBinary(MemberCommandSchema, create(MemberCommandSchema, { ...node, id: BigInt(node.id), drained }));
    const response = await this.options.replica.call(internalCommand(Verb.SET_MEMBER, body));
    return isRefusal(response) ? response : undefined;
  }

  private changed(): void {
    this.onChanged();
    for (const check of [...this.waiting]) check();
    this.reconcile();
  }

  /** On the leader, logs what nodes have announced, and changes the Raft group to match the nodes in the state. */
  private reconcile(): void {
    const { raft, replica, clock } = this.options;
    if (!replica.serving) return this.catchUp.reset();
    if (raft.nodes.learners.length === 0) this.catchUp.reset();
    this.logAnnounced();
    const records = this.records();
    const changes = nextChange(records, raft.nodes, (id) => this.catchUp.isDone(id));
    if (changes.some(({ type, id }) => id === raft.id && type === ConfChangeType.Remove)) void this.handOver();
    else if (changes.length > 0) raft.changeMembers(changes);
    const isLogged = !this.isLoggingNode && !records.some((one) => this.hasNewSettings(one));
    const isSettled = changes.length === 0 && raft.nodes.learners.length === 0 && isLogged;
    if (isSettled || this.cancelCheck !== undefined) return;
    this.cancelCheck = clock.after(checkMs, () => {
      this.cancelCheck = undefined;
      this.reconcile();
    });
  }

  private logAnnounced(): void {
    if (this.isLoggingNode) return;
    const records = this.records();
    const { voters } = this.options.raft.nodes;
    for (const node of this.announced.values()) {
      const known = records.find(({ id }) => id === node.id);
      const isInitialNode = known === undefined && voters.includes(node.id);
      // An unreachable node's settings are not logged, because it may have sent newer ones to a previous leader.
      const isHeard = node.id === this.options.raft.id || this.isReachable(node.id);
      const logsSettings = known === undefined || (isHeard && this.hasNewSettings(known));
      if (!isInitialNode && (known?.standing !== Standing.member || (isSame(known, node) && !logsSettings))) continue;
      this.isLoggingNode = true;
      void this.set(logsSettings ? node : { ...node, settings: undefined }).then((refusal) => {
        this.isLoggingNode = false;
        if (refusal !== undefined && this.options.replica.serving) this.announced.delete(node.id);
        this.reconcile();
      });
      return;
    }
  }

  private hasNewSettings({ id, standing, settings }: MemberRecord): boolean {
    const announced = Object.entries(this.announced.get(id)?.settings ?? {});
    return standing === Standing.member && announced.some(([flag, value]) => settings[flag] !== value);
  }

  private until(holds: () => boolean, timeoutMs: number): Promise<boolean> {
    if (holds()) return Promise.resolve(true);
    return new Promise((resolve) => {
      const end = () => {
        this.waiting.delete(check);
        cancel();
        resolve(holds());
      };
      const check = () => {
        if (holds()) end();
      };
      const cancel = this.options.clock.after(timeoutMs, end);
      this.waiting.add(check);
    });
  }
}

const unknownNode = (name: string): Refusal =>
  refuse("NOT_FOUND", `The cluster has no node named ${name}. Run \`corvo cluster status\` to list the nodes.`, {
    field: "name",
  });

function isSame(a: NodeInfo, b: NodeInfo): boolean {
  const facts = ["name", "peerAddress", "clientUrl", "version", "engineLevelMax"] as const;
  return facts.every((fact) => a[fact] === b[fact]);
}
