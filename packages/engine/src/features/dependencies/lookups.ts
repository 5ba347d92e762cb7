// Jobs that a request refers to may have finished, and the engine cannot read the archive. So the leader asks which jobs
// it must look up, and puts what it finds into the command. If one is missing there, apply returns `staleLookup`.

import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  CommitRequestReader,
  EnqueueBatchRequestReader,
  EnqueueRequestReader,
  EnqueueRequestTag,
  LifecycleStreamRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, JobIdReader, type Refusal, Verb } from "@corvo/protocol";
import { staleLookup } from "../../core/command.js";
import { linkNotFound } from "../../core/placement.js";
import { findJob, notFound, notLive } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import type { Tenant } from "../../core/tenant.js";
import { stateOfFinished } from "../../lifecycle/finished-jobs.js";

const request = new EnqueueRequestReader();
const batch = new EnqueueBatchRequestReader();
const frame = new LifecycleStreamRequestReader();
const commit = new CommitRequestReader();
const jobId = new JobIdReader();

export function dependencyIds(r: EnqueueRequestReader): Uint8Array[] {
  return Array.from({ length: r.dependsOnCount }, (_, i) => r.buf.subarray(r.dependsOnStart[i], r.dependsOnEnd[i]));
}

/** Reports whether the tenant can see no job with this ID. */
export function isMissing(s: State, id: Uint8Array): boolean {
  const row = findJob(s, id, 0, id.length);
  return row === notFound || (row === notLive && stateOfFinished(s) === 0);
}

function isUnknown(s: State, id: Uint8Array): boolean {
  return findJob(s, id, 0, id.length) === notLive && stateOfFinished(s) < 0;
}

export function hasUnknownDependency(s: State, r: EnqueueRequestReader): boolean {
  return dependencyIds(r).some((id) => isUnknown(s, id));
}

/**
 * On a sharded server, an admin may only name a parent in `default`. Other callers can name any parent, and a
 * `parent_id` that is not a job ID is only a label.
 */
export function parentRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  if (!s.tenant.isConfinedAdmin || !jobId.read(r.buf, r.parentIdStart, r.parentIdEnd)) return undefined;
  const id = r.buf.subarray(r.parentIdStart, r.parentIdEnd);
  if (isUnknown(s, id)) return staleLookup;
  return isMissing(s, id) ? linkNotFound(s, `job "${textOf(id)}"`, "parent_id") : undefined;
}

/**
 * Returns the sequence numbers of the jobs that the leader must look up for this command, or undefined if the command
 * refers to no other jobs. With the flag `confinedAdmin`, parents count too.
 */
export function jobsToLookUp(
  s: State,
  _tenant: Tenant,
  verb: number,
  body: Uint8Array,
  flags = 0,
): number[] | undefined {
  if (verb !== Verb.ENQUEUE && verb !== Verb.ENQUEUE_BATCH && verb !== Verb.LIFECYCLE && verb !== Verb.COMMIT)
    return undefined;
  const withParents = (flags & commandFlags.confinedAdmin) !== 0;
  if (
    !containsTag(body, EnqueueRequestTag.dependsOn) &&
    !(withParents && containsTag(body, EnqueueRequestTag.parentId))
  )
    return undefined;
  const ids: Uint8Array[] = [];
  const collect = (count: number, starts: ArrayLike<number>, ends: ArrayLike<number>): void => {
    for (let i = 0; i < count; i++) {
      const r = request.read(body, starts[i], ends[i]);
      for (const id of dependencyIds(r)) ids.push(id);
      if (withParents && r.parentIdEnd > r.parentIdStart) ids.push(body.subarray(r.parentIdStart, r.parentIdEnd));
    }
  };
  try {
    if (verb === Verb.ENQUEUE) collect(1, [0], [body.length]);
    else if (verb === Verb.LIFECYCLE) collect(frame.read(body).enqueuesCount, frame.enqueuesStart, frame.enqueuesEnd);
    else {
      const list = (verb === Verb.COMMIT ? commit : batch).read(body);
      collect(list.jobsCount, list.jobsStart, list.jobsEnd);
    }
  } catch {
    return undefined; // Apply rejects a malformed request.
  }
  return ids.length === 0 ? undefined : finishedSeqs(s, ids);
}

/** Returns the sequence numbers of the jobs that the leader must look up before this `ArchivedJob` can run again. */
export function jobsToLookUpForRetry(s: State, _tenant: Tenant, record: Uint8Array): number[] {
  const { requestStart, requestEnd } = new ArchivedJobReader().read(record);
  return finishedSeqs(s, dependencyIds(request.read(record, requestStart, requestEnd)));
}

export function finishedSeqs(s: State, ids: readonly Uint8Array[]): number[] {
  const seqs = new Set<number>();
  for (const id of ids) if (findJob(s, id, 0, id.length) === notLive) seqs.add(s.foundSeq);
  return [...seqs];
}

/** Searches for a tag of two bytes. A false match, for example in a payload, only costs reading the whole request. */
function containsTag(body: Uint8Array, tag: number): boolean {
  const first = (tag & 127) | 128;
  for (let at = body.indexOf(first); at !== -1; at = body.indexOf(first, at + 1))
    if (body[at + 1] === tag >>> 7) return true;
  return false;
}
