import { EventEmitter } from "node:events";
import type { Worker } from "node:worker_threads";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { type Batch, SpanExport } from "./span-export.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** With 1,000 characters and 1,998 or 1,000 bytes. A batch has 1,045 of the short ones. */
const [wide, plain] = ["é", "a"].map((letter) => JSON.stringify(letter.repeat(998)));
const full = 1045;

function exported() {
  const sizes: (number | undefined)[] = [];
  const thread: EventEmitter = Object.assign(new EventEmitter(), {
    postMessage: (batch: Batch | null) =>
      sizes.push(batch ? JSON.parse(`[${Buffer.from(batch.spans)}]`).length : undefined),
    terminate: () => thread.emit("exit"),
  });
  const warn = vi.fn();
  const spans = new SpanExport(thread as Worker, { warn });
  const sink = spans.sink("test");
  const add = (count: number, json = plain) => {
    for (let i = 0; i < count; i++) sink.add(json);
  };
  return { spans, thread, sizes, add, warn };
}

it("spans go to the thread in batches of 1 MiB, or after 5 s", () => {
  const { sizes, add } = exported();
  add(full + 3);
  expect(sizes).toEqual([full]);
  vi.advanceTimersByTime(5000);
  expect(sizes).toEqual([full, 3]);
});

it("no span is cut at the end of a batch", () => {
  const { sizes, add } = exported();
  add(600, wide);
  vi.advanceTimersByTime(5000);
  expect(sizes).toEqual([524, 76]);
});

it("spans are dropped while 16 batches are on their way, with one warning", () => {
  const { thread, sizes, add, warn } = exported();
  add(20 * full);
  expect(sizes).toHaveLength(16);
  thread.emit("message", null);
  add(4 * full);
  expect(sizes).toHaveLength(17);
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
