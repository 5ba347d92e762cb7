import { expect, it } from "vitest";
import { serveCodeq } from "./codeq-server.js";
import { serve, type TestServer } from "./harness.js";
import { withoutSearch } from "./small-files.js";

const server = await serve();

/** The metric names that dashboards and alerts rely on. */
const names =
  `corvo_throughput_enqueued_total corvo_throughput_completed_total corvo_throughput_failed_total corvo_lifecycle_streams_open
corvo_lifecycle_streams_max corvo_lifecycle_frames_inflight corvo_lifecycle_frames_max_inflight corvo_lifecycle_frames_total
corvo_lifecycle_streams_total corvo_lifecycle_overload_total corvo_lifecycle_idle_fetch_total corvo_cluster_is_leader
corvo_sqlite_mirror_lag_updates corvo_sqlite_mirror_dropped_total corvo_raft_apply_pending corvo_raft_apply_max_pending
corvo_raft_apply_overload_total corvo_raft_fetch_overload_total corvo_raft_applied_total corvo_raft_state corvo_raft_applied_index
corvo_raft_commit_index corvo_raft_snapshot_latest_index corvo_raft_queue_time_seconds corvo_raft_apply_time_seconds corvo_queues_total
corvo_queue_jobs corvo_jobs corvo_workers_registered corvo_workers_active corvo_process_goroutines corvo_process_heap_inuse_bytes
corvo_process_stack_inuse_bytes corvo_process_gc_pause_seconds corvo_scheduler_promote_total corvo_scheduler_reclaim_total
corvo_scheduler_expire_total corvo_scheduler_purge_total corvo_scheduler_promote_errors_total corvo_scheduler_reclaim_errors_total
corvo_scheduler_expire_errors_total corvo_scheduler_purge_errors_total corvo_scheduler_last_promote_seconds
corvo_scheduler_last_reclaim_seconds corvo_scheduler_last_expire_seconds corvo_scheduler_last_purge_seconds corvo_http_requests_total
corvo_http_request_errors_total corvo_http_request_duration_seconds corvo_http_requests_in_flight corvo_rate_limit_throttled_total
corvo_metrics_errors_total corvo_queue_oldest_seconds corvo_job_waiting_seconds corvo_job_running_seconds corvo_lease_expiries_total
corvo_stale_fences_total corvo_log_sync_seconds corvo_event_loop_delay_seconds corvo_view_lag_entries corvo_disk_free_bytes corvo_disk_size_bytes corvo_accepting_jobs corvo_open_refused_total corvo_abuse_total corvo_forwarded_calls_total
process_cpu_seconds_total process_resident_memory_bytes process_start_time_seconds`.split(/\s+/);

async function scrape(server: TestServer): Promise<{ text: string; value: (series: string) => number }> {
  const { text } = await server.rest.get("metrics");
  const lines = new Map(
    text
      .split("\n")
      .map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.slice(line.lastIndexOf(" ") + 1))]),
  );
  return { text, value: (series) => lines.get(series) ?? Number.NaN };
}

it("every name is there, with help and type, and lines are well formed", async () => {
  const { text } = await scrape(server);
  for (const name of names) {
    expect(text).toContain(`# HELP ${name} `);
    expect(text).toMatch(new RegExp(`^# TYPE ${name} (counter|gauge|histogram|summary|untyped)$`, "m"));
  }
  for (const line of text.split("\n").filter((each) => each !== ""))
    expect(line).toMatch(/^(# (HELP|TYPE) |[a-z_]+(\{([a-z]+="([^"\\\n]|\\.)*",?)+\})? (NaN|[+-]?(Inf|[\d.e+-]+))$)/);
});

const abbreviations = "s|ms|us|ns|sec|b|kb|mb|gb|tb|pb|m|h|d";
const otherUnits = "minutes|hours|days|weeks|bits|(pico|nano|micro|milli|kilo|kibi|mega|giga|gibi|tera)(seconds|bytes)";

/** The rules of promlint, which `promtool check metrics` applies. */
function* lint(text: string): Generator<string> {
  const seen = new Set<string>();
  for (const [, name, type] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    if (seen.has(name)) yield `${name}: declared twice`;
    seen.add(name);
    if (!new RegExp(`^# HELP ${name} \\S`, "m").test(text)) yield `${name}: no help`;
    if (type !== "untyped" && (type === "counter") !== name.endsWith("_total")) yield `${name}: only counters: _total`;
    if (new RegExp(`_(${abbreviations}|${otherUnits})(_|$)`).test(name)) yield `${name}: seconds and bytes only`;
    if (new RegExp(`_${type}(_|$)`).test(name)) yield `${name}: type in the name`;
    if (/_(count|sum|bucket)$/.test(name)) yield `${name}: reserved end`;
    if (/[a-z][A-Z]|:/.test(name)) yield `${name}: not in snake_case`;
    const labels = text.match(new RegExp(`^${name}\\{.*$`, "gm"))?.join("\n") ?? "";
    if (type !== "summary" && labels.includes("quantile=")) yield `${name}: quantiles are those of summaries`;
    if (type !== "histogram" && /[{,]le=/.test(labels)) yield `${name}: le is the label of histograms`;
    if (/[{,]\w*[a-z][A-Z]\w*="/.test(labels)) yield `${name}: label not in snake_case`;
  }
}

it("a histogram of Corvo 0.3 has its buckets", async () => {
  const buckets = (await scrape(server)).text.matchAll(/^corvo_raft_queue_time_seconds_bucket\{le="([^"+]+)"\}/gm);
  const boundsMs = [0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000];
  expect([...buckets].map(([, seconds]) => Number(seconds) * 1000)).toEqual(boundsMs);
});

it("promlint finds nothing", async () => {
  await server.rest.add("mail");
  expect([...lint((await scrape(server)).text)]).toEqual([]);
  const wrong = '# TYPE a_ns gauge\n# HELP a_total x\n# TYPE a_total gauge\na_total{quantile="1"} 1\n';
  expect([...lint(wrong)]).toHaveLength(4);
});

it("an idle server's scheduler is not late, and disk and processor are measured", async () => {
  const { value } = await scrape(server);
  for (const task of ["promote", "reclaim", "expire"])
    expect(server.clock.nowMs() / 1000 - value(`corvo_scheduler_last_${task}_seconds`)).toBeLessThan(1);
  expect(value("corvo_disk_free_bytes")).toBeGreaterThan(0);
  expect(value("corvo_disk_size_bytes")).toBeGreaterThan(value("corvo_disk_free_bytes"));
  expect(value("process_cpu_seconds_total")).toBeGreaterThan(0);
  expect(value("corvo_accepting_jobs")).toBe(1);
  const mirror = async () => (await server.rest.get("cluster/status")).json.sqlite_mirror;
  await server.idle();
  expect(await mirror()).toMatchObject({ state: "ready", async: true, dropped: 0 });
});

it("what jobs did is counted over every path", async () => {
  const server = await serve({ "read-view": "false", "rate-limit-enabled": "true" });
  const { rest, rpc } = server;
  await rest.post("webhooks/mail", "1");
  await rpc.worker.enqueue({ queue: "mail" });
  await rpc.worker.enqueueBatch({ jobs: [{ queue: 'odd "name"\\\n' }, { queue: "mail" }] });
  const first = await rest.take("mail");
  const second = await rest.take("mail");
  await rest.post(`ack/${first.job_id}`, { fence: first.fence });
  expect((await rest.post(`ack/${second.job_id}`, { fence: second.fence + 1000 })).status).toBe(409);
  await rpc.worker.fail({ jobId: second.job_id, error: "no" });
  await rest.get("no/such/path/job_1");
  const { value, text } = await scrape(server);
  expect(value("corvo_throughput_enqueued_total")).toBe(4);
  expect(value("corvo_throughput_completed_total")).toBe(1);
  expect(value("corvo_throughput_failed_total")).toBe(1);
  expect(value("corvo_stale_fences_total")).toBe(1);
  expect(value("corvo_job_waiting_seconds_count")).toBe(2);
  expect(value("corvo_job_running_seconds_count")).toBe(2);
  expect(value('corvo_job_running_seconds_bucket{le="+Inf"}')).toBe(2);
  expect(value('corvo_queue_jobs{queue="mail",state="pending"}')).toBe(1);
  expect(value('corvo_queue_jobs{queue="mail",state="retrying"}')).toBe(1);
  expect(value('corvo_queue_jobs{queue="odd \\"name\\"\\\\\\n",state="pending"}')).toBe(1);
  expect(value('corvo_queue_oldest_seconds{queue="mail",state="pending"}')).toBeGreaterThanOrEqual(0);
  expect(value('corvo_queue_oldest_seconds{queue="mail",state="retrying"}')).toBeGreaterThanOrEqual(0);
  expect(value('corvo_jobs{state="pending"}')).toBe(2);
  expect(["cluster_is_leader", "raft_state", "workers_active"].map((name) => value(`corvo_${name}`))).toEqual([
    1, 2, 1,
  ]);
  expect(value("corvo_raft_commit_index")).toBe(value("corvo_raft_applied_index"));
  expect(value("corvo_raft_apply_time_seconds_count")).toBeGreaterThan(4);
  expect(value("corvo_log_sync_seconds_count")).toBeGreaterThan(4);
  expect(value('corvo_http_requests_total{method="POST",route="/api/v1/ack/{job_id}"}')).toBe(2);
  expect(value('corvo_http_request_errors_total{method="POST",route="/api/v1/ack/{job_id}"}')).toBe(1);
  expect(
    value('corvo_http_request_duration_seconds_count{method="POST",route="/corvo.v1.WorkerService/Enqueue"}'),
  ).toBe(1);
  expect(text).not.toContain("job_1"); // unknown paths share one route
  await server.stop();
});

it("/metrics has Corvo's series too, and only codeQ's for a scraper of codeQ without a credential", async () => {
  expect((await server.rest.get("/metrics")).text).toMatch(/^corvo_accepting_jobs 1$.*^codeq_dlq_depth/ms);
  const { rest, stop } = await serveCodeq();
  const key = "the-key-of-the-admin";
  await rest.post("auth/keys", { name: "root", role: "admin", key });
  const anonymous = await rest.get("/metrics");
  expect([anonymous.status, /^codeq_/m.test(anonymous.text), /corvo_/.test(anonymous.text)]).toEqual([
    200,
    true,
    false,
  ]);
  const scrapeWith = (credential: string) => rest.with({ authorization: `Bearer ${credential}` }).get("/metrics");
  expect((await scrapeWith(key)).text).toMatch(/^corvo_accepting_jobs 1$.*^codeq_dlq_depth/ms);
  expect((await scrapeWith("wrong")).status).toBe(401);
  await stop();
});

it("each queue has its own counters and durations, which a restart does not count again", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  await rest.add("mail");
  await rest.add("failing", { max_retries: 3, retry_backoff: "none" });
  await rest.add("crashing", { max_retries: 1 });
  await server.advance(2000);
  const job = await rest.take("mail", 60);
  await server.advance(7000);
  await rest.post(`ack/${job.job_id}`, {});
  for (let attempt = 0; attempt < 3; attempt++) {
    await rest.post(`fail/${(await rest.take("failing")).job_id}`, { error: "no" });
    await server.advance(5);
  }
  await rest.take("crashing");
  await server.advance(120_000);
  const totalsOf = async (from: TestServer, queue: string): Promise<number[]> => {
    const { value } = await scrape(from);
    const events = ["enqueued", "completed", "failed", "dead", "lease_expiries"];
    return events.map((event) => value(`corvo_queue_${event}_total{queue="${queue}"}`));
  };
  expect(await totalsOf(server, "mail")).toEqual([1, 1, 0, 0, 0]);
  expect(await totalsOf(server, "failing")).toEqual([1, 0, 3, 1, 0]);
  expect(await totalsOf(server, "crashing")).toEqual([1, 0, 1, 1, 1]);
  const { value, text } = await scrape(server);
  expect(value('corvo_queue_wait_seconds_sum{queue="mail"}')).toBe(2);
  expect(value('corvo_queue_run_seconds_sum{queue="mail"}')).toBe(7);
  expect([5, 10].map((le) => value(`corvo_queue_run_seconds_bucket{queue="mail",le="${le}"}`))).toEqual([0, 1]);
  expect(value('corvo_queue_run_seconds_count{queue="failing"}')).toBe(3);
  expect([...lint(text)]).toEqual([]);
  await server.stop();
  const restarted = await serve(withoutSearch, server.dir);
  expect(await totalsOf(restarted, "failing")).toEqual([0, 0, 0, 0, 0]);
  await restarted.stop();
});

it("the runs that a schedule skips are counted for its queue", async () => {
  const server = await serve(withoutSearch);
  await server.rest.post("schedules", { name: "beat", cron: "@every 10s", overlap: "skip", job: { queue: "mail" } });
  for (let run = 0; run < 3; run++) await server.advance(10_000);
  expect((await scrape(server)).value('corvo_queue_skipped_runs_total{queue="mail"}')).toBe(2);
  await server.stop();
});

it("a queue's latency starts when its job is due, and its workers count while they can take jobs", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  const gauges = async (): Promise<number[]> => {
    const { value } = await scrape(server);
    return ["latency_seconds", "workers", "worker_slots"].map((name) => value(`corvo_queue_${name}{queue="mail"}`));
  };
  await rest.add("mail", { delay: "1h" });
  await server.advance(3_600_000);
  await server.advance(30_000);
  expect(await gauges()).toEqual([30, 0, 0]);
  for (const worker_id of ["a", "b", "c"])
    await rest.post("heartbeat", { worker: { worker_id, hostname: "h", slots: 4, queues: ["mail"] } });
  await rest.post("workers/c/quiet");
  await rest.post("fetch", { queues: ["mail"], worker_id: "a", hostname: "h", timeout: 600 });
  expect(await gauges()).toEqual([0, 2, 8]);
  await server.advance(61_000);
  expect(await gauges()).toEqual([0, 1, 4]); // only the worker with a job is left
  await server.stop();
});

it("queues beyond the 500 oldest, and one named _other, share their series and lose no job", async () => {
  const server = await serve(withoutSearch);
  const queues = ["_other", ...Array.from({ length: 502 }, (_, i) => `q${i + 1}`)];
  await server.rest.post("enqueue/batch", { jobs: queues.map((queue) => ({ queue })) });
  const { text, value } = await scrape(server);
  expect(text.match(/^corvo_queue_enqueued_total\{/gm)).toHaveLength(500);
  expect(value('corvo_queue_enqueued_total{queue="q499"}')).toBe(1);
  expect(value('corvo_queue_enqueued_total{queue="_other"}')).toBe(4);
  expect(value('corvo_queue_jobs{queue="_other",state="pending"}')).toBe(4);
  await server.stop();
});

it("limits are reported without their keys, and demand counts only the jobs that could start", async () => {
  const server = await serve(withoutSearch);
  const { rest } = server;
  const flowOf = (key: string) => ({ flow: { group: key, limits: [{ name: "tenant", key }] } });
  for (const client of [rest, rest.with({ "x-corvo-namespace": "shop" })]) {
    await client.call("PUT", "limits/tenant", { queues: ["mail"], concurrency: 2 });
    for (const key of ["acme", "acme", "acme", "acme"]) await client.add("mail", flowOf(key));
  }
  await rest.post("fetch/batch", { queues: ["mail"], count: 9, timeout: 60 });
  await rest.post("limits/tenant/pause", { key: "initech" });
  for (const key of ["globex", "initech"]) await rest.add("mail", flowOf(key));
  await rest.add("mail");
  const { value, text } = await scrape(server);
  const ofLimit = ["pending_jobs", "units_used", "starts_total"];
  expect(ofLimit.map((name) => value(`corvo_limit_${name}{limit="tenant"}`))).toEqual([5, 2, 2]);
  expect(ofLimit.map((name) => value(`corvo_limit_${name}{limit="shop::tenant"}`))).toEqual([4, 0, 0]);
  const states = ["open", "full", "rate_limited", "paused"];
  expect(states.map((state) => value(`corvo_limit_keys{limit="tenant",state="${state}"}`))).toEqual([2, 1, 0, 1]);
  expect(["mail", "shop::mail"].map((queue) => value(`corvo_queue_demand{queue="${queue}"}`))).toEqual([4, 2]);
  expect(value('corvo_flow_rows{table="keys"}')).toBe(6);
  expect(value("corvo_flow_updates_total")).toBeGreaterThan(0);
  expect(text).not.toMatch(/acme|globex|initech/);
  expect([...lint(text)]).toEqual([]);
  await server.stop();
});

it("the age of the last backup survives a restart", async () => {
  const server = await serve(withoutSearch);
  const ageOf = async (from: TestServer) => (await scrape(from)).value("corvo_backup_age_seconds");
  await server.advance(50_000);
  expect(await ageOf(server)).toBe(50);
  await server.rest.get("admin/backup?format=archive");
  await server.advance(20_000);
  await server.rest.get("admin/backup?format=json"); // an export of jobs is not a backup
  expect(await ageOf(server)).toBe(20);
  await server.stop();
  const restarted = await serve(withoutSearch, server.dir);
  expect(await ageOf(restarted)).toBeGreaterThanOrEqual(20);
  await restarted.stop();
});

it("the log as JSON has stable keys, and neither it nor the metrics know a payload", async () => {
  const server = await serve({ "read-view": "false", "log-level": "debug" });
  const secret = "s3cr3t-payload";
  const { rest } = server;
  const id = await rest.add("mail", { payload: { secret }, tags: { secret }, unique_key: secret });
  const job = await rest.take("mail");
  await rest.post(`fail/${job.job_id}`, { error: secret, backtrace: secret });
  await rest.post("enqueue", `{"queue":"mail","payload":{"secret":"${secret}`);
  await rest.post("enqueue", { queue: "", payload: secret });
  await rest.post(`jobs/${id}/approve`, { secret }, { authorization: `Bearer ${secret}` });
  const { text } = await rest.get("metrics");
  await server.stop();
  expect([...server.lines, text].join("\n")).not.toContain(secret);
});

it("--snapshot-threshold: a snapshot is cut after so many log entries", async () => {
  const server = await serve({ "read-view": "false", "snapshot-threshold": "50" });
  for (let i = 0; i < 50; i++) await server.rest.add("mail");
  let index = 0;
  while (index === 0) index = (await scrape(server)).value("corvo_raft_snapshot_latest_index");
  expect(index).toBeLessThan(60);
  await server.stop();
});
