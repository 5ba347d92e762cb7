// The errors of the Amazon SQS API, and the translation of Corvo's errors into them. AWS clients retry a throttling
// error and the statuses 500, 502, 503 and 504, and nothing else.

import { RpcError } from "../calls/handler.js";

const old = "AWS.SimpleQueueService.";

/** Each error's HTTP status, and its code in the old query protocol if that differs from its name. */
const errors = {
  // These are in the model of SQS.
  BatchEntryIdsNotDistinct: [400, `${old}BatchEntryIdsNotDistinct`],
  BatchRequestTooLong: [400, `${old}BatchRequestTooLong`],
  EmptyBatchRequest: [400, `${old}EmptyBatchRequest`],
  InvalidAddress: [404],
  InvalidAttributeName: [400],
  InvalidAttributeValue: [400],
  InvalidBatchEntryId: [400, `${old}InvalidBatchEntryId`],
  InvalidIdFormat: [400],
  InvalidMessageContents: [400],
  MessageNotInflight: [400, `${old}MessageNotInflight`],
  OverLimit: [403],
  PurgeQueueInProgress: [403, `${old}PurgeQueueInProgress`],
  QueueDeletedRecently: [400, `${old}QueueDeletedRecently`],
  QueueDoesNotExist: [400, `${old}NonExistentQueue`],
  QueueNameExists: [400, "QueueAlreadyExists"],
  ReceiptHandleIsInvalid: [404],
  RequestThrottled: [403],
  ResourceNotFoundException: [404],
  TooManyEntriesInBatchRequest: [400, `${old}TooManyEntriesInBatchRequest`],
  UnsupportedOperation: [400, `${old}UnsupportedOperation`],
  // These are common to the services of AWS.
  AccessDenied: [403],
  IncompleteSignature: [400],
  InternalFailure: [500],
  InvalidAction: [400],
  InvalidClientTokenId: [403],
  InvalidParameterValue: [400],
  MissingAuthenticationToken: [403],
  MissingParameter: [400],
  RequestTimeout: [408],
  RequestTimeTooSkewed: [403],
  SerializationException: [400],
  ServiceUnavailable: [503],
  SignatureDoesNotMatch: [403],
} as const satisfies Record<string, readonly [status: number, queryCode?: string]>;

export type SqsErrorType = keyof typeof errors;

export class SqsError extends Error {
  readonly status: number;
  /** The error's code in the old query protocol, which boto3 reports, and which a failed entry of a batch has. */
  readonly queryCode: string;

  constructor(
    readonly type: SqsErrorType,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
    [this.status, this.queryCode = type] = errors[type] as readonly [number, string?];
  }

  /** Whether the request itself is at fault, so that sending it again will not help. */
  get isSenderFault(): boolean {
    return this.status < 500 && this.type !== "RequestThrottled";
  }
}

/** These reasons would be misleading under the error of their RPC code. */
const ofReasons: Readonly<Record<string, SqsErrorType>> = {
  REQUIRED: "MissingParameter",
  REQUEST_TIMEOUT: "RequestTimeout",
  BUDGET_EXCEEDED: "OverLimit",
  QUOTA_EXCEEDED: "OverLimit",
  DISK_FULL: "ServiceUnavailable",
};

const ofCodes: Readonly<Record<string, SqsErrorType>> = {
  invalid_argument: "InvalidParameterValue",
  failed_precondition: "InvalidParameterValue",
  already_exists: "InvalidParameterValue",
  out_of_range: "InvalidParameterValue",
  not_found: "ResourceNotFoundException",
  unauthenticated: "InvalidClientTokenId",
  permission_denied: "AccessDenied",
  resource_exhausted: "RequestThrottled",
  unimplemented: "UnsupportedOperation",
  unavailable: "ServiceUnavailable",
};

/**
 * Translates anything that was thrown. An unknown outcome becomes `InternalFailure`, which clients retry, because SQS
 * delivers a message at least once. `ServiceUnavailable` means that nothing has happened. If the result has a `cause`,
 * that belongs in the log and not in the response.
 */
export function toSqsError(thrown: unknown): SqsError {
  if (thrown instanceof SqsError) return thrown;
  if (!(thrown instanceof RpcError)) return new SqsError("InternalFailure", "internal error", { cause: thrown });
  const type = ofReasons[thrown.reason] ?? ofCodes[thrown.code] ?? "InternalFailure";
  // A position in the batch that the server has built means nothing to the client.
  return new SqsError(type, thrown.message.replace(/^job \d+: /, ""), { cause: thrown.more.cause });
}
