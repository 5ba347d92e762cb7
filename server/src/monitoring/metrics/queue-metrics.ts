// Produces the metrics of queues and workers. A server can have 100,000 of each, and one queue can have about 60
// series. This file therefore writes the Prometheus text format itself, which is much faster than prom-client, and
// regularly yields to the event loop.
//
// Every node reports the same counts of stored jobs. All other series of a queue are reported only by the leader of its
// shard, so you can sum them over all nodes without counting anything twice.
import {
  type Durations,
  jobSecondsBuckets,
  type MeasuredQueue,
  measuredQueuesMax,
  otherQueues,
  QueueTotals,
  type Reads,
} from "@corvo/engine";
import { Turn } from "@corvo/transport";
import { defaultNamespace } from "../../auth/principal.js";
import { selectionsOf, type WorkerRegistry, workerKey } from "../../features/workers/worker-registry.js";
import { otherSteps, stepLabelsMax, stepSeries } from "./step-labels.js";

/** The parts of one shard that the queue metrics read. */
export interface MeasuredShard {
  replica: {
    serving: boolean;
    waiters: { has(queue: string): boolean };
    engine: Pick<Reads, "measuredQueues" | "measured" | "eachWorker" | "workerOrder" | "logTimeMs" | "queueDemand">;
  };
  workers: Pick<WorkerRegistry, "all">;
}

/**
 * Limits the work of computing `corvo_queue_demand`, the metric that tells autoscalers how many jobs could be running.
 * To find out whether a concurrency or rate limit would let a waiting job start, the engine simulates starting it,
 * which takes a few microseconds. A scrape simulates at most `perQueue` jobs per queue, or at most `afterwards` once it
 * has simulated `perScrape` jobs in total. The metric can thus be too low, but it includes running jobs, so it keeps
 * rising as workers are added.
 */
const simulatedMax = { perQueue: 1000, perScrape: 20_000, afterwards: 50 };

const families = {
  // Prometheus reserves the suffix `_total` for counters, but dashboards for Corvo 0.3 use this name. The metric is
  // therefore declared as untyped.
  corvo_queues_total: ["untyped", "Number of queues."],
  corvo_jobs: ["gauge", "Number of jobs, by state."],
  corvo_workers_registered: ["gauge", "Number of workers that the server knows about."],
  corvo_workers_active: ["gauge", "Number of workers that sent a heartbeat in the last 5 minutes."],
  corvo_queue_jobs: [
    "gauge",
    `Number of jobs, by queue and state. The ${measuredQueuesMax} oldest queues of each shard are reported by name, and the rest are summed as ${otherQueues}.`,
  ],
  corvo_queue_disk_bytes: [
    "gauge",
    "Disk space used by the queue's finished jobs, and by the large payloads, checkpoints and results of its unfinished jobs, in bytes.",
  ],
  corvo_queue_oldest_seconds: ["gauge", "Age of the oldest job in each queue and state, in seconds."],
  corvo_queue_latency_seconds: [
    "gauge",
    "How long the queue's longest-waiting job has been ready to run, in seconds. Only the leader reports this.",
  ],
  corvo_queue_paused: ["gauge", "1 if the queue is paused, otherwise 0. Only the leader reports this."],
  corvo_queue_demand: [
    "gauge",
    `Number of the queue's jobs that are running or could start now, which is the figure to scale workers on. The value can be too low, because it includes at most ${simulatedMax.perQueue} waiting jobs that use a flow control limit or belong to a group. Once a scrape has checked ${simulatedMax.perScrape} such jobs, it counts at most ${simulatedMax.afterwards} of them in each remaining queue. Only the leader reports this.`,
  ],
  corvo_queue_workers: [
    "gauge",
    "Number of the queue's workers that are running jobs or were seen in the last minute. Only the leader reports this.",
  ],
  corvo_queue_worker_slots: [
    "gauge",
    "Number of jobs that the queue's workers can run at the same time. Only the leader reports this.",
  ],
  corvo_step_waiting_jobs: [
    "gauge",
    `Number of workflows that are waiting at a step, by queue, step and what the step is waiting for. Numbers and IDs in a step's name are replaced with an asterisk. Up to ${stepLabelsMax} steps of each queue are reported by name, and the rest are summed as ${otherSteps}. Only the leader reports this.`,
  ],
  corvo_step_longest_wait_seconds: [
    "gauge",
    "How long the longest-waiting job has been at the step, in seconds. Only the leader reports this.",
  ],
  corvo_queue_enqueued_total: ["counter", "Jobs enqueued while this node was the leader."],
  corvo_queue_completed_total: ["counter", "Jobs completed while this node was the leader."],
  corvo_queue_failed_total: ["counter", "Job attempts that failed while this node was the leader."],
  corvo_queue_dead_total: ["counter", "Jobs that failed permanently (became dead) while this node was the leader."],
  corvo_queue_lease_expiries_total: ["counter", "Leases that expired while this node was the leader."],
  corvo_queue_skipped_runs_total: [
    "counter",
    "Runs of schedules that added no job while this node was the leader, for example because the previous job was unfinished.",
  ],
  corvo_queue_wait_seconds: [
    "histogram",
    "Time from when a job was ready to run until a worker fetched it, in seconds.",
  ],
  corvo_queue_run_seconds: ["histogram", "Duration of job attempts, whether they succeeded or failed, in seconds."],
} as const;
type Family = keyof typeof families;

/** The label of each state, by the field that counts its jobs. */
const stateLabels = {
  pending: "pending",
  active: "active",
  held: "held",
  completed: "completed",
  dead: "dead",
  scheduled: "scheduled",
  retrying: "retrying",
  cancelled: "cancelled",
  waiting: "waiting",
  rollingBack: "rolling_back",
  parked: "parked",
};
const states = Object.keys(stateLabels) as (keyof typeof stateLabels)[];
const summed = [...states, "unfinishedBytes", "finishedBytes"] as const;
type JobCounts = Record<(typeof summed)[number], number>;
const noJobs = (): JobCounts => Object.fromEntries(summed.map((field) => [field, 0])) as JobCounts;

/** A worker counts in `corvo_workers_active` for this long after its last heartbeat. */
const activeMs = 300_000;
/** A worker with no running jobs still counts in `corvo_queue_workers` for this long after its last request. */
const presentMs = 60_000;

/** Collects the lines of a `/metrics` response, grouped by metric as the Prometheus text format requires. */
class Page {
  private readonly lines = new Map(Object.keys(families).map((name) => [name as Family, ""]));

  add(name: Family, labels: string, value: number, suffix = ""): void {
    this.lines.set(name, `${this.lines.get(name)}${name}${suffix}${labels && `{${labels}}`} ${value}\n`);
  }

  /**
   * Adds the lines of one histogram. A histogram without observations is left out, so that idle queues and follower
   * nodes produce few series.
   */
  addHistogram(name: Family, labels: string, { counts, sumMs }: Durations): void {
    if (counts.every((count) => count === 0)) return;
    let below = 0;
    for (const [i, count] of counts.entries())
      this.add(name, `${labels},le="${jobSecondsBuckets[i] ?? "+Inf"}"`, (below += count), "_bucket");
    this.add(name, labels, sumMs / 1000, "_sum");
    this.add(name, labels, below, "_count");
  }

  addQueue(queue: string, jobs: JobCounts, totals: QueueTotals): void {
    for (const state of states) this.add("corvo_queue_jobs", `${queue},state="${stateLabels[state]}"`, jobs[state]);
    for (const kind of ["unfinished", "finished"] as const)
      this.add("corvo_queue_disk_bytes", `${queue},jobs="${kind}"`, jobs[`${kind}Bytes`]);
    for (const event of ["enqueued", "completed", "failed", "dead"] as const)
      this.add(`corvo_queue_${event}_total`, queue, totals[event]);
    this.add("corvo_queue_lease_expiries_total", queue, totals.leaseExpiries);
    this.add("corvo_queue_skipped_runs_total", queue, totals.skippedRuns);
    this.addHistogram("corvo_queue_wait_seconds", queue, totals.waiting);
    this.addHistogram("corvo_queue_run_seconds", queue, totals.running);
  }

  text(): string {
    return Array.from(this.lines, ([name, lines]) => {
      const [type, help] = families[name];
      return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines}`;
    }).join("\n");
  }
}

const escaped = (value: string): string => value.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n");
const labelOf = (queue: string): string => `queue="${escaped(queue)}"`;

/** Returns the series of all queues and workers in the text format of Prometheus. */
export async function queueMetrics(shards: readonly MeasuredShard[], clockMs: number): Promise<string> {
  const page = new Page();
  const turn = new Turn();
  const all = { queues: 0, jobs: noJobs(), workers: 0, activeWorkers: 0 };
  const others = { queues: 0, jobs: noJobs(), latencySeconds: 0 };
  let simulated = 0;
  for (const shard of shards) {
    const { engine, serving, waiters } = shard.replica;
    const nowMs = Math.max(clockMs, engine.logTimeMs);
    const secondsSince = (ms: number): number => Math.max(0, nowMs - ms) / 1000;
    const workers = await countWorkers(shard, nowMs, turn);
    all.workers += workers.known;
    all.activeWorkers += workers.active;

    const addLeadersGauges = (queue: string, measured: MeasuredQueue): void => {
      const { record, readySinceMs, askedMs } = measured;
      const { count = 0, slots = 0 } = workers.byQueue.get(record.name) ?? {};
      // Workers that send no ID cannot be counted. If a queue has no known workers but shows signs of worker activity,
      // `corvo_queue_workers` reports 1.
      const isServed = record.active > 0 || waiters.has(record.name) || askedMs > nowMs - presentMs;
      page.add("corvo_queue_latency_seconds", queue, secondsSince(readySinceMs));
      page.add("corvo_queue_paused", queue, Number(record.paused));
      const { perQueue, perScrape, afterwards } = simulatedMax;
      const demand = engine.queueDemand(record.name, nowMs, simulated < perScrape ? perQueue : afterwards);
      simulated += demand.simulated;
      page.add("corvo_queue_demand", queue, demand.active + demand.runnable);
      page.add("corvo_queue_workers", queue, count || Number(isServed));
      page.add("corvo_queue_worker_slots", queue, slots);
      for (const { step, waitingFor, jobs, sinceMs } of stepSeries(measured.totals!, measured.waitingSteps)) {
        const labels = `${queue},step="${escaped(step)}",waiting_for="${waitingFor}"`;
        page.add("corvo_step_waiting_jobs", labels, jobs);
        page.add("corvo_step_longest_wait_seconds", labels, secondsSince(sinceMs));
      }
    };

    for (const measured of engine.measuredQueues()) {
      const { record, totals } = measured;
      for (const sum of totals === undefined ? [all, others] : [all]) {
        sum.queues++;
        for (const field of summed) sum.jobs[field] += record[field];
      }
      if (totals !== undefined) {
        const queue = labelOf(record.name);
        page.addQueue(queue, record, totals);
        for (const [state, createdMs] of measured.oldestMs)
          page.add("corvo_queue_oldest_seconds", `${queue},state="${state}"`, secondsSince(createdMs));
        if (serving) addLeadersGauges(queue, measured);
      } else if (serving && !record.paused)
        others.latencySeconds = Math.max(others.latencySeconds, secondsSince(measured.readySinceMs));
      await turn.end();
    }
  }
  if (others.queues > 0) {
    const queue = labelOf(otherQueues);
    page.addQueue(queue, others.jobs, sumOf(shards.map(({ replica }) => replica.engine.measured.ofOtherQueues)));
    if (shards.some(({ replica }) => replica.serving))
      page.add("corvo_queue_latency_seconds", queue, others.latencySeconds);
  }
  page.add("corvo_queues_total", "", all.queues);
  for (const state of states) page.add("corvo_jobs", `state="${stateLabels[state]}"`, all.jobs[state]);
  page.add("corvo_workers_registered", "", all.workers);
  page.add("corvo_workers_active", "", all.activeWorkers);
  return page.text();
}

function sumOf(parts: readonly QueueTotals[]): QueueTotals {
  const sum = new QueueTotals();
  for (const part of parts) {
    for (const field of ["enqueued", "completed", "failed", "dead", "leaseExpiries", "skippedRuns"] as const)
      sum[field] += part[field];
    for (const field of ["waiting", "running"] as const) {
      for (const [i, count] of part[field].counts.entries()) sum[field].counts[i] += count;
      sum[field].sumMs += part[field].sumMs;
    }
  }
  return sum;
}

/**
 * Counts a shard's workers, both in total and per queue. It combines two sources: the engine knows the workers that
 * have fetched jobs, and the `WorkerRegistry` knows the workers that are waiting or sending heartbeats, and how many
 * jobs each can run at once.
 */
async function countWorkers({ replica: { engine, serving }, workers }: MeasuredShard, nowMs: number, turn: Turn) {
  const byQueue = new Map<string, { count: number; slots: number }>();
  const counted = new Set<string>();
  const reported = workers.all();
  const count = (namespace: string, id: string, hostname: string, fetched: readonly string[]): void => {
    const key = workerKey(namespace, id, hostname);
    // A worker that has been told to stop fetching or to shut down gets no new jobs, so it is not counted for any
    // queue.
    if (!serving || counted.has(key) || engine.workerOrder(namespace, id) !== "") return;
    counted.add(key);
    const { queues = [], slots = 0 } = reported.get(key)?.facts ?? {};
    const prefix = namespace && `${namespace}::`;
    const selected = selectionsOf(reported.get(key)).flatMap((one) => one.names());
    const names = [...fetched, ...queues, ...selected].map((name) => (name.startsWith(prefix) ? name : prefix + name));
    for (const name of new Set(names)) {
      const sum = byQueue.get(name) ?? { count: 0, slots: 0 };
      byQueue.set(name, { count: sum.count + 1, slots: sum.slots + slots });
    }
  };
  let known = 0;
  let active = 0;
  for (const { namespace, id, hostname, queues, lastHeartbeatMs, active: jobs } of engine.eachWorker()) {
    known++;
    if (lastHeartbeatMs >= engine.logTimeMs - activeMs) active++;
    if (jobs > 0 || lastHeartbeatMs > nowMs - presentMs)
      count(namespace === defaultNamespace ? "" : namespace, id, hostname, queues);
    await turn.end();
  }
  for (const { namespace, facts, lastSeenMs } of reported.values()) {
    if (lastSeenMs > nowMs - presentMs) count(namespace, facts.workerId, facts.hostname, []);
    await turn.end();
  }
  return { known, active, byQueue };
}
