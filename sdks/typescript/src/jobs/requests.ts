// Builds the requests that enqueue jobs from their definitions and options, validates their payloads against the job's
// schema, and interprets the responses.

import { create } from "@bufbuild/protobuf";
import type { JobDefaultsInit } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  EnqueueOutcome,
  type EnqueueRequest,
  type JobOptions,
  JobOptionsSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Enqueued } from "../core/enqueued.js";
import { jsonText } from "../core/json.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import { checkedQueue, defined } from "../gen/conversions.js";
import { emptyEnqueueRequest } from "../gen/converters.gen.js";
import { mergedFlow } from "./flow.js";
import type { AnyJob, FollowUp, JobDefinition } from "./job.js";
import { type EnqueueOptions, enqueueOptionNames, fieldsByOption } from "./job-options.gen.js";
import { outputJson } from "./schema.js";

/** One job in a list for `enqueueMany`, `enqueueBatch` or `commit`. */
export interface JobToAdd<Payload> {
  job: JobDefinition<Payload, unknown, unknown> | string;
  payload: NoInfer<Payload>;
  /**
   * The job's options. If the job has its own `requestId`, sending it again within an hour creates no duplicate, even
   * in a different list.
   */
  options?: EnqueueOptions & { requestId?: string };
}

/** It means `equal_jitter` unless the worker's definition has another. Without it, clients of Corvo 0.3 get exact delays. */
export const defaultBackoff = "auto";
/** For the same clients, the server applies its default maximum even to a longer first delay. */
const serverBackoffMaxMs = 600_000;

const jobOptionNames = { ...enqueueOptionNames, requestId: true } as const;
const jobFieldNames = { job: true, payload: true, options: true } as const;

/**
 * Builds the request for a job. Throws an error with the option's name if no server could accept it. `names` lists the
 * options that may be given.
 */
export function enqueueRequest(
  job: AnyJob,
  payload: unknown,
  given: EnqueueOptions & { requestId?: string },
  names: OptionNames<EnqueueOptions> = jobOptionNames,
): EnqueueRequest {
  checkOptions("a job", given, names);
  const options = withDefaults(job, payload, given);
  if (options.delayMs !== undefined && options.scheduledAt !== undefined)
    throw new RangeError("A job cannot have both delayMs and scheduledAt. Remove one of them.");
  const request = emptyEnqueueRequest();
  request.queue = typeof job === "string" ? checkedQueue(job) : job.queue;
  request.payloadJson = payloadText(job, payload);
  request.retryBackoff = defaultBackoff;
  request.requestId = options.requestId ?? "";
  for (const name in options) {
    const value = options[name as keyof EnqueueOptions];
    const mapping = fieldsByOption[name];
    if (mapping && value !== undefined && (value !== null || mapping.takesNull))
      (request as Record<keyof EnqueueRequest, unknown>)[mapping.field] = mapping.encode(value);
  }
  if ((options.backoffBaseMs ?? 0) > serverBackoffMaxMs) request.retryMaxDelay ||= "0s";
  return request;
}

/** Returns the JSON of a payload as the caller has passed it, before the job's schema has seen it. */
export function payloadText(job: AnyJob, payload: unknown): string {
  return jsonText(collectsItems(job) ? [payload === undefined ? {} : payload] : payload, "payload");
}

/** Returns the options of a definition that a worker states in its fetches, or undefined if it has none of them. */
export function jobDefaultsOf({ queue, options }: JobDefinition<never, unknown, unknown>): JobDefaultsInit | undefined {
  const { maxAttempts, backoff, backoffBaseMs, backoffMaxMs, timeLimitMs } = options;
  if ((maxAttempts ?? backoff ?? backoffBaseMs ?? backoffMaxMs ?? timeLimitMs) === undefined) return undefined;
  const request = enqueueRequest(queue, {}, { maxAttempts, backoff, backoffBaseMs, backoffMaxMs, timeLimitMs });
  const { maxRetries, retryBaseDelay, retryMaxDelay } = request;
  const retryBackoff = request.retryBackoff === defaultBackoff ? "" : request.retryBackoff;
  return { maxRetries, retryBackoff, retryBaseDelay, retryMaxDelay, timeLimitMs: Number(request.timeLimitMs) };
}

/** Whether the job's definition has the option `collect`. */
export function collectsItems(job: AnyJob): boolean {
  return typeof job !== "string" && job.flowOf !== undefined && "collects" in job;
}

/** Adds the options of the job's definition. An option that is undefined counts as not given. */
function withDefaults<Options extends EnqueueOptions>(job: AnyJob, payload: unknown, given: Options): Options {
  if (typeof job === "string") return given;
  const options = { ...job.options } as Options;
  // A time in the call replaces the definition's delay, and a delay in the call replaces the definition's time.
  if ((given.scheduledAt ?? given.delayMs) !== undefined) options.scheduledAt = options.delayMs = undefined;
  for (const name in given) if (given[name] !== undefined) options[name] = given[name];
  if (job.flowOf) options.flow = mergedFlow(job.flowOf(payload as never), given.flow);
  const tags = job.tagsOf ? job.tagsOf(payload as never) : job.options.tags;
  if (tags) options.tags = { ...checkedTags(tags), ...defined(checkedTags(given.tags ?? {})) };
  return options;
}

/** Spreading a promise or a map would lose its tags, on which erasure and budgets depend. */
function checkedTags(tags: Record<string, unknown>): Record<string, unknown> {
  if (Object.prototype.toString.call(tags) === "[object Object]") return tags;
  throw new TypeError('Invalid tags: use an object such as { customer: "acme" }, and no async function.');
}

/** Converts the callback of a batch. */
function encodeFollowUp(followUp: FollowUp): { queue: string; options: JobOptions } {
  checkOptions("a batch callback", followUp, jobFieldNames);
  const { job, payload, options: own = {} } = followUp;
  const request = enqueueRequest(job, payload, own);
  const names = Object.keys(defined(withDefaults(job, payload, own)));
  const unsupported = names.find((name) => !(fieldsByOption[name]?.field in JobOptionsSchema.field));
  if (unsupported)
    throw new RangeError(
      `Job "${request.queue}" has the option ${unsupported}, which a batch callback cannot have. Use a definition without that option.`,
    );
  const fields = JobOptionsSchema.fields.map(({ localName }) => [
    localName,
    request[localName as keyof EnqueueRequest],
  ]);
  const options = create(JobOptionsSchema, Object.fromEntries(fields));
  return { queue: request.queue, options };
}

/** Builds the request for a job, with the output of the job's schema as its payload. */
export async function checkedRequest(
  job: AnyJob,
  payload: unknown,
  options: EnqueueOptions & { requestId?: string },
): Promise<EnqueueRequest> {
  const request = enqueueRequest(job, payload, options);
  await checked(job, request);
  return request;
}

/** Builds and validates the requests for a list of jobs. Only a job with a schema costs a promise. */
export async function checkedRequests(
  jobs: readonly { job: AnyJob; payload?: unknown; options?: EnqueueOptions & { requestId?: string } }[],
): Promise<EnqueueRequest[]> {
  for (const one of jobs) checkOptions("an item in a list of jobs", one, jobFieldNames);
  const requests = jobs.map(({ job, payload, options }) => enqueueRequest(job, payload, options ?? {}));
  await Promise.all(jobs.map(({ job }, i) => checked(job, requests[i])).filter((check) => check !== undefined));
  return requests;
}

/** Replaces a request's payload with the output of the job's schema. Returns undefined if the job has no schema. */
export function checked(job: AnyJob, request: EnqueueRequest): Promise<void> | undefined {
  return typeof job !== "string" && job.schema ? (async () => applySchema(job, request))() : undefined;
}

/** Like `checked`, but a synchronous schema takes effect or throws at once. */
export function applySchema(job: AnyJob, request: EnqueueRequest): Promise<void> | undefined {
  if (typeof job === "string" || !job.schema) return undefined;
  const store = (text: string) => void (request.payloadJson = text);
  const output = outputJson(job.schema, JSON.parse(request.payloadJson || "{}"), "payload");
  return typeof output === "string" ? store(output) : output.then(store);
}

/** Returns the fields for the callback of a batch, after the job's schema has accepted the payload. */
export async function callbackOf(callback: FollowUp | undefined) {
  if (callback === undefined) return {};
  const { queue, options } = encodeFollowUp(callback);
  const { payloadJson } = await checkedRequest(callback.job, callback.payload, {});
  return { callbackQueue: queue, callbackPayloadJson: payloadJson, callbackOptions: options };
}

/** Estimates the size of a job, in UTF-16 units. */
export function textLengthOf({ payloadJson, checkpointJson, tagsJson, callbackUrl }: EnqueueRequest): number {
  return payloadJson.length + checkpointJson.length + tagsJson.length + callbackUrl.length;
}

export function enqueuedAs(id: string, outcome: EnqueueOutcome): Enqueued {
  const status = enqueueStatus[outcome] ?? "pending";
  return { id, status, duplicate: status === "duplicate", merged: status === "merged" };
}

const enqueueStatus: Partial<Record<EnqueueOutcome, Enqueued["status"]>> = {
  [EnqueueOutcome.SCHEDULED]: "scheduled",
  [EnqueueOutcome.DUPLICATE]: "duplicate",
  [EnqueueOutcome.MERGED]: "merged",
};
