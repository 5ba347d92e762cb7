import { beforeAll, describe, expect, test } from "vitest";
import { type CodeqClient, type CodeqServer, serveCodeq, staticToken, testTokens, withSearch } from "./codeq-server.js";
import { Receiver } from "./receiver.js";
import { signal, suspendAt, writeSteps } from "./step-updates.js";

let server: CodeqServer;
let producer: CodeqClient;
let worker: CodeqClient;
let admin: CodeqClient;

beforeAll(async () => {
  server = await serveCodeq(testTokens, withSearch);
  [producer, worker, admin] = [server.as("producer"), server.as("worker"), server.as("admin")];
});

test("subscribers learn of the first task of a command, and of nobody else's", async () => {
  const receiver = await new Receiver().start();
  const subscribe = (who: string, more: object = {}) =>
    server.as(who).post("workers/subscriptions", { callbackUrl: receiver.url, eventTypes: ["News"], ...more });
  const { status, json } = await subscribe("worker");
  expect([status, json]).toEqual([200, { subscriptionId: expect.any(String), expiresAt: expect.any(String) }]);
  for (let i = 0; i < 2; i++) await subscribe("worker", { deliveryMode: "group", groupId: "g" });
  await subscribe("worker-of-acme");
  await subscribe("worker", { eventTypes: ["Last"] });
  await producer.add("news");
  await receiver.until((received) => received.length >= 2);
  // A queue that has a task already is no news. A notification of it would be sent before that of the last one.
  await producer.add("news");
  await producer.add("last");
  const told = await receiver.until((received) => received.some(({ json }) => json.eventType === "Last"));
  expect(told.slice(0, -1).map((one) => one.json)).toEqual(
    Array(2).fill({
      eventType: "News",
      available: true,
      queueDepth: 1,
      claimUrl: "/v1/codeq/tasks/claim",
      sentAt: expect.any(String),
      notificationId: expect.stringMatching(/^ntf-/),
    }),
  );
  await receiver.stop();
  const renew = (id: string) => worker.call("POST", `workers/subscriptions/${id}/heartbeat`);
  expect((await renew(json.subscriptionId)).json.subscriptionId).toBe(json.subscriptionId);
  expect((await renew("none")).json).toEqual({ error: "not-found" });
  expect((await subscribe("worker", { deliveryMode: "group" })).json).toEqual({ error: "groupId is required" });
  expect((await subscribe("worker", { callbackUrl: "x" })).json).toEqual({ error: "invalid callback url" });
  const long = "x".repeat(256);
  const tooLong = { error: expect.stringContaining("is longer than 255 bytes") };
  expect((await subscribe("worker", { groupId: long })).json).toEqual(tooLong);
  expect((await subscribe("worker", { eventTypes: [long] })).json).toEqual(tooLong);
});

const down = { type: "jwks", config: { jwksUrl: "http://127.0.0.1:9/keys", issuer: "id" } };
const parts = [{ alg: "RS256", kid: "a" }, { iss: "id", sub: "w", exp: 2 ** 32 }, "signature"];
const jwt = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");

test("a JWT is not called invalid while its provider is down, whatever else could accept it", async () => {
  const providers = JSON.stringify({ providers: [down, staticToken("worker")] });
  const { as } = await serveCodeq({ ...testTokens, WORKER_AUTH_CONFIG: providers });
  const statuses = async (token: string) => [
    (await as(token).post("tasks/claim", { commands: ["a"] })).status,
    (await as(token).get("tasks/unknown")).status,
  ];
  expect(await statuses(jwt)).toEqual([503, 503]);
  expect(await statuses("a-guess")).toEqual([401, 401]);
  expect(await statuses("worker")).toEqual([204, 404]);
});

test("nor is that of a producer which is used as a worker's", async () => {
  const ofProducers = { PRODUCER_AUTH_PROVIDER: "jwks", PRODUCER_AUTH_CONFIG: JSON.stringify(down.config) };
  const { as } = await serveCodeq({ ...testTokens, ...ofProducers, ALLOW_PRODUCER_AS_WORKER: "true" });
  const claims = [jwt, "a-guess", "worker"].map((token) => as(token).post("tasks/claim", { commands: ["a"] }));
  expect((await Promise.all(claims)).map(({ status }) => status)).toEqual([503, 401, 204]);
});

test("nobody subscribes to a command of another tenant", async () => {
  const subscription = { callbackUrl: "http://127.0.0.1:9/", eventTypes: ["ACME::news"] };
  expect((await worker.post("workers/subscriptions", subscription)).status).toBe(403);
});

test("a subscriber learns of a task that comes within its interval when that is over", async () => {
  const receiver = await new Receiver().start();
  const subscription = { callbackUrl: receiver.url, minIntervalSeconds: 1 };
  await worker.post("workers/subscriptions", { ...subscription, eventTypes: ["again"] });
  await producer.add("again");
  await receiver.until((received) => received.length === 1);
  await worker.take("again");
  await producer.add("again");
  await server.advance(1000);
  const told = await receiver.until((received) => received.length === 2);
  expect(told.map(({ json }) => [json.eventType, json.queueDepth])).toEqual(Array(2).fill(["again", 1]));
  await receiver.stop();
});

describe("access", () => {
  test("needs the right token, with codeQ's words", async () => {
    const of = async (token: string, method: string, path: string, body?: unknown): Promise<unknown[]> => {
      const { status, json } = await server.as(token).call(method, path, body);
      return [status, json?.error];
    };
    expect((await server.rest.get("/v1/codeq/tasks/x")).json).toEqual({ error: "missing Authorization header" });
    const basic = await server.rest.get("/v1/codeq/tasks/x", { authorization: "Basic x" });
    expect([basic.status, basic.json]).toEqual([401, { error: "invalid Authorization format" }]);
    expect(await of("wrong", "GET", "tasks/x")).toEqual([401, "invalid token"]);
    expect(await of("worker", "POST", "tasks", {})).toEqual([401, "invalid token"]);
    expect(await of("producer", "GET", "admin/queues")).toEqual([401, "unauthorized. Admin only"]);
    expect(await of("only-mail", "POST", "tasks/x/nack", {})).toEqual([403, "missing scope"]);
    expect(await of("only-mail", "POST", "tasks/claim", { commands: ["mail"] })).toEqual([
      403,
      "event type not allowed",
    ]);
    expect(await of("only-mail", "POST", "tasks/claim", {})).toEqual([204, undefined]);
    const unknown = await server.as("worker").get("tasks/claim");
    expect([unknown.status, unknown.text]).toEqual([404, "404 page not found\n"]);
  });

  test("ends at the tenant", async () => {
    const id = await producer.add("secret", { idempotencyKey: "secret" });
    await worker.take("secret");
    const [theirs, their] = [server.as("producer-of-acme"), server.as("worker-of-acme")];
    expect((await theirs.get(`tasks/${id}`)).status).toBe(404);
    expect((await theirs.get(`tasks/${id}/result`)).status).toBe(404);
    for (const what of ["heartbeat", "abandon", "nack", "result"])
      expect((await their.post(`tasks/${id}/${what}`, { status: "COMPLETED", result: {} })).status).toBe(404);
    expect((await theirs.get("admin/queues/secret")).json.inProgress).toBe(0);
    expect(JSON.stringify((await theirs.get("admin/queues")).json)).not.toContain("secret");
    expect(
      (await theirs.post("admin/tasks/cleanup", { includeActive: true, before: "2999-01-01T00:00:00Z" })).status,
    ).toBe(200);
    expect((await worker.get(`tasks/${id}`)).json.status).toBe("IN_PROGRESS");
    const own = await theirs.add("secret", { idempotencyKey: "secret" });
    expect((await their.get(`tasks/${own}`)).json.tenantId).toBe("acme");
  });
});

describe("administrators", () => {
  test("see a workflow that is waiting or parked as in progress", async () => {
    const ids = [await producer.add("flow"), await producer.add("flow")];
    await suspendAt(server.rest, await server.rest.take("flow"), signal("paid"));
    await writeSteps(server.rest, await server.rest.take("flow"), { park: "a mistake" });
    expect((await admin.get("admin/queues/flow")).json).toMatchObject({ inProgress: 2, delayed: 0, dlq: 0 });
    for (const id of ids) expect((await producer.get(`tasks/${id}`)).json.status).toBe("IN_PROGRESS");
  });

  test("see queues by place, and delete finished tasks only after their retention", async () => {
    await producer.add("Tidy", { priority: 2 });
    const id = await producer.add("tidy", { delaySeconds: 3600 });
    expect((await admin.get("admin/queues")).json).toMatchObject({
      "codeq:q:tidy:pending:2": 1,
      "codeq:q:tidy:delayed": 1,
    });
    const ended = await worker.take("tidy");
    await worker.post(`tasks/${ended}/result`, { status: "COMPLETED", result: {} });
    const { json } = await admin.post("admin/tasks/cleanup", "nonsense");
    expect(json).toEqual({ deleted: 0, before: expect.any(String), limit: 0 });
    const inDays = (days: number) => new Date(Date.parse(json.before) + days * 86_400_000).toISOString();
    for (const before of ["0001-01-01T00:00:00Z", inDays(6)])
      expect((await admin.post("admin/tasks/cleanup", { before, includeActive: true })).json.deleted).toBe(0);
    expect((await producer.get(`tasks/${ended}/result`)).status).toBe(200);
    await admin.post("admin/tasks/cleanup", { before: inDays(8) }); // The default retention is seven days.
    expect((await producer.get(`tasks/${ended}`)).status).toBe(404);
    expect((await producer.get(`tasks/${id}`)).status).toBe(200);
    const long = await admin.post("admin/tasks/cleanup", { more: "x".repeat(65_536) });
    expect([long.status, long.json]).toEqual([400, { error: "invalid body: too large" }]);
    expect((await admin.post("admin/tasks/cleanup", { before: "x" })).json).toEqual({
      error: "invalid 'before' (use RFC3339)",
    });
  });

  test("keep topics", async () => {
    const put = (name: string, body: unknown) => admin.call("PUT", `admin/topics/${name}`, body);
    const policy = { priorityTiers: [3, 1], maxAttempts: 5 };
    const made = await put("orders", policy);
    expect([made.status, made.json]).toEqual([
      201,
      expect.objectContaining({
        topicId: "default.orders",
        version: 1,
        policy: { priorityTiers: [1, 3], maxAttempts: 5 },
      }),
    ]);
    expect((await put("orders", policy)).json.version).toBe(1);
    const changed = await put("orders", { ...policy, maxAttempts: 6 });
    expect([changed.status, changed.json.version]).toEqual([200, 2]);
    expect((await put("orders", { ...policy, maxAttempts: 0 })).json).toMatchObject({ field: "maxAttempts" });
    expect((await put("orders", { ...policy, x: 0 })).json.error).toMatch(/^invalid request body: /);
    expect((await admin.call("DELETE", "admin/topics/orders")).json.error).toBe("deletionPolicy=Delete is required");
    expect((await admin.call("DELETE", "admin/topics/orders?deletionPolicy=Delete")).status).toBe(204);
    expect((await admin.get("admin/topics/orders")).json).toEqual({ error: 'queue topic "default.orders" not found' });
  });

  test("scrape all of codeQ's metrics without a credential", async () => {
    const receiver = await new Receiver().start();
    const command = "GENERATE_MASTER";
    await worker.post("workers/subscriptions", { callbackUrl: receiver.url, eventTypes: [command] });
    await producer.add(command, { webhook: receiver.url });
    await producer.add(command);
    await worker.post(`tasks/${await worker.take(command)}/result`, { status: "COMPLETED", result: {} });
    const lines = async () => (await server.rest.get("/metrics")).text.replaceAll(command, "M").split("\n");
    await receiver.until((received) => received.length === 2);
    await server.idle();
    expect(await lines()).toEqual(
      expect.arrayContaining([
        'codeq_task_created_total{command="M"} 2',
        'codeq_task_claimed_total{command="M"} 1',
        'codeq_task_completed_total{command="M",status="COMPLETED"} 1',
        'codeq_task_processing_latency_seconds_bucket{command="M",status="COMPLETED",le="3600"} 1',
        'codeq_task_processing_latency_seconds_count{command="M",status="COMPLETED"} 1',
        'codeq_webhook_deliveries_total{kind="queue_ready",command="M",outcome="success"} 1',
        'codeq_webhook_deliveries_total{kind="task_result",command="M",outcome="success"} 1',
        'codeq_queue_depth{command="M",queue="ready"} 1',
        'codeq_dlq_depth{command="GENERATE_CREATIVE"} 0',
        'codeq_subscriptions_active{command="M"} 1',
      ]),
    );
    await receiver.stop();
  });

  test("and everybody else see who leads", async () => {
    expect((await worker.get("raft/status")).json).toMatchObject({ numGroups: 1, groups: [{ isLeader: true }] });
  });
});
