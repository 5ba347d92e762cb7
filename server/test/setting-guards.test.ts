// Changes of settings that the server rejects: those that would overwrite someone else's change, lock everyone out, or
// apply to nothing.
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { as, password } from "./auth-server.js";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";

let server: TestServer;
beforeAll(async () => {
  server = await serve(withoutSearch);
});

const permissions = (n: number) => [{ resource: `r${n}`, actions: ["read"] }];
const ofQueue = (name: string, action: string, body: (n: number) => object) => ({
  path: `queues/${name}/${action}`,
  body,
  read: `queues/${name}`,
});
const queueSettings = (name: string) => [
  ofQueue(name, "concurrency", (max) => ({ max })),
  ofQueue(name, "depth", (max) => ({ max })),
  ofQueue(name, "group-depth", (max) => ({ max })),
  ofQueue(name, "throttle", (rate) => ({ rate, window_ms: 1000 })),
  ofQueue(name, "ageing", (n) => ({ ageing_ms: n * 1000 })),
  ofQueue(name, "retention", (n) => ({ dead_ms: n })),
  { ...ofQueue(name, "weight", (weight) => ({ group: "g", weight })), read: `queues/${name}/groups?group=g` },
];
const settings: { verb?: string; path: string; body(n: number): object; read?: string; isNamed?: boolean }[] = [
  { path: "schedules", body: (n) => ({ name: "s", cron: "@daily", job: { queue: "q", payload: n } }), isNamed: true },
  { path: "budgets", body: (n) => ({ scope: "queue", target: "q", daily_usd: n }), isNamed: true },
  { path: "auth/roles", body: (n) => ({ name: "r", permissions: permissions(n) }), isNamed: true },
  { verb: "PUT", path: "limits/l", body: (n) => ({ queues: ["q"], concurrency: n }), isNamed: true },
  { path: "limits/l/keys", body: (n) => ({ key: "k", concurrency: n }), read: "limits/l/keys?key=k" },
  { path: "webhooks", body: (n) => ({ id: "w", url: "https://example.com/", enabled: false, retry_limit: n }) },
  ...queueSettings("q"),
];

it.each(settings)("saves only one of two concurrent edits of $path", async ({ verb = "POST", path, ...setting }) => {
  const { rest } = server;
  const save = (n: number, more = {}) => rest.call(verb, path, { ...setting.body(n), ...more });
  const version = async () => /"version":"(\w+)"/.exec((await rest.get(setting.read ?? path)).text)?.[1];
  const outcomes = (responses: Awaited<ReturnType<typeof save>>[]) =>
    responses.map(({ status, json }) => (status < 300 ? "saved" : json.reason)).sort();

  if (setting.isNamed) {
    const added = await Promise.all([1, 2].map((n) => save(n, { expected_version: "none" })));
    expect(outcomes(added)).toEqual(["ALREADY_EXISTS", "saved"]);
  } else await save(2);
  const seen = await version();
  const edit = (n: number) => save(n, { expected_version: seen, request_id: `${path} ${n}` });
  const edited = await Promise.all([3, 4].map(edit));
  expect(outcomes(edited)).toEqual(["SETTING_CHANGED", "saved"]);
  const saved = await version();
  expect(saved).not.toBe(seen);

  // The winner's retry is not a conflict with itself.
  expect(outcomes([await edit(edited[0].status < 300 ? 3 : 4)])).toEqual(["saved"]);
  expect(await version()).toBe(saved);
});

it("does not bring back a setting that was deleted during an edit, and ignores a pause", async () => {
  const { rest } = server;
  const schedule = { name: "gone", cron: "@daily", job: { queue: "q" } };
  await rest.post("schedules", schedule);
  const edit = { ...schedule, expected_version: (await rest.get("schedules/gone")).json.version };
  await rest.post("schedules/gone/pause");
  expect((await rest.post("schedules", edit)).status).toBe(200);
  await rest.delete("schedules/gone");
  expect((await rest.post("schedules", edit)).json.error).toContain("was deleted while you were editing");
  const declared = await rest.call("PUT", "schedule-sets/set", { schedules: [edit] });
  expect(declared.json.field).toBe("schedules[0].expected_version");
});

it("rejects a pattern as the queue of a setting, unless a queue has that name", async () => {
  const { rest } = server;
  const requests: (readonly [string, object])[] = [
    ["budgets", { scope: "queue", target: "research.*", daily_usd: 5 }],
    ...queueSettings("research.*").map(({ path, body }) => [path, body(2)] as const),
    ...["text-index", "pause", "resume", "drain", "clear"].map(
      (action) => [`queues/research.*/${action}`, {}] as const,
    ),
  ];
  for (const [path, body] of requests)
    expect.soft((await rest.post(path, body)).json.error, path).toContain("* is not a wildcard here");
  await rest.add("research.*");
  for (const [path, body] of requests) expect.soft((await rest.post(path, body)).status, path).toBe(200);
});

it.each([
  ["tenant:*", "* is not a wildcard here"],
  ["tenant", "key:value"],
])("rejects a budget for the tag %s, which would limit nothing", async (target, error) => {
  const { json } = await server.rest.post("budgets", { scope: "tag", target, daily_usd: 5 });
  expect(json).toMatchObject({ field: "target", error: expect.stringContaining(error) });
  expect((await server.rest.get("budgets")).text).not.toContain("tenant");
});

describe("the last admin key", () => {
  const expires_at = "2999-01-01T00:00:00Z";
  async function start(flags = {}) {
    const { rest, stop } = await serve({ ...withoutSearch, ...flags });
    onTestFinished(() => stop());
    const set = (body: object, key = "") => rest.post("auth/keys", { name: "root", role: "admin", ...body }, as(key));
    const revoke = (key: string, by: string) => rest.call("DELETE", "auth/keys", { key_hash: key }, as(by));
    return { rest, set, revoke };
  }

  it("cannot be revoked, disabled, demoted, narrowed, moved or made to expire", async () => {
    const { set, revoke } = await start();
    expect((await set({ expires_at })).json.field).toBe("expires_at");
    const key = (await set({})).json.api_key;
    const losses = [{ enabled: false }, { role: "app" }, { queue_scope: "a" }, { namespace: "acme" }, { expires_at }];
    for (const loss of losses) await set(loss, key); // None of these other keys can take its place.
    const refused = { reason: "WRONG_STATE", error: expect.stringContaining("would lock everyone out") };
    for (const loss of losses) expect((await set({ key, ...loss }, key)).json).toMatchObject(refused);
    expect((await revoke(key, key)).json).toMatchObject(refused);

    expect((await set({ key, name: "renamed" }, key)).status).toBe(200);
    const other = (await set({}, key)).json.api_key;
    const responses = await Promise.all([revoke(key, key), revoke(other, other)]);
    expect(responses.map(({ status }) => status).sort()).toEqual([200, 409]);
  });

  it("can be revoked by an admin with single sign-on, who then cannot turn that off", async () => {
    const { rest, set, revoke } = await start({ "trusted-proxies": "127.0.0.1" });
    const key = (await set({})).json.api_key;
    await rest.post("settings/sso", { saml_enabled: true }, as(key));
    const ada = { "X-Corvo-SAML-Subject": "ada", "X-Corvo-SAML-Role": "admin" };
    expect((await revoke(key, key)).status).toBe(409);
    expect((await rest.call("DELETE", "auth/keys", { key_hash: key }, ada)).status).toBe(200);
    expect((await rest.post("settings/sso", {}, ada)).json.error).toContain("could lock everyone out");
    await rest.post("auth/keys", { name: "root", role: "admin" }, ada);
    expect((await rest.post("settings/sso", {}, ada)).status).toBe(200);
  });

  it("can be revoked if the server has an admin password", async () => {
    const { set, revoke } = await start({ "admin-password": password });
    const key = (await set({}, password)).json.api_key;
    expect((await revoke(key, key)).status).toBe(200);
  });
});

describe("a webhook's version", () => {
  const hook = { id: "signed", url: "https://example.com/" };
  const save = async (more: object) => (await server.rest.post("webhooks", { ...hook, ...more })).json;
  const version = async () => /"id":"signed".*?"version":"(\w+)"/.exec((await server.rest.get("webhooks")).text)![1];

  it("changes with its secret", async () => {
    await save({ secret: "first", enabled: false });
    const expected_version = await version();
    expect(await save({ secret: "second", expected_version })).toMatchObject({ status: "ok" });
    expect(await save({ secret: "third", expected_version })).toMatchObject({ reason: "SETTING_CHANGED" });
  });

  it("changes when a colleague disables it again", async () => {
    await save({ enabled: false });
    const expected_version = await version();
    for (const enabled of [true, false]) await save({ enabled });
    expect(await save({ enabled: true, expected_version })).toMatchObject({ reason: "SETTING_CHANGED" });
  });
});
