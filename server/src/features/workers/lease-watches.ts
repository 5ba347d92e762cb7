// Tells workers at once when the server takes a job away from them, so that they need not wait for their next heartbeat.
//
// Each worker has a lease revision, which changes whenever the worker loses a lease. A worker sends the revision that it
// knows, and gets a response as soon as the current one differs. It then sends a heartbeat, which says which jobs to stop.
// Revisions live only in this node's memory: a forgotten one costs an extra heartbeat, or leaves the news to the next one.

import type { Engine } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";
import { defaultNamespace } from "../../auth/principal.js";

/** The revisions of this many workers are remembered, starting with the worker that lost a lease most recently. */
const revisionsMax = 10_000;

const keyOf = (namespace: string, id: string): string => `${namespace || defaultNamespace} ${id}`;

/** Keeps each worker's lease revision, and the requests that wait for it to change. */
export class LeaseWatches {
  private readonly revisions = new Map<string, number>();
  private readonly waiting = new Map<string, Set<() => void>>();
  private isClosed = false;

  constructor(
    private readonly engine: Pick<Engine, "appliedIndex" | "takeInterruptedWorkers">,
    private readonly clock: Clock,
  ) {}

  /**
   * Calls `respond` once with the worker's revision: when it differs from `known`, after `waitMs`, or when the returned
   * function is called.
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

  /** Call this after each applied entry. */
  applied(): void {
    for (const { namespace, id } of this.engine.takeInterruptedWorkers()) {
      const key = keyOf(namespace, id);
      this.revisions.delete(key);
      this.revisions.set(key, this.engine.appliedIndex);
      if (this.revisions.size > revisionsMax) this.revisions.delete(this.revisions.keys().next().value!);
      for (const finish of this.waiting.get(key) ?? []) finish();
    }
  }

  /** Responds to all watches and lets no more wait, because the node is shutting down. */
  close(): void {
    this.isClosed = true;
    for (const watches of this.waiting.values()) for (const finish of watches) finish();
  }
}
