// Fills a server with data that uses every feature. When you add a table or a command to the engine, use it here.
// releases.system.test.ts finishes the jobs, and has to work for the recordings of earlier releases too.
import { writeFileSync } from "node:fs";
import { Undelete } from "@corvo/server";
import { awsClient } from "../../server/test/aws-client.js";
import type { TestServer } from "../../server/test/harness.js";
import { jobIdOf, TestQueue } from "../../server/test/sqs-queue.js";
import { Api } from "./api.js";
import { adminPassword } from "./recordings.js";
import { hourMs, large, withWorker } from "./workflows.js";

/** What a test needs to know about a recording. */
export interface Scenario {
  /** The IDs of the jobs in the namespace `default`, by a name that says what is special about them. */
  jobs: Record<string, string>;
  /** The leases of the running jobs. */
  leases: { job_id: string; fence: number }[];
  /** An API key of the namespace `acme`. */
  tenantKey: string;
  /** The reads that show the data. See `describe`. */
  paths: string[];
}

/** `scratchFile` is a path for a temporary backup. */
export async function fill(server: TestServer, scratchFile: string): Promise<Scenario> {
  const api = new Api(server);
  const scenario: Scenario = { jobs: {}, leases: [], tenantKey: "", paths: [] };
  await addAccess(api, scenario);
  await addSettings(api, scenario);
  await addUndeletedJobs(api, scenario, scratchFile);
  await addWorkflows(api, scenario);
  await addFinishedJobs(api, scenario);
  await addLinkedJobs(api, scenario);
  await addWaitingJobs(api, scenario);
  await addSqsMessages(api, scenario);
  await addRunningJobs(api, scenario);
  for (const id of Object.values(scenario.jobs)) scenario.paths.push(`jobs/${id}`, `jobs/${id}/steps`);
  return scenario;
}

async function addAccess(api: Api, scenario: Scenario): Promise<void> {
  await api.post("namespaces", { name: "acme" });
  await api.put("namespaces/acme/rate-limit", { read_rps: 900, read_burst: 900, write_rps: 900, write_burst: 900 });
  await api.post("auth/roles", { name: "painter", permissions: [{ resource: "queues", actions: ["read", "pause"] }] });
  const permissions = [{ resource: "jobs", actions: ["read"] }];
  await api.post("auth/roles", { name: "support", permissions, hide_data: true });
  const key = await api.post("auth/keys", { name: "acme-app", namespace: "acme", role: "app" });
  await api.post(`auth/keys/${key.key_hash}/roles`, { role: "painter" });
  await api.post(`auth/keys/${key.key_hash}/sqs-credentials`, {});
  await api.post("auth/keys", { name: "scoped", role: "worker", queue_scope: "mail.*" });
  const { rest, url } = api.server;
  const ofBrowser = { "Content-Type": "application/json", Origin: url };
  const session = await rest.post("auth/session", { key: adminPassword }, ofBrowser);
  await rest.call("DELETE", "auth/session", undefined, {
    ...ofBrowser,
    Cookie: session.headers["set-cookie"]![0].split(";")[0],
  });
  const job = await new Api(api.server, "acme").add("tenant", { payload: large });
  scenario.tenantKey = key.api_key;
  scenario.paths.push("namespaces", "auth/roles", "auth/keys", `acme jobs/${job}`);
}

async function addSettings(api: Api, { paths }: Scenario): Promise<void> {
  // Nothing listens on this port, so the deliveries stay in the outbox.
  await api.post("webhooks", { url: "http://localhost:9/hook", events: ["dead"], secret: "s", all_namespaces: true });
  await api.post("webhooks/callback-secret/set", { secret: "a-secret-for-the-recorded-callbacks" });
  await api.post("/v1/codeq/workers/subscriptions", { callbackUrl: "http://localhost:9/jobs", eventTypes: ["unused"] });
  await api.post("approval-policies", { name: "reviews", queue: "reviewed" });
  await api.post("budgets", { scope: "queue", target: "costly", daily_usd: 1, on_exceed: "hold" });
  await api.post("budgets", { scope: "global", daily_usd: 1000 });
  await api.put("limits/customer", { queues: ["limited"], concurrency: 1, rate: 1, period_ms: 60_000 });
  await api.post("limits/customer/keys", { key: "large", concurrency: 5 });
  await api.post("queues/limited/weight", { group: "acme", weight: 3 });
  await api.post("queues/plain/concurrency", { max: 5 });
  await api.post("queues/plain/throttle", { rate: 100, window_ms: 1000 });
  await api.post("queues/plain/retention", { completed_ms: 1000 * hourMs });
  await api.post("queues/plain/text-index", { enabled: true });
  await api.post("queues/-/patterns/paused.*/pause");
  await api.put("schedules/yearly", { cron: "0 9 1 1 *", timezone: "Europe/Lisbon", job: { queue: "cron" } });
  await api.put("schedules/hourly", { cron: "@every 1h", job: { queue: "hourly" } });
  await api.put("schedule-sets/app", { schedules: [{ name: "weekly", cron: "@every 168h", job: { queue: "cron" } }] });
  paths.push("webhooks", "approval-policies", "budgets", "limits", "schedules", "queues");
}

async function addWorkflows(api: Api, { jobs }: Scenario): Promise<void> {
  const start = async (queue: string, openStep?: string, state = "waiting"): Promise<void> => {
    jobs[queue] = await api.add(queue);
    await api.until(jobs[queue], state, openStep);
  };
  async function startAll(): Promise<void> {
    await start("order", "cooling-off");
    await api.post("signals", { job_id: jobs.order, name: "early", value: "unread" });
    await start("invoice", "paid");
    await start("article", "review", "held");
    await start("trip", "wait-for-flights");
    await start("parcel", undefined, "parked");

    await start("rental", "pick-up");
    await api.post(`jobs/${jobs.rental}/cancel`);
    await api.until(jobs.rental, "rolling_back");
    const { steps } = await api.get(`jobs/${jobs.rental}/steps`);
    jobs.refund = steps.find((step: { name: string }) => step.name === "reserve").undos[0].job_id;
    await api.until(jobs.refund, "waiting", "settlement");

    await start("report");
    const calls: Record<string, string>[] = (await api.get(`jobs/${jobs.report}/steps`)).steps;
    [jobs.quickPart, jobs.slowPart] = calls.flatMap((call) => call.child_job_id ?? []).sort();
    await api.until(jobs.quickPart, "completed");
    await api.until(jobs.slowPart, "waiting", "rest");

    await start("reminder", "pause");
    await api.post(`jobs/${jobs.reminder}/cancel`, { force: true });
    await api.until(jobs.reminder, "cancelled");
  }
  await withWorker(api.server.url, startAll, { hasOutage: true });
  jobs.newReminder = (await api.post(`jobs/${jobs.reminder}/retry`, { as_new: true })).new_job_id;
}

async function addFinishedJobs(api: Api, { jobs, paths }: Scenario): Promise<void> {
  jobs.completed = await api.add("plain", { payload: large, tags: { tenant: "acme" }, idempotency_key: "once" });
  const lease = await api.take("plain");
  await api.post("output", { chunks: [{ ...lease, entries: [{ kind: "log", text: "Done" }] }] });
  await api.post(`ack/${jobs.completed}`, { result: large, usage: { cost_usd: 0.5, model: "small" } });
  jobs.dead = await api.add("plain", { max_retries: 1 });
  await api.take("plain");
  await api.post(`fail/${jobs.dead}`, { error: "card declined", backtrace: large });
  jobs.cancelled = await api.add("plain");
  await api.post("jobs/bulk", { action: "cancel", job_ids: [jobs.cancelled], async: true });
  const deleted = await api.add("plain");
  await api.take("plain");
  await api.post(`ack/${deleted}`);
  await api.call("DELETE", `jobs/${deleted}`);
  await api.post("schedules/yearly/run");
  jobs.fromSchedule = (await api.take("cron"))!.job_id;
  await api.post(`ack/${jobs.fromSchedule}`);
  paths.push("errors", "bulk");
}

async function addLinkedJobs(api: Api, { jobs, paths }: Scenario): Promise<void> {
  const batch = { jobs: [{ queue: "linked" }, { queue: "linked" }], batch: { callback_queue: "callbacks" } };
  [jobs.firstOfBatch, jobs.lastOfBatch] = (await api.post("enqueue/batch", batch)).job_ids;
  await api.take("linked");
  await api.post(`ack/${jobs.firstOfBatch}`);
  const steps = ["chain-start", "linked", "chain-end"].map((queue) => ({ queue }));
  jobs.chain = await api.add("chain-start", { chain: { steps } });
  await api.take("chain-start");
  await api.post(`ack/${jobs.chain}`);
  jobs.dependent = await api.add("linked", { depends_on: [jobs.lastOfBatch] });
  jobs.child = await api.add("linked", { parent_id: jobs.dependent });
  jobs.firstInSequence = await api.add("linked", { flow: { sequence: { key: "account-7" } } });
  jobs.secondInSequence = await api.add("linked", { flow: { sequence: { key: "account-7" } } });
  const { chain_id } = await api.get(`jobs/${jobs.chain}`);
  paths.push("batches", `chains/${chain_id}`, `jobs/${jobs.dependent}/dependencies`);
}

async function addWaitingJobs(api: Api, { jobs }: Scenario): Promise<void> {
  jobs.retrying = await api.add("plain", { retry_base_delay: "10m", retry_max_delay: "10m" });
  await api.take("plain");
  await api.post(`fail/${jobs.retrying}`, { error: "timeout" });
  const options = { payload: large, priority: "high", expire_after: "100h", time_limit_ms: hourMs };
  jobs.pending = await api.add("plain", { ...options, unique_key: "only", unique_period: 36_000 });
  jobs.delayed = await api.add("plain", { delay_ms: hourMs, callback_url: "http://localhost:9/done" });
  const envelope = { codecs: [{ name: "encryption", key_id: "acme-1" }], data: "c2VjcmV0" };
  jobs.encoded = await api.add("encoded", { encoded_payload: envelope });
  jobs.changed = await api.add("plain");
  await api.post("jobs/change", { job_id: jobs.changed, delay_ms: hourMs, priority: "low", payload: large });
  jobs.held = await api.add("plain");
  await api.post(`jobs/${jobs.held}/hold`, { note: "looks odd" });
  jobs.paused = await api.add("paused.mail");

  jobs.handedBack = await api.add("redeployed");
  const { job_id, fence } = await api.post("fetch", { queues: ["redeployed"], worker_id: "outdated", timeout: 60 });
  await api.post("steps", { updates: [{ job_id, fence, start: [{ name: "scan", kind: "run" }] }] });
  await api.post("steps", { updates: [{ job_id, fence, finish: [{ name: "scan", run: 1, result: "clean" }] }] });
  await api.post(`release/${job_id}`, { fence, unknown_history: true, reason: "the step scan is unknown" });

  jobs.agent = await api.add("agents", { agent: { max_iterations: 5, max_cost_usd: 2 } });
  await api.take("agents");
  await api.post(`ack/${jobs.agent}`, { agent_status: "continue", checkpoint: { turn: 1 }, usage: { cost_usd: 0.1 } });
  jobs.expensive = await api.add("costly");
  await api.take("costly");
  await api.post(`ack/${jobs.expensive}`, { usage: { cost_usd: 2 } });
  jobs.overBudget = await api.add("costly");
  await api.take("costly");

  const flow = { group: "acme", limits: [{ name: "customer", key: "acme" }] };
  jobs.withinLimit = await api.add("limited", { flow });
  jobs.overLimit = await api.add("limited", { flow });
  await api.take("limited");
  await api.post(`ack/${jobs.withinLimit}`);

  await api.put("limits/provider", { queues: ["outage"], breaker: true, breaker_failures: 1 });
  jobs.tripping = await api.add("outage");
  await api.take("outage");
  await api.post(`fail/${jobs.tripping}`, { error: "connection refused" });
}

/** Leaves a dead letter and a message in flight. They are not in `jobs`, because no worker finishes them. */
async function addSqsMessages(api: Api, { paths }: Scenario): Promise<void> {
  const { key_hash } = await api.post("auth/keys", { name: "sqs", role: "operator" });
  const issued = await api.post(`auth/keys/${key_hash}/sqs-credentials`);
  const sqs = awsClient(api.server.url, {
    accessKeyId: issued.access_key_id,
    secretAccessKey: issued.secret_access_key,
  });
  const dead = await TestQueue.create(sqs, { FifoQueue: "true" });
  const settings = { FifoQueue: "true", ContentBasedDeduplication: "true", RedrivePolicy: dead.asTarget(1) };
  const queue = await TestQueue.create(sqs, settings);
  await sqs.purgeQueue({ QueueUrl: queue.QueueUrl });
  const MessageAttributes = { type: { DataType: "String", StringValue: "Order" } };
  for (const body of ["<deleted/>", "<poison/>", '{ "in" :"flight"}'])
    paths.push(
      `jobs/${jobIdOf(await queue.send(body, { MessageGroupId: body.replaceAll(" ", ""), MessageAttributes }))}`,
    );
  const [deleted, poison] = await queue.receive({ VisibilityTimeout: 3600 });
  await queue.delete(deleted);
  await queue.hide(poison, 0);
  await queue.receive();
}

async function addRunningJobs(api: Api, { jobs, leases }: Scenario): Promise<void> {
  jobs.active = await api.add("running", { checkpoint: { page: large } });
  const { job_id, fence } = await api.post("fetch", { queues: ["running"], worker_id: "w1", timeout: 60 });
  const lease = { job_id, fence };
  leases.push(lease);
  await api.post("output", { chunks: [{ ...lease, entries: Array(5).fill({ kind: "log", text: large }) }] });
  await api.post("steps", { updates: [{ ...lease, start: [{ name: "ask-model", kind: "run", reserve_usd: 0.5 }] }] });
  jobs.stopping = await api.add("running");
  await api.post("fetch", { queues: ["running"], worker_id: "w2", timeout: 60, stop_grace_ms: 60_000 });
  await api.post(`jobs/${jobs.stopping}/cancel`);
  const slowly = [await api.add("linked"), await api.add("linked")];
  await api.post("jobs/bulk", { action: "cancel", job_ids: slowly, spread_ms: hourMs });
  await api.post("workers/w1/quiet");
}

/** Deletes a parent and its child, and brings both back, so that they are held. */
async function addUndeletedJobs(api: Api, { jobs }: Scenario, backupFile: string): Promise<void> {
  jobs.undeleted = await api.add("mistake");
  const start = [{ name: "child", kind: "call", child: { queue: "mistake.child", payload: {} } }];
  await api.post("steps", { updates: [{ ...(await api.take("mistake")), start, suspend: { count: 1 } }] });
  writeFileSync(backupFile, await api.download("admin/backup?format=archive"));
  for (const queue of ["mistake.child", "mistake"]) await api.post(`queues/${queue}/pause`);
  const [{ child_job_id: child }] = (await api.get(`jobs/${jobs.undeleted}/steps`)).steps;
  for (const id of [child, jobs.undeleted]) await api.call("DELETE", `jobs/${id}?force=true`);
  const found = await api.post("admin/missing-jobs");
  const undelete = await Undelete.read(backupFile, {
    live: {
      clusterId: found.cluster_id,
      formerClusterIds: [],
      shardLogIndexes: found.shard_log_indexes,
      findMissing: async (_namespace, copies) => ({ missing: [...copies.keys()], expired: [] }),
      async sendCopies(_namespace, copies) {
        const sent = await api.post("admin/undelete", { copies: copies.map((c) => Buffer.from(c).toString("base64")) });
        return { handled: sent.handled, jobs: [] };
      },
    },
    selection: { namespace: "default", queues: [], ids: [jobs.undeleted, child], states: [] },
    signal: new AbortController().signal,
    onProgress() {},
  });
  await undelete.send(() => {}).finally(() => undelete.close());
  for (const queue of ["mistake.child", "mistake"]) await api.post(`queues/${queue}/resume`);
}
