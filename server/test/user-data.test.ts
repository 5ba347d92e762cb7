// The permission `data:read`. `outsiders.system.test.ts` looks for a planted secret in the responses of all methods.

import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { isUserData, restExtensions } from "@corvo/transport";
import { beforeAll, describe, expect, it } from "vitest";
import { httpAccess } from "../src/auth/http-access.js";
import { allows, CustomRole } from "../src/auth/roles.js";
import { accesses } from "./all-methods.js";
import { AuthServer, admin, as } from "./auth-server.js";
import type { Rest } from "./rest.js";

const auth = new AuthServer();
const secret = "classified";
const data = { text: secret };
let root: Rest;
let onCall: Rest;
let dead: string;

async function clientOf(role: string, ...further: string[]): Promise<Rest> {
  const { api_key, key_hash } = (await root.post("auth/keys", { name: role, role })).json;
  for (const one of further) expect((await root.post(`auth/keys/${key_hash}/roles`, { role: one })).status).toBe(200);
  return auth.server.rest.with(as(api_key));
}

async function start(queue: string, options: object): Promise<string> {
  await root.post("enqueue", { queue, ...options });
  return (await root.post("fetch", { queues: [queue], worker_id: "worker" })).json.job_id;
}

const setRole = (name: string, resource: string, actions: string[], more = {}) =>
  root.post("auth/roles", { name, permissions: [{ resource, actions }], ...more });

beforeAll(async () => {
  root = auth.server.rest.with(admin);
  onCall = await clientOf("on-call");
  await root.post(`ack/${await start("scans", { payload: { text: "other" } })}`, {});
  dead = await start("scans", { payload: data, tags: { customer: "acme" }, max_retries: 1 });
  await root.post("heartbeat", { jobs: { [dead]: { progress: data } } });
  await root.post(`fail/${dead}`, { error: "timed out" });
  await auth.server.idle();
});

describe("the role on-call", () => {
  it("is told which of a job's fields are hidden", async () => {
    const { json, headers } = await onCall.get(`jobs/${dead}`);
    expect(json).toMatchObject({ payload: null, hidden_fields: ["payload", "progress"], tags: { customer: "acme" } });
    expect(json.errors).toMatchObject([{ error: "timed out" }]);
    expect(headers["corvo-warning"]).toContain("data:read");

    const whole = await root.get(`jobs/${dead}`);
    expect([whole.json.payload, whole.json.hidden_fields]).toEqual([data, undefined]);
  });

  it.each([
    ["jobs/search", { payload_contains: "c" }],
    ["jobs/search", { payload_jq: '.text > "a"' }],
    ["jobs/count", { filter: { payload_contains: "c" } }],
    ["jobs/count", { by: ["payload.text"] }],
    ["jobs/bulk", { action: "retry", filter: { payload_contains: "c" } }],
    ["jobs/bulk", { action: "move", filter: { queue: "scans" }, move_to_queue: "mine" }],
    ["jobs/JOB/move", { queue: "mine" }],
    ["jobs/JOB/reject", { revise: true, payload: {} }],
    ["jobs/change", { job_id: "JOB", payload: {} }],
    ["signals", { job_id: "JOB", name: "send", value: "to me" }],
    ["fetch", { queues: ["scans"], worker_id: "mine" }],
    ["enqueue", { queue: "scans", callback_url: "http://receiver.invalid" }],
    ["schedules", { name: "nightly", cron: "@daily", job: { queue: "scans" } }],
    ["webhooks", { url: "http://receiver.invalid", enabled: false }],
    ["auth/roles", { name: "mine", permissions: [{ resource: "jobs", actions: ["read"] }] }],
  ])("may not post to %s with %j", async (path, body) => {
    const { status, json } = await onCall.post(path.replace("JOB", dead), JSON.stringify(body).replace("JOB", dead));
    expect([status, json.error]).toEqual([403, expect.stringContaining("data:read is needed")]);
    // That role reads data, but may make none of these changes.
    if (!/count|search/.test(path)) expect(json.error).not.toContain("readonly");
  });

  it.each(["jobs/JOB/output?follow=false", "admin/backup", "search/fulltext?q=classified"])(
    "may not get %s",
    async (path) => {
      expect((await root.get(path.replace("JOB", dead))).status).toBe(200);
      expect((await onCall.get(path.replace("JOB", dead))).status).toBe(403);
    },
  );

  it("learns what failed jobs have in common only from their tags", async () => {
    const [{ id }] = (await onCall.get("errors")).json.groups;
    const namesFor = async (rest: Rest) =>
      (await rest.get(`errors/${id}/compare`)).json.facts.map(({ name }: { name: string }) => name);
    expect(await namesFor(root)).toEqual(["payload.text", "tags.customer"]);
    expect(await namesFor(onCall)).toEqual(["tags.customer"]);
  });

  it("gets server-sent events without the progress, although an operator gets the same events with it", async () => {
    async function eventsFor(role: string): Promise<string> {
      const headers = { ...as(await auth.newKey({ name: role, role })), "last-event-id": "1" };
      const response = await fetch(`${auth.server.url}/api/v1/events`, { headers });
      let text = "";
      for await (const part of response.body!) {
        text += Buffer.from(part).toString();
        if (text.includes("event: failed")) break;
      }
      return text;
    }
    expect(await eventsFor("operator")).toContain(secret);
    const events = await eventsFor("on-call");
    expect(events).toContain("event: progress");
    expect(events).not.toContain(secret);
  });

  it("retries a job, whose worker then gets the payload", async () => {
    const id = await start("retried", { payload: data, max_retries: 1 });
    await root.post(`fail/${id}`, { error: "timed out" });
    expect((await onCall.post(`jobs/${id}/retry`, {})).status).toBe(200);
    expect((await root.post("fetch", { queues: ["retried"], worker_id: "worker" })).json.payload).toEqual(data);
  });
});

describe("custom roles", () => {
  beforeAll(async () => {
    await setRole("reader", "jobs", ["read"]);
    await setRole("hiding", "*", ["*"], { hide_data: true });
    await setRole("see-data", "data", ["read"]);
  });

  it.each([
    [["reader"], data],
    [["hiding"], null],
    [["on-call", "reader"], null],
    [["on-call", "see-data"], data],
    [["hiding", "see-data"], data],
    [["readonly", "hiding"], data],
  ])("a key with %j gets the payload %j", async ([role, ...further], payload) => {
    const rest = await clientOf(role, ...further);
    expect((await rest.get(`jobs/${dead}`)).json.payload).toEqual(payload);
    const { capabilities } = (await rest.get("auth/whoami")).json;
    expect(capabilities).toContainEqual({ method: "", permission: "data:read", allowed: payload !== null });
  });

  it("a role that hides data cannot make a key or a role that sees it", async () => {
    const rest = await clientOf("hiding");
    expect((await rest.post("auth/keys", { name: "mine", role: "reader" })).status).toBe(403);
    const permissions = [{ resource: "*", actions: ["*"] }];
    expect((await rest.post("auth/roles", { name: "hiding", permissions })).status).toBe(403);
  });

  it("a stored role called on-call keeps exactly its own permissions", () => {
    const stored = [new CustomRole([{ resource: "fetch", actions: ["write"] }], "on-call")];
    const mayCall = (name: string) => allows(accesses.find(({ method }) => method.name === name)!, ["on-call"], stored);
    expect([mayCall("Fetch"), mayCall("RetryJob")]).toEqual([true, false]);
    expect(allows(httpAccess("/api/v1/events")!, ["on-call"], stored)).toBe(false);
  });
});

describe("the protos", () => {
  function* fieldsIn(message: DescMessage, around: DescMessage[] = []): Generator<[DescField, DescMessage[]]> {
    if (around.includes(message)) return;
    for (const field of message.fields) {
      yield [field, [...around, message]];
      if (field.message) yield* fieldsIn(field.message, [...around, message]);
    }
  }
  const reachable = (part: "input" | "output") =>
    accesses.filter(({ needsData }) => !needsData).flatMap(({ method }) => [...fieldsIn(method[part])]);

  it("mark each field with JSON as a user's data, unless it is known to be something else", () => {
    const unmarked = [...reachable("input"), ...reachable("output")]
      .filter(([field]) => field.name.endsWith("_json") && !isUserData(field, restExtensions))
      .map(([field]) => (field.name === "data_json" ? `${field.parent.name}.data_json` : field.name));
    expect([...new Set(unmarked)].sort()).toEqual([
      "SubscribeEvent.data_json", // `EventView` decides by the event's type.
      "group_role_mappings_json",
      "options_json",
      "policy_json",
      "tags_json",
    ]);
  });

  it("have a place in which a response says that a field is hidden", () => {
    const silent = reachable("output").filter(
      ([field, around]) => isUserData(field, restExtensions) && !around.some((one) => one.field.hiddenFields),
    );
    expect(silent.map(([field]) => String(field))).toEqual([]);
  });
});
