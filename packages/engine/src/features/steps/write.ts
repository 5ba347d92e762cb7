// `WriteSteps` records the steps of running jobs, and suspends jobs. Each job's update is read, checked and then applied
// as a whole. Writing a step that is already recorded changes nothing, which makes the command safe to retry.

import { beginMessage, endMessage } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeStepUpdateResult,
  StepCallReader,
  StepOutcomeReader,
  StepUpdateReader,
  StepWaitReader,
  StepWriteReader,
  SuspensionReader,
  WriteStepsRequestReader,
  WriteStepsResponseTag,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { StepAction, StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { isRefusal, limits, putRejectedUpdate, quoted, type Refusal, refuse } from "@corvo/protocol";
import { badMessage, type Command, isWorkSpent } from "../../core/command.js";
import { newValueRefusal, readDocument, updateFacts } from "../../core/document.js";
import { dataRefusal } from "../../core/memory.js";
import { findClaimedJob, notFound, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState, jobStateNames } from "../../core/tables/job-table.js";
import { payersOf } from "../../lifecycle/ancestors.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { holdsOf } from "../../lifecycle/holds.js";
import { Inheritance } from "../../lifecycle/inheritance.js";
import { applyReports, staleFence } from "../../lifecycle/leases.js";
import { suspendActive } from "../../lifecycle/suspension.js";
import { budgetsOfPayer, tagBudgets } from "../budgets/budgets.js";
import { reservedByJob } from "../budgets/reservations.js";
import { emptyUsage, readUsage } from "../budgets/usage.js";
import { type Call, callsRefusal, startCall } from "./calls.js";
import {
  endsWithChild,
  findCancellation,
  findUnhandled,
  forgetInterruption,
  noteHandled,
  shortenSuspension,
  writeUnlessCancelled,
} from "./cancellation.js";
import { type CostWrite, enforceBudgets, reserveStep, type Spending, settleStep } from "./costs.js";
import { checkAwaitedCalls } from "./deadlocks.js";
import { awaitSteps, resumeOrWait } from "./finish.js";
import { beginFunction, type Outcome, recordOutcome } from "./functions.js";
import { allowForLateBranch } from "./late-branches.js";
import { putChanges } from "./read.js";
import { changeStep, countedSize, findStep, hasRoom, listenerSize, readStep, timestampMs } from "./records.js";
import { callsBeforeUndos, declareUndo, rollbackWriteRefusal } from "./rollback.js";
import { isPartOfRollback } from "./rollback-records.js";
import { findOrAddRun, findRun, type Run, type Step } from "./tables.js";
import { cancellingCalls } from "./undoing-children.js";
import { startWait, type Wait } from "./waits.js";
import { cancelStep, skipRefusal, skipSignal } from "./withdrawal.js";

/** A `StepWrite`. `size` is about what it will count towards `limits.stepsBytesMax`. */
interface Write extends CostWrite {
  kind: StepKind;
  size: number;
  outcome?: Outcome;
  wait?: Wait;
  call?: Call;
  /** Set for the writes that have no message of their own. */
  verb?: "begin" | "handled" | "cancel" | "skip" | "declare";
  /** The step's idempotency key, if the write declares an undo. */
  undoKey?: string;
  /** Why a signal is skipped. */
  why?: string;
}

/** The job resumes when `count` of these steps have finished. */
interface Suspension {
  names: Set<string>;
  count: number;
}

/** An update that has passed all checks. */
interface Update {
  row: number;
  cursor: string;
  writes: Write[];
  suspension: Suspension | undefined;
  spending: Spending;
  hasRunningSteps: boolean;
  furtherSteps: number;
  lateMs: number;
  /** Set when the update is applied, if a budget makes the job wait. */
  snoozeMs?: number;
  /** Set when the update is applied, if the handler is stopped until the job's children have finished. */
  isAheadOfChildren?: boolean;
}

const requestReader = new WriteStepsRequestReader();
const updateReader = new StepUpdateReader();
const writeReader = new StepWriteReader();
const outcomeReader = new StepOutcomeReader();
const waitReader = new StepWaitReader();
const callReader = new StepCallReader();
const suspensionReader = new SuspensionReader();

/** Applies each update, or reports why it was rejected. If that is too much work, it stops early (see `remainderOf`). */
export function writeSteps(s: State, c: Command): undefined {
  const r = requestReader.read(c.buf, c.start, c.end);
  const { tenant } = s;
  for (let i = 0; i < r.updatesCount; i++) {
    if (i > 0 && isWorkSpent(s)) {
      s.work.stoppedAfter = i;
      break;
    }
    const update = admitUpdate(s, r.buf, r.updatesStart[i], r.updatesEnd[i]);
    if (!isRefusal(update)) applyUpdate(s, update);
    s.tenant = tenant;
    if (s.needsResponse) putResult(s, update);
  }
}

/** Reads and checks an update. It confines an admin to the job's namespace, where the job's children must be. */
function admitUpdate(s: State, buf: Uint8Array, start: number, end: number): Update | Refusal {
  try {
    const r = updateReader.read(buf, start, end);
    const row = findLeasedJob(s, r);
    if (isRefusal(row)) return row;
    if (s.tenant.allNamespaces) s.tenant = tenantOfJob(s, row);
    const writes: Write[] = [];
    for (let i = 0; i < r.stepsCount; i++)
      writes.push(readWrite(s, writeReader.read(buf, r.stepsStart[i], r.stepsEnd[i])));
    const until = r.hasSuspend ? suspensionReader.read(buf, r.suspendStart, r.suspendEnd) : undefined;
    const suspension = until && {
      names: new Set(textsOf(buf, until.stepsCount, until.stepsStart, until.stepsEnd)),
      count: until.count || 1,
    };
    const { hasRunningSteps, furtherSteps, lateMs } = r;
    const cursor = textOf(buf, r.cursorStart, r.cursorEnd);
    const update = { row, cursor, writes, suspension, spending: {}, hasRunningSteps, furtherSteps, lateMs };
    return updateRefusal(s, update) ?? (until && applyReports(s, row, until)) ?? update;
  } catch (cause) {
    return badMessage(cause);
  }
}

function findLeasedJob(s: State, r: StepUpdateReader): number | Refusal {
  const { buf, jobIdStart, jobIdEnd, fence } = r;
  const isOnlyLate = r.lateMs > 0 && r.stepsCount === 0 && !r.hasSuspend;
  const row = findClaimedJob(s, buf, jobIdStart, jobIdEnd);
  const id = (): string => textOf(buf, jobIdStart, jobIdEnd);
  if (row === notFound) return refuse("NOT_FOUND", `job ${id()} not found`, { field: "job_id" });
  if (row < 0 || (s.jobs.state(row) !== JobState.active && !isOnlyLate))
    return refuse("WRONG_STATE", `job ${id()} is not active`, { field: "job_id" });
  if (fence === s.jobs.fence(row)) return row;
  return staleFence(s, id(), { buf, fence, attempt: 0, workerIdStart: 0, workerIdEnd: 0 });
}

function textsOf(buf: Uint8Array, count: number, starts: Int32Array, ends: Int32Array): string[] {
  return Array.from({ length: count }, (_, i) => textOf(buf, starts[i], ends[i]));
}

/** The size of a record's times, versions and child ID. */
const recordOverhead = 80;

function readWrite(s: State, r: StepWriteReader): Write {
  const { buf, afterVersion, reserveUsd, maxAttempts, inserted, uncancellable } = r;
  const name = textOf(buf, r.nameStart, r.nameEnd);
  const write: Write = {
    name,
    kind: StepKind.RUN,
    afterVersion,
    maxAttempts,
    inserted,
    uncancellable,
    reserveUsd,
    size: recordOverhead + r.nameEnd - r.nameStart,
  };
  if (r.hasWait) {
    write.wait = readWait(s, waitReader.read(buf, r.waitStart, r.waitEnd));
    write.kind = write.wait.question === "" ? StepKind.WAIT : StepKind.QUESTION;
    write.size += r.waitEnd - r.waitStart + (waitReader.signalsCount + waitReader.stepsCount) * listenerSize;
  } else if (r.hasCall) {
    const { jobStart, jobEnd, detached, fingerprintStart, fingerprintEnd } = callReader.read(
      buf,
      r.callStart,
      r.callEnd,
    );
    write.kind = StepKind.CALL;
    write.call = {
      job: buf.subarray(jobStart, jobEnd),
      detached,
      fingerprint: textOf(buf, fingerprintStart, fingerprintEnd),
    };
    write.size += fingerprintEnd - fingerprintStart;
  } else if (r.hasRun) {
    const o = outcomeReader.read(buf, r.runStart, r.runEnd);
    const result = buf.subarray(o.resultJsonStart, o.resultJsonEnd);
    const error = textOf(buf, o.errorStart, o.errorEnd);
    const errorReason = textOf(buf, o.errorReasonStart, o.errorReasonEnd);
    write.outcome = { result, error, errorReason, isRetryable: o.retryable && error !== "", durationMs: o.durationMs };
    write.size += countedSize(r.runEnd - r.runStart);
    if (o.hasUsage) write.usage = readUsage(buf.subarray(o.usageStart, o.usageEnd)) ?? emptyUsage;
  } else if (r.handled) write.verb = "handled";
  else if (r.begin) write.verb = "begin";
  else if (r.cancel) write.verb = "cancel";
  else if (r.skipSignalEnd > r.skipSignalStart) {
    write.verb = "skip";
    write.why = textOf(buf, r.skipSignalStart, r.skipSignalEnd);
  } else if (r.hasSettle) {
    write.usage = readUsage(buf.subarray(r.settleStart, r.settleEnd)) ?? emptyUsage;
    write.size += countedSize(r.settleEnd - r.settleStart);
  }
  if (r.undoKeyEnd > r.undoKeyStart) {
    write.undoKey = textOf(buf, r.undoKeyStart, r.undoKeyEnd);
    write.size += r.undoKeyEnd - r.undoKeyStart;
    if (!r.hasCall && reserveUsd === 0) write.verb ??= "declare";
  }
  return write;
}

function readWait(s: State, r: StepWaitReader): Wait {
  const { buf } = r;
  const deadlineMs = r.hasDeadline
    ? timestampMs(buf, r.deadlineStart, r.deadlineEnd)
    : s.logTimeMs + (r.hasTimeoutMs ? r.timeoutMs : limits.stepWaitMsMax);
  return {
    signals: textsOf(buf, r.signalsCount, r.signalsStart, r.signalsEnd),
    steps: textsOf(buf, r.stepsCount, r.stepsStart, r.stepsEnd),
    question: textOf(buf, r.questionStart, r.questionEnd),
    deadlineMs: Math.max(0, deadlineMs),
  };
}

/** Returns a step as it will be after the earlier writes of an update, or undefined if it will not exist. */
type StepLookup = (name: string) => Pick<Step, "kind" | "isOpen"> | undefined;

function updateRefusal(s: State, { row, writes, suspension, furtherSteps }: Update): Refusal | undefined {
  const run = findRun(s, row);
  const written = new Map<string, ReturnType<StepLookup>>();
  const lookUp: StepLookup = (name) => written.get(name) ?? findStep(run, name);
  const calls = new Map<string, Call>();
  let count = (run?.journal.steps ?? 0) + furtherSteps;
  let size = 0;
  for (const [i, write] of writes.entries()) {
    const { name, kind, verb, outcome } = write;
    const known = lookUp(name);
    const mismatch = mismatchRefusal(run, write);
    if (mismatch !== undefined) return ofStep(name, i, mismatch);
    if (verb === "declare") continue;
    if (verb === "handled" || verb === "skip" || (known?.kind === kind && !isOpenRun(known))) continue;
    if (verb === "cancel" && known !== undefined) {
      written.set(name, { kind: known.kind, isOpen: false });
      continue;
    }
    if (known === undefined) count++;
    size += write.size;
    const refusal =
      writeRefusal(s, write, known?.kind ?? kind, lookUp) ??
      // A job that has failed because of these limits must still roll back.
      (run?.journal.hasRollback && !outcome?.result.length ? undefined : limitRefusal(run, count, size, outcome)) ??
      newValueRefusal(s, row, "steps", outcome?.result.length ?? 0);
    if (refusal !== undefined) return ofStep(name, i, refusal);
    written.set(name, { kind, isOpen: outcome?.isRetryable ?? verb !== "cancel" });
    if (write.call !== undefined) calls.set(name, write.call);
  }
  return (
    (suspension && suspensionRefusal(suspension, lookUp)) ??
    (size > 0 ? dataRefusal(s, row, "steps") : undefined) ??
    budgetWorkRefusal(s, row, writes) ??
    callsRefusal(s, row, calls)
  );
}

function ofStep(name: string, position: number, refusal: Refusal): Refusal {
  const field = `steps[${position}]${refusal.field === resultField ? `.${resultField}` : ""}`;
  return { ...refusal, message: `Step ${quoted(name)}: ${refusal.message}`, field };
}

/** An error about this field tells the worker to fail only the step. */
const resultField = "run.result_json";

/** Returns an error if a write does not fit the record that its step had before this update. */
function mismatchRefusal(run: Run | undefined, write: Write): Refusal | undefined {
  const { name, kind, verb, wait, call } = write;
  if (verb === "declare") return declarationRefusal(findStep(run, name));
  const ofRollback = rollbackWriteRefusal(run, name, kind === StepKind.RUN && (verb ?? "begin") === "begin");
  if (ofRollback !== undefined) return ofRollback;
  if (verb === "skip") return skipRefusal(run, write, write.why!);
  if (verb !== "handled" && kind === StepKind.RUN) return undefined;
  const step = findStep(run, name);
  const changed = (message: string): Refusal => refuse("STEP_CHANGED", message);
  if (verb === "handled") {
    const hasFailed = step !== undefined && !step.isOpen && readStep(step).state !== StepState.COMPLETED;
    return hasFailed ? undefined : changed("its failure cannot be handled, because it has not failed.");
  }
  if (step?.kind !== kind) return undefined;
  const { question, signals, steps, fingerprint } = step.load();
  if (wait !== undefined && wait.question !== question)
    return changed(
      "it was recorded with another question, and an answer applies only to the question that the reviewer saw. Compute the values in the question in an earlier step, or give the new question another name.",
    );
  if (wait !== undefined && !(isSameSet(wait.signals, signals) && isSameSet(wait.steps, steps)))
    return changed(
      "it was recorded as a wait for other signals or steps. Give the new wait another name, or restore the earlier code.",
    );
  if (!call?.fingerprint || fingerprint === "" || call.fingerprint === fingerprint) return undefined;
  return changed(
    "it was recorded with another queue or payload. Compute the payload in an earlier step, or give the new call another name.",
  );
}

function declarationRefusal(step: Step | undefined): Refusal | undefined {
  if (step !== undefined && !isPartOfRollback(readStep(step)) && (step.kind === StepKind.RUN || endsWithChild(step)))
    return undefined;
  const message = "only a recorded function, or a call whose child is not detached, can have an undo. Remove the undo.";
  return refuse("STEP_CHANGED", message);
}

function isSameSet(a: string[], b: string[]): boolean {
  const { size } = new Set([...a, ...b]);
  return new Set(a).size === size && new Set(b).size === size;
}

/** Each write with a cost visits the job's ancestors and all budgets of their tags, and an update cannot stop halfway. */
function budgetWorkRefusal(s: State, row: number, writes: Write[]): Refusal | undefined {
  const count = writes.filter(({ kind, verb }) => kind === StepKind.RUN && verb === undefined).length;
  if (count <= 100) return undefined;
  const payers = payersOf(s, row);
  const budgets = payers.flatMap((one) => (one.row === -1 ? budgetsOfPayer(s, one) : tagBudgets(s, one.row))).length;
  const paid = reservedByJob(s, row) > 0 ? count : writes.filter((one) => one.usage || one.reserveUsd > 0).length;
  if (count * budgets <= 100_000 && paid * (payers.length - 1) ** 2 <= 10_000) return undefined;
  const message =
    "The job has too many budgets or ancestors to record this many steps at once. Send up to 100 steps in each update.";
  return refuse("TOO_LARGE", message, { field: "steps" });
}

/** Only the worker can finish such a step, so it is the only kind that a later write can change. */
function isOpenRun(step: ReturnType<StepLookup>): boolean {
  return step?.kind === StepKind.RUN && step.isOpen;
}

const kindNames: Record<number, string> = {
  [StepKind.RUN]: "run",
  [StepKind.WAIT]: "wait",
  [StepKind.CALL]: "call",
  [StepKind.QUESTION]: "question",
};

function writeRefusal(s: State, write: Write, recorded: StepKind, lookUp: StepLookup): Refusal | undefined {
  const { kind, wait } = write;
  if (recorded !== kind) {
    const [before, now] = [recorded, kind].map((one) => kindNames[one]);
    const message = `it was recorded as a ${before} step, but is now a ${now} step. Give the new step another name, or restore the earlier code.`;
    return refuse("STEP_CHANGED", message);
  }
  if (wait === undefined) return undefined;
  if (wait.deadlineMs > s.logTimeMs + limits.stepWaitMsMax)
    return refuse("TOO_LARGE", "its deadline is more than 366 days away. Use an earlier deadline.");
  const unknown = wait.steps.find((name) => lookUp(name) === undefined || isOpenRun(lookUp(name)));
  if (unknown === undefined) return undefined;
  return refuse(
    "INVALID_VALUE",
    `it waits for the step ${quoted(unknown)}, which does not exist. Record that step first.`,
  );
}

function limitRefusal(
  run: Run | undefined,
  count: number,
  addedSize: number,
  outcome: Outcome | undefined,
): Refusal | undefined {
  if (count > limits.stepsMax)
    return refuse(
      "TOO_LARGE",
      `a job can have at most ${limits.stepsMax} steps. Move some of the work to child jobs, or continue in a new iteration.`,
    );
  if (hasRoom(run, addedSize)) return undefined;
  return refuse(
    "TOO_LARGE",
    `the job's steps would exceed ${limits.stepsBytesMax} bytes. Store large results elsewhere, and return references to them.`,
    { field: outcome?.result.length ? resultField : undefined },
  );
}

/** Rejects a suspension from which the job might never resume. */
function suspensionRefusal({ names, count }: Suspension, lookUp: StepLookup): Refusal | undefined {
  for (const name of names) {
    const step = lookUp(name);
    if (step !== undefined && !isOpenRun(step)) continue;
    const message = `The job cannot wait for the step ${quoted(name)}, which has not been recorded. Record that step first.`;
    return refuse("INVALID_VALUE", message, { field: "suspend.steps" });
  }
  if (count <= names.size) return undefined;
  const message = `The job cannot wait for ${count} of ${names.size} steps. Use a lower count.`;
  return refuse("INVALID_VALUE", message, { field: "suspend.count" });
}

function applyUpdate(s: State, update: Update): void {
  const { row, writes, suspension, spending, lateMs } = update;
  const run = writes.length > 0 || suspension !== undefined ? findOrAddRun(s, row) : findRun(s, row);
  if (run === undefined) return;
  const inheritance = writes.some(({ call }) => call) ? new Inheritance(s, row) : undefined;
  const undoes = run.journal.hasRollback && writes.some(({ verb }) => verb !== "declare");
  const calls = undoes ? callsBeforeUndos(run) : reactsToCancellation(run, update) ? cancellingCalls(run) : [];
  if (undoes && calls.length === 0) findCancellation(run)!.hasStartedUndos = true;
  update.isAheadOfChildren = calls.length > 0;
  // A handler that is ahead of its children is stopped as if by a crash, except that the work of its functions is kept.
  const applied = calls.length > 0 ? writes.filter(({ outcome, usage }) => outcome ?? usage) : writes;
  for (const write of applied) {
    if (write.verb !== "declare") applyWrite(run, write, spending, inheritance);
    if (write.undoKey !== undefined) declareUndo(run, write.name, write.undoKey);
  }
  if (s.jobs.state(row) === JobState.active) update.snoozeMs = enforceBudgets(run, spending, update.hasRunningSteps);
  if (s.jobs.state(row) === JobState.active) {
    if (calls.length > 0) suspendRun(run, calls);
    else if (suspension !== undefined)
      suspendRun(
        run,
        Array.from(suspension.names, (name) => findStep(run, name)!),
        suspension.count,
      );
  }
  if (calls.length > 0 && update.hasRunningSteps && s.jobs.state(row) !== 0)
    updateFacts(s, row, { uncertainBefore: run.journal.version + 1 });
  if (lateMs > 0 && s.jobs.state(row) !== 0) allowForLateBranch(run, lateMs);
}

/** Reports whether the handler of a cancelling job is about to undo its steps, or to give up a child because of the cancellation. */
function reactsToCancellation(run: Run, { writes, hasRunningSteps }: Update): boolean {
  const cancellation = findUnhandled(run);
  if (cancellation === undefined) return false;
  return writes.some(({ name, verb }) => {
    const step = findStep(run, name);
    if (verb === "handled") return readStep(step!).handledVersion === 0;
    return verb === "cancel" && cancellation.isRaised && !hasRunningSteps && step?.isOpen && step.isCancelling;
  });
}

function applyWrite(run: Run, write: Write, spending: Spending, inheritance: Inheritance | undefined): void {
  const { name, afterVersion, verb, outcome, wait, call } = write;
  const known = findStep(run, name);
  if (verb === "handled") return markHandled(run, known!, afterVersion);
  if (verb === "cancel") return cancelStep(run, write, known, spending);
  if (verb === "skip") return skipSignal(run, write, write.why!);
  if (known !== undefined && !isOpenRun(known)) return;
  writeUnlessCancelled(run, write, known, spending, () => {
    if (wait !== undefined) startWait(run, write, wait);
    else if (call !== undefined) startCall(run, write, call, inheritance!);
    else if (outcome !== undefined) recordOutcome(run, write, outcome, known, spending);
    else if (verb === "begin") beginFunction(run, write, known);
    else if (write.reserveUsd > 0) reserveStep(run, write, known, spending);
    else settleStep(run, write, known, spending);
  });
}

function markHandled(run: Run, failure: Step, position: number): void {
  const { version } = run.journal;
  if (readStep(failure).handledVersion !== 0) return;
  changeStep(run, failure, { handledVersion: version + 1, receivedVersion: Math.min(position, version) });
  noteHandled(run, failure);
}

/** Counts the steps that have finished in the same command that suspends the job, so that no wake-up can be lost. */
export function suspendRun(run: Run, steps: Step[], count = steps.length): void {
  forgetInterruption(run);
  suspendActive(run.s, run.row);
  awaitSteps(run, steps, count);
  resumeOrWait(run);
  checkAwaitedCalls(run, steps);
  shortenSuspension(run);
}

/** Only a per-job budget stops a running job without holding it. */
const overBudget = "per-job budget exceeded";

function putResult(s: State, update: Update | Refusal): void {
  const { jobs, out } = s;
  const at = beginMessage(out, WriteStepsResponseTag.results, 100);
  if (isRefusal(update)) putRejectedUpdate(out, update);
  // The job's row is free if a budget has just cancelled the job.
  else if (jobs.state(update.row) === 0)
    encodeStepUpdateResult(out, { state: "cancelled", action: StepAction.LEASE_LOST, stopReason: overBudget });
  else {
    const { row, snoozeMs } = update;
    const { attemptsBefore, lingerMs } = readDocument(s, row);
    const counted = jobs.attempt(row) - attemptsBefore;
    const isActive = jobs.state(row) === JobState.active;
    const retryAfterMs = isActive ? snoozeMs : undefined;
    const action = isActive ? (snoozeMs === undefined ? undefined : StepAction.SNOOZE) : actionWithoutLease(update);
    encodeStepUpdateResult(out, {
      state: jobStateNames[jobs.state(row)],
      attemptsLeft: Math.max(0, jobs.maxRetries(row) - counted),
      action,
      stopReason: action === StepAction.LEASE_LOST ? (holdsOf(s, row).at(-1)?.reason ?? overBudget) : undefined,
      retryAfterMs,
      lingerMs,
      cancelling: jobs.hasFlag(row, cancellingFlag),
    });
    putChanges(s, row, update.cursor, update.writes.length);
  }
  endMessage(out, at);
}

/** A worker that has given up its lease needs no advice. */
function actionWithoutLease({ suspension, lateMs, isAheadOfChildren }: Update): StepAction | undefined {
  if (suspension !== undefined || lateMs > 0) return undefined;
  return isAheadOfChildren ? StepAction.SUSPENDED : StepAction.LEASE_LOST;
}
