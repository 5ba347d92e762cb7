import { Code } from "@connectrpc/connect";
import type { Engine } from "@corvo/engine";

import { systemClock } from "@corvo/protocol";
import { RpcError } from "@corvo/transport";
import { afterEach, expect, it, vi } from "vitest";
import { AccessChanges } from "../src/auth/access-changes.js";
import { Directory } from "../src/auth/key-directory.js";
import { WatchedCalls } from "../src/auth/open-calls.js";
import { Identity, Principal } from "../src/auth/principal.js";
import { AuthServer, admin, as } from "./auth-server.js";
import { withoutSearch } from "./small-files.js";

const auth = new AuthServer({ ...withoutSearch, "rate-limit-enabled": "false" });
const { call, newKey } = auth;
afterEach(() => vi.restoreAllMocks());

const post = (path: string, body: object, headers = admin as Record<string, string>) =>
  call("POST", path, body, headers);
const setRole = (name: string, actions: string[], count = 1, headers?: Record<string, string>) =>
  post("/auth/roles", { name, permissions: Array(count).fill({ resource: "jobs", actions }) }, headers);

async function engineOfServer(): Promise<Engine> {
  const identify = vi.spyOn(Directory.prototype, "identify");
  await call("GET", "/auth/whoami", undefined, admin);
  return (identify.mock.contexts[0] as unknown as { engine: Engine }).engine;
}

/** Starts a fetch, and resolves when it waits. */
async function waitingFetch(queue: string, headers: Record<string, string>): Promise<{ status: Promise<number> }> {
  const answer = post("/fetch", { queues: [queue], worker_id: "w", timeout: 60 }, headers);
  await auth.server.whenFetchesWait();
  return { status: answer.then(({ status }) => status) };
}

/** Runs `change` while eight callers repeat `request`. */
async function amidRepeats(request: () => Promise<unknown>, change: () => Promise<{ status: number }>): Promise<void> {
  let isOver = false;
  await request();
  const loops = Array.from({ length: 8 }, async () => {
    while (!isOver) await request();
  });
  await request();
  const { status } = await change();
  isOver = true;
  await Promise.all(loops);
  expect(status).toBe(200);
}

it("a key that keeps setting itself does not survive its revocation", async () => {
  for (let i = 0; i < 3; i++) {
    const key = await newKey({ name: "k", role: "admin", namespace: "stubborn" });
    await amidRepeats(
      () => post("/auth/keys", { name: "k", key, role: "admin" }, as(key)),
      () => call("DELETE", "/auth/keys", { key_hash: key }, admin),
    );
    expect((await call("GET", "/auth/whoami", undefined, as(key))).status).toBe(401);
  }
});

it("an operator that repeats the group roles does not bring back one that it could not grant", async () => {
  const operator = as(await newKey({ name: "op", role: "operator" }));
  for (let i = 0; i < 3; i++) {
    const before = { group_role_mappings: { evil: ["admin"] } };
    await post("/settings/sso", before);
    await amidRepeats(
      () => post("/settings/sso", before, operator),
      () => post("/settings/sso", {}),
    );
    expect((await call("GET", "/settings/sso", undefined, admin)).json.group_role_mappings).toEqual({});
  }
});

it("namespaces and their keys take turns with their changes, and the queue has a limit", async () => {
  const changes = new AccessChanges(systemClock);
  const order: string[] = [];
  const run = (namespace: string, key: string) =>
    changes.run({ principal: new Principal(new Identity("key", key), namespace), peer: "", onAbort() {} }, async () =>
      order.push(key),
    );
  await Promise.all(["a1", "a1", "a1", "a1", "a2", "b1"].map((key) => run(key[0], key)));
  expect(order).toEqual(["a1", "a1", "b1", "a2", "a1", "a1"]);
  const waiting: Promise<unknown>[] = [];
  expect(() => {
    for (let i = 0; i < 6000; i++) waiting.push(run("a", "a1"));
  }).toThrow(RpcError);
  await Promise.all([...waiting, run("b", "b1")]);
});

it("a change whose caller leaves gives up its place at once, unless it has begun", async () => {
  const changes = new AccessChanges(systemClock);
  const aborts: (() => void)[] = [];
  const stays = { principal: new Principal(new Identity("key", "a1"), "a"), peer: "", onAbort() {} };
  const leaves = { ...stays, onAbort: (run: () => void) => void aborts.push(run) };
  let end = (_: string): void => {};
  const held = new Promise<string>((resolve) => (end = resolve));
  const begun = changes.run(leaves, () => held);
  // Together more than the limit.
  for (let round = 0; round < 3; round++) {
    const left = Array.from({ length: 1000 }, () => changes.run(leaves, async () => "ran").catch(({ code }) => code));
    for (const abort of aborts.splice(0)) abort();
    expect(new Set(await Promise.all(left))).toEqual(new Set(["canceled"]));
  }
  const later = changes.run(stays, async () => "later");
  end("begun");
  expect(await Promise.all([begun, later])).toEqual(["begun", "later"]);
});

it.each([
  ["is no admin any more", "acme::secret", { role: "operator" }],
  ["gets a scope", "unscoped", { role: "admin", queue_scope: "other" }],
])("open calls end when their key %s", async (_, queue, change) => {
  const key = await newKey({ name: "k", role: "admin" });
  await post("/enqueue", { queue: "seen" });
  const stream = auth.server.rpc.worker.subscribe({ queues: ["seen"] }, { headers: as(key) });
  const events = stream[Symbol.asyncIterator]();
  await events.next();
  const ended = (async () => {
    while (!(await events.next()).done);
  })().catch(({ code }) => code);
  const { status } = await waitingFetch(queue, as(key));
  await newKey({ name: "k", key, ...change });
  const { job_id } = (await post("/enqueue", { queue })).json;
  expect([await ended, await status]).toEqual([Code.Unknown, 504]);
  expect((await call("GET", `/jobs/${job_id}`, undefined, admin)).json.state).toBe("pending");
});

it("open calls are checked only for changes that can end one", async () => {
  const { json } = await post("/auth/keys", { name: "same", role: "worker" });
  await setRole("same", ["read"]);
  const sweeps = vi.spyOn(AccessChanges.prototype, "checked");
  for (const key_hash of ["0".repeat(64), json.key_hash])
    await call("DELETE", "/auth/keys", { key_hash, validate_only: true }, admin);
  await call("DELETE", "/auth/keys", { key_hash: "0".repeat(64) }, admin);
  await call("DELETE", "/auth/roles/unknown", undefined, admin);
  await newKey({ name: "same", role: "worker", key: json.api_key });
  await newKey({ name: "new", namespace: "new" });
  await setRole("same", ["read"]);
  expect(sweeps).toHaveBeenCalledTimes(0);
  await call("DELETE", "/auth/keys", { key_hash: json.key_hash }, admin);
  expect(sweeps).toHaveBeenCalledTimes(1);
});

it("calls stop at once with one verdict, and get their answers in steps", async () => {
  const refused = vi.fn(() => new RpcError("unauthenticated", "UNAUTHENTICATED", "gone"));
  const calls = new WatchedCalls(refused);
  const principal = new Principal(new Identity("key", "k"), "default");
  const count = { stopped: 0, answered: 0 };
  const end = (): void => {
    count.stopped++;
    calls.later(() => count.answered++);
  };
  for (let i = 0; i < 300; i++) calls.add({ principal, access: undefined, end });
  calls.sweep();
  expect([refused.mock.calls.length, count]).toEqual([1, { stopped: 300, answered: 0 }]);
  for (const answered of [200, 300]) {
    await new Promise(setImmediate);
    expect(count.answered).toBe(answered);
  }
});

it("sign-outs are read once, not for each call, and end the open calls of their session", async () => {
  const key = await newKey({ name: "browser", role: "worker" });
  const signIn = async () => ({
    "connect-protocol-version": "1",
    cookie: (await post("/auth/session", { key }, {})).headers.get("set-cookie")!.split(";")[0],
  });
  const [before, session] = [await signIn(), await signIn()];
  await call("GET", "/auth/whoami", undefined, before);
  const reads = vi.spyOn(await engineOfServer(), "signOuts");
  await call("DELETE", "/auth/session", undefined, before);
  const { status } = await waitingFetch("of-session", session);
  for (let i = 0; i < 3; i++) expect((await call("GET", "/auth/whoami", undefined, session)).status).toBe(200);
  expect(reads).toHaveBeenCalledTimes(1);
  await call("DELETE", "/auth/session", undefined, session);
  expect(await status).toBe(401);
});

it("roles are limited together, and no change reads all roles, keys or namespaces", async () => {
  const engine = await engineOfServer();
  const reads = (["roles", "apiKeys", "namespaces"] as const).map((query) => vi.spyOn(engine, query));
  const actions = Array(100).fill("a");
  expect((await setRole("large", actions, 100)).status).toBe(200);
  expect((await setRole("larger", actions, 100)).json).toMatchObject({
    reason: "QUOTA_EXCEEDED",
    field: "permissions",
  });
  await post("/namespaces", { name: "one-more" });
  expect((await call("GET", "/auth/roles", undefined, admin)).status).toBe(200);
  expect((await call("DELETE", "/auth/roles/large", undefined, admin)).status).toBe(200);
  for (const read of reads) expect(read).not.toHaveBeenCalled();
});

it("a key has at most 32 additional roles", async () => {
  const { key_hash } = (await post("/auth/keys", { name: "many" })).json;
  const assign = async (_: unknown, i: number): Promise<number> => {
    await setRole(`r${i}`, ["read"]);
    return (await post(`/auth/keys/${key_hash}/roles`, { role: `r${i}` })).status;
  };
  const statuses = await Promise.all(Array.from({ length: 33 }, assign));
  expect(statuses.filter((status) => status === 200)).toHaveLength(32);
});

it("an operator cannot end the calls of other namespaces by changing their role without effect", async () => {
  const operator = as(await newKey({ name: "op", role: "operator" }));
  await setRole("of-acme", ["read"]);
  await newKey({ name: "k", role: "of-acme", namespace: "acme" });
  expect((await setRole("of-acme", ["read"], 1, operator)).status).toBe(200);
  expect((await setRole("of-acme", ["read"], 2, operator)).status).toBe(403);
});

it("only admins create namespaces when the server has had 1,000", async () => {
  const operator = as(await newKey({ name: "op", role: "operator" }));
  expect((await post("/namespaces", { name: "early" }, operator)).status).toBe(201);
  await call("DELETE", "/namespaces/early", undefined, operator);
  const jobs = Array.from({ length: 1000 }, (_, i) => ({ queue: `n${i}::q` }));
  expect((await post("/enqueue/batch", { jobs })).status).toBe(201);
  expect((await post("/namespaces", { name: "late" }, operator)).json.reason).toBe("QUOTA_EXCEEDED");
  expect((await post("/namespaces", { name: "early", restore: true }, operator)).status).toBe(201);
  expect((await post("/namespaces", { name: "late" })).status).toBe(201);
});
