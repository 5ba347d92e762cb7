// A batch of acks, a frame, a heartbeat or a write of steps stops after some items if they are too much work for one
// command. Its response then covers only those items. The leader logs the remainder as another command,
// and joins the responses for the caller.

import { beginMessage, endMessage, putBytes, putRange, putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { CommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { WriteStepsRequestReader } from "@corvo/gen/corvo/v1/step_fast.js";
import {
  AckBatchRequestReader,
  AckBatchResponseReader,
  encodeAckBatchResponse,
  encodeLifecycleStreamResponse,
  HeartbeatRequestReader,
  HeartbeatRequestTag,
  HeartbeatResponseReader,
  HeartbeatResponseTag,
  LifecycleStreamRequestReader,
  LifecycleStreamResponseReader,
  LifecycleStreamResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, messageParts, Verb } from "@corvo/protocol";
import type { Command } from "../core/command.js";
import { putFieldsExcept, putTimestampField } from "../core/tables/bytes.js";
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

/**
 * Returns the command without its first `done` items. The remainder gets its own request ID, so that a retry of the
 * original request finds the stored response of each part.
 */
export function remainderOf(logged: CommandReader, c: Command, done: number): Remainder {
  const w = new Writer(c.end - c.start + 64);
  if (c.verb === Verb.HEARTBEAT) putOtherJobs(w, c, done);
  else if (c.verb === Verb.WRITE_STEPS)
    putRaw(w, c.buf, c.read(new WriteStepsRequestReader()).updatesEnd[done - 1], c.end);
  else putOtherAcks(w, c, done);
  putNextRequestId(w, c.buf, c.start, c.end);
  return {
    verb: c.verb,
    flags: c.flags & ~leadersFlags,
    namespace: logged.namespace,
    principal: logged.principal,
    queueScope: logged.queueScope,
    requestHash: logged.hasRequestHash ? logged.requestHashBytes.slice() : undefined,
    body: w.view(),
  };
}

/** Returns how many acks a batch or a frame has, and where each of them ends. */
function acksIn(c: Command) {
  if (c.verb === Verb.ACK_BATCH) {
    const { itemsCount, itemsEnd } = c.read(new AckBatchRequestReader());
    return { count: itemsCount, ends: itemsEnd };
  }
  const { acksCount, acksEnd } = c.read(new LifecycleStreamRequestReader());
  return { count: acksCount, ends: acksEnd };
}

function putOtherAcks(w: Writer, c: Command, done: number): void {
  const { buf, start, end } = c;
  const { ends } = acksIn(c);
  const cut = ends[done - 1];
  let at = start;
  let item = 0;
  for (const field of messageParts(buf.subarray(start, cut), 1)) {
    at += field.length;
    if (at === ends[item] || at === cut) item++;
    else putRaw(w, field);
  }
  putRaw(w, buf, cut, end);
}

function putOtherJobs(w: Writer, c: Command, done: number): void {
  const { buf } = c;
  const r = c.read(new HeartbeatRequestReader());
  for (let i = done; i < r.jobsCount; i++) {
    const entry = beginMessage(w, HeartbeatRequestTag.jobs, 60);
    putRange(w, 10, buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
    putRange(w, 18, buf, r.jobsValueStart[i], r.jobsValueEnd[i]);
    endMessage(w, entry);
  }
  if (r.hasWorker) putBytes(w, HeartbeatRequestTag.worker, r.workerBytes);
}

/**
 * Recomputes `CommandWork.stoppedAfter` for a retried command from its stored response. Heartbeats have no request ID.
 */
export function stoppedAfter(c: Command, answer: Uint8Array): number {
  if (c.verb !== Verb.ACK_BATCH && c.verb !== Verb.LIFECYCLE) return 0;
  const reader = c.verb === Verb.ACK_BATCH ? new AckBatchResponseReader() : new LifecycleStreamResponseReader();
  const done = reader.read(answer).outcomesCount;
  return done < acksIn(c).count ? done : 0;
}

/** Joins the responses to a command and its remainders into one response. Protobuf merges concatenated messages. */
export function joinedResponses(verb: number, answers: readonly Uint8Array[]): Uint8Array {
  const w = new Writer(4096);
  if (verb === Verb.HEARTBEAT) joinHeartbeats(w, answers);
  else if (verb === Verb.LIFECYCLE) joinFrames(w, answers);
  else if (verb === Verb.WRITE_STEPS) for (const answer of answers) putRaw(w, answer);
  else encodeAckBatchResponse(w, joinAcks(answers.map((answer) => new AckBatchResponseReader().read(answer))));
  return w.view();
}

function joinAcks(parts: readonly (AckBatchResponseReader | LifecycleStreamResponseReader)[]) {
  const acked = parts.reduce((sum, part) => sum + part.acked, 0);
  const outcomes = parts.flatMap((part) => [...part.outcomes.subarray(0, part.outcomesCount)]);
  return { acked, outcomes };
}

/** Joins the responses to a frame. Only the last part has fetched and enqueued, and the first error is kept. */
function joinFrames(w: Writer, answers: readonly Uint8Array[]): void {
  const { acked, outcomes, error, ackErrors } = LifecycleStreamResponseTag;
  const parts = answers.map((answer) => new LifecycleStreamResponseReader().read(answer));
  for (const answer of answers.slice(0, -1)) putFieldsExcept(w, answer, (tag) => tag !== ackErrors);
  putFieldsExcept(w, answers.at(-1)!, (tag) => tag === acked || tag === outcomes || tag === error);
  encodeLifecycleStreamResponse(w, { ...joinAcks(parts), error: parts.find((part) => part.hasError)?.errorBytes });
}

/** Joins the responses to a heartbeat. The overall expiry time is the earliest one. */
function joinHeartbeats(w: Writer, answers: readonly Uint8Array[]): void {
  let earliestMs = Infinity;
  for (const answer of answers) {
    putFieldsExcept(w, answer, (tag) => tag !== HeartbeatResponseTag.jobs);
    const { hasLeaseExpiresAt, leaseExpiresAt: at } = new HeartbeatResponseReader().read(answer);
    if (hasLeaseExpiresAt) earliestMs = Math.min(earliestMs, at.seconds * 1000 + at.nanos / 1e6);
  }
  if (earliestMs < Infinity) putTimestampField(w, HeartbeatResponseTag.leaseExpiresAt, earliestMs);
}
