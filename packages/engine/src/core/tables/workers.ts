// The workers that have fetched jobs, identified by namespace, worker ID and hostname.

import { limits } from "@corvo/protocol";
import { HashIndex, hashBytes, hashMore, sameBytes } from "./hash-index.js";
import { Suspicion } from "./job-table.js";

/** What the engine knows about one worker on one host. */
export class Worker {
  /** The queues of the worker's last fetch that returned jobs. */
  queues: string[] = [];
  /** When the worker was last seen, in Unix milliseconds. */
  lastSeenMs = 0;
  startedMs = 0;
  /** The application version from the worker's last heartbeat. It is empty if the worker did not report one. */
  version: Uint8Array<ArrayBuffer> = new Uint8Array(0);
  /**
   * The newest fencing token at the worker's last fetch. It tells which of two hosts with the same worker ID fetched
   * later.
   */
  fetchedFence = 0;
  /** The grace period of handlers that are asked to stop, from the worker's last fetch that returned jobs. */
  stopGraceMs: number = limits.stopGraceMsDefault;
  /** The number of jobs that the worker holds. */
  jobs = 0;
  /** How many of the worker's jobs are suspected of a crash. `isolated` counts those that are isolated. */
  private suspects = 0;
  private isolated = 0;
  /** `older` and `newer` link all workers in the order in which they were last seen. */
  older: Worker | undefined;
  newer: Worker | undefined;
  cutSerial = 0;
  constructor(
    readonly number: number,
    /** The number of the worker's namespace, which is 0 for `default`. */
    readonly namespace: number,
    /** The worker's ID followed by its hostname. The ID has `idBytes` bytes. */
    readonly name: Uint8Array<ArrayBuffer>,
    readonly idBytes: number,
  ) {}
  get id(): Uint8Array<ArrayBuffer> {
    return this.name.subarray(0, this.idBytes);
  }
  get host(): Uint8Array<ArrayBuffer> {
    return this.name.subarray(this.idBytes);
  }
  /** The highest `Suspicion` among the worker's jobs. */
  get suspicion(): number {
    if (this.isolated > 0) return Suspicion.isolated;
    return this.suspects > 0 ? Suspicion.suspect : Suspicion.none;
  }
  countSuspect(suspicion: number, by: number): void {
    if (suspicion === Suspicion.suspect) this.suspects += by;
    else if (suspicion === Suspicion.isolated) this.isolated += by;
  }
}

/** When there are too many workers, this many of the oldest are searched for one that holds no jobs. */
const lookMax = 64;

/**
 * All known workers. Job rows refer to them by number. Beyond `limits.workersMax`, the least recently seen worker that
 * holds no jobs is evicted.
 */
export class Workers {
  /** Numbers start at 1, because 0 means that a job has no worker. */
  readonly byNumber: (Worker | undefined)[] = [undefined];
  freeNumbers: number[] = [];
  size = 0;
  oldest: Worker | undefined;
  private newest: Worker | undefined;
  private readonly index = new HashIndex();

  constructor(
    private readonly seed: number,
    private readonly workersMax: number = limits.workersMax,
  ) {}

  /** The most recently seen worker. `older` links to the others. */
  get lastHeard(): Worker | undefined {
    return this.newest;
  }

  find(
    namespace: number,
    bytes: Uint8Array,
    idStart: number,
    idEnd: number,
    hostStart: number,
    hostEnd: number,
  ): Worker | undefined {
    const hash = this.hash(namespace, bytes, idStart, idEnd, hostStart, hostEnd);
    for (let number = this.index.first(hash); number !== -1; number = this.index.next()) {
      const worker = this.byNumber[number]!;
      const { name, idBytes } = worker;
      if (
        worker.namespace === namespace &&
        sameBytes(name, 0, idBytes, bytes, idStart, idEnd) &&
        sameBytes(name, idBytes, name.length, bytes, hostStart, hostEnd)
      )
        return worker;
    }
    return undefined;
  }

  add(
    namespace: number,
    bytes: Uint8Array,
    idStart: number,
    idEnd: number,
    hostStart: number,
    hostEnd: number,
    nowMs: number,
  ): Worker {
    if (this.size >= this.workersMax) this.forgetOne();
    const name = new Uint8Array(idEnd - idStart + hostEnd - hostStart);
    name.set(bytes.subarray(idStart, idEnd));
    name.set(bytes.subarray(hostStart, hostEnd), idEnd - idStart);
    const worker = new Worker(this.freeNumbers.pop() ?? this.byNumber.length, namespace, name, idEnd - idStart);
    worker.startedMs = nowMs;
    this.put(worker);
    return worker;
  }

  /** Adds a worker as the most recently seen one. A restore therefore adds the oldest worker first. */
  put(worker: Worker): void {
    while (this.byNumber.length <= worker.number) this.byNumber.push(undefined);
    this.byNumber[worker.number] = worker;
    this.index.add(this.hashOf(worker), worker.number);
    this.size++;
    this.append(worker);
  }

  heard(worker: Worker, nowMs: number): void {
    worker.lastSeenMs = nowMs;
    if (worker === this.newest) return;
    this.unlink(worker);
    this.append(worker);
  }

  private append(worker: Worker): void {
    worker.older = this.newest;
    worker.newer = undefined;
    if (this.newest === undefined) this.oldest = worker;
    else this.newest.newer = worker;
    this.newest = worker;
  }

  private unlink(worker: Worker): void {
    if (worker.older === undefined) this.oldest = worker.newer;
    else worker.older.newer = worker.newer;
    if (worker.newer === undefined) this.newest = worker.older;
    else worker.newer.older = worker.older;
  }

  private forgetOne(): void {
    let worker = this.oldest;
    for (let i = 0; i < lookMax && worker !== undefined; i++, worker = worker.newer) {
      if (worker.jobs === 0) return this.remove(worker);
    }
  }

  /** Removes a worker that holds no jobs. */
  remove(worker: Worker): void {
    this.unlink(worker);
    this.index.remove(this.hashOf(worker), worker.number);
    this.byNumber[worker.number] = undefined;
    this.freeNumbers.push(worker.number);
    this.size--;
  }

  private hashOf({ namespace, name, idBytes }: Worker): number {
    return this.hash(namespace, name, 0, idBytes, idBytes, name.length);
  }

  private hash(
    namespace: number,
    bytes: Uint8Array,
    idStart: number,
    idEnd: number,
    hostStart: number,
    hostEnd: number,
  ): number {
    const hash = hashBytes(hashBytes(this.seed, bytes, idStart, idEnd), bytes, hostStart, hostEnd);
    return namespace === 0 ? hash : hashMore(hash, namespace);
  }
}
