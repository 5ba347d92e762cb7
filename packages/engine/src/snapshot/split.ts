import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { ErrorGroupTextReader } from "@corvo/gen/corvo/internal/v1/stats_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { JobIdReader } from "@corvo/protocol";
import { batchesRestored } from "../batch/batch.js";
import { chainCursor } from "../batch/chain.js";
import { chainJobs, removeChain } from "../batch/chain-jobs.js";
import { EdgeNumber, HeadNumber, removeDependencies } from "../batch/dependencies.js";
import { countAsAsked, waitFrom } from "../batch/watch.js";
import { budgetsChanged, namespaceOfBudget, Scope, targetOf } from "../budget/budget-keys.js";
import { BudgetInt } from "../budget/budgets.js";
import { nameEnd } from "../budget/ledger.js";
import { isShared } from "../budget/spend.js";
import { countTagBudgets } from "../budget/tag-budgets.js";
import { endTasks } from "../bulk/bulk.js";
import { gotForeignJobs } from "../job/move-away.js";
import { fullNameFor, shardOfFullName } from "../notes/shard-of.js";
import { forgetDepthLimit } from "../queue/depth.js";
import { contentOf, schedulesRestored } from "../schedule/schedule.js";
import { isFinished } from "../state/archive-record.js";
import { textOf } from "../state/command.js";
import { leave } from "../state/lists.js";
import { findOwnEntity, findQueueByFullName, findSeq40, keptJob, tenantOfJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { everyTenant, tenantOf } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { JobFlag } from "../tables/job-table.js";
import { countedAs, forget } from "../transitions/finish.js";
import { WebhookNum } from "../webhook/outbox.js";
import { countMember, keepOwnCounts, type Members } from "./split-counts.js";
import type { FinishedLinks } from "./split-finished.js";

/**
 * A server without shards becomes one with several: each shard begins with the whole state, and keeps what belongs to its
 * queues. The first one also keeps what belongs to the server. IDs stay as they are, so most jobs have IDs that name
 * other shards. What links jobs of several shards gets the parts that it would have had (see `notes/`).
 */
export function keepOwnPart(s: State, finished: FinishedLinks): void {
  const { entities, shard } = s;
  endTasks(s);
  const owners = new Owners(s, finished);
  const counts = countMembers(s, owners, finished);
  const waits = waitsBetweenShards(s, owners);
  const others = entitiesOfOthers(s, owners);
  s.awaited.clear();
  removeOthersJobs(s, owners);
  for (const { namespace, id, asker } of waits) waitFrom(s, namespace, id, asker);
  countAsAsked(s);
  for (const row of others) {
    if (shard === 0 && entities.kind(row) === EntityKind.budget) budgetsChanged(s, namespaceOfBudget(s, row), -1);
    if (entities.kind(row) === EntityKind.chain) removeChain(s, row);
    else entities.remove(row);
  }
  keepOwnCounts(s, counts);
  removeOthersQueues(s, owners);
  if (shard !== 0) {
    // The numbers of budgets are settings, which only the first shard has kept.
    for (let row = entities.first(EntityKind.budget); row !== -1; row = entities.following(row)) {
      budgetsChanged(s, namespaceOfBudget(s, row), 1);
      if (entities.int4(row, BudgetInt.scope) === Scope.tag) countTagBudgets(s, 1);
    }
    // Only the first shard has kept the deliveries.
    for (let row = entities.first(EntityKind.webhook); row !== -1; row = entities.following(row))
      for (const number of Object.values(WebhookNum)) entities.setNum(row, number, 0);
    s.counters.clearTotals();
    s.events.beginAnew();
  }
  s.lastSeq = ofShard(s, s.lastSeq);
  entities.lastSerial = ofShard(s, entities.lastSerial);
  gotForeignJobs(s);
  batchesRestored(s);
  schedulesRestored(s);
  forgetArchive(s);
}

/** The next number that belongs to this shard. */
function ofShard({ shard, shards }: State, number: number): number {
  return number + ((shard - (number % shards) + shards) % shards);
}

function entitiesOfOthers({ entities, shard }: State, owners: Owners): number[] {
  const found: number[] = [];
  for (const kind of Object.values(EntityKind)) {
    if (staying.has(kind)) continue;
    for (let row = entities.first(kind); row !== -1; row = entities.following(row))
      if (owners.ofEntity(kind, row) !== shard) found.push(row);
  }
  return found;
}

const request = new EnqueueRequestReader();
const group = new ErrorGroupTextReader();
const jobId = new JobIdReader();
const record = new ArchivedJobReader();

/** Kinds that follow a job, a chain or a queue, that all shards have, or that are counted. */
const staying: ReadonlySet<number> = new Set([
  EntityKind.batch,
  EntityKind.budgetHold,
  EntityKind.chainJob,
  EntityKind.child,
  EntityKind.dependency,
  EntityKind.dependencyEdge,
  EntityKind.iteration,
  EntityKind.namespaceNumber,
  EntityKind.policy,
  EntityKind.queueDepth,
  EntityKind.webhook,
]);

/** Says to which shard something belongs. */
class Owners {
  /** By number of the queue. */
  private readonly queues = new Map<number, number>();

  constructor(
    private readonly s: State,
    private readonly finished: FinishedLinks,
  ) {
    for (const queue of s.queues.bySerial.values()) this.queues.set(queue.number, shardOfFullName(s, queue.name));
  }

  ofQueue(number: number): number {
    return this.queues.get(number) ?? 0;
  }
  ofJob(row: number): number {
    return this.ofQueue(this.s.jobs.queue(row));
  }

  ofEntity(kind: number, row: number): number {
    const { s } = this;
    const { entities } = s;
    switch (kind) {
      case EntityKind.chain:
        return this.ofChain(row);
      case EntityKind.schedule:
        return this.ofSchedule(row);
      case EntityKind.budget:
        return isShared(s, row) ? s.shard : shardOfFullName(s, targetOf(s, row));
      case EntityKind.usage: {
        const key = entities.keyOf(row);
        const queue = textOf(key.subarray(11, nameEnd(key, 9)));
        return queue === "" ? 0 : shardOfFullName(s, queue);
      }
      case EntityKind.fingerprint: {
        const text = entities.textOf(row);
        const { queueStart, queueEnd } = group.read(text, 0, text.length);
        return shardOfFullName(s, textOf(text.subarray(queueStart, queueEnd)));
      }
      default:
        return 0;
    }
  }

  /** That of its newest step. If that has ended, a retry continues the chain there. */
  private ofChain(chain: number): number {
    const { s } = this;
    let shard = 0;
    for (const { step, seq } of chainJobs(s, chain)) {
      if (step !== s.entities.int4(chain, chainCursor)) continue;
      const row = keptJob(s, seq);
      shard = row !== -1 ? this.ofJob(row) : (this.finished.steps.get(seq) ?? shard);
    }
    return shard;
  }

  private ofSchedule(row: number): number {
    const { s } = this;
    const { buf, jobStart, jobEnd } = contentOf(s, row);
    request.read(buf, jobStart, jobEnd);
    s.tenant = tenantOf(s.entities.namespace(row));
    const queue = fullNameFor(s, buf, request.queueStart, request.queueEnd);
    s.tenant = everyTenant;
    return shardOfFullName(s, queue);
  }
}

function* liveRows({ jobs }: State): Generator<number> {
  for (let row = 0; row < jobs.rows; row++) if (jobs.state(row) !== 0) yield row;
}

/** Members of batches and children of parents. Keys: serials of their entities. */
function countMembers(s: State, owners: Owners, finished: FinishedLinks): Members {
  const counts = structuredClone(finished.members);
  const count = (serial: number, row: number): void =>
    countMember(counts, s.shards, serial, owners.ofJob(row), "pending");
  for (const row of liveRows(s)) {
    if (s.jobs.batch(row) !== 0) count(s.jobs.batch(row), row);
    if ((s.jobs.flags(row) & JobFlag.hasParent) === 0) continue;
    const r = requestOf(s, row);
    const family = findOwnEntity(s, tenantOfJob(s, row), EntityKind.child, r.buf, r.parentIdStart, r.parentIdEnd);
    if (family !== -1) count(s.entities.serial(family), row);
  }
  return counts;
}

function requestOf({ arena, jobs }: State, row: number): EnqueueRequestReader {
  const address = jobs.request(row);
  const start = arena.start(address);
  return request.read(arena.memory(address), start, start + arena.length(address));
}

interface Wait {
  namespace: number;
  /** Of the job for which others wait. */
  id: Uint8Array;
  asker: number;
}

/** Jobs of other shards that wait for one of this shard, or for one that has ended and may run again in any of them. */
function waitsBetweenShards(s: State, owners: Owners): Wait[] {
  const { entities: e } = s;
  const found: Wait[] = [];
  for (let head = e.first(EntityKind.dependency); head !== -1; head = e.following(head)) {
    const id = e.keyOf(head).slice();
    if (!jobId.read(id, 0, id.length)) continue;
    const row = findSeq40(s, everyTenant, jobId.createdMs, jobId.seq40);
    if (row >= 0 && owners.ofJob(row) !== s.shard) continue;
    const askers = new Set<number>();
    for (let serial = e.num(head, HeadNumber.first); serial !== 0; ) {
      const edge = e.bySerial(EntityKind.dependencyEdge, serial);
      const waiting = keptJob(s, e.num(edge, EdgeNumber.seq));
      if (waiting !== -1) askers.add(owners.ofJob(waiting));
      serial = e.num(edge, EdgeNumber.next);
    }
    askers.delete(s.shard);
    for (const asker of askers) found.push({ namespace: e.namespace(head), id, asker });
  }
  return found;
}

function removeOthersJobs(s: State, owners: Owners): void {
  for (const row of liveRows(s)) {
    if (owners.ofJob(row) === s.shard) continue;
    if (s.jobs.waits(row) !== 0) removeDependencies(s, row);
    leave(s, row);
    forget(s, row);
  }
}

function removeOthersQueues(s: State, owners: Owners): void {
  for (const queue of [...s.queues.bySerial.values()]) {
    queue.completed = queue.dead = queue.cancelled = 0; // the records are counted again
    if (owners.ofQueue(queue.number) === s.shard) continue;
    forgetDepthLimit(s, queue);
    s.queues.destroy(queue);
    s.queues.recycle(queue);
  }
}

/** Finished jobs are added again by `adopt`, in later segments than those in which queues were born. */
function forgetArchive(s: State): void {
  s.archive.segments = [];
  s.archive.next.segment++;
  s.archive.next.offset = 0;
  s.marks.dropThrough(Number.MAX_SAFE_INTEGER);
  s.deleted.dropThrough(Number.MAX_SAFE_INTEGER);
}

/** Adds a finished job from the archive of the whole server, if its queue is in this shard. */
export function adoptRecord(s: State, bytes: Uint8Array): void {
  const r = record.read(bytes, 0, bytes.length);
  const queue = findQueueByFullName(s, bytes, r.queueStart, r.queueEnd);
  if (queue === undefined || !isFinished(r.state)) return;
  s.archive.append(r.seq, bytes, r.endedMs, queue.serial, countedAs[r.state]);
  queue.countFinished(r.state, 1);
}
