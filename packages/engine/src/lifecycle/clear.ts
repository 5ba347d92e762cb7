// Clears a queue. Its lists are unlinked as a whole, and `sweepGarbage` frees the rows later. The jobs that it
// keeps are taken out of the lists first and put back afterwards, so the cost depends on them and not on the backlog.
// Only a request with a token walks through the backlog, to find the jobs that have arrived since the count.

import type { Refusal } from "@corvo/protocol";
import { always } from "../core/hooks.js";
import { link, rowsInList, unlink } from "../core/lists.js";
import { findQueueNamed, isVisible, queuesMatching } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { EventType } from "../core/tables/event-types.js";
import { List, listOf, parkedList, priorities, type Queue, schedulerList } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import type { Tenant } from "../core/tenant.js";
import { hasArrivedSince, moreThanCounted, readToken, tokenOf } from "./counted-jobs.js";
import { workflowJobsIn } from "./workflow-jobs.js";

const clearedLists = [
  ...Array(priorities).keys(),
  List.scheduled,
  parkedList,
  schedulerList,
  List.waiting,
  List.rollingBack,
  List.parked,
];

interface ClearOptions {
  includeWorkflows: boolean;
  keepDelayed: boolean;
  /** See `counted-jobs.ts`. */
  token: string;
}

/** Deletes the jobs of queues that are in one of the `clearedLists`, and counts those that it has kept and deleted. */
export function clear(
  s: State,
  queues: readonly Queue[],
  options: ClearOptions,
): { kept: number; deleted?: number } | Refusal {
  const byQueue = keptJobs(s, queues, options);
  const { wouldDelete, delayed } = countJobs(queues, byQueue);
  const counted = readToken(options.token);
  if (counted !== undefined) {
    // A workflow cannot be kept while those around it are deleted, because it may be the child of one of them.
    const workflows = options.includeWorkflows ? workflowJobsIn(s, queues) : [];
    const hasNewWorkflow = workflows.some((row) => hasArrivedSince(s, row, counted));
    if (hasNewWorkflow || wouldDelete > counted.jobs || delayed > counted.delayed) return moreThanCounted(counted);
  }
  let kept = 0;
  for (const queue of queues) kept += clearQueue(s, queue, byQueue.get(queue.number)!, options.includeWorkflows);
  return { kept, deleted: s.level >= 2 ? wouldDelete : undefined };
}

type ClearRequest = ({ name: string } | { pattern: string }) & ClearOptions;

/** Counts the jobs that `clear` would keep and delete. */
export function previewClear(s: State, tenant: Tenant, request: ClearRequest) {
  const queues =
    "pattern" in request
      ? queuesMatching(s, tenant, request.pattern)
      : [findQueueNamed(s, tenant, request.name)].filter((queue) => queue !== undefined);
  const { delayed, ...counts } = countJobs(queues, keptJobs(s, queues, request));
  return { ...counts, token: request.token || tokenOf(s, counts.wouldDelete, delayed) };
}

type JobsByList = (number[] | undefined)[];

function countJobs(queues: readonly Queue[], byQueue: ReadonlyMap<number, JobsByList>) {
  const counts = { kept: 0, wouldDelete: 0, delayed: 0 };
  for (const queue of queues)
    for (const list of clearedLists) {
      const kept = byQueue.get(queue.number)![list]?.length ?? 0;
      counts.kept += kept;
      counts.wouldDelete += queue.count[list] - kept;
      if (list === List.scheduled) counts.delayed += queue.count[list] - kept;
    }
  return counts;
}

/** Returns the jobs to keep, by the number of their queue. */
function keptJobs(s: State, queues: readonly Queue[], { includeWorkflows, keepDelayed, token }: ClearOptions) {
  const byQueue = new Map<number, JobsByList>(queues.map(({ number }) => [number, []]));
  const counted = readToken(token);
  const rows = new Set(includeWorkflows ? [] : workflowJobsIn(s, queues));
  if (counted !== undefined)
    for (const queue of queues)
      for (const list of clearedLists)
        for (const row of rowsInList(s, queue, list)) if (hasArrivedSince(s, row, counted)) rows.add(row);
  for (const row of rows) (byQueue.get(s.jobs.queue(row))![listOf(s.jobs, row, s.jobs.state(row))] ??= []).push(row);
  for (const queue of keepDelayed ? queues : [])
    byQueue.get(queue.number)![List.scheduled] = [...rowsInList(s, queue, List.scheduled)];
  return byQueue;
}

function clearQueue(s: State, queue: Queue, byList: JobsByList, includeWorkflows: boolean): number {
  const kept: number[] = [];
  for (const list of clearedLists) {
    const rankOf = orderOf(s, queue, list);
    const rows = byList[list]?.sort((a, b) => rankOf(a) - rankOf(b)) ?? [];
    for (const row of rows) {
      s.jobs.touch(row);
      unlink(s, row, queue, list);
      kept.push(row);
    }
    s.hooks.deleting.each(always, s, rowsInList(s, queue, list));
    s.garbage.unhook(queue, list);
  }
  queue.epoch++;
  if (includeWorkflows) s.waitingSteps.removeWhere(queue, (row) => !isVisible(s, row));
  for (const row of kept) link(s, row, queue, listOf(s.jobs, row, s.jobs.state(row)));
  queue.scheduler?.cleared(kept);
  s.emitQueueEvent(EventType.queueCleared, queue);
  if (kept.length > 0) s.setEventData({ kept: kept.length });
  s.feed?.cleared(queue);
  s.hash.mix(Hashed.cleared, queue.serial, queue.epoch);
  if (queue.pending > 0) s.wake(queue);
  return kept.length;
}

/** Returns the sort key of a list's jobs. Jobs that are not in line only need an order that all nodes agree on. */
function orderOf(s: State, queue: Queue, list: number): (row: number) => number {
  if (list < priorities) return (row) => s.queuePositions.of(row);
  return list === schedulerList ? (row) => queue.scheduler!.arrivalOf(row) : (row) => s.jobs.seq(row);
}
