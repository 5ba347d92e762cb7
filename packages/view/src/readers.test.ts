import { ManualClock } from "@corvo/protocol";
import { expect, it } from "vitest";
import type { FromReader, ToReader } from "./messages.js";
import { Readers, type Thread } from "./readers.js";
import { TooSlow } from "./search.js";

/** A thread whose answers the test gives. */
class FakeThread implements Thread {
  /** The text that was searched last. */
  asked = "";
  hasEnded = false;
  private answer: (message: FromReader) => void = () => {};

  postMessage(message: ToReader): void {
    if (message.type === "ask" && message.question.ask === "fulltext") this.asked = message.question.q;
  }
  on(event: "message" | "error", run: ((message: FromReader) => void) & ((cause: Error) => void)): void {
    if (event === "message") this.answer = run;
  }
  async end(): Promise<void> {
    this.hasEnded = true;
  }

  /** Ends the present query and waits until the next one was given out. */
  async finish(
    message: FromReader = { type: "answer", bytes: new Uint8Array(0), selection: undefined },
  ): Promise<void> {
    this.asked = "";
    this.answer(message);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

const slow: FromReader = { type: "refused", why: "slow", error: "too slow" };

function readers() {
  const threads: FakeThread[] = [];
  const clock = new ManualClock();
  const all = new Readers(clock, () => {
    const thread = new FakeThread();
    threads.push(thread);
    return thread;
  });
  const ask = (client: string, q: string, isGone = () => false) =>
    all.ask({ ask: "fulltext", q, limit: 1, onlyQueues: undefined }, 5000, { client, isGone });
  return { all, clock, threads, ask, asked: () => threads.map((thread) => thread.asked) };
}

it("clients take turns, however many queries one has", async () => {
  const { threads, ask, asked } = readers();
  for (let i = 1; i <= 9; i++) void ask("acme", `a${i}`);
  void ask("beta", "b1");
  void ask("beta", "b2");
  expect(asked()).toEqual(["a1", "a2"]);
  const order: string[] = [];
  for (let i = 0; i < 5; i++) {
    await threads[0].finish();
    order.push(threads[0].asked);
  }
  expect(order).toEqual(["a3", "b1", "a4", "b2", "a5"]);
});

it("long queries leave a thread for the others, and wait for each other", async () => {
  const { threads, ask, asked } = readers();
  const long = [ask("acme", "a1"), ask("acme", "a2")];
  await threads[0].finish(slow);
  await threads[1].finish(slow);
  expect(asked()).toEqual(["", "a1"]);
  void ask("acme", "a3");
  const other = ask("beta", "b1");
  expect(asked()).toEqual(["a3", "a1"]);
  await threads[0].finish();
  expect(asked()).toEqual(["b1", "a1"]);
  await threads[0].finish();
  await other;
  const tooSlow = expect(long[0]).rejects.toThrow(TooSlow);
  await threads[1].finish(slow);
  await tooSlow;
  expect(asked()).toEqual(["", "a2"]);
  await threads[1].finish();
  await long[1];
});

it("queries of callers that are gone are not run", async () => {
  const { threads, ask, asked } = readers();
  for (const q of ["a1", "a2"]) void ask("acme", q);
  const gone = ask("acme", "a3", () => true);
  const rejected = expect(gone).rejects.toThrow("the client cancelled the search");
  void ask("acme", "a4");
  await threads[0].finish();
  expect(asked()).toEqual(["a4", "a2"]);
  await rejected;
});

it("a pause waits for running queries, and the next ones wait for it", async () => {
  const { all, threads, ask, asked } = readers();
  for (const q of ["a1", "a2", "a3"]) void ask("acme", q);
  const seen: string[][] = [];
  const pause = all.pause(async () => seen.push(asked()));
  await threads[0].finish();
  expect(asked()).toEqual(["", "a2"]);
  await threads[1].finish();
  await pause;
  expect(seen).toEqual([["", ""]]);
  expect(asked()).toEqual(["a3", ""]);
});

it("a thread has more time for its first query, because it has to start", async () => {
  const { clock, all, threads, ask } = readers();
  const first = ask("acme", "a1");
  clock.advance(8000);
  await Promise.all([first, threads[0].finish()]);
  expect(threads[0].hasEnded).toBe(false);
  const second = ask("acme", "a2");
  clock.advance(8000);
  expect(threads[0].hasEnded).toBe(true);
  await Promise.all([expect(second).rejects.toThrow("stopping"), all.stop()]);
});

it("a quick query that does not answer loses its thread soon, and starts again as a long one", async () => {
  const { clock, threads, ask } = readers();
  await Promise.all([ask("acme", "a1"), threads[0].finish()]);
  const stuck = ask("acme", "a2");
  clock.advance(2250);
  expect(threads[0].hasEnded).toBe(true);
  await new Promise((resolve) => setImmediate(resolve));
  void ask("beta", "b1");
  expect(threads.slice(1).map((thread) => thread.asked)).toEqual(["a2", "b1"]);
  await threads[2].finish();
  clock.advance(17_000);
  await expect(stuck).rejects.toBeInstanceOf(TooSlow);
});

it("an idle thread is ended, unless it has just been given a query", async () => {
  const { threads, ask } = readers();
  const first = ask("acme", "a1");
  await threads[0].finish({ type: "idle" });
  expect(threads[0].hasEnded).toBe(false);
  await Promise.all([first, threads[0].finish()]);
  await threads[0].finish({ type: "idle" });
  expect(threads[0].hasEnded).toBe(true);
  await Promise.all([ask("acme", "a2"), threads[1].finish()]);
});
