import { expect, it, onTestFinished, vi } from "vitest";
import { guesses } from "../src/auth/wrong-credentials.js";
import { ReadTurns } from "../src/rpc/read-turns.js";
import { AuthServer, admin, as } from "./auth-server.js";

const auth = new AuthServer();
const { call, newKey } = auth;

const whoAmI = async (headers: Record<string, string>) =>
  (await call("GET", "/auth/whoami", undefined, headers)).status;
const setKey = (body: object) => call("POST", "/auth/keys", { name: "k", role: "operator", ...body }, admin);
const revoke = (key_hash: string) => call("DELETE", "/auth/keys", { key_hash }, admin);

it("no key can take the revocation of another one", async () => {
  const first = (await setKey({ key: "the-text-of-the-first-key" })).json;
  expect((await setKey({ key: first.key_hash })).json).toMatchObject({ field: "key" });
  // The same in the other order.
  await revoke(first.key_hash);
  expect((await setKey({ key: first.key_hash })).status).toBe(200);
  expect((await setKey({ key: "the-text-of-the-first-key" })).json).toMatchObject({ field: "key" });
});

const revokeByName = (key_hash: string, by_name: string) => call("DELETE", "/auth/keys", { key_hash, by_name }, admin);

it("a name that is the text of another key revokes neither", async () => {
  const text = "a-chosen-text-that-has-leaked";
  const leaked = (await setKey({ key: text })).json;
  const decoy = (await setKey({ name: text })).json;
  const { json } = await revokeByName(decoy.key_hash, text);
  expect(json).toMatchObject({ field: "key_hash", error: expect.stringContaining(leaked.key_hash) });
  expect(json.error).not.toContain(text);
  expect([await whoAmI(as(text)), await whoAmI(as(decoy.api_key))]).toEqual([200, 200]);
  await revoke(leaked.key_hash);
  await revokeByName(decoy.key_hash, text);
  expect([await whoAmI(as(text)), await whoAmI(as(decoy.api_key))]).toEqual([401, 401]);
});

it("a name tells nothing of the texts of other namespaces, and only admins can try any number of them", async () => {
  const text = "a-chosen-text-of-default";
  await setKey({ key: text });
  await call("POST", "/auth/roles", { name: "keys", permissions: [{ resource: "auth", actions: ["*"] }] }, admin);
  const statuses = async (role: string): Promise<Set<number>> => {
    const caller = as(await newKey({ name: "k", role, namespace: "acme" }));
    const { key_hash } = (await setKey({ name: text, namespace: "acme" })).json;
    const request = { key_hash, by_name: text, validate_only: true };
    const seen = new Set<number>();
    for (let i = 0; i < guesses.burst + 5; i++) seen.add((await call("DELETE", "/auth/keys", request, caller)).status);
    return seen;
  };
  expect([await statuses("admin"), await statuses("keys")]).toEqual([new Set([200]), new Set([200, 429])]);
});

it("a decoy that is renamed or revoked after the lookup does not hide that the name is a text", async () => {
  const text = "a-text-that-was-also-a-name";
  await setKey({ key: text });
  const decoy = (await setKey({ name: text })).json;
  await setKey({ key: decoy.api_key, name: "other" });
  expect((await revokeByName(decoy.key_hash, text)).status).toBe(400);
  await revoke(decoy.key_hash);
  expect((await revokeByName(decoy.key_hash, text)).status).toBe(400);
  await setKey({ key: decoy.key_hash });
  expect((await revokeByName(decoy.key_hash, text)).status).toBe(400);
});

it("a key is revoked by name only while it has that name, and the request can be repeated", async () => {
  const { key_hash, api_key } = (await setKey({ name: "größe 100%" })).json;
  expect([(await revokeByName(key_hash, "before")).status, await whoAmI(as(api_key))]).toEqual([400, 200]);
  for (let i = 0; i < 2; i++) expect((await revokeByName(key_hash, "größe 100%")).status).toBe(200);
  expect(await whoAmI(as(api_key))).toBe(401);
});

it("a name goes only with a hash", async () => {
  const { api_key } = (await setKey({})).json;
  expect((await revokeByName(api_key, "k")).json).toMatchObject({ field: "key_hash" });
  expect(await whoAmI(as(api_key))).toBe(200);
});

it("past the limit of guesses, a right text gets the same answer as a wrong one", async () => {
  await call("POST", "/auth/roles", { name: "guess", permissions: [{ resource: "auth", actions: ["*"] }] }, admin);
  const caller = as(await newKey({ name: "k", role: "guess", namespace: "guessed" }));
  const right = ["a-text-that-can-be-guessed", "a".repeat(64)];
  for (const key of right) await setKey({ key, role: "admin", namespace: "guessed" });
  const set = (key: string) =>
    call("POST", "/auth/keys", { name: "k", role: "guess", key, validate_only: true }, caller);
  const remove = (key_hash: string) => call("DELETE", "/auth/keys", { key_hash, validate_only: true }, caller);
  for (let i = 0; i < guesses.burst; i++) await set("a-text-that-no-key-has");
  for (const text of [...right, "a-text-that-no-key-has", "b".repeat(64)])
    expect([text, (await set(text)).status, (await remove(text)).status]).toEqual([text, 429, 429]);
});

it.each([
  ["SearchService/SearchJobs", {}],
  ["QueueService/ListQueues", {}],
  ["BulkService/PreviewBulk", { action: "delete", filter: { queue: "later" } }],
])("%s tells nothing to a key that was revoked while it waited", async (method, request) => {
  const { json, headers } = await setKey({});
  const minIndex = Number(headers.get("corvo-log-index")) + 20;
  const waiting = fetch(`${auth.server.url}/corvo.v1.${method}`, {
    method: "POST",
    headers: { "content-type": "application/json", ...as(json.api_key) },
    body: JSON.stringify({ ...request, minIndex }),
  });
  // Reads of one caller take turns, so the one above has begun.
  for (let i = 0; i < 3; i++) await whoAmI(as(json.api_key));
  await revoke(json.key_hash);
  for (let i = 0; i < 20; i++) await call("POST", "/enqueue", { queue: "later", payload: {} }, admin);
  expect((await waiting).status).toBe(401);
});

it("a session that was ended while its key was expired stays so when the key is renewed", async () => {
  const key = await newKey({ name: "k", role: "operator" });
  const page = { "connect-protocol-version": "1" };
  const cookie = (await call("POST", "/auth/session", { key }, page)).headers.get("set-cookie")!.split(";")[0];
  expect(await whoAmI({ ...page, cookie })).toBe(200);
  await setKey({ key, expires_at: "2020-01-01T00:00:00Z" });
  expect((await call("DELETE", "/auth/session", undefined, { ...page, cookie })).status).toBe(200);
  await setKey({ key, expires_at: "2999-01-01T00:00:00Z" });
  expect([await whoAmI(as(key)), await whoAmI({ ...page, cookie })]).toEqual([200, 401]);
});

it("only an admin of default changes what applies to all namespaces, also before there is another one", async () => {
  const operator = as(await newKey({ name: "k", role: "operator" }));
  const { id } = (
    await call("POST", "/webhooks", { url: "https://example.com/a", enabled: false, all_namespaces: true }, admin)
  ).json;
  const policy = (await call("POST", "/approval-policies", { name: "all", queue: "none", all_namespaces: true }, admin))
    .json;
  const answers = [
    await call("POST", "/webhooks", { id, url: "https://example.com/b" }, operator),
    await call("POST", `/webhooks/${id}/test`, {}, operator),
    await call("POST", `/webhooks/${id}/redeliver`, {}, operator),
    await call("DELETE", `/webhooks/${id}`, undefined, operator),
    await call("DELETE", `/approval-policies/${policy.id}`, undefined, operator),
  ];
  expect(answers.map(({ json }) => json.error)).toEqual(Array(5).fill(expect.stringContaining("all namespaces")));
  await call("POST", "/budgets", { scope: "global", daily_usd: 100, all_namespaces: true }, admin);
  expect((await call("DELETE", "/budgets/global/*", undefined, operator)).status).toBe(403);
  expect((await call("POST", "/budgets", { scope: "global", daily_usd: 0 }, operator)).json.namespace).toBe("default");
});

it("a key that is revoked while its request waits for a turn gets no metrics", async () => {
  const { api_key, key_hash } = (await setKey({ role: "readonly" })).json;
  const turn = vi.spyOn(ReadTurns.prototype, "first").mockImplementationOnce(async () => void (await revoke(key_hash)));
  onTestFinished(() => turn.mockRestore());
  expect((await call("GET", "/metrics", undefined, as(api_key))).status).toBe(401);
});

it("a request for metrics leaves the queue of reads with its caller", async () => {
  const leave = new AbortController();
  const left = new Promise<void>((resolve) => {
    const turn = vi.spyOn(ReadTurns.prototype, "first").mockImplementationOnce(async ({ onAbort }) => {
      onAbort(resolve);
      leave.abort();
      await left;
      throw new Error("canceled");
    });
    onTestFinished(() => turn.mockRestore());
  });
  await expect(fetch(`${auth.server.url}/api/v1/metrics`, { headers: admin, signal: leave.signal })).rejects.toThrow();
  await left;
});
