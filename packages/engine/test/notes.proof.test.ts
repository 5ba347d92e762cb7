import { encodeBatchPartCommand } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { encodeCreateBatchRequest, encodeSealBatchRequest } from "@corvo/gen/corvo/v1/batch_fast.js";
import { encodeMoveJobRequest, encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodePutScheduleRequest, encodeRunScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import {
  encodeEnqueueRequest,
  encodeFetchRequest,
  encodeStepRequest,
  FetchResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { EntityKind } from "../src/tables/entities.js";
import type { Bench } from "./kit.js";
import { body, here, Pair, shardOf, there } from "./shard-pair.js";

/** Two shards that send each other notes, and networks that lose, double and reorder them. */

test("IDs and queues of two shards never meet", () => {
  const pair = new Pair();
  const ids = Array.from({ length: 6 }, (_, i) => pair.enqueue({ queue: i % 2 === 0 ? here : there }));
  expect(new Set(ids).size).toBe(6);
  expect(ids.map((id) => Number.parseInt(id.slice(-10), 16) % 2)).toEqual([0, 1, 0, 1, 0, 1]);
});

test("a chain goes from shard to shard and back, each step once", () => {
  const pair = new Pair();
  const steps = [here, there, here, there].map((queue, n) => ({ queue, payloadJson: `{"n":${n}}` }));
  pair.enqueue({
    queue: here,
    payloadJson: '{"n":0}',
    chain: { steps, onExit: { queue: here, payloadJson: '{"n":9}' } },
  });
  for (const [n, { queue }] of steps.entries()) {
    expect(JSON.parse(pair.work(queue) ?? "{}")).toMatchObject({ n });
    pair.deliver();
  }
  expect(JSON.parse(pair.work(here) ?? "{}")).toMatchObject({ n: 9 });
  pair.deliver();
  expect([pair.work(here), pair.work(there)]).toEqual([undefined, undefined]);
  const states = pair.shards.map(({ engine }) =>
    engine.chains({ after: "", max: 9 }, "").found.map(({ state }) => state),
  );
  expect(states).toEqual([["elsewhere"], ["completed"]]);
});

test("a job waits for one of another shard, whether that runs, is completed or dies first", () => {
  const pair = new Pair();
  const running = pair.enqueue({ queue: there });
  pair.enqueue({ queue: here, dependsOn: [running], payloadJson: "1" });
  pair.enqueue({ queue: here, dependsOn: [running], payloadJson: "2" });
  pair.deliver();
  expect(pair.work(here)).toBeUndefined();
  pair.work(there);
  expect(pair.work(here)).toBeUndefined();
  pair.deliver();
  expect([pair.work(here), pair.work(here)]).toEqual(["1", "2"]);
  pair.enqueue({ queue: here, dependsOn: [running], payloadJson: "3" });
  pair.deliver(); // the archive says that it is completed
  expect(pair.work(here)).toBe("3");
});

test("a batch with members in both shards ends when all have ended, and its callback comes once", () => {
  const pair = new Pair();
  const [home] = pair.shards;
  const create = body(encodeCreateBatchRequest, { callbackQueue: there, callbackPayloadJson: '"done"' });
  home.apply({ verb: Verb.CREATE_BATCH, namespace: "", body: create });
  const [{ id: batchId }] = home.engine.batches({ after: "", max: 1 }, "").found;
  for (const shard of pair.shards)
    shard.apply({ verb: Verb.BATCH_PART, namespace: "", body: body(encodeBatchPartCommand, { batchId, shard: 1 }) });
  for (const queue of [here, there, there]) pair.enqueue({ queue, batchId });
  const seal = { verb: Verb.SEAL_BATCH, namespace: "", body: body(encodeSealBatchRequest, { batchId }) };
  home.apply(seal);
  const late = { verb: Verb.BATCH_PART, namespace: "", body: body(encodeBatchPartCommand, { batchId, shard: 1 }) };
  expect(home.apply(late).refusal?.reason).toBe("WRONG_STATE");
  pair.deliver();
  expect(() => pair.enqueue({ queue: there, batchId })).toThrow("is sealed");
  pair.work(here);
  pair.work(there);
  pair.deliver();
  expect(home.engine.batch(batchId)?.state).toBe("running");
  pair.work(there);
  pair.deliver();
  expect(home.engine.batch(batchId)).toMatchObject({ state: "completed", total: 3, succeeded: 3, pending: 0 });
  expect(home.engine.batch(batchId)?.callbackJobId).toMatch(/^job_/);
  expect([pair.work(there), pair.work(there)]).toEqual(['"done"', undefined]);
});

test("a job moves to another shard and back with its ID, while it waits and after it has ended", () => {
  const pair = new Pair();
  const jobId = pair.enqueue({ queue: here, payloadJson: "1", priority: "high", maxRetries: 7 });
  const move = (from: string, queue: string) => {
    const { refusal } = pair.run(from, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue }));
    pair.deliver();
    return refusal?.message;
  };
  expect(move(here, there)).toBeUndefined();
  pair.enqueue({ queue: here, payloadJson: "2", dependsOn: [jobId] }); // its ID still names the first shard
  pair.deliver();
  expect([pair.fetch(here), pair.work(there)]).toEqual([undefined, "1"]);
  pair.deliver();
  expect(pair.work(here)).toBe("2");
  expect(move(there, here)).toBeUndefined();
  const completed = pair.shards.map(({ engine }) => engine.queues().reduce((sum, queue) => sum + queue.completed, 0));
  expect(completed).toEqual([2, 0]);
  pair.run(here, Verb.RETRY, body(encodeRetryJobRequest, { jobId }));
  expect(move(here, there)).toBeUndefined();
  expect(pair.fetch(there)).toMatchObject({ jobId, payload: "1" });
});

test("a step adds jobs to another shard, and knows their IDs at once", () => {
  const pair = new Pair();
  pair.enqueue({ queue: here });
  const { jobId, fence } = pair.fetch(here)!;
  const jobs = [{ queue: there, payloadJson: "1" }];
  const { bytes } = pair.run(here, Verb.STEP, body(encodeStepRequest, { jobId, fence, jobs }));
  pair.deliver();
  const child = pair.fetch(there);
  expect(child?.payload).toBe("1");
  expect(Buffer.from(bytes!).toString()).toContain(child?.jobId);
  expect(pair.shards[1].engine.children(jobId)).toMatchObject({ total: 1, pending: 1 });
});

test("a schedule goes with the queue of its jobs and keeps its ID", () => {
  const pair = new Pair();
  const put = (queue: string) =>
    pair.run(here, Verb.PUT_SCHEDULE, body(encodePutScheduleRequest, { name: "n", cron: "@every 1h", job: { queue } }));
  put(here);
  const { id } = pair.shards[0].engine.schedule("n")!;
  put(there);
  pair.deliver();
  expect(pair.shards.map(({ engine }) => engine.schedule("n")?.id)).toEqual([undefined, id]);
  pair.run(there, Verb.RUN_SCHEDULE, body(encodeRunScheduleRequest, { name: "n" }));
  expect(pair.fetch(there)).toBeDefined();
});

test("lost, doubled and reordered notes change nothing", () => {
  const pair = new Pair();
  const chain = { steps: [{ queue: here }, { queue: there }] };
  for (let i = 0; i < 3; i++) pair.enqueue({ queue: here, chain });
  for (let i = 0; i < 3; i++) pair.work(here);
  const [{ first, notes }] = pair.shards[0].engine.waitingNotes(9);
  expect([first, notes.length]).toEqual([1, 3]);
  expect(pair.send(0, 1, 2, notes.slice(1))).toBe("note 1 of shard 0 is missing");
  expect(pair.send(0, 1, 1, notes.slice(0, 2))).toBeUndefined();
  expect(pair.send(0, 1, 1, notes.slice(0, 2))).toBeUndefined();
  expect(pair.send(0, 1, 1, notes)).toBeUndefined();
  expect(pair.shards[1].engine.queues()[0].pending).toBe(3);
  pair.deliver();
  expect(pair.shards[1].engine.queues()[0].pending).toBe(3);
});

test("large notes go a few at a time, and none is too large to go", () => {
  const pair = new Pair();
  const add = (mib: number): void => {
    const steps = [{ queue: here }, { queue: there, payloadJson: `"${"x".repeat(mib * 1024 * 1024)}"` }];
    pair.enqueue({ queue: here, chain: { steps } });
    pair.work(here);
  };
  for (const mib of [0.6, 0.6, 0.6, 2]) add(mib);
  expect(pair.shards[0].engine.waitingNotes(1000)[0].notes).toHaveLength(2);
  pair.deliver();
  expect(pair.shards[1].engine.queues()[0].pending).toBe(4);
});

test.each([
  ["source", 2, 3],
  ["target", 3, 2],
])("notes go on after the log of their %s has lost its end", (_, sent, applied) => {
  const chain = { steps: [{ queue: here }, { queue: there }] };
  const [sources, targets] = [sent, applied].map((chains) => {
    const pair = new Pair();
    for (let i = 0; i < chains; i++) pair.enqueue({ queue: here, chain });
    while (pair.work(here) !== undefined);
    pair.deliver();
    return pair.shards;
  });
  const pair = new Pair();
  agree(pair, sources[0], targets[1]);
  const target = targets[1].engine;
  pair.enqueue({ queue: here, chain });
  pair.work(here);
  pair.deliver();
  expect(target.queues()[0].pending).toBe(applied + 1);
});

/** The first shard has lost what `lost` does, and the second one has kept it. */
function survivor(kept: (pair: Pair) => void, lost: (pair: Pair) => void): Pair {
  const [behind, pair] = [new Pair(), new Pair()];
  for (const one of [behind, pair]) kept(one);
  for (const shard of pair.shards) shard.nowMs++;
  lost(pair);
  pair.deliver();
  agree(pair, behind.shards[0], pair.shards[1]);
  return pair;
}

function agree(pair: Pair, ...shards: Bench[]): void {
  pair.shards.splice(0, 2, ...shards);
  const marks = shards.map(({ engine }) => engine.shardMarks);
  for (const { engine } of shards) engine.agreeWithShards(marks);
}

const moveThere = (pair: Pair, jobId: string): void =>
  void pair.run(here, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: there }));
const addThere = (payloadJson: string) => (pair: Pair) => moveThere(pair, pair.enqueue({ queue: here, payloadJson }));
const workAll = (pair: Pair, queue: string): string[] => {
  const payload = pair.work(queue);
  return payload === undefined ? [] : [payload, ...workAll(pair, queue)];
};

test("a shard that is behind gives out no sequence again, and its waiting notes leave no gap", () => {
  const pair = survivor(addThere("1"), (one) => ["2", "3"].map((payload) => addThere(payload)(one)));
  for (const payload of ["4", "5", "6"]) addThere(payload)(pair);
  pair.deliver();
  expect(workAll(pair, there)).toEqual(["1", "2", "3", "4", "5", "6"]);
  expect(pair.shards[0].engine.jobsAdded).toBe(4);
});

test("a job whose move one shard has lost is only in the other", () => {
  let jobId = "";
  const pair = survivor(
    (one) => (jobId = one.enqueue({ queue: here, payloadJson: "1" })),
    (one) => moveThere(one, jobId),
  );
  expect([workAll(pair, here), workAll(pair, there)]).toEqual([[], ["1"]]);
  pair.deliver();
});

test("a schedule whose move one shard has lost is only in the other", () => {
  const put = (queue: string) => (pair: Pair) =>
    pair.run(here, Verb.PUT_SCHEDULE, body(encodePutScheduleRequest, { name: "n", cron: "@every 1h", job: { queue } }));
  const { shards } = survivor(put(here), put(there));
  expect(shards.map(({ engine }) => engine.schedule("n") !== undefined)).toEqual([false, true]);
});

test.each([here, there])("a job in %s can depend on a completed one that is just moving", (queue) => {
  const pair = new Pair();
  const jobId = pair.enqueue({ queue: here });
  pair.work(here);
  moveThere(pair, jobId);
  pair.enqueue({ queue, dependsOn: [jobId], payloadJson: "1" });
  pair.deliver();
  expect(pair.work(queue)).toBe("1");
});

test("a job that has moved back stays there, if the other shard has lost that move", () => {
  const [behind, pair] = [new Pair(), new Pair()];
  const [jobId] = [behind, pair].map((one) => {
    const id = one.enqueue({ queue: here, payloadJson: "1" });
    moveThere(one, id);
    one.deliver();
    return id;
  });
  for (const shard of pair.shards) shard.nowMs++;
  pair.run(there, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: here }));
  pair.deliver();
  agree(pair, pair.shards[0], behind.shards[1]);
  expect([workAll(pair, here), workAll(pair, there)]).toEqual([["1"], []]);
});

test("a shard forgets that another one waits, when the waiting job has ended", () => {
  const pair = new Pair();
  const jobId = pair.enqueue({ queue: here });
  pair.run(here, Verb.CANCEL, body(encodeRetryJobRequest, { jobId }));
  const waiting = pair.enqueue({ queue: there, dependsOn: [jobId] });
  const edges = (): number => {
    pair.deliver();
    return pair.shards[0].engine.entities(EntityKind.dependencyEdge).length;
  };
  expect(edges()).toBe(1);
  pair.run(there, Verb.CANCEL, body(encodeRetryJobRequest, { jobId: waiting }));
  expect(edges()).toBe(0);
});

test("the unique key of a job that was lost on its way to another shard is free", () => {
  const [behind, pair] = [new Pair(), new Pair()];
  const add = (): string => pair.enqueue({ queue: here, uniqueKey: "k" });
  const jobId = add();
  moveThere(pair, jobId);
  pair.deliver();
  agree(pair, ...pair.shards);
  expect(add()).toBe(jobId);
  agree(pair, pair.shards[0], behind.shards[1]);
  expect(add()).not.toBe(jobId);
  pair.deliver();
});

test.each([here, there])("a job in %s can depend on a job of a step that is still on its way", (queue) => {
  const pair = new Pair();
  pair.enqueue({ queue: here });
  const { jobId, fence } = pair.fetch(here)!;
  const step = body(encodeStepRequest, { jobId, fence, jobs: [{ queue: there, payloadJson: "1" }] });
  const [child] = /job_\w{26}/.exec(Buffer.from(pair.run(here, Verb.STEP, step).bytes!).toString("latin1"))!;
  pair.enqueue({ queue, dependsOn: [child], payloadJson: "2" });
  pair.deliver();
  const first = pair.work(there);
  pair.deliver();
  expect([first, pair.work(queue)]).toEqual(["1", "2"]);
});

test("a question that comes with a finished job of another namespace does not learn that it is completed", () => {
  const pair = new Pair();
  const jobId = pair.enqueue({ queue: there });
  pair.run(there, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: here }));
  pair.deliver();
  pair.work(here);
  pair.run(here, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: there }));
  const queue = ["a", "b", "c", "d"].find((name) => shardOf(`other::${name}`) === 0)!;
  const asOther = (verb: Verb, bytes: Uint8Array) => pair.shards[0].apply({ verb, namespace: "other", body: bytes });
  expect(asOther(Verb.ENQUEUE, body(encodeEnqueueRequest, { queue, dependsOn: [jobId] })).refusal).toBeUndefined();
  pair.deliver();
  const { bytes } = asOther(Verb.FETCH, body(encodeFetchRequest, { queues: [queue], workerId: "w", hostname: "h" }));
  expect(new FetchResponseReader().read(bytes!, 0, bytes!.length).found).toBeFalsy();
});
