import { beforeAll, expect, test } from "vitest";
import { scaled, seeds } from "../../../tools/scale.js";
import { coreModule } from "../test/support/core.js";
import { torment } from "../test/support/nemesis.js";

beforeAll(async () => {
  await coreModule();
});

test("five members stay safe under crashes, partitions, loss and membership changes, and then converge", async () => {
  for (const seed of seeds([1])) {
    const run = await torment(seed, 60).catch((cause) => {
      throw new Error(`To reproduce this: CORVO_SEED=${seed} npx vitest run packages/raft/src/torment.system.test.ts`, {
        cause,
      });
    });
    if (seed !== 1) continue;
    // If the faults did not happen, the run proves nothing.
    expect(run).toMatchObject({
      elections: expect.toSatisfy((n: number) => n >= 3),
      crashes: expect.toSatisfy((n: number) => n >= 2),
      partitions: expect.toSatisfy((n: number) => n >= 5),
      snapshots: expect.toSatisfy((n: number) => n >= 1),
      membershipChanges: expect.toSatisfy((n: number) => n >= 1),
      reads: expect.toSatisfy((n: number) => n >= 10),
      delivered: expect.toSatisfy((n: number) => n >= 500),
    });
  }
});

test("the same seed gives the same bytes, another one others", async () => {
  const seconds = scaled(4, 12);
  const [first, again, other] = [await torment(5, seconds), await torment(5, seconds), await torment(6, seconds)];
  expect(again).toEqual(first);
  expect(other.hash).not.toBe(first.hash);
});
