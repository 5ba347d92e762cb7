// Calls every method in the protos as an outsider, who knows the names, IDs and fencing tokens of another tenant. The
// outsider must not read that tenant's data, and must not change anything that the tenant can read.
//
// A request that is simply invalid would prove nothing, so the outsider sends requests that the server accepts from
// the owner, as far as a read or a dry run can show that. If a new method has no such request, the test fails. Add its
// object to `populate`, or its fields to `samples`.
//
// A second pass calls every method with the role `on-call`, which must never see the data in its own tenant's jobs.

import { type DescField, type DescMessage, fromJson, type JsonObject, type JsonValue } from "@bufbuild/protobuf";
import { LiveTopicSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { type Access, Caller, Names, namesOf, restExtensions, Scope } from "@corvo/transport";
import { expect, it } from "vitest";
import { accesses } from "./all-methods.js";
import { callAny, type Outcome, targetOf, walkedTransports } from "./call-any.js";
import { serve } from "./harness.js";
import type { Rest } from "./rest.js";

/** What an outsider knows about a tenant. Each kind of object that has a name has one called `name`. */
interface Known {
  name: string;
  jobIds: string[];
  otherIds: string[];
  fences: Record<string, number>;
}

const secret = "classified";
const nowhere = "http://receiver.invalid";

/** Creates an object of every kind, with `content` wherever jobs have data, and `text` wherever else users can store text. */
async function populate(rest: Rest, name: string, text: string, content = text): Promise<Known> {
  const known: Known = { name, jobIds: [], otherIds: [], fences: {} };
  const send = async (path: string, body: object = {}, method = "POST") => {
    const response = await rest.call(method, path, body);
    expect(response.status, `${path}: ${response.text}`).toBeLessThan(300);
    return response.json;
  };
  const data = { text: content };
  const add = async (options = {}): Promise<string> => {
    const { job_id } = await send("enqueue", { queue: name, payload: data, tags: { text }, ...options });
    known.jobIds.push(job_id);
    return job_id;
  };
  const start = async (options = {}) => {
    await add(options);
    const { job_id, fence } = await send("fetch", { queues: [name], timeout: 3600, worker_id: name, hostname: text });
    known.fences[job_id] = fence;
    return { job_id, fence };
  };

  await send(`limits/${name}`, { queues: [name], concurrency: 9, breaker: true }, "PUT");
  await send(`limits/${name}.unused`, { queues: [name] }, "PUT");
  const active = await start({ unique_key: name, flow: { group: text, limits: [{ name, key: text }] } });
  await send("heartbeat", { jobs: { [active.job_id]: { progress: data, checkpoint: data } } });
  await send("steps", {
    updates: [{ ...active, start: [{ name: text, kind: "run", undo: { queue: name, payload: data } }] }],
  });
  await send("steps", { updates: [{ ...active, finish: [{ name: text, run: 1, result: data }] }] });
  await send("output", { chunks: [{ ...active, entries: [{ text: content }] }] });
  await send("signals", { job_id: active.job_id, name: "unread", value: data });
  await send(`fail/${(await start({ max_retries: 1 })).job_id}`, { error: text, backtrace: text });
  await send(`ack/${(await start()).job_id}`, {
    result: data,
    artifacts: [{ name, url: `data:,${content}` }],
    usage: { cost_usd: 1, model: text },
  });
  const agent = await start({ agent: { max_iterations: 9 } });
  await send(`ack/${agent.job_id}`, { agent_status: "hold", hold_reason: text, checkpoint: data, result: data });
  const steps = [
    { name, kind: "question", wait: { question: text } },
    { name: text, kind: "call", child: { queue: name, payload: data } },
  ];
  await send("steps", { updates: [{ ...(await start()), start: steps, suspend: {} }] });
  const { batch_id } = await send("batch", { callback_queue: name, callback_payload: data });
  await add({ batch_id, parent_id: active.job_id, depends_on: [active.job_id] });
  const chained = await add({ chain: { steps: [{ queue: name }, { queue: name, payload: data }] } });

  const schedule = { name, cron: "@daily", description: text, job: { queue: name, payload: data } };
  await send("schedules", schedule);
  await send(`schedule-sets/${name}`, { schedules: [{ ...schedule, name: `${name}.declared` }] }, "PUT");
  await send("budgets", { scope: "queue", target: name, daily_usd: 100 });
  await send("budgets", { scope: "tag", target: `text:${text}`, daily_usd: 100 });
  await send("webhooks/callback-secret/set", { secret: text });
  const bulk = { action: "requeue", job_ids: known.jobIds.slice(2), note: text, spread_ms: 3_600_000 };
  await send("auth/keys", { name, role: "worker", queue_scope: name });
  const keys: { name: string; key_hash: string }[] = (await rest.get("auth/keys")).json;
  known.otherIds.push(
    batch_id,
    (await rest.get(`jobs/${chained}`)).json.chain_id,
    keys.find((key) => key.name === name)!.key_hash,
    (await send("jobs/bulk", bulk)).bulk_operation_id,
    (await rest.get(`errors?queue=${name}`)).json.groups[0].id,
    (await send("approval-policies", { name: text, queue: name })).id,
    (await send("webhooks", { url: `${nowhere}/${text}`, enabled: false })).id,
  );
  return known;
}

/**
 * Returns the values of a request's fields, by `Message.field` or by `field`. A message is filled in if its value is `true`.
 * Other fields are left out.
 */
function samples({ name, fences }: Known, id: string): Record<string, JsonValue | undefined> {
  const all = (fields: string, value: JsonValue | undefined) => fields.split(" ").map((field) => [field, value]);
  return {
    ...Object.fromEntries([
      ...all("name queue queues callback_queue target SetGroupWeightRequest.group error text q", name),
      ...["Count", "Pause", "Resume", "Clear", "Destroy"].map((verb) => [`${verb}QueuesRequest.pattern`, `${name}*`]),
      ...all("ClearQueuesRequest.confirm DestroyQueuesRequest.confirm", `${name}*`),
      ...all("id job_id job_ids bulk_ids key_hash", id),
      ...all("GetBatchRequest.batch_id SealBatchRequest.batch_id GetChainRequest.chain_id", id),
      ...all("job jobs items updates chunks entries PreviewBulkRequest.filter", true),
      ...all("count fetch_count max rate weight daily_usd completed_ms ReplayJobRequest.from", 1),
      ...all("NextRunsRequest.cron SubscribeRequest.job_ids ListAuditLogsRequest.id", undefined),
    ]),
    action: "cancel",
    allow_empty: true,
    by: "queue",
    cron: "@hourly",
    fence: fences[id],
    follow: false,
    keep: true,
    role: "reader",
    scope: "queue",
    topics: LiveTopicSchema.values.map((topic) => topic.name),
    url: nowhere,
    window_ms: 1000,
    "AwaitJobsRequest.timeout_ms": 0,
    "ChangeJobPriorityRequest.priority": "high",
    "ChangeJobRequest.priority": "high",
    "ChangeJobRequest.queue": undefined,
    "DeleteLimitRequest.name": `${name}.unused`,
    "FindJobRequest.unique_key": name,
    "GetNamespaceRateLimitRequest.name": "acme",
    "HeartbeatRequest.jobs": { [id]: { progress_json: "{}" } },
    "SetCallbackSecretRequest.secret": name,
    "SetWebhookRequest.enabled": false,
    "StepUpdate.start": [{ name: "added", kind: "STEP_KIND_RUN" }],
  };
}

const inShapeOf = (field: DescField, value: JsonValue): JsonValue =>
  field.fieldKind === "list" ? [value].flat() : value;

function fill(message: DescMessage, values: ReturnType<typeof samples>): JsonObject {
  const request: JsonObject = {};
  for (const field of message.fields) {
    const fullName = `${message.name}.${field.name}`;
    const value = values[fullName in values ? fullName : field.name];
    if (value === undefined) continue;
    request[field.name] = inShapeOf(field, field.message && value === true ? fill(field.message, values) : value);
  }
  return request;
}

/** Returns a request for each of the tenant's IDs, or only one if the method takes no ID. */
function requestsFor({ method }: Access, known: Known): JsonObject[] {
  const requests = [...known.jobIds, ...known.otherIds, known.name].map((id) => fill(method.input, samples(known, id)));
  return [...new Map(requests.map((request) => [JSON.stringify(request), request])).values()];
}

/** Yields copies of a request in which one field, at any depth, refers to something of another tenant. */
function* withOneForeignField(
  message: DescMessage,
  request: JsonObject,
  own: ReturnType<typeof samples>,
  other: Known,
  depth = 0,
): Generator<JsonObject> {
  const names = [other.name, `acme::${other.name}`];
  const jobIds = other.jobIds.slice(0, 2);
  const foreign: Record<number, string[]> = {
    [Names.queue]: names,
    [Names.chain]: other.otherIds,
    [Names.job]: jobIds,
    [Names.parent]: jobIds,
    [Names.entity]: other.otherIds,
    [Names.namespace]: ["acme"],
  };
  for (const field of message.fields) {
    if (field.fieldKind === "map" || (field.message && depth > 4)) continue;
    const inner = field.message && (([request[field.name]].flat()[0] as JsonObject) ?? fill(field.message, own));
    const values = field.message
      ? withOneForeignField(field.message, inner!, own, other, depth + 1)
      : (foreign[namesOf(field, restExtensions) ?? Names.nothing] ?? []);
    for (const value of values) yield { ...request, [field.name]: inShapeOf(field, value) };
  }
}

/** `codeq-walk.system.test.ts` covers codeQ's methods, and `access-walk.system.test.ts` those of the whole server. */
const methods = accesses.filter(
  ({ method, scope, caller }) =>
    method.parent.typeName.startsWith("corvo.") && scope !== Scope.cluster && caller !== Caller.anybody,
);
const reads = methods.filter(({ action }) => action === "read");
/** `Poll` only combines other reads with the state of the cluster. */
const readsOfTenant = reads.filter(({ scope, resource }) => scope !== Scope.none && resource !== "live");
const changes = methods.filter(({ action }) => action !== "read");

/** These fields describe the server or the request, and not the tenant's data. */
const volatileFields = /"(logIndex|durationMs|token|lastUsedAt|nextAfterSeq|lastSeq|memoryBytes)":("[^"]*"|[\d.]+),?/g;

it.each([
  { role: "admin", namespace: "umbrella", queue_scope: undefined },
  { role: "operator", namespace: "default", queue_scope: undefined },
  { role: "admin", namespace: "acme", queue_scope: "ours*" },
])("an $role of $namespace with the scope $queue_scope reaches nothing of another tenant", async (outsider) => {
  const server = await serve({ "admin-password": "open sesame", "idle-fetch-sleep": "0s" });
  const target = targetOf(server);
  const clientOf = (key: string): Rest => server.rest.with({ "x-api-key": key });
  const root = clientOf("open sesame");
  const newKey = async (key: object): Promise<string> =>
    (await root.post("auth/keys", { name: "key", role: "admin", ...key })).json.api_key;
  const send = async (key: string, access: Access, request: JsonObject): Promise<Outcome> =>
    (await callAny(target, "connect", access, key, fromJson(access.method.input, request)))!;

  await root.post("auth/roles", { name: "reader", permissions: [{ resource: "jobs", actions: ["read"] }] });
  const ownerKey = await newKey({ namespace: "acme" });
  const outsiderKey = await newKey(outsider);
  // In a shared namespace, the owner's key would also see the outsider's own changes.
  const observerKey = outsider.queue_scope ? await newKey({ namespace: "acme", queue_scope: "theirs*" }) : ownerKey;
  const theirs = await populate(clientOf(ownerKey), "theirs", secret);
  const ours = await populate(clientOf(await newKey({ namespace: outsider.namespace })), "ours", "public");
  await server.idle();

  /** Returns the requests that the server accepts. It changes nothing, so it cannot try a method without a dry run. */
  async function accepted(key: string, access: Access, known: Known): Promise<JsonObject[]> {
    const requests = requestsFor(access, known);
    const dryRun = access.method.input.field.validateOnly && { validate_only: true };
    if (access.action !== "read" && !dryRun) return requests;
    const outcomes: Outcome[] = [];
    for (const request of requests) outcomes.push(await send(key, access, { ...request, ...dryRun }));
    const found = requests.filter((_, i) => outcomes[i].code === "ok");
    if (key === ownerKey) expect.soft(found, `${access.method.name}: ${outcomes[0].said}`).not.toEqual([]);
    return found;
  }

  const attacks = new Map<Access, JsonObject[]>();
  const ownerRequests = new Map<Access, JsonObject[]>();
  for (const access of methods) {
    const stolen = await accepted(ownerKey, access, theirs);
    const prefixed = JSON.parse(JSON.stringify(stolen).replaceAll('"theirs', '"acme::theirs'));
    const [own = {}] = await accepted(outsiderKey, access, ours);
    const mixed = withOneForeignField(access.method.input, own, samples(ours, ours.jobIds[0]), theirs);
    ownerRequests.set(access, stolen);
    attacks.set(access, [...stolen, ...prefixed, ...mixed, ...(access.action === "read" ? [{}] : [])]);
  }

  async function observe(): Promise<Record<string, string>> {
    await server.idle();
    const seen: Record<string, string> = {};
    for (const access of readsOfTenant)
      for (const request of ownerRequests.get(access)!) {
        const { said } = await send(observerKey, access, request);
        seen[`${access.method.name} ${JSON.stringify(request)}`] = said.replaceAll(volatileFields, "");
      }
    return seen;
  }

  async function attack(some: Access[], hidden: string[]): Promise<void> {
    const leaks = new Set<string>();
    for (const access of some)
      for (const request of attacks.get(access)!) {
        const { said } = await send(outsiderKey, access, request);
        const leaked = hidden.find((text) => said.includes(text) && !JSON.stringify(request).includes(text));
        if (leaked !== undefined) leaks.add(`${access.method.name} shows ${leaked}`);
      }
    expect.soft([...leaks]).toEqual([]);
  }

  const before = await observe();
  expect(JSON.stringify(before)).toContain(secret);
  await attack(reads, [secret, theirs.name, ...theirs.jobIds, ...theirs.otherIds]);
  // From here on, the outsider's own objects and audit log can contain the names and IDs that it has sent.
  await attack([...changes, ...reads], [secret]);
  const after = await observe();
  for (const [read, response] of Object.entries(before)) expect.soft(after[read], read).toBe(response);
});

it("the role on-call sees no data of jobs in any response, event or export", async () => {
  const server = await serve({ "admin-password": "open sesame", "idle-fetch-sleep": "0s" });
  const target = targetOf(server);
  const root = server.rest.with({ "x-api-key": "open sesame" });
  const newKey = async (role: string): Promise<string> =>
    (await root.post("auth/keys", { name: role, role })).json.api_key;
  const known = await populate(root, "ours", "public", secret);
  await server.idle();

  /** Returns the methods that show the secret. The protocols take turns. */
  async function revealing(key: string, some: Access[]): Promise<string[]> {
    const found = new Set<string>();
    for (const [turn, access] of some.entries())
      for (const request of requestsFor(access, known))
        for (const transport of access.action === "read" ? walkedTransports(access, turn) : ["connect" as const]) {
          const { said } = (await callAny(target, transport, access, key, fromJson(access.method.input, request)))!;
          // An export is a field of bytes, which JSON has in base64.
          const exported = Buffer.from(/^{"data":"([^"]*)/.exec(said)?.[1] ?? "", "base64");
          if (said.includes(secret) || exported.includes(secret)) found.add(access.method.name);
        }
    return [...found].sort();
  }

  const all = accesses.filter(({ caller }) => caller !== Caller.anybody);
  const allReads = all.filter(({ action }) => action === "read");
  // These requests do reach the data: another role finds it in every kind of response.
  const kinds =
    "ExportJobs GetBatch GetJob GetSchedule GetTask ListEvents ListIterations ListSteps Poll ReadOutput Subscribe";
  const control = allReads.filter(({ method }) => kinds.split(" ").includes(method.name));
  expect((await revealing(await newKey("readonly"), control)).join(" ")).toBe(kinds);
  const allChanges = all.filter(({ action }) => action !== "read");
  expect(await revealing(await newKey("on-call"), [...allReads, ...allChanges])).toEqual([]);
});
