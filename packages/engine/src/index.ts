// The engine's public interface. `Engine` applies log entries, and `Reads` has the queries.

export { valueBytesMin } from "./core/limits.js";
export type { MemoryCause } from "./core/memory-cause.js";
export { nanosPerUsd } from "./core/money.js";
export { foreignName } from "./core/placement.js";
export { type ValueRange, type ValueReader, ValueUnreadable } from "./core/read-values.js";
export { type Reason, ReasonCode, type Remedy, type SlotsOf } from "./core/reasons.js";
export { positionFloorAt } from "./core/restored-positions.js";
export { snapshotArchiveEnd } from "./core/snapshot/format.js";
export type { EngineOptions, UndeliveredJob } from "./core/state.js";
export type { ArchivePlace, SegmentUsage } from "./core/tables/archive.js";
export { type CountRecord, histogramBoundsMs } from "./core/tables/counters.js";
export { EventType, eventTypes } from "./core/tables/event-types.js";
export {
  type EventExtra,
  type EventLog,
  type EventQueue,
  type EventRecord,
  Events,
  type EventWorker,
} from "./core/tables/events.js";
export { InvariantBroken } from "./core/tables/invariant.js";
export { JobState, jobStateNames } from "./core/tables/job-table.js";
export {
  Durations,
  jobSecondsBuckets,
  measuredQueuesMax,
  otherQueues,
  QueueTotals,
} from "./core/tables/queue-metrics.js";
export { isReference, parseReference, type ValueReference, valueLength } from "./core/tables/value-reference.js";
export { type SearchableStep, type StepGroup, waitKindName } from "./core/tables/waiting-steps.js";
export { isOther, mayKnow, queuesOf } from "./core/tenant.js";
export type { ViewFeed } from "./core/view-feed.js";
export { FeedKind, finishedFixedBytes, liveFixedBytes, queueFixedBytes } from "./core/view-format.js";
export { Engine, type OutcomeSink } from "./engine.js";
export type { StoredApiKey, StoredNamespace, StoredRole } from "./features/access/index.js";
export type { IterationInfo } from "./features/agents/index.js";
export type { BatchRecord } from "./features/batches/index.js";
export type { BudgetRecord } from "./features/budgets/index.js";
export type { UsageGrouping, UsageTotals, UsageWalk } from "./features/budgets/usage.js";
export { anyState, BulkState, type BulkTaskRecord, bulkOutcomeNames, bulkStateNames } from "./features/bulk/index.js";
export type { ChainRecord, ChainStepRecord } from "./features/chains/index.js";
export { type MemberRecord, Standing } from "./features/cluster-nodes/index.js";
export type { DocumentRecord } from "./features/documents/index.js";
export type { ErrorGroupRecord } from "./features/error-groups/index.js";
export type { LimitMetrics } from "./features/flow-control/limits.js";
export { verbsThatStopFetches } from "./features/index.js";
export type { FinalOutput, JobOutput } from "./features/output/read.js";
export type { QueueSelection, QueueSetSpec } from "./features/queue-patterns/selection.js";
export type { ScheduleAwaitingSlots, ScheduleRecord } from "./features/schedules/index.js";
export { slotJitterMs } from "./features/schedules/schedule.js";
export { type Holdings, SplitImpossible, type SplitPlan } from "./features/shards/split.js";
export type { SqsQueueRecord } from "./features/sqs/queues.js";
export type { JobCollector, OfferedJob } from "./features/undelete/copies.js";
export type { WebhookDeliveryRecord, WebhookRecord } from "./features/webhooks/index.js";
export type { WorkerOrder } from "./features/worker-commands/index.js";
export { AckOutcome } from "./lifecycle/ack.js";
export { isMarkedSince, seenRefusal } from "./lifecycle/changed-jobs.js";
export { damageRefusal } from "./lifecycle/damaged-jobs.js";
export { EnqueueOutcome } from "./lifecycle/enqueue.js";
export type { Explanation } from "./lifecycle/explain.js";
export { baseDelayMs, maxDelayMs } from "./lifecycle/fail.js";
export { agentOf, artifactsOf, jobMessage, summaryMessage } from "./lifecycle/job-messages.js";
export { copiedOptions, copiedOptionsToJson } from "./lifecycle/job-options.js";
export { joinedResponses, type Remainder } from "./lifecycle/partial-commands.js";
export type { QueriedJob } from "./lifecycle/queried-job.js";
export type { MeasuredQueue, QueueActivity, QueueRecord, WorkerRecord } from "./lifecycle/read-queues.js";
export type { ParsedId } from "./lifecycle/reads.js";
export { requestIdReused } from "./lifecycle/request-ids.js";
export { suspendedFlag } from "./lifecycle/suspension.js";
export { isQuery, type Reads } from "./reads.js";
