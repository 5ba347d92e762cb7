import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkChunkDoneReader, encodeBulkChunkCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { encodeNotesCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { NoteSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { encodeDeleteBudgetRequest, encodeSetBudgetRequest } from "@corvo/gen/corvo/v1/budget_fast.js";
import { encodeCancelJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import {
  type EnqueueRequestInit,
  encodeAckBatchRequest,
  encodeEnqueueBatchRequest,
  encodeEnqueueRequest,
  encodeFetchBatchRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { AckBatchRequestSchema, FetchBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, nodeRequestIdPrefix, shardOfQueue, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { BulkOutcome } from "../src/bulk/bulk.js";
import { budgetJobsMax, writtenBytesMax } from "../src/limits.js";
import { JobState } from "../src/tables/job-table.js";
import { Bench, type CommandGiven } from "./kit.js";

function command<T>(verb: Verb, encode: (w: Writer, init: T) => void, init: T): CommandGiven {
  const w = new Writer();
  encode(w, init);
  return { verb, body: w.copy() };
}

const tick = { verb: Verb.TICK };
const fetchAll = (queue: string) =>
  command(Verb.FETCH_BATCH, encodeFetchBatchRequest, { queues: [queue], count: limits.itemsMax });
const budget = (dailyUsd: number) => command(Verb.SET_BUDGET, encodeSetBudgetRequest, { scope: "global", dailyUsd });

/** Adds jobs and leases them. */
function active(bench: Bench, count: number, job: EnqueueRequestInit & { queue: string }): string[] {
  bench.applyAll(Array(count).fill(command(Verb.ENQUEUE, encodeEnqueueRequest, job)));
  const ids: string[] = [];
  while (ids.length < count)
    for (const { jobId } of fromBinary(FetchBatchResponseSchema, bench.apply(fetchAll(job.queue)).bytes!).jobs)
      ids.push(jobId);
  return ids;
}

const countIn = (bench: Bench, ids: string[], state: number) =>
  ids.filter((id) => bench.job(id)!.state === state).length;

test("a shard gets one note for a budget, however many costs a command has", () => {
  const shards = [0, 1].map((shard) => new Bench({ shard, shards: 2 }));
  const queues = [0, 1].map((shard) => [..."abcd"].find((name) => shardOfQueue(Buffer.from(name), 2) === shard)!);
  const deliver = (source: number): void => {
    const [{ first, notes }] = shards[source].engine.waitingNotes(1000);
    shards[1 - source].apply(command(Verb.NOTES, encodeNotesCommand, { source, first, notes }));
  };
  const sums = (shard: number) =>
    shards[shard].engine
      .waitingNotes(1000)
      .flatMap(({ notes }) => notes.map((note) => Number(fromBinary(NoteSchema, note).budget!.spentNanos) / 1e9));
  const spend = (shard: number, jobs: number): void => {
    const items = ids[shard].splice(0, jobs).map((jobId) => ({ jobId, usage: { costUsd: 1 } }));
    shards[shard].apply(command(Verb.ACK_BATCH, encodeAckBatchRequest, { items }));
  };
  const ids = shards.map((bench, shard) => active(bench, 50, { queue: queues[shard] }));
  shards[0].apply(budget(5));
  deliver(0);
  spend(1, 20);
  spend(1, 30);
  expect(sums(1)).toEqual([20, 30]);
  deliver(1);
  spend(0, 50);
  // The first note made the copy.
  expect(sums(0).filter((sum) => sum > 0)).toEqual([50, 100]);
});

test("a batch of another namespace waits for a chain that leaves the shard, and the next command adds its jobs", () => {
  const bench = new Bench({ shard: 0, shards: 2 });
  const [here, there] = [0, 1].map(
    (shard) => [..."abcd"].find((name) => shardOfQueue(Buffer.from(name), 2) === shard)!,
  );
  const fetched = (queue = here) => fromBinary(FetchBatchResponseSchema, bench.apply(fetchAll(queue)).bytes!).jobs;
  const chained = (queue: string, payloadJson: string) => ({
    queue: here,
    chain: { steps: [{ queue: here }, { queue, payloadJson }] },
  });
  const callbackQueue = ["acme::a", "acme::b"].find((name) => shardOfQueue(Buffer.from(name), 2) === 0);
  const batch = { callbackQueue, callbackPayloadJson: '{"callback":1}' };
  bench.apply(command(Verb.ENQUEUE_BATCH, encodeEnqueueBatchRequest, { jobs: [chained(there, "{}")], batch }));
  bench.apply(command(Verb.ENQUEUE, encodeEnqueueRequest, chained(here, `{"step":"${"x".repeat(200)}"}`)));
  bench.applyAll(fetched().map(({ jobId }) => command(Verb.ACK_BATCH, encodeAckBatchRequest, { items: [{ jobId }] })));
  expect([...fetched(callbackQueue), ...fetched()].map(({ payloadJson }) => JSON.parse(payloadJson))).toMatchObject([
    { step: expect.any(String) },
  ]);
});

const large = JSON.stringify("x".repeat(250_000));
const fitting = Math.ceil(writtenBytesMax / large.length);

test("a tick ends only so many leases of large jobs, and the next one follows at once", () => {
  const bench = new Bench();
  const ids = active(bench, fitting + 5, { queue: "q", payloadJson: large, maxRetries: 1 });
  bench.nowMs += 2 * limits.leaseMsDefault;
  bench.apply(tick);
  expect(bench.archive.records.size).toBe(fitting);
  expect(bench.engine.nextTimerMs()).toBeLessThanOrEqual(bench.nowMs);
  bench.apply(tick);
  expect(bench.archive.records.size).toBe(ids.length);
});

test.each([
  ["mine", false],
  [`${nodeRequestIdPrefix}1`, true],
])("the rest of a request with the ID %s is remembered in the same share", (requestId, isOfNode) => {
  const bench = new Bench();
  const items = active(bench, fitting + 1, { queue: "q", payloadJson: large }).map((jobId) => ({ jobId }));
  const { rest } = bench.apply(command(Verb.ACK_BATCH, encodeAckBatchRequest, { items, requestId }));
  const next = fromBinary(AckBatchRequestSchema, rest!.body!).requestId;
  expect(next).not.toBe(requestId);
  expect(next.startsWith(nodeRequestIdPrefix)).toBe(isOfNode);
});

test("a bulk command returns the large jobs that are too many for it", () => {
  const bench = new Bench();
  const ids = active(bench, fitting + 5, { queue: "q", payloadJson: large });
  const items = ids.map((jobId, at) => ({ at, body: command(Verb.CANCEL, encodeCancelJobRequest, { jobId }).body }));
  const { bytes } = bench.apply(command(Verb.BULK_CHUNK, encodeBulkChunkCommand, { verb: Verb.CANCEL, items }));
  const { outcomesStart, outcomesEnd } = new BulkChunkDoneReader().read(bytes!);
  const expected = ids.map((_, at) => (at < fitting ? BulkOutcome.done : BulkOutcome.again));
  expect([...bytes!.subarray(outcomesStart, outcomesEnd)]).toEqual(expected);
  expect(countIn(bench, ids, JobState.active)).toBe(5);
});

/** Agent jobs that are pending again, with this checkpoint, and a budget that is spent. */
function overBudget(count: number, checkpointJson: string): { bench: Bench; ids: string[] } {
  const bench = new Bench();
  const ids = active(bench, count, { queue: "q", agent: { maxIterations: 9 } });
  const items = ids.map((jobId) => ({ jobId, checkpointJson, agentStatus: "continue" }));
  let rest: CommandGiven | undefined = command(Verb.ACK_BATCH, encodeAckBatchRequest, { items });
  while (rest !== undefined) rest = bench.apply(rest).rest;
  bench.apply(budget(0));
  return { bench, ids };
}

test.each([
  ["large jobs", large, fitting],
  ["small jobs", "{}", budgetJobsMax],
])("a budget holds and releases %s in steps", (_name, checkpointJson, step) => {
  const { bench, ids } = overBudget(step + 5, checkpointJson);
  bench.apply(fetchAll("q"));
  expect(countIn(bench, ids, JobState.held)).toBe(step);
  bench.apply(fetchAll("q"));
  bench.apply(command(Verb.DELETE_BUDGET, encodeDeleteBudgetRequest, { scope: "global" }));
  bench.apply(tick);
  expect(countIn(bench, ids, JobState.pending)).toBe(step);
  bench.apply(tick);
  expect(countIn(bench, ids, JobState.pending)).toBe(ids.length);
});
