// Checks from commands and responses alone that callbacks, chain steps and dependent jobs run once, and not before
// their conditions are met.

import type { BatchCallback, Grant, NewJob } from "./model/command.js";

export class WorkflowInvariants {
  readonly #batches = new Map<string, { callback: BatchCallback; sealed: boolean; seen: boolean; members: string[] }>();
  readonly #dependsOn = new Map<string, readonly string[]>();
  readonly #completed = new Set<string>();
  /** The jobs that were retried after they had finished. The jobs that their first end triggered already exist. */
  readonly #again = new Set<string>();
  /** The most callbacks and steps that the server may add. `#seen` counts those that have appeared. */
  #due = 0;
  #seen = 0;

  batch(id: string, callback: BatchCallback, sealed: boolean): void {
    assert(!this.#batches.has(id), `batches: batch ${id} was created twice`);
    this.#batches.set(id, { callback, sealed: false, seen: false, members: [] });
    if (sealed) this.sealed(id);
  }

  sealed(id: string): void {
    const batch = this.#batches.get(id);
    assert(batch !== undefined, `batches: ${id} was sealed but never created`);
    if (!batch.sealed && batch.callback.callbackQueue) this.#due++;
    batch.sealed = true;
  }

  /** Records a job that a client added. `made` is the batch that its request created. */
  added(jobId: string, { batchId, dependsOn, ignoreMissingDependencies, chain }: NewJob, made?: string): void {
    // From the outside, it is not known which jobs were missing. The model checks that case.
    if (dependsOn && !ignoreMissingDependencies) this.#dependsOn.set(jobId, dependsOn);
    if (chain) this.#due += chain.steps.length - 1 + (chain.onFailure ? 1 : 0) + (chain.onExit ? 1 : 0);
    const joined = made ?? batchId;
    if (!joined) return;
    const batch = this.#batches.get(joined);
    assert(
      batch !== undefined && (joined === made || !batch.sealed),
      `batches: ${jobId} joined batch ${joined}, which is ${batch ? "sealed" : "none"}`,
    );
    batch.members.push(jobId);
  }

  /** A schedule added the job, with these relations. Undefined: the job was deleted, so they are unknown. */
  bySchedule(jobId: string, job: { batchId: string; chainConfig?: object } | undefined): void {
    // The job can start a chain of at most three steps with two handlers.
    if (!job || job.chainConfig) this.#due += 4;
    if (job?.batchId) this.#batches.get(job.batchId)?.members.push(jobId);
  }

  completed(jobId: string): void {
    this.#completed.add(jobId);
  }

  again(jobId: string): void {
    this.#again.add(jobId);
  }

  granted(jobId: string): void {
    for (const id of this.#dependsOn.get(jobId) ?? []) {
      assert(
        this.#completed.has(id),
        `dependencies: ${jobId} was leased, but its dependency ${id} was never completed`,
      );
    }
  }

  /** Checks a job that no client added, when it first appears. `leased` tells whether a job is certainly active. */
  follower(jobId: string, grant: Grant | undefined, leased: (jobId: string) => boolean): void {
    assert(
      ++this.#seen <= this.#due,
      `integrity: ${jobId} is there, and all ${this.#due} jobs that the server may have added are known`,
    );
    if (!grant) return;
    const payload = JSON.parse(grant.payload) as { previous_job_id?: string } | null;
    const before = payload?.previous_job_id;
    if (before?.startsWith("job_"))
      assert(
        this.#completed.has(before),
        `dependencies: ${jobId} was leased, but the previous step ${before} was never completed`,
      );
    const of = [...this.#batches.values()].filter(
      ({ callback, seen, sealed }) => sealed && !seen && (callback.callbackPayload || "{}") === grant.payload,
    );
    const done = of.find(({ members }) => !members.some((id) => leased(id) && !this.#again.has(id)));
    assert(
      of.length === 0 || done !== undefined,
      `batches: ${jobId}, the callback of a batch, was leased while members were active`,
    );
    if (done) done.seen = true;
  }
}

function assert(holds: boolean, breach: string): asserts holds {
  if (!holds) throw new Error(breach);
}
