import type { MessageInitShape } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import type { LifecycleStreamRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Caller } from "@corvo/transport";
import { describe, expect, it } from "vitest";
import { CustomRole } from "../src/auth/roles.js";
import { accesses } from "./all-methods.js";
import { AuthServer, admin, as, password } from "./auth-server.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const auth = new AuthServer(withoutSearch);
const { call, newKey } = auth;

describe("roles", () => {
  it.each(["worker", "app"])("the permissions of the role %s allow no change that this role may not make", (role) => {
    const needed = accesses.filter(({ roles, caller }) => roles.includes(role) && caller !== Caller.anybody);
    const copy = new CustomRole(needed.map(({ resource, action }) => ({ resource, actions: [action] })));
    const extra = accesses.filter((one) => one.action !== "read" && copy.allows(one) && !one.roles.includes(role));
    // Replaying codeQ's dead letters only retries them, which `app` may do one by one.
    expect(extra.map(({ method }) => method.name)).toEqual(role === "app" ? ["ReplayDeadLetters"] : []);
  });

  it("a commit adds jobs only with the permission to enqueue", async () => {
    await call(
      "POST",
      "/auth/roles",
      { name: "committer", permissions: [{ resource: "jobs", actions: ["commit"] }] },
      admin,
    );
    const key = as(await newKey({ name: "committer", role: "committer" }));
    const rest = auth.server.rest.with(admin);
    const path = `/jobs/${await rest.add("commits")}/commit`;
    const { fence } = await rest.take("commits");
    expect((await call("POST", path, { fence, jobs: [{ queue: "commits" }] }, key)).status).toBe(403);
    expect((await call("POST", path, { fence }, key)).status).toBe(200);
    await call("DELETE", "/auth/roles/committer", undefined, admin);
  });

  it("a custom role grants by resource and action, and is taken away again", async () => {
    expect(
      await call(
        "POST",
        "/auth/roles",
        { name: "pauser", permissions: [{ resource: "queues", actions: ["pause", "resume"] }] },
        admin,
      ),
    ).toMatchObject({
      status: 200,
      json: { status: "ok" },
    });
    const key = await newKey({ name: "p", role: "pauser" });
    expect((await call("POST", "/queues/x/pause", {}, as(key))).json).toEqual({ status: "paused" });
    expect((await call("POST", "/queues/x/clear", {}, as(key))).status).toBe(403);
    expect((await call("GET", "/queues", undefined, as(key))).status).toBe(403);
    const { key_hash } = (await call("GET", "/auth/keys", undefined, admin)).json.find(
      (one: { name: string }) => one.name === "p",
    );
    await call("POST", "/auth/roles", { name: "looker", permissions: [{ resource: "q*", actions: ["read"] }] }, admin);
    expect((await call("POST", `/auth/keys/${key_hash}/roles`, { role: "looker" }, admin)).json).toEqual({
      status: "ok",
    });
    expect((await call("GET", `/auth/keys/${key_hash}/roles`, undefined, admin)).json).toEqual({
      key_hash,
      roles: ["looker"],
    });
    expect((await call("GET", "/queues", undefined, as(key))).status).toBe(200);
    expect((await call("GET", "/auth/roles", undefined, admin)).json.map((one: { name: string }) => one.name)).toEqual([
      "looker",
      "pauser",
    ]);
    expect((await call("DELETE", `/auth/keys/${key_hash}/roles/looker`, undefined, admin)).json).toEqual({
      status: "deleted",
    });
    expect((await call("GET", "/queues", undefined, as(key))).status).toBe(403);
    await call("POST", `/auth/keys/${key_hash}/roles`, { role: "looker" }, admin);
    expect((await call("DELETE", "/auth/roles/looker", undefined, admin)).json).toEqual({ status: "deleted" });
    expect((await call("GET", "/queues", undefined, as(key))).status).toBe(403);
    expect(await call("POST", `/auth/keys/${key_hash}/roles`, { role: "looker" }, admin)).toMatchObject({
      status: 404,
      json: { code: "NOT_FOUND" },
    });
  });

  it("each part of a frame needs the permission of its own method", async () => {
    const permissions = [{ resource: "fetch", actions: ["write"] }];
    await call("POST", "/auth/roles", { name: "fetcher", permissions }, admin);
    const headers = as(await newKey({ name: "f", role: "fetcher" }));
    const responseTo = async (frame: MessageInitShape<typeof LifecycleStreamRequestSchema>) => {
      const frames = (async function* () {
        yield frame;
      })();
      for await (const response of auth.server.rpc.worker.streamLifecycle(frames, { headers })) return response;
    };
    expect(await responseTo({ requestId: 1n })).toMatchObject({ requestId: 1n, error: "" });
    expect(await responseTo({ enqueues: [{ queue: "q" }] })).toMatchObject({
      enqueuedJobIds: [],
      enqueueErrors: [{ code: "permission_denied", message: expect.stringContaining("enqueue:write is needed") }],
    });
    await expect(responseTo({ acks: [{ jobId: "job_1" }] })).rejects.toMatchObject({
      code: Code.PermissionDenied,
      rawMessage: expect.stringContaining("ack:write is needed"),
    });
  });

  it("the role app cancels and schedules jobs but cannot destroy a queue, and errors name what is missing", async () => {
    const [app, worker] = [
      as(await newKey({ name: "a", role: "app" })),
      as(await newKey({ name: "w", role: "worker" })),
    ];
    const { job_id } = (await call("POST", "/enqueue", { queue: "of-app" }, app)).json;
    expect((await call("POST", `/jobs/${job_id}/cancel`, {}, worker)).json.error).toBe(
      "insufficient role permissions: jobs:cancel is needed; use one of the built-in roles app, on-call, operator, admin, or add it to a custom role",
    );
    expect((await call("POST", `/jobs/${job_id}/cancel`, {}, app)).status).toBe(200);
    expect((await call("PUT", "/schedules/of-app", { cron: "@daily", job: { queue: "q" } }, app)).status).toBe(201);
    const events = await fetch(`${auth.server.url}/api/v1/events`, { headers: app });
    await events.body?.cancel();
    expect([events.status, events.headers.get("x-accel-buffering")]).toEqual([200, "no"]);
    expect((await call("GET", "/cluster/events?limit=1", undefined, app)).status).toBe(200);
    expect((await call("DELETE", "/queues/of-app?confirm=true", undefined, app)).status).toBe(403);
  });

  it("nobody grants what they may not do", async () => {
    const operator = await newKey({ name: "op", role: "operator" });
    expect(
      (
        await call(
          "POST",
          "/auth/roles",
          { name: "fine", permissions: [{ resource: "jobs", actions: ["*"] }] },
          as(operator),
        )
      ).status,
    ).toBe(200);
    const wide = await call(
      "POST",
      "/auth/roles",
      { name: "wide", permissions: [{ resource: "*", actions: ["write"] }] },
      as(operator),
    );
    expect(wide).toMatchObject({
      status: 403,
      json: { code: "FORBIDDEN", error: expect.stringMatching(/^You cannot grant the permission /) },
    });
    await call("POST", "/auth/roles", { name: "keymaker", permissions: [{ resource: "auth", actions: ["*"] }] }, admin);
    const maker = await newKey({ name: "km", role: "keymaker" });
    expect((await call("POST", "/auth/keys", { name: "n", role: "admin" }, as(maker))).status).toBe(403);
    expect((await call("POST", "/auth/keys", { name: "n", role: "keymaker" }, as(maker))).status).toBe(200);
  });

  it("whoami says what may be called, and is right", async () => {
    const key = await newKey({ name: "w", role: "worker", queue_scope: "jobs.*" });
    const { json } = await call("GET", "/auth/whoami", undefined, as(key));
    expect(json).toMatchObject({
      principal: "w",
      credential: "key",
      role: "worker",
      namespace: "default",
      queue_scope: "jobs.*",
      open: false,
    });
    const may = (method: string): boolean =>
      json.capabilities.find((one: { method: string }) => one.method === `/corvo.v1.${method}`).allowed;
    expect([
      may("WorkerService/Enqueue"),
      may("JobService/GetJob"),
      may("JobService/CancelJob"),
      may("AuthService/SetApiKey"),
    ]).toEqual([true, true, false, false]);
  });
});

describe("queue scopes", () => {
  it("with any characters are kept, also over a restart", async () => {
    const one = await serve({ ...withoutSearch, "admin-password": password });
    const scopes = ["email-*", "[a-", "a+b", "(", "\\\\", "*?*", "{1}", "a/b", "ä*", "$^|.", "--", "[", "*\u2028*"];
    const keys = new Map<string, string>();
    for (const scope of scopes)
      keys.set(scope, await newKey({ name: scope, role: "worker", queue_scope: scope }, one.url));
    await one.stop();
    const again = await serve({ ...withoutSearch, "admin-password": password }, one.dir);
    for (const [scope, key] of keys) {
      const status = async (queue: string): Promise<number> =>
        (await call("POST", "/enqueue", { queue }, as(key), again.url)).status;
      expect([scope, await status(scope.replaceAll("*", "x")), await status("other")]).toEqual([scope, 201, 403]);
    }
    await again.stop();
  });

  it("that name no queue or too many patterns are refused", async () => {
    for (const queue_scope of [" ", ",", " , ,", "a,".repeat(101)])
      expect(await call("POST", "/auth/keys", { name: "none", queue_scope }, admin)).toMatchObject({
        status: 400,
        json: { code: "AUTH_ERROR" },
      });
  });

  it("hold for requests, jobs and lists", async () => {
    const key = await newKey({ name: "scoped", role: "operator", queue_scope: "mail.*,news" });
    expect((await call("POST", "/enqueue", { queue: "mail.a" }, as(key))).status).toBe(201);
    expect(await call("POST", "/enqueue", { queue: "other" }, as(key))).toMatchObject({
      status: 403,
      json: { code: "FORBIDDEN" },
    });
    expect(
      (await call("POST", "/enqueue/batch", { jobs: [{ queue: "news" }, { queue: "other" }] }, as(key))).status,
    ).toBe(403);
    expect((await call("POST", "/fetch", { queues: ["mail.a", "other"], timeout: 1 }, as(key))).status).toBe(403);
    const other = (await call("POST", "/enqueue", { queue: "other" }, admin)).json.job_id;
    expect((await call("GET", `/jobs/${other}`, undefined, as(key))).json).toEqual(
      (await call("GET", `/jobs/${other}`, undefined, as(key))).json,
    );
    expect(await call("GET", `/jobs/${other}`, undefined, as(key))).toMatchObject({
      status: 404,
      json: { error: `job "${other}" not found` },
    });
    expect((await call("POST", `/jobs/${other}/cancel`, {}, as(key))).json).toMatchObject({
      error: `job "${other}" not found`,
    });
    expect((await call("GET", "/queues", undefined, as(key))).json.map((one: { name: string }) => one.name)).toEqual([
      "mail.a",
    ]);
    expect((await call("GET", "/metrics", undefined, as(key))).status).toBe(403);
    expect((await call("POST", "/namespaces", { name: "n1" }, as(key))).status).toBe(403);
  });
});
