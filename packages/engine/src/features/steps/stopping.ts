// Cancels the children of a workflow that ends or begins another iteration, and deletes those of a workflow that is
// deleted. A tree of children can have any size, so one entry handles only a part of it, and leaves the rest to timers.

import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import { defer } from "../../core/command.js";
import { perEntry } from "../../core/feature.js";
import { writtenBytesMax } from "../../core/limits.js";
import { canAccess, findQueueNamed, isVisible, liveJobRow, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import type { Tenant } from "../../core/tenant.js";
import { requestCancellation } from "../../lifecycle/cancellation.js";
import { textBytes } from "../../lifecycle/fetch.js";
import { deleteUnfinishedJob } from "../../lifecycle/job-commands.js";
import { findOrigin, pinOf } from "./pins.js";
import { readStep } from "./records.js";
import { endingOf, findJournal, findRun, type Run, stepsOf, workOfRow } from "./tables.js";

/** The jobs that still have to be cancelled or deleted. The key is `seq`, and the timer is already due. */
export const stopTable = defineTable({
  kind: 29,
  owner: "namespace",
  relativeTimers: true,
  numbers: ["seq"],
  flags: ["force", "undoAnyway", "deletes"],
});

/** See `CancelRequest`. */
interface Manner {
  force?: boolean;
  undoAnyway?: boolean;
}

const entryBudget = perEntry(() => ({ jobs: 1000, bytes: writtenBytesMax }));

/** Reports whether the current entry has time left to end a job, and charges it for that job. */
export function mayEndNow(s: State, row: number): boolean {
  const budget = entryBudget(s);
  // The steps of one job can exceed the whole budget, and that job must end too.
  const isFirst = budget.bytes === writtenBytesMax && s.level >= 2;
  const journal = findJournal(s, row);
  budget.bytes -= textBytes(s, row) + (journal ? journal.size + journal.steps * workOfRow : 0);
  return budget.jobs-- > 0 && (budget.bytes > 0 || isFirst);
}

/** Cancels a job's children at the end of the command. Those that are detached or pinned go on. */
export function stopChildren(run: Run, manner: Manner): void {
  for (const step of run.journal.children === 0 ? [] : stepsOf(run)) {
    if (!step.hasChild || readStep(step).detached) continue;
    step.hasStoppedChild = true;
    if (!step.isDormant) stopSoon(run, step.childSeq, manner);
  }
}

export function stopSoon(
  { s, journal: { namespace, seq: parentSeq } }: Run,
  seq: number,
  { force = false, undoAnyway = false }: Manner,
): void {
  const caller = s.tenant;
  const run = (): void => {
    const row = liveJobRow(s, seq);
    if (row === -1 || wasMovedOutOfReach(s, row, caller)) return;
    if (caller.inScope !== undefined) s.tenant = caller; // The same then applies to the child's own children.
    // At engine level 1, the children of a deleted workflow were only cancelled.
    const deletes = s.level >= 2 && s.deleted.has(parentSeq);
    if (mayEndNow(s, row)) return stopChild(s, seq, { force, undoAnyway }, deletes);
    const dueMs = Math.max(1, s.logTimeMs);
    Object.assign(stopTable.add(s, namespace, numericKey(seq)), { seq, force, undoAnyway, deletes, dueMs });
  };
  defer(s, { namespace, rank: seq, run });
}

/** A parent controls its children in any queue, unless an operator has moved them out of the caller's queue scope. */
function wasMovedOutOfReach(s: State, row: number, caller: Tenant): boolean {
  if (caller.inScope === undefined || canAccess(caller, s.queueOfJob(row))) return false;
  return findQueueNamed(s, tenantOfJob(s, row), s.job(row).request.queueBytes) !== s.queueOfJob(row);
}

export function stopLater(s: State, stop: RowIn<typeof stopTable>): void {
  const { seq, force, undoAnyway, deletes } = stop;
  stop.remove();
  stopChild(s, seq, { force, undoAnyway }, deletes);
}

function stopChild(s: State, seq: number, manner: Manner, deletes: boolean): void {
  const row = liveJobRow(s, seq);
  if (row === -1 || !isVisible(s, row)) return;
  const parent = findOrigin(s, row)?.run;
  if (parent !== undefined && endingOf(parent) === 0) return; // The parent has been retried in the meantime.
  if (deletes && parent === undefined && !isPastPointOfNoReturn(s, row)) deleteUnfinishedJob(s, row);
  else requestCancellation(s, row, { ...manner, reason: "its parent has ended", cause: CancelCause.PARENT });
}

/** Such a job refuses a cancellation, so it also outlives the deletion of its parent. */
function isPastPointOfNoReturn(s: State, row: number): boolean {
  const run = findRun(s, row);
  return run !== undefined && pinOf(run) !== "" && !run.journal.load().ignoresPins;
}

/** Reports whether a cancellation is on its way to a job. The job must start no step then, because it was accepted already. */
export function isAboutToBeStopped(s: State, row: number): boolean {
  if (stopTable.count(s) === 0) return false;
  const { namespace } = s.queueOfJob(row);
  for (let one: number | undefined = row; one !== undefined;) {
    if (stopTable.find(s, namespace, numericKey(s.jobs.seq(one))) !== undefined) return true;
    s.work.archivedBytes += workOfRow;
    const origin = findOrigin(s, one);
    one = origin?.isDetached ? undefined : origin?.run.row;
  }
  return false;
}
