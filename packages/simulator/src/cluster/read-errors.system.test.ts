// Makes random blocks unreadable for a random time, while jobs are added, deleted and erased, and nodes restart. Once
// the errors have passed, every node must have every job that nobody deleted, and must have erased all the others.

import { readFileSync } from "node:fs";
import { CancelJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { isRefusal, Verb } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import { internalCommand } from "@corvo/replica";
import { errorCode } from "@corvo/storage";
import { beforeAll, expect, test } from "vitest";
import { scaled } from "../../../../tools/scale.js";
import { forEachSeed } from "../../../../tools/seeded.js";
import { encodePlain } from "../wire/messages.js";
import { Cluster } from "./cluster.js";
import type { Machine } from "./machine.js";

let core: WebAssembly.Module;
beforeAll(async () => {
  core = await WebAssembly.compile(readFileSync(coreUrl));
});

const eraseWithinMs = 4000;
/** A node looks at a lost record again after this time at the latest, and then has time for an erasure. */
const recoveryMs = 5 * 60_000 + 30_000;

/** Returns a node's damage, apart from the markers that stay when a job is deleted while it is unreadable. */
const damageOn = ({ process }: Machine) =>
  [...process!.opened.repair.damage.values()].filter(({ isLost, needed }) => !isLost || needed.length > 0);

class ReadErrorRun {
  private readonly cluster: Cluster;
  /** The payloads of the jobs that must survive, by job ID. */
  private readonly kept = new Map<string, string>();
  private readonly deleted: string[] = [];
  private added = 0;
  /** The functions that end the current read errors. */
  private readonly errors: (() => void)[] = [];

  constructor(seed: number) {
    this.cluster = new Cluster({ seed, core, founders: seed % 3 === 0 ? 3 : 1, repairsArchive: true, eraseWithinMs });
  }

  async run(): Promise<void> {
    const { cluster } = this;
    const { rng } = cluster.world;
    await cluster.form(cluster.founders.length);
    for (let round = 0; round < 4; round++) {
      for (let n = 0; n < 20; n++) await this.add();
      await this.wait(rng.pick([0, 3000]));
      for (let n = rng.below(3); n >= 0; n--) this.breakBlock();
      for (let n = 0; n < 4; n++) await this.deleteOne();
      if (rng.below(2) === 0) rng.pick(cluster.machines).end("kill");
      // Simulating the heartbeats of a cluster is slow, so only a single node gets the longest errors.
      await this.wait(rng.pick([100, 5000, 70_000, cluster.machines.length === 1 ? 1_200_000 : 20_000]));
      await this.deleteOne();
      await this.wait(rng.pick([0, 10_000]));
      for (const end of this.errors.splice(0)) end();
      await this.wait(0);
    }
    const isClean = (machine: Machine) =>
      machine.process!.opened.scrub.checkedMs > 0 &&
      damageOn(machine).length === 0 &&
      this.remainsOn(machine).length === 0;
    for (let ms = 0; ms < recoveryMs && !cluster.machines.every(isClean); ms += 5000) await this.wait(5000);
    for (const machine of cluster.machines) {
      expect(damageOn(machine), `damage on ${machine.name}`).toEqual([]);
      for (const [id, payload] of this.kept)
        expect(await cluster.world.await(machine.process!.node.job(id)), id).toMatchObject({ payload });
      expect(this.remainsOn(machine), `deleted jobs on ${machine.name}`).toEqual([]);
    }
  }

  /** Adds a job with a small or a large payload. Most jobs are then cancelled, which puts their record in the archive. */
  private async add(): Promise<void> {
    const { world } = this.cluster;
    const payload = JSON.stringify(`<job ${this.added++}>`.padEnd(world.rng.pick([0, 0, 1200])));
    const { node } = (await this.cluster.serving()).process!;
    const added = await world.await(node.call({ verb: "enqueue", job: { queue: "q", payload } }));
    if (added.kind !== "enqueued") return;
    this.kept.set(added.jobId, payload);
    if (world.rng.below(5) > 0) await this.act(Verb.CANCEL, added.jobId);
  }

  private async deleteOne(): Promise<void> {
    const [id, payload] = this.cluster.world.rng.pick([...this.kept]);
    const outcome = await this.act(Verb.DELETE, id);
    if (outcome === "ok") this.deleted.push(payload.slice(1, payload.indexOf(">") + 1));
    if (outcome === "ok" || outcome === "OUTCOME_UNKNOWN") this.kept.delete(id);
  }

  /** Returns the reason of the error, or "ok". */
  private async act(verb: Verb, jobId: string): Promise<string> {
    const replica = this.cluster.leader?.process?.opened.replica;
    if (replica === undefined) return "NOT_LEADER";
    const call = replica.call(internalCommand(verb, encodePlain(CancelJobRequestSchema, { jobId })));
    // A read error may have ended the leader, or taken its majority.
    const { world } = this.cluster;
    const response = await world.await(Promise.race([call, world.sleep(10_000)]));
    if (response === undefined) return "OUTCOME_UNKNOWN";
    return isRefusal(response) ? response.reason : "ok";
  }

  /** Breaks a block of the archive, or now and then of any file, on some or all nodes. */
  private breakBlock(): void {
    const { machines, world } = this.cluster;
    const { disk: first } = machines[0];
    const paths = first.files().filter((path) => world.rng.below(10) === 0 || /archive.*seg$/.test(path));
    const path = world.rng.pick(paths);
    const offset = world.rng.below(first.contentOf(path).length + 1);
    for (const { disk } of machines.slice(0, world.rng.pick([1, 2, 3, 3])))
      if (disk.files().includes(path)) this.errors.push(disk.breakSector(path, offset));
  }

  /** Restarts the nodes that are down, and lets time pass. A read error may end a process, or keep it from starting. */
  private async wait(ms: number): Promise<void> {
    const { machines, world } = this.cluster;
    for (const machine of machines) {
      if (machine.fatal !== undefined && errorCode(machine.fatal) !== "EIO") throw machine.fatal;
      if (machine.fatal !== undefined) machine.end("kill");
      if (machine.isOff) await world.await(machine.start());
    }
    await world.run(() => false, ms);
  }

  private remainsOn({ disk }: Machine): string[] {
    const files = disk.files().map((path) => Buffer.from(disk.contentOf(path)));
    return this.deleted.filter((text) => files.some((bytes) => bytes.includes(text)));
  }
}

// With seed 379,776, an erasure meets unreadable records of deleted jobs in a segment that has no other garbage.
test("no job is lost to a read error that passes, however long it lasts", () =>
  forEachSeed([...scaled([1, 2, 3, 4], [1, 2, 3, 4, 5, 6]), 379_776], 1, (seed) => new ReadErrorRun(seed).run()));
