// Imports the jobs of a JSON export by enqueueing them again. All jobs are validated before the first is enqueued.

import { create, type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import { jobStateNames, type QueueRecord } from "@corvo/engine";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import {
  EnqueueBatchRequestSchema,
  EnqueueBatchResponseSchema,
  EnqueueOutcome,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  commandFlags,
  commandRule,
  isRefusal,
  limits,
  namespacePattern,
  quoted,
  type Refusal,
  sleep,
  Verb,
  validateEnqueueBatch,
} from "@corvo/protocol";
import { assertFormat, OtherVersion } from "@corvo/protocol/formats";
import type { Command } from "@corvo/replica";
import { accessOf, RpcError, rejected, restExtensions, Turn } from "@corvo/transport";
import { defaultNamespace, Principal } from "../auth/principal.js";
import { forbidden } from "../auth/refusals.js";
import { assertCaller, type Caller, chosenNamespace } from "../rpc/admin-caller.js";
import { sizeLimitsAt } from "../rpc/size-limits.js";
import type { Shard } from "../shards/shard.js";
import { toRpcError } from "../util/messages.js";
import type { BackupDeps } from "./deps.js";
import { FileValue, invalid, type JsonFields } from "./import-file.js";
import { type FileJob, ImportPlan, obstacles } from "./import-plan.js";
import { ImportRequests, ImportWarnings, type JobRequest, payloadLimits } from "./import-request.js";

/** These two constants limit the number and the total size of the imported jobs that go into one Raft log entry. */
const batchJobsMax = 500;
const batchBytesMax = 1024 * 1024;
/**
 * Limits the total number of chain steps in one Raft log entry. `batchBytesMax` does not limit their number enough,
 * because a step can take only a few bytes in the imported file.
 */
const batchStepsMax = 10_000;
/**
 * While an import is waiting for the caller's rate limit, it sleeps between `waitMsMin` and `waitMsMax` at a time, and
 * rechecks the caller's access after each sleep.
 */
const waitMsMin = 20;
const waitMsMax = 1000;
const importAccess = accessOf(AdminService.method.importJobs, restExtensions);
const fileFields = new Set(["namespace", "jobs", "queues", "paused_patterns", "meta"]);
const metaFields = new Set(["incomplete", "format", "server_version"]);
const queueFields = new Set(["name", "paused", "max_concurrency", "rate_limit", "rate_window_ms"]);

interface ImportQuery {
  namespace: string;
  validateOnly: boolean;
  state: readonly string[];
  skipWorkflows: boolean;
}

interface Imported {
  restoredJobs: number;
  skippedJobs: number;
  skippedWorkflowJobs: number;
  namespace: string;
  warnings: string[];
}

/** The settings that restrict how a queue's jobs run. An import applies them before it adds the first job. */
const restrictions = {
  pause: { verb: Verb.PAUSE_QUEUE, method: QueueService.method.pauseQueue, warning: "paused" },
  pattern: { verb: Verb.PAUSE_QUEUES, method: QueueService.method.pauseQueues, warning: "paused" },
  concurrency: { verb: Verb.SET_CONCURRENCY, method: QueueService.method.setConcurrency, warning: "limited" },
  rate: { verb: Verb.SET_THROTTLE, method: QueueService.method.setThrottle, warning: "limited" },
} as const;

/** A restriction from the imported file. `field` is its location there, such as `queues[2]`. */
interface Restriction {
  kind: keyof typeof restrictions;
  request: { name?: string; pattern?: string; max?: number; rate?: number; windowMs?: number };
  field: string;
}

/**
 * The jobs that are enqueued by one command. `fields` has each job's location in the imported file, such as `jobs[7]`.
 */
interface Batch {
  jobs: JobRequest[];
  fields: string[];
  bytes: number;
  steps: number;
}

/**
 * Enqueues every job of a JSON export as a pending job with a new ID. If `query.state` is not empty, only jobs that
 * were exported in one of those states are imported, and scheduled jobs keep their scheduled time. The file is parsed
 * one job at a time in several passes, so other requests can run in between, and only the plan takes extra
 * memory. `onEnqueued` is called after each batch. A batch stays enqueued even if a later batch is rejected or
 * the caller disconnects.
 */
export async function importJobs(
  context: BackupDeps,
  bytes: Uint8Array,
  query: ImportQuery,
  caller: Caller,
  onEnqueued: () => void,
): Promise<Imported> {
  const unknown = query.state.find((word) => !(jobStateNames as readonly string[]).includes(word));
  if (unknown !== undefined)
    throw invalid(`Invalid state "${unknown.slice(0, 32)}": use one of ${jobStateNames.join(", ")}.`, "state");
  const leave = context.open.imports.enter(caller);
  const memory = context.admin.plans.part(caller.principal, caller.peer);
  try {
    const turn = new Turn(caller.principal, () => assertCaller(context, caller, AdminService.method.importJobs));
    const file = await FileValue.ofFile(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), fileFields, turn);
    const namespace = query.namespace || chosenNamespace(caller) || file.string("namespace") || "default";
    if (!namespacePattern.test(namespace))
      throw invalid(
        `Invalid namespace ${JSON.stringify(namespace.slice(0, 64))}: use 1 to 63 lower-case letters, digits or dashes, with no dash at the start or end.`,
        "namespace",
      );
    checkAccess(context, caller, namespace);
    const meta = await file.given("meta")?.fields(metaFields);
    assertReadable(meta);
    const plan = await ImportPlan.of(file.given("jobs"), query.state, context.clock, memory);
    const ofFile = new ImportWarnings();
    if (meta?.has("incomplete")) ofFile.add("incomplete", "meta");
    const run = new Import(context, caller, namespace, plan, query.skipWorkflows, turn);
    const checked = await run.check();
    for await (const restriction of run.restrictionsIn(file)) {
      await run.restrict(restriction, true);
      ofFile.add(restrictions[restriction.kind].warning, restriction.field);
    }
    const done = query.validateOnly ? checked : await run.enqueue(run.restrictionsIn(file), onEnqueued);
    return { ...done, warnings: [...done.warnings, ...ofFile.sentences()] };
  } finally {
    memory.set(0);
    leave();
  }
}

/**
 * Throws if the caller is not currently allowed to add jobs to the namespace. The check is repeated, because the
 * caller's API key can be changed or revoked during a long import.
 */
function checkAccess(context: BackupDeps, caller: Caller, namespace: string): void {
  assertCaller(context, caller, AdminService.method.importJobs);
  const who = caller.principal;
  if (!(who instanceof Principal)) return;
  if (!who.overAll && namespace !== who.namespace)
    throw forbidden(`You only have access to the namespace ${who.namespace}.`);
}

function cannotImport({ value, fields }: FileJob, obstacle: string): RpcError {
  const id = fields.string("id");
  const job = id === "" ? value.field : `${value.field} (${quoted(id)})`;
  const advice =
    "Let such jobs finish first, or move them in a full backup with corvo restore, which replaces all data of the new server. To import the other jobs, set skip_workflows=true, or pass --skip-workflows.";
  return invalid(`${job} ${obstacle}, so it cannot be imported from JSON. No job was added. ${advice}`, value.field);
}

/** Imports the planned jobs in batches. `check` first validates all batches, and `enqueue` then enqueues them. */
class Import {
  constructor(
    private readonly context: BackupDeps,
    private readonly caller: Caller,
    private readonly namespace: string,
    private readonly plan: ImportPlan,
    private readonly skipsWorkflows: boolean,
    private readonly turn: Turn,
  ) {}

  check(): Promise<Imported> {
    return this.eachBatch(async (batch) => {
      checkAccess(this.context, this.caller, this.namespace);
      const refusal = await this.shard.relay.dryRun(this.commandOf(batch));
      if (refusal !== undefined) throw toRpcError(inFile(refusal, batch));
      return batch.jobs.length;
    });
  }

  /**
   * Returns the shard that stores the namespace, or shard 0 if the namespace has no shard yet. Such a namespace has no
   * data, so any shard can validate the jobs to be imported.
   */
  private get shard(): Shard {
    return this.context.shards[this.context.namespaces.shardOf(this.namespace) ?? 0];
  }

  /** Yields the pauses and limits in the file, except for the limits that the queues on this server already have. */
  async *restrictionsIn(file: JsonFields): AsyncGenerator<Restriction> {
    const reads = this.shard.replica.engine.reads({ flags: 0, namespace: this.namespaceInLog });
    const limited = new Map<string, QueueRecord>();
    for (const queue of reads.eachQueue()) if (queue.maxConcurrency || queue.rateLimit) limited.set(queue.name, queue);
    const prefix = `${this.namespace}::`;
    for await (const queue of file.given("queues")?.items() ?? []) {
      const fields = await queue.fields(queueFields);
      const [name, max, rate] = [fields.string("name"), fields.int32("max_concurrency"), fields.int32("rate_limit")];
      const { field } = queue;
      const own = limited.get(name.startsWith(prefix) ? name.slice(prefix.length) : name);
      if (fields.given("paused")?.parsed() === true) yield { kind: "pause", request: { name }, field };
      if (max && !own?.maxConcurrency) yield { kind: "concurrency", request: { name, max }, field };
      if (rate && !own?.rateLimit)
        yield { kind: "rate", request: { name, rate, windowMs: fields.int32("rate_window_ms") }, field };
    }
    for await (const item of file.given("paused_patterns")?.items() ?? []) {
      const pattern = item.parsed();
      if (typeof pattern !== "string") throw item.wrong("must be a string");
      yield { kind: "pattern", request: { pattern }, field: item.field };
    }
  }

  /** Applies a pause or a limit. With `isDryRun`, it only checks that the command would succeed. */
  async restrict({ kind, request, field }: Restriction, isDryRun: boolean): Promise<void> {
    const { verb, method } = restrictions[kind];
    assertCaller(this.context, this.caller, method);
    const input: DescMessage = method.input;
    const body = toBinary(input, create(input, request));
    const valid = commandRule(verb).validate(body, { payloadBytesMax: 0, rest: false });
    if (isRefusal(valid)) throw invalid(`${field}: ${valid.message}`, field);
    const command = this.command(verb, 0, valid.body);
    const outcome = await (isDryRun ? this.shard.relay.dryRun(command) : this.shard.relay.call(command));
    if (isRefusal(outcome)) throw toRpcError({ ...outcome, field, message: `${field}: ${outcome.message}` });
  }

  /**
   * Applies the file's pauses and limits, and then enqueues the jobs. The order matters, because a worker could
   * otherwise fetch a job that should have to wait.
   */
  async enqueue(restrictions: AsyncIterable<Restriction>, onEnqueued: () => void): Promise<Imported> {
    const error = await this.context.namespaces.place(this.namespace);
    if (error !== undefined) throw error;
    for await (const restriction of restrictions) await this.restrict(restriction, false);
    const { replica, relay } = this.shard;
    let added = 0;
    const take = async (batch: Batch, warnings: ImportWarnings): Promise<number> => {
      checkAccess(this.context, this.caller, this.namespace);
      const command = this.commandOf(batch);
      const response = replica.rejectsNewWork(command.namespace) ?? (await relay.call(command));
      if (isRefusal(response)) throw toRpcError(inFile(response, batch));
      onEnqueued();
      const { outcomes } = fromBinary(EnqueueBatchResponseSchema, response);
      for (const [i, field] of batch.fields.entries())
        if (outcomes[i] === EnqueueOutcome.DUPLICATE) warnings.add("duplicate", field);
      const count = outcomes.filter((outcome) => outcome !== EnqueueOutcome.DUPLICATE).length;
      added += count;
      return count;
    };
    try {
      return await this.eachBatch(take, true);
    } catch (cause) {
      throw added > 0 && cause instanceof RpcError ? stoppedHalfway(cause, added) : cause;
    }
  }

  /** Groups the jobs into batches and passes each batch to `take`, which returns how many new jobs the batch added. */
  private async eachBatch(
    take: (batch: Batch, warnings: ImportWarnings) => Promise<number>,
    isLimited = false,
  ): Promise<Imported> {
    const { plan, namespace } = this;
    const warnings = new ImportWarnings();
    const requests = new ImportRequests(plan, warnings, this.sizeLimits());
    const counts = { restoredJobs: 0, skippedJobs: 0, skippedWorkflowJobs: 0 };
    let batch: Batch = { jobs: [], fields: [], bytes: 0, steps: 0 };
    const flush = async (): Promise<void> => {
      if (batch.jobs.length > 0) counts.restoredJobs += await take(batch, warnings);
      batch = { jobs: [], fields: [], bytes: 0, steps: 0 };
    };
    const add = async (job: FileJob): Promise<void> => {
      const { field, bytes } = job.value;
      const isFull = batch.jobs.length === batchJobsMax || batch.bytes + bytes > batchBytesMax;
      if (isFull || batch.steps >= batchStepsMax) await flush();
      if (isLimited) await this.waitForRateLimit();
      const request = await requests.of(job);
      batch.jobs.push(request);
      batch.steps += request.chain?.steps?.length ?? 0;
      batch.fields.push(field);
      batch.bytes += bytes;
    };
    for await (const { job, outcome } of plan.inOrder()) {
      await this.turn.end();
      if (outcome === "imported") await add(job);
      else if (outcome === "filtered") counts.skippedJobs++;
      else if (outcome === "expired") warnings.add(outcome, job.value.field);
      else if (!this.skipsWorkflows) throw cannotImport(job, obstacles[outcome]);
      else {
        counts.skippedWorkflowJobs++;
        warnings.add("notPlain", job.value.field);
      }
    }
    await flush();
    return { ...counts, namespace, warnings: warnings.sentences() };
  }

  /**
   * Charges one job to the caller's rate limit. It waits instead of failing, because an error would leave half of the
   * file imported.
   */
  private async waitForRateLimit(): Promise<void> {
    const { context, caller } = this;
    if (!(caller.principal instanceof Principal)) return;
    for (;;) {
      const header = (name: string): string | undefined => caller.header(name);
      const limited = context.guard.limits.spend(caller.principal, importAccess, 1, header, caller.peer);
      if (limited === undefined) return;
      await sleep(context.clock, Math.min(Math.max(limited.more.retryAfterMs ?? 0, waitMsMin), waitMsMax));
      checkAccess(context, caller, this.namespace);
    }
  }

  private sizeLimits() {
    return payloadLimits(sizeLimitsAt(this.shard.replica.engine.level, this.context.options));
  }

  /** Builds the command that enqueues a batch, and throws if one of its jobs is invalid. */
  private commandOf(batch: Batch): Command {
    const body = toBinary(EnqueueBatchRequestSchema, create(EnqueueBatchRequestSchema, { jobs: batch.jobs }));
    if (body.length > limits.messageBytesMax)
      throw invalid(
        `${batch.fields[0]} is too large to import: a job must fit into one request of 16 MiB.`,
        batch.fields[0],
      );
    const valid = validateEnqueueBatch(body, { ...this.sizeLimits(), rest: false, imported: true });
    if (isRefusal(valid)) {
      const { message, field = "jobs" } = inFile(valid, batch);
      throw invalid(message, field);
    }
    return this.command(Verb.ENQUEUE_BATCH, commandFlags.imported, valid.body);
  }

  private command(verb: Command["verb"], flags: number, body: Uint8Array): Command {
    const { namespaceInLog: namespace, mayContinue } = this;
    return { verb, flags, namespace, principal: "", requestHash: undefined, mayContinue, body };
  }

  private get namespaceInLog(): string {
    return this.namespace === defaultNamespace ? "" : this.namespace;
  }

  private readonly mayContinue = (): boolean => {
    try {
      checkAccess(this.context, this.caller, this.namespace);
      return true;
    } catch {
      // The caller has lost access. Returning false makes the shard reject the pending command.
      return false;
    }
  };
}

/**
 * Tells the caller how to finish an import that has failed after it added some jobs. Clients and proxies retry temporary
 * errors by themselves, which would repeat jobs that have no ID. Every cause except a loss of access therefore becomes
 * `WRONG_STATE`.
 */
function stoppedHalfway({ code, reason, message, more }: RpcError, added: number): RpcError {
  const advice =
    "To add the rest, import the same file again within 24 hours. Corvo skips the jobs that it recognizes by their IDs.";
  const text = `The import stopped after it had added ${added} jobs. ${advice} The cause was: ${message}`;
  const hasLostAccess = code === "unauthenticated" || code === "permission_denied";
  return hasLostAccess ? new RpcError(code, reason, text, more) : rejected("WRONG_STATE", text, { field: more.field });
}

/** Rewrites an error so that it names the job by its place in the file instead of its place in the batch. */
function inFile(refusal: Refusal, { fields }: Batch): Refusal {
  const [, number, rest] = /^jobs\[(\d+)\](.*)/.exec(refusal.field ?? "") ?? [];
  const job = fields[Number(number)];
  if (job === undefined) return refusal;
  const message = refusal.message.replace(/^job \d+ /, "").replace(`jobs[${number}].`, "");
  return { ...refusal, field: job + rest, message: `${job}: ${message}` };
}

/**
 * Throws if this server cannot read the export's format version. A file without `meta.format` was written by hand or by
 * Corvo 0.3, and is treated as version 1.
 */
function assertReadable(meta: JsonFields | undefined): void {
  try {
    assertFormat("export", meta?.number("format") || 1, "the export", meta?.string("server_version"));
  } catch (cause) {
    throw cause instanceof OtherVersion ? rejected("UNSUPPORTED", cause.explanation, { field: "meta.format" }) : cause;
  }
}
