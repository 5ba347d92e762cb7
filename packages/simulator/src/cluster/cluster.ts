// A simulated cluster: its machines, the network between them, and the steps that form and change it.

import type { Engine } from "@corvo/engine";
import { isRefusal, type Refusal } from "@corvo/protocol";
import { SimulatedLinks, type SnapshotWanted } from "@corvo/raft";
import type { Calendar, Levels } from "@corvo/replica";
import type { ArchiveItem, ArchivePlace, ArchiveRange, SimulatedDisk } from "@corvo/storage";
import { startMs } from "../program-runner.js";
import { World } from "../world.js";
import { type Bug, diskOf } from "./bugs.js";
import { Machine } from "./machine.js";

export interface ClusterOptions {
  seed: number;
  core: WebAssembly.Module;
  /** The number of nodes that bootstrap the cluster. The default is 1, and other nodes join later. */
  founders?: number;
  /** The number of entries that the Raft core keeps for followers that are behind. The default is 20. */
  coreEntriesKept?: number;
  /** Without a calendar, schedules with cron expressions do not run. */
  calendar?: Calendar;
  /** The number of events that each node keeps. The default is 64. */
  eventsKept?: number;
  /** The longest time that a sync takes. The default is 0. */
  syncMsMax?: number;
  /** Whether snapshots may be damaged, so that a node must use the previous one. */
  damagesSnapshots?: boolean;
  /** The engine levels of the version that machines start with. The default is the current version. */
  levels?: Levels;
  /** A planted bug, which the checks must find. */
  bug?: Bug;
  /** Starts the compactor on every node, with this time limit. */
  eraseWithinMs?: number;
  /** Starts the scrub and the repair of the archive on every node. */
  repairsArchive?: boolean;
}

/** The same seed always gives the same run. */
export class Cluster {
  readonly world: World;
  readonly links: SimulatedLinks;
  readonly machines: Machine[] = [];
  /** The machines whose nodes were removed or replaced. */
  readonly gone = new Set<Machine>();
  readonly founders: readonly number[];
  readonly core: WebAssembly.Module;
  /** How often a node has copied the state of another node. */
  copies = 0;
  /** How long a copy of the state takes. */
  copyMs = 0;
  /** Called when a machine has applied an entry. */
  applied: (machine: Machine, index: number, engine: Engine) => void = () => {};
  /** Is called when a machine learns of a new leader or node. */
  changed: (machine: Machine) => void = () => {};

  constructor(readonly options: ClusterOptions) {
    this.core = options.core;
    this.world = new World(options.seed, startMs);
    this.links = new SimulatedLinks(this.world.clock, this.world.rng);
    this.founders = Array.from({ length: options.founders ?? 1 }, (_, i) => i + 1);
    for (const id of this.founders) this.add(`n${id}`);
    const addresses = new Map(this.machines.map(({ id, address }) => [id, address]));
    for (const machine of this.machines) machine.contacts = addresses;
  }

  /** Adds a machine. If the name is already known, the new machine replaces the old one with an empty disk. */
  add(name: string): Machine {
    const machine = new Machine(this, this.machines.length + 1, name);
    this.machines.push(machine);
    return machine;
  }

  /** Machines that belong to the cluster, running or not. */
  get present(): Machine[] {
    return this.machines.filter((machine) => !this.gone.has(machine));
  }
  get running(): Machine[] {
    return this.present.filter(({ process }) => process !== undefined);
  }
  /** The machine that serves in the highest term: a leader that is cut off takes a while to notice it. */
  get leader(): Machine | undefined {
    const termOf = ({ process }: Machine) => process?.opened.raft.term ?? 0;
    return this.machines.filter(({ serves }) => serves).sort((a, b) => termOf(b) - termOf(a))[0];
  }

  /** Runs until the condition holds. */
  async until(holds: () => boolean, what: string, limitMs = 60_000): Promise<void> {
    if (!(await this.world.run(holds, limitMs))) throw new Error(`in ${limitMs} ms it did not come about that ${what}`);
  }

  async serving(): Promise<Machine> {
    await this.until(() => this.leader !== undefined, "a leader serves");
    return this.leader as Machine;
  }

  /** Starts the first nodes, and lets others join until `count` nodes vote. */
  async form(count: number): Promise<void> {
    for (const machine of this.machines) await this.world.await(machine.start());
    for (let n = this.machines.length + 1; n <= count; n++) await this.join(this.add(`n${n}`));
    await this.until(() => this.voters().length === count, `${count} members vote`);
  }

  makeDisk(): SimulatedDisk {
    const { rng } = this.world;
    const disk = diskOf(this.options.bug, () => rng.bits());
    const { syncMsMax = 0 } = this.options;
    if (syncMsMax > 0)
      disk.delay = ({ kind }) => (kind === "sync" ? this.world.sleep(rng.below(syncMsMax + 1)) : undefined);
    return disk;
  }

  /** Lets a machine join through the leader, and starts it. */
  join(machine: Machine): Promise<{ added: boolean } | Refusal> {
    return this.world.await(this.joining(machine));
  }

  /** Joins like `join` while the world is running, and retries until a leader has responded. */
  async joining(machine: Machine): Promise<{ added: boolean } | Refusal> {
    for (;;) {
      const nodes = this.leader?.process?.nodes;
      const response = nodes && (await Promise.race([nodes.join(machine.facts), this.leader?.process?.over]));
      if (nodes === undefined || response === undefined || isLost(response)) {
        await this.world.sleep(50);
        continue;
      }
      if (isRefusal(response)) return response;
      machine.contacts = new Map(nodes.all().map(({ id, peerAddress }) => [id, peerAddress]));
      if (machine.isOff) await machine.start();
      return response;
    }
  }

  /** Returns the names of the voters, as the leader knows them. */
  voters(): string[] {
    const nodes = this.leader?.process?.nodes.all() ?? [];
    return nodes.flatMap(({ name, voter }) => (voter ? name : []));
  }

  /** Gives a copy of the state to a node that needs entries which the leader no longer has, and restarts that node. */
  async copy(from: Machine, wanted: SnapshotWanted): Promise<void> {
    const to = this.machines.find(({ id }) => id === wanted.to);
    const [sender, receiver] = [from.process, to?.process];
    if (sender === undefined) return;
    if (to === undefined || receiver === undefined || this.links.isBlocked(from.name, to.name))
      return void this.world.plan(100, () => sender.opened.raft.reportSnapshot(wanted.to, false));
    const ask = async (archiveEnd: ArchivePlace) => {
      const transfer = await Promise.race([sender.opened.offerSnapshot(wanted, archiveEnd), sender.over]);
      if (transfer === undefined) return undefined;
      await this.world.sleep(this.copyMs);
      if (this.options.bug === "copies without finished jobs") transfer.records = nothing();
      return { transfer, frame: wanted.frame(transfer.meta) };
    };
    const taken = await Promise.race([receiver.opened.takeSnapshot(ask).catch(() => false), receiver.over]);
    if (taken) this.copies++;
    if (to.process === receiver) {
      // If the disk is full, stopping fails and the process must be killed.
      await to.stop().catch(() => to.end("kill"));
      await to.start();
    }
    if (from.process === sender) sender.opened.raft.reportSnapshot(wanted.to, taken === true);
  }

  /** Gets a part of another machine's archive for a repair, as the server does over HTTP/2. */
  async fetchRange(from: Machine, node: number, range: ArchiveRange): Promise<ArchiveItem[]> {
    await this.world.sleep(1);
    const to = this.machines.find(({ id }) => id === node);
    const isReachable = to !== undefined && !to.isPaused && !this.links.isBlocked(from.name, to.name);
    const batches = isReachable ? to.process?.opened.repair.serve(range) : undefined;
    if (batches === undefined) throw new Error(`node ${node} does not respond`);
    const items: ArchiveItem[] = [];
    for await (const batch of batches) items.push(...batch);
    await this.world.sleep(1);
    return items;
  }

  /** Records that a process has exited by itself, which is an error unless a fault caused it. */
  ended(machine: Machine, wasAlive: boolean, cause: unknown): void {
    if (wasAlive) machine.fatal ??= cause ?? new Error("ended without a cause");
  }
}

async function* nothing(): AsyncIterable<never> {}

function isLost(response: { added: boolean } | Refusal): boolean {
  return isRefusal(response) && ["NOT_LEADER", "OUTCOME_UNKNOWN", "SHUTTING_DOWN"].includes(response.reason);
}
