import { create, toBinary } from "@bufbuild/protobuf";
import { Engine, jobMessage, type QueriedJob, type Reads } from "@corvo/engine";
import type { Job } from "@corvo/gen/corvo/v1/job_pb.js";
import { ChainSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits } from "@corvo/protocol";
import { expect, it, onTestFinished, vi } from "vitest";
import { CallLimits } from "../src/auth/call-limits.js";
import { rateLimited } from "../src/auth/token-buckets.js";
import { ReadTurns } from "../src/rpc/read-turns.js";
import { clients, serve as serveWith } from "./harness.js";
import type { Rest } from "./rest.js";
import { completeStep, discard } from "./step-updates.js";

/** Exports and imports do not use the search index. */
const serve = (flags: Record<string, string> = {}) => serveWith({ "read-view": "false", ...flags });
const unfinished = "?state=pending,active,retrying,scheduled";
const allReads = Object.getPrototypeOf(Engine.prototype) as Reads;
const exported = async (rest: Rest) => await rest.get("admin/backup?format=json");
const nested = (levels: number): unknown => JSON.parse("[".repeat(levels) + "]".repeat(levels));

async function servers(): Promise<{ source: Rest; target: Rest }> {
  const [source, target] = [await serve(), await serve()];
  onTestFinished(async () => void (await Promise.all([source.stop(), target.stop()])));
  return { source: source.rest, target: target.rest };
}

async function complete(rest: Rest, queue: string): Promise<string> {
  const { job_id } = await rest.take(queue, 60);
  await rest.post(`ack/${job_id}`, {});
  return job_id;
}

const jobsIn = async (rest: Rest, queue: string) =>
  (await exported(rest)).json.jobs.filter((job: { queue: string }) => job.queue === queue);

/** A new field of jobs needs a decision here about what an export and import do with it. */
const fates: Record<Exclude<keyof Job, `$${string}`>, "same" | "related" | "history"> = {
  ...{ stepCount: "same", parentStep: "same", awaited: "same", ending: "history", retriedAs: "history" },
  ...{ cancelCause: "history", resultError: "history", flow: "same", timeLimitMs: "same", callbackOf: "same" },
  ...{ undoCount: "history", undoneCount: "history", pointOfNoReturn: "history", undoing: "history" },
  ...{ queue: "same", state: "same", payloadJson: "same", priority: "same", tagsJson: "same", checkpointJson: "same" },
  ...{ maxRetries: "same", retryBackoff: "same", retryBaseDelayMs: "same", retryMaxDelayMs: "same", agent: "same" },
  ...{ uniqueKey: "same", callbackUrl: "same", scheduledAt: "same", expireAt: "same", creator: "history" },
  ...{ idempotencyKey: "same", stableKey: "same", chainStep: "same", chainConfigJson: "same", parentId: "same" },
  ...{ id: "related", chainId: "related", waitingFor: "related", batchId: "related" },
  ...{ attempt: "history", workerId: "history", hostname: "history", progressJson: "history", fence: "history" },
  ...{ resultJson: "history", leaseExpiresAt: "history", createdAt: "history", startedAt: "history" },
  ...{ completedAt: "history", failedAt: "history", cancelledAt: "history", errors: "history", holds: "history" },
  ...{ holdReason: "history", revisionNote: "history", revisions: "history" },
  ...{ releases: "history", releaseReason: "history", costUsd: "history" },
  ...{ scheduleId: "history", scheduleSlotAt: "history", artifacts: "history", options: "related" },
} as const;

it("everything that an enqueue can say about a job comes back, at any depth that it may have", async () => {
  const { source, target } = await servers();
  const full = {
    queue: "\u0001".repeat(255),
    payload: nested(128),
    tags: { a: "b" },
    checkpoint: nested(128),
    priority: "7",
    max_retries: 9,
    retry_backoff: "linear",
    retry_base_delay: "0s",
    retry_max_delay: "0s",
    unique_key: "only",
    idempotency_key: "once",
    unique_period: 60,
    callback_url: "https://example.com/done",
    traceparent: `00-${"1".repeat(32)}-${"2".repeat(16)}-01`,
    scheduled_at: "2100-01-01T00:00:00Z",
    expire_after: "1h",
    parent_id: "order-7",
    agent: { max_iterations: 3, max_cost_usd: 1.5, iteration_timeout: "90s" },
  };
  const options = { priority: "high", max_retries: 0, delay_ms: 5, tags: full.tags, agent: full.agent };
  const steps = [{ queue: full.queue }, { queue: "b", payload: nested(128), options }];
  await source.add(full.queue, { ...full, chain: { steps, on_failure: { queue: "f" }, on_exit: { queue: "e" } } });
  await source.add("empty", { payload: null, idempotency_key: "empty" });
  const read = vi.spyOn(allReads, "liveFrom");
  onTestFinished(() => read.mockRestore());
  const { text } = await exported(source);
  const answer = await target.post(`admin/restore${unfinished}`, text);
  expect(answer.json).toEqual({ status: "ok", restored_jobs: 2, skipped_jobs: 0, namespace: "default" });
  const again = await exported(target);
  const [before, after] = read.mock.results.map(({ value }) =>
    value.jobs.map((job: QueriedJob) =>
      Object.entries(jobMessage(job)).filter(([name]) => fates[name as keyof typeof fates] === "same"),
    ),
  );
  expect(before).toHaveLength(2);
  expect(JSON.parse(text).jobs[0].chain_config.steps[1].options).toEqual(options);
  expect(after).toEqual(before);
  const { unique_period, callback_url, traceparent } = full;
  expect(again.json.jobs[0]).toMatchObject({ unique_period, callback_url, traceparent });
});

it.each([undefined, "auto"])("an imported job still takes its worker's options (%s)", async (retry_backoff) => {
  const { source, target } = await servers();
  await source.add("pay", { retry_backoff });
  await target.post("admin/restore", (await exported(source)).text);
  const options = { max_retries: 7, retry_backoff: "fixed" };
  const job_defaults = [{ ...options, retry_base_delay: "1h", retry_max_delay: "2h" }];
  const { job_id } = (await target.post("fetch", { queues: ["pay"], worker_id: "w", job_defaults })).json;
  const delays = { retry_base_delay_ms: 3_600_000, retry_max_delay_ms: 7_200_000 };
  expect(await target.job(job_id)).toMatchObject({ ...options, ...delays });
});

it.each([unfinished, ""])("a chain goes on where it was, and each step runs once (%s)", async (query) => {
  const { source, target } = await servers();
  await source.add("c1", { chain: { steps: [{ queue: "c1" }, { queue: "c2" }, { queue: "c3" }] } });
  await complete(source, "c1");
  await target.post(`admin/restore${query}`, (await exported(source)).text);
  for (const queue of [...(query === "" ? ["c1"] : []), "c2", "c3"]) await complete(target, queue);
  const { jobs } = (await exported(target)).json;
  expect(jobs.map(({ queue, state }: Record<string, string>) => `${queue} ${state}`)).toEqual([
    ...(query === "" ? ["c1 completed"] : []),
    "c2 completed",
    "c3 completed",
  ]);
});

it("a job is imported without its dependencies once they are met, and not before", async () => {
  const { source, target } = await servers();
  const [done, deleted] = [await source.add("done"), await source.add("deleted")];
  const waiting = await source.add("waiting", { depends_on: [done, deleted] });
  await complete(source, "deleted");
  await source.delete(`jobs/${deleted}`);
  const restore = async () => (await target.post(`admin/restore${unfinished}`, (await exported(source)).text)).json;
  expect((await restore()).error).toContain(`("${waiting}") has an unmet dependency`);
  await complete(source, "done");
  expect(await restore()).toEqual({ status: "ok", restored_jobs: 1, skipped_jobs: 1, namespace: "default" });
  await complete(target, "waiting");
});

it("in a file of Corvo 0.3, a dependency is met if it has completed or the job has started", async () => {
  const { target } = await servers();
  const jobs = [
    { chain_config: { depends_on: ["done"] } },
    { chain_config: { depends_on: ["gone"] }, started_at: "2026-01-01T00:00:00Z" },
    { chain_config: { depends_on: ["done", "gone"] } },
    { id: "done", state: "completed" },
  ].map((job) => ({ queue: "q", ...job }));
  expect((await target.post("admin/restore", { jobs })).json.field).toBe("jobs[2]");
  const { json } = await target.post("admin/restore?skip_workflows=true", { jobs });
  expect(json).toMatchObject({ restored_jobs: 3, skipped_workflow_jobs: 1 });
});

it("an early step of a finished chain that runs again adds no step after an import", async () => {
  const { source, target } = await servers();
  await source.post("enqueue", { queue: "a", chain: { steps: [{ queue: "a" }, { queue: "b" }] } });
  const first = await complete(source, "a");
  await complete(source, "b");
  await source.post(`jobs/${first}/retry`, {});
  await target.post(`admin/restore${unfinished}`, (await exported(source)).json);
  await complete(target, "a");
  expect(await jobsIn(target, "b")).toEqual([]);
});

it("an imported queue gets its limits, unless it has limits of its own", async () => {
  const { source, target } = await servers();
  for (const queue of ["new", "own"]) {
    await source.add(queue);
    await source.post(`queues/${queue}/concurrency`, { max: 1 });
    await source.post(`queues/${queue}/throttle`, { rate: 5, window_ms: 60_000 });
  }
  await target.post("queues/own/concurrency", { max: 3 });
  expect((await target.post("admin/restore", (await exported(source)).json)).json.restored_jobs).toBe(2);
  await target.post("admin/restore", { jobs: [], queues: [{ name: "default::own", max_concurrency: 9 }] });
  expect((await exported(target)).json.queues).toMatchObject([
    { name: "own", max_concurrency: 3, rate_limit: 5, rate_window_ms: 60_000 },
    { name: "new", max_concurrency: 1, rate_limit: 5, rate_window_ms: 60_000 },
  ]);
});

it("after an import has stopped halfway, a second run adds only the rest", async () => {
  const { source, target } = await servers();
  await source.post("enqueue/batch", { jobs: Array(501).fill({ queue: "q" }) });
  const { text } = await exported(source);
  await target.post("queues/q/depth", { max: 500 });
  const { status, json } = await target.post("admin/restore", text);
  // Clients retry the status of a full queue, which is 429.
  expect([status, json.reason]).toEqual([409, "WRONG_STATE"]);
  expect(json.error).toMatch(/^The import stopped after it had added 500 jobs\. .*same file again.*jobs\[500\]/);
  await complete(target, "q");
  expect((await target.post("admin/restore", text)).json).toMatchObject({
    restored_jobs: 1,
    warnings: [expect.stringContaining("jobs[0] and 499 more: skipped because it was already imported")],
  });
});

it("a job keeps its stable key through any number of imports", async () => {
  const { source, target } = await servers();
  const id = await source.add("q");
  await target.post("admin/restore", (await exported(source)).text);
  await source.post("admin/restore", (await exported(target)).text);
  expect((await jobsIn(source, "q")).map(({ stable_key }: Record<string, string>) => stable_key)).toEqual([
    undefined,
    id,
  ]);
});

it("the answer says what is not imported as it was, and which job is wrong", async () => {
  const { rest, stop } = await serve();
  const jobs = [
    { expire_at: "2001-01-01T00:00:00Z" },
    { state: "held", attempt: 1, batch_id: "batch_1", agent: { iteration: 2 } },
    { parent_id: `job_${"0".repeat(25)}1`, chain_config: { steps: [{ queue: "q" }] } },
    { chain_id: "c", chain_step: -1, chain_config: { steps: [{ queue: "q" }] } },
  ].map((job) => ({ queue: "q", ...job }));
  const { json } = await rest.post("admin/restore", {
    jobs,
    queues: [{ paused: false }, { name: "q", max_concurrency: 2 }],
  });
  expect(json.restored_jobs).toBe(3);
  expect(json.warnings).toEqual(
    [
      "jobs[0]: skipped because the job has expired",
      "jobs[1]: was held or rejected, so it was imported as held and needs an approval",
      "jobs[1]: earlier attempts",
      "jobs[1]: imported without its batch",
      "jobs[1]: the agent's iteration count",
      "jobs[2]: parent_id still has the parent's old ID",
      "jobs[2]: has no chain_step",
      "jobs[3]: imported without its chain",
      "queues[1]: has a concurrency limit or a rate limit",
    ].map((start) => expect.stringContaining(start)),
  );
  for (const [wrong, field] of [
    [{ payload: nested(130) }, "jobs[4].payload"],
    [{ unique_key: "k".repeat(256) }, "jobs[4].unique_key"],
  ] as const)
    expect((await rest.post("admin/restore", { jobs: [...jobs, { queue: "q", ...wrong }] })).json.field).toBe(field);
  await stop();
});

it("each imported job counts for the rate limit, for which the import waits", async () => {
  const { rest, clock, stop } = await serve({ "admin-password": "secret" });
  const { spend } = CallLimits.prototype;
  const admin = { "x-api-key": "secret" };
  let spent = 0;
  let refusals = 0;
  const spy = vi.spyOn(CallLimits.prototype, "spend").mockImplementation(function (this: CallLimits, ...given) {
    if (spent === 10 && refusals++ < 2) {
      void clock.whenTimerIsSet(20).then(() => clock.advance(20));
      return rateLimited(1);
    }
    spent += given[2];
    return spend.apply(this, given);
  });
  onTestFinished(() => spy.mockRestore());
  const jobs = Array.from({ length: 30 }, () => ({ queue: "q" }));
  expect((await rest.post("admin/restore", { jobs }, admin)).json.restored_jobs).toBe(30);
  expect(spent).toBeGreaterThan(30);
  expect(refusals).toBe(3);
  await stop();
});

it("an export has the dead jobs that run again while it reads the archive", async () => {
  const { rest, stop } = await serve();
  const jobs = [...Array<string>(600).fill("early"), "live", "again"].map((queue) => ({ queue, max_retries: 1 }));
  const ids: string[] = (await rest.post("enqueue/batch", { jobs })).json.job_ids;
  for (const { queue } of jobs) await rest.post(`fail/${(await rest.take(queue, 60)).job_id}`, { error: "no" });
  const reads = vi.spyOn(allReads, "readArchived");
  const { next } = ReadTurns.prototype;
  const turns = vi.spyOn(ReadTurns.prototype, "next").mockImplementation(async function (this: ReadTurns, ...given) {
    if (reads.mock.calls.length > 0) {
      turns.mockRestore();
      for (const id of ids.slice(-2)) await rest.post(`jobs/${id}/retry`);
      await complete(rest, "again");
    }
    return next.apply(this, given);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const found = (await exported(rest)).json.jobs;
  expect(found.map((job: { id: string }) => job.id)).toEqual(ids);
  expect(found.slice(-2)).toMatchObject([{ state: "pending" }, { state: "completed" }]);
  await stop();
});

it("an import takes the longest and deepest documents that jobs can have", async () => {
  const [from, to] = [await serve(), await serve()];
  onTestFinished(async () => void (await Promise.all([from.stop(), to.stop()])));
  const { worker } = clients(from.url);
  const space = " ".repeat(100_000);
  const many = JSON.stringify(Object.fromEntries(Array.from({ length: 1001 }, (_, i) => [`k${i}`, 0])));
  for (const chainConfigJson of [many, `{"${"n".repeat(100_000)}"${space}:1}`])
    await worker.enqueue({ queue: "q", payloadJson: space + "1".repeat(66_000), chainConfigJson });
  await worker.enqueue({ queue: "q", idempotencyKey: "once" });
  const text = (bytes: number): string => `"${"x".repeat(bytes - 2)}"`;
  const fullChain = { steps: [{ queue: "q" }, { queue: "q", payloadJson: text(limits.chainBytesMax - 16) }] };
  expect(toBinary(ChainSchema, create(ChainSchema, fullChain))).toHaveLength(limits.chainBytesMax);
  await worker.enqueue({ queue: "q", chain: fullChain });
  const second = { queue: "second", payload: { own: "x".repeat(200_000) } };
  for (const result of [nested(128), { long: "x".repeat(200_000) }]) {
    await from.rest.add("first", { chain: { steps: [{ queue: "first" }, second] } });
    await from.rest.post(`ack/${(await from.rest.take("first", 60)).job_id}`, { result });
  }
  const { json } = await to.rest.post(`admin/restore${unfinished}`, (await exported(from.rest)).text);
  expect(json).toMatchObject({ restored_jobs: 6 });
  const payloads = async (rest: Rest) => (await jobsIn(rest, "second")).map((job: { payload: object }) => job.payload);
  expect(await payloads(to.rest)).toEqual(await payloads(from.rest));
});

it.each([1, Number.POSITIVE_INFINITY])(
  "an export has the next step of a chain that advances %d times, or says so",
  async (times) => {
    const { rest, stop } = await serve();
    const steps = Array.from({ length: 20 }, (_, step) => ({ queue: "q", payload: { step } }));
    await rest.post("enqueue", { ...steps[0], chain: { steps } });
    let advanced = 0;
    const { next } = ReadTurns.prototype;
    // The step that was read and the next one end, so the one after them is in a row that has been read.
    const turns = vi.spyOn(ReadTurns.prototype, "next").mockImplementation(async function (this: ReadTurns, ...given) {
      if (++advanced <= times) for (let i = 0; i < 2; i++) await complete(rest, "q");
      return next.apply(this, given);
    });
    onTestFinished(() => turns.mockRestore());
    const { json } = await exported(rest);
    turns.mockRestore();
    if (times === 1) expect(json.jobs).toContainEqual(expect.objectContaining({ chain_step: 2, state: "pending" }));
    expect(json.meta.incomplete).toBe(times === 1 ? undefined : true);
    await stop();
  },
);

it("the header chooses the namespace of an import, also if it says default", async () => {
  const { url, stop } = await serve();
  const namespaceWith = async (headers: Record<string, string>) => {
    const body = JSON.stringify({ namespace: "acme", jobs: [{ queue: "q" }] });
    const answer = await fetch(`${url}/api/v1/admin/restore`, { method: "POST", headers, body });
    return ((await answer.json()) as { namespace: string }).namespace;
  };
  expect([await namespaceWith({}), await namespaceWith({ "x-corvo-namespace": "default" })]).toEqual([
    "acme",
    "default",
  ]);
  await stop();
});

async function writeStep(rest: Rest, step: object): Promise<string> {
  const { job_id, fence } = await rest.take("flow", 60);
  await rest.post("steps", { updates: [{ job_id, fence, start: [{ name: "first", ...step }] }] });
  return job_id;
}

/** Each of these turns the job in the queue `flow` into a workflow. The number says how many jobs belong to it. */
const workflows: [string, number, (rest: Rest, id: string) => Promise<unknown>][] = [
  ["a step", 1, (rest) => writeStep(rest, { kind: "run" })],
  ["an unread signal", 1, (rest, job_id) => rest.post("signals", { job_id, name: "paid" })],
  ["a step's child", 2, (rest) => writeStep(rest, { kind: "call", child: { queue: "child" }, detached: true })],
  ["a finished job's step", 1, async (rest) => rest.post(`ack/${await writeStep(rest, { kind: "patch" })}`, {})],
  [
    "an undo job",
    2,
    async (rest) => {
      const lease = await rest.take("flow", 60);
      await completeStep(rest, lease, "first", 1, { undo: { queue: "undo" } });
      await discard(rest, lease, "no stock");
    },
  ],
  [
    "a step's finished child",
    2,
    (rest) => writeStep(rest, { kind: "call", child: { queue: "child" } }).then(() => complete(rest, "child")),
  ],
];

it.each(workflows)("a file with %s adds nothing, unless workflows are skipped", async (_, count, start) => {
  const { source, target } = await servers();
  // The plain jobs fill more than one command, and the paused queue would be the import's first change.
  await source.post("enqueue/batch", { jobs: Array(501).fill({ queue: "plain" }) });
  await source.post("queues/plain/pause", {});
  const id = await source.add("flow");
  await start(source, id);
  const { text } = await exported(source);
  const { status, json } = await target.post("admin/restore", text);
  expect([status, json.field]).toEqual([400, "jobs[501]"]);
  expect(json.error).toMatch(new RegExp(`${id}.*has steps or signals.*corvo restore.*--skip-workflows`));
  expect((await target.get("queues")).json).toEqual([]);
  const skipping = await target.post("admin/restore?skip_workflows=true", text);
  expect(skipping.json).toMatchObject({ restored_jobs: 501, skipped_workflow_jobs: count });
});

it.each([
  ["no limit", {}, "other", 200],
  ["a cost limit", { agent: { max_cost_usd: 5 } }, "other", 400],
  ["a budget for its queue", {}, "parent", 400],
])("the child of a job with %s is imported only if it would escape nothing", async (_, options, budgeted, status) => {
  const { source, target } = await servers();
  await source.post("budgets", { scope: "queue", target: budgeted, daily_usd: 5 });
  await source.add("parent", options);
  const { job_id, fence } = await source.take("parent", 60);
  await source.post(`jobs/${job_id}/commit`, { fence, jobs: [{ queue: "child" }] });
  const response = await target.post(`admin/restore${unfinished}`, (await exported(source)).text);
  expect(response.status).toBe(status);
  if (status === 400) expect(response.json.error).toMatch(/cost limit or a budget of its parent.*corvo restore/);
  else expect(response.json.restored_jobs).toBe(1);
});
