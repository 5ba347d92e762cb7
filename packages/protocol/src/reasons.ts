/** Codes of the transport, with the names of Connect and gRPC. */
export type Code =
  | "canceled"
  | "unknown"
  | "invalid_argument"
  | "deadline_exceeded"
  | "not_found"
  | "already_exists"
  | "permission_denied"
  | "resource_exhausted"
  | "failed_precondition"
  | "aborted"
  | "out_of_range"
  | "unimplemented"
  | "internal"
  | "unavailable"
  | "data_loss"
  | "unauthenticated";

/** How a call that is refused with some reason is answered. */
export interface Answered {
  /** In Connect and gRPC. */
  readonly code: Code;
  /** HTTP status in REST. */
  readonly status: number;
  /** `code` in REST. Undefined: the method's `error_code`, else the reason itself. */
  readonly restCode?: string;
}

const table = {
  // The bytes are not a valid message.
  INVALID_MESSAGE: { code: "invalid_argument", status: 400, restCode: "PARSE_ERROR" },
  // A JSON field is not valid JSON.
  INVALID_JSON: { code: "invalid_argument", status: 400, restCode: "PARSE_ERROR" },
  // A required field is missing.
  REQUIRED: { code: "invalid_argument", status: 400, restCode: "VALIDATION_ERROR" },
  INVALID_VALUE: { code: "invalid_argument", status: 400, restCode: "VALIDATION_ERROR" },
  // A field or list exceeds its limit.
  TOO_LARGE: { code: "invalid_argument", status: 400, restCode: "VALIDATION_ERROR" },
  INVALID_ARGUMENT: { code: "invalid_argument", status: 400 },
  // Scope, target or limits of a budget are invalid.
  INVALID_BUDGET: { code: "invalid_argument", status: 400 },
  // Period or grouping of a usage query is invalid.
  INVALID_PERIOD: { code: "invalid_argument", status: 400 },
  // An approval policy is invalid or does not exist.
  INVALID_POLICY: { code: "invalid_argument", status: 400 },
  INVALID_STEP_STATUS: { code: "invalid_argument", status: 400 },
  INVALID_WEBHOOK: { code: "invalid_argument", status: 400 },
  BACKUP_DAMAGED: { code: "invalid_argument", status: 400, restCode: "BACKUP_DAMAGED" },
  // A node cannot join the cluster, and trying again does not help.
  JOIN_ERROR: { code: "failed_precondition", status: 400, restCode: "JOIN_ERROR" },
  UNAUTHENTICATED: { code: "unauthenticated", status: 401, restCode: "UNAUTHORIZED" },
  // It belongs to another namespace, or is outside the key's queue scope.
  FORBIDDEN: { code: "permission_denied", status: 403, restCode: "FORBIDDEN" },
  PROTECTED_MODE: { code: "permission_denied", status: 403, restCode: "PROTECTED_MODE" },
  NOT_FOUND: { code: "not_found", status: 404, restCode: "NOT_FOUND" },
  REQUEST_TIMEOUT: { code: "deadline_exceeded", status: 408, restCode: "REQUEST_TIMEOUT" },
  // The operation is not possible in the current state.
  WRONG_STATE: { code: "failed_precondition", status: 409 },
  // The jobs of a bulk operation have changed since its preview.
  SCOPE_CHANGED: { code: "failed_precondition", status: 409, restCode: "SCOPE_CHANGED" },
  SHARD_COUNT_MISMATCH: { code: "failed_precondition", status: 409, restCode: "SHARD_COUNT_MISMATCH" },
  // Only one at a time is possible on each node.
  BACKUP_RUNNING: { code: "failed_precondition", status: 409, restCode: "BACKUP_RUNNING" },
  PROFILE_RUNNING: { code: "failed_precondition", status: 409, restCode: "PROFILE_RUNNING" },
  RESTORE_RUNNING: { code: "failed_precondition", status: 409, restCode: "RESTORE_RUNNING" },
  // Another worker holds the lease.
  STALE_FENCE: { code: "failed_precondition", status: 409, restCode: "STALE_FENCE" },
  // Not 503: the node is well, and a balancer must not take it out because of one reader.
  BEHIND: { code: "unavailable", status: 409, restCode: "BEHIND" },
  // The same request ID with different content.
  REQUEST_ID_REUSED: { code: "invalid_argument", status: 409, restCode: "REQUEST_ID_REUSED" },
  ALREADY_EXISTS: { code: "already_exists", status: 409, restCode: "CONFLICT" },
  // Not resource_exhausted: clients of Corvo v0.3 would take it for overload and send the payload again.
  PAYLOAD_TOO_LARGE: { code: "invalid_argument", status: 413, restCode: "PAYLOAD_TOO_LARGE" },
  UNSUPPORTED_MEDIA_TYPE: { code: "invalid_argument", status: 415, restCode: "UNSUPPORTED_MEDIA_TYPE" },
  // A budget with `reject` would be exceeded. Corvo v0.3 has this code, too.
  BUDGET_EXCEEDED: { code: "invalid_argument", status: 429, restCode: "BUDGET_EXCEEDED" },
  // The namespace, or the server, has as many of these as it may.
  QUOTA_EXCEEDED: { code: "resource_exhausted", status: 429, restCode: "QUOTA_EXCEEDED" },
  // The memory limit of live jobs is reached.
  MEMORY_FULL: { code: "resource_exhausted", status: 429, restCode: "MEMORY_FULL" },
  // Too many requests are waiting; retry later.
  OVERLOADED: { code: "resource_exhausted", status: 429, restCode: "OVERLOADED" },
  // The queue has reached its depth limit; retry later.
  QUEUE_FULL: { code: "resource_exhausted", status: 429, restCode: "OVERLOADED" },
  RATE_LIMITED: { code: "resource_exhausted", status: 429, restCode: "RATE_LIMITED" },
  TOO_MANY_STREAMS: { code: "resource_exhausted", status: 429, restCode: "OVERLOADED" },
  CANCELED: { code: "canceled", status: 499, restCode: "CANCELED" },
  INTERNAL: { code: "internal", status: 500, restCode: "INTERNAL_ERROR" },
  UNSUPPORTED: { code: "unimplemented", status: 501, restCode: "UNSUPPORTED" },
  DISK_FULL: { code: "resource_exhausted", status: 503, restCode: "DISK_FULL" },
  NOT_LEADER: { code: "unavailable", status: 503, restCode: "LEADER_UNAVAILABLE" },
  SHUTTING_DOWN: { code: "unavailable", status: 503, restCode: "SHUTTING_DOWN" },
  // The chosen node did not become the leader in time.
  TRANSFER_FAILED: { code: "unavailable", status: 503, restCode: "UNAVAILABLE" },
  UNAVAILABLE: { code: "unavailable", status: 503, restCode: "UNAVAILABLE" },
  VIEW_UNAVAILABLE: { code: "unavailable", status: 503, restCode: "UNAVAILABLE" },
  // A read took longer than the server allows.
  DEADLINE: { code: "deadline_exceeded", status: 504, restCode: "DEADLINE" },
  // It is unknown whether the request was executed.
  OUTCOME_UNKNOWN: { code: "unknown", status: 504, restCode: "OUTCOME_UNKNOWN" },
} as const satisfies Record<string, Answered>;

/** Why a call is refused, for programs. */
export type Reason = keyof typeof table;

/** Every reason with which a call is refused. What an RpcError itself says about status and code in REST wins. */
export const reasons: Readonly<Record<Reason, Answered>> = table;

/** The error that is recorded for an attempt whose lease has expired. */
export const leaseExpiredError = "lease expired: the worker stopped responding";
