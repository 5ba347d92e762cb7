import type { Rules } from "./field-rules.js";
import { AckBatchItemRules, AckBatchRequestRules, AckRequestRules, AgentConfigRules, BatchCallbackRules, ChainRules, ChainStepRules, CommitRequestRules, EnqueueBatchRequestRules, EnqueueRequestRules, FailRequestRules, FetchBatchRequestRules, FetchRequestRules, FlowRules, HeartbeatJobUpdateRules, HeartbeatRequestRules, JobArtifactRules, JobDefaultsRules, JobOptionsRules, LifecycleStreamRequestRules, LimitReportRules, LimitUseRules, noRules, ReleaseRequestRules, SequenceRules, StepFinishRules, StepStartRules, StepUpdateRules, StepWaitRules, SuspensionRules, UsageReportRules, WorkerFactsRules, WriteStepsRequestRules } from "./field-rules.js";
import { AckBatchItemReader, AckBatchRequestReader, AckRequestReader, AgentConfigReader, BatchCallbackReader, BatchCountsReader, ChainReader, ChainStepReader, CommitRequestReader, EnqueueBatchRequestReader, EnqueueRequestReader, FailRequestReader, FetchBatchRequestReader, FetchRequestReader, HeartbeatJobUpdateReader, HeartbeatRequestReader, JobArtifactReader, JobBatchReader, JobDefaultsReader, JobOptionsReader, LifecycleStreamRequestReader, QueueSelectorReader, QueueSetReader, ReleaseRequestReader, UsageReportReader, WorkerFactsReader } from "./v1/worker_fast.js";
import { StepFinishReader, StepStartReader, StepUpdateReader, StepWaitReader, SuspensionReader, WriteStepsRequestReader } from "./v1/step_fast.js";
import { FlowReader, LimitReportReader, LimitUseReader, SequenceReader } from "./v1/flow_fast.js";

// @generated from proto/ by protoc-gen-corvo-tables. Do not edit.

/** The checks of single values. `O` is the options of the validation, and `V` is a violation. */
export interface FieldChecker<O, V> {
  readonly notCanonical: V;
  missing(field: string): V;
  within(path: string, violation: V): V;
  text(buf: Uint8Array, start: number, end: number, field: string, rules: Rules, options: O): V | undefined;
  timestamp(buf: Uint8Array, start: number, end: number, field: string): V | undefined;
  number(value: number, field: string, rules: Rules): V | undefined;
  list(count: number, bytes: number, field: string, rules: Rules): V | undefined;
}

const sharedEnqueueRequest = new EnqueueRequestReader();

export function checkEnqueueRequest<O, V>(r: EnqueueRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.queueStart, r.queueEnd, "queue", EnqueueRequestRules.queue, o)) !== undefined) return v;
  if (r.payloadJsonEnd > r.payloadJsonStart && (v = c.text(buf, r.payloadJsonStart, r.payloadJsonEnd, "payload_json", EnqueueRequestRules.payloadJson, o)) !== undefined) return v;
  if (r.hasAgent && (v = checkAgentConfig(sharedAgentConfig.read(buf, r.agentStart, r.agentEnd), c, o)) !== undefined) return c.within("agent", v);
  if (r.priorityEnd > r.priorityStart && (v = c.text(buf, r.priorityStart, r.priorityEnd, "priority", EnqueueRequestRules.priority, o)) !== undefined) return v;
  if (r.uniqueKeyEnd > r.uniqueKeyStart && (v = c.text(buf, r.uniqueKeyStart, r.uniqueKeyEnd, "unique_key", EnqueueRequestRules.uniqueKey, o)) !== undefined) return v;
  if (r.uniquePeriod !== 0 && (v = c.number(r.uniquePeriod, "unique_period", EnqueueRequestRules.uniquePeriod)) !== undefined) return v;
  if (r.hasMaxRetries && (v = c.number(r.maxRetries, "max_retries", EnqueueRequestRules.maxRetries)) !== undefined) return v;
  if (r.retryBackoffEnd > r.retryBackoffStart && (v = c.text(buf, r.retryBackoffStart, r.retryBackoffEnd, "retry_backoff", EnqueueRequestRules.retryBackoff, o)) !== undefined) return v;
  if (r.retryBaseDelayEnd > r.retryBaseDelayStart && (v = c.text(buf, r.retryBaseDelayStart, r.retryBaseDelayEnd, "retry_base_delay", EnqueueRequestRules.retryBaseDelay, o)) !== undefined) return v;
  if (r.retryMaxDelayEnd > r.retryMaxDelayStart && (v = c.text(buf, r.retryMaxDelayStart, r.retryMaxDelayEnd, "retry_max_delay", EnqueueRequestRules.retryMaxDelay, o)) !== undefined) return v;
  if (r.hasScheduledAt && (v = c.timestamp(buf, r.scheduledAtStart, r.scheduledAtEnd, "scheduled_at")) !== undefined) return v;
  if (r.expireAfterEnd > r.expireAfterStart && (v = c.text(buf, r.expireAfterStart, r.expireAfterEnd, "expire_after", EnqueueRequestRules.expireAfter, o)) !== undefined) return v;
  if (r.tagsJsonEnd > r.tagsJsonStart && (v = c.text(buf, r.tagsJsonStart, r.tagsJsonEnd, "tags_json", EnqueueRequestRules.tagsJson, o)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", EnqueueRequestRules.requestId, o)) !== undefined) return v;
  if (r.traceparentEnd > r.traceparentStart && (v = c.text(buf, r.traceparentStart, r.traceparentEnd, "traceparent", EnqueueRequestRules.traceparent, o)) !== undefined) return v;
  if (r.scheduleIdEnd > r.scheduleIdStart && (v = c.text(buf, r.scheduleIdStart, r.scheduleIdEnd, "schedule_id", noRules, o)) !== undefined) return v;
  if (r.importedHoldEnd > r.importedHoldStart && (v = c.text(buf, r.importedHoldStart, r.importedHoldEnd, "imported_hold", noRules, o)) !== undefined) return v;
  if (r.hasCallbackOf && (v = checkJobBatch(sharedJobBatch.read(buf, r.callbackOfStart, r.callbackOfEnd), c, o)) !== undefined) return c.within("callback_of", v);
  if (r.stableKeyEnd > r.stableKeyStart && (v = c.text(buf, r.stableKeyStart, r.stableKeyEnd, "stable_key", noRules, o)) !== undefined) return v;
  if (r.codeqCommandEnd > r.codeqCommandStart && (v = c.text(buf, r.codeqCommandStart, r.codeqCommandEnd, "codeq_command", EnqueueRequestRules.codeqCommand, o)) !== undefined) return v;
  if (r.codeqTraceStateEnd > r.codeqTraceStateStart && (v = c.text(buf, r.codeqTraceStateStart, r.codeqTraceStateEnd, "codeq_trace_state", EnqueueRequestRules.codeqTraceState, o)) !== undefined) return v;
  if (r.checkpointJsonEnd > r.checkpointJsonStart && (v = c.text(buf, r.checkpointJsonStart, r.checkpointJsonEnd, "checkpoint_json", EnqueueRequestRules.checkpointJson, o)) !== undefined) return v;
  if (r.parentIdEnd > r.parentIdStart && (v = c.text(buf, r.parentIdStart, r.parentIdEnd, "parent_id", EnqueueRequestRules.parentId, o)) !== undefined) return v;
  if (r.expireAfterMs !== 0 && (v = c.number(r.expireAfterMs, "expire_after_ms", EnqueueRequestRules.expireAfterMs)) !== undefined) return v;
  if (r.retryBaseDelayMs !== 0 && (v = c.number(r.retryBaseDelayMs, "retry_base_delay_ms", EnqueueRequestRules.retryBaseDelayMs)) !== undefined) return v;
  if (r.retryMaxDelayMs !== 0 && (v = c.number(r.retryMaxDelayMs, "retry_max_delay_ms", EnqueueRequestRules.retryMaxDelayMs)) !== undefined) return v;
  if (r.hasChain && (v = checkChain(sharedChain.read(buf, r.chainStart, r.chainEnd), c, o)) !== undefined) return c.within("chain", v);
  if (r.chainIdEnd > r.chainIdStart && (v = c.text(buf, r.chainIdStart, r.chainIdEnd, "chain_id", EnqueueRequestRules.chainId, o)) !== undefined) return v;
  if (r.chainConfigJsonEnd > r.chainConfigJsonStart && (v = c.text(buf, r.chainConfigJsonStart, r.chainConfigJsonEnd, "chain_config_json", EnqueueRequestRules.chainConfigJson, o)) !== undefined) return v;
  if (r.dependsOnCount > 0 && (v = c.list(r.dependsOnCount, 0, "depends_on", EnqueueRequestRules.dependsOn)) !== undefined) return v;
  for (let i = 0; i < r.dependsOnCount; i++)
  if ((v = c.text(buf, r.dependsOnStart[i], r.dependsOnEnd[i], "", EnqueueRequestRules.dependsOn.items, o)) !== undefined) return c.within(`depends_on[${i}]`, v);
  if (r.batchIdEnd > r.batchIdStart && (v = c.text(buf, r.batchIdStart, r.batchIdEnd, "batch_id", EnqueueRequestRules.batchId, o)) !== undefined) return v;
  if (r.delayMs !== 0 && (v = c.number(r.delayMs, "delay_ms", EnqueueRequestRules.delayMs)) !== undefined) return v;
  if (r.idempotencyKeyEnd > r.idempotencyKeyStart && (v = c.text(buf, r.idempotencyKeyStart, r.idempotencyKeyEnd, "idempotency_key", EnqueueRequestRules.idempotencyKey, o)) !== undefined) return v;
  if (r.callbackUrlEnd > r.callbackUrlStart && (v = c.text(buf, r.callbackUrlStart, r.callbackUrlEnd, "callback_url", EnqueueRequestRules.callbackUrl, o)) !== undefined) return v;
  if (r.creatorEnd > r.creatorStart && (v = c.text(buf, r.creatorStart, r.creatorEnd, "creator", EnqueueRequestRules.creator, o)) !== undefined) return v;
  if (r.hasFlow && (v = checkFlow(sharedFlow.read(buf, r.flowStart, r.flowEnd), c, o)) !== undefined) return c.within("flow", v);
  if (r.timeLimitMs !== 0 && (v = c.number(r.timeLimitMs, "time_limit_ms", EnqueueRequestRules.timeLimitMs)) !== undefined) return v;
  if (r.sqsDeduplicationKeyEnd > r.sqsDeduplicationKeyStart && (v = c.text(buf, r.sqsDeduplicationKeyStart, r.sqsDeduplicationKeyEnd, "sqs_deduplication_key", EnqueueRequestRules.sqsDeduplicationKey, o)) !== undefined) return v;
  return undefined;
}

export function checkEnqueueBatchRequest<O, V>(r: EnqueueBatchRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.jobsCount === 0) return c.missing("jobs");
  if (r.jobsCount > 0 && (v = c.list(r.jobsCount, 0, "jobs", EnqueueBatchRequestRules.jobs)) !== undefined) return v;
  if (r.hasBatch && (v = checkBatchCallback(sharedBatchCallback.read(buf, r.batchStart, r.batchEnd), c, o)) !== undefined) return c.within("batch", v);
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", EnqueueBatchRequestRules.requestId, o)) !== undefined) return v;
  return undefined;
}

export function checkFetchRequest<O, V>(r: FetchRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.queuesCount > 0 && (v = c.list(r.queuesCount, 0, "queues", FetchRequestRules.queues)) !== undefined) return v;
  for (let i = 0; i < r.queuesCount; i++)
  if ((v = c.text(buf, r.queuesStart[i], r.queuesEnd[i], "", FetchRequestRules.queues.items, o)) !== undefined) return c.within(`queues[${i}]`, v);
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", FetchRequestRules.workerId, o)) !== undefined) return v;
  if (r.hostnameEnd > r.hostnameStart && (v = c.text(buf, r.hostnameStart, r.hostnameEnd, "hostname", FetchRequestRules.hostname, o)) !== undefined) return v;
  if (r.leaseDuration !== 0 && (v = c.number(r.leaseDuration, "lease_duration", FetchRequestRules.leaseDuration)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", FetchRequestRules.requestId, o)) !== undefined) return v;
  if (r.patternEnd > r.patternStart && (v = c.text(buf, r.patternStart, r.patternEnd, "pattern", FetchRequestRules.pattern, o)) !== undefined) return v;
  if (r.hasStopGraceMs && (v = c.number(r.stopGraceMs, "stop_grace_ms", FetchRequestRules.stopGraceMs)) !== undefined) return v;
  if (r.jobDefaultsCount > 0 && (v = c.list(r.jobDefaultsCount, 0, "job_defaults", FetchRequestRules.jobDefaults)) !== undefined) return v;
  return undefined;
}

export function checkFetchBatchRequest<O, V>(r: FetchBatchRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.queuesCount > 0 && (v = c.list(r.queuesCount, 0, "queues", FetchBatchRequestRules.queues)) !== undefined) return v;
  for (let i = 0; i < r.queuesCount; i++)
  if ((v = c.text(buf, r.queuesStart[i], r.queuesEnd[i], "", FetchBatchRequestRules.queues.items, o)) !== undefined) return c.within(`queues[${i}]`, v);
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", FetchBatchRequestRules.workerId, o)) !== undefined) return v;
  if (r.hostnameEnd > r.hostnameStart && (v = c.text(buf, r.hostnameStart, r.hostnameEnd, "hostname", FetchBatchRequestRules.hostname, o)) !== undefined) return v;
  if (r.leaseDuration !== 0 && (v = c.number(r.leaseDuration, "lease_duration", FetchBatchRequestRules.leaseDuration)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", FetchBatchRequestRules.requestId, o)) !== undefined) return v;
  if (r.patternEnd > r.patternStart && (v = c.text(buf, r.patternStart, r.patternEnd, "pattern", FetchBatchRequestRules.pattern, o)) !== undefined) return v;
  if (r.hasStopGraceMs && (v = c.number(r.stopGraceMs, "stop_grace_ms", FetchBatchRequestRules.stopGraceMs)) !== undefined) return v;
  if (r.jobDefaultsCount > 0 && (v = c.list(r.jobDefaultsCount, 0, "job_defaults", FetchBatchRequestRules.jobDefaults)) !== undefined) return v;
  if (r.hasSqsVisibilityTimeout && (v = c.number(r.sqsVisibilityTimeout, "sqs_visibility_timeout", FetchBatchRequestRules.sqsVisibilityTimeout)) !== undefined) return v;
  return undefined;
}

export function checkAckRequest<O, V>(r: AckRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.jobIdStart, r.jobIdEnd, "job_id", AckRequestRules.jobId, o)) !== undefined) return v;
  if (r.resultJsonEnd > r.resultJsonStart && (v = c.text(buf, r.resultJsonStart, r.resultJsonEnd, "result_json", AckRequestRules.resultJson, o)) !== undefined) return v;
  if (r.hasUsage && (v = checkUsageReport(sharedUsageReport.read(buf, r.usageStart, r.usageEnd), c, o)) !== undefined) return c.within("usage", v);
  if (r.checkpointJsonEnd > r.checkpointJsonStart && (v = c.text(buf, r.checkpointJsonStart, r.checkpointJsonEnd, "checkpoint_json", AckRequestRules.checkpointJson, o)) !== undefined) return v;
  if (r.agentStatusEnd > r.agentStatusStart && (v = c.text(buf, r.agentStatusStart, r.agentStatusEnd, "agent_status", AckRequestRules.agentStatus, o)) !== undefined) return v;
  if (r.holdReasonEnd > r.holdReasonStart && (v = c.text(buf, r.holdReasonStart, r.holdReasonEnd, "hold_reason", noRules, o)) !== undefined) return v;
  if (r.traceJsonEnd > r.traceJsonStart && (v = c.text(buf, r.traceJsonStart, r.traceJsonEnd, "trace_json", AckRequestRules.traceJson, o)) !== undefined) return v;
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", AckRequestRules.workerId, o)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", AckRequestRules.requestId, o)) !== undefined) return v;
  if (r.ackStatusEnd > r.ackStatusStart && (v = c.text(buf, r.ackStatusStart, r.ackStatusEnd, "ack_status", AckRequestRules.ackStatus, o)) !== undefined) return v;
  if (r.stepStatusEnd > r.stepStatusStart && (v = c.text(buf, r.stepStatusStart, r.stepStatusEnd, "step_status", noRules, o)) !== undefined) return v;
  if (r.exitReasonEnd > r.exitReasonStart && (v = c.text(buf, r.exitReasonStart, r.exitReasonEnd, "exit_reason", noRules, o)) !== undefined) return v;
  let artifactsBytes = 0;
  for (let i = 0; i < r.artifactsCount; i++) artifactsBytes += r.artifactsEnd[i] - r.artifactsStart[i];
  if (r.artifactsCount > 0 && (v = c.list(r.artifactsCount, artifactsBytes, "artifacts", AckRequestRules.artifacts)) !== undefined) return v;
  if (r.limitsCount > 0 && (v = c.list(r.limitsCount, 0, "limits", AckRequestRules.limits)) !== undefined) return v;
  if (r.resultErrorEnd > r.resultErrorStart && (v = c.text(buf, r.resultErrorStart, r.resultErrorEnd, "result_error", AckRequestRules.resultError, o)) !== undefined) return v;
  if (r.codeqErrorEnd > r.codeqErrorStart && (v = c.text(buf, r.codeqErrorStart, r.codeqErrorEnd, "codeq_error", AckRequestRules.codeqError, o)) !== undefined) return v;
  return undefined;
}

export function checkAckBatchRequest<O, V>(r: AckBatchRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.itemsCount === 0) return c.missing("items");
  if (r.itemsCount > 0 && (v = c.list(r.itemsCount, 0, "items", AckBatchRequestRules.items)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", AckBatchRequestRules.requestId, o)) !== undefined) return v;
  return undefined;
}

export function checkFailRequest<O, V>(r: FailRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.jobIdStart, r.jobIdEnd, "job_id", FailRequestRules.jobId, o)) !== undefined) return v;
  if (r.errorEnd > r.errorStart && (v = c.text(buf, r.errorStart, r.errorEnd, "error", FailRequestRules.error, o)) !== undefined) return v;
  if (r.backtraceEnd > r.backtraceStart && (v = c.text(buf, r.backtraceStart, r.backtraceEnd, "backtrace", FailRequestRules.backtrace, o)) !== undefined) return v;
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", FailRequestRules.workerId, o)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", FailRequestRules.requestId, o)) !== undefined) return v;
  if (r.hasRetryAfterMs && (v = c.number(r.retryAfterMs, "retry_after_ms", FailRequestRules.retryAfterMs)) !== undefined) return v;
  if (r.limitsCount > 0 && (v = c.list(r.limitsCount, 0, "limits", FailRequestRules.limits)) !== undefined) return v;
  if (r.failedStepsCount > 0 && (v = c.list(r.failedStepsCount, 0, "failed_steps", FailRequestRules.failedSteps)) !== undefined) return v;
  for (let i = 0; i < r.failedStepsCount; i++)
  if ((v = c.text(buf, r.failedStepsStart[i], r.failedStepsEnd[i], "", FailRequestRules.failedSteps.items, o)) !== undefined) return c.within(`failed_steps[${i}]`, v);
  if (r.errorTypeEnd > r.errorTypeStart && (v = c.text(buf, r.errorTypeStart, r.errorTypeEnd, "error_type", FailRequestRules.errorType, o)) !== undefined) return v;
  return undefined;
}

export function checkCommitRequest<O, V>(r: CommitRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.jobIdStart, r.jobIdEnd, "job_id", CommitRequestRules.jobId, o)) !== undefined) return v;
  if (r.agentStatusEnd > r.agentStatusStart && (v = c.text(buf, r.agentStatusStart, r.agentStatusEnd, "agent_status", CommitRequestRules.agentStatus, o)) !== undefined) return v;
  if (r.resultJsonEnd > r.resultJsonStart && (v = c.text(buf, r.resultJsonStart, r.resultJsonEnd, "result_json", CommitRequestRules.resultJson, o)) !== undefined) return v;
  if (r.checkpointJsonEnd > r.checkpointJsonStart && (v = c.text(buf, r.checkpointJsonStart, r.checkpointJsonEnd, "checkpoint_json", CommitRequestRules.checkpointJson, o)) !== undefined) return v;
  if (r.hasUsage && (v = checkUsageReport(sharedUsageReport.read(buf, r.usageStart, r.usageEnd), c, o)) !== undefined) return c.within("usage", v);
  if (r.holdReasonEnd > r.holdReasonStart && (v = c.text(buf, r.holdReasonStart, r.holdReasonEnd, "hold_reason", noRules, o)) !== undefined) return v;
  if (r.stepStatusEnd > r.stepStatusStart && (v = c.text(buf, r.stepStatusStart, r.stepStatusEnd, "step_status", noRules, o)) !== undefined) return v;
  if (r.jobsCount > 0 && (v = c.list(r.jobsCount, 0, "jobs", CommitRequestRules.jobs)) !== undefined) return v;
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", CommitRequestRules.workerId, o)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", CommitRequestRules.requestId, o)) !== undefined) return v;
  if (r.limitsCount > 0 && (v = c.list(r.limitsCount, 0, "limits", CommitRequestRules.limits)) !== undefined) return v;
  if (r.resultErrorEnd > r.resultErrorStart && (v = c.text(buf, r.resultErrorStart, r.resultErrorEnd, "result_error", CommitRequestRules.resultError, o)) !== undefined) return v;
  return undefined;
}

export function checkReleaseRequest<O, V>(r: ReleaseRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.jobIdStart, r.jobIdEnd, "job_id", ReleaseRequestRules.jobId, o)) !== undefined) return v;
  if (r.checkpointJsonEnd > r.checkpointJsonStart && (v = c.text(buf, r.checkpointJsonStart, r.checkpointJsonEnd, "checkpoint_json", ReleaseRequestRules.checkpointJson, o)) !== undefined) return v;
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", ReleaseRequestRules.workerId, o)) !== undefined) return v;
  if (r.requestIdEnd > r.requestIdStart && (v = c.text(buf, r.requestIdStart, r.requestIdEnd, "request_id", ReleaseRequestRules.requestId, o)) !== undefined) return v;
  if (r.delayMs !== 0 && (v = c.number(r.delayMs, "delay_ms", ReleaseRequestRules.delayMs)) !== undefined) return v;
  if (r.reasonEnd > r.reasonStart && (v = c.text(buf, r.reasonStart, r.reasonEnd, "reason", noRules, o)) !== undefined) return v;
  if (r.limitsCount > 0 && (v = c.list(r.limitsCount, 0, "limits", ReleaseRequestRules.limits)) !== undefined) return v;
  let artifactsBytes = 0;
  for (let i = 0; i < r.artifactsCount; i++) artifactsBytes += r.artifactsEnd[i] - r.artifactsStart[i];
  if (r.artifactsCount > 0 && (v = c.list(r.artifactsCount, artifactsBytes, "artifacts", ReleaseRequestRules.artifacts)) !== undefined) return v;
  if (r.codeqErrorEnd > r.codeqErrorStart && (v = c.text(buf, r.codeqErrorStart, r.codeqErrorEnd, "codeq_error", ReleaseRequestRules.codeqError, o)) !== undefined) return v;
  if (r.codeqResultJsonEnd > r.codeqResultJsonStart && (v = c.text(buf, r.codeqResultJsonStart, r.codeqResultJsonEnd, "codeq_result_json", ReleaseRequestRules.codeqResultJson, o)) !== undefined) return v;
  return undefined;
}

export function checkHeartbeatRequest<O, V>(r: HeartbeatRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.jobsCount > 0 && (v = c.list(r.jobsCount, 0, "jobs", HeartbeatRequestRules.jobs)) !== undefined) return v;
  if (r.hasWorker && (v = checkWorkerFacts(sharedWorkerFacts.read(buf, r.workerStart, r.workerEnd), c, o)) !== undefined) return c.within("worker", v);
  return undefined;
}

export function checkLifecycleStreamRequest<O, V>(r: LifecycleStreamRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.queuesCount > 0 && (v = c.list(r.queuesCount, 0, "queues", noRules)) !== undefined) return v;
  for (let i = 0; i < r.queuesCount; i++)
  if ((v = c.text(buf, r.queuesStart[i], r.queuesEnd[i], "", noRules, o)) !== undefined) return c.within(`queues[${i}]`, v);
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", noRules, o)) !== undefined) return v;
  if (r.hostnameEnd > r.hostnameStart && (v = c.text(buf, r.hostnameStart, r.hostnameEnd, "hostname", LifecycleStreamRequestRules.hostname, o)) !== undefined) return v;
  if (r.acksCount > 0 && (v = c.list(r.acksCount, 0, "acks", noRules)) !== undefined) return v;
  if (r.enqueuesCount > 0 && (v = c.list(r.enqueuesCount, 0, "enqueues", noRules)) !== undefined) return v;
  if (r.retryIdEnd > r.retryIdStart && (v = c.text(buf, r.retryIdStart, r.retryIdEnd, "retry_id", LifecycleStreamRequestRules.retryId, o)) !== undefined) return v;
  if (r.cancelFetchEnd > r.cancelFetchStart && (v = c.text(buf, r.cancelFetchStart, r.cancelFetchEnd, "cancel_fetch", LifecycleStreamRequestRules.cancelFetch, o)) !== undefined) return v;
  if (r.hasQueueSet && (v = checkQueueSet(sharedQueueSet.read(buf, r.queueSetStart, r.queueSetEnd), c, o)) !== undefined) return c.within("queue_set", v);
  if (r.queueSetIdEnd > r.queueSetIdStart && (v = c.text(buf, r.queueSetIdStart, r.queueSetIdEnd, "queue_set_id", LifecycleStreamRequestRules.queueSetId, o)) !== undefined) return v;
  if (r.hasStopGraceMs && (v = c.number(r.stopGraceMs, "stop_grace_ms", LifecycleStreamRequestRules.stopGraceMs)) !== undefined) return v;
  if (r.jobDefaultsCount > 0 && (v = c.list(r.jobDefaultsCount, 0, "job_defaults", LifecycleStreamRequestRules.jobDefaults)) !== undefined) return v;
  return undefined;
}

export function checkWriteStepsRequest<O, V>(r: WriteStepsRequestReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.updatesCount === 0) return c.missing("updates");
  if (r.updatesCount > 0 && (v = c.list(r.updatesCount, 0, "updates", WriteStepsRequestRules.updates)) !== undefined) return v;
  return undefined;
}

const sharedJobBatch = new JobBatchReader();

export function checkJobBatch<O, V>(r: JobBatchReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.idEnd > r.idStart && (v = c.text(buf, r.idStart, r.idEnd, "id", noRules, o)) !== undefined) return v;
  if (r.hasCounts && (v = checkBatchCounts(sharedBatchCounts.read(buf, r.countsStart, r.countsEnd), c, o)) !== undefined) return c.within("counts", v);
  return undefined;
}

const sharedChain = new ChainReader();

export function checkChain<O, V>(r: ChainReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.stepsCount > 0 && (v = c.list(r.stepsCount, 0, "steps", ChainRules.steps)) !== undefined) return v;
  if (r.hasOnFailure && (v = checkChainStep(sharedChainStep.read(buf, r.onFailureStart, r.onFailureEnd), c, o)) !== undefined) return c.within("on_failure", v);
  if (r.hasOnExit && (v = checkChainStep(sharedChainStep.read(buf, r.onExitStart, r.onExitEnd), c, o)) !== undefined) return c.within("on_exit", v);
  return undefined;
}

const sharedBatchCallback = new BatchCallbackReader();

export function checkBatchCallback<O, V>(r: BatchCallbackReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.callbackQueueEnd > r.callbackQueueStart && (v = c.text(buf, r.callbackQueueStart, r.callbackQueueEnd, "callback_queue", BatchCallbackRules.callbackQueue, o)) !== undefined) return v;
  if (r.callbackPayloadJsonEnd > r.callbackPayloadJsonStart && (v = c.text(buf, r.callbackPayloadJsonStart, r.callbackPayloadJsonEnd, "callback_payload_json", BatchCallbackRules.callbackPayloadJson, o)) !== undefined) return v;
  if (r.hasCallbackOptions && (v = checkJobOptions(sharedJobOptions.read(buf, r.callbackOptionsStart, r.callbackOptionsEnd), c, o)) !== undefined) return c.within("callback_options", v);
  return undefined;
}

const sharedJobDefaults = new JobDefaultsReader();

export function checkJobDefaults<O, V>(r: JobDefaultsReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.hasMaxRetries && (v = c.number(r.maxRetries, "max_retries", JobDefaultsRules.maxRetries)) !== undefined) return v;
  if (r.retryBackoffEnd > r.retryBackoffStart && (v = c.text(buf, r.retryBackoffStart, r.retryBackoffEnd, "retry_backoff", JobDefaultsRules.retryBackoff, o)) !== undefined) return v;
  if (r.retryBaseDelayEnd > r.retryBaseDelayStart && (v = c.text(buf, r.retryBaseDelayStart, r.retryBaseDelayEnd, "retry_base_delay", JobDefaultsRules.retryBaseDelay, o)) !== undefined) return v;
  if (r.retryMaxDelayEnd > r.retryMaxDelayStart && (v = c.text(buf, r.retryMaxDelayStart, r.retryMaxDelayEnd, "retry_max_delay", JobDefaultsRules.retryMaxDelay, o)) !== undefined) return v;
  if (r.timeLimitMs !== 0 && (v = c.number(r.timeLimitMs, "time_limit_ms", JobDefaultsRules.timeLimitMs)) !== undefined) return v;
  return undefined;
}

export function checkJobArtifact<O, V>(r: JobArtifactReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.nameEnd > r.nameStart && (v = c.text(buf, r.nameStart, r.nameEnd, "name", noRules, o)) !== undefined) return v;
  if ((v = c.text(buf, r.urlStart, r.urlEnd, "url", JobArtifactRules.url, o)) !== undefined) return v;
  return undefined;
}

export function checkAckBatchItem<O, V>(r: AckBatchItemReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.jobIdStart, r.jobIdEnd, "job_id", AckBatchItemRules.jobId, o)) !== undefined) return v;
  if (r.resultJsonEnd > r.resultJsonStart && (v = c.text(buf, r.resultJsonStart, r.resultJsonEnd, "result_json", AckBatchItemRules.resultJson, o)) !== undefined) return v;
  if (r.hasUsage && (v = checkUsageReport(sharedUsageReport.read(buf, r.usageStart, r.usageEnd), c, o)) !== undefined) return c.within("usage", v);
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", AckBatchItemRules.workerId, o)) !== undefined) return v;
  if (r.checkpointJsonEnd > r.checkpointJsonStart && (v = c.text(buf, r.checkpointJsonStart, r.checkpointJsonEnd, "checkpoint_json", AckBatchItemRules.checkpointJson, o)) !== undefined) return v;
  if (r.agentStatusEnd > r.agentStatusStart && (v = c.text(buf, r.agentStatusStart, r.agentStatusEnd, "agent_status", AckBatchItemRules.agentStatus, o)) !== undefined) return v;
  if (r.holdReasonEnd > r.holdReasonStart && (v = c.text(buf, r.holdReasonStart, r.holdReasonEnd, "hold_reason", noRules, o)) !== undefined) return v;
  if (r.stepStatusEnd > r.stepStatusStart && (v = c.text(buf, r.stepStatusStart, r.stepStatusEnd, "step_status", noRules, o)) !== undefined) return v;
  let artifactsBytes = 0;
  for (let i = 0; i < r.artifactsCount; i++) artifactsBytes += r.artifactsEnd[i] - r.artifactsStart[i];
  if (r.artifactsCount > 0 && (v = c.list(r.artifactsCount, artifactsBytes, "artifacts", AckBatchItemRules.artifacts)) !== undefined) return v;
  if (r.limitsCount > 0 && (v = c.list(r.limitsCount, 0, "limits", AckBatchItemRules.limits)) !== undefined) return v;
  if (r.resultErrorEnd > r.resultErrorStart && (v = c.text(buf, r.resultErrorStart, r.resultErrorEnd, "result_error", AckBatchItemRules.resultError, o)) !== undefined) return v;
  return undefined;
}

export function checkHeartbeatJobUpdate<O, V>(r: HeartbeatJobUpdateReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.progressJsonEnd > r.progressJsonStart && (v = c.text(buf, r.progressJsonStart, r.progressJsonEnd, "progress_json", HeartbeatJobUpdateRules.progressJson, o)) !== undefined) return v;
  if (r.checkpointJsonEnd > r.checkpointJsonStart && (v = c.text(buf, r.checkpointJsonStart, r.checkpointJsonEnd, "checkpoint_json", HeartbeatJobUpdateRules.checkpointJson, o)) !== undefined) return v;
  if (r.hasUsage && (v = checkUsageReport(sharedUsageReport.read(buf, r.usageStart, r.usageEnd), c, o)) !== undefined) return c.within("usage", v);
  if (r.streamDeltaEnd > r.streamDeltaStart && (v = c.text(buf, r.streamDeltaStart, r.streamDeltaEnd, "stream_delta", noRules, o)) !== undefined) return v;
  if (r.workerIdEnd > r.workerIdStart && (v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", HeartbeatJobUpdateRules.workerId, o)) !== undefined) return v;
  if (r.leaseDuration !== 0 && (v = c.number(r.leaseDuration, "lease_duration", HeartbeatJobUpdateRules.leaseDuration)) !== undefined) return v;
  return undefined;
}

const sharedWorkerFacts = new WorkerFactsReader();

export function checkWorkerFacts<O, V>(r: WorkerFactsReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.workerIdStart, r.workerIdEnd, "worker_id", WorkerFactsRules.workerId, o)) !== undefined) return v;
  if (r.hostnameEnd > r.hostnameStart && (v = c.text(buf, r.hostnameStart, r.hostnameEnd, "hostname", WorkerFactsRules.hostname, o)) !== undefined) return v;
  if (r.sdkEnd > r.sdkStart && (v = c.text(buf, r.sdkStart, r.sdkEnd, "sdk", WorkerFactsRules.sdk, o)) !== undefined) return v;
  if (r.sdkVersionEnd > r.sdkVersionStart && (v = c.text(buf, r.sdkVersionStart, r.sdkVersionEnd, "sdk_version", WorkerFactsRules.sdkVersion, o)) !== undefined) return v;
  if (r.slots !== 0 && (v = c.number(r.slots, "slots", WorkerFactsRules.slots)) !== undefined) return v;
  let queuesBytes = 0;
  for (let i = 0; i < r.queuesCount; i++) queuesBytes += r.queuesEnd[i] - r.queuesStart[i];
  if (r.queuesCount > 0 && (v = c.list(r.queuesCount, queuesBytes, "queues", WorkerFactsRules.queues)) !== undefined) return v;
  for (let i = 0; i < r.queuesCount; i++)
  if ((v = c.text(buf, r.queuesStart[i], r.queuesEnd[i], "", WorkerFactsRules.queues.items, o)) !== undefined) return c.within(`queues[${i}]`, v);
  if (r.capabilitiesCount > 0 && (v = c.list(r.capabilitiesCount, 0, "capabilities", WorkerFactsRules.capabilities)) !== undefined) return v;
  for (let i = 0; i < r.capabilitiesCount; i++)
  if ((v = c.text(buf, r.capabilitiesStart[i], r.capabilitiesEnd[i], "", WorkerFactsRules.capabilities.items, o)) !== undefined) return c.within(`capabilities[${i}]`, v);
  if (r.versionEnd > r.versionStart && (v = c.text(buf, r.versionStart, r.versionEnd, "version", WorkerFactsRules.version, o)) !== undefined) return v;
  return undefined;
}

const sharedQueueSet = new QueueSetReader();

export function checkQueueSet<O, V>(r: QueueSetReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.selectorsCount > 0 && (v = c.list(r.selectorsCount, 0, "selectors", noRules)) !== undefined) return v;
  return undefined;
}

const sharedBatchCounts = new BatchCountsReader();

export function checkBatchCounts<O, V>(r: BatchCountsReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  return undefined;
}

const sharedChainStep = new ChainStepReader();

export function checkChainStep<O, V>(r: ChainStepReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.queueStart, r.queueEnd, "queue", ChainStepRules.queue, o)) !== undefined) return v;
  if (r.payloadJsonEnd > r.payloadJsonStart && (v = c.text(buf, r.payloadJsonStart, r.payloadJsonEnd, "payload_json", ChainStepRules.payloadJson, o)) !== undefined) return v;
  if (r.hasOptions && (v = checkJobOptions(sharedJobOptions.read(buf, r.optionsStart, r.optionsEnd), c, o)) !== undefined) return c.within("options", v);
  return undefined;
}

export function checkQueueSelector<O, V>(r: QueueSelectorReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.queueEnd > r.queueStart && (v = c.text(buf, r.queueStart, r.queueEnd, "queue", noRules, o)) !== undefined) return v;
  if (r.patternEnd > r.patternStart && (v = c.text(buf, r.patternStart, r.patternEnd, "pattern", noRules, o)) !== undefined) return v;
  if (r.hasJobDefaults && (v = checkJobDefaults(sharedJobDefaults.read(buf, r.jobDefaultsStart, r.jobDefaultsEnd), c, o)) !== undefined) return c.within("job_defaults", v);
  return undefined;
}

const sharedAgentConfig = new AgentConfigReader();

export function checkAgentConfig<O, V>(r: AgentConfigReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.maxCostUsd !== 0 && (v = c.number(r.maxCostUsd, "max_cost_usd", noRules)) !== undefined) return v;
  if (r.iterationTimeoutEnd > r.iterationTimeoutStart && (v = c.text(buf, r.iterationTimeoutStart, r.iterationTimeoutEnd, "iteration_timeout", AgentConfigRules.iterationTimeout, o)) !== undefined) return v;
  return undefined;
}

const sharedFlow = new FlowReader();

export function checkFlow<O, V>(r: FlowReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.limitsCount > 0 && (v = c.list(r.limitsCount, 0, "limits", FlowRules.limits)) !== undefined) return v;
  if (r.groupEnd > r.groupStart && (v = c.text(buf, r.groupStart, r.groupEnd, "group", FlowRules.group, o)) !== undefined) return v;
  if (r.hasSequence && (v = checkSequence(sharedSequence.read(buf, r.sequenceStart, r.sequenceEnd), c, o)) !== undefined) return c.within("sequence", v);
  return undefined;
}

const sharedUsageReport = new UsageReportReader();

export function checkUsageReport<O, V>(r: UsageReportReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.modelEnd > r.modelStart && (v = c.text(buf, r.modelStart, r.modelEnd, "model", UsageReportRules.model, o)) !== undefined) return v;
  if (r.providerEnd > r.providerStart && (v = c.text(buf, r.providerStart, r.providerEnd, "provider", UsageReportRules.provider, o)) !== undefined) return v;
  if (r.costUsd !== 0 && (v = c.number(r.costUsd, "cost_usd", UsageReportRules.costUsd)) !== undefined) return v;
  return undefined;
}

export function checkLimitReport<O, V>(r: LimitReportReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.nameStart, r.nameEnd, "name", LimitReportRules.name, o)) !== undefined) return v;
  if (r.hasCost && (v = c.number(r.cost, "cost", LimitReportRules.cost)) !== undefined) return v;
  if (r.pauseMs !== 0 && (v = c.number(r.pauseMs, "pause_ms", LimitReportRules.pauseMs)) !== undefined) return v;
  return undefined;
}

export function checkStepUpdate<O, V>(r: StepUpdateReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.jobIdStart, r.jobIdEnd, "job_id", StepUpdateRules.jobId, o)) !== undefined) return v;
  if (r.cursorEnd > r.cursorStart && (v = c.text(buf, r.cursorStart, r.cursorEnd, "cursor", StepUpdateRules.cursor, o)) !== undefined) return v;
  if (r.finishCount > 0 && (v = c.list(r.finishCount, 0, "finish", StepUpdateRules.finish)) !== undefined) return v;
  if (r.startCount > 0 && (v = c.list(r.startCount, 0, "start", StepUpdateRules.start)) !== undefined) return v;
  if (r.hasSuspend && (v = checkSuspension(sharedSuspension.read(buf, r.suspendStart, r.suspendEnd), c, o)) !== undefined) return c.within("suspend", v);
  if (r.parkEnd > r.parkStart && (v = c.text(buf, r.parkStart, r.parkEnd, "park", StepUpdateRules.park, o)) !== undefined) return v;
  if (r.traceparentEnd > r.traceparentStart && (v = c.text(buf, r.traceparentStart, r.traceparentEnd, "traceparent", StepUpdateRules.traceparent, o)) !== undefined) return v;
  return undefined;
}

const sharedJobOptions = new JobOptionsReader();

export function checkJobOptions<O, V>(r: JobOptionsReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.hasAgent && (v = checkAgentConfig(sharedAgentConfig.read(buf, r.agentStart, r.agentEnd), c, o)) !== undefined) return c.within("agent", v);
  if (r.priorityEnd > r.priorityStart && (v = c.text(buf, r.priorityStart, r.priorityEnd, "priority", JobOptionsRules.priority, o)) !== undefined) return v;
  if (r.hasMaxRetries && (v = c.number(r.maxRetries, "max_retries", JobOptionsRules.maxRetries)) !== undefined) return v;
  if (r.retryBackoffEnd > r.retryBackoffStart && (v = c.text(buf, r.retryBackoffStart, r.retryBackoffEnd, "retry_backoff", JobOptionsRules.retryBackoff, o)) !== undefined) return v;
  if (r.retryBaseDelayEnd > r.retryBaseDelayStart && (v = c.text(buf, r.retryBaseDelayStart, r.retryBaseDelayEnd, "retry_base_delay", JobOptionsRules.retryBaseDelay, o)) !== undefined) return v;
  if (r.retryMaxDelayEnd > r.retryMaxDelayStart && (v = c.text(buf, r.retryMaxDelayStart, r.retryMaxDelayEnd, "retry_max_delay", JobOptionsRules.retryMaxDelay, o)) !== undefined) return v;
  if (r.expireAfterEnd > r.expireAfterStart && (v = c.text(buf, r.expireAfterStart, r.expireAfterEnd, "expire_after", JobOptionsRules.expireAfter, o)) !== undefined) return v;
  if (r.tagsJsonEnd > r.tagsJsonStart && (v = c.text(buf, r.tagsJsonStart, r.tagsJsonEnd, "tags_json", JobOptionsRules.tagsJson, o)) !== undefined) return v;
  if (r.expireAfterMs !== 0 && (v = c.number(r.expireAfterMs, "expire_after_ms", JobOptionsRules.expireAfterMs)) !== undefined) return v;
  if (r.retryBaseDelayMs !== 0 && (v = c.number(r.retryBaseDelayMs, "retry_base_delay_ms", JobOptionsRules.retryBaseDelayMs)) !== undefined) return v;
  if (r.retryMaxDelayMs !== 0 && (v = c.number(r.retryMaxDelayMs, "retry_max_delay_ms", JobOptionsRules.retryMaxDelayMs)) !== undefined) return v;
  if (r.delayMs !== 0 && (v = c.number(r.delayMs, "delay_ms", JobOptionsRules.delayMs)) !== undefined) return v;
  if (r.hasFlow && (v = checkFlow(sharedFlow.read(buf, r.flowStart, r.flowEnd), c, o)) !== undefined) return c.within("flow", v);
  if (r.timeLimitMs !== 0 && (v = c.number(r.timeLimitMs, "time_limit_ms", JobOptionsRules.timeLimitMs)) !== undefined) return v;
  return undefined;
}

export function checkLimitUse<O, V>(r: LimitUseReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.nameStart, r.nameEnd, "name", LimitUseRules.name, o)) !== undefined) return v;
  if (r.keyEnd > r.keyStart && (v = c.text(buf, r.keyStart, r.keyEnd, "key", LimitUseRules.key, o)) !== undefined) return v;
  if (r.hasCost && (v = c.number(r.cost, "cost", LimitUseRules.cost)) !== undefined) return v;
  return undefined;
}

const sharedSequence = new SequenceReader();

export function checkSequence<O, V>(r: SequenceReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.keyStart, r.keyEnd, "key", SequenceRules.key, o)) !== undefined) return v;
  if (r.maxDelayMs !== 0 && (v = c.number(r.maxDelayMs, "max_delay_ms", SequenceRules.maxDelayMs)) !== undefined) return v;
  if (r.size !== 0 && (v = c.number(r.size, "size", SequenceRules.size)) !== undefined) return v;
  return undefined;
}

export function checkStepFinish<O, V>(r: StepFinishReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.nameStart, r.nameEnd, "name", StepFinishRules.name, o)) !== undefined) return v;
  if (r.resultJsonEnd > r.resultJsonStart && (v = c.text(buf, r.resultJsonStart, r.resultJsonEnd, "result_json", StepFinishRules.resultJson, o)) !== undefined) return v;
  if (r.errorEnd > r.errorStart && (v = c.text(buf, r.errorStart, r.errorEnd, "error", StepFinishRules.error, o)) !== undefined) return v;
  if (r.hasRetryAfterMs && (v = c.number(r.retryAfterMs, "retry_after_ms", StepFinishRules.retryAfterMs)) !== undefined) return v;
  if (r.hasUsage && (v = checkUsageReport(sharedUsageReport.read(buf, r.usageStart, r.usageEnd), c, o)) !== undefined) return c.within("usage", v);
  return undefined;
}

export function checkStepStart<O, V>(r: StepStartReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if ((v = c.text(buf, r.nameStart, r.nameEnd, "name", StepStartRules.name, o)) !== undefined) return v;
  if (r.branchEnd > r.branchStart && (v = c.text(buf, r.branchStart, r.branchEnd, "branch", StepStartRules.branch, o)) !== undefined) return v;
  if (r.fingerprintEnd > r.fingerprintStart && (v = c.text(buf, r.fingerprintStart, r.fingerprintEnd, "fingerprint", StepStartRules.fingerprint, o)) !== undefined) return v;
  if (r.fingerprintFieldsEnd > r.fingerprintFieldsStart && (v = c.text(buf, r.fingerprintFieldsStart, r.fingerprintFieldsEnd, "fingerprint_fields", StepStartRules.fingerprintFields, o)) !== undefined) return v;
  if (r.maxAttempts !== 0 && (v = c.number(r.maxAttempts, "max_attempts", StepStartRules.maxAttempts)) !== undefined) return v;
  if (r.reserveUsd !== 0 && (v = c.number(r.reserveUsd, "reserve_usd", StepStartRules.reserveUsd)) !== undefined) return v;
  if (r.hasUndo && (v = checkEnqueueRequest(sharedEnqueueRequest.read(buf, r.undoStart, r.undoEnd), c, o)) !== undefined) return c.within("undo", v);
  if (r.hasWait && (v = checkStepWait(sharedStepWait.read(buf, r.waitStart, r.waitEnd), c, o)) !== undefined) return c.within("wait", v);
  if (r.hasChild && (v = checkEnqueueRequest(sharedEnqueueRequest.read(buf, r.childStart, r.childEnd), c, o)) !== undefined) return c.within("child", v);
  return undefined;
}

const sharedSuspension = new SuspensionReader();

export function checkSuspension<O, V>(r: SuspensionReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.count !== 0 && (v = c.number(r.count, "count", SuspensionRules.count)) !== undefined) return v;
  if (r.limitsCount > 0 && (v = c.list(r.limitsCount, 0, "limits", SuspensionRules.limits)) !== undefined) return v;
  return undefined;
}

const sharedStepWait = new StepWaitReader();

export function checkStepWait<O, V>(r: StepWaitReader, c: FieldChecker<O, V>, o: O): V | undefined {
  if (r.hasUnknown) return c.notCanonical;
  const { buf } = r;
  let v: V | undefined;
  if (r.signalsCount > 0 && (v = c.list(r.signalsCount, 0, "signals", StepWaitRules.signals)) !== undefined) return v;
  for (let i = 0; i < r.signalsCount; i++)
  if ((v = c.text(buf, r.signalsStart[i], r.signalsEnd[i], "", StepWaitRules.signals.items, o)) !== undefined) return c.within(`signals[${i}]`, v);
  if (r.childrenCount > 0 && (v = c.list(r.childrenCount, 0, "children", StepWaitRules.children)) !== undefined) return v;
  for (let i = 0; i < r.childrenCount; i++)
  if ((v = c.text(buf, r.childrenStart[i], r.childrenEnd[i], "", StepWaitRules.children.items, o)) !== undefined) return c.within(`children[${i}]`, v);
  if (r.questionEnd > r.questionStart && (v = c.text(buf, r.questionStart, r.questionEnd, "question", StepWaitRules.question, o)) !== undefined) return v;
  if (r.hasTimeoutMs && (v = c.number(r.timeoutMs, "timeout_ms", StepWaitRules.timeoutMs)) !== undefined) return v;
  if (r.hasDeadline && (v = c.timestamp(buf, r.deadlineStart, r.deadlineEnd, "deadline")) !== undefined) return v;
  if (r.undoStepsCount > 0 && (v = c.list(r.undoStepsCount, 0, "undo_steps", StepWaitRules.undoSteps)) !== undefined) return v;
  for (let i = 0; i < r.undoStepsCount; i++)
  if ((v = c.text(buf, r.undoStepsStart[i], r.undoStepsEnd[i], "", StepWaitRules.undoSteps.items, o)) !== undefined) return c.within(`undo_steps[${i}]`, v);
  if (r.keepStepsCount > 0 && (v = c.list(r.keepStepsCount, 0, "keep_steps", StepWaitRules.keepSteps)) !== undefined) return v;
  for (let i = 0; i < r.keepStepsCount; i++)
  if ((v = c.text(buf, r.keepStepsStart[i], r.keepStepsEnd[i], "", StepWaitRules.keepSteps.items, o)) !== undefined) return c.within(`keep_steps[${i}]`, v);
  if (r.skippedStepEnd > r.skippedStepStart && (v = c.text(buf, r.skippedStepStart, r.skippedStepEnd, "skipped_step", StepWaitRules.skippedStep, o)) !== undefined) return v;
  if (r.skipReasonEnd > r.skipReasonStart && (v = c.text(buf, r.skipReasonStart, r.skipReasonEnd, "skip_reason", StepWaitRules.skipReason, o)) !== undefined) return v;
  return undefined;
}
