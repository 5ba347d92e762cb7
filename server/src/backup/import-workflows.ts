// Decides which jobs an import must skip because another job is not imported. For example, a workflow cannot continue
// without all of its unfinished children, and a job in a sequence would run out of order if an earlier job were
// missing.
import type { ExportedWorkflow } from "@corvo/gen/corvo/internal/v1/export_pb.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";

/**
 * Describes how a job in the imported file relates to other jobs: its parent, its children, its dependencies, and the
 * sequence in which it must run.
 */
export interface Ties {
  /** The job's location in the imported file, such as `jobs[7]`. */
  readonly field: string;
  readonly id: string;
  readonly parentId: string;
  readonly parentStep: string;
  readonly isDetached: boolean;
  /**
   * The IDs of the child jobs that this job's workflow has started and is still waiting for, keyed by the name of the
   * step that started each child.
   */
  readonly children: ReadonlyMap<string, string> | undefined;
  readonly dependencies: readonly string[];
  readonly sequence: string | undefined;
  readonly position: number;
  /**
   * Whether the job is imported. It is `filtered` if the job's state is not among those that the caller chose, and
   * `unfit` if the job cannot be imported.
   */
  readonly fate: "imported" | "filtered" | "unfit";
}

/** The reason why the import skips a job. Each value also identifies the warning that reports the reason. */
export type Omission = "withoutChild" | "withoutParent" | "withoutEarlier" | "withoutDependency";

export function childrenOf(workflow: ExportedWorkflow | undefined): Map<string, string> | undefined {
  const calls = workflow?.steps.filter(({ kind, state }) => kind === StepKind.CALL && state === StepState.OPEN) ?? [];
  return calls.length === 0 ? undefined : new Map(calls.map(({ name, childJobId }) => [name, childJobId]));
}

/**
 * Reports whether a function with a single attempt may have been running when the job was exported. Other functions
 * simply run again with the same key, but this one must not run twice. `attemptsOfJob` is the default for its steps.
 */
export function mayRepeatSingleAttempt(
  workflow: ExportedWorkflow | undefined,
  attemptsOfJob: number | undefined,
): boolean {
  const running = workflow?.steps.filter(({ kind, state }) => kind === StepKind.RUN && state === StepState.OPEN) ?? [];
  return running.some(({ maxAttempts }) => (maxAttempts || (attemptsOfJob ?? Infinity)) <= 1);
}

/**
 * Returns the jobs that must be skipped and the reason for each, keyed by their location in the file. `jobs` lists the
 * unfinished jobs that are related to other jobs. `isAddedAfter` reports whether the import enqueues a child after its
 * parent.
 */
export function findOmissions(
  jobs: readonly Ties[],
  isAddedAfter: (child: Ties, parent: Ties) => boolean,
): Map<string, Omission> {
  const byId = new Map(jobs.map((job) => [job.id, job]));
  const omissions = new Map<string, Omission>();
  /** Maps each job to the jobs that must be skipped if it is not imported, along with the reason to report. */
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
    // A job is skipped if one of its dependencies cannot be imported. However, the job is kept if the dependency was
    // merely left out by the caller's filter on job states, because the dependency may still exist on this server.
    for (const other of job.dependencies.map((id) => byId.get(id)))
      if (other !== undefined && other.fate !== "filtered") need(job, other, "withoutDependency");
    if (job.sequence === undefined) continue;
    if (lastOfSequence.has(job.sequence)) need(job, lastOfSequence.get(job.sequence), "withoutEarlier");
    lastOfSequence.set(job.sequence, job);
  }
  // `omit` appends to `missing` during this loop, so jobs that need a skipped job indirectly are skipped too.
  for (const job of missing) for (const [other, why] of needers.get(job) ?? []) omit(other, why);
  return omissions;
}
