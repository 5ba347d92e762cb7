import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { BulkChunkDoneReader, encodeBulkChunkCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { encodeDeleteBudgetRequest, encodeSetBudgetRequest } from "@corvo/gen/corvo/v1/budget_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { encodeCancelJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodeWriteStepsRequest } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import {
  type EnqueueRequestInit,
  encodeAckBatchRequest,
  encodeEnqueueBatchRequest,
  encodeEnqueueRequest,
  encodeFetchBatchRequest,
  encodeLifecycleStreamRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  AckBatchRequestSchema,
  EnqueueOutcome,
  FetchBatchResponseSchema,
  HeartbeatRequestSchema,
  LifecycleStreamResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, nodeRequestIdPrefix, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { skippedJobsMax, writtenBytesMax } from "../src/core/limits.js";
import { JobState } from "../src/core/tables/job-table.js";
import { BulkOutcome } from "../src/features/bulk/index.js";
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

test.each(["REPLACE", "COLLECT", "CANCEL"] as const)("one request can %s only so many large jobs", (name) => {
  const bench = new Bench();
  const jobs = (payloadJson: string) =>
    Array.from({ length: fitting + 2 }, (_, i) => ({
      queue: "q",
      payloadJson,
      flow: { sequence: { key: `${i}`, mode: SequenceMode[name], size: name === "COLLECT" ? 9 : 0 } },
    }));
  for (const job of jobs(`[${large}]`)) bench.apply(command(Verb.ENQUEUE, encodeEnqueueRequest, job));
  const small = jobs("[1]");
  const list = (some: typeof small) =>
    bench.apply(command(Verb.ENQUEUE_BATCH, encodeEnqueueBatchRequest, { jobs: some }));
  expect(list(small).refusal).toMatchObject({ reason: "TOO_LARGE", field: `jobs[${fitting}].flow.sequence` });

  // A frame loses only the items beyond the limit, and a job that several items change counts once.
  const enqueues = [...small, small[0]];
  const { bytes } = bench.apply(command(Verb.LIFECYCLE, encodeLifecycleStreamRequest, { enqueues }));
  const { enqueueOutcomes, enqueueErrors } = fromBinary(LifecycleStreamResponseSchema, bytes!);
  const rejected = enqueueOutcomes.flatMap((outcome, i) => (outcome === EnqueueOutcome.REFUSED ? [i] : []));
  expect(rejected).toEqual([fitting, fitting + 1, ...(name === "CANCEL" ? [fitting + 2] : [])]);
  expect(enqueueErrors[0].reason).toBe("OVERLOADED");
  expect(list(small.slice(fitting)).refusal).toBeUndefined();
});

/** Agent jobs that are pending again, with this progress, and a budget that is spent. */
function overBudget(count: number, progressJson: string): { bench: Bench; ids: string[] } {
  const bench = new Bench();
  const ids = active(bench, count, { queue: "q", agent: { maxIterations: 9 } });
  for (const jobId of ids) {
    const heartbeat = create(HeartbeatRequestSchema, { jobs: { [jobId]: { progressJson } } });
    bench.apply({ verb: Verb.HEARTBEAT, body: toBinary(HeartbeatRequestSchema, heartbeat) });
  }
  const items = ids.map((jobId) => ({ jobId, agentStatus: "continue" }));
  let rest: CommandGiven | undefined = command(Verb.ACK_BATCH, encodeAckBatchRequest, { items });
  while (rest !== undefined) rest = bench.apply(rest).rest;
  bench.apply(budget(0));
  return { bench, ids };
}

test.each([
  ["large jobs", large, fitting],
  ["small jobs", "{}", skippedJobsMax],
])("a budget holds and releases %s in steps", (_name, progressJson, step) => {
  const { bench, ids } = overBudget(step + 5, progressJson);
  bench.apply(fetchAll("q"));
  expect(countIn(bench, ids, JobState.held)).toBe(step);
  bench.apply(fetchAll("q"));
  bench.apply(command(Verb.DELETE_BUDGET, encodeDeleteBudgetRequest, { scope: "global" }));
  bench.apply(tick);
  expect(countIn(bench, ids, JobState.pending)).toBe(step);
  bench.apply(tick);
  expect(countIn(bench, ids, JobState.pending)).toBe(ids.length);
});

test.each([
  [1, 4],
  [2, 2],
])("at level %i, one command starts the 200 children of %i out of four workflows", (level, applied) => {
  const bench = new Bench();
  bench.level = level;
  const start = Array.from({ length: 200 }, (_, i) => ({
    name: `${i}`,
    kind: StepKind.CALL,
    child: { queue: "child" },
  }));
  const updates = active(bench, 4, { queue: "q" }).map((jobId) => ({ jobId, fence: bench.job(jobId)!.fence, start }));
  const fetchChildren = () => bench.apply(fetchAll("child")).granted;
  const { rest } = bench.apply(command(Verb.WRITE_STEPS, encodeWriteStepsRequest, { updates }));
  expect(fetchChildren()).toBe(200 * applied);
  if (rest) bench.apply(rest);
  expect(fetchChildren()).toBe(200 * (4 - applied));
});
