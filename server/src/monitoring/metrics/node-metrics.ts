// Registers the metrics of this node's process, event loop, disk and scheduler.

import { constants, monitorEventLoopDelay, PerformanceObserver } from "node:perf_hooks";
import type { Clock } from "@corvo/protocol";
import type { Replica } from "@corvo/replica";
import { diskSpace } from "@corvo/storage";
import { Counter, Gauge, type Metric, type Registry } from "prom-client";
import { sumOver } from "../../shards/shard.js";
import type { Wait } from "../profiling/pprof-waits.js";

/** The event loop's delay is sampled at this interval, so a longer stall is always noticed. */
const loopResolutionMs = 20;
const loopQuantiles = [0.5, 0.9, 0.99, 1];
const delaySeconds = (ns: number): number => Math.max(0, ns / 1e9 - loopResolutionMs / 1000);

const gcKinds = {
  [constants.NODE_PERFORMANCE_GC_MINOR]: "garbage collection: young generation",
  [constants.NODE_PERFORMANCE_GC_MAJOR]: "garbage collection: old generation",
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL]: "garbage collection: incremental marking",
  [constants.NODE_PERFORMANCE_GC_WEAKCB]: "garbage collection: weak references",
};

/** Observes garbage collections and the event loop's delay until it is closed, for metrics and for profiles. */
export class NodeMetrics {
  private gcPauseSeconds = 0;
  private readonly gcPauses = new Map<number, Wait>(
    Object.entries(gcKinds).map(([kind, cause]) => [Number(kind), { cause, count: 0, seconds: 0 }]),
  );
  /**
   * The number and the sum of the event loop delay samples that were taken before the last scrape. These totals are
   * kept here because each scrape resets the histogram in `loop`.
   */
  private loopBefore = { count: 0, seconds: 0 };
  private readonly gc: PerformanceObserver;
  private readonly loop = monitorEventLoopDelay({ resolution: loopResolutionMs });

  constructor(
    private readonly registry: Registry,
    /** The replica of each shard. */
    private readonly replicas: readonly Replica[],
    private readonly dataDir: string,
    private readonly clock: Clock,
  ) {
    this.gc = new PerformanceObserver((list) => {
      for (const { duration, detail } of list.getEntries() as (PerformanceEntry & { detail?: { kind?: number } })[]) {
        this.gcPauseSeconds = duration / 1000;
        const pauses = this.gcPauses.get(detail?.kind ?? 0);
        if (pauses === undefined) continue;
        pauses.count++;
        pauses.seconds += duration / 1000;
      }
    });
    this.gc.observe({ entryTypes: ["gc"] });
    this.loop.enable();
    this.processSeries();
    this.diskSeries();
    this.schedulerSeries();
    this.loopSeries();
  }

  close(): void {
    this.gc.disconnect();
    this.loop.disable();
  }

  /** Returns the event loop's delays and the garbage collection pauses since the server started. */
  waits(): { loop: readonly Wait[]; gc: readonly Wait[] } {
    return { loop: [{ cause: "delay of the event loop", ...this.loopDelay() }], gc: [...this.gcPauses.values()] };
  }

  private loopDelay(): { count: number; seconds: number } {
    const { loop, loopBefore } = this;
    return {
      count: loopBefore.count + loop.count,
      seconds: loopBefore.seconds + (loop.count === 0 ? 0 : loop.count * delaySeconds(loop.mean)),
    };
  }

  private gauge(name: string, help: string, read: () => number | Promise<number>): void {
    const collect = async function (this: Gauge): Promise<void> {
      this.set(await read());
    };
    void new Gauge({ name, help, registers: [this.registry], collect });
  }

  private counter(name: string, help: string, read: () => number): void {
    const collect = function (this: Counter): void {
      this.reset();
      this.inc(read());
    };
    void new Counter({ name, help, registers: [this.registry], collect });
  }

  private processSeries(): void {
    const { cpuUsage, memoryUsage } = process;
    const startedSeconds = (performance.timeOrigin / 1000) | 0;
    this.counter("process_cpu_seconds_total", "User and system CPU time used by all threads, in seconds.", () => {
      const { user, system } = cpuUsage();
      return (user + system) / 1e6;
    });
    this.gauge("process_resident_memory_bytes", "Resident memory of the process, in bytes.", () => memoryUsage.rss());
    this.gauge(
      "process_start_time_seconds",
      "Time at which the process started, as a Unix timestamp in seconds.",
      () => startedSeconds,
    );
    this.gauge(
      "corvo_process_goroutines",
      "Number of active Node.js handles and requests, such as sockets and timers.",
      () => process.getActiveResourcesInfo().length,
    );
    this.gauge(
      "corvo_process_heap_inuse_bytes",
      "JavaScript heap memory in use, in bytes.",
      () => memoryUsage().heapUsed,
    );
    this.gauge(
      "corvo_process_stack_inuse_bytes",
      "Resident memory outside the JavaScript heap, in bytes.",
      () => memoryUsage().rss - memoryUsage().heapTotal,
    );
    this.gauge(
      "corvo_process_gc_pause_seconds",
      "Duration of the last garbage collection, in seconds.",
      () => this.gcPauseSeconds,
    );
  }

  private diskSeries(): void {
    const room = async (field: "freeBytes" | "totalBytes") => (await diskSpace(this.dataDir))[field];
    this.gauge("corvo_disk_free_bytes", "Free space on the file system that holds the data directory, in bytes.", () =>
      room("freeBytes"),
    );
    this.gauge("corvo_disk_size_bytes", "Total size of the file system that holds the data directory, in bytes.", () =>
      room("totalBytes"),
    );
    this.gauge(
      "corvo_accepting_jobs",
      "0 while this node is the leader and rejects new jobs because its disk or its job memory is full, otherwise 1.",
      () =>
        Number(this.replicas.every((replica) => !replica.serving || !replica.rejectsNewWork(undefined, "largeQueue"))),
    );
  }

  private schedulerSeries(): void {
    const { replicas } = this;
    const lagMs = (): number => Math.max(...replicas.map((replica) => replica.timersLagMs));
    const timersDoneMs = (): number => this.clock.nowMs() - lagMs();
    this.gauge(
      "corvo_scheduler_lag_seconds",
      "How late the scheduler is in starting a scheduled job or retry, or in expiring a lease, in seconds. Always 0 on a follower.",
      () => lagMs() / 1000,
    );
    const lastPurgeMs = (): number => Math.max(...replicas.map(({ counters }) => counters.lastPurgeMs));
    const tasks = {
      promote: "makes scheduled jobs pending",
      reclaim: "reclaims expired leases",
      expire: "expires jobs",
      purge: "deletes old finished jobs",
    };
    for (const [task, work] of Object.entries(tasks)) {
      const purge = task === "purge";
      this.counter(`corvo_scheduler_${task}_total`, `Runs of the scheduler task that ${work}.`, () =>
        sumOver(replicas, ({ counters }) => (purge ? counters.purges : counters.ticks)),
      );
      this.counter(
        `corvo_scheduler_${task}_errors_total`,
        `Failed runs of the scheduler task that ${work}. Always 0, because a failure stops the process.`,
        () => 0,
      );
      const help = purge
        ? "Time of the last purge of finished jobs, as a Unix timestamp. 0 if there has been no purge."
        : `The current time minus the scheduler's lag, as a Unix timestamp. It falls behind when the scheduler, which ${work}, is late.`;
      this.gauge(`corvo_scheduler_last_${task}_seconds`, help, () =>
        Math.floor((purge ? lastPurgeMs() : timersDoneMs()) / 1000),
      );
    }
  }

  /**
   * Registers a summary of the event loop's delay since the last scrape. It is built by hand, because prom-client's
   * summary needs every observation.
   */
  private loopSeries(): void {
    const name = "corvo_event_loop_delay_seconds";
    const help = "Event loop delay in seconds, as quantiles since the last scrape. Quantile 1 is the maximum.";
    const { loop } = this;
    const get = async (): Promise<object> => {
      const values: object[] = loopQuantiles.map((quantile) => {
        const ns = quantile === 1 ? loop.max : loop.percentile(quantile * 100);
        return { labels: { quantile }, value: loop.count === 0 ? 0 : delaySeconds(ns) };
      });
      this.loopBefore = this.loopDelay();
      loop.reset();
      const { seconds: sum, count } = this.loopBefore;
      values.push(
        { metricName: `${name}_sum`, labels: {}, value: sum },
        { metricName: `${name}_count`, labels: {}, value: count },
      );
      return { name, help, type: "summary", aggregator: "sum", values };
    };
    this.registry.registerMetric({
      name,
      help,
      type: "summary",
      aggregator: "sum",
      reset() {},
      get,
    } as unknown as Metric<string>);
  }
}
