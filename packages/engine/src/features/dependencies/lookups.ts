// Jobs that a request refers to may have finished, and the engine cannot read the archive. So the leader asks which jobs
// it must look up, and puts what it finds into the command. If one is missing there, apply returns `staleLookup`.

import {
  CommitRequestReader,
  EnqueueBatchRequestReader,
  EnqueueRequestReader,
  EnqueueRequestTag,
  LifecycleStreamRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, parseJobId, type Refusal, Verb } from "@corvo/protocol";
import { staleLookup } from "../../core/command.js";
import { readArchivedJob } from "../../core/job-view.js";
import { linkNotFound } from "../../core/placement.js";
import { findJobById, notFound, notLive } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import type { Tenant } from "../../core/tenant.js";
import { stateOfFinished } from "../../lifecycle/finished-jobs.js";

/** Reports whether the tenant can see no job with this ID. */
export function isMissing(s: State, id: Uint8Array): boolean {
  const row = findJobById(s, id);
  return row === notFound || (row === notLive && stateOfFinished(s) === 0);
}

function isUnknown(s: State, id: Uint8Array): boolean {
  return findJobById(s, id) === notLive && stateOfFinished(s) < 0;
}

export function hasUnknownDependency(s: State, r: EnqueueRequestReader): boolean {
  return r.dependsOnBytes.some((id) => isUnknown(s, id));
}

/**
 * On a sharded server, an admin may only name a parent in `default`. Other callers can name any parent, and a
 * `parent_id` that is not a job ID is only a label.
 */
export function parentRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  if (!s.tenant.isConfinedAdmin || parseJobId(r.parentId) === undefined) return undefined;
  const id = r.parentIdBytes;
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
  try {
    const job = new EnqueueRequestReader();
    for (const bytes of jobsIn(verb, body)) {
      job.read(bytes);
      for (const id of job.dependsOnBytes) ids.push(id);
      if (withParents && job.hasParentId) ids.push(job.parentIdBytes);
    }
  } catch {
    return undefined; // Apply rejects a malformed request.
  }
  return ids.length === 0 ? undefined : finishedSeqs(s, ids);
}

/** Returns the encoded jobs that a command adds. */
function jobsIn(verb: number, body: Uint8Array): Uint8Array[] {
  if (verb === Verb.ENQUEUE) return [body];
  if (verb === Verb.LIFECYCLE) return new LifecycleStreamRequestReader().read(body).enqueuesBytes;
  const list = verb === Verb.COMMIT ? new CommitRequestReader() : new EnqueueBatchRequestReader();
  return list.read(body).jobsBytes;
}

/** Returns the sequence numbers of the jobs that the leader must look up before this `ArchivedJob` can run again. */
export function jobsToLookUpForRetry(s: State, _tenant: Tenant, record: Uint8Array): number[] {
  return finishedSeqs(s, readArchivedJob(record).request.dependsOnBytes);
}

export function finishedSeqs(s: State, ids: readonly Uint8Array[]): number[] {
  const seqs = new Set<number>();
  for (const id of ids) if (findJobById(s, id) === notLive) seqs.add(s.foundSeq);
  return [...seqs];
}

/** Searches for a tag of two bytes. A false match, for example in a payload, only costs reading the whole request. */
function containsTag(body: Uint8Array, tag: number): boolean {
  const first = (tag & 127) | 128;
  for (let at = body.indexOf(first); at !== -1; at = body.indexOf(first, at + 1))
    if (body[at + 1] === tag >>> 7) return true;
  return false;
}
