import { hostname } from "node:os";
import type { OnError } from "./attempt.js";
import type { CorvoError } from "./errors.js";
import { describe } from "./failure.js";
import { type HealthAddress, healthAddress } from "./health.js";
import { checkedChoice, checkOptions, type OptionNames } from "./option-names.js";
import { checkedMs } from "./retry.js";
import type { FetchedJob, WorkerOrder } from "./views.js";

export interface WorkerOptions {
  /** Handlers that run at a time, 1 to 10,000. Default 10. */
  concurrency?: number;
  /**
   * How many jobs to fetch beyond the free slots, 0 to 10,000. By default the worker measures its handlers, and fetches ahead
   * only as many jobs as it can start within a few milliseconds, at most 100. If they wait longer than 250 ms, it releases them.
   * With a fixed number they wait as long as it takes, and 0 turns it off. Jobs of a throttled queue and jobs on their last
   * attempt are never fetched ahead.
   */
  prefetch?: number;
  /**
   * Lease, 3 to 86,400 s; renewed at a third of it. Default 60: long enough for a pause and a retry, short enough that a dead worker's job
   * moves on.
   */
  leaseSeconds?: number;
  /** At most 255 bytes. Default: host and process id. */
  workerId?: string;
  hostname?: string;
  /** Version of your program, for example `1.9.2`, at most 64 bytes; listed with the worker. Default: none. */
  version?: string;
  /**
   * Which queue is asked first, with handlers for several. `fair`: each in turn. `strict`: always in the order of their handlers; a queue
   * is served when those before it have nothing. Default `fair`.
   */
  order?: "fair" | "strict";
  /**
   * How long running jobs may finish after `stop`. Then their signals fire, and 2 s later they are given back. Default 25,000 ms: Kubernetes
   * kills after 30 s.
   */
  shutdownTimeoutMs?: number;
  /**
   * How long a handler keeps its slot after its time limit has passed or its job was cancelled, in ms. After that it counts as
   * stuck: the worker frees the slot and reports the event `stuck`. `/livez` fails while as many handlers are stuck as the
   * worker has slots. Default 30,000.
   */
  stuckGraceMs?: number;
  /**
   * Whether SIGTERM and SIGINT stop the worker. If the program has no listener of its own and is still alive 1 s after the
   * worker has drained, the signal then ends it. A second signal, at least 1 s after the first, ends it at once. Default true.
   */
  signals?: boolean;
  /** How long a fetch waits on the server for a job, at most 60,000 ms. Default 20,000. */
  waitMs?: number;
  /** Maps what handlers throw to outcomes. A handler can have its own. Default: every error fails the attempt, and the job's back-off decides. */
  onError?: OnError;
  /**
   * Serves `/livez`, `/readyz` and `/metrics` (for Prometheus) at this port of all interfaces, or at an address like `127.0.0.1:9090`. They answer
   * while a handler blocks the event loop. Default: off.
   */
  health?: string | number;
  /**
   * The name under which the worker declares the schedules of its jobs, usually that of your application. The server deletes the
   * schedules of this set that are no longer declared. It is required if a job has a schedule, and `""` declares nothing.
   */
  scheduleSet?: string;
  /** Told what a person or a metric may want to know. Default: what needs attention becomes a warning of the process (`process.emitWarning`). */
  onEvent?: (event: WorkerEvent) => void;
}

const workerOptionNames: OptionNames<WorkerOptions> = {
  concurrency: true,
  prefetch: true,
  leaseSeconds: true,
  workerId: true,
  hostname: true,
  version: true,
  order: true,
  shutdownTimeoutMs: true,
  stuckGraceMs: true,
  signals: true,
  waitMs: true,
  onError: true,
  health: true,
  scheduleSet: true,
  onEvent: true,
};

export type WorkerEvent =
  /** A handler begins. */
  | { type: "started"; job: FetchedJob }
  /** The job is completed, on disk. At most once per delivery. */
  | { type: "acked"; job: FetchedJob }
  /** The handler threw, and the server knows. */
  | { type: "failed"; job: FetchedJob; error: unknown; status: "retrying" | "dead" }
  /** The handler threw, and the server could not be told or did not want to know; the lease decides. */
  | { type: "fail_refused"; job: FetchedJob; error: unknown; cause: CorvoError }
  /** The server says that the job is no longer this worker's; its handler's signal fired. */
  | { type: "lease_lost"; job: FetchedJob }
  /** The result came too late: `NOT_ACTIVE` (cancelled, or the lease ended), `STALE_FENCE` (another worker has it), `NOT_FOUND`. */
  | { type: "ack_refused"; job: FetchedJob; outcome: string }
  /** The handler has ignored its signal for `stuckGraceMs`. Its slot is free again, but it may still be running. */
  | { type: "stuck"; job: FetchedJob }
  /** Still in hand when the time to stop was over. */
  | { type: "given_up"; job: FetchedJob }
  /** The server has it back, because it was fetched ahead and not started, at a shutdown, or because its handler chose `outcome.release` or `outcome.snooze`. */
  | { type: "released"; job: FetchedJob }
  /** Its handler chose `outcome.cancel`. */
  | { type: "cancelled"; job: FetchedJob }
  /** The server could not be told that a job comes back or is cancelled; the lease ends by itself. */
  | { type: "release_refused"; job: FetchedJob; cause: CorvoError }
  /** A handler has blocked the event loop for this long. `jobs`: IDs of the first 100 that were in hand. Their leases were renewed meanwhile. */
  | { type: "blocked"; jobs: readonly string[]; forMs: number }
  /** An operator wants the worker to be quiet or to stop, which it does by itself; empty: it may work again. */
  | { type: "ordered"; order: WorkerOrder }
  /** Something did not reach the server; it is tried again. */
  | {
      type: "connection_lost";
      during: "fetch" | "ack" | "heartbeat" | "schedules";
      error: CorvoError;
      retryInMs: number;
    };

export type ResolvedWorkerOptions = Required<Omit<WorkerOptions, "scheduleSet" | "onError" | "health" | "prefetch">> & {
  prefetch: number | undefined;
  onError: OnError | undefined;
  health: HealthAddress | undefined;
};

/** With the defaults; throws with the name of what is out of range. */
export function resolveWorkerOptions(given: WorkerOptions): ResolvedWorkerOptions {
  checkOptions("a worker", given, workerOptionNames);
  return {
    concurrency: whole("concurrency", given.concurrency ?? 10, 1, 10_000),
    prefetch: given.prefetch === undefined ? undefined : whole("prefetch", given.prefetch, 0, 10_000),
    leaseSeconds: within("leaseSeconds", given.leaseSeconds ?? 60, 3, 86_400),
    workerId: shortName("workerId", given.workerId ?? defaultWorkerId()),
    hostname: shortName("hostname", given.hostname ?? hostname()),
    version: shortName("version", given.version ?? "", 64),
    order: checkedChoice("order", given.order ?? "fair", ["fair", "strict"]),
    shutdownTimeoutMs: checkedMs("shutdownTimeoutMs", given.shutdownTimeoutMs ?? 25_000, 0),
    stuckGraceMs: checkedMs("stuckGraceMs", given.stuckGraceMs ?? 30_000, 0),
    signals: given.signals ?? true,
    waitMs: within("waitMs", given.waitMs ?? 20_000, 1, 60_000),
    onError: given.onError,
    health: given.health === undefined ? undefined : healthAddress(given.health),
    onEvent: given.onEvent ?? warnings(),
  };
}

let workers = 0;

/** Returns `host:pid`, with a number from the second worker of a process on. */
function defaultWorkerId(): string {
  const number = ++workers;
  return `${hostname()}:${process.pid}${number > 1 ? `:${number}` : ""}`;
}

/** Makes warnings of what needs attention. An outage is one warning a minute. */
function warnings(): (event: WorkerEvent) => void {
  let outageMs = -Infinity;
  return (event) => {
    if (event.type === "connection_lost") {
      if (performance.now() - outageMs < 60_000) return;
      outageMs = performance.now();
    }
    const text = warningOf(event);
    if (text !== undefined) process.emitWarning(text, "CorvoWarning");
  };
}

function warningOf(event: WorkerEvent): string | undefined {
  switch (event.type) {
    case "failed":
      return `job ${event.job.id} of "${event.job.queue}" is ${event.status}: ${describe(event.error).error}`;
    case "fail_refused":
    case "release_refused":
      return `the server was not told how job ${event.job.id} ended: ${event.cause.message}`;
    case "lease_lost":
      return `job ${event.job.id} was cancelled, or another worker has it`;
    case "ack_refused":
      return `the result of job ${event.job.id} came too late: ${event.outcome}`;
    case "stuck":
      return `the handler of job ${event.job.id} of "${event.job.queue}" ignores its signal; its slot was freed, but it may still be running`;
    case "given_up":
      return `job ${event.job.id} did not end, or the server did not confirm its end, before the worker stopped`;
    case "blocked":
      return `the event loop was blocked for ${Math.round(event.forMs)} ms; jobs in hand: ${event.jobs.slice(0, 10).join(", ")}`;
    case "connection_lost":
      return `${event.during}: ${event.error.message}; the worker tries again`;
    default:
      return undefined;
  }
}

function whole(name: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value)) return within(name, value, min, max);
  throw new RangeError(`${name} must be a whole number, not ${value}`);
}

function within(name: string, value: number, min: number, max: number): number {
  if (value >= min && value <= max) return value;
  throw new RangeError(`${name} must be ${min} to ${max}, not ${value}`);
}

function shortName(name: string, value: string, bytesMax = 255): string {
  if (Buffer.byteLength(value) <= bytesMax) return value;
  throw new RangeError(`${name} is longer than ${bytesMax} bytes`);
}
