// Durable steps at their limits, and in random combination with everything else that can happen to a job. The transcripts
// `steps-*.txt` show the rules one by one.

import { fromBinary } from "@bufbuild/protobuf";
import { commandTable } from "@corvo/gen/corvo/commands.js";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeContinueCallCommand, encodeFinishedJobCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import {
  encodeApproveJobRequest,
  encodeCancelJobRequest,
  encodeDeleteJobRequest,
  encodeRetryJobRequest,
} from "@corvo/gen/corvo/v1/job_fast.js";
import { encodeWriteStepsRequest, type StepUpdateInit } from "@corvo/gen/corvo/v1/step_fast.js";
import {
  SignalJobRequestSchema,
  StepAction,
  StepKind,
  StepState,
  WriteStepsResponseSchema,
} from "@corvo/gen/corvo/v1/step_pb.js";
import {
  encodeAckBatchRequest,
  encodeEnqueueBatchRequest,
  encodeFailRequest,
  encodeFetchBatchRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { FailureReason, FetchBatchResponseSchema, HeartbeatRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, formatJobId, limits, limitsOfLevel1, parseJobId, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { requestedSeed } from "../../../tools/scale.js";
import { forEachSeed } from "../../../tools/seeded.js";
import { encode } from "../src/core/tables/bytes.js";
import { JobState, joinedResponses } from "../src/index.js";
import { Dice } from "./dice.js";
import { Commands } from "./fuzz.js";
import { JobCopies } from "./job-copies.js";
import { Bench, type CommandGiven, jobData } from "./kit.js";
import { listSteps, parseUpdate } from "./transcript-steps.js";

type Lease = { jobId: string; fence: bigint };

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const json = (bytes: number): string => "1".repeat(bytes);

function commandOf<T>(verb: Verb, write: (w: Writer, init: T) => void, init: T): CommandGiven {
  const w = new Writer();
  write(w, init);
  return { verb, body: w.copy() };
}

const writeCommand = (updates: StepUpdateInit[]) => commandOf(Verb.WRITE_STEPS, encodeWriteStepsRequest, { updates });
const signalCommand = (jobId: string, name: string, valueJson = ""): CommandGiven => ({
  verb: Verb.SIGNAL,
  body: encode(SignalJobRequestSchema, { jobId, name, valueJson }),
});

class StepBench extends Bench {
  fetch(queue: string, count = 1): Lease[] {
    const { bytes } = this.apply(commandOf(Verb.FETCH_BATCH, encodeFetchBatchRequest, { queues: [queue], count }));
    return fromBinary(FetchBatchResponseSchema, bytes!).jobs.map(({ jobId, fence }) => ({ jobId, fence }));
  }

  start(count = 1): Lease[] {
    this.apply(
      commandOf(Verb.ENQUEUE_BATCH, encodeEnqueueBatchRequest, { jobs: times(count, () => ({ queue: "q" })) }),
    );
    return this.fetch("q", count);
  }

  /** Starts the functions that the words finish, and returns the update that they describe. */
  prepare(lease: Lease, words: string[]): StepUpdateInit {
    const { before, start, finish } = parseUpdate(words, this.allSteps(lease.jobId));
    if (before.length > 0) this.apply(writeCommand([{ ...lease, start: before }]));
    return { ...lease, start, finish };
  }

  write(lease: Lease, words: string[], more: StepUpdateInit = {}) {
    const { bytes } = this.apply(writeCommand([{ ...this.prepare(lease, words), ...more }]));
    return fromBinary(WriteStepsResponseSchema, bytes!).results[0];
  }

  suspension({ jobId }: Lease, count: number): StepUpdateInit {
    return { suspend: { count }, cursor: this.pages(jobId).at(-1)?.cursor };
  }

  ack(leases: Lease[], resultJson = ""): void {
    const items = leases.map((lease) => ({ ...lease, resultJson }));
    this.apply(commandOf(Verb.ACK_BATCH, encodeAckBatchRequest, { items }));
  }

  retry({ jobId }: Lease): void {
    expect(this.apply(commandOf(Verb.RETRY, encodeRetryJobRequest, { jobId })).refusal).toBeUndefined();
  }

  kill(lease: Lease): void {
    this.apply(commandOf(Verb.FAIL, encodeFailRequest, { ...lease, final: true, reason: FailureReason.DISCARDED }));
  }

  /** Continues the dormant calls like the leader, and returns the reasons of the errors. */
  continueCalls() {
    const calls = this.engine.callsToContinue(Infinity, new Set());
    return calls.map(
      (call) => this.apply(commandOf(Verb.CONTINUE_CALL, encodeContinueCallCommand, call)).refusal?.reason,
    );
  }

  pages(jobId: string) {
    const first = listSteps(this, jobId);
    const pages = first ? [first] : [];
    while (pages.at(-1)?.hasMore) pages.push(listSteps(this, jobId, pages.at(-1)!.cursor)!);
    return pages;
  }

  allSteps(jobId: string) {
    return this.pages(jobId).flatMap(({ steps }) => steps);
  }
}

test("a job with the most children wakes when the last one finishes, and its steps come in pages", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const names = times(limits.stepsMax, (i) => `c${i}`);
  bench.write(
    job,
    names.map((name) => `call:${name}:child`),
  );
  expect(bench.write(job, ["begin:extra"]).error?.message).toMatch(/at most 10000/);
  bench.write(job, [], bench.suspension(job, names.length));
  bench.ack(bench.fetch("child", names.length - 1), "7");
  expect(bench.job(job.jobId)).toMatchObject({ state: JobState.waiting, stepCount: names.length });
  bench.ack(bench.fetch("child"), "7");
  expect(bench.job(job.jobId)).toMatchObject({ state: JobState.pending });
  expect(bench.allSteps(job.jobId).map(({ name, resultJson }) => name + resultJson)).toEqual(
    names.map((name) => `${name}7`),
  );
});

test("the attached children of a finished parent are cancelled in portions", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  bench.write(
    job,
    times(2500, (i) => `attach:c${i}:child`),
  );
  bench.ack([job]);
  for (const left of [1500, 500, 0]) {
    expect(bench.engine.queues().find(({ name }) => name === "child")?.pending).toBe(left);
    bench.apply({ verb: Verb.TICK });
  }
  expect(bench.engine.nextTimerMs()).toBe(Infinity);
});

test("a job with the most children completes at once, and all of them run on", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  bench.write(
    job,
    times(limits.stepsMax, (i) => `start:c${i}:child`),
  );
  bench.ack([job]);
  expect(bench.job(job.jobId)?.state).toBe(JobState.completed);
  expect(bench.engine.queues().find(({ name }) => name === "child")?.pending).toBe(limits.stepsMax);
  expect(bench.engine.nextTimerMs()).toBe(Infinity);
  bench.engine.checkInvariants();
});

test("a retry continues the children in order, and at level 1 only once memory has room", () => {
  const bench = new StepBench();
  bench.level = 1;
  const [job] = bench.start();
  bench.write(
    job,
    times(1100, (i) => `call:c${i}:child`),
  );
  bench.kill(job);
  times(2, () => bench.apply({ verb: Verb.TICK }));
  bench.retry(job);
  bench.fetch("q");
  bench.freeMemoryBytes = 0;
  expect(bench.continueCalls()).toEqual(["MEMORY_FULL", ...times(1099, () => "WRONG_STATE")]);
  bench.level = 2;
  bench.continueCalls();
  expect(bench.engine.queues().find(({ name }) => name === "child")?.pending).toBe(1100);
  bench.engine.checkInvariants();
});

test("a child whose result does not fit does not run again when its parent is retried", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const large = json(limits.payloadBytesMax);
  bench.write(job, [...times(16, (i) => `run:r${i}:${large}`), "call:c:child"]);
  bench.ack(bench.fetch("child"), large);
  bench.kill(job);
  bench.retry(job);
  bench.fetch("q");
  expect(bench.continueCalls()).toEqual([]);
  expect(bench.fetch("child")).toEqual([]);
  expect(bench.allSteps(job.jobId).at(-1)?.reason).toBe(FailureReason.EXHAUSTED);
});

test("a retried job gets the large result of a child that has completed in the meantime", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const large = json(limits.payloadBytesMax);
  bench.write(job, ["detach:c:child", "first:w:c"]);
  bench.kill(job);
  // The result of a job with iterations is stored apart from its record, so the leader has to attach it.
  const items = bench.fetch("child").map((lease) => ({ ...lease, agentStatus: "continue" }));
  bench.apply(commandOf(Verb.ACK_BATCH, encodeAckBatchRequest, { items }));
  bench.ack(bench.fetch("child"), large);
  bench.retry(job);
  const [lease] = bench.fetch("q");
  bench.write(lease, ["first:w:c"]);
  expect(bench.continueCalls()).toEqual([undefined]);
  expect(bench.allSteps(job.jobId).at(-1)?.resultJson === large).toBe(true);
  bench.engine.checkInvariants();
});

test("steps, received signals and the results of children share one size limit, and large ones stay on disk", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const large = json(limits.payloadBytesMax);
  const memory = bench.engine.stateBytes;
  expect(bench.write(job, [...times(16, (i) => `run:r${i}:${large}`), "call:c:child", "wait:w:s"]).hasMore).toBe(true);
  expect(bench.engine.stateBytes - memory).toBeLessThan(limits.payloadBytesMax);
  expect(bench.apply(signalCommand(job.jobId, "s", large)).refusal?.reason).toBe("QUOTA_EXCEEDED");
  bench.ack(bench.fetch("child"), large);
  const tooLarge = { action: StepAction.PARK, error: { reason: "TOO_LARGE" } };
  expect(bench.write(job, [`run:extra:${large}`])).toMatchObject(tooLarge);
  bench.ack([job]);
  const outcomes = bench.allSteps(job.jobId).map(({ resultJson, reason }) => reason || resultJson === large);
  expect(outcomes).toEqual([...times(16, () => true), FailureReason.EXHAUSTED, false, false]);
});

test("a workflow that has filled its steps at level 1 goes on when the level rises, and can end", () => {
  const bench = new StepBench();
  bench.level = 1;
  const [job] = bench.start();
  const result = json(limitsOfLevel1.payloadBytesMax);
  bench.write(
    job,
    times(31, (i) => `run:r${i}:${result}`),
  );
  const more = times(50, (i) => `run:more${i}:${result}`);
  expect(bench.write(job, more).error?.message).toMatch(/would exceed 8388608 bytes/);
  bench.level = 2;
  expect(bench.write(job, more).error).toBeUndefined();
  bench.kill(job);
  bench.apply({ verb: Verb.TICK });
  expect(bench.job(job.jobId)).toMatchObject({ state: JobState.dead, stepCount: 81 });
  bench.engine.checkInvariants();
});

test("a new job takes over only as many results as fit into a log entry", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const large = json(limits.payloadBytesMax);
  bench.write(job, [...times(9, (i) => `run:r${i}:${large}`), "run:last:1"]);
  bench.ack([job]);
  bench.apply({ verb: Verb.TICK });
  const retryFrom = (fromStep: string) =>
    bench.apply(commandOf(Verb.RETRY, encodeRetryJobRequest, { jobId: job.jobId, asNew: true, fromStep })).refusal;
  expect(retryFrom("last")).toMatchObject({ reason: "TOO_LARGE", field: "from_step" });
  expect(retryFrom("r8")).toBeUndefined();
  const copies = bench.allSteps(bench.fetch("q")[0].jobId);
  expect(copies.map(({ resultJson }) => resultJson === large)).toEqual(times(8, () => true));
  bench.engine.checkInvariants();
});

/** Six results that together exceed what a job may have in memory. */
const bookings = times(6, (i) => `${i + 1}`.repeat(3_900_000));

/** Completes a function with an undo for each of the `bookings`. */
function book(bench: StepBench, job: Lease): void {
  for (const [i, result] of bookings.entries()) {
    expect(bench.write(job, [`undo:b${i}:voids`]).error).toBeUndefined();
    expect(bench.write(job, [`run:b${i}:${result}`]).error).toBeUndefined();
  }
}

function continueAll(bench: StepBench): void {
  while (bench.engine.hasCallsToContinue) {
    expect(new Set(bench.continueCalls())).toEqual(new Set([undefined]));
    bench.engine.checkInvariants();
  }
}

/** Rolls a job back, and returns the number of the booking that each undo job has got, or -1. */
function undoBookings(bench: StepBench, job: Lease): number[] {
  bench.kill(job);
  const undone: number[] = [];
  for (continueAll(bench); bench.job(job.jobId)?.state === JobState.rollingBack; continueAll(bench)) {
    const [undo] = bench.fetch("voids");
    const { completed, resultJson } = bench.shown(undo.jobId)!.undoing!;
    undone.push(bookings.indexOf(resultJson));
    expect(completed).toBe(resultJson !== "");
    bench.ack([undo]);
  }
  bench.engine.checkInvariants();
  return undone;
}

/** Returns a job whose grandchild has made the bookings. Both descendants have completed, and nothing was copied yet. */
function bookThroughChildren(bench: StepBench): { job: Lease; grandchild: Lease } {
  const [job] = bench.start();
  bench.write(job, ["call:trip:child"]);
  const [child] = bench.fetch("child");
  bench.write(child, ["call:legs:grandchild"]);
  const [grandchild] = bench.fetch("grandchild");
  book(bench, grandchild);
  bench.ack([grandchild]);
  bench.ack([child]);
  bench.apply({ verb: Verb.TICK });
  bench.engine.checkInvariants();
  return { job, grandchild };
}

const deleteCommand = ({ jobId }: Lease) => commandOf(Verb.DELETE, encodeDeleteJobRequest, { jobId });

test("large results stay on disk although their steps have undos, which get them in a rollback", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  book(bench, job);
  expect(bench.engine.namespaceBytes).toBeLessThan(100_000);
  expect(undoBookings(bench, job)).toEqual([5, 4, 3, 2, 1, 0]);
});

test("the undo jobs of a mass rollback keep large results on disk, and leave room for other jobs", () => {
  const bench = new StepBench();
  bench.memoryLimitBytes = 2 * 2 ** 20;
  const result = json(300_000);
  const jobs = bench.start(30);
  for (const job of jobs) {
    bench.write(job, ["undo:b:voids"]);
    bench.write(job, [`run:b:${result}`, "wait:w:s"]);
    bench.write(job, [], bench.suspension(job, 1));
  }
  for (const { jobId } of jobs) bench.apply(commandOf(Verb.CANCEL, encodeCancelJobRequest, { jobId }));
  continueAll(bench);
  expect(bench.engine.namespaceBytes).toBeLessThan(200_000);
  expect(bench.start()).toHaveLength(1);
  expect(jobs.every(() => fetchUndos(bench)[0].undoing?.resultJson === result)).toBe(true);
});

function fetchUndos(bench: StepBench) {
  const { bytes } = bench.apply(commandOf(Verb.FETCH_BATCH, encodeFetchBatchRequest, { queues: ["voids"], count: 1 }));
  return fromBinary(FetchBatchResponseSchema, bytes!).jobs;
}

/** Returns a workflow that has begun to roll back two functions, whose results are `first` and `second`. */
function rollBackTwo(bench: StepBench, first: string, second: string): Lease {
  const [job] = bench.start();
  bench.write(job, ["undo:first:voids", "undo:second:voids"]);
  bench.write(job, [`run:first:${first}`, `run:second:${second}`]);
  bench.kill(job);
  return job;
}

test("an undo job keeps its large result through a retry and an undelete, and releases it when it is deleted", () => {
  const bench = new StepBench();
  const copies = new JobCopies(bench);
  const result = json(5000);
  const job = rollBackTwo(bench, "1", result);
  const undoing = { jobId: job.jobId, name: "second", completed: true, resultJson: result };
  const takeUndo = (): Lease => {
    continueAll(bench);
    const [{ jobId, fence, undoing: fetched }] = fetchUndos(bench);
    expect(fetched).toMatchObject(undoing);
    bench.engine.checkInvariants();
    return { jobId, fence };
  };
  const undo = takeUndo();
  expect(bench.job(undo.jobId)!.values).toMatchObject([{ length: result.length }]);
  bench.kill(undo);
  expect(bench.shown(undo.jobId)).toMatchObject({ state: JobState.dead, undoing });
  bench.retry(job);
  expect(takeUndo().jobId).toBe(undo.jobId);

  for (const { jobId } of [job, undo])
    bench.apply(commandOf(Verb.DELETE, encodeDeleteJobRequest, { jobId, force: true }));
  bench.engine.checkInvariants();
  expect(bench.engine.queues().map((queue) => queue.unfinishedBytes + queue.finishedBytes)).toEqual([0, 0]);
  bench.archive.values.clear();
  copies.undelete([]);
  bench.engine.checkInvariants();
  expect(bench.shown(undo.jobId)!.undoing).toMatchObject(undoing);
});

test("an undo job whose result cannot be read is not sent to a worker", () => {
  const bench = new StepBench();
  rollBackTwo(bench, "1", json(5000));
  continueAll(bench);
  bench.archive.values.clear();
  expect(fetchUndos(bench)).toEqual([]);
  expect(bench.engine.takeUndelivered()).toMatchObject([{ problem: { field: "undoing" } }]);
});

/** Returns what the leader logs for the next call if the first result that it needs is lost. */
function lossOfNextResult(bench: StepBench): CommandGiven {
  const [call] = bench.engine.callsToContinue(1, new Set());
  const request = commandOf(Verb.CONTINUE_CALL, encodeContinueCallCommand, call).body;
  const lost = commandOf(Verb.CONTINUE_CALL, encodeFinishedJobCommand, { request, damaged: true, lost: true });
  return { ...lost, flags: commandFlags.finishedJob };
}

test("a repeated report that a result is lost spares the next undo", () => {
  const bench = new StepBench();
  rollBackTwo(bench, json(5000), json(6000));
  const loss = lossOfNextResult(bench);
  bench.applyAll([loss]);
  const [{ jobId, fence, undoing }] = fetchUndos(bench);
  expect(undoing).toMatchObject({ name: "second", completed: false });
  bench.ack([{ jobId, fence }]);
  bench.applyAll([loss]);
  continueAll(bench);
  expect(fetchUndos(bench)[0].undoing).toMatchObject({ name: "first", completed: true });
});

test("a repeated report that a child's result is lost spares its other results", () => {
  const bench = new StepBench();
  const { job } = bookThroughChildren(bench);
  const loss = lossOfNextResult(bench);
  bench.applyAll([loss, loss]);
  expect(undoBookings(bench, job).filter((booking) => booking === -1)).toHaveLength(1);
});

test("an ancestor takes over the large results of undos, and then no longer needs the job that had them", () => {
  const bench = new StepBench();
  const { job, grandchild } = bookThroughChildren(bench);
  bench.nowMs += 10;
  bench.apply({ verb: Verb.TICK });
  expect([...bench.engine.keptChildren()]).toContain(parseJobId(grandchild.jobId)!.seq40);
  continueAll(bench);
  expect(bench.engine.namespaceBytes).toBeLessThan(100_000);
  expect(bench.apply(deleteCommand(grandchild)).refusal).toBeUndefined();
  expect(undoBookings(bench, job)).toEqual([5, 4, 3, 2, 1, 0]);
});

test("a rollback that begins before the results were copied waits for them", () => {
  const bench = new StepBench();
  expect(undoBookings(bench, bookThroughChildren(bench).job)).toEqual([5, 4, 3, 2, 1, 0]);
});

test("undos whose results are gone run like those of steps with an unknown outcome", () => {
  const bench = new StepBench();
  const { job, grandchild } = bookThroughChildren(bench);
  bench.apply(deleteCommand(grandchild));
  expect(undoBookings(bench, job)).toEqual(times(6, () => -1));
});

test.each(["its own", "a child's"])("a new job takes over the large results of %s undos", (whose) => {
  const bench = new StepBench();
  const job = whose === "its own" ? bench.start()[0] : bookThroughChildren(bench).job;
  if (whose === "its own") book(bench, job);
  continueAll(bench);
  bench.write(job, ["run:last:1"]);
  bench.ack([job]);
  bench.apply({ verb: Verb.TICK });
  const retry = commandOf(Verb.RETRY, encodeRetryJobRequest, { jobId: job.jobId, asNew: true, fromStep: "last" });
  expect(bench.apply(retry).refusal).toBeUndefined();
  bench.apply(deleteCommand(job));
  expect(undoBookings(bench, bench.fetch("q")[0])).toEqual([5, 4, 3, 2, 1, 0]);
});

test("a child with more results than an entry may write is cancelled with its parent", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  bench.write(job, ["call:c:child"]);
  const [child] = bench.fetch("child");
  for (const [i, result] of bookings.entries()) bench.write(child, [`run:b${i}:${result}`]);
  bench.write(child, ["wait:w:s"]);
  bench.write(child, [], bench.suspension(child, 1));
  bench.kill(job);
  for (let i = 0; i < 3; i++) bench.apply({ verb: Verb.TICK });
  expect([child, job].map(({ jobId }) => bench.job(jobId)?.state)).toEqual([JobState.cancelled, JobState.dead]);
});

test("a new iteration releases the large results of undos", () => {
  const bench = new StepBench();
  const { job } = bookThroughChildren(bench);
  continueAll(bench);
  book(bench, job);
  bench.apply(commandOf(Verb.ACK_BATCH, encodeAckBatchRequest, { items: [{ ...job, agentStatus: "continue" }] }));
  bench.apply({ verb: Verb.TICK });
  expect(bench.allSteps(job.jobId)).toEqual([]);
  bench.engine.checkInvariants();
});

test("thousands of short results stay on disk too", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const result = json(1000);
  const names = times(9000, (i) => `run:r${i}`);
  const update = bench.prepare(
    job,
    names.map((name) => `${name}:${result}`),
  );
  const memory = bench.engine.stateBytes;
  bench.apply(writeCommand([update]));
  expect(bench.engine.stateBytes - memory).toBeLessThan(2_000_000);
  expect(bench.allSteps(job.jobId).filter(({ resultJson }) => resultJson === result)).toHaveLength(9000);
  bench.engine.checkInvariants();
});

test("the result of a child counts once, although its wait has it too", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const large = json(limits.payloadBytesMax);
  for (let i = 0; i < 10; i++) {
    bench.write(job, [`start:c${i}:child`, `first:w${i}:c${i}`]);
    bench.ack(bench.fetch("child"), large);
  }
  expect(bench.allSteps(job.jobId).filter(({ resultJson }) => resultJson === large)).toHaveLength(10);
  bench.engine.checkInvariants();
});

test("undos have a lower limit, because they are in memory, and a restored node agrees on it", async () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const large = json(limits.payloadBytesMax);
  const startWithUndo = (name: string) => {
    const start = [{ name, kind: StepKind.RUN, undo: { queue: "undo", payloadJson: large } }];
    return bench.write(job, [], { start }).error?.message;
  };
  bench.write(
    job,
    times(5, (i) => `run:r${i}:${large}`),
  );
  expect(times(3, (i) => startWithUndo(`u${i}`))).toEqual(times(3, () => undefined));
  bench.write(job, [`run:later:${large}`]);
  bench.engine.checkInvariants();
  bench.engine = await bench.restored();
  expect(startWithUndo("fourth")).toBeUndefined();
  expect(startWithUndo("fifth")).toMatch(/more than 16777216 bytes of memory/);
});

test("responses with step records and unread signals stay below gRPC's limit of 4 MiB", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const sizes = [2_000_000, 3_000_000, 10, 4_000_000];
  const written = bench.write(
    job,
    sizes.map((bytes, i) => `run:r${i}:${json(bytes)}`),
  );
  expect([written.steps.length, written.hasMore]).toEqual([1, true]);
  for (const bytes of [3_000_000, 3_000_000, 2000])
    expect(bench.apply(signalCommand(job.jobId, "s", json(bytes))).refusal).toBeUndefined();
  const pages = bench.pages(job.jobId);
  const results = pages.map(({ steps }) => steps.map(({ resultJson }) => resultJson.length));
  expect(results).toEqual([[2_000_000], [3_000_000], [10, 4_000_000], []]);
  const signals = pages.at(-1)!.unreadSignals.map(({ valueJson, valueOmitted }) => valueOmitted || valueJson.length);
  expect(signals).toEqual([3_000_000, true, 2000]);
});

test("a signal that wakes a job is accepted even if the job or the memory has no room for unread ones", () => {
  const bench = new StepBench();
  const [job, other] = bench.start(2);
  bench.write(job, ["wait:w:go"]);
  const answers = bench.applyAll(times(limits.unreadSignalsMax / 2 + 1, () => signalCommand(job.jobId, "noise")));
  expect(answers.flatMap(({ refusal }) => refusal?.reason ?? [])).toEqual(["QUOTA_EXCEEDED"]);
  bench.freeMemoryBytes = -1_000_000;
  expect(bench.apply(signalCommand(other.jobId, "noise")).refusal).toBeUndefined();
  expect(bench.apply(signalCommand(other.jobId, "noise")).refusal?.reason).toBe("MEMORY_FULL");
  expect(bench.write(job, [], bench.suspension(job, 1)).action).toBe(StepAction.SUSPENDED);
  bench.apply(signalCommand(job.jobId, "go"));
  expect(bench.job(job.jobId)?.state).toBe(JobState.pending);
});

test("a namespace that is low on disk cannot store large results or signals, and its output stops growing", () => {
  const bench = new StepBench();
  const [job] = bench.start();
  const apply = (command: CommandGiven) => bench.apply({ ...command, flags: commandFlags.lowDisk });
  const [large, small] = [json(1024), json(1023)];
  bench.write(job, [`run:resent:${large}`]);
  const words = [`run:large:${large}`, `run:small:${small}`, `run:resent:${large}`];
  const { bytes } = apply(writeCommand(words.map((word) => bench.prepare(job, [word]))));
  const { results } = fromBinary(WriteStepsResponseSchema, bytes!);
  expect(results.map(({ error }) => error?.reason)).toEqual(["DISK_FULL", undefined, undefined]);
  expect(apply(signalCommand(job.jobId, "s", large)).refusal?.reason).toBe("DISK_FULL");
  expect(apply(signalCommand(job.jobId, "s", small)).refusal).toBeUndefined();

  const body = encode(HeartbeatRequestSchema, { jobs: { [job.jobId]: { streamDelta: json(20_000) } } });
  times(3, () => apply({ verb: Verb.HEARTBEAT, body }));
  const { pages } = bench.engine.liveOutput(parseJobId(job.jobId)!, 0)!;
  expect(pages.flatMap((page) => page.read()).map(({ seq }) => seq)).toEqual([3n]);
});

test("a request that is too much work for one command continues in another", () => {
  const bench = new StepBench();
  const words = times(30, (i) => `run:r${i}:${json(200_000)}`);
  const jobs = bench.start(4);
  const finished = () => jobs.map(({ jobId }) => bench.allSteps(jobId).filter((step) => step.resultJson).length);
  const first = bench.apply(writeCommand(jobs.map((job) => bench.prepare(job, words))));
  expect(finished()).toEqual([30, 30, 30, 0]);
  const joined = joinedResponses(Verb.WRITE_STEPS, [first.bytes!, bench.apply(first.rest!).bytes!]);
  expect(fromBinary(WriteStepsResponseSchema, joined).results.map(({ error }) => error)).toEqual(
    times(4, () => undefined),
  );
  expect(finished()).toEqual([30, 30, 30, 30]);
});

test.each([[[]], [["run:a:1"]]])(
  "a cursor from after a backup with the steps %j is invalid after a restore",
  async (before) => {
    const bench = new StepBench();
    const [job] = bench.start();
    bench.write(job, before);
    const backup = await bench.restored();
    const { cursor } = bench.write(job, ["run:b:1"]);
    expect(listSteps(bench, job.jobId, cursor)).toMatchObject({ restarted: false, steps: [] });
    bench.engine = backup;
    backup.restoredFromBackup(1000, "old");
    bench.write(job, ["run:b:2"]);
    expect(listSteps(bench, job.jobId, cursor)?.restarted).toBe(true);
  },
);

test("a suspended job with three small results takes less than 2 KB", () => {
  const bench = new StepBench();
  const words = ["run:reserve:12345", "run:charge:12345", "run:ship:12345", "sleep:pause:1000"];
  const suspend = (count: number) => {
    for (const job of bench.start(count)) {
      bench.write(job, words);
      bench.write(job, [], bench.suspension(job, 1));
    }
  };
  suspend(1);
  const before = bench.engine.stateBytes;
  times(2, () => suspend(1000));

  expect(bench.engine.queues()[0].waiting).toBe(2001);
  expect((bench.engine.stateBytes - before) / 2000).toBeLessThan(2000);
});

function randomUpdate(bench: StepBench, dice: Dice, lease: Lease): StepUpdateInit {
  const name = (): string => dice.one([..."uvwxyz"]);
  const queue = (): string => `${dice.one([..."abcd"])}${dice.one(["", "", ":mixed"])}`;
  const undone = `u${name()}`;
  bench.apply(
    writeCommand([
      bench.prepare(lease, [
        `${dice.one(["undo", "undo", "undo", "begin", "pin"])}:${undone}:${queue()}`.replace(
          /^(begin|pin)(:\w+).*/,
          "$1$2",
        ),
      ]),
    ]),
  );
  if (dice.chance(15)) {
    bench.apply(writeCommand([bench.prepare(lease, [`discard:${undone}`])]));
    const decision = bench.prepare(lease, [`${dice.one(["void", "void", "keep"])}:d${name()}:${undone}`]);
    return dice.chance(50) ? { ...decision, ...bench.suspension(lease, 1) } : decision;
  }
  const words = times(dice.below(4), () =>
    dice.one([
      `run:${undone}:${json(dice.one([1, 2000]))}`,
      `throw:${undone}`,
      `failed:r${name()}`,
      `sleep:s${name()}:${dice.below(9000)}`,
      `wait:w${name()}:${name()},${name()}:${dice.below(9000)}`,
      `ask:q${name()}:${name()}:${dice.below(9000)}`,
      `first:f${name()}:start${name()}:${name()}`,
      ...["call", "call", "start", "attach", "detach"].map((kind) => `${kind}:${kind}${name()}:${queue()}`),
    ]),
  );
  if (dice.chance(70)) words.push(`run:${undone}:1`);
  const update = bench.prepare(lease, [...new Map(words.map((word) => [word.split(":")[1], word])).values()]);
  if (dice.chance(5)) return { ...update, park: "mistake" };
  return dice.chance(50) ? { ...update, ...bench.suspension(lease, dice.chance(90) ? 1 : 2) } : update;
}

function randomStepCommand(bench: StepBench, dice: Dice, parents: string[]): CommandGiven {
  const jobId = dice.one(parents.slice(-8));
  const [dormant] = bench.engine.callsToContinue(1, new Set());
  if (dormant && dice.chance(50)) return commandOf(Verb.CONTINUE_CALL, encodeContinueCallCommand, dormant);
  if (dice.chance(25)) return signalCommand(jobId, dice.one([..."uvwxyz"]), json(dice.one([1, 2000])));
  if (dice.chance(40)) {
    const verb = dice.one([Verb.RETRY, Verb.RETRY, Verb.CANCEL, Verb.HOLD, Verb.APPROVE, Verb.APPROVE, Verb.REJECT]);
    if (verb === Verb.APPROVE || verb === Verb.REJECT)
      return commandOf(verb, encodeApproveJobRequest, { jobId, holdId: bench.job(jobId)?.holds[0]?.id });
    const fromStep = verb === Verb.RETRY && dice.chance(30) ? listSteps(bench, jobId)?.steps[0]?.name : "";
    const asNew = verb === Verb.RETRY && (Boolean(fromStep) || dice.chance(20));
    return commandOf(verb, encodeRetryJobRequest, { jobId, fromStep, asNew });
  }
  const leases = bench.fetch(dice.one([..."abcd"]), 2);
  parents.push(...leases.map((lease) => lease.jobId));
  if (leases.length > 0 && dice.chance(30)) {
    bench.apply(writeCommand([randomUpdate(bench, dice, leases[0])]));
    if (dice.chance(40)) return commandOf(Verb.ACK_BATCH, encodeAckBatchRequest, { items: leases });
    return commandOf(Verb.FAIL, encodeFailRequest, { ...leases[0], final: true, reason: FailureReason.DISCARDED });
  }
  const command = writeCommand(leases.map((lease) => randomUpdate(bench, dice, lease)));
  if (dice.chance(5)) command.body![dice.below(command.body!.length)] = dice.below(128);
  return command;
}

// The invariants say that every suspended job waits for enough steps that have a timer or an unfinished child.
test("random commands leave no job waiting forever, and dry runs, replicas and snapshots agree", async () => {
  let resumed = 0;
  await forEachSeed([1, 2, 954548], 0.4, async (seed) => {
    const dice = new Dice(seed);
    const others = new Commands(dice, 2000);
    const bench = new StepBench({ archiveSegmentBytesMax: 20_000, eventsKept: 65_536 });
    const parents = [formatJobId(1, 1)];
    bench.keepLog = true;
    for (let i = 0; i < 800; i++) {
      bench.nowMs += dice.chance(80) ? 0 : dice.below(1500);
      if (dice.chance(1)) bench.setClock(dice.below(20_000) - 10_000);
      const command = bench.looked(dice.chance(40) ? randomStepCommand(bench, dice, parents) : others.any());
      if (commandTable.some(({ verb }) => verb === command.verb))
        bench.engine.dryRun(
          { flags: 0, body: new Uint8Array(0), ...command, namespace: "", requestHash: undefined },
          0,
        );
      bench.applyAll([command]);
      others.learn(bench.engine, bench.nowMs);
      if (i % 20 === 0) bench.engine.checkInvariants();
    }
    resumed += bench.engine.eventsOf("resumed");
    const restored = await bench.restored();
    restored.checkInvariants();
    expect(restored.contentDigest()).toBe(bench.engine.contentDigest());
    expect(bench.replayed().stateHash).toEqual(bench.engine.stateHash);
  });
  // A single seed can keep its queues paused for so long that it suspends no job.
  if (requestedSeed === undefined) expect(resumed).toBeGreaterThan(0);
});

test("jobs that are deleted at random come back as they were once they are approved, and outdated copies break no invariant", async () => {
  let compared = 0;
  await forEachSeed([1, 2, 954539, 281259, 281268, 281270, 281319, 281499], 0.2, async (seed) => {
    const dice = new Dice(seed);
    const others = new Commands(dice, 2000);
    const bench = new StepBench({ archiveSegmentBytesMax: 20_000 });
    const { engine } = bench;
    const copies = new JobCopies(bench);
    const parents = [formatJobId(1, 1)];
    const describe = (id: string): string => {
      const { waits, ...job } = jobData(bench.job(id)!);
      // Steps are listed in the order of their last change, and a deletion can change one.
      const steps = bench.allSteps(id).sort((a, b) => (a.name < b.name ? -1 : 1));
      return JSON.stringify([job, steps], (_, value) => (typeof value === "bigint" ? `${value}` : value));
    };
    const approve = (jobId: string) => bench.apply(commandOf(Verb.APPROVE, encodeDeleteJobRequest, { jobId }));
    bench.keepLog = true;
    for (let i = 0; i < 600; i++) {
      bench.nowMs += dice.chance(80) ? 0 : dice.below(1500);
      bench.apply(dice.chance(50) ? randomStepCommand(bench, dice, parents) : others.any());
      others.learn(engine, bench.nowMs);
      if (dice.chance(2)) copies.backUp();
      const jobs = dice.chance(25) ? engine.liveFrom(0, 1000).jobs : [];
      if (jobs.length === 0) continue;
      const { id, state, parentStep, queue, scheduledMs } = jobData(dice.one(jobs));
      // An approval makes a job pending at once if its time has come.
      const isOverdue = scheduledMs > 0 && scheduledMs <= bench.nowMs;
      const isAlone = state !== JobState.active && !parentStep && !bench.allSteps(id).some((step) => step.childJobId);
      const [before, isKnown] = [JSON.parse(describe(id)), copies.ids.includes(id)];
      // An approval also wakes a suspended job if one of its functions can run again, as the end of any hold does.
      const open = bench.allSteps(id).filter((step) => step.state === StepState.OPEN);
      if (before[0].awaited && open.some(({ kind, deadline }) => kind === StepKind.RUN && !deadline))
        Object.assign(before[0], { state: JobState.pending, awaited: undefined });
      // A deletion abandons the functions that are still running, and a job that has begun to end never runs them again.
      if (before[0].ending)
        for (const step of before[1]) if (step.state === StepState.OPEN) step.state = StepState.CANCELLED;
      const remove = (jobId: string) =>
        bench.apply(commandOf(Verb.DELETE, encodeDeleteJobRequest, { jobId, force: true }));
      remove(id);
      if (isAlone && !isOverdue && !isKnown && state !== JobState.held && !queue.includes("::") && dice.chance(50)) {
        copies.undelete([id]);
        approve(id);
        if (bench.job(id)?.holds.length === 0 && ++compared) expect(JSON.parse(describe(id))).toEqual(before);
      } else if (dice.chance(40)) {
        // The copies include the relatives of the deleted jobs, without which a workflow does not come back.
        const ids = copies.ids.filter(() => dice.chance(95));
        for (const one of ids) remove(one);
        copies.undelete(ids, { from: dice.chance(20) ? "backup" : undefined });
        engine.checkInvariants();
        for (const one of ids) if (dice.chance(80)) approve(one);
      }
      engine.checkInvariants();
    }
    expect((await bench.restored()).contentDigest()).toBe(engine.contentDigest());
    bench.options.collector = undefined;
    expect(bench.replayed().stateHash).toEqual(engine.stateHash);
  });
  // A single seed can choose only jobs that cannot be compared.
  if (requestedSeed === undefined) expect(compared).toBeGreaterThan(0);
});
