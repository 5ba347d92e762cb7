// Builds the rows of a job's timeline from its finished iterations, its steps and the steps of its children.
import type { Iteration } from "@corvo/gen/corvo/v1/agent_pb.js";
import { StepKind, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { describeError } from "../../api/errors.js";
import { summaryOf } from "../../words/approval-request.js";
import {
  countsText,
  groupStatus,
  isOpen,
  leavesOf,
  nestSteps,
  outcomeText,
  type Status,
  type StepNode,
  statusOf,
} from "../../words/steps.js";
import { msOf } from "../../words/time.js";
import type { Span } from "../../words/time-scale.js";
import type { Segment } from "../../words/timeline.js";
import type { ChildSteps } from "./use-steps.js";

/** A row shows a step, a group of steps, or an iteration. */
export interface Row extends Span {
  key: string;
  jobId: string;
  name: string;
  /** The name without that of the enclosing group. */
  label: string;
  depth: number;
  status: Status;
  costUsd: number;
  outcome(nowMs: number): string;
  step?: StepRecord;
  iteration?: Iteration;
  /** The rows that appear when this row is expanded. Undefined if it cannot be expanded. */
  children?: Row[];
}

export const stepKey = (jobId: string, name: string): string => `step ${jobId} ${name}`;

/** Returns one row for each step, with the rows of its branches or its child job nested inside. */
export function nodeRows(jobId: string, nodes: readonly StepNode[], childSteps: ChildSteps, depth = 0): Row[] {
  return nodes.map((node) => {
    const row = stepRow(jobId, node.step, childSteps, depth);
    if (node.members.length === 0) return row;
    const steps = leavesOf(node);
    const members = nodeRows(jobId, node.members, childSteps, depth + 1);
    return {
      ...row,
      children: members.map((member) => ({ ...member, label: member.name.slice(row.name.length + 1) })),
      status: groupStatus(steps),
      toMs: steps.some(isOpen) ? undefined : Math.max(...members.map(({ toMs = 0 }) => toMs)),
      costUsd: costOf(members),
      outcome: () => countsText(steps),
    };
  });
}

export const costOf = (rows: readonly Row[]): number => rows.reduce((sum, { costUsd }) => sum + costUsd, 0);

function stepRow(jobId: string, step: StepRecord, childSteps: ChildSteps, depth: number): Row {
  const loaded = childSteps.get(step.childJobId);
  const nested = loaded instanceof Error ? undefined : loaded;
  const remark =
    loaded instanceof Error ? `${describeError(loaded).title} ` : nested?.length === 0 ? "(no steps) " : "";
  return {
    key: stepKey(jobId, step.name),
    jobId,
    name: step.name,
    label: step.name,
    depth,
    step,
    status: statusOf(step),
    fromMs: msOf(step.startedAt) ?? 0,
    toMs: msOf(step.finishedAt),
    isWork: step.kind === StepKind.RUN && !step.deadline,
    costUsd: step.usage?.costUsd ?? 0,
    outcome: (nowMs) => remark + outcomeText(step, nowMs),
    children: step.childJobId ? nodeRows(step.childJobId, nestSteps(nested ?? []), childSteps, depth + 1) : undefined,
  };
}

/** An iteration only records when it finished, so its start comes from the job's events if they are available. */
export function iterationRows(jobId: string, iterations: readonly Iteration[], segments: readonly Segment[]): Row[] {
  return iterations.map((iteration, i) => {
    const toMs = msOf(iteration.createdAt) ?? 0;
    const name = `Iteration ${iteration.iteration}`;
    const attempt = segments.find((each) => each.kind === "run" && Math.abs((each.toMs ?? 0) - toMs) < 1);
    return {
      key: `iteration ${iteration.id}`,
      jobId,
      name,
      label: name,
      depth: 0,
      iteration,
      status: iteration.status === "hold" ? { state: "held", word: "held" } : { state: "completed", word: "completed" },
      fromMs: attempt?.fromMs ?? msOf(iterations[i - 1]?.createdAt) ?? toMs,
      toMs,
      isWork: attempt !== undefined,
      costUsd: iteration.costUsd,
      outcome: () => iterationText(iteration),
    };
  });
}

function iterationText({ status, holdReason, resultJson, checkpointJson }: Iteration): string {
  if (status === "hold") return holdReason === "" ? "held" : `held: ${holdReason}`;
  // Agents often describe their work in the result or the checkpoint.
  return summaryOf(resultJson) || summaryOf(checkpointJson) || (status === "done" ? "finished" : "continued");
}

/** Lists rows in display order, including the children of the rows that are expanded. */
export function flatten(rows: readonly Row[], isExpanded: (row: Row) => boolean): Row[] {
  return rows.flatMap((row) => (row.children && isExpanded(row) ? [row, ...flatten(row.children, isExpanded)] : row));
}
