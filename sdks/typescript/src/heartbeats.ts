import { type CorvoError, toCorvoError } from "./errors.js";
import { pause } from "./retry.js";
import type { HeartbeatAnswer } from "./views.js";

/** Jobs per call: one call must not hold up the others of a busy server. */
const jobsPerCall = 1_000;

export interface Lease {
  readonly id: string;
  readonly fence: number;
}

export interface HeartbeatOptions {
  /** What is to be renewed. Undefined: nothing is sent this time. */
  readonly leases: () => readonly Lease[] | undefined;
  readonly send: (leases: readonly Lease[]) => Promise<HeartbeatAnswer>;
  /** True: the worker has a name, so that its heartbeats say something without jobs too. */
  readonly named: boolean;
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  /** `leases`: what was asked. A job can have come again meanwhile, with another fence. */
  readonly answered: (answer: HeartbeatAnswer, leases: readonly Lease[]) => void;
  readonly failed: (error: CorvoError) => void;
}

/**
 * Says that the worker is there and renews its leases: a call per interval, until the signal fires. Only the server's word ends a lease: while it is
 * away leases stand still (they count its serving time), so silence is no reason to give up work, and without work it is no trouble at all.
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
