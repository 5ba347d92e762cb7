// Runs the compactor in a simulated cluster, while jobs are deleted, expire and run again, and while nodes fail.

import { readFileSync } from "node:fs";
import { CancelJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { EnqueueRequestSchema, EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, parseJobId, Verb } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import { internalCommand } from "@corvo/replica";
import { beforeAll, expect, test, vi } from "vitest";
import { scaled } from "../../../../tools/scale.js";
import { forEachSeed } from "../../../../tools/seeded.js";
import { decodePlain, encodePlain } from "../wire/messages.js";
import { Cluster } from "./cluster.js";
import type { Machine } from "./machine.js";
import { Nemesis } from "./nemesis.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

const eraseWithinMs = 3000;
const yearMs = 365 * 24 * 3_600_000;

/** A client that knows which of its jobs must exist, and which must be erased. */
class Client {
  /** The payloads by job ID. */
  readonly kept = new Map<string, string>();
  readonly deleted = new Map<string, string>();
  private jobs = 0;

  constructor(private readonly cluster: Cluster) {}

  /** Adds a job, and does something to it and to an older job. A job with an unknown fate is not checked. */
  async step(): Promise<void> {
    const { rng } = this.cluster.world;
    const payloadJson = JSON.stringify(`<job ${++this.jobs}>${"x".repeat(rng.pick([10, 300, 1500]))}`);
    const jobId = await this.add({ payload: payloadJson });
    if (jobId === undefined) return;
    this.kept.set(jobId, payloadJson);
    if (!rng.oneIn(4)) await this.act(Verb.CANCEL, jobId);
    const [id, payload] = rng.pick([...this.kept]);
    if (rng.oneIn(2)) {
      this.kept.delete(id);
      if (await this.act(Verb.DELETE, id)) this.deleted.set(id, payload);
    } else if ((await this.act(Verb.RETRY, id)) && !rng.oneIn(3)) await this.act(Verb.CANCEL, id);
  }

  async add(job: object): Promise<string | undefined> {
    const added = await this.call(Verb.ENQUEUE, encodePlain(EnqueueRequestSchema, { queue: "q", ...job }));
    return added && decodePlain<{ jobId: string }>(EnqueueResponseSchema, added).jobId;
  }

  act(verb: Verb, jobId: string): Promise<Uint8Array | undefined> {
    return this.call(verb, encodePlain(CancelJobRequestSchema, { jobId }));
  }

  destroy(name: string): Promise<Uint8Array | undefined> {
    return this.call(Verb.DESTROY_QUEUE, encodePlain(QueueService.method.destroyQueue.input, { name }));
  }

  private async call(verb: Verb, body: Uint8Array): Promise<Uint8Array | undefined> {
    const process = this.cluster.leader?.process;
    const response =
      process && (await Promise.race([process.opened.replica.call(internalCommand(verb, body)), process.over]));
    return response === undefined || isRefusal(response) ? undefined : response;
  }
}

function filesWith({ name, disk }: Machine, payloads: Iterable<string>): string[] {
  const markers = [...payloads].map((payload) => /<job \d+>/.exec(payload)![0]);
  return disk.files().flatMap((path) => {
    const content = Buffer.from(disk.contentOf(path));
    return markers.filter((marker) => content.includes(marker)).map((marker) => `${name} ${path} ${marker}`);
  });
}

async function run(seed: number): Promise<void> {
  const founders = seed % 2 === 0 ? 1 : 3;
  const cluster = new Cluster({ seed, core, founders, syncMsMax: 4, eraseWithinMs });
  const { world } = cluster;
  await cluster.form(founders);
  const client = new Client(cluster);
  let isOver = false;
  const kinds =
    founders === 1 ? (["kill", "power", "stop"] as const) : (["kill", "power", "stop", "blackout", "cut"] as const);
  void new Nemesis(cluster).run(scaled(10, 30), kinds).then(() => (isOver = true));
  const work = async (): Promise<void> => {
    while (!isOver || client.deleted.size < 30)
      await world.sleep(world.rng.pick([5, 20, 100])).then(() => client.step());
  };
  await world.await(work());
  const agree = () => new Set(cluster.present.map(({ engine }) => engine?.appliedIndex)).size === 1;
  const expectErased = async (): Promise<void> => {
    await cluster.until(() => cluster.leader !== undefined && agree(), "all nodes have caught up");
    await world.run(() => false, eraseWithinMs);
    expect(cluster.machines.flatMap(({ fatal }) => fatal ?? [])).toEqual([]);
    for (const machine of cluster.present) {
      expect(filesWith(machine, client.deleted.values())).toEqual([]);
      expect(filesWith(machine, client.kept.values()).length).toBeGreaterThanOrEqual(client.kept.size);
      await world.await(machine.stop());
      await world.await(machine.start());
      await cluster.until(() => cluster.leader !== undefined && agree(), "the restarted node has caught up");
      const { node } = machine.process!;
      machine.engine!.checkInvariants();
      for (const [id, payload] of client.kept) expect((await world.await(node.job(id)))?.payload).toBe(payload);
      for (const id of client.deleted.keys()) expect(await world.await(node.job(id))).toBeUndefined();
    }
  };
  await expectErased();

  // The cancelled jobs expire, between the values of pending jobs.
  const { node, opened } = (await cluster.serving()).process!;
  for (const [id, payload] of client.kept) {
    if ((await world.await(node.job(id)))?.state !== "cancelled") continue;
    client.kept.delete(id);
    client.deleted.set(id, payload);
  }
  await world.run(() => false, 1000); // The shortest retention is a second of serving time.
  opened.replica.purge({ retention: { completedMs: yearMs, deadMs: yearMs, cancelledMs: 0 } });
  await world.await(opened.replica.whenIdle());
  await expectErased();
}

test("every node erases deleted and expired jobs from its files, and keeps all other jobs", () =>
  forEachSeed([1, 2], 1, run));

test("a restarted node compacts nothing until it has applied everything that the leader had committed", async () => {
  const cluster = new Cluster({ seed: 1, core, founders: 3, eraseWithinMs, coreEntriesKept: 1000 });
  const { world, links } = cluster;
  await cluster.form(3);
  const client = new Client(cluster);
  const leader = await cluster.serving();
  const follower = cluster.machines.find((machine) => machine !== leader)!;
  while (client.deleted.size === 0) await world.await(client.step());
  const erasures = () => follower.process!.opened.compactor.counters.erasures;
  await cluster.until(() => erasures() > 0, "the follower has erased the job");
  await world.await(follower.stop());
  await world.await(client.step());

  links.isolate(follower.name);
  await world.await(follower.start());
  await world.run(() => false, eraseWithinMs);
  expect(erasures()).toBe(0);
  const { commitIndex } = leader.process!.opened.raft;
  links.heal();
  await cluster.until(() => follower.process!.opened.hasCaughtUp(), "the follower has caught up");
  expect(follower.engine!.appliedIndex).toBeGreaterThanOrEqual(commitIndex);
  await cluster.until(() => erasures() > 0, "the follower compacts again");
});

test("a job that is deleted during a compaction keeps its record for its pending callback", async () => {
  const cluster = new Cluster({ seed: 1, core, founders: 1, eraseWithinMs });
  const { world } = cluster;
  await cluster.form(1);
  const client = new Client(cluster);
  const { storage, opened } = (await cluster.serving()).process!;
  const ids: string[] = [];
  for (const job of [{ callbackUrl: "https://example.com/done" }, {}, {}]) {
    ids.push((await world.await(client.add(job)))!);
    await world.await(client.act(Verb.CANCEL, ids.at(-1)!));
  }
  const [withCallback, garbage] = ids;
  const compact = storage.archive.compact.bind(storage.archive);
  vi.spyOn(storage.archive, "compact").mockImplementationOnce(async (segment, keep) => {
    await client.act(Verb.DELETE, withCallback);
    return compact(segment, keep);
  });
  await world.await(client.act(Verb.DELETE, garbage));
  const { counters } = opened.compactor;
  await cluster.until(() => counters.compactions > 0 && opened.compactor.isIdle, "the segment has been compacted");
  expect(await world.await(storage.archive.find(parseJobId(withCallback)!.seq40))).toBeDefined();
  expect(counters.erasures).toBe(0);
});

test("garbage that the engine cannot place is erased, and only its segments are rewritten", async () => {
  const cluster = new Cluster({ seed: 1, core, founders: 1, eraseWithinMs });
  const { world } = cluster;
  await cluster.form(1);
  const client = new Client(cluster);
  const machine = await cluster.serving();
  // The second job of queue `b` is in the open segment. All these jobs share a ledger with those of queue `q`.
  const rare: Record<number, string> = { 40: "a", 50: "b", 60: "c", 70: "a", 80: "c", 98: "b" };
  const jobs = Array.from({ length: 100 }, (_, i) => ({
    queue: rare[i] ?? "q",
    payload: `"<job ${i}>${"x".repeat(500)}"`,
  }));
  for (const job of jobs) await world.await(client.add(job).then((id) => client.act(Verb.CANCEL, id!)));
  const filesOf = (name: string) =>
    filesWith(
      machine,
      jobs.filter(({ queue }) => queue === name).map(({ payload }) => payload),
    );
  const counters = () => machine.process!.opened.compactor.counters;
  for (const [i, queue] of ["b", "a"].entries()) {
    await world.await(client.destroy(queue));
    await cluster.until(() => counters().erasures > i, "the queue has been erased");
    expect([filesOf(queue), counters().compactions]).toEqual([[], 2 * (i + 1)]);
  }
  expect(machine.engine!.unplacedGarbageBytes).toBeGreaterThan(2000);

  // A restart forgets the counts, but the sizes of the files prove that there is nothing to look for.
  await world.await(machine.stop());
  await world.await(machine.start());
  const reads = vi.spyOn(machine.process!.storage.archive, "readRange");
  await cluster.until(() => counters().erasures > 0, "the last erasure has been repeated");
  expect([reads.mock.calls.length, counters().compactions]).toEqual([0, 0]);
  await world.await(client.destroy("c"));
  await cluster.until(() => counters().erasures > 1, "the last queue has been erased");
  expect([filesOf("c"), filesOf("q").length, counters().compactions]).toEqual([[], 94, 2]);

  await world.run(() => false, eraseWithinMs);
  const lookups = vi.spyOn(machine.engine!, "usageOfSegment");
  await world.run(() => false, eraseWithinMs);
  expect(lookups).not.toHaveBeenCalled(); // An idle node does not go through its segments.
});
