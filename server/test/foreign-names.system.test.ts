import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { CaptureProfileRequestSchema } from "@corvo/gen/corvo/v1/admin_pb.js";
import { methodPath, Names, namesOf, restExtensions } from "@corvo/transport";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { scaled } from "../../tools/scale.js";
import { accesses } from "./all-methods.js";
import { callAny, type Target, targetOf, walkedTransports } from "./call-any.js";
import { steady } from "./everything.js";
import type { TestServer } from "./harness.js";
import { layouts } from "./tenant-layouts.js";

/** Names and IDs of `acme` in every string field of every method, whatever the field is for: callers of other namespaces neither see nor change what they name. */
const password = "the password of the walk";
const marker = "zz-secret";
let server: TestServer;
let target: Target;
const served = new Set<string>();
const keys: Record<string, string> = {};
let jobs: string[];
let entities: string[];

const post = async (path: string, body: unknown, key = keys.acme) =>
  (await server.rest.post(path, body, { "x-api-key": key })).json;
const get = async (path: string, key = keys.acme) => (await server.rest.get(path, { "x-api-key": key })).json;

/** All that `acme` has, as it sees it. */
async function ofAcme(): Promise<unknown> {
  const lists = ["queues", "webhooks", "approval-policies", "schedules", "budgets", "workers", `batch/${entities[0]}`];
  lists.push("limits", `limits/${marker}/keys`, `queues/${marker}/groups`);
  return steady(await Promise.all([...jobs.map((id) => `jobs/${id}`), ...lists].map((path) => get(path))));
}

/** The string fields of a request, those of messages in it included. */
function texts(message: DescMessage, seen = new Set<DescMessage>()): DescField[] {
  if (seen.has(message)) return [];
  seen.add(message);
  return message.fields.flatMap((field) => {
    if (field.message !== undefined) return texts(field.message, seen);
    return field.scalar === ScalarType.STRING && namesOf(field, restExtensions) !== Names.json ? [field] : [];
  });
}

/** What makes a request good enough to be looked at, as far as one rule for all can. */
function usual(field: DescField): unknown {
  if (field.message !== undefined && ["chain", "agent", "usage", "flow", "limits"].includes(field.name)) return null;
  if (namesOf(field, restExtensions) === Names.queue) return "own";
  if (field.name === "group") return "own";
  if (field.name === "weight") return 2;
  if (field.name === "cron") return "0 0 1 1 *";
  // A profile of this length is rejected, so none is recorded.
  if (field === CaptureProfileRequestSchema.field.seconds) return 61;
  if (field.name === "timeout" || field.name === "lease_duration") return 1;
  return ["name", "error", "worker_id"].includes(field.name) ? "own" : undefined;
}

describe.each(layouts)("$name", (layout) => {
  beforeAll(async () => {
    server = await layout.serve({
      "admin-password": password,
      "rate-limit-enabled": "false",
      "idle-fetch-sleep": "0s",
    });
    target = targetOf(server);
    for (const { method } of (await get("auth/whoami", password)).capabilities) served.add(method);
    for (const [namespace, role] of Object.entries({ acme: "admin", beta: "admin", default: "operator" }))
      keys[namespace] = (await post("auth/keys", { name: namespace, role, namespace }, password)).api_key;
    const enqueue = async (more = {}): Promise<string> =>
      (await post("enqueue", { queue: marker, payload: { marker }, ...more })).job_id;
    const done = await enqueue();
    await post("fetch", { queues: [marker], worker_id: marker, timeout: 5 });
    await post(`ack/${done}`, { result: { marker } });
    const active = await enqueue();
    await post("fetch", { queues: [marker], worker_id: marker, timeout: 600 });
    await server.rest.call("PUT", `limits/${marker}`, { queues: [marker], rate: 1 }, { "x-api-key": keys.acme });
    const flow = { group: marker, limits: [{ name: marker, key: marker }], sequence: { key: marker } };
    jobs = [done, active, await enqueue({ unique_key: marker, flow })];
    entities = [(await post("batch", { callback_queue: marker, callback_payload: { marker } })).batch_id];
    entities.push((await post("webhooks", { url: `http://192.0.2.1/${marker}`, enabled: false })).id);
    entities.push((await post("approval-policies", { name: marker, queue: marker })).id);
    await post("schedules", { name: marker, cron: "0 0 1 1 *", job: { queue: marker, payload: { marker } } });
    await post("budgets", { scope: "queue", target: marker, daily_usd: 5 });
    expect([...jobs, ...entities].filter((id) => typeof id !== "string")).toEqual([]);
  });
  afterAll(() => server.stop());

  it.each(["beta", "default"])("a caller of %s learns and changes nothing", async (namespace) => {
    const before = await ofAcme();
    const [done, active, waits] = jobs;
    const [batch, ...others] = entities;
    const secrets = [done, waits, ...others, marker];
    // Only a caller of default can write full names. The access walk already tries IDs for it.
    const ids = namespace === "default" ? scaled([], [active, batch]) : [active, batch];
    const names = [...ids, `acme::${marker}`];
    let turn = 0;
    for (const access of accesses.filter(({ method }) => served.has(methodPath(method)))) {
      for (const field of texts(access.method.input)) {
        const tries = names.flatMap((name) => walkedTransports(access, turn++).map((one) => [name, one] as const));
        for (const [name, transport] of tries) {
          const fill = (one: DescField): unknown => (one === field ? name : usual(one));
          const outcome = await callAny(target, transport, access, keys[namespace], fill);
          // What callers themselves sent may come back to them, now and later.
          // EnqueueWebhook reads `acme::x` in `tags` as the tag `acme` with the value `:x`.
          const tag = `"acme":":${marker}"`;
          const sent = [`acme::${marker}`, encodeURIComponent(`acme::${marker}`), tag, tag.replaceAll('"', '\\"')];
          const said = sent.reduce((text, one) => text.replaceAll(one, ""), outcome?.said ?? "");
          const told = secrets.filter((one) => said.includes(one));
          expect([access.method.name, field.name, name, told]).toEqual([access.method.name, field.name, name, []]);
        }
      }
    }
    expect(await ofAcme()).toEqual(before);
  });
});
