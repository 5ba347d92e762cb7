import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { AgentConfigSchema, ChainSchema, type EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import { agentConfig } from "./agent.js";
import { CorvoError } from "./errors.js";
import { type AnyJob, type ChainOptions, type ChainStep, type EnqueueOptions, queueOf } from "./job.js";
import { validated } from "./schema.js";

/** The server's own default has no jitter, because clients of Corvo 0.3 expect exact delays. */
export const defaultJobBackoff = "equal_jitter";

/** The wire's request for a job. Throws on what no server could accept, with the option's name. */
export function enqueueRequest(
  job: AnyJob,
  payload: unknown,
  given: EnqueueOptions & { requestId?: string },
): EnqueueRequest {
  const options = typeof job === "string" ? given : { ...job.options, ...given };
  if (options.delayMs !== undefined && options.scheduledAt !== undefined)
    throw new RangeError("delayMs and scheduledAt exclude each other");
  const agent = agentConfig(options.agent);
  // All fields are written out, because `create` takes longer than everything else that is done for a job.
  return {
    $typeName: "corvo.v1.EnqueueRequest",
    queue: queueOf(job),
    payloadJson: jsonText(payload, "payload"),
    priority: options.priority ?? "",
    uniqueKey: options.uniqueKey ?? "",
    uniquePeriod: whole("uniquePeriodSeconds", options.uniquePeriodSeconds),
    maxRetries: attempts(options.maxAttempts),
    retryBackoff: options.backoff ?? defaultJobBackoff,
    retryBaseDelay: duration("backoffBaseMs", options.backoffBaseMs),
    retryMaxDelay:
      options.backoffMaxMs === Number.POSITIVE_INFINITY ? "0s" : duration("backoffMaxMs", options.backoffMaxMs),
    scheduledAt: options.scheduledAt ? timestampFromDate(validDate("scheduledAt", options.scheduledAt)) : undefined,
    delayMs: BigInt(checkedDelayMs("delayMs", options.delayMs ?? 0)),
    expireAfterMs: whole("expireAfterMs", options.expireAfterMs),
    tagsJson: jsonText(options.tags, "tags"),
    checkpointJson: jsonText(options.checkpoint, "checkpoint"),
    parentId: options.parentId ?? "",
    traceparent: options.traceparent ?? "",
    chain: options.chain ? create(ChainSchema, chainOf(queueOf(job), options.chain)) : undefined,
    dependsOn: [...(options.dependsOn ?? [])],
    ignoreMissingDependencies: options.ignoreMissingDependencies ?? false,
    batchId: options.batchId ?? "",
    agent: agent ? create(AgentConfigSchema, agent) : undefined,
    requestId: options.requestId ?? "",
    expireAfter: "",
    retryBaseDelayMs: 0n,
    retryMaxDelayMs: 0n,
    scheduleId: "",
    scheduleSlotMs: 0n,
    chainId: "",
    chainConfigJson: "",
    idempotencyKey: "",
    callbackUrl: "",
    validateOnly: false,
  };
}

/** The same, after the job's schema has accepted the payload as the worker will get it. */
export async function checkedRequest(
  job: AnyJob,
  payload: unknown,
  options: EnqueueOptions & { requestId?: string },
): Promise<EnqueueRequest> {
  const request = enqueueRequest(job, payload, options);
  await checked(job, request);
  return request;
}

/** The same for a list. Only a job with a schema costs a promise. */
export async function checkedRequests(
  jobs: readonly { job: AnyJob; payload?: unknown; options?: EnqueueOptions & { requestId?: string } }[],
): Promise<EnqueueRequest[]> {
  const requests = jobs.map(({ job, payload, options }) => enqueueRequest(job, payload, options ?? {}));
  await Promise.all(jobs.map(({ job }, i) => checked(job, requests[i])).filter((check) => check !== undefined));
  return requests;
}

function checked(job: AnyJob, { payloadJson }: EnqueueRequest): Promise<unknown> | undefined {
  return typeof job !== "string" && job.schema ? validated(job.schema, JSON.parse(payloadJson || "{}")) : undefined;
}

function chainOf(queue: string, { then, onFailure, onExit }: ChainOptions) {
  const step = (one: ChainStep) => ({ queue: queueOf(one.job), payloadJson: jsonText(one.payload, "payload") });
  if (then.length === 0) throw new RangeError("chain: there is no step behind the first");
  return {
    steps: [{ queue }, ...then.map(step)],
    onFailure: onFailure && step(onFailure),
    onExit: onExit && step(onExit),
  };
}

/** JSON text of a value; undefined is the empty text. Throws when the value has no JSON. */
export function jsonText(value: unknown, what: string): string {
  if (value === undefined) return "";
  const text = JSON.stringify(value) as string | undefined;
  if (text === undefined) throw new TypeError(`${what}: a ${typeof value} has no JSON`);
  return text;
}

/** Like `jsonText`, where the server takes only an object. */
export function objectText(value: unknown, field: string): string {
  const text = jsonText(value, field);
  if (text === "" || text.startsWith("{")) return text;
  throw new CorvoError(`invalid ${field}: expected an object`, {
    code: "invalid_argument",
    reason: "INVALID_JSON",
    field,
  });
}

/** The prefix promises the server that the request is repeated byte for byte. */
export function newRequestId(): string {
  return `corvo-sdk-${randomId()}`;
}

/** 128 bits. `randomUUID` is missing in browsers on pages without TLS. */
function randomId(): string {
  const { crypto } = globalThis;
  if (typeof crypto.randomUUID === "function") return crypto.randomUUID();
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** A delay that the server takes, in whole milliseconds; throws with the option's name. */
export function checkedDelayMs(name: string, ms: number): number {
  if (ms >= 0 && ms <= delayMsMax) return Math.ceil(ms);
  throw new RangeError(`${name} must be 0 to ${delayMsMax} ms, not ${ms}`);
}
/** 366 days. */
const delayMsMax = 31_622_400_000;

function whole(name: string, value: number | undefined): bigint {
  if (value === undefined) return 0n;
  if (!(value >= 0) || value > Number.MAX_SAFE_INTEGER) throw new RangeError(`${name} must be 0 or more, not ${value}`);
  return BigInt(Math.ceil(value));
}

/** The wire's int32 has no place for other numbers, and the server takes what is below 0 for "not given". */
function attempts(value: number | undefined): number | undefined {
  if (value === undefined || (Number.isInteger(value) && value >= 0 && value <= 1_000_000)) return value;
  throw new RangeError(`maxAttempts must be a whole number from 0 to 1000000, not ${value}`);
}

/** As text, because the numeric fields of the wire take 0 for "not given". */
function duration(name: string, ms: number | undefined): string {
  return ms === undefined ? "" : `${whole(name, ms)}ms`;
}

function validDate(name: string, date: Date): Date {
  if (Number.isNaN(date.getTime())) throw new RangeError(`${name} is not a valid date`);
  return date;
}
