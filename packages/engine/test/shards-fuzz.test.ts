import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { proving } from "../../../tools/scale.js";
import { forEachSeed } from "../../../tools/seeded.js";
import type { Engine } from "../src/index.js";
import { Dice } from "./dice.js";
import { RandomShards } from "./shards-fuzz.js";

const steps = 2000;

/** A run in which one of these is always refused would check less than it seems to. */
const needed = [
  ...[Verb.MOVE, Verb.RETRY, Verb.STEP, Verb.BULK_CHUNK, Verb.NOTES, Verb.PUT_SCHEDULE, Verb.BATCH_PART],
  ...[Verb.SEAL_BATCH, Verb.SET_BUDGET, Verb.SET_WEBHOOK, Verb.SHARED_SETTINGS, Verb.DESTROY_QUEUE],
  ...[Verb.ENQUEUE_BATCH, Verb.LIFECYCLE],
];
const onlyBetweenShards = [Verb.NOTES, Verb.BATCH_PART, Verb.SHARED_SETTINGS];

const restoreTest = "a restore accepts every state, and restarts and dry runs change nothing";
test(`${restoreTest}, with one shard`, () => forEachSeed([4], 0.1, (seed) => checkRestores(seed, 1)));
test.runIf(proving)(`${restoreTest}, with several shards`, () =>
  forEachSeed([1, 2, 3], 0.1, (seed) => checkRestores(seed, 2 + ((seed - 1) % 3))),
);

test.runIf(proving)("shards that have lost the ends of their logs go on, and stay consistent", () =>
  forEachSeed([1, 2, 3, 4], 0.1, checkLostEntries),
);

async function checkRestores(seed: number, shards: number): Promise<void> {
  const run = new RandomShards(new Dice(seed), shards);
  let step = 0;
  const fail = (what: string): never => {
    throw new Error(`step ${step}: ${what}`);
  };
  while (++step <= steps) {
    run.step();
    if (step % 50 === 0) for (const { engine } of run.shards) engine.examine(fail);
    if (step % 100 !== 0) continue;
    for (const shard of run.shards) {
      const restored = await shard.restored();
      restored.examine(fail);
      expect(restored.contentDigest()).toBe(shard.engine.contentDigest());
      shard.engine = restored;
    }
  }
  expect(run.lostDependencies()).toEqual([]);
  expect(run.lostKeys()).toEqual([]);
  expect(stuckBatches(run.shards.map(({ engine }) => engine))).toEqual([]);
  for (const shard of run.shards) expect(summary(shard.engine)).toEqual(summary(shard.replayed()));
  const missing = needed.filter((verb) => !run.done.has(verb));
  expect(missing).toEqual(run.shards.length === 1 ? onlyBetweenShards : []);
}

function checkLostEntries(seed: number): void {
  const run = new RandomShards(new Dice(seed), [2, 3, 4, 16][seed % 4]); // with 16, numbers skip to more than 32 bits
  for (let step = 1; step <= 1100; step++) {
    run.step();
    if (step === 500) run.loseEntries();
    if (step % 50 === 0)
      for (const { engine } of run.shards) engine.examine((what) => expect.fail(`step ${step}: ${what}`));
  }
}

/** Sealed batches and parts that have not ended, although no shard has a live member. No notes may wait. */
function stuckBatches(engines: readonly Engine[]): string[] {
  const all = engines.flatMap((engine) => engine.batches({ after: "", max: 1000 }, "").found);
  const waiting = new Set(all.filter(({ pending }) => pending > 0).map(({ id }) => id));
  return all.filter(({ id, state }) => state === "running" && !waiting.has(id)).map(({ id }) => id);
}

function summary(engine: Engine) {
  return { hash: engine.stateHash, events: engine.lastEventSeq, content: engine.contentDigest() };
}
