import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { IdleIndexer } from "./idle-indexer.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("indexing pauses while many jobs arrive, and goes on after a second without them", () => {
  let left = 50;
  const indexer = new IdleIndexer(() => --left > 0);
  indexer.written(10);
  // The thread responds to the write first.
  expect(left).toBe(50);
  for (let interval = 0; interval < 20; interval++) {
    indexer.written(5000);
    vi.advanceTimersByTime(100);
  }
  vi.advanceTimersByTime(899);
  expect(left).toBe(50);
  vi.runAllTimers();
  expect(left).toBe(0);
});

test("indexing starts right after a small write", () => {
  const step = vi.fn(() => false);
  new IdleIndexer(step).written(10);
  vi.advanceTimersByTime(1);
  expect(step).toHaveBeenCalledOnce();
});

test("nothing runs after a stop", () => {
  const step = vi.fn(() => true);
  const indexer = new IdleIndexer(step);
  indexer.written(10);
  indexer.written(10);
  indexer.stop();
  expect([step.mock.calls.length, vi.getTimerCount()]).toEqual([0, 0]);
});
