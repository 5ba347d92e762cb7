import { CancelJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { archivedState } from "./archive-record.js";
import { type Command, staleLookup, textOf } from "./command.js";
import { findJob, notFound } from "./resolve.js";
import type { State } from "./state.js";

/** All requests that name one job have its ID in field 1. */
const reader = new CancelJobRequestReader();

/** The job that a command of JobService names. */
export interface NamedJob {
  /** As the command gives it. */
  readonly id: string;
  /** Its row. Below 0: it is not live. */
  readonly row: number;
  /** Number of its state. 0: it does not exist. */
  readonly state: number;
}

/** Finds the job, live or in the record of the command. */
export function namedJob(s: State, c: Command): NamedJob | Refusal {
  const { jobIdStart, jobIdEnd } = reader.read(c.buf, c.start, c.end);
  if (jobIdEnd === jobIdStart) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  const id = textOf(c.buf, jobIdStart, jobIdEnd);
  const row = findJob(s, c.buf, jobIdStart, jobIdEnd);
  // If the leader found it finished, it runs again. The record in the command is then outdated and not needed.
  if (row >= 0) return { id, row, state: s.jobs.state(row) };
  const state = row === notFound ? 0 : archivedState(s, c);
  return state < 0 ? staleLookup : { id, row, state };
}

/** Gives the latest event the note of the command as its reason. */
export function explainEvent(s: State, c: Command): void {
  const { noteStart, noteEnd } = reader.read(c.buf, c.start, c.end);
  s.events.because(c.buf, noteStart, noteEnd);
}

/** `job "<id>" not found`. */
export function jobNotFound(job: NamedJob): Refusal {
  return refuse("NOT_FOUND", `job "${job.id}" not found`);
}

export function wrongState(message: string): Refusal {
  return refuse("WRONG_STATE", message);
}

/** Corvo v0.3 has one text for both errors of hold, approve and reject. */
export function cannotBe(job: NamedJob, done: string): Refusal {
  const message = `job "${job.id}" not found or cannot be ${done} from current state`;
  return job.state === 0 ? refuse("NOT_FOUND", message) : wrongState(message);
}
