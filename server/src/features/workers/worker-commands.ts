// Enforces an operator's command that tells a worker to be quiet (take no new jobs) or to stop. The code calls these
// commands orders. They are stored in the Raft log, so they survive restarts and apply on every node.

import type { WorkerOrder } from "@corvo/engine";
import type { Command, Replica } from "@corvo/replica";
import { type FetchingWorker, namespaceOf, type WorkerRegistry } from "./worker-registry.js";

/** A worker's fetch that is waiting for a job. */
interface WaitingFetch {
  namespace: string;
  id: string;
  /** Ends the wait, and responds to the fetch without a job. */
  end(): void;
}

/**
 * A placeholder queue list for workers that must not get jobs. No queue has an empty name, so a fetch that waits on
 * this list gets no job, but is still woken when the node stops.
 */
const noQueues: readonly string[] = [""];

/**
 * Withholds jobs from workers that an operator has told to stop fetching ("quiet") or to exit ("stop"). When a worker
 * gets a new command, this class also ends the worker's waiting fetches.
 */
export class WorkerCommands {
  private readonly waiting = new Set<WaitingFetch>();

  constructor(
    private readonly replica: Replica,
    private readonly table: WorkerRegistry,
  ) {}

  /**
   * Returns the operator's current command to a worker (quiet or stop), or an empty string. If `namespace` is empty,
   * the worker belongs to the namespace of its first queue.
   */
  of(namespace: string, queues: readonly string[], id: string): WorkerOrder {
    return id === "" ? "" : this.replica.engine.workerOrder(namespace || namespaceOf(queues), id);
  }

  /**
   * Keeps a worker from fetching jobs if an operator has told it to pause or stop. Returns the fetch command to write
   * to the Raft log, and the queues that the fetch may wait on. For such a worker, the queues are the placeholder list
   * `noQueues`. A retry of a fetch that may have run is left unchanged, so that it still gets its original response.
   */
  allowed(command: Command, queues: readonly string[], id: string): { command: Command; queues: readonly string[] } {
    if (this.of(command.namespace ?? "", queues, id) === "") return { command, queues };
    if (this.replica.longPolls.mayBeRemembered(command)) return { command, queues };
    return { command: { ...command, requestHash: undefined }, queues: noQueues };
  }

  /**
   * Reports whether an operator has paused, stopped or resumed the worker since its fetch was checked. `given` is the
   * queue list that `allowed` returned at that check. This second check is needed because an operator's command
   * interrupts only waiting fetches, and misses a fetch that is being written to the Raft log.
   */
  isOutdated(command: Command, queues: readonly string[], id: string, given: readonly string[]): boolean {
    return (this.of(command.namespace ?? "", queues, id) !== "") !== (given === noQueues);
  }

  /**
   * Registers a worker's fetch that is waiting for jobs, so that `changed` can interrupt it by calling `end`. Call the
   * returned function when the fetch has a response.
   */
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

  /**
   * Ends a worker's waiting fetches because an operator's command to the worker has changed. The worker's next fetches
   * then follow the new command.
   */
  changed(namespace: string, id: string): void {
    for (const one of [...this.waiting]) if (one.id === id && one.namespace === namespace) one.end();
  }
}
