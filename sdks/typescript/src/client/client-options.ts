// The options and results that the client's calls have in common.
import type { Transport } from "@connectrpc/connect";
import type { Backoff, RetryPolicy } from "../core/retry.js";
import type { JobId } from "../jobs/job.js";
import type { FrameRoutes } from "../transport/frames.js";
import type { Connecting } from "../transport/node-transport.js";
import type { Enqueuer } from "./enqueuer.js";

/** How the client retries requests that fail because of the network or an unavailable server. */
export interface RetryOptions {
  /** The time limit for a call, including its retries, in ms. `fetch` adds its `waitMs` to it. Default: 30,000. */
  timeoutMs?: number;
  /**
   * How many times a request is tried at most. Use 1 to turn retries off. Default: 30, which is enough for about
   * a minute, so that `timeoutMs` normally ends the retries. Raise both to outlast a longer outage.
   */
  tries?: number;
  /** How long the client waits between two tries of a request. */
  backoff?: Partial<Backoff>;
}

/** The options of the `CorvoClient` constructor. Most applications call `connect` or `connectWeb` instead. */
export interface ClientOptions extends RetryOptions {
  /** The Connect transport that sends the requests. */
  transport: Transport;
  /** @internal What `connect` adds. Without it, everything is a unary call over `transport`. */
  node?: {
    /** With this, a worker's heartbeat thread opens a connection of its own. */
    connecting?: Connecting;
    routes: FrameRoutes;
    openEnqueuer: (policy: RetryPolicy) => Enqueuer | undefined;
  };
  /** @internal True for the client of `validateOnly`, whose responses are empty. */
  isDryRun?: boolean;
  /** Called when the client is closed, so that the transport can close its connections. */
  onClose?: () => void;
}

/** The options that every call accepts. */
export interface CallOptions {
  /** Aborts the call, which then rejects with the reason `CANCELLED`. The request may already have taken effect. */
  signal?: AbortSignal;
  /** The time limit for this call, including its retries, in ms. Default: the client's `timeoutMs`. */
  timeoutMs?: number;
}

/** The options of calls that change something on the server. */
export interface ChangeOptions extends CallOptions {
  /**
   * Makes it safe for your application to retry the call. For one hour, a request with the same ID (up to 128 bytes)
   * returns the first response and changes nothing. Use the ID of whatever caused the call, such as a webhook delivery.
   *
   * Default: a random ID, which makes only the client's own retries safe.
   */
  requestId?: string;
}

/** The result of enqueuing a job. */
export interface Enqueued<Result = unknown> {
  /** The job's ID. Pass it to `client.finished` to wait for the result. */
  id: JobId<Result>;
  /**
   * Whether the job can run now (`pending`), runs later (`scheduled`), already existed (`duplicate`), or was merged
   * into the latest job of its sequence (`merged`).
   */
  status: "pending" | "scheduled" | "duplicate" | "merged";
  /**
   * True if another job already has the same unique key or idempotency key. No job was created, and `id` is the
   * existing job's ID.
   */
  duplicate: boolean;
  /**
   * True if the sequence mode `replace` or `collect` has put the payload into the sequence's latest job. No job was
   * created, and `id` is that job's ID.
   */
  merged: boolean;
}

/** The options of `client.fetch`. */
export interface FetchOptions extends CallOptions {
  /** The maximum number of jobs to fetch, 1 to 10,000. Default: 1. */
  count?: number;
  /** How long the jobs are reserved for you unless you send a heartbeat, 1 to 86,400 seconds. Default: 60. */
  leaseSeconds?: number;
  /**
   * How long to wait if no job is available, in ms. Use 0 to return at once. The default and the maximum are the lease
   * duration or 60,000, whichever is shorter.
   */
  waitMs?: number;
  /** The name under which the dashboard lists this worker, at most 255 bytes. */
  workerId?: string;
  /** The host name that is shown for this worker, at most 255 bytes. */
  hostname?: string;
}

/** The options of calls that report on a fetched job. */
export interface LeaseOptions extends ChangeOptions {
  /**
   * The fencing token from `job.fence`. Always pass it, so that the server rejects the call with `STALE_FENCE` if
   * another worker now has the job. Without it, the call applies to whichever lease is current.
   */
  fence?: number;
}
