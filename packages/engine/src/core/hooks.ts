// The extension points of the job lifecycle. Hooks run in the order of the list in `features/index.ts`. For a hook that
// returns something, the first result other than undefined wins, so that order also decides between refusals.
//
// An unfinished job is identified by its row in the job table, and `s.job(row)` returns its view. A finished job is passed
// as its view, and a request as its reader. A plain job selects no hooks.

import type { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { RevokedLease } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import type { ServerSetting } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import type { LimitReportReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { CancelCause, FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { Refusal } from "@corvo/protocol";
import type { DocumentEdit } from "./document.js";
import type { ArchivedJob } from "./job-view.js";
import type { ExplainSubject, Reason } from "./reasons.js";
import type { State } from "./state.js";
import type { AnyRow } from "./table.js";
import type { ArchivePlace } from "./tables/archive.js";
import { ensure } from "./tables/invariant.js";
import type { FinishedState } from "./tables/job-table.js";
import type { Queue, QueueGate } from "./tables/queues.js";
import type { WaitLink } from "./wait-links.js";

/** What is known about a failed attempt. The texts are UTF-8, and `step` and `errorType` may be empty. */
export interface Failure {
  readonly kind: FailureKind;
  readonly error: Uint8Array;
  readonly step: Uint8Array;
  readonly errorType: Uint8Array;
}

/** A job's identity. `formatJobId` turns it into the public ID. */
export interface JobRef {
  readonly seq: number;
  readonly createdMs: number;
}

/** The `LimitReport` messages of an ack, a failure, a release or a commit. */
export interface Reports {
  readonly limitsCount: number;
  limitsAt(index: number): LimitReportReader;
}

/** The fields of an ack that `AckRequest`, `AckBatchItem` and `CommitRequest` have in common. */
export interface Acknowledgement extends Reports {
  readonly resultJsonBytes: Uint8Array;
  readonly checkpointJsonBytes: Uint8Array;
  readonly agentStatus: string;
  readonly holdReasonBytes: Uint8Array;
  readonly hasUsage: boolean;
  readonly usageBytes: Uint8Array;
  readonly stepStatus?: string;
}

/** How a job is to end, other than by a cancellation from outside. */
export interface End {
  readonly state: FinishedState;
  /** What the end adds to the job's document, such as its result or its failure. It has not been stored. */
  readonly change: DocumentEdit;
  /** The failed steps whose errors ended the handler. */
  readonly failedSteps?: readonly string[];
}

/** Why and how a job is to be cancelled. */
export interface CancelRequest {
  readonly cause: CancelCause;
  /** The text to store with the job and in its event. */
  readonly reason?: string;
  /** Whether the job and its children stop at once. */
  readonly force?: boolean;
  /** Whether a workflow rolls back although it has passed a point of no return. */
  readonly undoAnyway?: boolean;
}

/** See `RetryJobRequest`. */
export interface RetryOptions {
  readonly asNew: boolean;
  readonly fromStep: string;
  readonly skipUndo?: boolean;
}

/** The result of a successful ack. */
export interface Acknowledged {
  /** The `AckOutcome`, which is `acked`, `continued` or `held`. */
  readonly outcome: number;
  /** Why an agent job is being held. */
  readonly holdReason: Uint8Array;
  /** The current iteration of an agent job, or 0 for any other job. */
  readonly iteration: number;
}

/** The fields that `FetchRequest`, `FetchBatchRequest` and `LifecycleStreamRequest` have in common. */
export interface FetchFields {
  readonly queuesBytes: Uint8Array[];
  readonly workerId: string;
  readonly hostname: string;
  buf: Uint8Array;
  queuesCount: number;
  queuesStart: Int32Array;
  queuesEnd: Int32Array;
  workerIdStart: number;
  workerIdEnd: number;
  hostnameStart: number;
  hostnameEnd: number;
  leaseDuration: number;
  canDecode: boolean;
  hasStopGraceMs: boolean;
  stopGraceMs: number;
  jobDefaultsCount: number;
  jobDefaultsStart: Int32Array;
  jobDefaultsEnd: Int32Array;
  hasFreeSlots?: boolean;
  freeSlots?: number;
  hasSqsVisibilityTimeout?: boolean;
  sqsVisibilityTimeout?: number;
}

/** Hooks that run for enqueue requests with one of the feature's `jobOptions`. The option may be present but empty. */
export interface OptionHooks {
  /**
   * Returns the job that an earlier copy of this request added, or an error if a different request has used its key. The request
   * then skips all checks and adds nothing.
   */
  findOriginal(s: State, request: EnqueueRequestReader): JobRef | Refusal | undefined;
  /**
   * Returns why the job cannot be added. It must change nothing. `isUnattended` says that a schedule, a chain or a batch
   * is adding the job, so that nobody would see the error and the job would be lost.
   */
  admit(s: State, request: EnqueueRequestReader, isUnattended: boolean): Refusal | undefined;
  /** Returns true if the leader must first look up in the archive a job that the request refers to. */
  needsLookup(s: State, request: EnqueueRequestReader): true | undefined;
  /** Returns an existing job that makes the new one a duplicate. */
  findDuplicate(s: State, request: EnqueueRequestReader, queue: Queue): JobRef | undefined;
  /** Merges the request into an existing job, and returns that job. No job is created then. */
  merge(s: State, request: EnqueueRequestReader, queue: Queue): JobRef | undefined;
  /** Returns true if `merge` will take the request, which then needs no room in its queue. See `admitToQueue`. */
  willMerge(s: State, request: EnqueueRequestReader, queue: Queue, inList: boolean): true | undefined;
  /** The request has created no job, because it is a duplicate of `job` or was merged into it. */
  absorbed(s: State, job: JobRef, request: EnqueueRequestReader, queue: Queue): void;
  /**
   * The job has its row, but is not yet in its queue. This is the place to set flags, to park it and to change its
   * due time. Fields that you write to `stored` are appended to the job's stored request.
   */
  created(s: State, row: number, request: EnqueueRequestReader, queue: Queue, stored: Writer): void;
}

/** Hooks that run for jobs with one of the feature's `jobFlags`. */
export interface JobHooks {
  /** Returns when a handler is asked to stop, and the error that it gets if it does not. The shortest limit wins. */
  timeLimit(s: State, row: number): { ms: number; error: string } | undefined;
  /** Returns true if a worker must start the job at once, and must not prefetch it. */
  forbidsPrefetch(s: State, row: number): true | undefined;
  /**
   * Returns true while the feature reads the job's payload in commands, so that the payload must stay in memory. When that
   * stops, the feature calls `replacePayload`.
   */
  needsPayload(s: State, row: number): true | undefined;
  /** If this fetch may not take the job, returns a function that takes the job out of line. It comes before any `LeaseCheck`. */
  skipForFetch(s: State, row: number, fetch: FetchFields): (() => void) | undefined;
  leased(s: State, row: number): void;
  /**
   * The job's lease has ended, for whatever reason. After a revoked lease, the job is no longer active. If the job is
   * finishing, this runs before `jobEnded` even if a revoked lease goes on, and the facts in `change` replace the stored ones.
   */
  leaseEnded(s: State, row: number, change?: DocumentEdit): void;
  /** Returns true if a feature takes over a cancellation, or the error with which it rejects it. Otherwise the job finishes at once. */
  deferCancellation(s: State, row: number, request: CancelRequest): true | Refusal | undefined;
  /** Returns true if a feature takes over the end of a job. Otherwise the job finishes at once. Only `endJob` calls it. */
  deferEnd(s: State, row: number, end: End): true | undefined;
  /** A job's last hold has ended. Returns true if a feature has given the job its next state. */
  holdsEnded(s: State, row: number): true | undefined;
  /** An ack has asked for another iteration. Returns true if the feature has removed records of the previous one. */
  iterationEnded(s: State, row: number): true | undefined;
  /** Adds fields to a fetched job. Add `tagShift` to the tags of `FetchBatchJob` that are below that of `fence`. */
  describeLease(s: State, row: number, out: Writer, tagShift: number): void;
  /** Adds fields to the `HeartbeatJobResponse` of a job whose lease was renewed. */
  describeRenewal(s: State, row: number, out: Writer): void;
  /** Returns how many steps a job has recorded. `job` is the row of an unfinished job, or the record of a finished one. */
  countSteps(s: State, job: number | ArchivedJob): number | undefined;
  /** Returns why the ack is rejected. All ack hooks run for any job if the ack has usage or an agent status. */
  admitAck(s: State, row: number, ack: Acknowledgement): Refusal | undefined;
  /**
   * If an accepted ack may not end the job or its iteration yet, returns what happens to the job instead. Only the ack's usage
   * then counts. The hook itself changes nothing.
   */
  postponeAck(s: State, row: number, ack: Acknowledgement): (() => void) | undefined;
  /** Records what an accepted ack reports. Changes of the job's document go into `change`. */
  recordAck(s: State, row: number, ack: Acknowledgement, change: DocumentEdit): void;
  /** Takes over an accepted ack, which otherwise completes the job. */
  handleAck(s: State, row: number, ack: Acknowledgement, change: DocumentEdit): Acknowledged | undefined;
  /** An attempt is about to fail or to be released. Returns true if the job's counts of attempts and releases ignore it. */
  excusesAttempt(s: State, row: number, isRelease: boolean): true | undefined;
  /** The job's worker is about to release it, because its code does not fit the job's recorded steps. */
  handingBack(s: State, row: number, reason: string): void;
  /** The job has failed for good. Returns another error if this one leaves out something that an operator must know. */
  extendFinalError(s: State, row: number, error: Uint8Array, end: End): Uint8Array | undefined;
  /** The job has failed for good. Returns a hold if the job is to be held instead of dying. */
  holdFailedJob(s: State, row: number): Pick<Hold, "kind" | "reason"> | undefined;
  /** Returns why a job that was held instead of dying cannot run again. */
  admitFailedJob(s: State, row: number): Refusal | undefined;
  /** A job that was held instead of dying is going to run again. */
  failedJobReleased(s: State, row: number): void;
  /** Adds the jobs that must finish before this job can. */
  listWaits(s: State, row: number, links: WaitLink[]): void;
  /** Returns why the job cannot move to the queue with this name. */
  admitMove(s: State, row: number, targetName: Uint8Array): Refusal | undefined;
  /** The job has left its list and is about to enter `target`. Its row still names the old queue. */
  moving(s: State, row: number, target: Queue): void;
  /** The job was moved. `flags` are the flags that it had before. */
  moved(s: State, row: number, from: Queue, flags: number): void;
  /**
   * The job is about to finish in this state, or to be deleted if `state` is 0. Its row is still intact. To add or
   * change other jobs, use `defer`.
   */
  jobEnded(s: State, row: number, state: FinishedState | 0, change: DocumentEdit | undefined): void;
  /** The finished job has been written to the archive, and its row is still intact. */
  jobArchived(s: State, row: number, state: FinishedState, place: ArchivePlace): void;
  /** A job that finished earlier has a new record, which replaces its old one. */
  rearchived(s: State, job: ArchivedJob, queue: Queue, place: ArchivePlace): void;
  /** The job's row is about to be freed. This also happens, without `jobEnded`, when a restore splits the state. */
  jobRemoved(s: State, row: number): void;
}

/** Hooks that run for all features. */
export interface EngineHooks {
  /** Returns why a queue with a depth limit cannot take this job. `inList` says that earlier jobs were checked but not yet added. */
  admitToQueue(s: State, request: EnqueueRequestReader, queue: Queue, inList: boolean): Refusal | undefined;
  /** Returns why a whole fetch is rejected. */
  admitFetch(s: State, fetch: FetchFields): Refusal | undefined;
  /** Returns true if fetches must skip this queue. Call `s.wake(queue)` when that changes. */
  blocksQueue(s: State, queue: Queue, nowMs: number): true | undefined;
  /**
   * Runs once for each queue of a fetch, whose worker can start `freeSlots` more jobs. It can return a check that sees each
   * job before it is leased.
   */
  beforeLease(s: State, queue: Queue, fetch: FetchFields, freeSlots: number): LeaseCheck | undefined;
  /** An active job is being taken from its worker. Add to `lease` what must stay in use until the handler has stopped. */
  leaseRevoked(s: State, row: number, lease: RevokedLease): void;
  /** The handler of a revoked lease has stopped, or was given up. Its job may have finished, or may no longer exist. */
  revokedLeaseEnded(s: State, seq: number, lease: RevokedLease): void;
  /** Returns why a heartbeat that reports usage for this job is rejected. */
  admitUsage(s: State, row: number): Refusal | undefined;
  /** Records the `UsageReport` of a running job. Returns true if the job is over budget. It may hold or cancel the job. */
  recordUsage(s: State, row: number, report: Uint8Array): true | undefined;
  /** Returns why the reports for an active job are rejected. It runs only for requests that have reports. */
  admitReports(s: State, row: number, reports: Reports): Refusal | undefined;
  /** Applies the reports of a request that has been accepted. The job is still active. */
  recordReports(s: State, row: number, reports: Reports): void;
  /** A running job has reported its progress, as JSON. The job's document still has the previous progress. */
  progressReported(s: State, row: number, progress: Uint8Array): void;
  /** A heartbeat has brought a `stream_delta` for a running job. */
  textStreamed(s: State, row: number, text: Uint8Array): void;
  attemptFailed(s: State, job: JobRef, queue: Queue, failure: Failure): void;
  /** A job has become dead through a failure that `attemptFailed` has reported, perhaps long ago. */
  jobDied(s: State, queue: Queue, failure: Failure): void;
  /** Returns why a finished or deleted job cannot run again. `action` is "retried", "requeued" or "undeleted". */
  admitRetry(
    s: State,
    job: ArchivedJob,
    request: EnqueueRequestReader,
    action: string,
    queue: Queue,
  ): Refusal | undefined;
  /** Takes over a retry, and returns its error or the job that runs. `row` is negative for `archivedJob`. */
  handleRetry(s: State, row: number, options: RetryOptions): Refusal | JobRef | undefined;
  /**
   * A finished job runs again, or a deleted one is back, in which case `job` has an unfinished state. As with `created`, the job
   * has a row without flags and is not yet in its queue.
   */
  revived(s: State, row: number, request: EnqueueRequestReader, job: ArchivedJob, queue: Queue): void;
  /** These unfinished jobs are about to be deleted, and nothing has changed yet. There can be millions, so a server must not list them. */
  deleting(s: State, rows: Iterable<number>): void;
  finishedJobDeleted(s: State, job: ArchivedJob): void;
  /** The queue is new, and has no jobs yet. */
  queueCreated(s: State, queue: Queue): void;
  /** The queue is about to be deleted with its gates. Its jobs are removed later. */
  queueDestroyed(s: State, queue: Queue): void;
  /** The feature should forget what ended before this serving time, because the server's retention has passed. */
  purged(s: State, endedBeforeMs: number): void;
  /** Lists the archive records that the feature still has to read. No purge deletes them. */
  listNeededRecords(s: State, needed: NeededRecord[]): void;

  /** Adds the reasons why this particular job cannot start. */
  explainJob(subject: ExplainSubject, reasons: Reason[]): void;
  /** Adds the reasons why no job of the queue can start. */
  explainQueue(subject: ExplainSubject, reasons: Reason[]): void;
  /** Describes what is ahead of a job that has no exact position, because the queue's scheduler reorders its jobs. */
  explainPosition(subject: ExplainSubject): Reason | undefined;
  /** Fills in the settings of a queue with gates. */
  describeQueue(queue: Queue, settings: QueueSettings): void;
  /** Returns true if namespaces have been set up, even if they have no queues yet. Memory is then shared between them. */
  hasNamespaces(s: State): true | undefined;

  /** Is called before the commands of each entry, unless the entry pauses serving time. */
  beforeEntry(s: State): void;
  afterCommand(s: State): void;
  /** Is called when an entry has made all its changes, including freeing the rows of cleared queues. */
  afterEntry(s: State): void;
  /** The system clock was set by `ms`, and log time has already been changed with it. */
  clockStepped(s: State, ms: number): void;
  /** The engine level has risen from `before` to `s.level`. It runs before the commands of the entry that raises it. */
  levelReached(s: State, before: number): void;
  /** The namespace with this name was deleted or restored. `isNamespaceStopped` says which. */
  namespaceMarkChanged(s: State, name: string): void;
  /** Recreates a gate of this kind from what its `save` returned. */
  restoreGate(kind: number, saved: readonly number[], s: State, queue: Queue): QueueGate | undefined;
  /** The tables were replaced by a snapshot, or split. Rebuild what is derived from them. */
  restored(s: State): void;
  /** The state comes from a backup of this cluster, so clients may have seen changes that it does not have. */
  restoredFromBackup(s: State, clusterId: string): void;
  /** Checks the feature's invariants with `ensure`. Tests and restores call it. */
  check(s: State): void;

  /** Adds the feature's server-wide settings, which every shard needs a copy of. */
  listSharedSettings(s: State, settings: SharedSetting[]): void;
  /** Creates the copy of a server-wide setting, if `setting.kind` is one of the feature's tables. */
  addSharedSetting(s: State, setting: ServerSetting): void;
  /** Prepares the state of a single shard for being split by namespace. */
  beforeSplit(s: State, split: SplitContext): void;
  /** The state now has only the namespaces of this shard. It can return a function that learns where records move to. */
  afterSplit(s: State, isOwn: (namespace: number) => boolean, onMove: RecordMoved[]): void;
}

/** Returns undefined to let the job be leased, or a function that takes the job out of line, for example by holding it. */
export type LeaseCheck = (row: number) => (() => void) | undefined;

/** The limits of a queue as the API shows them. A value of 0 means unlimited. */
export interface QueueSettings {
  maxConcurrency: number;
  maxDepth: number;
  rateLimit: number;
  rateWindowMs: number;
  maxGroupDepth: number;
  ageingMs: number;
}

export interface SharedSetting {
  /** The kind of the row's table. */
  readonly kind: number;
  readonly row: AnyRow;
  /** The serial that the row has in shard 0. */
  readonly originalSerial: number;
  readonly enabled?: boolean;
  readonly createdMs?: number;
  /** Applies a newer version to this copy. */
  update?(setting: ServerSetting): void;
  remove(): void;
}

export interface SplitContext {
  /** Tells the operator about something that works differently after the split. */
  warn(message: string): void;
  /** Makes two namespaces stay in the same shard. */
  keepTogether(namespace: number, other: number): void;
}

export type RecordMoved = (from: ArchivePlace, to: ArchivePlace) => void;

export type Hooks = OptionHooks & JobHooks & EngineHooks;

const selectedBy: Record<keyof Hooks, "option" | "job" | "engine"> = {
  findOriginal: "option",
  admit: "option",
  needsLookup: "option",
  findDuplicate: "option",
  merge: "option",
  willMerge: "option",
  absorbed: "option",
  created: "option",
  timeLimit: "job",
  forbidsPrefetch: "job",
  needsPayload: "job",
  skipForFetch: "job",
  leased: "job",
  leaseEnded: "job",
  deferCancellation: "job",
  deferEnd: "job",
  holdsEnded: "job",
  iterationEnded: "job",
  describeLease: "job",
  describeRenewal: "job",
  countSteps: "job",
  admitAck: "job",
  recordAck: "job",
  postponeAck: "job",
  handleAck: "job",
  excusesAttempt: "job",
  handingBack: "job",
  extendFinalError: "job",
  holdFailedJob: "job",
  failedJobReleased: "job",
  admitFailedJob: "job",
  listWaits: "job",
  admitMove: "job",
  moving: "job",
  moved: "job",
  jobEnded: "job",
  jobArchived: "job",
  rearchived: "job",
  jobRemoved: "job",
  admitToQueue: "engine",
  admitFetch: "engine",
  blocksQueue: "engine",
  beforeLease: "engine",
  leaseRevoked: "engine",
  revokedLeaseEnded: "engine",
  admitUsage: "engine",
  recordUsage: "engine",
  admitReports: "engine",
  recordReports: "engine",
  progressReported: "engine",
  textStreamed: "engine",
  attemptFailed: "engine",
  jobDied: "engine",
  admitRetry: "engine",
  handleRetry: "engine",
  revived: "engine",
  deleting: "engine",
  finishedJobDeleted: "engine",
  queueCreated: "engine",
  queueDestroyed: "engine",
  purged: "engine",
  listNeededRecords: "engine",
  explainJob: "engine",
  explainQueue: "engine",
  explainPosition: "engine",
  describeQueue: "engine",
  hasNamespaces: "engine",
  beforeEntry: "engine",
  afterCommand: "engine",
  afterEntry: "engine",
  clockStepped: "engine",
  levelReached: "engine",
  namespaceMarkChanged: "engine",
  restoreGate: "engine",
  restored: "engine",
  restoredFromBackup: "engine",
  check: "engine",
  listSharedSettings: "engine",
  addSharedSetting: "engine",
  beforeSplit: "engine",
  afterSplit: "engine",
};

/** The mask that selects the hooks of all features. */
export const always = -1;

/** The implementations of one hook. A mask selects among them: a job's flags, `Registry.optionsIn`, or `always`. */
export class HookList<Args extends unknown[], Result> {
  readonly entries: { mask: number; run: (...args: Args) => Result }[] = [];

  each(mask: number, ...args: Args): void {
    for (const hook of this.entries) if ((hook.mask & mask) !== 0) hook.run(...args);
  }

  /** Returns the first result other than undefined. */
  first(mask: number, ...args: Args): Result | undefined {
    for (const hook of this.entries) {
      const result = (hook.mask & mask) === 0 ? undefined : hook.run(...args);
      if (result !== undefined) return result;
    }
    return undefined;
  }
}

export type HookLists = { readonly [Name in keyof Hooks]: HookList<Parameters<Hooks[Name]>, ReturnType<Hooks[Name]>> };

export function createHookLists(): HookLists {
  return Object.fromEntries(Object.keys(selectedBy).map((name) => [name, new HookList()])) as HookLists;
}

export function addHooks(
  lists: HookLists,
  hooks: Partial<Hooks>,
  masks: Record<"option" | "job" | "engine", number>,
): void {
  for (const name of Object.keys(hooks) as (keyof Hooks)[]) {
    const mask = masks[selectedBy[name]];
    ensure(mask !== 0, `the hook ${name} would never run, because its feature has no jobFlags`);
    lists[name].entries.push({ mask, run: hooks[name] as never });
  }
}

/** A finished job's record that a feature still has to read. `queue` is undefined if the queue was deleted. */
export interface NeededRecord extends ArchivePlace {
  seq: number;
  queue: Queue | undefined;
  state: number;
  /** The unfinished workflow that would resume the job, if that is why it is needed. */
  ownerSeq?: number;
}
