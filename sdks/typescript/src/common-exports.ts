// What the entries for Node and for browsers both export.
export * from "./access.js";
export type { Restored, RestoreOptions } from "./admin.js";
export type { AgentLimits, AgentPosition, Artifact, IterationOptions } from "./agent.js";
export type { AgentCalls, IterationInfo, PolicyConditions, PolicyInfo } from "./agent-calls.js";
export type {
  Batches,
  BatchInfo,
  ChainInfo,
  ChainStepInfo,
  ChildrenInfo,
  DependencyInfo,
} from "./batches.js";
export type { BudgetInfo, BudgetLimits, BudgetScope, Budgets, UsageSummary, UsageTotals } from "./budgets.js";
export * from "./client.js";
export * from "./client-options.js";
export { CorvoError, type ErrorFacts } from "./errors.js";
export type { Explanation, WaitReason } from "./explain.js";
export {
  type ChainOptions,
  defineJob,
  type EnqueueOptions,
  type FollowUp,
  type FollowUpOptions,
  followUp,
  type JobDefinition,
  type JobId,
  type Priority,
} from "./job.js";
export { type AsyncTransaction, type OutboxRow, outbox, type SyncTransaction } from "./outbox.js";
export type { Backoff } from "./retry.js";
export type { JobSchedule, ScheduleInfo, ScheduleOptions, Schedules } from "./schedules.js";
export type { StandardSchema } from "./schema.js";
export type {
  BulkAction,
  BulkOptions,
  BulkResult,
  ErrorGroupInfo,
  FoundJob,
  FoundJobs,
  JobFilter,
  JobStateName,
  Search,
} from "./search.js";
export type { ClusterStatus, NodeInfo } from "./status.js";
export type { StepOptions, Stepped, Usage } from "./step.js";
export {
  FetchedJob,
  type HeartbeatAnswer,
  type JobEvent,
  JobInfo,
  type JobState,
  type QueueInfo,
  type WorkerFacts,
  type WorkerInfo,
  type WorkerOrder,
} from "./views.js";
export * from "./webhooks.js";
export type { Heartbeat, JobToAdd, ReleaseOptions } from "./work-calls.js";
