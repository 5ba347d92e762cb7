// The room for a job's unread signals, and the command that deletes them. The room is separate from that of the steps, so
// signals that nobody reads cannot make a step fail. A name may use no more than is still free, so the first name gets at
// most half of the room, the second a quarter, and a flood of one signal cannot keep out another.

import type { DeleteSignalsRequest, SignalJobRequest } from "@corvo/gen/corvo/v1/step_pb.js";
import { isRefusal, limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { dataRefusal } from "../../core/memory.js";
import type { State } from "../../core/state.js";
import { referencesOfOwnedRecord, releaseValues } from "../../core/values.js";
import { findTargetJob, jobNotFound } from "../../lifecycle/job-commands.js";
import { countedSize, removeSignal, workOfRow } from "./records.js";
import { findRun, keyOf, type Run, type Signal, signalsOf, signalTable } from "./tables.js";

/** Looking at a signal counts as this many written bytes. */
const workOfSignal = 16;

function signalsNamed(run: Run | undefined, name: string): Signal[] {
  return run ? signalTable.findAll(run.s, run.journal.namespace, keyOf(run, name)) : [];
}

function sizeOf(s: State, signals: Signal[]): number {
  s.work.archivedBytes += signals.length * workOfSignal;
  return signals.reduce((sum, { size }) => sum + size, 0);
}

/** Returns why a job cannot keep another unread signal. A signal that completes a wait helps to free memory instead. */
export function unreadRefusal(
  s: State,
  row: number,
  { name, fromToken }: SignalJobRequest,
  valueBytes: number,
): Refusal | undefined {
  const run = findRun(s, row);
  const all = signalsOf(s, run?.journal);
  const own = signalsNamed(run, name);
  const fits =
    own.length < limits.unreadSignalsMax - all.length &&
    sizeOf(s, own) + countedSize(valueBytes) <= limits.unreadSignalsBytesMax - sizeOf(s, all);
  // Job tokens have lower limits, so that a browser leaves room for the application.
  const tokenFits = own.length < limits.tokenSignalsOfNameMax && all.length < limits.tokenSignalsMax;
  if (fits && (tokenFits || !fromToken)) return dataRefusal(s, row, "unread signals");
  const message = `Job "${s.jobId(row)}" has no room for another unread signal named ${quoted(name)}. It has ${own.length} of that name and ${all.length} in total. Send the signal again when the job has read some of them, or delete those that it does not need.`;
  return refuse("QUOTA_EXCEEDED", message, { field: "name" });
}

/**
 * Returns an error if a job must not receive another signal. A retry makes received signals unread again even if they do not
 * fit, so a job that went on receiving new ones could grow with every retry.
 */
export function overflowRefusal({ s, row, journal }: Run): Refusal | undefined {
  if (sizeOf(s, signalsOf(s, journal)) <= 1.25 * limits.unreadSignalsBytesMax) return undefined;
  const message = `A retry has left job "${s.jobId(row)}" with more unread signals than it has room for. Delete those that it does not need, and send the signal again.`;
  return refuse("QUOTA_EXCEEDED", message, { field: "name" });
}

export function deleteSignals(s: State, { name }: DeleteSignalsRequest): { deleted: number } | Refusal {
  const job = findTargetJob(s, s.command);
  if (isRefusal(job)) return job;
  if (job.state === 0) return jobNotFound(job);
  if (job.row < 0) {
    const message = `Job "${job.id}" has finished, so its signals cannot change. To remove them, delete the job.`;
    return refuse("WRONG_STATE", message, { field: "job_id" });
  }
  const run = findRun(s, job.row);
  const signals = signalsNamed(run, name);
  for (const signal of signals) {
    s.jobs.keep(job.row);
    releaseValues(s, job.row, referencesOfOwnedRecord(signalTable, signal));
    removeSignal(run!, signal);
    s.work.archivedBytes += workOfRow;
  }
  return { deleted: signals.length };
}
