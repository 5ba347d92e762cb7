// Interprets a job's step records: how to describe each step, which steps belong together, and which follow which.
import { StepKind, type StepRecord, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { ifHidden } from "./hidden.js";
import { count, exact } from "./numbers.js";
import type { StateName } from "./states.js";
import { clock, msOf } from "./time.js";
import { firstLine, payloadText } from "./why.js";

export const isOpen = (step: StepRecord): boolean => step.state === StepState.OPEN;
export const isFailed = (step: StepRecord): boolean => step.state === StepState.FAILED;
export const isGroup = (step: StepRecord): boolean => step.kind === StepKind.GROUP;
const isWait = ({ kind }: StepRecord): boolean =>
  kind === StepKind.WAIT || kind === StepKind.QUESTION || kind === StepKind.SLEEP;
const isOpenQuestion = (step: StepRecord): boolean => isOpen(step) && step.question !== "";

const kindWords = {
  [StepKind.UNSPECIFIED]: "step",
  [StepKind.RUN]: "function",
  [StepKind.WAIT]: "wait",
  [StepKind.CALL]: "child job",
  [StepKind.QUESTION]: "question",
  [StepKind.SLEEP]: "sleep",
  [StepKind.START]: "start of a child job",
  [StepKind.GROUP]: "group",
  [StepKind.PATCH]: "patch",
} as const;

export const kindOf = ({ kind }: StepRecord) => kindWords[kind];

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
    return { state: kind === "question" ? "held" : "waiting", word: kind === "sleep" ? "sleeping" : "waiting" };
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
  if (kind === "function") return step.error === "" ? "running a step" : `retrying after: ${firstLine(step.error)}`;
  if (kind === "child job") return "waiting for a child job";
  if (kind === "question") return "waiting for an answer";
  if (kind === "sleep") return `sleeping until ${clock(deadlineOf(step) ?? nowMs, nowMs)}`;
  if (step.undoSteps.length > 0) return `undoing ${namesText(step.undoSteps)}`;
  const causes = [
    ...step.signals.map((name) => `the signal “${name}”`),
    ...step.children.map((name) => `the step “${name}”`),
  ];
  return `waiting for ${causes.slice(0, 3).join(" or ")}${causes.length > 3 ? ` or ${causes.length - 3} more` : ""}`;
}

const namesText = ([first, ...others]: readonly string[]): string =>
  `“${first}”${others.length > 0 ? ` and ${exact(others.length)} more` : ""}`;

/** Says in one line what a step is waiting for, or how it finished. */
export function outcomeText(step: StepRecord, nowMs: number): string {
  const isSleep = kindOf(step) === "sleep";
  if (isOpen(step)) {
    const deadlineMs = isWait(step) && !isSleep && deadlineOf(step);
    return `${waitText(step, nowMs)}${deadlineMs ? ` until ${clock(deadlineMs, nowMs, { seconds: false })}` : ""}`;
  }
  const { word } = statusOf(step);
  if (step.actor || step.note) return `${word}${step.actor && ` by ${step.actor}`}${step.note && `: ${step.note}`}`;
  if (word === "failed") return firstLine(step.error);
  if (step.child) return `“${step.child}” finished first`;
  if (step.skipReason) return `skipped “${step.signal}”: ${firstLine(step.skipReason)}`;
  const result = ifHidden(step, "result") ?? payloadText(step.resultJson);
  if (step.signal) return `received “${step.signal}”: ${result}`;
  if (word !== "completed") return word;
  if (step.undoSteps.length > 0) return `undid ${namesText(step.undoSteps)}`;
  if (step.keepSteps.length > 0) return `kept ${namesText(step.keepSteps)}`;
  return isSleep ? "slept" : result;
}

/** A step, with the steps of its branches if it is a group. */
export interface StepNode {
  step: StepRecord;
  /** The steps of one branch stay together, in the order of their starts. */
  members: StepNode[];
}

/** Nests steps in their groups. A branch is named `GROUP/KEY/`, and the calls of a `callAll` are named `GROUP/INDEX`. */
export function nestSteps(steps: readonly StepRecord[]): StepNode[] {
  const top: StepNode[] = [];
  const groups = new Map<string, StepNode>();
  for (const step of steps) {
    const node = { step, members: [] };
    const group = groups.get(step.name.replace(/\/[^/]*$/, "")) ?? groups.get(step.branch.replace(/\/[^/]*\/$/, ""));
    (group?.members ?? top).push(node);
    if (isGroup(step)) groups.set(step.name, node);
  }
  for (const group of groups.values()) group.members = branchesOf(group).flat();
  return top;
}

/** Splits a group into the sequences that run side by side. Each call of a `callAll` is one of them. */
function branchesOf({ step: group, members }: StepNode): StepNode[][] {
  const branches = new Map<string, StepNode[]>();
  for (const member of members) {
    const key = member.step.branch === group.branch ? member.step.name : member.step.branch;
    if (branches.has(key)) branches.get(key)!.push(member);
    else branches.set(key, [member]);
  }
  return [...branches.values()];
}

/** Returns a step itself, or all steps that a group contains at any depth. */
export const leavesOf = ({ step, members }: StepNode): StepRecord[] =>
  members.length === 0 ? [step] : members.flatMap(leavesOf);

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

/** A group with more branches than this is drawn as one node. */
const branchesDrawnMax = 6;

/** Lists the steps that the graph draws, each with the names of the steps that its branch has waited for. */
export function predecessorsOf(nodes: readonly StepNode[]): Map<string, string[]> {
  const predecessors = new Map<string, string[]>();
  const walk = (branch: readonly StepNode[], start: string[]): string[] => {
    let latest = start;
    for (const node of branch) {
      const { name } = node.step;
      predecessors.set(name, latest);
      const branches = branchesOf(node);
      const isDrawn = branches.length > 0 && branches.length <= branchesDrawnMax;
      latest = isDrawn ? branches.flatMap((each) => walk(each, [name])) : [name];
    }
    return latest;
  };
  walk(nodes, []);
  return predecessors;
}
