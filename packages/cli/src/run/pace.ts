// Decides how many jobs `corvo run` may hold. It never takes more than `--limit` allows. While jobs cannot be started,
// it tries one at a time, with a growing pause, and the first job that starts ends that state.

import { outcome, type Worker } from "@corvo/sdk";
import type { Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";

const pauseMs = { first: 250, longest: 5_000 };

type Job = { readonly id: string };

export class Pace {
  /** The error that has stopped the worker. */
  failure: Failure | undefined;
  private readonly jobs = new Set<Job>();
  /** The number of pauses since a job last started. */
  private pauses = 0;
  private pause: NodeJS.Timeout | undefined;

  constructor(
    private readonly session: Session,
    private readonly worker: Worker,
    /** How many more jobs may end before the worker exits. */
    private remaining: number,
  ) {
    this.apply();
  }

  get running(): number {
    return this.jobs.size;
  }

  started(job: Job): void {
    this.jobs.add(job);
    clearTimeout(this.pause);
    this.pause = undefined;
    this.pauses = 0;
    this.apply();
  }

  /** Releases a job whose work has certainly not begun, without using an attempt. */
  notStarted(reason: string): never {
    if (this.pauses === 0) this.session.note(`${reason}; trying again`);
    const resume = (): void => {
      this.pause = undefined;
      this.apply();
    };
    this.pause ??= setTimeout(resume, Math.min(pauseMs.longest, pauseMs.first * 2 ** this.pauses++)).unref();
    this.apply();
    return outcome.snooze({ delayMs: 0, reason });
  }

  /** Releases a job and stops the worker, because no job can be started any more. */
  stop(failure: Failure): never {
    this.failure ??= failure;
    void this.worker.stop();
    return outcome.snooze({ delayMs: 0, reason: failure.message });
  }

  ended(job: Job): void {
    if (this.jobs.delete(job) && --this.remaining === 0) void this.worker.stop();
    this.apply();
  }

  private apply(): void {
    const trials = this.pause ? 0 : 1;
    const allowed = this.pauses === 0 ? Number.POSITIVE_INFINITY : this.running + trials;
    this.worker.limitConcurrency(Math.min(allowed, this.remaining));
  }
}
