// Deleting a namespace ends its access and its activity. It keeps its keys and data, so its name must not go to another tenant.
import { buildLevels } from "@corvo/replica";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { serve, type TestServer } from "./harness.js";
import { Receiver } from "./receiver.js";
import type { Rest } from "./rest.js";
import { allLayouts } from "./tenant-layouts.js";

describe.each(allLayouts)("$name", (layout) => {
  let server: TestServer;
  let root: Rest;
  beforeAll(async () => {
    server = await layout.serve({ "admin-password": "open sesame", "webhook-allow-private": "true" });
    root = server.rest.with({ "x-api-key": "open sesame" });
  });

  const create = (name: string, more = {}) => root.post("namespaces", { name, ...more });
  const inside = (name: string) => root.with({ "x-corvo-namespace": name });
  const leftovers: Record<string, (name: string) => Promise<unknown>> = {
    budget: (name) => inside(name).post("budgets", { scope: "global", daily_usd: 5 }),
    key: (namespace) => root.post("auth/keys", { name: "old", namespace }),
    secret: (name) => inside(name).post("webhooks/callback-secret/set", { secret: "old" }),
    job: async (name) => inside(name).post(`jobs/${await inside(name).add("q")}/cancel`, {}),
  };

  it.each(Object.keys(leftovers))("a namespace that has left a %s behind comes back only on purpose", async (name) => {
    await create(name);
    await leftovers[name](name);
    await root.delete(`namespaces/${name}`);
    expect((await create(name)).json).toMatchObject({ reason: "ALREADY_EXISTS", field: "name" });
    expect((await root.post("auth/keys", { name: "new", namespace: name })).json.error).toContain("was deleted");
    expect((await create(name, { restore: true })).status).toBe(201);
    expect((await root.post("auth/keys", { name: "new", namespace: name })).status).toBe(200);
  });

  it("no credential of a deleted namespace works until it is restored", async () => {
    const { api_key: key } = (await root.post("auth/keys", { name: "k", role: "admin", namespace: "former" })).json;
    const tenant = server.rest.with({ "x-api-key": key });
    const id = await tenant.add("q");
    const tokenFrom = async (who: Rest) => (await who.post(`jobs/${id}/tokens`, { signals: ["go"] })).json.token;
    const cookie = String((await server.rest.post("auth/session", { key })).headers["set-cookie"]).split(";")[0];
    const tokens = [await tokenFrom(tenant), await tokenFrom(inside("former"))];
    const statuses = async () => {
      const responses = [
        tenant.get(`jobs/${id}`),
        server.rest.with({ cookie, "connect-protocol-version": "1" }).get(`jobs/${id}`),
        ...tokens.map((token) => server.rest.with({ "x-api-key": token }).post("signals", { job_id: id, name: "go" })),
      ];
      return (await Promise.all(responses)).map(({ status }) => status);
    };
    expect(await statuses()).toEqual([200, 200, 200, 200]);
    const events = await fetch(`${server.url}/api/v1/events`, { headers: { "x-api-key": key } });
    expect(events.status).toBe(200);
    const ended = events.text().catch(String);

    await root.delete("namespaces/former");
    expect(await statuses()).toEqual([401, 401, 401, 401]);
    await ended;
    expect((await tenant.post("enqueue", { queue: "q" })).json.error).toContain('"former" was deleted');
    expect((await server.rest.post("auth/session", { key })).status).toBe(401);
    // The server's administrators can still export or remove what is left.
    expect((await inside("former").get(`jobs/${id}`)).status).toBe(200);

    await create("former", { restore: true });
    expect(await statuses()).toEqual([200, 200, 200, 200]);
  });

  it.each(["@every 1m", "* * * * *"])("its schedule %s adds no jobs until it is restored", async (cron) => {
    const name = cron.startsWith("@") ? "umbrella" : "beta";
    const tenant = inside(name);
    await create(name);
    const schedule = { cron, job: { queue: "ticks" }, overlap: "allow", catch_up: "all" };
    expect((await tenant.call("PUT", "schedules/tick", schedule)).status).toBe(201);
    const runsAfter = async (minutes: number) => {
      for (let i = 0; i < minutes; i++) await server.advance(60_000);
      return (await tenant.get("queues")).json[0].pending;
    };
    expect(await runsAfter(1)).toBe(1);
    await root.delete(`namespaces/${name}`);
    expect(await runsAfter(3)).toBe(1);
    await create(name, { restore: true });
    expect(await runsAfter(1)).toBe(2);
  });

  it("its webhooks and callbacks are not called until it is restored", async () => {
    const receiver = await new Receiver().start();
    onTestFinished(() => receiver.stop());
    const tenant = inside("acme");
    await create("acme");
    await tenant.post("webhooks", { url: `${receiver.url}/events`, events: ["cancelled"] });
    const cancelJob = async (options = {}) => {
      const id = await tenant.add("q", options);
      await tenant.post(`jobs/${id}/cancel`, {});
      await server.idle();
      return id;
    };
    receiver.behave = () => 500;
    const before = await cancelJob();
    await root.delete("namespaces/acme");
    receiver.behave = () => 200;
    receiver.received.length = 0;
    const after = await cancelJob({ callback_url: `${receiver.url}/callback` });
    await server.advance(60_000);
    expect(receiver.received).toEqual([]);

    await create("acme", { restore: true });
    await server.advance(60_000);
    expect(receiver.received.toSorted((a, b) => a.path.localeCompare(b.path))).toMatchObject([
      { path: "/callback", body: expect.stringContaining(after) },
      { path: "/events", body: expect.stringContaining(before) },
    ]);
  });

  it("disabling a key does not bring its namespace back", async () => {
    const { api_key: key } = (await root.post("auth/keys", { name: "old", namespace: "gone" })).json;
    await root.delete("namespaces/gone");
    expect((await root.post("auth/keys", { name: "old", key, namespace: "gone", enabled: false })).status).toBe(200);
    expect((await root.get("namespaces")).text).not.toContain("gone");
  });
});

it("a namespace that was deleted at engine level 1 stops when the level rises, also in another shard", async () => {
  const flags = { "raft-shards": "2" };
  const pendingAfterMinute = async (server: TestServer) => {
    await server.advance(60_000);
    return (await server.rest.with({ "x-corvo-namespace": "acme" }).get("queues")).json[0].pending;
  };
  const before = await serve(flags, undefined, { levels: { ...buildLevels, max: 1 } });
  await before.rest.post("namespaces", { name: "acme", shard: 1 });
  const schedule = { cron: "@every 1m", job: { queue: "ticks" }, overlap: "allow" };
  await before.rest.with({ "x-corvo-namespace": "acme" }).call("PUT", "schedules/tick", schedule);
  await before.rest.delete("namespaces/acme");
  expect(await pendingAfterMinute(before)).toBe(1);
  await before.stop();

  const after = await serve(flags, before.dir, { clock: before.clock });
  expect([await pendingAfterMinute(after), await pendingAfterMinute(after)]).toEqual([1, 1]);
});
