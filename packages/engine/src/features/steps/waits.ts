// Steps that wait, and the three things from outside the job that complete them: signals, answers and deadlines.

import { type StepRecordInit, UnreadSignalReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { type SignalJobRequest, StepKind, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { formatJobId, isRefusal, limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { newValueRefusal } from "../../core/document.js";
import { findQueue, isVisible, liveJobRow, queueRefusal, visibleJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { storeValue } from "../../core/values.js";
import { newHoldId } from "../../lifecycle/holds.js";
import { findTargetJob, jobNotFound } from "../../lifecycle/job-commands.js";
import { appendQuestion } from "../output/entries.js";
import { holderOfKey } from "../unique-keys/index.js";
import { countOpenChildren, findUnhandled } from "./cancellation.js";
import { takeDeadlineMs } from "./carry-over.js";
import type { CostWrite } from "./costs.js";
import { checkAwaitedCalls } from "./deadlocks.js";
import { finishStep, timedOut, triggeredByStep } from "./finish.js";
import { listen, waitForSignal } from "./listeners.js";
import {
  addSignal,
  addStep,
  countedSize,
  findStep,
  hasRoom,
  nameOf,
  readStep,
  removeSignal,
  timestampMs,
  toTimestamp,
} from "./records.js";
import { isJobCancelled } from "./selection.js";
import { findOrAddRun, findRun, keyOf, type Run, type Step, signalTable } from "./tables.js";
import { overflowRefusal, unreadRefusal } from "./unread-signals.js";

export interface Wait {
  signals: string[];
  steps: string[];
  question: string;
  deadlineMs: number;
}

const unread = new UnreadSignalReader();

/** Records a new wait, which completes at once if what it waits for has already happened. */
export function startWait(run: Run, { name, afterVersion, inserted }: CostWrite, wait: Wait): void {
  const { signals, steps, question } = wait;
  const deadlineMs = takeDeadlineMs(run, name) || wait.deadlineMs;
  const deadline = toTimestamp(deadlineMs);
  const holdId = question && newHoldId(run.s, run.row);
  const kind = question === "" ? StepKind.WAIT : StepKind.QUESTION;
  const step = addStep(run, name, { kind, afterVersion, inserted, signals, steps, question, holdId, deadline });
  awaitOutcome(run, step, { ...wait, deadlineMs });
  if (question !== "" && step.isOpen) appendQuestion(run.s, run.row, name, question, holdId);
}

/** Completes an open wait, or makes it listen for what would complete it. */
export function awaitOutcome(run: Run, step: Step, wait: Wait): void {
  const { signals, steps, question, deadlineMs } = wait;
  const outcome = takeEarliest(run, wait) ?? (deadlineMs <= run.s.logTimeMs ? timedOut() : undefined);
  if (outcome !== undefined) return finishStep(run, step, outcome);
  step.dueMs = deadlineMs;
  for (const signal of signals) listen(run, step, `signal:${signal}`);
  for (const other of steps) listen(run, step, `step:${other}`);
  if (question !== "") listen(run, step, "answer");
  step.openChildren = countOpenChildren(run, steps);
  checkAwaitedCalls(
    run,
    steps.map((other) => findStep(run, other)!),
  );
}

/** Gives the oldest unread signal of this name to a step that is waiting for it, if there is one. */
export function offerUnreadSignal(run: Run, name: string): void {
  const wait = waitForSignal(run, name);
  const outcome = wait && takeEarliest(run, { signals: [name], steps: [] });
  if (outcome !== undefined) finishStep(run, wait!, outcome);
}

/** Returns the outcome for the earliest of a wait's finished steps and unread signals. A signal that wins is removed. */
function takeEarliest(run: Run, { signals, steps }: Pick<Wait, "signals" | "steps">): StepRecordInit | undefined {
  const step = steps
    .map((name) => findStep(run, name)!)
    .filter((one) => !one.isOpen && !(isJobCancelled(readStep(one)) && findUnhandled(run)))
    .sort((a, b) => readStep(a).finishedVersion - readStep(b).finishedVersion)
    .at(0);
  const signal = signals
    .flatMap((name) => signalTable.find(run.s, run.journal.namespace, keyOf(run, name)) ?? [])
    .sort((a, b) => a.serial - b.serial)
    .at(0);
  const r = step && readStep(step);
  const u = signal && unread.read(signal.bytes);
  const finishedMs = r ? timestampMs(r.buf, r.finishedAtStart, r.finishedAtEnd) : Infinity;
  if (u === undefined || finishedMs <= timestampMs(u.buf, u.sentAtStart, u.sentAtEnd))
    return r && triggeredByStep(nameOf(r));
  removeSignal(run, signal!);
  return triggeredBySignal(textOf(u.buf, u.nameStart, u.nameEnd), u.buf.subarray(u.valueJsonStart, u.valueJsonEnd));
}

function triggeredBySignal(triggerName: string, resultJson: Uint8Array): StepRecordInit {
  return { state: StepState.COMPLETED, trigger: WaitTrigger.SIGNAL, triggerName, resultJson };
}

export function timeOut(s: State, wait: Step): void {
  const row = liveJobRow(s, wait.jobSeq);
  if (isVisible(s, row)) finishStep(findRun(s, row)!, wait, timedOut());
}

/** Completes a wait for a signal, or keeps the signal for a later wait. */
export function signalJob(s: State, request: SignalJobRequest): { jobId: string; step: string } | Refusal {
  const row = request.jobId === "" ? findByUniqueKey(s, request) : findById(s);
  if (isRefusal(row)) return row;
  const { name } = request;
  const value = encodeUtf8(request.valueJson || "true");
  const known = findRun(s, row);
  const wait = known && waitForSignal(known, name);
  if (wait !== undefined && !hasRoom(known, countedSize(value.length))) return journalFull(s, row, "value_json");
  const refusal =
    newValueRefusal(s, row, "value_json", value.length) ??
    (wait === undefined ? unreadRefusal(s, row, request, value.length) : overflowRefusal(known!));
  if (refusal !== undefined) return refusal;
  s.emitJobEvent(EventType.signalled, row);
  s.setEventData({ name });
  const run = findOrAddRun(s, row);
  const stored = storeValue(s, row, value);
  if (wait === undefined) addSignal(run, name, stored, s.logTimeMs);
  else finishStep(run, wait, triggeredBySignal(name, stored));
  return { jobId: s.jobId(row), step: wait ? nameOf(readStep(wait)) : "" };
}

function findById(s: State): number | Refusal {
  const job = findTargetJob(s, s.command);
  if (isRefusal(job)) return job;
  if (job.state === 0) return jobNotFound(job);
  return job.row < 0 ? hasFinished(job.id, "job_id") : job.row;
}

function findByUniqueKey(s: State, { queue: queueName, uniqueKey }: SignalJobRequest): number | Refusal {
  const name = encodeUtf8(queueName);
  const refusal = queueRefusal(s, name, 0, name.length);
  if (refusal !== undefined) return refusal;
  const queue = findQueue(s, name, 0, name.length);
  const holder = queue && holderOfKey(s, queue, encodeUtf8(uniqueKey));
  if (holder !== undefined) {
    const row = liveJobRow(s, holder.seq);
    if (row === -1) return hasFinished(formatJobId(holder.createdMs, holder.seq), "unique_key");
    // A job keeps its key when it is moved, even to a queue that the caller cannot access.
    if (visibleJobRow(s, s.tenant, holder.seq) === row) return row;
  }
  const message = `No unfinished job in queue ${quoted(queueName)} has the unique key ${quoted(uniqueKey)}. Enqueue the job before you send it a signal.`;
  return refuse("NOT_FOUND", message, { field: "unique_key" });
}

function hasFinished(id: string, field: string): Refusal {
  return refuse("WRONG_STATE", `Job "${id}" has finished, so it cannot receive signals.`, { field });
}

export function journalFull(s: State, row: number, field: string): Refusal {
  const message = `The steps of job "${s.jobId(row)}" would exceed ${limits.stepsBytesMax} bytes. Send a shorter value.`;
  return refuse("QUOTA_EXCEEDED", message, { field });
}
