import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { TestServer } from "./harness.js";
import { layouts } from "./tenant-layouts.js";

const root = { "x-api-key": "root" };
const keys: Record<string, Record<string, string>> = { root };
let server: TestServer;

describe.each(layouts)("$name", (layout) => {
  beforeAll(async () => {
    server = await layout.serve({ "admin-password": "root" });
    for (const [name, more] of Object.entries({
      acme: { namespace: "acme" },
      beta: { namespace: "beta" },
      narrow: { namespace: "acme", queue_scope: "public*" },
    })) {
      const { json } = await server.rest.post("auth/keys", { name, role: "operator", ...more }, root);
      keys[name] = { "x-api-key": json.api_key };
    }
  });
  afterAll(() => server.stop());

  it("the numbers of a job's children are only for its namespace, also when the job is gone", async () => {
    const parent = (await server.rest.post("enqueue", { queue: "secret" }, keys.acme)).json.job_id;
    for (const parent_id of [parent, parent, "order-1"])
      await server.rest.post("enqueue", { queue: "secret", parent_id }, keys.acme);
    const totals = async (who: string): Promise<number[]> =>
      Promise.all(
        [parent, "order-1"].map(async (id) => (await server.rest.get(`jobs/${id}/children`, keys[who])).json.total),
      );
    const seen = { acme: [2, 1], beta: [0, 0], narrow: [0, 0], root: layout.hasShards ? [0, 0] : [2, 1] };
    for (const [who, expected] of Object.entries(seen)) expect([who, await totals(who)]).toEqual([who, expected]);
    expect((await server.rest.call("DELETE", `jobs/${parent}`, undefined, keys.acme)).status).toBe(200);
    for (const [who, expected] of Object.entries(seen)) expect([who, await totals(who)]).toEqual([who, expected]);
  });
});
