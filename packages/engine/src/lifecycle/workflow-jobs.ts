import { jobFlag, perEngine } from "../core/feature.js";
import type { ArchivedJob } from "../core/job-view.js";
import { isVisible, liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { JobState } from "../core/tables/job-table.js";
import type { Queue } from "../core/tables/queues.js";
import { lineageIn } from "./ancestors.js";
import { isWorkflow } from "./suspension.js";

/** Marks a job that has recorded a step, or that a step has enqueued, until the job finishes. */
export const inStartedWorkflow = jobFlag(24);
/** Marks an undo job, and the descendants that it waits for. Budgets count what they cost, but do not stop them. */
export const partOfUndo = jobFlag(22);

/** Has a bit for each row that may have `inStartedWorkflow`. A freed row keeps its bit until the next search. */
const markedRows = perEngine((): number[] => []);
/** The same for `partOfUndo`, which few jobs have. */
const undoRows = perEngine(() => new Set<number>());

export function markStartedWorkflow(s: State, row: number, isPartOfUndo = false): void {
  s.jobs.setFlag(row, inStartedWorkflow | (isPartOfUndo ? partOfUndo : 0));
  indexRow(s, row);
}

function indexRow(s: State, row: number): void {
  const words = markedRows(s);
  while (words.length <= row >>> 5) words.push(0);
  words[row >>> 5] |= 1 << (row & 31);
  if (s.jobs.hasFlag(row, partOfUndo)) undoRows(s).add(row);
}

function isMarked({ jobs }: State, row: number, flag = inStartedWorkflow): boolean {
  return jobs.state(row) !== 0 && jobs.hasFlag(row, flag);
}

/** Reports whether a job is a detached child without steps, whose parent has finished and so cannot wait for it. */
function isOnItsOwn(s: State, row: number): boolean {
  const d = s.job(row).document;
  return d.detached !== 0 && liveJobRow(s, lineageIn(d).ancestors.at(-1) ?? 0) === -1 && !isWorkflow(s, row);
}

export function restoreMarkedRows(s: State): void {
  for (let row = 0; row < s.jobs.rows; row++) if (isMarked(s, row)) indexRow(s, row);
}

/** Returns the rows of the unfinished jobs in these queues that need force, in no particular order. */
export function workflowJobsIn(s: State, queues: readonly Queue[]): number[] {
  const numbers = new Set(queues.map(({ number }) => number));
  const words = markedRows(s);
  const rows: number[] = [];
  for (let word = 0; word < words.length; word++)
    for (let left = words[word]; left !== 0; left &= left - 1) {
      const lowestBit = left & -left;
      const row = word * 32 + 31 - Math.clz32(lowestBit);
      if (!isMarked(s, row)) words[word] &= ~lowestBit;
      else if (numbers.has(s.jobs.queue(row)) && isVisible(s, row) && !isOnItsOwn(s, row)) rows.push(row);
    }
  return rows;
}

export function hasPendingUndo(s: State, queue: Queue): boolean {
  for (const row of undoRows(s))
    if (!isMarked(s, row, partOfUndo)) undoRows(s).delete(row);
    else if (s.jobs.state(row) === JobState.pending && s.queueOfJob(row) === queue && isVisible(s, row)) return true;
  return false;
}

/**
 * Reports whether only force may delete a job. `job` is the row of an unfinished job, or the record of a finished one. A
 * dead or cancelled job belongs to its workflow until that has finished, because a retry may resume it.
 */
export function needsForce(s: State, job: number | ArchivedJob): boolean {
  if (typeof job === "number") return isMarked(s, job) && !isOnItsOwn(s, job);
  if ((job.jobFlags & inStartedWorkflow) === 0 || job.state === JobState.completed) return false;
  const d = job.document;
  const ancestors = !d.hasParentStep || d.detached ? [] : lineageIn(d).ancestors;
  return ancestors.map((seq) => liveJobRow(s, seq)).some((row) => row !== -1 && isMarked(s, row));
}
