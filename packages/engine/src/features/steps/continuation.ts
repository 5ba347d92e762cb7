// A step has one child for life, and an undo has one job. When a retried workflow needs such a job again, it may be in the
// archive, which the engine cannot read. The step is then "dormant", and the leader logs a `ContinueCallCommand` with the
// job's record. That command takes the result of a job that has one, and lets any other job run again.

import { StoredUndoSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { type ContinueCallCommand, ContinueCallCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { isRefusal, type Refusal, refuse } from "@corvo/protocol";
import { type AttachedValue, defer, staleLookup } from "../../core/command.js";
import { type ArchivedJob, readArchivedJob } from "../../core/job-view.js";
import { copyBytes, readValue, ValueUnreadable } from "../../core/read-values.js";
import { findJobById, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { decode, encodeUtf8, noBytes, numericKey } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState } from "../../core/tables/job-table.js";
import { isReference } from "../../core/tables/value-reference.js";
import { serverTenant, type Tenant } from "../../core/tenant.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { dueOf } from "../../lifecycle/enqueue.js";
import { archivedJob, revivalRefusal, revive } from "../../lifecycle/finished-jobs.js";
import { isHeldForReview } from "../../lifecycle/holds.js";
import { findTargetJob } from "../../lifecycle/job-commands.js";
import { reschedule } from "../../lifecycle/waiting-jobs.js";
import { expectChild, type Report, takeOutcome } from "./children.js";
import { advanceSoon, undoJobEnded } from "./ending.js";
import { wakeToEnd } from "./loose-ends.js";
import { reportToAncestors } from "./pins.js";
import { changeStep, childIdOf, findStep, nameOf, readStep, readStepFacts } from "./records.js";
import { archivedWorkflow } from "./restore.js";
import { endingOf, findRun, findRunBySeq, type Run, type Step, stepsOf, stepTable, undoTable } from "./tables.js";
import { callsToCopyResults, callToStartUndo, resultsToBring, takeResults } from "./undo-results.js";
import { currentUndo, returnUndos, setUndoState } from "./undos.js";

/** The work for the leader, in order. The key is the workflow's `seq`. `step` is a step's serial, or 0 for the undo job. */
export const continuationTable = defineTable({ kind: 56, owner: "namespace", numbers: ["seq", "step"] });

/** Looks up a job that a workflow has enqueued, and returns the same as `findJob`. */
export function findChild({ s, row }: Run, jobId: string): number {
  const id = encodeUtf8(jobId);
  return findJobById(s, id, tenantOfJob(s, row));
}

/** Makes a step wait for its child again. With `resumes`, a child that is dead or cancelled runs again. */
export function awaitChild(run: Run, step: Step, resumes: boolean): void {
  const child = findChild(run, childIdOf(step));
  expectChild(run, step);
  if (child >= 0) attachChild(run, step, child);
  else makeDormant(run, step, resumes);
}

/** Connects a step that expects its child with that child's row. */
export function attachChild(run: Run, step: Step, child: number): void {
  const { s } = run;
  endDormancy(run, step);
  step.childSeq = s.jobs.seq(child);
  step.hasStoppedChild = s.jobs.hasFlag(child, cancellingFlag);
  if (readStepFacts(step).childLacksResult) {
    changeStep(run, step, { childLacksResult: false });
    returnUndos(run, step);
  }
  wakeToEnd(run);
  const own = findRun(s, child);
  if (own !== undefined) reportToAncestors(own);
}

export function makeDormant(run: Run, step: Step, resumes: boolean): void {
  const { s, journal } = run;
  step.isDormant = true;
  step.resumesChild = resumes;
  const [{ namespace, seq }, { serial }] = [journal, step];
  // A retried job gets its holds back later in the command, and its children must wait for them too.
  const request = (): void => {
    const [now, dormant] = [findRunBySeq(s, seq), stepTable.bySerial(s, serial)];
    if (now && dormant && !isHeldForReview(s, now.row)) requestContinuation(now, dormant);
  };
  defer(s, { namespace, run: request });
}

/** Asks the leader to continue all dormant steps of a job. Children that share a sequence must return in their first order. */
export function requestContinuations(run: Run): void {
  const dormant = stepsOf(run).filter(({ isDormant }) => isDormant);
  for (const step of dormant.sort((a, b) => readStep(a).createdVersion - readStep(b).createdVersion))
    requestContinuation(run, step);
}

function requestContinuation(run: Run, step: Step): void {
  if (step.isDormant && step.continuation === 0) step.continuation = addContinuation(run, step.serial);
}

/** Asks the leader to continue the child of the step with this serial, or the job of the current undo if it is 0. */
export function addContinuation({ s, journal: { namespace, seq } }: Run, step: number): number {
  return Object.assign(continuationTable.add(s, namespace, numericKey(seq)), { seq, step }).serial;
}

export function endDormancy({ s }: Run, step: Step): void {
  if (!step.isDormant) return;
  continuationTable.bySerial(s, step.continuation)?.remove();
  step.continuation = 0;
  step.isDormant = false;
}

/** Returns the request to continue the job of the current undo, if the leader has yet to handle one. */
export function undoContinuationOf(run: Run) {
  return continuationsOf(run).find(({ step }) => step === 0);
}

export function continuationsOf({ s, journal }: Run) {
  return continuationTable.count(s) === 0
    ? []
    : continuationTable.findAll(s, journal.namespace, numericKey(journal.seq));
}

export type Continuation = Omit<ContinueCallCommand, "$typeName">;

/** Returns up to `max` commands for the leader to log, except for the workflows with these IDs. */
export function callsToContinue(s: State, _tenant: Tenant, max: number, without: ReadonlySet<string>): Continuation[] {
  const found = callsToCopyResults(s, without).take(max).toArray();
  const latestSteps = new Map<number, string>();
  for (const { seq, step: serial } of continuationTable.rows(s)) {
    if (found.length >= max) break;
    const run = findRunBySeq(s, seq);
    if (run === undefined || without.has(s.jobId(run.row))) continue;
    const dormant = stepTable.bySerial(s, serial);
    const jobId = dormant ? childIdOf(dormant) : currentUndo(run)!.load().jobId;
    const step = dormant ? nameOf(dormant) : "";
    const afterStep = latestSteps.get(seq) ?? "";
    const call =
      dormant || jobId !== ""
        ? { jobId, parentId: s.jobId(run.row), step, afterStep, bringsUndoResults: false, undoKey: "" }
        : callToStartUndo(run, currentUndo(run)!.load());
    if (call === undefined) continue;
    found.push(call);
    latestSteps.set(seq, step);
  }
  return found;
}

function findWorkflow(s: State, jobId: string): Run | undefined {
  const id = encodeUtf8(jobId);
  const row = findJobById(s, id, serverTenant);
  return row < 0 ? undefined : findRun(s, row);
}

/** Reports whether the leader has yet to continue some of a job's children. */
export function awaitsContinuation(s: State, _tenant: Tenant, jobId: string): boolean {
  const journal = findWorkflow(s, jobId)?.journal;
  return Boolean(journal && continuationTable.find(s, journal.namespace, numericKey(journal.seq)));
}

/** Returns the values that the leader must attach to an encoded command, such as the large result of a completed child. */
export function valuesToContinue(
  s: State,
  _tenant: Tenant,
  body: Uint8Array,
  record?: Uint8Array,
): AttachedValue[] | ValueUnreadable {
  const call = decode(ContinueCallCommandSchema, body);
  if (call.bringsUndoResults) {
    const run = findWorkflow(s, call.parentId);
    return run === undefined ? [] : resultsToBring(run, call, record);
  }
  if (record === undefined) return [];
  const job = readArchivedJob(record);
  const result = job.document.resultJsonBytes;
  if (job.state !== JobState.completed || !isReference(result)) return [];
  const content = readValue(s, job, "result", result);
  return content instanceof ValueUnreadable ? content : [{ reference: copyBytes(result), content: copyBytes(content) }];
}

/** Applies a `ContinueCallCommand`. The leader tries again after an error, and a repeated command changes nothing. */
export function continueCall(s: State, call: ContinueCallCommand): Refusal | undefined {
  const { jobId, parentId, step, afterStep } = call;
  const run = findWorkflow(s, parentId);
  if (run === undefined) return undefined;
  s.tenant = tenantOfJob(s, run.row);
  if (call.bringsUndoResults) return takeResults(run, call);
  if (step === "") return continueUndo(run, jobId);
  const dormant = findStep(run, step);
  if (!dormant?.isDormant || childIdOf(dormant) !== jobId) return undefined;
  // The leader proposes many commands at once, so an earlier one may have been rejected.
  if (findStep(run, afterStep)?.isDormant) return refuse("WRONG_STATE", "An earlier child has to continue first.");
  const child = findChild(run, jobId);
  if (child >= 0) return void attachChild(run, dormant, child);
  const resumes = dormant.resumesChild && endingOf(run) === 0;
  const report = resumeOrReport(s, resumes, resumes && Boolean(readStepFacts(dormant).childLacksResult));
  if (report === undefined || isRefusal(report)) return report;
  // Losing the record of a child is nobody's decision, so it must not turn an outage into a rollback.
  if (report.state === 0) Object.assign(report, lostJob("The child job no longer exists."));
  if (report.state === JobState.dead) report.reason ||= readStepFacts(dormant).childReason;
  takeOutcome(run, dormant, report);
  return undefined;
}

function continueUndo(run: Run, jobId: string): Refusal | undefined {
  const continuation = undoContinuationOf(run);
  if (continuation === undefined || currentUndo(run)?.load().jobId !== jobId) return undefined;
  const report = resumeOrReport(run.s, true);
  if (isRefusal(report)) return report;
  continuation.remove();
  if (report?.state === 0) {
    // The undo has not happened, and a new job takes the place of the one that is gone.
    run.journal.children--;
    setUndoState(run, currentUndo(run)!, UndoState.RECORDED, "");
    advanceSoon(run);
  } else if (report !== undefined) undoJobEnded(run, jobId, report);
  return undefined;
}

function lostJob(error: string): Report {
  return { state: JobState.dead, text: encodeUtf8(error), obstacle: "is gone" };
}

/** Lets the job of the current command run again and returns undefined, or returns how that job has ended for good. */
function resumeOrReport(s: State, resumes: boolean, repeatsCompleted = false): Report | Refusal | undefined {
  const job = findTargetJob(s, s.command);
  if (isRefusal(job)) return job.reason === "DATA_LOST" ? lostJob("The job's record is damaged on disk.") : job;
  if (job.row >= 0) return undefined; // An undo job has been undeleted.
  if (job.state === 0) return { state: 0, text: noBytes };
  const report = archivedReport(archivedJob);
  if (job.state === JobState.completed && !repeatsCompleted) {
    const text = s.command.resolve(archivedJob.document.resultJsonBytes);
    return text === undefined ? staleLookup : { ...report, text };
  }
  if (!resumes) return report;
  // The retry of the workflow was accepted, so its children are too. At level 1 they had to wait for memory.
  const refusal = revivalRefusal(s, "retried", s.level < 2);
  if (refusal === staleLookup || refusal?.reason === "MEMORY_FULL") return refusal;
  if (refusal !== undefined) return { ...report, state: JobState.dead, text: encodeUtf8(refusal.message) };
  keepDelay(s, revive(s, s.command, EventType.retried));
  return undefined;
}

function archivedReport(job: ArchivedJob): Report {
  const { facts, steps } = archivedWorkflow(job);
  const order = new Map(steps.map(({ name, createdVersion }) => [name, createdVersion]));
  const stored = job.state === JobState.completed ? job.recordsIn(undoTable) : [];
  const undos = stored.map((bytes) => decode(StoredUndoSchema, bytes));
  const d = job.document;
  return {
    state: job.state,
    text: noBytes,
    reason: facts.reason,
    resultError: d.resultErrorText,
    pin: d.pointOfNoReturnText || facts.earlierPin,
    hasUndone: facts.hasUndone,
    obstacle: d.hasRetriedAs ? "has been retried as a new job" : undefined,
    undos: undos.sort((a, b) => order.get(a.holder)! - order.get(b.holder)!),
  };
}

/** Lets a child that was cancelled before its time wait for that time again. */
function keepDelay(s: State, row: number): void {
  const dueMs = dueOf(s.job(row).request, s.jobs.createdMs(row));
  if (s.jobs.startedMs(row) === 0 && dueMs > s.logTimeMs) reschedule(s, row, dueMs, "restart expiry");
}
