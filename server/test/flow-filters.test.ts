// The filters for a job's group, sequence, limit and key select the same jobs in searches, counts and bulk actions.

import { SearchFilterSchema, SearchJobsRequestSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";
import type { Rest } from "./rest.js";

let server: TestServer;
let rest: Rest;

const tenant = (key: string) => ({ name: "tenant", key });
const flows = {
  a: { group: "acme", limits: [tenant("acme"), { name: "tokens", cost: 50 }] },
  b: { group: "acme", sequence: { key: "doc-7", mode: "replace", max_delay_ms: 9000 } },
  c: { limits: [tenant("globex"), { name: "tokens", key: "acme" }] },
  d: { group: "1.0", sequence: { key: "acme" } },
  e: undefined,
};

beforeAll(async () => {
  server = await serve();
  ({ rest } = server);
  for (const client of [rest, rest.with({ "x-corvo-namespace": "shop" })]) {
    for (const name of ["tenant", "tokens"]) await client.call("PUT", `limits/${name}`, { queues: ["mail"] });
    for (const [name, flow] of Object.entries(flows))
      await client.add("mail", { payload: { name }, flow, tags: { group: "acme" } });
  }
});

const cases: [filter: object, names: string][] = [
  [{ group: "acme" }, "ab"],
  [{ group: "1" }, ""],
  [{ sequence: "acme" }, "d"],
  [{ limit_name: "tenant" }, "ac"],
  [{ limit_name: "tenant", limit_key: "acme" }, "a"],
  [{ limit_key: "acme" }, "ac"],
  [{ limit_name: "tokens", limit_key: "" }, "a"],
  [{ limit_key: "" }, "a"],
  [{ group: "acme", sequence: "doc-7" }, "b"],
  [{ group: "acme", limit_name: "tenant", limit_key: "globex" }, ""],
];

async function expectAllCases(client: Rest): Promise<void> {
  for (const [filter, names] of cases) {
    const { jobs } = (await client.post("jobs/search", filter)).json as { jobs: { payload: { name: string } }[] };
    const found = jobs.map(({ payload }) => payload.name).sort();
    const { total } = (await client.post("jobs/count", { filter })).json;
    const { count } = (await client.post("jobs/bulk/preview", { action: "delete", filter })).json;
    expect([filter, found.join(""), total, count]).toEqual([filter, names, names.length, names.length]);
  }
}

it("finds only the caller's jobs, among few jobs and among so many that the index is used", async () => {
  const shop = rest.with({ "x-corvo-namespace": "shop" });
  await expectAllCases(shop);
  await shop.post("enqueue/batch", { jobs: Array(2001).fill({ queue: "mail" }) });
  await expectAllCases(shop);
});

it("shows each job's flow as it was enqueued, and counts jobs by group and sequence", async () => {
  const { jobs } = (await rest.post("jobs/search", { queue: "mail", order: "asc" })).json;
  expect(jobs.map(({ flow }: { flow: unknown }) => flow)).toEqual(Object.values(flows));
  const { counts } = (await rest.post("jobs/count", { filter: { queue: "mail" }, by: ["group", "sequence"] })).json;
  expect(counts.map(Object.values)).toEqual([
    ["group", "acme", 2],
    ["group", "1.0", 1],
    ["sequence", "acme", 1],
    ["sequence", "doc-7", 1],
  ]);
});

it("deletes only the matching jobs, and still finds a job after it has finished", async () => {
  const filter = { queue: "mail", group: "acme" };
  const bulk = (action: string, more: object) => rest.post("jobs/bulk", { action, filter: { ...filter, ...more } });
  expect((await bulk("delete", { sequence: "doc-7" })).json.affected).toBe(1);
  expect((await bulk("cancel", { limit_name: "tokens" })).json.affected).toBe(1);
  expect((await rest.post("jobs/search", filter)).json.jobs).toMatchObject([{ state: "cancelled", flow: flows.a }]);
  expect((await rest.post("jobs/search", { queue: "mail" })).json.total).toBe(4);
});

it("a search request has every condition of a filter under the same number, which the SDKs rely on", () => {
  for (const { name, number } of SearchFilterSchema.fields)
    expect(SearchJobsRequestSchema.fields.find((field) => field.number === number)?.name).toBe(name);
});

it("a bulk cancel counts and cancels the jobs that hold_on_failure holds, and no other held jobs", async () => {
  const flow = (key: string) => ({ sequence: { key, hold_on_failure: true } });
  const failed = await rest.add("orders", { flow: flow("a"), max_retries: 1 });
  await rest.take("orders");
  await rest.post(`fail/${failed}`, { error: "no stock" });
  const held = await rest.add("orders", { flow: flow("b") });
  await rest.post(`jobs/${held}/hold`, {});
  const preview = await rest.post("jobs/bulk/preview", { action: "cancel", filter: { queue: "orders" } });
  expect(preview.json).toMatchObject({ count: 2, eligible: 1 });
  const done = await rest.post("jobs/bulk", { action: "cancel", token: preview.json.token, unchanged: true });
  expect(done.json.affected).toBe(1);
  expect([(await rest.job(failed)).state, (await rest.job(held)).state]).toEqual(["cancelled", "held"]);
});
