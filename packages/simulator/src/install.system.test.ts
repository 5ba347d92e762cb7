import { readFileSync } from "node:fs";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { jobStateNames } from "@corvo/engine";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Clock, isRefusal, parseJobId, Verb } from "@corvo/protocol";
import { coreUrl, type SnapshotWanted } from "@corvo/raft";
import { type OpenedReplica, openReplica } from "@corvo/replica";
import { type ArchivePlace, openStorage, SimulatedDisk, type Storage } from "@corvo/storage";
import { beforeAll, expect, test } from "vitest";
import { scaled, seedOr } from "../../../tools/scale.js";
import { withSeed } from "../../../tools/seeded.js";
import { VirtualClock } from "../../raft/test/support/clock.js";
import { SimulatedNetwork } from "../../raft/test/support/network.js";
import { SeededRandom } from "../../raft/test/support/random.js";
import { archiveSegmentBytesMax, sharedLedgersFrom } from "./subject.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

const ids = [1, 2, 3];

/** Pending operations of a member end with its process. */
function clockOfLife(clock: Clock, alive: () => boolean): Clock {
  const after = (delayMs: number, run: () => void) => clock.after(delayMs, () => alive() && run());
  return {
    nowMs: () => 1_790_000_000_000 + clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    after,
    soon: (run) => void after(0, run),
  };
}

/** One of three members: real storage on a simulated disk, raft, replica and engine. */
class NodeState {
  readonly disk: SimulatedDisk;
  storage!: Storage;
  opened: OpenedReplica | undefined;
  incarnation = 0;
  fatal: unknown;

  constructor(
    readonly id: number,
    readonly group: Group,
  ) {
    const random = new SeededRandom(group.seed * 100 + id);
    this.disk = new SimulatedDisk({ random: () => random.below(2 ** 31) });
  }

  get engine() {
    return this.opened!.replica.engine;
  }

  async boot(): Promise<void> {
    const incarnation = ++this.incarnation;
    const alive = () => incarnation === this.incarnation;
    const { clock, network, seed } = this.group;
    const random = new SeededRandom(seed * 1000 + this.id * 31 + incarnation);
    this.fatal = undefined;
    const onFatal = (cause: unknown) => {
      if (alive()) this.fatal = cause;
    };
    const options = {
      random,
      segmentBytes: 8 * 1024,
      archiveReserveBytes: 4 * 1024,
      monotonicMs: () => clock.monotonicMs(),
      onFailure: onFatal,
    };
    this.storage = await openStorage({
      disk: this.disk,
      identity: { clusterId: "11".repeat(16), nodeId: this.id },
      ...options,
    });
    const opened = await openReplica({
      ...{ log: this.storage.log, archive: this.storage.archive, snapshots: this.storage.snapshots, core, random },
      ...{
        clock: clockOfLife(clock, alive),
        id: this.id,
        nodes: ids,
        network: network.of(this.id),
        coreEntriesKept: 8,
      },
      ...{
        eventsKept: 64,
        snapshotThresholdEntries: 12,
        snapshotLogBytesMin: 0,
        archiveSegmentBytesMax,
        sharedLedgersFrom,
        hashSeed: 17 * this.id,
      },
      ...{
        pendingMax: 1000,
        entriesInFlightMax: 2,
        memoryBytesMax: 1e9,
        stateHashEntries: 5,
        diskPressure: () => false,
      },
      ...{ onDamagedSnapshot: onFatal, onFatal, onSnapshotWanted: (wanted) => this.group.wanted(this, wanted) },
    });
    if (alive()) this.opened = opened;
  }

  /** Stops cleanly and starts again. */
  async restart(): Promise<void> {
    const { opened, storage } = this;
    this.opened = undefined;
    await opened?.stop();
    await storage.close();
    await this.boot();
  }

  crash(keep: "random" | "all"): void {
    this.incarnation++;
    this.group.network.unplug(this.id);
    this.opened = undefined;
    this.disk.fault = undefined;
    this.disk.crash({ keep });
  }
}

class Group {
  readonly clock = new VirtualClock();
  readonly network: SimulatedNetwork;
  readonly nodes: NodeState[];
  installed = 0;
  /** Called when a member starts and finishes a snapshot. */
  onTake: (node: NodeState, end: boolean) => void = () => {};

  constructor(readonly seed: number) {
    this.network = new SimulatedNetwork(this.clock, new SeededRandom(seed));
    this.nodes = ids.map((id) => new NodeState(id, this));
  }

  member(id: number): NodeState {
    return this.nodes[id - 1];
  }

  async leader(): Promise<NodeState> {
    const leads = () => this.nodes.find((node) => node.opened?.replica.serving);
    await this.clock.until(() => leads() !== undefined);
    return leads()!;
  }

  /** The transport between members. */
  async wanted(from: NodeState, wanted: SnapshotWanted): Promise<void> {
    const to = this.member(wanted.to);
    const sender = from.opened!;
    const receiver = to.opened;
    const incarnation = to.incarnation;
    if (receiver === undefined || this.network.isCut(from.id, to.id)) return sender.raft.reportSnapshot(to.id, false);
    const ask = async (archiveEnd: ArchivePlace) => {
      const transfer = await sender.offerSnapshot(wanted, archiveEnd);
      if (transfer === undefined) throw new Error("no room for a snapshot");
      this.onTake(to, false);
      return { transfer, frame: wanted.frame(transfer.meta) };
    };
    const taken = await receiver.takeSnapshot(ask).catch(() => false);
    sender.raft.reportSnapshot(to.id, taken);
    if (to.incarnation !== incarnation || to.fatal !== undefined) return;
    this.onTake(to, true);
    if (taken) this.installed++;
    await to.restart().catch((cause: unknown) => {
      to.fatal ??= cause; // its disk fails: the process ends
    });
  }

  /** Resolves with the promise, while time advances. */
  async run<T>(promise: Promise<T>): Promise<T> {
    let over = false;
    promise.finally(() => (over = true)).catch(() => {});
    await this.clock.until(() => over);
    return promise;
  }

  async call<I extends DescMessage, O extends DescMessage>(
    verb: Verb,
    input: I,
    init: MessageInitShape<I>,
    output: O,
  ): Promise<MessageShape<O>> {
    const { replica } = (await this.leader()).opened!;
    const body = toBinary(input as DescMessage, create(input, init));
    const response = await this.run(
      replica.call({ verb, flags: 0, namespace: "", principal: "", requestHash: undefined, body }),
    );
    if (isRefusal(response)) throw new Error(`${Verb[verb]}: ${response.message}`);
    return fromBinary(output, response);
  }

  /** Enqueues and fetches jobs, and completes two of three. */
  async work(rounds: number, completed: string[]): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const jobs = ["a", "b", "c"].map((queue) => ({
        queue,
        payloadJson: JSON.stringify({ round, text: "x".repeat(50) }),
      }));
      await this.call(
        Verb.ENQUEUE_BATCH,
        worker.EnqueueBatchRequestSchema,
        { jobs },
        worker.EnqueueBatchResponseSchema,
      );
      const wish = { queues: ["a", "b", "c"], workerId: "w", count: 2 };
      const { jobs: got } = await this.call(
        Verb.FETCH_BATCH,
        worker.FetchBatchRequestSchema,
        wish,
        worker.FetchBatchResponseSchema,
      );
      const items = got.map(({ jobId, fence }) => ({ jobId, fence, resultJson: "{}" }));
      const { acked } = await this.call(
        Verb.ACK_BATCH,
        worker.AckBatchRequestSchema,
        { items },
        worker.AckBatchResponseSchema,
      );
      expect(acked).toBe(items.length);
      completed.push(...items.map(({ jobId }) => jobId));
    }
  }

  /** All three have applied the same entries, have the same state, and find every finished job. */
  async agree(completed: readonly string[]): Promise<void> {
    const applied = () => this.nodes.map((node) => node.opened?.replica.engine.appliedIndex);
    const level = () => applied().every((index) => index !== undefined && index === applied()[0]);
    await this.clock.until(() => level() && this.nodes.every(({ fatal }) => fatal === undefined));
    const digests = this.nodes.map(({ engine }) => [engine.stateHash, engine.contentDigest(), engine.archiveEnd]);
    expect(digests[1]).toEqual(digests[0]);
    expect(digests[2]).toEqual(digests[0]);
    for (const { engine, storage, id } of this.nodes) {
      for (const jobId of completed) {
        const found = await storage.archive.find(engine.finishedSeq(parseJobId(jobId)!)!);
        const record = found && engine.readArchived(found.bytes, found.place);
        expect([id, record?.id, record && jobStateNames[record.state]]).toEqual([id, jobId, "completed"]);
      }
    }
  }
}

/** Three members. The third was down while the others deleted the log entries that it needs. */
async function behind(seed: number): Promise<{ group: Group; completed: string[]; late: NodeState }> {
  const group = new Group(seed);
  const late = group.member(3);
  for (const node of group.nodes) await node.boot();
  const completed: string[] = [];
  await group.work(4, completed);
  // The leader is not the one that stops.
  if ((await group.leader()) === late) {
    late.opened!.raft.transferLeader(1);
    await group.clock.until(() => group.member(1).opened!.replica.serving);
  }
  group.network.isolate(3, ids);
  await group.work(14, completed);
  const { firstIndex } = (await group.leader()).storage.log;
  expect(firstIndex).toBeGreaterThan(late.storage.log.lastIndex + 1);
  return { group, completed, late };
}

test("a member that is behind by more than the others' logs hold gets a snapshot, serves the same state, and leads", async () => {
  const { group, completed, late } = await behind(1);
  const before = late.engine.appliedIndex;
  group.network.heal();
  await group.clock.until(() => group.installed > 0 && late.opened !== undefined);
  await group.agree(completed);
  expect(late.opened!.restoredFrom!.index).toBeGreaterThan(before);
  await group.work(3, completed);
  (await group.leader()).opened!.raft.transferLeader(3);
  await group.clock.until(() => late.opened!.replica.serving);
  await group.work(8, completed);
  await group.agree(completed);
  await group.run(late.restart());
  await group.agree(completed);
});

test("a snapshot that is damaged on the leader's disk is replaced by a new one", async () => {
  const { group, completed, late } = await behind(3);
  const leader = await group.leader();
  const file = await leader.disk.open(`snapshots/${leader.opened!.snapshotter.latest!.name}`, "write");
  await file.write([new Uint8Array(64).fill(0x5a)], (await file.size()) >> 1);
  await file.close();
  group.network.heal();
  await group.clock.until(() => group.installed > 0 && late.opened !== undefined);
  await group.agree(completed);
});

/**
 * Runs an installation until the n-th disk operation of the late member, stops it there, and starts it again.
 * Returns false if there were fewer operations.
 */
async function endedAt(seed: number, change: number, error: "POWER" | "EIO"): Promise<boolean> {
  const { group, completed, late } = await behind(seed);
  let ended = false;
  group.onTake = (_, end) => {
    if (end || ended) {
      late.disk.fault = undefined; // the rest belongs to another start
      return;
    }
    const last = late.disk.changes + change;
    late.disk.fault = (operation) => {
      if (operation.change < last) return undefined;
      ended = true;
      return { error, afterBytes: operation.bytes >> 1 };
    };
  };
  group.network.heal();
  await group.clock.until(() => ended || group.installed > 0);
  if (!ended) return false;
  await group.clock.advance(5);
  late.crash(error === "POWER" ? "random" : "all");
  await group.clock.advance(50);
  await group.run(late.boot());
  await group.agree(completed);
  await group.work(3, completed);
  await group.agree(completed);
  return true;
}

test.each([
  ["POWER", 1],
  ["EIO", 5],
] as const)("ended by %s while it takes the snapshot, a member comes back and catches up", (error, firstInTest) =>
  withSeed(seedOr(2), async (seed) => {
    // A proof tries every disk operation. An ordinary run tries every sixteenth, and different ones for the two errors.
    let change = scaled(firstInTest, 1);
    while (await endedAt(seed, change, error)) change += scaled(16, 1);
    expect(change).toBeGreaterThan(11); // archive, snapshot, its name, the new log
  }),
);
