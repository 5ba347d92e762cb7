import type { Reads } from "@corvo/engine";
import { Turn } from "@corvo/transport";
import { Gauge, type Registry } from "prom-client";

/** Maximum number of queues in labels, because a scrape of 2,000 series takes 15 ms. */
export const queueLabelsMax = 500;
/** The label for the sum of all other queues. A queue of this name is one of them. */
const othersLabel = "_other";
const states = ["pending", "active", "held", "completed", "dead", "scheduled", "retrying", "cancelled"] as const;
type Counts = Record<(typeof states)[number], number>;

/**
 * Runs once for all series of a page that are read from the same rows. There can be 100,000 rows, so other work runs in
 * between.
 */
function oncePerPage(read: (turn: Turn) => Promise<void>): () => Promise<void> {
  let running: Promise<void> | undefined;
  return () => {
    running ??= read(new Turn()).finally(() => {
      running = undefined;
    });
    return running;
  };
}

export function queueMetrics(registry: Registry, engines: readonly Pick<Reads, "eachQueue">[]): void {
  const collect = oncePerPage(async (turn) => {
    const sums = noJobs();
    const others = noJobs();
    let queues = 0;
    let hasOthers = false;
    byQueue.reset();
    for (const queue of eachQueueOf(engines)) {
      const hasLabel = ++queues <= queueLabelsMax && queue.name !== othersLabel;
      hasOthers ||= !hasLabel;
      for (const state of states) {
        sums[state] += queue[state];
        if (hasLabel) byQueue.set({ queue: queue.name, state }, queue[state]);
        else others[state] += queue[state];
      }
      await turn.end();
    }
    for (const state of states) {
      byState.set({ state }, sums[state]);
      if (hasOthers) byQueue.set({ queue: othersLabel, state }, others[state]);
    }
    total.set(queues);
  });
  const registers = [registry];
  const total = new Gauge({ name: "corvo_queues_total", help: "Queues.", registers, collect });
  // Only counters may end in `_total`, but dashboards for Corvo v0.3 use this name.
  Object.assign(total, { type: "untyped" });
  const byQueue = new Gauge({
    name: "corvo_queue_jobs",
    help: "Jobs by queue and state. Queues beyond the 500 oldest are summed as `_other`.",
    labelNames: ["queue", "state"],
    registers,
    collect,
  });
  const byState = new Gauge({
    name: "corvo_jobs",
    help: "Jobs by state.",
    labelNames: ["state"],
    registers,
    collect,
  });
}

function* eachQueueOf(engines: readonly Pick<Reads, "eachQueue">[]) {
  for (const engine of engines) yield* engine.eachQueue();
}

function noJobs(): Counts {
  return Object.fromEntries(states.map((state) => [state, 0])) as Counts;
}

const activeMs = 300_000;

export function workerMetrics(registry: Registry, engines: readonly Pick<Reads, "eachWorker" | "logTimeMs">[]): void {
  const collect = oncePerPage(async (turn) => {
    let known = 0;
    let heard = 0;
    for (const engine of engines) {
      const sinceMs = engine.logTimeMs - activeMs;
      for (const { lastHeartbeatMs } of engine.eachWorker()) {
        known++;
        if (lastHeartbeatMs >= sinceMs) heard++;
        await turn.end();
      }
    }
    registered.set(known);
    active.set(heard);
  });
  const registers = [registry];
  const registered = new Gauge({ name: "corvo_workers_registered", help: "Workers known.", registers, collect });
  const active = new Gauge({
    name: "corvo_workers_active",
    help: "Workers with a heartbeat in the last 5 minutes.",
    registers,
    collect,
  });
}
