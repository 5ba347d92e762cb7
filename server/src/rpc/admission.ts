// Decides whether a caller may add jobs or data as a part of another request, such as a frame or a write of steps.
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Reason, type Refusal, refuse } from "@corvo/protocol";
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

/** Counts new jobs towards the caller's rate limit. Returns an error if that limit, the memory or the disk has no room. */
export function enqueueRefusal({ guard, replica }: RpcDeps, call: Call, jobs: number): Refusal | undefined {
  const who = principalOf(call);
  const limited = who && guard.limits.spend(who, enqueueAccess, jobs, (name) => call.header(name), call.peer);
  return (limited && asRefusal(limited)) ?? replica.rejectsNewWork(namespaceOfJobs(call));
}

/** Steps and signals up to this size are accepted on a full disk, like acknowledgements, so that jobs can finish. */
const smallBytesMax = 4096;

/** Returns an error if the disk, or the caller's share of it, has no room for this much data of an existing job. */
export function diskRefusal({ replica }: RpcDeps, call: Call, bytes: number): Refusal | undefined {
  const refusal = bytes > smallBytesMax ? replica.rejectsNewWork(namespaceOfJobs(call)) : undefined;
  return refusal?.reason === "DISK_FULL" ? refusal : undefined;
}
