// The tables of durable steps. A job that has steps or unread signals has one journal, from which both can be listed.
// Steps and signals are found by their job and their name, so no operation on one of them depends on how many there are.

import { putDouble, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { StepCarryOverSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { StepRecordSchema, UnreadSignalSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { jobFlag } from "../../core/feature.js";
import { hasRecordsFlag } from "../../core/owned-records.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type RowIn, type Table } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";

/** Marks the jobs that have a journal, and the children that a step has enqueued. */
export const usesSteps = jobFlag(16);

/**
 * The key is the job's sequence number.
 *
 * - `lastStep` and `lastSignal` are the serials at the ends of two linked lists. Steps are in the order of their latest
 *   change, and signals in the order in which they will be read. `lastCarryOver` ends the list of `carryOverTable`.
 * - `epochFence` and `epochSerial` are part of every cursor. See `startEpoch`.
 * - `size` is the size of the steps, and counts towards `limits.stepsBytesMax`. Unread signals have their own room.
 * - `suspension` numbers the job's suspensions, and `needed` is how many more steps must finish before it resumes.
 * - `dormant` counts the steps with `isDormant`.
 * - `hasUncheckedCost` is set while a per-job budget has to wait for running steps before it may stop the job.
 * - `isForced` tells a job that is finishing to stop its children at once.
 * - `hadUndo` is set once a step has an undo, and `hasRollback` while one of the records has the kind `rollback`.
 * - `hasReportedUndos` marks a child that continues its rollback without its parent, which has been told that undos are left.
 */
export const journalTable = defineTable({
  kind: 25,
  owner: "namespace",
  numbers: ["lastStep", "lastSignal", "lastCarryOver", "epochFence", "epochSerial", "size", "suspension", "dormant"],
  integers: ["version", "steps", "signals", "needed"],
  flags: ["hasUncheckedCost", "isForced", "hadUndo", "hasRollback", "hasReportedUndos"],
});
export type Journal = RowIn<typeof journalTable>;

/**
 * The key is `keyOf` the step's name. The value is the record as the API returns it, and the timer is a wait's deadline.
 *
 * - `version` is the journal's version at the step's latest change.
 * - `suspension` is the number of the latest suspension that waited for this step.
 * - `lastListener` is the serial of an open wait's last row in `listenerTable`.
 * - `openChildren` counts the calls in an open race whose children can still win it, apart from detached ones.
 * - `settledFence` is the fencing token of the latest lease under which a failed execution was charged.
 * - `begunFence` is the fencing token of the lease under which the step's function is running, if the worker has said so.
 * - `isDormant` marks an open call whose child has finished or is gone. See `continuation.ts`.
 * - `onlyChecksChild` marks a dormant call that only looks at how its child has ended, because nobody has asked for a retry.
 * - `wasUndeleted` marks a call whose child has finished while the job was deleted, until that child runs again.
 * - While the job is cancelling, `isCancelling` marks a call whose child is cancelled too, and `isProtected` a step that
 *   is uncancellable or may be undoing earlier work.
 */
export const stepTable = defineTable({
  kind: 26,
  owner: "job",
  value: StepRecordSchema,
  valueFields: [StepRecordSchema.field.resultJson],
  rowsOfJob: (s, row): AnyRow[] => stepsOf(s, findJournal(s, row)),
  numbers: ["prev", "next", "jobSeq", "childSeq", "suspension", "lastListener", "settledFence", "begunFence"],
  integers: ["version", "kind", "size", "openChildren"],
  flags: ["isOpen", "isDormant", "onlyChecksChild", "isCancelling", "isProtected", "wasUndeleted"],
});
export type Step = RowIn<typeof stepTable>;

/** The unread signals. The key is `keyOf` the signal's name. */
export const signalTable = defineTable({
  kind: 27,
  owner: "job",
  value: UnreadSignalSchema,
  valueFields: [UnreadSignalSchema.field.valueJson],
  rowsOfJob: (s, row): AnyRow[] => signalsOf(s, findJournal(s, row)),
  numbers: ["prev", "next"],
  integers: ["size"],
});
export type Signal = RowIn<typeof signalTable>;

/** What steps take over from their removed records (see `carry-over.ts`). The key is `keyOf` the step's name. */
export const carryOverTable = defineTable({
  kind: 37,
  owner: "job",
  value: StepCarryOverSchema,
  rowsOfJob: (s, row): AnyRow[] => carryOversOf(s, findJournal(s, row)),
  numbers: ["prev", "next"],
});
type CarryOver = RowIn<typeof carryOverTable>;

/**
 * One row for each thing that an open step listens for. The key is `keyOf` a `Topic`, and `step` is the step's serial.
 * Every open function listens for the end of the job's attempt.
 */
export const listenerTable = defineTable({ kind: 28, owner: "namespace", numbers: ["prev", "step"] });
export type Topic = `signal:${string}` | `step:${string}` | "answer" | "attempt";

/** The children for which `alignChild` still has to run. Their timers are already due. */
export const orphanTable = defineTable({
  kind: 29,
  owner: "namespace",
  relativeTimers: true,
  numbers: ["seq"],
  flags: ["force"],
});

/**
 * One row for each job that is cancelling (see `cancellation.ts`). The key is the job's sequence number.
 *
 * - `version` is the journal's version at the request, and `fence` the last lease whose worker may not know of the request.
 * - `isRaised` says that a step has the outcome `JOB_CANCELLED`, and `handledVersion` when the first of them was handled.
 * - `allowance` is how many more steps are protected, if they follow the version `protectedAfter`. `renewals` counts the
 *   failures that have raised it since the request.
 * - `hasStartedUndos` says that a rollback no longer waits for any child.
 */
export const cancellationTable = defineTable({
  kind: 59,
  owner: "namespace",
  numbers: ["fence", "version", "handledVersion", "protectedAfter"],
  integers: ["allowance", "renewals"],
  flags: ["isRaised", "hasStartedUndos"],
});
export type Cancellation = RowIn<typeof cancellationTable>;

/** The jobs whose dormant calls the leader has to continue. The key is the job's sequence number. */
export const continuationTable = defineTable({ kind: 56, owner: "namespace", numbers: ["seq"] });

/** An unfinished job together with its journal. */
export interface Run {
  readonly s: State;
  readonly row: number;
  readonly journal: Journal;
}

export function findJournal(s: State, row: number): Journal | undefined {
  if (!s.jobs.hasFlag(row, usesSteps)) return undefined;
  return journalTable.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
}

export function findRun(s: State, row: number): Run | undefined {
  const journal = findJournal(s, row);
  return journal && { s, row, journal };
}

export function findOrAddRun(s: State, row: number): Run {
  const known = findRun(s, row);
  if (known !== undefined) return known;
  s.jobs.setFlag(row, usesSteps | hasRecordsFlag);
  const journal = journalTable.add(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
  startEpoch(s, journal);
  return { s, row, journal };
}

/**
 * Invalidates all earlier cursors of a job. The serial differs whenever the job has had other steps before. It can
 * repeat after a restore, but fencing tokens cannot.
 */
export function startEpoch(s: State, journal: Journal): void {
  journal.epochFence = s.lastFence;
  journal.epochSerial = s.entities.lastSerial;
}

/** Call this when a step finishes, or its child runs again. */
export function endDormancy({ s, journal }: Run, step: Step): void {
  if (!step.isDormant) return;
  step.isDormant = step.onlyChecksChild = false;
  if (--journal.dormant === 0) continuationTable.find(s, journal.namespace, numericKey(step.jobSeq))?.remove();
}

const key = new Writer(512);

/** Returns the table key for a name within a job. The key is valid until the next call. */
export function keyOf({ s, row }: Run, name: string): Uint8Array {
  putDouble(key.reset(), 0, s.jobs.seq(row));
  putText(key, 0, name);
  return key.view();
}

/** Returns the steps that have changed after a version, in the order of their latest change. */
export function stepsOf(s: State, journal: Journal | undefined, afterVersion = 0): Step[] {
  return listRows(s, stepTable, journal?.lastStep ?? 0, (step) => step.version > afterVersion);
}

/** Returns the unread signals, oldest first. */
export function signalsOf(s: State, journal: Journal | undefined): Signal[] {
  return listRows(s, signalTable, journal?.lastSignal ?? 0);
}

export function carryOversOf(s: State, journal: Journal | undefined): CarryOver[] {
  return listRows(s, carryOverTable, journal?.lastCarryOver ?? 0);
}

/** Returns the end of a linked list in order, going back from the serial `last` for as long as the rows match. */
export function listRows<R extends AnyRow & { prev: number }>(
  s: State,
  table: Table<R>,
  last: number,
  matches: (row: R) => boolean = () => true,
): R[] {
  const rows: R[] = [];
  for (let row = table.bySerial(s, last); row && matches(row); row = table.bySerial(s, row.prev)) rows.push(row);
  return rows.reverse();
}

type LinkedRow = AnyRow & { prev: number; next: number };

/** Appends a row to the list that ends at the serial `last`, and returns the list's new end. */
export function link<R extends LinkedRow>(s: State, table: Table<R>, last: number, row: R): number {
  row.prev = last;
  if (last !== 0) table.bySerial(s, last)!.next = row.serial;
  return row.serial;
}

/** Takes a row out of the list that ends at the serial `last`, and returns the list's new end. */
export function unlink<R extends LinkedRow>(s: State, table: Table<R>, last: number, row: R): number {
  const { prev, next } = row;
  if (prev !== 0) table.bySerial(s, prev)!.next = next;
  if (next === 0) return prev;
  table.bySerial(s, next)!.prev = prev;
  row.next = 0;
  return last;
}
