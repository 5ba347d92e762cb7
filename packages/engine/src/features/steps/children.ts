// The jobs that a workflow enqueues: the children of its steps, and its undo jobs. Each knows its parent's ID and a step's
// name, and reports to that parent when it ends.

import { beginMessage, endMessage, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { StoredUndo } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import {
  EnqueueBatchRequestReader,
  EnqueueBatchRequestTag,
  EnqueueRequestReader,
  EnqueueRequestTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, quoted, type Refusal, refuse } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { type DocumentEdit, type JobFacts, updateFacts } from "../../core/document.js";
import { liveJobRow, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8, noBytes, truncateText } from "../../core/tables/bytes.js";
import { type FinishedState, JobState } from "../../core/tables/job-table.js";
import { EnqueueOutcome, insertPrevalidated } from "../../lifecycle/enqueue.js";
import { checkJobs } from "../../lifecycle/enqueue-list.js";
import { resultErrorOf } from "../../lifecycle/finish.js";
import { Inheritance } from "../../lifecycle/inheritance.js";
import { keyOfCause } from "../../lifecycle/stable-keys.js";
import { markStartedWorkflow, partOfUndo } from "../../lifecycle/workflow-jobs.js";
import { endDormancy, makeDormant } from "./continuation.js";
import { advanceSoon, undoJobEnded } from "./ending.js";
import { jobsWithUndoResults } from "./kept-children.js";
import { wakeToEnd } from "./loose-ends.js";
import { failed, finishStep, noteOutcome } from "./outcomes.js";
import { findOrigin, findParent, noteChild, pinForAncestors, reportToAncestors } from "./pins.js";
import { addStep, changeStep, readStep, type StepFields, stepKey } from "./records.js";
import { obstacleOfChild } from "./retry.js";
import { countedSize, excessOf, storeResult } from "./room.js";
import {
  endingOf,
  findRun,
  findRunBySeq,
  type Run,
  type Step,
  stepTable,
  updateWorkflow,
  usesSteps,
  workOfRow,
} from "./tables.js";
import { adoptUndos, hasLargeResult, undosInOrder } from "./undos.js";
import type { Start } from "./update.js";
import { endWaitsForChild } from "./waits.js";

const w = new Writer(4096);

/** Returns why a job could not enqueue the children and the undo jobs of these steps. */
export function jobsRefusal(s: State, row: number, starts: Start[]): Refusal | undefined {
  if (starts.length === 0) return undefined;
  const inheritance = new Inheritance(s, row);
  const tooLarge = inheritance.sizeRefusal(starts.length, "start");
  if (tooLarge !== undefined) return tooLarge;
  const about = ({ name, position, child }: Start, refusal: Refusal, message: string, field = ""): Refusal => ({
    ...refusal,
    message: `Step ${quoted(name)}: ${message}`,
    field: `start[${position}].${child ? "child" : "undo"}${field && `.${field}`}`,
  });
  w.reset();
  for (const start of starts) {
    const job = (start.child ?? start.undo)!;
    const at = beginMessage(w, EnqueueBatchRequestTag.jobs, job.length);
    const problem = inheritance.putChild(w, job);
    if (problem !== undefined) return about(start, refuse("INVALID_VALUE", problem), problem, "tags_json");
    endMessage(w, at);
  }
  // Features count the jobs of one list per command, and the lists of earlier updates have been added or rejected by now.
  s.commandValues.length = 0;
  // A full queue accepts children, because their waiting parents may be what fills it.
  const checked = checkJobs(s, new EnqueueBatchRequestReader().read(w.view()), "step");
  if (!isRefusal(checked)) return undefined;
  const [, index, field] = /^jobs\[(\d+)\]\.(.*)/.exec(checked.field ?? "") ?? [];
  return index === undefined
    ? checked
    : about(starts[+index], checked, checked.message.replace(`job ${index}: `, ""), field);
}

/** Enqueues a job that `jobsRefusal` has accepted. Returns its row, or -1 if a bad log entry has asked for no new job. */
export function enqueueFor(
  run: Run,
  inheritance: Inheritance,
  job: Uint8Array,
  stableKey: string,
  facts: JobFacts,
): number {
  const { s } = run;
  if (inheritance.putChild(w.reset(), job) !== undefined) return -1;
  putText(w, EnqueueRequestTag.stableKey, stableKey);
  // The job belongs to its workflow. Whoever starts a rollback may be an admin, or have a key for other queues.
  const caller = s.tenant;
  s.tenant = tenantOfJob(s, run.row);
  const inserted = insertPrevalidated(s, new EnqueueRequestReader().read(w.view()));
  s.tenant = caller;
  if (isRefusal(inserted) || inserted.outcome > EnqueueOutcome.scheduled) return -1;
  const row = liveJobRow(s, inserted.seq);
  s.jobs.setFlag(row, usesSteps);
  markStartedWorkflow(s, row, facts.undoing !== undefined || (!facts.detached && s.jobs.hasFlag(run.row, partOfUndo)));
  updateFacts(s, row, facts);
  inheritance.adopt(row);
  return row;
}

/** What a child counts towards `writtenBytesMax`, so that a command begins no further update after about 250. */
const workOfChild = 64 * 1024;

/** Records a new `call` or `start` step, and enqueues its child. */
export function startChild(run: Run, start: Start, inheritance: Inheritance): Step {
  const { s } = run;
  const { name, common, child, detached, attached } = start;
  const key = keyOfCause("child", stepKey(run, name));
  const row = enqueueFor(run, inheritance, child!, key, { parentStep: encodeUtf8(name), detached: Number(detached) });
  const state = common.kind === StepKind.START ? StepState.COMPLETED : StepState.OPEN;
  const childRunsOn = s.level >= 2 && !attached && !detached;
  const childJobId = row === -1 ? "" : s.jobId(row);
  const step = addStep(run, name, { ...common, state, detached, attached, childRunsOn, childJobId });
  if (state === StepState.COMPLETED) noteOutcome(run);
  expectChild(run, step);
  if (s.level >= 2) s.work.archivedBytes += workOfChild;
  if (row === -1) takeOutcome(run, step, { state: JobState.dead, text: encodeUtf8("The child job was not enqueued.") });
  else step.childSeq = s.jobs.seq(row);
  return step;
}

/** Makes a job wait for the report of a step's child. */
export function expectChild({ journal }: Run, step: Step): void {
  step.hasChild = true;
  if (!readStep(step).detached) journal.children++;
}

/** How a child or an undo job has ended. */
export interface Report {
  /** It is 0 if the job was deleted. */
  state: number;
  /** The result of a completed job, or the error of a dead one. */
  text: Uint8Array;
  /** The `FailureReason` of a dead job, if it has ended through a decision. */
  reason?: number;
  /** Why a completed job has no result. */
  resultError?: string;
  /** Why the job can never run again. */
  obstacle?: string;
  pin?: string;
  hasUndone?: boolean;
  undos?: StoredUndo[];
}

/** Passes the outcome of a job that is finishing or being deleted to its parent, at the end of the command. */
export function reportToParent(
  s: State,
  row: number,
  state: FinishedState | 0,
  change: DocumentEdit | undefined,
): void {
  const isUndoJob = s.job(row).document.hasUndoing;
  const origin = isUndoJob ? undefined : findOrigin(s, row);
  const parent = isUndoJob ? findParent(s, row) : origin?.run;
  if (parent === undefined) return;
  const report = reportOf(s, row, state, change);
  if (report.undos?.some(hasLargeResult)) jobsWithUndoResults(s).add(s.jobs.seq(row));
  const [id, parentSeq, stepSerial] = [s.jobId(row), parent.journal.seq, origin?.step.serial];
  const deliver = (): void => {
    const run = findRunBySeq(s, parentSeq);
    if (run === undefined) return;
    if (stepSerial === undefined) return undoJobEnded(run, id, report);
    const step = stepTable.bySerial(s, stepSerial);
    if (step?.hasChild) takeOutcome(run, step, report);
  };
  const bytes = report.text.length + workOfRow * (1 + (report.undos?.length ?? 0));
  defer(s, { namespace: parent.journal.namespace, bytes, rank: s.jobs.seq(row), run: deliver });
}

function reportOf(s: State, row: number, state: FinishedState | 0, change: DocumentEdit | undefined): Report {
  const report: Report = { state, text: noBytes, reason: change?.reason };
  // These are parts of the current command, which stay valid until its deferred work has run.
  if (state === JobState.completed) report.text = change!.result ?? noBytes;
  if (state === JobState.dead) report.text = change!.errorBytes;
  if (state === JobState.completed) report.resultError = resultErrorOf(s, row);
  const run = findRun(s, row);
  if (run === undefined) return report;
  report.pin = pinForAncestors(run);
  report.hasUndone = run.journal.byteLength > 0 && run.journal.load().hasUndone;
  if (state === JobState.completed) report.undos = undosInOrder(run);
  else report.obstacle = obstacleOfChild(run);
  return report;
}

/** Tells a job how the child of one of its steps has ended. */
export function takeOutcome(run: Run, step: Step, report: Report): void {
  const { detached } = readStep(step);
  const isEnding = endingOf(run) !== 0;
  // A child that the job has cancelled itself has no outcome, and continues if the job does.
  const wasStopped = step.hasStoppedChild && report.state === JobState.cancelled && !report.obstacle;
  step.hasStoppedChild = false;
  if (wasStopped && !isEnding) return makeDormant(run, step, true);
  endDormancy(run, step);
  step.hasChild = false;
  if (!detached) {
    run.journal.children--;
    if (report.hasUndone) updateWorkflow(run, { hasUndone: true });
    adoptUndos(run, step, report.undos ?? []);
    if (report.pin !== undefined || step.childHasUndos) noteChild(run, step, report.pin ?? "", false);
    if (report.pin !== undefined) reportToAncestors(run);
  }
  if (!wasStopped) storeOutcome(run, step, report);
  if (isEnding) advanceSoon(run);
  else wakeToEnd(run);
}

function storeOutcome(run: Run, step: Step, report: Report): void {
  const { outcome, obstacle = report.obstacle, lacksResult } = outcomeOf(run, report);
  const facts: StepFields = {
    childEndedMs: run.s.logTimeMs,
    childEndedVersion: run.journal.version + 1,
    childReason: outcome.reason,
    childObstacle: obstacle,
    childLacksResult: lacksResult,
  };
  if (step.isOpen) return finishStep(run, step, { ...facts, ...outcome });
  changeStep(run, step, { ...facts, childError: outcome.error, childResultJson: outcome.resultJson });
  endWaitsForChild(run, step);
}

/** The child keeps its whole error, and the step gets this much of it. */
const errorBytesMax = 1024;

interface ChildOutcome {
  outcome: StepFields;
  obstacle?: string;
  lacksResult?: boolean;
}

function outcomeOf(run: Run, { state, text, reason, resultError }: Report): ChildOutcome {
  if (state === 0) return { outcome: failed(FailureReason.CANCELLED, "The child job was deleted.") };
  if (state === JobState.cancelled) return { outcome: failed(FailureReason.CANCELLED, "The child job was cancelled.") };
  if (state === JobState.dead) {
    const error = truncateText(text, errorBytesMax);
    const fallback = reason === FailureReason.REJECTED ? "The child job was rejected." : "The child job is dead.";
    const fits = error.length > 0 && excessOf(run.s, run, 0, error.length) === undefined;
    return { outcome: failed(reason || FailureReason.EXHAUSTED, fits ? error : fallback) };
  }
  const excess = text.length === 0 ? undefined : excessOf(run.s, run, countedSize(run.s, text.length));
  if (!resultError && excess === undefined)
    return { outcome: { state: StepState.COMPLETED, resultJson: storeResult(run, text) } };
  const problem = resultError || `With it, the job's steps would ${excess}.`;
  const error = `The child job has completed, but its result could not be stored. ${problem}`;
  const outcome = failed(FailureReason.EXHAUSTED, error);
  return run.s.level >= 2 ? { outcome, lacksResult: true } : { outcome, obstacle: "has completed without a result" };
}
