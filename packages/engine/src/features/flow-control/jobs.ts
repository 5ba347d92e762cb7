// Connects jobs to their group and their keys. A job gets its ticket when it is added, retried or moved, and the ticket
// is freed with the job. This file also applies the reports that workers send about a job's limits.

import type { FlowReader, LimitReportReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import { badMessage } from "../../core/command.js";
import type { Reports } from "../../core/hooks.js";
import { findQueueNamed, tenantOfQueue } from "../../core/resolve.js";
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

/** Returns why a new job is rejected. Where nobody would see the error, a job with an unknown limit is held instead. */
export function admitJob(s: State, r: EnqueueRequestReader, isUnattended: boolean): Refusal | undefined {
  const f = r.flow;
  if (f.limitsCount === 0) return undefined;
  const refusal = refusalIn(s, f, r.queueBytes);
  if (!isUnattended || refusal?.reason !== "NOT_FOUND") return refusal;
  void f.limits; // This throws for malformed bytes before they are stored.
  return undefined;
}

/** Returns why a finished job cannot run again in its queue. */
export function admitRetry(s: State, r: EnqueueRequestReader, queue: Queue): Refusal | undefined {
  return refusalOf(findLimits(flowOf(s), r.flow, queue.namespace, queue.ownName));
}

export function admitMove(s: State, row: number, queue: Uint8Array): Refusal | undefined {
  if (s.jobs.state(row) === JobState.active)
    return refuse(
      "WRONG_STATE",
      `Job "${s.jobId(row)}" has limits or a group, so it cannot be moved while it is running. Wait until the attempt has finished, or hold the job first.`,
    );
  return refusalIn(s, s.job(row).request.flow, queue);
}

/** Returns an error if a job was held for an unknown limit that is still missing. */
export function admitApproval(s: State, row: number): Refusal | undefined {
  const flow = flowOf(s);
  if (flow.tickets.firstUse.get(flow.ticketOf(row)) !== none) return undefined;
  return admitRetry(s, s.job(row).request, s.queueOfJob(row));
}

/** Checks a job's limits against a queue that the current tenant has named, and that may not exist yet. */
function refusalIn(s: State, f: FlowReader, queueName: Uint8Array): Refusal | undefined {
  const queue = findQueueNamed(s, s.tenant, queueName);
  if (queue !== undefined) return refusalOf(findLimits(flowOf(s), f, queue.namespace, queue.ownName));
  const tenant = tenantOfQueue(s, queueName);
  return refusalOf(findLimits(flowOf(s), f, tenant.namespace, ownNameFor(s, tenant, textOf(queueName))));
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
    const use = f.limitsAt(i);
    const name = flow.names.of(use.nameBytes);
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
  const f = r.flow;
  if (f.limitsCount === 0 && !f.hasGroup) return;
  const flow = flowOf(s);
  const { tickets } = flow;
  const scheduler = ensureScheduler(s, queue);
  const ticket = tickets.rows.add(queue.namespace);
  tickets.job.set(ticket, row);
  tickets.group.set(ticket, joinGroup(flow, queue, scheduler, f.groupBytes));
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
    const given = f.limitsAt(i);
    const limit = limits[i];
    const key = findOrAddKey(flow, limit, given.keyBytes);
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
  if (flow.tickets.firstUse.get(ticket) === none) addUses(flow, ticket, s.job(row).request.flow, s.queueOfJob(row));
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
  addTicket(s, row, s.job(row).request, to);
}

/** Returns the job's use of the limit that a report names, or undefined. */
function findReportedUse(flow: FlowState, row: number, report: LimitReportReader): number | undefined {
  if (!flow.s.jobs.hasFlag(row, schedulerFlag)) return undefined;
  const name = flow.names.of(report.nameBytes);
  return flow.usesOf(flow.ticketOf(row)).find((use) => flow.limitOf(flow.uses.key.get(use)).name === name);
}

export function admitReports(s: State, row: number, reports: Reports): Refusal | undefined {
  try {
    for (let i = 0; i < reports.limitsCount; i++) {
      const report = reports.limitsAt(i);
      if (findReportedUse(flowOf(s), row, report) !== undefined) continue;
      const name = quoted(report.name);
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
    const report = reports.limitsAt(i);
    const use = findReportedUse(flow, row, report)!;
    const key = uses.key.get(use);
    const { hasCost, cost, pauseMs } = report;
    if (pauseMs > 0) extendPause(flow, key, s.logTimeMs + Math.min(pauseMs, blockedMsMax), false);
    chargeUse(flow, use, hasCost ? Math.min(cost, unitsMax) : uses.charged.get(use));
  }
}
