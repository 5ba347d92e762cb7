import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { jobStateNames } from "@corvo/engine";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { EnqueueBatchRequestSchema, type EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { checkEnqueueBatch, isJobIdText, isRefusal, namespacePattern, scanJsonValue, Verb } from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import {
  accessOf,
  invalidJson,
  JsonCursor,
  openBrace,
  openBracket,
  type RpcError,
  refused,
  restExtensions,
  Turn,
} from "@corvo/transport";
import { defaultNamespace, type Principal } from "../auth/principal.js";
import { forbidden } from "../auth/refusals.js";
import type { Group } from "../group.js";
import { toRpcError } from "../rpc/context.js";

/** Jobs and bytes of one log entry. */
const batchJobsMax = 500;
const batchBytesMax = 1024 * 1024;
/** A job with all its documents is read at once. */
const jobBytesMax = 4 * 1024 * 1024;
const jobMembersMax = 1000;
const chainBytesMax = 256 * 1024;
const importAccess = accessOf(AdminService.method.importJobs, restExtensions);

type Job = MessageInitShape<typeof EnqueueRequestSchema>;

/**
 * Enqueues every job of a JSON backup anew, as Corvo does: pending, with a new id; queue, payload, priority, tags, checkpoint and chain are kept.
 * With `state`: only jobs that had one of these states, scheduled jobs at their time. All jobs are checked before the first one is enqueued. The text is read twice and job by job, so that others get their turn and no memory is
 * taken beside it. `onEnqueued` is called after each batch: it stays if a later one is refused.
 */
export async function importJobs(
  context: Group,
  bytes: Uint8Array,
  wish: { namespace: string; validateOnly: boolean; state: readonly string[] },
  who: Principal | undefined,
  onEnqueued: () => void,
): Promise<{ restoredJobs: number; skippedJobs: number; namespace: string }> {
  const unknown = wish.state.find((word) => !(jobStateNames as readonly string[]).includes(word));
  if (unknown !== undefined) throw invalid(`state "${unknown}" is not known: ${jobStateNames.join(", ")}`, "state");
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const parts = await findParts(text);
  const namespace = wish.namespace || parts.namespace || "default";
  if (!namespacePattern.test(namespace)) throw invalid("namespace is not the name of a namespace", "namespace");
  checkAccess(context, who, namespace);
  const each = (take: (command: Command) => Promise<void>) =>
    eachBatch(text, parts.jobsAt, wish.state, (jobs, from) => {
      checkAccess(context, who, namespace);
      return take(commandOf(context, namespace, jobs, from));
    });
  const counts = await each((command) => check(context, command));
  if (!wish.validateOnly) await each((command) => enqueue(context, command).then(onEnqueued));
  return { ...counts, namespace };
}

/** Throws if the caller may not add jobs to the namespace now. Its key can change during a long import. */
function checkAccess({ guard }: Group, who: Principal | undefined, namespace: string): void {
  if (who === undefined) return;
  const refusal = guard.refused(who, importAccess);
  if (refusal !== undefined) throw refusal;
  if (!who.overAll && namespace !== who.namespace) throw forbidden(`only the namespace ${who.namespace} is yours`);
}

/** Where the list of jobs begins (-1: there is none), and the namespace that the backup names. */
async function findParts(text: Buffer): Promise<{ jobsAt: number; namespace: string }> {
  const cursor = new JsonCursor(text);
  const turn = new Turn();
  const found = { jobsAt: -1, namespace: "" };
  for (const name of cursor.members()) {
    const byte = cursor.peek();
    if (name === "namespace" || (name === "jobs" && byte === letterN)) {
      const value = parse(cursor.value(scanJsonValue, 1024), name);
      if (name === "jobs") found.jobsAt = -1;
      else found.namespace = typeof value === "string" ? value : "";
    } else {
      if (name === "jobs" && byte !== openBracket) throw invalid("jobs must be a list", "jobs");
      if (name === "jobs") found.jobsAt = cursor.at;
      await cursor.skip(turn);
    }
    await turn.end();
  }
  if (cursor.peek() !== undefined) throw invalidJson();
  return found;
}

/** Calls `take` with the jobs of one command after another. `from`: number of the first one. */
async function eachBatch(
  text: Buffer,
  jobsAt: number,
  states: readonly string[],
  take: (jobs: Job[], from: number) => Promise<void>,
): Promise<{ restoredJobs: number; skippedJobs: number }> {
  if (jobsAt < 0) return { restoredJobs: 0, skippedJobs: 0 };
  const turn = new Turn();
  let jobs: Job[] = [];
  let bytes = 0;
  let count = 0;
  let skippedJobs = 0;
  let from = 0;
  const flush = async (): Promise<void> => {
    if (jobs.length > 0) await take(jobs, from);
    jobs = [];
    bytes = 0;
  };
  const cursor = new JsonCursor(text, jobsAt);
  for (const _ of cursor.items()) {
    const job = jobOf(cursor, count, states);
    if (job === undefined) skippedJobs++;
    else {
      const size = sizeOf(job);
      if (jobs.length === batchJobsMax || bytes + size > batchBytesMax) await flush();
      if (jobs.length === 0) from = count;
      jobs.push(job);
      bytes += size;
    }
    count++;
    await turn.end();
  }
  await flush();
  return { restoredJobs: count - skippedJobs, skippedJobs };
}

/** A command that adds some jobs to a namespace. Throws if they are not valid. */
function commandOf({ options }: Group, namespace: string, jobs: Job[], from: number): Command {
  const encoded = toBinary(EnqueueBatchRequestSchema, create(EnqueueBatchRequestSchema, { jobs }));
  const valid = checkEnqueueBatch(encoded, { payloadBytesMax: options.payloadBytesMax, rest: false });
  if (isRefusal(valid)) throw invalid(`job ${from} and following: ${valid.message}`, valid.field ?? "jobs");
  return {
    verb: Verb.ENQUEUE_BATCH,
    flags: 0,
    namespace: namespace === defaultNamespace ? "" : namespace,
    principal: "",
    requestHash: undefined,
    body: valid.body,
  };
}

async function check({ replica }: Group, command: Command): Promise<void> {
  const refusal = await replica.dryRun(command);
  if (refusal !== undefined) throw toRpcError(refusal);
}

async function enqueue({ replica }: Group, command: Command): Promise<void> {
  const full = replica.refusesNewWork(command.namespace);
  if (full) throw toRpcError(full);
  const answer = await replica.call(command);
  if (isRefusal(answer)) throw toRpcError(answer);
}

function sizeOf(job: Job): number {
  return (
    (job.payloadJson?.length ?? 0) +
    (job.tagsJson?.length ?? 0) +
    (job.checkpointJson?.length ?? 0) +
    (job.chainConfigJson?.length ?? 0) +
    200
  );
}

/**
 * The job at the cursor, which moves behind it. Documents stay the text that they are. Undefined: `states` are given, and it had another one; a
 * job that was written by hand without a state is pending.
 */
function jobOf(cursor: JsonCursor, i: number, states: readonly string[]): Job | undefined {
  if (cursor.peek() !== openBrace) throw invalid(`jobs[${i}] must be an object`, `jobs[${i}]`);
  const text = cursor.value(scanJsonValue, jobBytesMax);
  if (text === undefined) throw invalid(`jobs[${i}] is longer than ${jobBytesMax} bytes`, `jobs[${i}]`);
  const given = new Map<string, Buffer>();
  const members = new JsonCursor(text);
  let count = 0;
  for (const name of members.members()) {
    if (++count > jobMembersMax) throw invalid(`jobs[${i}] has more than ${jobMembersMax} members`, `jobs[${i}]`);
    const value = members.value(scanJsonValue, text.length)!;
    if (kept.has(name)) given.set(name, value);
  }
  const json = (name: string): string => {
    const value = given.get(name)?.toString() ?? "";
    return value === "null" ? "" : value;
  };
  const plain = (name: string): unknown => parse(given.get(name) ?? nullText, `jobs[${i}].${name}`);
  if (states.length > 0 && !(states as readonly unknown[]).includes(plain("state") ?? "pending")) return undefined;
  const queue = plain("queue");
  if (typeof queue !== "string" || queue === "") throw invalid("queue is required for each job", `jobs[${i}].queue`);
  const job: Job = {
    queue,
    payloadJson: json("payload"),
    tagsJson: json("tags"),
    checkpointJson: json("checkpoint"),
  };
  const priority = plain("priority");
  if (typeof priority === "number") job.priority = ["critical", "high"][priority] ?? "normal";
  if (typeof priority === "string") job.priority = priority;
  const retries = plain("max_retries");
  if (typeof retries === "number" && retries >= 0) {
    if (retries !== (retries | 0)) throw invalid("max_retries must be a whole number", `jobs[${i}].max_retries`);
    job.maxRetries = retries;
  }
  const backoff = plain("retry_backoff");
  if (typeof backoff === "string") job.retryBackoff = backoff;
  const ms = (name: string): bigint | undefined => {
    const value = plain(name);
    return typeof value === "number" && Number.isSafeInteger(value) && value > 0 ? BigInt(value) : undefined;
  };
  job.retryBaseDelayMs = ms("retry_base_delay_ms");
  job.retryMaxDelayMs = ms("retry_max_delay_ms");
  const at = plain("scheduled_at");
  const atMs = states.length > 0 && typeof at === "string" ? Date.parse(at) : Number.NaN;
  if (atMs > Date.now()) job.scheduledAt = timestampFromMs(atMs);
  const chain = json("chain_config");
  if (chain.length > chainBytesMax) throw invalid(`jobs[${i}].chain_config is too long`, `jobs[${i}].chain_config`);
  if (chain !== "") job.chainConfigJson = withoutInvalidIds(chain);
  return job;
}

const kept = new Set([
  ...["state", "scheduled_at"],
  ...["queue", "payload", "tags", "checkpoint", "chain_config"],
  ...["priority", "max_retries", "retry_backoff", "retry_base_delay_ms", "retry_max_delay_ms"],
]);
/** Of `null`. */
const letterN = 0x6e;
const nullText = Buffer.from("null");

/** A short value. Longer ones fit no field. */
function parse(text: Buffer | undefined, field: string): unknown {
  if (text === undefined || text.length > 1024) throw invalid(`${field} is too long`, field);
  return JSON.parse(text.toString());
}

/** Corvo v0.3 let jobs depend on texts that are no ids; here they would be refused, and the whole backup with them. */
function withoutInvalidIds(chainConfig: string): string {
  const config = JSON.parse(chainConfig) as { depends_on?: unknown };
  if (!Array.isArray(config?.depends_on)) return chainConfig;
  const known = config.depends_on.filter((id) => typeof id !== "string" || isJobIdText(id));
  return known.length === config.depends_on.length ? chainConfig : JSON.stringify({ ...config, depends_on: known });
}

function invalid(message: string, field: string): RpcError {
  return refused("INVALID_VALUE", message, {
    field,
  });
}
