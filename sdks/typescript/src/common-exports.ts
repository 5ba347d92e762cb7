// The exports that the entry points for Node and for browsers have in common.

// With this import, the compiler can name an administrative type in the declarations that it writes for an application.
import "./admin.js";

export type { IterationOptions, Usage } from "./agent.js";
export type { Batches } from "./call-groups.js";
export { CorvoClient } from "./client.js";
export * from "./client-options.js";
export type { CommitOptions, Committed } from "./commit.js";
export { CorvoError, type ErrorFacts } from "./errors.js";
export type * from "./everyday-types.gen.js";
export { FetchedJob, type HeartbeatResult, type WorkerFacts, type WorkerOrder } from "./fetched-job.js";
export type { FlowOptions, LimitUseOptions, SequenceOptions } from "./flow.js";
export {
  type CollectingJobDefinition,
  type CollectOptions,
  type DefinitionOptions,
  defineJob,
  type FollowUp,
  followUp,
  type JobDefinition,
  type JobId,
  type JobName,
} from "./job.js";
export type { AgentLimits, EnqueueOptions, FollowUpOptions } from "./job-options.js";
export type { JobSteps, LogLevel, OutputEntry, StepInfo } from "./job-records.js";
export type { JobRef } from "./job-ref.js";
export type { LimitReport, LimitReportOptions } from "./limit-reports.js";
export { type AsyncTransaction, type OutboxRow, outbox, type SyncTransaction } from "./outbox.js";
export type { Backoff } from "./retry.js";
export type { JobSchedule, ScheduleOptions, Schedules } from "./schedules.js";
export type { StandardSchema } from "./schema.js";
export type { FailedStatus, Heartbeat, JobToAdd, ReleaseOptions } from "./work-calls.js";
