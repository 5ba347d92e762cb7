// Tests how reads wait for a log index.

import { setImmediate as nextTurn } from "node:timers/promises";
import { ManualClock } from "@corvo/protocol";
import { expect, it } from "vitest";
import { IndexWaits } from "./index-waits.js";

it("wakes each caller by its index, its time or its leaving, and does nothing meanwhile", async () => {
  const clock = new ManualClock();
  const engine = { appliedIndex: 10 };
  const waits = new IndexWaits(engine, clock);
  const ended: string[] = [];
  const aborts = new Map<string, () => void>();
  for (const [name, index] of Object.entries({ near: 12, leaves: 12, far: 20 }))
    void waits.wait({ onAbort: (run) => void aborts.set(name, run) }, index, 5000).then(() => ended.push(name));
  aborts.get("leaves")!();
  engine.appliedIndex = 11;
  waits.applied();
  clock.advance(4999);
  await nextTurn();
  expect([ended, clock.pending]).toEqual([["leaves"], 2]);
  engine.appliedIndex = 13;
  waits.applied();
  await nextTurn();
  expect(ended).toEqual(["leaves", "near"]);
  clock.advance(1);
  await nextTurn();
  expect([ended, clock.pending]).toEqual([["leaves", "near", "far"], 0]);
});
