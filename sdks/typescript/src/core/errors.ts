// `CorvoError`, and the conversion of everything that a failed request can throw into it.
import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { recognizeInAllCopies } from "./copies.js";
import { exceedsMessageSize, foreignStatus } from "./foreign-errors.js";

/** The details of a failed call, in addition to its message. */
export interface ErrorFacts {
  /** The Connect status code, such as `invalid_argument`, `not_found` or `unavailable`. */
  code: string;
  /**
   * A stable identifier that your code can test, such as `NOT_FOUND` or `STALE_FENCE`. Most reasons come from the
   * server. The SDK adds `UNAVAILABLE` (no response), `TIMEOUT`, `CANCELLED` (your signal was aborted or the client was
   * closed), `LEASE_LOST`, `SHUTDOWN`, `SUSPENDED`, `INTERRUPTED`, `JOB_FAILED`, `RESULT_NOT_STORED` and
   * `CODEC_FAILED`.
   */
  reason: string;
  /** The invalid field as the request names it, such as `jobs[3].queue`. */
  field?: string | undefined;
  /** How long the server asks you to wait before you retry, in ms. */
  retryAfterMs?: number | undefined;
  /** The ID of the job that `call` waited for, if the reason is `JOB_FAILED`, `RESULT_NOT_STORED` or `TIMEOUT`. */
  job?: string | undefined;
  cause?: unknown;
}

/** The error of a failed request. Test `reason` in your code, and show `message` to people. */
export class CorvoError extends Error implements ErrorFacts {
  static {
    recognizeInAllCopies(CorvoError, "CorvoError");
  }

  readonly code: string;
  readonly reason: string;
  readonly field: string | undefined;
  readonly retryAfterMs: number | undefined;
  readonly job: string | undefined;

  constructor(message: string, facts: ErrorFacts) {
    super(message, { cause: facts.cause });
    this.name = "CorvoError";
    this.code = facts.code;
    this.reason = facts.reason;
    this.field = facts.field;
    this.retryAfterMs = facts.retryAfterMs;
    this.job = facts.job;
  }

  /**
   * True if the request may have taken effect, for example because its response was lost. It is safe to retry with the
   * same `requestId`. If this is false, the request changed nothing.
   */
  get outcomeUnknown(): boolean {
    return unknownReasons.has(this.reason) || this.code === "unknown";
  }

  /** True if the request changed nothing and may succeed when you try it again later. */
  get retryable(): boolean {
    return !this.outcomeUnknown && (laterReasons.has(this.reason) || this.retryAfterMs !== undefined);
  }
}

const unknownReasons = new Set(["OUTCOME_UNKNOWN", "UNAVAILABLE", "TIMEOUT", "CANCELLED"]);
const laterReasons = new Set(["OVERLOADED", "NOT_LEADER", "SHUTTING_DOWN", "TOO_MANY_STREAMS"]);

/**
 * Converts anything that a call threw into a `CorvoError`. If the caller's `signal` is aborted, the reason is
 * `CANCELLED`.
 */
export function toCorvoError(thrown: unknown, signal?: AbortSignal): CorvoError {
  if (thrown instanceof CorvoError) return thrown;
  if (signal?.aborted) return cancelled(signal.reason);
  const error = ConnectError.from(thrown);
  const detail = error.findDetails(ErrorDetailSchema)[0];
  if (foreignStatus(error) === 413) {
    const message =
      "A proxy rejected the request as too large (HTTP 413). Send less at once, or raise the proxy's limit (client_max_body_size in nginx).";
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
 * Returns the error to report for one that follows a try with an unknown outcome. The server checks its load and the credentials before it
 * looks up the request ID, so those rejections say nothing about the earlier try. Neither does a proxy's size limit, nor
 * a reused ID, which the earlier try may have used on a node with other limits.
 */
export function afterUnknown(error: CorvoError): CorvoError {
  const early =
    error.retryable ||
    error.reason === "READ_ONLY" ||
    error.reason === "REQUEST_ID_REUSED" ||
    (error.reason === "TOO_LARGE" && error.code === "resource_exhausted") ||
    error.code === "unauthenticated" ||
    error.code === "permission_denied";
  return early ? unknownOutcome(error) : error;
}

/** Wraps the rejection of a retry, whose own reason would make callers believe that nothing has happened. */
export function unknownOutcome(cause: CorvoError): CorvoError {
  const message = `The request may have taken effect, because its first try got no response. The retry was rejected: ${cause.message}`;
  return new CorvoError(message, {
    code: "unavailable",
    reason: "OUTCOME_UNKNOWN",
    retryAfterMs: cause.retryAfterMs,
    cause,
  });
}

/**
 * Whether the request itself is invalid, so that a retry would be rejected too. A broken connection can have the same
 * code.
 */
export function isAboutContent({ code, reason, outcomeUnknown }: CorvoError): boolean {
  return reason === "TOO_LARGE" || (code === "invalid_argument" && !outcomeUnknown);
}

/** Whether the server has rejected a worker's report because the worker no longer has the job. */
export function isLeaseLost(thrown: unknown): boolean {
  if (!(thrown instanceof CorvoError) || /steps|call/.test(thrown.field ?? "")) return false;
  return ["STALE_FENCE", "WRONG_STATE", "NOT_FOUND"].includes(thrown.reason);
}

export function cancelled(cause: unknown): CorvoError {
  return new CorvoError(cause instanceof Error ? cause.message : "the call was cancelled", {
    code: "canceled",
    reason: "CANCELLED",
    cause,
  });
}

/**
 * Chooses a reason for an error that has none from the server. An error without response headers means that the
 * connection broke.
 */
function ownReason(error: ConnectError, code: string): string {
  if (error.code === Code.DeadlineExceeded) return "TIMEOUT";
  if (exceedsMessageSize(error)) return "TOO_LARGE";
  // Another program has responded, for example a proxy whose routes are being changed.
  if ([200, 404, 405].includes(foreignStatus(error) ?? 0)) return "UNAVAILABLE";
  const answered = !error.metadata.keys().next().done;
  return answered && error.code !== Code.Unavailable ? code.toUpperCase() : "UNAVAILABLE";
}

/**
 * Finds a message among the causes, because a failed connection to a host with several addresses has no message of its
 * own.
 */
function rootMessage(thrown: unknown): string {
  for (let at: unknown = thrown; at instanceof Error; at = at.cause) {
    const inner = at instanceof AggregateError && at.errors[0] instanceof Error ? at.errors[0] : at;
    if (inner.message !== "" && !(inner instanceof ConnectError)) return inner.message;
  }
  return "The request to the server failed for an unknown reason.";
}

/** Passes damaged jobs to the caller's function, or throws if there is none, so that they are never taken for missing ones. */
export function reportDamaged(ids: readonly string[], onDamaged: ((jobId: string) => void) | undefined): void {
  if (onDamaged !== undefined) for (const id of ids) onDamaged(id);
  else if (ids.length > 0)
    throw new CorvoError(
      `These jobs are damaged on the server's disk: ${ids.join(", ")}. Pass onDamaged to skip them.`,
      { code: "data_loss", reason: "DATA_LOST" },
    );
}

/** An empty body is a valid message, so a response that a proxy has cut off could pass for a real one. */
export function emptyResponse(): CorvoError {
  return new CorvoError("The server's response is empty. A proxy may have cut it off.", {
    code: "unavailable",
    reason: "UNAVAILABLE",
  });
}
