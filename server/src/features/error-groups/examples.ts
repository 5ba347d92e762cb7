// Gives error groups their text. The engine only counts a group's errors, so the text comes from a job that still exists,
// and is gone with the group's last job. The search index knows all those jobs. Without it, only the job that failed last
// is read.

import type { ErrorGroupRecord } from "@corvo/engine";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { errorCause, errorMessageCharsMax, errorWords, isCauseOfLevel1 } from "@corvo/protocol";
import { type Call, RpcError } from "@corvo/transport";
import { type ErrorExample, type Examples, TooSlow, ViewUnavailable } from "@corvo/view";
import { findJob } from "../../rpc/find-job.js";
import { waitMsMax } from "../../rpc/index-waits.js";
import { tenantOf } from "../../rpc/open-limits.js";
import type { LongRead } from "../../rpc/read-turns.js";
import { freshMsMax, type SearchDeps } from "../search/queries.js";

/** A poll of the dashboard has other topics too, so it gives the search index only this long to catch up. */
const pollWaitMsMax = 250;
const queryMsMax = 2000;

export interface DescribedGroup extends ErrorGroupRecord {
  step?: string;
  errorType?: string;
}

export interface Reading {
  readonly deps: SearchDeps;
  readonly call: Call;
  readonly read: LongRead;
  /** Whether to wait for the search index as long as a search does, even while it is being opened. */
  readonly isPatient?: boolean;
}

interface Wanted {
  /** The most groups to return. */
  max: number;
  /** Whether only the groups that still have a dead job are wanted, with the error of that job. */
  isDeadOnly?: boolean;
  /** Whether only the groups that still have a dead or parked job are wanted. Only the search index can tell. */
  needsFailedJob?: boolean;
}

/** Returns the first groups that still have jobs, with their text, and how many such groups there are. */
export async function withExamples(
  reading: Reading,
  groups: readonly ErrorGroupRecord[],
  wanted: Wanted,
): Promise<{ groups: DescribedGroup[]; total: number }> {
  const hasOwnText = ({ id }: ErrorGroupRecord): boolean => isCauseOfLevel1(id);
  const examples = groups.every(hasOwnText) ? undefined : await indexedExamples(reading, groups, wanted);
  const existing = [...groups.entries()].filter(([i, group]) => hasOwnText(group) || (examples?.has(i) ?? true));
  const described: DescribedGroup[] = [];
  for (const [i, group] of existing.slice(0, wanted.max)) {
    const example = hasOwnText(group)
      ? undefined
      : (examples?.get(i) ?? (await errorOfLastJob(reading, group, wanted)));
    if (example !== undefined) described.push(describe(group, example));
    else if (hasOwnText(group) || !wanted.isDeadOnly) described.push(group);
    await reading.read.end();
  }
  return { groups: described, total: existing.length };
}

function describe(group: ErrorGroupRecord, { jobId, error, step, errorType }: ErrorExample): DescribedGroup {
  const sample = error.slice(0, errorMessageCharsMax).toWellFormed();
  return { ...group, sample, words: errorWords(sample), step: errorWords(step), errorType, lastJobId: jobId };
}

/** Returns undefined if there is no search index that is up to date and answers in time. */
async function indexedExamples(
  { deps, call, isPatient }: Reading,
  groups: readonly ErrorGroupRecord[],
  wanted: Wanted,
): Promise<Examples | undefined> {
  const { view, replica } = deps;
  if (view === undefined || (view.opening && !isPatient)) return undefined;
  const patientMs = view.opening ? waitMsMax : freshMsMax;
  if (!(await view.whenSeen(replica.engine.appliedIndex, isPatient ? patientMs : pollWaitMsMax))) return undefined;
  const asked = groups.map(({ id, queue, lastSeq }) => ({ id, queue, lastSeq }));
  const client = tenantOf(deps.clientNames(call.principal, call.peer));
  try {
    return await view.examples({ groups: asked, ...wanted }, queryMsMax, { client, isGone: () => call.aborted });
  } catch (cause) {
    if (cause instanceof ViewUnavailable || cause instanceof TooSlow) return undefined;
    throw cause;
  }
}

async function errorOfLastJob(
  { deps, call }: Reading,
  { id, queue, lastJobId }: ErrorGroupRecord,
  { isDeadOnly }: Wanted,
): Promise<ErrorExample | undefined> {
  // One damaged job must not hide all errors.
  const job = await findJob(deps, call, lastJobId).catch((cause) => {
    if (cause instanceof RpcError) return undefined;
    throw cause;
  });
  if (job === undefined || (isDeadOnly && job.state !== JobState.DEAD)) return undefined;
  const failure = job.failures.slice(isDeadOnly ? -1 : 0).findLast((one) => errorCause(queue, one) === id);
  return failure && { jobId: job.id, error: failure.error, step: failure.step, errorType: failure.errorType };
}
