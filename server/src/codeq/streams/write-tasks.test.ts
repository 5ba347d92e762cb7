import { fromBinary } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { JobState } from "@corvo/engine";
import { FetchBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { TaskAssignmentSchema, TaskBatchSchema } from "@corvo/gen/workerpb/worker_pb.js";
import { formatJobId } from "@corvo/protocol";
import { expect, test } from "vitest";
import { encode } from "../../rpc/messages.js";
import { briefOf, claimedIn } from "../claimed.js";
import { taskOf } from "../task.js";
import { written } from "../written.js";
import { encodeTasks } from "./write-tasks.js";

const usual = {
  queue: "mail",
  payloadJson: "{}",
  tagsJson: "",
  traceparent: "",
  attempt: 1,
  maxRetries: 3,
  priority: 9,
  callbackUrl: "",
  failuresTotal: 0,
  createdMs: 1_700_000_000_123,
  startedMs: 1_700_000_001_000,
  failedMs: 0,
  leaseExpiresMs: 1_700_000_061_000,
};

const changes: Partial<typeof usual>[] = [
  { queue: "é" },
  { payloadJson: `"${"p".repeat(20_000)}"` },
  { tagsJson: '{"codeq.command":"Mail"}' },
  { tagsJson: '{"codeq.max_attempts":"5"}', failuresTotal: 1 },
  { traceparent: "0".repeat(55) },
  { attempt: 2 },
  { maxRetries: 4 },
  { priority: 0 },
  { callbackUrl: "https://example.com" },
  { failuresTotal: 1 },
  { createdMs: 1_700_000_000_124 },
  { startedMs: 1_700_000_001_001 },
  { failedMs: 1_700_000_000_500 },
  { leaseExpiresMs: 1_700_000_062_000 },
];

const jobs = changes
  .flatMap((change) => [usual, usual, { ...usual, ...change }])
  .map((job, seq) => ({ ...job, jobId: formatJobId(job.createdMs, seq), fence: BigInt(seq + 1) }));
const answer = encode(FetchBatchResponseSchema, { jobs });
const briefs = jobs.map(({ jobId, payloadJson, tagsJson, fence, ...same }) => ({
  ...same,
  id: jobId,
  state: JobState.active,
  payload: new TextEncoder().encode(payloadJson),
  tags: new TextEncoder().encode(tagsJson),
  workerId: "w",
  fence: Number(fence),
}));
const claimed = () => claimedIn(answer, { leaseOfLive: ({ seq40 }) => jobs[seq40] }, "w");

test("a claimed job takes nothing from the one before it in which they differ", () => {
  expect(claimed().map(briefOf)).toEqual(briefs);
});

test("tasks are written with the fields that protobuf-es writes", () => {
  const tasks = briefs.map((job) => ({
    ...taskOf(job, "acme"),
    createdAt: timestampFromMs(job.createdMs),
    updatedAt: timestampFromMs(job.startedMs),
  }));
  const all = written(encodeTasks, { jobs: claimed(), tenant: "acme" });
  const expected = fromBinary(TaskBatchSchema, encode(TaskBatchSchema, { tasks }));
  expect(fromBinary(TaskBatchSchema, all)).toEqual(expected);
  const one = written(encodeTasks, { jobs: claimed().slice(0, 1), tenant: "acme" });
  expect(fromBinary(TaskAssignmentSchema, one).task).toEqual(expected.tasks[0]);
});

test("a job without a queue is like the one before it, even if that has ended meanwhile", () => {
  const { jobId, payloadJson, fence } = jobs[1];
  const run = encode(FetchBatchResponseSchema, { jobs: [jobs[0], { jobId, payloadJson, fence }, jobs[2]] });
  for (const from of [0, 1, 2]) {
    const found = claimedIn(run, { leaseOfLive: ({ seq40 }) => (seq40 < from ? undefined : jobs[seq40]) }, "w");
    expect(found.map(briefOf)).toEqual(briefs.slice(from, 3));
  }
});
