// Tells operators at which steps jobs are waiting. This file fills the index `State.waitingSteps` from the step records,
// and answers `ListWaitingSteps` from it.

import { QueueService, WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { query } from "../../core/feature.js";
import { canAccess, findQueueNamed, isVisible } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { ensure } from "../../core/tables/invariant.js";
import type { AwaitedStep, StepGroup } from "../../core/tables/waiting-steps.js";
import { nameFor } from "../../core/tenant.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { readStep, timestampMs } from "./records.js";
import { findRun, openStepsOf, type Run, type Step } from "./tables.js";

/** Records that a suspended job is waiting for its open steps. */
export function indexAwaitedSteps({ s, row }: Run, open: Step[]): void {
  s.feed?.changed(row);
  s.waitingSteps.set(row, s.queueOfJob(row), open.map(describe));
}

function awaitedSteps(s: State, row: number): AwaitedStep[] {
  return openStepsOf(findRun(s, row)!).map(describe);
}

function describe(step: Step): AwaitedStep {
  const { name, startedAt } = readStep(step);
  return { name, kind: kindOf(step), sinceMs: timestampMs(startedAt) };
}

function kindOf(step: Step): WaitKind {
  if (step.kind === StepKind.RUN) return WaitKind.ATTEMPT;
  if (step.kind === StepKind.CALL) return WaitKind.CHILD;
  if (step.kind === StepKind.QUESTION) return WaitKind.QUESTION;
  const { childrenCount, signalsCount } = readStep(step);
  if (childrenCount > 0) return childrenCount + signalsCount > 1 ? WaitKind.RACE : WaitKind.CHILD;
  return signalsCount > 0 ? WaitKind.SIGNAL : WaitKind.SLEEP;
}

function isSuspended(s: State, row: number): boolean {
  return s.jobs.state(row) !== 0 && s.jobs.hasFlag(row, suspendedFlag) && isVisible(s, row);
}

/** Builds the index again, after the tables were replaced. */
export function restoreWaitingSteps(s: State): void {
  s.waitingSteps.clear();
  for (let row = 0; row < s.jobs.rows; row++)
    if (isSuspended(s, row)) s.waitingSteps.set(row, s.queueOfJob(row), awaitedSteps(s, row));
}

/** Compares the index with the jobs and their step records. */
export function checkWaitingSteps(s: State): void {
  const text = (steps: AwaitedStep[]): string => `${steps.map((step) => JSON.stringify(step)).sort()}`;
  for (let row = 0; row < s.jobs.rows; row++) {
    if (s.jobs.state(row) !== 0 && s.queueOfJob(row).destroyed) continue;
    const expected = isSuspended(s, row) ? awaitedSteps(s, row) : [];
    ensure(text(s.waitingSteps.stepsOf(row)) === text(expected), `row ${row} is indexed with the wrong steps`);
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
