// What a child gets from its parent in the model. Random programs stay far below the length at which a lineage is cut.

import { addJob } from "./add.js";
import { joinFamily } from "./ancestors.js";
import { maxCostOf, tagTargets } from "./budgets.js";
import type { ChainJob, NewJob } from "./command.js";
import { type Job, priorityOf, type State } from "./state.js";

/** The ancestors of a child, and the queues, tags and maximum cost that they had when they added their children. */
export interface Lineage {
  ancestors: Job[];
  queues: string[];
  tags: string[];
  maxCostNanos: number;
}

const isChildOf = (parent: Job, { parentId }: NewJob): boolean => !parentId || parentId === parent.id;
const hasTags = ({ tags }: Job): boolean => tags.startsWith("{") && tags !== "{}";

/** Reports whether a child's tags cannot be added to its parent's. */
export function hasBadTags(parent: Job, child: NewJob): boolean {
  return isChildOf(parent, child) && hasTags(parent) && child.tags?.startsWith("[") === true;
}

export function withInheritance(parent: Job, child: NewJob): NewJob {
  if (!isChildOf(parent, child)) return child;
  const inStep = (step: ChainJob): ChainJob => {
    const options = { ...inherited(parent, step.options ?? {}), tags: step.options?.tags };
    return Object.values(options).some(Boolean) ? { ...step, options: { ...step.options, ...options } } : step;
  };
  const chain = child.chain && {
    ...child.chain,
    steps: child.chain.steps.map((step, i) => (i === 0 ? step : inStep(step))),
    onFailure: child.chain.onFailure && inStep(child.chain.onFailure),
    onExit: child.chain.onExit && inStep(child.chain.onExit),
  };
  return { ...child, ...inherited(parent, child), parentId: parent.id, chain };
}

/** Returns the tags of a job's child, or of the job that follows it in a chain. */
export function inheritedTags(from: Job, own: string | undefined): string | undefined {
  return hasTags(from) ? JSON.stringify({ ...JSON.parse(from.tags), ...JSON.parse(own || "{}") }) : own;
}

function inherited(parent: Job, own: Pick<NewJob, "priority" | "tags" | "flow">): typeof own {
  const group = own.flow?.group || parent.flow?.group;
  return {
    priority: own.priority || (parent.priority === priorityOf("normal") ? "" : parent.priorityText),
    tags: inheritedTags(parent, own.tags),
    flow: group ? { limits: [], ...own.flow, group } : own.flow,
  };
}

export function addChild(state: State, parent: Job, child: NewJob): ReturnType<typeof addJob> {
  const added = addJob(state, withInheritance(parent, child));
  if (!isChildOf(parent, child) || (added.status !== "pending" && added.status !== "scheduled")) return added;
  const job = state.jobs.get(added.jobId)!;
  setLineage(state, job, {
    ancestors: [...(parent.lineage?.ancestors ?? []), parent],
    queues: [...(parent.lineage?.queues ?? []), parent.queue],
    tags: [...(parent.lineage?.tags ?? []), ...tagTargets(parent)],
    maxCostNanos: maxCostOf(parent),
  });
  return added;
}

export function setLineage(state: State, job: Job, lineage: Lineage | undefined, endedMs?: number): void {
  job.lineage = lineage;
  joinFamily(state, job, endedMs);
}
