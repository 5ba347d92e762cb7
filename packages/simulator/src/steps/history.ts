// Follows every job and its step records in an engine, entry by entry. It checks the promises that concern a single
// record, and remembers what `promises.ts` needs of jobs that are gone.

import type { StepRecord } from "../model/command.js";
import { same } from "../model-check.js";
import type { WorkflowRecord } from "../plain.js";
import type { Subject } from "../subject.js";

/** A job as it was after the latest entry in which it existed. */
export interface SeenJob extends WorkflowRecord {
  steps: Map<string, StepRecord>;
  unreadSignals: readonly { name: string; late: boolean }[];
  cursor: string;
  /** The job whose step has started this one, unless it is detached. */
  parent?: SeenJob;
  /** Whether the job was deleted or purged. */
  isGone: boolean;
}

/** How an entry has changed a job. `before` is undefined for a new job. */
export interface Change {
  job: SeenJob;
  before?: SeenJob;
  hasContinued?: boolean;
}

export function isFinished({ state, isGone }: SeenJob): boolean {
  return isGone || state === "completed" || state === "dead" || state === "cancelled";
}

export function assert(holds: unknown, breach: string): asserts holds {
  if (!holds) throw new Error(breach);
}

export class History {
  readonly jobs = new Map<string, SeenJob>();
  #eventSeq = 0;

  unfinished(): SeenJob[] {
    return [...this.jobs.values()].filter((job) => !isFinished(job));
  }

  /** Returns the children of a job's steps, except for detached ones. */
  childrenOf(job: SeenJob): SeenJob[] {
    return [...job.steps.values()].flatMap((step) => this.childOf(step) ?? []);
  }

  childOf({ kind, detached, childJobId }: StepRecord): SeenJob | undefined {
    return (kind === "call" || kind === "start") && !detached ? this.jobs.get(childJobId) : undefined;
  }

  /** Returns a job and its descendants, without the children of those that do not match. */
  familyOf(job: SeenJob, matches: (job: SeenJob) => boolean = () => true): SeenJob[] {
    return [job, ...(matches(job) ? this.childrenOf(job) : []).flatMap((child) => this.familyOf(child, matches))];
  }

  /** Reads the jobs that an entry may have changed. With `isThorough`, it reads all jobs and all their records. */
  update(subject: Subject, isThorough: boolean): Change[] {
    const events = subject.events(this.#eventSeq);
    this.#eventSeq = events.at(-1)?.seq ?? this.#eventSeq;
    const known = isThorough ? [...this.jobs.values()] : this.unfinished();
    const ids = new Set([...known.map(({ id }) => id), ...events.flatMap(({ jobId }) => jobId || [])]);
    const continued = events.filter(({ type }) => type === "continued").map(({ jobId }) => jobId);
    const changes = [...ids].flatMap((id) => this.#read(subject, id, isThorough) ?? []);
    for (const change of changes) change.hasContinued = continued.includes(change.job.id);
    for (const { job, before, hasContinued } of changes)
      if (before && before.steps !== job.steps && !hasContinued)
        for (const step of before.steps.values()) checkRecord(job.id, step, job.steps.get(step.name));
    for (const { job } of changes) for (const child of this.childrenOf(job)) child.parent ??= job;
    for (const { job, before } of changes) if (before && before.steps !== job.steps) this.#letGo(job, before);
    return changes;
  }

  /** Forgets the parent of the children that a job has detached when it completed or continued. */
  #letGo(job: SeenJob, before: SeenJob): void {
    const own = new Set(this.childrenOf(job));
    for (const child of this.childrenOf(before)) if (!own.has(child) && !child.cancelCause) child.parent = undefined;
  }

  #read(subject: Subject, id: string, isThorough: boolean): Change | undefined {
    const record = subject.workflow(id);
    const known = this.jobs.get(id);
    if (!known && !record) return undefined;
    const before = known && { ...known };
    const job = Object.assign(known ?? { steps: new Map(), cursor: "" }, record, { isGone: !record }) as SeenJob;
    this.jobs.set(id, job);
    if (job.isGone) return { job, before };
    const { steps, cursor, restarted, unreadSignals } = subject.steps(id, job.cursor);
    if (restarted || steps.length > 0) job.steps = new Map(restarted ? [] : job.steps);
    job.cursor = cursor;
    job.unreadSignals = unreadSignals;
    for (const step of steps) job.steps.set(step.name, step);
    if (!isThorough) return { job, before };
    const byName = (list: Iterable<StepRecord>) => [...list].sort((a, b) => (a.name < b.name ? -1 : 1));
    same(
      `cursors: all steps of ${id}, beside its changes`,
      byName(subject.steps(id, "").steps),
      byName(job.steps.values()),
    );
    return { job, before };
  }
}

function checkRecord(jobId: string, before: StepRecord, after: StepRecord | undefined): void {
  const step = `step ${before.name} of ${jobId}`;
  assert(after, `records: ${step} is lost`);
  assert(after.key === before.key, `keys: ${step} had the key ${before.key}, and now has ${after.key}`);
  assert(after.createdVersion === before.createdVersion, `records: ${step} has changed its place`);
  if (before.kind === "call") assert(after.childJobId === before.childJobId, `records: ${step} has a new child`);
  if (before.state !== "completed") return;
  const outcomeOf = ({ state, result, finishedVersion }: StepRecord) => ({ state, result, finishedVersion });
  same(`records: the outcome of ${step}, beside its earlier one`, outcomeOf(after), outcomeOf(before));
}
