// Changing a waiting job: validation, permissions, large payloads, searches and the audit log. Transcripts have the rules.
import { beforeAll, describe, expect, it } from "vitest";
import type { TestServer } from "./harness.js";
import type { Rest } from "./rest.js";
import { allLayouts } from "./tenant-layouts.js";

describe.each(allLayouts.slice(0, 2))("$name", (layout) => {
  let server: TestServer;
  let root: Rest;
  let rest: Rest;

  async function withKey(key: object): Promise<Rest> {
    const { json } = await root.post("auth/keys", { namespace: "acme", role: "admin", ...key });
    return root.with({ "x-api-key": json.api_key });
  }

  beforeAll(async () => {
    server = await layout.serve({ "admin-password": "open sesame", "read-view": "true" });
    root = server.rest.with({ "x-api-key": "open sesame" });
    rest = await withKey({ name: "alice" });
  });

  it.each<[object, string]>([
    [{ priority: "high" }, "job_id"],
    [{ job_id: "job_1", idempotency_key: "k", priority: "high" }, "idempotency_key"],
    [{ unique_key: "k", priority: "high" }, "queue"],
    [{ job_id: "job_1", queue: "other", priority: "high" }, "queue"],
    [{ job_id: "job_1" }, "scheduled_at"],
    [{ job_id: "job_1", delay_ms: 0, scheduled_at: "2030-01-01T00:00:00Z" }, "delay_ms"],
    [{ job_id: "job_1", delay_ms: -1 }, "delay_ms"],
    [{ job_id: "job_1", priority: "urgent" }, "priority"],
    [{ job_id: "job_1", priority: "high", tags: {} }, "tags"],
  ])("rejects %j", async (body, field) => {
    expect(await rest.post("jobs/change", body)).toMatchObject({ status: 400, json: { field } });
  });

  it("replaces a large payload, and searches find the job as it is now", async () => {
    const id = await rest.add("large", { payload: "old ".repeat(1000) });
    const payload = "new ".repeat(1000);
    await rest.post("jobs/change", { job_id: id, payload, delay: "1h", priority: "low" });
    await server.idle();
    const found = async (text: string) => (await rest.post("jobs/search", { payload_contains: text })).json.jobs;
    expect(await found("old old")).toEqual([]);
    expect(await found("new new")).toMatchObject([{ id, state: "scheduled", priority: 5 }]);
    await server.advance(3_600_000);
    expect(await rest.take("large")).toMatchObject({ job_id: id, payload });
  });

  it("changes nothing in a dry run, and applies a repeated request once", async () => {
    const id = await rest.add("once");
    const request = { job_id: id, delay_ms: 5000, request_id: "postpone" };
    expect((await rest.post("jobs/change", { ...request, validate_only: true })).status).toBe(200);
    expect((await rest.job(id)).state).toBe("pending");
    const first = await rest.post("jobs/change", request);
    await server.advance(5000);
    expect((await rest.post("jobs/change", request)).json).toEqual(first.json);
    expect((await rest.job(id)).state).toBe("pending");
  });

  it("records a change by key under the job's ID and queue, without the key or the payload", async () => {
    const id = await rest.add("audited", { idempotency_key: "ada@example.com" });
    const change = { idempotency_key: "ada@example.com", priority: "high", payload: "secret", note: "INC-7" };
    expect((await rest.post("jobs/change", change)).json).toEqual({ job_id: id, queue: "audited", state: "pending" });
    await server.idle();
    const [audit, events] = [
      await rest.get("audit-logs?subject=audited"),
      await rest.get(`cluster/events?job_ids=${id}`),
    ];
    expect(audit.json.audit_logs).toMatchObject([
      { subject: id, note: "INC-7", decision: "changed priority from normal to high, payload" },
    ]);
    expect(events.json.events).toContainEqual(expect.objectContaining({ type: "changed", reason: "INC-7" }));
    expect(JSON.stringify([audit.json, events.json])).not.toMatch(/secret|ada@/);
  });

  it("needs the permission to enqueue for a new payload", async () => {
    await root.post("auth/roles", { name: "planner", permissions: [{ resource: "jobs", actions: ["change"] }] });
    const planner = await withKey({ name: "planner", role: "planner" });
    const job_id = await rest.add("guarded");
    expect((await planner.post("jobs/change", { job_id, payload: null })).status).toBe(403);
    expect((await planner.post("jobs/change", { job_id, delay_ms: 1000 })).status).toBe(200);
  });

  it("keeps the payload of a job that records its creator", async () => {
    const job_id = await rest.add("signed", { creator: (await rest.get("auth/whoami")).json.caller_id });
    const response = await rest.post("jobs/change", { job_id, payload: 2 });
    expect(response).toMatchObject({ status: 409, json: { reason: "WRONG_STATE", field: "payload" } });
  });

  it("makes a previewed bulk action skip a job that has been changed since", async () => {
    const ids = [await rest.add("previewed"), await rest.add("previewed")];
    await server.idle();
    const { token } = (await rest.post("jobs/bulk/preview", { action: "cancel", filter: { queue: "previewed" } })).json;
    await rest.post("jobs/change", { job_id: ids[0], payload: "still wanted" });
    const cancel = { action: "cancel", token, unchanged: true };
    expect((await rest.post("jobs/bulk", { ...cancel, validate_only: true })).json.affected).toBe(1);
    await rest.post("jobs/bulk", cancel);
    expect([(await rest.job(ids[0])).state, (await rest.job(ids[1])).state]).toEqual(["pending", "cancelled"]);
  });
});
