import type { DescMethod } from "@bufbuild/protobuf";
import { AgentService } from "@corvo/gen/corvo/v1/agent_pb.js";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { ExplainService } from "@corvo/gen/corvo/v1/explain_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";

// biome-ignore lint/suspicious/noExplicitAny: arguments of cases are JSON
export type Args = Record<string, any>;

/** A verb of DRIVER.md as one call: its method, its request and its result, in the JSON of protobuf with the names of the proto. */
export interface RawVerb {
  method: DescMethod;
  request: (args: Args) => Args;
  /** From the response, with names in camelCase and JSON texts parsed. */
  result?: (answer: Args) => unknown;
}

const text = (value: unknown): string | undefined => (value === undefined ? undefined : JSON.stringify(value));
const ms = (value: number | undefined): string | undefined => (value === undefined ? undefined : `${value}ms`);
const step = ({ queue, payload }: Args): Args => ({ queue, payload_json: text(payload) });

function newJob({ queue, payload, options: o = {} }: Args): Args {
  const { chain, agent } = o;
  return {
    queue,
    payload_json: text(payload),
    priority: o.priority,
    unique_key: o.uniqueKey,
    unique_period: o.uniquePeriodSeconds,
    max_retries: o.maxAttempts,
    retry_backoff: o.backoff ?? "equal_jitter", // the default of the SDKs
    retry_base_delay: ms(o.backoffBaseMs),
    retry_max_delay: ms(o.backoffMaxMs),
    delay_ms: o.delayMs,
    scheduled_at: o.scheduledAt,
    expire_after: ms(o.expireAfterMs),
    tags_json: text(o.tags),
    checkpoint_json: text(o.checkpoint),
    parent_id: o.parentId,
    batch_id: o.batchId,
    depends_on: o.dependsOn,
    ignore_missing_dependencies: o.ignoreMissingDependencies,
    request_id: o.requestId,
    agent: agent && {
      max_iterations: agent.maxIterations,
      max_cost_usd: agent.maxCostUsd,
      iteration_timeout: ms(agent.iterationTimeoutMs),
    },
    chain: chain && {
      steps: [{ queue }, ...chain.then.map(step)],
      on_failure: chain.onFailure && step(chain.onFailure),
      on_exit: chain.onExit && step(chain.onExit),
    },
  };
}

const usage = (u: Args | undefined): Args | undefined =>
  u && {
    input_tokens: u.inputTokens,
    output_tokens: u.outputTokens,
    model: u.model,
    provider: u.provider,
    cost_usd: u.costUsd,
  };

/** REST answers with the object itself where a message has it in a field. */
const inside =
  (field: string) =>
  (answer: Args): Args =>
    answer[field] ?? answer;

const priorities = ["critical", "high", "normal"];
function job(answer: Args): Args {
  const job = inside("job")(answer);
  return {
    ...job,
    state: String(job.state).replace("JOB_STATE_", "").toLowerCase(),
    priority: priorities[job.priority ?? 0],
    maxAttempts: job.maxRetries,
    backoff: job.retryBackoff,
    backoffBaseMs: job.retryBaseDelayMs,
    backoffMaxMs: job.retryMaxDelayMs,
  };
}
const delivery = (one: Args): Args => ({
  ...one,
  id: one.jobId,
  maxAttempts: one.maxRetries,
  leaseSeconds: one.leaseDuration,
});
/** REST has no outcomes: a duplicate shows by the id of an earlier job. */
const added = ({ jobIds = [], outcomes }: Args): Args[] =>
  jobIds.map((id: string, i: number) => ({
    id,
    duplicate: outcomes ? outcomes[i] === "ENQUEUE_OUTCOME_DUPLICATE" : jobIds.indexOf(id) < i,
  }));

const aJob = (method: DescMethod, result?: RawVerb["result"]): RawVerb => ({
  method,
  request: ({ id, requestId, ...more }) => ({ job_id: id, request_id: requestId, ...more }),
  result,
});
const aQueue = (method: DescMethod): RawVerb => ({
  method,
  request: ({ queue, max, rate, windowMs }) => ({ name: queue, max, rate, window_ms: windowMs }),
});
const aSchedule = (method: DescMethod, result?: RawVerb["result"]): RawVerb => ({
  method,
  request: ({ name }) => ({ name }),
  result,
});

const worker = WorkerService.method;
const jobs = JobService.method;
const queues = QueueService.method;
const schedules = ScheduleService.method;

/** What single calls can do. Verbs of workers, and those that are several calls in an SDK, are not here. */
export const rawVerbs: Readonly<Record<string, RawVerb>> = {
  enqueue: {
    method: worker.enqueue,
    request: newJob,
    result: ({ jobId, uniqueExisting }) => ({ id: jobId, duplicate: uniqueExisting }),
  },
  validate: { method: worker.enqueue, request: (args) => ({ ...newJob(args), validate_only: true }) },
  enqueueMany: {
    method: worker.enqueueBatch,
    request: (args) => ({ jobs: args.jobs.map(newJob), request_id: args.requestId }),
    result: (answer) => ({ jobs: added(answer) }),
  },
  enqueueBatch: {
    method: worker.enqueueBatch,
    request: ({ jobs, callback }) => ({
      jobs: jobs.map(newJob),
      batch: { callback_queue: callback?.queue, callback_payload_json: text(callback?.payload) },
    }),
    result: (answer) => ({ batchId: answer.batchId, jobs: added(answer) }),
  },
  fetch: {
    method: worker.fetchBatch,
    request: (args) => ({
      queues: args.queues,
      count: args.count ?? 1,
      lease_duration: args.leaseSeconds ?? 60,
      worker_id: args.workerId,
    }),
    result: ({ jobs = [] }) => ({ jobs: jobs.map(delivery) }),
  },
  ack: {
    method: worker.ack,
    request: (args) => ({
      job_id: args.id,
      fence: args.fence,
      result_json: text(args.result),
      checkpoint_json: text(args.checkpoint),
      step_status: args.exitChain ? "exit" : undefined,
      agent_status: args.agentStatus,
      hold_reason: args.holdReason,
      usage: usage(args.usage),
      request_id: args.requestId,
    }),
  },
  fail: {
    method: worker.fail,
    request: (args) => ({
      job_id: args.id,
      error: args.error,
      fence: args.fence,
      retry_after_ms: args.retryAfterMs,
      final: args.final,
      request_id: args.requestId,
    }),
  },
  release: {
    method: worker.release,
    request: (args) => ({
      job_id: args.id,
      fence: args.fence,
      checkpoint_json: text(args.checkpoint),
      delay_ms: args.delayMs,
      cancel: args.cancel,
      reason: args.reason,
      request_id: args.requestId,
    }),
  },
  heartbeat: {
    method: worker.heartbeat,
    request: ({ jobs }) => ({
      jobs: Object.fromEntries(
        Object.entries(jobs as Record<string, Args>).map(([id, { fence, progress, checkpoint }]) => [
          id,
          { fence, progress_json: text(progress), checkpoint_json: text(checkpoint) },
        ]),
      ),
    }),
  },
  step: {
    method: worker.step,
    request: (args) => ({
      job_id: args.id,
      fence: args.fence,
      jobs: args.jobs?.map(newJob),
      checkpoint_json: text(args.checkpoint),
      result_json: text(args.result),
      usage: usage(args.usage),
      keep: args.keep,
      agent_status: args.agentStatus,
      hold_reason: args.holdReason,
      request_id: args.requestId,
    }),
  },
  job: { method: jobs.getJob, request: ({ id }) => ({ job_id: id }), result: job },
  explain: {
    method: ExplainService.method.explainJob,
    request: ({ id }) => ({ job_id: id }),
    result: ({ reasons = [], ...more }) => ({
      ...more,
      reasons: reasons.map(({ code }: Args) => ({
        code: String(code).replace("EXPLAIN_REASON_CODE_", "").toLowerCase(),
      })),
    }),
  },
  retry: aJob(jobs.retryJob),
  hold: aJob(jobs.holdJob),
  approve: aJob(jobs.approveJob),
  delete: aJob(jobs.deleteJob),
  cancel: aJob(jobs.cancelJob),
  move: aJob(jobs.moveJob),
  reject: aJob(jobs.rejectJob),
  revise: {
    method: jobs.rejectJob,
    request: ({ id, payload, checkpoint, note }) => ({
      job_id: id,
      revise: true,
      payload_json: text(payload),
      checkpoint_json: text(checkpoint),
      note,
    }),
  },
  queues: { method: queues.listQueues, request: () => ({}), result: ({ queues, items }) => queues ?? items },
  pauseQueue: aQueue(queues.pauseQueue),
  resumeQueue: aQueue(queues.resumeQueue),
  clearQueue: aQueue(queues.clearQueue),
  destroyQueue: aQueue(queues.destroyQueue),
  setConcurrency: aQueue(queues.setConcurrency),
  setDepthLimit: aQueue(queues.setDepthLimit),
  setThrottle: aQueue(queues.setThrottle),
  removeThrottle: aQueue(queues.removeThrottle),
  "batches.create": {
    method: BatchService.method.createBatch,
    request: ({ callback }) => ({
      callback_queue: callback?.queue,
      callback_payload_json: text(callback?.payload),
    }),
  },
  "batches.seal": { method: BatchService.method.sealBatch, request: ({ batchId }) => ({ batch_id: batchId }) },
  "batches.get": {
    method: BatchService.method.getBatch,
    request: ({ batchId }) => ({ batch_id: batchId }),
    result: inside("batch"),
  },
  "schedules.put": {
    method: schedules.putSchedule,
    request: ({ name, cron, timezone, paused, overlap, catchUp, ...args }) => ({
      name,
      cron,
      timezone,
      paused,
      overlap: overlap && `OVERLAP_POLICY_${overlap.toUpperCase()}`,
      catch_up: catchUp && `CATCH_UP_POLICY_${catchUp.toUpperCase()}`,
      job: newJob(args),
    }),
    result: inside("schedule"),
  },
  "schedules.get": aSchedule(schedules.getSchedule, (answer) => {
    const schedule = inside("schedule")(answer);
    return { ...schedule, queue: schedule.job?.queue };
  }),
  "schedules.delete": aSchedule(schedules.deleteSchedule),
  "schedules.pause": aSchedule(schedules.pauseSchedule),
  "schedules.resume": aSchedule(schedules.resumeSchedule),
  "schedules.run": aSchedule(schedules.runSchedule),
  bulk: {
    method: BulkService.method.bulk,
    request: ({ action, ids, filter, moveToQueue, priority }) => ({
      action,
      job_ids: ids,
      filter: filter && searchFilter(filter),
      move_to_queue: moveToQueue,
      priority,
    }),
  },
  search: {
    method: SearchService.method.searchJobs,
    request: ({ filter }) => ({ ...searchFilter(filter), limit: 1000 }),
    result: ({ jobs = [] }) => ({ ids: jobs.map(({ id }: Args) => id) }),
  },
  "agents.iterations": { method: AgentService.method.listIterations, request: ({ id }) => ({ job_id: id }) },
  "agents.addPolicy": {
    method: AgentService.method.setApprovalPolicy,
    request: ({ name, queue, mode }) => ({ name, queue, mode }),
    result: inside("policy"),
  },
  "agents.deletePolicy": { method: AgentService.method.deleteApprovalPolicy, request: ({ id }) => ({ id }) },
  "budgets.set": {
    method: BudgetService.method.setBudget,
    request: ({ queue, dailyUsd, perJobUsd, onExceed }) => ({
      scope: "queue",
      target: queue,
      daily_usd: dailyUsd,
      per_job_usd: perJobUsd,
      on_exceed: onExceed,
    }),
  },
  "budgets.delete": {
    method: BudgetService.method.deleteBudget,
    request: ({ queue }) => ({ scope: "queue", target: queue }),
  },
  events: {
    method: EventService.method.listEvents,
    request: ({ queues, jobIds, types, count }) => ({ queues, job_ids: jobIds, types, limit: count }),
  },
};

function searchFilter(filter: Args): Args {
  return Object.fromEntries(
    Object.entries(filter).map(([name, value]) => [name.replace(/[A-Z]/g, (c) => `_${c.toLowerCase()}`), value]),
  );
}
