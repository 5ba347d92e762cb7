// Converts a Corvo job to a codeQ task, with its command (the task type), status, attempts and result. Task properties
// that have no matching job field are stored in the job's tags.

import { type JobBrief, type JobRecord, JobState } from "@corvo/engine";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { StoredJson } from "../features/artifacts/stored-json.js";
import { isEnded, type Outcome, outcomeOf } from "../features/artifacts/stored-outcome.js";
import { isoTime, wholeSeconds } from "../util/times.js";
import { taskIdOf } from "./ids.js";

/**
 * The name of the job tag that stores a codeQ task's type, which codeQ calls its "command". The queue name is the type
 * in lower case, so the tag is needed if the producer spelled the type differently. The tag is also set on every task
 * with a webhook, because it makes the webhook use codeQ's format.
 */
export const commandTag = "codeq.command";
export const traceStateTag = "codeq.trace_state";
/**
 * With the setting `attemptCounting: codeq`, the job's retry limit differs from the `maxAttempts` that the codeQ client
 * asked for. This job tag keeps the original value.
 */
export const maxAttemptsTag = "codeq.max_attempts";

const decoder = new TextDecoder();

/**
 * Reports whether a value can be sent as a `tracestate` header, which allows only printable ASCII
 * (https://www.w3.org/TR/trace-context/#tracestate-header-field-values).
 */
export function isTraceState(value: unknown): value is string {
  return typeof value === "string" && /^[\t -~]+$/.test(value);
}

/** Returns the queue name for a codeQ command (a task type). Commands are case-insensitive. */
export function queueOf(command: string): string {
  return command.toLowerCase();
}

type Tags = Record<string, string | undefined>;

/** Reads the `codeq.*` tags from a job's stored tags. */
export function tagsOf({ tags }: Pick<JobRecord, "tags">): Tags {
  if (tags.length === 0) return {};
  const [command, state, attempts] = new StoredJson(tags).fields(commandTag, traceStateTag, maxAttemptsTag);
  return { [commandTag]: command?.text, [traceStateTag]: state?.text, [maxAttemptsTag]: attempts?.text };
}

/**
 * Returns a job's codeQ command (its task type) as the producer spelled it. Any caller can set `commandTag`, so the tag
 * is used only if it matches the queue name, ignoring case. Otherwise the queue name is returned.
 */
export function commandOf(record: Pick<JobRecord, "tags" | "queue">, tags = tagsOf(record)): string {
  const command = tags[commandTag];
  return command !== undefined && queueOf(command) === record.queue ? command : record.queue;
}

/**
 * Returns a task's `attempts` and `maxAttempts` as codeQ reports them. Each delivery to a worker counts as one attempt.
 * With the setting `attemptCounting: codeq`, each nack and each expired lease counts as an additional attempt.
 */
export function attemptsOf(
  { attempt, maxRetries, failuresTotal }: Pick<JobRecord, "attempt" | "maxRetries" | "failuresTotal">,
  tags: Tags,
): { attempts: number; maxAttempts: number } {
  const maxAttempts = Number(tags[maxAttemptsTag]);
  if (!(Number.isInteger(maxAttempts) && Math.ceil(maxAttempts / 2) === maxRetries))
    return { attempts: attempt, maxAttempts: maxRetries };
  // Cap the number of failures at the number of attempts, because retrying a dead job resets `attempt` but not
  // `failuresTotal`.
  return { attempts: attempt + Math.min(attempt, failuresTotal), maxAttempts };
}

function statusOf(state: number): { status: string; lastKnownLocation: string } {
  switch (state) {
    case JobState.pending:
    case JobState.held:
      return { status: "PENDING", lastKnownLocation: "PENDING_LIST" };
    case JobState.active:
    case JobState.waiting:
    case JobState.rollingBack:
    case JobState.parked:
      return { status: "IN_PROGRESS", lastKnownLocation: "INPROG_SET" };
    case JobState.completed:
      return { status: "COMPLETED", lastKnownLocation: "NONE" };
    case JobState.dead:
      return { status: "FAILED", lastKnownLocation: "DLQ_SET" };
    case JobState.cancelled:
      return { status: "FAILED", lastKnownLocation: "NONE" };
    default:
      return { status: "PENDING", lastKnownLocation: "DELAYED_ZSET" };
  }
}

/** Returns a task's error message, or an empty string if it has none. */
function errorOf(record: JobRecord, outcome?: Outcome): string {
  if (record.state === JobState.completed) return (outcome ?? outcomeOf(record)).error ?? record.resultError;
  if (record.state === JobState.cancelled)
    return (outcome ?? outcomeOf(record)).error ?? (record.releaseReason || "cancelled");
  if (record.state !== JobState.dead) return "";
  const last = record.failures.at(-1);
  return last?.kind === FailureKind.LEASE_EXPIRED ? "LEASE_EXPIRED" : (last?.error ?? "");
}

/** Converts a codeQ priority to a Corvo priority, or the reverse. codeQ's highest priority is 9, and Corvo's is 0. */
export const convertPriority = (priority: number): number => 9 - priority;

/** Describes a job as a task of codeQ's REST API. `tenant` is empty for the default tenant. */
export function taskMessage(record: JobBrief | JobRecord, tenant: string) {
  const { status, lastKnownLocation } = statusOf(record.state);
  const tags = tagsOf(record);
  const traceState = tags[traceStateTag];
  const { attempts, maxAttempts } = attemptsOf(record, tags);
  const whole = "completedMs" in record ? record : undefined;
  const endedMs = whole === undefined ? 0 : Math.max(whole.completedMs, whole.cancelledMs);
  return {
    id: taskIdOf(record.id),
    command: commandOf(record, tags),
    payload: decoder.decode(record.payload),
    priority: convertPriority(record.priority),
    webhook: record.callbackUrl,
    traceParent: record.traceparent,
    traceState: traceState ?? "",
    status,
    lastKnownLocation,
    workerId: record.state === JobState.active ? record.workerId : "",
    leaseUntil: record.leaseExpiresMs === 0 ? "" : wholeSeconds(record.leaseExpiresMs),
    attempts,
    maxAttempts,
    error: whole === undefined ? "" : errorOf(whole),
    resultKey: isEnded(record.state) ? "codeq:results" : "",
    tenantId: tenant,
    createdAt: isoTime(record.createdMs),
    updatedAt: isoTime(Math.max(record.createdMs, record.startedMs, record.failedMs, endedMs)),
  };
}

/** Returns a task's result in codeQ's format, or undefined if the job has not finished. */
export function resultOf(record: JobRecord) {
  if (!isEnded(record.state)) return undefined;
  const outcome = outcomeOf(record);
  const { result, artifacts } = outcome;
  const endedMs = record.completedMs || record.cancelledMs || record.failedMs;
  const ofWorker = record.state === JobState.completed ? decoder.decode(record.result) : undefined;
  return {
    taskId: taskIdOf(record.id),
    status: record.state === JobState.completed ? "COMPLETED" : "FAILED",
    resultJson: ofWorker ?? result,
    error: errorOf(record, outcome),
    artifacts: record.artifacts ?? artifacts,
    completedAt: isoTime(endedMs),
  };
}
