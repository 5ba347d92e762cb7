// Checks that a retried request gets the first response again and executes nothing.

import type { JobHistory } from "./job-history.js";
import type { Command, NewJob, Outcome } from "./model/command.js";
import { idempotencyLock, idempotencyMs } from "./model/state.js";

export class RequestInvariants {
  readonly #requests = new Map<string, { hash: string; response: Outcome; atMs: number }>();
  readonly #keys = new Map<string, { jobId: string; atMs: number }>();
  readonly #items = new Map<string, { hash: string; jobId: string; atMs: number }>();

  /** Reports whether a command is a retry, and if so checks that it got the first response. */
  isReplay(command: Command, outcome: Outcome, servingMs: number): boolean {
    const { verb, requestId } = command;
    if (!requestId) return false;
    const key = `${command.namespace ?? ""} ${verb === "revise" ? "reject" : verb} ${requestId.id}`;
    const known = this.#requests.get(key);
    if (known && servingMs - known.atMs <= 3_600_000) {
      if (known.hash === requestId.hash)
        assert(
          repeats(outcome, known.response),
          `idempotency: request ${requestId.id} got another response than the first time`,
        );
      else
        assert(
          outcome.kind === "refused" && outcome.reason === "REQUEST_ID_REUSED",
          `idempotency: request id ${requestId.id} was accepted for another request`,
        );
      return true;
    }
    const nothing =
      outcome.kind === "refused" ||
      (outcome.kind === "fetched" && !outcome.job) ||
      (outcome.kind === "fetchedBatch" && outcome.jobs.length === 0) ||
      (outcome.kind === "frame" &&
        command.verb === "lifecycle" &&
        outcome.jobs.length + command.acks.length + command.enqueues.length === 0);
    if (!nothing)
      this.#requests.set(key, { hash: requestId.hash, response: structuredClone(outcome), atMs: servingMs });
    return false;
  }

  /** Reports whether an earlier request added this item, and if so checks that it got the same job. */
  isKnownItem(namespace: string, { requestId }: NewJob, jobId: string, servingMs: number): boolean {
    if (!requestId) return false;
    const key = `${namespace} ${requestId.id}`;
    const known = this.#items.get(key);
    if (known === undefined || servingMs - known.atMs > 3_600_000) {
      this.#items.set(key, { hash: requestId.hash, jobId, atMs: servingMs });
      return false;
    }
    assert(
      known.jobId === jobId && known.hash === requestId.hash,
      `idempotency: item ${requestId.id} got another response than the first time`,
    );
    return true;
  }

  /** The idempotency keys of schedules. No response shows when a scheduled run takes one, so they cannot be checked. */
  readonly #keysOfSchedules = new Set<string>();

  scheduled({ queue, idempotencyKey }: NewJob): void {
    if (idempotencyKey) this.#keysOfSchedules.add(idempotencyLock(queue, idempotencyKey));
  }

  /** Every job that has had an idempotency key, with that key. Such a job can keep it beyond a day, or take it again in a retry. */
  readonly #keyedJobs = new Set<string>();

  /** Reports whether the response names an earlier job with this idempotency key, and checks that no work is repeated within a day. */
  isRepeated(
    { queue, idempotencyKey }: NewJob,
    jobId: string,
    servingMs: number,
    jobs: ReadonlyMap<string, JobHistory>,
  ): boolean {
    if (!idempotencyKey) return false;
    const key = idempotencyLock(queue, idempotencyKey);
    if (this.#keysOfSchedules.has(key)) return jobs.has(jobId);
    const known = this.#keys.get(key);
    if (known?.jobId === jobId) return true;
    const holder = known && jobs.get(known.jobId);
    // Deleting a job that has never started releases its key.
    const mayBeReleased = holder?.mayBeDeleted && holder.fence === 0;
    const isHeld = known !== undefined && servingMs - known.atMs < idempotencyMs && !mayBeReleased;
    assert(!isHeld, `unique keys: ${jobId} was added although ${known?.jobId} has its idempotency key`);
    if (this.#keyedJobs.has(`${jobId} ${idempotencyKey}`)) return true;
    this.#keys.set(key, { jobId, atMs: servingMs });
    this.#keyedJobs.add(`${jobId} ${idempotencyKey}`);
    return false;
  }
}

function assert(holds: boolean, breach: string): asserts holds {
  if (!holds) throw new Error(breach);
}

/** Whether a response equals the first one. That of a fetch may lack jobs, because their leases can have ended since. */
function repeats(again: Outcome, first: Outcome): boolean {
  const leasesOf = (outcome: Outcome): string[] => {
    if (outcome.kind === "fetched") return outcome.job ? [`${outcome.job.jobId} ${outcome.job.fence}`] : [];
    const isFetch = outcome.kind === "fetchedBatch" || outcome.kind === "frame";
    return isFetch ? outcome.jobs.map(({ jobId, fence }) => `${jobId} ${fence}`) : [];
  };
  const withoutLeases = (outcome: Outcome): string => {
    const isFetch = ["fetched", "fetchedBatch", "frame"].includes(outcome.kind);
    return JSON.stringify(isFetch ? { ...outcome, job: undefined, jobs: undefined } : outcome);
  };
  const granted = leasesOf(first);
  return withoutLeases(again) === withoutLeases(first) && leasesOf(again).every((lease) => granted.includes(lease));
}
