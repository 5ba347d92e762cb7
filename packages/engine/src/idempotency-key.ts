import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId } from "@corvo/protocol";
import type { State } from "./state/state.js";
import { Hashed } from "./tables/rolling-hash.js";

/**
 * Idempotency keys of jobs: for a day, a caller that adds a job with the same key in the same namespace gets the first one.
 * They are locks of the namespace as a whole instead of a queue, and do not depend on what becomes of the job.
 */

const keepMs = 86_400_000;

/** Stands in place of the serial of a queue. */
const ofNamespace = (namespace: number): number => -1 - namespace;

/** The lock that holds the key of the tenant's request. -1: it has no key, or the key is free. */
export function heldIdempotencyKey(s: State, r: EnqueueRequestReader): number {
  if (r.idempotencyKeyEnd === r.idempotencyKeyStart) return -1;
  const lock = s.locks.find(ofNamespace(s.tenant.namespace), r.buf, r.idempotencyKeyStart, r.idempotencyKeyEnd);
  return lock !== -1 && s.locks.untilMs(lock) > s.logTimeMs ? lock : -1;
}

const encoder = new TextEncoder();

/** ID of the job that has a key in a namespace. Undefined: the key is free. */
export function jobWithIdempotencyKey({ locks, logTimeMs }: State, namespace: number, key: string): string | undefined {
  const bytes = encoder.encode(key);
  const lock = locks.find(ofNamespace(namespace), bytes, 0, bytes.length);
  if (lock === -1 || locks.untilMs(lock) <= logTimeMs) return undefined;
  return formatJobId(locks.createdMs(lock), locks.seq(lock));
}

/** The job that answers a request. */
interface Answer {
  seq: number;
  createdMs: number;
}

/** Gives the key of the request, which must be free, to the job that answers it: a new one, or that with its unique key. */
export function takeIdempotencyKey(s: State, job: Answer, namespace: number, r: EnqueueRequestReader): void {
  if (r.idempotencyKeyEnd === r.idempotencyKeyStart) return;
  const { buf, idempotencyKeyStart: start, idempotencyKeyEnd: end } = r;
  const before = s.locks.find(ofNamespace(namespace), buf, start, end);
  if (before !== -1) s.locks.remove(before);
  const { seq, createdMs } = job;
  const scope = { serial: ofNamespace(namespace), namespace };
  const lock = s.locks.add(scope, buf, start, end, seq, createdMs);
  s.locks.keepUntil(lock, s.logTimeMs + keepMs);
  s.hash.mix(Hashed.idempotencyKey, seq, s.logTimeMs);
}
