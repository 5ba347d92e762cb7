// Consistency checks of flow control. They recount everything from the jobs, so tests and restores notice when a counter,
// a list or the tree is wrong. Every loop is bounded, because a backup can come from anywhere.

import { LimitKeyState } from "@corvo/gen/corvo/v1/limit_pb.js";
import { isVisible } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import { schedulerFlag, schedulerList } from "../../core/tables/queues.js";
import { revokedLeases } from "../../lifecycle/stopping.js";
import { type Columns, type LinkedLists, none } from "./columns.js";
import { capacityOf, debtOf, hasOwnCapacity, hasRoom, msUntilUnit, settingsOfKey } from "./keys.js";
import { keyOfUnits } from "./revoked-leases.js";
import { schedulerOf } from "./scheduler.js";
import { checkSharedKey } from "./shared-keys.js";
import { type FlowState, flowOf } from "./state.js";
import { breakerTable, deletedQueueTable, isKeyNode, type NamedTable, NodeKind } from "./tables.js";

/** What the jobs of one key or group add up to. */
class Totals {
  jobs = 0;
  pending = 0;
  active = 0;
  unitsUsed = 0;
}

function totalsOf(map: Map<number, Totals>, row: number): Totals {
  if (!map.has(row)) map.set(row, new Totals());
  return map.get(row)!;
}

export function checkFlow(s: State): void {
  const flow = flowOf(s);
  const ofKeys = new Map<number, Totals>();
  const ofGroups = new Map<number, Totals>();
  checkTickets(flow, ofKeys, ofGroups);
  for (const lease of revokedLeases(s))
    for (const units of lease.load().units) totalsOf(ofKeys, keyOfUnits(flow, units)).unitsUsed += units.cost;
  checkKeys(flow, ofKeys);
  checkGroups(flow, ofGroups);
  checkTree(flow);
  checkSchedulers(flow);
}

/** Checks the links of a list, and returns its items. */
function listed(lists: LinkedLists, owner: number, { rows }: Columns): number[] {
  const items: number[] = [];
  for (const item of lists.items(owner, rows.used + 1)) {
    ensure(rows.has(item) && lists.prev.get(item) === (items.at(-1) ?? none), `flow row ${item} is in a broken list`);
    items.push(item);
  }
  ensure(lists.last.get(owner) === (items.at(-1) ?? none), `the list of flow row ${owner} has the wrong end`);
  return items;
}

function checkTickets(flow: FlowState, ofKeys: Map<number, Totals>, ofGroups: Map<number, Totals>): void {
  const { s, tickets, uses, groups } = flow;
  const { jobs } = s;
  let flagged = 0;
  for (let row = 0; row < jobs.rows; row++) if (jobs.state(row) !== 0 && jobs.hasFlag(row, schedulerFlag)) flagged++;
  ensure(
    flagged === tickets.rows.used,
    `${flagged} jobs have limits or a group, but ${tickets.rows.used} have a ticket`,
  );
  let useCount = 0;
  for (const ticket of tickets.rows.all()) {
    const row = tickets.job.get(ticket);
    const state = jobs.state(row);
    const group = tickets.group.get(ticket);
    ensure(flow.ticketOf(row) === ticket && tickets.state.get(ticket) === state, `ticket ${ticket} has the wrong job`);
    ensure(group !== none && groups.owner.get(group) === s.queueOfJob(row).serial, `ticket ${ticket} has no group`);
    // A cleared job can be unparked without entering the tree.
    const isInLine = state === JobState.pending && jobs.waits(row) === 0;
    ensure(!isVisible(s, row) || isInLine === (tickets.node.get(ticket) !== none), `ticket ${ticket} is misplaced`);
    const count = (totals: Totals, cost: number): void => {
      totals.jobs++;
      if (state === JobState.pending) totals.pending++;
      if (state !== JobState.active) return;
      totals.active++;
      totals.unitsUsed += cost;
    };
    count(totalsOf(ofGroups, group), 0);
    for (const use of flow.usesOf(ticket)) {
      ensure(uses.ticket.get(use) === ticket, `use ${use} has the wrong ticket`);
      count(totalsOf(ofKeys, uses.key.get(use)), uses.cost.get(use));
      useCount++;
    }
  }
  ensure(useCount === uses.rows.used, "a use belongs to no ticket");
}

function checkNamed(table: NamedTable, totals: Map<number, Totals>): void {
  const owners = new Set<number>();
  for (const row of table.rows.all()) {
    const { jobs, pending } = totalsOf(totals, row);
    ensure(table.jobs.get(row) === jobs && table.pending.get(row) === pending, `${table.name(row)} miscounts its jobs`);
    owners.add(table.owner.get(row));
  }
  let count = 0;
  for (const owner of owners) count += listed(table.byOwner, owner, table).length;
  ensure(count === table.rows.used, "a key or group is not in its owner's list");
}

function checkKeys(flow: FlowState, totals: Map<number, Totals>): void {
  const { keys, uses, tickets } = flow;
  checkNamed(keys, totals);
  let timers = 0;
  let checked = 0;
  let breakers = 0;
  for (const limit of flow.limits.values()) {
    const sums = new Totals();
    totalsOf(totals, limit.sharedKey).unitsUsed += checkSharedKey(flow, limit);
    const keysByState = new Int32Array(limit.keysByState.length);
    for (const key of keys.byOwner.items(limit.serial, keys.rows.used)) {
      const what = `key ${keys.name(key)} of limit ${limit.name}`;
      const { jobs, pending, active, unitsUsed } = totalsOf(totals, key);
      ensure(keys.unitsUsed.get(key) === unitsUsed, `${what} does not use the units of its active jobs`);
      ensure(listed(flow.holders, key, uses).length === active, `${what} has the wrong holders`);
      const hasTimer = keys.timerMs.get(key) !== 0;
      const isKept = key === limit.sharedKey || hasOwnCapacity(flow, key) || keys.pausedUntilMs.get(key) !== 0;
      ensure(
        jobs + unitsUsed > 0 || isKept || limit.breakers.has(key) || (keys.debt.get(key) > 0 && hasTimer),
        `${what} is unused, but still exists`,
      );
      const savingFor = keys.savingFor.get(key);
      ensure(savingFor === none || tickets.node.get(uses.ticket.get(savingFor)) !== none, `${what} saves for no job`);
      if (keys.version.get(key) === limit.version) checkKeyState(flow, key, what);
      else ensure(limit.row.dueMs !== 0, `${what} will never get its limit's new capacity`);
      sums.jobs += jobs;
      sums.pending += pending;
      sums.unitsUsed += unitsUsed;
      keysByState[keys.state.get(key)]++;
      timers += Number(hasTimer);
      breakers += Number(limit.breakerOf(key)?.key === keys.name(key));
      checked++;
    }
    ensure(
      sums.jobs === limit.jobs && sums.pending === limit.pending && sums.unitsUsed === limit.unitsUsed,
      `limit ${limit.name} has the wrong totals`,
    );
    ensure(keysByState.join() === limit.keysByState.join(), `limit ${limit.name} miscounts its keys`);
    ensure(!limit.row.isDeleted || limit.row.dueMs !== 0, `the deleted limit ${limit.name} will never be removed`);
  }
  ensure(checked === keys.rows.used, "a key has no limit");
  ensure(breakers === breakerTable.count(flow.s), "a breaker has no key");
  flow.timers.check("keys", (key) => keys.timerMs.get(key));
  ensure(flow.timers.size === timers, "a key's timer is not in the heap");
  ensure((flow.timerRow?.dueMs || Infinity) === flow.timers.nextMs, "no tick is planned for the next key");
}

/** A key may be closed for longer than necessary only until the next tick, and must never be open too early. */
function checkKeyState(flow: FlowState, key: number, what: string): void {
  const { s, keys, uses } = flow;
  const capacity = capacityOf(flow, key);
  const savingFor = keys.savingFor.get(key);
  const isFull = !hasRoom(capacity, keys.unitsUsed.get(key), savingFor === none ? 1 : uses.cost.get(savingFor));
  const isPaused = keys.pausedUntilMs.get(key) !== 0;
  const lacksUnit = msUntilUnit(capacity, debtOf(flow, key, capacity, s.logTimeMs)) > 0;
  const state = keys.state.get(key);
  ensure(isPaused === (state === LimitKeyState.PAUSED), `${what} disagrees with its pause`);
  const breaker = flow.limitOf(key).breakerOf(key);
  const isBetweenProbes = breaker?.isTripped && breaker.probeMs > s.logTimeMs;
  ensure(isPaused || !isBetweenProbes || state === LimitKeyState.TRIPPED, `${what} would probe too early`);
  if (state === LimitKeyState.TRIPPED)
    return ensure(breaker?.isTripped === true && keys.timerMs.get(key) === breaker.probeMs, `${what} will never probe`);
  ensure(isPaused || isFull === (state === LimitKeyState.FULL), `${what} disagrees with its concurrency`);
  ensure(state !== LimitKeyState.OPEN || !lacksUnit, `${what} is open without a unit`);
  ensure(state !== LimitKeyState.RATE_LIMITED || keys.timerMs.get(key) !== 0, `${what} will never open`);
}

function checkGroups(flow: FlowState, totals: Map<number, Totals>): void {
  const { s, keys, groups } = flow;
  checkNamed(groups, totals);
  const deletedQueues = new Set([...deletedQueueTable.rows(s)].map((row) => row.queueSerial));
  let settings = 0;
  for (const group of groups.rows.all()) {
    const what = `group ${groups.name(group)}`;
    const owner = groups.owner.get(group);
    ensure(groups.active.get(group) === totalsOf(totals, group).active, `${what} miscounts its active jobs`);
    ensure(groups.jobs.get(group) > 0 || groups.weight.get(group) > 1, `${what} is unused, but still exists`);
    ensure(s.queues.bySerial.has(owner) || deletedQueues.has(owner), `${what} has no queue`);
    settings += Number(groups.weight.get(group) !== 1);
  }
  for (const key of keys.rows.all()) settings += settingsOfKey(flow, key);
  ensure(settings === [...flow.settings.values()].reduce((sum, count) => sum + count, 0), "settings are miscounted");
}

function checkTree(flow: FlowState): void {
  const { tree, keys, groups, nodes, tickets } = flow;
  const children = new Map<number, number>();
  const inHeaps = new Map<number, number>();
  let roots = 0;
  for (const node of nodes.rows.all()) {
    const parent = nodes.parent.get(node);
    const kind = nodes.kind.get(node);
    ensure(
      (parent === none) === (kind === NodeKind.root || kind === NodeKind.keylessRoot),
      `node ${node} has the wrong parent`,
    );
    if (parent === none) {
      roots++;
      continue;
    }
    ensure((isKeyNode(kind) ? keys : groups).rows.has(nodes.subject.get(node)), `node ${node} has no subject`);
    children.set(parent, (children.get(parent) ?? 0) + 1);
    const arrival = tree.bestArrival(node);
    ensure((nodes.spine.get(node) !== 0) === (arrival !== Infinity), `node ${node} is wrongly in or out of its heap`);
    if (arrival === Infinity) continue;
    inHeaps.set(parent, (inHeaps.get(parent) ?? 0) + 1);
    const [subject, best] = [nodes.subject.get(node), nodes.best.get(node)];
    const rank =
      kind === NodeKind.group
        ? [Math.floor(groups.active.get(subject) / groups.weight.get(subject)), groups.turn.get(subject)]
        : [best === none ? 0 : nodes.share.get(best), best === none ? 0 : nodes.turn.get(best)];
    ensure(
      nodes.share.get(node) === rank[0] && nodes.turn.get(node) === rank[1] && nodes.arrival.get(node) === arrival,
      `node ${node} has the wrong rank`,
    );
  }
  for (const node of nodes.rows.all()) {
    const own = listed(tree.ticketsOfNode, node, tickets);
    for (const [i, ticket] of own.entries())
      ensure(
        tickets.node.get(ticket) === node && (i === 0 || tickets.arrival.get(own[i - 1]) < tickets.arrival.get(ticket)),
        `ticket ${ticket} is out of order`,
      );
    ensure(nodes.children.get(node) === (children.get(node) ?? 0), `node ${node} miscounts its children`);
    ensure(own.length > 0 || children.has(node), `node ${node} is unused, but still exists`);
    ensure(checkHeap(flow, node) === (inHeaps.get(node) ?? 0), `the heap of node ${node} is incomplete`);
  }
  let count = roots;
  for (const key of keys.rows.all()) count += listed(tree.nodesOfKey, key, nodes).length;
  for (const group of groups.rows.all()) count += listed(tree.nodesOfGroup, group, nodes).length;
  ensure(count === nodes.rows.used, "a node is not in the list of its key or group");
}

/** Checks the order and the shape of a node's heap, and returns its size. */
function checkHeap({ tree, nodes }: FlowState, parent: number): number {
  const spineOf = (node: number): number => (node === none ? 0 : nodes.spine.get(node));
  let size = 0;
  for (const rest = [[nodes.best.get(parent), none]]; rest.length > 0;) {
    const [node, up] = rest.pop()!;
    if (node === none) continue;
    ensure(
      nodes.rows.has(node) && nodes.parent.get(node) === parent && nodes.up.get(node) === up,
      `node ${node} is in the wrong heap`,
    );
    ensure(
      size++ < nodes.rows.used && (up === none || tree.heaps.ranksBefore(up, node)),
      `node ${node} is out of order`,
    );
    const [left, right] = [nodes.left.get(node), nodes.right.get(node)];
    ensure(
      [left, right].every((child) => child === none || nodes.rows.has(child)),
      `node ${node} has a broken link`,
    );
    ensure(spineOf(left) >= spineOf(right) && spineOf(node) === spineOf(right) + 1, `node ${node} is unbalanced`);
    rest.push([left, node], [right, node]);
  }
  return size;
}

function checkSchedulers(flow: FlowState): void {
  const { s, nodes, tickets } = flow;
  for (const queue of s.queues.bySerial.values()) {
    const scheduler = schedulerOf(queue);
    ensure(scheduler !== undefined || queue.count[schedulerList] === 0, `queue ${queue.name} has no scheduler`);
    if (scheduler === undefined) continue;
    const pendingByRoot = new Int32Array(scheduler.pendingByRoot.length);
    const ticketsByState = new Int32Array(scheduler.ticketsByState.length);
    for (const [list, head] of queue.head.entries())
      for (let row = head; row !== -1; row = s.jobs.next(row)) {
        if (!s.jobs.hasFlag(row, schedulerFlag)) continue;
        ticketsByState[s.jobs.state(row)]++;
        if (list !== schedulerList) continue;
        pendingByRoot[scheduler.rootOf(row)]++;
        const ticket = flow.ticketOf(row);
        let node = tickets.node.get(ticket);
        for (let left = flow.usesOf(ticket).length + 1; left > 0 && node !== none; left--)
          node = nodes.parent.get(node);
        ensure(node === scheduler.roots[scheduler.rootOf(row)], `ticket ${ticket} is below the wrong root`);
      }
    ensure(
      pendingByRoot.join() === scheduler.pendingByRoot.join() &&
        ticketsByState.join() === scheduler.ticketsByState.join(),
      `the scheduler of queue ${queue.name} miscounts its jobs`,
    );
  }
}
