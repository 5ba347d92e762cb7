// Accounts for the memory of unfinished jobs, and gives each namespace its share. The leader writes the free memory into
// each log entry, so all replicas reject the same requests. `reserve.ts` divides a share among the kinds of work.

import { EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { noteIfEncoded } from "./encoded-jobs.js";
import { always } from "./hooks.js";
import { causeOtherThanJobs } from "./memory-cause.js";
import type { State } from "./state.js";
import { TextKind } from "./tables/arena.js";
import { replaceField } from "./tables/bytes.js";
import { keepsPayloadInline, referencesOfTexts, releaseUnused, resemblesReference, storeValue } from "./values.js";

/** The memory of a job's row, including its entries in indexes and timers. */
export const jobRowBytes = 168;

/** Returns the memory that an unfinished job takes. */
export function bytesOfJob({ arena, jobs }: State, row: number): number {
  return jobRowBytes + arena.size(jobs.request(row)) + arena.size(jobs.document(row));
}

/** Adds a job's memory to its queue and namespace (`by` is 1) or subtracts it (-1). The job's queue must be set. */
export function countJobMemory(s: State, row: number, by: 1 | -1): void {
  const queue = s.queues.of(s.jobs.queue(row));
  const bytes = by * bytesOfJob(s, row);
  queue.memoryBytes += bytes;
  s.memory.add(queue.namespace, bytes);
}

/** Replaces the stored enqueue request of an unfinished job. To change its payload, use `replacePayload`. */
export function replaceRequest(s: State, row: number, request: Uint8Array): void {
  const { arena, jobs } = s;
  countJobMemory(s, row, -1);
  arena.free(jobs.request(row));
  jobs.setRequest(row, arena.put(TextKind.request, row, request, 0, request.length));
  countJobMemory(s, row, 1);
}

/** Gives an unfinished job a payload from a request. The caller must have called `touch` on the row. */
export function replacePayload(s: State, row: number, payload: Uint8Array): void {
  noteIfEncoded(s, row, payload);
  const before = referencesOfTexts(s, row);
  const staysInline = keepsPayloadInline(s, row) && !resemblesReference(payload, 0, payload.length);
  const stored = staysInline ? payload : storeValue(s, row, payload);
  replaceRequest(s, row, replaceField(s.arena.view(s.jobs.request(row)), EnqueueRequestTag.payloadJson, stored));
  releaseUnused(s, row, before);
}

/**
 * Returns an error if a namespace has no memory for new jobs. When there are several namespaces, each may add jobs
 * until it uses more memory than is still free, so some memory is always left for the others. If `default` is the only
 * namespace, it may use all of the memory.
 */
export function memoryRefusal(s: State, namespace: number, freeBytes = s.freeBytes): Refusal | undefined {
  if (freeBytes === Infinity) return undefined;
  if (freeBytes <= 0) {
    const cause = causeOtherThanJobs(s);
    return memoryFull(
      cause !== undefined
        ? `The server has reached its memory limit, ${cause}`
        : "The server has reached its memory limit for unfinished jobs. New jobs are rejected until some jobs finish.",
    );
  }
  const held = s.memory.of(namespace);
  if (held <= freeBytes || !hasOthers(s)) return undefined;
  const name = s.namespaceNames[namespace];
  const cause = causeOtherThanJobs(s, namespace);
  if (cause !== undefined) return memoryFull(`Namespace ${name} has used up its share of the memory, ${cause}`);
  const size = `${Math.ceil(held / 1_048_576)} MiB`;
  return memoryFull(
    `Namespace ${name} has ${size} of unfinished jobs, which uses up its share of the memory. New jobs are rejected until some of its jobs finish.`,
  );
}

/** This is enough for about 30,000 request IDs, so recent requests can be retried even when memory is full. */
const rememberedBytesMin = 4 * 1024 * 1024;

/**
 * Returns how much memory request IDs may use. They do not count against the limit, because workers would otherwise fill
 * the reserve with the IDs of their own requests. They borrow free memory instead, and give it back as jobs arrive.
 */
export function rememberedBytesMax({ level, memory, freeBytes }: State): number {
  if (level < 2) return Math.max(rememberedBytesMin, (memory.total + freeBytes) / 3);
  return Math.max(rememberedBytesMin, (memory.total + freeBytes) / 16, freeBytes / 3);
}

/** When memory is low, a job's checkpoint, progress or error can still grow to this size. */
export const smallTextBytes = 256;

/**
 * Reports whether a namespace's jobs may store larger checkpoints, progress and errors. This limit is more generous
 * than the one for new jobs, so that running jobs can finish. It is reached when the namespace uses twice as much
 * memory as is free or, if `default` is the only namespace, when jobs exceed the memory limit by a third.
 */
export function hasRoomForData(s: State, namespace: number): boolean {
  const { freeBytes, memory } = s;
  if (freeBytes === Infinity) return true;
  return hasOthers(s) ? memory.of(namespace) <= 2 * freeBytes : -freeBytes <= memory.total / 4;
}

/**
 * Returns an error if there is no memory for a value of `bytes` bytes that replaces a value of `before` bytes. A value
 * that does not grow is always accepted.
 */
export function textRefusal(s: State, row: number, field: string, bytes: number, before: number): Refusal | undefined {
  if (bytes <= smallTextBytes || bytes <= before) return undefined;
  const { namespace } = s.queues.of(s.jobs.queue(row));
  if (hasRoomForData(s, namespace)) return undefined;
  const name = s.namespaceNames[namespace];
  const message = `Namespace ${name} is low on memory, so ${field} cannot grow. Send a smaller value, or retry after some jobs have finished.`;
  return { ...memoryFull(message), field };
}

/** Returns an error if there is no memory for a job to add rows. `what` names them in the plural. */
export function dataRefusal(s: State, row: number, what: string): Refusal | undefined {
  const { namespace } = s.queueOfJob(row);
  if (hasRoomForData(s, namespace)) return undefined;
  return memoryFull(
    `Namespace ${s.namespaceNames[namespace]} is low on memory, so its jobs cannot have more ${what}. Retry after some jobs have finished.`,
  );
}

function memoryFull(message: string): Refusal {
  return refuse("MEMORY_FULL", message, { retryAfterMs: 1000 });
}

/** Reports whether there are namespaces other than `default`. */
export function hasOthers(s: State): boolean {
  const { queues } = s;
  return (
    queues.size > queues.countOf(0) ||
    s.placement.hasNamespacesElsewhere ||
    s.hooks.hasNamespaces.first(always, s) === true
  );
}
