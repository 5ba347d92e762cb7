import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { shardOfQueue } from "@corvo/protocol";
import { expect, onTestFinished, test } from "vitest";
import { proving } from "../../tools/scale.js";
import { examineBackupFile } from "../src/index.js";
import { AuthServer, admin, as } from "./auth-server.js";
import { serve, temporaryDirectory } from "./harness.js";

const flags = { "raft-shards": "2", "read-view": "false" };
const auth = new AuthServer(flags);
const { call, newKey } = auth;

/** A name for each shard. `namespace`: with `::`. */
const inEachShard = (start: string, namespace = ""): string[] =>
  [0, 1].map(
    (shard) =>
      [..."abcdefgh"]
        .map((end) => start + end)
        .find((name) => shardOfQueue(Buffer.from(namespace + name), 2) === shard)!,
  );
const namesOf = async (path: string, key: Record<string, string>): Promise<string[]> => {
  const { json } = await call("GET", path, undefined, key);
  return (json.schedules ?? json).map(({ name }: { name: string }) => name);
};

test("names of default with :: stay in default on their way to another shard", async () => {
  const own = as(await newKey({ name: "own", role: "operator" }));
  const other = as(await newKey({ name: "other", role: "operator", namespace: "acme" }));
  const odd = [`${"X".repeat(100)}::q`, "Not Valid::q", "acme::"];
  for (const queue of inEachShard("q")) {
    await call("POST", "/enqueue", { queue }, own);
    const { job_id: jobId } = (await call("POST", "/fetch", { queues: [queue], worker_id: "w" }, own)).json;
    await auth.server.rpc.worker.step({ jobId, keep: true, jobs: odd.map((queue) => ({ queue })) }, { headers: own });
    await call("PUT", "/schedules/acme::", { cron: "@every 1h", job: { queue } }, own);
  }
  expect([await namesOf("/queues", other), await namesOf("/schedules", other)]).toEqual([[], []]);
  expect(await namesOf("/queues", admin)).toEqual(expect.arrayContaining(odd));
  const backup = await fetch(`${auth.server.url}/api/v1/admin/backup?format=archive`, { headers: admin });
  const file = join(temporaryDirectory(), "backup");
  writeFileSync(file, Buffer.from(await backup.arrayBuffer()));
  expect((await examineBackupFile(file)).liveJobs).toBe(8);
});

test("a key with a queue scope cannot take the name of a schedule in another shard", async () => {
  const scoped = as(await newKey({ name: "scoped", role: "operator", queue_scope: "s*" }));
  const put = async (queue: string, key: Record<string, string>) =>
    (await call("PUT", "/schedules/s-taken", { cron: "@every 1h", job: { queue } }, key)).status;
  expect(await put("theirs", admin)).toBe(201);
  for (const queue of inEachShard("s")) expect(await put(queue, scoped)).toBe(403);
});

test("an enqueue to another namespace does not show whether its batch exists", async () => {
  const worker = as(await newKey({ name: "worker", role: "worker" }));
  const { batch_id: real } = (await call("POST", "/batch", {}, { ...admin, "x-corvo-namespace": "beta" })).json;
  const invented = `${real.slice(0, -4)}ff${real.slice(-2)}`;
  for (const queue of inEachShard("b", "beta::"))
    for (const batch_id of [real, invented])
      expect((await call("POST", "/enqueue", { queue: `beta::${queue}`, batch_id }, worker)).status).toBe(403);
});

test.each([
  ["default", [..."abcdef"].map((end) => `default::named-${end}`)],
  ...[..."abcdef"].map((end) => [`own-${end}`, [`own-${end}::`]] as const),
] as const)("a queue that is written with the namespace %s is in its own shard", async (namespace, queues) => {
  const key = as(await newKey({ name: "writer", role: "worker", namespace }));
  for (const queue of queues) {
    const add = async () => (await call("POST", "/enqueue", { queue, unique_key: "u" }, key)).json.status;
    expect([await add(), await add()]).toEqual(["pending", "duplicate"]);
  }
});

test("a fetch with a request ID that returns to a shard gets each job once, also when it is repeated", async () => {
  const queues = [...inEachShard("first-"), inEachShard("again-")[0]];
  for (const queue of queues) await call("POST", "/enqueue", { queue }, admin);
  const request = { queues, workerId: "w", count: 10, requestId: "twice" };
  for (let i = 0; i < 2; i++) {
    const { jobs } = await auth.server.rpc.worker.fetchBatch(request, { headers: admin });
    expect(jobs.map(({ queue }) => queue)).toEqual(queues);
  }
});

test("a namespace has a mebibyte of policies, also if it sets them all at once", async () => {
  const headers = as(await newKey({ name: "rules", role: "operator", namespace: "rules" }));
  const policy = { name: "p", tags_json: `{"a":"b"${" ".repeat(16_000)}}` };
  const set = async (): Promise<string> => {
    const init = { method: "POST", headers: { ...headers, "content-type": "application/json" } };
    const url = `${auth.server.url}/corvo.v1.AgentService/SetApprovalPolicy`;
    return (await fetch(url, { ...init, body: JSON.stringify(policy) })).text();
  };
  const answers = await Promise.all(Array.from({ length: 70 }, set));
  expect(answers.filter((text) => text.includes("a namespace can have 1 MiB"))).toHaveLength(5);
});

test.runIf(proving)("chains and moves do not go to a shard whose memory is full", async () => {
  const { rest } = await serve({ ...flags, "max-memory": "64MiB" });
  const [from, to] = inEachShard("memory-");
  const id = await rest.add(from);
  const payload = "x".repeat(250_000);
  while ((await rest.post("enqueue", { queue: to, payload })).status === 201);
  const answers = [
    await rest.post("enqueue", { queue: from, chain: { steps: [{ queue: from }, { queue: to }] } }),
    await rest.post(`jobs/${id}/move`, { queue: to }),
    await rest.post("jobs/bulk", { action: "move", job_ids: [id], move_to_queue: to }),
    await rest.post("jobs/bulk", { action: "move", job_ids: [id], move_to_queue: to, async: true }),
  ];
  expect(answers.map(({ json }) => json.reason)).toEqual(Array(4).fill("MEMORY_FULL"));
});

test("the ID of a batch can have its own namespace before it in every shard, and no other one", async () => {
  const key = as(await newKey({ name: "batches", role: "worker", namespace: "gamma" }));
  const other = as(await newKey({ name: "no batches", role: "worker", namespace: "epsilon" }));
  const queues = inEachShard("q", "gamma::");
  for (const callback_queue of queues) {
    const { batch_id: id } = (await call("POST", "/batch", { callback_queue }, key)).json;
    const add = async (queue: string, batch_id: string, caller = key) =>
      (await call("POST", "/enqueue", { queue, batch_id }, caller)).status;
    for (const queue of queues) {
      const statuses = [await add(queue, `epsilon::${id}`), await add(queue, `gamma::${id}`), await add(queue, id)];
      expect(statuses).toEqual([404, 201, 201]);
    }
    for (const queue of inEachShard("q", "epsilon::")) expect(await add(queue, `gamma::${id}`, other)).toBe(404);
  }
});

test("a step meets the batches and idempotency keys of a key with a queue scope as an enqueue does", async () => {
  const whole = as(await newKey({ name: "all steps", role: "worker", namespace: "steps" }));
  const scoped = as(await newKey({ name: "some steps", role: "worker", namespace: "steps", queue_scope: "s*" }));
  const [own, other] = inEachShard("s", "steps::");
  await call("POST", "/enqueue", { queue: own }, scoped);
  const { job_id } = (await call("POST", "/fetch", { queues: [own], worker_id: "w" }, scoped)).json;
  const step = async (job: object, key: Record<string, string>) =>
    (await call("POST", `/jobs/${job_id}/step`, { keep: true, jobs: [{ queue: other, ...job }] }, key)).json;
  for (const callback_queue of inEachShard("hidden", "steps::")) {
    const { batch_id } = (await call("POST", "/batch", { callback_queue }, whole)).json;
    expect((await step({ batch_id }, whole)).job_ids).toHaveLength(1);
    expect((await step({ batch_id }, scoped)).reason).toBe("NOT_FOUND");
  }
  const first = (await call("POST", "/enqueue", { queue: other, idempotency_key: "k" }, scoped)).json;
  expect((await step({ idempotency_key: "k" }, whole)).job_ids).toEqual([first.job_id]);
  expect((await step({ idempotency_key: "k" }, scoped)).job_ids).toEqual([first.job_id]);
  const add = async (queue: string, idempotency_key: string, key: Record<string, string>) =>
    (await call("POST", "/enqueue", { queue, idempotency_key }, key)).json.job_id;
  const [added] = (await step({ idempotency_key: "new" }, scoped)).job_ids;
  expect(await add(other, "new", scoped)).toBe(added);
  expect(await add(own, "new", whole)).not.toBe(added);
  const holder = (await call("POST", "/enqueue", { queue: other, unique_key: "u" }, scoped)).json.job_id;
  expect((await step({ idempotency_key: "both", unique_key: "u" }, scoped)).job_ids).toEqual([holder]);
  expect(await add(other, "both", scoped)).toBe(holder);
});

test.runIf(proving)("the child of a step in another shard is acknowledged in a frame", async () => {
  const { rest, rpc } = await serve(flags);
  const [parents, children] = inEachShard("q");
  await rest.add(parents);
  const step = await rpc.worker.step({ jobId: String((await rest.take(parents)).job_id), jobs: [{ queue: children }] });
  await rest.take(children);
  async function* frames() {
    yield { acks: [{ jobId: step.jobIds[0] }] };
  }
  const acked: number[] = [];
  for await (const answer of rpc.worker.streamLifecycle(frames())) acked.push(answer.acked);
  expect(acked).toEqual([1]);
});

test("a part of a batch is not sealed by itself", async () => {
  const key = as(await newKey({ name: "sealer", role: "operator", namespace: "delta" }));
  const [first, second] = inEachShard("q", "delta::");
  for (const callback_queue of [first, second]) {
    const { batch_id } = (await call("POST", "/batch", { callback_queue }, key)).json;
    const add = async () => (await call("POST", "/enqueue", { queue: first, batch_id }, key)).status;
    await add();
    const isSealed = (await call("POST", `/batch/delta::${batch_id}/seal`, {}, key)).status === 200;
    expect((await call("GET", `/batches/${batch_id}`, undefined, key)).json.state !== "open").toBe(isSealed);
    expect(await add()).toBe(isSealed ? 409 : 201);
  }
});

test("a key with a queue scope takes an idempotency key for one queue, and meets those of its namespace", async () => {
  const whole = as(await newKey({ name: "whole", role: "worker", namespace: "keys" }));
  const scoped = as(await newKey({ name: "part", role: "worker", namespace: "keys", queue_scope: "s*" }));
  const [first, second] = inEachShard("s", "keys::");
  const add = async (key: Record<string, string>, queue: string, idempotency_key: string) =>
    (await call("POST", "/enqueue", { queue, idempotency_key }, key)).json.job_id;
  expect(await add(scoped, first, "a")).not.toBe(await add(whole, second, "a"));
  expect(await add(whole, first, "b")).toBe(await add(scoped, second, "b"));
  expect(await add(whole, first, "c")).toBe(await add(admin, `keys::${second}`, "c"));
});

test("a key with a queue scope waits for the jobs of all shards that it can see, and for no others", async () => {
  const scoped = as(await newKey({ name: "waits", role: "worker", queue_scope: "w-*" }));
  const complete = async (queue: string) => {
    const { json } = await call("POST", "/fetch", { queues: [queue], worker_id: "w", timeout: 3600 }, admin);
    expect((await call("POST", `/ack/${json.job_id}`, {}, admin)).status).toBe(200);
  };
  for (const queue of [...inEachShard("w-seen"), ...inEachShard("hidden")]) {
    const id = (await call("POST", "/enqueue", { queue }, admin)).json.job_id;
    const wait = () => call("POST", "/enqueue", { queue: "w-after", depends_on: [id] }, scoped);
    const whileLive = await wait();
    await complete(queue);
    for (const { json, status } of [whileLive, await wait()]) {
      expect([status, json.error]).toEqual(queue.startsWith("w-") ? [201, undefined] : [404, `job "${id}" not found`]);
      if (status === 201) await complete("w-after");
    }
  }
});

test.runIf(proving)(
  "a key with a queue scope waits for a job that has left its shard, if it can see the new queue",
  async () => {
    const passing = setInterval(() => auth.server.clock.advance(5), 5);
    onTestFinished(() => clearInterval(passing));
    const scoped = as(await newKey({ name: "follows", role: "worker", queue_scope: "f-*" }));
    const [own, seen] = inEachShard("f-");
    const complete = async (queue: string) => {
      const { json } = await call("POST", "/fetch", { queues: [queue], worker_id: "w", timeout: 3600 }, admin);
      expect((await call("POST", `/ack/${json.job_id}`, {}, admin)).status).toBe(200);
    };
    for (const queue of [seen, inEachShard("unseen")[1]]) {
      const id = (await call("POST", "/enqueue", { queue: own }, admin)).json.job_id;
      await call("POST", `/jobs/${id}/move`, { queue }, admin);
      const wait = () => call("POST", "/enqueue", { queue: own, depends_on: [id] }, scoped);
      const whileLive = await wait();
      await complete(queue);
      for (const { json, status } of [whileLive, await wait()]) {
        expect([status, json.error]).toEqual(queue === seen ? [201, undefined] : [404, `job "${id}" not found`]);
        if (status === 201) await complete(own);
      }
    }
  },
);

test.runIf(proving)(
  "a repeated step of a job that has moved gets its first response after its batch was sealed",
  async () => {
    const { rest, rpc } = await serve(flags);
    const [first, second] = inEachShard("q");
    const batchId = (await rest.post("batch", { callback_queue: second })).json.batch_id;
    const jobId = await rest.add(first);
    await rest.post(`jobs/${jobId}/move`, { queue: second });
    await rest.take(second);
    const step = async () =>
      (await rpc.worker.step({ jobId, requestId: "r", jobs: [{ queue: second, batchId }] })).jobIds;
    const ids = await step();
    await rest.post(`batch/${batchId}/seal`);
    expect(await step()).toEqual(ids);
  },
);

test.runIf(proving)(
  "the request ID of a step in another shard does not let a step skip the checks of its jobs",
  async () => {
    const { rest, rpc } = await serve({ ...flags, "max-memory": "64MiB" });
    const [from, to] = inEachShard("skips-");
    const step = async (queue: string, jobs: object[]) => {
      await rest.add(queue);
      return rpc.worker.step({ jobId: String((await rest.take(queue)).job_id), requestId: "same", jobs });
    };
    await step(to, []);
    const payload = "x".repeat(250_000);
    while ((await rest.post("enqueue", { queue: to, payload })).status === 201);
    await expect(step(from, [{ queue: to, payloadJson: JSON.stringify(payload) }])).rejects.toThrow("memory");
  },
);

test.runIf(proving)("a move gives a namespace no more queues in another shard than it may have", async () => {
  const { rest, rpc } = await serve(flags);
  const names = Array.from({ length: 21_000 }, (_, i) => `many::q${i}`);
  const [[from], full] = [0, 1].map((shard) => names.filter((name) => shardOfQueue(Buffer.from(name), 2) === shard));
  await rpc.worker.enqueueBatch({ jobs: full.slice(0, 10_000).map((queue) => ({ queue })) });
  const id = await rest.add(from);
  const queue = full[10_000];
  const answers = [
    await rest.post(`jobs/${id}/move`, { queue }),
    await rest.post("jobs/bulk", { action: "move", job_ids: [id], move_to_queue: queue }),
    await rest.post("jobs/bulk", { action: "move", job_ids: [id], move_to_queue: queue, async: true }),
  ];
  expect(answers.map(({ json }) => json.reason)).toEqual(Array(3).fill("QUOTA_EXCEEDED"));
  expect((await rest.post(`jobs/${id}/move`, { queue: full[0] })).status).toBe(200);
});
