// Tells operators at which steps jobs are waiting. This file fills the index `State.waitingSteps` from the step records,
// and answers `ListWaitingSteps` from it.

import { QueueService, WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { query } from "../../core/feature.js";
import { canAccess, findQueueNamed, isVisible } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import type { AwaitedStep, StepGroup } from "../../core/tables/waiting-steps.js";
import { nameFor } from "../../core/tenant.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { isAwaited } from "./finish.js";
import { nameOf, readStep, timestampMs } from "./records.js";
import { findRun, type Run, type Step, stepsOf } from "./tables.js";

/** Records which steps a suspended job is waiting for. `among` must include them all, and saves reading the others. */
export function indexAwaitedSteps(run: Run, among?: Step[]): void {
  const { s, row } = run;
  s.feed?.changed(row);
  s.waitingSteps.set(row, s.queueOfJob(row), awaitedSteps(run, among));
}

function awaitedSteps(run: Run, among = stepsOf(run.s, run.journal)): AwaitedStep[] {
  if (run.journal.needed <= 0 || !isVisible(run.s, run.row)) return [];
  return among.filter((step) => isAwaited(run, step)).map(describe);
}

function describe(step: Step): AwaitedStep {
  const r = readStep(step);
  return { name: nameOf(r), kind: kindOf(step), sinceMs: timestampMs(r.buf, r.startedAtStart, r.startedAtEnd) };
}

function kindOf(step: Step): WaitKind {
  if (step.kind === StepKind.CALL) return WaitKind.CHILD;
  const { questionEnd, stepsCount, signalsCount } = readStep(step);
  if (questionEnd > 0) return WaitKind.QUESTION;
  if (stepsCount > 0) return WaitKind.RACE;
  return signalsCount > 0 ? WaitKind.SIGNAL : WaitKind.SLEEP;
}

function isSuspended(s: State, row: number): boolean {
  return s.jobs.state(row) !== 0 && s.jobs.hasFlag(row, suspendedFlag) && isVisible(s, row);
}

/** Builds the index and the queues' counters again, after the tables were replaced. */
export function restoreWaitingSteps(s: State): void {
  s.waitingSteps.clear();
  for (const queue of s.queues.bySerial.values()) queue.scheduledSuspended = 0;
  for (let row = 0; row < s.jobs.rows; row++) {
    if (!isSuspended(s, row)) continue;
    const queue = s.queueOfJob(row);
    s.waitingSteps.set(row, queue, awaitedSteps(findRun(s, row)!));
    if (s.jobs.state(row) === JobState.scheduled) queue.scheduledSuspended++;
  }
}

/** Compares the index and the queues' counters with the jobs and their step records. */
export function checkWaitingSteps(s: State): void {
  const text = (steps: AwaitedStep[]): string => `${steps.map((step) => JSON.stringify(step)).sort()}`;
  const counts = new Map<Queue, { all: number; scheduled: number }>();
  for (let row = 0; row < s.jobs.rows; row++) {
    const indexed = s.waitingSteps.stepsOf(row);
    if (!isSuspended(s, row)) {
      const isBeingDeleted = indexed.length > 0 && s.jobs.state(row) !== 0 && s.queueOfJob(row).destroyed;
      ensure(indexed.length === 0 || isBeingDeleted, `row ${row} is indexed as waiting, but is not suspended`);
      continue;
    }
    ensure(text(indexed) === text(awaitedSteps(findRun(s, row)!)), `row ${row} is indexed with the wrong steps`);
    const { all = 0, scheduled = 0 } = counts.get(s.queueOfJob(row)) ?? {};
    const isScheduled = s.jobs.state(row) === JobState.scheduled;
    counts.set(s.queueOfJob(row), { all: all + 1, scheduled: scheduled + Number(isScheduled) });
  }
  for (const queue of s.queues.bySerial.values()) {
    const { all = 0, scheduled = 0 } = counts.get(queue) ?? {};
    const isRight = s.waitingSteps.jobsIn(queue) === all && queue.scheduledSuspended === scheduled;
    ensure(isRight, `queue ${queue.name} miscounts its suspended jobs`);
  }
}

const listedByDefault = 100;

export const listWaitingSteps = query(QueueService.method.listWaitingSteps, (s, tenant, request, nowMs) => {
  const queues =
    request.queue === ""
      ? s.waitingSteps.queues().filter((queue) => canAccess(tenant, queue))
      : [findQueueNamed(s, tenant, request.queue) ?? []].flat();
  const groups = queues.flatMap((queue) => [...s.waitingSteps.groupsOf(queue)]).sort(mostJobsFirst);
  const waitedMs = (sinceMs: number): bigint => BigInt(Math.max(0, Math.floor(nowMs - sinceMs)));
  const steps = groups.slice(0, request.limit || listedByDefault).map(({ owner, pattern, kind, sinceMs }) => ({
    queue: nameFor(tenant, owner.queue),
    step: pattern,
    waitingFor: kind,
    jobs: BigInt(sinceMs.size),
    longestWaitMs: waitedMs(sinceMs.at(0)),
    medianWaitMs: waitedMs((sinceMs.at((sinceMs.size - 1) >> 1) + sinceMs.at(sinceMs.size >> 1)) / 2),
  }));
  return {
    steps,
    jobs: BigInt(queues.reduce((sum, queue) => sum + s.waitingSteps.jobsIn(queue), 0)),
    omitted: groups.length - steps.length,
    logIndex: BigInt(s.appliedIndex),
  };
});

function mostJobsFirst(a: StepGroup, b: StepGroup): number {
  const byPattern = a.pattern === b.pattern ? a.kind - b.kind : a.pattern < b.pattern ? -1 : 1;
  return b.sinceMs.size - a.sinceMs.size || a.owner.queue.serial - b.owner.queue.serial || byPattern;
}
