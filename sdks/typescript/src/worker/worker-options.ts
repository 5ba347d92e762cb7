// A worker's options with their defaults, and the events that it reports.

import { hostname } from "node:os";
import type { FailedStatus } from "../client/work-calls.js";
import type { CorvoError } from "../core/errors.js";
import { checkedChoice, checkOptions, type OptionNames } from "../core/option-names.js";
import { checkedMs } from "../core/retry.js";
import { describe } from "../jobs/failure.js";
import type { FetchedJob } from "../jobs/fetched-job.gen.js";
import type { WorkerOrder } from "../jobs/heartbeat-result.js";
import { type HealthAddress, healthAddress } from "./health.js";
import type { OnError } from "./job-context.js";

/** The options of a `Worker`. The constructor throws if an option is unknown or out of range. */
export interface WorkerOptions {
  /** The maximum number of jobs that this worker runs at the same time, 1 to 10,000. Default: 10. */
  concurrency?: number;
  /**
   * How many jobs to fetch beyond the free slots, 0 to 10,000. By default the worker measures its handlers, and fetches ahead
   * only as many jobs as it can start within a few milliseconds, at most 100. If they wait longer than 250 ms, it releases them.
   * With a fixed number they wait as long as it takes, and 0 turns it off. A job is never fetched ahead if it has limits, a group
   * or a time limit, if its queue is throttled, or if it is on its last attempt.
   */
  prefetch?: number;
  /**
   * How long a job stays reserved for this worker without a heartbeat, 3 to 86,400 seconds. If the worker crashes, its
   * jobs are retried after this time. It does not limit how long a handler can run, because the worker renews each
   * lease after a third of its duration. Default: 60.
   */
  leaseSeconds?: number;
  /**
   * If your handlers start work that would go on after this process has exited, the longest time for which it runs, in
   * ms. A handler then starts only with a lease that lasts that long, and a shutdown leaves unfinished jobs to expire,
   * which uses an attempt. It must be at least 2 seconds shorter than the lease. Default: 0.
   */
  detachedWorkMs?: number;
  /**
   * Whether a separate thread renews the leases. Without it, the worker needs less memory and no second file in a
   * bundle, but a handler that blocks the event loop can lose its lease. The option `health` needs it. Default: true.
   */
  heartbeatThread?: boolean;
  /** The worker's name in the dashboard and in `corvo worker list`, at most 255 bytes. Default: `host:pid`. */
  workerId?: string;
  /** The host name that is shown for this worker, at most 255 bytes. Default: this machine's name. */
  hostname?: string;
  /** Your application's version, such as `1.9.2`, which is shown in the list of workers. At most 64 bytes. */
  version?: string;
  /**
   * How the worker chooses between its queues. With `fair`, the queues take turns, or share the worker by their
   * handlers' weights. With `strict`, a queue is served only when all queues whose handlers were added earlier are
   * empty. Default: `fair`.
   */
  order?: "fair" | "strict";
  /**
   * How long running jobs may take to finish during a shutdown, in ms. After that, their signals are aborted.
   * Default: 25,000, which fits into Kubernetes' grace period of 30 seconds.
   */
  shutdownTimeoutMs?: number;
  /** How long handlers have to end after a shutdown has aborted their signals, in ms. Default: 2,000. */
  shutdownGraceMs?: number;
  /**
   * How long a handler keeps its slot and its lease after it was asked to stop, for example at its time limit, in ms. After that it counts as
   * stuck: the worker frees the slot and reports the event `stuck`. `/livez` fails while as many handlers are stuck as the
   * worker has slots. A handler that a step has interrupted has the same time to return. Default 30,000.
   */
  stuckGraceMs?: number;
  /**
   * Whether SIGTERM and SIGINT shut the worker down gracefully. If your application has no listener for the signal and
   * is still running 1 second after the shutdown, the signal terminates it. A second signal, at least 1 second after
   * the first, terminates it at once. Default: true.
   */
  shutdownSignals?: boolean;
  /** How long each fetch request waits for a job when the queues are empty, 1 to 60,000 ms. Default: 20,000. */
  waitMs?: number;
  /**
   * Turns errors that handlers throw into outcomes. A handler's own `onError` is asked first. By default, every error
   * fails the attempt.
   */
  onError?: OnError;
  /**
   * A port, or an address such as `127.0.0.1:9090`, at which to serve `/livez`, `/readyz` and Prometheus `/metrics`.
   * They respond even while a handler blocks the event loop. Default: off.
   */
  health?: string | number;
  /**
   * The name under which the worker declares the schedules of its jobs, usually that of your application. The server deletes the
   * schedules of this set that are no longer declared. It is required if a job has a schedule, and `""` declares nothing.
   */
  scheduleSet?: string;
  /**
   * Called with each `WorkerEvent`, for your logs and metrics. By default, problems are reported with
   * `process.emitWarning`.
   */
  onEvent?: (event: WorkerEvent) => void;
}

const workerOptionNames: OptionNames<WorkerOptions> = {
  concurrency: true,
  prefetch: true,
  leaseSeconds: true,
  detachedWorkMs: true,
  heartbeatThread: true,
  workerId: true,
  hostname: true,
  version: true,
  order: true,
  shutdownTimeoutMs: true,
  shutdownGraceMs: true,
  stuckGraceMs: true,
  shutdownSignals: true,
  waitMs: true,
  onError: true,
  health: true,
  scheduleSet: true,
  onEvent: true,
};

/** Something that happened in a worker. The option `onEvent` receives these events. */
export type WorkerEvent =
  /** A handler has started. */
  | { type: "started"; job: FetchedJob }
  /**
   * The server has completed the job. This happens at most once for each delivery. If the handler's result could not be
   * stored, `resultError` says why.
   */
  | { type: "acked"; job: FetchedJob; resultError?: string }
  /** The attempt has failed, and the server has recorded the failure. */
  | { type: "failed"; job: FetchedJob; error: unknown; status: FailedStatus }
  /**
   * The attempt has failed, but the failure could not be reported. If the job is still leased, its lease will expire.
   */
  | { type: "fail_refused"; job: FetchedJob; error: unknown; cause: CorvoError }
  /**
   * The handler's signal was aborted with `error`, because a time limit has passed or the job was cancelled, held,
   * retried or deleted. The worker keeps the lease until the handler ends.
   */
  | { type: "asked_to_stop"; job: FetchedJob; error: CorvoError }
  /** The lease has ended. The handler's signal was aborted with `error`, which also says if a budget has stopped the job. */
  | { type: "lease_lost"; job: FetchedJob; error: CorvoError }
  /**
   * The server rejected the result. `outcome` is `NOT_ACTIVE` (the job was cancelled or its lease expired),
   * `STALE_FENCE` (another worker has it) or `NOT_FOUND`.
   */
  | { type: "ack_refused"; job: FetchedJob; outcome: string }
  /**
   * The job lacks a limit or the sequence of its definition, because its producer has not set them. It runs anyway. This
   * is reported once for each queue.
   */
  | { type: "flow_missing"; job: FetchedJob }
  /** The handler has ignored its signal for `stuckGraceMs`. Its slot is free again, but it may still be running. */
  | { type: "stuck"; job: FetchedJob }
  /** The worker shut down before the job finished, or before the server confirmed its result. */
  | { type: "given_up"; job: FetchedJob }
  /**
   * The job went back to the server: it was prefetched but not started, the worker shut down, or its handler released
   * it, snoozed it or called `outcome.rateLimited`. With `error`, the job's recorded steps do not fit this worker's code,
   * and the job is left to other workers.
   */
  | { type: "released"; job: FetchedJob; error?: CorvoError }
  /** The job has left the worker to wait for a step, such as a sleep, a signal or a child job. */
  | { type: "suspended"; job: FetchedJob }
  /** The handler has cancelled the job with `outcome.cancel`. */
  | { type: "cancelled"; job: FetchedJob }
  /** The job could not be released or cancelled. If it is still leased, its lease will expire. */
  | { type: "release_refused"; job: FetchedJob; cause: CorvoError }
  /**
   * The event loop was blocked for `forMs`. `jobs` lists up to 100 jobs that the worker held, whose leases were still
   * renewed.
   */
  | { type: "blocked"; jobs: readonly string[]; forMs: number }
  /**
   * An operator has told the worker to stop fetching (`quiet`), to shut down (`stop`) or to resume (an empty string).
   * The worker obeys automatically.
   */
  | { type: "ordered"; order: WorkerOrder }
  /** A request to the server, or the encoding of a result, has failed, and will be retried after `retryInMs`. */
  | {
      type: "connection_lost";
      during: "fetch" | "ack" | "heartbeat" | "schedules" | "steps" | "codec";
      error: CorvoError;
      retryInMs: number;
    };

export type ResolvedWorkerOptions = Required<Omit<WorkerOptions, "scheduleSet" | "onError" | "health" | "prefetch">> & {
  prefetch: number | undefined;
  onError: OnError | undefined;
  health: HealthAddress | undefined;
};

/** Validates the options and fills in their defaults. */
export function resolveWorkerOptions(given: WorkerOptions): ResolvedWorkerOptions {
  checkOptions("a worker", given, workerOptionNames);
  const leaseSeconds = within("leaseSeconds", given.leaseSeconds ?? 60, 3, 86_400);
  if (given.heartbeatThread === false && given.health !== undefined)
    throw new RangeError("The option health needs the heartbeat thread. Remove health or heartbeatThread.");
  return {
    concurrency: whole("concurrency", given.concurrency ?? 10, 1, 10_000),
    prefetch: given.prefetch === undefined ? undefined : whole("prefetch", given.prefetch, 0, 10_000),
    leaseSeconds,
    detachedWorkMs: within("detachedWorkMs", given.detachedWorkMs ?? 0, 0, (leaseSeconds - 2) * 1000),
    heartbeatThread: given.heartbeatThread ?? true,
    workerId: shortName("workerId", given.workerId ?? defaultWorkerId()),
    hostname: shortName("hostname", given.hostname ?? hostname()),
    version: shortName("version", given.version ?? "", 64),
    order: checkedChoice("order", given.order ?? "fair", ["fair", "strict"]),
    shutdownTimeoutMs: checkedMs("shutdownTimeoutMs", given.shutdownTimeoutMs ?? 25_000, 0),
    shutdownGraceMs: checkedMs("shutdownGraceMs", given.shutdownGraceMs ?? 2_000, 0),
    stuckGraceMs: checkedMs("stuckGraceMs", given.stuckGraceMs ?? 30_000, 0),
    shutdownSignals: given.shutdownSignals ?? true,
    waitMs: within("waitMs", given.waitMs ?? 20_000, 1, 60_000),
    onError: given.onError,
    health: given.health === undefined ? undefined : healthAddress(given.health),
    onEvent: given.onEvent ?? warnings(),
  };
}

let workers = 0;

/** Returns `host:pid`, with a number from the second worker of a process on. */
export function defaultWorkerId(): string {
  const number = ++workers;
  return `${hostname()}:${process.pid}${number > 1 ? `:${number}` : ""}`;
}

/** Returns the default `onEvent`, which emits problems as process warnings. It reports an outage once a minute. */
export function warnings(
  warn = (text: string) => process.emitWarning(text, "CorvoWarning"),
): (event: WorkerEvent) => void {
  let outageMs = -Infinity;
  return (event) => {
    if (event.type === "connection_lost") {
      if (performance.now() - outageMs < 60_000) return;
      outageMs = performance.now();
    }
    const text = warningOf(event);
    if (text !== undefined) warn(text);
  };
}

function warningOf(event: WorkerEvent): string | undefined {
  switch (event.type) {
    case "failed":
      return `Job ${event.job.id} in queue "${event.job.queue}" failed and is now ${event.status}: ${describe(event.error).error}`;
    case "released":
      return (
        event.error &&
        `Job ${event.job.id} in queue "${event.job.queue}" was left to other workers. ${event.error.message}`
      );
    case "fail_refused":
    case "release_refused":
      return `Could not report the outcome of job ${event.job.id} to the server: ${event.cause.message}`;
    case "acked":
      return event.resultError && `Job ${event.job.id} has completed without its result. ${event.resultError}`;
    case "asked_to_stop":
    case "lease_lost":
      return `The handler of job ${event.job.id} was aborted. ${event.error.message}`;
    case "ack_refused":
      return `The server rejected the result of job ${event.job.id}, because this worker no longer holds its lease (${event.outcome}).`;
    case "stuck":
      return `The handler of job ${event.job.id} in queue "${event.job.queue}" ignored its abort signal. It may still be running, but the worker has given its slot to another job.`;
    case "flow_missing":
      return `Job ${event.job.id} in queue "${event.job.queue}" runs without a limit or the sequence of its definition. Set "flow" wherever you enqueue such jobs without the definition.`;
    case "given_up":
      return `The worker shut down before job ${event.job.id} finished, or before the server confirmed its result.`;
    case "blocked":
      return `The event loop was blocked for ${Math.round(event.forMs)} ms while the worker held these jobs: ${event.jobs.slice(0, 10).join(", ")}`;
    case "connection_lost":
      return `The worker's ${event.during} request failed and will be retried: ${event.error.message}`;
    default:
      return undefined;
  }
}

function whole(name: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value)) return within(name, value, min, max);
  throw new RangeError(`Invalid ${name} ${value}: use a whole number from ${min} to ${max}.`);
}

function within(name: string, value: number, min: number, max: number): number {
  if (value >= min && value <= max) return value;
  throw new RangeError(`Invalid ${name} ${value}: use ${min} to ${max}.`);
}

function shortName(name: string, value: string, bytesMax = 255): string {
  if (Buffer.byteLength(value) <= bytesMax) return value;
  throw new RangeError(`Invalid ${name}: it has ${Buffer.byteLength(value)} bytes, and the limit is ${bytesMax}.`);
}
