// Lists the held jobs of all queues as one list, in which those that have waited longest come first.

import { timestampMs } from "@bufbuild/protobuf/wkt";
import { canAccess, isVisible } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { List, type Queue } from "../core/tables/queues.js";
import { nameFor, type Tenant } from "../core/tenant.js";
import { holdsOf } from "./holds.js";

export interface HeldJob {
  id: string;
  /** When the oldest of its holds began. */
  sinceMs: number;
}

export interface HeldPage {
  /** The name that the tenant uses for the only queue to list. By default, all queues are listed. */
  queue?: string;
  offset?: number;
  max: number;
}

/** The next job of one queue's list. */
interface Head {
  row: number;
  sinceMs: number;
  seq: number;
}

const queuesWithHeldJobs = (s: State, tenant: Tenant): Queue[] =>
  [...s.queues.bySerial.values()].filter((queue) => queue.held > 0 && canAccess(tenant, queue));

export function heldQueues(s: State, tenant: Tenant): { queue: string; jobs: number }[] {
  return queuesWithHeldJobs(s, tenant).map((queue) => ({ queue: nameFor(tenant, queue), jobs: queue.held }));
}

/** Merges the queues' lists of held jobs, each of which is in the order in which its jobs have joined it. */
export function heldJobs(s: State, tenant: Tenant, { queue = "", offset = 0, max }: HeldPage): HeldJob[] {
  const heads = queuesWithHeldJobs(s, tenant)
    .filter((one) => queue === "" || nameFor(tenant, one) === queue)
    .flatMap((one) => headFrom(s, one.head[List.held]) ?? [])
    .sort(newestFirst);
  const found: HeldJob[] = [];
  for (let place = 0; place < offset + max && heads.length > 0; place++) {
    const { row, sinceMs } = heads.pop()!;
    if (place >= offset) found.push({ id: s.jobId(row), sinceMs });
    const next = headFrom(s, s.jobs.next(row));
    if (next !== undefined) insert(heads, next);
  }
  return found;
}

const newestFirst = (a: Head, b: Head): number => b.sinceMs - a.sinceMs || b.seq - a.seq;

function headFrom(s: State, first: number): Head | undefined {
  let row = first;
  while (row !== -1 && !isVisible(s, row)) row = s.jobs.next(row);
  if (row === -1) return undefined;
  const since = holdsOf(s, row).at(-1)?.createdAt;
  return { row, sinceMs: since === undefined ? s.jobs.createdMs(row) : timestampMs(since), seq: s.jobs.seq(row) };
}

function insert(heads: Head[], head: Head): void {
  let [low, high] = [0, heads.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (newestFirst(heads[middle], head) < 0) low = middle + 1;
    else high = middle;
  }
  heads.splice(low, 0, head);
}
