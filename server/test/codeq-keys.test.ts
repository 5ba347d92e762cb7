import type { DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import { createGrpcTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { OperationService } from "@corvo/gen/codeq/v1/operation_pb.js";
import { SubscriptionService } from "@corvo/gen/codeq/v1/subscription_pb.js";
import { TaskService } from "@corvo/gen/codeq/v1/task_pb.js";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type CreateAck, type ProducerEventSchema, ProducerStream } from "@corvo/gen/producerpb/producer_pb.js";
import { Verb } from "@corvo/protocol";
import { Replica } from "@corvo/replica";
import { accessOf, restBindings, restExtensions } from "@corvo/transport";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { Guard } from "../src/auth/guard.js";
import { accesses } from "./all-methods.js";
import { cleanUps } from "./clean-up.js";
import { type CodeqServer, serveCodeq, withSearch } from "./codeq-server.js";
import { nextCall } from "./next-call.js";

/** A credential of Corvo is held to the same rules in codeQ's API as in Corvo's own. */

const admin = { "x-api-key": "the password of an admin" };
let server: CodeqServer;
beforeAll(async () => {
  server = await serveCodeq({}, { ...withSearch, "admin-password": admin["x-api-key"] });
});

const { method: task } = TaskService;
const { method: operation } = OperationService;
const { method: worker } = WorkerService;
const { method: job } = JobService;

/** Each method of codeQ, and the one of Corvo that does the same. Undefined: Corvo has no such thing. */
const equals = new Map<DescMethod, DescMethod | undefined>([
  [task.createTask, worker.enqueue],
  [task.createTasks, worker.enqueueBatch],
  [task.claimTask, worker.fetch],
  [task.claimTasks, worker.fetchBatch],
  [task.heartbeatTask, worker.heartbeat],
  [task.abandonTask, worker.release],
  [task.nackTask, worker.fail],
  [task.submitResult, worker.ack],
  [task.submitResults, worker.ackBatch],
  [task.getTask, job.getJob],
  [task.getTaskResult, job.getJob],
  [operation.listQueues, QueueService.method.listQueues],
  [operation.getQueue, QueueService.method.listQueues],
  [operation.cleanUpTasks, job.deleteJob],
  [operation.listDeadLetters, SearchService.method.searchJobs],
  [operation.replayDeadLetters, job.retryJob],
  [operation.purgeDeadLetters, job.deleteJob],
  [operation.getRaftStatus, ClusterService.method.getClusterStatus],
  [operation.getTopic, undefined],
  [operation.putTopic, undefined],
  [operation.deleteTopic, undefined],
  [SubscriptionService.method.subscribe, undefined],
  [SubscriptionService.method.renewSubscription, undefined],
]);
const ofCodeq = accesses.filter(({ method }) => method.parent.typeName.startsWith("codeq."));

type Headers = Record<string, string>;
let keys = 0;

async function newKey(role: string, more: object = {}): Promise<Headers> {
  const { json } = await server.rest.post("auth/keys", { name: "app", role, ...more }, admin);
  return { "x-api-key": json.api_key };
}

async function keyThatMay(...may: { resource: string; action: string }[]): Promise<Headers> {
  const name = `role-${keys++}`;
  const permissions = may.map(({ resource, action }) => ({ resource, actions: [action] }));
  expect((await server.rest.post("auth/roles", { name, permissions }, admin)).status).toBe(200);
  return newKey(name);
}

/** A key that can make so many reads and writes, and then none for a quarter of an hour. */
async function keyWithBurst(burst: number): Promise<Headers> {
  const namespace = `limited-${keys++}`;
  const key = await newKey("operator", { namespace });
  const limits = { read_rps: 0.001, read_burst: burst, write_rps: 0.001, write_burst: burst };
  expect((await server.rest.call("PUT", `namespaces/${namespace}/rate-limit`, limits, admin)).status).toBe(200);
  return key;
}

/** Calls a method over REST. Batches have three items. Returns the status. */
async function statusOf(method: DescMethod, headers: Headers): Promise<number> {
  const [{ verb, segments }] = restBindings(method, restExtensions);
  const path = segments.map((part) => (typeof part === "string" ? part : "walk")).join("/");
  const item = { command: "walk", payload: 1, taskId: "walk", status: "COMPLETED" };
  const body = { ...item, commands: ["walk"], count: 3, tasks: [item, item, item], results: [item, item, item] };
  return (await server.rest.call(verb, `/${path}`, verb === "POST" || verb === "PUT" ? body : undefined, headers))
    .status;
}

test("each method has the rule of its equal", () => {
  expect(ofCodeq.filter(({ method }) => !equals.has(method)).map(({ method }) => method.name)).toEqual([]);
  const ruleOf = (method: DescMethod) => {
    const { resource, action, cost, unlimited, audited } = accessOf(method, restExtensions);
    return { resource, action, isBatch: cost !== undefined, unlimited, audited };
  };
  for (const [method, equal] of equals) {
    if (equal === undefined) continue;
    expect([method.name, ruleOf(method)]).toEqual([method.name, ruleOf(equal)]);
    const { roles } = accessOf(equal, restExtensions);
    const more = accessOf(method, restExtensions).roles.filter((role) => !roles.includes(role));
    // codeQ's workers may ask who leads.
    expect([method.name, more]).toEqual([method.name, method === operation.getRaftStatus ? ["worker", "app"] : []]);
  }
});

test("each method needs the permission of its equal, and no other resource helps", async () => {
  const resources = [...new Set(accesses.map(({ resource }) => resource))];
  for (const [method, equal] of equals) {
    const needed = accessOf(equal ?? method, restExtensions);
    const others = resources.filter((one) => one !== needed.resource).map((resource) => ({ resource, action: "*" }));
    expect([method.name, await statusOf(method, await keyThatMay(...others))]).toEqual([method.name, 403]);
    expect([401, 403], method.name).not.toContain(await statusOf(method, await keyThatMay(needed)));
  }
});

test("each method counts for the rate limit, a batch with all its items", async () => {
  for (const [method, equal] of equals) {
    const isBatch = equal !== undefined && accessOf(equal, restExtensions).cost !== undefined;
    const key = await keyWithBurst(isBatch ? 5 : 1);
    expect(await statusOf(method, key), method.name).not.toBe(429);
    expect(await statusOf(method, key), method.name).toBe(429);
  }
});

test("a key that may not release a job cannot cancel it with a result", async () => {
  const key = await keyThatMay({ resource: "fetch", action: "write" }, { resource: "ack", action: "write" });
  await server.rest.post("enqueue", { queue: "failing" }, admin);
  const { id } = (await server.rest.post("/v1/codeq/tasks/claim", { commands: ["failing"] }, key)).json;
  const end = async (status: string): Promise<number> =>
    (await server.rest.post(`/v1/codeq/tasks/${id}/result`, { status, error: "no", result: {} }, key)).status;
  expect([await end("FAILED"), await end("COMPLETED")]).toEqual([403, 200]);
});

test("signing out ends all calls that wait", async () => {
  const signIn = async (key: Headers): Promise<Headers> => {
    const { headers } = await server.rest.post(
      "auth/session",
      { key: key["x-api-key"] },
      { "content-type": "application/json" },
    );
    return { cookie: headers["set-cookie"]![0].split(";")[0], "connect-protocol-version": "1" };
  };
  const session = await signIn(await newKey("worker"));
  const withoutQueues = await signIn(await newKey("worker", { namespace: "empty" }));
  const { id } = (await server.rest.post("/v1/codeq/tasks", { command: "never", payload: 1 }, session)).json;
  const readerWaits = nextCall(Guard.prototype, "watch", (_, rule) => rule?.resource === "jobs");
  const waiting = [
    server.rest.get(`/v1/codeq/tasks/${id}/result?waitSeconds=60`, session),
    server.rest.post("/v1/codeq/tasks/claim", { commands: ["none"], waitSeconds: 30 }, session),
    server.rest.post("/v1/codeq/tasks/claim", { waitSeconds: 30 }, withoutQueues),
  ];
  await Promise.all([readerWaits, server.whenFetchesWait(), server.clock.whenTimerIsSet(100)]);
  for (const one of [session, withoutQueues]) await server.rest.call("DELETE", "auth/session", undefined, one);
  await server.advance(100); // A claim without queues pauses for this long.
  expect((await Promise.all(waiting)).map(({ status }) => status)).toEqual([401, 401, 401]);
});

type ProducerEvent = MessageInitShape<typeof ProducerEventSchema>;

/** The acknowledgements of a producer's stream for these events, in the order of their `seq`. */
async function produce(key: Headers, ...sent: ProducerEvent["event"][]): Promise<CreateAck[]> {
  const sessionManager = new Http2SessionManager(server.url);
  cleanUps.push(() => sessionManager.abort());
  const client = createClient(ProducerStream, createGrpcTransport({ baseUrl: server.url, sessionManager }));
  const events = (async function* (): AsyncGenerator<ProducerEvent> {
    yield { event: { case: "hello", value: { token: key["x-api-key"] } } };
    for (const event of sent) yield { event };
  })();
  const acks: CreateAck[] = [];
  for await (const { event } of client.stream(events)) {
    if (event.case === "createAck") acks.push(event.value);
    if (event.case === "createAckBatch") acks.push(...event.value.acks);
  }
  return acks.sort((a, b) => Number(a.seq - b.seq));
}

test("each task of a producer's stream counts for the rate limit", async () => {
  const one = (seq: number) => ({ seq: BigInt(seq), command: "counted" });
  const acks = await produce(
    await keyWithBurst(5), // Hello takes one
    { case: "createBatch", value: { tasks: [1, 2, 3].map(one) } },
    { case: "createBatch", value: { tasks: [4, 5].map(one) } },
    { case: "create", value: one(6) },
    { case: "create", value: one(7) },
  );
  const limited = "rate limit exceeded";
  expect(acks.map(({ ok, errorMessage }) => ok || errorMessage)).toEqual([
    true,
    true,
    true,
    limited,
    limited,
    true,
    limited,
  ]);
});

/** The commands that reach the log from now on. */
function watchCommands(): () => { verb: number; client?: string }[] {
  const spy = vi.spyOn(Replica.prototype, "submit");
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([command]) => command);
}

test.each([
  ["no command", { command: "" }],
  ["a wrong command", { command: "a\u0001" }],
  ["a wrong payload", { command: "ours", payload: Buffer.from("{") }],
  ["a queue outside the scope", { command: "theirs" }],
])("a task with %s leaves the others of its batch together", async (_, wrong) => {
  const key = await newKey("worker", { queue_scope: "ours" });
  const good = (n: number) => ({ command: "ours", payload: Buffer.from(String(n)) });
  const tasks = [good(0), wrong, good(2), good(3)].map((one, seq) => ({ ...one, seq: BigInt(seq) }));
  const commands = watchCommands();
  const acks = await produce(key, { case: "createBatch", value: { tasks } });
  expect(acks.map(({ ok }) => ok)).toEqual([true, false, true, true]);
  expect(commands().filter(({ verb }) => verb === Verb.ENQUEUE).length).toBeLessThan(2);
  for (const n of [0, 2, 3])
    expect((await server.rest.get(`/v1/codeq/tasks/${acks[n].taskId}`, key)).json.payload).toBe(String(n));
});

test("keys of one name in two namespaces have a fair share each, also for dead letters", async () => {
  const both = [await newKey("operator", { namespace: "one" }), await newKey("operator", { namespace: "two" })];
  const commands = watchCommands();
  for (const key of both) {
    const post = (path: string, body: object) => server.rest.post(`/v1/codeq/${path}`, body, key);
    const { id } = (await post("tasks", { command: "shared", payload: 1, maxAttempts: 1 })).json;
    await post("tasks/claim", { commands: ["shared"] });
    await post(`tasks/${id}/nack`, {});
    await post("admin/dlq/shared/replay", {});
  }
  const clientsOf = (verb: number) => commands().flatMap((one) => (one.verb === verb ? [one.client] : []));
  expect(new Set(clientsOf(Verb.ENQUEUE)).size).toBe(2);
  expect(clientsOf(Verb.RETRY)).toEqual(clientsOf(Verb.ENQUEUE));
});

test("an admin of the server cannot wait for the tasks of another tenant", async () => {
  expect((await server.rest.post("/v1/codeq/tasks/claim", { commands: ["acme::mail"] }, admin)).status).toBe(403);
});
