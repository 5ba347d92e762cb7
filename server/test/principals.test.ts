import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { beforeAll, expect, it } from "vitest";
import { serve, type TestServer } from "./harness.js";

let server: TestServer;
let ada: Record<string, string>;
const admin = { "x-api-key": "secret" };
beforeAll(async () => {
  server = await serve({ "admin-password": "secret" });
  ada = { "x-api-key": (await server.rest.post("auth/keys", { name: "ada", role: "operator" }, admin)).json.api_key };
});

type Event = { type: string; job_id?: string; actor?: string; data?: { schedule?: string } };
const events = async (type: string): Promise<Event[]> =>
  (await server.rest.get("cluster/events?limit=1000", admin)).json.events.filter((event: Event) => event.type === type);
const audited = async (path: string): Promise<string[]> =>
  (await server.rest.get("audit-logs?limit=1000", admin)).json.audit_logs
    .filter((row: { path: string }) => row.path === path)
    .map((row: { principal: string }) => row.principal);

it("what a bulk operation does in the background is done for who asked", async () => {
  const { json } = await server.rest.post(
    "enqueue/batch",
    { jobs: Array.from({ length: 5 }, () => ({ queue: "who" })) },
    admin,
  );
  const begun = await server.rest.post("jobs/bulk", { action: "cancel", job_ids: json.job_ids, async: true }, ada);
  const task = async () => (await server.rest.get(`bulk/${begun.json.bulk_operation_id}`, admin)).json;
  await server.idle();
  expect(await task()).toMatchObject({ status: "completed", principal: "ada" });
  expect((await events("cancelled")).map(({ job_id, actor }) => [job_id, actor])).toEqual(
    json.job_ids.map((id: string) => [id, "ada"]),
  );
  expect(await audited("/api/v1/jobs/bulk")).toEqual(["ada", "ada"]); // Its start and its result.
});

it("what the slots of a schedule add is added for who put it, whatever the request says", async () => {
  const transport = createConnectTransport({
    baseUrl: server.url,
    httpVersion: "2",
    interceptors: [
      (next) => (request) => {
        request.header.set("x-api-key", ada["x-api-key"]);
        return next(request);
      },
    ],
  });
  const schedules = createClient(ScheduleService, transport);
  await schedules.putSchedule({ name: "each", cron: "@every 1s", job: { queue: "slots" }, principal: "mallory" });
  expect((await schedules.getSchedule({ name: "each" })).schedule?.principal).toBe("ada");
  await server.advance(1000);
  const [fired] = await events("schedule_fired");
  expect([fired.data?.schedule, fired.actor]).toEqual(["each", "ada"]);
  expect((await events("enqueued")).find(({ job_id }) => job_id === fired.job_id)?.actor).toBe("ada");
  // Runs by hand belong to the caller.
  const run = await server.rest.post("schedules/each/run", {}, admin);
  expect((await events("schedule_fired")).find(({ job_id }) => job_id === run.json.job_id)?.actor).toBe("admin");
  // A schedule replaced by another caller belongs to that caller. Slots during a pause have no owner.
  await server.rest.call("PUT", "schedules/each", { cron: "@every 1h", job: { queue: "slots" } }, admin);
  expect((await server.rest.get("schedules/each", admin)).json.principal).toBe("admin");
});

it("a namespace that must exist and does not is refused, and nothing comes into being", async () => {
  const wants = (namespace: string, must = true) => ({
    ...admin,
    "x-corvo-namespace": namespace,
    ...(must ? { "x-corvo-namespace-must-exist": "1" } : {}),
  });
  const none = await server.rest.post("enqueue", { queue: "q" }, wants("acmee"));
  expect([none.status, none.json]).toEqual([
    404,
    { error: 'namespace "acmee" not found', code: "NOT_FOUND", reason: "NOT_FOUND", field: "namespace" },
  ]);
  expect((await server.rest.get("metrics", wants("acmee"))).status).toBe(404);
  expect(
    (await server.rest.get("queues", admin)).json.some(({ name }: { name: string }) => name.startsWith("acmee")),
  ).toBe(false);
  // Clients of v0.3 use a namespace that was never created. It exists from then on.
  expect((await server.rest.post("enqueue", { queue: "q" }, wants("acmee", false))).status).toBe(201);
  expect((await server.rest.get("queues", wants("acmee"))).json).toHaveLength(1);
  // One that was created, one that has a key, and one that is being created.
  expect((await server.rest.post("namespaces", { name: "made" }, wants("made"))).status).toBe(201);
  expect((await server.rest.get("queues", wants("made"))).json).toEqual([]);
  const slip = await server.rest.post("auth/keys", { name: "k", namespace: "keyedd" }, wants("default"));
  expect([slip.status, slip.json]).toEqual([
    404,
    { error: 'namespace "keyedd" not found', code: "NOT_FOUND", reason: "NOT_FOUND", field: "namespace" },
  ]);
  await server.rest.post("auth/keys", { name: "k", namespace: "keyed" }, admin);
  expect((await server.rest.post("auth/keys", { name: "l", namespace: "keyed" }, wants("default"))).status).toBe(200);
  expect((await server.rest.get("queues", wants("keyed"))).status).toBe(200);
  expect((await server.rest.get("queues", wants("default"))).status).toBe(200);
});

it("the audit log gets each background operation's result once, also across a restart", async () => {
  const first = await serve();
  const start = async (more: object): Promise<string> => {
    const job_ids = [await first.rest.add("q"), await first.rest.add("q")];
    return (await first.rest.post("jobs/bulk", { action: "hold", job_ids, ...more })).json.bulk_operation_id;
  };
  const tasks = [await start({ async: true }), await start({ spread_ms: 3_600_000 })];
  await first.idle();
  await first.stop();
  const second = await serve({}, first.dir);
  await second.advance(3_600_000);
  for (const id of tasks)
    expect((await second.rest.get(`audit-logs?subject=${id}`)).json.audit_logs).toMatchObject([
      { decision: expect.stringMatching(/completed, 2 changed, 0 skipped$/) },
      { decision: expect.stringMatching(/started$/) },
    ]);
});
