// The reasons for which a request can be rejected, and how each of them is reported over RPC and REST.

/** The error codes of Connect and gRPC. */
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

/** How an error with a given reason is reported to the client. */
export interface ErrorStatus {
  /** The error code in Connect and gRPC. */
  readonly code: Code;
  /** The HTTP status in REST. */
  readonly status: number;
  /** The `code` field of a REST error. The default is the method's `error_code` option, or else the reason itself. */
  readonly restCode?: string;
}

/** The reference page on errors is generated from the doc comments below, so write them for users. */
const table = {
  /** The request body could not be decoded. Check that it is well-formed and matches the `Content-Type` header. */
  INVALID_MESSAGE: { code: "invalid_argument", status: 400, restCode: "PARSE_ERROR" },
  /**
   * A field that must contain JSON, such as a payload, contains something else. Correct the field that the error names.
   */
  INVALID_JSON: { code: "invalid_argument", status: 400, restCode: "PARSE_ERROR" },
  /** A required field is missing or empty. Add the field that the error names. */
  REQUIRED: { code: "invalid_argument", status: 400, restCode: "VALIDATION_ERROR" },
  /** A field has a value that is not allowed. The error names the field and says which values you can use. */
  INVALID_VALUE: { code: "invalid_argument", status: 400, restCode: "VALIDATION_ERROR" },
  /**
   * A value, a list or the whole request exceeds a limit. Shorten the value, or split the work into several requests.
   */
  TOO_LARGE: { code: "invalid_argument", status: 400, restCode: "VALIDATION_ERROR" },
  /** The request is invalid in a way that has no more specific reason. Correct it as the message describes. */
  INVALID_ARGUMENT: { code: "invalid_argument", status: 400 },
  /** A budget's scope, target or limits are invalid. Correct the field that the error names. */
  INVALID_BUDGET: { code: "invalid_argument", status: 400 },
  /** The period or grouping of a usage report is invalid. Use a period such as `24h` or `7d`. */
  INVALID_PERIOD: { code: "invalid_argument", status: 400 },
  /**
   * An approval policy is invalid or does not exist. Correct the field that the error names, or check the policy's ID.
   */
  INVALID_POLICY: { code: "invalid_argument", status: 400 },
  /** An acknowledgement has an unknown `step_status`. Use `continue` or `exit`, or omit the field. */
  INVALID_STEP_STATUS: { code: "invalid_argument", status: 400 },
  /** A webhook's settings are invalid, usually because of its URL. Correct the field that the error names. */
  INVALID_WEBHOOK: { code: "invalid_argument", status: 400 },
  /**
   * The backup is damaged, incomplete or from an unexpected cluster, so nothing was restored. Use a different backup.
   */
  BACKUP_DAMAGED: { code: "invalid_argument", status: 400, restCode: "BACKUP_DAMAGED" },
  /**
   * A node could not join the cluster, and retrying will not help. Fix the problem that the message describes, and
   * start the node again.
   */
  JOIN_ERROR: { code: "failed_precondition", status: 400, restCode: "JOIN_ERROR" },
  /** The request has no valid credentials. Send an API key or token that has not expired or been revoked. */
  UNAUTHENTICATED: { code: "unauthenticated", status: 401, restCode: "UNAUTHORIZED" },
  /** Your credentials do not allow this request. Use an API key with the required role, namespace and queue access. */
  FORBIDDEN: { code: "permission_denied", status: 403, restCode: "FORBIDDEN" },
  /**
   * Authentication is off, so the server accepts only its own user and root, on its own machine. Create an API key as
   * one of them, and send it with your requests.
   */
  PROTECTED_MODE: { code: "permission_denied", status: 403, restCode: "PROTECTED_MODE" },
  /**
   * The job, queue or other object does not exist in your namespace. Check the name or ID. Finished jobs are deleted
   * after the retention period.
   */
  NOT_FOUND: { code: "not_found", status: 404, restCode: "NOT_FOUND" },
  /**
   * The server did not receive the whole request in time. Check your network connection, and send the request again.
   */
  REQUEST_TIMEOUT: { code: "deadline_exceeded", status: 408, restCode: "REQUEST_TIMEOUT" },
  /**
   * The object's current state does not allow this operation, as when you cancel a job that has finished. Check its
   * state before you try again.
   */
  WRONG_STATE: { code: "failed_precondition", status: 409 },
  /**
   * The job no longer has the hold or question that you decided on, so your decision was not applied. Read the job again,
   * and review what it is waiting for now.
   */
  STALE_HOLD: { code: "failed_precondition", status: 409, restCode: "STALE_HOLD" },
  /**
   * After this retry or move, jobs would wait for each other for ever through their sequences, dependencies and calls.
   * The message names the jobs, and says what to do first.
   */
  DEADLOCK: { code: "failed_precondition", status: 409, restCode: "DEADLOCK" },
  /**
   * The jobs selected for a bulk action are not the jobs that you expected, or the preview has expired. Preview the
   * action again.
   */
  SCOPE_CHANGED: { code: "failed_precondition", status: 409, restCode: "SCOPE_CHANGED" },
  /**
   * Someone has changed or deleted the setting since you read its `version`, so your change was not saved. Read the
   * setting again.
   */
  SETTING_CHANGED: { code: "failed_precondition", status: 409, restCode: "SETTING_CHANGED" },
  /**
   * A node tried to join a cluster that has a different number of shards. Start the node with the cluster's
   * `--raft-shards` value.
   */
  SHARD_COUNT_MISMATCH: { code: "failed_precondition", status: 409, restCode: "SHARD_COUNT_MISMATCH" },
  /** The node is already creating a backup. Wait for that backup to finish, and try again. */
  BACKUP_RUNNING: { code: "failed_precondition", status: 409, restCode: "BACKUP_RUNNING" },
  /** The node is already recording a profile. Wait for that profile to finish, and try again. */
  PROFILE_RUNNING: { code: "failed_precondition", status: 409, restCode: "PROFILE_RUNNING" },
  /** The node is already restoring a backup. Wait for that restore to finish. */
  RESTORE_RUNNING: { code: "failed_precondition", status: 409, restCode: "RESTORE_RUNNING" },
  /**
   * The worker has lost its lease, and the job may have been given to another worker. Stop working on the job, and do
   * not retry the request.
   */
  STALE_FENCE: { code: "failed_precondition", status: 409, restCode: "STALE_FENCE" },
  /**
   * The job has already recorded a different kind of step or another question under this name, usually because its code
   * has changed. Give the new step another name, or restore the earlier code.
   */
  STEP_CHANGED: { code: "failed_precondition", status: 409, restCode: "STEP_CHANGED" },
  // The status is not 503, so that a load balancer does not remove a healthy node because of one reader.
  /**
   * The node has not yet caught up with the `min_index` in your request. Retry shortly, or send the request to the
   * leader.
   */
  BEHIND: { code: "unavailable", status: 409, restCode: "BEHIND" },
  /**
   * The request ID was already used for a different request. Use a new ID for each new request, and reuse an ID only to
   * retry.
   */
  REQUEST_ID_REUSED: { code: "invalid_argument", status: 409, restCode: "REQUEST_ID_REUSED" },
  /** The name or key is already in use. Choose a different name or key, or use the existing object. */
  ALREADY_EXISTS: { code: "already_exists", status: 409, restCode: "CONFLICT" },
  // With resource_exhausted, clients of Corvo 0.3 would assume overload and send the payload again.
  /**
   * A payload or the whole request is too large. Store large data elsewhere and put a reference to it in the payload,
   * or raise `--max-payload-size`.
   */
  PAYLOAD_TOO_LARGE: { code: "invalid_argument", status: 413, restCode: "PAYLOAD_TOO_LARGE" },
  /**
   * The server cannot read the request's content type or encoding. Send JSON with the header `Content-Type:
   * application/json`.
   */
  UNSUPPORTED_MEDIA_TYPE: { code: "invalid_argument", status: 415, restCode: "UNSUPPORTED_MEDIA_TYPE" },
  // Clients of Corvo 0.3 expect invalid_argument here.
  /**
   * The request would exceed a budget that is set to `reject`. Raise the budget, or wait until a daily budget resets at
   * 00:00 UTC.
   */
  BUDGET_EXCEEDED: { code: "invalid_argument", status: 429, restCode: "BUDGET_EXCEEDED" },
  /**
   * Your namespace or the server has reached its limit for this kind of object, such as queues or schedules. Delete the
   * objects that you no longer need.
   */
  QUOTA_EXCEEDED: { code: "resource_exhausted", status: 429, restCode: "QUOTA_EXCEEDED" },
  /**
   * The memory for unfinished jobs is full, so new jobs are rejected. Let workers catch up, delete jobs, or give the
   * server more memory.
   */
  MEMORY_FULL: { code: "resource_exhausted", status: 429, restCode: "MEMORY_FULL" },
  /** The server has too many requests waiting. Retry after the delay that the error suggests. */
  OVERLOADED: { code: "resource_exhausted", status: 429, restCode: "OVERLOADED" },
  /**
   * The queue has reached its maximum size. Retry after the delay that the error suggests, add workers, or raise the
   * queue's limit.
   */
  QUEUE_FULL: { code: "resource_exhausted", status: 429, restCode: "OVERLOADED" },
  /** You are sending requests faster than your rate limit allows. Retry after the delay that the error suggests. */
  RATE_LIMITED: { code: "resource_exhausted", status: 429, restCode: "RATE_LIMITED" },
  /** Too many streams or waiting fetches are open. Close the streams that you do not need, or retry later. */
  TOO_MANY_STREAMS: { code: "resource_exhausted", status: 429, restCode: "OVERLOADED" },
  /**
   * The client cancelled the request or disconnected before it got a response. If you still need the result, retry with
   * the same request ID.
   */
  CANCELED: { code: "canceled", status: 499, restCode: "CANCELED" },
  /**
   * A job's stored data is damaged, and no node has an intact copy. Retrying will not help. Delete the job, or get it
   * from a backup.
   */
  DATA_LOST: { code: "data_loss", status: 500, restCode: "DATA_LOST" },
  /** The server hit an unexpected error. Look for details in the server's log, and report it as a bug. */
  INTERNAL: { code: "internal", status: 500, restCode: "INTERNAL_ERROR" },
  /**
   * The server does not support this request, or not with its current configuration. The message says what is
   * unavailable.
   */
  UNSUPPORTED: { code: "unimplemented", status: 501, restCode: "UNSUPPORTED" },
  /**
   * The server's disk is almost full, so it rejects new work. Purge finished jobs or enlarge the disk, and then retry.
   */
  DISK_FULL: { code: "resource_exhausted", status: 503, restCode: "DISK_FULL" },
  /**
   * The node is not the leader and could not forward the request, usually because an election is under way. Retry
   * shortly.
   */
  NOT_LEADER: { code: "unavailable", status: 503, restCode: "LEADER_UNAVAILABLE" },
  /**
   * The server accepts no writes, because it runs with `--inspect` or its data directory conflicts with its backup or its
   * peers. Send the request to the live server.
   */
  READ_ONLY: { code: "unavailable", status: 503, restCode: "READ_ONLY" },
  /** The node is shutting down. Retry on another node, or wait until the node has restarted. */
  SHUTTING_DOWN: { code: "unavailable", status: 503, restCode: "SHUTTING_DOWN" },
  /**
   * No other node became the leader in time, so the current leader carries on. Check that the other nodes are healthy,
   * and try again.
   */
  TRANSFER_FAILED: { code: "unavailable", status: 503, restCode: "UNAVAILABLE" },
  /** The server, or a service that it depends on, is temporarily unavailable. Retry after a short delay. */
  UNAVAILABLE: { code: "unavailable", status: 503, restCode: "UNAVAILABLE" },
  /**
   * The search index is not ready, for example because it is being rebuilt. Retry the search later. Job processing is
   * not affected.
   */
  VIEW_UNAVAILABLE: { code: "unavailable", status: 503, restCode: "UNAVAILABLE" },
  /**
   * A search or another read took longer than the server allows. Narrow it down, for example to one queue or a shorter
   * period.
   */
  DEADLINE: { code: "deadline_exceeded", status: 504, restCode: "DEADLINE" },
  /**
   * The server cannot tell whether the request was executed, for example because the leader changed. Retry with the
   * same request ID, so that it takes effect only once.
   */
  OUTCOME_UNKNOWN: { code: "unknown", status: 504, restCode: "OUTCOME_UNKNOWN" },
} as const satisfies Record<string, ErrorStatus>;

/** A machine-readable identifier for why a request was rejected. */
export type Reason = keyof typeof table;

/** All reasons. An individual `RpcError` can override its REST status and code. */
export const reasons: Readonly<Record<Reason, ErrorStatus>> = table;
