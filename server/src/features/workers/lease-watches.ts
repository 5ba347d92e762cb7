// Tells a worker immediately when the server takes a job away from it, so that it need not wait for its next heartbeat.
//
// Each worker has a lease revision, a number that changes whenever the worker loses a lease. The worker long-polls with
// the revision that it knows, and gets a response as soon as the current revision differs. The worker then sends a
// heartbeat, whose response says which jobs to stop.
//
// Revisions are kept only in this node's memory. If a revision is lost, the worker either sends one extra heartbeat or
// learns about the lost lease from its next regular heartbeat.

import type { Engine } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";
import { defaultNamespace } from "../../auth/principal.js";

/**
 * The maximum number of workers for which this node remembers a lease revision (a number that changes when the worker
 * loses a lease). Above this limit, the oldest revision is dropped.
 */
const revisionsMax = 10_000;

const keyOf = (namespace: string, id: string): string => `${namespace || defaultNamespace} ${id}`;

/**
 * Keeps each worker's lease revision, a number that changes whenever the worker loses a lease. It also holds the
 * long-poll requests that wait for a revision to change.
 */
export class LeaseWatches {
  private readonly revisions = new Map<string, number>();
  private readonly waiting = new Map<string, Set<() => void>>();
  private isClosed = false;

  constructor(
    private readonly engine: Pick<Engine, "appliedIndex" | "takeInterruptedWorkers">,
    private readonly clock: Clock,
  ) {}

  /**
   * Waits until a worker loses a lease on a job. Each loss changes the worker's revision number, and `known` is the
   * last revision that the worker has seen. The wait also ends after `waitMs` milliseconds, or when the returned
   * function is called. In every case, `respond` is called once with the current revision.
   */
  watch(namespace: string, id: string, known: number, waitMs: number, respond: (revision: number) => void): () => void {
    const key = keyOf(namespace, id);
    const revision = (): number => this.revisions.get(key) ?? 0;
    const watches = this.waiting.get(key) ?? new Set();
    const finish = (): void => {
      if (!watches.delete(finish)) return;
      if (watches.size === 0) this.waiting.delete(key);
      cancelTimer();
      respond(revision());
    };
    const cancelTimer = this.clock.after(waitMs, finish);
    this.waiting.set(key, watches.add(finish));
    if (this.isClosed || revision() !== known) finish();
    return finish;
  }

  /**
   * Wakes the waiting requests of workers that have just lost a lease. Call this after each Raft log entry is applied.
   */
  applied(): void {
    for (const { namespace, id } of this.engine.takeInterruptedWorkers()) {
      const key = keyOf(namespace, id);
      this.revisions.delete(key);
      this.revisions.set(key, this.engine.appliedIndex);
      if (this.revisions.size > revisionsMax) this.revisions.delete(this.revisions.keys().next().value!);
      for (const finish of this.waiting.get(key) ?? []) finish();
    }
  }

  /** Responds to all waiting requests because the node is shutting down. Later requests get an immediate response. */
  close(): void {
    this.isClosed = true;
    for (const watches of this.waiting.values()) for (const finish of watches) finish();
  }
}
