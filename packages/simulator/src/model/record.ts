// The records in which the model and the engine describe their state, so that the two can be compared.

import type { Agent, BatchCallback, JobState, ResponseOf } from "./command.js";

export interface BudgetRecord {
  scope: string;
  target: string;
  /** This is empty for a budget of the whole server. */
  namespace: string;
  dailyUsd?: number;
  perJobUsd?: number;
  onExceed: string;
  spentUsd: number;
  exceeded: boolean;
}

export interface IterationRecord {
  id: number;
  iteration: number;
  status: string;
  checkpoint: string;
  holdReason: string;
  result: string;
  costUsd: number;
}

export interface JobError {
  attempt: number;
  error: string;
  /** A `FailureKind` in lower case. */
  kind: string;
  backtrace: string;
  atMs: number;
}

/** The visible data of a job, like `corvo.v1.Job`. A field that is not set is undefined or empty. */
export interface JobRecord {
  id: string;
  queue: string;
  state: JobState;
  payload: string;
  priority: number;
  attempt: number;
  maxRetries: number;
  retryBackoff: string;
  retryBaseDelayMs: number;
  retryMaxDelayMs: number;
  uniqueKey: string;
  workerId: string;
  hostname: string;
  tags: string;
  progress: string;
  checkpoint: string;
  result: string;
  leaseExpiresMs?: number;
  scheduledMs?: number;
  expireMs?: number;
  parentId: string;
  createdMs: number;
  startedMs?: number;
  completedMs?: number;
  failedMs?: number;
  cancelledMs?: number;
  errors: JobError[];
  agent?: Agent & { iteration: number; totalCostUsd: number };
  holdReason: string;
  /** The kind and ID of each hold. */
  holds: string[];
  note: string;
  revisions: number;
  releases: number;
  releaseReason: string;
  costUsd: number;
  iterations: IterationRecord[];
  batchId: string;
  scheduleId: string;
  scheduleSlotMs?: number;
  /** The ID that the client chose, or `new` for any ID that the server chose. */
  chainId: string;
  /** The job's index in its chain, if it is a step of one. */
  chainStep?: number;
  /** The job's chain and dependencies as parsed JSON. */
  chainConfig?: object;
  /** The number of dependencies that have not completed, plus 1 if the job waits for its sequence. */
  waits: number;
  fence: number;
}

/** Counts jobs by their outcome. `total` is the sum of the other fields. */
export interface CountsRecord {
  total: number;
  pending: number;
  succeeded: number;
  failed: number;
  cancelled: number;
  deleted: number;
}

export interface BatchRecord extends CountsRecord, BatchCallback {
  id: string;
  state: "open" | "running" | "completed";
  /** This is empty until the callback has been added. */
  callbackJobId: string;
  createdMs: number;
  completedMs?: number;
}

/** One step of a chain. `jobId` is empty until the step's job has been added. */
export interface ChainStepRecord {
  queue: string;
  jobId: string;
}

export interface ChainRecord {
  /** See `JobRecord.chainId`. */
  id: string;
  state: string;
  step: number;
  steps: ChainStepRecord[];
  onFailure?: ChainStepRecord;
  onExit?: ChainStepRecord;
  createdMs: number;
  endedMs?: number;
}

export interface ScheduleRecord {
  id: string;
  name: string;
  paused: boolean;
  createdMs: number;
  updatedMs: number;
  settledMs: number;
  /** The time of the next run, including jitter. */
  nextMs?: number;
  lastSlotMs?: number;
  lastJobId: string;
  runs: number;
  skipped: number;
  missed: number;
  bufferedMs?: number;
}

/** A schedule that needs its run times after `afterMs`. With `late`, it also needs those that it has missed. */
export interface ScheduleQuery {
  serial: number;
  revision: number;
  cron: string;
  afterMs: number;
  late: boolean;
}

export interface QueueRecord {
  name: string;
  paused: boolean;
  maxConcurrency: number;
  maxDepth: number;
  maxGroupDepth: number;
  ageingMs: number;
  rateLimit: number;
  rateWindowMs: number;
  createdMs: number;
  counts: Record<JobState, number>;
  /** The number of failed attempts since the queue was created. */
  failed: number;
  /** When the job that is next in line was added. */
  oldestPendingMs?: number;
}

export interface WorkerRecord {
  id: string;
  hostname: string;
  queues: string[];
  lastHeartbeatMs: number;
  startedMs: number;
}

/** A bulk action in the background, with the outcome of each job. */
export interface BulkTaskRecord {
  id: string;
  action: string;
  queue: string;
  priority: string;
  status: string;
  total: number;
  processed: number;
  affected: number;
  notFound: number;
  wrongState: number;
  refused: number;
  createdMs: number;
  stepMs: number;
  endedMs?: number;
  /** The jobs in the order of their creation. */
  items: { jobId: string; outcome: string }[];
}

export type LimitRecord = NonNullable<ResponseOf<"putLimit">["limit"]>;

export interface LimitKeyRecord
  extends Omit<
    NonNullable<ResponseOf<"setLimitKey">["key"]>,
    "overridden" | "opensAtMs" | "holders" | "pauseId" | "pausedBy" | "pausedAtMs"
  > {
  /** The sorted IDs of the running jobs. From ten jobs on, the list is empty, because the server may return any ten. */
  holders: string[];
}

export interface GroupRecord {
  group: string;
  weight: number;
  pending: number;
  active: number;
  unfinished: number;
}
