// Combined faults in virtual time. Storage, Raft, the engine and the connections are those of the server. This file plays
// the parts of the server that restart a node and replace its damaged data.
import { isRefusal, parseJobId } from "@corvo/protocol";
import { Diverged } from "@corvo/raft";
import { DiskFull, isNoSpace } from "@corvo/storage";
import type { Cluster } from "../../../packages/simulator/src/cluster/cluster.js";
import type { Machine } from "../../../packages/simulator/src/cluster/machine.js";
import type { Command, Outcome } from "../../../packages/simulator/src/model/command.js";
import { damageIn } from "../../../server/src/cluster/damage.js";
import { type Condition, type Jobs, payloadOf, type Testbed } from "./combined-faults.js";

const callMsMax = 3000;
const superviseMs = 200;

interface Node {
  machine: Machine;
  /** A fault keeps it from running. */
  isHeld: boolean;
  condition: Condition;
}

export class SimulatedTestbed implements Testbed {
  unavailable: Testbed["unavailable"] = [];
  readonly quietMs = 500;
  private readonly nodes: Node[];
  private fourth: { isWanted: boolean } | undefined;
  private failure: unknown;
  private isOver = false;

  /** The cluster must have three voters. */
  constructor(readonly cluster: Cluster) {
    this.nodes = cluster.machines.map((machine) => this.supervised(machine));
  }

  /** The state of each node, for the message of a failed test. */
  get summary(): string {
    return this.nodes
      .map(({ machine: { id, process, fatal }, condition }, node) => {
        const { raft } = process?.opened ?? {};
        const log =
          raft && `term ${raft.term}, leader ${raft.leaderId}, applied ${raft.appliedIndex} of ${raft.lastIndex}`;
        const details = [condition, log, process && `disk pressure ${process.storage.space.pressure}`, fatal];
        return `--- node ${node}, member ${id}: ${details.filter(Boolean).join("; ")} ${JSON.stringify(raft?.status())}`;
      })
      .join("\n");
  }

  nowMs(): number {
    return this.cluster.world.nowMs;
  }

  wait(ms: number): Promise<void> {
    return this.cluster.world.sleep(ms);
  }

  async leader(): Promise<number | undefined> {
    const node = this.nodes.findIndex(({ machine }) => machine === this.cluster.leader);
    return node < 0 ? undefined : node;
  }

  async addJob(label: string): Promise<string | undefined> {
    const outcome = await this.call({
      verb: "enqueue",
      job: { queue: "mail", payload: JSON.stringify(payloadOf(label)) },
    });
    return outcome?.kind === "enqueued" ? outcome.jobId : undefined;
  }

  async completeJob(): Promise<void> {
    const worker = { workerId: "worker", hostname: "host", leaseDuration: 60 };
    const outcome = await this.call({ verb: "fetchBatch", count: 1, queues: ["mail"], ...worker });
    for (const { jobId, fence } of outcome?.kind === "fetchedBatch" ? outcome.jobs : [])
      await this.call({ verb: "ack", jobId, fence, result: "{}" });
  }

  async addGarbage(payload: string): Promise<void> {
    const outcome = await this.call({ verb: "enqueue", job: { queue: "garbage", payload: JSON.stringify(payload) } });
    if (outcome?.kind === "enqueued") await this.call({ verb: "delete", jobId: outcome.jobId });
  }

  async stop(number: number, how: "kill" | "power"): Promise<void> {
    const node = this.nodes[number];
    node.isHeld = true;
    // A node that has received a snapshot restarts by itself.
    while (node.machine.process === undefined && !node.machine.isOff) await this.wait(10);
    node.machine.end(how);
  }

  async start(node: number): Promise<void> {
    this.nodes[node].isHeld = false;
  }

  setPaused(node: number, isPaused: boolean): void {
    this.nodes[node].machine.setPaused(isPaused);
  }

  setIsolated(node: number, isIsolated: boolean): void {
    if (isIsolated) this.cluster.links.isolate(this.nodes[node].machine.name);
    else this.cluster.links.heal();
  }

  setDiskFull(node: number, isFull: boolean): void {
    const { disk } = this.nodes[node].machine;
    disk.capacityBytes = isFull ? disk.usedBytes : Number.POSITIVE_INFINITY;
  }

  breakSector(node: number, path: string, offset: number): void {
    this.nodes[node].machine.disk.breakSector(path, offset);
  }

  async scrubArchives(): Promise<boolean> {
    for (const { process } of this.nodes.map(({ machine }) => machine)) {
      if (process === undefined) return false;
      const { archive } = process.storage;
      const attempts = archive.segments().map((segment) => process.opened.repair.attempt(segment));
      await Promise.race([Promise.allSettled([archive.written(), ...attempts]), process.over]);
    }
    return true;
  }

  setFourthNode(isWanted: boolean): void {
    if (this.fourth !== undefined) this.fourth.isWanted = isWanted;
    else this.inBackground(this.addAndRemoveFourthNode());
  }

  files(node: number) {
    const { disk } = this.nodes[node].machine;
    return { disk, paths: disk.files() };
  }

  async conditions(): Promise<Condition[]> {
    if (this.failure !== undefined) throw this.failure;
    return this.nodes.map(({ condition }) => condition);
  }

  async isHealthy(): Promise<boolean> {
    const { leader } = this.cluster;
    if (leader?.process === undefined || this.fourth !== undefined) return false;
    const { nodes, lastIndex } = leader.process.opened.raft;
    if (nodes.voters.length !== 3 || nodes.learners.length + nodes.votersOutgoing.length > 0) return false;
    return this.nodes.every(
      ({ machine: { id, engine, fatal, process, hasIntactArchive } }) =>
        nodes.voters.includes(id) &&
        fatal === undefined &&
        hasIntactArchive &&
        process?.opened.raft.leaderId === leader.id &&
        process.storage.space.pressure === "none" &&
        process.opened.raft.appliedIndex === lastIndex &&
        engine?.stateHash.low === leader.engine?.stateHash.low,
    );
  }

  async isKnownAsCommitted(id: string): Promise<boolean> {
    for (const { process, isPaused } of this.cluster.running)
      if (!isPaused && (await process?.node.job(id)) !== undefined) return true;
    return false;
  }

  async missingInCluster(jobs: Jobs): Promise<Jobs> {
    const missing = new Map<string, string>();
    for (const { process } of this.cluster.running)
      for (const [id, label] of jobs)
        if ((await process?.node.job(id))?.payload !== JSON.stringify(payloadOf(label))) missing.set(id, label);
    return missing;
  }

  async stepResults(id: string): Promise<Record<string, string>> {
    const { opened, storage } = this.cluster.world.rng.pick(this.nodes).machine.process!;
    const { engine } = opened.replica;
    const seq = engine.finishedSeq(parseJobId(id)!);
    const found = seq === undefined ? undefined : await storage.archive.find(seq);
    const steps = found === undefined ? [] : engine.archivedSteps(found.bytes, "").steps;
    return Object.fromEntries(steps.map(({ name, resultJson }) => [name, resultJson]));
  }

  async missingOnDisk(node: number, jobs: Jobs): Promise<Jobs> {
    this.isOver = true;
    for (const one of this.nodes.keys()) await this.stop(one, "power");
    const { machine } = this.nodes[node];
    await machine.start();
    if (machine.process === undefined) throw machine.fatal;
    // Like `corvo cluster recover`, this counts the whole log.
    const { log } = machine.process.storage;
    let logged = "";
    for await (const entries of log.read(log.firstIndex, log.lastIndex))
      for (const { data } of entries) logged += Buffer.from(data).toString("latin1");
    const missing = new Map<string, string>();
    for (const [id, label] of jobs) {
      const payload = JSON.stringify(payloadOf(label));
      if (!logged.includes(payload) && (await machine.process.node.job(id))?.payload !== payload)
        missing.set(id, label);
    }
    return missing;
  }

  /** Sends a command to the leader. Returns undefined if there is no response in time. */
  async call(command: Command): Promise<Outcome | undefined> {
    for (const endMs = this.nowMs() + callMsMax; this.nowMs() < endMs; await this.wait(100)) {
      const { process, isPaused } = this.cluster.leader ?? {};
      if (process === undefined || isPaused) continue;
      return (await Promise.race([process.node.call(command), process.over, this.wait(callMsMax)])) ?? undefined;
    }
    return undefined;
  }

  private inBackground(work: Promise<void>): void {
    work.catch((cause) => {
      this.failure ??= cause;
    });
  }

  private supervised(machine: Machine): Node {
    const node: Node = { machine, isHeld: false, condition: "other" };
    this.inBackground(this.supervise(node));
    return node;
  }

  private async supervise(node: Node): Promise<void> {
    for (; !this.isOver && node.condition !== "diverged"; await this.wait(superviseMs)) {
      const { machine } = node;
      const { fatal, process } = machine;
      if (node.isHeld || machine.isPaused || (process === undefined && !machine.isOff)) continue;
      if (fatal === undefined) {
        if (process === undefined) await machine.start();
        else await process.storage.space.refill();
        continue;
      }
      machine.end("kill");
      machine.fatal = undefined;
      if (fatal instanceof Diverged) node.condition = "diverged";
      else if (damageIn(fatal) !== undefined) await this.rejoin(node);
      else if (!(fatal instanceof DiskFull || isNoSpace(fatal)))
        throw new Error(`${machine.name} has ended by itself: ${fatal}`, { cause: fatal });
    }
  }

  /** Waits until the leader accepts the node under a new ID, and only then sets its data aside. */
  private async rejoin(node: Node): Promise<void> {
    const next = this.cluster.add(node.machine.name);
    next.formerData = [...node.machine.formerData, node.machine.disk];
    node.condition = "damaged";
    while (!(await this.askToRejoin(node.machine, next))) await this.wait(500);
    this.cluster.gone.add(node.machine);
    Object.assign(node, { machine: next, condition: "other" });
  }

  private async askToRejoin(former: Machine, next: Machine): Promise<boolean> {
    const { leader, links } = this.cluster;
    if (leader?.process === undefined || links.isBlocked(former.name, leader.name)) return false;
    const { nodes, over } = leader.process;
    const isAccepted = nodes.rejoin(former.id, next.facts).then((refusal) => refusal === undefined);
    if (!(await Promise.race([isAccepted, over, this.wait(callMsMax)]))) return false;
    next.contacts = new Map(nodes.all().map(({ id, peerAddress }) => [id, peerAddress]));
    return true;
  }

  private async addAndRemoveFourthNode(): Promise<void> {
    const { cluster } = this;
    const machine = cluster.add(`n${cluster.machines.length + 1}`);
    const fourth = { isWanted: true };
    this.fourth = fourth;
    const joined = await cluster.joining(machine);
    if (isRefusal(joined)) throw new Error(`The fourth node cannot join: ${joined.message}`);
    const node = this.supervised(machine);
    for (; ; await this.wait(500)) {
      const { nodes, over } = cluster.leader?.process ?? {};
      if (fourth.isWanted || nodes === undefined) continue;
      if (nodes.removed().has(machine.id)) break;
      await Promise.race([nodes.remove(machine.name), over, this.wait(callMsMax)]);
    }
    node.isHeld = true;
    while (machine.process === undefined && !machine.isOff) await this.wait(10);
    machine.end("kill");
    cluster.gone.add(machine);
    this.fourth = undefined;
  }
}
