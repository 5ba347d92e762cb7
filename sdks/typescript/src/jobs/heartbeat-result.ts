// What a worker says in a heartbeat, and what the server responds.
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { StopCauseSchema, type HeartbeatResponse as WireHeartbeat } from "@corvo/gen/corvo/v1/worker_pb.js";
import { enumWord } from "../gen/conversions.js";

/**
 * A command from an operator. With `quiet`, the worker stops fetching jobs. With `stop`, it also exits when its jobs
 * have finished. An empty string resumes normal work.
 */
export type WorkerOrder = "" | "quiet" | "stop";

/** The details that a worker reports in its heartbeats, which the dashboard shows. */
export interface WorkerFacts {
  /** The ID that the worker also uses to fetch jobs, 1 to 255 bytes. */
  workerId: string;
  hostname: string;
  /** The name of the SDK. It and `sdkVersion` can each be up to 64 bytes. */
  sdk: string;
  sdkVersion: string;
  /** The version of your application, at most 64 bytes. */
  version?: string;
  /** How many jobs the worker can run at the same time. */
  slots: number;
  /** The worker's queues: at most 100, with 4,096 bytes in total. */
  queues: string[];
  /** The operator commands that the worker supports: `quiet` and `stop`. */
  capabilities?: string[];
  /** True in the last heartbeat before the worker exits. */
  leaving?: boolean;
}

/** Why the server asks a handler to stop. */
export type StopCause = "time_limit" | "cancelled" | "retried" | "held" | "deleted";

/** What a heartbeat's response says about one job. */
export interface LeaseStatus {
  /** `cancel` means that the worker should stop working on the job. */
  status: "ok" | "cancel";
  /** Set with `cancel` if the worker still has the lease, which then ends when it reports an outcome. */
  stop?: StopCause;
  /** By the server's clock. */
  leaseExpiresAt: Date | undefined;
  stepsCursor?: string;
}

export const stopCauseOf = (stop: number) => (stop ? (enumWord(StopCauseSchema, stop) as StopCause) : undefined);

/** The server's response to a heartbeat. */
export interface HeartbeatResult {
  /** The status of each job, by ID. */
  jobs: Map<string, LeaseStatus>;
  order: WorkerOrder;
}

export function heartbeatResult({ jobs, order }: WireHeartbeat): HeartbeatResult {
  const said = Object.entries(jobs).map(([id, job]) => {
    const status: "ok" | "cancel" = job.status === "ok" ? "ok" : "cancel";
    const leaseExpiresAt = job.leaseExpiresAt && timestampDate(job.leaseExpiresAt);
    return [
      id,
      { status, stop: stopCauseOf(job.stop), leaseExpiresAt, stepsCursor: job.stepsCursor || undefined },
    ] as const;
  });
  return { jobs: new Map(said), order: order as WorkerOrder };
}
