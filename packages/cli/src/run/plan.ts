// The types that the parts of `corvo run` share.

import type { RunningProgram } from "../core/io.js";

/** The parsed arguments of `corvo run`. */
export interface RunPlan {
  program: readonly string[];
  queues: readonly string[];
  pattern?: string;
  concurrency: number;
  leaseSeconds: number;
  shutdownMs: number;
  /** The number of jobs after which the worker exits. */
  limit: number;
  workerId: string;
  hostname: string;
}

/** An active job. */
export interface RunningJob {
  id: string;
  queue: string;
  fence: string;
  program: RunningProgram;
  startedMs: number;
  /** True if this worker no longer holds the lease, so no result is reported. */
  lost: boolean;
  /** True if the shutdown timeout has passed, so the program is being terminated. */
  givenUp: boolean;
  /** False for a job with a single attempt and no checkpoint. */
  mayRestart: boolean;
}
