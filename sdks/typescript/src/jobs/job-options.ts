// The options of a job, and how each one maps to a field of `EnqueueRequest`. To add an option, add it to
// `EnqueueOptions` and to `optionFields`. Definitions, schedules, the outbox and the test helpers all use that table.
import { create } from "@bufbuild/protobuf";
import { timestampDate, timestampFromDate } from "@bufbuild/protobuf/wkt";
import { AgentConfigSchema, type EnqueueRequest, type JobOptions } from "@corvo/gen/corvo/v1/worker_pb.js";
import { parseDurationMs } from "../core/duration.js";
import { jsonText } from "../core/json.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import {
  checkedList,
  checkedPriority,
  checkedText,
  checkedType,
  checkedWord,
  defined,
  mapValues,
  parseJson,
  remainingMs,
  validDate,
} from "../gen/conversions.js";
import type { JobBackoff, Priority } from "../gen/types.gen.js";
import { decodeFlowOptions, encodeFlow, type FlowOptions } from "./flow.js";

/**
 * The options of a job. Options in a call override those in the job's definition. Durations are rounded up to whole
 * units.
 */
export interface EnqueueOptions {
  /**
   * The W3C trace context that the worker's span continues. Default: the active OpenTelemetry span, if there is one.
   */
  traceparent?: string;
  /** The W3C `tracestate` that belongs to `traceparent`. Default: that of the active span, if `traceparent` is too. */
  tracestate?: string;
  /**
   * Jobs with a higher priority are fetched before other jobs in the same queue. Default: `normal`, or the parent's
   * priority for a child that a step or a commit adds.
   */
  priority?: Priority;
  /**
   * Prevents duplicates. While an unfinished job in the same queue has this key (1 to 255 bytes), `enqueue` creates
   * nothing and returns that job with `duplicate: true`. Default: none.
   */
  uniqueKey?: string;
  /** How long `uniqueKey` keeps blocking duplicates after the job has completed, in seconds. Default: 0. */
  uniquePeriodSeconds?: number;
  /**
   * A key of 1 to 255 bytes. While the job is unfinished, and for at least 24 hours,
   * another enqueue with this key adds nothing and returns this job as a duplicate, even after
   * the job has finished. The key applies to all queues of the namespace. Default: none.
   */
  idempotencyKey?: string;
  /** An `http` or `https` URL that receives a POST when the job is completed, dead or cancelled. Default: none. */
  callbackUrl?: string;
  /** Records you as the job's creator. The server accepts only your own `callerId`. Default: none. */
  creator?: string;
  /** How many times the job is tried, including the first attempt, before it is dead. At most 1,000,000. Default: 3. */
  maxAttempts?: number;
  /**
   * How the delay between attempts grows. The default, `equal_jitter`, waits between half and all of the `exponential`
   * delay, so that jobs that failed together are not retried together. `full_jitter` waits between zero and all of it.
   */
  backoff?: JobBackoff;
  /** The delay after the first failed attempt, before jitter, in ms. Default: 5,000. */
  backoffBaseMs?: number;
  /**
   * The longest delay between attempts, in ms. Use `Infinity` for no limit. Default: 600,000 (10 minutes), or no limit
   * if `backoffBaseMs` is longer than that.
   */
  backoffMaxMs?: number;
  /**
   * How long the job waits before it can run, in ms, up to 366 days. A negative delay counts as 0. You cannot combine it
   * with `scheduledAt`. Default: 0.
   */
  delayMs?: number;
  /** The earliest time at which the job can run. Default: now. */
  scheduledAt?: Date;
  /** If no worker has fetched the job after this many ms, the job is dead. Default: it never expires. */
  expireAfterMs?: number;
  /**
   * The job's limits, group and sequence, which control when it may start. The flow of a call is combined with the
   * definition's: a group or a sequence replaces the definition's, and limits are combined by name.
   */
  flow?: FlowOptions;
  /**
   * How long one attempt may run, in ms, up to a day. After that, the server fails the attempt and the handler's signal
   * is aborted with the reason `TIMEOUT`. Default: no limit.
   */
  timeLimitMs?: number;
  /** Labels that you can search for, such as `{ tenant: "acme" }`. At most 16 KiB as JSON. */
  tags?: Record<string, unknown>;
  /** The initial value of `job.lastCheckpoint`, at most 4 MB of JSON by default. */
  checkpoint?: unknown;
  /** The ID of a parent job. `client.batches.children` lists a parent's children. */
  parentId?: string;
  /**
   * Makes this an agent job, which runs in iterations (see `agent.continue`). Pass `{}` for an agent job without
   * limits.
   */
  agent?: AgentLimits;
  /**
   * The IDs of up to 1,000 jobs that must complete before this job can run. If one of them does not exist, the call
   * rejects with `NOT_FOUND`.
   */
  dependsOn?: readonly string[];
  /** Treats a job in `dependsOn` as completed if it has already been deleted or purged. Default: false. */
  ignoreMissingDependencies?: boolean;
  /** Adds the job to an open batch from `client.batches.create`. */
  batchId?: string;
}

/** Limits for an agent job. A job that reaches its iteration or cost limit is held until a person approves it. */
export interface AgentLimits {
  /** How many iterations the job may run before it is held. Default: no limit. */
  maxIterations?: number;
  /** How much all iterations together may cost, in US dollars, before the job is held. Default: no limit. */
  maxCostUsd?: number;
  /**
   * The time limit for one iteration, in ms. An iteration that takes longer counts as a failed attempt. Default: no
   * limit.
   */
  iterationTimeoutMs?: number;
}

/** It means `equal_jitter` unless the worker's definition has another. Without it, clients of Corvo 0.3 get exact delays. */
export const defaultBackoff = "auto";
const backoffs: JobBackoff[] = ["exponential", "linear", "fixed", "none", "full_jitter", "equal_jitter", "auto"];
/** For the same clients, the server applies its default maximum even to a longer first delay. */
export const serverBackoffMaxMs = 600_000;

type Field = keyof EnqueueRequest;

interface OptionField<Name extends Field, Value> {
  field: Name;
  /** Checks the option's value and converts it for the request. Errors include the option's `name`. */
  encode(value: Value, name: string): EnqueueRequest[Name];
  /** Converts the field back for the test helpers. It returns undefined if the option was not set. */
  decode(value: NonNullable<EnqueueRequest[Name]>): unknown;
}

function option<Name extends Field, Value>(
  field: Name,
  encode: OptionField<Name, Value>["encode"],
  decode: OptionField<Name, Value>["decode"] = (value) =>
    (typeof value === "bigint" ? Number(value) : value) || undefined,
): OptionField<Name, Value> {
  return { field, encode, decode };
}

/** The server cannot tell an empty key from no key, so it would accept every duplicate. */
function checkedKey(key: string, name: string): string {
  if (key === "") throw new RangeError(`Invalid ${name}: it is empty. Pass a key, or leave ${name} out.`);
  return checkedText(key, name);
}

const optionFields = {
  traceparent: option("traceparent", checkedText),
  tracestate: option("codeqTraceState", checkedText),
  priority: option("priority", checkedPriority),
  uniqueKey: option("uniqueKey", checkedKey),
  uniquePeriodSeconds: option("uniquePeriod", wholeNumber),
  idempotencyKey: option("idempotencyKey", checkedKey),
  callbackUrl: option("callbackUrl", checkedText),
  creator: option("creator", checkedText),
  maxAttempts: option("maxRetries", attemptCount, (count) => count),
  backoff: option(
    "retryBackoff",
    (word: JobBackoff, name) => checkedWord(name, word, backoffs),
    (word) => (word === defaultBackoff ? undefined : word || undefined),
  ),
  backoffBaseMs: option("retryBaseDelay", durationText, parseDurationMs),
  backoffMaxMs: option("retryMaxDelay", backoffMax, (duration) =>
    duration === "0s" ? Number.POSITIVE_INFINITY : parseDurationMs(duration),
  ),
  delayMs: option("delayMs", (ms: number, name) => BigInt(remainingMs(name, ms))),
  scheduledAt: option("scheduledAt", (date: Date, name) => timestampFromDate(validDate(name, date)), timestampDate),
  expireAfterMs: option("expireAfterMs", timeAllowed),
  flow: option("flow", encodeFlow, decodeFlowOptions),
  timeLimitMs: option("timeLimitMs", timeLimit),
  tags: option("tagsJson", jsonText, parseJson),
  checkpoint: option("checkpointJson", jsonText, parseJson),
  parentId: option("parentId", checkedText),
  agent: option("agent", encodeAgent, ({ maxIterations, maxCostUsd, iterationTimeout }) =>
    defined({
      maxIterations: maxIterations || undefined,
      maxCostUsd: maxCostUsd || undefined,
      iterationTimeoutMs: parseDurationMs(iterationTimeout),
    }),
  ),
  dependsOn: option(
    "dependsOn",
    (ids: readonly string[], name) => checkedList(name, ids).map((id) => checkedText(id, name)),
    (ids) => (ids.length > 0 ? ids : undefined),
  ),
  ignoreMissingDependencies: option("ignoreMissingDependencies", (value: boolean, name) =>
    checkedType(name, value, "boolean"),
  ),
  batchId: option("batchId", checkedText),
} satisfies {
  [Name in keyof EnqueueOptions]-?: { encode(value: NonNullable<EnqueueOptions[Name]>, name: string): unknown };
};

type OptionFields = typeof optionFields;
/** The same table for code that looks up options by a name that is known only at run time. */
export const fieldsByOption: Readonly<Record<string, OptionField<Field, unknown>>> = optionFields;

export const enqueueOptionNames = mapValues(fieldsByOption, () => true) as OptionNames<EnqueueOptions>;

/** The options that a batch callback can have. */
export type FollowUpOptions = {
  [Name in keyof EnqueueOptions as OptionFields[Name]["field"] extends keyof JobOptions
    ? Name
    : never]: EnqueueOptions[Name];
};

/** Converts a request back into the options that were given. This is the reverse of `enqueueRequest`. */
export function decodeOptions(request: Partial<EnqueueRequest> | JobOptions): EnqueueOptions {
  const values = mapValues(fieldsByOption, ({ field, decode }) => {
    const value = (request as Partial<EnqueueRequest>)[field];
    return value === undefined ? undefined : decode(value);
  });
  return defined(values);
}

function encodeAgent(limits: AgentLimits) {
  checkOptions("agent", limits, { maxIterations: true, maxCostUsd: true, iterationTimeoutMs: true });
  const { maxIterations, maxCostUsd, iterationTimeoutMs } = limits;
  const iterationTimeout = iterationTimeoutMs === undefined ? "" : `${Math.ceil(iterationTimeoutMs)}ms`;
  return create(AgentConfigSchema, { maxIterations, maxCostUsd, iterationTimeout });
}

/** The server reads 0 as no limit, which is the opposite of what a caller would mean by it. */
function backoffMax(ms: number, name: string): string {
  if (ms === 0)
    throw new RangeError(`Invalid ${name} 0: use the backoff "none" to retry at once, or Infinity for no limit.`);
  return ms === Number.POSITIVE_INFINITY ? "0s" : durationText(ms, name);
}

/** The server reads 0 as no limit, but a caller who has computed it means that no time is left. */
function timeAllowed(ms: number, name: string): bigint {
  const remedy = "Skip a job that has no time left, or omit the option for no limit.";
  if (ms <= 0) throw new RangeError(`Invalid ${name} ${ms}: it must be more than 0. ${remedy}`);
  return wholeNumber(ms, name);
}

function timeLimit(ms: number, name: string): bigint {
  if (ms <= 86_400_000) return timeAllowed(ms, name);
  throw new RangeError(`Invalid timeLimitMs ${ms}: use 1 to 86400000 ms (a day), or omit it for no limit.`);
}

function wholeNumber(value: number, name: string): bigint {
  if (value >= 0 && value <= Number.MAX_SAFE_INTEGER) return BigInt(Math.ceil(value));
  throw new RangeError(`Invalid ${name} ${value}: use a finite number that is 0 or more.`);
}

/** The count is checked here, because an int32 cannot hold other numbers, and the server treats a negative one as unset. */
function attemptCount(value: number): number {
  if (Number.isInteger(value) && value >= 0 && value <= 1_000_000) return value;
  throw new RangeError(`Invalid maxAttempts ${value}: use a whole number from 0 to 1000000.`);
}

/** Durations are sent as text, because the server treats 0 in the numeric fields as unset. */
function durationText(ms: number, name: string): string {
  return `${wholeNumber(ms, name)}ms`;
}
