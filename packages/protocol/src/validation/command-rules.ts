import type { DescMessage } from "@bufbuild/protobuf";
import { Verb } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import * as agent from "@corvo/gen/corvo/v1/agent_pb.js";
import * as batch from "@corvo/gen/corvo/v1/batch_pb.js";
import * as budget from "@corvo/gen/corvo/v1/budget_pb.js";
import * as bulk from "@corvo/gen/corvo/v1/bulk_pb.js";
import * as cluster from "@corvo/gen/corvo/v1/cluster_pb.js";
import * as job from "@corvo/gen/corvo/v1/job_pb.js";
import * as queue from "@corvo/gen/corvo/v1/queue_pb.js";
import * as schedule from "@corvo/gen/corvo/v1/schedule_pb.js";
import * as webhook from "@corvo/gen/corvo/v1/webhook_pb.js";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import type { Refusal } from "../refusal.js";
import { validateAck, validateAckBatch, validateFail, validateRelease, validateStep } from "./ack.js";
import * as administration from "./administration.js";
import * as agents from "./agent.js";
import { validateCreateBatch, validateSealBatch } from "./batch.js";
import * as budgets from "./budget.js";
import { validateCancelBulkTask } from "./bulk.js";
import { validateEnqueue, validateEnqueueBatch } from "./enqueue.js";
import { validateFetch, validateFetchBatch } from "./fetch.js";
import { validateHeartbeat } from "./heartbeat.js";
import * as schedules from "./schedule.js";
import type { ValidationOptions, ValidRequest } from "./validate-request.js";
import { validateEnqueueWebhook } from "./webhook.js";
import * as webhooks from "./webhooks.js";
import * as workerOrders from "./worker-order.js";

/** How a client's request becomes a command. */
export interface CommandRule {
  readonly verb: ClientVerb;
  /** The message that `validate` returns. */
  readonly schema: DescMessage;
  readonly validate: (request: Uint8Array, options: ValidationOptions) => ValidRequest | Refusal;
  /** True: all such requests add jobs, and are rejected before they are read while memory or disk is short. */
  readonly addsJobs: boolean;
  /** True: it names one job, which may be finished. The leader then reads the job's record from the archive. */
  readonly mayNeedArchive: boolean;
}

function rule(schema: DescMessage, validate: CommandRule["validate"], addsJobs = false): Omit<CommandRule, "verb"> {
  return { schema, validate, addsJobs, mayNeedArchive: false };
}

/** The same for a command on one job, live or finished. */
function jobRule(schema: DescMessage, validate: CommandRule["validate"], addsJobs = false): Omit<CommandRule, "verb"> {
  return { schema, validate, addsJobs, mayNeedArchive: true };
}

const rules = {
  [Verb.ENQUEUE]: rule(worker.EnqueueRequestSchema, validateEnqueue, true),
  [Verb.ENQUEUE_BATCH]: rule(worker.EnqueueBatchRequestSchema, validateEnqueueBatch, true),
  [Verb.FETCH]: rule(worker.FetchRequestSchema, validateFetch),
  [Verb.FETCH_BATCH]: rule(worker.FetchBatchRequestSchema, validateFetchBatch),
  [Verb.ACK]: rule(worker.AckRequestSchema, validateAck),
  [Verb.ACK_BATCH]: rule(worker.AckBatchRequestSchema, validateAckBatch),
  [Verb.FAIL]: jobRule(worker.FailRequestSchema, validateFail),
  [Verb.STEP]: rule(worker.StepRequestSchema, validateStep),
  [Verb.RELEASE]: rule(worker.ReleaseRequestSchema, validateRelease),
  [Verb.HEARTBEAT]: rule(worker.HeartbeatRequestSchema, validateHeartbeat),

  [Verb.RETRY]: jobRule(job.RetryJobRequestSchema, administration.validateRetryJob),
  [Verb.CANCEL]: jobRule(job.CancelJobRequestSchema, administration.validateCancelJob),
  [Verb.HOLD]: jobRule(job.HoldJobRequestSchema, administration.validateHoldJob),
  [Verb.APPROVE]: jobRule(job.ApproveJobRequestSchema, administration.validateApproveJob),
  [Verb.REJECT]: jobRule(job.RejectJobRequestSchema, administration.validateRejectJob),
  [Verb.MOVE]: jobRule(job.MoveJobRequestSchema, administration.validateMoveJob),
  [Verb.DELETE]: jobRule(job.DeleteJobRequestSchema, administration.validateDeleteJob),
  [Verb.REQUEUE]: jobRule(job.RequeueJobRequestSchema, administration.validateRequeueJob),
  [Verb.CHANGE_PRIORITY]: jobRule(job.ChangeJobPriorityRequestSchema, administration.validateChangeJobPriority),

  [Verb.PAUSE_QUEUE]: rule(queue.PauseQueueRequestSchema, administration.validatePauseQueue),
  [Verb.RESUME_QUEUE]: rule(queue.ResumeQueueRequestSchema, administration.validateResumeQueue),
  [Verb.DRAIN_QUEUE]: rule(queue.DrainQueueRequestSchema, administration.validateDrainQueue),
  [Verb.CLEAR_QUEUE]: rule(queue.ClearQueueRequestSchema, administration.validateClearQueue),
  [Verb.DESTROY_QUEUE]: rule(queue.DestroyQueueRequestSchema, administration.validateDestroyQueue),
  [Verb.SET_CONCURRENCY]: rule(queue.SetConcurrencyRequestSchema, administration.validateSetConcurrency),
  [Verb.SET_DEPTH_LIMIT]: rule(queue.SetDepthLimitRequestSchema, administration.validateSetDepthLimit),
  [Verb.SET_THROTTLE]: rule(queue.SetThrottleRequestSchema, administration.validateSetThrottle),
  [Verb.REMOVE_THROTTLE]: rule(queue.RemoveThrottleRequestSchema, administration.validateRemoveThrottle),

  [Verb.PUT_SCHEDULE]: rule(schedule.PutScheduleRequestSchema, schedules.validatePutSchedule),
  [Verb.DELETE_SCHEDULE]: rule(schedule.DeleteScheduleRequestSchema, schedules.validateDeleteSchedule),
  [Verb.DECLARE_SCHEDULES]: rule(schedule.DeclareSchedulesRequestSchema, schedules.validateDeclareSchedules),
  [Verb.DELETE_SCHEDULE_SET]: rule(schedule.DeleteScheduleSetRequestSchema, schedules.validateDeleteScheduleSet),
  [Verb.PAUSE_SCHEDULE]: rule(schedule.PauseScheduleRequestSchema, schedules.validatePauseSchedule),
  [Verb.RESUME_SCHEDULE]: rule(schedule.ResumeScheduleRequestSchema, schedules.validateResumeSchedule),
  [Verb.RUN_SCHEDULE]: rule(schedule.RunScheduleRequestSchema, schedules.validateRunSchedule, true),

  [Verb.CREATE_BATCH]: rule(batch.CreateBatchRequestSchema, validateCreateBatch, true),
  [Verb.SEAL_BATCH]: rule(batch.SealBatchRequestSchema, validateSealBatch),
  [Verb.BULK_CANCEL]: rule(bulk.CancelBulkTaskRequestSchema, validateCancelBulkTask),

  [Verb.REPLAY]: jobRule(agent.ReplayJobRequestSchema, agents.validateReplayJob, true),
  [Verb.SET_POLICY]: rule(agent.SetApprovalPolicyRequestSchema, agents.validateSetApprovalPolicy),
  [Verb.DELETE_POLICY]: rule(agent.DeleteApprovalPolicyRequestSchema, agents.validateDeleteApprovalPolicy),
  [Verb.SET_BUDGET]: rule(budget.SetBudgetRequestSchema, budgets.validateSetBudget),
  [Verb.DELETE_BUDGET]: rule(budget.DeleteBudgetRequestSchema, budgets.validateDeleteBudget),

  [Verb.SET_WEBHOOK]: rule(webhook.SetWebhookRequestSchema, webhooks.validateSetWebhook),
  [Verb.DELETE_WEBHOOK]: rule(webhook.DeleteWebhookRequestSchema, webhooks.validateDeleteWebhook),
  [Verb.REDELIVER_WEBHOOK]: rule(webhook.RedeliverWebhookRequestSchema, webhooks.validateRedeliverWebhook),
  [Verb.TEST_WEBHOOK]: rule(webhook.TestWebhookRequestSchema, webhooks.validateTestWebhook),

  [Verb.QUIET_WORKER]: rule(cluster.QuietWorkerRequestSchema, workerOrders.validateQuietWorker),
  [Verb.STOP_WORKER]: rule(cluster.StopWorkerRequestSchema, workerOrders.validateStopWorker),
  [Verb.RESUME_WORKER]: rule(cluster.ResumeWorkerRequestSchema, workerOrders.validateResumeWorker),
};

/** Commands that clients send. */
export type ClientVerb = keyof typeof rules;
export const clientVerbs = Object.keys(rules).map(Number) as readonly ClientVerb[];

export function commandRule(verb: ClientVerb): CommandRule {
  return { verb, ...rules[verb] };
}

const archiveVerbs: readonly boolean[] = Object.entries(rules).reduce<boolean[]>((verbs, [verb, rule]) => {
  verbs[Number(verb)] = rule.mayNeedArchive;
  return verbs;
}, []);

/** See `CommandRule.mayNeedArchive`. False for commands that clients do not send. */
export function mayNeedArchive(verb: number): boolean {
  return archiveVerbs[verb] === true;
}

/** `EnqueueWebhook` enqueues one job, too, from a request of its own. */
export const enqueueWebhookRule: CommandRule = { ...commandRule(Verb.ENQUEUE), validate: validateEnqueueWebhook };
