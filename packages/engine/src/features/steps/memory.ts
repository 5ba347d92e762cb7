// Lets workflows wait for memory without a worker. A job that has no room for its next step is told to stop, and once its
// worker has released it, it stays out of line until there is room. The outcome of a function is always recorded.
//
// Waiting alone could last for ever, because the workflows that fill the memory may all need more, or may wait for one that
// has not started. One waiting job therefore has a pass, with which it goes on whatever the memory says. So does one of the
// jobs that it waits for at a time, and so on downwards. A wait for a signal does not say who will send it, so each queue
// also gets a pass for a workflow that has not started, and another for one that does not start with such a wait.
// A queue that is paused or has no worker keeps no pass from the others.

import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { enterFirst, leave, resetParking } from "../../core/lists.js";
import { hasRoomForData } from "../../core/memory.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import { demandOf, type Mark, marks, roomBelow } from "../../core/reserve.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { JobState } from "../../core/tables/job-table.js";
import { type MemoryLine, memoryNeedOf, waitsForMemory } from "../../core/tables/memory-lines.js";
import { nextJobIn, type Queue } from "../../core/tables/queues.js";
import { linksOf, WaitSearch } from "../../core/wait-links.js";
import { inStartedWorkflow, partOfUndo } from "../../lifecycle/workflow-jobs.js";
import { findStep } from "./records.js";
import { findRun, stepTable } from "./tables.js";
import type { Start } from "./update.js";

/** The passes of a namespace, in the order in which they were given. They all have the empty key. `need` is what the job waited for. */
export const passTable = defineTable({ kind: 64, owner: "namespace", numbers: ["seq", "need"] });

/** What a job needs room for. Snapshots store these numbers. */
const Need = { newListener: 1, newWorkflow: 2, children: 3, childWorkflow: 4, furtherStep: 5 } as const;

/** Reports whether a need is that of a workflow that has not started. A listener is one that starts by waiting for a signal. */
const isNew = (need: number): boolean => need <= Need.newWorkflow;

/**
 * The mark of each need. Other things than steps can fill the memory beyond it, for example after the limit was lowered.
 * Steps may then still take `part` of what their namespace holds, so that workflows keep running side by side.
 */
const rules: Record<number, { mark: Mark; part: number }> = {
  [Need.newListener]: { mark: marks.newWorkflow, part: 1 / 16 },
  [Need.newWorkflow]: { mark: marks.newWorkflow, part: 1 / 16 },
  [Need.children]: { mark: marks.children, part: 1 / 8 },
  [Need.childWorkflow]: { mark: marks.childWorkflow, part: 3 / 16 },
  [Need.furtherStep]: { mark: marks.furtherStep, part: 1 / 4 },
};

/** A generous estimate of the memory for a step and its child. */
const stepBytes = 2048;
/** An entry wakes at most this many jobs of one line, and visits no further line after this many jobs in total. */
const wokenJobsMax = 256;
/** How long the holder of a pass may keep the others waiting while no worker takes any job of its queue. */
const workerPatienceMs = 30_000;

function roomFor(s: State, queue: Queue, need: number): number {
  const { mark, part } = rules[need];
  const { namespace } = queue;
  const roomOfFewSteps = s.memory.of(namespace) * part - stepTable.share(s, namespace).own * stepBytes;
  return Math.max(roomBelow(s, mark, demandOf(queue)), roomOfFewSteps);
}

/** Returns the need for which a job must wait before it can start these steps, or 0 if it may start them. */
export function unmetNeed(s: State, row: number, starts: readonly Start[]): number {
  if (s.freeBytes === Infinity || s.level < 2 || s.jobs.hasFlag(row, partOfUndo)) return 0;
  const run = findRun(s, row);
  // The record of a group or a patch can come after the handler has ended, which should not have to run again for it.
  const added = starts.filter(
    ({ name, common: { kind } }) => kind !== StepKind.GROUP && kind !== StepKind.PATCH && !findStep(run, name),
  );
  if (added.length === 0) return 0;
  let need: number = Need.furtherStep;
  if (!s.jobs.hasFlag(row, inStartedWorkflow))
    need = added.some(({ wait }) => wait?.signals.length) ? Need.newListener : Need.newWorkflow;
  else if (added.some(({ child }) => child !== undefined)) need = Need.children;
  else if (!run?.journal.steps) need = Need.childWorkflow;
  const queue = s.queueOfJob(row);
  if (roomFor(s, queue, need) > 0) return 0;
  return passTable.findAll(s, queue.namespace, "").some(({ seq }) => seq === s.jobs.seq(row)) ? 0 : need;
}

/** Makes an active job wait for memory from the end of its lease on. */
export function awaitMemory(s: State, row: number, need: number): void {
  s.jobs.touch(row);
  s.jobs.setWaits(row, s.jobs.waits(row) | (need << waitsForMemory.firstBit));
}

/** Puts the jobs that have room now back in line, and gives passes where none has. */
export function wakeJobsWithRoom(s: State): void {
  if (passTable.count(s) > 0) for (const pass of passTable.rows(s)) if (visibleRow(s, pass.seq) === -1) pass.remove();
  if (s.memoryLines.isEmpty) return;
  /** For each namespace, the lines that have no room. */
  const stuck = new Map<number, MemoryLine[]>();
  let woken = 0;
  for (const line of s.memoryLines.inOrder()) {
    const { queue, need } = line;
    if (woken >= wokenJobsMax || firstOf(s, line) === -1) continue;
    const room = roomFor(s, queue, need);
    if (room > 0) woken += wakeLine(s, line, Math.min(Math.ceil(room / (2 * stepBytes)), wokenJobsMax));
    else if (!isAtAStandstill(s, queue)) stuck.getOrInsert(queue.namespace, []).push(line);
  }
  for (const [namespace, lines] of stuck) {
    givePass(s, lines[0]);
    startOneOfEachQueue(s, namespace, lines);
  }
}

/** Gives a pass to the first new workflow of each queue that has not started one. Listeners have a holder of their own. */
function startOneOfEachQueue(s: State, namespace: number, lines: readonly MemoryLine[]): void {
  const keyOf = (queue: Queue, need: number): string => `${queue.serial} ${need}`;
  const passes = passTable.findAll(s, namespace, "");
  const served = new Set(passes.map(({ seq, need }) => keyOf(s.queueOfJob(liveJobRow(s, seq)), need)));
  for (const line of lines) {
    if (!isNew(line.need) || served.has(keyOf(line.queue, line.need))) continue;
    served.add(keyOf(line.queue, line.need));
    wakeWithPass(s, firstOf(s, line));
  }
}

function visibleRow(s: State, seq: number): number {
  const row = liveJobRow(s, seq);
  return row !== -1 && isVisible(s, row) ? row : -1;
}

function isInLine({ jobs }: State, row: number): boolean {
  return jobs.state(row) === JobState.pending && memoryNeedOf(jobs, row) !== 0;
}

/** Returns the row of a line's oldest job, or -1. It drops the jobs that were cleared, even if they were undeleted since. */
function firstOf(s: State, line: MemoryLine): number {
  const { jobs } = s;
  while (line.seqs.size > 0) {
    const seq = line.seqs.at(0);
    const row = visibleRow(s, seq);
    const isWaiting = row !== -1 && isInLine(s, row) && memoryNeedOf(jobs, row) === line.need;
    if (isWaiting && s.queueOfJob(row) === line.queue && jobs.priority(row) === line.priority) return row;
    s.memoryLines.drop(line, seq);
  }
  return -1;
}

/**
 * Wakes a line's oldest jobs, and returns how many. A woken job takes no memory until a worker has it, so more are woken
 * only when no older job is next in the queue. Otherwise the whole line would be woken, and be told to stop again.
 */
function wakeLine(s: State, line: MemoryLine, countMax: number): number {
  const { jobs } = s;
  const next = line.queue.pending === 0 ? -1 : nextJobIn(line.queue, s.logTimeMs);
  if (next !== -1 && (jobs.priority(next) - line.priority || jobs.seq(next) - line.seqs.at(0)) < 0) return 0;
  const rows: number[] = [];
  while (rows.length < countMax && firstOf(s, line) !== -1) {
    rows.push(firstOf(s, line));
    leave(s, rows.at(-1)!);
    resetParking(s, rows.at(-1)!, waitsForMemory);
  }
  for (const row of rows.toReversed()) enterFirst(s, row, line.queue);
  return rows.length;
}

/**
 * Gives a pass to a job that the latest holder waits for, or to the first job of the line if nobody holds one. A holder that
 * only waits for time or for a person gives way to a started workflow, unless the memory is too full for another to grow.
 */
function givePass(s: State, line: MemoryLine): void {
  const { namespace } = line.queue;
  for (const pass of passTable.findAll(s, namespace, "").toReversed()) {
    const holder = liveJobRow(s, pass.seq);
    let isMoving = isAboutToRun(s, holder);
    const search = new WaitSearch(s, ({ row }) => {
      if (row === -1) return false;
      isMoving ||= isAboutToRun(s, row);
      return isInLine(s, row);
    });
    const awaited = search.find(linksOf(s, holder))?.at(-1);
    if (awaited !== undefined) return wakeWithPass(s, awaited.row);
    if (isMoving || isNew(line.need)) return;
    // It keeps the pass, because its queue would otherwise start one workflow after another.
    if (isNew(pass.need)) continue;
    if (!hasRoomForData(s, namespace)) return;
    pass.remove();
  }
  wakeWithPass(s, firstOf(s, line));
}

function isAboutToRun(s: State, row: number): boolean {
  const state = s.jobs.state(row);
  return state === JobState.active || (state === JobState.pending && !isAtAStandstill(s, s.queueOfJob(row)));
}

/** Reports whether a queue is paused, or has no running job although its next one has been ready for a while. */
function isAtAStandstill(s: State, queue: Queue): boolean {
  if (queue.isPaused) return true;
  const next = queue.pending === 0 || queue.leases > 0 ? -1 : nextJobIn(queue, s.logTimeMs);
  return next !== -1 && s.jobs.dueMs(next) + workerPatienceMs <= s.logTimeMs;
}

function wakeWithPass(s: State, row: number): void {
  const need = memoryNeedOf(s.jobs, row);
  const queue = leave(s, row);
  resetParking(s, row, waitsForMemory);
  enterFirst(s, row, queue);
  Object.assign(passTable.add(s, queue.namespace, ""), { seq: s.jobs.seq(row), need });
}

export function explainMemoryWait({ s, row }: ExplainSubject, reasons: Reason[]): void {
  if (!isInLine(s, row)) return;
  const goal = isNew(memoryNeedOf(s.jobs, row)) ? "starts" : "goes on";
  const message = `The server's memory is short, so the workflow waits without a worker. It ${goal} when other jobs have finished, or when you raise --max-memory.`;
  reasons.push({ code: ReasonCode.heldBack, message, name: "memory" });
}

/** Returns how many jobs wait for memory. */
export function jobsWaitingForMemory(s: State): number {
  return s.memoryLines.inOrder().reduce((sum, { seqs }) => sum + seqs.size, 0);
}
