import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  EnqueueBatchRequestReader,
  EnqueueRequestReader,
  LifecycleStreamRequestReader,
  StepRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, Verb } from "@corvo/protocol";
import { findJob, notLive } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { dependenciesToLookUp } from "./dependencies.js";

const one = new EnqueueRequestReader();
const batch = new EnqueueBatchRequestReader();
const frame = new LifecycleStreamRequestReader();
const step = new StepRequestReader();
const archived = new ArchivedJobReader();

/** See `Engine.dependencies`. */
export function requestDependencies(s: State, verb: number, body: Uint8Array, flags: number): number[] | undefined {
  if (verb !== Verb.ENQUEUE && verb !== Verb.ENQUEUE_BATCH && verb !== Verb.LIFECYCLE && verb !== Verb.STEP)
    return undefined;
  const checksParents = (flags & commandFlags.confinedAdmin) !== 0;
  if (!hasTag(body, dependsOnTag) && !(checksParents && hasTag(body, parentIdTag))) return undefined;
  const seqs = new Set<number>();
  let dependent = false;
  const collect = (start: number, end: number): void => {
    one.read(body, start, end);
    const checksParent = checksParents && one.parentIdEnd > one.parentIdStart;
    if (one.dependsOnCount === 0 && !checksParent) return;
    dependent = true;
    dependenciesToLookUp(s, one, seqs);
    if (checksParent && findJob(s, body, one.parentIdStart, one.parentIdEnd) === notLive) seqs.add(s.foundSeq);
  };
  try {
    if (verb === Verb.ENQUEUE) collect(0, body.length);
    else if (verb === Verb.ENQUEUE_BATCH) {
      batch.read(body, 0, body.length);
      for (let i = 0; i < batch.jobsCount; i++) collect(batch.jobsStart[i], batch.jobsEnd[i]);
    } else if (verb === Verb.STEP) {
      step.read(body, 0, body.length);
      for (let i = 0; i < step.jobsCount; i++) collect(step.jobsStart[i], step.jobsEnd[i]);
    } else {
      frame.read(body, 0, body.length);
      for (let i = 0; i < frame.enqueuesCount; i++) collect(frame.enqueuesStart[i], frame.enqueuesEnd[i]);
    }
  } catch {
    return undefined; // apply refuses it
  }
  return dependent ? [...seqs] : undefined;
}

/** See `Engine.dependenciesOfRecord`. */
export function recordDependencies(s: State, record: Uint8Array): number[] {
  const r = archived.read(record, 0, record.length);
  const seqs = new Set<number>();
  dependenciesToLookUp(s, one.read(record, r.requestStart, r.requestEnd), seqs);
  return [...seqs];
}

/** The first bytes of the tags of `depends_on = 120` and `parent_id = 112`. The second byte of both is 7. */
const dependsOnTag = 0xc2;
const parentIdTag = 0x82;

/** True if the bytes of a tag occur. A match elsewhere, for example in a payload, only costs a full read. */
function hasTag(body: Uint8Array, first: number): boolean {
  for (let at = body.indexOf(first); at !== -1 && at + 1 < body.length; at = body.indexOf(first, at + 1))
    if (body[at + 1] === 0x07) return true;
  return false;
}
