// Decides whether new jobs are accepted, which depends on their queue's maximum size, their relations and their request
// IDs.

import type { CommandOf, NewJob, Outcome } from "./command.js";
import { membersOf } from "./groups.js";
import { unknownLimit } from "./limits.js";
import { willMerge } from "./sequences.js";
import { idempotencyLock, lockName, type State } from "./state.js";
import { cannotJoin, ownNameOf } from "./workflows.js";

export type Refused = Extract<Outcome, { kind: "refused" }>;

/** Counts the pending, scheduled and retrying jobs of a queue. Held jobs do not count as waiting. */
function waiting(state: State, queue: string): number {
  return state.jobsOf(queue, "pending", "scheduled", "retrying").length;
}

/** Returns an error if a job's queue is full. A request that adds no job needs no room. */
function full(state: State, given: NewJob): Refused | undefined {
  return noRoom(state, given, new Admitted());
}

/** Returns an error if a single job cannot be added. */
export function refusalOf(state: State, given: NewJob): Refused | undefined {
  return isRepeated(state, given)
    ? keyOfOtherQueue(state, given)
    : (full(state, given) ?? cannotJoin(state, given) ?? unknownLimit(state, given));
}

/**
 * Reports whether a job's idempotency key is taken. The request then gets the first job, and nothing else is checked.
 */
export function isRepeated(state: State, { queue, idempotencyKey }: NewJob): boolean {
  return Boolean(idempotencyKey && state.holder(idempotencyLock(queue, idempotencyKey)));
}

/** Returns an error if a job's idempotency key was taken for another queue, by a stored job or one that is earlier in its list. */
export function keyOfOtherQueue(state: State, given: NewJob, earlier: readonly NewJob[] = []): Refused | undefined {
  if (!given.idempotencyKey) return undefined;
  const lockOf = (job: NewJob) => idempotencyLock(job.queue, job.idempotencyKey ?? "");
  const first = isRepeated(state, given)
    ? state.locks.get(lockOf(given))
    : earlier.find((job) => lockOf(job) === lockOf(given));
  if (first?.queue === undefined || ownNameOf(first.queue) === ownNameOf(given.queue)) return undefined;
  return { kind: "refused", code: "already_exists", reason: "ALREADY_EXISTS" };
}

/** The jobs of an atomic request that have been accepted so far. */
class Admitted {
  readonly jobs: NewJob[] = [];
  /** These jobs, and the requests that will be merged. */
  readonly requests: NewJob[] = [];
  readonly keys = new Set<string>();
  readonly idempotencyKeys = new Set<string>();
  /** The hash of each item, by its request ID. */
  readonly ids = new Map<string, string>();
}

function noRoom(state: State, given: NewJob, before: Admitted): Refused | undefined {
  const { queue, uniqueKey, requestId, idempotencyKey } = given;
  if (requestId && state.recall(state.items, state.itemKey(requestId))) return undefined;
  if (idempotencyKey && before.idempotencyKeys.has(lockName(queue, idempotencyKey))) return undefined;
  if (idempotencyKey) before.idempotencyKeys.add(lockName(queue, idempotencyKey));
  const key = uniqueKey ? lockName(queue, uniqueKey) : "";
  if (key && (before.keys.has(key) || state.holder(key))) return undefined;
  before.keys.add(key);
  const merges = willMerge(state, given, before.requests);
  before.requests.push(given);
  if (merges) return undefined;
  const earlier = before.jobs.filter((job) => job.queue === queue);
  before.jobs.push(given);
  const max = state.queues.get(queue)?.maxDepth ?? 0;
  if (max === 0 || waiting(state, queue) + earlier.length < max) return groupFull(state, given, earlier);
  const message = `Queue ${ownNameOf(queue)} is full: it has ${waiting(state, queue)} waiting, and its maximum size is ${max}. Retry later, or raise the limit.`;
  return { kind: "refused", code: "resource_exhausted", reason: "QUEUE_FULL", message };
}

function groupFull(state: State, { queue: name, flow }: NewJob, earlier: readonly NewJob[]): Refused | undefined {
  const queue = state.queues.get(name);
  if (!queue?.maxGroupDepth || !flow?.group) return undefined;
  const jobs = [...membersOf(state, queue, flow.group), ...earlier.filter((job) => job.flow?.group === flow.group)];
  if (jobs.length < queue.maxGroupDepth) return undefined;
  return { kind: "refused", code: "resource_exhausted", reason: "QUEUE_FULL" };
}

/** Returns the first error that keeps these jobs from being added together. */
export function refusalOfAll(state: State, jobs: readonly NewJob[]): Refused | undefined {
  const before = new Admitted();
  const added: NewJob[] = [];
  for (const [i, given] of jobs.entries()) {
    const { requestId } = given;
    const came =
      requestId && (state.recall(state.items, state.itemKey(requestId))?.hash ?? before.ids.get(requestId.id));
    const isRecalled = requestId && state.recall(state.items, state.itemKey(requestId))?.hash === requestId.hash;
    const refusal =
      (given.queue
        ? undefined
        : ({ kind: "refused", code: "invalid_argument", reason: "REQUIRED", message: "queue is required" } as const)) ??
      (isRecalled ? undefined : keyOfOtherQueue(state, given, added)) ??
      ((came && came === requestId.hash) || isRepeated(state, given)
        ? undefined
        : (cannotJoin(state, given) ?? unknownLimit(state, given))) ??
      (came && came !== requestId.hash ? reused : undefined) ??
      (came || isRepeated(state, given) ? undefined : noRoom(state, given, before));
    if (refusal) return { ...refusal, message: refusal.message && `job ${i}: ${refusal.message}` };
    if (!isRecalled) added.push(given);
    if (requestId) before.ids.set(requestId.id, requestId.hash);
  }
  return undefined;
}

const reused = { kind: "refused", code: "invalid_argument", reason: "REQUEST_ID_REUSED", message: undefined } as const;

export function setDepthLimit(state: State, command: CommandOf<"setDepthLimit">): Outcome {
  state.queue(command.name).maxDepth = Math.max(0, command.max);
  return { kind: "done", status: "ok" };
}
