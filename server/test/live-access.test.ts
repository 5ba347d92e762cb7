import { expect, test } from "vitest";
import { AuthServer, admin, as, password } from "./auth-server.js";
import { serve } from "./harness.js";
import { withoutSearch } from "./small-files.js";
import { apart } from "./tenant-layouts.js";

const auth = new AuthServer({ "webhook-allow-private": "true" });
const { call, newKey } = auth;

/** A spent budget, a dead job, a pending one, and a webhook that has given up. */
async function makeTrouble(): Promise<void> {
  const operator = as(await newKey({ name: "operator", role: "operator" }));
  const post = async (path: string, body: object) => (await call("POST", path, body, operator)).json;
  const take = async (): Promise<string> => {
    await post("/enqueue", { queue: "mail", max_retries: 1 });
    return (await post("/fetch", { queues: ["mail"], worker_id: "w" })).job_id;
  };
  await post("/webhooks", { url: "http://127.0.0.1:9/", events: ["dead"], enabled: true, retry_limit: 1 });
  await post(`/fail/${await take()}`, { error: "no route" });
  await post(`/ack/${await take()}`, { usage: { cost_usd: 5 } });
  await post("/enqueue", { queue: "mail" });
  await post("/budgets", { scope: "global", daily_usd: 1 });
  await auth.server.idle();
  expect((await call("GET", "/webhooks", undefined, operator)).json).toMatchObject([{ dead: 1 }]);
}

async function overviewOf(key: string): Promise<[kinds: string[], pending: number, spentUsd: number]> {
  const { json } = await call("POST", "/live", { topics: ["overview"], allow_cached: true }, as(key));
  const { conditions, totals } = json;
  const kinds = (conditions ?? []).map(({ kind }: { kind: string }) => kind);
  return [kinds, totals.pending ?? 0, totals.spent_usd ?? 0];
}

async function keyThatReads(...resources: string[]): Promise<string> {
  const name = ["reads", ...resources].join("-");
  const permissions = ["live", "stats", ...resources].map((resource) => ({ resource, actions: ["read"] }));
  await call("POST", "/auth/roles", { name, permissions }, admin);
  return newKey({ name, role: name });
}

test("the overview has only what its reader may list, also after a key with more rights has read it", async () => {
  await makeTrouble();
  const everything = [["dying", "budget_exceeded", "webhook_failing"], 1, 5];
  const reader = await newKey({ name: "reader" });
  expect(await overviewOf(reader)).toEqual(everything);
  expect(await overviewOf(await newKey({ name: "scoped", queue_scope: "mail" }))).toEqual([["dying"], 1, 0]);
  for (const [resources, shown] of [
    [[], [[], 0, 0]],
    [["queues"], [[], 1, 0]],
    [
      ["queues", "errors"],
      [["dying"], 1, 0],
    ],
    [["budgets"], [["budget_exceeded"], 0, 0]],
    [["webhooks"], [["webhook_failing"], 0, 0]],
    [["usage"], [[], 0, 5]],
  ] as const)
    expect(await overviewOf(await keyThatReads(...resources)), resources.join()).toEqual(shown);
  expect(await overviewOf(reader)).toEqual(everything);
});

test("the cluster's status names the namespaces only to a key that may list them, whoever has read it before", async () => {
  const server = await apart.serve({ ...withoutSearch, "admin-password": password });
  const root = server.rest.with({ "x-api-key": password });
  const pollerThatReads = async (name: string) => {
    const permissions = ["live", "cluster", name].map((resource) => ({ resource, actions: ["read"] }));
    await root.post("auth/roles", { name, permissions });
    const key = (await root.post("auth/keys", { name, role: name })).json.api_key;
    return () => server.rest.with({ "x-api-key": key }).post("live", { topics: ["cluster"], allow_cached: true });
  };
  const [withNames, withoutNames] = [await pollerThatReads("namespaces"), await pollerThatReads("stats")];
  expect((await withNames()).text).toContain("umbrella");
  const { status, text } = await withoutNames();
  expect([status, text.includes("umbrella")]).toEqual([200, false]);
});

test("only an admin of the whole server sees the conditions of its backups", async () => {
  const kindsFor = async (headers: Record<string, string>) =>
    (await call("GET", "/cluster/status", undefined, headers)).json.conditions?.map(
      ({ kind }: { kind: string }) => kind,
    ) ?? [];
  expect(await kindsFor(admin)).toContain("no_backup");
  expect(await kindsFor(as(await newKey({ name: "tenant", role: "admin", namespace: "acme" })))).not.toContain(
    "no_backup",
  );
});

test("a key with a queue scope gets no held job, error or run time of another queue by naming it", async () => {
  const server = await serve({ "admin-password": password });
  const root = server.rest.with({ "x-api-key": password });
  await root.add("private", { max_retries: 1 });
  await root.post(`fail/${(await root.take("private")).job_id}`, { error: "secret" });
  await root.post(`jobs/${await root.add("private")}/hold`);
  const [{ id }] = (await root.get("errors")).json.groups;
  const seenBy = async (key: object) => {
    const rest = server.rest.with({ "x-api-key": (await root.post("auth/keys", key)).json.api_key });
    const lists = [
      await rest.post("live", { topics: ["inbox"], held_queue: "private", allow_cached: true }),
      await rest.get(`errors?ids=${id}`),
      await rest.get("cluster/events?worker_id=w1&newest_first=true"),
    ];
    const stats = await rest.get("stats?queue=private&run_times=true");
    return [...lists.map(({ text }) => text.includes("private")), stats.status];
  };
  expect(await seenBy({ name: "reader", role: "readonly" })).toEqual([true, true, true, 200]);
  expect(await seenBy({ name: "scoped", role: "readonly", queue_scope: "mail" })).toEqual([false, false, false, 403]);
});

test("the overview counts error groups for a client that sends Connect's JSON", async () => {
  const { rest, idle } = await serve();
  await rest.add("mail");
  await rest.post(`fail/${(await rest.take("mail")).job_id}`, { error: "no route", final: true });
  await idle();
  const request = { topics: ["LIVE_TOPIC_OVERVIEW"] };
  const { json } = await rest.post("/corvo.v1.LiveService/Poll", request, { "content-type": "application/json" });
  expect(json).toMatchObject({ totals: { openErrorGroups: "1" } });
});
