// An agent job runs in iterations. Each ack ends one iteration, and either completes the job, returns it to its queue, or
// holds it for a person to approve. The job keeps a record of its iterations, and can be replayed from any of them.
//
// A job that was enqueued without `agent` can continue too. From then on it runs in iterations, without any limits.

import { beginMessage, endMessage, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeIterationRecord,
  type IterationRecordInit,
  IterationRecordReader,
} from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { IterationRecordSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { AgentService, ApprovalPolicySchema, ReplayJobRequestSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { EnqueueRequestReader, encodeAgentState, FetchBatchJobTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema, EnqueueResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  asciiWord,
  durationMs,
  formatJobId,
  isRefusal,
  parseJobId,
  quoted,
  type Refusal,
  refuse,
  toMessage,
  trimAscii,
  Verb,
} from "@corvo/protocol";
import { type AttachedValue, badMessage, type Command, staleLookup } from "../../core/command.js";
import {
  changeDocument,
  costsOf,
  type DocumentEdit,
  growthRefusal,
  isLowOnDisk,
  storedCheckpoint,
  updateFacts,
} from "../../core/document.js";
import { command, defineFeature, jobFlag, query, rawCommand, respond } from "../../core/feature.js";
import type { Acknowledged, Acknowledgement, JobRef } from "../../core/hooks.js";
import type { JobView } from "../../core/job-view.js";
import { checkpointOf, readArchivedJob } from "../../core/job-view.js";
import { noteBytesMax } from "../../core/limits.js";
import { assign, makePending } from "../../core/lists.js";
import { hasRoomForData, textRefusal } from "../../core/memory.js";
import { usdOf } from "../../core/money.js";
import { addOwnedRecord, oldestOwnedRecord, removeOwnedRecord } from "../../core/owned-records.js";
import { copyBytes, LazyValues, readValue, ValueUnreadable } from "../../core/read-values.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import { findSeq40, liveJobRow, notFound, notLive } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import type { ArchivePlace } from "../../core/tables/archive.js";
import { decode, encode, encodeUtf8, noBytes, textOf, truncateText } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState, Suspicion } from "../../core/tables/job-table.js";
import { isReference, valueLength } from "../../core/tables/value-reference.js";
import type { Tenant } from "../../core/tenant.js";
import { storeValue } from "../../core/values.js";
import { AckOutcome } from "../../lifecycle/ack.js";
import { payersOf, totalsOf } from "../../lifecycle/ancestors.js";
import { capacityRefusal, insert } from "../../lifecycle/enqueue.js";
import { endJob } from "../../lifecycle/finish.js";
import { archivedJob } from "../../lifecycle/finished-jobs.js";
import { addHold, announceHold, holdJob, holdsIn, type NewHold } from "../../lifecycle/holds.js";
import { addWithLineage } from "../../lifecycle/inheritance.js";
import { findTargetJob, jobNotFound } from "../../lifecycle/job-commands.js";
import { readOptions, replayedOptions } from "../../lifecycle/job-options.js";
import { archivedQueue } from "../../lifecycle/queried-job.js";
import type { ParsedId } from "../../lifecycle/reads.js";
import { emptyUsage, readUsage } from "../budgets/usage.js";
import {
  addPolicy,
  addSharedPolicy,
  deletePolicy,
  listPolicies,
  listSharedPolicies,
  matchingPolicy,
  policyTable,
} from "./policies.js";

const isAgent = jobFlag(6);
const iterations = defineTable({
  kind: 3,
  owner: "job",
  value: IterationRecordSchema,
  valueFields: [IterationRecordSchema.field.checkpointJson, IterationRecordSchema.field.resultJson],
});
const statusNames = ["", "continue", "hold", "done"];
/** A job keeps at most this many iterations and bytes, but always the newest iteration. */
const iterationsKeptMax = 1000;
const iterationBytesMax = 4 * 1024 * 1024;
/** The API has 32 bits for the number of an iteration. */
const iterationMax = 2 ** 31 - 1;

/** An iteration of a job. A large checkpoint or result is read when you first use it, as `LazyValues` explains. */
export type IterationInfo = ReturnType<typeof readIteration>;

export const agents = defineFeature({
  tables: [iterations, policyTable],
  jobOptions: [EnqueueRequestSchema.field.agent],
  jobFlags: [isAgent],
  holds: [
    { kind: HoldKind.HANDLER, needsDecision: true },
    { kind: HoldKind.POLICY, needsDecision: true, explain: explainPolicy },
    { kind: HoldKind.MAX_ITERATIONS, needsDecision: true, explain: explainLimit },
    { kind: HoldKind.MAX_COST, needsDecision: true, explain: explainLimit },
  ],
  commands: [
    rawCommand(Verb.REPLAY, replay),
    command(AgentService.method.setApprovalPolicy, addPolicy),
    command(AgentService.method.deleteApprovalPolicy, deletePolicy),
  ],
  rpcQueries: [
    query(AgentService.method.listApprovalPolicies, (s, tenant) => ({
      policies: listPolicies(s, tenant).map((policy) => toMessage(ApprovalPolicySchema, policy)),
    })),
  ],
  queries: {
    policies: listPolicies,
    /** Returns the iterations of a live job, oldest first, or undefined if the job is not live. */
    liveIterations(s, tenant, id: ParsedId): IterationInfo[] | undefined {
      const row = findSeq40(s, tenant, id.createdMs, id.seq40);
      return row < 0 ? undefined : iterationsOf(s, s.job(row));
    },
    archivedIterations: (s, _tenant, record: Uint8Array) => iterationsOf(s, readArchivedJob(record)),
    valuesToReplay,
  },
  hooks: {
    admit: (_s, r) => void r.agent, // Throws for malformed bytes before they are stored.
    created: markAgent,
    revived: markAgent,
    timeLimit(s, row) {
      const { iterationTimeout, iterationTimeoutBytes } = s.job(row).request.agent;
      const ms = durationMs(iterationTimeoutBytes, 0, iterationTimeoutBytes.length);
      return ms > 0 ? { ms, error: `iteration_timeout exceeded (${iterationTimeout})` } : undefined;
    },
    describeLease(s, row, out, tagShift) {
      const { maxIterations, maxCostUsd, iterationTimeoutBytes } = s.job(row).request.agent;
      const { iteration, agentCostNanos } = s.job(row).document;
      const at = beginMessage(out, FetchBatchJobTag.agent + tagShift, 16);
      encodeAgentState(out, {
        maxIterations: Math.max(0, maxIterations),
        maxCostUsd: maxCostUsd > 0 ? maxCostUsd : 0,
        iterationTimeout: iterationTimeoutBytes,
        iteration: Math.max(1, iteration),
        totalCostUsd: usdOf(agentCostNanos),
      });
      endMessage(out, at);
    },
    admitAck: ackRefusal,
    handleAck: (s, row, ack, change) =>
      s.jobs.hasFlag(row, isAgent) || keepsRunning(ack) ? endIteration(s, row, ack, change) : undefined,
    listSharedSettings: listSharedPolicies,
    addSharedSetting: addSharedPolicy,
  },
});

function explainPolicy(_subject: ExplainSubject, { policy }: Hold): Reason {
  const message = `The job matched the approval policy "${policy}" and is held until someone approves or rejects it.`;
  return { code: ReasonCode.heldByPolicy, message, name: policy };
}

function explainLimit(_subject: ExplainSubject, { reason }: Hold): Reason {
  const message = `The job reached one of its agent limits and is held until someone approves or rejects it: ${reason}.`;
  return { code: ReasonCode.guardrail, message };
}

function iterationsOf(s: State, job: JobView): IterationInfo[] {
  const { seq, createdMs } = job;
  return job.recordsIn(iterations).map((bytes) => readIteration(s, { seq, createdMs }, bytes));
}

function markAgent(s: State, row: number, r: EnqueueRequestReader): void {
  if (r.hasAgent || s.job(row).document.iteration > 0) s.jobs.setFlag(row, isAgent);
}

function agentStatus(ack: Acknowledgement): string {
  return asciiWord(ack.agentStatus);
}

function keepsRunning(ack: Acknowledgement): boolean {
  return ["continue", "hold"].includes(agentStatus(ack));
}

function ackRefusal(s: State, row: number, ack: Acknowledgement): Refusal | undefined {
  const status = agentStatus(ack);
  const field = "agent_status";
  if (status === "") return undefined;
  if (!statusNames.includes(status))
    return refuse(
      "INVALID_VALUE",
      `Invalid value ${quoted(status)} for "agent_status": use "continue", "hold" or "done".`,
      {
        field,
      },
    );
  if (status === "done") return undefined;
  // A job that continues keeps what the ack reports in memory.
  return (
    growthRefusal(s, row, "checkpoint", ack.checkpointJsonBytes.length) ??
    growthRefusal(s, row, "result", ack.resultJsonBytes.length) ??
    textRefusal(s, row, "hold_reason", ack.holdReasonBytes.length, 0)
  );
}

function endIteration(s: State, row: number, ack: Acknowledgement, change: DocumentEdit): Acknowledged {
  const { jobs } = s;
  const usage = ack.usageBytes;
  const { document } = s.job(row);
  const iteration = Math.max(1, document.iteration);
  const facts = change.setFacts({
    iteration,
    agentCostNanos: costsOf(s, row, change).agentCostNanos + (readUsage(usage)?.costNanos ?? 0),
    revisionNote: "",
    approvedNanos: 0,
    attemptsBefore: jobs.attempt(row),
  });
  jobs.touch(row);
  jobs.setFlag(row, isAgent);
  const continues = keepsRunning(ack);
  const newHold = continues ? decideHold(s, row, ack, facts) : undefined;
  const reason = newHold && encodeUtf8(newHold.reason);
  // The iteration's record and the job's document share their values.
  const { checkpoint, result } = change;
  if (checkpoint !== undefined) change.storedCheckpoint = storeValue(s, row, checkpoint);
  if (result !== undefined) change.storedResult = storeValue(s, row, result);
  addIteration(s, row, change, {
    iteration,
    status: statusNames.indexOf(!continues ? "done" : reason === undefined ? "continue" : "hold"),
    checkpointJson: change.storedCheckpoint ?? storedCheckpoint(s, row),
    holdReason: reason,
    resultJson: change.storedResult ?? noBytes,
    usage,
  });
  const response = { holdReason: reason ?? noBytes, iteration: facts.iteration };
  if (!continues) {
    endJob(s, row, { state: JobState.completed, change });
    return { outcome: AckOutcome.acked, ...response };
  }
  change.resultObject = false;
  change.setFacts({ resultError: "" });
  change.report = undefined;
  const worker = s.workers.byNumber[jobs.worker(row)];
  changeDocument(s, row, change);
  assign(s, row, 0);
  jobs.setSuspicion(row, Suspicion.none);
  const hold = newHold && addHold(s, row, newHold);
  if (hold === undefined) makePending(s, row);
  if (agentStatus(ack) === "continue" && s.hooks.iterationEnded.first(jobs.flags(row), s, row)) {
    // A policy's hold repeats the iteration's number. New steps need a new one, because it is part of their keys.
    response.iteration = Math.min(iteration + 1, iterationMax);
    updateFacts(s, row, { iteration: response.iteration });
  }
  if (hold === undefined) {
    s.emitJobEvent(EventType.continued, row);
    s.setEventData({ iteration: facts.iteration });
  } else announceHold(s, row, hold, { iteration });
  s.events.setAttempt(jobs.attempt(row), worker);
  return { outcome: hold === undefined ? AckOutcome.continued : AckOutcome.held, ...response };
}

/**
 * Returns why the job is held, or undefined if its next iteration can start. The worker's own reason replaces the
 * server's. Unless the worker or a policy holds the job, this also counts the next iteration.
 */
function decideHold(s: State, row: number, ack: Acknowledgement, facts: { iteration: number; agentCostNanos: number }) {
  const own = textOf(truncateText(ack.holdReasonBytes, noteBytesMax));
  const hold = (kind: HoldKind, reason: string, policy = "") => ({
    kind,
    reason: trimAscii(own) ? own : reason,
    policy,
  });
  if (agentStatus(ack) === "hold") return hold(HoldKind.HANDLER, "");
  const ownCost = facts.agentCostNanos + (totalsOf(s, row)?.descendantNanos ?? 0);
  const policy = matchingPolicy(s, row, facts.iteration, ownCost);
  if (policy !== undefined) return hold(HoldKind.POLICY, `approval policy matched: ${policy}`, policy);
  facts.iteration = Math.min(facts.iteration + 1, iterationMax);
  const { maxIterations } = s.job(row).request.agent;
  if (maxIterations > 0 && facts.iteration > maxIterations)
    return hold(HoldKind.MAX_ITERATIONS, `max_iterations exceeded (${maxIterations})`);
  for (const one of payersOf(s, row)) {
    const [cost, max] = [one.row === row ? ownCost : one.agentCost, one.maxCost];
    if (max > 0 && cost > max)
      return hold(HoldKind.MAX_COST, `max_cost_usd exceeded (${usdOf(cost).toFixed(4)} > ${usdOf(max).toFixed(4)})`);
  }
  return undefined;
}

/** While memory or disk space is short, the record has no checkpoint and no result, and replaces all earlier ones. */
function addIteration(s: State, row: number, change: DocumentEdit, record: IterationRecordInit): void {
  const { iterationsKept, iterationsTotal, iterationBytes: bytes } = s.job(row).document;
  const facts = change.setFacts({ iterationsKept, iterationsTotal, iterationBytes: bytes });
  const hasRoom = hasRoomForData(s, s.queueOfJob(row).namespace) && !isLowOnDisk(s);
  const w = new Writer(256);
  const dropped = hasRoom ? {} : { checkpointJson: noBytes, resultJson: noBytes };
  encodeIterationRecord(w, { ...record, ...dropped, id: ++facts.iterationsTotal, atMs: s.logTimeMs });
  addOwnedRecord(s, iterations, row, w.view());
  facts.iterationsKept++;
  facts.iterationBytes += iterationBytes(new IterationRecordReader().read(w.view()));
  while (
    facts.iterationsKept > 1 &&
    (!hasRoom || facts.iterationsKept > iterationsKeptMax || facts.iterationBytes > iterationBytesMax)
  ) {
    const oldest = oldestOwnedRecord(s, iterations, row)!;
    facts.iterationBytes -= iterationBytes(oldest.read(new IterationRecordReader()));
    facts.iterationsKept--;
    removeOwnedRecord(s, iterations, row, oldest);
  }
}

/** Returns the size of a record including its values, which is how much a reader of the iterations gets. */
function iterationBytes(r: IterationRecordReader): number {
  return r.encodedLength + valueLength(r.checkpointJsonBytes) + valueLength(r.resultJsonBytes);
}

function readIteration(s: State, job: JobRef, bytes: Uint8Array) {
  const record = decode(IterationRecordSchema, bytes);
  const { costNanos, ...usage } = readUsage(record.usage) ?? emptyUsage;
  const values = new LazyValues(s, job);
  const info = {
    id: record.id,
    iteration: record.iteration,
    status: statusNames[record.status] ?? "",
    checkpoint: record.checkpointJson as Uint8Array,
    holdReason: textOf(record.holdReason),
    result: record.resultJson as Uint8Array,
    ...usage,
    costUsd: usdOf(costNanos),
    createdMs: Number(record.atMs),
    values: values.ranges,
  };
  values.resolve(info, "checkpoint", info.checkpoint, copyBytes);
  values.resolve(info, "result", info.result, copyBytes);
  return info;
}

/** The stored form of what a replay copies from a job. */
interface ReplaySource {
  /** The copy of a rejected job is held, like a retry of that job. */
  rejection: NewHold | undefined;
  job: JobRef;
  queue: string;
  request: Uint8Array;
  lineage: Uint8Array;
  payload: Uint8Array;
  checkpoint: Uint8Array;
}

/** Finds what a replay starts from. */
function replaySource(job: JobView, from: number): ReplaySource | Refusal {
  const { id, request, document } = job;
  if (!request.hasAgent) return refuse("WRONG_STATE", `job ${id} is not an agent job`);
  const record = job
    .recordsIn(iterations)
    .map((bytes) => decode(IterationRecordSchema, bytes))
    .findLast(({ iteration }) => iteration === from);
  const checkpoint = record?.checkpointJson ?? checkpointOf(job);
  if (record === undefined && checkpoint.length === 0)
    return refuse("WRONG_STATE", `iteration ${from} not found for job "${id}"`, { field: "from" });
  return {
    job: { seq: job.seq, createdMs: job.createdMs },
    queue: job.queueName,
    request: request.encoded,
    rejection: holdsIn(document).find(({ kind }) => kind === HoldKind.REJECTED),
    lineage: copyBytes(document.lineageBytes),
    payload: request.payloadJsonBytes,
    checkpoint,
  };
}

/**
 * Reads the values that a `ReplayJobRequest` copies, because the leader must attach them to the command. `found` is the
 * job's record in the archive, if the leader has looked it up.
 */
function valuesToReplay(
  s: State,
  tenant: Tenant,
  body: Uint8Array,
  found?: { bytes: Uint8Array; place: ArchivePlace },
): AttachedValue[] | ValueUnreadable {
  let source: ReplaySource | Refusal;
  try {
    const { jobId, from } = decode(ReplayJobRequestSchema, body);
    const id = parseJobId(jobId);
    const row = id === undefined ? notFound : findSeq40(s, tenant, id.createdMs, id.seq40);
    const isArchived =
      row === notLive && found !== undefined && archivedQueue(s, tenant, readArchivedJob(found.bytes), found.place);
    if (row < 0 && !isArchived) return [];
    source = replaySource(row < 0 ? readArchivedJob(found!.bytes) : s.job(row), from);
    // The archive is searched by sequence number, so it also finds a record for an ID with the wrong time.
    if (!isRefusal(source) && source.job.createdMs !== id!.createdMs) return [];
  } catch (cause) {
    source = badMessage(cause);
  }
  if (isRefusal(source)) return []; // The command is rejected when it is applied.
  const values: AttachedValue[] = [];
  for (const field of ["payload", "checkpoint"] as const) {
    if (!isReference(source[field])) continue;
    const content = readValue(s, source.job, field, source[field]);
    if (content instanceof ValueUnreadable) return content;
    values.push({ reference: copyBytes(source[field]), content: copyBytes(content) });
  }
  return values;
}

/** Adds a new job that starts from the checkpoint of an iteration, or else from the job's latest checkpoint. */
function replay(s: State, c: Command): Refusal | undefined {
  const { from } = decode(ReplayJobRequestSchema, c.body);
  if (from <= 0)
    return refuse("INVALID_VALUE", `Invalid value ${from} for "from": use the number of an iteration, starting at 1.`, {
      field: "from",
    });
  const job = findTargetJob(s, c);
  if (isRefusal(job)) return job;
  // The leader attaches values only for a job that exists. It has no record of a job that has finished since.
  if (job.state === 0) return c.hasValues ? staleLookup : jobNotFound(job);
  const source = replaySource(job.row < 0 ? archivedJob : s.job(job.row), from);
  if (isRefusal(source)) return source;
  const payloadJson = c.resolve(source.payload);
  const checkpointJson = c.resolve(source.checkpoint);
  if (payloadJson === undefined || checkpointJson === undefined) return staleLookup;
  const added = new EnqueueRequestReader().read(
    encode(EnqueueRequestSchema, {
      ...readOptions(source.request, replayedOptions),
      queue: source.queue,
      payloadJson: textOf(payloadJson),
      checkpointJson: textOf(checkpointJson),
    }),
  );
  const endedMs = job.row < 0 ? archivedJob.endedMs : undefined;
  const inserted = capacityRefusal(s, added) ?? addWithLineage(s, source.lineage, () => insert(s, added), endedMs);
  if (isRefusal(inserted)) return inserted;
  const row = liveJobRow(s, inserted.seq);
  if (source.rejection !== undefined) holdJob(s, row, { ...source.rejection, id: "" });
  respond(s, EnqueueResponseSchema, {
    jobId: formatJobId(inserted.createdMs, inserted.seq),
    status: source.rejection ? "held" : "pending",
    logIndex: BigInt(s.appliedIndex),
  });
  return undefined;
}
