// The format of random programs. A program describes jobs ("the second active one") instead of naming them, so a step
// stays meaningful when shrinking removes earlier steps. `resolve.ts` turns each specification into a command.

import type {
  BatchCallback,
  BulkCommand,
  Command,
  FetchFrom,
  JobState,
  LimitReport,
  NewJob,
  OutputChunk,
  UsageReport,
} from "./model/command.js";
import type { ScheduleSpec } from "./program-schedules.js";

/** One log entry of a program. */
export interface Step {
  /** How the clock of the leader moves before this entry. */
  move: Move;
  specs: Spec[];
}

/**
 * The clock advances by some milliseconds (which can be negative), advances to the next timer plus an offset, or is
 * set.
 */
export type Move = { byMs: number } | { toTimerAndMs: number } | { setByMs: number };

/**
 * Selects the n-th job of a kind. A `missing` job never existed, a `forged` ID has the wrong time, and a `nameless` ID
 * is empty.
 */
export interface JobSpec {
  among: JobState | "agent" | "any" | "missing" | "forged" | "nameless";
  n: number;
}
export type FenceSpec = "none" | "right" | "older" | "newer";
/** Selects the n-th open batch, the n-th of all batches, or a batch that never existed. */
export interface BatchSpec {
  among: "open" | "any" | "missing";
  n: number;
}

/** Selects the n-th running task, the n-th of all tasks, or a task that never existed. */
export interface TaskSpec {
  among: "running" | "any" | "missing";
  n: number;
}

/** A job with its relations to others. */
export type JobToAdd = NewJob & { joins?: BatchSpec; after?: JobSpec[]; childOf?: JobSpec };

export interface AckSpec {
  job: JobSpec;
  fence: FenceSpec;
  result: string;
  checkpoint?: string;
  agentStatus?: string;
  holdReason?: string;
  usage?: UsageReport;
  stepStatus?: string;
  /** Reports for limits that the job does not use are dropped, except for a limit named `unknown`. */
  limits?: LimitReport[];
}

/** Describes one command. Without a `namespace`, its caller is in `default`. */
export type Spec = { requestId?: string; namespace?: string } & (
  | { do: "enqueue"; job: JobToAdd; scheduledInMs?: number }
  | { do: "enqueueBatch"; jobs: JobToAdd[]; batch?: BatchCallback }
  | ({ do: "createBatch" } & BatchCallback)
  | { do: "sealBatch"; of: BatchSpec }
  | { do: "fetch"; from: FetchFrom }
  | { do: "fetchBatch"; from: FetchFrom; count: number }
  | { do: "ack"; item: AckSpec; keepAbsentResult: boolean }
  | { do: "ackBatch"; items: AckSpec[]; keepAbsentResult: boolean }
  | {
      do: "fail";
      job: JobSpec;
      fence: FenceSpec;
      error: string;
      backtrace: string;
      retryAfterMs?: number;
      final?: boolean;
      limits?: LimitReport[];
    }
  | { do: "commit"; item: AckSpec; keep: boolean; checkpoint: string; jobs: JobToAdd[]; keepAbsentResult: boolean }
  | {
      do: "release";
      job: JobSpec;
      fence: FenceSpec;
      checkpoint: string;
      delayMs?: number;
      cancel?: boolean;
      reason?: string;
      countAttempt?: boolean;
      unstarted?: boolean;
      limits?: LimitReport[];
    }
  | {
      do: "heartbeat";
      jobs: {
        job: JobSpec;
        fence: FenceSpec;
        progress: string;
        checkpoint: string;
        usage?: UsageReport;
        leaseDuration?: number;
      }[];
    }
  | { do: "lifecycle"; from: FetchFrom; count: number; acks: AckSpec[]; jobs: JobToAdd[]; correlation: number }
  /** The first `resent` entries have the positions of entries that the job already has. */
  | { do: "appendOutput"; job: JobSpec; fence: FenceSpec; resent: number; items: OutputChunk["entries"] }
  /** `holdsAgo` makes a decision name a hold of the job, which may have ended. 0 is the newest. */
  | { do: "onJob"; job: JobSpec; holdsAgo?: number; command: WithoutJobId<Command> }
  /** With `byKey`, the job is named by that key if it is unfinished and has one. */
  | {
      do: "change";
      job: JobSpec;
      byKey?: "unique" | "idempotency";
      scheduledInMs?: number;
      delayMs?: number;
      priority: string;
      payload: string;
    }
  | { do: "bulk"; action: BulkCommand["action"]; jobs: JobSpec[]; queue: string; priority: string }
  | {
      do: "bulkStart";
      action: BulkCommand["action"];
      jobs: JobSpec[];
      blockJobs: number;
      queue: string;
      priority: string;
    }
  /**
   * The leader continues a task. `again` includes jobs that are already done, as a new leader might. `before` and
   * `behind` use the wrong block.
   */
  | { do: "bulkStep"; of: TaskSpec; how: "whole" | "part" | "again" | "before" | "behind" }
  | { do: "bulkCancel"; of: TaskSpec }
  | { do: "command"; command: Command }
  | ScheduleSpec
  | { do: "tick" }
  | { do: "leadership"; pauseMs: number }
  /** Repeats a command with a request ID, like a client that got no response. */
  | { do: "again"; n: number }
);

type WithoutJobId<C> = C extends { jobId: string } ? Omit<C, "jobId"> : never;
