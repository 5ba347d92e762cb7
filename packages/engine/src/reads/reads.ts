import { CancelJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { formatJobId, type Refusal, Verb } from "@corvo/protocol";
import { archivedRecords, type IterationInfo, iterationInfo, liveRecords } from "../agent/iterations.js";
import { recordDependencies, requestDependencies } from "../batch/archive-lookups.js";
import { stillWaits, waitingFor } from "../batch/dependencies.js";
import { type Explanation, explain, type SlotsOf } from "../explain/index.js";
import { nextTimerMs } from "../leader/tick.js";
import { staleLookup } from "../state/command.js";
import { factsOf, JobFacts } from "../state/job-facts.js";
import type { Measurements } from "../state/measurements.js";
import { findJob, findSeq40, isVisible, keptJob, notLive, reaches } from "../state/resolve.js";
import { serverSettings, serverSettingsVersion } from "../state/server-settings.js";
import { nameFor } from "../state/shown-names.js";
import { tenantNamed } from "../state/tenant.js";
import type { ArchivePlace } from "../tables/archive.js";
import { EntityKind, entityKindsMax } from "../tables/entities.js";
import { JobState } from "../tables/job-table.js";
import type { ViewFeed } from "../view/feed.js";
import { textBytes } from "../worker/fetch.js";
import { BriefReads } from "./brief-reads.js";
import { contentDigest } from "./digest.js";
import { checkInvariants, examine } from "./invariants.js";
import { archivedQueue, archivedRecord, endedRecord, type JobRecord, liveRecord, traceparentOf } from "./records.js";
import { markOf } from "./watched.js";

const administrative: ReadonlySet<number> = new Set([
  EntityKind.apiKey,
  EntityKind.role,
  EntityKind.namespace,
  EntityKind.audit,
  EntityKind.setting,
  EntityKind.endedSession,
]);

/** Size of the jobs that `liveFrom` reads in one go: about a millisecond. */
const liveBytesMax = 1024 * 1024;
/** Rows that it looks at in one go, also those of other tenants and free ones. */
const liveRowsMax = 10_000;

const encoder = new TextEncoder();
const jobRequest = new CancelJobRequestReader();
const facts = new JobFacts();

/**
 * Read access to an engine between two entries: for the leader before it proposes, and for handlers, read view and
 * metrics. Nothing here changes the state.
 */
export class Reads extends BriefReads {
  /** What the caller of a command would see: only its own things, under its own names. */
  reads({ flags, namespace, queueScope }: { flags: number; namespace: string; queueScope?: string }): Reads {
    return new Reads(this.state, tenantNamed(this.state, flags, namespace, queueScope));
  }

  /** Index of the last entry that was applied or skipped. */
  get appliedIndex(): number {
    return this.state.appliedIndex;
  }
  /** Highest time of all entries, in Unix milliseconds. */
  get logTimeMs(): number {
    return this.state.logTimeMs;
  }
  /** Hash of all changes so far. Equal on all replicas at the same index. */
  get stateHash(): { low: number; high: number } {
    return { low: this.state.hash.low, high: this.state.hash.high };
  }
  /** Hash of the content of the state, however it was reached. Reads everything: only for tests and verification. */
  contentDigest(): string {
    return contentDigest(this.state);
  }
  /** Changes for the read view. Undefined: there is no view. */
  get feed(): ViewFeed | undefined {
    return this.state.feed;
  }
  /** Memory used by the state, in bytes. */
  get stateBytes(): number {
    return this.state.stateBytes;
  }

  /** Memory for the texts of new jobs, in bytes. 0 or less: no more may be added. */
  get freeTextBytes(): number {
    return this.state.arena.freeBytes;
  }

  /** Number of pending, active, held, retrying and scheduled jobs. */
  get liveJobs(): number {
    return this.state.jobs.used - this.state.garbage.rows;
  }

  /** Number of jobs that a fetch from these queues could lease now. 0: none. */
  fetchable(queues: readonly (string | Uint8Array)[], nowMs: number): number {
    let jobs = 0;
    for (const name of queues) {
      const queue = this.queueNamed(name);
      if (queue === undefined) continue;
      queue.askedMs = Math.max(nowMs, this.state.logTimeMs);
      jobs += queue.grantable(queue.askedMs);
    }
    return jobs;
  }

  /**
   * Queues from which jobs may have become available since the last call, so that waiting fetches must be woken.
   * Throttles that end are not included.
   */
  takeReady(): string[] {
    const { ready } = this.state;
    if (ready.length === 0) return [];
    this.state.ready = [];
    return ready.map((queue) => {
      queue.ready = false;
      return queue.name;
    });
  }

  /** Queues that had no pending job and got one since the last call. */
  takeRefilled(): string[] {
    const { refilled } = this.state;
    if (refilled.length === 0) return [];
    this.state.refilled = [];
    return refilled.map((queue) => {
      queue.refilled = false;
      return queue.name;
    });
  }

  /** When the throttle of the queue allows the next fetch, in Unix milliseconds. `nowMs` or less: now. */
  throttledUntilMs(queue: string | Uint8Array, nowMs: number): number {
    return this.queueNamed(queue)?.throttle?.freeAtMs(Math.max(nowMs, this.state.logTimeMs)) ?? 0;
  }

  /** True: at least one job is leased. */
  get leasing(): boolean {
    return this.state.leases.nextMs !== Number.POSITIVE_INFINITY;
  }

  /** Log time at which the next tick will change something, in Unix milliseconds. Infinity: never. */
  nextTimerMs(): number {
    return nextTimerMs(this.state);
  }

  /**
   * Log times at which the next lease ends and at which the next scheduled or retrying job becomes pending. Infinity:
   * never.
   */
  nextDeadlines(): { leaseMs: number; scheduledMs: number } {
    const { leases, due, pausedMs } = this.state;
    return { leaseMs: leases.nextMs + pausedMs, scheduledMs: due.nextMs };
  }

  /**
   * Creation sequence of the job in this request, if it is not live but may be in the archive. The leader must look it
   * up and propose a FinishedJobCommand, with its record or without one. Undefined: propose the request unchanged. Only
   * for verbs with `mayNeedArchive`.
   */
  needsArchive(body: Uint8Array): number | undefined {
    try {
      jobRequest.read(body, 0, body.length);
    } catch {
      return undefined; // apply refuses it
    }
    return findJob(this.state, body, jobRequest.jobIdStart, jobRequest.jobIdEnd) === notLive
      ? this.state.foundSeq
      : undefined;
  }

  /**
   * Creation sequences of the dependencies in this request that are not live. The leader must look them up and propose
   * a FinishedJobCommand with a fact about each. Undefined: the request has no dependencies. Apply can refuse a request
   * with the flag `dependent` as `staleLookup`. With the flag `confinedAdmin`, parents count as dependencies here.
   */
  dependencies(verb: number, body: Uint8Array, flags = 0): number[] | undefined {
    return requestDependencies(this.state, verb, body, flags);
  }

  /** Same for a finished job that will run again. `record` is its ArchivedJob. */
  dependenciesOfRecord(record: Uint8Array): number[] {
    return recordDependencies(this.state, record);
  }

  /** True for verbs that run a finished job again, which need `dependenciesOfRecord`. */
  runsAgain(verb: number): boolean {
    return verb === Verb.RETRY || verb === Verb.REQUEUE;
  }

  /**
   * True if the job changed while the leader read the archive. Call `needsArchive` again and repeat the proposal; the
   * caller gets no error.
   */
  isStaleLookup(refusal: Refusal): boolean {
    return refusal === staleLookup;
  }

  /** A live job, or undefined. `seq40`: low 40 bits of its sequence, from its ID. */
  findLive(id: { createdMs: number; seq40: number }): JobRecord | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 ? undefined : liveRecord(this.state, this.tenant, row);
  }

  /** W3C trace context of a live job, valid until the next command. Undefined: none. */
  traceparentOfLive(id: { createdMs: number; seq40: number }): Uint8Array | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 ? undefined : traceparentOf(this.state, row);
  }

  /** Differs after every change of a live job, except that its lease is extended. Undefined: the job is not live. */
  markOfLive(id: { createdMs: number; seq40: number }): string | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 ? undefined : markOf(this.state, row);
  }

  /** Since when a job is held, in Unix milliseconds. 0: it is not. */
  heldSinceMs(id: { createdMs: number; seq40: number }): number {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 || this.state.jobs.state(row) !== JobState.held ? 0 : factsOf(this.state, row, facts).heldAtMs;
  }

  /** Queue of a live job, without reading the job. */
  queueOfLive(id: { createdMs: number; seq40: number }): string | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 ? undefined : nameFor(this.tenant, this.state.queues.of(this.state.jobs.queue(row)));
  }

  /** State of a live job, without reading the job. */
  stateOfLive(id: { createdMs: number; seq40: number }): number | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 ? undefined : this.state.jobs.state(row);
  }

  /** The sequence of a job that is not live, for a lookup in the archive. Undefined: it cannot be there. */
  finishedSeq(id: { createdMs: number; seq40: number }): number | undefined {
    return findSeq40(this.state, this.tenant, id.createdMs, id.seq40) === notLive ? this.state.foundSeq : undefined;
  }

  /**
   * A finished job from its archive record. Undefined: the record is void, because the job was deleted or runs again,
   * or a newer record exists.
   */
  readArchived(bytes: Uint8Array, place: ArchivePlace): JobRecord | undefined {
    return archivedRecord(this.state, this.tenant, bytes, place);
  }

  /** The same for a record that may be void. Only for the server itself: it reads jobs of all tenants. */
  readEnded(bytes: Uint8Array): JobRecord | undefined {
    return endedRecord(this.state, bytes);
  }

  /** True if this is the valid archive record of a job of the tenant. */
  ownsArchived(bytes: Uint8Array, place: ArchivePlace): boolean {
    return archivedQueue(this.state, this.tenant, bytes, place) !== undefined;
  }

  /**
   * Why a live job is not running. Undefined: it is not live. `fetchWaits`: true if a fetch is waiting for the queue with
   * this full name.
   */
  explain(
    id: { createdMs: number; seq40: number },
    nowMs: number,
    fetchWaits: (queue: string) => boolean,
    slotsOf: SlotsOf = () => 0,
  ): Explanation | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    if (row < 0) return undefined;
    const queue = this.state.queues.of(this.state.jobs.queue(row));
    return explain(this.state, this.tenant, row, nowMs, fetchWaits(queue.name), slotsOf);
  }

  /** True if the job was deleted and that is still remembered. */
  tombstoned(seq: number): boolean {
    return this.state.deleted.has(seq);
  }

  /** Iterations of a live agent job, oldest first. Undefined: the job is not live. */
  liveIterations(id: { createdMs: number; seq40: number }): IterationInfo[] | undefined {
    const row = findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return row < 0 ? undefined : liveRecords(this.state, row).map(iterationInfo);
  }

  /** Same for a finished job, from its archive record. */
  archivedIterations(bytes: Uint8Array): IterationInfo[] {
    return archivedRecords(bytes).map(iterationInfo);
  }

  /** The creation sequence of an ID. */
  seqOf(id: { createdMs: number; seq40: number }): number {
    findSeq40(this.state, this.tenant, id.createdMs, id.seq40);
    return this.state.foundSeq;
  }

  /** Durations and counters for metrics. */
  get measured(): Measurements {
    return this.state.measured;
  }

  /** True if this live job still waits for the other one, so that the dependency is not met. */
  stillWaits(job: { seq: number }, other: string): boolean {
    return stillWaits(this.state, job.seq, encoder.encode(other));
  }
  /** IDs of live jobs of the tenant that depend on this one, oldest first. */
  waitingFor({ id, queue }: Pick<JobRecord, "id" | "queue">, max: number): string[] {
    const s = this.state;
    const job = encoder.encode(id);
    const namespace = this.queueNamed(queue)?.namespace ?? 0;
    const rows = waitingFor(s, namespace, job, max).map((seq) => keptJob(s, seq));
    return rows
      .filter((row) => row !== -1 && isVisible(s, row) && reaches(this.tenant, s.queues.of(s.jobs.queue(row))))
      .map((row) => formatJobId(s.jobs.createdMs(row), s.jobs.seq(row)));
  }

  /** Newest creation sequence. */
  get lastSeq(): number {
    return this.state.lastSeq;
  }
  /** Number of jobs that were ever added. */
  get jobsAdded(): number {
    return Math.floor(this.state.lastSeq / this.state.idStep);
  }

  /** The shard of a namespace (empty: `default`). Undefined: it has none yet. Ask the engine of shard 0. */
  shardOfNamespace(name: string): number | undefined {
    return name === "" ? 0 : this.state.placement.byName.get(name);
  }
  /** The shards of all namespaces that have one, including `default`. Ask the engine of shard 0. */
  namespaceShards(): Map<string, number> {
    return new Map(this.state.placement.byName);
  }

  /**
   * In shard 0, this rises with every change of a server-wide webhook or approval policy. In another shard, it is the
   * version of its copies. It is always 0 in a server with one shard.
   */
  get serverSettingsVersion(): number {
    return serverSettingsVersion(this.state);
  }
  /** The body of a `SERVER_SETTINGS` command that gives another shard the server-wide webhooks and policies. */
  serverSettings(): Uint8Array {
    return serverSettings(this.state);
  }

  /** Newest fence. */
  get lastFence(): number {
    return this.state.lastFence;
  }
  /** Position of the next archive record. Replay writes everything after it again. */
  get archiveEnd(): ArchivePlace {
    return { ...this.state.archive.next };
  }
  /** The archive segments, and how many finished jobs each contains at least. */
  get archiveSegments(): { number: number; jobs: number }[] {
    return this.state.archive.segments.map(({ number, counts }) => {
      let jobs = 0;
      for (const { completed, dead, cancelled } of counts.values()) jobs += completed + dead + cancelled;
      return { number, jobs };
    });
  }

  /** True: the engine never had a job, queue, schedule or the like; at most keys, roles, namespaces and audit rows. */
  get unused(): boolean {
    const { lastSeq, idStep, queues, entities } = this.state;
    let things = 0;
    for (let kind = 1; kind < entityKindsMax; kind++) if (!administrative.has(kind)) things += entities.count(kind);
    return lastSeq < idStep && queues.size === 0 && things === 0;
  }

  /** For a state from another source. Throws InvariantBroken if lists are broken, and reports other inconsistent data. */
  examine(onInconsistent: (what: string) => void): void {
    examine(this.state, onInconsistent);
  }

  /**
   * Up to `max` live jobs of the tenant starting at this row, fewer or none if they are large or far apart, and the next
   * row. Undefined: there are no more.
   */
  liveFrom(row: number, max: number): { jobs: JobRecord[]; next: number | undefined } {
    const s = this.state;
    const jobs: JobRecord[] = [];
    let at = row;
    const end = Math.min(s.jobs.rows, row + liveRowsMax);
    for (let bytes = 0; at < end && jobs.length < max && bytes < liveBytesMax; at++) {
      if (s.jobs.state(at) === 0 || !isVisible(s, at)) continue;
      if (!reaches(this.tenant, s.queues.of(s.jobs.queue(at)))) continue;
      jobs.push(liveRecord(s, this.tenant, at));
      bytes += textBytes(s, at);
    }
    return { jobs, next: at < s.jobs.rows ? at : undefined };
  }

  /** Checks all data and throws InvariantBroken if anything is inconsistent. For tests. */
  checkInvariants(): void {
    checkInvariants(this.state);
  }
}
