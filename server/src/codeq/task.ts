import { type JobBrief, type JobRecord, JobState } from "@corvo/engine";
import { checkJson } from "@corvo/protocol";
import { jsonExcess } from "@corvo/transport";
import { taskIdOf } from "./ids.js";
import { timeFormat, wholeSeconds } from "./times.js";

/** Tag with the command as the producer wrote it, if its queue does not say it. Callbacks of such jobs are codeQ's. */
export const commandTag = "codeq.command";
export const traceStateTag = "codeq.trace_state";
/** Tag with `maxAttempts`, if the task was added with `attemptCounting: codeq`. */
export const maxAttemptsTag = "codeq.max_attempts";

/** Per result. */
export const artifactsMax = 100;

export interface StoredArtifact {
  name: string;
  url: string;
}

/** What a worker of codeQ reported beyond the result of a job: `codeq` in its checkpoint. */
export interface Outcome {
  /** JSON text. Only for failed tasks; a completed job has a result of its own. */
  result?: string;
  error?: string;
  artifacts?: StoredArtifact[];
}

/** The error of an attempt whose lease has ended. */
export const leaseExpired = "lease expired";

const decoder = new TextDecoder();

/** Only printable ASCII can be sent in a header (https://www.w3.org/TR/trace-context/#tracestate-header-field-values). */
export function isTraceState(value: unknown): value is string {
  return typeof value === "string" && /^[\t -~]+$/.test(value);
}

/** Queue of a command: without regard to case. */
export function queueOf(command: string): string {
  return command.toLowerCase();
}

/** Callers of Corvo can write any JSON into tags and checkpoints, so the type of each member must be checked. */
function membersOf(value: unknown): Record<string, unknown> {
  return Object(value);
}

export function tagsOf({ tags }: Pick<JobRecord, "tags">): Record<string, unknown> {
  return tags.length === 0 ? {} : membersOf(JSON.parse(decoder.decode(tags)));
}

/** The command of a job, as its producer wrote it. Any caller can write the tag, so it only says how the queue is spelled. */
export function commandOf(record: Pick<JobRecord, "tags" | "queue">, tags = tagsOf(record)): string {
  const command = tags[commandTag];
  return typeof command === "string" && queueOf(command) === record.queue ? command : record.queue;
}

/** Each delivery counts, and for a task that counts like codeQ each NACK and each expired lease, too. */
export function attemptsOf(
  { attempt, maxRetries, failuresTotal }: Pick<JobRecord, "attempt" | "maxRetries" | "failuresTotal">,
  tags: Record<string, unknown>,
): { attempts: number; maxAttempts: number } {
  const tag = tags[maxAttemptsTag];
  const maxAttempts = typeof tag === "string" ? Number(tag) : Number.NaN;
  if (!(Number.isInteger(maxAttempts) && Math.ceil(maxAttempts / 2) === maxRetries))
    return { attempts: attempt, maxAttempts: maxRetries };
  // A replay starts the attempts again, but keeps the failures.
  return { attempts: attempt + Math.min(attempt, failuresTotal), maxAttempts };
}

/** What has another form is left out. */
export function outcomeOf({ checkpoint }: Pick<JobRecord, "checkpoint">): Outcome {
  if (checkpoint.length === 0 || jsonExcess(checkpoint) !== undefined) return {};
  const { result, error, artifacts } = membersOf(membersOf(JSON.parse(decoder.decode(checkpoint))).codeq);
  return {
    ...(typeof result === "string" && isJson(result) && { result }),
    ...(typeof error === "string" && { error }),
    ...(Array.isArray(artifacts) && { artifacts: artifacts.slice(0, artifactsMax).flatMap(artifactIn) }),
  };
}

/** A result is inserted as it is into responses and signed callbacks. */
function isJson(text: string): boolean {
  const bytes = Buffer.from(text);
  return checkJson(bytes, 0, bytes.length) === undefined;
}

function artifactIn(value: unknown): StoredArtifact[] {
  const { name, url } = membersOf(value);
  return typeof name === "string" && typeof url === "string" ? [{ name, url }] : [];
}

const artifactsMark = Buffer.from('"artifacts"');

/** The artifacts of an ended job. */
export function artifactsOf({ state, checkpoint }: Pick<JobRecord, "state" | "checkpoint">): StoredArtifact[] {
  const text = Buffer.from(checkpoint.buffer, checkpoint.byteOffset, checkpoint.length);
  if (!isEnded(state) || !text.includes(artifactsMark)) return [];
  return outcomeOf({ checkpoint }).artifacts ?? [];
}

export function isEnded(state: number): boolean {
  return state === JobState.completed || state === JobState.dead || state === JobState.cancelled;
}

function placeOf(state: number): { status: string; lastKnownLocation: string } {
  switch (state) {
    case JobState.pending:
    case JobState.held:
      return { status: "PENDING", lastKnownLocation: "PENDING_LIST" };
    case JobState.active:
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

/** Why a job has failed. Empty: it has not. */
export function errorOf(record: JobRecord): string {
  if (record.state === JobState.completed) return outcomeOf(record).error ?? "";
  if (record.state === JobState.cancelled) return outcomeOf(record).error ?? (record.releaseReason || "cancelled");
  if (record.state !== JobState.dead) return "";
  const last = record.failures.at(-1)?.error ?? "";
  return last === leaseExpired ? "LEASE_EXPIRED" : last;
}

/** codeQ's 9 is the highest priority, Corvo's is 0. */
export const turned = (priority: number): number => 9 - priority;

/** `tenant`: empty for the default one. The payload stays in bytes, which only the generated writers accept. */
export function taskOf(record: JobBrief | JobRecord, tenant: string) {
  const { status, lastKnownLocation } = placeOf(record.state);
  const tags = tagsOf(record);
  const traceState = tags[traceStateTag];
  const { attempts, maxAttempts } = attemptsOf(record, tags);
  const whole = "completedMs" in record ? record : undefined;
  const endedMs = whole === undefined ? 0 : Math.max(whole.completedMs, whole.cancelledMs);
  return {
    id: taskIdOf(record.id),
    command: commandOf(record, tags),
    payload: record.payload,
    priority: turned(record.priority),
    webhook: record.callbackUrl,
    traceParent: record.traceparent,
    traceState: typeof traceState === "string" ? traceState : "",
    status,
    lastKnownLocation,
    workerId: record.state === JobState.active ? record.workerId : "",
    leaseUntil: record.leaseExpiresMs === 0 ? "" : wholeSeconds(record.leaseExpiresMs),
    attempts,
    maxAttempts,
    error: whole === undefined ? "" : errorOf(whole),
    resultKey: isEnded(record.state) ? "codeq:results" : "",
    tenantId: tenant,
    createdAt: createdTime(record.createdMs),
    updatedAt: changedTime(Math.max(record.createdMs, record.startedMs, record.failedMs, endedMs)),
  };
}

/** The same for protobuf-es. */
export function taskMessage(record: JobRecord, tenant: string) {
  return { ...taskOf(record, tenant), payload: decoder.decode(record.payload) };
}

/** How a job has ended. Undefined: it has not. */
export function resultOf(record: JobRecord) {
  if (!isEnded(record.state)) return undefined;
  const { result, artifacts } = outcomeOf(record);
  const endedMs = record.completedMs || record.cancelledMs || record.failedMs;
  const ofWorker = record.state === JobState.completed ? decoder.decode(record.result) : undefined;
  return {
    taskId: taskIdOf(record.id),
    status: record.state === JobState.completed ? "COMPLETED" : "FAILED",
    resultJson: ofWorker ?? result,
    error: errorOf(record),
    artifacts,
    completedAt: changedTime(endedMs),
  };
}

/** The same for a job that was completed with this result, and has no checkpoint. */
export function plainResult(jobId: string, resultJson: string, endedMs: number): ReturnType<typeof resultOf> {
  const completedAt = changedTime(endedMs);
  return { taskId: taskIdOf(jobId), status: "COMPLETED", resultJson, error: "", artifacts: undefined, completedAt };
}

const createdTime = timeFormat();
const changedTime = timeFormat();
