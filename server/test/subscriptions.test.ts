import { createHmac } from "node:crypto";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type CodeqServer, serveCodeq, testTokens } from "./codeq-server.js";
import { Receiver } from "./receiver.js";

type Headers = Record<string, string>;
const admin = { "x-api-key": "the password of an admin" };
const url = "http://127.0.0.1:9/";
let server: CodeqServer;

beforeAll(async () => {
  server = await serveCodeq(testTokens, { "admin-password": admin["x-api-key"], "rate-limit-enabled": "false" });
});

async function newKey(name: string, role: string, namespace: string, more: object = {}): Promise<Headers> {
  return { "x-api-key": (await server.rest.post("auth/keys", { name, role, namespace, ...more }, admin)).json.api_key };
}

async function newReceiver(): Promise<Receiver> {
  const receiver = await new Receiver().start();
  onTestFinished(() => receiver.stop());
  return receiver;
}

const create = (who: Headers, more: object = {}) => server.rest.post("subscriptions", { url, ...more }, who);
const renew = (who: Headers, id: string, more: object = {}) => server.rest.post(`subscriptions/${id}/renew`, more, who);
const remove = (who: Headers, id: string) => server.rest.call("DELETE", `subscriptions/${id}`, undefined, who);
const listed = async (who: Headers) => (await server.rest.get("subscriptions", who)).json.subscriptions;

test("a subscriber learns that its queue has a job, signed with its own secret", async () => {
  const receiver = await newReceiver();
  const worker = await newKey("mailer", "worker", "told");
  const { id } = (await create(worker, { url: receiver.url, queues: ["told::Mail"], secret: "ours" })).json;
  await server.rest.post("enqueue", { queue: "Mail" }, admin);
  for (const queue of ["mail", "Mail"]) await server.rest.post("enqueue", { queue }, worker);
  const [{ json, body, headers }] = await receiver.until((all) => all.length > 0);
  expect(json).toEqual({ subscription_id: id, queue: "Mail", pending: 1, sent_at: expect.any(String) });
  expect(headers["x-corvo-signature"]).toBe(`sha256=${createHmac("sha256", "ours").update(body).digest("hex")}`);
  expect(headers["x-codeq-signature"]).toBeUndefined();
  expect((await server.rest.get("subscriptions", admin)).text).not.toContain("ours");
});

test("an operator sees who has made a subscription of codeQ, and ends it", async () => {
  const receiver = await newReceiver();
  const [worker, operator] = [server.as("worker-of-acme"), await newKey("ops", "operator", "acme")];
  const subscribe = async (callbackUrl: string, more: object = {}): Promise<string> =>
    (await worker.post("workers/subscriptions", { callbackUrl, eventTypes: ["News"], ...more })).json.subscriptionId;
  const id = await subscribe(`${receiver.url.replace("//", "//user:password@")}/ended`);
  expect(await listed(operator)).toEqual([
    {
      ...{ id, namespace: "acme", url: `${receiver.url}/ended`, queues: ["news"], mode: "fanout", api: "codeq" },
      min_interval_seconds: 5,
      created_by: { name: "worker-of-acme", credential: "codeq_token" },
      created_at: expect.any(String),
      expires_at: expect.any(String),
    },
  ]);
  expect((await remove(operator, id)).json).toEqual({ status: "deleted", id });
  expect((await worker.post(`workers/subscriptions/${id}/heartbeat`)).status).toBe(404);
  // Groups are told last.
  await subscribe(`${receiver.url}/kept`, { deliveryMode: "group", groupId: "g" });
  await server.as("producer-of-acme").add("News");
  expect((await receiver.until((all) => all.length > 0)).map(({ path }) => path)).toEqual(["/kept"]);
  expect((await server.rest.get("audit-logs?principal=ops", operator)).json.audit_logs).toMatchObject([
    { method: "DELETE", path: `/api/v1/subscriptions/${id}` },
  ]);
});

test("only its namespace and an admin of default reach a subscription", async () => {
  const owner = await newKey("owner", "operator", "own");
  const { id } = (await create(owner)).json;
  const scoped = await newKey("scoped", "operator", "own", { queue_scope: "mail" });
  expect([(await create(scoped, { queues: ["mail"] })).status, (await remove(scoped, id)).status]).toEqual([403, 403]);
  for (const namespace of ["default", "other"]) {
    const stranger = await newKey("stranger", "operator", namespace);
    expect(JSON.stringify(await listed(stranger))).not.toContain(id);
    expect([(await renew(stranger, id)).status, (await remove(stranger, id)).status]).toEqual([404, 404]);
  }
  expect((await create(admin, { queues: ["own::mail"] })).status).toBe(403);
  expect(await listed(admin)).toContainEqual(expect.objectContaining({ id, namespace: "own" }));
  expect((await remove(admin, id.slice(0, 8))).status).toBe(404);
  expect((await remove(admin, id)).status).toBe(200);
  expect(await listed(owner)).toEqual([]);
});

test("pages contain each subscription once, and dry runs change none", async () => {
  const key = await newKey("pager", "operator", "paged");
  const ids: string[] = [];
  for (let i = 0; i < 3; i++) ids.push((await create(key)).json.id);
  const before = await listed(key);
  const dry = { validate_only: true, ttl_seconds: 9000 };
  const answers = [
    await create(key, dry),
    await renew(key, ids[0], dry),
    await remove(key, `${ids[0]}?validate_only=true`),
  ];
  expect(answers.map(({ headers }) => headers["corvo-validate-only"])).toEqual(["true", "true", "true"]);
  const first = (await server.rest.get("subscriptions?limit=2", key)).json;
  const second = (await server.rest.get(`subscriptions?limit=2&cursor=${first.cursor}`, key)).json;
  expect([...first.subscriptions, ...second.subscriptions]).toEqual(before);
  expect([before.map(({ id }: { id: string }) => id), second.cursor]).toEqual([ids.sort(), undefined]);
});

test("a renewal does not bring back a subscription that is being deleted", async () => {
  const key = await newKey("racer", "operator", "raced");
  const ids = await Promise.all(Array.from({ length: 10 }, async () => (await create(key)).json.id));
  const answers = await Promise.all(ids.flatMap((id) => [remove(key, id), renew(key, id), renew(key, id)]));
  expect(answers.map(({ status }) => status).filter((status) => status !== 200 && status !== 404)).toEqual([]);
  expect(await listed(key)).toEqual([]);
});

test("a subscription goes on with the key that has renewed it", async () => {
  const receiver = await newReceiver();
  const [old, next] = [await newKey("old", "operator", "turned"), await newKey("next", "operator", "turned")];
  const { id } = (await create(old, { url: receiver.url, min_interval_seconds: 1 })).json;
  await server.rest.post("enqueue", { queue: "first" }, next);
  await receiver.until((all) => all.length > 0);
  await renew(next, id);
  await server.rest.post(
    "auth/keys",
    { name: "old", role: "readonly", namespace: "turned", key: old["x-api-key"] },
    admin,
  );
  expect((await renew(old, id)).status).toBe(403);
  expect(await listed(next)).toMatchObject([{ created_by: { name: "old" }, renewed_by: { name: "next" } }]);
  await server.rest.post("enqueue", { queue: "second" }, next);
  await server.advance(1000);
  expect((await receiver.until((all) => all.length > 1)).map(({ json }) => json.queue)).toEqual(["first", "second"]);
});

test("a subscription ends with its credential, but always gets the default time", async () => {
  const inSeconds = (seconds: number): number => (Math.floor(server.clock.nowMs() / 1000) + seconds) * 1000;
  const endWith = async (expiresMs: number): Promise<number[]> => {
    const key = await newKey("brief", "worker", "brief", { expires_at: new Date(expiresMs).toISOString() });
    const made = (await create(key, { ttl_seconds: 86_400 })).json;
    const path = `/v1/codeq/workers/subscriptions/${made.id}/heartbeat`;
    const renewed = (await server.rest.post(path, { ttlSeconds: 86_400 }, key)).json;
    return [Date.parse(made.expires_at), Date.parse(renewed.expiresAt)];
  };
  const [inAnHour, soonest] = [inSeconds(3600), inSeconds(300)];
  expect(await endWith(inAnHour)).toEqual([inAnHour, inAnHour]);
  for (const endMs of await endWith(inSeconds(120))) {
    expect(endMs).toBeGreaterThanOrEqual(soonest - 1000);
    expect(endMs).toBeLessThan(inSeconds(303));
  }
});

test("the subscriptions of a namespace have a limit in bytes", async () => {
  const [admin, other] = [await newKey("full", "admin", "full"), await newKey("other", "worker", "other")];
  expect(await create(admin, { queues: ["Ā".repeat(128)] })).toMatchObject({
    status: 400,
    json: { field: "queues[0]" },
  });
  // Each quote is stored with an escape: 51 KB.
  const queues = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(255, '"'));
  const answers = await Promise.all(Array.from({ length: 170 }, () => create(admin, { queues })));
  const ids = answers.flatMap(({ json }) => json.id ?? []);
  expect(ids.length).toBeGreaterThan(150);
  expect((await create(admin)).json.reason).toBe("QUOTA_EXCEEDED");
  expect([(await renew(admin, ids[0])).status, (await create(other)).json.id]).toEqual([200, expect.any(String)]);
  await Promise.all(ids.map((id) => remove(admin, id)));
  expect((await create(admin)).json.id).toEqual(expect.any(String));
});
