// Adds, replaces and removes the nodes of a cluster. The engine's state says who should belong to it, and the leader
// makes Raft's configuration follow, one safe change at a time.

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
import { LevelRise } from "./level-rise.js";
import { nextChange } from "./next-change.js";

/** What a node says about itself. */
export interface NodeInfo {
  /** The node's Raft ID, from 1 to 2^53 - 1. It is never reused after the node is removed. */
  id: number;
  /** The node's name, which is unique in the cluster. */
  name: string;
  /** The `host:port` at which other nodes reach it. */
  peerAddress: string;
  /** The URL at which clients reach it. */
  clientUrl: string;
  /** The node's Corvo version. */
  version: string;
  /** The highest engine level that its version supports. */
  engineLevelMax: number;
  /** The values of the flags that all nodes should share. A node reports them when it connects, and not when it joins. */
  settings?: Readonly<Record<string, string>>;
}

export interface NodeState extends NodeInfo, Pick<MemberRecord, "drained"> {
  /**
   * Whether the node counts towards majorities. A learner only receives the log, and so does a node whose promotion
   * still needs a majority of the former voters.
   */
  voter: boolean;
  /**
   * Whether the node is replacing a former ID with the same name, whose data was damaged or lost, and does not vote
   * yet.
   */
  rejoining: boolean;
}

export interface ClusterNodesOptions {
  replica: Replica;
  raft: RaftNode;
  clock: Clock;
  /** Returns when a node was last heard from, in monotonic milliseconds, or 0 if it never was. */
  lastSeenMs: (id: number) => number;
  /** See `LevelRiseOptions`. */
  followsLevel?: () => number;
  /** Reports whether the node with this name should lead only if no other node can. By default no node is drained. */
  isDrained?: (name: string) => boolean;
}

/** A node counts as reachable if it was heard from within this time. It reports every second. */
const reachableWithinMs = 3000;
/** A new ID may replace a node that has been silent for this long. */
const replaceableMs = 10_000;
const checkMs = 250;
/** A follower under load is a few entries behind. */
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
  /** What nodes have said about themselves since this process started. */
  private readonly announced = new Map<number, NodeInfo>();
  private readonly waiting = new Set<() => void>();
  private logging = false;
  /** Every forwarded request looks up the leader, so the records are decoded only when they have changed. */
  private decoded: { version: number; records: MemberRecord[] } | undefined;
  private cancelCheck: (() => void) | undefined;

  constructor(private readonly options: ClusterNodesOptions) {
    this.catchUp = new CatchUp(options.raft, options.clock);
    this.levelRise = new LevelRise({ ...options, isReachable: (id) => this.isReachable(id) });
    options.replica.onMembership = () => this.changed();
    this.changed();
  }

  /**
   * Returns the nodes in the order in which they joined. A node that is being removed is included until the group works
   * without it.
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

  /** Returns the IDs that were removed. They are never reused. */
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
   * Records what a node, possibly this one, says about itself at startup and in each PeerHello. If the state says
   * otherwise, the leader logs the change. Nodes that have not joined are ignored.
   */
  announce(node: NodeInfo): void {
    this.announced.set(node.id, { ...node });
    this.levelRise.observe(node.id, node.engineLevelMax);
    this.follow();
  }

  /**
   * Adds a node, on the leader. It gets the log or a snapshot, and votes once it has caught up. `added` is false if it
   * had already joined. A new ID under a known name replaces that node if it has the same address or the old node has
   * been silent for 10 s.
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
   * Lets the node `former`, whose data is damaged, replace itself with a new ID, on the leader. This is rejected while
   * another node is rejoining, and unless the other reachable nodes are a majority of the voters and have the whole
   * log. A node that was still taking part asks again after it has gone silent, and only then gives up its data.
   * NOT_FOUND means that it has been removed.
   */
  async rejoin(former: number, node: NodeInfo): Promise<Refusal | undefined> {
    const { replica, raft } = this.options;
    if (!replica.serving) return notLeader();
    const records = this.records();
    const known = records.find(({ id }) => id === node.id);
    // The node is asking again, perhaps because the response was lost. That cannot be so if its new ID already votes:
    // then its disk was rolled back, and it has forgotten its votes.
    if (known?.standing === Standing.member && !raft.nodes.voters.includes(node.id)) return this.mustKeepData(former);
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
    return (await this.mustKeepData(former)) ?? this.set({ ...node, name: old.name });
  }

  /** Returns an error unless a majority of the voters, not counting this one, has every committed entry. */
  private async mustKeepData(voter: number): Promise<Refusal | undefined> {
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
   * Removes a node, on the leader. This is rejected if the remaining reachable voters are not a majority. It resolves
   * when the removal is logged, and the Raft group then changes by itself.
   */
  async remove(name: string): Promise<Refusal | undefined> {
    const { replica } = this.options;
    if (!replica.serving) return notLeader();
    const node = this.records().find((one) => one.name === name && one.standing === Standing.member);
    if (node === undefined) return unknownNode(name);
    const refusal = this.mustStay(node);
    if (refusal !== undefined) return refusal;
    const w = new Writer(16);
    encodeRemoveMemberCommand(w, { id: node.id });
    const response = await replica.call(internalCommand(Verb.REMOVE_MEMBER, w.copy()));
    return isRefusal(response) ? response : undefined;
  }

  /** Records, on the leader, whether a node is drained. At least one voter must remain that is not. */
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
   * Hands leadership to the named node, or to the voter with the longest log. Resolves to false if no node took over in
   * time.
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

  /** Stops timers. */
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

  /** Finds a voter that another ID is replacing, optionally only one with this name. */
  private replacedVoter(name?: string): MemberRecord | undefined {
    const { voters } = this.options.raft.nodes;
    return this.records().find(
      (one) =>
        one.standing === Standing.replaced && voters.includes(one.id) && (name === undefined || one.name === name),
    );
  }

  private mustStay({ id, name }: MemberRecord): Refusal | undefined {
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
    this.follow();
  }

  /** On the leader, logs what nodes have announced, and changes the Raft group to match the nodes in the state. */
  private follow(): void {
    const { raft, replica, clock } = this.options;
    if (!replica.serving) return this.catchUp.reset();
    if (raft.nodes.learners.length === 0) this.catchUp.reset();
    this.logAnnounced();
    const records = this.records();
    const changes = nextChange(records, raft.nodes, (id) => this.catchUp.isDone(id));
    if (changes.some(({ type, id }) => id === raft.id && type === ConfChangeType.Remove)) void this.handOver();
    else if (changes.length > 0) raft.changeMembers(changes);
    const isLogged = !this.logging && !records.some((one) => this.hasNewSettings(one));
    const isSettled = changes.length === 0 && raft.nodes.learners.length === 0 && isLogged;
    if (isSettled || this.cancelCheck !== undefined) return;
    this.cancelCheck = clock.after(checkMs, () => {
      this.cancelCheck = undefined;
      this.follow();
    });
  }

  private logAnnounced(): void {
    if (this.logging) return;
    const records = this.records();
    const { voters } = this.options.raft.nodes;
    for (const node of this.announced.values()) {
      const known = records.find(({ id }) => id === node.id);
      const isInitialNode = known === undefined && voters.includes(node.id);
      // A silent node may have told an earlier leader newer settings than those that this node has heard.
      const isHeard = node.id === this.options.raft.id || this.isReachable(node.id);
      const logsSettings = known === undefined || (isHeard && this.hasNewSettings(known));
      if (!isInitialNode && (known?.standing !== Standing.member || (isSame(known, node) && !logsSettings))) continue;
      this.logging = true;
      void this.set(logsSettings ? node : { ...node, settings: undefined }).then((refusal) => {
        this.logging = false;
        if (refusal !== undefined && this.options.replica.serving) this.announced.delete(node.id);
        this.follow();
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
