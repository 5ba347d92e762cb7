// The groups of a queue, and the methods of `SchedulingService`: weights, the depth limit per group, ageing and demand.

import { SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, quoted, type Refusal, refuse } from "@corvo/protocol";
import { isWorkSpent } from "../../core/command.js";
import { command, perCommand, query } from "../../core/feature.js";
import { findQueueNamed, getOrCreateQueue, nameRefusal, tenantOfQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { RowIn } from "../../core/table.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import type { Queue } from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import type { Tenant } from "../../core/tenant.js";
import { needsRoom } from "../queue-limits/index.js";
import { none } from "./columns.js";
import { type Demand, demandOf, queuesOfRequest } from "./demand.js";
import { ensureScheduler, type Scheduler, schedulerOf } from "./scheduler.js";
import { rankByPending, settingsRefusal } from "./settings.js";
import { type FlowState, flowOf } from "./state.js";
import { deletedQueueTable } from "./tables.js";

const { method } = SchedulingService;
const weightMax = 1000;
/** By default, demand counts at most this many jobs with limits or a group. */
const demandMaxDefault = 1000;

/** Counts a new job of a group, and returns the group's row. Jobs with limits but no group have the empty name. */
export function joinGroup({ groups }: FlowState, queue: Queue, scheduler: Scheduler, name: Uint8Array): number {
  let group = groups.find(queue.serial, name);
  if (group === none) group = groups.add(queue.namespace, queue.serial, name);
  if (groups.jobs.add(group, 1) === 1) groups.turn.set(group, scheduler.turnAfterNow(groups.weight.get(group)));
  return group;
}

export function leaveGroup({ groups }: FlowState, group: number): void {
  if (groups.jobs.add(group, -1) === 0 && groups.weight.get(group) === 1) groups.remove(group);
}

function setWeight(flow: FlowState, group: number, weight: number): void {
  const { s, groups } = flow;
  const wasSet = groups.weight.get(group) !== 1;
  groups.weight.set(group, weight);
  s.hash.mix(Hashed.pagedTable, groups.owner.get(group), weight);
  flow.countSettings(groups.rows.namespace(group), Number(weight !== 1) - Number(wasSet));
  if (weight === 1 && groups.jobs.get(group) === 0) groups.remove(group);
  else flow.tree.groupChanged(group);
}

/** Changes a setting of a queue's scheduler, unless `isSet` is false and the queue has no scheduler to change. */
function changeSetting(s: State, name: string, isSet: boolean, change: (scheduler: Scheduler, queue: Queue) => void) {
  const queue = getOrCreateQueue(s, name);
  if (isRefusal(queue)) return queue;
  if (!isSet && queue.scheduler === undefined) return {};
  const scheduler = ensureScheduler(s, queue);
  change(scheduler, queue);
  s.hash.mix(Hashed.gate, scheduler.ageingMs, scheduler.groupDepthMax);
  s.emitQueueEvent(EventType.queueLimitsChanged, queue);
  return {};
}

export const schedulingCommands = [
  command(method.setGroupWeight, (s, { name, group, weight }) => {
    if (weight < 1 || weight > weightMax)
      return refuse("INVALID_VALUE", `Invalid value ${weight} for "weight": use a number from 1 to ${weightMax}.`, {
        field: "weight",
      });
    const flow = flowOf(s);
    const { groups } = flow;
    const known = findQueueNamed(s, s.tenant, name);
    const groupName = encodeUtf8(group);
    const row = known === undefined ? none : groups.find(known.serial, groupName);
    if (weight !== 1 && (row === none || groups.weight.get(row) === 1)) {
      const queueName = encodeUtf8(name);
      const { namespace } = tenantOfQueue(s, queueName);
      const refusal = nameRefusal(s, name, "name") ?? settingsRefusal(flow, namespace, row === none);
      if (refusal !== undefined) return refusal;
    }
    return changeSetting(s, name, weight !== 1, (_, queue) =>
      setWeight(flow, row === none ? groups.add(queue.namespace, queue.serial, groupName) : row, weight),
    );
  }),
  command(method.setGroupDepthLimit, (s, { name, max }) =>
    changeSetting(s, name, max > 0, (scheduler) => (scheduler.groupDepthMax = Math.max(0, max))),
  ),
  command(method.setAgeing, (s, { name, ageingMs }) =>
    changeSetting(s, name, ageingMs > 0, (scheduler) => (scheduler.ageingMs = Math.max(0, Number(ageingMs)))),
  ),
];

export const schedulingQueries = [
  query(method.listGroups, (s, tenant, { name, group, limit }) => {
    const { groups } = flowOf(s);
    const queue = findQueueNamed(s, tenant, name);
    const describe = (row: number) => ({
      group: groups.name(row),
      weight: groups.weight.get(row),
      pending: BigInt(groups.pending.get(row)),
      active: BigInt(groups.active.get(row)),
      unfinished: BigInt(groups.jobs.get(row)),
    });
    const logIndex = BigInt(s.appliedIndex);
    if (group !== "") {
      const row = queue === undefined ? none : groups.find(queue.serial, encodeUtf8(group));
      return { groups: [row === none ? { group, weight: 1 } : describe(row)], logIndex };
    }
    if (queue === undefined) return { logIndex };
    const { rows, sampled } = rankByPending(groups, queue.serial, limit);
    return { groups: rows.map(describe), sampled, logIndex };
  }),
  query(method.getDemand, (s, tenant, request, nowMs) => {
    const queues = queuesOfRequest(s, tenant, request);
    if (isRefusal(queues)) return queues;
    const { active, runnable } = demandOf(flowOf(s), queues, schedulerOf, nowMs, request.max || demandMaxDefault);
    const logIndex = BigInt(s.appliedIndex);
    return { active: BigInt(active), runnable: BigInt(runnable), demand: BigInt(active + runnable), logIndex };
  }),
];

/** Returns the demand of one queue. It is cheap for a queue that has no pending jobs with limits or a group. */
export function queueDemand(s: State, tenant: Tenant, name: string, clockMs: number, max = demandMaxDefault): Demand {
  const queue = findQueueNamed(s, tenant, name);
  return demandOf(flowOf(s), queue === undefined ? [] : [queue], schedulerOf, Math.max(clockMs, s.logTimeMs), max);
}

/** How many jobs the earlier items of a list will add to each group, by the queue's serial and the group's name. */
const listedJobs = perCommand(() => new Map<string, number>());

/** Rejects a job if its group has reached the queue's depth limit per group. A job without a group is not limited. */
export function groupDepthRefusal(
  s: State,
  r: EnqueueRequestReader,
  queue: Queue,
  inList: boolean,
): Refusal | undefined {
  const max = schedulerOf(queue)?.groupDepthMax ?? 0;
  if (max === 0 || !r.hasFlow) return undefined;
  const options = r.flow;
  if (!options.hasGroup || !needsRoom(s, r, queue, inList)) return undefined;
  const { groups } = flowOf(s);
  const group = groups.find(queue.serial, options.groupBytes);
  const depth = group === none ? 0 : groups.jobs.get(group);
  let added = 1;
  if (inList) {
    const name = `${queue.serial} ${options.group}`;
    added += listedJobs(s).get(name) ?? 0;
    listedJobs(s).set(name, added);
  }
  if (depth + added <= max) return undefined;
  const message = `Group ${quoted(options.group)} of queue ${queue.ownName} is full: it has ${depth} unfinished, and the maximum for each group is ${max}. Retry later, or raise the limit.`;
  return refuse("QUEUE_FULL", message, { field: "flow.group", retryAfterMs: 1000 });
}

/** Starts removing the groups of a queue that is being deleted. */
export function forgetGroupsOf(s: State, queue: Queue): void {
  if (flowOf(s).groups.byOwner.first.get(queue.serial) === none) return;
  const row = deletedQueueTable.add(s, queue.namespace, "");
  row.queueSerial = queue.serial;
  row.dueMs = Math.max(1, s.logTimeMs);
}

/** Removes some weights of a deleted queue. A group that still has jobs disappears when the last of them is freed. */
export function removeWeights(s: State, row: RowIn<typeof deletedQueueTable>): void {
  const flow = flowOf(s);
  const { groups } = flow;
  for (; !isWorkSpent(s); s.work.jobsReviewed++) {
    const group = groups.byOwner.first.get(row.queueSerial);
    if (group === none) return row.remove();
    groups.moveToEnd(group);
    setWeight(flow, group, 1);
  }
  row.dueMs = Math.max(1, s.logTimeMs);
}
