// A batch of acks, a frame, a heartbeat or a write of steps stops after some items if they are too much work for one
// command. Its response then covers only those items. The leader logs the remainder as another command,
// and joins the responses for the caller.

import {
  beginMessage,
  endMessage,
  putInt32,
  putPackedInt32,
  putRange,
  putRaw,
  Writer,
} from "@corvo/gen/corvo/fast/runtime.js";
import type { CommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { WriteStepsRequestReader } from "@corvo/gen/corvo/v1/step_fast.js";
import {
  AckBatchRequestReader,
  AckBatchResponseReader,
  AckBatchResponseTag,
  HeartbeatRequestReader,
  HeartbeatRequestTag,
  HeartbeatResponseReader,
  HeartbeatResponseTag,
  LifecycleStreamRequestReader,
  LifecycleStreamResponseReader,
  LifecycleStreamResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { commandFlags, messageParts, Verb } from "@corvo/protocol";
import type { Command } from "../core/command.js";
import { putTimestampField, textOf } from "../core/tables/bytes.js";
import { putNextRequestId } from "./request-ids.js";

/** A command with the items that an earlier command did not handle. It has the same caller. */
export interface Remainder {
  verb: number;
  flags: number;
  namespace: string;
  principal: string;
  queueScope: string;
  requestHash: Uint8Array | undefined;
  body: Uint8Array;
}

/** These flags are not copied, because the leader sets them for each command that it logs. */
const leadersFlags = commandFlags.finishedJob | commandFlags.dependent | commandFlags.mayWait | commandFlags.lowDisk;

const batch = new AckBatchRequestReader();
const frame = new LifecycleStreamRequestReader();
const beat = new HeartbeatRequestReader();
const steps = new WriteStepsRequestReader();
const batchAnswer = new AckBatchResponseReader();
const frameAnswer = new LifecycleStreamResponseReader();
const beatAnswer = new HeartbeatResponseReader();
const timestamp = new TimestampReader();

/**
 * Returns the command without its first `done` items. The remainder gets its own request ID, so that a retry of the
 * original request finds the stored response of each part.
 */
export function remainderOf(logged: CommandReader, c: Command, done: number): Remainder {
  const w = new Writer(c.end - c.start + 64);
  if (c.verb === Verb.HEARTBEAT) putOtherJobs(w, c, done);
  else if (c.verb === Verb.WRITE_STEPS) putRaw(w, c.buf, steps.read(c.buf, c.start, c.end).updatesEnd[done - 1], c.end);
  else putOtherAcks(w, c, done);
  putNextRequestId(w, c.buf, c.start, c.end);
  const { buf, requestHashStart, requestHashEnd } = logged;
  return {
    verb: c.verb,
    flags: c.flags & ~leadersFlags,
    namespace: textOf(buf, logged.namespaceStart, logged.namespaceEnd),
    principal: textOf(buf, logged.principalStart, logged.principalEnd),
    queueScope: textOf(buf, logged.queueScopeStart, logged.queueScopeEnd),
    requestHash: requestHashEnd > requestHashStart ? buf.slice(requestHashStart, requestHashEnd) : undefined,
    body: w.view(),
  };
}

function putOtherAcks(w: Writer, { verb, buf, start, end }: Command, done: number): void {
  const ends = verb === Verb.ACK_BATCH ? batch.read(buf, start, end).itemsEnd : frame.read(buf, start, end).acksEnd;
  const cut = ends[done - 1];
  let at = start;
  let item = 0;
  for (const field of messageParts(buf.subarray(start, cut), 1)) {
    at += field.length;
    if (at === ends[item] || at === cut) item++;
    else append(w, field);
  }
  putRaw(w, buf, cut, end);
}

function putOtherJobs(w: Writer, { buf, start, end }: Command, done: number): void {
  const r = beat.read(buf, start, end);
  for (let i = done; i < r.jobsCount; i++) {
    const entry = beginMessage(w, HeartbeatRequestTag.jobs, 60);
    putRange(w, 10, buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
    putRange(w, 18, buf, r.jobsValueStart[i], r.jobsValueEnd[i]);
    endMessage(w, entry);
  }
  if (r.hasWorker) putRange(w, HeartbeatRequestTag.worker, buf, r.workerStart, r.workerEnd);
}

/**
 * Recomputes `CommandWork.stoppedAfter` for a retried command from its stored response. Heartbeats have no request ID.
 */
export function stoppedAfter({ verb, buf, start, end }: Command, answer: Uint8Array): number {
  if (verb !== Verb.ACK_BATCH && verb !== Verb.LIFECYCLE) return 0;
  const isBatch = verb === Verb.ACK_BATCH;
  const done = (isBatch ? batchAnswer : frameAnswer).read(answer, 0, answer.length).outcomesCount;
  return done < (isBatch ? batch.read(buf, start, end).itemsCount : frame.read(buf, start, end).acksCount) ? done : 0;
}

/** Joins the responses to a command and its remainders into one response. */
export function joinedResponses(verb: number, answers: readonly Uint8Array[]): Uint8Array {
  const w = new Writer(4096);
  if (verb === Verb.HEARTBEAT) joinHeartbeats(w, answers);
  else if (verb === Verb.LIFECYCLE) joinFrames(w, answers);
  else if (verb === Verb.WRITE_STEPS) for (const answer of answers) append(w, answer);
  else joinAcks(w, answers, batchAnswer, AckBatchResponseTag);
  return w.view();
}

function joinAcks(
  w: Writer,
  answers: readonly Uint8Array[],
  reader: AckBatchResponseReader | LifecycleStreamResponseReader,
  tags: { acked: number; outcomes: number },
): void {
  const outcomes: number[] = [];
  let acked = 0;
  for (const answer of answers) {
    const r = reader.read(answer, 0, answer.length);
    acked += r.acked;
    for (let i = 0; i < r.outcomesCount; i++) outcomes.push(r.outcomes[i]);
  }
  if (acked > 0) putInt32(w, tags.acked, acked);
  putPackedInt32(w, tags.outcomes, Int32Array.from(outcomes), outcomes.length);
}

/** Joins the responses to a frame. Only the last part has fetched and enqueued, and the first error is kept. */
function joinFrames(w: Writer, answers: readonly Uint8Array[]): void {
  const tags = LifecycleStreamResponseTag;
  const joined: number[] = [tags.acked, tags.outcomes, tags.error].map((tag) => tag >> 3);
  for (const answer of answers.slice(0, -1))
    for (const field of messageParts(answer, 1)) if (numberOf(field) === tags.ackErrors >> 3) append(w, field);
  for (const field of messageParts(answers.at(-1)!, 1)) if (!joined.includes(numberOf(field))) append(w, field);
  joinAcks(w, answers, frameAnswer, tags);
  for (const answer of answers) {
    const { errorStart, errorEnd } = frameAnswer.read(answer, 0, answer.length);
    if (errorEnd > errorStart) return putRange(w, tags.error, answer, errorStart, errorEnd);
  }
}

/** Joins the responses to a heartbeat. The overall expiry time is the earliest one. */
function joinHeartbeats(w: Writer, answers: readonly Uint8Array[]): void {
  let earliestMs = Infinity;
  for (const answer of answers) {
    for (const field of messageParts(answer, 1)) if (field[0] === HeartbeatResponseTag.jobs) append(w, field);
    const r = beatAnswer.read(answer, 0, answer.length);
    if (!r.hasLeaseExpiresAt) continue;
    const { seconds, nanos } = timestamp.read(answer, r.leaseExpiresAtStart, r.leaseExpiresAtEnd);
    earliestMs = Math.min(earliestMs, seconds * 1000 + nanos / 1e6);
  }
  if (earliestMs < Infinity) putTimestampField(w, HeartbeatResponseTag.leaseExpiresAt, earliestMs);
}

/** Returns the number of an encoded field whose tag has one or two bytes. */
function numberOf(field: Uint8Array): number {
  return (field[0] < 128 ? field[0] : (field[0] & 127) | (field[1] << 7)) >> 3;
}

function append(w: Writer, bytes: Uint8Array): void {
  putRaw(w, bytes, 0, bytes.length);
}
