// Decodes responses into the outcomes that the model predicts. By default, an outcome has the kind `done`, the response's
// `status`, and its other `fields` if it has any. The commands below have their own kinds, because the checks inspect
// them or the model predicts only some of their fields.

import { BulkChunkDoneSchema, BulkStartedSchema } from "@corvo/gen/corvo/internal/v1/bulk_pb.js";
import type { AckStatus, EnqueueStatus, Grant, LimitKeyRecord, Outcome, ResponseOf, Verb } from "../model/command.js";
import { methodOf } from "./commands.js";
import { decodePlain } from "./messages.js";

export function decodeOutcome(verb: Verb, bytes: Uint8Array): Outcome {
  if (verb === "bulkStart")
    return {
      kind: "bulkStarted",
      ...pick(decodePlain<{ id: string; logIndex: number }>(BulkStartedSchema, bytes), "id", "logIndex"),
    };
  if (verb === "bulk") {
    const { outcomes } = decodePlain<{ outcomes: Uint8Array }>(BulkChunkDoneSchema, bytes);
    return { kind: "bulk", outcomes: [...outcomes].map((number) => bulkOutcomes[number - 1]) };
  }
  const method = methodOf(verb);
  if (method === undefined) return { kind: "silent" };
  const response = decodePlain(method.output, bytes);
  const convert = converters[verb] as ((response: unknown) => Outcome) | undefined;
  if (convert) return convert(response);
  const {
    status = "",
    decision: _forAuditLog,
    holdReason: _alsoInJob,
    newJobId: _asNew,
    token: _ofDryRun,
    pauseId: _forUndo,
    ...fields
  } = response;
  return { kind: "done", status: status as string, ...(Object.keys(fields).length > 0 && { fields }) };
}

const bulkOutcomes = ["done", "not_found", "wrong_state", "refused", "again"] as const;

const converters: { [V in Verb]?: (response: ResponseOf<V>) => Outcome } = {
  enqueue: enqueued,
  replay: enqueued,
  changeJob: ({ jobId, state }) => ({ kind: "done", status: state, fields: { jobId } }),
  enqueueBatch: ({ jobIds, outcomes, batchId, logIndex }) => {
    return {
      kind: "enqueuedBatch",
      jobIds,
      statuses: outcomes as EnqueueStatus[],
      batchId: batchId || undefined,
      logIndex,
    };
  },
  createBatch: ({ batchId, logIndex }) => ({ kind: "batchCreated", batchId, logIndex }),
  sealBatch: ({ status, callbackJob, logIndex }) => ({
    kind: "sealed",
    status,
    callbackJobId: callbackJob?.id ?? "",
    logIndex,
  }),
  fetch: (response) => ({
    kind: "fetched",
    job: response.found ? grantOf({ ...response, startNow: false }) : undefined,
  }),
  fetchBatch: ({ jobs }) => ({ kind: "fetchedBatch", jobs: jobs.map(grantOf) }),
  ack: ({ state, holdReason, iteration }) =>
    iteration === 0 ? { kind: "acked" } : { kind: "acked", agent: { state, holdReason, iteration } },
  ackBatch: ({ acked, outcomes }) => ({ kind: "ackedBatch", acked, statuses: outcomes as AckStatus[] }),
  fail: ({ status, nextAttemptAtMs, attemptsRemaining }) => ({
    kind: "failed",
    status: status as "retrying" | "dead" | "held",
    nextAttemptMs: nextAttemptAtMs,
    attemptsRemaining,
  }),
  commit: ({ state, jobIds, outcomes, logIndex }) => ({
    kind: "stepped",
    state,
    jobIds,
    statuses: outcomes as EnqueueStatus[],
    logIndex,
  }),
  writeSteps: ({ results }) => ({ kind: "stepsWritten", results }),
  appendOutput: ({ results }) => ({ kind: "outputAppended", errors: results.map(({ error }) => error?.reason ?? "") }),
  release: ({ status }) => ({ kind: "released", status }),
  heartbeat: ({ jobs }) => {
    const entries = Object.entries(jobs).map(([id, job]) => [
      id,
      { ...pick(job, "status", "reason", "budgetExceeded"), stop: job.stop.replace("unspecified", "") || undefined },
    ]);
    return { kind: "extended", jobs: Object.fromEntries(entries) };
  },
  lifecycle: (response) => ({
    kind: "frame",
    correlation: response.requestId,
    jobs: response.jobs.map(grantOf),
    acked: response.acked,
    ackStatuses: response.outcomes as AckStatus[],
    error: response.error,
    jobIds: response.enqueuedJobIds,
    statuses: response.enqueueOutcomes as EnqueueStatus[],
  }),
  setBudget: ({ budget }) => {
    if (!budget?.id.startsWith("budget_")) throw new Error(`the budget has the invalid ID ${budget?.id}`);
    const fields = [
      "scope",
      "target",
      "namespace",
      "dailyUsd",
      "perJobUsd",
      "onExceed",
      "spentUsd",
      "exceeded",
    ] as const;
    return { kind: "budget", budget: pick(budget, ...fields) };
  },
  setPolicy: ({ policy }) => {
    if (!policy?.id.startsWith("apol_")) throw new Error(`the policy has the invalid ID ${policy?.id}`);
    return { kind: "policy", ...pick(policy, "name", "mode", "enabled") };
  },
  putSchedule: ({ id, name, replaced, logIndex }) => ({ kind: "schedule", id, name, replaced, logIndex }),
  runSchedule: (response) => ({ kind: "scheduleRun", ...pick(response, "jobId", "duplicate", "merged", "logIndex") }),
  putLimit: ({ limit }) => ({ kind: "limit", limit: limit! }),
  setLimitKey: limitKey,
  pauseLimitKey: limitKey,
  resumeLimitKey: limitKey,
  probeLimitKey: limitKey,
  resetLimitKey: limitKey,
};

function limitKey({ key }: ResponseOf<"setLimitKey">): Outcome {
  return { kind: "limitKey", key: keyRecordOf(key!) };
}

export function keyRecordOf(given: NonNullable<ResponseOf<"setLimitKey">["key"]>): LimitKeyRecord {
  const { pauseId: _pauseId, pausedBy: _pausedBy, pausedAtMs: _pausedAtMs, ...modelled } = given;
  const { overridden, opensAtMs: _opensAtMs, holders, ...key } = modelled;
  if (overridden !== (key.own !== undefined)) throw new Error(`"overridden" is wrong in ${JSON.stringify(given)}`);
  return { ...key, holders: holders.length < 10 ? holders.map(({ jobId }) => jobId).sort() : [] };
}

function enqueued({ jobId, status, uniqueExisting, logIndex }: ResponseOf<"replay">): Outcome {
  if (uniqueExisting !== (status === "duplicate"))
    throw new Error(`unique_existing is ${uniqueExisting}, but the status is ${status}`);
  return { kind: "enqueued", jobId, status: status as EnqueueStatus, logIndex };
}

function grantOf(job: ResponseOf<"fetchBatch">["jobs"][number]): Grant {
  return {
    ...(job.startNow && { startNow: true }),
    ...pick(job, "jobId", "queue", "payload", "attempt", "maxRetries", "leaseDuration", "checkpoint", "tags"),
    ...pick(job, "agent", "releases", "fence"),
    note: job.revisionNote,
    flow: job.flow,
    timeLimitMs: job.timeLimitMs || undefined,
  };
}

function pick<T, K extends keyof T>(from: T, ...keys: K[]): Pick<T, K> {
  return Object.fromEntries(keys.map((key) => [key, from[key]])) as Pick<T, K>;
}
