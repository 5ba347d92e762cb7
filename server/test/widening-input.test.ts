// An empty or unknown input must never make a request apply to more than its sender meant.
import { create, toBinary } from "@bufbuild/protobuf";
import { services } from "@corvo/gen/corvo/services.js";
import { BulkRequestSchema } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { accessOf, restBindings, restExtensions } from "@corvo/transport";
import { beforeAll, expect, test } from "vitest";
import { serve } from "./harness.js";
import type { Rest } from "./rest.js";

let rest: Rest;
beforeAll(async () => {
  rest = (await serve({ "admin-password": "secret" })).rest.with({ "x-api-key": "secret" });
});

const rpc = (method: string, body: object) =>
  rest.post(`/corvo.v1.${method}`, body, {
    "content-type": body instanceof Uint8Array ? "application/proto" : "application/json",
  });
const rejection = (text: string) => ({ status: 400, text: expect.stringContaining(text) });
const stateOf = async (id: string) => (await rest.get(`jobs/${id}`)).json.state;
/** The field number 999 with the value 1. */
const unknownBytes = [0xb8, 0x3e, 1];

// A newer node must be able to join an older cluster, and only `corvo dev` serves the clock.
const audited = services
  .filter(({ typeName, name }) => typeName.startsWith("corvo.v1.") && name !== "DevService")
  .flatMap(({ methods }) => methods)
  .filter((one) => one.methodKind === "unary" && accessOf(one, restExtensions).audited && one.name !== "JoinCluster");

test.each(audited)("$name rejects unknown fields in every protocol", async (method) => {
  const name = `${method.parent.name}/${method.name}`;
  expect(await rpc(name, { typo: 1 })).toMatchObject(rejection("typo is not a known field"));
  expect(await rpc(name, Uint8Array.from(unknownBytes))).toMatchObject(rejection("protobuf field 999"));
  for (const { verb, template } of restBindings(method, restExtensions)) {
    const path = template.replaceAll(/\{\w+\}/g, "x");
    expect(await rest.call(verb, path, { typo: 1 })).toMatchObject({ status: 400, json: { field: "typo" } });
    expect(await rest.call(verb, `${path}?typo=1`, {})).toMatchObject({ status: 400, json: { field: "typo" } });
  }
});

test("a misspelled field at any depth leaves a schedule set unchanged", async () => {
  const schedule = { name: "nightly", cron: "@daily", job: { queue: "q" } };
  const declare = (body: object) => rest.call("PUT", "schedule-sets/ops", body);
  expect((await declare({ Schedules: [schedule] })).status).toBe(200);
  expect((await declare({ schedule: [schedule] })).json.field).toBe("schedule");
  const nested = { name: "ops", schedules: [{ ...schedule, name: "other", job: { queue: "q", paylod: 1 } }] };
  const method = "ScheduleService/DeclareSchedules";
  expect(await declare(nested)).toMatchObject(rejection("schedules[0].job.paylod"));
  expect(await rpc(method, nested)).toMatchObject(rejection("schedules[0].job.paylod"));
  expect(await rpc(method, Uint8Array.of(0x12, 3, ...unknownBytes))).toMatchObject(rejection("field 999"));
  expect((await rest.get("schedules/nightly")).status).toBe(200);
});

test("only allow_empty lets a request empty a schedule set, in every protocol", async () => {
  const declare = (body: object | string) => rest.call("PUT", "schedule-sets/reports", body);
  await declare({ schedules: [{ name: "weekly", cron: "@weekly", job: { queue: "q" } }] });
  const method = "ScheduleService/DeclareSchedules";
  for (const body of [{}, { schedules: null }, { schedules: [] }]) {
    expect(await rpc(method, { name: "reports", ...body })).toMatchObject(rejection("allow_empty"));
    expect(await declare(body)).toMatchObject({ status: 400, json: { field: "schedules" } });
  }
  expect(await rpc(method, Uint8Array.of(0x0a, 7, ...Buffer.from("reports")))).toMatchObject(rejection("allow_empty"));
  expect((await declare({ allow_empty: true })).json.deleted).toBe(1);
});

test.each<[string, unknown]>([
  ["job_ids", []],
  ["token", ""],
  ["expected_count", null],
])("a bulk action with %s: %j does not apply to its whole filter", async (field, value) => {
  const id = await rest.add("kept");
  const request = { action: "delete", [field]: value, filter: { queue: "kept" } };
  expect(await rest.post("jobs/bulk", request)).toMatchObject({ status: 400, json: { field } });
  expect(await rest.post("jobs/bulk", JSON.stringify(request).padEnd(100_000))).toMatchObject(rejection(field));
  expect(await rpc("BulkService/Bulk", request)).toMatchObject(rejection(field));
  expect(await stateOf(id)).toBe("pending");
});

test.each([-1, 0])("an expected_count of %d does not turn off the check", async (expected_count) => {
  const id = await rest.add("counted");
  const { text } = await rest.post("jobs/bulk", { action: "delete", expected_count, filter: { queue: "counted" } });
  expect(text).toContain("expected_count");
  expect(await stateOf(id)).toBe("pending");
});

test("over RPC, where an empty condition cannot be seen, a filter needs an expected count", async () => {
  const [mine, other] = [await rest.add("mine"), await rest.add("other")];
  const send = (queue: string, expectedCount?: bigint) => {
    const request = { action: "delete", filter: { queue, state: ["pending"] }, expectedCount };
    return rpc("BulkService/Bulk", toBinary(BulkRequestSchema, create(BulkRequestSchema, request)));
  };
  expect(await send("")).toMatchObject(rejection("expected_count"));
  for (const count of [0n, 1n]) expect((await send("", count)).text).toContain("Nothing was changed");
  expect(await stateOf(mine)).toBe("pending");
  expect((await send("mine", 1n)).status).toBe(200);
  expect([await stateOf(mine), await stateOf(other)]).toEqual([undefined, "pending"]);
});

test("a retry by filter repeats no completed job unless the filter names that state", async () => {
  const id = await rest.add("receipts");
  await rest.take("receipts");
  await rest.post(`ack/${id}`, {});
  const request = { action: "retry", filter: { queue: "receipts" } };
  for (const path of ["jobs/bulk", "jobs/bulk/preview"])
    expect(await rest.post(path, request)).toMatchObject({ status: 400, json: { field: "filter.state" } });
  const { token } = (await rest.post("jobs/bulk/preview", { ...request, action: "cancel" })).json;
  expect(await rest.post("jobs/bulk", { action: "retry", token })).toMatchObject({ json: { field: "token" } });
  expect(await stateOf(id)).toBe("completed");
  const filter = { queue: "receipts", state: ["completed"] };
  expect((await rest.post("jobs/bulk", { action: "retry", filter })).json.affected).toBe(1);
});

test("a bulk filter with a misspelled state is rejected", async () => {
  const response = await rest.post("jobs/bulk", { action: "cancel", filter: { state: ["pending", "retyring"] } });
  expect(response).toMatchObject(rejection("retyring"));
});

test.each<[string, string, object?]>([
  ["POST", "queues/typo1/pause"],
  ["POST", "queues/typo2/resume"],
  ["POST", "queues/typo3/clear"],
  ["DELETE", "queues/typo4"],
  ["POST", "queues/typo5/concurrency", { max: 1 }],
  ["POST", "queues/typo6/retention", { completed_ms: 1 }],
  ["POST", "jobs/bulk", { action: "cancel", filter: { queue: "typo7" } }],
])("%s %s says that it has named no existing queue", async (verb, path, body) => {
  const { status, headers } = await rest.call(verb, path, body);
  expect([status, headers["corvo-warning"]]).toEqual([200, expect.stringMatching(/no queue "typo\d"/i)]);
});

test("the name of a schedule is not taken for that of a queue", async () => {
  const put = await rest.post("schedules", { name: "nightly", cron: "@daily", job: { queue: "reports" } });
  for (const { headers } of [put, await rest.get("schedules/nightly")])
    expect(headers["corvo-warning"]).toBeUndefined();
});

test("as in Corvo 0.3, a bulk action may have null for the selection that it does not use", async () => {
  await rest.add("old");
  const cancel = async (more: object) => (await rest.post("jobs/bulk", { action: "cancel", ...more })).json.affected;
  expect(await cancel({ job_ids: [], filter: null })).toBe(0);
  expect(await cancel({ job_ids: null, filter: { queue: "old" } })).toBe(1);
});

test("a job stays held after an approval that says no, and after a dry run in the body of a DELETE", async () => {
  const id = await rest.add("held");
  await rest.post(`jobs/${id}/hold`);
  expect(await rest.post(`jobs/${id}/approve`, { approved: false })).toMatchObject(rejection("approved"));
  expect((await rest.call("DELETE", `jobs/${id}`, { validate_only: true })).status).toBe(200);
  expect(await stateOf(id)).toBe("held");
});

test.each<[string, unknown]>([
  ["queue", ""],
  ["queue", null],
  ["state", []],
  ["tags", {}],
  ["group", ""],
  ["parent_id", ""],
  ["created_before", null],
  ["attempt_max", null],
  ["limit_key", null],
  ["hold_kind", []],
  ["waiting_step", ""],
  ["waiting_for", []],
  ["waiting_since_before", null],
  ["has_errors", false],
])("a bulk filter rejects %s: %j, but a search ignores it", async (name, value) => {
  const id = await rest.add("kept");
  const request = { action: "delete", filter: { attempt_min: 0, [name]: value } };
  const expected = rejection(`filter.${name}`);
  expect(await rest.post("jobs/bulk", request)).toMatchObject(expected);
  expect(await rest.post("jobs/bulk", JSON.stringify(request).padEnd(100_000))).toMatchObject(expected);
  expect(await rest.post("jobs/bulk/preview", request)).toMatchObject(expected);
  expect(await rpc("BulkService/Bulk", request)).toMatchObject(expected);
  expect((await rest.post("jobs/search", request.filter)).text).toContain(id);
});

test.each([
  { queue: " " },
  { state: [""] },
  { payload_jq: " " },
  { tags: { "": "" } },
  { created_before: "" },
  { limit_key: "" },
  { state: ["daed"] },
  { hold_kind: [""] },
  { hold_kind: [null] },
  { state: [null] },
  { priority: "hihg" },
  { tags: { customer: null } },
  { created_before: "0001-01-01T00:00:00Z" },
  { created_before: "1970-01-01T00:00:00Z" },
  ...["batch_id", "parent_id", "chain_id", "job_id_prefix", "error_group"].map((name) => ({ [name]: "undefined" })),
])("the blank or unknown condition %j deletes nothing", async (condition) => {
  const id = await rest.add("kept");
  await rest.post("jobs/bulk", { action: "delete", filter: { attempt_min: 0, ...condition } });
  expect(await stateOf(id)).toBe("pending");
});

test.each(["namespace", "queue_scope", "expires_at"])("no key is created with an empty %s", async (field) => {
  for (const value of ["", " ", null]) {
    const request = { name: "k", role: "admin", [field]: value };
    expect(await rest.post("auth/keys", request)).toMatchObject(rejection(field));
    expect(await rpc("AuthService/SetApiKey", request)).toMatchObject(rejection(field));
  }
  expect((await rest.get("auth/keys")).json).toEqual([]);
});

test("an empty namespace or list of events does not mean all of them", async () => {
  const bulk = { action: "delete", filter: { state: ["pending"] } };
  for (const response of [
    await rest.post("jobs/bulk", bulk, { "x-corvo-namespace": "" }),
    await rest.post("budgets", { scope: "global", daily_usd: 1, namespace: "" }),
    await rest.delete("budgets/global/*?namespace="),
    await rest.get("admin/backup?namespace="),
    await rest.post("webhooks/wh_1/redeliver", { event_ids: [] }),
  ])
    expect(response).toMatchObject(rejection("is empty"));
});

test("the single sign-on settings can be sent back with their update time, as in Corvo 0.3", async () => {
  expect((await rest.post("settings/sso", { provider: "", updated_at: "2026-01-01T00:00:00Z" })).status).toBe(200);
});

test.each([
  ["approve", "ApproveJob", "hold_id", "hold"],
  ["reject", "RejectJob", "hold_id", "hold"],
  ["retry", "RetryJob", "from_step", "cancel"],
])("%s with an empty hold ID or step does not apply to the whole job", async (route, method, field, preparation) => {
  const id = await rest.add("steps");
  await rest.post(`jobs/${id}/${preparation}`);
  const state = await stateOf(id);
  for (const value of ["", null]) {
    expect(await rest.post(`jobs/${id}/${route}`, { [field]: value })).toMatchObject({ status: 400, json: { field } });
    expect(await rpc(`JobService/${method}`, { job_id: id, [field]: value })).toMatchObject(rejection(field));
  }
  expect(await stateOf(id)).toBe(state);
});

test.each(["retry", "cancel", "hold"])("%s rejects an empty or misspelled if_state", async (route) => {
  const id = await rest.add("steps", { delay_ms: 60_000 });
  for (const if_state of [[], null, [""], ["scheduled", "failed"]]) {
    const json = { field: expect.stringContaining("if_state") };
    expect(await rest.post(`jobs/${id}/${route}`, { if_state })).toMatchObject({ status: 400, json });
  }
  expect(await stateOf(id)).toBe("scheduled");
});

test("a delete takes if_state from its query, where it cannot be empty either", async () => {
  const id = await rest.add("steps");
  for (const state of ["", "failed", "held"])
    expect((await rest.delete(`jobs/${id}?if_state=${state}`)).json.field).toContain("if_state");
  expect((await rest.delete(`jobs/${id}?if_state=held&if_state=pending`)).status).toBe(200);
});

test("an update of a key keeps the scope and the expiry that it does not mention", async () => {
  const restrictions = { queue_scope: "emails.*", expires_at: "2090-01-01T00:00:00Z" };
  const { api_key: key, key_hash } = (await rest.post("auth/keys", { name: "mailer", ...restrictions })).json;
  const update = async (changes: object) => {
    expect((await rest.post("auth/keys", { name: "mailer", key, role: "worker", ...changes })).status).toBe(200);
    return (await rest.get("auth/keys")).json.find((one: { key_hash: string }) => one.key_hash === key_hash);
  };
  const enqueue = async () => (await rest.post("enqueue", { queue: "payments" }, { "x-api-key": key })).status;
  expect((await update({ expires_at: "2091-01-01T00:00:00Z" })).queue_scope).toBe("emails.*");
  expect(await enqueue()).toBe(403);
  expect((await update({ queue_scope: "*" })).expires_at).toMatch(/^2091/);
  expect(await enqueue()).toBe(201);
});

test("an update of a key keeps its role and leaves it disabled", async () => {
  const { api_key: key, key_hash } = (await rest.post("auth/keys", { name: "leaked", role: "worker" })).json;
  const update = async (changes: object) => {
    expect((await rest.post("auth/keys", { name: "renamed", key, ...changes })).status).toBe(200);
    return (await rest.get("auth/keys")).json.find((one: { key_hash: string }) => one.key_hash === key_hash);
  };
  expect(await update({ enabled: false })).toMatchObject({ role: "worker", enabled: false });
  expect(await update({})).toMatchObject({ role: "worker", enabled: false });
  expect(await update({ enabled: true })).toMatchObject({ role: "worker", enabled: true });
});

test("an update cannot enable a key that outlasts the caller's own key", async () => {
  const { api_key: key } = (await rest.post("auth/keys", { name: "lasting", enabled: false })).json;
  const temporary = { name: "temporary", role: "admin", expires_at: "2090-01-01T00:00:00Z" };
  const headers = { "x-api-key": (await rest.post("auth/keys", temporary)).json.api_key };
  expect((await rest.post("auth/keys", { name: "lasting", key, enabled: true }, headers)).status).toBe(403);
});

test("an update of a webhook keeps its filters, and only remove_secret turns signing off", async () => {
  const set = (changes: object) => rest.post("webhooks", { id: "w", url: "https://hooks.example/", ...changes });
  const shown = async () => (await rest.get("webhooks")).json[0];
  const settings = { events: ["dead"], queues: ["mail"], retry_limit: 7 };
  expect((await set({ ...settings, secret: "" })).status).toBe(200);
  await set({ secret: "s" });
  for (const [field, value] of Object.entries({ id: "", secret: "", queues: [] }))
    expect(await set({ [field]: value })).toMatchObject({ status: 400, json: { field } });
  expect(await set({ remove_secret: true, generate_secret: true })).toMatchObject(rejection("remove_secret"));
  expect(await shown()).toMatchObject({ ...settings, has_secret: true });
  await set({ remove_secret: true, all_queues: true, enabled: false });
  const { has_secret = false, queues = [] } = await shown();
  expect([has_secret, queues]).toEqual([false, []]);
});

test("an update of a budget keeps the settings that it omits", async () => {
  const set = async (changes: object) => {
    const { json } = await rest.post("budgets", { scope: "tag", target: "a:b", ...changes });
    return json.field ?? [json.daily_usd, json.per_job_usd, json.on_exceed];
  };
  expect(await set({ per_job_usd: 1, on_exceed: "reject" })).toEqual([undefined, 1, "reject"]);
  expect(await set({ daily_usd: 5, per_job_usd: null })).toEqual([5, 1, "reject"]);
  expect(await set({ remove_per_job_usd: true })).toEqual([5, undefined, "reject"]);
  expect(await set({ remove_daily_usd: true })).toBe("daily_usd");
  expect(await set({ per_job_usd: 1, remove_per_job_usd: true })).toBe("remove_per_job_usd");
});

test("concurrent changes of a namespace's rate limits can keep each other", async () => {
  await rest.post("namespaces", { name: "limited" });
  const set = (limit: object) => rest.call("PUT", "namespaces/limited/rate-limit", { ...limit, keep_others: true });
  await Promise.all([set({ read_rps: 5 }), set({ write_rps: 7 })]);
  expect((await rest.get("namespaces/limited/rate-limit")).json).toMatchObject({ read_rps: 5, write_rps: 7 });
});

test("an RPC with validate_only in its query is not executed", async () => {
  const id = await rest.add("kept");
  const response = await rpc("JobService/DeleteJob?validate_only=true", { job_id: id });
  expect(response).toMatchObject(rejection("query parameters"));
  expect(await stateOf(id)).toBe("pending");
});

test("an empty idempotency key does not turn deduplication off", async () => {
  for (const idempotency_key of ["", null]) {
    const job = { queue: "payments", idempotency_key };
    expect(await rest.post("enqueue", job)).toMatchObject(rejection("idempotency_key"));
    expect(await rest.post("enqueue/batch", { jobs: [job] })).toMatchObject(rejection("idempotency_key"));
    expect(await rpc("WorkerService/Enqueue", job)).toMatchObject(rejection("idempotency_key"));
  }
});

test("a chain step gets a payload that is not an object", async () => {
  await rest.add("first", { chain_config: { steps: [{ queue: "first" }, { queue: "second", payload: [1, 2] }] } });
  const { job_id } = await rest.take("first", 60);
  await rest.post(`ack/${job_id}`, {});
  expect((await rest.take("second", 60)).payload).toEqual({ previous_job_id: job_id, payload: [1, 2] });
});
