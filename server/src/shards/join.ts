import { EnqueueOutcome, joinedAnswers } from "@corvo/engine";
import {
  putInt32,
  putPackedInt32,
  putRange,
  putText,
  putUint64,
  putUint64Parts,
  Writer,
} from "@corvo/gen/corvo/fast/runtime.js";
import { BulkChunkDoneReader, encodeBulkChunkDone } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { RedeliverWebhookResponseTag } from "@corvo/gen/corvo/v1/webhook_fast.js";
import {
  AckBatchResponseReader,
  AckBatchResponseTag,
  EnqueueBatchResponseReader,
  EnqueueBatchResponseTag,
  LifecycleStreamResponseReader,
  LifecycleStreamResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import { frameFields, numberField, type Part, withNumber } from "./wire.js";

/** The answers of several shards to the parts of one request, as one answer in the order of the request. */
export function joined(verb: number, parts: readonly Part[], answers: readonly Uint8Array[]): Uint8Array {
  switch (verb) {
    case Verb.ENQUEUE_BATCH:
      return joinedJobs(parts, answers);
    case Verb.ACK_BATCH:
      return joinedAcks(parts, answers);
    case Verb.LIFECYCLE:
      return joinedFrames(parts, answers);
    case Verb.HEARTBEAT:
      return joinedAnswers(verb, answers);
    case Verb.BULK_CHUNK:
      return joinedOutcomes(parts, answers);
    case Verb.REDELIVER_WEBHOOK: {
      const sum = answers.reduce(
        (all, answer) => all + numberField(answer, RedeliverWebhookResponseTag.redelivered >> 3),
        0,
      );
      return withNumber(answers[0], RedeliverWebhookResponseTag.redelivered >> 3, sum);
    }
    default:
      // Lists whose order does not matter: protobuf merges messages that follow each other.
      return Buffer.concat(answers);
  }
}

/** One value for each item of a divided field, at its place in the request. */
class InOrder<T> {
  readonly values: T[] = [];

  constructor(private readonly field: number) {}

  put(part: Part, read: (i: number) => T): void {
    const places = part.places.get(this.field) ?? [];
    for (const [i, place] of places.entries()) this.values[place] = read(i);
  }
}

const enqueued = new EnqueueBatchResponseReader();
const acked = new AckBatchResponseReader();
const frame = new LifecycleStreamResponseReader();
const done = new BulkChunkDoneReader();

function joinedJobs(parts: readonly Part[], answers: readonly Uint8Array[]): Uint8Array {
  const ids = new InOrder<Uint8Array>(1);
  const outcomes = new InOrder<number>(1);
  let logIndex = 0;
  for (const [at, part] of parts.entries()) {
    const r = enqueued.read(answers[at], 0, answers[at].length);
    ids.put(part, (i) => answers[at].subarray(r.jobIdsStart[i], r.jobIdsEnd[i]));
    outcomes.put(part, (i) => r.outcomes[i]);
    logIndex = Math.max(logIndex, r.logIndex);
  }
  const w = new Writer(64 * ids.values.length + 64);
  for (const id of ids.values) putRange(w, EnqueueBatchResponseTag.jobIds, id, 0, id.length);
  putPackedInt32(w, EnqueueBatchResponseTag.outcomes, Int32Array.from(outcomes.values), outcomes.values.length);
  putUint64(w, EnqueueBatchResponseTag.logIndex, logIndex);
  return w.copy();
}

function joinedAcks(parts: readonly Part[], answers: readonly Uint8Array[]): Uint8Array {
  const outcomes = new InOrder<number>(1);
  let sum = 0;
  for (const [at, part] of parts.entries()) {
    const r = acked.read(answers[at], 0, answers[at].length);
    outcomes.put(part, (i) => r.outcomes[i]);
    sum += r.acked;
  }
  const w = new Writer(outcomes.values.length + 64);
  if (sum > 0) putInt32(w, AckBatchResponseTag.acked, sum);
  putPackedInt32(w, AckBatchResponseTag.outcomes, Int32Array.from(outcomes.values), outcomes.values.length);
  return w.copy();
}

const { acks, enqueues } = frameFields;

function joinedFrames(parts: readonly Part[], answers: readonly Uint8Array[]): Uint8Array {
  const w = new Writer(answers.reduce((sum, answer) => sum + answer.length, 64));
  const outcomes = new InOrder<number>(acks);
  const enqueueOutcomes = new InOrder<number>(enqueues);
  const ids = new InOrder<Uint8Array | undefined>(enqueues);
  const errors: { order: number; text: string }[] = [];
  let sum = 0;
  for (const [at, part] of parts.entries()) {
    const bytes = answers[at];
    const r = frame.read(bytes, 0, bytes.length);
    if (at === 0 && (r.requestIdLo | r.requestIdHi) !== 0)
      putUint64Parts(w, LifecycleStreamResponseTag.requestId, r.requestIdLo, r.requestIdHi);
    for (let i = 0; i < r.jobsCount; i++)
      putRange(w, LifecycleStreamResponseTag.jobs, bytes, r.jobsStart[i], r.jobsEnd[i]);
    sum += r.acked;
    outcomes.put(part, (i) => r.outcomes[i]);
    enqueueOutcomes.put(part, (i) => r.enqueueOutcomes[i]);
    let next = 0;
    ids.put(part, (i) => {
      if (r.enqueueOutcomes[i] === EnqueueOutcome.refused) return undefined;
      const id = next++;
      return bytes.subarray(r.enqueuedJobIdsStart[id], r.enqueuedJobIdsEnd[id]);
    });
    if (r.errorEnd > r.errorStart) {
      const text = Buffer.from(bytes.subarray(r.errorStart, r.errorEnd)).toString();
      errors.push({ order: orderOf(text, part, r), text });
    }
  }
  if (sum > 0) putInt32(w, LifecycleStreamResponseTag.acked, sum);
  for (const id of ids.values)
    if (id !== undefined) putRange(w, LifecycleStreamResponseTag.enqueuedJobIds, id, 0, id.length);
  const first = errors.sort((a, b) => a.order - b.order)[0];
  if (first !== undefined) putText(w, LifecycleStreamResponseTag.error, first.text);
  putPackedInt32(w, LifecycleStreamResponseTag.outcomes, Int32Array.from(outcomes.values), outcomes.values.length);
  putPackedInt32(
    w,
    LifecycleStreamResponseTag.enqueueOutcomes,
    Int32Array.from(enqueueOutcomes.values),
    enqueueOutcomes.values.length,
  );
  return w.copy();
}

/** More than a frame can have items. */
const itemsEnd = 1_000_000;

/** Where the error of a part stands in the whole frame: acks come first, then the fetch, then the enqueues. */
function orderOf(error: string, part: Part, r: LifecycleStreamResponseReader): number {
  const place = (field: number, at: number): number => part.places.get(field)?.[Math.max(0, at)] ?? 0;
  if (error.startsWith("ack:"))
    return place(
      acks,
      r.outcomes.findIndex((outcome) => outcome > 1),
    );
  if (error.startsWith("fetch:")) return itemsEnd;
  return 2 * itemsEnd + place(enqueues, r.enqueueOutcomes.indexOf(EnqueueOutcome.refused));
}

function joinedOutcomes(parts: readonly Part[], answers: readonly Uint8Array[]): Uint8Array {
  const outcomes = new InOrder<number>(4);
  for (const [at, part] of parts.entries()) {
    const r = done.read(answers[at], 0, answers[at].length);
    outcomes.put(part, (i) => answers[at][r.outcomesStart + i]);
  }
  const w = new Writer(outcomes.values.length + 16);
  encodeBulkChunkDone(w, { outcomes: Uint8Array.from(outcomes.values) });
  return w.copy();
}
