// Looks up jobs by ID or by key, both unfinished jobs in memory and finished jobs in the archive. RPCs that change a job go
// directly to the engine, so they have no handlers in this file.

import { copiedOptions, type JobRecord, readOptions } from "@corvo/engine";
import {
  type FindJobRequest,
  type Job,
  JobErrorSchema,
  JobSchema,
  type JobService,
  JobState,
} from "@corvo/gen/corvo/v1/job_pb.js";
import { type JobSummary, JobSummarySchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { errorCause, errorWords, firstLine, isRefusal, limits, quoted, toMessage } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import { artifactsOf } from "../../features/artifacts/stored-outcome.js";
import { readsOf } from "../../rpc/context.js";
import { findWholeJob, isDataLost, jobNotFound, warnOfDamage } from "../../rpc/find-job.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { toRpcError } from "../../util/messages.js";
import { longRead } from "../interceptors/read-turns.js";
import { dependencies } from "./dependencies.js";
import type { ServiceDeps } from "./deps.js";

export const jobService = (deps: ServiceDeps): Handlers<typeof JobService> => ({
  async getJob({ jobId }, context) {
    const call = callOf(context);
    const record = await findWholeJob(deps, call, jobId);
    if (!record) throw jobNotFound(jobId);
    return { job: await fullJob(deps, call, record) };
  },
  async findJob(request, context) {
    const call = callOf(context);
    const id = readsOf(deps, call).jobIdOfKey(keyOf(request));
    if (isRefusal(id)) throw toRpcError(id);
    const record = await findWholeJob(deps, call, id);
    if (record) return { job: await fullJob(deps, call, record) };
    const message = `No job was found for the key ${quoted(request.idempotencyKey || request.uniqueKey)}. Corvo remembers the key of a finished job only for a limited time, so search for an older job.`;
    throw rejected("NOT_FOUND", message, { field: request.idempotencyKey ? "idempotency_key" : "unique_key" });
  },
  async bulkGetJobs({ jobIds }, context) {
    const call = callOf(context);
    return warnOfDamage(call, await longRead(deps, call, () => jobsWithIds(deps, call, jobIds)));
  },
});

function keyOf({ idempotencyKey, queue, uniqueKey }: FindJobRequest) {
  if (idempotencyKey && !queue && !uniqueKey) return { idempotencyKey };
  if (!idempotencyKey && queue && uniqueKey) return { queue, uniqueKey };
  const message = 'Identify the job either by "idempotency_key" alone, or by both "queue" and "unique_key".';
  const missing = uniqueKey ? "queue" : queue ? "unique_key" : "idempotency_key";
  throw rejected("INVALID_VALUE", message, { field: idempotencyKey ? (queue ? "queue" : "unique_key") : missing });
}

async function jobsWithIds(deps: ServiceDeps, call: Call, jobIds: readonly string[]) {
  const jobs: Job[] = [];
  const damagedJobIds: string[] = [];
  let bytes = 0;
  for (const id of jobIds) {
    try {
      const record = await findWholeJob(deps, call, id);
      if (record === undefined) continue;
      bytes += textBytes(record);
      if (bytes > limits.messageBytesMax)
        throw rejected(
          "TOO_LARGE",
          "The requested jobs are larger than 16 MiB in total. Request fewer jobs at a time.",
          {
            field: "job_ids",
          },
        );
      jobs.push(await fullJob(deps, call, record));
    } catch (cause) {
      if (!isDataLost(cause)) throw cause;
      damagedJobIds.push(id);
    }
    await deps.readTurns.next(call);
  }
  return { jobs, damagedJobIds };
}

function textBytes(r: JobRecord): number {
  const documents = [r.payload, r.tags, r.progress, r.checkpoint, r.result, r.chainConfig];
  const errors = r.failures.flatMap(({ error, backtrace }) => [error, backtrace]);
  const artifacts = artifactsOf(r).flatMap(({ name, url }) => [name, url]);
  return [...documents, ...errors, ...artifacts].reduce((sum, text) => sum + text.length, 0);
}

/**
 * The enqueue options that `GetJob` includes in its response. To include another option, add a field to the `Job`
 * message with the same name and type as the field in `EnqueueRequest`.
 */
const shownOptions = [...copiedOptions, EnqueueRequestSchema.field.creator].filter(
  ({ localName }) => localName in JobSchema.field,
);

/**
 * Builds the API's `Job` message from a stored job, including the job's errors and the dependencies that it is still
 * waiting for.
 */
async function fullJob(deps: ServiceDeps, call: Call, record: JobRecord): Promise<Job> {
  const { id: jobId, failures, failuresTotal, waits } = record;
  const firstErrorId = failuresTotal - failures.length + 1;
  return toMessage(JobSchema, {
    ...readOptions(record.request, shownOptions),
    ...record,
    errors: failures.map((one, i) =>
      toMessage(JobErrorSchema, { ...one, id: firstErrorId + i, jobId, createdMs: one.atMs }),
    ),
    waitingFor: waits > 0 ? (await dependencies(deps, call, record)).filter(({ met }) => !met) : [],
    artifacts: artifactsOf(record),
  });
}

const lastErrorCharsMax = 256;
const flowOption = shownOptions.filter(({ name }) => name === "flow");

/** Builds the `JobSummary` message for a job, which is the short form that appears in search results and lists. */
export function jobSummary(record: JobRecord): JobSummary {
  const last = record.failures.at(-1);
  const holds = record.state === JobState.HELD ? record.holds : [];
  // `record` loads its checkpoint and result lazily, and the summary needs neither. We use `Object.create` because a
  // spread would load both.
  const summary = Object.assign(Object.create(record) as JobRecord, {
    payloadJson: listedPayload(record),
    errorGroup: last === undefined ? "" : errorCause(record.queue, last.kind, errorWords(last.error)),
    lastError: firstLine((last?.error ?? "").slice(0, lastErrorCharsMax)),
    holds,
    heldAt: holds[0]?.createdAt,
    agent: record.agent && { ...record.agent, iterationTimeout: "" },
    flow: readOptions(record.request, flowOption).flow,
    why: undefined,
  });
  return toMessage(JobSummarySchema, summary);
}

/**
 * Returns a job's payload for display in a list. If the payload cannot be read, it returns an empty string, so that one
 * damaged job does not fail the whole list. `GetJob` reports the error for that job.
 */
function listedPayload(record: JobRecord): Uint8Array | string {
  try {
    return record.payload;
  } catch (cause) {
    if (cause instanceof RpcError) return "";
    throw cause;
  }
}
