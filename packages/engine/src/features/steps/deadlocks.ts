// Children in the relation of who waits for whom (`core/wait-links.ts`). A step that would close a cycle is a mistake, and is
// rejected before it acts. Deadlines do not excuse a cycle, because they can be a year away.

import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import type { ArchivedJob } from "../../core/job-view.js";
import { findJobById, findQueueNamed, isVisible, liveJobRow, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { tenantOf } from "../../core/tenant.js";
import { describeCycle, type WaitLink, WaitSearch } from "../../core/wait-links.js";
import { linksAtEndOfSequence } from "../sequences/index.js";
import { findChild } from "./continuation.js";
import { oldestWait } from "./listeners.js";
import { isSuspended } from "./outcomes.js";
import { findOrigin, findParent } from "./pins.js";
import { childIdOf, findStep, nameOf, readStep } from "./records.js";
import { endingOf, findRun, type Run, type Step, stepsOf } from "./tables.js";
import { activeUndo, currentUndo, requestedUndo } from "./undos.js";
import type { Start } from "./update.js";

function isAwaited(run: Run, step: Step): boolean {
  return step.isOpen || oldestWait(run, `child:${nameOf(step)}`) !== undefined;
}

/** Reports whether a job cannot finish before the child of a step has. A detached child counts only while it is awaited. */
function needsChild(run: Run, step: Step): boolean {
  return step.hasChild && (!readStep(step).detached || isAwaited(run, step));
}

function linkTo(run: Run, step: Step): WaitLink {
  const { s } = run;
  const child = step.isDormant ? -1 : liveJobRow(s, step.childSeq);
  const isBlocking = endingOf(run) !== 0 || (isSuspended(run) && isAwaited(run, step));
  return { kind: "call", id: childIdOf(step), row: child !== -1 && isVisible(s, child) ? child : -1, isBlocking };
}

export function listChildren(s: State, row: number, links: WaitLink[]): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  for (const step of stepsOf(run)) if (needsChild(run, step)) links.push(linkTo(run, step));
  const undo = s.jobs.state(row) === JobState.rollingBack ? currentUndo(run) : requestedUndo(run);
  const id = undo?.load().jobId;
  if (id) links.push({ kind: "call", id, row: Math.max(-1, findChild(run, id)), isBlocking: true });
}

/** Reports whether an unfinished job is a child or an undo job that its parent waits for. */
export function isNeededByParent(s: State, row: number): boolean {
  const origin = findOrigin(s, row);
  if (origin !== undefined && needsChild(origin.run, origin.step)) return true;
  return awaitsUndoJob(findParent(s, row), s.jobId(row));
}

function awaitsUndoJob(run: Run | undefined, jobId: string): boolean {
  return run !== undefined && activeUndo(run)?.load().jobId === jobId;
}

/** Returns the row of the job that is asking for a finished child or undo job, or -1. */
export function parentThatWouldWait(s: State, job: ArchivedJob, queue: Queue): number {
  const { document } = job;
  if (!document.hasParentStep) return -1;
  const parent = findJobById(s, job.request.parentIdBytes, tenantOf(queue.namespace));
  const run = parent < 0 ? undefined : findRun(s, parent);
  const step = findStep(run, document.parentStepText);
  const { id } = job;
  return (step && childIdOf(step) === id && needsChild(run!, step)) || awaitsUndoJob(run, id) ? parent : -1;
}

/** Returns the links that an encoded `EnqueueRequest` would have to the jobs of its sequence. */
function linksOfNewJob(s: State, parent: number, job: Uint8Array): WaitLink[] {
  const r = new EnqueueRequestReader().read(job);
  const queue = r.hasFlow ? findQueueNamed(s, tenantOfJob(s, parent), r.queueBytes) : undefined;
  return queue === undefined ? [] : linksAtEndOfSequence(s, r, queue);
}

/** Returns an error if one of these new steps would make a job wait for a child that waits for the job. */
export function deadlockRefusal(s: State, row: number, starts: Start[]): Refusal | undefined {
  let search: WaitSearch | undefined;
  for (const { name, position, common, child, detached, wait } of starts) {
    const run = wait?.children.length ? findRun(s, row) : undefined;
    const awaited = wait?.children.flatMap((one) => findStep(run, one) ?? []) ?? [];
    const links = awaited.filter((step) => step.hasChild && readStep(step).detached).map((step) => linkTo(run!, step));
    if (child && (!detached || common.kind === StepKind.CALL)) links.push(...linksOfNewJob(s, row, child));
    if (links.length === 0) continue;
    const cycle = (search ??= new WaitSearch(s, (link) => link.row === row)).find(links);
    if (cycle === undefined) continue;
    const message = `Step ${quoted(name)}: ${describe(s, row, cycle)} Give the child another queue or sequence key, or detach it and do not wait for it.`;
    return refuse("DEADLOCK", message, { field: `start[${position}]` });
  }
  return undefined;
}

/** Returns a sentence if an undo job could never start, because it would wait for the job that is rolling back. */
export function undoDeadlock({ s, row }: Run, job: Uint8Array): string | undefined {
  const cycle = new WaitSearch(s, (link) => link.row === row).find(linksOfNewJob(s, row, job));
  return cycle && `It would be last in its sequence, so ${describe(s, row, cycle)}`;
}

function describe(s: State, row: number, cycle: WaitLink[]): string {
  const id = s.jobId(row);
  const text = describeCycle(s, id, cycle);
  const fromChild = cycle[0].kind === "call" ? text : text.replace(`job ${id}`, "the new job");
  return `the jobs would wait for each other for ever: ${fromChild}.`;
}
