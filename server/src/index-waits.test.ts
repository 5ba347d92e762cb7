import { afterEach, expect, it, vi } from "vitest";
import { IndexWaits } from "./index-waits.js";

afterEach(() => vi.useRealTimers());

it("wakes each caller by its index, its time or its leaving, and does nothing meanwhile", async () => {
  vi.useFakeTimers();
  const engine = { appliedIndex: 10 };
  const waits = new IndexWaits(engine);
  const ended: string[] = [];
  const aborts = new Map<string, () => void>();
  for (const [name, index] of Object.entries({ near: 12, leaves: 12, far: 20 }))
    void waits.wait({ onAbort: (run) => void aborts.set(name, run) }, index, 5000).then(() => ended.push(name));
  aborts.get("leaves")!();
  engine.appliedIndex = 11;
  waits.applied();
  await vi.advanceTimersByTimeAsync(4999);
  expect([ended, vi.getTimerCount()]).toEqual([["leaves"], 2]);
  engine.appliedIndex = 13;
  waits.applied();
  await vi.advanceTimersByTimeAsync(0);
  expect(ended).toEqual(["leaves", "near"]);
  await vi.advanceTimersByTimeAsync(1);
  expect([ended, vi.getTimerCount()]).toEqual([["leaves", "near", "far"], 0]);
});
