// Decides which jobs of an import must be left out because of another job. A workflow can only continue with all of its
// unfinished children, and a sequence only keeps its order if no job overtakes one that was left out.
import type { ExportedWorkflow } from "@corvo/gen/corvo/internal/v1/export_pb.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";

/** How a job of the file is tied to others. */
export interface Ties {
  /** The job's place in the file. */
  readonly field: string;
  readonly id: string;
  readonly parentId: string;
  readonly parentStep: string;
  readonly isDetached: boolean;
  /** The IDs of the children of its open calls, by the names of the steps. */
  readonly children: ReadonlyMap<string, string> | undefined;
  readonly dependencies: readonly string[];
  readonly sequence: string | undefined;
  readonly position: number;
  /** `filtered` means that the job is not in one of the chosen states, and `unfit` that it cannot be imported. */
  readonly fate: "imported" | "filtered" | "unfit";
}

/** Why a job is left out. Each value is the name of a warning. */
export type Omission = "withoutChild" | "withoutParent" | "withoutEarlier" | "withoutDependency";

export function childrenOf(workflow: ExportedWorkflow | undefined): Map<string, string> | undefined {
  const calls = workflow?.steps.filter(({ kind, state }) => kind === StepKind.CALL && state === StepState.OPEN) ?? [];
  return calls.length === 0 ? undefined : new Map(calls.map(({ name, childJobId }) => [name, childJobId]));
}

/** Reports whether a step may have started without being recorded. It would run again, with a key that has the new job's ID. */
export function mayRepeatStep(workflow: ExportedWorkflow | undefined): boolean {
  return workflow !== undefined && !workflow.isBetweenSteps && workflow.steps.length + workflow.carryOvers.length > 0;
}

/**
 * Returns the jobs that must be left out, by their place in the file. `jobs` are the unfinished jobs that have ties, and
 * `isAddedAfter` says whether the import can add a child after its parent.
 */
export function findOmissions(
  jobs: readonly Ties[],
  isAddedAfter: (child: Ties, parent: Ties) => boolean,
): Map<string, Omission> {
  const byId = new Map(jobs.map((job) => [job.id, job]));
  const omissions = new Map<string, Omission>();
  /** For each job, the jobs that cannot do without it. */
  const needers = new Map<Ties, [Ties, Omission][]>();
  const missing = jobs.filter(({ fate }) => fate !== "imported");
  const omit = (job: Ties, why: Omission): void => {
    if (job.fate !== "imported" || omissions.has(job.field)) return;
    omissions.set(job.field, why);
    missing.push(job);
  };
  const need = (job: Ties, other: Ties | undefined, why: Omission): void => {
    if (other === undefined) omit(job, why);
    else if (needers.has(other)) needers.get(other)!.push([job, why]);
    else needers.set(other, [[job, why]]);
  };
  const lastOfSequence = new Map<string, Ties>();
  for (const job of jobs.toSorted((a, b) => a.position - b.position)) {
    for (const [step, id] of job.children ?? []) {
      const child = byId.get(id);
      const fits = child?.parentId === job.id && child.parentStep === step && isAddedAfter(child, job);
      need(job, fits ? child : undefined, "withoutChild");
    }
    const parent = byId.get(job.parentId);
    if (parent?.children?.get(job.parentStep) === job.id) need(job, parent, "withoutParent");
    else if (job.parentStep !== "" && !job.isDetached) omit(job, "withoutParent");
    // A dependency that the caller has filtered out may still exist on this server, so the job can wait for it.
    for (const other of job.dependencies.map((id) => byId.get(id)))
      if (other !== undefined && other.fate !== "filtered") need(job, other, "withoutDependency");
    if (job.sequence === undefined) continue;
    if (lastOfSequence.has(job.sequence)) need(job, lastOfSequence.get(job.sequence), "withoutEarlier");
    lastOfSequence.set(job.sequence, job);
  }
  // The list grows during the loop.
  for (const job of missing) for (const [other, why] of needers.get(job) ?? []) omit(other, why);
  return omissions;
}
