// What `invariants.ts` knows about each job from commands and responses.

export interface JobHistory {
  /** The job's queue, or an empty string if it is unknown. */
  queue: string;
  /** The job's queue and unique key together. */
  key?: string;
  /** True if the key's queue has been deleted, so that responses do not show whether a retry took the key again. */
  mayLackKey?: boolean;
  /** How long the job keeps its unique key after it has completed. */
  keyMs: number;
  /** The job's tags as JSON. */
  tags: string;
  attempt: number;
  /** Whether the job was retried since its last lease. */
  anew: boolean;
  /** The attempts before the current iteration or revision, which do not count towards the limit. */
  before: number;
  /** Whether a budget may have cancelled or held the job. */
  maybe: boolean;
  /** Whether a person approved the job since its last lease. */
  approved: boolean;
  /** Whether the job was held for a person or rejected, and has not been approved or revised since. */
  needsDecision?: boolean;
  /** Whether the job was deleted, or may have been in a queue that was cleared or deleted. */
  mayBeDeleted?: boolean;
  /** How many attempts the job has, or 0 if nobody is known to have chosen a number. */
  max: number;
  fence: number;
  active: boolean;
  /** Whether the job has finished and was not retried. */
  done: boolean;
  leaseMs: number;
  /** When the lease expires, in serving time. */
  leaseEndsMs: number;
  graceMs: number;
  /** When the grace period after a request to stop ends, in serving time. The lease cannot last longer. */
  graceEndsMs: number;
  /** The queue in which the job's lease was revoked, until its worker may have reported an outcome. */
  revokedIn?: string;
  /** The log time before which the job must not be leased. */
  dueMs: number;
  /** Whether `dueMs` comes from a delay. */
  delayed: boolean;
  /** The `dueMs` that a held job gets back when it is approved. */
  heldDueMs: number;
}

/** A job of which only the existence is known. */
export const unknownJob: JobHistory = {
  queue: "",
  keyMs: 0,
  tags: "",
  attempt: 0,
  anew: false,
  before: 0,
  maybe: false,
  approved: false,
  max: 0,
  fence: 0,
  active: false,
  done: false,
  leaseMs: 0,
  leaseEndsMs: 0,
  graceMs: 0,
  graceEndsMs: Infinity,
  dueMs: 0,
  delayed: false,
  heldDueMs: 0,
};

/** Records that a worker released its job. The attempt counts only if the worker asks for that. */
export function sendBack(
  job: JobHistory,
  { delayMs, countAttempt }: { delayMs?: number; countAttempt?: boolean },
  nowMs: number,
): void {
  const dueMs = delayMs ? nowMs + delayMs : 0;
  Object.assign(job, { active: false, attempt: job.attempt - (countAttempt ? 0 : 1), dueMs, delayed: true });
}

/** Records the time that a change has given a job, if any. A held job gets it when it is approved. */
export function setTime(job: JobHistory, time: { scheduledAtMs?: number; delayMs?: number }, nowMs: number): void {
  const dueMs = time.delayMs === undefined ? time.scheduledAtMs : nowMs + time.delayMs;
  if (dueMs === undefined) return;
  job.delayed = time.delayMs !== undefined;
  job.heldDueMs = dueMs > nowMs ? dueMs : 0;
  if (job.dueMs !== Infinity) job.dueMs = job.heldDueMs;
}
