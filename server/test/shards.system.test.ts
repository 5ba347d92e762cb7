// One node with four shards: what a namespace can do in a shard other than 0, and what belongs to the whole server.
import { createClient } from "@connectrpc/connect";
import { LiveService, LiveTopic } from "@corvo/gen/corvo/v1/live_pb.js";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { admin, as } from "./auth-server.js";
import { type CodeqServer, serveCodeq, testTokens, withSearch } from "./codeq-server.js";
import { transportTo } from "./codeq-stream.js";
import { Reader } from "./event-reader.js";
import { serve } from "./harness.js";
import { inMemory } from "./in-memory.js";
import { Stream } from "./lifecycle-stream.js";
import { Receiver } from "./receiver.js";
import { refusal } from "./refusal.js";
import type { Rest } from "./rest.js";
import { adminIn, complete, completeOverCodeqStreams, fourShards, placement, shardsOf, within } from "./sharded.js";
import { withoutSearch } from "./small-files.js";

/** `neighbour` shares shard 0 with `default`. */
const shardOf = { neighbour: 0, beta: 1, acme: 2, gamma: 3 };
const namespaces = Object.keys(shardOf);

let server: CodeqServer;
/** The admin of `default`, who selects no namespace. */
let root: Rest;
/** An operator of `acme`, as headers and as a REST client. */
let headers: Record<string, string>;
let acme: Rest;

beforeAll(async () => {
  server = await serveCodeq(testTokens, { ...fourShards, ...withSearch });
  root = server.rest.with(admin);
  for (const [name, shard] of Object.entries(shardOf)) await root.post("namespaces", { name, shard });
  headers = as((await root.post("auth/keys", { name: "ops", role: "operator", namespace: "acme" })).json.api_key);
  acme = server.rest.with(headers);
});
afterAll(() => server.stop());

async function newReceiver(): Promise<Receiver> {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  return receiver;
}

const stateOf = async (id: string): Promise<string> => (await acme.job(id)).state;
const queuesOf = (rows: { queue: string }[]): string[] => rows.map(({ queue }) => queue).sort();

describe("a namespace in shard 2", () => {
  test("runs a chain, then the callback of its batch, and a job that depends on it", async () => {
    const jobs = [{ queue: "first", chain: { steps: [{ queue: "first" }, { queue: "second" }] } }];
    const { batch_id, job_ids } = (await acme.post("enqueue/batch", { jobs, batch: { callback_queue: "after" } })).json;
    const dependent = await acme.add("dependent", { depends_on: job_ids });
    expect((await acme.get(`jobs/${dependent}/dependencies`)).json.waiting).toBe(1);
    await complete(acme, "first");
    expect(await complete(acme, "dependent")).toBe(dependent);
    expect((await acme.get(`batches/${batch_id}`)).json.state).toBe("running");
    for (const queue of ["second", "after"]) await complete(acme, queue);
    expect((await acme.get(`batches/${batch_id}`)).json).toMatchObject({ state: "completed", succeeded: 1 });
  });

  test("deduplicates by unique key and idempotency key, also after a move", async () => {
    const id = await acme.add("unique", { unique_key: "u", idempotency_key: "i" });
    expect((await acme.post(`jobs/${id}/move`, { queue: "moved" })).status).toBe(200);
    for (const job of [
      { queue: "unique", unique_key: "u" },
      { queue: "unique", idempotency_key: "i" },
    ])
      expect((await acme.post("enqueue", job)).json.job_id).toBe(id);
    expect(await complete(acme, "moved")).toBe(id);
    expect(await acme.add("unique", { unique_key: "u" })).not.toBe(id);
  });

  test("has its schedules run and its leases expire", async () => {
    await acme.post("schedules", { name: "often", cron: "@every 1s", job: { queue: "scheduled" } });
    await server.advance(1005);
    expect((await acme.delete("schedules/often")).status).toBe(200);
    const { job_id } = await acme.take("scheduled", 1);
    await server.advance(1005);
    expect((await acme.job(job_id)).errors).toHaveLength(1);
  });

  test.each([
    { scope: "global", target: "*" },
    { scope: "tag", target: "team:a" },
  ])("is stopped by its $scope budget", async (budget) => {
    const queue = `costly-${budget.scope}`;
    expect((await acme.post("budgets", { ...budget, daily_usd: 1, on_exceed: "hold" })).status).toBe(200);
    const add = () => acme.add(queue, { tags: { team: "a" } });
    await add();
    await complete(acme, queue, { usage: { cost_usd: 1 } });
    const id = await add();
    expect((await server.timeOut(acme.post("fetch", { queues: [queue], timeout: 1 }))).status).toBe(204);
    expect(await stateOf(id)).toBe("held");
    expect((await acme.delete(`budgets/${budget.scope}/${budget.target}`)).status).toBe(200);
  });

  test("gets its webhooks, callbacks and notifications", async () => {
    const { url, received } = await newReceiver();
    const webhook = { url: `${url}/webhook`, enabled: true, events: ["completed"], queues: ["told"] };
    const { id } = (await acme.post("webhooks", webhook)).json;
    await acme.post("/v1/codeq/workers/subscriptions", { callbackUrl: `${url}/subscription`, eventTypes: ["told"] });
    await acme.add("told", { callback_url: `${url}/callback` });
    await expect.poll(() => received.length).toBe(1);
    await complete(acme, "told");
    await server.idle();
    expect(received.map(({ path }) => path).sort()).toEqual(["/callback", "/subscription", "/webhook"]);
    expect((await acme.get("webhooks")).json).toContainEqual(expect.objectContaining({ id, delivered: 1 }));
  });

  test("gives commands to its workers", async () => {
    const heartbeat = async () =>
      (await acme.post("heartbeat", { worker: { worker_id: "q1", queues: ["none"] } })).json;
    await heartbeat();
    const waiting = acme.post("fetch", { queues: ["none"], worker_id: "q1", timeout: 60 });
    await server.whenFetchesWait();
    expect((await acme.post("workers/q1/quiet")).status).toBe(200);
    expect((await waiting).status).toBe(204);
    expect((await heartbeat()).order).toBe("quiet");
    expect((await acme.get("workers")).json).toContainEqual(expect.objectContaining({ id: "q1", order: "quiet" }));
  });

  test("finds its jobs from the log index of a write on, and changes them in bulk", async () => {
    const added = await acme.post("enqueue/batch", { jobs: Array(3).fill({ queue: "bulk" }) });
    const min_index = Number(added.headers["corvo-log-index"]);
    expect((await acme.get("queues")).headers["corvo-log-index"]).toBe(String(min_index));
    expect((await acme.post("jobs/search", { queue: "bulk", min_index })).json.total).toBe(3);
    const task = (await acme.post("jobs/bulk", { action: "cancel", filter: { queue: "bulk" }, async: true })).json;
    await server.idle();
    expect((await acme.get(`bulk/${task.bulk_operation_id}`)).json).toMatchObject({ status: "completed", affected: 3 });
    expect((await acme.get(task.progress_url)).text).toContain("event: bulk.async.completed");
    expect(await stateOf(added.json.job_ids[0])).toBe("cancelled");
  });

  test("reads its events as a list, over RPC and as server-sent events, with the same numbers", async () => {
    const filter = "queues=watched&types=enqueued";
    const ids = [await acme.add("watched"), await acme.add("watched")];
    await within(server, "beta").add("watched");
    const listed: { seq: number; job_id: string }[] = (await acme.get(`cluster/events?${filter}`)).json.events;
    expect(listed.map(({ job_id }) => job_id)).toEqual(ids);

    const resumed = { ...headers, "last-event-id": String(listed[0].seq) };
    const reader = await new Reader(`${server.url}/api/v1/events?${filter}`, resumed).open();
    onTestFinished(() => reader.close());
    ids.push(await acme.add("watched"));
    const events = await reader.until((all) => all.length === 2);
    expect(events.map(({ data }) => data.job_id)).toEqual(ids.slice(1));
    expect(events[0].id).toBe(String(listed[1].seq));

    const subscribed: string[] = [];
    for await (const event of server.rpc.worker.subscribe({ queues: ["watched"], types: ["enqueued"] }, { headers }))
      if (subscribed.push(event.jobId) === ids.length) break;
    expect(subscribed).toEqual(ids);
  });

  test("polls its own queues", async () => {
    await within(server, "beta").add("live-of-beta");
    await acme.add("live");
    const { queues } = await createClient(LiveService, transportTo(server)).poll(
      { topics: [LiveTopic.QUEUES] },
      { headers },
    );
    expect(queues.filter(({ name }) => name.includes("live"))).toMatchObject([{ name: "live", pending: 1n }]);
  });

  test("works over a lifecycle stream, and over codeQ's REST API and streams", async () => {
    const stream = new Stream(server.rpc.worker, headers);
    const { enqueuedJobIds } = await stream.ask({ enqueues: [{ queue: "frames" }] });
    const { jobs } = await stream.ask({ queues: ["frames"], fetchCount: 1 });
    expect((await stream.ask({ acks: [{ jobId: jobs[0].jobId }] })).acked).toBe(1);
    stream.end();
    expect(await stateOf(enqueuedJobIds[0])).toBe("completed");

    const [producer, worker] = [server.as("producer-of-acme"), server.as("worker-of-acme")];
    const id = await producer.add("rest");
    expect(await worker.take("rest")).toBe(id);
    await worker.post(`tasks/${id}/result`, { status: "COMPLETED", result: {} });
    for (const task of [id, await completeOverCodeqStreams(server, "producer-of-acme", "worker-of-acme")]) {
      expect((await producer.get(`tasks/${task}`)).json.status).toBe("COMPLETED");
      expect((await server.as("producer").get(`tasks/${task}`)).status).toBe(404);
    }
  });

  test("has its changes in the audit log, which its admin and the server's admin can read", async () => {
    await acme.post("queues/audited/pause");
    await server.rpc.queue.resumeQueue({ name: "audited" }, { headers });
    await server.idle();
    const paths = async (who: Rest): Promise<string[]> =>
      (await who.get("audit-logs?principal=ops&limit=2")).json.audit_logs.map(({ path }: { path: string }) => path);
    const both = ["/corvo.v1.QueueService/ResumeQueue", "/api/v1/queues/audited/pause"];
    expect([await paths(acme), await paths(root), await paths(within(server, "beta"))]).toEqual([both, both, []]);
  });

  test("has left nothing in the shards of others", async () => {
    const [first, , own, last] = await shardsOf(server);
    expect([first.live_jobs, last.live_jobs]).toEqual([0, 0]);
    expect(own.live_jobs).toBeGreaterThan(0);
  });
});

describe("an admin of default who selects no namespace", () => {
  const foreignJobs: Record<string, string> = {};
  let ownJob: string;
  beforeAll(async () => {
    ownJob = await root.add("mail");
    for (const name of namespaces) {
      const rest = within(server, name);
      foreignJobs[name] = await rest.add("mail");
      await rest.post("schedules", { name: "yearly", cron: "0 0 1 1 *", job: { queue: "mail" } });
    }
    await server.idle();
  });

  test("sees only default, although another namespace shares its shard", async () => {
    expect((await root.get("queues")).json).toMatchObject([{ name: "mail", pending: 1 }]);
    expect((await root.get("schedules")).json.schedules).toEqual([]);
    expect((await root.post("jobs/search", {})).json.jobs).toMatchObject([{ id: ownJob }]);
    expect((await root.get("cluster/events?types=enqueued")).json.events).toMatchObject([{ job_id: ownJob }]);
    expect(
      (await root.post("jobs/bulk/preview", { action: "cancel", filter: { state: ["pending"] } })).json.count,
    ).toBe(1);
    for (const [name, id] of Object.entries(foreignJobs)) {
      for (const { json } of [await root.get(`jobs/${id}`), await root.post(`jobs/${id}/cancel`)])
        expect(json.reason).toBe("NOT_FOUND");
      expect((await root.post("enqueue", { queue: "mail", depends_on: [id] })).status).toBe(404);
      expect((await within(server, name).job(id)).state).toBe("pending");
    }
  });

  test("cannot change another namespace's webhook, and creates none with its ID", async () => {
    for (const name of ["acme", "neighbour"]) {
      const { id } = (await within(server, name).post("webhooks", { url: "http://127.0.0.1:9/own", enabled: false }))
        .json;
      expect((await root.post("webhooks", { id, url: "http://127.0.0.1:9/all" })).json.reason).toBe("NOT_FOUND");
    }
    expect((await root.get("webhooks")).json).toEqual([]);
  });

  test("is told that a job does not exist when it acknowledges an unknown one, as with one shard", async () => {
    expect((await root.post(`ack/${foreignJobs.acme}`)).json.reason).toBe("NOT_FOUND");
  });

  test("manages the keys of all namespaces", async () => {
    const { api_key, key_hash } = (await root.post("auth/keys", { name: "k", namespace: "gamma" })).json;
    expect((await root.get("auth/keys")).json).toContainEqual(
      expect.objectContaining({ key_hash, namespace: "gamma" }),
    );
    expect((await server.rest.get("queues", as(api_key))).status).toBe(200);
    await root.call("DELETE", "auth/keys", { key_hash });
    expect((await server.rest.get("queues", as(api_key))).status).toBe(401);
  });

  const unsupported = { reason: "UNSUPPORTED", error: expect.stringContaining("X-Corvo-Namespace") };

  test.each(["acme", "neighbour", "unused"])("cannot name a queue of %s, and is told to select it", async (name) => {
    const queue = `${name}::mail`;
    const cron = "0 0 1 1 *";
    const everything = async () => [(await root.get("queues")).json, await placement(server)];
    const before = await everything();
    const requests: Record<string, [path: string, body: object]> = {
      enqueue: ["enqueue", { queue }],
      "one job of a list": ["enqueue/batch", { jobs: [{ queue: "mail" }, { queue }] }],
      fetch: ["fetch", { queues: ["mail", queue] }],
      pause: [`queues/${queue}/pause`, {}],
      move: [`jobs/${ownJob}/move`, { queue }],
      "bulk move": ["jobs/bulk", { action: "move", job_ids: [ownJob], move_to_queue: queue }],
      "chain step": ["enqueue", { queue: "mail", chain: { steps: [{ queue: "mail" }, { queue }] } }],
      "chain step in JSON": ["enqueue", { queue: "mail", chain_config: { steps: [{ queue: "mail" }, { queue }] } }],
      "batch callback": ["batch", { callback_queue: queue }],
      schedule: ["schedules", { name: "foreign", cron, job: { queue } }],
      "queue budget": ["budgets", { scope: "queue", target: queue, daily_usd: 1 }],
      "budget with a namespace": ["budgets", { scope: "queue", target: "mail", namespace: name, daily_usd: 1 }],
      search: ["jobs/search", { queue }],
    };
    for (const [what, [path, body]] of Object.entries(requests))
      expect.soft((await root.post(path, body)).json, what).toMatchObject(unsupported);
    for (const path of ["cluster/events", "events"])
      expect.soft((await root.get(`${path}?queues=${queue}`)).json, path).toMatchObject(unsupported);
    const { worker } = server.rpc;
    const options = { headers: admin };
    for (const call of [
      () => worker.enqueue({ queue }, options),
      () =>
        worker
          .subscribe({ queues: [queue] }, options)
          [Symbol.asyncIterator]()
          .next(),
      () => worker.fetch({ queues: ["mail", queue] }, options),
    ])
      expect.soft(await refusal(call())).toMatchObject({ reason: "UNSUPPORTED", message: unsupported.error });
    const stream = new Stream(worker, admin);
    const frame = await stream.ask({ enqueues: [{ queue }] }).then(({ error }) => error, String);
    stream.end();
    expect.soft(frame).toEqual(unsupported.error);
    expect(await everything()).toEqual(before);
  });

  test.each([
    { scope: "global", target: "*" },
    { scope: "tag", target: "team:a" },
  ])("can set a $scope budget only as one of default", async (budget) => {
    const request = { ...budget, daily_usd: 1 };
    const { status, json } = await root.post("budgets", { ...request, all_namespaces: true });
    expect([status, json.reason]).toEqual([501, "UNSUPPORTED"]);
    expect(json.error).toMatch(/whole server.*each namespace/);
    expect((await root.get("budgets")).json).toEqual([]);
    const inDefault = within(server, "default");
    expect((await root.post("budgets", request)).json).toMatchObject({ ...request, namespace: "default" });
    expect((await root.get("budgets")).json).toMatchObject([{ namespace: "default" }]);
    expect((await inDefault.delete(`budgets/${budget.scope}/${budget.target}`)).status).toBe(200);
    expect((await root.get("budgets")).json).toEqual([]);
  });
});

describe("a setting of the whole server", () => {
  /** Adds a job in each of these namespaces at once, and returns the full names of their queues. */
  async function addInEach(names: string[], queue: string): Promise<string[]> {
    await Promise.all(names.map((name) => within(server, name).add(queue)));
    await server.idle();
    return names.map((name) => (name === "default" ? queue : `${name}::${queue}`)).sort();
  }

  async function addWebhook(receiver: Receiver) {
    const webhook = { url: receiver.url, enabled: true, events: ["enqueued"], retry_limit: 1, all_namespaces: true };
    const { id } = (await root.post("webhooks", webhook)).json;
    onTestFinished(async () => void (await root.delete(`webhooks/${id}`)));
    const listed = async () => (await root.get("webhooks")).json.filter((one: { id: string }) => one.id === id);
    return { webhook: { ...webhook, id }, id, listed };
  }

  test("a webhook gets each event of every shard once, from when it is added until it is disabled or deleted", async () => {
    const receiver = await newReceiver();
    const { webhook, id, listed } = await addWebhook(receiver);
    const all = ["default", ...namespaces, "newcomer"];
    const queues = await addInEach(all, "hooked");
    const events = receiver.received.splice(0).map(({ json }) => json.event);
    expect(queuesOf(events)).toEqual(queues);
    expect(new Set(events.map((event) => event.id)).size).toBe(all.length);
    expect(await listed()).toMatchObject([{ delivered: all.length, pending: 0 }]);

    await root.post("webhooks", { ...webhook, enabled: false });
    await addInEach(all, "while-disabled");
    await root.post("webhooks", webhook);
    await root.post(`webhooks/${id}/test`);
    await server.idle();
    await root.delete(`webhooks/${id}`);
    await addInEach(all, "after-deletion");
    expect(receiver.received.map(({ json }) => json.event.type)).toEqual(["webhook_test"]);
  });

  test("a webhook's failed deliveries of all shards can be listed and redelivered", async () => {
    const receiver = await newReceiver();
    receiver.behave = () => 500;
    const { id, listed } = await addWebhook(receiver);
    const queues = await addInEach(namespaces, "undelivered");
    const deliveries = async (query = ""): Promise<{ queue: string; event_id: string }[]> =>
      (await root.get(`webhooks/${id}/deliveries${query}`)).json.deliveries;
    const dead = await deliveries();
    expect(queuesOf(dead)).toEqual(queues);
    expect(await deliveries("?limit=3")).toHaveLength(3);
    expect(await listed()).toMatchObject([{ dead: 4 }]);
    expect((await acme.get(`webhooks/${id}/deliveries`)).status).toBe(404);
    expect((await acme.post(`webhooks/${id}/redeliver`)).status).toBe(404);

    receiver.behave = () => 200;
    const redeliver = async (request: object): Promise<unknown[]> => {
      receiver.received.length = 0;
      const { redelivered } = (await root.post(`webhooks/${id}/redeliver`, request)).json;
      await server.advance(250);
      return [redelivered, queuesOf(receiver.received.map(({ json }) => json.event))];
    };
    const chosen = dead.find(({ queue }) => queue === queues[0])!;
    expect(await redeliver({ event_ids: [chosen.event_id] })).toEqual([1, queues.slice(0, 1)]);
    expect(await redeliver({})).toEqual([3, queues.slice(1)]);
    expect(await deliveries()).toEqual([]);
  });

  test("an approval policy holds jobs in every shard, from when it is added until it is deleted", async () => {
    const all = ["default", ...namespaces, "latecomer"];
    const states = () =>
      Promise.all(
        all.map(async (name) => {
          const rest = within(server, name);
          const id = await rest.add("agents", { agent: { max_iterations: 9 } });
          await complete(rest, "agents", { agent_status: "continue" });
          return (await rest.job(id)).state;
        }),
      );
    const { id } = (await root.post("approval-policies", { name: "look", min_iteration: 1, all_namespaces: true }))
      .json;
    expect(await states()).toEqual(all.map(() => "held"));
    expect((await acme.get("approval-policies")).json).toEqual([]);
    expect((await acme.delete(`approval-policies/${id}`)).status).toBe(400);
    expect((await root.delete(`approval-policies/${id}`)).status).toBe(200);
    expect(await states()).toEqual(all.map(() => "pending"));
  });
});

test("metrics cover all shards, with each series once, and show a tenant only its own", async () => {
  const enqueued = async () =>
    Number(/^corvo_jobs{state="pending"} (\d+)$/m.exec((await root.get("metrics")).text)![1]);
  const before = await enqueued();
  for (const name of namespaces) await server.rpc.worker.enqueue({ queue: "measured" }, { headers: adminIn(name) });
  expect(await enqueued()).toBe(before + namespaces.length);
  const lines = (await root.get("metrics")).text.trim().split(/\n+/);
  for (const [name, shard] of Object.entries(shardOf)) {
    expect(lines).toContain(`corvo_queue_jobs{queue="${name}::measured",state="pending"} 1`);
    expect(lines).toContain(`corvo_namespace_shard{namespace="${name}",shard="${shard}"} 1`);
    expect(lines).toContain(`corvo_shard_is_leader{shard="${shard}"} 1`);
    expect(lines).toContainEqual(expect.stringMatching(`^corvo_shard_events_per_second{shard="${shard}"} `));
    expect(lines).toContainEqual(expect.stringMatching(`^corvo_namespace_memory_bytes{namespace="${name}"} [1-9]`));
  }
  const series = lines.map((line) => (line.startsWith("#") ? line : line.slice(0, line.lastIndexOf(" "))));
  expect(series.filter((one, i) => series.indexOf(one) !== i)).toEqual([]);
  expect((await acme.get("metrics")).text).not.toMatch(/beta|gamma|neighbour/);
});

test("all shards share the memory limit", async () => {
  const [limit, jobBytes] = [48 * 2 ** 20, 250_000];
  const own = await serve({ ...fourShards, ...withoutSearch, "max-memory": "48MiB" });
  onTestFinished(() => own.stop());
  const job = { queue: "large", ...inMemory(jobBytes) };
  /** Adds jobs until one is rejected, and returns the bytes of those that were accepted. */
  const fill = async (namespace: string): Promise<number> => {
    for (let bytes = 0; bytes < limit; bytes += jobBytes) {
      const { status, json } = await within(own, namespace).post("enqueue", job);
      if (status === 201) continue;
      expect(json.reason).toBe("MEMORY_FULL");
      return bytes;
    }
    throw new Error(`The namespace ${namespace} got more memory than the whole server has.`);
  };
  // As with one shard, a namespace may hold as much as is left free, so each gets about half of what the one before got.
  const [first, second, third] = [await fill("a"), await fill("b"), await fill("default")];
  expect(first).toBeGreaterThan(limit / 4);
  expect(second).toBeLessThan(0.7 * first);
  expect(third).toBeLessThan(0.7 * second);
  expect(third).toBeGreaterThan(0);
  expect((await shardsOf(own)).reduce((sum, { state_bytes }) => sum + state_bytes, 0)).toBeLessThan(limit);
  expect((await within(own, "a").post("queues/large/clear")).status).toBe(200);
  expect((await within(own, "b").post("enqueue", job)).status).toBe(201);
});
