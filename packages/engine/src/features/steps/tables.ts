// The tables of durable steps. A job that has steps or unread signals has one journal, from which its steps, signals and
// undos can be listed. Each of those is found by its job and a name, so no operation on one of them depends on how many
// there are. The values of the journal and its rows go into the archive with the job. `restore.ts` derives all else.

import { putDouble, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  StepFactsSchema,
  StoredUndoSchema,
  type WorkflowFacts,
  WorkflowFactsSchema,
} from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { StepRecordSchema, UnreadSignalSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { jobFlag } from "../../core/feature.js";
import { hasRecordsFlag } from "../../core/owned-records.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type RowIn, type Table } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";

/** Marks the jobs that have a journal, and the children and undo jobs that a workflow has enqueued. */
export const usesSteps = jobFlag(16);

/** Each row that a command changes counts as this many written bytes, so that `writtenBytesMax` limits their number. */
export const workOfRow = 512;
/** The same for a row that a command only looks at. */
const workOfListedRow = 32;

/**
 * The key is the job's sequence number. The timer continues the job's end if an entry had no time left for it.
 *
 * - `lastStep`, `lastOpen`, `lastSignal` and `lastUndo` are the serials at the ends of linked lists. Steps are in the order
 *   of their latest change, and all others in the order of their arrival.
 * - `epochFence` and `epochSerial` are part of every cursor. See `startEpoch`.
 * - `size` is the size of the steps and undos, and counts towards `limits.stepsBytesMax`.
 * - `children` counts what the job's end has to wait for: its children, its undo job, and the leases that outlive them.
 * - `childrenWithUndos` counts the steps with `childHasUndos`.
 * - `wasToldToStop` is about the latest lease. So is `hasAdvanced`, which says that a step has got an outcome or used an attempt.
 * - `isForced` tells a job that is finishing to stop its children without their undos.
 */
export const journalTable = defineTable({
  kind: 25,
  owner: "job",
  value: WorkflowFactsSchema,
  relativeTimers: true,
  rowsOfJob: (s, row): AnyRow[] => [findJournal(s, row) ?? []].flat(),
  numbers: ["seq", "lastStep", "lastOpen", "lastSignal", "lastUndo", "epochFence", "epochSerial", "childrenWithUndos"],
  integers: ["version", "steps", "size", "children"],
  flags: ["wasToldToStop", "hasAdvanced", "hasAnnouncedRollback", "isForced"],
});
export type Journal = RowIn<typeof journalTable>;

/** One row for each suspended job that waits for several outcomes, which `count` counts down. The key is as for the journal. */
export const countdownTable = defineTable({ kind: 59, owner: "namespace", integers: ["count"] });

/**
 * The key is `keyOf` the step's name. The value has the fields of both `StepRecord` and `StepFacts`. The timer is a wait's
 * deadline, or the time at which a function may try again.
 *
 * - `version` is the journal's version at the step's latest change.
 * - `lastListener` is the serial of an open wait's last row in `listenerTable`.
 * - `isRunning` marks a function that a worker was told to run and has not reported.
 * - `hasChild` is set until the job has learned how the step's child has ended. That child is `childSeq`, unless the step
 *   `isDormant` and has the row `continuation` (see `continuation.ts`). With `resumesChild`, a dormant child runs again.
 *   In a rollback, `childSeq` becomes the step's latest undo job.
 * - `childHasUndos` says that cancelling the child would run an undo, and `hasStoppedChild` that the job has asked for that.
 */
export const stepTable = defineTable({
  kind: 26,
  owner: "job",
  value: StepRecordSchema,
  valueFields: [StepRecordSchema.field.resultJson, StepFactsSchema.field.childResultJson],
  rowsOfJob: (s, row): AnyRow[] => listRows(s, stepTable, findJournal(s, row)?.lastStep),
  numbers: ["prev", "next", "prevOpen", "nextOpen", "jobSeq", "childSeq", "lastListener", "continuation"],
  integers: ["version", "kind", "size"],
  flags: ["isOpen", "isRunning", "hasChild", "isDormant", "resumesChild", "childHasUndos", "hasStoppedChild"],
});
export type Step = RowIn<typeof stepTable>;

/** The unread signals. The key is `keyOf` the signal's name. */
export const signalTable = defineTable({
  kind: 27,
  owner: "job",
  value: UnreadSignalSchema,
  valueFields: [UnreadSignalSchema.field.valueJson],
  rowsOfJob: (s, row): AnyRow[] => listRows(s, signalTable, findJournal(s, row)?.lastSignal),
  numbers: ["prev", "next"],
  integers: ["size"],
});
export type Signal = RowIn<typeof signalTable>;

/** The key is `keyOf` the name of the step that holds the undo, and `order` is that step's `created_version`. */
export const undoTable = defineTable({
  kind: 37,
  owner: "job",
  value: StoredUndoSchema,
  valueFields: [StoredUndoSchema.field.resultJson],
  rowsOfJob: (s, row): AnyRow[] => listRows(s, undoTable, findJournal(s, row)?.lastUndo),
  numbers: ["prev"],
  integers: ["order"],
  flags: ["isSettled"],
});
export type Undo = RowIn<typeof undoTable>;

/** One row for each step with undos whose results the leader has yet to copy from a child. The key is `keyOf` its name. */
export const resultCopyTable = defineTable({ kind: 92, owner: "namespace", numbers: ["seq", "step"] });

/** One row for each thing that an open wait listens for. The key is `keyOf` a `Topic`, and `step` is the wait's serial. */
export const listenerTable = defineTable({ kind: 28, owner: "namespace", numbers: ["prev", "step"] });
export type Topic = `signal:${string}` | `child:${string}` | "answer";

/** An unfinished job together with its journal. */
export interface Run {
  readonly s: State;
  readonly row: number;
  readonly journal: Journal;
  /** Set if the job's own worker makes the changes, which therefore needs no notice of them. */
  readonly isByWorker?: boolean;
}

export function findJournal(s: State, row: number): Journal | undefined {
  if (!s.jobs.hasFlag(row, usesSteps)) return undefined;
  return journalTable.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
}

export function findRun(s: State, row: number): Run | undefined {
  const journal = findJournal(s, row);
  return journal && { s, row, journal };
}

/** Returns undefined if the job has finished or is being deleted. */
export function findRunBySeq(s: State, seq: number): Run | undefined {
  const row = liveJobRow(s, seq);
  return row !== -1 && isVisible(s, row) ? findRun(s, row) : undefined;
}

export function findOrAddRun(s: State, row: number): Run {
  const known = findRun(s, row);
  if (known !== undefined) return known;
  s.jobs.setFlag(row, usesSteps | hasRecordsFlag);
  const journal = journalTable.add(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
  journal.seq = s.jobs.seq(row);
  startEpoch(s, journal);
  return { s, row, journal };
}

export function updateWorkflow({ journal }: Run, changes: Partial<Omit<WorkflowFacts, "$typeName">>): void {
  journal.save({ ...journal.load(), ...changes });
}

/** Returns the state in which a workflow is going to finish, or 0 if it has not begun to end. */
export function endingOf({ s, row }: Run): number {
  return s.job(row).document.ending;
}

/**
 * Invalidates all earlier cursors of a job. The serial differs whenever the job has had other steps before. It can
 * repeat after a restore, but fencing tokens cannot.
 */
export function startEpoch(s: State, journal: Journal): void {
  journal.epochFence = s.lastFence;
  journal.epochSerial = s.entities.lastSerial;
}

const key = new Writer(512);

/** Returns the table key for a name within a job. The key is valid until the next call. */
export function keyOf({ journal }: Run, name: string): Uint8Array {
  putDouble(key.reset(), 0, journal.seq);
  putText(key, 0, name);
  return key.view();
}

/** Returns the steps that have changed after a version, in the order of their latest change. */
export function stepsOf({ s, journal }: Run, afterVersion = 0): Step[] {
  return countAsListed(
    s,
    listRows(s, stepTable, journal.lastStep, (step) => step.version > afterVersion),
  );
}

/** Returns the steps that have no outcome yet, in the order in which they were opened. */
export function openStepsOf({ s, journal }: Run): Step[] {
  const steps: Step[] = [];
  for (let step = stepTable.bySerial(s, journal.lastOpen); step; step = stepTable.bySerial(s, step.prevOpen))
    steps.push(step);
  return countAsListed(s, steps.reverse());
}

/** Returns the unread signals, oldest first. */
export function signalsOf({ s, journal }: Run): Signal[] {
  return countAsListed(s, listRows(s, signalTable, journal.lastSignal));
}

export function undosOf({ s, journal }: Run): Undo[] {
  return countAsListed(s, listRows(s, undoTable, journal.lastUndo));
}

export function countAsListed<R>(s: State, rows: R[]): R[] {
  s.work.archivedBytes += rows.length * workOfListedRow;
  return rows;
}

/** Returns the end of a linked list in order, going back from the serial `last` for as long as the rows match. */
export function listRows<R extends AnyRow & { prev: number }>(
  s: State,
  table: Table<R>,
  last = 0,
  matches: (row: R) => boolean = () => true,
): R[] {
  const rows: R[] = [];
  for (let row = table.bySerial(s, last); row && matches(row); row = table.bySerial(s, row.prev)) rows.push(row);
  return rows.reverse();
}

/** A doubly linked list of rows. A list is known by the serial of its last row, and both methods return the new one. */
class Links<Column extends string, R extends AnyRow & Record<Column, number>> {
  constructor(
    private readonly table: Table<R>,
    private readonly prev: Column,
    private readonly next: Column,
  ) {}

  append(s: State, last: number, row: R): number {
    this.set(row, this.prev, last);
    if (last !== 0) this.set(this.table.bySerial(s, last)!, this.next, row.serial);
    return row.serial;
  }

  remove(s: State, last: number, row: R): number {
    const [prev, next] = [row[this.prev], row[this.next]];
    if (prev !== 0) this.set(this.table.bySerial(s, prev)!, this.next, next);
    if (next === 0) return prev;
    this.set(this.table.bySerial(s, next)!, this.prev, prev);
    this.set(row, this.next, 0);
    return last;
  }

  private set(row: Record<Column, number>, column: Column, serial: number): void {
    row[column] = serial;
  }
}

export const changedSteps = new Links(stepTable, "prev", "next");
export const openSteps = new Links(stepTable, "prevOpen", "nextOpen");
export const unreadSignals = new Links(signalTable, "prev", "next");
