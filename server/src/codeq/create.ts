// Creates codeQ tasks by translating them into enqueue requests.

import { createHash } from "node:crypto";
import { fromBinary } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { QueriedJob } from "@corvo/engine";
import {
  type EnqueueRequestInit,
  encodeEnqueueBatchRequest,
  encodeEnqueueRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueBatchResponseSchema, EnqueueOutcome, EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandRule, isRefusal, limits, Verb } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import type { BackoffPolicy, CodeqSettings } from "../config/codeq/settings.js";
import { hostCheck } from "../features/webhooks/addresses.js";
import { executeOwn } from "../rpc/commands.js";
import { sizeLimitsAt } from "../rpc/size-limits.js";
import { timestamp } from "../util/messages.js";
import { executeBatch } from "./batch.js";
import type { CodeqDeps } from "./deps.js";
import { findLikelyLive, findUnfinished } from "./find-task.js";
import { shortCharsMax } from "./short-fields.js";
import { convertPriority, queueOf } from "./task.js";
import { written } from "./written.js";

/** A task to create, whether it came over REST, RPC or a stream. */
export interface NewTask {
  command: string;
  /** The payload as JSON text. */
  payload: string | Uint8Array;
  priority: number;
  webhook: string;
  maxAttempts: number;
  idempotencyKey: string;
  /** When the task should run. It takes precedence over `delaySeconds`. */
  runAt?: Timestamp | undefined;
  delaySeconds: number;
  traceParent?: string;
  traceState?: string;
}

/** A task in a batch, with its position and its enqueue request. */
interface Item {
  at: number;
  command: string;
  job: EnqueueRequestInit;
}

const keyBytesMax = 128;
/**
 * If a task's idempotency key belongs to a deleted job, `create` tries again with a modified key, up to this many
 * times. Each try costs a Raft command, and without a limit, specially crafted keys could make `create` loop forever.
 */
const deletedMax = 16;

/** Creates tasks for the codeQ-compatible API. Each task is stored as a Corvo job. */
export class TaskCreator {
  constructor(private readonly deps: CodeqDeps) {}

  /**
   * Creates a codeQ task, and returns the Corvo job that stores it. If the idempotency key is already in use, it
   * returns the existing job.
   */
  async create(call: Call, task: NewTask): Promise<QueriedJob> {
    const key = keyOf(task.idempotencyKey);
    let suffix = "";
    for (let round = 0; round <= deletedMax; round++) {
      const id = await this.add(call, task, key === "" ? "" : key + suffix);
      const record = findUnfinished(this.deps, call, id) ?? (await findLikelyLive(this.deps, call, id));
      if (record !== undefined) return record;
      // The idempotency key belongs to a job that was deleted. To create a new job, the next round uses the key with
      // the deleted job's ID appended.
      if (key === "" || suffix.endsWith(id))
        throw rejected("UNAVAILABLE", "the task was deleted immediately after it was created");
      suffix = ` ${id}`;
    }
    throw invalidRequest(
      `more than ${deletedMax} tasks with this idempotency key were deleted within a day; use another key`,
    );
  }

  /** Creates a codeQ task, which is stored as a Corvo job. Unlike `create`, it returns only that job's ID. */
  async createId(call: Call, task: NewTask): Promise<string> {
    if (task.idempotencyKey !== "") return (await this.create(call, task)).id;
    return this.add(call, task, "");
  }

  /**
   * Enqueues codeQ tasks as one batch, and returns the ID of the job that stores each task. If the batch is rejected,
   * it tries again with only the valid tasks, and then with one batch for each queue. The ID is undefined for a task
   * that was skipped, rejected or a duplicate. Call `createId` for such a task to get its ID or its error.
   */
  async addTogether(call: Call, tasks: readonly (NewTask | undefined)[]): Promise<(string | undefined)[]> {
    const { codeq } = this.deps.options;
    const nowMs = this.deps.nowMs();
    const ids = new Array<string | undefined>(tasks.length).fill(undefined);
    const all: Item[] = [];
    for (const [at, task] of tasks.entries())
      if (task !== undefined && isCommand(task.command))
        all.push({ at, command: task.command, job: requestOf(task, keyOf(task.idempotencyKey), codeq, nowMs) });
    if (await this.addItems(call, all, ids)) return ids;
    const rule = commandRule(Verb.ENQUEUE);
    const sizeLimits = sizeLimitsAt(this.deps.replica.engine.level, this.deps.options);
    const options = { ...sizeLimits, rest: false, checkHost: hostCheck(this.deps.options) };
    const valid = all.filter(({ job }) => !isRefusal(rule.validate(written(encodeEnqueueRequest, job), options)));
    if (valid.length < all.length && (await this.addItems(call, valid, ids))) return ids;
    const parts = byQueue(valid).filter(({ length }) => length > 1 && length < valid.length);
    await Promise.all(parts.map((items) => this.addItems(call, items, ids)));
    return ids;
  }

  /**
   * Enqueues the items as one batch, and writes the new jobs' IDs into `ids`. Returns false if the batch was rejected
   * and changed nothing.
   */
  private async addItems(call: Call, items: readonly Item[], ids: (string | undefined)[]): Promise<boolean> {
    if (items.length === 0) return true;
    const request = written(encodeEnqueueBatchRequest, { jobs: items.map(({ job }) => job) });
    const response = await executeBatch(this.deps, call, Verb.ENQUEUE_BATCH, request);
    if (response === undefined) return false;
    const { jobIds, outcomes } = fromBinary(EnqueueBatchResponseSchema, response);
    for (const [i, { at, command }] of items.entries()) {
      if (outcomes[i] === EnqueueOutcome.DUPLICATE) continue;
      this.deps.codeqMetrics.taskCreated(command);
      ids[at] = jobIds[i];
    }
    return true;
  }

  private async add(call: Call, task: NewTask, key: string): Promise<string> {
    const { deps } = this;
    const request = written(encodeEnqueueRequest, requestOf(task, key, deps.options.codeq, deps.nowMs()));
    try {
      const added = fromBinary(EnqueueResponseSchema, await executeOwn(deps, call, Verb.ENQUEUE, request));
      if (!added.uniqueExisting) deps.codeqMetrics.taskCreated(task.command);
      return added.jobId;
    } catch (cause) {
      if (!(cause instanceof RpcError)) throw cause;
      if (cause.more.field === "queue" && cause.code !== "resource_exhausted") throw invalidRequest("invalid command");
      if (cause.more.field === "callback_url") throw invalidRequest(webhookError(task.webhook, deps));
      if (cause.more.field === "delay_ms")
        throw invalidRequest(`invalid 'delaySeconds' (must be <= ${limits.delayMsMax / 1000})`);
      if (cause.more.field === "payload_json" && cause.reason === "INVALID_JSON")
        throw invalidRequest("invalid payload");
      throw cause;
    }
  }
}

/**
 * Returns codeQ's error message for an invalid webhook URL. Corvo rejects private addresses that codeQ accepts, so in
 * that case the message also keeps Corvo's explanation of what to do.
 */
function webhookError(url: string, { options }: CodeqDeps): string {
  const host = URL.parse(url)?.hostname;
  const problem = host && hostCheck(options)?.(host);
  return problem ? `invalid webhook url: ${problem}` : "invalid webhook url";
}

function byQueue(items: readonly Item[]): Item[][] {
  const queues = new Map<unknown, Item[]>();
  for (const item of items) {
    const known = queues.get(item.job.queue);
    if (known === undefined) queues.set(item.job.queue, [item]);
    else known.push(item);
  }
  return [...queues.values()];
}

/** Returns the error for an invalid request. */
export function invalidRequest(message: string): RpcError {
  return rejected("INVALID_VALUE", message);
}

function isCommand(command: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is refused
  return command.trim() !== "" && command.length <= shortCharsMax && !/[\u0000-\u001f\u007f]/.test(command);
}

function requestOf(task: NewTask, idempotencyKey: string, settings: CodeqSettings, nowMs: number): EnqueueRequestInit {
  const { command, webhook, priority, maxAttempts, traceParent = "", traceState = "" } = task;
  const queue = queueOf(command);
  if (!isCommand(command)) throw invalidRequest("invalid command");
  const most = Math.min(maxAttempts > 0 ? maxAttempts : settings.maxAttemptsDefault, limits.attemptsMax);
  const countsTwice = settings.attemptCounting === "codeq";
  const { scheduledAt, delayMs } = timesOf(task, nowMs);
  const { retryBackoff, retryBaseDelayMs, retryMaxDelayMs } = retriesOf(settings);
  return {
    queue,
    payloadJson: task.payload,
    priority: priorityWord(convertPriority(Math.min(9, Math.max(0, priority)))),
    callbackUrl: webhook,
    maxRetries: countsTwice ? Math.ceil(most / 2) : most,
    idempotencyKey,
    idempotencyFixed: idempotencyKey !== "",
    scheduledAt,
    delayMs,
    retryBackoff,
    retryBaseDelayMs,
    retryMaxDelayMs,
    traceparent: traceParent !== "" && /^[0-9a-f-]{55}$/.test(traceParent) ? traceParent : "",
    // A webhook needs the field, because it selects codeQ's format.
    codeqCommand: command !== queue || webhook !== "" ? command : "",
    codeqTraceState: traceState.slice(0, 512),
    codeqMaxAttempts: countsTwice ? most : 0,
  };
}

function priorityWord(priority: number): string {
  return ["critical", "high", "normal"][priority] ?? String(priority);
}

/** Returns the enqueue request's fields for a delayed task. If `runAt` is in the past, the task runs at once. */
function timesOf({ runAt, delaySeconds }: NewTask, nowMs: number): Pick<EnqueueRequestInit, "scheduledAt" | "delayMs"> {
  if (runAt !== undefined) return Number(runAt.seconds) * 1000 > nowMs - 1000 ? { scheduledAt: runAt } : {};
  return delaySeconds > 0 ? { delayMs: delaySeconds * 1000 } : {};
}

const policies: Record<BackoffPolicy, string> = {
  fixed: "fixed",
  linear: "linear",
  exponential: "exponential",
  exp_equal_jitter: "equal_jitter",
  exp_full_jitter: "full_jitter",
};

type Retries = Pick<EnqueueRequestInit, "retryBackoff" | "retryBaseDelayMs" | "retryMaxDelayMs">;

/**
 * Returns the backoff settings that apply when a task's lease expires. With exponential backoff, codeQ's first delay is
 * twice the base delay, while Corvo's first delay equals the base delay. The base delay is therefore doubled here.
 */
function retriesOf(settings: CodeqSettings): Retries {
  const { backoffPolicy, backoffBaseSeconds, backoffMaxSeconds } = settings;
  const factor = backoffPolicy === "fixed" || backoffPolicy === "linear" ? 1 : 2;
  return {
    retryBackoff: policies[backoffPolicy],
    retryBaseDelayMs: backoffBaseSeconds * factor * 1000,
    retryMaxDelayMs: backoffMaxSeconds * 1000,
  };
}

/**
 * Trims an idempotency key, and replaces a long key with its hash. This leaves room for `create` to append a job ID to
 * the key.
 */
function keyOf(given: string): string {
  const key = given.trim();
  return key === "" || Buffer.byteLength(key) <= keyBytesMax ? key : createHash("sha256").update(key).digest("hex");
}

/** Parses an RFC 3339 time. Returns undefined if the text is invalid. */
export function parseTime(text: string): Timestamp | undefined {
  const isTime = /^\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)$/.test(text);
  const ms = isTime ? Date.parse(text.toUpperCase()) : Number.NaN;
  return Number.isNaN(ms) ? undefined : (timestamp(ms) ?? timestamp(1));
}
