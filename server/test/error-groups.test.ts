// Error groups as an operator meets them: in an incident, after their jobs are gone, and across an upgrade.
import { beforeEach, expect, test } from "vitest";
import { cleanUpFromHere } from "./clean-up.js";
import { serve, type TestServer } from "./harness.js";
import { smallFiles, withoutSearch } from "./small-files.js";

beforeEach(cleanUpFromHere);

const withSearch = { ...smallFiles, "read-view": "true" };
const atLevel1 = { levels: { max: 1, neededBy: () => 1, waitMs: 0 } };
const outage = 'Mail API error: {"message":"Service unavailable"}';
const invalid = 'Mail API error: {"message":"Invalid recipient address"}';

async function kill({ rest }: TestServer, errors: string[], more: object = {}): Promise<string[]> {
  const ids: string[] = [];
  for (const error of errors) {
    ids.push(await rest.add("mail"));
    const { job_id, fence } = await rest.take("mail");
    expect((await rest.post(`fail/${job_id}`, { error, fence, final: true, ...more })).status).toBe(200);
  }
  return ids;
}

const groupsOf = async ({ rest }: TestServer) => (await rest.get("errors")).json.groups;

async function idsIn({ rest }: TestServer, group: string): Promise<string[]> {
  const { jobs } = (await rest.post("jobs/search", { error_group: group })).json;
  return jobs.map(({ id }: { id: string }) => id).sort();
}

async function overviewOf({ rest }: TestServer) {
  return (await rest.post("live", { topics: ["overview"] })).json;
}

test("errors that differ in quoted words, in their step or in their type are retried separately", async () => {
  const server = await serve(withSearch);
  const [first, bad, second] = await kill(server, [outage, invalid, outage]);
  for (const step of ["tax", "ship"])
    await kill(server, ["fetch failed"], { reason: "exhausted", failed_steps: [step] });
  for (const type of ["NotFound", "SlowDown"]) await kill(server, ["UnknownError"], { error_type: type });

  const groups = await groupsOf(server);
  expect(groups).toMatchObject([
    { error_type: "SlowDown", dead: 1 },
    { error_type: "NotFound", dead: 1 },
    { step: "ship", dead: 1 },
    { step: "tax", dead: 1 },
    { sample: invalid, dead: 1 },
    { sample: outage, dead: 2 },
  ]);
  for (const { id, dead } of groups) expect(await idsIn(server, id)).toHaveLength(dead);
  await server.rest.post("jobs/bulk", { action: "retry", filter: { error_group: groups[5].id, state: ["dead"] } });
  const states = await Promise.all([first, second, bad].map(async (id) => (await server.rest.job(id)).state));
  expect(states).toEqual(["pending", "pending", "dead"]);
});

test("the preview of a retry lists the messages of a group, and the retry can be narrowed to one", async () => {
  const server = await serve(withSearch);
  await kill(server, ["no route to\n10.0.0.1", "no route to\n10.0.0.1", "no route to\n10.0.0.12"]);
  const [{ id }] = await groupsOf(server);
  const filter = { error_group: id, state: ["dead"] };
  const { error_messages } = (await server.rest.post("jobs/bulk/preview", { action: "retry", filter })).json;
  expect(error_messages).toEqual([
    { message: "no route to 10.0.0.1", count: 2 },
    { message: "no route to 10.0.0.12", count: 1 },
  ]);
  const narrowed = { ...filter, error_message: error_messages[0].message };
  expect((await server.rest.post("jobs/bulk", { action: "retry", filter: narrowed })).json.affected).toBe(2);
  expect((await server.rest.get("audit-logs")).text).not.toContain("no route");
});

test.each([
  ["with", withSearch],
  ["without", withoutSearch],
])("the overview quotes the error of the jobs that are still dead, %s a search index", async (_, flags) => {
  const server = await serve(flags);
  await kill(server, [invalid]);
  await server.advance(10);
  const [retried] = await kill(server, [outage]);
  expect((await overviewOf(server)).conditions).toMatchObject([{ example: outage }]);
  await server.rest.post(`jobs/${retried}/retry`);
  const [, { id }] = await groupsOf(server);
  expect((await overviewOf(server)).conditions).toMatchObject([{ example: invalid, error_group: id }]);
});

test("a group quotes only jobs that exist, is not listed without any, and keeps its state for the next one", async () => {
  const server = await serve(withSearch);
  const [ada, bob] = await kill(server, ["bounced ada@example.com", "bounced bob@example.com"]);
  await server.rest.delete(`jobs/${bob}`);
  const groups = await groupsOf(server);
  expect(groups).toMatchObject([{ sample: "bounced ada@example.com", words: "bounced *", last_job_id: ada }]);
  await server.rest.delete(`jobs/${ada}`);
  expect((await server.rest.get("errors")).json).toMatchObject({ groups: [], total: 0 });
  expect(Number((await overviewOf(server)).totals.open_error_groups ?? 0)).toBe(0);

  await server.rest.post(`errors/${groups[0].id}`, { state: "muted" });
  await kill(server, ["bounced cy@example.com"]);
  expect(await groupsOf(server)).toMatchObject([{ id: groups[0].id, state: "muted", failures: 3 }]);
});

test("an error stays listed when its job goes on to fail with another one", async () => {
  const server = await serve(withSearch);
  const [id] = await kill(server, [outage]);
  await server.rest.post(`jobs/${id}/retry`);
  await server.advance(10);
  await server.rest.post(`fail/${id}`, { error: invalid, fence: (await server.rest.take("mail")).fence });
  expect(await groupsOf(server)).toMatchObject([{ sample: invalid }, { sample: outage }]);
});

test("without a search index, a group has the text of its last job for as long as that job exists", async () => {
  const server = await serve(withoutSearch);
  const ofStep = { reason: "exhausted", failed_steps: ["send"] };
  const [, bob] = await kill(server, ["bounced ada@example.com", "bounced bob@example.com"], ofStep);
  expect(await groupsOf(server)).toMatchObject([{ sample: "bounced bob@example.com", step: "send" }]);
  await server.rest.delete(`jobs/${bob}`);
  expect(await groupsOf(server)).toMatchObject([{ sample: "", words: "", dead: 2 }]);
});

test("errors from before an upgrade are regrouped, and an old group's ID selects the same jobs as before", async () => {
  const old = await serve(withSearch, undefined, atLevel1);
  const mixed = await kill(old, [outage, outage, invalid]);
  await old.advance(10);
  const invoices = await kill(old, ["template missing for invoice 17", "template missing for invoice 18"]);
  const before = await groupsOf(old);
  expect(before).toMatchObject([{ dead: 1 }, { dead: 1 }, { dead: 3, sample: invalid }]);
  const oldId = before[2].id;
  expect(await idsIn(old, oldId)).toEqual(mixed);
  const { counts } = (await old.rest.post("jobs/count", { by: ["error_group"] })).json;
  expect(counts[0]).toMatchObject({ value: oldId, count: 3 });
  await old.rest.post(`errors/${oldId}`, { state: "muted", note: "known" });
  await old.stop();

  const server = await serve(withSearch, old.dir);
  await expect
    .poll(() => server.advance(1000).then(async () => JSON.stringify(await groupsOf(server))))
    .not.toMatch(/"v1:/);
  const groups = await groupsOf(server);
  const having = (words: string) => groups.find((group: { words: string }) => group.words === words);
  expect(groups).toHaveLength(3);
  expect(having(outage)).toMatchObject({ dead: 2, state: "open" });
  expect(having(invalid)).toMatchObject({ dead: 1, state: "muted", note: "known" });
  expect(await idsIn(server, having("template missing for invoice *").id)).toEqual(invoices);
  expect(await idsIn(server, oldId)).toEqual(mixed);
  expect((await server.rest.post(`errors/${oldId}`, { state: "open" })).status).toBe(404);

  await kill(server, [outage]);
  expect((await groupsOf(server))[0]).toMatchObject({ id: having(outage).id, dead: 3 });
});

test("a group has no differences from completed jobs while no job has completed", async () => {
  const server = await serve(withSearch);
  await kill(server, [outage, outage]);
  const [{ id }] = await groupsOf(server);
  expect((await server.rest.get(`errors/${id}/compare`)).json).toMatchObject({ facts: [], failed: 2, completed: 0 });
});

test("a preview and a dry run count only the jobs that a retry then changes", async () => {
  const server = await serve(withSearch);
  const [replaced, plain] = await kill(server, [outage, outage]);
  expect((await server.rest.post(`jobs/${replaced}/retry`, { as_new: true })).status).toBe(200);
  const request = { action: "retry", filter: { state: ["dead"] } };
  const post = async (path: string, more = {}) => (await server.rest.post(path, { ...request, ...more })).json;
  expect(await post("jobs/bulk/preview")).toMatchObject({ count: 2, eligible: 1, sample: [plain, replaced] });
  const outcome = { affected: 1, skipped: { wrong_state: 1 } };
  expect(await post("jobs/bulk", { validate_only: true })).toMatchObject(outcome);
  expect(await post("jobs/bulk")).toMatchObject(outcome);
});
