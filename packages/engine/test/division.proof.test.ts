import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { formatJobId, shardOfQueue, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { forEachSeed } from "../../../tools/seeded.js";
import { ChainState, chainStateMask } from "../src/batch/chain.js";
import { FamilyNumber } from "../src/batch/children.js";
import type { State } from "../src/state/state.js";
import { EntityKind } from "../src/tables/entities.js";
import { Dice } from "./dice.js";
import { Bench } from "./kit.js";
import { RandomShards } from "./shards-fuzz.js";

function recordsOf({ archive, engine }: Bench): Uint8Array[] {
  return [...archive.records.values()].flatMap(({ bytes, place }) =>
    engine.ownsArchived(bytes, place) ? [bytes] : [],
  );
}

async function divided(whole: Bench, shards: number): Promise<Bench[]> {
  whole.engine.settle();
  const records = recordsOf(whole);
  const finished = whole.engine.finishedLinks(shards);
  for (const record of records) finished.add(record);
  const parts: Bench[] = [];
  for (let shard = 0; shard < shards; shard++) {
    const part = new Bench({ ...whole.options, shard, shards }, whole.nowMs);
    Object.assign(part, { engine: whole.engine, index: whole.index });
    part.engine = await part.restored();
    part.engine.keepOwnPart(finished);
    for (const record of records) part.engine.adopt(record);
    parts.push(part);
  }
  return parts;
}

/** For each entity of a kind, by its serial: the sum of a value over these servers. */
function sums(benches: readonly Bench[], kind: number, value: (e: State["entities"], row: number) => number) {
  const found: Record<number, number> = {};
  for (const { engine } of benches) {
    const e = (engine as unknown as { state: State }).state.entities;
    for (let row = e.first(kind); row !== -1; row = e.following(row))
      found[e.serial(row)] = (found[e.serial(row)] ?? 0) + value(e, row);
  }
  return found;
}

function links(benches: readonly Bench[]) {
  const isRunning = (e: State["entities"], row: number) =>
    Number((e.flag(row) & chainStateMask) === ChainState.running);
  const { endedMs: _, ...counted } = FamilyNumber;
  return {
    chains: sums(benches, EntityKind.chain, isRunning),
    children: Object.values(counted).map((n) => sums(benches, EntityKind.child, (e, row) => e.num(row, n))),
  };
}

function retry(bench: Bench, jobId: string): boolean {
  const w = new Writer();
  encodeRetryJobRequest(w, { jobId });
  return bench.apply({ verb: Verb.RETRY, body: w.copy() }).refusal === undefined;
}

test("the shards of a divided server are consistent, and retries have the same effect", async () => {
  await forEachSeed([1, 2, 3], 0.1, async (seed) => {
    const run = new RandomShards(new Dice(seed), 1);
    for (let step = 0; step < 2000; step++) run.step();
    const [whole] = run.shards;
    const parts = await divided(whole, 2 + (seed % 3));
    const examine = (): void => {
      for (const { engine } of parts) engine.examine((what) => expect.fail(what));
    };
    examine();
    expect(links(parts)).toEqual(links([whole]));
    let retried = 0;
    for (const record of recordsOf(whole)) {
      const { createdMs, seq, queueStart, queueEnd } = new ArchivedJobReader().read(record);
      const part = parts[shardOfQueue(record.subarray(queueStart, queueEnd), parts.length)];
      const id = formatJobId(createdMs, seq);
      if (!retry(whole, id)) continue;
      expect(retry(part, id)).toBe(true);
      retried++;
    }
    expect(retried).toBeGreaterThan(0);
    examine();
    expect(links(parts)).toEqual(links([whole]));
  });
});
