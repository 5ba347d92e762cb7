import { readFileSync } from "node:fs";
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, parseJobId, Verb } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import { expect, test } from "vitest";
import { Cluster } from "../../../packages/simulator/src/cluster/cluster.js";
import type { Machine } from "../../../packages/simulator/src/cluster/machine.js";
import { damageIn } from "../../../server/src/cluster/damage.js";
import { proving, requestedSeed, scaled } from "../../../tools/scale.js";
import { forEachSeed } from "../../../tools/seeded.js";

/** Each seed has a new cluster and this many damaged files, so that a failure is quick to reproduce. */
const damagesPerSeed = 8;

const headerBytes = 4096;

/** Three members with jobs, in virtual time. Their stores, Raft and engine are those of the server. */
class Damaged {
  readonly live = new Set<string>();
  readonly completed = new Set<string>();
  rejoined = 0;

  constructor(readonly cluster: Cluster) {}

  private async call<I extends DescMessage, O extends DescMessage>(
    verb: Verb,
    input: I,
    init: MessageInitShape<I>,
    output: O,
  ): Promise<MessageShape<O> | undefined> {
    const { replica } = (await this.cluster.serving()).process!.opened;
    const body = toBinary(input as DescMessage, create(input, init));
    const command = { verb, flags: 0, namespace: "", principal: "", requestHash: undefined, body };
    const answer = await this.cluster.world.await(replica.call(command));
    return isRefusal(answer) ? undefined : fromBinary(output, answer);
  }

  async work(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const jobs = Array.from({ length: 3 }, () => ({ queue: "q", payloadJson: JSON.stringify("x".repeat(200)) }));
      const added = await this.call(
        Verb.ENQUEUE_BATCH,
        worker.EnqueueBatchRequestSchema,
        { jobs },
        worker.EnqueueBatchResponseSchema,
      );
      for (const id of added?.jobIds ?? []) this.live.add(id);
      const wish = { queues: ["q"], workerId: "w", count: 2 };
      const got = await this.call(
        Verb.FETCH_BATCH,
        worker.FetchBatchRequestSchema,
        wish,
        worker.FetchBatchResponseSchema,
      );
      const items = (got?.jobs ?? []).map(({ jobId, fence }) => ({ jobId, fence, resultJson: "{}" }));
      const acked = await this.call(
        Verb.ACK_BATCH,
        worker.AckBatchRequestSchema,
        { items },
        worker.AckBatchResponseSchema,
      );
      if (acked?.acked !== items.length) continue;
      for (const { jobId } of items) {
        this.live.delete(jobId);
        this.completed.add(jobId);
      }
    }
  }

  /** Truncates the log segment that a stopped member was writing, so that it loses acknowledged entries. */
  async truncateActiveSegment({ disk }: Machine): Promise<string> {
    const usedBytes = (path: string) => disk.contentOf(path).findLastIndex((byte) => byte !== 0) + 1;
    // The segments after the active one are spares, which contain only their header.
    const path = disk.files().findLast((one) => /^log\/.*\.seg$/.test(one) && usedBytes(one) > headerBytes)!;
    const sizeBytes = headerBytes + this.cluster.world.rng.below(usedBytes(path) - headerBytes);
    await this.cluster.world.await(disk.open(path, "write").then((file) => file.truncate(sizeBytes)));
    return `${path} truncated to ${sizeBytes} bytes`;
  }

  /** Damages a random file of a stopped member. */
  damage({ disk }: Machine): string {
    const { rng } = this.cluster.world;
    const files = disk.files().filter((path) => disk.contentOf(path).length > 0);
    const kindOf = (path: string) => path.replaceAll(/\d+/g, "0");
    const kinds = [...new Set(files.map(kindOf))];
    const kind = kinds[rng.below(kinds.length)];
    const path = files.filter((one) => kindOf(one) === kind)[
      rng.below(files.filter((one) => kindOf(one) === kind).length)
    ];
    const content = disk.contentOf(path);
    // Most of a log segment is empty.
    const used = content.findLastIndex((byte) => byte !== 0) + 1;
    const at = rng.below(Math.max(1, used));
    const how = ["flipped", "zeroed", "cut", "deleted"][rng.below(4)];
    const part = content.subarray(at, at + 1 + rng.below(64));
    if (how === "flipped")
      disk.overwrite(
        path,
        at,
        part.map((byte) => ~byte),
      );
    else if (how === "zeroed") disk.overwrite(path, at, new Uint8Array(content.length - at));
    else {
      void disk.remove(path);
      if (how === "cut") void disk.open(path, "create").then((file) => file.writeSync([content.slice(0, at)], 0));
    }
    return `${path} (${used} bytes used) ${how} at ${at}`;
  }

  /** What the server does: the member gets a new ID and the data of the others. */
  async rejoin(old: Machine): Promise<void> {
    const { cluster } = this;
    old.end("kill");
    const again = cluster.add(old.name);
    for (;;) {
      const { nodes } = (await cluster.serving()).process!;
      const refusal = await cluster.world.await(nodes.rejoin(old.id, again.facts));
      if (refusal === undefined) break;
      if (refusal.reason === "NOT_FOUND") throw new Error(refusal.message);
      await cluster.world.run(() => false, 500);
    }
    cluster.gone.add(old);
    await cluster.join(again);
    this.rejoined++;
  }

  /** Three vote, have the same state, and find every job. */
  async check(): Promise<void> {
    const { cluster } = this;
    const isLevel = () => {
      const states = cluster.running.map(
        ({ engine }) => `${engine?.appliedIndex} ${JSON.stringify(engine?.stateHash)}`,
      );
      return states.length === 3 && new Set(states).size === 1 && cluster.voters().length === 3;
    };
    await cluster.until(isLevel, "three vote and have the same state");
    await cluster.until(() => cluster.running.every((one) => one.hasIntactArchive), "all archives are intact");
    for (const { engine, process } of cluster.running) {
      for (const id of this.live) expect(engine!.findLive(parseJobId(id)!)?.id).toBe(id);
      for (const id of this.completed) {
        const found = await process!.storage.archive.find(engine!.finishedSeq(parseJobId(id)!)!);
        expect(found && engine!.readArchived(found.bytes, found.place)?.id).toBe(id);
      }
    }
  }
}

/** Resolves with the number of members that joined again. */
async function run(core: WebAssembly.Module, seed: number): Promise<number> {
  const cluster = new Cluster({ seed, core, damagesSnapshots: true, repairsArchive: true });
  await cluster.form(3);
  const damaged = new Damaged(cluster);
  await damaged.work(60);
  for (let i = 0; i < damagesPerSeed; i++) {
    await damaged.check();
    const victim = cluster.running[cluster.world.rng.below(3)];
    victim.end("kill");
    const isTruncation = i === 0;
    const damage = isTruncation ? await damaged.truncateActiveSegment(victim) : damaged.damage(victim);
    try {
      await damaged.work(cluster.world.rng.below(10));
      await cluster.world.await(victim.start());
      await cluster.world.run(() => victim.fatal !== undefined, 3000);
      const fault = victim.fatal;
      if (isTruncation) expect(String(fault)).toMatch(/LogDamaged.*the file has only \d+ of its \d+ bytes/);
      if (/archive\/\d+\.seg/.test(damage)) expect(fault).toBeUndefined();
      if (fault !== undefined) {
        if (damageIn(fault) === undefined) throw fault;
        await damaged.rejoin(victim);
      }
      await damaged.work(10);
      await damaged.check();
    } catch (cause) {
      throw new Error(`damage ${i + 1}, on ${victim.name}: ${damage}`, { cause });
    }
  }
  return damaged.rejoined;
}

test("a member with a damaged file goes on or joins again, and no job is lost", async () => {
  const core = await WebAssembly.compile(readFileSync(coreUrl));
  const sum = { seeds: 0, damages: 0, rejoined: 0 };
  await forEachSeed(scaled([1], [1, 2]), 1, async (seed) => {
    sum.rejoined += await run(core, seed);
    sum.damages += damagesPerSeed;
    sum.seeds++;
  });
  if (proving) console.log("damaged files:", JSON.stringify(sum));
  // Each seed has one truncation. The random damage must be noticed at times, too.
  if (requestedSeed === undefined) expect(sum.rejoined).toBeGreaterThan(2 * sum.seeds);
});
