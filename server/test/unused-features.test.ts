import { expect, test } from "vitest";
import { AuthServer, admin, as } from "./auth-server.js";

const { call, newKey } = new AuthServer({ "webhook-allow-private": "true" });
const all = ["workflows", "batches", "schedules", "limits", "cost", "webhooks", "bulk_tasks"];

async function unusedFor(caller: typeof admin): Promise<string[]> {
  const { json } = await call("POST", "/live", { topics: ["overview"] }, caller);
  return json.totals.unused_features ?? [];
}

test("a feature counts as used from its first object, and only in that object's namespace", async () => {
  for (const name of ["shop", "other"]) await call("POST", "/namespaces", { name }, admin);
  const shop = as(await newKey({ name: "shop", role: "admin", namespace: "shop" }));
  const other = as(await newKey({ name: "other", role: "admin", namespace: "other" }));
  const firstUses: [feature: string, method: string, path: string, body: object][] = [
    ["batches", "POST", "/enqueue/batch", { jobs: [{ queue: "mail" }], batch: { callback_queue: "done" } }],
    ["schedules", "POST", "/schedules", { name: "nightly", cron: "@yearly", job: { queue: "mail" } }],
    ["limits", "PUT", "/limits/tenant", { queues: ["mail"], concurrency: 1 }],
    ["cost", "POST", "/budgets", { scope: "global", daily_usd: 1 }],
    ["webhooks", "POST", "/webhooks", { url: "http://127.0.0.1:9/", events: ["dead"] }],
    ["bulk_tasks", "POST", "/jobs/bulk", { action: "hold", filter: { queue: "mail" }, async: true }],
  ];
  await call("POST", "/enqueue", { queue: "mail" }, shop);
  for (const [feature, method, path, body] of firstUses) {
    expect(await unusedFor(shop)).toContain(feature);
    const { status, json } = await call(method, path, body, shop);
    expect(status, JSON.stringify(json)).toBeLessThan(300);
    expect(await unusedFor(shop)).not.toContain(feature);
  }
  expect(await unusedFor(other)).toEqual(all);
  expect(await unusedFor(admin)).toEqual(["workflows"]);
});

test("a caller learns nothing about features or queues that it may not see", async () => {
  const permissions = ["live", "stats", "webhooks"].map((resource) => ({ resource, actions: ["read"] }));
  await call("POST", "/namespaces", { name: "empty" }, admin);
  await call("POST", "/auth/roles", { name: "hooks", permissions }, { ...admin, "X-Corvo-Namespace": "empty" });
  expect(await unusedFor(as(await newKey({ name: "hooks", role: "hooks", namespace: "empty" })))).toEqual(["webhooks"]);
  expect(await unusedFor(as(await newKey({ name: "scoped", queue_scope: "mail", namespace: "empty" })))).toEqual([]);
});
