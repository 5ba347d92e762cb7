// Connects jobs to their group and their keys. A job gets its ticket when it is added, retried or moved, and the ticket
// is freed with the job. This file also applies the reports that workers send about a job's limits.

import { FlowReader, LimitReportReader, LimitUseReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import { badMessage } from "../../core/command.js";
import type { Reports } from "../../core/hooks.js";
import { findQueue, tenantOfQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { type Queue, schedulerFlag } from "../../core/tables/queues.js";
import { ownNameFor } from "../../core/tenant.js";
import { holdLater } from "../../lifecycle/holds.js";
import { none } from "./columns.js";
import { joinGroup, leaveGroup } from "./groups.js";
import { blockedMsMax, chargeUse, extendPause, findOrAddKey, refreshKey } from "./keys.js";
import { ensureScheduler, leaveState } from "./scheduler.js";
import { type FlowState, flowOf, type Limit, unitsMax } from "./state.js";
import { usesMax } from "./tree.js";

const storedRequest = new EnqueueRequestReader();
const flowReader = new FlowReader();
const useReader = new LimitUseReader();
const reportReader = new LimitReportReader();

function readFlow(r: EnqueueRequestReader): FlowReader {
  return flowReader.read(r.buf, r.flowStart, r.flowEnd);
}

function readUse(f: FlowReader, i: number): LimitUseReader {
  return useReader.read(f.buf, f.limitsStart[i], f.limitsEnd[i]);
}

/** Returns why a new job is rejected. Where nobody would see the error, a job with an unknown limit is held instead. */
export function admitJob(s: State, r: EnqueueRequestReader, isUnattended: boolean): Refusal | undefined {
  const f = readFlow(r);
  if (f.limitsCount === 0) return undefined;
  const refusal = refusalIn(s, f, r.buf, r.queueStart, r.queueEnd);
  if (!isUnattended || refusal?.reason !== "NOT_FOUND") return refusal;
  for (let i = 0; i < f.limitsCount; i++) readUse(f, i); // This throws for malformed bytes before they are stored.
  return undefined;
}

/** Returns why a finished job cannot run again in its queue. */
export function admitRetry(s: State, r: EnqueueRequestReader, queue: Queue): Refusal | undefined {
  return refusalOf(findLimits(flowOf(s), readFlow(r), queue.namespace, queue.ownName));
}

export function admitMove(s: State, row: number, queue: Uint8Array): Refusal | undefined {
  if (s.jobs.state(row) === JobState.active)
    return refuse(
      "WRONG_STATE",
      `Job "${s.jobId(row)}" has limits or a group, so it cannot be moved while it is running. Wait until the attempt has finished, or hold the job first.`,
    );
  return refusalIn(s, readFlow(s.readRequest(row, storedRequest)), queue, 0, queue.length);
}

/** Returns an error if a job was held for an unknown limit that is still missing. */
export function admitApproval(s: State, row: number): Refusal | undefined {
  const flow = flowOf(s);
  if (flow.tickets.firstUse.get(flow.ticketOf(row)) !== none) return undefined;
  return admitRetry(s, s.readRequest(row, storedRequest), s.queueOfJob(row));
}

/** Checks a job's limits against a queue that the current tenant has named, and that may not exist yet. */
function refusalIn(s: State, f: FlowReader, buf: Uint8Array, start: number, end: number): Refusal | undefined {
  const queue = findQueue(s, buf, start, end);
  if (queue !== undefined) return refusalOf(findLimits(flowOf(s), f, queue.namespace, queue.ownName));
  const tenant = tenantOfQueue(s, buf, start, end);
  return refusalOf(findLimits(flowOf(s), f, tenant.namespace, ownNameFor(s, tenant, textOf(buf, start, end))));
}

function refusalOf(found: Limit[] | Refusal): Refusal | undefined {
  return Array.isArray(found) ? undefined : found;
}

/**
 * Returns a job's limits, or an error if one of them does not exist or does not list the queue. Both cases get the same
 * message, so that a key with a queue scope learns nothing about the limits of other queues.
 */
function findLimits(flow: FlowState, f: FlowReader, namespace: number, queue: string): Limit[] | Refusal {
  const found: Limit[] = [];
  for (let i = 0; i < f.limitsCount; i++) {
    const use = readUse(f, i);
    const name = flow.names.of(f.buf, use.nameStart, use.nameEnd);
    const limit = flow.findLimit(namespace, name);
    if (limit === undefined || !limit.covers(queue))
      return refuse(
        "NOT_FOUND",
        `Queue ${quoted(queue)} has no limit ${quoted(name)}. Create the limit, or add the queue to the limit's queues.`,
        { field: `flow.limits[${i}].name` },
      );
    // Validation has made these checks too, but a bad log entry must do no harm.
    if (i === usesMax || found.includes(limit) || (use.hasCost && (use.cost < 1 || use.cost > unitsMax)))
      return refuse(
        "INVALID_VALUE",
        `A job can use up to ${usesMax} different limits, each with a cost from 1 to ${unitsMax}.`,
        { field: `flow.limits[${i}]` },
      );
    found.push(limit);
  }
  return found;
}

/** Gives a job its ticket if it has limits or a group. The job must not be in a list. */
export function addTicket(s: State, row: number, r: EnqueueRequestReader, queue: Queue): void {
  const f = readFlow(r);
  if (f.limitsCount === 0 && f.groupEnd === f.groupStart) return;
  const flow = flowOf(s);
  const { tickets } = flow;
  const scheduler = ensureScheduler(s, queue);
  const ticket = tickets.rows.add(queue.namespace);
  tickets.job.set(ticket, row);
  tickets.group.set(ticket, joinGroup(flow, queue, scheduler, f.buf, f.groupStart, f.groupEnd));
  flow.setTicketOf(row, ticket);
  s.jobs.setFlag(row, schedulerFlag);
  const missing = addUses(flow, ticket, f, queue);
  if (missing !== undefined) holdLater(s, row, { kind: HoldKind.UNKNOWN_LIMIT, reason: missing.message });
}

/** Connects a ticket to all of its keys, or returns an error and connects it to none. */
function addUses(flow: FlowState, ticket: number, f: FlowReader, queue: Queue): Refusal | undefined {
  const { keys, tickets, uses } = flow;
  const limits = findLimits(flow, f, queue.namespace, queue.ownName);
  if (!Array.isArray(limits)) return limits;
  for (let i = f.limitsCount - 1; i >= 0; i--) {
    const given = readUse(f, i);
    const limit = limits[i];
    const key = findOrAddKey(flow, limit, f.buf, given.keyStart, given.keyEnd);
    const use = uses.rows.add(queue.namespace);
    uses.ticket.set(use, ticket);
    uses.key.set(use, key);
    uses.cost.set(use, given.hasCost ? given.cost : 1);
    uses.next.set(use, tickets.firstUse.get(ticket));
    tickets.firstUse.set(ticket, use);
    limit.countJob(queue, 1);
    // A key that was waiting to be removed no longer needs its timer.
    if (keys.jobs.add(key, 1) === 1 && keys.timerMs.get(key) !== 0) refreshKey(flow, key);
  }
  return undefined;
}

/** Connects a job that was held for an unknown limit to its keys, if its limits exist by now. */
export function addMissingUses(s: State, row: number): void {
  const flow = flowOf(s);
  const ticket = flow.ticketOf(row);
  if (flow.tickets.firstUse.get(ticket) === none)
    addUses(flow, ticket, readFlow(s.readRequest(row, storedRequest)), s.queueOfJob(row));
}

/** Frees a job's ticket. The job of a cleared or deleted queue is still in the tree, or still holds its units. */
export function removeTicket(s: State, row: number): void {
  const flow = flowOf(s);
  const { keys, tickets, uses } = flow;
  const ticket = flow.ticketOf(row);
  if (tickets.state.get(ticket) !== 0) leaveState(flow, ticket);
  for (let use = tickets.firstUse.get(ticket); use !== none;) {
    const key = uses.key.get(use);
    const next = uses.next.get(use);
    uses.rows.remove(use);
    flow.limitOf(key).countJob(s.queueOfJob(row), -1);
    if (keys.jobs.add(key, -1) === 0) refreshKey(flow, key);
    use = next;
  }
  leaveGroup(flow, tickets.group.get(ticket));
  tickets.rows.remove(ticket);
}

export function moveTicket(s: State, row: number, to: Queue): void {
  if (to === s.queueOfJob(row)) return;
  removeTicket(s, row);
  addTicket(s, row, s.readRequest(row, storedRequest), to);
}

/** Reads a report, and returns the job's use of the limit that it names, or undefined. */
function findReportedUse(flow: FlowState, row: number, reports: Reports, i: number): number | undefined {
  const { buf, nameStart, nameEnd } = reportReader.read(reports.buf, reports.limitsStart[i], reports.limitsEnd[i]);
  if (!flow.s.jobs.hasFlag(row, schedulerFlag)) return undefined;
  const name = flow.names.of(buf, nameStart, nameEnd);
  return flow.usesOf(flow.ticketOf(row)).find((use) => flow.limitOf(flow.uses.key.get(use)).name === name);
}

export function admitReports(s: State, row: number, reports: Reports): Refusal | undefined {
  try {
    for (let i = 0; i < reports.limitsCount; i++) {
      if (findReportedUse(flowOf(s), row, reports, i) !== undefined) continue;
      const name = quoted(textOf(reports.buf, reportReader.nameStart, reportReader.nameEnd));
      return refuse(
        "INVALID_VALUE",
        `Job ${s.jobId(row)} does not use the limit ${name}. Report only the limits in the job's "flow.limits".`,
        { field: `limits[${i}].name` },
      );
    }
    return undefined;
  } catch (cause) {
    return badMessage(cause); // A malformed report must reject only its own item of a batch.
  }
}

/** Corrects the token buckets by the real costs, and pauses keys. A later report of the attempt replaces an earlier cost. */
export function recordReports(s: State, row: number, reports: Reports): void {
  const flow = flowOf(s);
  const { uses } = flow;
  for (let i = 0; i < reports.limitsCount; i++) {
    const use = findReportedUse(flow, row, reports, i)!;
    const key = uses.key.get(use);
    const { hasCost, cost, pauseMs } = reportReader;
    if (pauseMs > 0) extendPause(flow, key, s.logTimeMs + Math.min(pauseMs, blockedMsMax), false);
    chargeUse(flow, use, hasCost ? Math.min(cost, unitsMax) : uses.charged.get(use));
  }
}
