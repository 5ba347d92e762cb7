// Makes retries safe. A request with the same ID and content as one in the last hour gets the first response again.

import { putRaw, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { type EnqueueRequestReader, EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits, nodeRequestIdPrefix, type Refusal, refuse } from "@corvo/protocol";
import type { State } from "../core/state.js";
import { contentStart, encodeUtf8, fieldEnd, textOf, varintAt } from "../core/tables/bytes.js";
import { hashBytes } from "../core/tables/hash-index.js";
import { requestHashBytes } from "../core/tables/request-id-table.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import type { Inserted } from "./enqueue.js";

/**
 * The buffer for a key of the request ID table, which consists of the verb, the namespace's number and the request ID.
 */
const key = new Uint8Array(3 + limits.requestIdBytesMax);

/** Writes the key. Returns its length, or 0 if the request has no valid ID. */
function makeKey(verb: number, namespace: number, buf: Uint8Array, start: number, end: number): number {
  if (end === start || end - start > limits.requestIdBytesMax) return 0;
  key[0] = verb;
  key[1] = namespace & 255;
  key[2] = namespace >>> 8;
  for (let i = start; i < end; i++) key[3 + i - start] = buf[i];
  return 3 + end - start;
}

/**
 * Looks up and stores the response to a command with a request ID. Each verb and namespace has its own IDs. Only
 * successful responses are stored, because a rejected request or an empty fetch changed nothing and can simply run
 * again. `retried-fetches.ts` describes how the jobs of a fetch are stored.
 */
export class RequestKeys {
  private keyBytes = 0;
  private readonly kept = new Uint8Array(key.length);
  private range = { start: 0, end: 0 };

  /** Reports whether a command has a request ID. If so, the following calls of `find` and `keep` use that ID. */
  begin(s: State, verb: number, buf: Uint8Array, start: number, end: number): boolean {
    findRequestId(buf, start, end, this.range);
    this.keyBytes = makeKey(verb, s.tenant.namespace, buf, this.range.start, this.range.end);
    this.kept.set(key.subarray(0, this.keyBytes));
    return this.keyBytes > 0;
  }

  /** Returns the entry for the command's request ID, or -1 if the ID is new. */
  find(s: State): number {
    return s.requestIds.find(this.kept, this.keyBytes);
  }

  keep(s: State, hashBuf: Uint8Array, hashStart: number, response: Uint8Array): void {
    s.requestIds.add(
      s.tenant.namespace,
      this.kept,
      this.keyBytes,
      hashBuf,
      hashStart,
      response,
      0,
      response.length,
      s.servingMs,
    );
    s.hash.mix(Hashed.answerKept, s.appliedIndex, response.length);
  }
}

/**
 * Returns the stored response to the request with this verb, ID and hash, if any. It is valid until the next change.
 */
export function rememberedAnswer(
  s: State,
  namespace: number,
  verb: number,
  id: string,
  hash: Uint8Array,
): Uint8Array | undefined {
  const text = encodeUtf8(id);
  const keyBytes = makeKey(verb, namespace, text, 0, text.length);
  const entry = keyBytes === 0 ? -1 : s.requestIds.find(key, keyBytes);
  return entry !== -1 && s.requestIds.sameHash(entry, hash, 0) ? s.requestIds.response(entry) : undefined;
}

const noRequestHash = new Uint8Array(requestHashBytes);

/**
 * Returns the entry for one of the tenant's request IDs. If the ID is new, it reserves the ID so that no request can
 * use it, and returns -1.
 */
export function findOrReserve(s: State, verb: number, id: Uint8Array, response: Uint8Array): number {
  const { namespace } = s.tenant;
  const keyBytes = makeKey(verb, namespace, id, 0, id.length);
  if (keyBytes === 0) return -1;
  const entry = s.requestIds.find(key, keyBytes);
  if (entry !== -1) return entry;
  s.requestIds.add(namespace, key, keyBytes, noRequestHash, 0, response, 0, response.length, s.servingMs);
  s.hash.mix(Hashed.answerKept, s.appliedIndex, 0);
  return -1;
}

export function requestIdReused(): Refusal {
  return refuse(
    "REQUEST_ID_REUSED",
    "This request_id was already used for a request with different content. Use a new request_id for each new request.",
    {
      field: "request_id",
    },
  );
}

/**
 * Writes the request ID for the remainder of a request, if the request has an ID. The new ID is derived from the
 * original, and keeps the prefix of an ID that a node generated.
 */
export function putNextRequestId(w: Writer, buf: Uint8Array, start: number, end: number): void {
  const id = { start: 0, end: 0 };
  findRequestId(buf, start, end, id);
  if (id.end === id.start) return;
  const words = [1, 2, 3, 4].map((i) => hashBytes(0x1000193 * i, buf, id.start, id.end).toString(36));
  const prefix = textOf(buf, id.start, id.end).startsWith(nodeRequestIdPrefix) ? nodeRequestIdPrefix : "";
  putText(w, EnqueueRequestTag.requestId, `${prefix}rest-${words.join("-")}`);
}

/** Items of frames and batches share this pseudo-verb, so that an item can be retried in a different frame or batch. */
const itemVerb = 255;
const hash = new Uint8Array(requestHashBytes);
const hashWords = new Uint32Array(hash.buffer);
/** An item's stored result is three doubles: its outcome, and its job's creation time and sequence number. */
const answer = new Uint8Array(24);
const answerNumbers = new Float64Array(answer.buffer);
let keyBytes = 0;

function hashItem(buf: Uint8Array, start: number, end: number): void {
  for (let i = 0; i < 4; i++) hashWords[i] = hashBytes(0x1000193 * (i + 1), buf, start, end);
}

const untraced = new Writer();
/** The size of the tag and the length that precede a trace context. */
const traceHeadBytes = 3;

/** Returns an item without its trace context, which can differ when the item is retried. */
function withoutTrace(r: EnqueueRequestReader): Uint8Array {
  untraced.reset();
  putRaw(untraced, r.buf, r.start, r.traceparentStart - traceHeadBytes);
  putRaw(untraced, r.buf, r.traceparentEnd, r.end);
  return untraced.buf;
}

/** The request IDs of single items in batches and frames. Items come without a hash, so their bytes are hashed here. */
export const ItemKeys = {
  /**
   * Returns 0 if the item has no ID or a new one, 1 if it is a retry (see `recall`), and -1 if a different item had its
   * ID.
   */
  find(s: State, r: EnqueueRequestReader): number {
    keyBytes = makeKey(itemVerb, s.tenant.namespace, r.buf, r.requestIdStart, r.requestIdEnd);
    if (keyBytes === 0) return 0;
    if (r.traceparentEnd === r.traceparentStart) hashItem(r.buf, r.start, r.end);
    else hashItem(withoutTrace(r), 0, untraced.pos);
    const entry = s.requestIds.find(key, keyBytes);
    if (entry === -1) return 0;
    if (!s.requestIds.sameHash(entry, hash, 0)) return -1;
    answer.set(s.requestIds.response(entry));
    return 1;
  },

  /** Returns the stored result of the item that `find` has just found. */
  recall(): Inserted {
    const [outcome, createdMs, seq] = answerNumbers;
    return { outcome, seq, createdMs };
  },

  /** Returns the hash of the item that was last passed to `find`, as text. */
  fingerprint(): string {
    return hashWords.join();
  },

  /** Stores an item's result. Call it after `find` has returned 0 and the job was added. */
  keep(s: State, r: EnqueueRequestReader, { outcome, createdMs, seq }: Inserted): void {
    if (r.requestIdEnd === r.requestIdStart) return;
    answerNumbers[0] = outcome;
    answerNumbers[1] = createdMs;
    answerNumbers[2] = seq;
    s.requestIds.add(s.tenant.namespace, key, keyBytes, hash, 0, answer, 0, answer.length, s.servingMs);
    s.hash.mix(Hashed.itemKept, seq, outcome);
  },
};

/** Finds `request_id`, which has the same number in all requests, without reading the rest. The last value counts. */
function findRequestId(buf: Uint8Array, start: number, end: number, range: { start: number; end: number }): void {
  range.start = range.end = 0;
  for (let at = start, next = 0; at < end; at = next) {
    next = fieldEnd(buf, at, end);
    if (next > end || varintAt(buf, at) !== EnqueueRequestTag.requestId) continue;
    range.start = contentStart(buf, at);
    range.end = next;
  }
}
