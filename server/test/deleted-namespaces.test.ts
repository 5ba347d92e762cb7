// A deleted namespace keeps its keys and data, so its name must not go to another tenant.
import { beforeAll, describe, expect, it } from "vitest";
import type { Rest } from "./rest.js";
import { allLayouts } from "./tenant-layouts.js";

describe.each(allLayouts)("$name", (layout) => {
  let root: Rest;
  beforeAll(async () => {
    root = (await layout.serve({ "admin-password": "open sesame" })).rest.with({ "x-api-key": "open sesame" });
  });

  const create = (name: string, more = {}) => root.post("namespaces", { name, ...more });
  const inside = (name: string) => root.with({ "x-corvo-namespace": name });
  const leftovers: Record<string, (name: string) => Promise<unknown>> = {
    budget: (name) => inside(name).post("budgets", { scope: "global", daily_usd: 5 }),
    key: (namespace) => root.post("auth/keys", { name: "old", namespace }),
    secret: (name) => inside(name).post("webhooks/callback-secret/set", { secret: "old" }),
    job: async (name) => inside(name).post(`jobs/${await inside(name).add("q")}/cancel`, {}),
  };

  it.each(Object.keys(leftovers))("a namespace that has left a %s behind comes back only on purpose", async (name) => {
    await create(name);
    await leftovers[name](name);
    await root.delete(`namespaces/${name}`);
    expect((await create(name)).json).toMatchObject({ reason: "ALREADY_EXISTS", field: "name" });
    expect((await root.post("auth/keys", { name: "new", namespace: name })).json.error).toContain("was deleted");
    expect((await create(name, { restore: true })).status).toBe(201);
    expect((await root.post("auth/keys", { name: "new", namespace: name })).status).toBe(200);
  });

  it("disabling a key does not bring its namespace back", async () => {
    const { api_key: key } = (await root.post("auth/keys", { name: "old", namespace: "gone" })).json;
    await root.delete("namespaces/gone");
    expect((await root.post("auth/keys", { name: "old", key, namespace: "gone", enabled: false })).status).toBe(200);
    expect((await root.get("namespaces")).text).not.toContain("gone");
  });
});
