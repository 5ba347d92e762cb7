import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Enqueued } from "./client-options.js";

/** What is known about a failed call beside its sentence. */
export interface ErrorFacts {
  /** The transport's word, in lower snake case: `invalid_argument`, `not_found`, `unavailable`, … */
  code: string;
  /**
   * The word for programs: the server's (`STALE_FENCE`, `PAYLOAD_TOO_LARGE`, `NOT_FOUND`, …) or one of the client's own: `UNAVAILABLE`
   * (no answer came), `TIMEOUT`, `CANCELLED` (the caller's signal fired or the client was closed), `LEASE_LOST`.
   */
  reason: string;
  /** The field that was wrong, as it is called in the request, for example `jobs[3].queue`. */
  field?: string;
  /** How long the server asks to wait before another try, in ms. */
  retryAfterMs?: number;
  /** Only of `enqueueMany` and `enqueueBatch`, when a long list took several requests: the jobs at its beginning that were added. */
  enqueued?: readonly Enqueued[];
  /** Of `call`: the job that failed. */
  job?: string;
  /** The server refused the last try, but an earlier one may have taken effect. */
  afterUnknown?: boolean;
  cause?: unknown;
}

/** What every call of the client rejects with: a code for the transport, a reason for the program, a sentence for the person. */
export class CorvoError extends Error implements ErrorFacts {
  readonly code: string;
  readonly reason: string;
  readonly field: string | undefined;
  readonly retryAfterMs: number | undefined;
  readonly enqueued: readonly Enqueued[];
  readonly job: string | undefined;
  readonly afterUnknown: boolean;

  constructor(message: string, facts: ErrorFacts) {
    super(message, { cause: facts.cause });
    this.name = "CorvoError";
    this.code = facts.code;
    this.reason = facts.reason;
    this.field = facts.field;
    this.retryAfterMs = facts.retryAfterMs;
    this.enqueued = facts.enqueued ?? [];
    this.job = facts.job;
    this.afterUnknown = facts.afterUnknown ?? false;
  }

  /**
   * True when it is not known whether the call took effect: no answer came to one of its tries, or leadership was lost. Repeating it
   * with the same `requestId` is safe. Any other error means that nothing happened.
   */
  get outcomeUnknown(): boolean {
    return this.afterUnknown || unknownReasons.has(this.reason) || this.code === "unknown";
  }

  /** True when nothing happened and the same call may succeed later. */
  get retryable(): boolean {
    return !this.outcomeUnknown && (laterReasons.has(this.reason) || this.retryAfterMs !== undefined);
  }
}

const unknownReasons = new Set(["OUTCOME_UNKNOWN", "UNAVAILABLE", "TIMEOUT", "CANCELLED"]);
const laterReasons = new Set(["OVERLOADED", "NOT_LEADER", "SHUTTING_DOWN", "TOO_MANY_STREAMS"]);

/** Whatever a call threw, as a CorvoError. `signal` is the caller's: once it fired, the caller is who ended the call. */
export function toCorvoError(thrown: unknown, signal?: AbortSignal): CorvoError {
  if (thrown instanceof CorvoError) return thrown;
  if (signal?.aborted) return cancelled(signal.reason);
  const error = ConnectError.from(thrown);
  const detail = error.findDetails(ErrorDetailSchema)[0];
  if (error.rawMessage === "HTTP 413") {
    const message =
      "a proxy rejected the request as too large (HTTP 413); raise its limit, such as client_max_body_size in nginx";
    return new CorvoError(message, { code: "resource_exhausted", reason: "TOO_LARGE", cause: thrown });
  }
  const code = Code[error.code].replace(/([a-z])([A-Z])/g, "$1_$2").toLowerCase();
  return new CorvoError(error.rawMessage || rootMessage(thrown), {
    code,
    reason: detail?.reason || ownReason(error, code),
    field: detail?.field || undefined,
    retryAfterMs: detail?.retryAfterMs || undefined,
    cause: thrown,
  });
}

/**
 * The error of a call whose earlier try has an unknown outcome. A refusal for overload or credentials comes before the server looks up the
 * request ID, so it says nothing about that try.
 */
export function afterUnknown(error: CorvoError): CorvoError {
  const early = error.retryable || error.code === "unauthenticated" || error.code === "permission_denied";
  return early ? new CorvoError(error.message, { ...error, cause: error.cause, afterUnknown: true }) : error;
}

/** The request itself is wrong, so it would be refused again. A broken connection can have the same code. */
export function isAboutContent({ code, reason, outcomeUnknown }: CorvoError): boolean {
  return reason === "TOO_LARGE" || (code === "invalid_argument" && !outcomeUnknown);
}

export function cancelled(cause: unknown): CorvoError {
  return new CorvoError(cause instanceof Error ? cause.message : "the call was cancelled", {
    code: "canceled",
    reason: "CANCELLED",
    cause,
  });
}

/** Without the server's detail and headers there was no response: the connection broke before, during or after the call, whatever code that got. */
function ownReason(error: ConnectError, code: string): string {
  if (error.code === Code.DeadlineExceeded) return "TIMEOUT";
  if (error.code === Code.ResourceExhausted && error.rawMessage.startsWith("message size")) return "TOO_LARGE"; // the transport, here or there
  // Something between us and the server, for example a proxy whose routes are being changed.
  if (error.rawMessage === "HTTP 404") return "UNAVAILABLE";
  const answered = !error.metadata.keys().next().done;
  return answered && error.code !== Code.Unavailable ? code.toUpperCase() : "UNAVAILABLE";
}

/** A failed connection to a name with several addresses has no sentence of its own, only causes. */
function rootMessage(thrown: unknown): string {
  for (let at: unknown = thrown; at instanceof Error; at = at.cause) {
    const inner = at instanceof AggregateError && at.errors[0] instanceof Error ? at.errors[0] : at;
    if (inner.message !== "" && !(inner instanceof ConnectError)) return inner.message;
  }
  return "the call failed";
}
