// The server has no list of a job's attempts, so the dashboard assembles one. The events describe every attempt for as
// long as the server retains them. The job itself always has its failed attempts and the times of its latest attempt.
import { type Job, type JobError, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { msOf } from "./time.js";

export type Outcome =
  "running" | "completed" | "failed" | "cancelled" | "held" | "continued" | "released" | "suspended" | "ended";

export interface Attempt {
  number: number;
  /** Empty if the worker sent no ID. */
  workerId: string;
  startedMs?: number;
  endedMs?: number;
  outcome: Outcome;
  error?: JobError;
}

/** The events that finish a running attempt, with their outcomes. */
const outcomes: Readonly<Record<string, Outcome>> = {
  completed: "completed",
  failed: "failed",
  reclaimed: "failed",
  dead: "failed",
  parked: "failed",
  rolling_back: "ended",
  expired: "failed",
  cancelled: "cancelled",
  held: "held",
  continued: "continued",
  released: "released",
  suspended: "suspended",
  requeued: "released",
};

const wholeMs = (at: Job["startedAt"]): number | undefined => at && Math.round(msOf(at)!);

/** Returns all known attempts of a job, oldest first. */
export function attemptsOf(job: Job, events: readonly SubscribeEvent[]): Attempt[] {
  const attempts: Attempt[] = [];
  for (const { type, atNs, attempt, workerId } of events) {
    const atMs = Number(atNs / 1_000_000n);
    const last = attempts.at(-1);
    if (type === "started") attempts.push({ number: attempt, workerId, startedMs: atMs, outcome: "ended" });
    else if (last && last.endedMs === undefined && outcomes[type])
      Object.assign(last, { endedMs: atMs, outcome: outcomes[type] });
  }
  // A manual retry counts from 1 again, so the number alone does not identify an attempt.
  const findOrAdd = (number: number, startedMs: number | undefined, workerId: string): Attempt => {
    const known = attempts.findLast((each) => each.number === number && each.startedMs === startedMs);
    if (known) return known;
    attempts.push({ number, workerId, startedMs, outcome: "ended" });
    return attempts.at(-1)!;
  };
  for (const error of job.errors) {
    const attempt = findOrAdd(error.attempt, wholeMs(error.startedAt), error.workerId);
    Object.assign(attempt, { error, outcome: "failed", endedMs: wholeMs(error.createdAt) });
  }
  if (job.startedAt && (job.state === JobState.ACTIVE || job.state === JobState.COMPLETED)) {
    const latest = findOrAdd(job.attempt, wholeMs(job.startedAt), job.workerId);
    latest.outcome = job.state === JobState.ACTIVE ? "running" : "completed";
    latest.endedMs = job.state === JobState.ACTIVE ? undefined : wholeMs(job.completedAt);
  }
  const timeOf = ({ startedMs, endedMs }: Attempt): number => startedMs ?? endedMs ?? 0;
  return attempts.sort((a, b) => timeOf(a) - timeOf(b));
}

/**
 * Formats the attempt count, like `2 of 3`. Iterations and steps restart the count, so their jobs show no limit. Neither
 * does a job whose limit is as good as none, such as an Amazon SQS message.
 */
export function attemptsText(
  job: { attempt: number; maxRetries: number; agent?: unknown; stepCount?: number },
  of = "of",
): string {
  const limit = Math.max(1, job.maxRetries);
  return job.agent !== undefined || job.stepCount || job.attempt > limit || limit >= 100_000
    ? String(job.attempt)
    : `${job.attempt} ${of} ${limit}`;
}
