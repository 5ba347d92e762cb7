// Prepares the requests that enqueue jobs, by validating their payloads against the job's schema, and interprets the
// responses. It also creates the request IDs that make retries safe.
import { EnqueueOutcome, type EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Enqueued } from "../client/client-options.js";
import { checkOptions } from "../core/option-names.js";
import type { AnyJob, FollowUp } from "./job.js";
import { type EnqueueOptions, encodeFollowUp, enqueueRequest, jobFieldNames } from "./job-options.js";
import { validated } from "./schema.js";

/** Builds the request for a job, after the job's schema has accepted the payload as the worker will get it. */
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

/** Validates the payload as the worker will get it. Returns undefined if the job has no schema. */
export function checked(job: AnyJob, { payloadJson }: EnqueueRequest): Promise<unknown> | undefined {
  return typeof job !== "string" && job.schema ? validated(job.schema, JSON.parse(payloadJson || "{}")) : undefined;
}

/** Returns the fields for the callback of a batch, after the job's schema has accepted the payload. */
export async function callbackOf(callback: FollowUp | undefined) {
  if (callback === undefined) return {};
  const { queue, payloadJson, options } = encodeFollowUp(callback);
  await checked(callback.job, enqueueRequest(callback.job, callback.payload, {}));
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

/** Returns a random request ID. Its prefix tells the server that every retry has exactly the same bytes. */
export function newRequestId(): string {
  return `corvo-sdk-${randomId()}`;
}

/** Returns a random ID of 128 bits. `randomUUID` is missing in browsers on pages without TLS. */
function randomId(): string {
  const { crypto } = globalThis;
  if (typeof crypto.randomUUID === "function") return crypto.randomUUID();
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}
