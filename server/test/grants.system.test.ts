import type { DescField } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { AuthService } from "@corvo/gen/corvo/v1/auth_pb.js";
import { accessOf, restExtensions } from "@corvo/transport";
import { beforeEach, expect, it } from "vitest";
import { lowerKeyLimit } from "./auth-server.js";
import { callAny, targetOf, transports } from "./call-any.js";
import { serve, type TestServer } from "./harness.js";
import type { Answer } from "./rest.js";
import { withoutSearch } from "./small-files.js";

const password = "the password of an admin";
let server: TestServer;

const post = (path: string, body: unknown, key = password, more = {}): Promise<Answer> =>
  server.rest.post(path, body, { "x-api-key": key, ...more });

async function newKey(body: object, maker = password): Promise<{ key: string; hash: string }> {
  const { status, json } = await post("auth/keys", { name: "k", ...body }, maker);
  expect([status, json]).toEqual([200, expect.objectContaining({ status: "ok" })]);
  return { key: json.api_key, hash: json.key_hash };
}
const newRole = async (name: string, resource: string, actions = ["*"], maker = password): Promise<number> =>
  (await post("auth/roles", { name, permissions: [{ resource, actions }] }, maker)).status;

/** The error of a request that must change nothing. */
async function refusal(path: string, body: unknown, maker: string, more = {}): Promise<string> {
  const { status, json } = await post(path, body, maker, more);
  return `${status} ${json.error}`;
}

beforeEach(async () => {
  server = await serve({ ...withoutSearch, "admin-password": password });
  await newRole("all", "*");
  await newRole("keys", "auth*");
});

it("only an admin makes admins, whatever a custom role allows and whatever the transport", async () => {
  const { key } = await newKey({ role: "all" });
  const setKey = accessOf(AuthService.method.setApiKey, restExtensions);
  const fill = (role: string) => (field: DescField) => ({ name: "n", role })[field.name];
  for (const transport of transports) {
    const refused = await callAny(targetOf(server.url), transport, setKey, key, fill("admin"));
    expect([transport, refused?.code, refused?.said]).toEqual([
      transport,
      "permission_denied",
      expect.stringContaining("Only an admin can grant the role"),
    ]);
    for (const role of ["all", "operator"])
      expect((await callAny(targetOf(server.url), transport, setKey, key, fill(role)))?.code).toBe("ok");
  }
  expect(await refusal("settings/sso", { group_role_mappings: { everybody: "admin" } }, key)).toMatch(
    /^403 Only an admin/,
  );
  expect(await refusal("settings/sso", { group_role_mappings: { everybody: ["readonly", "admin"] } }, key)).toMatch(
    /^403 Only an admin/,
  );
  expect((await post("settings/sso", { group_role_mappings: { everybody: "all" } }, key)).status).toBe(200);
});

it("only an admin saves, restores or profiles the whole server", async () => {
  await newRole("reader", "*", ["read"]);
  const acme = (await newKey({ role: "admin", namespace: "acme" })).key;
  await post("enqueue", { queue: "secret", payload: "of acme" }, acme);
  const get = (path: string, key: string): Promise<Answer> => server.rest.get(path, { "x-api-key": key });
  const backup = await get("admin/backup?format=archive", password);
  expect(backup.status).toBe(200);
  for (const role of ["all", "reader"]) {
    const { key } = await newKey({ role });
    for (const path of ["admin/backup?format=archive", "debug/profile?kind=snapshot", "/debug/pprof/heap"])
      expect([role, path, (await get(path, key)).status]).toEqual([role, path, 403]);
    const jobs = await get("admin/backup", key); // of its own namespace
    expect([jobs.status, jobs.text.includes("of acme"), jobs.text.includes('"archive"')]).toEqual([200, false, false]);
    for (const method of [AdminService.method.backup, AdminService.method.restore, AdminService.method.captureProfile])
      expect(
        (await callAny(targetOf(server.url), "grpc", accessOf(method, restExtensions), key, () => undefined))?.code,
      ).toBe("permission_denied");
  }
  const { key } = await newKey({ role: "all" });
  expect((await server.rest.post("admin/restore", "CORVOSEG", { "x-api-key": key })).status).toBe(403);
  expect((await get("queues", password)).json[0].name).toBe("acme::secret");
});

it("roles", async () => {
  const { key, hash } = await newKey({ role: "keys" });
  for (const role of ["all", "readonly", "worker", "operator"])
    expect(await refusal("auth/keys", { name: "n", role }, key)).toMatch(/^403 You cannot grant the permission /);
  expect(await refusal(`auth/keys/${hash}/roles`, { role: "all" }, key)).toMatch(
    /^403 You cannot grant the permission /,
  );
  for (const [resource, action] of [
    ["*", "*"],
    ["*", "read"],
    ["j*", "cancel"],
    ["queues", "write"],
    ["a*", "*"],
  ]) {
    for (const name of ["keys", "new"])
      expect([
        resource,
        await refusal("auth/roles", { name, permissions: [{ resource, actions: [action] }] }, key),
      ]).toEqual([resource, expect.stringMatching(/^403 You cannot grant the permission /)]);
  }
  // Another caller might define it later.
  expect(await refusal("auth/keys", { name: "n", role: "later" }, key)).toMatch(/role "later" not found$/);
  expect(await newRole("fewer", "auth", ["read"], key)).toBe(200);
  await newKey({ role: "fewer" }, key);
});

it("the roles that a key was given beside its own are granted again when it is changed", async () => {
  const maker = (await newKey({ role: "keys" })).key;
  const { key, hash } = await newKey({ role: "keys" }, maker);
  await newKey({ role: "keys", key, expires_at: "2999-01-01T00:00:00Z" }, maker);
  await post(`auth/keys/${hash}/roles`, { role: "all" });
  expect(await refusal("auth/keys", { name: "k", role: "keys", key }, maker)).toMatch(
    /^403 You cannot grant the permission /,
  );
  expect(await refusal("auth/keys", { name: "k", role: "keys", key, validate_only: true }, maker)).toMatch(
    /^403 You cannot grant the permission /,
  );
});

it("time", async () => {
  const expires_at = "2990-01-01T00:00:00Z";
  const { key } = await newKey({ role: "admin", expires_at });
  const lasting = await newKey({ role: "readonly" });
  const later = /^403 expires_at must not be later than 2990-01-01T00:00:00.000Z, when your own key expires\.$/;
  for (const more of [
    {},
    { expires_at: "2990-01-01T00:00:01Z" },
    { key, expires_at: "2990-01-01T00:00:01Z" },
    { key: lasting.key },
  ])
    expect(await refusal("auth/keys", { name: "n", role: "readonly", ...more }, key)).toMatch(later);
  expect(await refusal(`auth/keys/${lasting.hash}/roles`, { role: "all" }, key)).toMatch(later);
  await post(`auth/keys/${lasting.hash}/roles`, { role: "keys" });
  expect(await refusal("auth/roles", { name: "keys", permissions: [{ resource: "*", actions: ["*"] }] }, key)).toMatch(
    later,
  );
  expect(await newRole("keys", "auth", ["read"], key)).toBe(200); // fewer
  await newKey({ role: "readonly", expires_at }, key);
});

it("queues", async () => {
  const { key } = await newKey({ role: "admin", queue_scope: "mail.*,news" });
  for (const queue_scope of [undefined, "*", "mail*", "mail.*,other", "new?"])
    expect([queue_scope, await refusal("auth/keys", { name: "n", queue_scope }, key)]).toEqual([
      queue_scope,
      "403 The field `queue_scope` includes queues that your own API key cannot access. List only queues that your key can access.",
    ]);
  for (const queue_scope of ["mail.a*", "news", "news,mail.*"]) await newKey({ queue_scope }, key);
  expect(
    (await post("auth/roles", { name: "r", permissions: [{ resource: "jobs", actions: ["read"] }] }, key)).status,
  ).toBe(403);
});

it("namespaces", async () => {
  const acme = await newKey({ role: "admin", namespace: "acme" });
  const other = await newKey({ role: "readonly" });
  const all = (await newKey({ role: "all" })).key;
  for (const maker of [acme.key, all]) {
    expect(await refusal("auth/keys", { name: "n", namespace: "beta" }, maker)).toMatch(
      /^403 You only have access to the namespace (acme|default)\.$/,
    );
    expect(await refusal("auth/keys", { name: "n" }, maker, { "x-corvo-namespace": "beta" })).toMatch(
      /^403 This API key only works in the namespace (acme|default)\. Select/,
    );
  }
  expect(await refusal("auth/keys", { name: "n", namespace: "default" }, acme.key)).toMatch(/^403/);
  expect(await refusal("auth/keys", { name: "n", key: other.key }, acme.key)).toMatch(
    /^403 You cannot change this key because it belongs to another user\.$/,
  );
  expect(await refusal(`auth/keys/${other.hash}/roles`, { role: "all" }, acme.key)).toMatch(/api key not found$/);
  expect(
    await refusal("auth/roles", { name: "mine", permissions: [{ resource: "jobs", actions: ["read"] }] }, acme.key),
  ).toMatch(/^403/);
  // A role applies to all namespaces in which a key has it.
  await newKey({ role: "keys", namespace: "acme" });
  expect(await refusal("auth/roles", { name: "keys", permissions: [{ resource: "*", actions: ["*"] }] }, all)).toBe(
    "403 You only have access to the namespace default.",
  );
  expect(await newRole("keys", "auth*", ["read"], all)).toBe(403);
  const locked = async (key: string) => {
    const roles: { name: string; locked?: boolean }[] = (await server.rest.get("auth/roles", { "x-api-key": key }))
      .json;
    return roles.filter((role) => role.locked).map((role) => role.name);
  };
  expect(await Promise.all([all, password, other.key, acme.key].map(locked))).toEqual([["keys"], [], [], []]);
  const isServerAdmin = async (key: string) =>
    (await server.rest.get("auth/whoami", { "x-api-key": key })).json.server_admin === true;
  expect(await Promise.all([password, all, acme.key].map(isServerAdmin))).toEqual([true, false, false]);
  const remove = async (key: string) =>
    (await server.rest.call("DELETE", "auth/roles/keys", undefined, { "x-api-key": key })).status;
  expect(await remove(all)).toBe(403);
  expect(await newRole("keys", "auth*", ["*"], all)).toBe(200); // no change
  expect(await newRole("keys", "*")).toBe(200);
  expect(await remove(password)).toBe(200);
});

it("two callers with the same request id get two keys", async () => {
  const keys = new Set<string>();
  const makers = [password, (await newKey({ role: "all" })).key, (await newKey({ role: "all" })).key];
  for (const maker of makers) {
    const { json } = await post("auth/keys", { name: "deploy", role: "all" }, maker, { "idempotency-key": "deploy" });
    if (json.api_key !== undefined) keys.add(json.api_key);
  }
  expect(keys.size).toBe(1); // the others learn that the ID is in use, but not the key
});

it("the admin of a namespace cannot guess the keys of others by choosing its own", async () => {
  const acme = await newKey({ role: "admin", namespace: "guessers" });
  const own = await newKey({ namespace: "guessers", key: "the-first-own-key" });
  const choose = (key: string) => post("auth/keys", { name: "n", key, validate_only: true }, acme.key);
  const answers: number[] = [];
  for (let i = 0; i < 25; i++) answers.push((await choose(`a-guess-of-a-key-${i}`)).status);
  expect(answers.indexOf(429)).toBe(20);
  expect((await choose(own.key)).status).toBe(200);
  expect((await post("auth/keys", { name: "n", validate_only: true }, acme.key)).status).toBe(200);
  expect((await post("auth/keys", { name: "n", key: "a-guess-of-a-key-30" }, password)).status).toBe(200);
});

it("a key of one's own has at least 16 characters", async () => {
  const short = "Invalid key: use 16 to 255 printable ASCII characters without spaces.";
  for (const key of ["a", "123456789012345"])
    expect(await refusal("auth/keys", { name: "n", key }, password)).toBe(`400 ${short}`);
  await newKey({ key: "1234567890123456" });
});

it("requests at the same time do not pass the limit of the keys of a namespace", async () => {
  const limit = lowerKeyLimit();
  const { key } = await newKey({ role: "admin", namespace: "many" });
  const auth = createClient(AuthService, createGrpcTransport({ baseUrl: server.url }));
  const create = () => auth.setApiKey({ name: "n" }, { headers: { "x-api-key": key } });
  const made = await Promise.allSettled(Array.from({ length: limit + 30 }, create));
  expect(made.filter(({ status }) => status === "fulfilled")).toHaveLength(limit - 1);
});

const revoke = (hash: string, key = password): Promise<Answer> =>
  server.rest.call("DELETE", "auth/keys", { key_hash: hash }, { "x-api-key": key });

it("another tenant cannot take over a generated key that was revoked", async () => {
  const leaked = await newKey({ role: "worker", namespace: "acme" });
  const other = await newKey({ role: "admin", namespace: "other" });
  await revoke(leaked.hash);
  const { key } = leaked;
  expect(await refusal("auth/keys", { name: "k", role: "worker", key }, other.key)).toMatch(/^400 .*generated/);
  expect((await post("enqueue", { queue: "q", payload: {} }, leaked.key)).status).toBe(401);
  await newKey({ name: "renamed", role: "admin", key: other.key }, other.key);
  await newKey({ role: "worker", namespace: "acme", key: leaked.key });
});

it("only an admin revokes the key of an admin", async () => {
  const admin = await newKey({ role: "admin" });
  const manager = await newKey({ role: "keys" });
  expect((await revoke(admin.hash, manager.key)).status).toBe(403);
  expect(await refusal("auth/keys", { name: "k", role: "keys", key: admin.key }, manager.key)).toMatch(
    /^403 Only an admin/,
  );
  const worker = await newKey({ role: "worker" }, admin.key);
  expect((await revoke(worker.hash, manager.key)).status).toBe(200);
  expect((await revoke(admin.hash, admin.key)).status).toBe(200);
});

it("a change does not move the key of a tenant unasked", async () => {
  const { key } = await newKey({ role: "admin", namespace: "acme" });
  expect(await refusal("auth/keys", { name: "renamed", role: "admin", key }, password)).toMatch(
    /^400 .*namespace acme/,
  );
  await newKey({ key, namespace: "acme", enabled: false });
  expect((await post("enqueue", { queue: "q", payload: {} }, key)).status).toBe(401);
});

it("a server that stays open says so when it gets an identity provider", async () => {
  const open = await serve(withoutSearch);
  await open.rest.post("settings/sso", {
    provider: "oidc",
    oidc_issuer_url: "https://id.example",
    oidc_client_id: "c",
  });
  expect(open.lines.join("\n")).toContain("single sign-on has no effect");
});
