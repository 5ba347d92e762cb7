// Wraps RPC handlers with the access checks that depend on the content of a request or of a stream message.

import type { DescField, DescMethod } from "@bufbuild/protobuf";
import {
  CancelJobRequestSchema,
  ChangeJobRequestSchema,
  JobService,
  RejectJobRequestSchema,
  RetryJobRequestSchema,
} from "@corvo/gen/corvo/v1/job_pb.js";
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

/** The parts of `Guard` that these checks use. */
interface Checks {
  directory: Directory;
  limits: CallLimits;
  /** Returns an error if the caller has lost access since it was authenticated, and otherwise undefined. */
  lost(principal: Principal, access: Access): RpcError | undefined;
  /** Logs that the caller lacks the permission that `access` requires, and returns the error to send. */
  denyPart(call: Call, access: Access): RpcError;
  watch(principal: Principal, access: Access, end: (why: RpcError) => void): () => void;
}

/**
 * Wraps a handler with the access checks that need the request's content, such as the rate limit of a batch and the
 * permissions for each message of a stream. `Guard.authenticate` has made all other checks before the request was read.
 *
 * The wrapper also checks that the caller still has access, because sending a request can take an hour, and the API key
 * may be revoked meanwhile. All checks work on encoded bytes, because high-throughput methods such as enqueue and fetch
 * never decode their requests into objects.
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
        // This stream belongs to a browser session, so it must end when the user signs out. Registering it with `watch`
        // makes that happen.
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
 * Wraps the handler of a batch method, so that each item in the batch counts as one call against the rate limit. The
 * charge is capped, because the request has not been validated yet. Without the cap, a fetch that asks for an absurd
 * number of jobs could use up its API key's rate limit for days.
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

/** Checks access for each message of a stream, because a caller can lose access while the stream is open. */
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

/**
 * Lists request fields that need an extra permission. Setting `field` has an effect like that of the method `needs`, so
 * the caller must also be allowed to call that method.
 */
const guardedFields = [
  { field: CommitRequestSchema.field.jobs, needs: WorkerService.method.enqueue },
  { field: ChangeJobRequestSchema.field.payloadJson, needs: WorkerService.method.enqueue },
  { field: RejectJobRequestSchema.field.revise, needs: JobService.method.approveJob },
  // Each of these three can repeat a payment, keep one that should be refunded, or refund goods that have shipped.
  { field: RetryJobRequestSchema.field.asNew, needs: JobService.method.approveJob },
  { field: RetryJobRequestSchema.field.skipUndo, needs: JobService.method.approveJob },
  { field: CancelJobRequestSchema.field.undoAnyway, needs: JobService.method.approveJob },
  { field: DeclareSchedulesRequestSchema.field.takeOver, needs: ScheduleService.method.putSchedule },
].map(({ field, needs }) => ({ message: field.parent, count: countOf(field), access: accessTo(needs) }));

const workerParts = [
  { count: countOf(LifecycleStreamRequestSchema.field.acks), access: accessTo(WorkerService.method.ackBatch) },
  { count: countOf(LifecycleStreamRequestSchema.field.fetchCount), access: accessTo(WorkerService.method.fetchBatch) },
  { count: countOf(LifecycleStreamRequestSchema.field.cancelFetch), access: accessTo(WorkerService.method.fetchBatch) },
  { count: countOf(LifecycleStreamRequestSchema.field.watchLeases), access: accessTo(WorkerService.method.fetchBatch) },
];

/**
 * Returns a method's access rule. `StreamLifecycle` is a special case, because one of its messages can combine acks, a
 * fetch and enqueues. Its rule therefore has a `parts` field, which lists the rules of the equivalent unary methods.
 */
export function ruleOfMethod(method: DescMethod): Access {
  if (method !== WorkerService.method.streamLifecycle) return accessTo(method);
  const parts = [...workerParts.map(({ access }) => access), accessTo(WorkerService.method.enqueue)];
  return { ...accessTo(method), parts };
}

/**
 * Checks that the identity is allowed to send the acks and the fetch in a `StreamLifecycle` message. Returns the first
 * access rule that it does not satisfy, if any. `enqueueDenial` checks the enqueues in the message separately.
 */
function missingPart(identity: Identity, { parts }: Access, request: Uint8Array): Access | undefined {
  if (parts === undefined) return undefined;
  return workerParts.find(({ count, access }) => !identity.may(access) && count(request) !== 0)?.access;
}
