import { EventEmitter } from "node:events";
import type { Worker } from "node:worker_threads";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import type { SpanRecord } from "./span.js";
import { SpanExport } from "./span-export.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function exported() {
  const sizes: (number | undefined)[] = [];
  const thread: EventEmitter = Object.assign(new EventEmitter(), {
    postMessage: (batch: unknown[] | null) => sizes.push(batch?.length),
    terminate: () => thread.emit("exit"),
  });
  const warn = vi.fn();
  const spans = new SpanExport(thread as Worker, { warn });
  const add = (count: number) => {
    for (let i = 0; i < count; i++) spans.add([] as unknown as SpanRecord);
  };
  return { spans, thread, sizes, add, warn };
}

it("spans go to the thread in batches of 512, or after half a second", () => {
  const { sizes, add } = exported();
  add(515);
  expect(sizes).toEqual([512]);
  vi.advanceTimersByTime(500);
  expect(sizes).toEqual([512, 3]);
});

it("spans are dropped while the thread has not taken four batches, with one warning", () => {
  const { thread, sizes, add, warn } = exported();
  add(10 * 512);
  expect(sizes).toHaveLength(4);
  thread.emit("message", null);
  add(10 * 512);
  expect(sizes).toHaveLength(5);
  expect(warn).toHaveBeenCalledOnce();
});

it("the last spans are handed over at the end, and a thread that hangs is stopped after 2 s", async () => {
  const { spans, sizes, add } = exported();
  add(1);
  const closed = spans.close();
  expect(sizes).toEqual([1, undefined]);
  vi.advanceTimersByTime(2000);
  await closed;
});
