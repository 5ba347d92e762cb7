// Applies one action, such as retry or cancel, to many jobs. A small operation runs while the caller waits. A large
// operation is stored in the Raft log as a task, which `features/bulk/runner.ts` executes in the background.

import { hash } from "node:crypto";
import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import type { Reads } from "@corvo/engine";
import { type BulkTaskRecord, bulkOutcomeNames, jobStateNames } from "@corvo/engine";
import {
  type BulkStartCommand,
  BulkStartCommandSchema,
  type BulkStarted,
  BulkStartedSchema,
} from "@corvo/gen/corvo/internal/v1/bulk_pb.js";
import * as pb from "@corvo/gen/corvo/v1/bulk_pb.js";
import { SearchFilterSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import {
  bulkActions,
  bulkBlockJobs,
  commandFlags,
  failpoint,
  formatJobId,
  isRefusal,
  packBulkBlock,
  pageSize,
  readBulkBlock,
  requestHash,
  toMessage,
  Verb,
} from "@corvo/protocol";
import type { Command } from "@corvo/replica";
import { type Call, rejected, Turn } from "@corvo/transport";
import { damagedJobsMax } from "@corvo/view";
import { fullName, ownName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { requireData } from "../../auth/user-data.js";
import type { Chosen } from "../../features/bulk/by-ids.js";
import {
  type BulkContext,
  checkAction,
  checkCondition,
  choose,
  scopeChanged,
  select,
  unknownAction,
  whoSeesThis,
} from "../../features/bulk/choose.js";
import { type BulkWork, Outcome, runChunk } from "../../features/bulk/chunks.js";
import { describeAction, describeCounts } from "../../features/bulk/describe.js";
import { countDryRun, countEligible } from "../../features/bulk/dry-run.js";
import { Previews, previewMs } from "../../features/bulk/previews.js";
import { progressOf, taskMessage } from "../../features/bulk/progress.js";
import { queuesOfJobs } from "../../features/bulk/queues.js";
import { TaskResults } from "../../features/bulk/task-results.js";
import { frequentErrorMessages } from "../../features/error-groups/messages.js";
import { changedJobs, decisions, noteRepeat, queuesOfCall, startedTasks, submitChecked } from "../../rpc/changes.js";
import { commands } from "../../rpc/commands.js";
import { type Caller, callerOf, clientOfCall, principalName, readsOf } from "../../rpc/context.js";
import { warnOfDamage } from "../../rpc/find-job.js";
import { setLogIndex } from "../../rpc/index-waits.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp, toRpcError } from "../../util/messages.js";
import type { ServiceDeps } from "./deps.js";

/** An operation on more jobs than this runs in the background. */
const synchronousJobsMax = 10_000;
/**
 * One `ListBulkItems` request scans about this many jobs at most. If that does not fill the page, the response has a
 * `cursor` from which the client can continue.
 */
const scannedItemsMax = 100_000;

type BulkResponse = MessageInitShape<typeof pb.BulkResponseSchema>;

export function bulkService(given: ServiceDeps): Handlers<typeof pb.BulkService> {
  const runner = given.bulkRunner;
  const deps: BulkContext = { ...given, runner, previews: new Previews() };
  const results = new TaskResults(given.replica, given.shards[0].replica, given.guard.audit);
  const addResults = (): Promise<void> =>
    results.addMissing().catch((cause: Error) => {
      deps.log.warn("could not write the result of a bulk operation to the audit log", { error: cause.message });
    });
  runner.afterTask = addResults;
  const resume = (): void => {
    runner.wake();
    void addResults();
  };
  // Whenever this node becomes the leader, it resumes the background bulk actions that a restart or an earlier leader
  // left unfinished.
  void deps.replica.whenServing().then(resume);
  let wasServing = false;
  given.events.onEntry(() => {
    const { serving } = deps.replica;
    if (serving && !wasServing) resume();
    wasServing = serving;
  });
  const { cancelBulkTask } = commands(deps, pb.BulkService);
  return {
    async bulk(request, context) {
      const startMs = deps.clock.monotonicMs();
      const response = await bulk(deps, results, callOf(context), request);
      if (response.affected !== undefined) response.durationMs = BigInt(Math.round(deps.clock.monotonicMs() - startMs));
      return warnOfDamage(callOf(context), response);
    },
    previewBulk: async (request, context) =>
      warnOfDamage(callOf(context), await preview(deps, callOf(context), request)),
    getBulkTask: ({ id }, context) => ({ task: taskMessage(taskOf(readsOf(deps, callOf(context)), id)) }),
    listBulkTasks: (_request, context) => ({
      tasks: readsOf(deps, callOf(context)).bulkTasks().map(taskMessage),
    }),
    listBulkItems: (request, context) => listItems(readsOf(deps, callOf(context)), request),
    async cancelBulkTask(request, context) {
      const response = await cancelBulkTask(request, context);
      failpoint("bulk-cancel-after");
      return response;
    },
    async *watchBulkTask({ id }, context) {
      const call = callOf(context);
      const reads = readsOf(deps, call);
      taskOf(reads, id);
      const leave = deps.open.eventStreams.enter(call);
      try {
        for await (const { type, task } of progressOf(deps.clock, reads, id, call))
          yield { type, task: taskMessage(task) };
      } finally {
        leave();
      }
    },
  };
}

async function bulk(
  deps: BulkContext,
  results: TaskResults,
  call: Call,
  request: pb.BulkRequest,
): Promise<BulkResponse> {
  checkAction(request.action, request.moveToQueue, request.priority);
  // As with `MoveJob`, other workers would get the jobs' data.
  if (request.action === "move") requireData(deps.guard, call, "action");
  fullName(principalOf(call), request.moveToQueue);
  checkCondition(request.filter?.payloadJq ?? "");
  if (request.unchanged && request.token === "")
    throw rejected(
      "REQUIRED",
      "The field `unchanged` can only be used together with `token`. Preview the bulk action first, and send the token from that response.",
      { field: "token" },
    );
  if (request.force && request.action !== "cancel" && request.action !== "delete")
    throw rejected("INVALID_VALUE", 'The field `force` can only be used with "cancel" or "delete". Remove it.', {
      field: "force",
    });
  const first = earlierResponse(deps, results, call, request);
  if (first !== undefined) return first;
  const chosen = await choose(deps, call, request);
  deps.guard.checkUnchanged(call);
  const total = chosen.seqs.length + chosen.unknown;
  if (request.expectedCount !== undefined && Number(request.expectedCount) !== total)
    throw scopeChanged(
      `The request selects ${total} jobs, but expected_count is ${request.expectedCount}. Nothing was changed.`,
    );
  if (request.validateOnly) {
    call.addHeader("corvo-validate-only", "true");
    const { archive, engine } = deps.replica;
    const leave = deps.open.bulkActions.enter(call);
    const counts = await countDryRun(call, readsOf(deps, call), archive, request, chosen).finally(leave);
    deps.guard.checkUnchanged(call);
    return { ...counts, damagedJobIds: chosen.damagedJobIds, logIndex: BigInt(engine.appliedIndex) };
  }
  await describe(deps, call, request, chosen);
  const isTask = request.async || request.spreadMs > 0n || total > synchronousJobsMax;
  if (!isTask && request.requestId === "") return runNow(deps, call, request, chosen);
  const started = await (isTask ? startTask : rememberSelection)(deps, call, request, chosen);
  if (started.immediate !== undefined) return runRemembered(deps, call, request, started);
  describeTask(results, call, started.id, chosen.unknown);
  // The background task contains only jobs that exist, so unknown job IDs are reported in this response instead.
  const skipped: Record<string, bigint> = chosen.unknown > 0 ? { not_found: BigInt(chosen.unknown) } : {};
  return { ...queued(call, started, chosen.seqs.length), skipped, damagedJobIds: chosen.damagedJobIds };
}

/** Describes an action for the audit log before it runs, so that it is recorded even if it fails halfway. */
async function describe(deps: BulkContext, call: Call, request: pb.BulkRequest, chosen: Chosen): Promise<void> {
  const found =
    chosen.queues?.map((queue) => ownName(principalOf(call), queue)) ??
    (await queuesOfJobs(readsOf(deps, call), deps.replica.archive, chosen));
  const queues = [...new Set(found)].sort();
  decisions.set(
    call,
    describeAction(request, chosen.seqs.length + chosen.unknown, queues, chosen.filter, chosen.eligible),
  );
  const target = request.action === "move" ? request.moveToQueue : "";
  const filtered = chosen.filter === undefined ? "" : (request.filter?.queue ?? "");
  queuesOfCall.set(call, [filtered, target, ...queues].filter(Boolean));
}

/** Adds a task to the description of its action. The audit log gets the task's result when it ends. */
function describeTask(results: TaskResults, call: Call, id: string, unknownIds = 0): void {
  const unknown = unknownIds > 0 ? `${unknownIds} not found, ` : "";
  decisions.set(call, `${decisions.get(call)}: ${unknown}task ${id} started`);
  startedTasks.set(call, { id, onRecorded: (entry) => results.started(entry) });
}

/**
 * Stores the list of selected jobs in the Raft log under the request ID, so that a retry acts on the same jobs. If
 * another attempt of the same request has already stored a list, that list is returned instead.
 */
function rememberSelection(
  deps: BulkContext,
  call: Call,
  request: pb.BulkRequest,
  { seqs, times, states, since, unknown, damagedJobIds }: Chosen,
): Promise<BulkStarted> {
  const immediate = {
    jobs: packBulkBlock(seqs, times, 0, seqs.length, states),
    unknownIds: unknown,
    damagedJobIds,
    unchangedSinceFence: BigInt(since?.fence ?? 0),
    unchangedSinceIndex: BigInt(since?.index ?? 0),
  };
  const { action, requestId } = request;
  return logStart(
    deps,
    call,
    request,
    callerOf(call),
    create(BulkStartCommandSchema, { action, requestId, immediate }),
  );
}

/**
 * Runs a bulk action on the jobs that `rememberSelection` has stored. If an earlier attempt of the request has already
 * processed some of the jobs, their original outcomes are returned and the action is not repeated.
 */
function runRemembered(
  deps: BulkContext,
  call: Call,
  request: pb.BulkRequest,
  { immediate, logIndex }: BulkStarted,
): Promise<BulkResponse> {
  const { jobs, unknownIds: unknown, damagedJobIds, unchangedSinceFence, unchangedSinceIndex } = immediate!;
  const since = { fence: Number(unchangedSinceFence), index: Number(unchangedSinceIndex) };
  // A retry must never find the saved list of selected jobs without also finding the results for those jobs. Both are
  // kept in the request deduplication table, which is partitioned by the prefix of the request ID and evicts the oldest
  // entries first. We therefore keep the client's prefix in the ID for the results, so that the older list is always
  // evicted before them.
  const id = `${request.requestId.slice(0, 20)}/${hash("sha256", `${logIndex}/${request.requestId}`, "base64url")}`;
  return runNow(
    deps,
    call,
    request,
    { ...readBulkBlock(jobs), unknown, since, damagedJobIds },
    { id, hash: hashOf(request) },
  );
}

async function runNow(
  deps: BulkContext,
  call: Call,
  request: pb.BulkRequest,
  chosen: Chosen,
  once?: BulkWork["request"],
): Promise<BulkResponse> {
  if (!decisions.has(call)) await describe(deps, call, request, { ...chosen, filter: "the earlier selection" });
  const leave = deps.open.bulkActions.enter(call);
  const { affected, skipped, damagedJobIds } = await runBlocks(deps, call, request, chosen, once).finally(leave);
  const { appliedIndex } = deps.replica.engine;
  setLogIndex(call, appliedIndex);
  return {
    affected: BigInt(affected),
    damagedJobIds: damagedJobIds.slice(0, damagedJobsMax),
    skipped,
    logIndex: BigInt(appliedIndex),
  };
}

async function runBlocks(
  deps: BulkContext,
  call: Call,
  request: pb.BulkRequest,
  chosen: Chosen,
  once: BulkWork["request"],
): Promise<{ affected: number; skipped: Record<string, bigint>; damagedJobIds: string[] }> {
  const damagedJobIds = [...(chosen.damagedJobIds ?? [])];
  const counts = new Map<number, number>();
  const count = (outcome: number, by = 1): void => void counts.set(outcome, (counts.get(outcome) ?? 0) + by);
  const log = { engine: deps.replica.engine, call: (command: Command) => submitChecked(deps, call, command) };
  const changed = { seqs: [] as number[], times: [] as number[] };
  changedJobs.set(call, changed);
  const action = decisions.get(call);
  const describeUpTo = (reached: number): void => {
    const done = changed.seqs.length;
    const text = describeCounts(done, chosen.unknown + reached - done, chosen.seqs.length - reached);
    decisions.set(call, `${action}: ${text}`);
  };
  if (chosen.seqs.length === 0) describeUpTo(0);
  if (chosen.unknown > 0) count(Outcome.notFound, chosen.unknown);
  for (let from = 0; from < chosen.seqs.length; from += bulkBlockJobs) {
    const places = Array.from({ length: Math.min(bulkBlockJobs, chosen.seqs.length - from) }, (_, i) => from + i);
    const work = {
      verb: bulkActions[request.action],
      more: argumentOf(request),
      ...chosen,
      places,
      task: 0,
      block: 0,
      note: request.note,
      log: deps.log,
      damagedJobIds,
      request: once && { ...once, id: `${once.id}/${from}` },
      caller: { ...callerOf(call), client: clientOfCall(call) },
    };
    const outcomes = await runChunk(log, deps.replica.archive, work);
    for (const outcome of outcomes.values()) count(outcome);
    for (const place of places.filter((one) => outcomes.get(one) === Outcome.done)) {
      changed.seqs.push(chosen.seqs[place]);
      changed.times.push(chosen.times[place]);
    }
    describeUpTo(from + places.length);
  }
  const affected = counts.get(Outcome.done) ?? 0;
  counts.delete(Outcome.done);
  const skipped = Object.fromEntries([...counts].map(([outcome, n]) => [bulkOutcomeNames[outcome], BigInt(n)]));
  return { affected, skipped, damagedJobIds };
}

async function preview(
  deps: BulkContext,
  call: Call,
  { action, force, filter, minIndex }: pb.PreviewBulkRequest,
): Promise<MessageInitShape<typeof pb.PreviewBulkResponseSchema>> {
  if (!Object.hasOwn(bulkActions, action)) throw unknownAction(action);
  const { lastFence } = deps.replica.engine;
  const selection = await select(deps, call, action, filter ?? create(SearchFilterSchema), Number(minIndex));
  const counted = await countEligible(call, readsOf(deps, call), deps.replica.archive, { action, force }, selection);
  const errorMessages = filter?.errorGroup ? await frequentErrorMessages(deps, call, filter) : [];
  const nowMs = deps.clock.nowMs();
  setLogIndex(call, selection.index);
  return {
    errorMessages,
    count: BigInt(selection.seqs.length),
    ...counted,
    damagedJobIds: selection.damagedJobIds,
    token: deps.previews.keep(
      { ...selection, action, lastFence, eligible: Number(counted.eligible) },
      whoSeesThis(call),
      nowMs,
    ),
    expiresAt: timestamp(nowMs + previewMs),
    groups: selection.groups.map(([queue, state, count, holdKind]) => ({
      queue: ownName(principalOf(call), queue),
      state: jobStateNames[state],
      count: BigInt(count),
      holdKind,
    })),
    logIndex: BigInt(selection.index),
  };
}

/** Returns one page of a bulk task's jobs, each with the outcome of the action for that job. */
function listItems(
  reads: Reads,
  request: pb.ListBulkItemsRequest,
): MessageInitShape<typeof pb.ListBulkItemsResponseSchema> {
  const task = taskOf(reads, request.id);
  const limit = pageSize(request.limit, 1000, 10_000);
  const items: { jobId: string; outcome: string }[] = [];
  let cursor = "";
  let at = Number(request.cursor);
  for (let number = Math.floor(at / bulkBlockJobs); number < task.blocks && cursor === ""; number++) {
    if (at - Number(request.cursor) >= scannedItemsMax) {
      cursor = String(at);
      break;
    }
    const { seqs, times, outcomes } = readBulkBlock(reads.bulkBlock(task.serial, number));
    for (let i = at - number * bulkBlockJobs; i < seqs.length; i++, at++) {
      const outcome = bulkOutcomeNames[outcomes[i]];
      if (request.outcome !== "" && outcome !== request.outcome) continue;
      if (items.length === limit) {
        cursor = String(at);
        break;
      }
      items.push({ jobId: formatJobId(times[i], seqs[i]), outcome });
    }
  }
  return { items, cursor };
}

function taskOf(reads: Reads, id: string): BulkTaskRecord {
  const task = reads.bulkTask(id);
  if (task === undefined) throw rejected("NOT_FOUND", `bulk task "${id}" not found`, { field: "id" });
  return task;
}

/**
 * Returns the caller to record as the owner of a new background bulk operation. An admin's operation normally covers
 * all namespaces, so only admins can see it. If all of the shard's queues are in the `default` namespace, the operation
 * is limited to `default` instead, so that other users there can follow its progress.
 */
function ownerOfTask(deps: BulkContext, call: Call, target: string): Caller {
  const caller = callerOf(call);
  const hasOthers = [target, ...deps.replica.engine.queueNames()].some((queue) => queue.includes("::"));
  return hasOthers ? caller : { ...caller, flags: caller.flags & ~commandFlags.allNamespaces };
}

/**
 * Returns a hash that identifies a request when it is retried. The filter's tags are sorted first, because Go clients
 * encode a map in a different order each time, which would change the hash.
 */
function hashOf(request: pb.BulkRequest): Uint8Array {
  const tags = Object.entries(request.filter?.tags ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  const sorted = { ...request, filter: request.filter && { ...request.filter, tags: Object.fromEntries(tags) } };
  return requestHash(pb.BulkRequestSchema, toBinary(pb.BulkRequestSchema, sorted, { writeUnknownFields: false }));
}

/**
 * If this request is a retry of a bulk action that has already started, returns the response for that action.
 * Otherwise, returns undefined. A retry must not select its jobs again: the filter may now match other jobs, or the
 * preview token may have expired, so the action could run twice or be rejected. Requests with explicit job IDs skip
 * this check, because they always select the same jobs.
 */
function earlierResponse(
  deps: BulkContext,
  results: TaskResults,
  call: Call,
  request: pb.BulkRequest,
): BulkResponse | Promise<BulkResponse> | undefined {
  if (request.requestId === "" || request.validateOnly || request.jobIds.length > 0) return undefined;
  const reads = readsOf(deps, call);
  const started = reads.bulkStartOfRequest(request.requestId, hashOf(request));
  if (started === undefined) return undefined;
  noteRepeat(call);
  if (started.immediate !== undefined) return runRemembered(deps, call, request, started);
  const task = reads.bulkTask(started.id);
  if (task === undefined) return undefined;
  decisions.set(call, describeAction(request, task.total, [], "the earlier selection"));
  queuesOfCall.set(call, [request.filter?.queue ?? "", request.moveToQueue].filter(Boolean));
  describeTask(results, call, task.id);
  return queued(call, started, task.total);
}

function queued(call: Call, { id, logIndex }: BulkStarted, total: number) {
  setLogIndex(call, Number(logIndex));
  return {
    bulkOperationId: id,
    status: "queued",
    estimatedTotal: BigInt(total),
    progressUrl: `/api/v1/bulk/${id}/progress`,
    queued: true,
    logIndex,
  };
}

/** Starts a bulk operation that runs in the background. */
async function startTask(deps: BulkContext, call: Call, request: pb.BulkRequest, chosen: Chosen): Promise<BulkStarted> {
  const blocks: Uint8Array[] = [];
  const turn = new Turn(call.principal);
  for (let from = 0; from < chosen.seqs.length; from += bulkBlockJobs) {
    await deps.readTurns.next(call);
    const to = Math.min(from + bulkBlockJobs, chosen.seqs.length);
    blocks.push(packBulkBlock(chosen.seqs, chosen.times, from, to, chosen.states));
    await turn.end();
  }
  const { action, moveToQueue: queue, priority, force, requestId, note } = request;
  const start = toMessage(BulkStartCommandSchema, {
    ...{ action, queue, priority, force, requestId, note, blocks },
    total: chosen.seqs.length,
    immediate: undefined,
    principal: principalName(call),
    unchangedSinceFence: chosen.since?.fence,
    unchangedSinceIndex: chosen.since?.index,
    spreadMs: Number(request.spreadMs),
  });
  failpoint("bulk-begin-before");
  const started = await logStart(deps, call, request, ownerOfTask(deps, call, queue), start);
  failpoint("bulk-begin-after");
  deps.runner.wake();
  return started;
}

async function logStart(
  deps: BulkContext,
  call: Call,
  request: pb.BulkRequest,
  caller: Caller,
  start: BulkStartCommand,
): Promise<BulkStarted> {
  const response = await submitChecked(deps, call, {
    verb: Verb.BULK_START,
    ...caller,
    requestHash: request.requestId === "" ? undefined : hashOf(request),
    body: toBinary(BulkStartCommandSchema, start),
  });
  if (isRefusal(response)) throw toRpcError(response);
  return fromBinary(BulkStartedSchema, response);
}

/** Returns the action's argument: the target queue of a move, the new priority, or the `force` flag. */
function argumentOf({ action, moveToQueue, priority, force }: pb.BulkRequest): string | boolean {
  return action === "move" ? moveToQueue : action === "change_priority" ? priority : force;
}
