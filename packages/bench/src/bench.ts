// The load test behind `corvo bench`: its settings and presets, its phases, and the report that it saves and compares.
import { readFileSync } from "node:fs";
import { type Measured, payloadOf, type StreamLoad, streamLoad, type Target } from "./loads.js";
import { machine } from "./machine.js";
import { restBatchLoad } from "./rest-load.js";
import { fetchText, type RuntimeFacts, runtimeFacts } from "./server-process.js";
import { commit, saveReport } from "./table.js";
import { atLeader, namespacePerShard } from "./targets.js";

/** The settings of `corvo bench`. */
export interface BenchOptions {
  server: string;
  apiKey: string;
  /** The namespace that gets all of the load. If it is empty, that of the API key does, or one in each shard. */
  namespace: string;
  /** A phase fails when the server has confirmed no job for this long, not counting simulated work. */
  stallMs: number;
  protocol: "rpc" | "http" | "matrix";
  jobs: number;
  concurrency: number;
  workers: number;
  workerQueues: boolean;
  repeats: number;
  repeatPauseMs: number;
  queue: string;
  enqueueBatchSize: number;
  fetchBatchSize: number;
  ackBatchSize: number;
  workDurationMs: number;
  /** The size of each payload in bytes. A size of 2 gives the payload `{}`. */
  payloadBytes: number;
  combined: boolean;
  preset: "" | "single-node" | "cluster" | "failure";
  save: string;
  compare: string;
  /** A saved report to compare with, without measuring. */
  compareWith: string;
  print: (line: string) => void;
}

export interface PhaseReport {
  ops_per_sec: number;
  p50_us: number;
  p90_us: number;
  p99_us: number;
  min_us: number;
  max_us: number;
  stddev_us: number;
  cv_pct: number;
  completed: number;
  errors: number;
  server_cpu_pct?: number;
  server_rss_mb?: number;
  server_gc_p99_us?: number;
}

export interface BenchReport {
  timestamp: string;
  commit: string;
  machine: { os: string; arch: string; cpus: number; memory_gb: number; hostname: string };
  server?: { mode: string; nodes: number; shards?: number; raft_store?: string; durable: boolean };
  preset?: string;
  config: Record<string, unknown>;
  enqueue?: PhaseReport;
  lifecycle?: PhaseReport;
  combined?: PhaseReport;
}

const presets: Record<string, Partial<BenchOptions>> = {
  "single-node": { jobs: 10_000, concurrency: 10, workers: 1 },
  cluster: { jobs: 50_000, concurrency: 50, workers: 5, workerQueues: true },
  failure: { jobs: 10_000, concurrency: 20, workers: 3, workDurationMs: 5 },
};

/** Returns the settings of a preset. Flags that the user passes override them. */
export function presetValues(name: string): Partial<BenchOptions> {
  return presets[name] ?? {};
}

/**
 * Runs the phases against a server and prints the results. Rejects if the server is not reachable or jobs were not
 * confirmed.
 */
export async function bench(options: BenchOptions): Promise<BenchReport> {
  // reports a wrong name before minutes of measuring
  const baseline = options.compare === "" ? undefined : readBenchReport(options.compare);
  const target: Target = {
    url: options.server.replace(/\/$/, ""),
    headers: {
      ...(options.apiKey && { "x-api-key": options.apiKey }),
      ...(options.namespace && { "x-corvo-namespace": options.namespace }),
    },
  };
  const health = await fetchText(`${target.url}/healthz`).catch((cause: Error) => {
    throw new Error(`cannot reach ${target.url}: ${cause.message}`);
  });
  if (health.status !== 200) throw new Error(`${target.url}/healthz answered ${health.status}`);
  const status = await clusterStatus(target);
  const report: BenchReport = {
    timestamp: new Date().toISOString(),
    commit: commit(),
    machine: machine(),
    config: config(options),
    ...(status && { server: serverFacts(status) }),
  };
  if (options.preset !== "") report.preset = options.preset;
  options.print(
    `server ${target.url}  jobs ${options.jobs}  concurrency ${options.concurrency}  workers ${options.workers}  payload ${payloadOf(options.payloadBytes).length} B`,
  );
  const namespaces = await namespacesToLoad(target, status, options);
  for (const protocol of options.protocol === "matrix" ? (["rpc", "http"] as const) : ([options.protocol] as const)) {
    const rates: number[] = [];
    const tails: number[] = [];
    for (let repeat = 0; repeat < options.repeats; repeat++) {
      if (repeat > 0 && options.repeatPauseMs > 0)
        await new Promise((resolve) => setTimeout(resolve, options.repeatPauseMs));
      const targets = await Promise.all(namespaces.map(atLeader));
      for (const one of targets) await clear(one, options);
      const last = await once(targets, options, protocol, report);
      rates.push(last.ops_per_sec);
      tails.push(last.p99_us);
    }
    if (options.repeats > 1) {
      options.print(
        `${protocol}: ops/sec median ${at(rates, 0.5)}, p90 ${at(rates, 0.9)}; p99 median ${at(tails, 0.5)} µs, p90 ${at(tails, 0.9)} µs`,
      );
    }
  }
  if (options.save !== "") saveReport(options.save, report);
  if (baseline) options.print(compareBench(baseline, report));
  return report;
}

/** Only admins get the list of shards, and only they can create namespaces and choose among them. */
async function namespacesToLoad(
  target: Target,
  status: ClusterStatus | undefined,
  { namespace, print }: BenchOptions,
): Promise<Target[]> {
  const shards = status?.shards ?? 1;
  if (shards <= 1 || namespace !== "") return [target];
  if (!status?.groups?.length) {
    print(
      `Only one of the ${shards} shards gets load: that of your key's namespace. An admin's key loads all of them.`,
    );
    return [target];
  }
  print(`The load is divided among the namespaces bench-0 to bench-${shards - 1}, one in each shard.`);
  return await namespacePerShard(target, shards);
}

/** The figures about the server's process are those of the first target's node. */
async function once(
  targets: readonly Target[],
  options: BenchOptions,
  protocol: "rpc" | "http",
  report: BenchReport,
): Promise<PhaseReport> {
  const payload = payloadOf(options.payloadBytes);
  const load: StreamLoad = {
    jobs: options.jobs,
    ms: Number.POSITIVE_INFINITY,
    stallMs: options.stallMs + options.workDurationMs * Math.max(options.fetchBatchSize, options.ackBatchSize),
    streams: options.concurrency,
    streamsPerConnection: 200,
    queue: options.queue,
    payload,
    enqueue: options.enqueueBatchSize,
    fetch: 0,
    leaseSeconds: 30,
    count: "enqueue",
    workDurationMs: 0,
  };
  const adding = { ...load };
  const working: StreamLoad = {
    ...load,
    streams: options.concurrency * options.workers,
    enqueue: 0,
    fetch: Math.min(options.fetchBatchSize, Math.max(1, options.ackBatchSize)),
    count: "ack",
    workDurationMs: options.workDurationMs,
  };
  const [target] = targets;
  const runLoad = (of: StreamLoad): Promise<Measured> =>
    divided(protocol === "rpc" ? streamLoad : restBatchLoad, targets, queues(options), of);
  if (options.combined) {
    report.combined = await phase(target, options, `${protocol} combined`, async () => {
      const [added, worked] = await Promise.all([
        runLoad(adding),
        runLoad({ ...working, fetch: Math.max(options.fetchBatchSize, options.ackBatchSize) }),
      ]);
      return { ...worked, firstError: added.firstError ?? worked.firstError };
    });
    return report.combined;
  }
  report.enqueue = await phase(target, options, `${protocol} enqueue`, () => runLoad(adding));
  report.lifecycle = await phase(target, options, `${protocol} processing`, () => runLoad(working));
  return report.lifecycle;
}

/** Divides the jobs and streams of a load evenly among the queues of all targets, and adds up the results. */
async function divided(
  run: (target: Target, load: StreamLoad) => Promise<Measured>,
  targets: readonly Target[],
  queues: readonly string[],
  load: StreamLoad,
): Promise<Measured> {
  const parts = queues.flatMap((queue) => targets.map((target) => ({ queue, target })));
  const results = await Promise.all(
    parts.map(({ queue, target }, i) =>
      run(target, {
        ...load,
        queue,
        streams: Math.max(1, share(load.streams, i, parts.length)),
        jobs: share(load.jobs, i, parts.length),
      }),
    ),
  );
  const sum = results[0];
  for (const other of results.slice(1)) {
    sum.completed += other.completed;
    sum.errors += other.errors;
    sum.overloaded += other.overloaded;
    sum.elapsedMs = Math.max(sum.elapsedMs, other.elapsedMs);
    sum.firstError ??= other.firstError;
    sum.latencies.merge(other.latencies);
  }
  return sum;
}

function share(total: number, i: number, of: number): number {
  return Math.floor(total / of) + (i < total % of ? 1 : 0);
}

/** Returns one queue for all workers, or one queue for each worker with `--worker-queues`. */
function queues(options: BenchOptions): string[] {
  return options.workerQueues && options.workers > 1
    ? Array.from({ length: options.workers }, (_, i) => `${options.queue}.w${i}`)
    : [options.queue];
}

async function clear(target: Target, options: BenchOptions): Promise<void> {
  for (const queue of queues(options)) {
    await fetch(`${target.url}/api/v1/queues/${encodeURIComponent(queue)}/clear`, {
      method: "POST",
      headers: target.headers,
    }).catch(() => {
      // The benchmark also runs if this request fails.
    });
  }
}

async function phase(
  target: Target,
  options: BenchOptions,
  name: string,
  run: () => Promise<Measured>,
): Promise<PhaseReport> {
  const before = await runtimeFacts(target.url);
  const measured = await run();
  const after = await runtimeFacts(target.url);
  const report = summarise(measured, before, after);
  options.print(`\n${name}`);
  options.print(`  completed: ${measured.completed}/${options.jobs} in ${(measured.elapsedMs / 1000).toFixed(3)}s`);
  if (measured.overloaded > 0) options.print(`  overloaded: ${measured.overloaded}`);
  if (measured.errors > 0) options.print(`  errors: ${measured.errors} (first: ${measured.firstError})`);
  options.print(`  ops/sec: ${report.ops_per_sec}`);
  for (const key of ["p50", "p90", "p99", "min", "max", "stddev"] as const)
    options.print(`  ${key}: ${report[`${key}_us`]} µs`);
  options.print(`  cv: ${report.cv_pct} %`);
  if (report.server_cpu_pct !== undefined) options.print(`  srv cpu: ${report.server_cpu_pct} %`);
  if (report.server_rss_mb !== undefined) options.print(`  srv rss: ${report.server_rss_mb} MB`);
  if (report.server_gc_p99_us !== undefined) options.print(`  srv gc99: ${report.server_gc_p99_us / 1000} ms`);
  if (measured.completed < options.jobs)
    throw new Error(
      `${name}: ${measured.completed} of ${options.jobs} jobs were confirmed; ${measured.firstError ? `first error: ${measured.firstError}` : "check that the queue is not paused or limited"}`,
    );
  return report;
}

function summarise(m: Measured, before: RuntimeFacts | undefined, after: RuntimeFacts | undefined): PhaseReport {
  const l = m.latencies;
  const us = (value: number): number => Math.round(value);
  const report: PhaseReport = {
    ops_per_sec: Math.round((m.completed * 1000) / m.elapsedMs),
    p50_us: us(l.percentileUs(50)),
    p90_us: us(l.percentileUs(90)),
    p99_us: us(l.percentileUs(99)),
    min_us: us(l.count === 0 ? 0 : l.minUs),
    max_us: us(l.maxUs),
    stddev_us: us(l.stddevUs),
    cv_pct: l.avgUs === 0 ? 0 : Math.round((1000 * l.stddevUs) / l.avgUs) / 10,
    completed: m.completed,
    errors: m.errors,
  };
  if (before && after) {
    const cpuNs = after.cpu_user_ns + after.cpu_sys_ns - before.cpu_user_ns - before.cpu_sys_ns;
    report.server_cpu_pct = Math.round(cpuNs / (m.elapsedMs * 1e4) / Math.max(1, after.gomaxprocs));
    report.server_rss_mb = Math.round(
      Math.max(before.heap_inuse_bytes + before.stack_inuse_bytes, after.heap_inuse_bytes + after.stack_inuse_bytes) /
        1e6,
    );
    report.server_gc_p99_us = Math.round(after.gc_pause_p99_ns / 1000);
  }
  return report;
}

/** The part of the cluster status that Corvo v0.3 reports for each shard, and this version for the whole server. */
interface GroupStatus {
  nodes?: unknown[];
  raft_store?: string;
  raft_nosync?: boolean;
}

interface ClusterStatus extends GroupStatus {
  mode?: string;
  shards?: number;
  groups?: GroupStatus[];
}

/** Returns undefined if there is no status, for example because the key may not read it. */
async function clusterStatus({ url, headers }: Target): Promise<ClusterStatus | undefined> {
  const response = await fetchText(`${url}/api/v1/cluster/status`, headers);
  return response.status === 200 ? (JSON.parse(response.body) as ClusterStatus) : undefined;
}

function serverFacts(status: ClusterStatus): BenchReport["server"] {
  const { mode, nodes, shards, raft_store, raft_nosync } = { ...status, ...status.groups?.[0] };
  return { mode: String(mode), nodes: nodes?.length ?? 1, shards, raft_store, durable: raft_nosync !== true };
}

function config(o: BenchOptions): Record<string, unknown> {
  return {
    jobs: o.jobs,
    concurrency: o.concurrency,
    workers: o.workers,
    worker_queues: o.workerQueues,
    protocol: o.protocol,
    enqueue_batch: o.enqueueBatchSize,
    fetch_batch: o.fetchBatchSize,
    ack_batch: o.ackBatchSize,
    work_duration: `${o.workDurationMs}ms`,
    payload_bytes: o.payloadBytes,
    combined: o.combined,
  };
}

/** Reads a report that `--save` wrote. */
export function readBenchReport(file: string): BenchReport {
  try {
    const report = JSON.parse(readFileSync(file, "utf8")) as BenchReport;
    if (report.machine !== undefined && report.config !== undefined) return report;
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw new Error(`cannot read ${file}: ${(cause as Error).message}`);
  }
  throw new Error(`${file} is not a report of corvo bench --save`);
}

/** Compares two saved reports in a table with the columns Phase, Metric, Baseline, Current and Change. */
export function compareBench(baseline: BenchReport, current: BenchReport): string {
  const lines = [
    `baseline: ${baseline.commit} ${baseline.timestamp} on ${baseline.machine.hostname}`,
    `current:  ${current.commit} ${current.timestamp} on ${current.machine.hostname}`,
  ];
  if (JSON.stringify(baseline.server) !== JSON.stringify(current.server))
    lines.push("WARNING: the servers are configured differently");
  lines.push("Phase       | Metric   |     Baseline |      Current | Change");
  for (const name of ["enqueue", "lifecycle", "combined"] as const) {
    const [a, b] = [baseline[name], current[name]];
    if (!a || !b) continue;
    const print = (metric: string, x: number, y: number): void => {
      lines.push(
        `${name.padEnd(11)} | ${metric.padEnd(8)} | ${x.toFixed(2).padStart(12)} | ${y.toFixed(2).padStart(12)} | ${((y / x - 1) * 100).toFixed(1)} %`,
      );
    };
    print("ops/sec", a.ops_per_sec, b.ops_per_sec);
    print("p99 (ms)", a.p99_us / 1000, b.p99_us / 1000);
  }
  return lines.join("\n");
}

function at(values: number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))];
}
