// Tests how the items of a codeQ batch are executed.

import { setImmediate } from "node:timers/promises";
import { formatJobId, systemClock } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { expect, test } from "vitest";
import { ReadTurns } from "../rpc/read-turns.js";
import { completeRemaining } from "./batch.js";
import type { CodeqDeps } from "./deps.js";
import { findLikelyLive } from "./find-task.js";

/** Creates work that takes one turn of the event loop, and counts how many calls of it overlap. */
class Slow {
  running = 0;
  most = 0;
  started = 0;
  run = async <T>(result: T): Promise<T> => {
    this.started++;
    this.most = Math.max(this.most, ++this.running);
    await setImmediate();
    this.running--;
    return result;
  };
}

const readTurns = new ReadTurns(() => [], systemClock, Number.POSITIVE_INFINITY);
const deps = { readTurns } as CodeqDeps;

test("only 64 items of a batch run at a time", async () => {
  const slow = new Slow();
  const responses = await completeRemaining(deps, {} as Call, [-1, ...Array(200).fill(undefined)], slow.run);
  expect(responses).toEqual([-1, ...Array.from({ length: 200 }, (_, i) => i + 1)]);
  expect(slow.most).toBe(64);
});

test("no item of a batch starts after the end of its call", async () => {
  const slow = new Slow();
  const call = { aborted: false };
  const responses = completeRemaining(deps, call as Call, Array(10).fill(undefined), (at) => {
    call.aborted = true;
    return slow.run(at);
  });
  await expect(responses).rejects.toMatchObject({ reason: "CANCELED" });
  expect(slow.started).toBe(1);
});

test("ended tasks that were expected to be live are read one after another", async () => {
  const slow = new Slow();
  const reads = { findLive() {}, finishedSeq: () => 1 };
  const ended = {
    readTurns,
    replica: { archive: { find: () => slow.run(undefined) }, engine: { reads: () => reads } },
  };
  const call: Partial<Call> = { onAbort() {} };
  const find = () => findLikelyLive(ended as unknown as CodeqDeps, call as Call, formatJobId(1, 1));
  await Promise.all([find(), find(), find()]);
  expect([slow.started, slow.most]).toEqual([3, 1]);
});
