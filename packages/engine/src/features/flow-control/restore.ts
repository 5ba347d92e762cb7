// Rebuilds the indexes and counters of flow control from its tables, after a restore or a split into shards.

import { isVisible } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { noNamespace } from "../../core/tables/entities.js";
import { ensure } from "../../core/tables/invariant.js";
import { schedulerFlag } from "../../core/tables/queues.js";
import { TimerHeap } from "../../core/tables/timer-heap.js";
import { indexBreakers } from "./breaker.js";
import { type Columns, type IntegerColumn, none } from "./columns.js";
import { scheduleKeyTimers, settingsOfKey } from "./keys.js";
import { schedulerOf } from "./scheduler.js";
import { rebuildSharedKeys } from "./shared-keys.js";
import { type FlowState, flowOf } from "./state.js";
import { keyTimerTable, limitTable } from "./tables.js";
import { usesMax } from "./tree.js";

export function rebuild(s: State): void {
  const flow = flowOf(s);
  const { keys, groups } = flow;
  checkLinks(flow);
  flow.limits.clear();
  flow.lastLimit = undefined;
  flow.limitsByName.clear();
  flow.settings.clear();
  for (const row of limitTable.rows(s)) flow.indexLimit(row);
  flow.timerRow = keyTimerTable.find(s, noNamespace, "");
  flow.timers = new TimerHeap(keys.rows, keys.timerPosition.field);
  keys.reindex();
  groups.reindex();
  flow.tree.reindex();
  indexBreakers(flow);

  for (const key of keys.rows.all()) {
    keys.rows.setInt(key, keys.timerPosition.field, 0);
    // During a split, the keys of other shards outlive their limits for a moment.
    const limit = flow.limits.get(keys.owner.get(key));
    if (limit === undefined) continue;
    limit.pending += keys.pending.get(key);
    limit.unitsUsed += keys.unitsUsed.get(key);
    limit.keysByState[keys.state.get(key)]++;
    flow.countSettings(limit.namespace, settingsOfKey(flow, key));
    if (keys.timerMs.get(key) !== 0) flow.timers.addUnordered(key, keys.timerMs.get(key), keys.serial.get(key));
  }
  flow.timers.order();
  for (const group of groups.rows.all())
    if (groups.weight.get(group) !== 1) flow.countSettings(groups.rows.namespace(group), 1);
  rebuildSchedulers(flow);
  rebuildSharedKeys(flow);
}

function rebuildSchedulers(flow: FlowState): void {
  const { s, keys, nodes, tickets, uses } = flow;
  for (const queue of s.queues.withGates) {
    const scheduler = schedulerOf(queue);
    scheduler?.cleared([]);
    scheduler?.ticketsByState.fill(0);
  }
  for (const ticket of tickets.rows.all()) {
    const row = tickets.job.get(ticket);
    ensure(
      row >= 0 && row < s.jobs.rows && s.jobs.state(row) !== 0 && s.jobs.hasFlag(row, schedulerFlag),
      `ticket ${ticket} has no job`,
    );
    flow.setTicketOf(row, ticket);
    for (let use = tickets.firstUse.get(ticket), count = 0; use !== none; use = uses.next.get(use)) {
      ensure(count++ < usesMax, `ticket ${ticket} has too many limits`);
      flow.limits.get(keys.owner.get(uses.key.get(use)))?.countJob(s.queueOfJob(row), 1);
    }
    if (!isVisible(s, row)) continue;
    const scheduler = schedulerOf(s.queueOfJob(row));
    ensure(scheduler !== undefined, `the queue of ticket ${ticket} has no scheduler`);
    scheduler.ticketsByState[tickets.state.get(ticket)]++;
    let node = tickets.node.get(ticket);
    if (node === none || scheduler.countBelow(scheduler.rootOf(row), 1) > 1) continue;
    for (let depth = 0; nodes.parent.get(node) !== none; depth++) {
      ensure(depth <= usesMax, `the path of ticket ${ticket} is too long`);
      node = nodes.parent.get(node);
    }
    scheduler.roots[scheduler.rootOf(row)] = node;
  }
}

/** Removes the keys and groups of the namespaces that a split has given to other shards. Their jobs are gone already. */
export function dropOtherShards(s: State, isOwn: (namespace: number) => boolean): void {
  const flow = flowOf(s);
  for (const { rows } of [flow.keys, flow.groups])
    for (const row of rows.all()) if (!isOwn(rows.namespace(row))) rows.remove(row);
  rebuild(s);
  scheduleKeyTimers(flow);
}

/** A backup can come from anywhere, so this checks that every link leads to a row before anything follows a link. */
function checkLinks({ keys, groups, nodes, tickets, uses }: FlowState): void {
  const check = (from: Columns, to: Columns, ...links: IntegerColumn[]): void => {
    for (const row of from.rows.all())
      for (const link of links)
        if (link.get(row) !== none && !to.rows.has(link.get(row))) ensure(false, `flow row ${row} has a broken link`);
  };
  for (const table of [keys, groups]) {
    check(table, table, table.byOwner.prev, table.byOwner.next);
    check(table, nodes, table.firstNode, table.lastNode);
  }
  check(keys, uses, keys.firstHolder, keys.lastHolder, keys.savingFor);
  check(nodes, nodes, nodes.parent, nodes.prev, nodes.next, nodes.best);
  check(nodes, tickets, nodes.firstTicket, nodes.lastTicket);
  check(tickets, groups, tickets.group);
  check(tickets, uses, tickets.firstUse);
  check(tickets, nodes, tickets.node);
  check(uses, tickets, uses.ticket);
  check(uses, keys, uses.key);
  check(uses, uses, uses.next);
}
