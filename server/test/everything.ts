import { Rest } from "./rest.js";
import { completeStep, signal, writeSteps } from "./step-updates.js";

/** A client with a credential, for servers that require authentication. */
export class AdminRest extends Rest {
  constructor(
    port: number,
    readonly password: string,
  ) {
    super(port);
  }
  override call(method: string, path: string, body?: unknown, headers: Record<string, string> = {}) {
    return super.call(method, path, body, { "x-api-key": this.password, ...headers });
  }
}

const hour = 3_600_000;

/** Creates at least one object of every kind. Returns the IDs of the jobs by state, and the text of an API key. */
export async function fillEverything(rest: Rest): Promise<{ jobs: Record<string, string>; apiKey: string }> {
  const { jobs, post } = {
    jobs: {} as Record<string, string>,
    post: (path: string, body: unknown = {}) => done(rest, "POST", path, body),
  };
  await post("namespaces", { name: "acme" });
  await done(rest, "PUT", "namespaces/acme/rate-limit", {
    read_rps: 1000,
    read_burst: 1000,
    write_rps: 1000,
    write_burst: 1000,
  });
  await post("budgets", { scope: "queue", target: "agents", daily_usd: 50, per_job_usd: 5 });
  await post("approval-policies", { name: "expensive", queue: "reviewed", enabled: true });
  await post("webhooks", { url: "http://127.0.0.1:9/hook", events: ["dead"], enabled: false, secret: "s" });
  await post("schedules", {
    name: "nightly",
    cron: "0 3 * * *",
    timezone: "Europe/Madrid",
    job: { queue: "reports", payload: { a: 1 } },
  });
  await post("schedules", { name: "stopped", cron: "0 4 * * *", job: { queue: "reports" } });
  await post("schedules/stopped/pause");

  jobs.completed = await rest.add("mail", { payload: { n: 1, big: "9007199254740993" }, tags: { team: "a" } });
  const first = await rest.take("mail", 3600);
  await post("heartbeat", { jobs: { [first.job_id]: { progress: { current: 1, total: 2 }, checkpoint: { at: 7 } } } });
  await post(`ack/${first.job_id}`, {
    result: { sent: true },
    fence: first.fence,
    usage: { input_tokens: 5, cost_usd: 0.25, model: "m" },
  });
  jobs.dead = await rest.add("mail", { payload: { n: 2 }, max_retries: 0 });
  await post(`fail/${(await rest.take("mail", 3600)).job_id}`, { error: "no such address", backtrace: "at mail.ts:1" });
  jobs.cancelled = await rest.add("mail");
  await post(`jobs/${jobs.cancelled}/cancel`);
  jobs.active = await rest.add("work", { payload: { long: "x".repeat(5000) } });
  const { fence } = await rest.take("work", 3600);
  await completeStep(rest, { job_id: jobs.active, fence }, "large", "x".repeat(5000), { undo: { queue: "undo" } });
  await writeSteps(rest, { job_id: jobs.active, fence }, { start: [signal("paid")] });
  await post("signals", { job_id: jobs.active, name: "unread" });
  jobs.held = await rest.add("work");
  await post(`jobs/${jobs.held}/hold`);
  jobs.scheduled = await rest.add("work", { scheduled_at: new Date(Date.now() + 400 * 24 * hour).toISOString() });
  jobs.retrying = await rest.add("slow", { max_retries: 5, retry_base_delay: "1h" });
  await post(`fail/${(await rest.take("slow", 3600)).job_id}`, { error: "later" });
  jobs.pending = await rest.add("mail", { unique_key: "only", priority: "high", expire_after: "24h" });
  jobs.agent = await rest.add("agents", { agent: { max_iterations: 9 } });
  await rest.take("agents", 3600);
  await post(`ack/${jobs.agent}`, { agent_status: "continue", checkpoint: { step: 1 } });
  jobs.parent = await rest.add("family");
  jobs.child = await rest.add("family", { parent_id: jobs.parent, chain_config: { depends_on: [jobs.parent] } });
  jobs.chained = await rest.add("first", {
    chain: { steps: [{ queue: "first" }, { queue: "second", payload: { b: 2 } }] },
  });
  await post(`ack/${(await rest.take("first", 3600)).job_id}`, { result: { a: 1 } });
  const { batch_id } = await post("batch", { callback_queue: "after" });
  jobs.inBatch = await rest.add("batched", { batch_id });
  await post(`batch/${batch_id}/seal`);

  await done(rest, "PUT", "limits/tenant", { queues: ["limited"], concurrency: 1 });
  await post("limits/tenant/keys", { key: "globex", rate: 5, period_ms: hour });
  await post("limits/tenant/pause", { key: "initech" });
  const flow = { group: "acme", limits: [{ name: "tenant", key: "acme" }] };
  jobs.holdingKey = await rest.add("limited", { flow: { ...flow, sequence: { key: "order-1" } } });
  await rest.take("limited", 3600);
  jobs.limited = await rest.add("limited", { flow, time_limit_ms: hour });
  jobs.inSequence = await rest.add("limited", { flow: { sequence: { key: "order-1" } } });
  await post("queues/limited/weight", { group: "acme", weight: 3 });
  await post("queues/limited/group-depth", { max: 100 });
  await post("queues/limited/ageing", { ageing_ms: hour });

  await post("queues/work/concurrency", { max: 3 });
  await post("queues/slow/throttle", { rate: 5, window_ms: 1000 });
  await post("queues/slow/depth", { max: 1000 });
  await post("queues/mail/pause");
  await post("workers/w1/quiet");
  await post("auth/roles", { name: "mailer", permissions: [{ resource: "jobs", actions: ["read"] }] });
  const key = await post("auth/keys", { name: "ci", role: "operator", queue_scope: "mail*" });
  return { jobs, apiKey: key.api_key };
}

// biome-ignore lint/suspicious/noExplicitAny: tests read whatever came
async function done(rest: Rest, method: string, path: string, body?: unknown): Promise<any> {
  const { status, json, text } = await rest.call(method, path, body);
  if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`);
  return json;
}

const lists = [
  "queues",
  "limits",
  "limits/tenant/keys",
  "queues/limited/groups",
  "demand?queues=limited",
  "schedules",
  "budgets",
  "approval-policies",
  "webhooks",
  "namespaces",
  "namespaces/acme/rate-limit",
  "auth/keys",
  "auth/roles",
  "settings/sso",
  "batches",
  "bulk",
  "errors",
  "workers",
  "stats",
  "usage/summary",
  "billing/summary",
  "audit-logs",
];
/** Fields that depend on the time of the request. */
const volatile = new Set([
  ...["lease_expires_at", "last_used_at", "log_index", "duration_ms", "from", "to"],
  ...["in_per_second", "out_per_second", "why", "trend"],
]);

/** A response without the fields that depend on the time of the request. */
export function steady<T>(response: T): T {
  return JSON.parse(
    JSON.stringify(response, (key, value) =>
      volatile.has(key) || (key === "workers" && typeof value === "number") ? undefined : value,
    ),
  );
}

/** Reads everything that a restore brings back: every list except the events, every job with its relations, and searches. */
export async function readEverything(rest: Rest, jobs: Record<string, string>): Promise<Record<string, unknown>> {
  const all: Record<string, unknown> = {};
  for (const path of lists) all[path] = await done(rest, "GET", path);
  for (const [name, id] of Object.entries(jobs)) {
    for (const part of ["", "/children", "/dependencies", "/iterations"])
      all[`${name}${part}`] = await done(rest, "GET", `jobs/${id}${part}`);
    all[`${name}/output`] = (await rest.get(`jobs/${id}/output?follow=false`)).text;
    // A restore invalidates the cursor.
    all[`${name}/steps`] = { ...(await done(rest, "GET", `jobs/${id}/steps`)), cursor: undefined };
  }
  all.search = await done(rest, "POST", "jobs/search", { limit: 100, sort: "created_at" });
  return steady(all);
}
