// The input and output of the reference model. Commands are the messages of `corvo.v1` as plain objects: see `Plain`.
// Times are Unix milliseconds of log time, JSON stays text, and an empty string means that a field is not set.

import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { commandTable, Verb as LogVerb } from "@corvo/gen/corvo/commands.js";
import type { BudgetRecord, LimitKeyRecord, LimitRecord } from "./record.js";

export type * from "./record.js";

/**
 * A message as the model sees it. 64-bit integers are numbers, enums are their names in lower case, a timestamp `x` is
 * `xMs` in milliseconds, and a field `xJson` is called `x`.
 */
type Plain<T> = T extends bigint | Timestamp
  ? number
  : T extends number
    ? `${number}` extends `${T}`
      ? number
      : string
    : T extends (infer Item)[]
      ? Plain<Item>[]
      : T extends object
        ? { [K in keyof T as PlainName<K, NonNullable<T[K]>>]: Plain<T[K]> }
        : T;
type PlainName<K, Value> = K extends `$${string}`
  ? never
  : K extends `${infer Name}Json`
    ? Name
    : Value extends Timestamp
      ? `${K & string}Ms`
      : K;
export type PlainMessage<D> = D extends DescMessage ? Plain<MessageShape<D>> : never;

type CamelCase<S> = S extends `${infer A}_${infer B}` ? `${A}${Capitalize<CamelCase<B>>}` : S & string;
type MethodOf<V> = Extract<(typeof commandTable)[number], { verb: V }>["method"];
/** The RPC method of each command, by the name of its verb in camel case. */
type Methods = {
  [K in keyof typeof LogVerb as [MethodOf<(typeof LogVerb)[K]>] extends [never]
    ? never
    : CamelCase<Lowercase<K & string>>]: MethodOf<(typeof LogVerb)[K]>;
};
type RequestOf<V extends keyof Methods> = Omit<
  PlainMessage<Methods[V]["input"]>,
  "requestId" | "validateOnly" | "expectedVersion" | "pauseId"
>;
export type ResponseOf<V> = V extends keyof Methods ? PlainMessage<Methods[V]["output"]> : never;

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

/** A request ID with a hash of everything else in the request. */
export interface RequestId {
  id: string;
  hash: string;
}

export interface Agent {
  maxIterations: number;
  maxCostUsd: number;
  iterationTimeout: string;
}

/** The fields of an `EnqueueRequest`. A new field of that message appears here by itself. */
export interface NewJob extends Partial<Omit<RequestOf<"enqueue">, "chain">> {
  /** The ID of an item in a batch or frame. A single job uses the ID of its command. */
  requestId?: RequestId;
  queue: string;
  chain?: ChainSpec;
}

export type Flow = NonNullable<NewJob["flow"]>;
export type LimitReport = RequestOf<"ack">["limits"][number];

/** Returns the content of a job that is compared when its request ID is used again: all fields that are not empty. */
export function contentOf({ requestId: _requestId, ...job }: NewJob): string {
  const filled = Object.entries(job).filter(([name, value]) => value || (name === "maxRetries" && value !== undefined));
  return JSON.stringify(filled.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** One job of a chain. Its payload may be empty. */
export interface ChainJob {
  queue: string;
  payload: string;
  /** The first step never has options, because it is the job itself. */
  options?: Pick<NewJob, "priority" | "maxRetries" | "delayMs" | "tags" | "flow">;
}

export interface ChainSpec {
  steps: ChainJob[];
  onFailure?: ChainJob;
  onExit?: ChainJob;
  /** Whether the caller manages the chain, and says with `chainId` and `chainStep` which step the job is. */
  raw?: boolean;
}

/** The job that a batch adds when it completes. If the queue is empty, the batch has no callback. */
export interface BatchCallback {
  callbackQueue: string;
  callbackPayload: string;
}

/** A usage report, with the cost in US dollars. */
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
  resultError?: string;
  limits?: LimitReport[];
}

/** What a heartbeat answers for one job. `stop` is a `StopCause` in lower case. */
export interface Renewal {
  status: "ok" | "cancel";
  reason: string;
  budgetExceeded: boolean;
  stop?: string;
}

export interface FetchFrom {
  queues: string[];
  workerId: string;
  hostname: string;
  leaseDuration: number;
  /** Only batches and frames have this. If it is undefined, every job can start immediately. */
  freeSlots?: number;
  /** It must be the same in all fetches of a worker. */
  stopGraceMs?: number;
  /** The options that the worker fills in. The single entry applies to all queues. */
  jobDefaults?: { maxRetries: number; retryBaseDelay: string; timeLimitMs: number }[];
}

export interface HeartbeatUpdate {
  /** The new lease in seconds, or 0 for the default. */
  leaseDuration?: number;
  progress?: string;
  checkpoint?: string;
  fence?: number;
  usage?: UsageReport;
}

/** A message in which any field can be omitted. */
type Sparse<T> = T extends (infer Item)[] ? Sparse<Item>[] : T extends object ? { [K in keyof T]?: Sparse<T[K]> } : T;

/** The model has no steps. The workers in `steps/` send these updates, and get these results. */
export type StepUpdate = Sparse<RequestOf<"writeSteps">["updates"][number]>;
export type StepUpdateResult = ResponseOf<"writeSteps">["results"][number];
export type StepStart = NonNullable<StepUpdate["start"]>[number];
export type StepRecord = StepUpdateResult["steps"][number];

export interface OutputChunk {
  jobId: string;
  fence: number;
  offset: number;
  entries: { kind: string; text: string }[];
}

/** The commands whose only required argument is a job. */
export const jobVerbs = ["retry", "requeue", "cancel", "hold", "approve", "reject", "delete"] as const;
export type JobVerb = (typeof jobVerbs)[number];

/** The commands whose only argument is a queue. */
export const queueVerbs = ["pauseQueue", "resumeQueue", "drainQueue", "destroyQueue", "removeThrottle"] as const;
export type QueueVerb = (typeof queueVerbs)[number];

/** The run times that the leader has computed for a schedule. See `ScheduleSlots` in log.proto. */
export interface ReportedSlots {
  serial: number;
  revision: number;
  afterMs: number;
  past: number[];
  pastTotal: number;
  untilMs: number;
  /** The next run time, or 0 if there is none. */
  nextMs: number;
}

/** One action on several jobs. `later` has the indexes of the jobs that will be sent again in another command. */
export interface BulkCommand {
  verb: "bulk";
  action: JobVerb | "move" | "changePriority";
  jobIds: string[];
  /** The target queue of a move. */
  queue: string;
  /** The new priority. */
  priority: string;
  later?: number[];
  /** If jobs that have changed are skipped: their states, and the log index and newest fence, when they were selected. */
  selected?: { states: (JobState | "any" | undefined)[]; index: number; fence: number };
  namespace?: string;
  /** If the command is part of a background task: the task's serial, the block, and the jobs' indexes in the block. */
  of?: { serial: number; block: number; places: number[] };
}
/** The outcome for one job of a bulk operation. */
export type BulkWord = "done" | "not_found" | "wrong_state" | "refused" | "again";

/** The commands whose shape differs from their request, mostly so that programs and tests can omit fields. */
type HandWrittenCommand =
  | { verb: "enqueue"; job: NewJob }
  | { verb: "enqueueBatch"; jobs: NewJob[]; batch?: BatchCallback }
  | ({ verb: "createBatch" } & BatchCallback)
  | ({ verb: "fetch" } & FetchFrom)
  | ({ verb: "fetchBatch"; count: number } & FetchFrom)
  /** With `keepAbsentResult`, as in REST, a missing result stays missing. Otherwise it becomes `{}`. */
  | ({ verb: "ack"; keepAbsentResult?: boolean } & AckItem)
  | { verb: "ackBatch"; items: AckItem[]; keepAbsentResult?: boolean }
  | {
      verb: "fail";
      jobId: string;
      error: string;
      backtrace: string;
      fence?: number;
      /** A delay that replaces the job's back-off. */
      retryAfterMs?: number;
      final?: boolean;
      reason?: string;
      failedSteps?: string[];
      limits?: LimitReport[];
    }
  /** With `keep`, the job keeps running. The new jobs of a commit have no request IDs. */
  | {
      verb: "commit";
      jobId: string;
      keep: boolean;
      result?: string;
      checkpoint?: string;
      jobs: NewJob[];
      fence?: number;
      keepAbsentResult?: boolean;
      limits?: LimitReport[];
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
      unknownHistory?: boolean;
      limits?: LimitReport[];
    }
  | { verb: "heartbeat"; jobs: Record<string, HeartbeatUpdate> }
  | ({ verb: "lifecycle"; correlation: number; fetchCount: number; acks: AckItem[]; enqueues: NewJob[] } & FetchFrom)
  | {
      verb: JobVerb;
      jobId: string;
      holdId?: string;
      note?: string;
      fromStep?: string;
      force?: boolean;
      asNew?: boolean;
      skipUndo?: boolean;
      undoAnyway?: boolean;
      ifState?: string[];
    }
  | { verb: "appendOutput"; chunks: OutputChunk[] }
  | { verb: "writeSteps"; updates: StepUpdate[] }
  | { verb: "signal"; jobId: string; name: string; value: string }
  | {
      verb: "revise";
      jobId: string;
      payload: string;
      checkpoint: string;
      note: string;
      holdId?: string;
    }
  | {
      verb: "setBudget";
      scope: "queue" | "tag" | "global";
      target: string;
      dailyUsd?: number;
      perJobUsd?: number;
      removeDailyUsd?: boolean;
      removePerJobUsd?: boolean;
      onExceed: "" | "hold" | "reject" | "alert_only";
      /** The namespace whose jobs the budget covers. Without it, the budget covers the whole server. */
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
  /** Starts a background task. `blocks` has the selected jobs in the order of their creation. */
  | { verb: "bulkStart"; action: BulkCommand["action"]; queue: string; priority: string; blocks: string[][] }
  | { verb: QueueVerb; name: string }
  | { verb: "clearQueue"; name: string; includeWorkflows?: boolean; keepDelayed?: boolean; token?: string }
  | {
      verb: "putSchedule";
      name: string;
      cron: string;
      timezone: string;
      job: NewJob;
      overlap: "" | "skip" | "allow" | "buffer_one" | "cancel_previous";
      catchUp: "" | "last" | "none" | "all";
      jitter: string;
      /** If this is undefined, an existing schedule keeps its state and a new schedule is not paused. */
      paused?: boolean;
    }
  | { verb: "scheduleSlots"; slots: ReportedSlots[] }
  /** The log names the dependency by the engine's `serial`, and the test looks up its job ID. */
  | { verb: "failDependents"; serial: number; dependency?: string }
  | { verb: "continueCall"; jobId: string; parentId: string; step: string; afterStep: string }
  | { verb: "tick" }
  | { verb: "leadership"; pauseMs: number };

type DerivedCommand = { [V in Exclude<keyof Methods, HandWrittenCommand["verb"]>]: { verb: V } & RequestOf<V> };

/**
 * A command with its caller. Without a `namespace`, the caller is in `default`. Outside `default`, the names of queues,
 * schedules and chains have a prefix, as in `acme::mail`.
 */
export type Command = { requestId?: RequestId; namespace?: string; allNamespaces?: boolean } & (
  | HandWrittenCommand
  | DerivedCommand[keyof DerivedCommand]
);

export type CommandOf<V extends Verb> = Command & { verb: V };

export type Verb = Command["verb"];

/** One log entry. */
export interface Entry {
  index: number;
  /** The leader's clock, which can be earlier than in a previous entry. */
  clockMs: number;
  /** By how much the leader's clock was set since the previous entry. */
  clockStepMs?: number;
  commands: Command[];
  /** The indexes of `commands` in the real entry, if that also has commands that the model does not implement. */
  places?: number[];
}

export interface Grant {
  jobId: string;
  queue: string;
  payload: string;
  attempt: number;
  maxRetries: number;
  leaseDuration: number;
  checkpoint: string;
  tags: string;
  agent?: Agent & { iteration: number; totalCostUsd: number };
  note: string;
  releases: number;
  fence: number;
  flow?: Flow;
  timeLimitMs?: number;
  /** This is set only in batches and frames. */
  startNow?: true;
}

export type EnqueueStatus = "held" | "pending" | "scheduled" | "duplicate" | "merged" | "refused";
/** The outcome of one ack in a batch or frame. `refused` means that the item was invalid. */
export type AckStatus =
  "continued" | "held" | "budget_exceeded" | "acked" | "not_found" | "not_active" | "stale_fence" | "refused";

export type Outcome =
  | { kind: "refused"; code: string; reason: string; message?: string }
  | { kind: "enqueued"; jobId: string; status: EnqueueStatus; logIndex: number }
  /** `batchId` is set if the request created a batch. */
  | { kind: "enqueuedBatch"; jobIds: string[]; statuses: EnqueueStatus[]; batchId?: string; logIndex: number }
  | { kind: "batchCreated"; batchId: string; logIndex: number }
  /** `callbackJobId` is empty until the callback has been added. */
  | { kind: "sealed"; status: string; callbackJobId: string; logIndex: number }
  | { kind: "fetched"; job?: Grant }
  | { kind: "fetchedBatch"; jobs: Grant[] }
  /** `agent` has the new state of an agent job. */
  | { kind: "acked"; agent?: { state: string; holdReason: string; iteration: number } }
  | { kind: "ackedBatch"; acked: number; statuses: AckStatus[] }
  | {
      kind: "failed";
      status: "retrying" | "dead" | "held" | "cancelled" | "parked" | "rolling_back";
      nextAttemptMs?: number;
      attemptsRemaining: number;
    }
  | { kind: "stepped"; state: string; jobIds: string[]; statuses: EnqueueStatus[]; logIndex: number }
  /** `errors` has the reason for each rejected chunk, and an empty string for the others. */
  | { kind: "outputAppended"; errors: string[] }
  | { kind: "stepsWritten"; results: StepUpdateResult[] }
  | { kind: "released"; status: string }
  | { kind: "extended"; jobs: Record<string, Renewal> }
  | { kind: "budget"; budget: BudgetRecord }
  | { kind: "limit"; limit: LimitRecord }
  | { kind: "limitKey"; key: LimitKeyRecord }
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
  | { kind: "scheduleRun"; jobId: string; duplicate: boolean; merged: boolean; logIndex: number }
  | { kind: "done"; status: string; fields?: Record<string, unknown> }
  | { kind: "bulk"; outcomes: BulkWord[] }
  | { kind: "bulkStarted"; id: string; logIndex: number }
  | { kind: "silent" };
