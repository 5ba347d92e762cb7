// Enforces an operator's command to a worker to be quiet or to stop. These commands, which the code calls orders, are
// in the log, so they survive restarts and apply on every node.

import type { WorkerOrder } from "@corvo/engine";
import type { Command, Replica } from "@corvo/replica";
import { type FetchingWorker, namespaceOf, type WorkerRegistry } from "./worker-registry.js";

/** A worker's fetch that is waiting for a job. */
interface WaitingFetch {
  namespace: string;
  id: string;
  /** Responds to its fetch without a job. */
  end(): void;
}

/** No queue can have this name, so a fetch that waits for it gets no job, but is still woken when the node stops. */
const noQueues: readonly string[] = [""];

/**
 * Keeps jobs from workers that were told to be quiet or to stop, and ends a worker's waiting fetches when its order
 * changes.
 */
export class WorkerCommands {
  private readonly waiting = new Set<WaitingFetch>();

  constructor(
    private readonly replica: Replica,
    private readonly table: WorkerRegistry,
  ) {}

  /**
   * Returns a worker's current order, or an empty string. If the caller's `namespace` is empty, the worker belongs to
   * the namespace of its first queue.
   */
  of(namespace: string, queues: readonly string[], id: string): WorkerOrder {
    return id === "" ? "" : this.replica.engine.workerOrder(namespace || namespaceOf(queues), id);
  }

  /**
   * Returns the queues that a fetch may wait for, and the command to log. A retried fetch whose response was lost gets
   * its original response, even if the worker has been told to stop since then.
   */
  allowed(command: Command, queues: readonly string[], id: string): { command: Command; queues: readonly string[] } {
    if (this.of(command.namespace ?? "", queues, id) === "") return { command, queues };
    if (
      command.requestHash !== undefined &&
      this.replica.engine.remembers(command.verb, command.namespace ?? "", command.body)
    )
      return { command, queues };
    return { command: { ...command, requestHash: undefined }, queues: noQueues };
  }

  /**
   * Reports whether the worker's order has changed since `allowed` returned the queues `given`. `changed` misses a
   * fetch that is in the log at that moment, because it is not registered as waiting.
   */
  isOutdated(command: Command, queues: readonly string[], id: string, given: readonly string[]): boolean {
    return (this.of(command.namespace ?? "", queues, id) !== "") !== (given === noQueues);
  }

  /** Registers a waiting fetch. Call the returned function when it has a response. */
  sleeps(namespace: string, worker: FetchingWorker, end: () => void): () => void {
    const { workerId: id, queues } = worker;
    if (id === "") return () => {};
    const one = { namespace: namespace || namespaceOf(queues), id, end };
    this.waiting.add(one);
    const leaves = this.table.waits(namespace, worker);
    return () => {
      if (this.waiting.delete(one)) leaves();
    };
  }

  /** Ends a worker's waiting fetches because its order has changed. Its next fetches follow the new order. */
  changed(namespace: string, id: string): void {
    for (const one of [...this.waiting]) if (one.id === id && one.namespace === namespace) one.end();
  }
}
