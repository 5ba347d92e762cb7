// Implements codeQ's request-response API for producers and workers.

import type { DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { QueriedJob } from "@corvo/engine";
import { type CreateTaskRequest, TaskService } from "@corvo/gen/codeq/v1/task_pb.js";
import { parseJobId } from "@corvo/protocol";
import { type Call, type Route, RpcError, rejected } from "@corvo/transport";
import { findWholeJob } from "../rpc/find-job.js";
import { decode, encode } from "../util/messages.js";
import { codeqCaller } from "./caller.js";
import { TaskClaims } from "./claim.js";
import { invalidRequest, type NewTask, parseTime, TaskCreator } from "./create.js";
import type { CodeqDeps } from "./deps.js";
import { TaskHolder } from "./end.js";
import { jobIdOf } from "./ids.js";
import { checkOutcomes } from "./outcomes.js";
import { limitTexts } from "./short-fields.js";
import { isEnded, resultOf, taskMessage } from "./task.js";
import { unsupportedOption } from "./unsupported.js";

const batchMax = 100;
const claimMax = 10;
const claimWaitMax = 30;
/**
 * The longest time, in milliseconds, that a claim request waits for tasks. It is just under 30 s, because codeQ's CLI
 * times out after exactly 30 s.
 */
const claimWaitMsMax = 29_500;
const resultWaitMax = 60;

/** Returns the routes of the methods that producers and workers call. */
export function taskRoutes(deps: CodeqDeps): Route[] {
  const creator = new TaskCreator(deps);
  const claims = new TaskClaims(deps);
  const holder = new TaskHolder(deps);
  const { method } = TaskService;
  const one = async (call: Call, id: string, missing: string): Promise<QueriedJob> => {
    const job = await findWholeJob(deps, call, jobIdOf(id));
    if (job === undefined) throw rejected("NOT_FOUND", missing);
    return job;
  };
  return [
    hotRoute(method.createTask, async (request, call) => {
      if (request.payloadJson.length === 0 || request.command === "") throw invalidRequest("invalid body");
      return { task: taskOf(call, await creator.create(call, newTask(call, request, request.payloadJson))) };
    }),
    hotRoute(method.createTasks, async ({ tasks }, call) => {
      checkBatch(tasks.length);
      // A task that fails gets an error in its own result, and does not affect the others.
      const results = tasks.map(async (request) => {
        try {
          return {
            task: taskOf(call, await creator.create(call, newTask(call, request, request.payloadJson || "null"))),
          };
        } catch (cause) {
          return { error: messageOf(cause) };
        }
      });
      return { results: await Promise.all(results) };
    }),
    hotRoute(method.claimTask, async ({ commands, leaseSeconds, waitSeconds }, call) => {
      const waitMs = Math.min(Math.max(0, Math.min(waitSeconds, claimWaitMax)) * 1000, claimWaitMsMax);
      const jobs = await claims.claim(call, { commands, leaseSeconds, count: 1, waitMs });
      return jobs.length === 0 ? {} : { found: true, task: taskOf(call, jobs[0]) };
    }),
    hotRoute(method.claimTasks, async ({ count, commands, leaseSeconds }, call) => {
      if (count < 1) throw invalidRequest("invalid body");
      if (count > claimMax) throw invalidRequest(`count exceeds maximum of ${claimMax}`);
      const jobs = await claims.claim(call, { commands, leaseSeconds, count, waitMs: 0 });
      const tasks = jobs.map((job) => taskOf(call, job));
      return { found: tasks.length > 0, tasks };
    }),
    hotRoute(method.heartbeatTask, async ({ id, extendSeconds }, call) => {
      await holder.heartbeat(call, id, extendSeconds);
      return { ok: true };
    }),
    hotRoute(method.abandonTask, async ({ id }, call) => {
      await holder.abandon(call, id);
      return { status: "requeued" };
    }),
    hotRoute(method.nackTask, async ({ id, delaySeconds, reason }, call) => {
      const applied = await holder.nack(call, id, delaySeconds, reason);
      return applied === undefined ? { status: "dlq" } : { status: "requeued", delaySeconds: applied };
    }),
    hotRoute(method.submitResult, async (request, call) => {
      checkOutcomes([request]);
      const { id, resultJson: result, status, error, artifacts } = request;
      return { result: await holder.submit(call, id, { status, error, artifacts, result }).catch(taskNotFound) };
    }),
    hotRoute(method.submitResults, async ({ results }, call) => {
      checkBatch(results.length);
      checkOutcomes(results);
      const submitted = results.map(async (one) => {
        const { taskId, resultJson: result, status, error, artifacts } = one;
        try {
          const stored = await holder.submit(call, taskId, { status, error, artifacts, result }).catch(taskNotFound);
          return { taskId, result: stored };
        } catch (cause) {
          return { taskId, error: messageOf(cause) };
        }
      });
      return { results: await Promise.all(submitted) };
    }),
    hotRoute(method.getTask, async ({ id }, call) => ({
      task: taskOf(call, await one(call, id, "not found")),
    })),
    hotRoute(method.getTaskResult, async ({ id, waitSeconds }, call) => {
      const seconds = /^\d{1,9}$/.test(waitSeconds) ? Math.min(Number(waitSeconds), resultWaitMax) : 0;
      // Only the job's ID is kept during the wait, so that its payload does not stay in memory.
      const found = await one(call, id, "task not found").then((job) =>
        isEnded(job.state) || seconds === 0 ? job : job.id,
      );
      if (typeof found === "string")
        await deps.jobWaits.wait(call, { ids: [parseJobId(found)!], forMs: seconds * 1000 });
      const job = typeof found === "string" ? await one(call, id, "task not found") : found;
      if (!isEnded(job.state)) throw rejected("NOT_FOUND", "result not found");
      return { task: taskOf(call, job), result: resultOf(job) };
    }),
  ];
}

function taskOf(call: Call, job: QueriedJob): ReturnType<typeof taskMessage> {
  return taskMessage(job, codeqCaller(call).tenant);
}

function newTask(call: Call, request: CreateTaskRequest, payload: string): NewTask {
  const { command, priority, webhook, maxAttempts, idempotencyKey, runAt, delaySeconds } = request;
  const unsupported = unsupportedOption(request);
  if (unsupported !== undefined) throw invalidRequest(unsupported);
  const at = runAt === "" ? undefined : parseTime(runAt);
  if (runAt !== "" && at === undefined) throw invalidRequest("invalid 'runAt' (use RFC3339)");
  if (delaySeconds < 0) throw invalidRequest("invalid 'delaySeconds' (must be >= 0)");
  const traceState = call.header("tracestate") ?? "";
  return { command, payload, priority, webhook, maxAttempts, idempotencyKey, runAt: at, delaySeconds, traceState };
}

function checkBatch(items: number): void {
  if (items === 0) throw invalidRequest("invalid body");
  if (items > batchMax) throw invalidRequest(`batch size exceeds maximum of ${batchMax}`);
}

/** Rewords the error for a missing task, because codeQ uses a different message when a result is submitted. */
function taskNotFound(cause: unknown): never {
  if (cause instanceof RpcError && cause.reason === "NOT_FOUND") throw rejected("NOT_FOUND", "task not found");
  throw cause;
}

/**
 * Returns the error message for one item of a batch. An internal error is thrown instead, and fails the whole request.
 */
function messageOf(cause: unknown): string {
  if (cause instanceof RpcError && cause.reason !== "INTERNAL") return cause.message;
  throw cause;
}

/**
 * Returns a route that calls `run` directly, without Connect's interceptors, because these methods run for every task.
 */
function hotRoute<M extends DescMethodUnary>(
  method: M,
  run: (request: MessageShape<M["input"]>, call: Call) => Promise<MessageInitShape<M["output"]>>,
): Route {
  return {
    method,
    hot: true,
    handler: {
      kind: "unary",
      async handle(call, bytes) {
        const request = decode(method.input, bytes) as MessageShape<M["input"]>;
        limitTexts(method.input, request);
        return encode(method.output, await run(request, call));
      },
    },
  };
}
