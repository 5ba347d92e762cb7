// Injects faults into a simulated cluster, one after another. It never does more than a cluster can survive, so at most
// one disk is lost at a time.

import { type Disk, LogDamaged, readWholeFile } from "@corvo/storage";
import type { Rng } from "../random.js";
import type { Cluster } from "./cluster.js";
import type { Machine } from "./machine.js";

/** How likely each kind of fault is. */
const weights = {
  kill: 4,
  power: 3,
  stop: 2,
  blackout: 2,
  reset: 3,
  cut: 3,
  isolate: 3,
  heal: 4,
  handOver: 3,
  clock: 2,
  disk: 1,
  damage: 1,
  slowDisk: 1,
  grow: 1,
  shrink: 1,
} as const;
export type Fault = keyof typeof weights;

export class Nemesis {
  readonly log: string[] = [];
  /** Machines whose wall clock was set. */
  readonly wrongClocks = new Set<Machine>();
  private readonly rng: Rng;
  /** The machines that are about to be restarted. */
  private readonly returning = new Set<Machine>();
  private readonly slow = new Set<Machine>();
  private over = false;

  constructor(private readonly cluster: Cluster) {
    this.rng = cluster.world.rng;
  }

  /**
   * Injects `faults` faults, and then repairs everything. With `kinds`, it uses only those kinds, with equal
   * probability.
   */
  async run(faults: number, kinds?: readonly Fault[]): Promise<void> {
    const { world } = this.cluster;
    for (let n = 0; n < faults; n++) {
      await world.sleep(this.rng.pick([20, 100, 300, 700, 1500]));
      const fault = kinds === undefined ? this.rng.weighted(weights) : this.rng.pick(kinds);
      this.log.push(`${Math.round(world.nowMs)} ${fault} ${this.strike(fault) ?? "-"}`);
    }
    this.over = true;
    this.cluster.links.heal();
    for (const machine of this.cluster.present) if (machine.process === undefined) this.restart(machine, 0);
  }

  /** Injects one fault, and returns a description of what it hit. */
  private strike(fault: Fault): string | undefined {
    const { links, present, running } = this.cluster;
    const [one, other] = [this.rng.pick(present), this.rng.pick(present)];
    switch (fault) {
      case "kill":
      case "power":
        return this.end(one, fault);
      case "stop":
        return this.stop(one);
      case "blackout":
        return running.map((machine) => this.end(machine, "power")).join(" ");
      case "reset":
        links.reset(one.name, other.name);
        return `${one.name} ${other.name}`;
      case "cut":
        links.cut(one.name, other.name);
        return `${one.name} ${other.name}`;
      case "isolate":
        links.isolate(one.name);
        return one.name;
      case "heal":
        links.heal();
        return "all";
      case "handOver":
        void this.cluster.leader?.process?.nodes.handOver();
        return this.cluster.leader?.name;
      case "clock":
        return this.setClock(one);
      case "disk":
        return this.loseDisk(one);
      case "damage":
        return this.damage(one);
      case "slowDisk":
        return this.slowDisk(one);
      case "grow":
        return this.grow();
      case "shrink":
        return this.shrink(one);
    }
  }

  /**
   * Sets a machine's clock. Runs with odd seeds always use the same machine, so that the majority knows the true time.
   * Half of those runs choose the leader, because its clock is the one that can reach the log.
   */
  private setClock(any: Machine): string {
    const { leader = any, world } = this.cluster;
    const [first = world.seed % 4 === 1 ? leader : any] = this.wrongClocks;
    const machine = world.seed % 2 === 1 ? first : any;
    this.wrongClocks.add(machine);
    machine.wallOffsetMs = this.rng.pick([-3_600_000, -500, -50, 0, 50, 500, 5000]);
    return `${machine.name} ${machine.wallOffsetMs}`;
  }

  private end(machine: Machine, how: "kill" | "power"): string | undefined {
    if (machine.process === undefined) return undefined;
    machine.end(how);
    this.restart(machine, this.rng.pick([10, 300, 2000]));
    return machine.name;
  }

  private stop(machine: Machine): string | undefined {
    if (machine.process === undefined || this.returning.has(machine)) return undefined;
    this.returning.add(machine);
    void machine.stop().then(() => this.comeBack(machine, 50));
    return machine.name;
  }

  private restart(machine: Machine, delayMs: number): void {
    if (this.returning.has(machine)) return;
    this.returning.add(machine);
    this.comeBack(machine, delayMs);
  }

  private comeBack(machine: Machine, delayMs: number): void {
    this.cluster.world.plan(this.over ? 0 : delayMs, () => {
      this.returning.delete(machine);
      if (machine.isOff) void machine.start();
    });
  }

  /** A machine comes back with an empty disk, and joins again under its name. */
  private loseDisk(machine: Machine): string | undefined {
    const { cluster } = this;
    if (!this.isComplete() || machine === cluster.leader) return undefined;
    machine.end("kill");
    this.replace(machine);
    return machine.name;
  }

  /** Corrupts a byte of the last record. The node must notice, and is then treated as if it had lost its disk. */
  private damage(machine: Machine): string | undefined {
    if (!this.isComplete() || machine === this.cluster.leader) return undefined;
    machine.end("kill");
    this.returning.add(machine);
    void damageEndOfLog(machine.disk).then(async () => {
      await machine.start();
      this.returning.delete(machine);
      if (!(machine.fatal instanceof LogDamaged)) return;
      machine.fatal = undefined;
      this.replace(machine);
    });
    return machine.name;
  }

  /** For three seconds, each sync in the thread pool takes 300 ms. */
  private slowDisk(machine: Machine): string | undefined {
    if (this.slow.has(machine)) return undefined;
    const { world } = this.cluster;
    const { disk } = machine;
    const { delay } = disk;
    this.slow.add(machine);
    disk.delay = ({ kind }) => (kind === "sync" ? world.sleep(300) : undefined);
    world.plan(3000, () => {
      disk.delay = delay;
      this.slow.delete(machine);
    });
    return machine.name;
  }

  private replace(machine: Machine): void {
    const { cluster } = this;
    cluster.gone.add(machine);
    void cluster.joining(cluster.add(machine.name));
  }

  private grow(): string | undefined {
    const { cluster } = this;
    if (cluster.present.length >= 5 || !this.isComplete()) return undefined;
    const machine = cluster.add(`n${cluster.machines.length + 1}`);
    void cluster.joining(machine);
    return machine.name;
  }

  private shrink(machine: Machine): string | undefined {
    const { cluster } = this;
    const { nodes } = cluster.leader?.process ?? {};
    if (nodes === undefined || cluster.present.length <= 3 || !this.isComplete()) return undefined;
    void nodes.remove(machine.name).then((refusal) => {
      if (refusal === undefined) cluster.gone.add(machine);
    });
    return machine.name;
  }

  /** Reports whether all machines are running and no removed node is still a voter. */
  private isComplete(): boolean {
    const { present, running, leader } = this.cluster;
    const conf = leader?.process?.opened.raft.nodes;
    const ids = new Set(present.map(({ id }) => id));
    return (
      conf !== undefined &&
      running.length === present.length &&
      conf.votersOutgoing.length === 0 &&
      [...conf.voters, ...conf.learners].length === ids.size &&
      conf.voters.every((id) => ids.has(id))
    );
  }
}

const segmentHeaderBytes = 4096;

/** Changes the second-to-last byte of the newest segment that has records to a different value that is not zero. */
async function damageEndOfLog(disk: Disk): Promise<void> {
  const names = (await disk.list("log")).filter((name) => !name.endsWith(".tmp"));
  for (const name of names.sort().reverse()) {
    const bytes = (await readWholeFile(disk, `log/${name}`)) as Uint8Array;
    const at = bytes.findLastIndex((byte) => byte !== 0) - 1;
    if (at < segmentHeaderBytes) continue;
    const file = await disk.open(`log/${name}`, "write");
    await file.write([Uint8Array.of(bytes[at] === 1 ? 2 : 1)], at);
    await file.sync();
    return await file.close();
  }
}
