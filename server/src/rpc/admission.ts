// Checks permissions, rate limits and disk space for requests that add jobs or job data without calling `Enqueue`.
// Examples are a message on a worker's stream, and a request that saves a job's step results.
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Reason, type Refusal, refuse } from "@corvo/protocol";
import type { Asker } from "@corvo/replica";
import { accessOf, type Call, type RpcError, restExtensions } from "@corvo/transport";
import { principalOf } from "../auth/principal.js";
import { namespaceOfJobs } from "./context.js";
import type { RpcDeps } from "./deps.js";

const enqueueAccess = accessOf(WorkerService.method.enqueue, restExtensions);
const asRefusal = ({ reason, message, more }: RpcError): Refusal =>
  refuse(reason as Reason, message, { retryAfterMs: more.retryAfterMs });

/** Returns an error if the caller lacks the permission to enqueue. */
export function enqueueDenial({ guard }: RpcDeps, call: Call): Refusal | undefined {
  return principalOf(call)?.identity.may(enqueueAccess) === false
    ? asRefusal(guard.denyPart(call, enqueueAccess))
    : undefined;
}

/**
 * Counts new jobs against the caller's rate limit. Returns an error if that limit is exceeded, or if the server is too
 * low on memory or disk space to accept new jobs.
 */
export function enqueueRefusal(
  { guard, replica }: RpcDeps,
  call: Call,
  jobs: number,
  asker?: Asker,
): Refusal | undefined {
  const who = principalOf(call);
  const limited = who && guard.limits.spend(who, enqueueAccess, jobs, (name) => call.header(name), call.peer);
  return (limited && asRefusal(limited)) ?? replica.rejectsNewWork(namespaceOfJobs(call), asker);
}

/**
 * Step results and signals of up to this many bytes are accepted even when the disk is full, so that running jobs can
 * still finish.
 */
const smallBytesMax = 4096;

/**
 * Checks whether `bytes` of data may be added to an existing job. Returns an error if the disk is full or the caller's
 * namespace has used up its share of the disk. Small writes are always allowed.
 */
export function diskRefusal({ replica }: RpcDeps, call: Call, bytes: number): Refusal | undefined {
  const refusal = bytes > smallBytesMax ? replica.rejectsNewWork(namespaceOfJobs(call), "runningJob") : undefined;
  return refusal?.reason === "DISK_FULL" ? refusal : undefined;
}
