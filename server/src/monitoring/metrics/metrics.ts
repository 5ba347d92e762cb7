// Assembles the Prometheus metrics that `/metrics` serves. Almost all values are read from existing counters during a
// scrape, so the hot path only records each log entry and each HTTP request.

import { jobSecondsBuckets } from "@corvo/engine";
import type { Replica } from "@corvo/replica";
import { syncMsBuckets } from "@corvo/storage";
import { Counter, Gauge, Registry } from "prom-client";
import type { OpenLimits } from "../../rpc/open-limits.js";
import { archiveStatus } from "../../shards/archive-health.js";
import type { NodeDeps } from "../../shards/deps.js";
import { type ShardFacts, sumOver } from "../../shards/shard.js";
import { usedMemoryBytes } from "../../shards/used-memory.js";
import type { Conditions } from "../conditions/conditions.js";
import { archiveMetrics } from "./archive-metrics.js";
import { conditionMetrics } from "./condition-metrics.js";
import { Distribution, register } from "./distribution.js";
import { NodeMetrics } from "./node-metrics.js";
import { type MeasuredShard, queueMetrics } from "./queue-metrics.js";

export interface MetricsDeps extends NodeDeps {
  readonly conditions: Conditions;
  readonly open: OpenLimits;
  readonly streams: StreamCounters;
  /** Returns the events per second of each shard. */
  shardLoads(): readonly number[];
}

/** Returns a function that adds up a number over the replicas of all shards. */
function totalOf({ shards }: MetricsDeps, read: (replica: Replica) => number): () => number {
  return () => sumOver(shards, ({ replica }) => read(replica));
}

/** The error count and the durations of the requests with one HTTP method and route. */
interface RouteSeries {
  method: string;
  route: string;
  errors: number;
  seconds: Distribution;
}

const stateNumbers = { follower: 0, candidate: 1, preCandidate: 1, leader: 2 } as const;
const namespaceLabelsMax = 500;
const commitSeconds = [0.00005, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1];
const httpSeconds = [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

type ReadSeries = (name: string, help: string, read: () => number) => void;

function atScrape(series: Gauge | Counter, run: () => void): void {
  (series as unknown as { collect: () => void }).collect = run;
}

/**
 * Wraps a counter so that it starts at 0 now. This excludes everything that was counted while the Raft log was replayed
 * at startup.
 */
function sinceNow(read: () => number): () => number {
  const before = read();
  return () => read() - before;
}

/** Owns a node's metrics registry. The rest of the server reports requests and log entries through its methods. */
export class Metrics {
  readonly registry = new Registry();
  private readonly queueTime = new Distribution(commitSeconds);
  private readonly applyTime = new Distribution(commitSeconds);
  private page: Promise<string> | undefined;
  private inFlight = 0;
  private failedConnections = 0;
  private readonly abuse = new Map<string, number>();
  private readonly rejected = new Map<string, { method: string; count: number }>();
  /** The request metrics by HTTP method, and then by route. */
  private readonly series = new Map<string, Map<string, RouteSeries>>();
  readonly node: NodeMetrics;
  readonly unknownInput = new Counter({
    name: "corvo_http_unknown_input_total",
    help: "REST requests that contained unknown fields, query parameters or values. The Corvo-Warning response header lists them.",
    labelNames: ["method", "route"],
    registers: [this.registry],
  });
  /** Counts the requests that this node has forwarded to the leader, by their outcome. */
  readonly forwarded = new Counter({
    name: "corvo_forwarded_calls_total",
    help: "Requests forwarded to the leader, by outcome. The outcome 'repeated' means that a request was sent again after a leader change.",
    labelNames: ["outcome"],
    registers: [this.registry],
  });

  constructor(
    private readonly source: MetricsDeps,
    private readonly shards: readonly MeasuredShard[],
  ) {
    const replicas = source.shards.map(({ replica }) => replica);
    const gauge = (name: string, help: string, read: () => number): void =>
      this.read(new Gauge({ name, help, registers: [this.registry] }), read);
    const counter = (name: string, help: string, read: () => number): void =>
      this.read(new Counter({ name, help, registers: [this.registry] }), read);

    this.throughputSeries(source, counter);
    this.streamSeries(source, gauge, counter);
    this.raftSeries(source, gauge, counter);
    this.storageSeries(source, gauge, counter);
    this.jobSeries(source, counter);

    const { clock } = source.options;
    const startedMs = clock.nowMs();
    gauge(
      "corvo_backup_age_seconds",
      "Seconds since any node last completed a backup. If no backup is known, seconds since this node started.",
      () => Math.max(0, clock.nowMs() - (source.reports.backupMs || startedMs)) / 1000,
    );
    gauge(
      "corvo_backup_lag_seconds",
      "Every change older than this has been read back from the continuous backup. Up to 20 times --backup-interval is normal. It is 0 without --backup-url.",
      () => Number(source.reports.continuousBackup()?.lagMs ?? 0) / 1000,
    );
    gauge(
      "corvo_tls_certificate_expiry_seconds",
      "Seconds until this node's TLS certificate, a certificate in its chain, or the last authority in --tls-client-ca expires. It is negative afterwards, and +Inf without TLS.",
      () => ((source.reports.certificateExpiresMs() || Number.POSITIVE_INFINITY) - clock.nowMs()) / 1000,
    );
    gauge(
      "corvo_state_bytes",
      "Memory used by the server's state, in bytes, without the large payloads that stay on disk. It includes remembered requests and recent events, which do not count against --max-memory.",
      totalOf(source, ({ engine }) => engine.stateBytes),
    );
    gauge(
      "corvo_memory_used_bytes",
      "Memory that counts against --max-memory, in bytes. New jobs are rejected from 90% of the limit, or earlier with several namespaces. Accepted work can exceed it.",
      () => usedMemoryBytes(source.shards),
    );
    gauge("corvo_memory_limit_bytes", "This node's --max-memory, in bytes.", () => source.options.memoryBytesMax);
    conditionMetrics(this.registry, source.conditions);
    this.namespaceGauge(source);
    this.diskUsageGauge(source);
    gauge(
      "corvo_disk_full_in_seconds",
      "Seconds until this node's data disk is full at the recent rate of growth, taking retention into account. It is +Inf if that is not expected within two weeks, and during a new node's first five minutes.",
      () => {
        const fullAt = source.reports.diskForecast?.fullAt;
        return fullAt ? Math.max(0, Number(fullAt.seconds) - clock.nowMs() / 1000) : Number.POSITIVE_INFINITY;
      },
    );
    gauge(
      "corvo_live_jobs",
      "Number of jobs that have not finished yet.",
      totalOf(source, ({ engine }) => engine.liveJobs),
    );
    gauge(
      "corvo_fetch_waiters",
      "Number of fetch requests that are waiting for a job (long polls).",
      totalOf(source, (replica) => replica.waiters.size),
    );
    gauge(
      "corvo_awaited_jobs",
      "Number of jobs whose results callers are waiting for.",
      () => source.open.awaitedJobs.used,
    );

    this.node = new NodeMetrics(this.registry, replicas, source.options.dataDir, clock);
    archiveMetrics(this.registry, () => archiveStatus(source.shards), clock);
    this.httpSeries();
    gauge(
      "corvo_http_requests_in_flight",
      "Number of REST and health check requests in progress. Streams and RPC calls are not counted.",
      () => this.inFlight,
    );

    counter(
      "corvo_connection_failures_total",
      "Connections closed because of an internal server error. The log has the details of each error.",
      () => this.failedConnections,
    );

    this.rejectedSeries(source.open);
    this.abuseSeries();
    counter("corvo_metrics_errors_total", "Errors while collecting metrics. Always 0.", () => 0);
  }

  /** Returns all series in the text format of Prometheus. Scrapes that overlap share the work. */
  text(): Promise<string> {
    this.page ??= Promise.all([this.registry.metrics(), queueMetrics(this.shards, this.source.options.clock.nowMs())])
      .then((parts) => parts.join("\n"))
      .finally(() => {
        this.page = undefined;
      });
    return this.page;
  }

  /**
   * Records the timing of an applied log entry. `waitedMs` is how long the entry's first command waited, and `applyMs`
   * is how long applying the entry took.
   */
  entryApplied(waitedMs: number, applyMs: number): void {
    this.queueTime.add(waitedMs / 1000);
    this.applyTime.add(applyMs / 1000);
  }

  /**
   * Updates the number of HTTP requests in progress, excluding RPCs. Pass 1 when a request starts and -1 when it ends.
   */
  inProgress(change: 1 | -1): void {
    this.inFlight += change;
  }

  /** Records that an internal error has closed a connection. */
  connectionFailed(): void {
    this.failedConnections++;
  }

  /** Records that a connection or stream was closed because its client exceeded a protocol limit. */
  abused(why: string): void {
    this.abuse.set(why, (this.abuse.get(why) ?? 0) + 1);
  }

  /**
   * Records a finished HTTP request. `route` must be a route template or an RPC path, because raw URLs would create
   * unbounded labels.
   */
  requestEnded(method: string, route: string, status: number, ms: number): void {
    let series = this.series.get(method)?.get(route);
    if (!series) {
      series = { method, route, errors: 0, seconds: new Distribution(httpSeconds) };
      let routes = this.series.get(method);
      if (!routes) this.series.set(method, (routes = new Map()));
      routes.set(route, series);
    }
    if (status >= 400) series.errors++;
    series.seconds.add(ms / 1000);
  }

  /** Records that the rate limiter has rejected a request. `route` is the path of its RPC method. */
  throttled(method: string, route: string): void {
    const one = this.rejected.get(route);
    if (one) one.count++;
    else this.rejected.set(route, { method, count: 1 });
  }

  close(): void {
    this.node.close();
  }

  private *routes(): Iterable<RouteSeries> {
    for (const routes of this.series.values()) yield* routes.values();
  }

  /** Registers the request metrics, whose labels are the HTTP method and the route template. */
  private httpSeries(): void {
    const byRoute = (name: string, help: string, fill: (series: Counter) => void): void => {
      const series = new Counter({ name, help, labelNames: ["method", "route"], registers: [this.registry] });
      atScrape(series, () => {
        series.reset();
        fill(series);
      });
    };
    byRoute("corvo_http_requests_total", "HTTP requests, by method and route.", (series) => {
      for (const { method, route, seconds } of this.routes()) series.inc({ method, route }, seconds.count);
    });
    byRoute(
      "corvo_http_request_errors_total",
      "HTTP requests that got a response status of 400 or above.",
      (series) => {
        for (const { method, route, errors } of this.routes()) series.inc({ method, route }, errors);
      },
    );
    register(this.registry, "corvo_http_request_duration_seconds", "Duration of HTTP requests, in seconds.", () =>
      [...this.routes()].map(({ method, route, seconds }) => ({ labels: { method, route }, ...seconds.read() })),
    );
    byRoute("corvo_rate_limit_throttled_total", "Requests rejected by the rate limiter.", (series) => {
      for (const [route, { method, count }] of this.rejected) series.inc({ method, route }, count);
    });
  }

  private abuseSeries(): void {
    const help = "Connections or streams that were closed because the client exceeded a protocol limit.";
    const series = new Counter({ name: "corvo_abuse_total", help, labelNames: ["why"], registers: [this.registry] });
    atScrape(series, () => {
      series.reset();
      for (const [why, times] of this.abuse) series.inc({ why }, times);
    });
  }

  private rejectedSeries(open: OpenLimits): void {
    const name = "corvo_open_refused_total";
    const help =
      "Streams, waiting fetches and searches that were rejected because the client already had too many open.";
    const series = new Counter({ name, help, labelNames: ["what"], registers: [this.registry] });
    atScrape(series, () => {
      series.reset();
      for (const limit of Object.values(open))
        if (limit !== undefined) series.inc({ what: limit.what }, limit.rejected);
    });
  }

  private throughputSeries(source: MetricsDeps, counter: ReadSeries): void {
    counter(
      "corvo_throughput_enqueued_total",
      "Jobs enqueued in all queues.",
      totalOf(source, ({ engine }) => engine.jobsAdded),
    );
    counter(
      "corvo_throughput_completed_total",
      "Jobs completed in all queues.",
      sinceNow(totalOf(source, ({ engine }) => engine.eventsOf("completed"))),
    );
    counter(
      "corvo_throughput_failed_total",
      "Job attempts that failed in all queues.",
      sinceNow(totalOf(source, ({ engine }) => engine.eventsOf("failed"))),
    );
  }

  private streamSeries({ streams, options }: MetricsDeps, gauge: ReadSeries, counter: ReadSeries): void {
    gauge(
      "corvo_lifecycle_streams_open",
      "Number of open lifecycle streams, which the SDKs use to enqueue, fetch and acknowledge jobs.",
      () => streams.open,
    );
    gauge(
      "corvo_lifecycle_streams_max",
      "Limit on open lifecycle streams (--stream-max-open). 0 means no limit.",
      () => options.streamsOpenMax,
    );
    gauge(
      "corvo_lifecycle_frames_inflight",
      "Number of lifecycle frames being processed. A frame is one batch of enqueues, fetches and acknowledgements.",
      () => streams.framesInFlight,
    );
    gauge(
      "corvo_lifecycle_frames_max_inflight",
      "Limit on lifecycle frames being processed at once (--stream-max-inflight).",
      () => options.framesInFlightMax,
    );
    counter(
      "corvo_lifecycle_frames_total",
      "Lifecycle frames processed. A frame is one batch of enqueues, fetches and acknowledgements.",
      () => streams.frames,
    );
    counter(
      "corvo_call_frames_total",
      "Frames of short calls, such as reads and cancellations. Each call also counts as a request of its own method.",
      () => streams.callFrames,
    );
    counter("corvo_lifecycle_streams_total", "Lifecycle streams that clients have opened.", () => streams.opened);
    counter(
      "corvo_lifecycle_overload_total",
      "Lifecycle frames rejected because the server was overloaded. A frame is one batch of enqueues, fetches and acknowledgements.",
      () => streams.overloaded,
    );
    counter(
      "corvo_lifecycle_idle_fetch_total",
      "Fetches that waited for --idle-fetch-sleep and returned no jobs. This counts only fetches on lifecycle streams, which the SDKs use to enqueue, fetch and acknowledge jobs.",
      () => streams.idleFetches,
    );
  }

  private raftSeries(source: MetricsDeps, gauge: ReadSeries, counter: ReadSeries): void {
    const { shards, options } = source;
    const sumOf = (read: (facts: ShardFacts) => number): number => sumOver(shards, (one) => read(one.facts()));
    gauge(
      "corvo_cluster_is_leader",
      "1 if this node is the leader, otherwise 0. With several shards, this refers to shard 0.",
      () => Number(shards[0].replica.serving),
    );
    gauge("corvo_cluster_has_leader", "1 if this node knows the leader of every shard, otherwise 0.", () =>
      Number(shards.every(({ replica, membership }) => replica.serving || membership?.leader !== undefined)),
    );
    gauge(
      "corvo_raft_apply_pending",
      "Number of write commands waiting to be committed and applied.",
      totalOf(source, (replica) => replica.pending),
    );
    gauge(
      "corvo_raft_apply_max_pending",
      "Limit on write commands waiting to be applied (--raft-max-pending).",
      () => options.pendingMax,
    );
    counter(
      "corvo_raft_apply_overload_total",
      "Write commands rejected because too many were already waiting (--raft-max-pending or --raft-max-fetch-inflight).",
      totalOf(source, (replica) => replica.counters.overloaded),
    );
    counter(
      "corvo_raft_fetch_overload_total",
      "Fetches rejected because their queue already had too many fetches in progress (--raft-max-fetch-inflight).",
      totalOf(source, (replica) => replica.counters.overloadedFetches),
    );
    counter(
      "corvo_raft_applied_total",
      "Write commands applied from the Raft log.",
      totalOf(source, (replica) => replica.counters.appliedCommands),
    );
    gauge(
      "corvo_raft_state",
      "This node's Raft role: 0 is follower, 1 is candidate, 2 is leader and 3 is shut down.",
      () => stateNumbers[shards[0].raft.role],
    );
    gauge(
      "corvo_raft_applied_index",
      "Index of the last Raft log entry that this node has applied.",
      totalOf(source, (replica) => replica.engine.appliedIndex),
    );
    gauge("corvo_raft_commit_index", "Index of the last committed Raft log entry.", () =>
      sumOf(({ commitIndex }) => commitIndex),
    );
    gauge(
      "corvo_raft_snapshot_latest_index",
      "Raft log index of the latest snapshot, or 0 if there is no snapshot.",
      () => sumOf(({ snapshotIndex }) => snapshotIndex),
    );
    register(
      this.registry,
      "corvo_raft_queue_time_seconds",
      "Time that commands wait for their responses, in seconds. Corvo combines commands into log entries, and measures only the first command of each entry.",
      () => [{ labels: {}, ...this.queueTime.read() }],
    );
    register(
      this.registry,
      "corvo_raft_apply_time_seconds",
      "Time taken to apply a log entry and send its responses, in seconds.",
      () => [{ labels: {}, ...this.applyTime.read() }],
    );
  }

  /** Registers the metrics of the log, the archive and the search index. */
  private storageSeries({ shards }: MetricsDeps, gauge: ReadSeries, counter: ReadSeries): void {
    const sumOf = (read: (facts: ShardFacts) => number): number => sumOver(shards, (one) => read(one.facts()));
    register(
      this.registry,
      "corvo_log_sync_seconds",
      "Time taken to sync the log to disk, in seconds. One sync can cover many entries.",
      () => {
        const all = shards.map((shard) => shard.facts().log);
        const counts = Array.from(all[0].syncMsCounts, (_, i) =>
          all.reduce((sum, one) => sum + one.syncMsCounts[i], 0),
        );
        const sum = all.reduce((sum, { syncMsSum }) => sum + syncMsSum, 0) / 1000;
        return [{ labels: {}, bounds: syncMsBuckets.map((ms) => ms / 1000), counts, sum }];
      },
    );
    counter("corvo_log_entries_total", "Entries written to the Raft log.", () => sumOf(({ log }) => log.entries));
    counter("corvo_log_written_bytes_total", "Bytes written to the Raft log.", () => sumOf(({ log }) => log.bytes));
    gauge("corvo_log_bytes", "Size of the Raft log on disk, in bytes.", () => sumOf(({ logBytes }) => logBytes));
    gauge(
      "corvo_archive_bytes",
      "Disk space used by the archive, which holds finished jobs and large payloads, in bytes.",
      () => sumOver(shards, ({ archive }) => archive.bytes),
    );
    counter("corvo_archive_compactions_total", "Archive files rewritten to remove deleted and expired jobs.", () =>
      sumOver(shards, ({ compactor }) => compactor.counters.compactions),
    );
    gauge("corvo_sqlite_mirror_lag_updates", "Number of changes waiting to be written to the search index.", () =>
      sumOver(shards, ({ view }) => Math.ceil(view?.backlog ?? 0)),
    );
    counter("corvo_sqlite_mirror_dropped_total", "Changes that the search index has lost. Always 0.", () => 0);
    gauge("corvo_view_lag_entries", "Number of log entries by which the search index is behind.", () =>
      sumOver(shards, ({ view }) => view?.lag ?? 0),
    );
  }

  /** Registers the metrics of how long jobs wait and run, and of expired leases and outdated fencing tokens. */
  private jobSeries(source: MetricsDeps, counter: ReadSeries): void {
    const engines = source.shards.map(({ replica }) => replica.engine);
    for (const { measured } of engines) measured.reset();
    const durations = (name: string, help: string, which: "waiting" | "running"): void =>
      register(this.registry, name, help, () => {
        const all = engines.map(({ measured }) => measured[which]);
        const counts = Array.from(all[0].counts, (_, i) => sumOver(all, (one) => one.counts[i]));
        return [{ labels: {}, bounds: jobSecondsBuckets, counts, sum: sumOver(all, ({ sumMs }) => sumMs) / 1000 }];
      });
    durations(
      "corvo_job_waiting_seconds",
      "Time that jobs were pending before a worker fetched them, in seconds.",
      "waiting",
    );
    durations(
      "corvo_job_running_seconds",
      "Time from when a worker fetched a job until the attempt finished, in seconds.",
      "running",
    );
    counter(
      "corvo_stale_fences_total",
      "Acknowledgements, failures, heartbeats and releases that were rejected because of an outdated fencing token.",
      totalOf(source, ({ engine }) => engine.measured.staleFences),
    );
    counter(
      "corvo_lease_expiries_total",
      "Leases that expired because the worker stopped responding.",
      sinceNow(totalOf(source, ({ engine }) => engine.eventsOf("reclaimed"))),
    );
  }

  private read(series: Gauge | Counter, read: () => number): void {
    (series as unknown as { collect: () => void }).collect = () => {
      if (series instanceof Gauge) series.set(read());
      else {
        series.reset();
        series.inc(read());
      }
    };
  }

  private diskUsageGauge({ diskUsage }: MetricsDeps): void {
    const usage = new Gauge({
      name: "corvo_disk_usage_bytes",
      help: "Disk space used in the data directory, in bytes. The uses are unfinished (large payloads), finished, reclaimable (deleted and expired jobs), log, snapshot, search_index and reserved.",
      labelNames: ["use"],
      registers: [this.registry],
    });
    atScrape(usage, () => {
      const { searchIndex, ...others } = diskUsage.read();
      for (const [use, bytes] of Object.entries({ ...others, search_index: searchIndex })) usage.set({ use }, bytes);
    });
  }

  private namespaceGauge({ shards, namespaces }: MetricsDeps): void {
    const memory = new Gauge({
      name: "corvo_namespace_memory_bytes",
      help: "Memory used by a namespace's unfinished jobs, schedules and batches, in bytes. Only the 500 largest namespaces are reported.",
      labelNames: ["namespace"],
      registers: [this.registry],
    });
    atScrape(memory, () => {
      memory.reset();
      // Report each namespace only from the shard that stores its jobs. Other shards can list it too: every shard lists
      // `default`, and shard 0 lists all namespaces.
      const most = shards
        .flatMap(({ replica, number }) =>
          replica.engine.memoryByNamespace().filter(({ namespace }) => namespaces.shardOf(namespace) === number),
        )
        .sort((a, b) => b.bytes - a.bytes);
      for (const { namespace, bytes } of most.slice(0, namespaceLabelsMax)) memory.set({ namespace }, bytes);
    });
  }
}

/**
 * The counters that all open lifecycle streams (the streams on which workers fetch and acknowledge jobs) update for the
 * metrics.
 */
export interface StreamCounters {
  open: number;
  opened: number;
  framesInFlight: number;
  frames: number;
  /** The frames of `StreamCalls`. */
  callFrames: number;
  idleFetches: number;
  overloaded: number;
}
