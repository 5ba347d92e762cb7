// @generated from proto/ by protoc-gen-corvo-cli. Do not edit.

/** The response body of each method. */
export interface Responses {
  explainJob: ExplainJobResponse;
  listQueues: Queue[];
  getQueue: Queue;
  listWaitingSteps: ListWaitingStepsResponse;
  pauseQueue: PauseQueueResponse;
  resumeQueue: ResumeQueueResponse;
  drainQueue: DrainQueueResponse;
  clearQueue: ClearQueueResponse;
  destroyQueue: DestroyQueueResponse;
  setConcurrency: SetConcurrencyResponse;
  setDepthLimit: SetDepthLimitResponse;
  setThrottle: SetThrottleResponse;
  removeThrottle: RemoveThrottleResponse;
  countQueues: CountQueuesResponse;
  pauseQueues: PauseQueuesResponse;
  resumeQueues: ResumeQueuesResponse;
  clearQueues: ClearQueuesResponse;
  destroyQueues: DestroyQueuesResponse;
  getClusterStatus: GetClusterStatusResponse;
  joinCluster: JoinClusterResponse;
  removeNode: RemoveNodeResponse;
  transferLeadership: TransferLeadershipResponse;
  drainNode: DrainNodeResponse;
  undrainNode: UndrainNodeResponse;
  listWorkers: Worker[];
  quietWorker: QuietWorkerResponse;
  stopWorker: StopWorkerResponse;
  resumeWorker: ResumeWorkerResponse;
  purgeJobs: PurgeJobsResponse;
  forgetKeys: ForgetKeysResponse;
  listIterations: ListIterationsResponse;
  replayJob: ReplayJobResponse;
  listApprovalPolicies: ApprovalPolicy[];
  setApprovalPolicy: ApprovalPolicy;
  deleteApprovalPolicy: DeleteApprovalPolicyResponse;
  getAuthStatus: GetAuthStatusResponse;
  whoAmI: WhoAmIResponse;
  listApiKeys: ApiKey[];
  setApiKey: SetApiKeyResponse;
  deleteApiKey: DeleteApiKeyResponse;
  issueSqsCredentials: IssueSqsCredentialsResponse;
  listRoles: Role[];
  setRole: SetRoleResponse;
  deleteRole: DeleteRoleResponse;
  listKeyRoles: ListKeyRolesResponse;
  assignRole: AssignRoleResponse;
  unassignRole: UnassignRoleResponse;
  getSsoSettings: GetSsoSettingsResponse;
  setSsoSettings: SetSsoSettingsResponse;
  getIdentityProvider: GetIdentityProviderResponse;
  beginProviderSignIn: BeginProviderSignInResponse;
  finishProviderSignIn: FinishProviderSignInResponse;
  listAuditLogs: ListAuditLogsResponse;
  signIn: SignInResponse;
  signOut: SignOutResponse;
  enqueue: EnqueueResponse;
  enqueueBatch: EnqueueBatchResponse;
  enqueueWebhook: EnqueueWebhookResponse;
  fetch: FetchResponse;
  fetchBatch: FetchBatchResponse;
  ack: AckResponse;
  ackBatch: AckBatchResponse;
  fail: FailResponse;
  commit: CommitResponse;
  release: ReleaseResponse;
  heartbeat: HeartbeatResponse;
  getServerInfo: GetServerInfoResponse;
  getJob: Job;
  findJob: Job;
  bulkGetJobs: BulkGetJobsResponse;
  awaitJobs: AwaitJobsResponse;
  retryJob: RetryJobResponse;
  cancelJob: CancelJobResponse;
  holdJob: HoldJobResponse;
  approveJob: ApproveJobResponse;
  rejectJob: RejectJobResponse;
  moveJob: MoveJobResponse;
  requeueJob: RequeueJobResponse;
  changeJobPriority: ChangeJobPriorityResponse;
  changeJob: ChangeJobResponse;
  deleteJob: DeleteJobResponse;
  searchJobs: SearchJobsResponse;
  countJobs: CountJobsResponse;
  searchFulltext: SearchFulltextResponse;
  rebuildView: RebuildViewResponse;
  createBatch: CreateBatchResponse;
  sealBatch: SealBatchResponse;
  getBatch: Batch;
  listBatches: ListBatchesResponse;
  getChain: ChainInfo;
  getDependencies: GetDependenciesResponse;
  getChildren: GetChildrenResponse;
  listBudgets: Budget[];
  setBudget: Budget;
  deleteBudget: DeleteBudgetResponse;
  getUsageSummary: GetUsageSummaryResponse;
  getBillingSummary: GetBillingSummaryResponse;
  bulk: BulkResponse;
  previewBulk: PreviewBulkResponse;
  getBulkTask: BulkTask;
  listBulkTasks: BulkTask[];
  listBulkItems: ListBulkItemsResponse;
  cancelBulkTask: CancelBulkTaskResponse;
  advanceClock: AdvanceClockResponse;
  listEvents: ListEventsResponse;
  putLimit: Limit;
  getLimit: Limit;
  listLimits: ListLimitsResponse;
  deleteLimit: DeleteLimitResponse;
  setLimitKey: LimitKey;
  pauseLimitKey: LimitKey;
  resumeLimitKey: LimitKey;
  probeLimitKey: LimitKey;
  resetLimitKey: LimitKey;
  listLimitKeys: ListLimitKeysResponse;
  getThroughput: ThroughputMinute[];
  getStats: GetStatsResponse;
  listErrorGroups: ListErrorGroupsResponse;
  compareErrorGroup: CompareErrorGroupResponse;
  setErrorGroup: SetErrorGroupResponse;
  poll: PollResponse;
  listNamespaces: Namespace[];
  createNamespace: CreateNamespaceResponse;
  deleteNamespace: DeleteNamespaceResponse;
  getNamespaceRateLimit: GetNamespaceRateLimitResponse;
  setNamespaceRateLimit: SetNamespaceRateLimitResponse;
  appendOutput: AppendOutputResponse;
  createJobToken: CreateJobTokenResponse;
  putSchedule: PutScheduleResponse;
  declareSchedules: DeclareSchedulesResponse;
  deleteScheduleSet: DeleteScheduleSetResponse;
  listSchedules: ListSchedulesResponse;
  getSchedule: Schedule;
  deleteSchedule: DeleteScheduleResponse;
  pauseSchedule: PauseScheduleResponse;
  resumeSchedule: ResumeScheduleResponse;
  runSchedule: RunScheduleResponse;
  nextRuns: NextRunsResponse;
  setGroupWeight: SetGroupWeightResponse;
  setGroupDepthLimit: SetGroupDepthLimitResponse;
  setAgeing: SetAgeingResponse;
  listGroups: ListGroupsResponse;
  getDemand: GetDemandResponse;
  writeSteps: WriteStepsResponse;
  listSteps: ListStepsResponse;
  previewRetry: PreviewRetryResponse;
  signalJob: SignalJobResponse;
  deleteSignals: DeleteSignalsResponse;
  setRetention: SetRetentionResponse;
  removeRetention: RemoveRetentionResponse;
  setTextIndex: SetTextIndexResponse;
  findMissingJobs: FindMissingJobsResponse;
  undeleteJobs: UndeleteJobsResponse;
  listWebhooks: Webhook[];
  setWebhook: SetWebhookResponse;
  deleteWebhook: DeleteWebhookResponse;
  listWebhookDeliveries: ListWebhookDeliveriesResponse;
  redeliverWebhook: RedeliverWebhookResponse;
  testWebhook: TestWebhookResponse;
  revealCallbackSecret: RevealCallbackSecretResponse;
  setCallbackSecret: SetCallbackSecretResponse;
}

export interface OutputEntry {
  seq?: number;
  kind: string;
  at?: string;
  attempt?: number;
  step?: string;
  text?: string;
  data?: unknown;
  level?: string;
  reset?: boolean;
  state?: string;
  hold_id?: string;
}

export interface ExplainJobResponse {
  job_id: string;
  queue: string;
  state: string;
  summary: string;
  reasons: ExplainReason[];
  place?: number;
  pending?: number;
  rate_per_second?: number;
  estimated_start_at?: string;
  root_cause?: RootCause;
  log_index?: number;
}

export interface Queue {
  name: string;
  paused: boolean;
  max_concurrency?: number;
  rate_limit?: number;
  rate_window_ms?: number;
  created_at?: string;
  pending: number;
  active: number;
  held: number;
  completed: number;
  dead: number;
  scheduled: number;
  retrying: number;
  cancelled: number;
  enqueued: number;
  failed: number;
  oldest_pending_at?: string;
  max_depth?: number;
  in_per_second?: number;
  out_per_second?: number;
  workers?: number;
  why?: ExplainReason;
  trend?: number[];
  max_group_depth?: number;
  ageing_ms?: number;
  retention?: Retention;
  text_index?: boolean;
  unfinished_bytes?: number;
  finished_bytes?: number;
  waiting: number;
  rolling_back: number;
  parked: number;
  paused_by_pattern?: string;
  version?: string;
  pause_id?: string;
}

export interface ListWaitingStepsResponse {
  steps: WaitingStep[];
  jobs: number;
  omitted?: number;
  log_index?: number;
}

export interface PauseQueueResponse {
  status: string;
}

export interface ResumeQueueResponse {
  status: string;
}

export interface DrainQueueResponse {
  status: string;
}

export interface ClearQueueResponse {
  status: string;
  kept?: number;
  would_delete?: number;
  deleted?: number;
  token?: string;
}

export interface DestroyQueueResponse {
  status: string;
  would_delete?: number;
  token?: string;
}

export interface SetConcurrencyResponse {
  status: string;
}

export interface SetDepthLimitResponse {
  status: string;
}

export interface SetThrottleResponse {
  status: string;
}

export interface RemoveThrottleResponse {
  status: string;
}

export interface CountQueuesResponse {
  matched: number;
  paused: number;
  paused_patterns: string[];
  pending: number;
  active: number;
  held: number;
  scheduled: number;
  retrying: number;
  completed: number;
  dead: number;
  cancelled: number;
  waiting: number;
  rolling_back: number;
  parked: number;
  log_index?: number;
}

export interface PauseQueuesResponse {
  matched: number;
}

export interface ResumeQueuesResponse {
  matched: number;
  still_paused: number;
}

export interface ClearQueuesResponse {
  matched: number;
  kept: number;
  would_delete?: number;
  deleted?: number;
  token?: string;
}

export interface DestroyQueuesResponse {
  matched: number;
}

export interface GetClusterStatusResponse {
  mode: string;
  state: string;
  status: string;
  leader_id: string;
  leader_addr: string;
  node_id: string;
  applied_index: string;
  commit_index: string;
  term: number;
  raft_nosync: boolean;
  raft_store: string;
  lifecycle_events: boolean;
  snapshot_threshold: number;
  apply_max_pending: number;
  apply_pending_now: number;
  applied_total: number;
  overload_total: number;
  state_hash: string;
  snapshot: SnapshotInfo;
  nodes: ClusterNode[];
  live_jobs: number;
  state_bytes: number;
  memory_used_bytes?: number;
  memory_limit_bytes?: number;
  sqlite_mirror: SqliteMirror;
  leader_changes?: LeaderChange[];
  shards?: number;
  groups?: ShardStatus[];
  leader_since?: string;
  commit_p99_us?: number;
  backup_at?: string;
  engine_level?: number;
  disk_usage?: DiskUsage;
  default_retention?: Retention;
  setting_differences?: SettingDifference[];
  conditions?: Condition[];
}

export interface JoinClusterResponse {
  status: string;
  added: boolean;
  node_id: string;
  addr: string;
  cluster_id?: string;
  founders?: number[];
  cluster_key?: string;
  peer_addresses?: string[];
}

export interface RemoveNodeResponse {
  status: string;
  node_id: string;
}

export interface TransferLeadershipResponse {
  status: string;
  leader_id: string;
}

export interface DrainNodeResponse {
  status: string;
}

export interface UndrainNodeResponse {
  status: string;
}

export interface Worker {
  id: string;
  hostname: string;
  queues: string;
  last_heartbeat: string;
  started_at: string;
  active: number;
  sdk?: string;
  sdk_version?: string;
  slots?: number;
  order?: string;
  capabilities?: string[];
  version?: string;
  job_ids?: string[];
  patterns?: string[];
  offline?: boolean;
  pause_id?: string;
  paused_by?: string;
  paused_at?: string;
}

export interface QuietWorkerResponse {
  status: string;
}

export interface StopWorkerResponse {
  status: string;
}

export interface ResumeWorkerResponse {
  status: string;
}

export interface PurgeJobsResponse {
  completed: number;
  dead: number;
  cancelled: number;
}

export interface ForgetKeysResponse {
  keys: number;
}

export interface ListIterationsResponse {
  iterations: Iteration[];
}

export interface ReplayJobResponse {
  job_id: string;
  status: string;
  unique_existing: boolean;
}

export interface ApprovalPolicy {
  id: string;
  name: string;
  mode: string;
  enabled: boolean;
  queue?: string;
  tag_key?: string;
  tag_value?: string;
  created_at: string;
  tags?: unknown;
  min_cost_usd?: number;
  min_iteration?: number;
  namespace?: string;
  answer_within_seconds?: number;
}

export interface DeleteApprovalPolicyResponse {
  status: string;
}

export interface GetAuthStatusResponse {
  admin_password_set: boolean;
  open: boolean;
}

export interface WhoAmIResponse {
  principal: string;
  credential: string;
  role: string;
  roles: string[];
  namespace: string;
  queue_scope?: string;
  expires_at?: string;
  open: boolean;
  capabilities: Capability[];
  protected_mode?: boolean;
  server_admin?: boolean;
  caller_id: string;
}

export interface ApiKey {
  key_hash: string;
  name: string;
  namespace: string;
  role: string;
  queue_scope?: string;
  enabled: boolean;
  created_at: string;
  last_used_at?: string;
  expires_at?: string;
  roles?: string[];
  caller_id?: string;
}

export interface SetApiKeyResponse {
  status: string;
  api_key: string;
  key_hash?: string;
}

export interface DeleteApiKeyResponse {
  status: string;
}

export interface IssueSqsCredentialsResponse {
  access_key_id: string;
  secret_access_key: string;
}

export interface Role {
  name: string;
  permissions: Permission[];
  created_at: string;
  updated_at?: string;
  locked?: boolean;
  version?: string;
  hide_data?: boolean;
}

export interface SetRoleResponse {
  status: string;
}

export interface DeleteRoleResponse {
  status: string;
}

export interface ListKeyRolesResponse {
  key_hash: string;
  roles: string[];
}

export interface AssignRoleResponse {
  status: string;
}

export interface UnassignRoleResponse {
  status: string;
}

export interface GetSsoSettingsResponse {
  provider: string;
  oidc_issuer_url: string;
  oidc_client_id: string;
  saml_enabled: boolean;
  oidc_group_claim: string;
  group_role_mappings?: unknown;
  updated_at?: string;
}

export interface SetSsoSettingsResponse {
  status: string;
}

export interface GetIdentityProviderResponse {
  issuer_url: string;
  client_id: string;
  scopes: string;
  claims?: string[];
}

export interface BeginProviderSignInResponse {
  provider_url: string;
}

export interface FinishProviderSignInResponse {
  principal: string;
  expires_at?: string;
}

export interface ListAuditLogsResponse {
  audit_logs: AuditLog[];
  total: number;
  limit: number;
  offset: number;
}

export interface SignInResponse {
  principal: string;
  expires_at?: string;
}

export interface SignOutResponse {
  status: string;
}

export interface EnqueueResponse {
  job_id: string;
  status: string;
  unique_existing: boolean;
  job?: EnqueuedJob;
  unique_job_id?: string;
  merged?: boolean;
}

export interface EnqueueBatchResponse {
  job_ids: string[];
  jobs?: EnqueuedJob[];
  batch_id?: string;
}

export interface EnqueueWebhookResponse {
  job_id: string;
  status: string;
  unique_existing: boolean;
}

export interface FetchResponse {
  job_id: string;
  queue: string;
  payload: unknown;
  encoded_payload?: unknown;
  attempt: number;
  max_retries: number;
  lease_duration: number;
  checkpoint?: unknown;
  encoded_checkpoint?: unknown;
  tags?: unknown;
  agent?: AgentState;
  fence?: number;
  revision_note?: string;
  releases?: number;
  traceparent?: string;
  tracestate?: string;
  flow?: Flow;
  time_limit_ms?: number;
  steps_cursor?: string;
  attempts_before?: number;
  undoing?: Undoing;
  stable_key?: string;
  options?: EnqueueRequest;
}

export interface FetchBatchResponse {
  jobs: FetchBatchJob[];
}

export interface AckResponse {
}

export interface AckBatchResponse {
  acked: number;
}

export interface FailResponse {
  status: string;
  next_attempt_at?: string;
  attempts_remaining: number;
}

export interface CommitResponse {
  state: string;
  job_ids: string[];
  hold_reason?: string;
  iteration?: number;
}

export interface ReleaseResponse {
  status: string;
}

export interface HeartbeatResponse {
  jobs: Record<string, HeartbeatJobResponse>;
  lease_expires_at?: string;
  order?: string;
}

export interface GetServerInfoResponse {
  server_version: string;
  api_version: string;
  features?: string[];
}

export interface Job {
  id: string;
  queue: string;
  state: string;
  payload: unknown;
  encoded_payload?: unknown;
  priority: number;
  attempt: number;
  max_retries: number;
  retry_backoff: string;
  retry_base_delay_ms: number;
  retry_max_delay_ms: number;
  unique_key?: string;
  worker_id?: string;
  hostname?: string;
  tags?: unknown;
  progress?: unknown;
  checkpoint?: unknown;
  encoded_checkpoint?: unknown;
  result?: unknown;
  encoded_result?: unknown;
  lease_expires_at?: string;
  scheduled_at?: string;
  expire_at?: string;
  parent_id?: string;
  created_at?: string;
  started_at?: string;
  completed_at?: string;
  failed_at?: string;
  errors?: JobError[];
  agent?: AgentState;
  hold_reason?: string;
  fence?: number;
  cancelled_at?: string;
  revision_note?: string;
  revisions?: number;
  cost_usd?: number;
  releases?: number;
  release_reason?: string;
  chain_id?: string;
  chain_step?: number;
  chain_config?: unknown;
  waiting_for?: JobDependency[];
  batch_id?: string;
  schedule_id?: string;
  schedule_slot_at?: string;
  callback_url?: string;
  creator?: string;
  artifacts?: JobArtifact[];
  flow?: Flow;
  time_limit_ms?: number;
  step_count?: number;
  parent_step?: string;
  awaited?: AwaitedStep;
  holds?: Hold[];
  idempotency_key?: string;
  callback_of?: JobBatch;
  result_error?: string;
  cancel_cause?: string;
  ending?: string;
  undo_count?: number;
  undone_count?: number;
  point_of_no_return?: string;
  undoing?: Undoing;
  retried_as?: string;
  stable_key?: string;
  options?: EnqueueRequest;
  changed_index?: number;
  hidden_fields?: string[];
}

export interface BulkGetJobsResponse {
  jobs: Job[];
  damaged_job_ids?: string[];
}

export interface AwaitJobsResponse {
  jobs: Job[];
  errors: AwaitError[];
}

export interface RetryJobResponse {
  status: string;
  hold_reason?: string;
  new_job_id?: string;
}

export interface CancelJobResponse {
  status: string;
}

export interface HoldJobResponse {
  status: string;
}

export interface ApproveJobResponse {
  status: string;
}

export interface RejectJobResponse {
  status: string;
}

export interface MoveJobResponse {
  status: string;
}

export interface RequeueJobResponse {
  status: string;
}

export interface ChangeJobPriorityResponse {
  status: string;
}

export interface ChangeJobResponse {
  job_id: string;
  queue: string;
  state?: string;
}

export interface DeleteJobResponse {
  status: string;
}

export interface SearchJobsResponse {
  jobs: JobSummary[];
  total: number;
  cursor?: string;
  has_more: boolean;
  duration_ms: number;
  total_at_least?: boolean;
  partial?: boolean;
  log_index?: number;
  damaged_job_ids?: string[];
  skipped_encoded?: boolean;
}

export interface CountJobsResponse {
  total: number;
  counts: JobCount[];
  at_least?: boolean;
  log_index?: number;
  skipped_encoded?: boolean;
}

export interface SearchFulltextResponse {
  q: string;
  results: FulltextResult[];
  log_index?: number;
  damaged_job_ids?: string[];
  skipped_encoded?: boolean;
}

export interface RebuildViewResponse {
  status: string;
  rebuilt: boolean;
  duration_ms: number;
  jobs?: number;
  log_index?: number;
}

export interface CreateBatchResponse {
  batch_id: string;
}

export interface SealBatchResponse {
  status: string;
  callback_job?: CallbackJob;
}

export interface Batch {
  id: string;
  state: string;
  total: number;
  pending: number;
  succeeded: number;
  failed: number;
  cancelled: number;
  deleted: number;
  callback_queue?: string;
  callback_payload?: unknown;
  encoded_callback_payload?: unknown;
  callback_job_id?: string;
  created_at?: string;
  completed_at?: string;
  hidden_fields?: string[];
}

export interface ListBatchesResponse {
  batches: Batch[];
  cursor?: string;
}

export interface ChainInfo {
  id: string;
  state: string;
  step: number;
  steps: ChainStepInfo[];
  on_failure?: ChainStepInfo;
  on_exit?: ChainStepInfo;
  created_at?: string;
  ended_at?: string;
}

export interface GetDependenciesResponse {
  depends_on: JobDependency[];
  waiting: number;
  dependents: string[];
}

export interface GetChildrenResponse {
  total: number;
  pending: number;
  succeeded: number;
  failed: number;
  cancelled: number;
  deleted: number;
  jobs: JobSummary[];
  cursor?: string;
}

export interface Budget {
  id: string;
  scope: string;
  target: string;
  daily_usd?: number;
  per_job_usd?: number;
  on_exceed: string;
  created_at: string;
  spent_usd: number;
  exceeded: boolean;
  resets_at?: string;
  namespace?: string;
  reserved_usd?: number;
  version?: string;
}

export interface DeleteBudgetResponse {
  status: string;
}

export interface GetUsageSummaryResponse {
  period: string;
  from: string;
  to: string;
  totals: UsageTotals;
  groups?: UsageGroup[];
}

export interface GetBillingSummaryResponse {
  period: string;
  summary: BillingRow[];
}

export interface BulkResponse {
  affected: number;
  errors: number;
  duration_ms: number;
  bulk_operation_id?: string;
  status?: string;
  estimated_total?: number;
  progress_url?: string;
  skipped?: Record<string, number>;
  log_index?: number;
  damaged_job_ids?: string[];
}

export interface PreviewBulkResponse {
  count: number;
  eligible: number;
  token: string;
  expires_at?: string;
  groups: BulkGroup[];
  sample?: string[];
  log_index?: number;
  damaged_job_ids?: string[];
  error_messages?: BulkErrorMessage[];
  holds?: HeldJobs[];
}

export interface BulkTask {
  id: string;
  status: string;
  action: string;
  total: number;
  processed: number;
  affected: number;
  errors: number;
  error?: string;
  created_at?: string;
  updated_at?: string;
  finished_at?: string;
  skipped?: Record<string, number>;
  move_to_queue?: string;
  priority?: string;
  principal?: string;
  note?: string;
  spread_ms?: number;
  force?: boolean;
}

export interface ListBulkItemsResponse {
  items: BulkItemOutcome[];
  cursor?: string;
  log_index?: number;
}

export interface CancelBulkTaskResponse {
  status: string;
}

export interface AdvanceClockResponse {
  now?: string;
}

export interface ListEventsResponse {
  events: SubscribeEvent[];
  next_after_seq: number;
  first_seq: number;
  last_seq: number;
  next_before_seq?: number;
}

export interface Limit {
  name: string;
  queues: string[];
  concurrency?: number;
  rate?: number;
  period_ms?: number;
  burst?: number;
  units_used: number;
  pending: number;
  open_keys: number;
  full_keys: number;
  paused_keys: number;
  starts: number;
  burst_is_set?: boolean;
  patterns?: string[];
  breaker?: boolean;
  breaker_failures?: number;
  breaker_give_up_ms?: number;
  tripped_keys?: number;
  version?: string;
}

export interface ListLimitsResponse {
  limits: Limit[];
}

export interface DeleteLimitResponse {
}

export interface LimitKey {
  key: string;
  state: string;
  concurrency?: number;
  rate?: number;
  period_ms?: number;
  burst?: number;
  overridden?: boolean;
  units_used: number;
  pending: number;
  opens_at?: string;
  holders?: LimitHolder[];
  own?: LimitOverride;
  breaker?: BreakerStatus;
  version?: string;
  pause_id?: string;
  paused_by?: string;
  paused_at?: string;
}

export interface ListLimitKeysResponse {
  keys: LimitKey[];
  sampled?: boolean;
}

export interface ThroughputMinute {
  minute: string;
  enqueued: number;
  completed: number;
  failed: number;
}

export interface GetStatsResponse {
  points: StatsPoint[];
  bounds_ms: number[];
  oldest_pending_ms: number;
  run_times?: RunTimes;
  log_index?: number;
}

export interface ListErrorGroupsResponse {
  groups: ErrorGroup[];
  total: number;
  log_index?: number;
}

export interface CompareErrorGroupResponse {
  facts: ErrorFact[];
  failed: number;
  completed: number;
  log_index?: number;
}

export interface SetErrorGroupResponse {
  status: string;
}

export interface PollResponse {
  now?: string;
  server_version?: string;
  leader_id?: string;
  totals?: LiveTotals;
  conditions?: Condition[];
  server_conditions?: Condition[];
  queues?: Queue[];
  workers?: Worker[];
  cluster?: GetClusterStatusResponse;
  held_jobs?: JobSummary[];
  held_queues?: HeldQueue[];
  errors?: ErrorGroup[];
  jobs?: JobSummary[];
  log_index?: number;
}

export interface Namespace {
  name: string;
  created_at: string;
  rate_limit?: RateLimit;
  memory_bytes: number;
  shard?: number;
  leader_id?: string;
}

export interface CreateNamespaceResponse {
  name: string;
  status: string;
  shard?: number;
}

export interface DeleteNamespaceResponse {
  status: string;
}

export interface GetNamespaceRateLimitResponse {
  using_defaults: boolean;
  read_rps?: number;
  read_burst?: number;
  write_rps?: number;
  write_burst?: number;
}

export interface SetNamespaceRateLimitResponse {
  status: string;
}

export interface AppendOutputResponse {
  results: OutputChunkResult[];
}

export interface CreateJobTokenResponse {
  token: string;
  expires_at: string;
}

export interface PutScheduleResponse {
  id: string;
  name: string;
  replaced: boolean;
}

export interface DeclareSchedulesResponse {
  in_effect: boolean;
  created: number;
  updated: number;
  deleted: number;
  repeat_after_ms: number;
}

export interface DeleteScheduleSetResponse {
  deleted: number;
}

export interface ListSchedulesResponse {
  schedules: Schedule[];
  next_page_token?: string;
}

export interface Schedule {
  name: string;
  id: string;
  cron: string;
  timezone: string;
  job?: EnqueueRequest;
  overlap: string;
  catch_up: string;
  jitter?: string;
  paused: boolean;
  description?: string;
  created_at: string;
  updated_at: string;
  next_run_at?: string;
  last_slot_at?: string;
  last_job_id?: string;
  runs: number;
  skipped: number;
  missed: number;
  buffered_slot_at?: string;
  principal?: string;
  set?: string;
  last_run_at?: string;
  recent_outcomes?: string[];
  version?: string;
  pause_id?: string;
  paused_by?: string;
  paused_at?: string;
  hidden_fields?: string[];
}

export interface DeleteScheduleResponse {
}

export interface PauseScheduleResponse {
}

export interface ResumeScheduleResponse {
}

export interface RunScheduleResponse {
  job_id: string;
  duplicate?: boolean;
  merged?: boolean;
}

export interface NextRunsResponse {
  runs: string[];
}

export interface SetGroupWeightResponse {
}

export interface SetGroupDepthLimitResponse {
}

export interface SetAgeingResponse {
}

export interface ListGroupsResponse {
  groups: Group[];
  sampled?: boolean;
}

export interface GetDemandResponse {
  active: number;
  runnable: number;
  demand: number;
}

export interface WriteStepsResponse {
  results: StepUpdateResult[];
}

export interface ListStepsResponse {
  steps: StepRecord[];
  cursor?: string;
  has_more?: boolean;
  restarted?: boolean;
  unread_signals?: UnreadSignal[];
  log_index?: number;
}

export interface PreviewRetryResponse {
  repeated_steps: PreviewedStep[];
  kept_steps: PreviewedStep[];
}

export interface SignalJobResponse {
  job_id: string;
  step?: string;
}

export interface DeleteSignalsResponse {
  deleted: number;
}

export interface SetRetentionResponse {
}

export interface RemoveRetentionResponse {
}

export interface SetTextIndexResponse {
}

export interface FindMissingJobsResponse {
  missing: number[];
  expired: number[];
  cluster_id: string;
  shard_log_indexes: number[];
  former_cluster_ids: string[];
  log_index?: number;
}

export interface UndeleteJobsResponse {
  handled: number;
  jobs: UndeletedJob[];
}

export interface Webhook {
  id: string;
  url: string;
  events: string[];
  queues?: string[];
  has_secret: boolean;
  enabled: boolean;
  retry_limit: number;
  created_at: string;
  last_status_code?: number;
  last_error?: string;
  last_delivery_at?: string;
  delivered: number;
  pending: number;
  dead: number;
  dropped: number;
  namespace?: string;
  gone?: boolean;
  backoff_until?: string;
  failing?: boolean;
  version?: string;
}

export interface SetWebhookResponse {
  status: string;
  id: string;
  secret?: string;
  standard_secret?: string;
  same_secret?: boolean;
}

export interface DeleteWebhookResponse {
  status: string;
  id: string;
}

export interface ListWebhookDeliveriesResponse {
  deliveries: WebhookDelivery[];
}

export interface RedeliverWebhookResponse {
  status: string;
  redelivered: number;
}

export interface TestWebhookResponse {
  status: string;
  event_id: string;
}

export interface RevealCallbackSecretResponse {
  secret: string;
  standard_secret: string;
}

export interface SetCallbackSecretResponse {
  status: string;
}

export interface ExplainReason {
  code?: string;
  message: string;
  until?: string;
  job_ids?: string[];
  workers?: string[];
  name?: string;
  limit?: number;
  current?: number;
  actor?: string;
  at?: string;
  detail?: string;
  remedy?: Remedy;
  key?: string;
}

export interface RootCause {
  job_id: string;
  queue: string;
  reason?: ExplainReason;
  via_job_ids?: string[];
}

export interface Retention {
  completed_ms?: number;
  dead_ms?: number;
  cancelled_ms?: number;
  max_bytes?: number;
}

export interface WaitingStep {
  queue: string;
  step: string;
  waiting_for: string;
  jobs: number;
  longest_wait_ms: number;
  median_wait_ms: number;
}

export interface SnapshotInfo {
  count: number;
  latest_index?: number;
  latest_term?: number;
  latest_size?: number;
}

export interface ClusterNode {
  id: string;
  address: string;
  voter: boolean;
  role?: string;
  self?: boolean;
  client_url?: string;
  version?: string;
  reachable: boolean;
  lag?: number;
  applied_index?: number;
  entries_per_second?: number;
  round_trip_us?: number;
  sync_p99_us?: number;
  disk_free_bytes?: number;
  disk_bytes?: number;
  snapshot_at?: string;
  clock_offset_ms?: number;
  heard_at?: string;
  engine_level_max?: number;
  behind?: boolean;
  certificate_expires_at?: string;
  drained?: boolean;
  sync_p50_us?: number;
  copied_bytes?: number;
  copy_total_bytes?: number;
  archive?: ArchiveStatus;
  disk_forecast?: DiskForecast;
  continuous_backup?: ContinuousBackupStatus;
}

export interface SqliteMirror {
  state: string;
  async: boolean;
  queued: number;
  applied: number;
  dropped: number;
  lag: number;
  queue_depth: number;
}

export interface LeaderChange {
  leader_id: string;
  at: string;
  gap_ms: number;
}

export interface ShardStatus {
  shard: number;
  state: string;
  applied_index: string;
  commit_index: string;
  term: number;
  apply_pending_now: number;
  applied_total: number;
  live_jobs: number;
  state_bytes: number;
  leader_id: string;
  events_per_second: number;
  namespaces: string[];
}

export interface DiskUsage {
  unfinished_bytes: number;
  finished_bytes: number;
  reclaimable_bytes: number;
  log_bytes: number;
  snapshot_bytes: number;
  search_index_bytes: number;
  reserved_bytes: number;
}

export interface SettingDifference {
  flag: string;
  values: Record<string, string>;
  effective?: string;
}

export interface Condition {
  kind: string;
  severity: string;
  area: string;
  subject?: string;
  since?: string;
  message: string;
  remedy?: string;
  runbook?: string;
  jobs?: number;
  error_group?: string;
  example?: string;
}

export interface Iteration {
  id: number;
  job_id: string;
  iteration: number;
  status: string;
  checkpoint?: unknown;
  encoded_checkpoint?: unknown;
  hold_reason?: string;
  result?: unknown;
  encoded_result?: unknown;
  input_tokens?: number;
  output_tokens?: number;
  cache_creation_tokens?: number;
  cache_read_tokens?: number;
  model?: string;
  provider?: string;
  cost_usd?: number;
  created_at?: string;
  hidden_fields?: string[];
}

export interface Capability {
  method: string;
  rest?: string;
  permission: string;
  allowed: boolean;
}

export interface Permission {
  resource?: string;
  actions?: string[];
}

export interface AuditLog {
  id: number;
  namespace: string;
  principal: string;
  role: string;
  method: string;
  path: string;
  status_code: number;
  metadata?: AuditMetadata;
  created_at: string;
  subject?: string;
  note?: string;
  decision?: string;
  changes?: AuditChange[];
  omitted_changes?: number;
  subject_name?: string;
  key_hash_prefix?: string;
  job_ids?: string[];
  job_count?: number;
}

export interface EnqueuedJob {
  id: string;
  queue?: string;
  state?: string;
}

export interface AgentState {
  max_iterations?: number;
  max_cost_usd?: number;
  iteration_timeout?: string;
  iteration?: number;
  total_cost_usd?: number;
}

export interface Flow {
  limits?: LimitUse[];
  group?: string;
  sequence?: Sequence;
}

export interface Undoing {
  job_id: string;
  name: string;
  key: string;
  completed: boolean;
  result?: unknown;
  encoded_result?: unknown;
}

export interface EnqueueRequest {
  queue?: string;
  payload?: unknown;
  encoded_payload?: unknown;
  agent?: AgentConfig;
  priority?: string;
  unique_key?: string;
  unique_period?: number;
  max_retries?: number;
  retry_backoff?: string;
  retry_base_delay?: string;
  retry_max_delay?: string;
  scheduled_at?: string;
  expire_after?: string;
  tags?: unknown;
  request_id?: string;
  traceparent?: string;
  tracestate?: string;
  validate_only?: boolean;
  checkpoint?: unknown;
  encoded_checkpoint?: unknown;
  parent_id?: string;
  expire_after_ms?: number;
  retry_base_delay_ms?: number;
  retry_max_delay_ms?: number;
  chain?: Chain;
  chain_id?: string;
  chain_step?: number;
  chain_config?: unknown;
  depends_on?: string[];
  batch_id?: string;
  delay_ms?: number;
  idempotency_key?: string;
  callback_url?: string;
  creator?: string;
  ignore_missing_dependencies?: boolean;
  flow?: Flow;
  time_limit_ms?: number;
}

export interface FetchBatchJob {
  job_id: string;
  queue: string;
  payload: unknown;
  encoded_payload?: unknown;
  attempt: number;
  max_retries: number;
  lease_duration: number;
  checkpoint?: unknown;
  encoded_checkpoint?: unknown;
  tags?: unknown;
  agent?: AgentState;
  fence?: number;
  revision_note?: string;
  releases?: number;
  traceparent?: string;
  tracestate?: string;
  start_now?: boolean;
  flow?: Flow;
  time_limit_ms?: number;
  steps_cursor?: string;
  attempts_before?: number;
  undoing?: Undoing;
  stable_key?: string;
  options?: EnqueueRequest;
}

export interface HeartbeatJobResponse {
  status: string;
  reason?: string;
  budget_exceeded?: boolean;
  lease_expires_at?: string;
  steps_cursor?: string;
  stop?: string;
}

export interface JobError {
  id: number;
  job_id: string;
  attempt: number;
  error: string;
  backtrace?: string;
  created_at?: string;
  worker_id?: string;
  started_at?: string;
  worker_version?: string;
  kind?: string;
  error_type?: string;
}

export interface JobDependency {
  job_id: string;
  state: string;
  met: boolean;
  reason?: string;
}

export interface JobArtifact {
  name: string;
  url: string;
}

export interface AwaitedStep {
  name: string;
  waiting_for: string;
}

export interface Hold {
  id: string;
  kind: string;
  reason?: string;
  step?: string;
  policy?: string;
  amount_usd?: number;
  created_at?: string;
  actor?: string;
}

export interface JobBatch {
  id: string;
  counts?: BatchCounts;
}

export interface AwaitError {
  job_id?: string;
  code?: string;
  reason?: string;
  message?: string;
}

export interface JobSummary {
  id: string;
  queue: string;
  state: string;
  payload: unknown;
  encoded_payload?: unknown;
  priority: number;
  attempt: number;
  max_retries: number;
  unique_key?: string;
  batch_id?: string;
  worker_id?: string;
  tags?: unknown;
  parent_id?: string;
  chain_id?: string;
  chain_step?: number;
  scheduled_at?: string;
  created_at?: string;
  started_at?: string;
  completed_at?: string;
  failed_at?: string;
  error_group?: string;
  lease_expires_at?: string;
  last_error?: string;
  hold_reason?: string;
  held_at?: string;
  cost_usd?: number;
  why?: ExplainReason;
  agent?: AgentState;
  flow?: Flow;
  holds?: Hold[];
  awaited?: AwaitedStep;
  undo_count?: number;
  undone_count?: number;
  options?: EnqueueRequest;
  hidden_fields?: string[];
}

export interface JobCount {
  by: string;
  value: string;
  count: number;
}

export interface FulltextResult {
  id: string;
  queue: string;
  state: string;
  payload: string;
  tags: string;
  created_at: string;
}

export interface CallbackJob {
  id: string;
}

export interface ChainStepInfo {
  queue: string;
  job_id?: string;
}

export interface UsageTotals {
  input_tokens: number;
  output_tokens: number;
  cache_creation_tokens: number;
  cache_read_tokens: number;
  cost_usd: number;
  count: number;
}

export interface UsageGroup {
  key: string;
  input_tokens: number;
  output_tokens: number;
  cache_creation_tokens: number;
  cache_read_tokens: number;
  cost_usd: number;
  count: number;
}

export interface BillingRow {
  namespace: string;
  rows: number;
  input_tokens: number;
  output_tokens: number;
  cache_creation_tokens: number;
  cache_read_tokens: number;
  cost_usd: number;
}

export interface BulkGroup {
  queue: string;
  state: string;
  count: number;
  hold_kind?: string;
}

export interface BulkErrorMessage {
  message: string;
  count: number;
}

export interface HeldJobs {
  hold?: Hold;
  count: number;
}

export interface BulkItemOutcome {
  job_id: string;
  outcome: string;
}

export interface SubscribeEvent {
  seq: number;
  type: string;
  job_id?: string;
  queue?: string;
  at_ns: number;
  data?: unknown;
  index?: number;
  actor?: string;
  reason?: string;
  attempt?: number;
  worker_id?: string;
}

export interface LimitHolder {
  job_id: string;
  queue: string;
  worker_id?: string;
  cost: number;
}

export interface LimitOverride {
  concurrency?: number;
  rate?: number;
  period_ms?: number;
  burst?: number;
}

export interface BreakerStatus {
  failures?: number;
  tripped_at?: string;
  error?: string;
  next_probe_at?: string;
  probes?: number;
  gives_up_at?: string;
  recovery_units?: number;
}

export interface StatsPoint {
  at: string;
  seconds: number;
  enqueued: number;
  started: number;
  completed: number;
  failed: number;
  dead: number;
  cancelled: number;
  pending?: number;
  active?: number;
  held?: number;
  retrying?: number;
  scheduled?: number;
  waiting?: number;
  rolling_back?: number;
  parked?: number;
  wait?: number[];
  run?: number[];
}

export interface RunTimes {
  jobs: number;
  median_ms: number;
  p95_ms: number;
}

export interface ErrorGroup {
  id: string;
  queue: string;
  words: string;
  sample: string;
  failures: number;
  dead: number;
  first_at?: string;
  last_at?: string;
  last_job_id?: string;
  trend?: number[];
  state: string;
  note?: string;
  kind?: string;
  step?: string;
  error_type?: string;
}

export interface ErrorFact {
  name: string;
  value: string;
  failed: number;
  completed: number;
}

export interface LiveTotals {
  enqueued_per_second?: number;
  started_per_second?: number;
  completed_per_second?: number;
  failed_per_second?: number;
  pending?: number;
  active?: number;
  wait_median_ms?: number;
  wait_p95_ms?: number;
  spent_usd?: number;
  held?: number;
  open_error_groups?: number;
  unused_features?: string[];
  wait_median_is_longer?: boolean;
  wait_p95_is_longer?: boolean;
  omitted_conditions?: number;
  has_older_errors?: boolean;
}

export interface HeldQueue {
  queue?: string;
  jobs?: number;
}

export interface RateLimit {
  read_rps?: number;
  read_burst?: number;
  write_rps?: number;
  write_burst?: number;
}

export interface OutputChunkResult {
  error?: FrameError;
}

export interface Group {
  group: string;
  weight: number;
  pending: number;
  active: number;
  unfinished: number;
  version?: string;
}

export interface StepUpdateResult {
  action?: string;
  error?: FrameError;
  steps?: StepRecord[];
  cursor?: string;
  has_more?: boolean;
  run?: string[];
  retry_after_ms?: number;
  traced_version?: number;
}

export interface StepRecord {
  name: string;
  kind: string;
  state: string;
  result?: unknown;
  encoded_result?: unknown;
  error?: string;
  reason?: string;
  branch?: string;
  created_version?: number;
  finished_version?: number;
  started_at?: string;
  finished_at?: string;
  key?: string;
  signals?: string[];
  children?: string[];
  question?: string;
  deadline?: string;
  signal?: string;
  child?: string;
  actor?: string;
  note?: string;
  child_job_id?: string;
  detached?: boolean;
  usage?: UsageReport;
  reserved_usd?: number;
  cost_estimated?: boolean;
  hold_id?: string;
  fingerprint?: string;
  fingerprint_fields?: string;
  failures?: number;
  max_attempts?: number;
  runs?: number;
  concurrency?: number;
  irreversible?: boolean;
  undos?: StepUndo[];
  attached?: boolean;
  undo_steps?: string[];
  keep_steps?: string[];
  skippable?: boolean;
  skip_reason?: string;
  hidden_fields?: string[];
}

export interface UnreadSignal {
  name: string;
  value?: unknown;
  encoded_value?: unknown;
  sent_at?: string;
  late?: boolean;
  value_omitted?: boolean;
  hidden_fields?: string[];
}

export interface PreviewedStep {
  name: string;
  kind: string;
  state: string;
  undone?: boolean;
}

export interface UndeletedJob {
  job_id: string;
  state: string;
  notes: string[];
}

export interface WebhookDelivery {
  event_id: string;
  seq: number;
  type: string;
  job_id?: string;
  queue?: string;
  at?: string;
  state: string;
  attempts?: number;
  last_status_code?: number;
  last_error?: string;
  dead_at?: string;
}

export interface Remedy {
  action?: string;
  job_id?: string;
  name?: string;
  key?: string;
  value?: number;
  namespace?: string;
  pause_id?: string;
}

export interface ArchiveStatus {
  damaged_records?: number;
  lost_records?: number;
  lost_job_ids?: string[];
  repaired_records?: number;
  checked_at?: string;
  problem?: string;
  former_data_dirs?: string[];
}

export interface DiskForecast {
  growth_bytes_per_day?: number;
  full_at?: string;
  cause?: string;
}

export interface ContinuousBackupStatus {
  timeline: number;
  lag_ms: number;
  problem?: string;
}

export interface AuditMetadata {
  duration_ms: number;
  query: string;
}

export interface AuditChange {
  field: string;
  before: string;
  after: string;
  part?: string;
}

export interface LimitUse {
  name: string;
  key?: string;
  cost?: number;
}

export interface Sequence {
  key: string;
  mode?: string;
  max_delay_ms?: number;
  size?: number;
  hold_on_failure?: boolean;
}

export interface AgentConfig {
  max_iterations?: number;
  max_cost_usd?: number;
  iteration_timeout?: string;
}

export interface Chain {
  steps?: ChainStep[];
  on_failure?: ChainStep;
  on_exit?: ChainStep;
}

export interface BatchCounts {
  total: number;
  succeeded: number;
  failed: number;
  cancelled: number;
  deleted: number;
}

export interface FrameError {
  code?: string;
  message?: string;
  reason?: string;
  field?: string;
  retry_after_ms?: number;
}

export interface UsageReport {
  input_tokens?: number;
  output_tokens?: number;
  cache_creation_tokens?: number;
  cache_read_tokens?: number;
  model?: string;
  provider?: string;
  cost_usd?: number;
}

export interface StepUndo {
  step: string;
  queue: string;
  state: string;
  job_id?: string;
  undecided?: boolean;
  kept?: boolean;
}

export interface ChainStep {
  queue?: string;
  payload?: unknown;
  encoded_payload?: unknown;
  options?: JobOptions;
}

export interface JobOptions {
  agent?: AgentConfig;
  priority?: string;
  max_retries?: number;
  retry_backoff?: string;
  retry_base_delay?: string;
  retry_max_delay?: string;
  expire_after?: string;
  tags?: unknown;
  expire_after_ms?: number;
  retry_base_delay_ms?: number;
  retry_max_delay_ms?: number;
  delay_ms?: number;
  flow?: Flow;
  time_limit_ms?: number;
}
