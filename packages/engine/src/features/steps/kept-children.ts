// Keeps retention from deleting the descendants of an unfinished job that a retry may resume: those that are dead or
// cancelled, and those that have completed without their result. It also keeps those from which results are copied.

import { perCommand } from "../../core/feature.js";
import type { NeededRecord } from "../../core/hooks.js";
import type { ArchivedJob } from "../../core/job-view.js";
import { recordState } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import type { ArchivePlace } from "../../core/tables/archive.js";
import { numericKey } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { lineageIn } from "../../lifecycle/ancestors.js";
import { resultErrorOf } from "../../lifecycle/finish.js";
import { findOrigin, findParent } from "./pins.js";
import { countAsListed, type Run } from "./tables.js";

/** Where the record of such a job is. The key is `ownerSeq`, which is its nearest unfinished ancestor. */
export const keptChildTable = defineTable({
  kind: 60,
  owner: "namespace",
  numbers: ["ownerSeq", "seq", "queueSerial", "segment", "offset", "state"],
});
type KeptChild = Pick<RowIn<typeof keptChildTable>, "seq" | "queueSerial" | "segment" | "offset" | "state">;

/** The jobs that the current command completes, and whose undos have large results. See `undo-results.ts`. */
export const jobsWithUndoResults = perCommand(() => new Set<number>());

function keep({ s, journal }: Run, { seq, queueSerial, segment, offset, state }: KeptChild): void {
  const added = keptChildTable.add(s, journal.namespace, numericKey(journal.seq));
  Object.assign(added, { ownerSeq: journal.seq, seq, queueSerial, segment, offset, state });
}

function keptBy(s: State, row: number) {
  if (keptChildTable.count(s) === 0) return [];
  return countAsListed(s, keptChildTable.findAll(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row))));
}

/** Hands a job that has just been archived to its parent, together with its own kept descendants. */
export function keepForParent(s: State, row: number, state: number, place: ArchivePlace): void {
  const mayResume = state !== JobState.completed || (s.level >= 2 && resultErrorOf(s, row) !== "");
  const isNeeded = mayResume || jobsWithUndoResults(s).has(s.jobs.seq(row));
  if (!isNeeded || s.job(row).document.detached) return;
  const parent = s.job(row).document.hasUndoing ? findParent(s, row) : findOrigin(s, row)?.run;
  if (parent === undefined) return;
  keep(parent, { ...place, seq: s.jobs.seq(row), queueSerial: s.queueOfJob(row).serial, state });
  for (const kept of keptBy(s, row)) if (isCurrent(s, kept)) keep(parent, kept);
}

/** Goes on keeping a job whose record has been written again in another place. */
export function keepNewRecord(s: State, job: ArchivedJob, queue: Queue, place: ArchivePlace): void {
  const { seq, state } = job;
  if (state === JobState.completed && s.level < 2) return;
  for (const ancestor of lineageIn(job.document).ancestors)
    for (const kept of countAsListed(s, keptChildTable.findAll(s, queue.namespace, numericKey(ancestor))))
      if (kept.seq === seq) Object.assign(kept, place, { queueSerial: queue.serial, state });
}

/** Forgets the kept descendants of a job: all of them, or only those that have run again or were deleted. */
export function forgetKeptChildren(s: State, row: number, which: "all" | "outdated"): void {
  for (const kept of keptBy(s, row)) if (which === "all" || !isCurrent(s, kept)) kept.remove();
}

function isCurrent(s: State, { seq, queueSerial, state, segment, offset }: KeptChild): boolean {
  return recordState(s, seq, s.queueBySerial(queueSerial), state, segment, offset) > 0;
}

export function listKeptChildren(s: State, needed: NeededRecord[]): void {
  for (const kept of keptChildTable.rows(s)) {
    const { ownerSeq, seq, queueSerial, segment, offset, state } = kept;
    if (isCurrent(s, kept)) needed.push({ seq, queue: s.queueBySerial(queueSerial), segment, offset, state, ownerSeq });
  }
}
