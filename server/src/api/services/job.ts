// Looks up jobs by ID or by key, both unfinished jobs in memory and finished jobs in the archive. RPCs that change a job go
// directly to the engine, some after a check that the job is still as the caller saw it.

import { jobMessage, type QueriedJob, summaryMessage, valueLength } from "@corvo/engine";
import { type FindJobRequest, type Job, JobService, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import type { JobSummary } from "@corvo/gen/corvo/v1/search_pb.js";
import { decodeUtf8, isRefusal, limits, parseJobId, quoted } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import { commandWithData } from "../../rpc/commands.js";
import { readsOf } from "../../rpc/context.js";
import { findWholeJob, isDataLost, jobNotFound, warnOfDamage } from "../../rpc/find-job.js";
import { applied, setLogIndex } from "../../rpc/index-waits.js";
import { LongRead } from "../../rpc/read-turns.js";
import { commandIfAsSeen } from "../../rpc/seen-jobs.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { serverStopping, toRpcError } from "../../util/messages.js";
import { longRead } from "../interceptors/read-turns.js";
import { dependencies } from "./dependencies.js";
import type { ServiceDeps } from "./deps.js";

export const jobService = (deps: ServiceDeps): Handlers<typeof JobService> => ({
  retryJob: commandIfAsSeen(deps, JobService.method.retryJob),
  moveJob: commandIfAsSeen(deps, JobService.method.moveJob),
  deleteJob: commandIfAsSeen(deps, JobService.method.deleteJob),
  changeJob: commandWithData(deps, JobService.method.changeJob, ({ payloadJson }) => payloadJson.length),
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
  async bulkGetJobs({ jobIds, partial }, context) {
    const call = callOf(context);
    if (partial) return { jobs: (await readJobs(deps, call, jobIds, partialBytesMax)).jobs };
    return warnOfDamage(call, await longRead(deps, call, () => jobsWithIds(deps, call, jobIds)));
  },
  async awaitJobs({ jobIds, states, timeoutMs = awaitMsDefault, waitId, minIndex }, context) {
    const call = callOf(context);
    await applied(deps, call, Number(minIndex));
    const asked = [...new Set(jobIds)].map((text) => ({ text, id: parseJobId(text) }));
    const ids = asked.flatMap(({ id }) => id ?? []);
    // The response must be on its way before the call's deadline.
    const leftMs = (call.deadlineMs ?? Infinity) - deps.clock.monotonicMs() - 50;
    const forMs = ids.length < asked.length ? 0 : Math.min(timeoutMs, leftMs);
    await deps.jobWaits.wait(call, { ids, states, forMs, waitId });
    const isReady = deps.jobWaits.readiness(call, states);
    const ready = asked.filter(({ id }) => id === undefined || isReady(id)).map(({ text }) => text);
    if (ready.length === 0 && deps.jobWaits.isClosed) throw serverStopping();
    const index = deps.replica.engine.appliedIndex;
    setLogIndex(call, index);
    return { ...(await awaitedJobs(deps, call, ready, states)), logIndex: BigInt(index) };
  },
});

const awaitMsDefault = 30_000;
/** The size of a response that may leave jobs out. This leaves room below the 4 MiB that gRPC clients accept by default. */
const partialBytesMax = 2 * 1024 * 1024;

/** Reads as many of the jobs as fit into `bytesMax`, and at least one. A job that cannot be read fails alone. */
async function readJobs(
  deps: ServiceDeps,
  call: Call,
  jobIds: readonly string[],
  bytesMax: number,
  isWanted: (record: QueriedJob) => boolean = () => true,
) {
  const jobs: Job[] = [];
  const failures: { jobId: string; error: RpcError }[] = [];
  const steps = new LongRead(deps.readTurns, call);
  let bytes = 0;
  for (const jobId of jobIds) {
    await steps.end();
    if (call.aborted) break;
    try {
      const record = await findWholeJob(deps, call, jobId);
      if (record === undefined) throw jobNotFound(jobId);
      if (!isWanted(record)) continue;
      const job = await fullJob(deps, call, record);
      bytes += textBytes(job);
      if (bytes > bytesMax && jobs.length > 0) break;
      jobs.push(job);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      failures.push({ jobId, error });
    }
  }
  return { jobs, failures, isTooLarge: bytes > bytesMax };
}

/** Reads as many of the jobs that have ended a wait as fit into a response. */
async function awaitedJobs(deps: ServiceDeps, call: Call, jobIds: readonly string[], states: readonly JobState[]) {
  // A job may have been retried, or have moved on, since it ended the wait.
  const isWanted = ({ state }: QueriedJob) => finishedStates.includes(state) || states.includes(state);
  await deps.readTurns.next(call);
  const { jobs, failures } = await readJobs(deps, call, jobIds, partialBytesMax, isWanted);
  const errors = failures
    .filter(({ error }) => error.more.retryAfterMs === undefined)
    .map(({ jobId, error: { code, reason, message } }) => ({ jobId, code, reason, message }));
  // A job whose record is being repaired is left out. An empty response would make the caller ask again without a pause.
  if (failures.length > 0 && jobs.length + errors.length === 0) throw failures[0].error;
  return { jobs, errors };
}

const finishedStates = [JobState.COMPLETED, JobState.DEAD, JobState.CANCELLED];

function keyOf({ idempotencyKey, queue, uniqueKey }: FindJobRequest) {
  if (idempotencyKey && !queue && !uniqueKey) return { idempotencyKey };
  if (!idempotencyKey && queue && uniqueKey) return { queue, uniqueKey };
  const message = 'Identify the job either by "idempotency_key" alone, or by both "queue" and "unique_key".';
  const missing = uniqueKey ? "queue" : queue ? "unique_key" : "idempotency_key";
  throw rejected("INVALID_VALUE", message, { field: idempotencyKey ? (queue ? "queue" : "unique_key") : missing });
}

/** Reads all of the jobs, except for those that are missing or lost. */
async function jobsWithIds(deps: ServiceDeps, call: Call, jobIds: readonly string[]) {
  const { jobs, failures, isTooLarge } = await readJobs(deps, call, jobIds, limits.messageBytesMax);
  const message = "The requested jobs are larger than 16 MiB in total. Request fewer jobs at a time.";
  if (isTooLarge) throw rejected("TOO_LARGE", message, { field: "job_ids" });
  for (const { error } of failures) if (error.reason !== "NOT_FOUND" && !isDataLost(error)) throw error;
  return { jobs, damagedJobIds: failures.filter(({ error }) => isDataLost(error)).map(({ jobId }) => jobId) };
}

function textBytes(job: Job): number {
  const texts = [job.payloadJson, job.tagsJson, job.progressJson, job.checkpointJson, job.resultJson];
  texts.push(job.chainConfigJson, job.undoing?.resultJson ?? "");
  for (const { error, backtrace } of job.errors) texts.push(error, backtrace);
  for (const { name, url } of job.artifacts) texts.push(name, url);
  return texts.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
}

/** Builds the API's `Job` message, with the dependencies that the job is still waiting for. */
async function fullJob(deps: ServiceDeps, call: Call, record: QueriedJob): Promise<Job> {
  const job = jobMessage(record);
  if (record.waits > 0) job.waitingFor = (await dependencies(deps, call, record)).filter(({ met }) => !met);
  return job;
}

/** A dashboard polls hundreds of summaries every two seconds, so it reads a larger payload only when it shows that. */
const polledPayloadBytesMax = 256 * 1024;

/** Builds the `JobSummary` message for a job, which is the short form that the dashboard polls. */
export function jobSummary(record: QueriedJob, level: number): JobSummary {
  const summary = summaryMessage(record, level);
  const stored = record.request.payloadJsonBytes;
  summary.payloadOmitted = (valueLength(stored) || stored.length) > polledPayloadBytesMax;
  try {
    if (!summary.payloadOmitted) summary.payloadJson = decodeUtf8(record.payload);
  } catch (cause) {
    // One damaged payload must not fail the whole list. `GetJob` reports the error for that job.
    if (!(cause instanceof RpcError)) throw cause;
  }
  return summary;
}
