import type { BudgetRecord } from "./record.js";

export type * from "./record.js";

/**
 * Input and output of the reference model: plain objects instead of bytes, with the names of `corvo.v1`. Times are Unix
 * milliseconds of log time, unless the name says otherwise. JSON stays text. An empty text means "not given".
 */

export const jobStates = [
  "pending",
  "active",
  "held",
  "completed",
  "retrying",
  "dead",
  "cancelled",
  "scheduled",
] as const;
export type JobState = (typeof jobStates)[number];

/** The request ID and a digest of everything else in the request. */
export interface RequestId {
  id: string;
  hash: string;
}

export interface Agent {
  maxIterations: number;
  maxCostUsd: number;
  iterationTimeout: string;
}

export interface NewJob {
  /** For an item of a batch or frame. A single job uses that of its command. */
  requestId?: RequestId;
  queue: string;
  payload?: string;
  agent?: Agent;
  /** `critical`, `high` or a digit from 3 to 9. Anything else: normal. */
  priority?: string;
  uniqueKey?: string;
  uniquePeriodSeconds?: number;
  idempotencyKey?: string;
  callbackUrl?: string;
  maxRetries?: number;
  backoff?: string;
  /** A duration like `5s`. The `…Ms` field wins if it is above 0. */
  retryBaseDelay?: string;
  retryBaseDelayMs?: number;
  retryMaxDelay?: string;
  retryMaxDelayMs?: number;
  expireAfter?: string;
  expireAfterMs?: number;
  /** Unix milliseconds, possibly with a fraction, because the wire format has nanoseconds. */
  scheduledAtMs?: number;
  /** Instead of `scheduledAtMs`. 0: none. */
  delayMs?: number;
  tags?: string;
  checkpoint?: string;
  parentId?: string;
  /** ID of an open batch to join. */
  batchId?: string;
  /** Makes it the first step of a chain. With `raw`: the given step. */
  chain?: ChainSpec;
  /**
   * A chain in the form in which the API returns it (`jobs.md` §2.5). An empty `chainId`: a new chain. `config`: the
   * other members of `chain_config`.
   */
  raw?: { chainId: string; step?: number; config: string };
  dependsOn?: string[];
  ignoreMissingDependencies?: boolean;
}

/** One job of a chain. An empty payload: none. */
export interface ChainJob {
  queue: string;
  payload: string;
  /** Never on the first step. */
  options?: { priority: string; maxRetries: number; delayMs: number };
}

export interface ChainSpec {
  steps: ChainJob[];
  onFailure?: ChainJob;
  onExit?: ChainJob;
}

/** Callback of a batch. An empty queue: none. */
export interface BatchCallback {
  callbackQueue: string;
  callbackPayload: string;
}

/** Usage, with the cost in US dollars. */
export interface UsageReport {
  costUsd: number;
  inputTokens?: number;
  model?: string;
}

export interface AckItem {
  jobId: string;
  result?: string;
  checkpoint?: string;
  fence?: number;
  agentStatus?: string;
  holdReason?: string;
  usage?: UsageReport;
  stepStatus?: string;
}

export interface FetchFrom {
  queues: string[];
  workerId: string;
  hostname: string;
  leaseSeconds: number;
  /** Only for batches and frames. Undefined: every job can start at once. */
  freeSlots?: number;
}

export interface HeartbeatUpdate {
  /** 0: as long as usual. */
  leaseSeconds?: number;
  progress?: string;
  checkpoint?: string;
  fence?: number;
  usage?: UsageReport;
}

/** Verbs whose only argument is a job. */
export const jobVerbs = ["retry", "requeue", "cancel", "hold", "approve", "reject", "delete"] as const;
export type JobVerb = (typeof jobVerbs)[number];

/** Verbs whose only argument is a queue. */
export const queueVerbs = [
  "pauseQueue",
  "resumeQueue",
  "drainQueue",
  "clearQueue",
  "destroyQueue",
  "removeThrottle",
] as const;
export type QueueVerb = (typeof queueVerbs)[number];

/**
 * Slots that the leader reports to a schedule, with the state for which they were computed (`ScheduleSlots` in
 * log.proto).
 */
export interface ReportedSlots {
  serial: number;
  changes: number;
  afterMs: number;
  past: number[];
  pastTotal: number;
  untilMs: number;
  /** 0: none. */
  nextMs: number;
}

/** One action on some jobs. `later`: positions that are sent again later. */
export interface BulkCommand {
  verb: "bulk";
  action: JobVerb | "move" | "changePriority";
  jobIds: string[];
  /** Target queue of a move. */
  queue: string;
  /** New priority. */
  priority: string;
  later?: number[];
  namespace?: string;
  /** For a task: its number, the block, and the positions of the jobs in it. */
  of?: { serial: number; block: number; places: number[] };
}
/** Outcome of one job. */
export type BulkWord = "done" | "not_found" | "wrong_state" | "refused" | "again";

/**
 * `namespace`: that of the caller. Absent: `default`. `allNamespaces`: the caller reaches all of them. Names of queues,
 * schedules and chains in other namespaces have a prefix, as in `acme::mail`.
 */
export type Command = { requestId?: RequestId; namespace?: string; allNamespaces?: boolean } & (
  | { verb: "enqueue"; job: NewJob }
  | { verb: "enqueueBatch"; jobs: NewJob[]; batch?: BatchCallback }
  | ({ verb: "createBatch" } & BatchCallback)
  | { verb: "sealBatch"; batchId: string }
  | ({ verb: "fetch" } & FetchFrom)
  | ({ verb: "fetchBatch"; count: number } & FetchFrom)
  /** `keepAbsentResult`: an absent result stays absent (REST); otherwise it becomes `{}`. */
  | ({ verb: "ack"; keepAbsentResult?: boolean } & AckItem)
  | { verb: "ackBatch"; items: AckItem[]; keepAbsentResult?: boolean }
  | {
      verb: "fail";
      jobId: string;
      error: string;
      backtrace: string;
      fence?: number;
      /** Instead of the back-off. */
      retryAfterMs?: number;
      final?: boolean;
    }
  /** `keep`: the worker keeps the job. Its new jobs have no request IDs. */
  | {
      verb: "step";
      jobId: string;
      keep: boolean;
      result?: string;
      checkpoint?: string;
      jobs: NewJob[];
      fence?: number;
      keepAbsentResult?: boolean;
    }
  | {
      verb: "release";
      jobId: string;
      checkpoint?: string;
      fence?: number;
      delayMs?: number;
      cancel?: boolean;
      reason?: string;
      countAttempt?: boolean;
      unstarted?: boolean;
    }
  | { verb: "heartbeat"; jobs: Record<string, HeartbeatUpdate> }
  | ({ verb: "lifecycle"; correlation: number; fetchCount: number; acks: AckItem[]; enqueues: NewJob[] } & FetchFrom)
  | { verb: JobVerb; jobId: string }
  | { verb: "revise"; jobId: string; payload: string; checkpoint: string; note: string }
  | { verb: "replay"; jobId: string; from: number }
  | {
      verb: "setBudget";
      scope: "queue" | "tag" | "global";
      target: string;
      dailyUsd?: number;
      perJobUsd?: number;
      onExceed: "" | "hold" | "reject" | "alert_only";
      /** Only for jobs of this namespace. Absent: the whole server. */
      of?: string;
    }
  | { verb: "deleteBudget"; scope: "queue" | "tag" | "global"; target: string; of?: string }
  | {
      verb: "setPolicy";
      name: string;
      mode: string;
      enabled: boolean;
      queue: string;
      tagKey: string;
      tagValue: string;
      minCostUsd?: number;
      minIteration: number;
    }
  | { verb: "move"; jobId: string; queue: string }
  | { verb: "changePriority"; jobId: string; priority: string }
  | BulkCommand
  /** A task in the background: the selected jobs in the order of their creation, in blocks. */
  | { verb: "bulkStart"; action: BulkCommand["action"]; queue: string; priority: string; blocks: string[][] }
  | { verb: "cancelBulkTask"; id: string }
  | { verb: QueueVerb; queue: string }
  | { verb: "setConcurrency"; queue: string; max: number }
  | { verb: "setDepthLimit"; queue: string; max: number }
  | { verb: "setThrottle"; queue: string; rate: number; windowMs: number }
  | {
      verb: "putSchedule";
      name: string;
      cron: string;
      timezone: string;
      job: NewJob;
      overlap: "" | "skip" | "allow" | "buffer_one" | "cancel_previous";
      catchUp: "" | "last" | "none" | "all";
      jitter: string;
      /** Undefined: as it is; a new one is not. */
      paused?: boolean;
    }
  | { verb: "deleteSchedule" | "pauseSchedule" | "resumeSchedule"; name: string }
  | { verb: "runSchedule"; name: string }
  | { verb: "scheduleSlots"; told: ReportedSlots[] }
  | { verb: "tick" }
  | { verb: "leadership"; pauseMs: number }
);
export type Verb = Command["verb"];

/** One log entry. */
export interface Entry {
  index: number;
  /** Clock of the leader. It can be lower than in an earlier entry. */
  clockMs: number;
  /** How far that clock was set since the previous entry. */
  clockStepMs?: number;
  commands: Command[];
  /** Their positions in an entry that also has others. */
  places?: number[];
}

export interface Grant {
  jobId: string;
  queue: string;
  payload: string;
  attempt: number;
  maxRetries: number;
  leaseSeconds: number;
  checkpoint: string;
  tags: string;
  agent?: Agent & { iteration: number; totalCostUsd: number };
  note: string;
  releases: number;
  fence: number;
  /** Only in batches and frames, and only if it is true. */
  startNow?: true;
}

export type EnqueueStatus = "pending" | "scheduled" | "duplicate" | "refused";
/** `refused`: the item was invalid. */
export type AckStatus =
  | "continued"
  | "held"
  | "budget_exceeded"
  | "acked"
  | "not_found"
  | "not_active"
  | "stale_fence"
  | "refused";

export type Outcome =
  | { kind: "refused"; code: string; reason: string; message?: string }
  | { kind: "enqueued"; jobId: string; status: EnqueueStatus; logIndex: number }
  /** `batchId`: ID of the new batch, if the request has one. */
  | { kind: "enqueuedBatch"; jobIds: string[]; statuses: EnqueueStatus[]; batchId?: string; logIndex: number }
  | { kind: "batchCreated"; batchId: string; logIndex: number }
  /** The ID of a callback that was not added yet is empty. */
  | { kind: "sealed"; status: "sealed" | "completed"; callbackJobId: string; logIndex: number }
  | { kind: "fetched"; job?: Grant }
  | { kind: "fetchedBatch"; jobs: Grant[] }
  /** `agent`: the new state of an agent job. */
  | { kind: "acked"; agent?: { state: string; holdReason: string; iteration: number } }
  | { kind: "ackedBatch"; acked: number; statuses: AckStatus[] }
  | { kind: "failed"; status: "retrying" | "dead"; nextAttemptMs?: number; attemptsRemaining: number }
  | { kind: "stepped"; state: string; jobIds: string[]; statuses: EnqueueStatus[]; logIndex: number }
  | { kind: "released"; status: "released" | "cancelled" }
  | { kind: "beaten"; jobs: Record<string, { status: "ok" | "cancel"; reason: string; budgetExceeded: boolean }> }
  | { kind: "budget"; budget: BudgetRecord }
  | { kind: "policy"; name: string; mode: string; enabled: boolean }
  | {
      kind: "frame";
      correlation: number;
      jobs: Grant[];
      acked: number;
      ackStatuses: AckStatus[];
      error: string;
      jobIds: string[];
      statuses: EnqueueStatus[];
    }
  | { kind: "schedule"; id: string; name: string; replaced: boolean; logIndex: number }
  | { kind: "scheduleRun"; jobId: string; duplicate: boolean; logIndex: number }
  | { kind: "done"; status: string }
  | { kind: "bulk"; outcomes: BulkWord[] }
  | { kind: "bulkStarted"; id: string; logIndex: number }
  | { kind: "silent" };
