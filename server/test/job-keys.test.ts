// Finding a job by its key: access, searches and imports.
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

  it("finds a job by any key, also after it has finished", async () => {
    const key = "../é 🐦/%2F=?#";
    const id = await rest.add("any", { idempotency_key: key, unique_key: key });
    await rest.post(`jobs/${id}/cancel`, {});
    for (const body of [{ idempotency_key: key }, { queue: "any", unique_key: key }])
      expect((await rest.post("jobs/find", body)).json).toMatchObject({ id, idempotency_key: key });
    await rest.add("any", { idempotency_key: "another" });
    const search = async () => (await rest.post("jobs/search", { idempotency_key: key })).json.jobs;
    await expect.poll(search).toMatchObject([{ id }]);
  });

  it("takes no key in place of an ID", async () => {
    const id = await rest.add("guessed", { idempotency_key: "order-7", unique_key: "order-7" });
    for (const text of ["idempotency:order-7", "unique:guessed=order-7"]) {
      for (const response of [
        rest.get(`jobs/${text}`),
        rest.get(`jobs/${text}/steps`),
        rest.post(`jobs/${text}/cancel`, {}),
        rest.post("signals", { job_id: text, name: "go" }),
        rest.delete(`jobs/${text}`),
      ])
        expect((await response).json.error).toContain("not found");
      expect((await rest.post("jobs/bulk-get", { job_ids: [text] })).json.jobs).toEqual([]);
    }
    expect((await rest.job(id)).state).toBe("pending");
  });

  it.each<[Record<string, string>, string]>([
    [{}, "idempotency_key"],
    [{ unique_key: "k" }, "queue"],
    [{ queue: "q" }, "unique_key"],
    [{ queue: "q", idempotency_key: "k" }, "queue"],
  ])("rejects a lookup with %j", async (key, field) => {
    expect(await rest.post("jobs/find", key)).toMatchObject({ status: 400, json: { field } });
  });

  it("gives callers the same response for a job beyond their reach as for no job", async () => {
    const scoped = await withKey({ name: "scoped", queue_scope: "mail*" });
    const outsider = await withKey({ name: "outsider", namespace: "other" });
    const pay = { idempotency_key: "pay" };
    const bodies = [pay, ...["pay", "acme::pay", "mail"].map((queue) => ({ queue, unique_key: "k" }))];
    async function responses(): Promise<string[]> {
      const texts: string[] = [];
      for (const client of [scoped, outsider])
        for (const body of bodies) texts.push((await client.post("jobs/find", body)).json.error);
      return texts;
    }
    const before = await responses();
    expect(before.filter((text) => !text.startsWith("No job was found"))).toEqual([]);
    const ids = [
      await rest.add("pay", { idempotency_key: "pay", unique_key: "k" }),
      await rest.add("mail", { unique_key: "k" }),
    ];
    await rest.post(`jobs/${ids[1]}/move`, { queue: "pay" });
    expect(await responses()).toEqual(before);
    for (const id of ids) await rest.post(`jobs/${id}/cancel`, {});
    expect(await responses()).toEqual(before);

    const own = await scoped.add("mail", { idempotency_key: "pay" });
    expect((await scoped.post("jobs/find", pay)).json.id).toBe(own);
    expect((await rest.post("jobs/find", pay)).json.id).toBe(ids[0]);
    await scoped.add("mail2", { idempotency_key: "pay" });
    expect((await scoped.post("jobs/find", pay)).json.error).toContain("several queues");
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
    expect((await to.post("jobs/find", { idempotency_key: "k" })).json.state).toBe("pending");
    const callback = (await to.get(`jobs/${(await to.take("after", 60)).job_id}`)).json;
    expect(callback.callback_of).toMatchObject({ id: json.batch_id, counts: { total: 1, cancelled: 1 } });
  });
});
