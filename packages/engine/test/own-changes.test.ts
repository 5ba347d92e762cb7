// Commands that check all their jobs first, and whose first jobs change what the check of a later one would say.
import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  CreateBatchRequestSchema,
  CreateBatchResponseSchema,
  SealBatchRequestSchema,
} from "@corvo/gen/corvo/v1/batch_pb.js";
import { SetBudgetRequestSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import {
  CommitRequestSchema,
  CommitResponseSchema,
  EnqueueBatchRequestSchema,
  EnqueueBatchResponseSchema,
  EnqueueOutcome,
  type EnqueueRequestSchema,
  FetchRequestSchema,
  FetchResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";

type Job = MessageInitShape<typeof EnqueueRequestSchema>;
const { PENDING } = EnqueueOutcome;

function send<Schema extends Parameters<typeof create>[0]>(
  bench: Bench,
  verb: Verb,
  schema: Schema,
  request: MessageInitShape<Schema>,
  caller: { namespace?: string } = { namespace: "acme" },
) {
  const answer = bench.apply({ verb, ...caller, body: toBinary(schema, create(schema, request)) });
  bench.nowMs++;
  return answer;
}

function add(bench: Bench, jobs: Job[]) {
  const { bytes } = send(bench, Verb.ENQUEUE_BATCH, EnqueueBatchRequestSchema, { jobs });
  return fromBinary(EnqueueBatchResponseSchema, bytes!);
}

/** A job with a request ID that was added to a batch, which is sealed now. */
function inSealedBatch(bench: Bench): { job: Job; id: string } {
  const created = send(bench, Verb.CREATE_BATCH, CreateBatchRequestSchema, {});
  const { batchId } = fromBinary(CreateBatchResponseSchema, created.bytes!);
  const job = { queue: "acme::q", batchId, requestId: "r" };
  const [id] = add(bench, [job]).jobIds;
  send(bench, Verb.SEAL_BATCH, SealBatchRequestSchema, { batchId });
  return { job, id };
}

test("the request that crosses the limit of dependent jobs is the last one", () => {
  const dependentsMax = 1000;
  const bench = new Bench({ dependentsMax });
  const jobs = Array(99).fill({ queue: "q", dependsOn: add(bench, [{ queue: "q" }]).jobIds });
  for (let count = 0; count < dependentsMax; count += jobs.length)
    expect(new Set(add(bench, jobs).outcomes)).toEqual(new Set([PENDING]));
  expect(send(bench, Verb.ENQUEUE_BATCH, EnqueueBatchRequestSchema, { jobs }).refusal?.message).toContain(
    "already depend on",
  );
});

test("a repeated job keeps its ID although those before it make the engine forget it", () => {
  const bench = new Bench({ requestIdsMax: 8 });
  const { job, id } = inSealedBatch(bench);
  const others = Array.from({ length: 20 }, (_, i) => ({ queue: "q", requestId: `other-${i}` }));
  expect(add(bench, [...others, job]).jobIds.at(-1)).toBe(id);
});

test("the request ID of a tenant's job does not count for an administrator", () => {
  const bench = new Bench();
  const { job } = inSealedBatch(bench);
  const { refusal } = send(bench, Verb.ENQUEUE_BATCH, EnqueueBatchRequestSchema, { jobs: [job] }, {});
  expect(refusal?.message).toContain("is sealed");
});

test("the children of a commit take the memory that its checkpoint needs", () => {
  const bench = new Bench();
  const [jobId] = add(bench, [{ queue: "q", agent: { maxIterations: 9 } }]).jobIds;
  send(bench, Verb.FETCH, FetchRequestSchema, { queues: ["q"], workerId: "w", leaseDuration: 60 });
  bench.freeMemoryBytes = 50_000;
  const text = (length: number) => JSON.stringify("x".repeat(length));
  const jobs = Array(20).fill({ queue: "q", tagsJson: text(10_000) });
  const request = { jobId, agentStatus: "continue", checkpointJson: text(1000), jobs };
  const { bytes } = send(bench, Verb.COMMIT, CommitRequestSchema, request);
  expect(fromBinary(CommitResponseSchema, bytes!).state).toBe("pending");
});

test("a dry run, also the one within a commit, adds no event", () => {
  const bench = new Bench();
  const budget = { scope: "queue", target: "q", perJobUsd: 1, onExceed: "alert_only" };
  send(bench, Verb.SET_BUDGET, SetBudgetRequestSchema, budget);
  const [jobId] = add(bench, [{ queue: "q" }]).jobIds;
  send(bench, Verb.FETCH, FetchRequestSchema, { queues: ["q"], workerId: "w", leaseDuration: 60 });
  const { engine } = bench;
  const before = engine.lastEventSeq;
  const request = { jobId, usage: { costUsd: 5 } };
  const body = toBinary(CommitRequestSchema, create(CommitRequestSchema, request));
  const command = { verb: Verb.COMMIT, flags: 0, namespace: "acme", requestHash: undefined, body };
  expect(engine.dryRun(command, bench.nowMs)).toBeUndefined();
  expect(engine.lastEventSeq).toBe(before);
  send(bench, Verb.COMMIT, CommitRequestSchema, request);
  expect(engine.eventsSince(before, 9).map(({ type }) => type)).toEqual(["budget_exceeded", "completed"]);
});

test("queues that chains create above the limit of their namespace leave room for other namespaces", () => {
  const bench = new Bench({ queuesMax: 20 });
  const steps = [{ queue: "q" }, { queue: "q" }];
  const failing = (i: number) => ({ queue: "q", expireAfterMs: 1n, chain: { steps, onFailure: { queue: `f${i}` } } });
  add(
    bench,
    Array.from({ length: 30 }, (_, i) => failing(i)),
  );
  bench.nowMs += 10;
  bench.apply({ verb: Verb.TICK });
  expect(bench.engine.queues()).toHaveLength(31);
  const request = { jobs: [{ queue: "new" }] };
  const reasonFor = (namespace: string) =>
    send(bench, Verb.ENQUEUE_BATCH, EnqueueBatchRequestSchema, request, { namespace }).refusal?.reason;
  expect([reasonFor("acme"), reasonFor("beta")]).toEqual(["QUOTA_EXCEEDED", undefined]);
});

test("far above that limit, the jobs of chains wait in an overflow queue", () => {
  const bench = new Bench({ queuesMax: 20 });
  const steps = [{ queue: "q" }, { queue: "q" }];
  const onFailure = (i: number) => ({ queue: `f${i}`, payloadJson: '{"a":1}' });
  const failing = (i: number) => ({ queue: "q", expireAfterMs: 1n, chain: { steps, onFailure: onFailure(i) } });
  add(
    bench,
    Array.from({ length: 1010 }, (_, i) => failing(i)),
  );
  bench.nowMs += 10;
  for (let i = 0; i < 10; i++) bench.apply({ verb: Verb.TICK });
  const queues = bench.engine.queues();
  expect(queues).toHaveLength(1003);
  expect(queues.find(({ name }) => name === "acme::corvo.overflow.0")?.pending).toBe(9);
  const { bytes } = send(bench, Verb.FETCH, FetchRequestSchema, { queues: ["corvo.overflow.0"], workerId: "w" });
  const { queue, payloadJson } = fromBinary(FetchResponseSchema, bytes!);
  expect([queue, JSON.parse(payloadJson).a]).toEqual(["corvo.overflow.0", 1]);
  bench.engine.checkInvariants();
});
