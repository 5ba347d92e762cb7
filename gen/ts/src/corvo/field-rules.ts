// @generated from proto/ by protoc-gen-corvo-tables. Do not edit.
import type { FieldRules } from "./options/v1/options_pb.js";

export type Rules = Readonly<Pick<FieldRules, "required" | "maxLength" | "maxBytes" | "truncateBytes" | "minItems" | "maxItems" | "restMaxItems" | "payload" | "jsonObject" | "jsonText" | "words" | "ignoreCase" | "pattern" | "refusal" | "format" | "names" | "min" | "max" | "above" | "anyInImport" | "resultOrCheckpoint" | "expectsObject"> & { items?: Rules }>;

export const noRules: Rules = { required: false, maxLength: 0, maxBytes: 0, truncateBytes: 0, minItems: 0, maxItems: 0, restMaxItems: 0, payload: false, jsonObject: false, jsonText: false, words: [], ignoreCase: false, pattern: "", refusal: "", format: 0, names: 0, min: undefined, max: undefined, above: undefined, anyInImport: false, resultOrCheckpoint: false, expectsObject: false, items: undefined };

export const ListQueuesRequestRules = /*@__PURE__*/ (() => ({
  pattern: { ...noRules, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*" },
}))();

export const GetQueueRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
}))();

export const ListWaitingStepsRequestRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, maxLength: 255, names: 2 },
  limit: { ...noRules, min: 0, max: 1000 },
}))();

export const PauseQueueRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  note: { ...noRules, maxLength: 4096, names: 1 },
}))();

export const ResumeQueueRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  pauseId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const DrainQueueRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ClearQueueRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  token: { ...noRules, pattern: "[0-9]{1,16}(-[0-9]{1,16}){4}", refusal: "Invalid token %: pass the value from the response to a request with validate_only.", names: 1 },
}))();

export const DestroyQueueRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  token: { ...noRules, pattern: "[0-9]{1,16}(-[0-9]{1,16}){4}", refusal: "Invalid token %: pass the value from the response to a request with validate_only.", names: 1 },
}))();

export const SetConcurrencyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  max: { ...noRules, max: 1000000 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const SetDepthLimitRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  max: { ...noRules, max: 1000000000 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const SetThrottleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  rate: { ...noRules, refusal: "rate and window_ms must be positive", min: 1, max: 1000000 },
  windowMs: { ...noRules, refusal: "rate and window_ms must be positive", min: 1, max: 86400000 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const RemoveThrottleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const CountQueuesRequestRules = /*@__PURE__*/ (() => ({
  pattern: { ...noRules, required: true, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*", names: 2 },
}))();

export const PauseQueuesRequestRules = /*@__PURE__*/ (() => ({
  pattern: { ...noRules, required: true, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*", names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  note: { ...noRules, maxLength: 256, names: 1 },
}))();

export const ResumeQueuesRequestRules = /*@__PURE__*/ (() => ({
  pattern: { ...noRules, required: true, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*", names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  pauseId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const ClearQueuesRequestRules = /*@__PURE__*/ (() => ({
  pattern: { ...noRules, required: true, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*", names: 2 },
  confirm: { ...noRules, required: true, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
  token: { ...noRules, pattern: "[0-9]{1,16}(-[0-9]{1,16}){4}", refusal: "Invalid token %: pass the value from the response to a request with validate_only.", names: 1 },
}))();

export const DestroyQueuesRequestRules = /*@__PURE__*/ (() => ({
  pattern: { ...noRules, required: true, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*", names: 2 },
  confirm: { ...noRules, required: true, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const JoinClusterRequestRules = /*@__PURE__*/ (() => ({
  nodeId: { ...noRules, required: true, pattern: "[A-Za-z0-9][A-Za-z0-9.-]{0,63}", refusal: "Invalid node_id %: use 1 to 64 letters, digits, dots or dashes, and start with a letter or digit.", names: 1 },
  addr: { ...noRules, required: true, maxLength: 255 },
  clientUrl: { ...noRules, maxLength: 255 },
  version: { ...noRules, maxLength: 64 },
  probeKey: { ...noRules, maxLength: 64 },
}))();

export const RemoveNodeRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, names: 1 },
}))();

export const TransferLeadershipRequestRules = /*@__PURE__*/ (() => ({
  nodeId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const DrainNodeRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, names: 1 },
}))();

export const UndrainNodeRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, names: 1 },
}))();

export const QuietWorkerRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 255, names: 1 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const StopWorkerRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 255, names: 1 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ResumeWorkerRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 255, names: 1 },
  requestId: { ...noRules, maxLength: 128 },
  pauseId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const PurgeJobsRequestRules = /*@__PURE__*/ (() => ({
  olderThan: { ...noRules, maxLength: 64 },
}))();

export const ForgetKeysRequestRules = /*@__PURE__*/ (() => ({
  olderThan: { ...noRules, required: true, maxLength: 64, format: 1 },
}))();

export const ReplayJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  from: { ...noRules, min: 1 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetApprovalPolicyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255 },
  mode: { ...noRules, words: ["any","all"], refusal: "mode must be one of: any, all" },
  queue: { ...noRules, maxLength: 255, pattern: "[^*]*", refusal: "Invalid queue %: a policy cannot have a pattern. Create a policy for each queue." },
  tagKey: { ...noRules, maxLength: 255 },
  tagValue: { ...noRules, maxLength: 255 },
  tagsJson: { ...noRules, maxBytes: 16384, jsonObject: true, jsonText: true, format: 13 },
  minCostUsd: { ...noRules, min: 0 },
  minIteration: { ...noRules, min: 0 },
  answerWithinSeconds: { ...noRules, min: 0, max: 2592000 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const DeleteApprovalPolicyRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetApiKeyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255 },
  key: { ...noRules, pattern: "[!-~]{16,255}", refusal: "Invalid key: use 16 to 255 printable ASCII characters without spaces." },
  namespace: { ...noRules, pattern: "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", refusal: "Invalid namespace %: use 1 to 63 lower-case letters, digits or dashes.", names: 6 },
  role: { ...noRules, maxLength: 64 },
  queueScope: { ...noRules, maxLength: 4096, format: 15 },
  expiresAt: { ...noRules, format: 3 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const DeleteApiKeyRequestRules = /*@__PURE__*/ (() => ({
  keyHash: { ...noRules, required: true, maxLength: 255 },
  byName: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const IssueSqsCredentialsRequestRules = /*@__PURE__*/ (() => ({
  keyHash: { ...noRules, required: true, maxLength: 255 },
}))();

export const SetRoleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*", refusal: "Invalid name %: use letters, digits, dots, dashes or underscores, and start with a letter or digit." },
  permissions: { ...noRules, required: true, maxItems: 100 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const DeleteRoleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const AssignRoleRequestRules = /*@__PURE__*/ (() => ({
  keyHash: { ...noRules, required: true, maxLength: 255 },
  role: { ...noRules, required: true, maxLength: 64 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const UnassignRoleRequestRules = /*@__PURE__*/ (() => ({
  keyHash: { ...noRules, required: true, maxLength: 255 },
  role: { ...noRules, required: true, maxLength: 64 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetSsoSettingsRequestRules = /*@__PURE__*/ (() => ({
  provider: { ...noRules, words: ["oidc","saml"] },
  oidcIssuerUrl: { ...noRules, maxLength: 2048, format: 11 },
  oidcClientId: { ...noRules, maxLength: 255 },
  oidcGroupClaim: { ...noRules, maxLength: 255 },
  groupRoleMappingsJson: { ...noRules, jsonObject: true, jsonText: true, format: 12 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const BeginProviderSignInRequestRules = /*@__PURE__*/ (() => ({
  pageUrl: { ...noRules, required: true, maxLength: 2048, format: 4, names: 1 },
}))();

export const FinishProviderSignInRequestRules = /*@__PURE__*/ (() => ({
  pageUrl: { ...noRules, required: true, maxLength: 8192, format: 4, names: 1 },
}))();

export const ListAuditLogsRequestRules = /*@__PURE__*/ (() => ({
  namespace: { ...noRules, names: 1 },
  since: { ...noRules, format: 14 },
  until: { ...noRules, format: 14 },
  subject: { ...noRules, names: 1 },
}))();

export const SignInRequestRules = /*@__PURE__*/ (() => ({
  key: { ...noRules, required: true, maxLength: 4096, names: 1 },
}))();

export const EnqueueRequestRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, required: true, maxLength: 255 },
  payloadJson: { ...noRules, payload: true, jsonText: true },
  priority: { ...noRules, words: ["critical","high","normal","low","3","4","5","6","7","8","9"] },
  uniqueKey: { ...noRules, maxLength: 255 },
  uniquePeriod: { ...noRules, max: 31622400 },
  maxRetries: { ...noRules, max: 1000000 },
  retryBackoff: { ...noRules, words: ["exponential","linear","fixed","none","full_jitter","equal_jitter","auto"], anyInImport: true },
  retryBaseDelay: { ...noRules, format: 1 },
  retryMaxDelay: { ...noRules, format: 1 },
  expireAfter: { ...noRules, format: 1 },
  tagsJson: { ...noRules, maxBytes: 16384, jsonObject: true, jsonText: true, anyInImport: true },
  requestId: { ...noRules, maxLength: 128 },
  traceparent: { ...noRules, maxLength: 64 },
  codeqCommand: { ...noRules, maxLength: 1024 },
  codeqTraceState: { ...noRules, maxLength: 1024 },
  checkpointJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  parentId: { ...noRules, maxLength: 64, names: 8 },
  expireAfterMs: { ...noRules, max: 31622400000 },
  retryBaseDelayMs: { ...noRules, max: 31622400000 },
  retryMaxDelayMs: { ...noRules, max: 31622400000 },
  chainId: { ...noRules, maxLength: 64, names: 7 },
  chainConfigJson: { ...noRules, maxBytes: 262144, jsonObject: true, jsonText: true, names: 5 },
  dependsOn: { ...noRules, maxItems: 1000, names: 8, items: { ...noRules, format: 5 } },
  batchId: { ...noRules, maxLength: 64, names: 4 },
  delayMs: { ...noRules, min: 0, max: 31622400000 },
  idempotencyKey: { ...noRules, maxLength: 255 },
  callbackUrl: { ...noRules, maxLength: 2048, format: 4 },
  creator: { ...noRules, maxLength: 64 },
  timeLimitMs: { ...noRules, min: 0, max: 86400000 },
  sqsDeduplicationKey: { ...noRules, maxLength: 257 },
}))();

export const EnqueueBatchRequestRules = /*@__PURE__*/ (() => ({
  jobs: { ...noRules, required: true, maxItems: 10000 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const EnqueueWebhookRequestRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, required: true, maxLength: 255 },
  payloadJson: { ...noRules, jsonText: true },
  priority: { ...noRules, words: ["critical","high","normal","low","3","4","5","6","7","8","9"] },
  uniqueKey: { ...noRules, maxLength: 255 },
  maxRetries: { ...noRules, max: 1000000 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const FetchRequestRules = /*@__PURE__*/ (() => ({
  queues: { ...noRules, maxItems: 100, items: { ...noRules, required: true, maxLength: 255 } },
  workerId: { ...noRules, maxLength: 255 },
  hostname: { ...noRules, maxLength: 255, names: 9 },
  leaseDuration: { ...noRules, max: 86400 },
  requestId: { ...noRules, maxLength: 128 },
  pattern: { ...noRules, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*" },
  stopGraceMs: { ...noRules, max: 86400000 },
  jobDefaults: { ...noRules, maxItems: 100 },
}))();

export const FetchBatchRequestRules = /*@__PURE__*/ (() => ({
  queues: { ...noRules, maxItems: 100, items: { ...noRules, required: true, maxLength: 255 } },
  workerId: { ...noRules, maxLength: 255 },
  hostname: { ...noRules, maxLength: 255, names: 9 },
  leaseDuration: { ...noRules, max: 86400 },
  requestId: { ...noRules, maxLength: 128 },
  pattern: { ...noRules, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*" },
  stopGraceMs: { ...noRules, max: 86400000 },
  jobDefaults: { ...noRules, maxItems: 100 },
  sqsVisibilityTimeout: { ...noRules, max: 43200 },
}))();

export const AckRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  resultJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  checkpointJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  agentStatus: { ...noRules, words: ["done","continue","hold"], ignoreCase: true },
  traceJson: { ...noRules, jsonText: true },
  workerId: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
  ackStatus: { ...noRules, words: ["done","continue","hold"], ignoreCase: true },
  artifacts: { ...noRules, maxBytes: 262144, maxItems: 100 },
  limits: { ...noRules, maxItems: 4 },
  resultError: { ...noRules, truncateBytes: 4096 },
  codeqError: { ...noRules, maxLength: 262144 },
}))();

export const AckBatchRequestRules = /*@__PURE__*/ (() => ({
  items: { ...noRules, required: true, maxItems: 10000, restMaxItems: 512 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const FailRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  error: { ...noRules, truncateBytes: 65536 },
  backtrace: { ...noRules, truncateBytes: 65536 },
  workerId: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
  retryAfterMs: { ...noRules, min: 0, max: 31622400000 },
  limits: { ...noRules, maxItems: 4 },
  failedSteps: { ...noRules, maxItems: 10000, items: { ...noRules, required: true, maxLength: 255 } },
  errorType: { ...noRules, truncateBytes: 255 },
}))();

export const CommitRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true, names: 3 },
  agentStatus: { ...noRules, words: ["done","continue","hold"], ignoreCase: true },
  resultJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  checkpointJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  jobs: { ...noRules, maxItems: 10000 },
  workerId: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
  limits: { ...noRules, maxItems: 4 },
  resultError: { ...noRules, truncateBytes: 4096 },
}))();

export const ReleaseRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true, names: 3 },
  checkpointJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  workerId: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
  delayMs: { ...noRules, min: 0, max: 31622400000 },
  limits: { ...noRules, maxItems: 4 },
  artifacts: { ...noRules, maxBytes: 262144, maxItems: 100 },
  codeqError: { ...noRules, maxLength: 262144 },
  codeqResultJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
}))();

export const HeartbeatRequestRules = /*@__PURE__*/ (() => ({
  jobs: { ...noRules, maxItems: 10000, names: 3 },
}))();

export const LifecycleStreamRequestRules = /*@__PURE__*/ (() => ({
  hostname: { ...noRules, names: 9 },
  retryId: { ...noRules, maxLength: 128 },
  cancelFetch: { ...noRules, maxLength: 128 },
  queueSetId: { ...noRules, maxLength: 64 },
  stopGraceMs: { ...noRules, max: 86400000 },
  jobDefaults: { ...noRules, maxItems: 100 },
}))();

export const BulkGetJobsRequestRules = /*@__PURE__*/ (() => ({
  jobIds: { ...noRules, required: true, maxItems: 1000 },
}))();

export const AwaitJobsRequestRules = /*@__PURE__*/ (() => ({
  jobIds: { ...noRules, maxItems: 1000 },
  states: { ...noRules, maxItems: 20 },
  timeoutMs: { ...noRules, max: 60000 },
  waitId: { ...noRules, maxLength: 128 },
}))();

export const RetryJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
  ifState: { ...noRules, maxItems: 16, items: { ...noRules, required: true, words: ["pending","active","held","completed","retrying","dead","cancelled","scheduled","waiting","rolling_back","parked"] } },
  fromStep: { ...noRules, maxLength: 255 },
}))();

export const CancelJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
  note: { ...noRules, maxLength: 4096, names: 1 },
  ifState: { ...noRules, maxItems: 16, items: { ...noRules, required: true, words: ["pending","active","held","completed","retrying","dead","cancelled","scheduled","waiting","rolling_back","parked"] } },
}))();

export const HoldJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
  note: { ...noRules, maxLength: 4096, names: 1 },
  ifState: { ...noRules, maxItems: 16, items: { ...noRules, required: true, words: ["pending","active","held","completed","retrying","dead","cancelled","scheduled","waiting","rolling_back","parked"] } },
}))();

export const ApproveJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
  note: { ...noRules, maxLength: 4096, names: 1 },
  holdId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const RejectJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
  payloadJson: { ...noRules, payload: true, jsonText: true },
  checkpointJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  note: { ...noRules, maxLength: 4096 },
  holdId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const MoveJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  queue: { ...noRules, required: true, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const RequeueJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ChangeJobPriorityRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  priority: { ...noRules, required: true, words: ["critical","high","normal","low","3","4","5","6","7","8","9"] },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ChangeJobRequestRules = /*@__PURE__*/ (() => ({
  idempotencyKey: { ...noRules, maxLength: 255 },
  queue: { ...noRules, maxLength: 255 },
  uniqueKey: { ...noRules, maxLength: 255 },
  delayMs: { ...noRules, min: 0, max: 31622400000 },
  priority: { ...noRules, words: ["critical","high","normal","low","3","4","5","6","7","8","9"] },
  payloadJson: { ...noRules, payload: true, jsonText: true },
  requestId: { ...noRules, maxLength: 128 },
  note: { ...noRules, maxLength: 4096, names: 1 },
}))();

export const DeleteJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  requestId: { ...noRules, maxLength: 128 },
  ifState: { ...noRules, maxItems: 16, items: { ...noRules, required: true, words: ["pending","active","held","completed","retrying","dead","cancelled","scheduled","waiting","rolling_back","parked"] } },
}))();

export const SearchJobsRequestRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, names: 2 },
  payloadJq: { ...noRules, format: 8 },
  batchId: { ...noRules, names: 4 },
  parentId: { ...noRules, names: 8 },
  chainId: { ...noRules, names: 7 },
  jobIdPrefix: { ...noRules, names: 1 },
  queuePrefix: { ...noRules, names: 2 },
  holdKind: { ...noRules, maxItems: 100, items: { ...noRules, required: true, words: ["operator","handler","policy","max_iterations","max_cost","budget","job_budget","reservation","unknown_limit","failed_sequence","question","rejected","imported","undeleted"] } },
  waitingStep: { ...noRules, maxLength: 255 },
  waitingFor: { ...noRules, maxItems: 100, items: { ...noRules, required: true, words: ["signal","sleep","question","child","race","attempt"] } },
}))();

export const CountJobsRequestRules = /*@__PURE__*/ (() => ({
  by: { ...noRules, maxItems: 8, items: { ...noRules, format: 16 } },
  prefix: { ...noRules, maxLength: 255, names: 1 },
}))();

export const SearchFulltextRequestRules = /*@__PURE__*/ (() => ({
  q: { ...noRules, required: true, maxLength: 1000 },
}))();

export const CreateBatchRequestRules = /*@__PURE__*/ (() => ({
  callbackQueue: { ...noRules, maxLength: 255, names: 2 },
  callbackPayloadJson: { ...noRules, payload: true, jsonText: true },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SealBatchRequestRules = /*@__PURE__*/ (() => ({
  batchId: { ...noRules, required: true, maxLength: 64, names: 4 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const GetBatchRequestRules = /*@__PURE__*/ (() => ({
  batchId: { ...noRules, names: 4 },
}))();

export const ListBatchesRequestRules = /*@__PURE__*/ (() => ({
  cursor: { ...noRules, pattern: "[0-9]{1,15}([.][0-9]{1,15}){0,15}", refusal: "Invalid cursor %: pass the value from the previous response, or omit it to get the first page." },
  state: { ...noRules, words: ["open","running","completed"] },
}))();

export const GetChainRequestRules = /*@__PURE__*/ (() => ({
  chainId: { ...noRules, names: 7 },
}))();

export const GetDependenciesRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, names: 3 },
}))();

export const GetChildrenRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, names: 8 },
}))();

export const SetBudgetRequestRules = /*@__PURE__*/ (() => ({
  scope: { ...noRules, required: true, words: ["queue","tag","global"], refusal: "invalid budget scope: %" },
  target: { ...noRules, maxLength: 512 },
  dailyUsd: { ...noRules, refusal: "daily_usd must be >= 0", min: 0, max: 1000000 },
  perJobUsd: { ...noRules, min: 0, max: 1000000 },
  onExceed: { ...noRules, words: ["hold","reject","alert_only"], refusal: "invalid on_exceed: %" },
  requestId: { ...noRules, maxLength: 128 },
  namespace: { ...noRules, names: 6 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const DeleteBudgetRequestRules = /*@__PURE__*/ (() => ({
  requestId: { ...noRules, maxLength: 128 },
  namespace: { ...noRules, names: 6 },
}))();

export const GetUsageSummaryRequestRules = /*@__PURE__*/ (() => ({
  period: { ...noRules, format: 2 },
  groupBy: { ...noRules, words: ["none","queue","model","provider","namespace","hour","day"] },
}))();

export const GetBillingSummaryRequestRules = /*@__PURE__*/ (() => ({
  period: { ...noRules, format: 2 },
}))();

export const BulkRequestRules = /*@__PURE__*/ (() => ({
  action: { ...noRules, required: true, format: 9 },
  moveToQueue: { ...noRules, maxLength: 255 },
  priority: { ...noRules, words: ["critical","high","normal","low","3","4","5","6","7","8","9"] },
  spreadMs: { ...noRules, min: 0, max: 86400000 },
  note: { ...noRules, maxLength: 4096, names: 1 },
  requestId: { ...noRules, maxLength: 128 },
  ifState: { ...noRules, maxItems: 16, items: { ...noRules, required: true, words: ["pending","active","held","completed","retrying","dead","cancelled","scheduled","waiting","rolling_back","parked"] } },
}))();

export const PreviewBulkRequestRules = /*@__PURE__*/ (() => ({
  action: { ...noRules, required: true, format: 9 },
  filter: { ...noRules, required: true },
}))();

export const GetBulkTaskRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, names: 4 },
}))();

export const ListBulkItemsRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, names: 4 },
  cursor: { ...noRules, pattern: "[0-9]{1,9}", refusal: "Invalid cursor %: pass the value from the previous response, or omit it to get the first page." },
}))();

export const CancelBulkTaskRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 64, names: 4 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const WatchBulkTaskRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, names: 4 },
}))();

export const AdvanceClockRequestRules = /*@__PURE__*/ (() => ({
  durationMs: { ...noRules, min: 0, max: 316224000000 },
}))();

export const ListEventsRequestRules = /*@__PURE__*/ (() => ({
  queues: { ...noRules, maxItems: 100 },
  jobIds: { ...noRules, maxItems: 100 },
  types: { ...noRules, maxItems: 100 },
  workerId: { ...noRules, names: 1 },
}))();

export const PutLimitRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*" },
  queues: { ...noRules, maxItems: 100, items: { ...noRules, required: true, maxLength: 255 } },
  concurrency: { ...noRules, max: 1000000000 },
  rate: { ...noRules, max: 1000000000 },
  periodMs: { ...noRules, min: 0, max: 86400000 },
  burst: { ...noRules, max: 1000000000 },
  requestId: { ...noRules, maxLength: 128 },
  patterns: { ...noRules, maxItems: 25, items: { ...noRules, required: true, maxLength: 255, pattern: "[^,*]*([*][^,*]*){1,5}", refusal: "A queue pattern must contain 1 to 5 wildcards (*) and no comma, for example thumbnails.*" } },
  breakerFailures: { ...noRules, max: 1000000 },
  breakerGiveUpMs: { ...noRules, min: 0, max: 31622400000 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const GetLimitRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*" },
}))();

export const DeleteLimitRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*", names: 4 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetLimitKeyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*", names: 4 },
  key: { ...noRules, maxLength: 255 },
  concurrency: { ...noRules, max: 1000000000 },
  rate: { ...noRules, max: 1000000000 },
  periodMs: { ...noRules, min: 0, max: 86400000 },
  burst: { ...noRules, max: 1000000000 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const PauseLimitKeyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*", names: 4 },
  key: { ...noRules, maxLength: 255 },
  durationMs: { ...noRules, min: 0, max: 31622400000 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ResumeLimitKeyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*", names: 4 },
  key: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
  pauseId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const ProbeLimitKeyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*", names: 4 },
  key: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ResetLimitKeyRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*", names: 4 },
  key: { ...noRules, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ListLimitKeysRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*" },
  key: { ...noRules, maxLength: 255 },
  limit: { ...noRules, min: 0, max: 1000 },
}))();

export const GetStatsRequestRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, names: 2 },
}))();

export const ListErrorGroupsRequestRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, names: 2 },
  offset: { ...noRules, min: 0 },
  ids: { ...noRules, maxItems: 100, names: 1 },
}))();

export const CompareErrorGroupRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, names: 4 },
}))();

export const SetErrorGroupRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 64, names: 4 },
  state: { ...noRules, words: ["open","muted","resolved"] },
  note: { ...noRules, maxLength: 4096, names: 1 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const PollRequestRules = /*@__PURE__*/ (() => ({
  topics: { ...noRules, maxItems: 20 },
  jobIds: { ...noRules, maxItems: 200 },
  heldQueue: { ...noRules, maxLength: 512, names: 1 },
  heldOffset: { ...noRules, min: 0, max: 10000 },
}))();

export const CreateNamespaceRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, pattern: "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", refusal: "Invalid name %: use 1 to 63 lower-case letters, digits or dashes, and do not start or end with a dash." },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const DeleteNamespaceRequestRules = /*@__PURE__*/ (() => ({
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetNamespaceRateLimitRequestRules = /*@__PURE__*/ (() => ({
  readRps: { ...noRules, above: 0 },
  readBurst: { ...noRules, min: 1 },
  writeRps: { ...noRules, above: 0 },
  writeBurst: { ...noRules, min: 1 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const AppendOutputRequestRules = /*@__PURE__*/ (() => ({
  chunks: { ...noRules, required: true, maxItems: 1000 },
}))();

export const ReadOutputRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
}))();

export const CreateJobTokenRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  ttlMs: { ...noRules, min: 0, max: 86400000 },
  signals: { ...noRules, maxItems: 16, items: { ...noRules, required: true, maxLength: 255 } },
}))();

export const PutScheduleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  cron: { ...noRules, required: true, maxLength: 255, format: 6 },
  timezone: { ...noRules, maxLength: 64, format: 7 },
  job: { ...noRules, required: true },
  jitter: { ...noRules, format: 10 },
  description: { ...noRules, maxLength: 1024 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const DeclareSchedulesRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  schedules: { ...noRules, maxItems: 200 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const DeleteScheduleSetRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ListSchedulesRequestRules = /*@__PURE__*/ (() => ({
  pageToken: { ...noRules, pattern: "[0-9]{1,15}", refusal: "Invalid page_token %: pass the value from the previous response, or omit it to get the first page." },
}))();

export const GetScheduleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, names: 2 },
}))();

export const DeleteScheduleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const PauseScheduleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ResumeScheduleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  pauseId: { ...noRules, maxLength: 64, names: 1 },
}))();

export const RunScheduleRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const NextRunsRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, names: 2 },
  cron: { ...noRules, format: 6 },
  timezone: { ...noRules, format: 7 },
}))();

export const SetGroupWeightRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  group: { ...noRules, required: true, maxLength: 255 },
  weight: { ...noRules, min: 1, max: 1000 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const SetGroupDepthLimitRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  max: { ...noRules, min: 0, max: 1000000000 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const SetAgeingRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  ageingMs: { ...noRules, min: 0, max: 31622400000 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const ListGroupsRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  group: { ...noRules, maxLength: 255 },
  limit: { ...noRules, min: 0, max: 1000 },
}))();

export const GetDemandRequestRules = /*@__PURE__*/ (() => ({
  queues: { ...noRules, required: true, maxItems: 100, items: { ...noRules, required: true, maxLength: 255 } },
  max: { ...noRules, min: 0, max: 10000 },
}))();

export const WriteStepsRequestRules = /*@__PURE__*/ (() => ({
  updates: { ...noRules, required: true, maxItems: 1000 },
}))();

export const ListStepsRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  cursor: { ...noRules, maxLength: 128 },
}))();

export const PreviewRetryRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  fromStep: { ...noRules, maxLength: 255 },
}))();

export const SignalJobRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  name: { ...noRules, required: true, maxLength: 255 },
  valueJson: { ...noRules, payload: true, jsonText: true },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const DeleteSignalsRequestRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  name: { ...noRules, required: true, maxLength: 255 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetRetentionRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  completedMs: { ...noRules, min: 0, max: 3162240000000 },
  deadMs: { ...noRules, min: 0, max: 3162240000000 },
  cancelledMs: { ...noRules, min: 0, max: 3162240000000 },
  maxBytes: { ...noRules, min: 0, max: 9007199254740991 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const RemoveRetentionRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const SetTextIndexRequestRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255, names: 2 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const FindMissingJobsRequestRules = /*@__PURE__*/ (() => ({
  jobs: { ...noRules, maxItems: 1000 },
}))();

export const UndeleteJobsRequestRules = /*@__PURE__*/ (() => ({
  copies: { ...noRules, maxItems: 1000 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetWebhookRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, maxLength: 64 },
  url: { ...noRules, required: true, maxLength: 2048, format: 4 },
  events: { ...noRules, maxItems: 64, items: { ...noRules, required: true, maxLength: 64, format: 17 } },
  secret: { ...noRules, maxLength: 256 },
  retryLimit: { ...noRules, max: 100 },
  queues: { ...noRules, maxItems: 100, items: { ...noRules, required: true, maxLength: 255, pattern: "[^*]*", refusal: "Invalid queue %: events cannot be selected by a pattern. List each queue, or leave out \"queues\"." } },
  requestId: { ...noRules, maxLength: 128 },
  expectedVersion: { ...noRules, maxLength: 64 },
}))();

export const DeleteWebhookRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 80, names: 4 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const ListWebhookDeliveriesRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, names: 4 },
  state: { ...noRules, words: ["pending","dead"] },
  offset: { ...noRules, min: 0, max: 10000 },
}))();

export const RedeliverWebhookRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 80, names: 4 },
  eventIds: { ...noRules, maxItems: 1000, items: { ...noRules, required: true, maxLength: 64 } },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const TestWebhookRequestRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, required: true, maxLength: 80, names: 4 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const RevealCallbackSecretRequestRules = /*@__PURE__*/ (() => ({
  requestId: { ...noRules, maxLength: 128 },
}))();

export const SetCallbackSecretRequestRules = /*@__PURE__*/ (() => ({
  secret: { ...noRules, required: true, maxLength: 256 },
  requestId: { ...noRules, maxLength: 128 },
}))();

export const PermissionRules = /*@__PURE__*/ (() => ({
  resource: { ...noRules, required: true, maxLength: 64 },
  actions: { ...noRules, required: true, maxItems: 100, items: { ...noRules, required: true, maxLength: 64 } },
}))();

export const AgentConfigRules = /*@__PURE__*/ (() => ({
  iterationTimeout: { ...noRules, format: 1 },
}))();

export const ChainRules = /*@__PURE__*/ (() => ({
  steps: { ...noRules, minItems: 2, maxItems: 1000 },
}))();

export const FlowRules = /*@__PURE__*/ (() => ({
  limits: { ...noRules, maxItems: 4 },
  group: { ...noRules, maxLength: 255 },
}))();

export const BatchCallbackRules = /*@__PURE__*/ (() => ({
  callbackQueue: { ...noRules, maxLength: 255, names: 2 },
  callbackPayloadJson: { ...noRules, payload: true, jsonText: true },
}))();

export const JobDefaultsRules = /*@__PURE__*/ (() => ({
  maxRetries: { ...noRules, min: 0, max: 1000000 },
  retryBackoff: { ...noRules, pattern: "exponential|linear|fixed|none|full_jitter|equal_jitter", refusal: "retry_backoff must be exponential, linear, fixed, none, full_jitter or equal_jitter" },
  retryBaseDelay: { ...noRules, format: 1 },
  retryMaxDelay: { ...noRules, format: 1 },
  timeLimitMs: { ...noRules, min: 0, max: 86400000 },
}))();

export const UsageReportRules = /*@__PURE__*/ (() => ({
  model: { ...noRules, truncateBytes: 1024 },
  provider: { ...noRules, truncateBytes: 1024 },
  costUsd: { ...noRules, max: 1000000 },
}))();

export const JobArtifactRules = /*@__PURE__*/ (() => ({
  url: { ...noRules, required: true },
}))();

export const LimitReportRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*" },
  cost: { ...noRules, max: 1000000000 },
  pauseMs: { ...noRules, min: 0, max: 86400000 },
}))();

export const AckBatchItemRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  resultJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  workerId: { ...noRules, maxLength: 255 },
  checkpointJson: { ...noRules, jsonText: true, resultOrCheckpoint: true },
  agentStatus: { ...noRules, words: ["done","continue","hold"], ignoreCase: true },
  artifacts: { ...noRules, maxBytes: 262144, maxItems: 100 },
  limits: { ...noRules, maxItems: 4 },
  resultError: { ...noRules, truncateBytes: 4096 },
}))();

export const HeartbeatJobUpdateRules = /*@__PURE__*/ (() => ({
  progressJson: { ...noRules, maxBytes: 65536, jsonObject: true, jsonText: true },
  checkpointJson: { ...noRules, jsonObject: true, jsonText: true, resultOrCheckpoint: true },
  workerId: { ...noRules, maxLength: 255 },
  leaseDuration: { ...noRules, max: 86400 },
}))();

export const WorkerFactsRules = /*@__PURE__*/ (() => ({
  workerId: { ...noRules, required: true, maxLength: 255 },
  hostname: { ...noRules, maxLength: 255, names: 9 },
  sdk: { ...noRules, maxLength: 64 },
  sdkVersion: { ...noRules, maxLength: 64 },
  slots: { ...noRules, min: 0, max: 1000000 },
  queues: { ...noRules, maxBytes: 4096, maxItems: 100, items: { ...noRules, required: true, maxLength: 255 } },
  capabilities: { ...noRules, maxItems: 8, items: { ...noRules, required: true, maxLength: 64 } },
  version: { ...noRules, maxLength: 64 },
}))();

export const SeenJobRules = /*@__PURE__*/ (() => ({
  id: { ...noRules, names: 3 },
  state: { ...noRules, words: ["pending","active","held","completed","retrying","dead","cancelled","scheduled","waiting","rolling_back","parked"] },
  queue: { ...noRules, names: 1 },
  holdId: { ...noRules, names: 1 },
}))();

export const SearchFilterRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, names: 2 },
  payloadJq: { ...noRules, format: 8 },
  batchId: { ...noRules, names: 4 },
  parentId: { ...noRules, names: 8 },
  chainId: { ...noRules, names: 7 },
  jobIdPrefix: { ...noRules, names: 1 },
  queuePrefix: { ...noRules, names: 2 },
  holdKind: { ...noRules, maxItems: 100, items: { ...noRules, required: true, words: ["operator","handler","policy","max_iterations","max_cost","budget","job_budget","reservation","unknown_limit","failed_sequence","question","rejected","imported","undeleted"] } },
  waitingStep: { ...noRules, maxLength: 255 },
  waitingFor: { ...noRules, maxItems: 100, items: { ...noRules, required: true, words: ["signal","sleep","question","child","race","attempt"] } },
}))();

export const JobOptionsRules = /*@__PURE__*/ (() => ({
  priority: { ...noRules, words: ["critical","high","normal","low","3","4","5","6","7","8","9"], anyInImport: true },
  maxRetries: { ...noRules, max: 1000000 },
  retryBackoff: { ...noRules, words: ["exponential","linear","fixed","none","full_jitter","equal_jitter","auto"], anyInImport: true },
  retryBaseDelay: { ...noRules, format: 1 },
  retryMaxDelay: { ...noRules, format: 1 },
  expireAfter: { ...noRules, format: 1 },
  tagsJson: { ...noRules, maxBytes: 16384, jsonObject: true, jsonText: true, anyInImport: true },
  expireAfterMs: { ...noRules, max: 31622400000 },
  retryBaseDelayMs: { ...noRules, max: 31622400000 },
  retryMaxDelayMs: { ...noRules, max: 31622400000 },
  delayMs: { ...noRules, min: 0, max: 31622400000 },
  timeLimitMs: { ...noRules, min: 0, max: 86400000 },
}))();

export const OutputChunkRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  entries: { ...noRules, required: true, maxItems: 10000 },
}))();

export const StepUpdateRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true },
  cursor: { ...noRules, maxLength: 128 },
  finish: { ...noRules, maxItems: 10000 },
  start: { ...noRules, maxItems: 10000 },
  park: { ...noRules, truncateBytes: 4096 },
  traceparent: { ...noRules, maxLength: 64 },
}))();

export const BackedUpJobRules = /*@__PURE__*/ (() => ({
  jobId: { ...noRules, required: true, maxLength: 64, pattern: "job_[0-9a-f]{26}", refusal: "Invalid job_id %: use job_ followed by 26 hexadecimal digits.", names: 3 },
  queue: { ...noRules, maxLength: 320, names: 2 },
  state: { ...noRules, required: true },
}))();

export const ChainStepRules = /*@__PURE__*/ (() => ({
  queue: { ...noRules, required: true, maxLength: 255, names: 2 },
  payloadJson: { ...noRules, payload: true, jsonText: true, expectsObject: true },
}))();

export const LimitUseRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 64, pattern: "[A-Za-z0-9][A-Za-z0-9._-]*" },
  key: { ...noRules, maxLength: 255 },
  cost: { ...noRules, min: 1, max: 1000000000 },
}))();

export const SequenceRules = /*@__PURE__*/ (() => ({
  key: { ...noRules, required: true, maxLength: 255 },
  maxDelayMs: { ...noRules, min: 0, max: 31622400000 },
  size: { ...noRules, max: 1000 },
}))();

export const OutputEntryRules = /*@__PURE__*/ (() => ({
  step: { ...noRules, maxLength: 255 },
  dataJson: { ...noRules, maxBytes: 65536, jsonText: true },
  level: { ...noRules, words: ["debug","info","warn","error"] },
  holdId: { ...noRules, names: 1 },
}))();

export const StepFinishRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255 },
  resultJson: { ...noRules, payload: true, jsonText: true },
  error: { ...noRules, truncateBytes: 4096 },
  retryAfterMs: { ...noRules, min: 0, max: 31622400000 },
}))();

export const StepStartRules = /*@__PURE__*/ (() => ({
  name: { ...noRules, required: true, maxLength: 255 },
  branch: { ...noRules, maxLength: 255 },
  fingerprint: { ...noRules, maxLength: 1024 },
  fingerprintFields: { ...noRules, maxLength: 4096 },
  maxAttempts: { ...noRules, max: 1000 },
  reserveUsd: { ...noRules, min: 0, max: 1000000 },
}))();

export const SuspensionRules = /*@__PURE__*/ (() => ({
  count: { ...noRules, max: 10000 },
  limits: { ...noRules, maxItems: 4 },
}))();

export const StepWaitRules = /*@__PURE__*/ (() => ({
  signals: { ...noRules, maxItems: 100, items: { ...noRules, required: true, maxLength: 255 } },
  children: { ...noRules, maxItems: 1000, items: { ...noRules, required: true, maxLength: 255 } },
  question: { ...noRules, maxLength: 4096 },
  timeoutMs: { ...noRules, min: 0, max: 31622400000 },
  undoSteps: { ...noRules, maxItems: 10000, items: { ...noRules, required: true, maxLength: 255 } },
  keepSteps: { ...noRules, maxItems: 10000, items: { ...noRules, required: true, maxLength: 255 } },
  skippedStep: { ...noRules, maxLength: 255 },
  skipReason: { ...noRules, truncateBytes: 512 },
}))();
