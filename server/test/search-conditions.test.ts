// Runs typed conditions, as the CLI and the dashboard translate them, against a server.
import { beforeAll, expect, it } from "vitest";
import { whereFilter } from "../../sdks/typescript/src/where.js";
import { serve, type TestServer } from "./harness.js";

/** The values of the field `v`, as JSON. */
const values = [
  ...["71234", '"71234"', "71234.0", '"71234.0"', '"071234"', "7", '"7"', '"007"', '"19.99"', '"many"', "[7]"],
  ...["9007199254740992", '"9007199254740992"', "9007199254740993", '"9007199254740993"'],
  ...["true", '"true"', "false", "1", "null", '"null"', '"a, b)"'],
];
let server: TestServer;
const valueOfJob = new Map<string, string>();

async function add(queue: string, payload: string): Promise<string> {
  return (await server.rest.post("enqueue", `{"queue":"${queue}","payload":${payload}}`)).json.job_id;
}

async function idsWhere(where: string): Promise<string[]> {
  const filter = whereFilter(where, server.clock.nowMs());
  const { status, text, json } = await server.rest.post("jobs/search", { ...filter, order: "asc" });
  expect(status, text).toBe(200);
  return json.jobs.map(({ id }: { id: string }) => id);
}

beforeAll(async () => {
  server = await serve();
  for (const value of values) valueOfJob.set(await add("values", `{"v":${value}}`), value);
});

it.each([
  [":71234", ["71234", '"71234"', "71234.0"]],
  [':"71234"', ['"71234"']],
  [":7", ["7", '"7"']],
  [":007", ['"007"']],
  [":9007199254740993", ["9007199254740993", '"9007199254740993"']],
  [":true", ["true", '"true"']],
  [":null", ["null", '"null"']],
  [':"null"', ['"null"']],
  [':"a, b)"', ['"a, b)"']],
  [">9007199254740992", ["9007199254740993", '"9007199254740993"']],
  ["<20", ["7", '"7"', '"19.99"', "1"]],
])("payload.v%s finds %j, and a bulk action selects the same jobs", async (condition, expected) => {
  const where = `queue:values payload.v${condition}`;
  expect((await idsWhere(where)).map((id) => valueOfJob.get(id))).toEqual(expected);
  const preview = await server.rest.post("jobs/bulk/preview", { action: "cancel", filter: whereFilter(where, 0) });
  expect(preview.json.count).toBe(expected.length);
});

it("keeps the types apart in the API's own comparison", async () => {
  const { json } = await server.rest.post("jobs/search", { queue: "values", payload_jq: ".v == 7" });
  expect(json.total).toBe(1);
});

it("finds fields and tags whose names have any characters", async () => {
  const payload = { "order-id": 1, "a.b": { 'say "hi": now': [0, { x: 2 }] }, a: { b: 3 } };
  const id = await server.rest.add("names", { payload, tags: { "app:env": "prod" } });
  const conditions = ["payload.order-id:1", String.raw`payload."a.b"."say \"hi\": now"[1].x:2`, 'tag."app:env":prod'];
  for (const where of conditions) expect(await idsWhere(where), where).toEqual([id]);
  expect(await idsWhere('payload."a.b":3')).toEqual([]);
});

it("finds the jobs between two times, including or excluding each end", async () => {
  const [times, ids]: string[][] = [[], []];
  for (let i = 0; i < 3; i++) {
    await server.advance(1000);
    ids.push(await add("times", "{}"));
    times.push((await server.rest.job(ids[i])).created_at);
  }
  expect(await idsWhere(`queue:times created>=${times[0]} created<${times[2]}`)).toEqual(ids.slice(0, 2));
  expect(await idsWhere(`queue:times created>${times[0]} created<=${times[2]}`)).toEqual(ids.slice(1));
});
