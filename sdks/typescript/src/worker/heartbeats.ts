// The loop that renews a worker's leases at regular intervals.
import { type CorvoError, toCorvoError } from "../core/errors.js";
import { pause } from "../core/retry.js";
import type { HeartbeatResult } from "../jobs/heartbeat-result.js";

/** Heartbeats are split into calls of this size, so that one call does not delay others on a busy server. */
const jobsPerCall = 1_000;

export interface Lease {
  readonly id: string;
  readonly fence: number;
}

export interface HeartbeatOptions {
  /** Returns the leases to renew, or undefined to skip this heartbeat. */
  readonly leases: () => readonly Lease[] | undefined;
  readonly send: (leases: readonly Lease[]) => Promise<HeartbeatResult>;
  /** True if the worker has an ID. It then sends heartbeats even without jobs, so that the server lists it. */
  readonly named: boolean;
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  /** `leases` are those of the request. A job may have been fetched again since then, with a new fencing token. */
  readonly answered: (answer: HeartbeatResult, leases: readonly Lease[]) => void;
  readonly failed: (error: CorvoError) => void;
}

/**
 * Renews the worker's leases at every interval until the signal is aborted. A failed heartbeat never cancels a handler,
 * because lease timers are paused while the server is down. Only the server can say that a lease is lost.
 */
export async function heartbeats(o: HeartbeatOptions): Promise<void> {
  const { named, intervalMs, signal } = o;
  const beat = async (leases: readonly Lease[]): Promise<void> => {
    try {
      o.answered(await o.send(leases), leases);
    } catch (thrown) {
      if (leases.length > 0 && !signal.aborted) o.failed(toCorvoError(thrown));
    }
  };
  if (named) void beat([]);
  for (let nextMs = performance.now() + intervalMs; ; nextMs = Math.max(nextMs + intervalMs, performance.now())) {
    await pause(Math.max(0, nextMs - performance.now()), signal);
    if (signal.aborted) return;
    const leases = o.leases();
    if (leases?.length === 0 && named) await beat([]);
    for (let at = 0; leases && at < leases.length; at += jobsPerCall) await beat(leases.slice(at, at + jobsPerCall));
  }
}
