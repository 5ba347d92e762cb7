export type { IterationInfo } from "./agent/iterations.js";
export type { PolicyRecord } from "./agent/policies.js";
export { EndedSessionNumber } from "./auth/end-session.js";
export { NamespaceNumber } from "./auth/namespaces.js";
export { KeyNumber, keyDisablings } from "./auth/set-api-key.js";
export { RoleNumber } from "./auth/set-role.js";
export { Settings } from "./auth/settings.js";
export type { BatchRecord, ChainRecord, ChainStepRecord, FamilyRecord } from "./batch/records.js";
export type { BudgetRecord } from "./budget/budget-set.js";
export type { UsageRecord } from "./budget/ledger.js";
export { nanosPerUsd } from "./budget/money.js";
export type { UsageGrouping, UsageTotals, UsageWalk } from "./budget/usage-walk.js";
export { BulkState, type BulkTaskRecord, bulkOutcomeNames, bulkStateNames } from "./bulk/bulk.js";
export type { DocumentRecord } from "./documents/records.js";
export { Engine, type OutcomeSink } from "./engine.js";
export { type Explanation, type Reason, ReasonCode, type SlotsOf } from "./explain/index.js";
export { InvariantBroken } from "./invariant.js";
export { ProgramTooOld } from "./level.js";
export { type MemberRecord, Standing } from "./members/records.js";
export type { JobBrief } from "./reads/brief.js";
export type { EntityRecord } from "./reads/entity-records.js";
export type { MeasuredQueue } from "./reads/measured-queues.js";
export type { Reads } from "./reads/reads.js";
export type { FailureRecord, JobRecord, QueueRecord } from "./reads/records.js";
export type { ErrorGroupRecord } from "./reads/stats.js";
export type { MarkedJob, QueueActivity } from "./reads/watched.js";
export type { WorkerRecord } from "./reads/worker-records.js";
export type { ScheduleAwaitingSlots, ScheduleRecord } from "./schedule/records.js";
export { slotJitterMs } from "./schedule/schedule.js";
export type { SnapshotCut } from "./snapshot/cut.js";
export { snapshotArchiveEnd } from "./snapshot/format.js";
export { type Holdings, SplitImpossible, type SplitPlan } from "./snapshot/split.js";
export { Durations, jobSecondsBuckets, measuredQueuesMax, otherQueues, QueueTotals } from "./state/measurements.js";
export { isOther, mayKnow, queuesOf } from "./state/namespace-quotas.js";
export { foreignName } from "./state/placement.js";
export { fenceFloorAt } from "./state/restored-fences.js";
export type { EngineOptions } from "./state/state.js";
export type { ArchivePlace, ArchiveSink } from "./tables/archive.js";
export { type CountRecord, histogramBoundsMs } from "./tables/counters.js";
export { EntityKind } from "./tables/entities.js";
export {
  type EventExtra,
  type EventLog,
  type EventQueue,
  type EventRecord,
  Events,
  EventType,
  type EventWorker,
  eventTypes,
} from "./tables/events.js";
export { JobState, jobStateNames } from "./tables/job-table.js";
export type { ViewFeed } from "./view/feed.js";
export { FeedChunk, FeedKind } from "./view/format.js";
export { finishedFixedBytes, liveFixedBytes, queueFixedBytes } from "./view/records.js";
export type { WebhookDeliveryRecord, WebhookRecord } from "./webhook/records.js";
export { AckOutcome } from "./worker/acknowledge.js";
export { EnqueueOutcome } from "./worker/enqueue.js";
export { joinedAnswers, type Rest } from "./worker/unfinished.js";
export { type WorkerOrder, workerOrderMs } from "./worker/worker-orders.js";
