// Serves codeQ's gRPC stream for workers, over which they receive tasks and report results.

import type { DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import type { QueriedJob } from "@corvo/engine";
import { TaskService } from "@corvo/gen/codeq/v1/task_pb.js";
import {
  type Ready,
  type Result,
  ServerEventSchema,
  type TaskSchema,
  type WorkerEvent,
  WorkerEventSchema,
} from "@corvo/gen/workerpb/worker_pb.js";
import { checkJson, isJsonObject } from "@corvo/protocol";
import { accessOf, type Call, type MessageSink, RpcError, rejected, restExtensions } from "@corvo/transport";
import { timestamp } from "../../util/messages.js";
import { wholeSeconds } from "../../util/times.js";
import { streamAccess } from "../access.js";
import { completeRemaining } from "../batch.js";
import { CallParts } from "../call-parts.js";
import { CodeqCaller } from "../caller.js";
import { pause, TaskClaims, taskBytes } from "../claim.js";
import type { CodeqDeps } from "../deps.js";
import { TaskHolder } from "../end.js";
import { jobIdOf, taskIdOf } from "../ids.js";
import { memoryOfEvent } from "../memory.js";
import { checkOutcomes } from "../outcomes.js";
import { attemptsOf, commandOf, convertPriority } from "../task.js";
import { unsupportedEvent } from "../unsupported.js";
import { batchMax, refusalText, Session } from "./session.js";
import type { Move, OpenSession } from "./tenant-streams.js";

type ServerEventInit = MessageInitShape<typeof ServerEventSchema>;

/**
 * A worker asks for tasks with a `Ready` event, which has no timeout. The server handles it by claiming in a loop. Each
 * claim waits up to `waitMs` for tasks, and a claim that fails with a transient error is retried after `retryMs`.
 */
const waitMs = 60_000;
const retryMs = 1000;
/**
 * The maximum size, in bytes, of a message to the worker. gRPC clients close their stream if they receive a larger
 * message.
 */
const bytesMax = 4 * 1024 * 1024;
/**
 * The maximum bytes of claimed tasks that one stream holds in memory while its client reads too slowly. This keeps one
 * stream from using up the memory that it shares with other streams that use the same token.
 */
const heldBytesMax = 16 * 1024 * 1024;

/**
 * The permission check for each kind of event. A codeQ token must have the given scope, and a Corvo API key must be
 * allowed to call the equivalent REST method.
 */
const needs = {
  ready: need("codeq:claim", TaskService.method.claimTask),
  result: need("codeq:result", TaskService.method.submitResult),
  resultBatch: need("codeq:result", TaskService.method.submitResults),
  nack: need("codeq:nack", TaskService.method.nackTask),
  heartbeat: need("codeq:heartbeat", TaskService.method.heartbeatTask),
  abandon: need("codeq:abandon", TaskService.method.abandonTask),
};

function need(scope: string, method: DescMethod): (caller: CodeqCaller) => boolean {
  const access = accessOf(method, restExtensions);
  return (caller) => (caller.isOfCorvo ? caller.identity.may(access) : caller.rights.scopes.includes(scope));
}

/** Returns a function that handles each new `workerpb.WorkerStream` gRPC stream for one shard. */
export function workerStream(deps: CodeqDeps): OpenSession {
  const claims = new TaskClaims(deps);
  const holder = new TaskHolder(deps);
  return (call, out, move) => new WorkerSession(deps, call, out, move, claims, holder);
}

/** Handles the events of one worker's stream. */
class WorkerSession extends Session<typeof WorkerEventSchema, typeof ServerEventSchema> {
  protected readonly access = streamAccess.worker;
  private heldBytes = 0;

  constructor(
    deps: CodeqDeps,
    stream: Call,
    out: MessageSink,
    move: Move,
    private readonly claims: TaskClaims,
    private readonly holder: TaskHolder,
  ) {
    super(deps, stream, out, move, WorkerEventSchema, ServerEventSchema);
  }

  protected async hello({ event }: WorkerEvent): Promise<[CodeqCaller, ServerEventInit]> {
    if (event.case !== "hello") throw rejected("WRONG_STATE", "first event must be Hello");
    if (event.value.token === "") throw rejected("UNAUTHENTICATED", "auth failed: missing token");
    const found = await this.deps.codeq.authenticateStream("worker", event.value.token, this.stream);
    const id = event.value.workerId.trim() || found.rights.id;
    const caller = new CodeqCaller(found, { ...found.rights, id }, found.isOfCorvo);
    return [caller, { event: { case: "helloAck", value: { workerId: id, tenantId: caller.tenant } } }];
  }

  protected waits({ event }: WorkerEvent): boolean {
    return event.case === "ready";
  }

  protected async handle({ event }: WorkerEvent, call: Call, bytes: Uint8Array): Promise<ServerEventInit | undefined> {
    if (event.case === "hello") return errorEvent("FailedPrecondition", "already-authenticated");
    if (event.case === undefined) return errorEvent("InvalidArgument", unsupportedEvent(WorkerEventSchema, bytes));
    if (!needs[event.case](this.caller!)) return missingScope;
    switch (event.case) {
      case "ready":
        return this.ready(event.value, call);
      case "result":
        return { event: { case: "resultAck", value: await this.result(event.value, call) } };
      case "resultBatch": {
        const { results } = event.value;
        if (results.length === 0) return undefined;
        if (results.length > batchMax)
          return errorEvent("InvalidArgument", `batch size exceeds maximum of ${batchMax}`);
        return { event: { case: "resultAckBatch", value: { acks: await this.results(results, call) } } };
      }
      case "nack": {
        const { taskId, delaySeconds, reason } = event.value;
        const value = await acknowledged(taskId, async () => {
          const applied = await this.holder.nack(call, taskId, delaySeconds, reason);
          return { appliedDelaySeconds: applied ?? 0, dlq: applied === undefined };
        });
        return { event: { case: "nackAck", value } };
      }
      case "heartbeat": {
        const { taskId, extendSeconds } = event.value;
        const value = await acknowledged(taskId, () => this.holder.heartbeat(call, taskId, extendSeconds));
        return { event: { case: "heartbeatAck", value } };
      }
      case "abandon": {
        const { taskId } = event.value;
        const value = await acknowledged(taskId, () => this.holder.abandon(call, taskId));
        return { event: { case: "abandonAck", value } };
      }
    }
  }

  /**
   * Handles a worker's `Ready` event: waits for tasks, and responds exactly once. Clients never repeat a `Ready` event,
   * so transient errors are retried here instead of being reported.
   */
  private async ready({ commands, leaseSeconds, count }: Ready, call: Call): Promise<ServerEventInit | undefined> {
    const options = { commands, leaseSeconds, count: Math.min(Math.max(1, count), batchMax), waitMs, bytesMax };
    const { clock } = this.deps;
    const attempts = new CallParts(call);
    const rest = (part: Call): Promise<void> => pause(clock, part, retryMs);
    while (!call.aborted) {
      if (!this.deps.replica.serving) throw rejected("UNAVAILABLE", "the leader has changed; reconnect");
      try {
        const startMs = clock.monotonicMs();
        const jobs = await attempts.run((attempt) => this.claims.claim(attempt, options));
        // Fetches return at once while the server is stopping. Without a pause, this loop would starve the event loop.
        if (jobs.length === 0 && clock.monotonicMs() - startMs < retryMs) await attempts.run(rest);
        if (jobs.length === 0) continue;
        return this.deliver(jobs, count > 1, call);
      } catch (cause) {
        // If too many claims are waiting, the stream is closed. Retrying instead would let many streams, each with
        // thousands of pending `Ready` events, use up all memory.
        if (!(cause instanceof RpcError) || cause.reason === "TOO_MANY_STREAMS") throw cause;
        if (cause.reason === "FORBIDDEN") return errorEvent("PermissionDenied", cause.message);
        if (cause.code === "invalid_argument") return errorEvent("InvalidArgument", cause.message);
        await attempts.run(rest);
      }
    }
    return undefined;
  }

  /**
   * Sends claimed tasks to the worker. If the worker is reading slowly, the tasks are held back until the send buffer
   * has room, memory permitting. That way they can be requeued at once if the stream ends. Tasks that are already in
   * the send buffer cannot be requeued, because the worker may have received them.
   */
  private async deliver(jobs: QueriedJob[], asBatch: boolean, call: Call): Promise<undefined> {
    const bytes = memoryOfEvent(
      jobs.reduce((sum, job) => sum + taskBytes(job), 0),
      jobs.length,
    );
    const waits = this.room !== undefined && this.heldBytes + bytes <= heldBytesMax;
    const memory = waits ? this.deps.codeqMemory.forEvent(call, bytes) : undefined;
    this.heldBytes += bytes;
    try {
      while (memory && this.room) await this.room;
      if (call.aborted) return await this.claims.giveBackAll(call, jobs).then(nothing);
    } finally {
      this.heldBytes -= bytes;
      memory?.set(0);
    }
    const tasks = jobs.map((job) => streamTask(job, this.caller!.tenant));
    const event: ServerEventInit["event"] = asBatch
      ? { case: "taskBatch", value: { tasks } }
      : { case: "task", value: { task: tasks[0] } };
    // Return the promise instead of awaiting it, because an `await` would keep `jobs` in memory until the send has
    // finished.
    return this.send({ event })?.then(nothing);
  }

  /**
   * Handles a batch of task results. Successful results are acknowledged together in one Raft command, and the others
   * are handled individually. Once one of a task's results needs individual handling, that task's later results get it
   * too, so that they stay in order.
   */
  private async results(results: readonly Result[], call: Call): Promise<Acknowledged[]> {
    const others = new Set<string>();
    const plain = results.filter((result) => {
      if (!isPlain(result)) others.add(jobIdOf(result.taskId));
      return others.size === 0 || !others.has(jobIdOf(result.taskId));
    });
    const completions = plain.map(({ taskId, resultJson }) => ({
      taskId,
      result: resultJson.length > 0 ? resultJson : "{}",
    }));
    let completed: boolean[];
    try {
      checkOutcomes(results);
      completed = await this.holder.completeTogether(call, completions);
    } catch (cause) {
      const errorMessage = refusalText(cause);
      return results.map(({ taskId }) => ({ taskId, errorMessage }));
    }
    let next = 0;
    const acks = results.map((result) =>
      result === plain[next] && completed[next++] ? { taskId: result.taskId, ok: true } : undefined,
    );
    return completeRemaining<Acknowledged>(this.deps, call, acks, (at) => this.result(results[at], call));
  }

  private async result(reported: Result, call: Call): Promise<Acknowledged> {
    const { taskId, status, resultJson, error } = reported;
    if (status !== "COMPLETED" && status !== "FAILED") {
      const errorMessage = `invalid status (must be COMPLETED or FAILED): ${JSON.stringify(status)}`;
      return { taskId, errorMessage };
    }
    const result = objectText(resultJson);
    if (result === undefined) return { taskId, errorMessage: "invalid result_json" };
    // codeQ's SDK sends an empty field for a task that was completed without a result.
    const ending = { status, result: result === "" && status === "COMPLETED" ? "{}" : result, error, artifacts: [] };
    return acknowledged(taskId, async () => {
      checkOutcomes([reported]);
      await this.holder.finish(call, taskId, ending);
    });
  }
}

interface Acknowledged {
  taskId: string;
  ok?: boolean;
  errorMessage?: string;
  appliedDelaySeconds?: number;
  dlq?: boolean;
}

function streamTask(job: QueriedJob, tenantId: string): MessageInitShape<typeof TaskSchema> {
  return {
    id: taskIdOf(job.id),
    command: commandOf(job),
    payload: job.payload,
    priority: convertPriority(job.priority),
    webhook: job.request.callbackUrl,
    status: "IN_PROGRESS",
    workerId: job.workerId,
    leaseUntil: wholeSeconds(job.leaseExpiresMs),
    ...attemptsOf(job),
    tenantId,
    createdAt: timestamp(job.createdMs),
    updatedAt: timestamp(job.startedMs),
  };
}

async function acknowledged(taskId: string, run: () => Promise<Partial<Acknowledged> | void>): Promise<Acknowledged> {
  try {
    return { taskId, ok: true, ...((await run()) ?? {}) };
  } catch (cause) {
    return { taskId, errorMessage: refusalText(cause) };
  }
}

/**
 * Reports whether a result can be part of a batch ack: its status is `COMPLETED`, it has no error, and its JSON is
 * empty or starts with `{`. The JSON is fully validated later, with the ack.
 */
function isPlain({ status, resultJson, error }: Result): boolean {
  return status === "COMPLETED" && error === "" && (resultJson.length === 0 || resultJson[0] === "{".charCodeAt(0));
}

function errorEvent(code: string, message: string): ServerEventInit {
  return { event: { case: "error", value: { code, message } } };
}

const nothing = (): undefined => undefined;

const missingScope = errorEvent("PermissionDenied", "missing scope");

const strict = new TextDecoder("utf-8", { fatal: true });

/**
 * Decodes the bytes as text if they contain a valid JSON object. Returns an empty string if `bytes` is empty, and
 * undefined if it contains anything else.
 */
function objectText(bytes: Uint8Array): string | undefined {
  if (bytes.length === 0) return "";
  // This avoids `JSON.parse`, which takes seconds for a message of 16 MiB.
  if (!isJsonObject(bytes, 0, bytes.length) || checkJson(bytes, 0, bytes.length) !== undefined) return undefined;
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}
