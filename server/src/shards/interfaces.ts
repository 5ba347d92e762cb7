import type { Durations, Engine, Reads, UsageGrouping, UsageWalk } from "@corvo/engine";
import type { Refusal } from "@corvo/protocol";
import type { Command, Replica, ReplicaCounters } from "@corvo/replica";
import type { ArchiveStore } from "@corvo/storage";
import type { View } from "@corvo/view";

/**
 * What services use of the data. One shard offers it, and so do several together: only this folder knows how many there
 * are. A read that a service needs for the first time is added here; then the compiler asks for it in `reads.ts`.
 */

/** What a caller may see of the state. */
export interface ReadAccess
  extends Pick<
    Reads,
    | "allDocuments"
    | "appliedIndex"
    | "archivedIterations"
    | "auditRecords"
    | "authVersion"
    | "batch"
    | "batches"
    | "budgetHoldsFrom"
    | "budgets"
    | "bulkBlock"
    | "briefOfLive"
    | "bulkTask"
    | "bulkTaskOfRequest"
    | "bulkTasks"
    | "chain"
    | "chains"
    | "children"
    | "counts"
    | "dependenciesOfRecord"
    | "eachQueue"
    | "eachWorker"
    | "document"
    | "documents"
    | "documentsVersion"
    | "entities"
    | "entitiesOf"
    | "entity"
    | "errorGroup"
    | "events"
    | "eventsOf"
    | "explain"
    | "findLive"
    | "finishedSeq"
    | "fullQueueNames"
    | "heldForBudgets"
    | "heldJobs"
    | "heldSinceMs"
    | "jobWithIdempotencyKey"
    | "jobsAdded"
    | "leaseOfLive"
    | "liveIterations"
    | "liveJobs"
    | "logTimeMs"
    | "memoryByNamespace"
    | "memoryOf"
    | "namespaceName"
    | "needsArchive"
    | "oldest"
    | "oldestPendingMs"
    | "ownsArchived"
    | "pendingByPriority"
    | "pendingTrend"
    | "policies"
    | "queueActivity"
    | "queueNames"
    | "queueOfLive"
    | "readArchived"
    | "runsAgain"
    | "schedule"
    | "schedules"
    | "seesAll"
    | "seqOf"
    | "stateBytes"
    | "stateHash"
    | "stateOfLive"
    | "stillWaits"
    | "takeAuthChanges"
    | "traceparentOfLive"
    | "unused"
    | "waitingFor"
    | "webhookDeliveries"
    | "webhooks"
    | "workerOrder"
    | "writtenName"
  > {
  reads(caller: Parameters<Reads["reads"]>[0]): ReadAccess;
  errorGroups(max?: number, isWanted?: QueueFilter): ReturnType<Reads["errorGroups"]>;
  spentTodayUsd(ofQueue?: QueueFilter): number;
  usageWalk(fromMs: number, by: UsageGrouping | undefined, ofQueue?: QueueFilter): UsageAccess;
  readonly measured: Measured;
}

/** Accepts queues by their full names. */
export type QueueFilter = (queue: string) => boolean;

export type UsageAccess = Pick<UsageWalk, "step" | "restarts" | "totals" | "groups">;

/** Histograms of the engine. */
export interface Measured {
  readonly waiting: Pick<Durations, "counts" | "sumMs">;
  readonly running: Pick<Durations, "counts" | "sumMs">;
  readonly staleFences: number;
  reset(): void;
}

export interface EngineAccess extends ReadAccess, Pick<Engine, "hadForeignJobs" | "remembers"> {}

export interface ReplicaAccess
  extends Pick<
    Replica,
    | "call"
    | "close"
    | "dryRun"
    | "endLongPolls"
    | "fetch"
    | "overdueMs"
    | "pending"
    | "purge"
    | "refusesNewWork"
    | "serving"
    | "submit"
    | "timersDoneMs"
    | "whenServing"
  > {
  readonly engine: EngineAccess;
  readonly counters: Readonly<ReplicaCounters>;
  readonly waiters: Pick<Replica["waiters"], "has" | "size">;
  /** Only with several shards: see `MovingJobs.arrival`. */
  arrival?(caller: Parameters<Reads["reads"]>[0], id: Parameters<Reads["seqOf"]>[0]): Promise<boolean | Refusal>;
  /** The same: for a bulk command that goes to one of them directly. See `RetriedKeys`. */
  withHeldKeys?(command: Command): Command;
}

export type ViewAccess = Pick<
  View,
  | "backlog"
  | "compare"
  | "count"
  | "fulltext"
  | "index"
  | "lag"
  | "opening"
  | "overflows"
  | "page"
  | "rebuild"
  | "select"
  | "state"
  | "whenSeen"
>;

export type ArchiveAccess = Pick<ArchiveStore, "find" | "findEach" | "bytes">;
