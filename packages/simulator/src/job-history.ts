/** What clients know about a job from commands and responses. */
export interface JobHistory {
  /** Empty: unknown. */
  queue: string;
  /** Queue and unique key. */
  key?: string;
  /** How long it keeps the key after completion. */
  keyMs: number;
  /** JSON. */
  tags: string;
  attempt: number;
  /** True: retried since its last lease. */
  anew: boolean;
  /** Attempts that do not count: of earlier iterations, or before a revision. */
  before: number;
  /** True: a budget may have ended or held it. */
  maybe: boolean;
  /** True: a person approved it since its last lease. */
  approved: boolean;
  max: number;
  fence: number;
  active: boolean;
  /** True: it has ended, and was not retried. */
  done: boolean;
  leaseMs: number;
  /** In serving time. */
  leaseEndsMs: number;
  /** In serving time. The lease of an iteration cannot end later. */
  iterationEndsMs: number;
  /** Log time before which it must not be leased. */
  dueMs: number;
  /** True: `dueMs` counts from a delay. */
  delayed: boolean;
  /** Same, for a held job after its release. */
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
  max: 3,
  fence: 0,
  active: false,
  done: false,
  leaseMs: 0,
  leaseEndsMs: 0,
  iterationEndsMs: Infinity,
  dueMs: 0,
  delayed: false,
  heldDueMs: 0,
};

/** Its worker released it. The attempt does not count, unless the worker says so. */
export function sendBack(
  job: JobHistory,
  { delayMs, countAttempt }: { delayMs?: number; countAttempt?: boolean },
  nowMs: number,
): void {
  const dueMs = delayMs ? nowMs + delayMs : 0;
  Object.assign(job, { active: false, attempt: job.attempt - (countAttempt ? 0 : 1), dueMs, delayed: true });
}
