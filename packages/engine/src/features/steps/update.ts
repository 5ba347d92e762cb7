// Reads one job's update from a `WriteSteps` request, and checks it. An update that passes can be applied as a whole.

import {
  StepFinishReader,
  StepStartReader,
  type StepUpdateReader,
  type StepWaitReader,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { newValueRefusal, readDocument } from "../../core/document.js";
import { dataRefusal } from "../../core/memory.js";
import { nanosOf } from "../../core/money.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { payersOf } from "../../lifecycle/ancestors.js";
import { budgetsOfPayer, tagBudgets } from "../budgets/budgets.js";
import { reservedByJob } from "../budgets/reservations.js";
import { emptyUsage, readUsage, type Usage } from "../budgets/usage.js";
import { jobsRefusal } from "./children.js";
import { deadlockRefusal } from "./deadlocks.js";
import { findStep, readStep, type StepFields, timestampMs } from "./records.js";
import { countedSize, excessOf, listenerSize } from "./room.js";
import { findRun, type Run } from "./tables.js";

/** A `StepFinish`. It has a `result`, which may be empty, unless the function has failed or snoozed. */
export interface Finish {
  name: string;
  run: number;
  result?: Uint8Array;
  error?: string;
  discard?: boolean;
  retryAfterMs?: number;
  /** A report of no usage is `emptyUsage` itself. */
  usage?: Usage;
  costUnknown?: boolean;
}

/** A `StepStart`, and its position in the update. */
export interface Start {
  name: string;
  position: number;
  /** The fields that go into the record of any kind of step. */
  common: StepFields & { kind: StepKind };
  /** About what the step will count towards `limits.stepsBytesMax`. */
  size: number;
  maxAttempts: number;
  reserveNanos: number;
  irreversible: boolean;
  detached: boolean;
  attached: boolean;
  /** This and `child` are encoded `EnqueueRequest` messages. */
  undo?: Uint8Array;
  child?: Uint8Array;
  wait?: Wait;
}

/** A `StepWait`. */
interface Wait {
  signals: string[];
  children: string[];
  question: string;
  deadlineMs: number;
  undoSteps: string[];
  keepSteps: string[];
  skippedStep: string;
  skipReason: string;
}

const finishReader = new StepFinishReader();
const startReader = new StepStartReader();

export function readFinishes({ buf, finishCount, finishStart, finishEnd }: StepUpdateReader): Finish[] {
  const finishes: Finish[] = [];
  for (let i = 0; i < finishCount; i++) {
    const r = finishReader.read(buf, finishStart[i], finishEnd[i]);
    finishes.push({
      name: textOf(buf, r.nameStart, r.nameEnd),
      run: r.run,
      result: r.hasError || r.hasRetryAfterMs ? undefined : buf.subarray(r.resultJsonStart, r.resultJsonEnd),
      error: r.hasError ? textOf(buf, r.errorStart, r.errorEnd) : undefined,
      discard: Boolean(r.discard),
      retryAfterMs: r.hasRetryAfterMs ? Math.min(Math.max(0, r.retryAfterMs), limits.delayMsMax) : undefined,
      usage: r.hasUsage ? (readUsage(buf.subarray(r.usageStart, r.usageEnd)) ?? emptyUsage) : undefined,
      costUnknown: Boolean(r.costUnknown),
    });
  }
  return finishes;
}

/** The size of a record's times, versions and IDs. */
const recordOverhead = 100;

export function readStarts(s: State, { buf, startCount, startStart, startEnd }: StepUpdateReader): Start[] {
  const starts: Start[] = [];
  for (let position = 0; position < startCount; position++) {
    const r = startReader.read(buf, startStart[position], startEnd[position]);
    const { kind, concurrency, maxAttempts } = r;
    const branch = buf.subarray(r.branchStart, r.branchEnd);
    const fingerprint = buf.subarray(r.fingerprintStart, r.fingerprintEnd);
    const fingerprintFields = s.level >= 2 ? buf.subarray(r.fingerprintFieldsStart, r.fingerprintFieldsEnd) : undefined;
    const isWait = kind === StepKind.WAIT || kind === StepKind.QUESTION || kind === StepKind.SLEEP;
    const wait = isWait ? readWait(s, r.wait) : undefined;
    const listeners = wait ? wait.signals.length + wait.children.length : 0;
    starts.push({
      name: textOf(buf, r.nameStart, r.nameEnd),
      position,
      common: { kind, branch, fingerprint, fingerprintFields, concurrency },
      size: recordOverhead + r.end - r.start - (r.childEnd - r.childStart) + listeners * listenerSize,
      maxAttempts,
      reserveNanos: r.reserveUsd > 0 ? Math.max(1, nanosOf(r.reserveUsd)) : 0,
      irreversible: Boolean(r.irreversible),
      detached: Boolean(r.detached),
      attached: Boolean(r.attached) && s.level >= 2,
      undo: r.hasUndo && kind === StepKind.RUN ? buf.subarray(r.undoStart, r.undoEnd) : undefined,
      child: kind === StepKind.CALL || kind === StepKind.START ? buf.subarray(r.childStart, r.childEnd) : undefined,
      wait,
    });
  }
  return starts;
}

function readWait(s: State, r: StepWaitReader): Wait {
  const deadlineMs = r.hasDeadline
    ? timestampMs(r.deadline)
    : s.logTimeMs + (r.hasTimeoutMs ? r.timeoutMs : limits.stepWaitMsMax);
  return {
    signals: r.signals,
    children: r.children,
    question: r.question,
    deadlineMs: Math.max(0, deadlineMs),
    undoSteps: r.undoSteps,
    keepSteps: r.keepSteps,
    skippedStep: r.skippedStep,
    skipReason: r.skipReason,
  };
}

function ofStep(name: string, field: string, refusal: Refusal): Refusal {
  return { ...refusal, message: `Step ${quoted(name)}: ${refusal.message}`, field };
}

/** Returns why a job cannot record these ends of functions and these starts. */
export function updateRefusal(
  s: State,
  row: number,
  finishes: Finish[],
  starts: Start[],
  furtherSteps: number,
): Refusal | undefined {
  const run = findRun(s, row);
  const size = { results: 0, others: 0 };
  for (const [i, { name, run: number, result, error }] of finishes.entries()) {
    const step = findStep(run, name);
    if (step?.kind !== StepKind.RUN || number > readStep(step).runs)
      return ofStep(
        name,
        `finish[${i}]`,
        refuse("INVALID_VALUE", "the server has not said to run it. Start it first."),
      );
    if (!step.isRunning) continue;
    size.results += countedSize(s, result?.length ?? 0);
    size.others += countedSize(s, error?.length ?? 0);
    // An error always fits, so that a function can use up its attempts.
    const refusal = result?.length
      ? (sizeRefusal(s, run, size) ?? newValueRefusal(s, row, "finish", result.length))
      : undefined;
    if (refusal !== undefined) return ofStep(name, `finish[${i}].result_json`, refusal);
  }
  const added = new Map<string, Start>();
  const withJobs: Start[] = [];
  for (const start of starts) {
    // Validation has checked this too, but a child could not report to a step without a name.
    if (start.name === "")
      return refuse("REQUIRED", "A step needs a name.", { field: `start[${start.position}].name` });
    const known = findStep(run, start.name);
    if (known?.kind === StepKind.RUN && start.undo && readStep(known).runs === 0) withJobs.push(start);
    if (known !== undefined || added.has(start.name)) continue;
    size.others += start.size;
    const refusal =
      countRefusal(s, row, added.size + 1 + furtherSteps) ??
      sizeRefusal(s, run, size) ??
      waitRefusal(s, run, start, added);
    if (refusal !== undefined) return ofStep(start.name, `start[${start.position}]`, refusal);
    added.set(start.name, start);
    if (start.child ?? start.undo) withJobs.push(start);
  }
  return (
    // From level 2, a job without memory is told to stop instead. See `memory.ts`.
    (s.level < 2 && size.results + size.others > 0 ? dataRefusal(s, row, "steps") : undefined) ??
    budgetWorkRefusal(s, row, finishes, starts) ??
    jobsRefusal(s, row, withJobs) ??
    deadlockRefusal(s, row, [...added.values()])
  );
}

/** A step has at most one undo of its own, so only the undos that children have handed over can exceed the limit. */
function countRefusal(s: State, row: number, added: number): Refusal | undefined {
  const recorded = Math.max(findRun(s, row)?.journal.steps ?? 0, readDocument(s, row).undoCount);
  if (recorded + added <= limits.stepsMax) return undefined;
  const message = `a job can have at most ${limits.stepsMax} steps, and as many undos. Move some of the work to child jobs, or continue in a new iteration.`;
  return refuse("TOO_LARGE", message);
}

function sizeRefusal(s: State, run: Run | undefined, added: { results: number; others: number }): Refusal | undefined {
  const excess = excessOf(s, run, added.results, added.others);
  if (excess === undefined) return undefined;
  const message = `the job's steps would ${excess}. Store large results elsewhere, and return references to them.`;
  return refuse("TOO_LARGE", message);
}

function waitRefusal(s: State, run: Run | undefined, { wait }: Start, added: Map<string, Start>): Refusal | undefined {
  if (wait === undefined) return undefined;
  if (wait.deadlineMs > s.logTimeMs + limits.stepWaitMsMax)
    return refuse("TOO_LARGE", "its deadline is more than 366 days away. Use an earlier deadline.");
  const recordOf = (name: string) => findStep(run, name)?.load();
  const notFailed = [...wait.undoSteps, ...wait.keepSteps].find((name) => recordOf(name)?.state !== StepState.FAILED);
  if (notFailed !== undefined)
    return refuse("INVALID_VALUE", `only a failed step can be undone or kept, and ${quoted(notFailed)} is not one.`);
  if (wait.skippedStep !== "" && !recordOf(wait.skippedStep)?.skippable)
    return refuse("INVALID_VALUE", `it skips ${quoted(wait.skippedStep)}, which is not a "skippable" wait.`);
  const unknown = wait.children.find(
    (name) => (added.get(name)?.common ?? findStep(run, name))?.kind !== StepKind.START,
  );
  if (unknown === undefined) return undefined;
  return refuse(
    "INVALID_VALUE",
    `it waits for the child of ${quoted(unknown)}, which is no "start" step. Start that child first.`,
  );
}

/** Each function with a cost visits the job's ancestors and all budgets of their tags, and an update cannot stop halfway. */
function budgetWorkRefusal(s: State, row: number, finishes: Finish[], starts: Start[]): Refusal | undefined {
  if (Math.max(finishes.length, starts.length) <= 100) return undefined;
  const charged = reservedByJob(s, row) > 0 ? finishes : finishes.filter(({ usage }) => usage);
  const count = charged.length + starts.filter(({ reserveNanos }) => reserveNanos > 0).length;
  const payers = payersOf(s, row);
  const budgets = payers.flatMap((one) => (one.row === -1 ? budgetsOfPayer(s, one) : tagBudgets(s, one.row))).length;
  if (count <= 100 || (count * budgets <= 100_000 && count * (payers.length - 1) ** 2 <= 10_000)) return undefined;
  const message =
    "The job has too many budgets or ancestors to charge this many steps at once. Run at most 100 of them at a time.";
  return refuse("TOO_LARGE", message, { field: "start" });
}
