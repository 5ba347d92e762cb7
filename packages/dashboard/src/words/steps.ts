// Interprets a job's step records: how to describe each step, which steps belong together, and which follow which.
import { StepKind, type StepRecord, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { count, exact } from "./numbers.js";
import type { StateName } from "./states.js";
import { clock, msOf } from "./time.js";
import { firstLine, payloadText } from "./why.js";

export const isOpen = (step: StepRecord): boolean => step.state === StepState.OPEN;
export const isFailed = (step: StepRecord): boolean => step.state === StepState.FAILED;
const isWait = ({ kind }: StepRecord): boolean =>
  kind === StepKind.WAIT || kind === StepKind.QUESTION || kind === StepKind.SLEEP;
const isOpenQuestion = (step: StepRecord): boolean => isOpen(step) && step.question !== "";

/** Returns the step's kind as the handler's author thinks of it. The server stores the last three as waits. */
export function kindOf(step: StepRecord): "function" | "child job" | "question" | "race" | "signal" | "sleep" {
  if (step.question !== "") return "question";
  if (!isWait(step)) return step.kind === StepKind.CALL ? "child job" : "function";
  if (step.children.length > 0) return "race";
  return step.signals.length > 0 ? "signal" : "sleep";
}

/** A word for a step's state, and the job state whose colour and icon go with it. */
export interface Status {
  state: StateName;
  word: string;
}

export function statusOf(step: StepRecord): Status {
  const kind = kindOf(step);
  if (step.reason === FailureReason.TIMED_OUT) return { state: "cancelled", word: "timed out" };
  if (step.reason === FailureReason.REJECTED) return { state: "cancelled", word: "rejected" };
  if (isFailed(step)) return { state: "dead", word: "failed" };
  if (step.state === StepState.CANCELLED) return { state: "cancelled", word: "cancelled" };
  if (isOpen(step)) {
    if (!isWait(step)) return { state: "active", word: "in progress" };
    return { state: kind === "question" ? "held" : "scheduled", word: kind === "sleep" ? "sleeping" : "waiting" };
  }
  return { state: "completed", word: kind === "question" ? "approved" : "completed" };
}

const yearMs = 365.5 * 86_400_000;

/** Returns a wait's deadline. A wait without a timeout gets 366 days from the server, which counts as no deadline. */
export function deadlineOf(step: StepRecord): number | undefined {
  const deadlineMs = msOf(step.deadline);
  return kindOf(step) === "sleep" ? deadlineMs : explicitDeadline(msOf(step.startedAt), deadlineMs);
}

/** Returns `deadlineMs`, unless it is the server's default for a wait that started at `startedMs`. */
export function explicitDeadline(startedMs = 0, deadlineMs = Number.POSITIVE_INFINITY): number | undefined {
  return deadlineMs - startedMs < yearMs ? deadlineMs : undefined;
}

/** Completes the sentence "This job is …" for an open step. */
export function waitText(step: StepRecord, nowMs: number): string {
  const kind = kindOf(step);
  if (kind === "function") return step.reservedUsd > 0 || step.error === "" ? "running a step" : "retrying a step";
  if (kind === "child job") return "waiting for a child job";
  if (kind === "question") return "waiting for an answer";
  if (kind === "sleep") return `sleeping until ${clock(deadlineOf(step) ?? nowMs, nowMs)}`;
  const causes = [
    ...step.signals.map((name) => `the signal “${name}”`),
    ...step.children.map((name) => `the step “${name}”`),
  ];
  return `waiting for ${causes.slice(0, 3).join(" or ")}${causes.length > 3 ? ` or ${causes.length - 3} more` : ""}`;
}

/** Says in one line what a step is waiting for, or how it finished. */
export function outcomeText(step: StepRecord, nowMs: number): string {
  const isSleep = kindOf(step) === "sleep";
  if (isOpen(step)) {
    const deadlineMs = isSleep ? undefined : deadlineOf(step);
    return `${waitText(step, nowMs)}${deadlineMs ? ` until ${clock(deadlineMs, nowMs, { seconds: false })}` : ""}`;
  }
  const { word } = statusOf(step);
  if (step.actor || step.note) return `${word}${step.actor && ` by ${step.actor}`}${step.note && `: ${step.note}`}`;
  if (isFailed(step)) return firstLine(step.error);
  if (step.child) return `“${step.child}” finished first`;
  if (step.signal) return `received “${step.signal}”: ${payloadText(step.resultJson)}`;
  if (word !== "completed") return word;
  return isSleep ? "slept" : payloadText(step.resultJson);
}

/** A single step, or all the child jobs of one `callAll`. */
export interface StepGroup {
  name: string;
  steps: StepRecord[];
}

/** Combines child jobs that were started together and are named `name/0`, `name/1` and so on. */
export function groupSteps(steps: readonly StepRecord[]): StepGroup[] {
  const groups = new Map<string | StepRecord, StepGroup>();
  for (const step of steps) {
    const prefix = step.kind === StepKind.CALL ? /^(.+)\/\d+$/s.exec(step.name)?.[1] : undefined;
    const key = prefix === undefined ? step : prefix;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, { name: step.name, steps: [step] });
    else {
      group.name = prefix!;
      group.steps.push(step);
    }
  }
  return [...groups.values()];
}

/** Returns the status of the step that most needs attention. */
export function groupStatus(steps: readonly StepRecord[]): Status {
  const cancelled = steps.find(({ state }) => state === StepState.CANCELLED);
  return statusOf(steps.find(isFailed) ?? steps.find(isOpen) ?? cancelled ?? steps[0]);
}

/** Counts steps by their state, like `7 of 10 completed, 1 failed`. */
export function countsText(steps: readonly StepRecord[]): string {
  const completed = steps.filter(({ state }) => state === StepState.COMPLETED).length;
  const failed = steps.filter(isFailed).length;
  return `${exact(completed)} of ${exact(steps.length)} completed${failed > 0 ? `, ${exact(failed)} failed` : ""}`;
}

/** Completes the sentence "This job is …" for all that a suspended job is waiting for. */
export function suspensionText(open: readonly StepRecord[], nowMs: number): string {
  const waits = open.filter(isWait);
  const main = waits.find(isOpenQuestion) ?? waits[0];
  if (main === undefined) return `waiting for ${count(open.length, "child job")}`;
  const others = open.filter((step) => step !== main && !main.children.includes(step.name)).length;
  return `${waitText(main, nowMs)}${others > 0 ? `, and has ${count(others, "other open step")}` : ""}`;
}

/** Returns the version up to which a step follows others. */
const positionOf = (step: StepRecord): number => step.createdVersion - 1;

/** Returns true if `earlier` had finished when `later` started. */
const follows = (later: StepRecord, earlier: StepRecord): boolean =>
  earlier.finishedVersion > 0 && earlier.finishedVersion <= positionOf(later);

/** Two wide layers of parallel steps would otherwise have an edge between every pair. */
const predecessorsMax = 6;

/** Returns for each group the indexes of the groups that it directly follows or waits for. */
export function predecessorsOf(groups: readonly StepGroup[]): number[][] {
  const lastSteps = groups.map(
    ({ steps }) => steps.find(isOpen) ?? steps.reduce((a, b) => (a.finishedVersion > b.finishedVersion ? a : b)),
  );
  const indexOf = new Map(groups.flatMap(({ steps }, index) => steps.map(({ name }) => [name, index] as const)));
  return lastSteps.map((step) => {
    if (step.children.length > 0) return [...new Set(step.children.flatMap((name) => indexOf.get(name) ?? []))];
    const earlier = lastSteps.filter((other) => follows(step, other));
    const indirectUpTo = Math.max(0, ...earlier.map(positionOf));
    return earlier
      .filter(({ finishedVersion }) => finishedVersion > indirectUpTo)
      .sort((a, b) => a.finishedVersion - b.finishedVersion)
      .slice(-predecessorsMax)
      .map(({ name }) => indexOf.get(name)!);
  });
}
