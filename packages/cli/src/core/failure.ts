// The errors that the CLI shows to users. Each has a message, an exit code and usually a hint. This file also maps the
// server's error reasons to exit codes and hints.

/**
 * The exit code for each kind of failure. With `CORVO_EXIT_CODES=legacy`, every failure exits with 1, as in Corvo 0.3.
 */
export const exitCodes = {
  ok: 0,
  /** The command failed for a reason that has no code of its own. */
  failed: 1,
  /** An argument or flag is invalid. */
  usage: 2,
  notFound: 3,
  /** The user is not authenticated, or lacks a permission. */
  notAllowed: 4,
  /** The state of the job, its lease or an earlier request prevents it. */
  wrongState: 5,
  /** The server is unreachable, overloaded or without a leader, or the command timed out. A retry may succeed. */
  unreachable: 6,
  /** The command succeeded for some jobs and failed for others. */
  partly: 7,
  /** A limit or budget is exhausted. */
  limit: 8,
  /** The awaited state was not reached. */
  notMet: 9,
  /** A dry run of `corvo apply` has found a difference. */
  differs: 10,
  interrupted: 130,
} as const;

/** An error for the user: a sentence without a full stop, lines with details, and what to do next. */
export class Failure extends Error {
  readonly exitCode: number;
  readonly hint: string | undefined;
  /** Lines that are printed below the message. */
  readonly detail: readonly string[];

  constructor(exitCode: number, message: string, more: { hint?: string; detail?: readonly string[] } = {}) {
    super(message);
    this.name = "Failure";
    this.exitCode = exitCode;
    this.hint = more.hint;
    this.detail = more.detail ?? [];
  }
}

export function usageFailure(message: string, hint?: string): Failure {
  return new Failure(exitCodes.usage, message, { hint });
}

/** The fields of an error response. */
export interface ErrorResponse {
  /** The HTTP status, which is at least 400. */
  status: number;
  /** The path of the request. */
  path: string;
  /** The error code, in upper case. It is empty if the response did not come from Corvo. */
  code: string;
  /** The machine-readable reason. It is empty if the response came from Corvo 0.3 or from another program. */
  reason: string;
  message: string;
  /** The request field that caused the error, or an empty string. */
  field: string;
  retryAfterMs: number | undefined;
}

/** An error response from the server. */
export class ServerError extends Failure {
  readonly status: number;
  readonly code: string;
  readonly reason: string;
  readonly field: string;

  constructor(response: ErrorResponse) {
    const exitCode = exitCodeOf(response);
    super(exitCode, response.message, { hint: hintOf(response, exitCode) });
    this.name = "ServerError";
    this.status = response.status;
    this.code = response.code;
    this.reason = response.reason;
    this.field = response.field;
  }
}

/** The exit code for each error reason. All other reasons exit with 1. */
const byReason: Readonly<Record<string, number>> = {
  ...classOf(
    exitCodes.usage,
    "INVALID_MESSAGE INVALID_JSON PARSE_ERROR REQUIRED INVALID_VALUE TOO_LARGE INVALID_ARGUMENT",
  ),
  ...classOf(exitCodes.usage, "INVALID_BUDGET INVALID_PERIOD INVALID_POLICY INVALID_STEP_STATUS INVALID_WEBHOOK"),
  ...classOf(exitCodes.notFound, "NOT_FOUND"),
  ...classOf(exitCodes.notAllowed, "UNAUTHENTICATED FORBIDDEN"),
  ...classOf(exitCodes.wrongState, "WRONG_STATE STALE_FENCE STALE_HOLD DEADLOCK SCOPE_CHANGED ALREADY_EXISTS"),
  ...classOf(exitCodes.wrongState, "SETTING_CHANGED"),
  ...classOf(exitCodes.unreachable, "OVERLOADED QUEUE_FULL TOO_MANY_STREAMS BEHIND UNAVAILABLE VIEW_UNAVAILABLE"),
  ...classOf(exitCodes.unreachable, "NOT_LEADER SHUTTING_DOWN OUTCOME_UNKNOWN"),
  ...classOf(exitCodes.limit, "PAYLOAD_TOO_LARGE BUDGET_EXCEEDED QUOTA_EXCEEDED RATE_LIMITED DISK_FULL MEMORY_FULL"),
};

function classOf(exitCode: number, reasons: string): Record<string, number> {
  return Object.fromEntries(reasons.split(" ").map((reason) => [reason, exitCode]));
}

/** The exit code for each HTTP status, used when a response has no reason. */
const byStatus: Readonly<Record<number, number>> = {
  401: exitCodes.notAllowed,
  403: exitCodes.notAllowed,
  404: exitCodes.notFound,
  408: exitCodes.unreachable,
  409: exitCodes.wrongState,
  413: exitCodes.limit,
  429: exitCodes.unreachable,
  502: exitCodes.unreachable,
  503: exitCodes.unreachable,
  504: exitCodes.unreachable,
};

function exitCodeOf({ status, code, reason }: ErrorResponse): number {
  if (reason !== "") return byReason[reason] ?? exitCodes.failed;
  if (code === "") return status === 404 ? exitCodes.failed : (byStatus[status] ?? exitCodes.failed);
  if (code === "VALIDATION_ERROR") return exitCodes.usage;
  return byReason[code] ?? byStatus[status] ?? exitCodes.failed;
}

/** The command that lists each kind of resource, keyed by the error's field or by the first segment of the path. */
const lists: Readonly<Record<string, string>> = {
  batch_id: "corvo batch list",
  batch: "corvo batch list",
  batches: "corvo batch list",
  schedules: "corvo schedule list",
  webhooks: "corvo webhook list",
  "approval-policies": "corvo approval-policy list",
  namespace: "corvo namespace list",
  namespaces: "corvo namespace list",
  role: "corvo role list",
  roles: "corvo role list",
  keys: "corvo key list",
  bulk: "corvo operation list",
};
const ofJobs = new Set(["jobs", "ack", "fail", "release"]);

function notFoundHint({ path, field }: ErrorResponse): string | undefined {
  if (field === "from_step") return undefined; // The job exists, and the message says how to list its steps.
  if (field === "idempotency_key" || field === "unique_key")
    return "corvo search --where key:KEY, or --where idempotency:KEY";
  const [place] = path.replace(/^\/api\/v1\/(auth\/)?/, "").split(/[/?]/);
  const list = lists[field] ?? lists[place];
  if (list) return `list them with: ${list}`;
  return ofJobs.has(place)
    ? "job IDs have 30 characters and start with job_; finished jobs are deleted according to their queue's retention (see corvo retention show QUEUE)"
    : undefined;
}

function hintOf(response: ErrorResponse, exitCode: number): string | undefined {
  const { status, code, retryAfterMs } = response;
  switch (code) {
    case "UNAUTHORIZED":
      return "pass an API key or the admin password with --api-key or CORVO_API_KEY, or run corvo login";
    case "PROTECTED_MODE":
      return undefined; // the message contains the advice
    case "FORBIDDEN":
      return "run corvo whoami to see this key's role and queues, or use another key";
    case "PAYLOAD_TOO_LARGE":
      return "store large data elsewhere and put its URL in the payload, or raise --max-payload-size on the server";
    case "STALE_FENCE":
      return "the lease expired and the job was fetched again, so discard this result; see corvo inspect JOB";
    case "REQUEST_ID_REUSED":
      return "this --request-id was used for a different request within the last hour; choose a new one";
    case "OUTCOME_UNKNOWN":
      return "the request may have succeeded; check before you retry, or retry with the same --request-id";
    case "READ_ONLY":
      return "send writes to the live server, with --server or CORVO_SERVER";
    case "DISK_FULL":
      return "delete old finished jobs with corvo job purge --older-than 24h, or enlarge the server's disk";
    case "MEMORY_FULL":
      return "raise --max-memory on the server, or let workers catch up if there is a backlog";
    case "RATE_LIMITED":
    case "OVERLOADED":
      return `try again in ${retryAfterMs ? `${retryAfterMs} ms` : "a second"}`;
    case "LEADER_UNAVAILABLE":
    case "NOT_LEADER":
      return "a leader is being elected; try again in a second";
  }
  if (status === 404 && code === "")
    return "the server does not support this request; check --server, and compare the server's version with corvo version";
  if (exitCode === exitCodes.notFound) return notFoundHint(response);
  if (status >= 500 && response.reason !== "UNSUPPORTED") return "see the server's log for details";
  return undefined;
}
