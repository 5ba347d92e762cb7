// Remembers what workers report about themselves, and which workers are waiting for jobs. This information is used to
// list workers and to explain why a job is waiting. It never affects what happens to a job, so it is kept in memory and
// not in the Raft log. Throughout this file, an empty namespace means `default`.

import { create } from "@bufbuild/protobuf";
import type { QueueSelection, SlotsOf } from "@corvo/engine";
import { type WorkerFacts, WorkerFactsSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { decodeUtf8, namespaceIn } from "@corvo/protocol";
import { SharedLimit } from "@corvo/transport";
import { defaultNamespace } from "../../auth/principal.js";

/** What is known about a worker, apart from its jobs. Times are Unix milliseconds on this node's clock. */
export interface ReportedWorker {
  namespace: string;
  /**
   * What the worker reported in its last heartbeat. Until the first heartbeat, this has only the ID, host and queues
   * from the worker's first fetch.
   */
  facts: WorkerFacts;
  startedMs: number;
  /** The time of the worker's last request. */
  lastSeenMs: number;
  /** The number of the worker's fetches that are waiting for a job. */
  waiting: number;
  /**
   * The lists of queues that the worker has fetched from, most recently used first. The references are weak, so that
   * the `QueueSets` cache can free a list when memory is short.
   */
  sets?: { selection: WeakRef<QueueSelection>; usedMs: number }[];
}

/** The fields of a fetch request that describe the worker. */
export interface FetchingWorker {
  workerId: string;
  hostname: string;
  queues: readonly string[];
}

/** A worker that has sent no request for this long is forgotten. */
const forgetAfterMs = 3_600_000;
/**
 * The maximum number of queue sets (lists of queues to fetch from) that are remembered for each worker. A worker can
 * have several, for example one for its threads and one for its process pool.
 */
const setsMax = 4;
/** How often the registry removes the workers that have sent no request for `forgetAfterMs`. */
const cleanMs = 60_000;
/**
 * The maximum number of workers that the registry tracks per namespace, which takes up to about 50 MB. The limit for
 * all namespaces together is twice as high.
 */
export const reportedWorkersMax = 10_000;

/**
 * Tracks the workers that have sent requests to this node. When a namespace has too many workers, its least recently
 * seen worker is forgotten. Other namespaces are not affected.
 */
export class WorkerRegistry {
  /** The workers by namespace and `workerKey`. Each inner map is ordered by the last request, oldest first. */
  private readonly reported = new Map<string, Map<string, ReportedWorker>>();
  /** Counts the workers of each namespace. A `SharedLimit` gives one namespace at most half of the total. */
  private readonly rows = new SharedLimit(2 * reportedWorkersMax);
  private cleanedMs = 0;

  constructor(private readonly nowMs: () => number) {}

  /** Records a heartbeat. If the caller's `namespace` is empty, the worker belongs to the namespace of its first queue. */
  report(namespace: string, facts: WorkerFacts): void {
    this.observe(namespace || namespaceOf(facts.queues), facts);
  }

  /**
   * Records that a worker's fetch is waiting for jobs. The worker counts as present until the returned function is
   * called.
   */
  waits(namespace: string, fetching: FetchingWorker): () => void {
    const worker = this.observeFetch(namespace, fetching);
    // Forget the queue lists that the worker has not fetched from recently. The worker may have been restarted under
    // the same ID with different queues.
    worker.sets &&= worker.sets.filter(({ usedMs }) => usedMs > worker.lastSeenMs - forgetAfterMs);
    worker.waiting++;
    return () => {
      worker.waiting--;
      worker.lastSeenMs = Math.max(worker.lastSeenMs, this.nowMs());
    };
  }

  /**
   * Records which queue set (list of queue names and patterns) a worker fetches from. The set cannot be read from the
   * Raft log, because a fetch command contains only the few queues that the leader chose from the set.
   */
  selects(namespace: string, fetching: FetchingWorker, selection: QueueSelection): void {
    if (fetching.workerId === "") return;
    const worker = this.observeFetch(namespace, fetching);
    const { sets = [], lastSeenMs: usedMs } = worker;
    const others = sets.filter((one) => one.selection.deref() !== selection);
    worker.sets = [{ selection: new WeakRef(selection), usedMs }, ...others].slice(0, setsMax);
  }

  private observeFetch(namespace: string, { workerId, hostname, queues }: FetchingWorker): ReportedWorker {
    const owner = namespace || namespaceOf(queues);
    const facts =
      this.reported.get(owner)?.get(workerKey(owner, workerId, hostname))?.facts ??
      create(WorkerFactsSchema, { workerId, hostname, queues: [...queues] });
    return this.observe(owner, facts);
  }

  private observe(namespace: string, facts: WorkerFacts): ReportedWorker {
    const nowMs = this.nowMs();
    if (nowMs - this.cleanedMs > cleanMs) this.removeOld(nowMs);
    const key = workerKey(namespace, facts.workerId, facts.hostname);
    const known = this.reported.get(namespace)?.get(key);
    const worker = known ?? { namespace, facts, startedMs: nowMs, lastSeenMs: nowMs, waiting: 0 };
    worker.facts = facts;
    worker.lastSeenMs = nowMs;
    if (known !== undefined) this.remove(namespace, key);
    if (!this.rows.add([namespace], 1)) {
      const oldest = this.reported.get(namespace)?.keys().next().value;
      // If other namespaces have filled the registry, the worker is returned without being stored.
      if (oldest === undefined) return worker;
      this.remove(namespace, oldest);
      this.rows.add([namespace], 1);
    }
    let own = this.reported.get(namespace);
    if (own === undefined) this.reported.set(namespace, (own = new Map()));
    own.set(key, worker);
    return worker;
  }

  private remove(namespace: string, key: string): void {
    const own = this.reported.get(namespace);
    if (own?.delete(key) !== true) return;
    this.rows.add([namespace], -1);
    if (own.size === 0) this.reported.delete(namespace);
  }

  private removeOld(nowMs: number): void {
    this.cleanedMs = nowMs;
    for (const [namespace, workers] of this.reported)
      for (const [key, { lastSeenMs }] of workers) {
        if (lastSeenMs > nowMs - forgetAfterMs) break;
        this.remove(namespace, key);
      }
  }

  /** Removes a worker that has reported that it is exiting. */
  forget(namespace: string, facts: WorkerFacts): void {
    const owner = namespace || namespaceOf(facts.queues);
    this.remove(owner, workerKey(owner, facts.workerId, facts.hostname));
  }

  readonly slotsOf: SlotsOf = ({ id, host }, namespace, queue) => {
    const owner = namespace === defaultNamespace ? "" : namespace;
    const worker = this.reported.get(owner)?.get(workerKey(owner, decodeUtf8(id), decodeUtf8(host)));
    return worker && (queue === undefined || selectionsOf(worker).some((one) => one.includes(queue)))
      ? worker.facts.slots
      : 0;
  };

  /** Reports whether a worker with this ID, on any host, has sent a request within the last hour. */
  has(namespace: string, id: string): boolean {
    return [...this.all()].some(
      ([key, { facts }]) => facts.workerId === id && key === workerKey(namespace, id, facts.hostname),
    );
  }

  /** Returns the workers that have sent a request within the last hour, or have a waiting fetch, by `workerKey`. */
  all(): Map<string, ReportedWorker> {
    const nowMs = this.nowMs();
    const all = [...this.reported.values()].flatMap((workers) => [...workers]);
    for (const [, worker] of all) if (worker.waiting > 0) worker.lastSeenMs = nowMs;
    return new Map(all.filter(([, { lastSeenMs }]) => lastSeenMs > nowMs - forgetAfterMs));
  }
}

/** Returns the lists of queue names and patterns that a worker has fetched from. */
export function selectionsOf(worker: ReportedWorker | undefined): QueueSelection[] {
  return worker?.sets?.flatMap(({ selection }) => selection.deref() ?? []) ?? [];
}

/** Identifies a worker. The key includes the namespace, because workers of two namespaces can have the same ID and host. */
export function workerKey(namespace: string, id: string, hostname: string): string {
  return JSON.stringify([namespace, id, hostname]);
}

/** Returns the namespace of the first queue in the list. A fetch from these queues belongs to that namespace. */
export function namespaceOf(queues: readonly string[]): string {
  return namespaceIn(queues[0] ?? "");
}
