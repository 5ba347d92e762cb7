// The options of a client, and of its calls for applications that process jobs without a `Worker`.

import type { Transport } from "@connectrpc/connect";
import type { CallOptions, ChangeOptions } from "../core/calls.js";
import type { Coder } from "../core/coder.js";
import type { Backoff, RetryPolicy } from "../core/retry.js";
import type { FrameRoutes } from "../transport/frames.js";
import type { Connecting } from "../transport/node-transport.js";
import type { Enqueuer } from "./enqueuer.js";

/** How the client retries requests that fail because of the network or an unavailable server. */
export interface RetryOptions {
  /** How long a call may take, including its retries, in ms. `fetch` adds its `waitMs` to it. Default: 30,000. */
  requestTimeoutMs?: number;
  /**
   * How many times a request is tried at most. Use 1 to turn retries off. Default: 30, which is enough for about
   * a minute, so that `requestTimeoutMs` normally ends the retries. Raise both to outlast a longer outage.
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
    warn: (message: string) => void;
    openEnqueuer: (policy: RetryPolicy) => Enqueuer | undefined;
  };
  /** @internal Applies the option `codec` of `connect`. */
  coder?: Coder | undefined;
  /** @internal True for the client of `validateOnly`, whose responses are empty. */
  isDryRun?: boolean;
  /** @internal Fires when the client is closed whose connection this one borrows. */
  lenderLife?: AbortSignal;
  /** Called when the client is closed, so that the transport can close its connections. */
  onClose?: () => void;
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
