// Tests what API keys and quotas mean for the subscriptions of codeQ's API.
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

const path = "/v1/codeq/workers/subscriptions";
const create = (who: Headers, more: object = {}) => server.rest.post(path, { callbackUrl: url, ...more }, who);
const renew = (who: Headers, id: string, more: object = {}) => server.rest.post(`${path}/${id}/heartbeat`, more, who);

test("only its namespace can renew a subscription", async () => {
  const owner = await newKey("owner", "operator", "own");
  const { subscriptionId: id } = (await create(owner)).json;
  for (const namespace of ["default", "other"])
    expect((await renew(await newKey("stranger", "operator", namespace), id)).status).toBe(404);
  expect((await renew(owner, id)).status).toBe(200);
});

test("a subscription goes on with the key that has renewed it", async () => {
  const receiver = await newReceiver();
  const [old, next] = [await newKey("old", "operator", "turned"), await newKey("next", "operator", "turned")];
  const { subscriptionId: id } = (await create(old, { callbackUrl: receiver.url, minIntervalSeconds: 1 })).json;
  await server.rest.post("enqueue", { queue: "first" }, next);
  await receiver.until((all) => all.length > 0);
  await renew(next, id);
  await server.rest.post(
    "auth/keys",
    { name: "old", role: "readonly", namespace: "turned", key: old["x-api-key"] },
    admin,
  );
  expect((await renew(old, id)).status).toBe(403);
  await server.rest.post("enqueue", { queue: "second" }, next);
  await server.advance(1000);
  expect((await receiver.until((all) => all.length > 1)).map(({ json }) => json.eventType)).toEqual([
    "first",
    "second",
  ]);
});

test("a subscription ends with its credential, but always gets the default time", async () => {
  const inSeconds = (seconds: number): number => (Math.floor(server.clock.nowMs() / 1000) + seconds) * 1000;
  const endWith = async (expiresMs: number): Promise<number[]> => {
    const key = await newKey("brief", "worker", "brief", { expires_at: new Date(expiresMs).toISOString() });
    const made = (await create(key, { ttlSeconds: 86_400 })).json;
    const renewed = (await renew(key, made.subscriptionId, { ttlSeconds: 86_400 })).json;
    return [Date.parse(made.expiresAt), Date.parse(renewed.expiresAt)];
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
  // Each name is stored twice, and each quote with an escape: 102 KB.
  const eventTypes = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(255, '"'));
  const answers = await Promise.all(Array.from({ length: 90 }, () => create(admin, { eventTypes })));
  const ids = answers.flatMap(({ json }) => json.subscriptionId ?? []);
  expect(ids.length).toBeGreaterThan(75);
  expect((await create(admin)).json.error).toContain("bytes of subscriptions and topics");
  expect([(await renew(admin, ids[0])).status, (await create(other)).status]).toEqual([200, 200]);
  await server.advance(302_000);
  expect((await create(admin)).status).toBe(200);
});
