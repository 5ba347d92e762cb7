import { Code, createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { beforeAll, describe, expect, it } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { layouts } from "./tenant-layouts.js";

describe.each(layouts)("$name", (layout) => {
  const auth = new AuthServer({}, layout);
  const { call, newKey } = auth;

  describe("namespaces", () => {
    let acme: string;
    let umbrella: string;
    beforeAll(async () => {
      acme = await newKey({ name: "acme", role: "admin", namespace: "acme" });
      umbrella = await newKey({ name: "umbrella", role: "admin", namespace: "umbrella" });
    });

    it("queues have their plain names inside and their full ones outside", async () => {
      const { json } = await call("POST", "/enqueue", { queue: "work", payload: { queue: "as it is" } }, as(acme));
      const job = (await call("GET", `/jobs/${json.job_id}`, undefined, as(acme))).json;
      expect([job.queue, job.payload]).toEqual(["work", { queue: "as it is" }]);
      expect((await call("GET", `/jobs/${json.job_id}`, undefined, admin)).json.queue).toBe(
        layout.hasShards ? undefined : "acme::work",
      );
      expect(
        (await call("GET", `/jobs/${json.job_id}`, undefined, { ...admin, "X-Corvo-Namespace": "acme" })).json.queue,
      ).toBe("work");
      expect((await call("GET", "/queues", undefined, as(acme))).json.map((one: { name: string }) => one.name)).toEqual(
        ["work"],
      );
      expect((await call("GET", "/queues", undefined, as(umbrella))).json).toEqual([]);
      const fetched = (await call("POST", "/fetch", { queues: ["work"], worker_id: "w", timeout: 3600 }, as(acme)))
        .json;
      expect([fetched.job_id, fetched.queue]).toEqual([json.job_id, "work"]);
    });

    it("jobs of others are not found, like jobs that never were, on every route", async () => {
      const id = (await call("POST", "/enqueue", { queue: "secret" }, as(acme))).json.job_id;
      const done = (await call("POST", "/enqueue", { queue: "done" }, as(acme))).json.job_id;
      await call("POST", "/fetch", { queues: ["done"], timeout: 3600 }, as(acme));
      await call("POST", `/ack/${done}`, {}, as(acme));
      const reader = await newKey({ name: "outside", role: "operator" });
      const never = "job_18a2b3c4d5e6f7080000000001";
      for (const key of [umbrella, reader]) {
        for (const job of [id, done]) {
          for (const [method, path, body] of [
            ["GET", "/jobs/ID"],
            ["POST", "/ack/ID", {}],
            ["POST", "/fail/ID", { error: "x" }],
            ["POST", "/jobs/ID/cancel", {}],
            ["POST", "/jobs/ID/retry", {}],
            ["POST", "/jobs/ID/hold", {}],
            ["POST", "/jobs/ID/approve", {}],
            ["POST", "/jobs/ID/reject", {}],
            ["POST", "/jobs/ID/move", { queue: "mine" }],
            ["DELETE", "/jobs/ID"],
            ["POST", "/jobs/bulk-get", { job_ids: ["ID"] }],
            ["POST", "/ack/batch", { acks: [{ job_id: "ID" }] }],
            ["POST", "/heartbeat", { jobs: { ID: {} } }],
          ] as const) {
            const ask = async (which: string): Promise<unknown> => {
              const text = (value: unknown): string => JSON.stringify(value).replaceAll("ID", which);
              const answer = await call(
                method,
                path.replace("ID", which),
                body === undefined ? undefined : JSON.parse(text(body)),
                as(key),
              );
              return [answer.status, JSON.stringify(answer.json).replaceAll(which, "ID")];
            };
            expect([path, await ask(job)]).toEqual([path, await ask(never)]);
          }
        }
      }
      expect((await call("GET", `/jobs/${id}`, undefined, as(acme))).json.state).toBe("pending");
      expect((await call("GET", `/jobs/${done}`, undefined, as(acme))).json.state).toBe("completed");
    });

    it("a full name of another namespace is a queue of one's own, or refused in default", async () => {
      const { json } = await call("POST", "/enqueue", { queue: "acme::work" }, as(umbrella));
      const queueFor = async (who: Record<string, string>) =>
        (await call("GET", `/jobs/${json.job_id}`, undefined, who)).json.queue;
      expect([await queueFor(as(umbrella)), await queueFor(as(acme))]).toEqual(["acme::work", undefined]);
      expect(await queueFor(admin)).toBe(layout.hasShards ? undefined : "umbrella::acme::work");
      const worker = await newKey({ name: "dw", role: "worker" });
      expect((await call("POST", "/enqueue", { queue: "acme::work" }, as(worker))).status).toBe(403);
    });

    it("the header is for those who may choose", async () => {
      expect(await call("GET", "/queues", undefined, { ...as(acme), "X-Corvo-Namespace": "umbrella" })).toMatchObject({
        status: 403,
      });
      expect((await call("GET", "/queues", undefined, { ...as(acme), "X-Corvo-Namespace": "acme" })).status).toBe(200);
      expect((await call("GET", "/queues", undefined, { ...admin, "X-Corvo-Namespace": "No Such!" })).status).toBe(400);
    });

    it("keys of a namespace are its own, and its admin stays inside", async () => {
      const made = await newKey({ name: "inner" }, auth.server.url, as(acme));
      expect((await call("GET", "/auth/whoami", undefined, as(made))).json.namespace).toBe("acme");
      expect(
        (await call("GET", "/auth/keys", undefined, as(acme))).json.map((one: { name: string }) => one.name),
      ).toEqual(["inner", "acme"]);
      expect((await call("POST", "/auth/keys", { name: "x", namespace: "umbrella" }, as(acme))).status).toBe(403);
      expect((await call("POST", "/namespaces", { name: "mine" }, as(acme))).status).toBe(403);
      const { key_hash } = (await call("GET", "/auth/keys", undefined, as(umbrella))).json[0];
      expect((await call("DELETE", "/auth/keys", { key_hash }, as(acme))).json).toEqual({ status: "deleted" });
      expect((await call("GET", "/queues", undefined, as(umbrella))).status).toBe(200);
      expect(
        (await call("GET", "/namespaces", undefined, as(acme))).json.map((one: { name: string }) => one.name),
      ).toEqual(["acme"]);
    });

    it("are made, listed, limited and deleted", async () => {
      expect(await call("POST", "/namespaces", { name: "team-a" }, admin)).toMatchObject({
        status: 201,
        json: { name: "team-a", status: "created" },
      });
      expect(await call("POST", "/namespaces", { name: "team-a" }, admin)).toMatchObject({
        status: 409,
        json: { code: "CONFLICT" },
      });
      expect((await call("POST", "/namespaces", { name: "Team" }, admin)).status).toBe(400);
      expect((await call("GET", "/namespaces/team-a/rate-limit", undefined, admin)).json).toEqual({
        using_defaults: true,
      });
      expect((await call("PUT", "/namespaces/team-a/rate-limit", { read_rps: 5, read_burst: 2 }, admin)).json).toEqual({
        status: "updated",
      });
      expect((await call("GET", "/namespaces/team-a/rate-limit", undefined, admin)).json).toEqual({
        using_defaults: false,
        read_rps: 5,
        read_burst: 2,
      });
      expect((await call("GET", "/namespaces", undefined, admin)).json).toContainEqual(
        expect.objectContaining({ name: "team-a", rate_limit: { read_rps: 5, read_burst: 2 } }),
      );
      expect((await call("GET", "/namespaces/nope/rate-limit", undefined, admin)).status).toBe(404);
      expect((await call("PUT", "/namespaces/nope/rate-limit", {}, admin)).status).toBe(404);
      expect(
        (await call("PUT", "/namespaces/team-a/rate-limit", { read_rps: null, read_burst: null }, admin)).status,
      ).toBe(200);
      expect((await call("GET", "/namespaces/team-a/rate-limit", undefined, admin)).json).toEqual({
        using_defaults: true,
      });
      expect((await call("DELETE", "/namespaces/team-a", undefined, admin)).json).toEqual({ status: "deleted" });
      expect((await call("DELETE", "/namespaces/default", undefined, admin)).status).toBe(400);
    });
  });

  describe("rate limits", () => {
    it("count each job of a combined read", async () => {
      await call("POST", "/namespaces", { name: "polls" }, admin);
      await call("PUT", "/namespaces/polls/rate-limit", { read_rps: 0.001, read_burst: 5 }, admin);
      const key = await newKey({ name: "polls", role: "app", namespace: "polls" });
      const read = async (...job_ids: string[]) => (await call("POST", "/jobs/bulk-get", { job_ids }, as(key))).status;
      expect([await read("a", "b", "c"), await read("a", "b", "c"), await read("a", "b")]).toEqual([200, 429, 200]);
    });

    it("hold per key and kind, with Corvo's answer over REST and retry information over RPC", async () => {
      await call("POST", "/namespaces", { name: "slow" }, admin);
      await call(
        "PUT",
        "/namespaces/slow/rate-limit",
        { read_rps: 0.001, read_burst: 2, write_rps: 0.001, write_burst: 5 },
        admin,
      );
      const key = await newKey({ name: "slow", role: "admin", namespace: "slow" });
      for (let i = 0; i < 2; i++) expect((await call("GET", "/queues", undefined, as(key))).status).toBe(200);
      const refused = await call("GET", "/queues", undefined, as(key));
      expect([refused.status, refused.json, refused.headers.get("retry-after")]).toEqual([
        429,
        { error: "rate limit exceeded", code: "RATE_LIMITED", reason: "RATE_LIMITED" },
        "1",
      ]);
      expect(
        (await call("POST", "/enqueue/batch", { jobs: [{ queue: "a" }, { queue: "a" }, { queue: "a" }] }, as(key)))
          .status,
      ).toBe(201);
      expect(
        (await call("POST", "/enqueue/batch", { jobs: [{ queue: "a" }, { queue: "a" }, { queue: "a" }] }, as(key)))
          .status,
      ).toBe(429);
      const transport = createConnectTransport({ baseUrl: auth.server.url, httpVersion: "2" });
      const worker = createClient(WorkerService, transport);
      const error = await worker
        .enqueueBatch({ jobs: Array.from({ length: 3 }, () => ({ queue: "a" })) }, { headers: as(key) })
        .catch((e) => e);
      expect([error.code, error.details.map((one: { type: string }) => one.type)]).toEqual([
        Code.ResourceExhausted,
        ["corvo.v1.ErrorDetail", "google.rpc.RetryInfo"],
      ]);
    });
  });

  it("limits guesses of keys by deleting them, but not the deletion of one's own", async () => {
    const guesser = as(await newKey({ name: "guesser", role: "admin", namespace: "deleting" }));
    const own = await newKey({ name: "own", namespace: "deleting" });
    const remove = async (key_hash: string) => (await call("DELETE", "/auth/keys", { key_hash }, guesser)).status;
    const statuses = await Promise.all(Array.from({ length: 50 }, (_, i) => remove(`is-this-a-key-of-yours-${i}`)));
    expect(new Set(statuses)).toEqual(new Set([200, 429]));
    expect(await remove(own)).toBe(200);
    expect((await call("GET", "/queues", undefined, as(own))).status).toBe(401);
  });

  it("limits the guesses of an admin whose key expires, also of keys that it sees", async () => {
    const expires_at = new Date(auth.server.clock.nowMs() + 3_600_000).toISOString();
    const guesser = as(await newKey({ name: "guesser", role: "admin", namespace: "expiring", expires_at }));
    const key = await newKey({ name: "lasting", role: "admin", namespace: "expiring" });
    const guess = async () =>
      (await call("POST", "/auth/keys", { name: "k", key, expires_at, validate_only: true }, guesser)).status;
    expect(new Set(await Promise.all(Array.from({ length: 50 }, guess)))).toEqual(new Set([200, 429]));
  });
});
