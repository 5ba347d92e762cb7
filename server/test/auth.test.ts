import { once } from "node:events";
import { request } from "node:http";
import { Code } from "@connectrpc/connect";
import { describe, expect, it } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const auth = new AuthServer(withoutSearch);
const { call, newKey } = auth;

describe("credentials", () => {
  it("a missing, a wrong and an expired one are told apart", async () => {
    expect(await call("GET", "/queues")).toMatchObject({
      status: 401,
      json: { code: "UNAUTHORIZED", error: "missing API key" },
    });
    expect(await call("GET", "/queues", undefined, as("nonsense"))).toMatchObject({
      status: 401,
      json: { code: "UNAUTHORIZED", error: "invalid API key" },
    });
    const key = await newKey({ name: "short", role: "readonly", expires_at: "2001-01-01T00:00:00Z" });
    expect(await call("GET", "/queues", undefined, as(key))).toMatchObject({
      status: 401,
      json: { error: "expired API key" },
    });
  });

  it("come as X-API-Key, as a bearer token or as a cookie", async () => {
    const key = await newKey({ name: "reader" });
    for (const headers of [
      { "X-API-Key": key },
      { Authorization: `Bearer ${key}` },
      { Cookie: `a=b; corvo_api_key=${key}` },
    ] as Record<string, string>[]) {
      expect((await call("GET", "/queues", undefined, headers)).status).toBe(200);
    }
  });

  it("nobody is asked at /api/v1/info and at the probes; unknown paths under the API ask first", async () => {
    expect((await call("GET", "/info")).status).toBe(200);
    expect((await fetch(`${auth.server.url}/healthz`)).status).toBe(200);
    expect((await call("GET", "/nothing")).status).toBe(401);
    expect((await call("GET", "/nothing", undefined, admin)).status).toBe(404);
    expect((await call("GET", "/nothing", undefined, as(await newKey({ name: "w", role: "worker" })))).status).toBe(
      404,
    );
    expect((await call("GET", "/metrics")).status).toBe(401);
    expect((await call("GET", "/metrics", undefined, admin)).status).toBe(200);
  });

  it("the key is shown once, and the list holds its hash only", async () => {
    const key = await newKey({ name: "once", role: "worker", queue_scope: "a*", expires_at: "2999-01-01T00:00:00Z" });
    const { json } = await call("GET", "/auth/keys", undefined, admin);
    const row = json.find((one: { name: string }) => one.name === "once");
    expect(row).toMatchObject({
      namespace: "default",
      role: "worker",
      queue_scope: "a*",
      enabled: true,
      expires_at: "2999-01-01T00:00:00Z",
    });
    expect(row.key_hash).toMatch(/^[0-9a-f]{64}$/);
    expect(JSON.stringify(json)).not.toContain(key);
    expect((await call("DELETE", "/auth/keys", { key_hash: row.key_hash }, admin)).json).toEqual({ status: "deleted" });
    expect((await call("POST", "/fetch", { queues: ["a"], timeout: 1 }, as(key))).status).toBe(401);
    expect((await call("DELETE", "/auth/keys", { key_hash: row.key_hash }, admin)).json).toEqual({ status: "deleted" });
  });

  it("validation speaks Corvo's words", async () => {
    expect(await call("POST", "/auth/keys", {}, admin)).toMatchObject({
      status: 400,
      json: { code: "AUTH_ERROR", error: "name is required" },
    });
    expect(await call("POST", "/auth/keys", { name: "x", expires_at: "tomorrow" }, admin)).toMatchObject({
      status: 400,
      json: { code: "AUTH_ERROR", error: "expires_at must be RFC3339 timestamp" },
    });
  });

  it("a request that is sent again gets the same key", async () => {
    const one = await call("POST", "/auth/keys", { name: "again" }, { ...admin, "Idempotency-Key": "k1" });
    const two = await call("POST", "/auth/keys", { name: "again" }, { ...admin, "Idempotency-Key": "k1" });
    expect(two.json).toEqual(one.json);
  });

  it("the same key given again is changed, a disabled one refused", async () => {
    await newKey({ name: "given", key: "my-own-key-0123456789", role: "worker" });
    expect((await call("POST", "/enqueue", { queue: "q" }, as("my-own-key-0123456789"))).status).toBe(201);
    await newKey({ name: "given", key: "my-own-key-0123456789", role: "readonly" });
    expect((await call("POST", "/enqueue", { queue: "q" }, as("my-own-key-0123456789"))).status).toBe(403);
    await newKey({ name: "given", key: "my-own-key-0123456789", role: "worker", enabled: false });
    expect((await call("POST", "/enqueue", { queue: "q" }, as("my-own-key-0123456789"))).status).toBe(401);
  });
});

describe("an open server", () => {
  it("says so, closes with the first key and stays closed, also when it starts again", async () => {
    const open = await serve(withoutSearch);
    expect(
      open.lines.some((line) =>
        line.includes("authentication is off: the server's own user and root have admin access"),
      ),
    ).toBe(true);
    expect((await call("GET", "/auth/status", undefined, {}, open.url)).json).toEqual({
      admin_password_set: false,
      open: true,
    });
    expect((await call("GET", "/queues", undefined, as("whatever"), open.url)).status).toBe(200);
    const weak = { name: "w", key: "a-weak-key-of-my-own", role: "worker" };
    const refused = await call("POST", "/auth/keys", weak, {}, open.url);
    expect(refused).toMatchObject({
      status: 400,
      json: {
        code: "AUTH_ERROR",
        error: expect.stringMatching(/so role must be "admin". Create an unrestricted admin key/),
      },
    });
    expect((await call("POST", "/auth/keys?validate_only=true", weak, {}, open.url)).json).toEqual(refused.json);
    // A disabled user does not lock the server, but enabling it first would.
    await newKey({ ...weak, enabled: false }, open.url, {});
    expect((await call("POST", "/auth/keys", { ...weak, enabled: true }, {}, open.url)).json).toEqual(refused.json);
    const inAcme = await call(
      "POST",
      "/auth/keys",
      { name: "n", role: "admin" },
      { "X-Corvo-Namespace": "acme" },
      open.url,
    );
    expect(inAcme).toMatchObject({
      status: 400,
      json: { error: expect.stringContaining('namespace must be "default"') },
    });
    const key = await newKey({ name: "first", role: "admin" }, open.url, {});
    expect((await call("GET", "/queues", undefined, {}, open.url)).status).toBe(401);
    expect((await call("POST", "/auth/keys", weak, as(key), open.url)).status).toBe(200);
    expect((await call("GET", "/auth/status", undefined, as(key), open.url)).json).toEqual({
      admin_password_set: false,
      open: false,
    });
    const keys = (await call("GET", "/auth/keys", undefined, as(key), open.url)).json as {
      name: string;
      key_hash: string;
    }[];
    const key_hash = keys.find(({ name }) => name === "first")?.key_hash;
    await open.stop();
    // Only a server with a password lets its last admin key go.
    const withPassword = await serve({ ...withoutSearch, "admin-password": "way in" }, open.dir);
    expect((await call("DELETE", "/auth/keys", { key_hash }, as("way in"), withPassword.url)).status).toBe(200);
    await withPassword.stop();
    const again = await serve(withoutSearch, open.dir);
    for (const headers of [{}, as(key)])
      expect((await call("GET", "/queues", undefined, headers, again.url)).status).toBe(401);
  });
});

describe("a revoked key", () => {
  it("ends open streams and long polls at once", async () => {
    const key = await newKey({ name: "gone", role: "worker" });
    const reader = await newKey({ name: "gone too", role: "readonly" });
    const headers = as(key);
    let over: () => void = () => {};
    const open = new Promise<void>((resolve) => {
      over = resolve;
    });
    const frames = (async function* () {
      yield { requestId: 1n, enqueues: [{ queue: "streamed" }] };
      await open;
    })();
    const answers = auth.server.rpc.worker.streamLifecycle(frames, { headers })[Symbol.asyncIterator]();
    expect((await answers.next()).value.enqueuedJobIds).toHaveLength(1);
    const events = auth.server.rpc.worker
      .subscribe({ queues: ["streamed"], types: ["enqueued"] }, { headers: as(reader) })
      [Symbol.asyncIterator]();
    expect((await events.next()).value.type).toBe("enqueued");
    const poll = call("POST", "/fetch", { queues: ["never"], timeout: 30 }, headers);
    const next = [answers.next(), events.next()].map((one) =>
      one.then(
        () => "an answer",
        (error) => error.code,
      ),
    );
    await auth.server.whenFetchesWait();
    const rows = (await call("GET", "/auth/keys", undefined, admin)).json as { name: string; key_hash: string }[];
    for (const { name, key_hash } of rows)
      if (name.startsWith("gone")) await call("DELETE", "/auth/keys", { key_hash }, admin);
    expect(await Promise.all(next)).toEqual([Code.Unauthenticated, Code.Unauthenticated]);
    expect(await poll).toMatchObject({ status: 401 });
    over();
    expect((await call("POST", "/enqueue", { queue: "q" }, headers)).status).toBe(401);
  });
});

describe("a key that is revoked while its request is being sent", () => {
  it.each([
    ["/auth/keys", JSON.stringify({ name: "another", role: "admin" })],
    ["/admin/restore", JSON.stringify({ jobs: [{ queue: "late" }] })],
  ])("cannot finish POST %s", async (path, body) => {
    const headers = { ...as(await newKey({ name: "late", role: "admin" })), Expect: "100-continue" };
    const late = request(`${auth.server.url}/api/v1${path}`, { method: "POST", headers });
    const answered = once(late, "response"); // a restore is refused without waiting for its body
    late.flushHeaders();
    await once(late, "continue"); // the server has checked the key
    const rows = (await call("GET", "/auth/keys", undefined, admin)).json as { name: string; key_hash: string }[];
    await call("DELETE", "/auth/keys", { key_hash: rows.find(({ name }) => name === "late")!.key_hash }, admin);
    late.end(body);
    const [response] = await answered;
    expect(response.resume().statusCode).toBe(401);
  });
});

describe("settings for single sign-on", () => {
  it("are kept", async () => {
    expect((await call("POST", "/settings/sso", { provider: "oidc" }, admin)).status).toBe(400);
    const body = {
      provider: "oidc",
      oidc_issuer_url: "https://id.example",
      oidc_client_id: "corvo",
      group_role_mappings: { ops: "operator" },
    };
    expect((await call("POST", "/settings/sso", body, admin)).json).toEqual({ status: "ok" });
    expect((await call("GET", "/settings/sso", undefined, admin)).json).toMatchObject({ ...body, saml_enabled: false });
  });
});
