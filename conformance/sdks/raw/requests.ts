import type { DescMethod } from "@bufbuild/protobuf";
import { BatchService } from "@corvo/gen/corvo/v1/batch_pb.js";
import { BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { EventService } from "@corvo/gen/corvo/v1/event_pb.js";
import { JobService } from "@corvo/gen/corvo/v1/job_pb.js";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { calls, type GeneratedCall, namedArguments } from "../generated-calls.js";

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
const snake = (name: string): string => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
const snakeKeys = (args: Args): Args =>
  Object.fromEntries(Object.entries(args).map(([name, value]) => [snake(name), value]));

/** Builds an `EnqueueRequest`. An option that is not named here goes into the field with the same name. */
function newJob({ queue, payload, options = {} }: Args): Args {
  const {
    agent,
    uniquePeriodSeconds,
    maxAttempts,
    backoff,
    backoffBaseMs,
    backoffMaxMs,
    expireAfterMs,
    tags,
    checkpoint,
    flow,
    ...others
  } = options;
  return {
    ...snakeKeys(others),
    queue,
    payload_json: text(payload),
    unique_period: uniquePeriodSeconds,
    max_retries: maxAttempts,
    retry_backoff: backoff ?? "auto", // the default of the SDKs
    retry_base_delay: ms(backoffBaseMs),
    retry_max_delay: ms(backoffMaxMs ?? (Number(backoffBaseMs) > 600_000 ? 0 : undefined)), // as in the SDKs
    expire_after: ms(expireAfterMs),
    tags_json: text(tags),
    checkpoint_json: text(checkpoint),
    flow: flow && {
      group: flow.group,
      limits: Object.entries<Args>(flow.limits ?? {}).map(([name, use]) => ({ name, ...use })),
      sequence: flow.sequence && {
        ...snakeKeys(flow.sequence),
        mode: flow.sequence.mode && `SEQUENCE_MODE_${flow.sequence.mode.toUpperCase()}`,
      },
    },
    agent: agent && {
      max_iterations: agent.maxIterations,
      max_cost_usd: agent.maxCostUsd,
      iteration_timeout: ms(agent.iterationTimeoutMs),
    },
  };
}

const usage = (report: Args | undefined): Args | undefined => report && snakeKeys(report);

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
    priority: priorities[job.priority ?? 0] ?? String(job.priority),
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

/** Derives the verb for a call that the SDKs generate. `adjust` makes the response look like the SDKs' result. */
function generated(call: GeneratedCall, adjust = (result: Args): Args => result): RawVerb {
  return {
    method: call.method,
    request: (args) =>
      Object.fromEntries(
        Object.entries(namedArguments(call, args)).map(([name, value]) => [call.fields[name] ?? snake(name), value]),
      ),
    result: (answer) => {
      const inner = call.result && answer[call.result];
      return adjust(typeof inner === "object" && !Array.isArray(inner) ? inner : answer);
    },
  };
}

const worker = WorkerService.method;
const jobs = JobService.method;
const schedules = ScheduleService.method;

/** What single calls can do. Verbs of workers, and those that are several calls in an SDK, are not here. */
export const rawVerbs: Readonly<Record<string, RawVerb>> = {
  ...Object.fromEntries(Object.entries(calls).map(([name, call]) => [name, generated(call)])),
  enqueue: {
    method: worker.enqueue,
    request: newJob,
    result: ({ jobId, uniqueExisting, merged }) => ({ id: jobId, duplicate: uniqueExisting, merged }),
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
      limits: args.limits?.map(snakeKeys),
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
      limits: args.limits?.map(snakeKeys),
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
      limits: args.limits?.map(snakeKeys),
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
  commit: {
    method: worker.commit,
    request: (args) => ({
      job_id: args.id,
      fence: args.fence,
      jobs: args.jobs?.map(newJob),
      checkpoint_json: text(args.checkpoint),
      result_json: text(args.result),
      usage: usage(args.usage),
      keep: args.keep,
      limits: args.limits?.map(snakeKeys),
      agent_status: args.agentStatus,
      hold_reason: args.holdReason,
      request_id: args.requestId,
    }),
  },
  job: { method: jobs.getJob, request: ({ id }) => ({ job_id: id }), result: job },
  explain: generated(calls.explain, ({ reasons = [], ...more }) => ({
    ...more,
    reasons: reasons.map(({ code, ...details }: Args) => ({
      ...details,
      code: String(code).replace("EXPLAIN_REASON_CODE_", "").toLowerCase(),
    })),
  })),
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
  "batches.create": {
    method: BatchService.method.createBatch,
    request: ({ callback }) => ({
      callback_queue: callback?.queue,
      callback_payload_json: text(callback?.payload),
    }),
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
  "schedules.get": generated(calls["schedules.get"], (schedule) => ({ ...schedule, queue: schedule.job?.queue })),
  bulk: {
    method: BulkService.method.bulk,
    request: ({ action, ids, filter, moveToQueue, priority, expectedCount }) => ({
      action,
      job_ids: ids,
      filter: filter && snakeKeys(filter),
      move_to_queue: moveToQueue,
      expected_count: expectedCount,
      priority,
    }),
  },
  search: {
    method: SearchService.method.searchJobs,
    request: ({ filter }) => ({ ...snakeKeys(filter), limit: 1000 }),
    result: ({ jobs = [] }) => ({ ids: jobs.map(({ id }: Args) => id) }),
  },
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
  subscribe: {
    method: EventService.method.listEvents,
    request: ({ queues, jobIds, types, count }) => ({ queues, job_ids: jobIds, types, limit: count }),
  },
};
