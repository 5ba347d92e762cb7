// Runs one node on a disk that fails or loses power, and checks that it never loses acknowledged data.

import { slotJitterMs } from "@corvo/engine";
import { type DiskFault, type DiskOperation, SimulatedDisk } from "@corvo/storage";
import { checkHistory } from "./checkers.js";
import { Clients } from "./clients.js";
import type { JobRecord } from "./model/command.js";
import { Model } from "./model/model.js";
import { same, tolerated } from "./model-check.js";
import { type LogRecord, SimulatedNode } from "./node.js";
import { plainQueue } from "./plain.js";
import { startMs } from "./program-runner.js";
import { digestOf, Subject } from "./subject.js";
import { decodeEntry } from "./wire/entry.js";
import { World } from "./world.js";

export interface PowerCutOptions {
  seed: number;
  core: WebAssembly.Module;
  /** The number of calls after which the faults stop and the remaining jobs are processed. */
  calls: number;
  /** The fault to inject at each disk operation. Operations are numbered across restarts. */
  faults?: ReadonlyMap<number, DiskFault>;
  /** The disk is full from this operation on, until the faults stop or the node exits. */
  fullFrom?: number;
  /** Set this to false to plant a bug in which nothing is synced. */
  durable?: boolean;
  /** Creates a different disk, to inject bugs. */
  makeDisk?: (random: () => number) => SimulatedDisk;
  /** The longest time that a disk operation takes. */
  delayMsMax?: number;
}

export interface PowerCutReport {
  /** The disk operations that changed something until the faults stopped, across restarts. */
  changes: DiskOperation[];
  incarnations: number;
  /** The number of jobs whose enqueue was acknowledged. */
  acknowledged: number;
  /** How many acks were accepted and how many enqueues were rejected while the disk was full. */
  whileFull: { acked: number; refused: number };
  /** How often a start removed a torn record from the end of the log. */
  torn: number;
  /** How often the node started from a snapshot. */
  restored: number;
  /** The number of entries that the log has dropped. */
  dropped: number;
  /** Two runs with the same options have the same trace. */
  trace: string;
}

/** One run of the process, from its start until it exits. */
interface Incarnation {
  node?: SimulatedNode;
  /** Why the process exited. No client gets a response after that. */
  ended?: unknown;
  powerLost: boolean;
  /** The number of faults since this start. */
  faults: number;
}

/**
 * One node with its clients on a disk that fails at given operations. After each failure the node starts again from the
 * content of the disk, and must have all acknowledged data. At the end all jobs are processed, and the history is
 * checked.
 */
export class PowerCutRun {
  readonly #world: World;
  readonly #disk: SimulatedDisk;
  readonly #clients: Clients;
  /** The log as it was written, for the model. */
  readonly #record: LogRecord = new Map();
  readonly #report: PowerCutReport = {
    changes: [],
    incarnations: 0,
    acknowledged: 0,
    whileFull: { acked: 0, refused: 0 },
    torn: 0,
    restored: 0,
    dropped: 0,
    trace: "",
  };
  #incarnation: Incarnation = { powerLost: false, faults: 0 };
  /** Everything up to this entry was applied, so clients may have seen its effects. */
  #promisedIndex = 0;
  #trace = 0;
  #fullSinceMs = Infinity;

  constructor(readonly options: PowerCutOptions) {
    this.#world = new World(options.seed, startMs);
    const random = (): number => this.#world.rng.bits();
    this.#disk = options.makeDisk?.(random) ?? new SimulatedDisk({ random });
    this.#clients = new Clients(this.#world, 2, 2);
    const { delayMsMax = 3 } = options;
    this.#disk.delay = ({ kind }) =>
      kind === "read" ? undefined : this.#world.sleep(this.#world.rng.below(delayMsMax + 1));
    this.#disk.fault = (operation) => this.#fault(operation);
  }

  async run(): Promise<PowerCutReport> {
    const faultsMax = this.options.faults?.size ?? 0;
    while (!(await this.#live()) || !(await this.#heal())) {
      if (this.#report.incarnations > faultsMax + 1)
        throw new Error(`the node has ended ${this.#report.incarnations} times, over ${faultsMax} faults`);
    }
    const listing = await this.#compare();
    const breaches = checkHistory(this.#clients.history, listing);
    if (breaches.length > 0) throw new Error(breaches.join("\n"));
    this.#report.acknowledged = this.#clients.history.filter(
      ({ action, outcome }) => action.do === "enqueue" && outcome === "ok",
    ).length;
    this.#report.trace = `${this.#trace.toString(16)} ${this.#node.opened.replica.engine.contentDigest()}`;
    await this.#world.await(this.#node.stop());
    return this.#report;
  }

  get #node(): SimulatedNode {
    if (!this.#incarnation.node) throw new Error("the node is not up");
    return this.#incarnation.node;
  }

  /** Runs the process until it exits. Returns true if all calls are done. */
  async #live(): Promise<boolean> {
    const incarnation: Incarnation = { powerLost: false, faults: 0 };
    this.#incarnation = incarnation;
    this.#report.incarnations++;
    const end = (cause: unknown): void => {
      incarnation.ended ??= cause ?? new Error("ended without a cause");
    };
    const { core, durable } = this.options;
    SimulatedNode.boot({
      world: this.#world,
      disk: this.#disk,
      core,
      record: this.#record,
      durable,
      onFatal: end,
    }).then((node) => {
      incarnation.node = node;
    }, end);
    const done = (): boolean => this.#clients.answered >= this.options.calls;
    await this.#world.run(() => incarnation.node !== undefined || incarnation.ended !== undefined, 600_000);
    if (incarnation.node && !incarnation.ended) {
      await this.#compare();
      const call = async (command: Parameters<SimulatedNode["call"]>[0]) => {
        const outcome = await this.#node.call(command);
        return incarnation.ended ? never() : outcome;
      };
      this.#clients.start((command) => (incarnation.ended ? never() : call(command)));
      void this.#runMaintenance(incarnation.node);
      await this.#world.run(() => done() || incarnation.ended !== undefined, 600_000);
    }
    this.#note(incarnation);
    if (!incarnation.ended) {
      if (!done())
        throw new Error(`the node ${incarnation.node ? "answers nobody" : "does not start"} and does not end`);
      return true;
    }
    if (incarnation.faults === 0)
      throw new Error("the node has ended, and nothing was wrong with its disk", { cause: incarnation.ended });
    await this.#bury(incarnation);
    return false;
  }

  async #bury(incarnation: Incarnation): Promise<void> {
    this.#makeRoom();
    this.#world.cut();
    await this.#world.run(() => true);
    if (incarnation.powerLost) this.#disk.crash();
  }

  /**
   * Refills the disk's reserve as the server would. It also takes snapshots, which the node itself would do too rarely.
   */
  async #runMaintenance({ opened, storage }: SimulatedNode): Promise<void> {
    for (;;) {
      await this.#world.sleep(this.#world.rng.pick([20, 60, 200]) * (this.#clients.draining ? 100 : 1));
      await storage.space.refill();
      await opened.snapshotter.cut();
    }
  }

  #note({ node }: Incarnation): void {
    if (!node) return;
    this.#promisedIndex = Math.max(this.#promisedIndex, node.appliedIndex);
    if (node.storage.found.log.cut) this.#report.torn++;
    if (node.opened.restoredFrom) this.#report.restored++;
    this.#report.dropped = Math.max(this.#report.dropped, node.storage.log.firstIndex - 1);
  }

  #fault(operation: DiskOperation): DiskFault | undefined {
    const incarnation = this.#incarnation;
    if (operation.kind === "read" || incarnation.ended) return undefined;
    const change = this.#report.changes.push(operation);
    if (change === this.options.fullFrom) {
      this.#disk.capacityBytes = this.#disk.usedBytes;
      this.#fullSinceMs = this.#world.nowMs;
    }
    if (this.#full) incarnation.faults++;
    for (const value of [operation.kind.length, operation.path.length, operation.position, operation.bytes]) {
      this.#trace = Math.imul(this.#trace ^ value, 0x01000193) >>> 0;
    }
    const fault = this.options.faults?.get(change);
    if (!fault) return undefined;
    incarnation.faults++;
    if (fault.error === "POWER") {
      incarnation.powerLost = true;
      incarnation.ended = new Error("the power is gone");
    }
    return fault;
  }

  get #full(): boolean {
    return this.#disk.capacityBytes !== Infinity;
  }

  #makeRoom(): void {
    if (!this.#full) return;
    this.#disk.capacityBytes = Infinity;
    for (const { action, outcome, invokedMs } of this.#clients.history) {
      if (invokedMs < this.#fullSinceMs) continue;
      if (action.do === "ack" && outcome === "ok") this.#report.whileFull.acked++;
      if (action.do === "enqueue" && outcome === "failed") this.#report.whileFull.refused++;
    }
  }

  /**
   * Stops the faults, after which all jobs must be processed within ten minutes. Returns false if an earlier fault is
   * still about to stop the node.
   */
  async #heal(): Promise<boolean> {
    const incarnation = this.#incarnation;
    this.#makeRoom();
    this.#disk.fault = undefined;
    this.#clients.draining = true;
    const { engine } = this.#node.opened.replica;
    const left = (): number =>
      engine.queues().reduce((sum, queue) => sum + queue.pending + queue.active + queue.retrying + queue.scheduled, 0);
    const worked = (): boolean => left() === 0 && !this.#clients.unsettled;
    await this.#world.run(() => worked() || (incarnation.ended !== undefined && incarnation.faults > 0), 600_000);
    if (worked()) return true;
    if (incarnation.ended !== undefined && incarnation.faults > 0) {
      await this.#bury(incarnation);
      return false;
    }
    throw new Error(
      `liveness: ten minutes after the last fault ${left()} jobs are not worked off: ${JSON.stringify(engine.queues())}`,
      { cause: this.#incarnation.ended },
    );
  }

  /**
   * Replays the whole log on the model and on a second engine. Both must agree with the node about every job and queue,
   * even if the node started from a snapshot.
   */
  async #compare(): Promise<JobRecord[]> {
    const node = this.#node;
    const { engine } = node.opened.replica;
    if (engine.appliedIndex < this.#promisedIndex) {
      throw new Error(
        `durability: entry ${this.#promisedIndex} was applied and answered, and now the log ends at ${engine.appliedIndex}`,
      );
    }
    const { model, shadow } = replayed(this.#record, engine.appliedIndex);
    same("determinism: state", digestOf(engine), { ...shadow.digest(), records: undefined });
    same("integrity: jobs made", engine.lastSeq, model.state.jobsCreated);
    same("queues", engine.queues().map(plainQueue), model.queues());
    engine.checkInvariants();
    const listing: JobRecord[] = [];
    for (const id of new Set([...model.jobs().map((job) => job.id), ...this.#clients.known])) {
      const record = await this.#world.await(node.job(id));
      same(`job ${id}`, record, model.job(id));
      if (record) listing.push(record);
    }
    return listing;
  }
}

function replayed(record: LogRecord, lastIndex: number): { model: Model; shadow: Subject } {
  const model = new Model();
  model.state.jitterMs = slotJitterMs;
  const shadow = new Subject();
  for (let index = Math.min(...record.keys()); index <= lastIndex; index++) {
    const logged = record.get(index);
    if (!logged) throw new Error(`log contents: entry ${index} is applied and was never appended`);
    if (logged.type !== 0 || logged.data.length === 0) {
      shadow.skip(index, logged.term);
      continue;
    }
    const entry = decodeEntry(index, logged.data);
    const responses = shadow.applyBytes(entry, logged.data, logged.term);
    model.begin(index, entry.clockMs, entry.clockStepMs);
    for (const [i, command] of entry.commands.entries()) {
      const response = responses[i];
      if (response === "again") continue;
      const expected = model.run(command);
      model.adopt(expected, response);
      same(
        `answer to command ${i} of entry ${index}, ${JSON.stringify(command)}`,
        tolerated(response, expected),
        expected,
      );
    }
    model.end();
  }
  return { model, shadow };
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}
