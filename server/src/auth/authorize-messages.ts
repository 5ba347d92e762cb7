import type { DescField, DescMethod } from "@bufbuild/protobuf";
import { JobService, RejectJobRequestSchema, RetryJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { DeclareSchedulesRequestSchema, ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { CommitRequestSchema, LifecycleStreamRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits as requestLimits } from "@corvo/protocol";
import {
  type Access,
  accessOf,
  type BidiHandler,
  type Call,
  Caller,
  type Handler,
  RpcError,
  restExtensions,
  type UnaryHandler,
} from "@corvo/transport";
import type { CallLimits } from "./call-limits.js";
import type { Directory } from "./key-directory.js";
import { type Identity, type Principal, principalOf } from "./principal.js";
import { countOf } from "./wire.js";

interface Checks {
  directory: Directory;
  limits: CallLimits;
  /** Why a caller that was allowed before may not do it any more. */
  lost(principal: Principal, access: Access): RpcError | undefined;
  /** Logs that the caller lacks the permission of this rule, and returns the error. */
  denyPart(call: Call, access: Access): RpcError;
  watch(principal: Principal, access: Access, end: (why: RpcError) => void): () => void;
}

/**
 * Adds the checks that need the content of a request: the rate limit of batches, and each message of an open stream.
 * `Guard.authenticate` has done all others before the request was read. A caller can take an hour to send it, so
 * the access is checked again: a revoked key must not create another one. The checks read bytes, because batches and
 * frames are served by the native path.
 */
export function authorizeMessages(access: Access, handler: Handler, checks: Checks): Handler {
  if (access.caller === Caller.anybody) return handler;
  if (handler.kind === "bidi") return eachMessage(access, handler, checks);
  const checkAgain = (call: Call): void => {
    const principal = principalOf(call);
    const refusal = principal && checks.lost(principal, access);
    if (refusal !== undefined) throw refusal;
  };
  if (handler.kind === "server_stream")
    return {
      kind: "server_stream",
      handle(call, request, out) {
        checkAgain(call);
        const principal = principalOf(call);
        if (principal?.session === undefined) return handler.handle(call, request, out);
        // A sign-out ends only the calls that are watched.
        const served = handler.handle(call, request, out);
        return served.finally(checks.watch(principal, access, (why) => out.end(why)));
      },
    };
  const parts = guardedFields.filter(({ message }) => message === access.method.input);
  const inner = access.cost === undefined ? handler : batch(access, access.cost, handler, checks.limits);
  return {
    kind: "unary",
    handle(call, request) {
      checkAgain(call);
      for (const part of parts)
        if (principalOf(call)?.identity.may(part.access) === false && part.count(request) !== 0)
          throw checks.denyPart(call, part.access);
      return inner.handle(call, request);
    },
  };
}

/**
 * A batch costs as much as the calls that it replaces. The request is not validated yet, so its cost is capped: a fetch
 * with an absurd count must not block its key for days.
 */
function batch(access: Access, cost: DescField, inner: UnaryHandler, limits: CallLimits): UnaryHandler {
  const count = countOf(cost);
  return {
    kind: "unary",
    handle(call, request) {
      const principal = principalOf(call);
      const items = Math.min(Math.max(1, count(request) ?? 1), requestLimits.itemsMax);
      const limited = principal?.hasRateLimit
        ? limits.spend(principal, access, items, (name) => call.header(name), call.peer)
        : undefined;
      if (limited !== undefined) throw limited;
      return inner.handle(call, request);
    },
  };
}

/** Access can end while a stream is open. */
function eachMessage(access: Access, inner: BidiHandler, checks: Checks): BidiHandler {
  return {
    kind: "bidi",
    open(call, out) {
      const stream = inner.open(call, out);
      const principal = principalOf(call);
      if (principal === undefined) return stream;
      const { identity } = principal;
      return {
        message(request) {
          const valid = checks.directory.valid(identity);
          if (valid instanceof RpcError) throw checks.lost(principal, access) ?? valid;
          const signedOut = principal.session && checks.lost(principal, access);
          if (signedOut !== undefined) throw signedOut;
          identity.used = true;
          const missing = identity.may(access) ? missingPart(identity, access, request) : access;
          if (missing !== undefined) throw checks.denyPart(call, missing);
          return stream.message(request);
        },
        end: () => stream.end(),
      };
    },
  };
}

const accessTo = (method: DescMethod): Access => accessOf(method, restExtensions);

/** A request with one of these fields also needs the permission of another method, because it has that method's effect. */
const guardedFields = [
  { field: CommitRequestSchema.field.jobs, needs: WorkerService.method.enqueue },
  { field: RejectJobRequestSchema.field.revise, needs: JobService.method.approveJob },
  // Like a revision, this can leave a job with records that contradict each other, such as two different amounts.
  { field: RetryJobRequestSchema.field.keepSteps, needs: JobService.method.approveJob },
  // This can charge a second time although the first charge was not refunded.
  { field: RetryJobRequestSchema.field.force, needs: JobService.method.approveJob },
  { field: DeclareSchedulesRequestSchema.field.takeOver, needs: ScheduleService.method.putSchedule },
].map(({ field, needs }) => ({ message: field.parent, count: countOf(field), access: accessTo(needs) }));

const workerParts = [
  { count: countOf(LifecycleStreamRequestSchema.field.acks), access: accessTo(WorkerService.method.ackBatch) },
  { count: countOf(LifecycleStreamRequestSchema.field.fetchCount), access: accessTo(WorkerService.method.fetchBatch) },
  { count: countOf(LifecycleStreamRequestSchema.field.cancelFetch), access: accessTo(WorkerService.method.fetchBatch) },
  { count: countOf(LifecycleStreamRequestSchema.field.watchLeases), access: accessTo(WorkerService.method.fetchBatch) },
];

/** Returns the rule of a method. Each part of a frame needs the permission of the call that it replaces. */
export function ruleOfMethod(method: DescMethod): Access {
  if (method !== WorkerService.method.streamLifecycle) return accessTo(method);
  const parts = [...workerParts.map(({ access }) => access), accessTo(WorkerService.method.enqueue)];
  return { ...accessTo(method), parts };
}

/** The rule that the acks or the fetch of a frame violate. Enqueues are rejected one by one, in `rejectsJobsOf`. */
function missingPart(identity: Identity, { parts }: Access, request: Uint8Array): Access | undefined {
  if (parts === undefined) return undefined;
  return workerParts.find(({ count, access }) => !identity.may(access) && count(request) !== 0)?.access;
}
