// What the audit log says about a change: the old and new values, the namespace, and never a secret.
import { outcomeUnknown, Replica } from "@corvo/replica";
import { describe, expect, it, vi } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";
import { withoutSearch } from "./small-files.js";
import { apart, oneShard } from "./tenant-layouts.js";

interface Change {
  part?: string;
  field: string;
  before: string;
  after: string;
}

const text = ({ part, field, before, after }: Change) => `${part ? `${part} ` : ""}${field}: ${before} > ${after}`;
const repeat = "repeated request, applied only once";

describe.each([oneShard, apart])("$name", (layout) => {
  const auth = new AuthServer({ ...withoutSearch, "webhook-allow-private": "true" }, layout);
  const { call, newKey } = auth;
  const inAcme = { ...admin, "X-Corvo-Namespace": "acme" };
  const entries = async (query = "", who = admin) =>
    (await call("GET", `/audit-logs?${query}`, undefined, who)).json.audit_logs;

  /** Sends a request, and returns its audit entry with each change as a text. */
  async function audited(method: string, path: string, body?: object, who: Record<string, string> = inAcme) {
    const { status, json } = await call(method, path, body, who);
    expect(status, JSON.stringify(json)).toBeLessThan(300);
    const [entry] = await entries("limit=1");
    return { ...entry, changes: entry.changes?.map(text), response: json };
  }
  const changes = async (...request: Parameters<typeof audited>) => (await audited(...request)).changes;

  it("has the old and new values of budgets, limits and queues", async () => {
    const budget = { scope: "queue", target: "research" };
    await audited("POST", "/budgets", { ...budget, daily_usd: 5 });
    expect(await audited("POST", "/budgets", { ...budget, daily_usd: 50 })).toMatchObject({
      namespace: "acme",
      subject_name: "queue research",
      changes: ["daily_usd: 5 > 50"],
    });
    expect(await entries("subject=research", inAcme)).toHaveLength(2);
    expect(await changes("DELETE", "/budgets/queue/research")).toEqual(["daily_usd: 50 > ", "on_exceed: hold > "]);

    await audited("PUT", "/limits/api", { queues: ["a"], concurrency: 2 });
    expect(await changes("PUT", "/limits/api", { queues: ["a", "b"] })).toEqual([
      "queues: a > a, b",
      "concurrency: 2 > ",
    ]);
    expect(await changes("POST", "/limits/api/keys", { key: "k", concurrency: 9 })).toEqual(["k concurrency:  > 9"]);
    expect(await changes("POST", "/limits/api/pause", { key: "k" })).toEqual(["k paused: false > true"]);
    expect(await changes("PUT", "/limits/api", { queues: ["a", "b"], breaker: true, breaker_failures: 2 })).toEqual([
      "breaker:  > true",
      "breaker_failures:  > 2",
      "breaker_give_up_ms:  > 86400000",
    ]);

    expect(await changes("POST", "/queues/q/concurrency", { max: 3 })).toEqual(["max_concurrency:  > 3"]);
    expect(await changes("POST", "/queues/q/retention", { dead_ms: 0 })).toEqual(["retention.dead_ms:  > 0"]);
    expect(await changes("POST", "/queues/q/weight", { group: "g", weight: 4 })).toEqual(["g weight: 1 > 4"]);
    expect(await changes("POST", "/queues/q/pause", {})).toEqual(["paused: false > true"]);
    expect(await changes("POST", "/queues/q/pause", {})).toBeUndefined();
  });

  it.each([
    ["default", admin],
    ["acme", inAcme],
  ])("has the values of a setting whose name starts with its namespace %s", async (namespace, who) => {
    const name = `${namespace}::z`;
    const job = { queue: "z" };
    for (const [method, path, body] of [
      ["POST", `/queues/${name}/concurrency`, { max: 3 }],
      ["POST", `/queues/${name}/pause`, {}],
      ["POST", `/queues/${name}/weight`, { group: "g", weight: 2 }],
      ["POST", "/budgets", { scope: "queue", target: name, daily_usd: 5 }],
      ["POST", "/schedules", { name, cron: "@daily", job }],
      ["POST", `/schedules/${name}/pause`, {}],
      ["DELETE", `/schedules/${name}`, undefined],
    ] as const)
      expect.soft(await changes(method, path, body, who), `${method} ${path}`).toBeDefined();
  });

  it.each([
    ["after", ["max_concurrency: 1 > 2"]],
    ["before", ["max_concurrency: 1 > (unknown)"]],
  ])("has the values of a change whose outcome is lost %s this node applies it", async (when, expected) => {
    const path = `/queues/lost-${when}/concurrency`;
    await audited("POST", path, { max: 1 });
    const { submit } = Replica.prototype;
    const lost = vi.spyOn(Replica.prototype, "submit").mockImplementationOnce(function (this: Replica, command, reply) {
      const lose = () => reply.reject(outcomeUnknown());
      if (when === "before") lose();
      else submit.call(this, command, { ...reply, respond: lose });
    });
    const { json } = await call("POST", path, { max: 2 }, inAcme).finally(() => lost.mockRestore());
    expect(json.reason).toBe("OUTCOME_UNKNOWN");
    const [entry] = await entries("limit=1");
    expect(entry.changes?.map(text)).toEqual(expect.arrayContaining(expected));
  });

  it("follows concurrent changes of one setting from value to value", async () => {
    await Promise.all([1, 2, 3, 4, 5].map((max) => call("POST", "/queues/raced/concurrency", { max }, inAcme)));
    const steps: Change[] = (await entries("subject=raced"))
      .reverse()
      .flatMap((one: { changes: Change[] }) => one.changes);
    expect(steps).toHaveLength(5);
    expect(steps.map(({ before }) => before)).toEqual(["", ...steps.slice(0, -1).map(({ after }) => after)]);
  });

  it("says that a secret has changed, but never stores it", async () => {
    const hook = { url: "http://127.0.0.1:9/zqj-path?token=zqj-token", secret: "zqj-secret", enabled: false };
    const { id } = (await audited("POST", "/webhooks", hook)).response;
    expect(await changes("POST", "/webhooks", { id, url: `${hook.url}2`, secret: "zqj-other" })).toEqual([
      "url: http://127.0.0.1:9/(hidden) > http://127.0.0.1:9/(hidden)",
      "secret: (hidden) > (hidden)",
    ]);
    await audited("DELETE", `/webhooks/${id}?request_id=zqj-request`);
    await audited("POST", "/webhooks/callback-secret/set", { secret: "zqj-callback" });

    const job = { queue: "q", payload: "zqj-payload", tags: { a: "zqj-tag" }, callback_url: hook.url };
    await audited("POST", "/schedules", { name: "nightly", cron: "@daily", job });
    const changed = { name: "nightly", cron: "@weekly", job: { ...job, payload: "zqj-new", max_retries: 2 } };
    expect(await changes("POST", "/schedules", changed)).toEqual([
      "cron: @daily > @weekly",
      "job.payload: (hidden) > (hidden)",
      "job.max_retries:  > 2",
    ]);
    const declare = (cron: string) => changes("PUT", "/schedule-sets/app", { schedules: [{ name: "s", cron, job }] });
    await declare("@daily");
    expect(await declare("@hourly")).toEqual(["s cron: @daily > @hourly"]);

    const key = "zqj-key-of-sixteen-letters";
    await audited("POST", "/auth/keys", { name: "chosen", key });
    await audited("DELETE", "/auth/keys", { key_hash: key });
    expect(JSON.stringify(await entries("limit=1000"))).not.toContain("zqj");
  });

  it("names a key, shows its changes in its own namespace, and tells callers with one name apart", async () => {
    const key = await newKey({ name: "mailer", role: "worker", namespace: "acme" });
    const promoted = await audited(
      "POST",
      "/auth/keys",
      { name: "mailer", key, namespace: "acme", role: "app" },
      admin,
    );
    expect(promoted.changes).toEqual(["roles: worker > app"]);
    const hash = promoted.response.key_hash;

    const role = (...actions: string[]) => ({ name: "triage", permissions: [{ resource: "jobs", actions }] });
    await audited("POST", "/auth/roles", role("read"), admin);
    expect(await changes("POST", "/auth/roles", role("read", "delete"), admin)).toEqual([
      "permissions.jobs: read > delete, read",
    ]);
    expect(await changes("POST", `/auth/keys/${hash}/roles`, { role: "triage" }, admin)).toEqual([
      "roles: app > app, triage",
    ]);
    expect((await call("GET", "/auth/keys", undefined, inAcme)).json).toContainEqual(
      expect.objectContaining({ name: "mailer", role: "app", roles: ["triage"] }),
    );

    await audited("DELETE", "/auth/keys", { key_hash: hash }, admin);
    const twins = [];
    for (const _ of [1, 2]) twins.push(as(await newKey({ name: "twin", role: "operator", namespace: "acme" })));
    const [revoked] = await entries("method=DELETE&subject=mailer", twins[0]);
    expect(revoked).toMatchObject({ namespace: "acme", principal: "admin", subject: hash, subject_name: "mailer" });

    const callers = [];
    for (const twin of twins) callers.push((await audited("POST", "/queues/t/pause", {}, twin)).key_hash_prefix);
    const listed = (await call("GET", "/auth/keys", undefined, twins[1])).json.slice(0, 2).reverse();
    expect(callers).toEqual(listed.map(({ key_hash }: { key_hash: string }) => key_hash.slice(0, 8)));
    expect((await call("GET", "/auth/whoami", undefined, twins[1])).json.caller_id).toBe(listed[1].caller_id);
  });

  it.each([
    ["/auth/keys", { name: "once" }],
    ["/webhooks", { url: "http://127.0.0.1:9/", enabled: false }],
    ["/approval-policies", { name: "once", queue: "once" }],
  ])("records no second creation when POST %s is sent again", async (path, body) => {
    const create = () => audited("POST", path, { ...body, request_id: path });
    expect((await create()).changes).toBeDefined();
    expect(await create()).toMatchObject({ changes: undefined, decision: repeat });
  });

  const addJobs = async (queue: string, length: number): Promise<string[]> =>
    (await call("POST", "/enqueue/batch", { jobs: Array.from({ length }, () => ({ queue })) }, inAcme)).json.job_ids;
  const decisionsOf = async (subject: string): Promise<string[]> =>
    (await entries(`subject=${subject}`, inAcme)).map(({ decision = "" }) => decision).reverse();

  it("marks the repeats of a request, also while its first attempt is in flight", async () => {
    const [id, ...job_ids] = await addJobs("resent", 3);
    await call("POST", `/jobs/${id}/hold`, {}, inAcme);
    await Promise.all([1, 2, 3].map(() => call("POST", `/jobs/${id}/approve`, { request_id: "approval" }, inAcme)));
    const approvals = (await decisionsOf(id)).slice(1);
    expect(approvals.map((text) => text.startsWith(repeat)).sort()).toEqual([false, true, true]);

    const hold = () => audited("POST", "/jobs/bulk", { action: "hold", job_ids, request_id: "hold" });
    const { decision } = await hold();
    expect(decision).toBe("hold 2 jobs in resent by ID: 2 changed, 0 skipped");
    expect((await hold()).decision).toBe(`${repeat}: ${decision}`);
    expect(await decisionsOf(job_ids[0])).toEqual([decision]);

    await audited("POST", "/schedules", { name: "resent", cron: "@daily", job: { queue: "resent" } });
    const run = async (request_id: string) => (await audited("POST", "/schedules/resent/run", { request_id })).decision;
    expect([await run("a"), await run("a"), await run("b")]).toEqual([undefined, repeat, undefined]);
  });

  it("credits a background action only with the jobs that it changed", async () => {
    const [skipped, ...held] = await addJobs("tasks", 4);
    await audited("POST", "/jobs/bulk", { action: "hold", job_ids: held });
    const results = [];
    for (const counts of ["3 changed, 1 skipped", "0 changed, 4 skipped"]) {
      const request = { action: "approve", job_ids: [skipped, ...held], async: true };
      const id = (await call("POST", "/jobs/bulk", request, inAcme)).json.bulk_operation_id;
      await auth.server.idle();
      const action = `approve 4 jobs in tasks by ID: task ${id}`;
      expect(await decisionsOf(id)).toEqual([`${action} started`, `${action} completed, ${counts}`]);
      results.push((await entries(`subject=${id}`))[0]);
    }
    expect(results[0]).toMatchObject({ principal: "admin", namespace: "acme", job_count: 3, job_ids: held });
    expect(results[1].job_ids).toBeUndefined();
    expect(await decisionsOf(skipped)).toEqual([]);
    expect(await entries(`subject=${held[0]}`)).toMatchObject([{ id: results[0].id }, {}]);
  });

  it("says how far a cancelled background action came", async () => {
    const request = { action: "hold", job_ids: await addJobs("slow", 3), spread_ms: 3_600_000 };
    const id = (await call("POST", "/jobs/bulk", request, inAcme)).json.bulk_operation_id;
    await auth.server.idle();
    await audited("POST", `/bulk/${id}/cancel`, {});
    await auth.server.advance(1000);
    expect((await decisionsOf(id)).at(-1)).toMatch(/ cancelled, 1 changed, 0 skipped, 2 not reached$/);
  });

  it("finds the actions on jobs by their queue, also if the jobs have finished, moved or are gone", async () => {
    const [moved, deleted, retried] = await addJobs("source", 3);
    const paths = [];
    for (const [method, path, body] of [
      ["POST", `/jobs/${moved}/move`, { queue: "target" }],
      ["POST", "/jobs/bulk", { action: "cancel", job_ids: [deleted, retried] }],
      ["DELETE", `/jobs/${deleted}`, undefined],
      ["POST", "/jobs/bulk", { action: "retry", job_ids: [retried] }],
    ] as const)
      paths.unshift({ path: (await audited(method, path, body)).path });
    expect(await entries("subject=source", inAcme)).toMatchObject(paths);
    expect(await entries("subject=target", inAcme)).toMatchObject(paths.slice(-1));
  });

  it("hides admins' entries from operators only in the default namespace", async () => {
    for (const [namespace, who, seen] of [
      ["default", admin, 0],
      ["acme", inAcme, 1],
    ] as const) {
      const operator = as(await newKey({ name: "reader", role: "operator", namespace }));
      await audited("POST", "/queues/by-admin/pause", {}, who);
      expect((await entries("subject=by-admin", operator)) ?? []).toHaveLength(seen);
    }
  });

  it("lists the jobs that a bulk action changed, and finds the action by a job", async () => {
    const jobs = Array.from({ length: 600 }, () => ({ queue: "orders" }));
    const { job_ids } = (await call("POST", "/enqueue/batch", { jobs }, inAcme)).json;
    const [skipped, ...held] = job_ids;
    await audited("POST", "/jobs/bulk", { action: "hold", job_ids: held });
    const approval = await audited("POST", "/jobs/bulk", { action: "approve", job_ids });
    expect(approval).toMatchObject({ job_count: 599, job_ids: held.slice(0, 10) });
    expect(await entries(`id=${approval.id}`)).toMatchObject([{ job_ids: held }]);
    expect(await entries(`subject=${held.at(-1)}`)).toMatchObject([{ id: approval.id }, {}]);
    expect(await entries(`subject=${skipped}`)).toEqual([]);
    expect((await audited("POST", "/queues/orders/clear", {})).decision).toBe("600 deleted");
  });
});
