import { CancelJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { archivedState } from "./archive-record.js";
import { type Command, staleLookup, textOf } from "./command.js";
import { findJob, notFound } from "./resolve.js";
import type { State } from "./state.js";

/** All requests that name one job have its ID in field 1. */
const reader = new CancelJobRequestReader();

/** The job that a command of JobService names. */
export class NamedJob {
  /** Its row. Below 0: it is not live. */
  row = -1;
  /** Number of its state. */
  state = 0;
  private c: Command | undefined;

  /** Finds the job, live or in the record of the command. Returns why that is not possible. */
  find(s: State, c: Command): Refusal | undefined {
    this.c = c;
    reader.read(c.buf, c.start, c.end);
    if (reader.jobIdEnd === reader.jobIdStart) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
    this.row = findJob(s, c.buf, reader.jobIdStart, reader.jobIdEnd);
    if (this.row >= 0) {
      this.state = s.jobs.state(this.row);
      // The leader found it finished, but it runs again. The record in the command is outdated and not needed.
      return undefined;
    }
    this.state = this.row === notFound ? 0 : archivedState(s, c);
    if (this.state < 0) return staleLookup;
    return undefined;
  }

  /** Gives the latest event the note of the command as its reason. */
  explainEvent(s: State): void {
    s.events.because(this.c!.buf, reader.noteStart, reader.noteEnd);
  }

  get id(): string {
    return textOf(this.c!.buf, reader.jobIdStart, reader.jobIdEnd);
  }
}

export const job = new NamedJob();

/** `job "<id>" not found`. */
export function jobNotFound(): Refusal {
  return refuse("NOT_FOUND", `job "${job.id}" not found`);
}

export function wrongState(message: string): Refusal {
  return refuse("WRONG_STATE", message);
}

/** Corvo v0.3 has one text for both errors of hold, approve and reject. */
export function cannotBe(done: string): Refusal {
  const message = `job "${job.id}" not found or cannot be ${done} from current state`;
  return job.state === 0 ? refuse("NOT_FOUND", message) : wrongState(message);
}
