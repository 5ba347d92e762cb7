import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId } from "@corvo/protocol";
import { textOf } from "./state/command.js";
import { tenantOfQueue } from "./state/resolve.js";
import { writtenNameFor } from "./state/shown-names.js";
import type { State } from "./state/state.js";
import { tenantOf } from "./state/tenant.js";
import { Hashed } from "./tables/rolling-hash.js";

/**
 * Idempotency keys of jobs: for a day, a caller that adds a job with the same key in the same namespace gets the first one.
 * They are locks of the namespace as a whole instead of a queue, and do not depend on what becomes of the job.
 *
 * A caller with a queue scope takes a key only for the queue of its job, so that it keeps no job out of other queues.
 */

const keepMs = 86_400_000;

/** Stands in place of the serial of a queue. */
const ofNamespace = (namespace: number): number => -1 - namespace;

/** The lock that holds the key of a request, in the namespace of its queue. -1: it has no key, or the key is free. */
export function heldIdempotencyKey(s: State, r: EnqueueRequestReader): number {
  if (r.idempotencyKeyEnd === r.idempotencyKeyStart) return -1;
  const { namespace } = s.tenant.allNamespaces ? tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd) : s.tenant;
  const lock = held(s, namespace, keyOf(r));
  return lock !== -1 ? lock : held(s, namespace, keyInQueue(s, namespace, r));
}

function held({ locks, logTimeMs }: State, namespace: number, key: Uint8Array): number {
  const lock = locks.find(ofNamespace(namespace), key, 0, key.length);
  return lock !== -1 && locks.untilMs(lock) > logTimeMs ? lock : -1;
}

const encoder = new TextEncoder();

function keyOf(r: EnqueueRequestReader): Uint8Array {
  return r.buf.subarray(r.idempotencyKeyStart, r.idempotencyKeyEnd);
}

/** No text has this byte. */
const separator = 0xff;
const w = new Writer(1024);

/** The key and the name of its queue. Valid until the next call. */
function keyInQueue(s: State, namespace: number, r: EnqueueRequestReader): Uint8Array {
  const key = keyOf(r);
  const queue = writtenNameFor(s, tenantOf(namespace), namespace, textOf(r.buf, r.queueStart, r.queueEnd));
  w.reset();
  w.ensure(key.length + 1 + 3 * queue.length);
  w.buf.set(key);
  w.buf[key.length] = separator;
  const { written } = encoder.encodeInto(queue, w.buf.subarray(key.length + 1));
  return w.buf.subarray(0, key.length + 1 + written);
}

/** ID of the job that has a key in a namespace. Undefined: the key is free. */
export function jobWithIdempotencyKey(s: State, namespace: number, key: string): string | undefined {
  const lock = held(s, namespace, encoder.encode(key));
  return lock === -1 ? undefined : formatJobId(s.locks.createdMs(lock), s.locks.seq(lock));
}

/** The job that answers a request. */
interface Answer {
  seq: number;
  createdMs: number;
}

/** Gives the key of the request, which must be free, to the job that answers it: a new one, or that with its unique key. */
export function takeIdempotencyKey(s: State, job: Answer, namespace: number, r: EnqueueRequestReader): void {
  if (r.idempotencyKeyEnd === r.idempotencyKeyStart) return;
  const key = s.tenant.inScope === undefined ? keyOf(r) : keyInQueue(s, namespace, r);
  const before = s.locks.find(ofNamespace(namespace), key, 0, key.length);
  if (before !== -1) s.locks.remove(before);
  const { seq, createdMs } = job;
  const scope = { serial: ofNamespace(namespace), namespace };
  const lock = s.locks.add(scope, key, 0, key.length, seq, createdMs);
  s.locks.keepUntil(lock, s.logTimeMs + keepMs);
  s.hash.mix(Hashed.idempotencyKey, seq, s.logTimeMs);
}
