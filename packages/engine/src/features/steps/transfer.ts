// Copies a workflow out of an unfinished job for an export, and into a new job for an import.
//
// A parent is imported before its children, which need its new ID. Its open calls are dormant until their children arrive,
// and a hold keeps it from running until then. If the import stops halfway, the hold stays and says so.
//
// The keys of a job's steps start with its ID and its iteration, and an import changes both. The workflow therefore carries
// that prefix, so that another service recognizes a step that runs again.

import { create } from "@bufbuild/protobuf";
import { type ExportedWorkflow, ExportedWorkflowSchema } from "@corvo/gen/corvo/internal/v1/export_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepRecordReader, StepRecordTag } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, type StepRecord, StepRecordSchema, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  checkJson,
  commandFlags,
  limits,
  quoted,
  type Refusal,
  refuse,
  rollbackName,
  undoSuffix,
} from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { readDocument, updateFacts } from "../../core/document.js";
import type { JobRef } from "../../core/hooks.js";
import { makePending } from "../../core/lists.js";
import { LazyValues, type ValueRange } from "../../core/read-values.js";
import { findJob, liveJobRow, visibleJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { decode, encode, encodeUtf8, replaceField, textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { resumesAttempt } from "../../core/tables/queues.js";
import type { Tenant } from "../../core/tenant.js";
import { storeValue } from "../../core/values.js";
import { findOrAddTotals, totalsOf, withoutIntervention } from "../../lifecycle/ancestors.js";
import { markStartedWorkflow } from "../../lifecycle/clear.js";
import { addHold, continueAfterHold, holdsOf, newHoldId, removeHold } from "../../lifecycle/holds.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { appendQuestion } from "../output/entries.js";
import { countOpenChildren } from "./cancellation.js";
import { keepKeyPrefix } from "./carry-over.js";
import { isAwaited, resumeOrWait } from "./finish.js";
import { listenAgain } from "./listeners.js";
import { resolveLazily } from "./read.js";
import { addSignal, changeStep, findStep, insertStep, nameOf, readStep, versionOf } from "./records.js";
import {
  carryOversOf,
  carryOverTable,
  endDormancy,
  findOrAddRun,
  findRun,
  keyOf,
  link,
  type Run,
  signalsOf,
  stepsOf,
  usesSteps,
} from "./tables.js";
import { indexAwaitedSteps } from "./waiting.js";

/** Reports whether an unfinished job has steps or signals, or is the child of a step. */
export function usesWorkflow(s: State, tenant: Tenant, job: JobRef): boolean {
  const row = visibleJobRow(s, tenant, job.seq);
  return row !== -1 && s.jobs.hasFlag(row, usesSteps);
}

/** Returns the workflow of an unfinished job, if it has one. Large results are read from `values` when you first use them. */
export function exportWorkflow(
  s: State,
  tenant: Tenant,
  job: JobRef,
): { workflow: ExportedWorkflow; values: readonly ValueRange[] } | undefined {
  if (!usesWorkflow(s, tenant, job)) return undefined;
  const row = liveJobRow(s, job.seq);
  const run = findRun(s, row);
  const steps = stepsOf(s, run?.journal);
  const totals = totalsOf(s, row);
  const { buf, parentStepStart, parentStepEnd, detached, approvals, coveredByApproval, iteration } = readDocument(
    s,
    row,
  );
  const carryOvers = carryOversOf(s, run?.journal).map((one) => one.load());
  // A job that cannot have used a key needs no prefix, which would make its worker treat it as a job with steps.
  const ownPrefix = run === undefined || s.jobs.fence(row) === 0 ? "" : `${s.jobId(row)}/${iteration || 1}`;
  const workflow = create(ExportedWorkflowSchema, {
    parentStep: textOf(buf, parentStepStart, parentStepEnd),
    detached: detached !== 0,
    approvals,
    coveredByApproval: coveredByApproval !== 0,
    descendantHasApproval: totals?.hasApproval,
    descendantHasIntervention: totals?.hasIntervention,
    steps: steps.map((step) => step.load()),
    carryOvers: carryOvers.filter(({ name }) => name !== ""),
    keyPrefix: carryOvers.find(({ name }) => name === "")?.keyPrefix ?? ownPrefix,
    unreadSignals: signalsOf(s, run?.journal).map((one) => one.load()),
    awaitedSteps: steps.filter((step) => isAwaited(run!, step)).map((step) => nameOf(readStep(step))),
    awaitedCount: s.jobs.hasFlag(row, suspendedFlag) ? run!.journal.needed : 0,
    isBetweenSteps:
      s.jobs.hasFlag(row, resumesAttempt) && !steps.some(({ kind, isOpen }) => isOpen && kind === StepKind.RUN),
  });
  const values = new LazyValues(s, job);
  for (const step of workflow.steps) resolveLazily(values, step, "resultJson");
  for (const signal of workflow.unreadSignals) resolveLazily(values, signal, "valueJson");
  return { workflow, values: values.ranges };
}

const record = new StepRecordReader();
const request = new EnqueueRequestReader();
const keyPrefixPattern = /^(job_[0-9a-f]{26}\/[1-9]\d{0,9})?$/;
const versionMax = 2 ** 30;
const incomplete =
  "the import has not added all of the job's children. If it has stopped, delete the job and import it again";

function workflowIn(r: EnqueueRequestReader): ExportedWorkflow {
  return decode(ExportedWorkflowSchema, r.buf.subarray(r.importedWorkflowStart, r.importedWorkflowEnd));
}

/** A file can have been edited, so this checks everything that the engine relies on. */
export function admitImport(s: State, r: EnqueueRequestReader): Refusal | undefined {
  let problem: string | undefined = "it can only be set by an import";
  try {
    if (s.command.flags & commandFlags.imported && !r.hasEnding) problem = problemOf(workflowIn(r));
  } catch {
    problem = "it is malformed";
  }
  if (problem === undefined) return undefined;
  const message = `The job's workflow cannot be imported, because ${problem}. Leave it as it was exported.`;
  return refuse("INVALID_VALUE", message, { field: "workflow" });
}

function problemOf(workflow: ExportedWorkflow): string | undefined {
  const { steps, carryOvers, unreadSignals, awaitedSteps, awaitedCount } = workflow;
  if (Math.max(steps.length, carryOvers.length / 2, unreadSignals.length - limits.unreadSignalsMax) > limits.stepsMax)
    return "it has too many records";
  if (!areNames(steps.map(({ name }) => name)) || !areNames(carryOvers.map(({ name }) => name)))
    return "a step's name is missing, too long or used twice";
  if (!keyPrefixPattern.test(workflow.keyPrefix)) return "the prefix of its keys is invalid";
  let version = 0;
  for (const step of steps) {
    const before = version;
    version = versionAfter(before, step);
    if (version <= before || version > versionMax || !isWellFormed(step)) return `step ${quoted(step.name)} is invalid`;
  }
  if (!carryOvers.every(({ deadlineMs }) => Number.isSafeInteger(deadlineMs) && deadlineMs >= 0))
    return "a kept deadline is invalid";
  if (!unreadSignals.every(({ name, valueJson }) => areNames([name]) && isJson(valueJson)))
    return "an unread signal is invalid";
  const waits = new Set(steps.filter((step) => isOpen(step) && step.kind !== StepKind.RUN).map(({ name }) => name));
  const canResume = awaitedCount <= awaitedSteps.length && awaitedSteps.every((name) => waits.has(name));
  return canResume && areNames(awaitedSteps) ? undefined : "the job waits for steps that are not open";
}

function areNames(names: string[]): boolean {
  return new Set(names).size === names.length && names.every((name) => name !== "" && encodeUtf8(name).length <= 255);
}

function isJson(text: string): boolean {
  const bytes = encodeUtf8(text);
  return checkJson(bytes, 0, bytes.length, limits.jsonDepthMax) === undefined;
}

const isOpen = ({ state }: StepRecord): boolean => state === StepState.OPEN;

function isWellFormed(step: StepRecord): boolean {
  const { kind, state, resultJson, signals, steps, question } = step;
  if (!kind || !state || !(kind in StepKind) || !(state in StepState)) return false;
  // A job that is rolling back is not imported, so these records cannot occur.
  if (kind === StepKind.ROLLBACK || step.name === rollbackName || step.name.endsWith(undoSuffix)) return false;
  if (step.undoKey !== "" && (step.undoVersion === 0 || (kind !== StepKind.RUN && kind !== StepKind.CALL)))
    return false;
  if (step.childUndone && (kind !== StepKind.CALL || state === StepState.COMPLETED)) return false;
  if (!isOpen(step)) return resultJson === "" || isJson(resultJson);
  if (resultJson !== "" || step.finishedVersion + step.handledVersion > 0) return false;
  if ((kind === StepKind.QUESTION) !== (question !== "")) return false;
  if (kind === StepKind.CALL && step.childJobId === "") return false;
  return kind === StepKind.RUN || kind === StepKind.CALL
    ? signals.length + steps.length === 0
    : msOf(step.deadline) > 0;
}

/** Returns the version of a step's latest change. The record of an open step only shows how low that can be. */
function versionAfter(previous: number, step: StepRecord): number {
  if (isOpen(step)) return Math.max(previous + 1, step.createdVersion, step.undoVersion);
  return versionOf(record.read(encode(StepRecordSchema, { ...step, resultJson: "" })));
}

function msOf(time: StepRecord["deadline"]): number {
  return time === undefined ? 0 : Math.max(0, Number(time.seconds) * 1000 + Math.ceil(time.nanos / 1e6));
}

/** Gives a new job its workflow. That happens at the end of the command, before any fetch can see the job. */
export function importWorkflow(s: State, row: number, r: EnqueueRequestReader): void {
  const workflow = workflowIn(r);
  if (workflow.isBetweenSteps) s.jobs.setFlag(row, resumesAttempt);
  const { namespace } = s.queueOfJob(row);
  defer(s, { namespace, run: () => restoreWorkflow(s, row, workflow) });
}

function restoreWorkflow(s: State, row: number, workflow: ExportedWorkflow): void {
  const { parentStep, detached, approvals, coveredByApproval, awaitedSteps, awaitedCount } = workflow;
  const run = findOrAddRun(s, row);
  const { journal } = run;
  updateFacts(s, row, {
    parentStep: encodeUtf8(parentStep),
    detached: Number(detached),
    approvals,
    coveredByApproval: Number(coveredByApproval),
  });
  if (workflow.descendantHasApproval || workflow.descendantHasIntervention) {
    const totals = findOrAddTotals(s, journal.namespace, s.jobs.seq(row), false);
    totals.hasApproval ||= workflow.descendantHasApproval;
    totals.hasIntervention ||= workflow.descendantHasIntervention;
  }
  for (const step of workflow.steps) restoreStep(run, step);
  for (const { name, steps } of workflow.steps) findStep(run, name)!.openChildren = countOpenChildren(run, steps);
  if (!workflow.isBetweenSteps) updateFacts(s, row, { uncertainBefore: journal.version + 1 });
  for (const carried of workflow.carryOvers) {
    const added = carryOverTable.add(s, journal.namespace, keyOf(run, carried.name), carried);
    journal.lastCarryOver = link(s, carryOverTable, journal.lastCarryOver, added);
  }
  keepKeyPrefix(run, workflow.keyPrefix);
  for (const { name, valueJson, sentAt } of workflow.unreadSignals)
    addSignal(run, name, storeValue(s, row, encodeUtf8(valueJson)), msOf(sentAt));
  if (awaitedCount > 0) {
    journal.suspension++;
    for (const name of awaitedSteps) findStep(run, name)!.suspension = journal.suspension;
    // Until the job is suspended, `needed` is how many of these steps may stay open. That does not change when one finishes.
    journal.needed = awaitedSteps.length - awaitedCount;
  }
  if (journal.dormant > 0)
    withoutIntervention(s, row, () => addHold(s, row, { kind: HoldKind.IMPORTED, reason: incomplete }));
  else restoreSuspension(run);
  if (parentStep !== "") joinParent(s, row, parentStep);
}

function restoreStep(run: Run, given: StepRecord): void {
  const { s, row, journal } = run;
  const { name, kind, question } = given;
  const asks = isOpen(given) && question !== "";
  const bytes = encode(StepRecordSchema, {
    ...given,
    resultJson: "",
    reservedUsd: 0,
    holdId: asks ? newHoldId(s, row) : given.holdId,
    // A call that continues must not find its old child, which may still exist on this server.
    childNotImported: given.childJobId !== "" && given.state !== StepState.COMPLETED,
  });
  const result = storeValue(s, row, encodeUtf8(given.resultJson));
  journal.version = versionAfter(journal.version, given);
  const step = insertStep(
    run,
    name,
    result.length === 0 ? bytes : replaceField(bytes, StepRecordTag.resultJson, result),
  );
  if (!step.isOpen) return;
  listenAgain(run, step, given);
  if (kind === StepKind.CALL) {
    step.isDormant = true;
    journal.dormant++;
  } else if (kind !== StepKind.RUN) step.dueMs = msOf(given.deadline);
  if (asks) appendQuestion(s, row, name, question, step.load().holdId);
}

function restoreSuspension(run: Run): void {
  const { s, row, journal } = run;
  if (journal.suspension === 0) return;
  const open = stepsOf(s, journal).filter((step) => step.isOpen && step.suspension === journal.suspension);
  journal.needed = open.length - journal.needed;
  if (s.jobs.state(row) === JobState.held) s.jobs.setDueMs(row, 0);
  else makePending(s, row);
  s.jobs.setFlag(row, suspendedFlag);
  indexAwaitedSteps(run);
  resumeOrWait(run);
}

/** Makes an imported child the child of its parent's call, and releases the parent if this was its last child. */
function joinParent(s: State, row: number, name: string): void {
  markStartedWorkflow(s, row);
  const { buf, parentIdStart, parentIdEnd } = s.readRequest(row, request);
  const parent = findJob(s, buf, parentIdStart, parentIdEnd);
  const run = parent < 0 ? undefined : findRun(s, parent);
  const call = findStep(run, name);
  if (run === undefined || !call?.isDormant || !readStep(call).childNotImported) return;
  changeStep(run, call, { childJobId: s.jobId(row), childNotImported: false });
  call.childSeq = s.jobs.seq(row);
  endDormancy(run, call);
  const hold = holdsOf(s, parent).find(({ reason }) => reason === incomplete);
  if (run.journal.dormant > 0 || hold === undefined) return;
  removeHold(s, parent, hold);
  continueAfterHold(s, parent);
  restoreSuspension(run);
}
