// Signals. One completes the oldest wait for its name, or stays unread until a step waits for it.
//
// Unread signals have their own room, so signals that nobody reads cannot make a step fail. A name may use no more than is
// still free. The first name therefore gets at most half of the room, and a flood of one signal cannot keep out another.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeUnreadSignal, UnreadSignalReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { type DeleteSignalsRequest, type SignalJobRequest, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { isRefusal, limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { newValueRefusal } from "../../core/document.js";
import { dataRefusal } from "../../core/memory.js";
import type { State } from "../../core/state.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { valueLength } from "../../core/tables/value-reference.js";
import { referencesOfOwnedRecord, releaseValues } from "../../core/values.js";
import { findTargetJob, jobNotFound } from "../../lifecycle/job-commands.js";
import { isInTime, oldestWait } from "./listeners.js";
import { finishStep } from "./outcomes.js";
import { nameOf, type StepFields, timestampMs, toTimestamp } from "./records.js";
import { countedSize, excessOf, storeResult, unreadSignalsBytesMax } from "./room.js";
import {
  endingOf,
  findOrAddRun,
  findRun,
  keyOf,
  type Run,
  type Signal,
  signalsOf,
  signalTable,
  unreadSignals,
  workOfRow,
} from "./tables.js";

const w = new Writer(1024);

export function signalJob(s: State, request: SignalJobRequest): { jobId: string; step: string } | Refusal {
  const job = findTargetJob(s, s.command);
  if (isRefusal(job)) return job;
  if (job.state === 0) return jobNotFound(job);
  const { row } = job;
  if (row < 0)
    return refuse("WRONG_STATE", `Job "${job.id}" has finished, so it cannot receive signals.`, { field: "job_id" });
  const { name } = request;
  const value = encodeUtf8(request.valueJson || "true");
  const known = findRun(s, row);
  if (known !== undefined && endingOf(known) !== 0) {
    const message = `Job "${s.jobId(row)}" is rolling back or about to finish, so it cannot receive signals.`;
    return refuse("WRONG_STATE", message, { field: "job_id" });
  }
  const wait = known && oldestWait(known, `signal:${name}`, (one) => isInTime(known, one));
  const excess = wait && excessOf(s, known, countedSize(s, value.length));
  if (excess !== undefined) return journalFull(s, row, "value_json", excess);
  const refusal =
    newValueRefusal(s, row, "value_json", value.length) ??
    (wait === undefined ? unreadRefusal(s, row, request, value.length) : undefined);
  if (refusal !== undefined) return refusal;
  s.emitJobEvent(EventType.signalled, row);
  s.setEventData({ name });
  const run = findOrAddRun(s, row);
  const valueJson = storeResult(run, value);
  if (wait === undefined) {
    encodeUnreadSignal(w.reset(), { name, valueJson, sentAt: toTimestamp(s.logTimeMs) });
    addSignal(run, w.view());
  } else finishStep(run, wait, { state: StepState.COMPLETED, signal: name, resultJson: valueJson });
  return { jobId: s.jobId(row), step: wait ? nameOf(wait) : "" };
}

/** Adds an encoded `UnreadSignal` behind all others. */
export function addSignal(run: Run, bytes: Uint8Array): void {
  const { s, journal } = run;
  const { name, valueJsonBytes } = new UnreadSignalReader().read(bytes);
  const signal = signalTable.add(s, journal.namespace, keyOf(run, name), bytes);
  signal.size = bytes.length + countedSize(s, valueLength(valueJsonBytes));
  journal.lastSignal = unreadSignals.append(s, journal.lastSignal, signal);
  s.work.archivedBytes += workOfRow;
}

/** Removes the oldest unread signal with one of these names, if it arrived before a time. Returns its wait's outcome. */
export function takeSignal(run: Run, names: string[], beforeMs: number): StepFields | undefined {
  const found = names.flatMap((name) => signalTable.find(run.s, run.journal.namespace, keyOf(run, name)) ?? []);
  const oldest = found.sort((a, b) => a.serial - b.serial).at(0);
  const r = oldest && new UnreadSignalReader().read(oldest.bytes);
  if (r === undefined || timestampMs(r.sentAt) >= beforeMs) return undefined;
  removeSignal(run, oldest!);
  return { state: StepState.COMPLETED, signal: r.name, resultJson: r.valueJsonBytes };
}

function removeSignal({ s, journal }: Run, signal: Signal): void {
  journal.lastSignal = unreadSignals.remove(s, journal.lastSignal, signal);
  signal.remove();
}

function signalsNamed(run: Run | undefined, name: string): Signal[] {
  return run ? signalTable.findAll(run.s, run.journal.namespace, keyOf(run, name)) : [];
}

function unreadRefusal(s: State, row: number, request: SignalJobRequest, valueBytes: number): Refusal | undefined {
  const { name, fromToken } = request;
  const run = findRun(s, row);
  const all = run ? signalsOf(run) : [];
  const own = signalsNamed(run, name);
  const sizeOf = (signals: Signal[]): number => signals.reduce((sum, { size }) => sum + size, 0);
  const fits =
    own.length < limits.unreadSignalsMax - all.length &&
    sizeOf(own) + countedSize(s, valueBytes) <= unreadSignalsBytesMax(s) - sizeOf(all);
  // Job tokens have lower limits, so that a browser leaves room for the application.
  const tokenFits = own.length < limits.tokenSignalsOfNameMax && all.length < limits.tokenSignalsMax;
  // The first signal may be all that an accepted job needs to finish, so it is taken however full the memory is.
  const isFirst = all.length === 0 && s.level >= 2;
  if (fits && (tokenFits || !fromToken)) return isFirst ? undefined : dataRefusal(s, row, "unread signals");
  const message = `Job "${s.jobId(row)}" has no room for another unread signal named ${quoted(name)}. It has ${own.length} of that name and ${all.length} in total. Send the signal again when the job has read some of them, or delete those that it does not need.`;
  return refuse("QUOTA_EXCEEDED", message, { field: "name" });
}

export function deleteSignals(s: State, { name, maxSignals }: DeleteSignalsRequest): { deleted: number } | Refusal {
  const job = findTargetJob(s, s.command);
  if (isRefusal(job)) return job;
  if (job.state === 0) return jobNotFound(job);
  if (job.row < 0) {
    const message = `Job "${job.id}" has finished, so its signals cannot change. To remove them, delete the job.`;
    return refuse("WRONG_STATE", message, { field: "job_id" });
  }
  const run = findRun(s, job.row);
  const signals = signalsNamed(run, name);
  if (maxSignals !== undefined && signals.length > maxSignals) {
    const message = `No signal was deleted, because job "${job.id}" has ${signals.length} of this name instead of ${maxSignals}.`;
    return refuse("SCOPE_CHANGED", message, { field: "max_signals" });
  }
  for (const signal of signals) {
    s.jobs.keep(job.row);
    releaseValues(s, job.row, referencesOfOwnedRecord(signalTable, signal));
    removeSignal(run!, signal);
    s.work.archivedBytes += workOfRow;
  }
  return { deleted: signals.length };
}

export function journalFull(s: State, row: number, field: string, excess: string): Refusal {
  const message = `The steps of job "${s.jobId(row)}" would ${excess}. Send a shorter value.`;
  return refuse("QUOTA_EXCEEDED", message, { field });
}
