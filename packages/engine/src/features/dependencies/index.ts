// `depends_on` keeps a job from starting until other jobs have completed. A dependency must exist when the job is added,
// which rules out cycles of dependencies alone. A dependency that has already finished is only in the archive: see
// `lookups.ts`.

import { FailDependentsCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, quoted, type Refusal, refuse, Verb } from "@corvo/protocol";
import { defer, staleLookup } from "../../core/command.js";
import { defineFeature, internalCommand, jobFlag, onTimer } from "../../core/feature.js";
import { park, timesParked } from "../../core/lists.js";
import { linkNotFound } from "../../core/placement.js";
import { tooMany } from "../../core/quotas.js";
import { type ExplainSubject, listedMax, type Reason, ReasonCode } from "../../core/reasons.js";
import { findJobById, findQueueNamed, liveJobRow, notLive, tenantOfJob, visibleJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { Key } from "../../core/table.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Tenant } from "../../core/tenant.js";
import { type WaitLink, workOfSkippedRow } from "../../core/wait-links.js";
import { stateOfFinished } from "../../lifecycle/finished-jobs.js";
import {
  addEdge,
  checkGraph,
  edges,
  edgesTo,
  findEdge,
  isMet,
  removeEdge,
  targets,
  unmetDependencies,
} from "./graph.js";
import { hasUnknownDependency, isMissing, jobsToLookUp, jobsToLookUpForRetry, parentRefusal } from "./lookups.js";
import { endedDependencies, failDependents } from "./missing.js";
import { continueRelease, isWaiting, releaseDependents } from "./release.js";

declare module "../../core/state.js" {
  interface EngineOptions {
    /** For tests. The default is `limits.dependentsMax`. */
    dependentsMax?: number;
  }
}

const isAwaited = jobFlag(5);
/** The server writes the caller's namespace and `::` before IDs that are not jobs of the caller. */
const idBytesMax = limits.namespaceBytesMax + 2 + limits.entityIdBytesMax;

export const dependencies = defineFeature({
  tables: [targets, edges],
  jobOptions: [EnqueueRequestSchema.field.dependsOn, EnqueueRequestSchema.field.parentId],
  jobFlags: [isWaiting, isAwaited],
  parkingCounters: [unmetDependencies],
  linksJobs: true,
  commands: [internalCommand(Verb.FAIL_DEPENDENTS, FailDependentsCommandSchema, failDependents)],
  timers: [onTimer(targets, continueRelease)],
  queries: {
    endedDependencies,
    lookupsOfEnqueue: jobsToLookUp,
    dependenciesOfRecord: jobsToLookUpForRetry,
    /** Reports whether a live job still waits for the job with the ID `other`. */
    stillWaits(s, _tenant, job: { seq: number }, other: string): boolean {
      const row = liveJobRow(s, job.seq);
      return row !== -1 && waitsFor(s, row, other);
    },
    /** Returns the IDs of the tenant's live jobs that wait for this one, oldest first. `queue` is as the tenant calls it. */
    waitingFor(s, tenant, { id, queue }: { id: string; queue: string }, max: number): string[] {
      const rows: number[] = [];
      for (const edge of edgesTo(s, targets.find(s, findQueueNamed(s, tenant, queue)?.namespace ?? 0, id)))
        if (rows.length < max) rows.push(visibleJobRow(s, tenant, edge.seq));
      return rows.filter((row) => row !== -1).map((row) => s.jobId(row));
    },
  },
  hooks: {
    admit: (s, r) => parentRefusal(s, r) ?? dependencyRefusal(s, r),
    needsLookup: (s, r) => hasUnknownDependency(s, r) || parentRefusal(s, r) === staleLookup || undefined,
    created: (s, row, r) => addDependencies(s, row, r, r.ignoreMissingDependencies),
    jobEnded(s, row, state) {
      if (s.jobs.hasFlag(row, isWaiting)) removeDependencies(s, row);
      if (state !== JobState.completed || !s.jobs.hasFlag(row, isAwaited)) return;
      const id = s.jobId(row);
      defer(s, { namespace: s.queueOfJob(row).namespace, run: () => releaseDependents(s, id) });
    },
    // A job that has been leased had no unmet dependencies, and dependencies stay met.
    admitRetry: (s, job, r) => (job.startedMs === 0 && hasUnknownDependency(s, r) ? staleLookup : undefined),
    revived(s, row, r, job) {
      // If the job was not waiting when it ended, a dependency that is gone now had been met.
      const wereMet = (job.jobFlags & isWaiting) === 0;
      if (job.startedMs === 0) addDependencies(s, row, r, r.ignoreMissingDependencies || wereMet);
      if (targets.find(s, s.tenant.namespace, s.jobId(row)) !== undefined) s.jobs.setFlag(row, isAwaited);
    },
    listWaits: listDependencies,
    explainJob: explainDependencies,
    check: checkGraph,
  },
});

function edgeOfJob(s: State, row: number, targetId: Key) {
  return findEdge(s, s.jobs.seq(row), targets.find(s, s.queueOfJob(row).namespace, targetId));
}

function waitsFor(s: State, row: number, targetId: Key): boolean {
  const target = targets.find(s, s.queueOfJob(row).namespace, targetId);
  const edge = findEdge(s, s.jobs.seq(row), target);
  return edge !== undefined && !isMet(edge, target!);
}

export function unmetDependencyIds(s: State, row: number): Uint8Array[] {
  if (!s.jobs.hasFlag(row, isWaiting)) return [];
  return s.job(row).request.dependsOnBytes.filter((id) => waitsFor(s, row, id));
}

/** Reports whether any job depends on the job with this ID. */
export function hasDependents(s: State, namespace: number, id: string): boolean {
  return targets.find(s, namespace, id) !== undefined;
}

function listDependencies(s: State, row: number, links: WaitLink[]): void {
  if (!s.jobs.hasFlag(row, isWaiting)) return;
  const all = dependencyLinks(s, s.job(row).request, tenantOfJob(s, row));
  s.work.archivedBytes += all.length * workOfSkippedRow;
  links.push(...all.filter(({ id }) => waitsFor(s, row, id)));
}

/** Returns a link to each of a request's dependencies, including those that have completed. */
export function dependencyLinks(s: State, r: EnqueueRequestReader, tenant: Tenant): WaitLink[] {
  return r.dependsOnBytes.map((id) => {
    const row = Math.max(-1, findJobById(s, id, tenant));
    return { kind: "dependency", id: textOf(id), row, isBlocking: true };
  });
}

function dependencyRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  // A retry checks the dependencies again for the whole namespace. If a scoped key could ignore a job that is only hidden
  // from it, its job would then wait for the hidden one, and reveal when that ends.
  const mayIgnore = s.tenant.inScope === undefined;
  const mustExist = !(mayIgnore && r.ignoreMissingDependencies);
  const max = s.options.dependentsMax ?? limits.dependentsMax;
  for (const [i, id] of r.dependsOnBytes.entries()) {
    const field = `depends_on[${i}]`;
    if (id.length > idBytesMax)
      return refuse(
        "TOO_LARGE",
        `${field} is too long to be a job ID. Use the ID that was returned when the job was enqueued.`,
        { field },
      );
    if ((targets.find(s, s.tenant.namespace, id)?.count ?? 0) >= max)
      return tooMany(
        `${max} jobs already depend on job ${quoted(textOf(id))}`,
        max,
        field,
        "Depend on one of those jobs instead",
      );
    if (mustExist && isMissing(s, id)) {
      const refusal = linkNotFound(s, `job "${textOf(id)}"`, field);
      const remedy = mayIgnore
        ? "If the job was deleted or purged, set ignore_missing_dependencies to count it as completed"
        : 'Remove the job from the list "depends_on", because a key with a queue scope cannot ignore missing dependencies';
      return { ...refusal, message: `${refusal.message}. ${remedy}` };
    }
  }
  return hasUnknownDependency(s, r) ? staleLookup : undefined;
}

/** Parks a new or revived job for each of its dependencies that has not completed. */
function addDependencies(s: State, row: number, r: EnqueueRequestReader, ignoresMissing: boolean): void {
  for (const id of r.dependsOnBytes) {
    const other = findJobById(s, id);
    const finished = other === notLive ? stateOfFinished(s) : 0;
    const isIgnored = ignoresMissing && other < 0 && finished <= 0;
    if (finished === JobState.completed || isIgnored || !addEdge(s, s.jobs.seq(row), id)) continue;
    park(s, row, unmetDependencies);
    s.jobs.setFlag(row, isWaiting);
    if (other >= 0) s.jobs.setFlag(other, isAwaited);
  }
}

function removeDependencies(s: State, row: number): void {
  // A retry reads this flag from the archive, and the job may only have been waiting for its turn to be released.
  if (s.level >= 2 && unmetDependencyIds(s, row).length === 0) s.jobs.clearFlag(row, isWaiting);
  for (const id of s.job(row).request.dependsOnBytes) {
    const edge = edgeOfJob(s, row, id);
    if (edge !== undefined) removeEdge(s, edge);
  }
}

function explainDependencies({ s, row }: ExplainSubject, reasons: Reason[]): void {
  if (!s.jobs.hasFlag(row, isWaiting)) return;
  const all = new Map(s.job(row).request.dependsOnBytes.map((id) => [textOf(id), id]));
  const live: string[] = [];
  const ended: string[] = [];
  for (const [text, id] of all)
    if (live.length + ended.length < listedMax && waitsFor(s, row, id))
      (findJobById(s, id, tenantOfJob(s, row)) >= 0 ? live : ended).push(text);
  if (ended.length > 0) {
    const which =
      ended.length === 1 ? `job ${ended[0]}, which failed, or was` : `${ended.length} jobs that failed, or were`;
    const message = `The job depends on ${which} cancelled or deleted.`;
    reasons.push({
      code: ReasonCode.dependencyFailed,
      message,
      jobIds: ended,
      remedy: { action: RemedyAction.RETRY, jobId: ended[0] },
    });
  }
  const waits = timesParked(s, row, unmetDependencies);
  reasons.push({
    code: ReasonCode.waitsForJobs,
    message: `The job is waiting for ${all.size === 1 ? "its dependency" : `${waits} of its ${all.size} dependencies`} to complete.`,
    jobIds: [...live, ...ended],
    limit: all.size,
    current: all.size - waits,
  });
}
