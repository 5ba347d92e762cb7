import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Answer } from "./rest.js";
import { layouts } from "./tenant-layouts.js";

const password = "the password of an admin";
let server: TestServer;
const keys: Record<string, string> = {};

const ask = (who: string, method: string, path: string, body?: unknown): Promise<Answer> =>
  server.rest.call(method, path, body, { "x-api-key": keys[who] });

describe.each(layouts)("$name", (layout) => {
  beforeAll(async () => {
    server = await layout.serve({ "admin-password": password });
    keys.root = password;
    for (const [name, more] of Object.entries({
      acme: { role: "admin", namespace: "acme" },
      umbrella: { role: "admin", namespace: "umbrella" },
      operator: { role: "operator" },
      mail: { role: "admin", queue_scope: "mail.*" },
    }))
      keys[name] = (await ask("root", "POST", "auth/keys", { name, ...more })).json.api_key;
  });
  afterAll(() => server.stop());

  it("a filter without a queue means the caller's own jobs", async () => {
    for (const who of ["acme", "root"])
      await ask(who, "POST", "enqueue", { queue: "work", tags: { of: who }, payload: { text: "findme" } });
    const filters = [
      { state: ["pending"] },
      { created_after: "2001-01-01T00:00:00Z" },
      { payload_contains: "findme" },
      { payload_jq: '.text == "findme"' },
      { tags: { of: "acme" } },
    ];
    for (const who of ["umbrella", "operator", "mail"]) {
      for (const filter of filters) {
        const seen = (await ask(who, "POST", "jobs/bulk/preview", { action: "cancel", filter })).json;
        const own = who === "operator" && filter.tags === undefined ? 1 : 0;
        expect([who, filter, seen.count]).toEqual([who, filter, own]);
        if (who !== "operator")
          expect((await ask(who, "POST", "jobs/bulk", { action: "delete", filter })).json.affected).toBe(0);
        expect((await ask(who, "POST", "jobs/search", filter)).json.total).toBe(own);
      }
    }
    expect((await ask("acme", "POST", "jobs/search", { state: ["pending"] })).json.total).toBe(1);
  });

  it("progress is for the namespace of its task", async () => {
    const { job_id } = (await ask("acme", "POST", "enqueue", { queue: "work" })).json;
    const task = (await ask("acme", "POST", "jobs/bulk", { action: "cancel", job_ids: [job_id], async: true })).json;
    const path: string = task.progress_url;
    expect(await ask("acme", "GET", path)).toMatchObject({
      status: 200,
      text: expect.stringMatching(/^event: bulk\.async\./),
    });
    for (const who of ["umbrella", "operator"])
      expect((await ask(who, "GET", path)).json.error).toBe(`bulk task "${task.bulk_operation_id}" not found`);
  });
});

it("an admin's task is for admins once there are other namespaces", async () => {
  const { rest, stop } = await serve({ "admin-password": password });
  const root = { "x-api-key": password };
  const operator = {
    "x-api-key": (await rest.post("auth/keys", { name: "op", role: "operator" }, root)).json.api_key,
  };
  const move = async (queue: string, to: string): Promise<string> => {
    const { job_id } = (await rest.post("enqueue", { queue }, root)).json;
    const request = { action: "move", move_to_queue: to, job_ids: [job_id], async: true };
    return (await rest.post("jobs/bulk", request, root)).json.bulk_operation_id;
  };
  const own = await move("work", "other");
  const hidden = [await move("work", "acme::secret"), await move("acme::work", "acme::secret")];
  const listed = async (who: typeof root) => (await rest.get("bulk", who)).json.map(({ id }: { id: string }) => id);
  expect(await listed(operator)).toEqual([own]);
  expect(await listed(root)).toHaveLength(3);
  for (const id of [own, ...hidden]) {
    const answers = [
      await rest.get(`bulk/${id}`, operator),
      await rest.get(`bulk/${id}/items`, operator),
      await rest.post(`bulk/${id}/cancel`, {}, operator),
    ];
    expect(answers.map(({ status }) => status)).toEqual(Array(3).fill(id === own ? 200 : 404));
  }
  await stop();
});
