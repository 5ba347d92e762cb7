// The exports that the entry points for Node and for browsers have in common.

export type { CallOptions, ChangeOptions } from "../core/calls.js";
export type { Enqueued, JobId } from "../core/enqueued.js";
export { CorvoError, type ErrorFacts } from "../core/errors.js";
export type { LogLevel } from "../core/job-output.js";
export type { Backoff } from "../core/retry.js";
export type * from "../gen/everyday-types.gen.js";
export type { IterationOptions, Usage } from "../jobs/agent.js";
export { FetchedJob } from "../jobs/fetched-job.gen.js";
export type { FlowOptions, LimitUseOptions, SequenceOptions } from "../jobs/flow.js";
export type { HeartbeatResult, LeaseStatus, StopCause, WorkerFacts, WorkerOrder } from "../jobs/heartbeat-result.js";
export {
  type CollectingJobDefinition,
  type CollectOptions,
  type DefinitionOptions,
  defineJob,
  type FollowUp,
  followUp,
  type JobDefinition,
  type JobName,
} from "../jobs/job.js";
export type { FailureReason, JobSteps, OutputEntry, StepInfo, UndoInfo } from "../jobs/job-records.js";
export type { LimitReport, LimitReportOptions } from "../jobs/limit-reports.js";
export type * from "../jobs/option-types.gen.js";
export type { JobToAdd } from "../jobs/requests.js";
export type { JobSchedule, ScheduleOptions } from "../jobs/schedule-options.js";
export type { StandardSchema } from "../jobs/schema.js";
export type { Batches } from "./call-groups.js";
export { CorvoClient } from "./client.js";
export * from "./client-options.js";
export type { CommitOptions, Committed } from "./commit.js";
export { type EncodingOutbox, type OutboxRow, outbox } from "./outbox.js";
export type { AsyncTransaction, SyncTransaction } from "./outbox-transactions.js";
export type { Schedules } from "./schedules.js";
export type { FailedStatus, Heartbeat, ReleaseOptions } from "./work-calls.js";
