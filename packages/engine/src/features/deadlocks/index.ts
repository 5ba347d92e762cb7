// Keeps retries and moves from making jobs wait for each other (see `core/wait-links.ts`). A retried job goes ahead of the
// jobs of its sequence that wait for it, if they have not started. Otherwise the command is rejected. Calls are checked in
// `steps/deadlocks.ts`. A job that is enqueued needs no check, because nothing waits for it yet. Nor do batches
// and chains, which add a job only when it has nothing left to wait for.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { defineFeature } from "../../core/feature.js";
import { type ArchivedJob, readArchivedJob } from "../../core/job-view.js";
import { timesParked } from "../../core/lists.js";
import type { Remedy } from "../../core/reasons.js";
import { findQueueByFullName, findQueueNamed } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { Queue } from "../../core/tables/queues.js";
import { tenantOf } from "../../core/tenant.js";
import { describeCycle, type WaitLink, WaitSearch } from "../../core/wait-links.js";
import { unmetDependencies } from "../dependencies/graph.js";
import { dependencyLinks, hasDependents } from "../dependencies/index.js";
import { linksAtEndOfSequence } from "../sequences/index.js";
import { inSequence, linksAhead, memberOf, moveAhead } from "../sequences/members.js";
import { isNeededByParent, parentThatWouldWait } from "../steps/deadlocks.js";
import { explainWaiting, jobToRequeue } from "./explain.js";

export const deadlocks = defineFeature({
  watchedFlags: [inSequence],
  queries: {
    explainWaiting,
    /** Returns the error if a retry of this `ArchivedJob` would cause a deadlock. The caller must have checked its access. */
    retryDeadlock(s, _tenant, archived: Uint8Array): (Refusal & { remedy?: Remedy }) | undefined {
      const job = readArchivedJob(archived);
      const queue = findQueueByFullName(s, job.queueBytes);
      return queue && retryRefusal(s, job, job.request, queue);
    },
  },
  hooks: {
    admitRetry: (s, job, r, _action, queue) => retryRefusal(s, job, r, queue),
    revived: goAheadOfWaiters,
    admitMove: moveRefusal,
  },
});

/** A job of a sequence that waits for a retried job, and the links that lead there from the retried job. */
interface Waiter {
  row: number;
  path: WaitLink[];
}

/** Returns the earliest job of a sequence from which a search arrives. `starts` are the links to that sequence. */
function earliestWaiter(s: State, search: WaitSearch, starts: WaitLink[], retried = -1): Waiter | undefined {
  let waiter: Waiter | undefined;
  for (let path = search.find(starts); path; path = search.find(linksAhead(s, memberOf(s, waiter.row)))) {
    const { sequence } = memberOf(s, path[0].row);
    const isMember = ({ row }: WaitLink): boolean =>
      row !== -1 && row !== retried && s.jobs.hasFlag(row, inSequence) && memberOf(s, row).sequence === sequence;
    waiter = { row: path.findLast(isMember)!.row, path };
  }
  return waiter;
}

/** A job that waits for its dependencies has not started. A parent that waits for its child has, and must stay ahead. */
function canBeOvertaken(s: State, row: number): boolean {
  return timesParked(s, row, unmetDependencies) > 0;
}

function goAheadOfWaiters(s: State, row: number): void {
  if (!s.jobs.hasFlag(row, inSequence) || !isAwaited(s, row)) return;
  const search = new WaitSearch(s, (link) => link.row === row);
  const waiter = earliestWaiter(s, search, linksAhead(s, memberOf(s, row)), row);
  if (waiter !== undefined && canBeOvertaken(s, waiter.row)) moveAhead(s, row, waiter.row);
}

/** Reports whether a job may have a link to this one, other than through its sequence. */
function isAwaited(s: State, row: number): boolean {
  return isNeededByParent(s, row) || hasDependents(s, s.queueOfJob(row).namespace, s.jobId(row));
}

function retryRefusal(s: State, job: ArchivedJob, r: EnqueueRequestReader, queue: Queue) {
  if (!r.hasFlow && r.dependsOnCount === 0) return undefined;
  const { id } = job;
  const parent = parentThatWouldWait(s, job, queue);
  if (parent === -1 && !hasDependents(s, queue.namespace, id)) return undefined;
  const inLine = linksAtEndOfSequence(s, r, queue);
  const dependencies = job.startedMs === 0 ? dependencyLinks(s, r, tenantOf(queue.namespace)) : [];
  const search = new WaitSearch(s, (link) => link.id === id || (parent !== -1 && link.row === parent));
  const waiter = earliestWaiter(s, search, inLine);
  const path = waiter && !canBeOvertaken(s, waiter.row) ? waiter.path : search.find(dependencies);
  if (path === undefined) return undefined;
  // The parent's call may have failed, in which case only the retry would add its link.
  const call: WaitLink = { kind: "call", id, row: -1, isBlocking: true };
  const cycle = path.at(-1)!.id === id ? path : [...path, call];
  const ahead = jobToRequeue(s, cycle);
  const advice =
    ahead === undefined
      ? "Move one of the jobs that share a sequence to another queue, and retry again."
      : `Cancel job ${ahead} with --force, retry this job, and then retry job ${ahead}.`;
  const message = `Job "${id}" cannot run again, because the jobs would wait for each other for ever: ${describeCycle(s, id, cycle)}. ${advice}`;
  return {
    ...refuse("DEADLOCK", message),
    remedy: ahead ? { action: RemedyAction.CANCEL_BY_FORCE, jobId: ahead } : undefined,
  };
}

function moveRefusal(s: State, row: number, targetName: Uint8Array): Refusal | undefined {
  const target = findQueueNamed(s, s.tenant, targetName);
  if (target === undefined || target === s.queueOfJob(row) || !isAwaited(s, row)) return undefined;
  const id = s.jobId(row);
  const starts = linksAtEndOfSequence(s, s.job(row).request, target);
  // The jobs behind it in its old sequence stop waiting for it.
  const cycle = new WaitSearch(s, (link) => link.row === row && link.kind !== "sequence").find(starts);
  if (cycle === undefined) return undefined;
  const message = `Job "${id}" cannot move to that queue, because the jobs would wait for each other for ever: ${describeCycle(s, id, cycle)}. Choose another queue.`;
  return refuse("DEADLOCK", message, { field: "queue" });
}
