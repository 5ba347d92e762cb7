// Requests that identify a job by its key: URLs, access, resent requests, the audit log, searches and imports.
import { beforeAll, describe, expect, it } from "vitest";
import type { Rest } from "./rest.js";
import { allLayouts } from "./tenant-layouts.js";

describe.each(allLayouts)("$name", (layout) => {
  let root: Rest;
  let rest: Rest;

  async function withKey(key: object): Promise<Rest> {
    const { json } = await root.post("auth/keys", { namespace: "acme", role: "admin", ...key });
    return root.with({ "x-api-key": json.api_key });
  }

  beforeAll(async () => {
    const server = await layout.serve({ "admin-password": "open sesame", "read-view": "true" });
    root = server.rest.with({ "x-api-key": "open sesame" });
    rest = await withKey({ name: "alice" });
  });

  const at = (key: string) => `jobs/${encodeURIComponent(key)}`;

  it("reads and changes a job by any key, and audits the job's ID", async () => {
    const key = "../é 🐦/%2F=?#";
    const id = await rest.add("any", { idempotency_key: key, unique_key: key });
    for (const ref of [`idempotency:${key}`, `unique:any=${key}`]) {
      expect((await rest.post(`${at(ref)}/cancel`, {})).json).toEqual({ status: "cancelled", resolved_job_id: id });
      expect((await rest.get(at(ref))).json).toMatchObject({ id, idempotency_key: key });
      for (const read of ["steps", "explain", "retry-preview", "dependencies", "iterations", "children"])
        expect((await rest.get(`${at(ref)}/${read}`)).status, read).toBe(200);
      expect((await rest.post("jobs/bulk-get", { job_ids: [ref, "idempotency:none"] })).json.jobs).toMatchObject([
        { id },
      ]);
      expect((await rest.post(`${at(ref)}/retry`, {})).json.resolved_job_id).toBe(id);
      for (const read of ["output", "steps?cursor=1"])
        expect((await rest.get(`${at(ref)}/${read}`)).text).toContain("needs the job's ID");
    }
    expect((await rest.get("audit-logs?limit=1")).text).toContain(id);
    await rest.add("any", { idempotency_key: "another" });
    const search = async () => (await rest.post("jobs/search", { idempotency_key: key })).json.jobs;
    await expect.poll(search).toMatchObject([{ id }]);
  });

  it("does not apply a resent request or a dry run to the key's next job", async () => {
    const cancel = async (body: object) => (await rest.post("jobs/unique:resent=k/cancel", body)).json;
    const first = await rest.add("resent", { unique_key: "k" });
    await cancel({ request_id: "once" });
    const second = await rest.add("resent", { unique_key: "k" });
    expect((await cancel({ request_id: "once" })).resolved_job_id).toBe(first);
    await cancel({ validate_only: true });
    expect((await rest.get("jobs/unique:resent=k")).json).toMatchObject({ id: second, state: "pending" });
  });

  it("gives callers the same response for a job beyond their reach as for no job", async () => {
    const scoped = await withKey({ name: "scoped", queue_scope: "mail*" });
    const outsider = await withKey({ name: "outsider", namespace: "other" });
    async function responses(): Promise<string[]> {
      const texts: string[] = [];
      for (const client of [scoped, outsider])
        for (const path of ["idempotency:pay", "unique:pay=k", "unique:acme::pay=k", "unique:mail=moved"].map(at))
          for (const response of [client.get(path), client.post(`${path}/retry`, {}), client.delete(path)])
            texts.push((await response).json.error);
      return texts;
    }
    const before = await responses();
    expect(before.filter((text) => !text.startsWith("No job was found"))).toEqual([]);
    const ids = [
      await rest.add("pay", { idempotency_key: "pay", unique_key: "k" }),
      await rest.add("mail", { unique_key: "moved" }),
    ];
    await rest.post(`jobs/${ids[1]}/move`, { queue: "pay" });
    expect(await responses()).toEqual(before);
    for (const id of ids) await rest.post(`jobs/${id}/cancel`, {});
    expect(await responses()).toEqual(before);

    const own = await scoped.add("mail", { idempotency_key: "pay" });
    expect((await scoped.get("jobs/idempotency:pay")).json.id).toBe(own);
    expect((await rest.get("jobs/idempotency:pay")).json.id).toBe(ids[0]);
    await scoped.add("mail2", { idempotency_key: "pay" });
    expect((await scoped.get("jobs/idempotency:pay")).json.error).toContain("several queues");
  });

  it("does not release the idempotency key of a finished job that was moved out of the caller's reach", async () => {
    const scoped = await withKey({ name: "mover", queue_scope: "orders" });
    const id = await scoped.add("orders", { idempotency_key: "moved" });
    await rest.post(`jobs/${id}/move`, { queue: "review" });
    await rest.post(`jobs/${id}/cancel`, {});
    expect((await scoped.delete("jobs/idempotency:moved")).json.error).toContain("No job was found");
    expect((await scoped.post("enqueue", { queue: "orders", idempotency_key: "moved" })).json.job_id).toBe(id);
  });

  it("binds a job token to the job and not to its key", async () => {
    const id = await rest.add("tokens", { idempotency_key: "token" });
    const { token } = (await rest.post("jobs/idempotency:token/tokens", { signals: ["go"] })).json;
    const browser = root.with({ "x-api-key": token });
    expect((await browser.post("signals", { job_id: id, name: "go" })).status).toBe(200);
    expect((await browser.post("signals", { job_id: "idempotency:token", name: "go" })).status).toBe(403);
  });

  it("imports an unfinished job's idempotency key, and a callback's counters", async () => {
    const [from, to] = [
      await withKey({ name: "from", namespace: "from" }),
      await withKey({ name: "to", namespace: "to" }),
    ];
    await from.add("q", { idempotency_key: "k" });
    const { json } = await from.post("enqueue/batch", { jobs: [{ queue: "q" }], batch: { callback_queue: "after" } });
    await from.post(`jobs/${json.job_ids[0]}/cancel`, {});
    await root.post(
      "admin/restore?namespace=to&state=pending",
      (await root.get("admin/backup?format=json&namespace=from")).json,
    );
    expect((await to.get("jobs/idempotency:k")).json.state).toBe("pending");
    const callback = (await to.get(`jobs/${(await to.take("after", 60)).job_id}`)).json;
    expect(callback.callback_of).toMatchObject({ id: json.batch_id, counts: { total: 1, cancelled: 1 } });
  });
});
