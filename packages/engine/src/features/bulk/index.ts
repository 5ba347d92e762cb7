// Bulk operations. A task stores the selected jobs in blocks, and the leader logs one command for each block. Each job is
// handled by the command for the single action. The outcomes are stored with the block, so a new leader can continue.
// A small operation has no task. Its selection and its outcomes are stored only as the responses to request IDs.

import { BulkChunkCommandReader, type BulkItemReader } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import {
  BulkBlockSchema,
  BulkChunkDoneSchema,
  type BulkStartCommand,
  BulkStartCommandSchema,
  type BulkStarted,
  BulkStartedSchema,
  BulkTaskTextSchema,
} from "@corvo/gen/corvo/internal/v1/bulk_pb.js";
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import type { Hold } from "@corvo/gen/corvo/v1/hold_pb.js";
import { DeleteJobRequestReader } from "@corvo/gen/corvo/v1/job_fast.js";
import { MoveJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { bulkActions, isRefusal, type Refusal, refuse, Verb } from "@corvo/protocol";
import {
  badMessage,
  Command,
  hasWrittenEnough,
  isSchedulerWorkSpent,
  runCommand,
  staleLookup,
} from "../../core/command.js";
import { command, defineFeature, internalCommand, onTimer, rawCommand, respond } from "../../core/feature.js";
import { readArchivedJob } from "../../core/job-view.js";
import { hasRoomForData } from "../../core/memory.js";
import { foreignNameRefusal } from "../../core/placement.js";
import { findOldest, hasRoomFor } from "../../core/quotas.js";
import { findJobById, findVisible, liveJobRow, notFound, visibleRows } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { decode, noBytes, numericKey } from "../../core/tables/bytes.js";
import { serverTenant, type Tenant, tenantOfCaller, writtenNameFor } from "../../core/tenant.js";
import { mayAskToCancel } from "../../lifecycle/cancellation.js";
import { isMarkedSince } from "../../lifecycle/changed-jobs.js";
import { holdsOf, rulesOf } from "../../lifecycle/holds.js";
import { findTargetJob } from "../../lifecycle/job-commands.js";
import { rememberedAnswer } from "../../lifecycle/request-ids.js";
import { neededRecords } from "../../lifecycle/retention.js";
import { needsForce } from "../../lifecycle/workflow-jobs.js";

/** States of a task. */
export const BulkState = { running: 1, completed: 2, cancelled: 3 } as const;
export const bulkStateNames = ["", "running", "completed", "cancelled"] as const;
/** Outcomes of a job. */
export const BulkOutcome = {
  waiting: 0,
  done: 1,
  notFound: 2,
  wrongState: 3,
  refused: 4,
  again: 5,
} as const;
export const bulkOutcomeNames = ["waiting", "done", "not_found", "wrong_state", "refused", "waiting"] as const;

const runningMax = 32;
/** A task whose command is not larger is possible also while memory is short: some thousand jobs. */
const smallBytes = 64 * 1024;
const keptMax = 1000;
/** Finished tasks are kept for a day. */
const keptMs = 86_400_000;

function tooManyJobs(): Refusal {
  const message =
    "The server does not have enough free memory for a bulk operation on this many jobs. Select fewer jobs at a time.";
  return refuse("MEMORY_FULL", message, { retryAfterMs: 1000 });
}

function unknownAction(action: string): Refusal {
  return refuse("INVALID_VALUE", `unknown bulk action: "${action}"`, { field: "action" });
}

/** A bulk task as queries return it. */
export interface BulkTaskRecord {
  id: string;
  serial: number;
  state: number;
  action: string;
  queue: string;
  priority: string;
  force: boolean;
  /** The caller who started the task, if that is known. */
  principal: string;
  note: string;
  /** The time over which the task spreads its work, or 0 to run as fast as possible. */
  spreadMs: number;
  /** Skips jobs that have changed since then. */
  since: Since;
  total: number;
  blocks: number;
  nextBlock: number;
  processed: number;
  affected: number;
  notFound: number;
  wrongState: number;
  refused: number;
  createdMs: number;
  stepMs: number;
  endedMs: number;
}

/** When a preview was made. */
export interface Since {
  /** The newest fence. Unlike a time, it also orders what happens within one millisecond. */
  fence: number;
  /** The log index of the preview, or 0 if there was none. */
  index: number;
}

/** The expected state of a job that is skipped only if it has been moved. Engine level 1 would always skip it. */
export const anyState = 255;

/**
 * Reports whether a command's job has changed since a preview found it in the state `expected`. A job that has been
 * moved or edited, has started, has finished or has got another hold in the meantime counts as changed.
 */
function hasChanged(s: State, c: Command, expected: number, { fence, index }: Since): boolean {
  if (index === 0) return false;
  const job = findTargetJob(s, c);
  if (isRefusal(job) || job.state === 0) return false; // The command itself reports the error.
  const { row, state } = job;
  const record = row < 0 ? readArchivedJob(c.record) : undefined;
  const { movedIndex, holdsIndex, changedIndex } = (record ?? s.job(row)).document;
  if (isMarkedSince(s, movedIndex, index)) return true;
  if (expected === anyState && s.level >= 2) return false;
  if (state !== expected || isMarkedSince(s, changedIndex, index)) return true;
  return record ? record.endedIndex > index : s.jobs.fence(row) > fence || isMarkedSince(s, holdsIndex, index);
}

/** A forced deletion takes a workflow's children with it, so it can find that it has deleted one of its jobs already. */
function isAlreadyDeleted(s: State, c: Command): boolean {
  if (c.verb !== Verb.DELETE || s.level < 2) return false;
  const { force, jobIdBytes } = c.read(new DeleteJobRequestReader());
  s.foundSeq = 0;
  return Boolean(force) && findJobById(s, jobIdBytes) === notFound && s.deleted.has(s.foundSeq);
}

/** The key is the task's ID. A task of an admin of all namespaces is stored in `default`, but does not belong to it. */
export const tasks = defineTable({
  kind: 8,
  owner: "namespace",
  unmetered: true,
  servingTimers: true,
  value: BulkTaskTextSchema,
  numbers: ["processed", "affected", "notFound", "wrongState", "refused", "nextBlock", "endedMs", "stepMs"],
  integers: ["state"],
  flags: ["allNamespaces"],
  // A task lists jobs of all the queues that its creator could access.
  allows: (_s, { isConfinedAdmin, queueScope }, task) =>
    task.allNamespaces ? isConfinedAdmin : queueScope === "" || queueScope === task.load().queueScope,
});
type Task = RowIn<typeof tasks>;
/** The key is the task's serial and the block's number. */
const blocks = defineTable({ kind: 9, owner: "namespace", value: BulkBlockSchema });

const single = Object.assign(new Command(), { inBulk: true });

export const bulk = defineFeature({
  tables: [tasks, blocks],
  commands: [
    internalCommand(Verb.BULK_START, BulkStartCommandSchema, startTask),
    rawCommand(Verb.BULK_CHUNK, runChunk),
    command(BulkService.method.cancelBulkTask, (s, { id }) => {
      const task = findVisible(s, tasks, id);
      if (task === undefined) return refuse("NOT_FOUND", `bulk task "${id}" not found`, { field: "id" });
      if (task.state === BulkState.running) endTask(s, task, BulkState.cancelled);
      return { status: bulkStateNames[task.state] };
    }),
  ],
  timers: [onTimer(tasks, removeTask)],
  queries: {
    /** Returns the tenant's tasks, newest first. */
    bulkTasks: (s, tenant): BulkTaskRecord[] =>
      visibleRows(s, tasks, tenant)
        .reverse()
        .map((task) => readTask(s, tenant, task)),
    bulkTask(s, tenant, id: string): BulkTaskRecord | undefined {
      const task = findVisible(s, tasks, id, tenant);
      return task && readTask(s, tenant, task);
    },
    /** Returns what a request with this ID and hash has started, for as long as request IDs are remembered. */
    bulkStartOfRequest(s, tenant, requestId: string, hash: Uint8Array): BulkStarted | undefined {
      const response = rememberedAnswer(s, tenant.namespace, Verb.BULK_START, requestId, hash);
      return response && decode(BulkStartedSchema, new Uint8Array(response));
    },
    /** Reports whether the holds of a job allow the bulk action `cancel`, `hold`, `approve` or `reject`. */
    holdsAllow(s, _tenant, seq: number, action: string): boolean {
      const row = liveJobRow(s, seq);
      const rules = row === -1 ? [] : holdsOf(s, row).map((hold) => rulesOf(s, hold));
      if (rules.length === 0) return false;
      if (action === "cancel") return mayAskToCancel(s, row);
      if (action === "hold") return !rules.some(({ needsDecision }) => needsDecision);
      return !rules[0].needsIdFor?.includes(action === "approve" ? "approved" : "rejected");
    },
    /** Returns the hold to which a bulk approval or rejection of a job would apply. */
    firstHold(s, _tenant, seq: number): Hold | undefined {
      const row = liveJobRow(s, seq);
      return row === -1 ? undefined : holdsOf(s, row)[0];
    },
    /** Reports whether a bulk action on an unfinished job fails without `force`. */
    needsForce(s, _tenant, seq: number, action: "cancel" | "delete"): boolean {
      const row = liveJobRow(s, seq);
      if (row === -1) return false;
      return action === "delete" ? needsForce(s, row) : s.job(row).document.hasPointOfNoReturn;
    },
    /** Returns the sequence numbers of the finished jobs that are kept for unfinished workflows. */
    keptChildren: (s, _tenant): Set<number> => new Set(neededRecords(s).flatMap((r) => (r.ownerSeq ? r.seq : []))),
    /** Returns an encoded `BulkBlock`, which is empty if the block does not exist. */
    bulkBlock: (s, _tenant, serial: number, number: number): Uint8Array =>
      findBlock(s, tasks.bySerial(s, serial), number)?.bytes ?? noBytes,
  },
  hooks: {
    beforeSplit(s, split) {
      for (const task of tasks.rows(s)) {
        if (task.state !== BulkState.running || !task.allNamespaces) continue;
        endTask(s, task, BulkState.cancelled);
        split.warn(
          `the bulk task ${task.key} covers all namespaces and is cancelled; start it again in each namespace`,
        );
      }
    },
  },
});

function startTask(s: State, request: BulkStartCommand): Refusal | undefined {
  const { $typeName: _, blocks: given, immediate, ...settings } = request;
  if (!Object.hasOwn(bulkActions, request.action)) return unknownAction(request.action);
  if (immediate !== undefined) {
    respond(s, BulkStartedSchema, { immediate, logIndex: BigInt(s.appliedIndex) });
    return undefined;
  }
  const { namespace, allNamespaces, queueScope } = s.tenant;
  const refusal = foreignNameRefusal(s, "queue", request.queue, "move_to_queue") ?? runningRefusal(s, namespace);
  if (refusal !== undefined) return refusal;
  if (s.command.body.length > smallBytes && !hasRoomForData(s, namespace)) return tooManyJobs();
  const id = `bulk_${(BigInt(s.logTimeMs) * 1_000_000n).toString(36)}_${s.entities.nextSerial.toString(36)}`;
  const task = tasks.add(s, namespace, id, {
    ...settings,
    createdMs: BigInt(s.logTimeMs),
    blocks: given.length,
    queueScope,
  });
  Object.assign(task, { state: BulkState.running, allNamespaces, stepMs: s.logTimeMs });
  for (const [i, block] of given.entries()) blocks.add(s, namespace, numericKey(task.serial, i), block);
  if (given.length === 0) endTask(s, task, BulkState.completed);
  while (!hasRoomFor(s, tasks, namespace, keptMax + 1)) {
    const oldest = findOldest(s, tasks, (one) => one.namespace === namespace && one.state !== BulkState.running);
    if (oldest === undefined) break;
    removeTask(s, oldest);
  }
  respond(s, BulkStartedSchema, { id, logIndex: BigInt(s.appliedIndex) });
  return undefined;
}

/** `default` may run as many tasks as all other namespaces together, and each of those may run a quarter as many. */
function runningRefusal(s: State, namespace: number): Refusal | undefined {
  const running = [...tasks.rows(s)].filter(({ state }) => state === BulkState.running);
  const own = running.filter((task) => task.namespace === namespace).length;
  const ofOthers = namespace === 0 ? 0 : running.filter((task) => task.namespace !== 0).length;
  if (own < (namespace === 0 ? runningMax : runningMax / 4) && ofOthers < runningMax) return undefined;
  const message = `${Math.max(own, ofOthers)} bulk operations are already running, which is the limit. Wait for one to finish, or cancel one.`;
  return refuse("OVERLOADED", message, { retryAfterMs: 1000 });
}

/**
 * Runs the action on jobs of a task's next block, or on jobs without a task. It ignores blocks that are done, and jobs
 * that already have an outcome. Jobs beyond `writtenBytesMax` get the outcome `again`, and must be sent again.
 */
function runChunk(s: State, c: Command): Refusal | undefined {
  const r = c.read(new BulkChunkCommandReader());
  if (!Object.values(bulkActions).includes(r.verb as Verb)) return unknownAction(`verb ${r.verb}`);
  const task = tasks.bySerial(s, r.task);
  if (r.task !== 0 && (task?.state !== BulkState.running || task.nextBlock !== r.block)) return undefined;
  const itemAt = (i: number): BulkItemReader => {
    const item = r.itemsAt(i);
    const body = item.bodyBytes;
    single.set(r.verb as Verb, item.flags, body, 0, body.length);
    return item;
  };
  if (r.verb === Verb.MOVE && r.itemsCount > 0 && s.tenant.isConfinedAdmin) {
    itemAt(0); // All items have the same target.
    const refusal = foreignNameRefusal(s, "queue", decode(MoveJobRequestSchema, single.body).queue, "move_to_queue");
    if (refusal !== undefined) return refusal;
  }
  const block = findBlock(s, task, r.block);
  const stored = block?.load();
  const known = new Uint8Array(stored?.count ?? 0);
  known.set(stored?.outcomes ?? []);
  const outcomes = new Uint8Array(r.itemsCount).fill(BulkOutcome.refused);
  const since = { fence: r.unchangedSinceFence, index: r.unchangedSinceIndex };
  const { needsResponse, tenant } = s;
  if (task !== undefined)
    s.tenant = task.allNamespaces ? serverTenant : tenantOfCaller(0, task.namespace, task.load().queueScope);
  s.needsResponse = false;
  s.command = single;
  single.bulkNote = r.noteBytes.slice();
  const positions = new Int32Array(r.itemsCount).fill(-1);
  for (let i = 0; i < r.itemsCount; i++) {
    try {
      const { at, state } = itemAt(i);
      positions[i] = at;
      const eventsBefore = s.events.lastSeq;
      if (r.once && known[at] > BulkOutcome.waiting) outcomes[i] = known[at];
      else if (hasWrittenEnough(s) || isSchedulerWorkSpent(s)) outcomes[i] = BulkOutcome.again;
      else if (isAlreadyDeleted(s, single)) outcomes[i] = BulkOutcome.done;
      else
        outcomes[i] = hasChanged(s, single, state, since) ? BulkOutcome.wrongState : bulkOutcome(runCommand(s, single));
      // An approval sets its own reason, because the event of the job's next hold can follow it.
      if (s.events.lastSeq !== eventsBefore && r.verb !== Verb.APPROVE) s.events.setReason(r.noteBytes);
    } catch (cause) {
      badMessage(cause); // This throws again unless the item was malformed.
    }
  }
  s.command = c;
  s.tenant = tenant;
  s.needsResponse = needsResponse;
  if (task !== undefined && stored !== undefined) {
    const counters = [undefined, "affected", "notFound", "wrongState", "refused"] as const;
    for (const [i, at] of positions.entries()) {
      const counter = counters[outcomes[i]];
      if (known[at] !== BulkOutcome.waiting || counter === undefined) continue;
      known[at] = outcomes[i];
      task[counter]++;
      task.processed++;
    }
    block!.save({ ...stored, outcomes: known });
    task.stepMs = s.logTimeMs;
    if (!known.includes(BulkOutcome.waiting) && ++task.nextBlock === task.load().blocks)
      endTask(s, task, BulkState.completed);
  }
  const isRemembered = r.hasRequestId;
  respond(s, BulkChunkDoneSchema, { outcomes, positions: isRemembered ? new Uint8Array(positions.buffer) : noBytes });
  return undefined;
}

function bulkOutcome(refusal: Refusal | undefined): number {
  if (refusal === undefined) return BulkOutcome.done;
  if (refusal === staleLookup) return BulkOutcome.again;
  // With a field, the error is about something that the job refers to, such as one of its limits.
  if (refusal.reason === "NOT_FOUND" && refusal.field === undefined) return BulkOutcome.notFound;
  return refusal.reason === "WRONG_STATE" ? BulkOutcome.wrongState : BulkOutcome.refused;
}

function endTask(s: State, task: Task, state: number): void {
  Object.assign(task, { state, endedMs: s.logTimeMs, stepMs: s.logTimeMs, dueMs: s.servingMs + keptMs });
}

function removeTask(s: State, task: Task): void {
  for (let i = 0; i < task.load().blocks; i++) findBlock(s, task, i)?.remove();
  task.remove();
}

function findBlock(s: State, task: Task | undefined, number: number) {
  return task && blocks.find(s, task.namespace, numericKey(task.serial, number));
}

function readTask(s: State, tenant: Tenant, task: Task): BulkTaskRecord {
  const { action, queue, priority, force, principal, note, ...value } = task.load();
  const {
    key: id,
    serial,
    state,
    processed,
    affected,
    notFound,
    wrongState,
    refused,
    nextBlock,
    endedMs,
    stepMs,
  } = task;
  return {
    ...{
      id,
      serial,
      state,
      action,
      priority,
      force,
      principal,
      note,
      processed,
      affected,
      notFound,
      wrongState,
      refused,
      nextBlock,
      endedMs,
      stepMs,
    },
    queue: writtenNameFor(s, tenant, task.namespace, queue),
    spreadMs: Number(value.spreadMs),
    since: { fence: Number(value.unchangedSinceFence), index: Number(value.unchangedSinceIndex) },
    total: Number(value.total),
    blocks: value.blocks,
    createdMs: Number(value.createdMs),
  };
}
