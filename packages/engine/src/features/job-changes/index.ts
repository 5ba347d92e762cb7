// `ChangeJob` changes the time, the priority or the payload of a job that no worker has fetched. Everything else stays as it
// is, so the job keeps its keys, its limits and budgets, and its place in a sequence, a batch or a workflow.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { ChangeJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { ChangeJobResponseSchema, SeenJobSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, quoted, type Refusal, refuse, timestamp, Verb } from "@corvo/protocol";
import type { Command } from "../../core/command.js";
import { newValueRefusal, updateFacts } from "../../core/document.js";
import { defineFeature, rawCommand, respond } from "../../core/feature.js";
import { replacePayload, replaceRequest, textRefusal } from "../../core/memory.js";
import { formatTime } from "../../core/reasons.js";
import { findJobById, notFound } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { decode, encode, putFieldsExcept } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState, jobStateNames } from "../../core/tables/job-table.js";
import { nameFor } from "../../core/tenant.js";
import { inlineBytes } from "../../core/values.js";
import { seenRefusal } from "../../lifecycle/changed-jobs.js";
import { dueOf, priorityName, priorityOf } from "../../lifecycle/enqueue.js";
import { continueAfterHold, renewHolds, wasEverHeld } from "../../lifecycle/holds.js";
import { findTargetJob, jobNotFound } from "../../lifecycle/job-commands.js";
import { queryLiveJob } from "../../lifecycle/queried-job.js";
import { isWorkflow } from "../../lifecycle/suspension.js";
import { reprioritize, reschedule } from "../../lifecycle/waiting-jobs.js";
import { jobIdOfKey } from "../unique-keys/index.js";

export const jobChanges = defineFeature({ commands: [rawCommand(Verb.CHANGE_JOB, changeJob)] });

const waitingStates: readonly number[] = [JobState.pending, JobState.scheduled, JobState.held];
/** The latest time that a `Timestamp` can have. */
const timeMsMax = Date.UTC(10_000, 0) - 1;

function changeJob(s: State, c: Command): Refusal | undefined {
  if (s.level < 2) return refuse("UNSUPPORTED", "Changing a job needs engine level 2.");
  const r = c.read(new ChangeJobRequestReader());
  const dueMs = r.hasScheduledAt || r.hasDelayMs ? Math.max(dueOf(r, s.logTimeMs), s.logTimeMs) : undefined;
  if (dueMs !== undefined && dueMs > timeMsMax)
    return refuse("INVALID_VALUE", 'Choose a "scheduled_at" before the year 10000.', { field: "scheduled_at" });
  const row = r.hasJobId ? rowOfId(s, c) : rowOfKey(s, r);
  if (isRefusal(row)) return row;
  const refusal =
    startedRefusal(s, row) ??
    (r.hasSeen ? seenRefusal(decode(SeenJobSchema, r.seenBytes), queryLiveJob(s, s.tenant, row)) : undefined) ??
    (r.hasPayloadJson ? payloadRefusal(s, row, r.payloadJsonBytes.length) : undefined);
  if (refusal !== undefined) return refusal;

  const before = { time: describeTime(s, row), priority: priorityName(s.jobs.priority(row)) };
  updateFacts(s, row, { changedIndex: s.appliedIndex });
  if (r.hasPayloadJson) replacePayload(s, row, r.payloadJsonBytes);
  if (r.hasPriority && priorityOf(r) !== s.jobs.priority(row)) reprioritize(s, row, priorityOf(r));
  if (dueMs !== undefined && reschedule(s, row, dueMs, "restart expiry")) storeTime(s, row, dueMs, r.delayMs);

  const state = s.jobs.state(row);
  const priority = r.hasPriority ? priorityName(priorityOf(r)) : undefined;
  s.emitJobEvent(EventType.changed, row);
  s.events.setReason(r.noteBytes);
  s.setEventData({
    state: jobStateNames[state],
    scheduled_at: dueMs && formatTime(dueMs),
    priority,
    payload_replaced: r.hasPayloadJson || undefined,
  });
  if (state === JobState.held) {
    // A decision that is under way is about the job as it was.
    renewHolds(s, row);
    continueAfterHold(s, row);
  }

  const changes = [
    dueMs && `time from ${before.time} to ${describeTime(s, row)}`,
    priority && `priority from ${before.priority} to ${priority}`,
    r.hasPayloadJson && "payload",
  ];
  const decision = `changed ${changes.filter(Boolean).join(", ")}`;
  const queue = nameFor(s.tenant, s.queueOfJob(row));
  respond(s, ChangeJobResponseSchema, { jobId: s.jobId(row), queue, state, decision });
  return undefined;
}

function rowOfId(s: State, c: Command): number | Refusal {
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  if (job.state === 0) return jobNotFound(job);
  if (job.row >= 0) return job.row;
  return refuse("WRONG_STATE", `Job "${job.id}" cannot be changed, because it is ${jobStateNames[job.state]}.`);
}

/** The errors leave out the job's ID, because a finished job may be in a queue that the caller cannot access. */
function rowOfKey(s: State, { idempotencyKey, queue, uniqueKey }: ChangeJobRequestReader): number | Refusal {
  const id = jobIdOfKey(s, s.tenant, idempotencyKey ? { idempotencyKey } : { queue, uniqueKey });
  if (isRefusal(id)) return id;
  const row = findJobById(s, id);
  if (row >= 0) return row;
  const key = quoted(idempotencyKey || uniqueKey);
  const field = idempotencyKey ? "idempotency_key" : "unique_key";
  return row === notFound
    ? refuse("NOT_FOUND", `No job was found for the key ${key}.`, { field })
    : refuse("WRONG_STATE", `The job with the key ${key} cannot be changed, because it has finished.`, { field });
}

function startedRefusal(s: State, row: number): Refusal | undefined {
  const state = s.jobs.state(row);
  const hasStarted = s.jobs.startedMs(row) !== 0;
  if (!hasStarted && waitingStates.includes(state)) return undefined;
  const why = `${hasStarted ? "has already started, and " : ""}is ${jobStateNames[state]}`;
  return refuse("WRONG_STATE", `Job "${s.jobId(row)}" cannot be changed, because it ${why}.`);
}

function payloadRefusal(s: State, row: number, bytes: number): Refusal | undefined {
  const field = "payload_json";
  const why = whyPayloadIsFixed(s, row);
  if (why !== undefined)
    return refuse("WRONG_STATE", `The payload of job "${s.jobId(row)}" cannot be changed, because ${why}`, { field });
  const storedBytes = s.job(row).request.payloadJsonBytes.length;
  return newValueRefusal(s, row, field, bytes) ?? textRefusal(s, row, field, inlineBytes(bytes), storedBytes);
}

/** Says who relies on a job's payload, and what to do instead. */
function whyPayloadIsFixed(s: State, row: number): string | undefined {
  const { request, document } = s.job(row);
  if (document.hasParentStep || document.hasUndoing)
    return "it belongs to a step of its parent. Cancel the parent, and enqueue a new one.";
  if (isWorkflow(s, row)) return "its steps have acted on it. Cancel the job, and enqueue a new one.";
  if (request.flow.sequence.mode === SequenceMode.COLLECT)
    return "it collects the items of several requests. Enqueue further items instead.";
  const revise = "A reviewer can replace it by revising the job while it is held.";
  if (wasEverHeld(s, row)) return `the job has been held, and an approval covers its payload. ${revise}`;
  return request.hasCreator ? `the job records who has enqueued it. ${revise}` : undefined;
}

/**
 * Writes a job's new time into its request, from which its handler learns when it was due. A delay is kept beside the time,
 * so that `stepClock` shifts the job as it does other delayed jobs.
 */
function storeTime(s: State, row: number, dueMs: number, delayMs: number): void {
  const others = new Writer(256);
  const isTime = (tag: number): boolean => tag === EnqueueRequestTag.scheduledAt || tag === EnqueueRequestTag.delayMs;
  putFieldsExcept(others, s.job(row).requestBytes, isTime);
  const time = encode(EnqueueRequestSchema, { scheduledAt: timestamp(dueMs), delayMs: BigInt(Math.max(0, delayMs)) });
  replaceRequest(s, row, Buffer.concat([others.view(), time]));
}

function describeTime(s: State, row: number): string {
  const dueMs = s.jobs.dueMs(row);
  return dueMs > s.logTimeMs ? formatTime(Math.min(dueMs, timeMsMax)) : "now";
}
