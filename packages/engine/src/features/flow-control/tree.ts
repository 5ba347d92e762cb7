// The tree that finds the next job without looking at jobs that cannot start.
//
// Each queue has roots for each priority. They keep woken jobs apart from all others, and the jobs that name no limit
// apart from those that do, because each of these classes can start while another has to wait. The path of a pending job
// consists of its group and its keys, and jobs with the same path form a list at its end. A node is in its parent's heap
// only if it is not a closed key and has a job that can start, and it carries the rank of its best job. A fetch therefore
// walks down at most five nodes, and closing a key hides all jobs below it in one step.
//
// A path starts with the keys that have the most jobs, so that a widely shared key has few nodes. The order of a path
// affects only the cost of updates, and never which job starts next. A waiting list for each key would be simpler, but
// with two shared limits that close in turn, every start would move all waiting jobs from one list to the other.

import { liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { HashIndex, hashMore, hashNumber } from "../../core/tables/hash-index.js";
import { LinkedLists, none } from "./columns.js";
import { NodeHeaps } from "./heaps.js";
import {
  type GroupTable,
  isKeyNode,
  isOpenFor,
  type KeyTable,
  NodeKind,
  type NodeTable,
  type TicketTable,
  type UseTable,
} from "./tables.js";
import { keepsPlace, WokenOrder } from "./woken-order.js";

/** A job uses at most this many limits. */
export const usesMax = 4;

export interface TreeTables {
  readonly keys: KeyTable;
  readonly groups: GroupTable;
  readonly nodes: NodeTable;
  readonly tickets: TicketTable;
  readonly uses: UseTable;
  ticketOf(row: number): number;
}

export class Tree {
  /** How many nodes this process has updated, for metrics. */
  updates = 0;
  /** The number of nodes of the kind `paidKey`. */
  paidKeyNodes = 0;
  readonly ticketsOfNode: LinkedLists;
  readonly nodesOfKey: LinkedLists;
  readonly nodesOfGroup: LinkedLists;
  readonly heaps: NodeHeaps;
  private readonly nodes: NodeTable;
  /** Finds a node by its parent and its key or group. It lacks the first node of a key or group, which is often its only node. */
  private index = new HashIndex();
  private woken = new WokenOrder();
  /** The keys of the path that `insert` is building. */
  private readonly pathKeys = new Int32Array(usesMax);

  constructor(
    private readonly s: State,
    private readonly tables: TreeTables,
  ) {
    const { keys, groups, nodes, tickets } = tables;
    this.nodes = nodes;
    this.heaps = new NodeHeaps(nodes);
    nodes.rows.bytesOfIndexes = () => this.index.bytes;
    this.ticketsOfNode = new LinkedLists(nodes.firstTicket, nodes.lastTicket, tickets.prev, tickets.next);
    this.nodesOfKey = new LinkedLists(keys.firstNode, keys.lastNode, nodes.prev, nodes.next);
    this.nodesOfGroup = new LinkedLists(groups.firstNode, groups.lastNode, nodes.prev, nodes.next);
  }

  /** Adds a root. It is removed together with its last job. */
  addRoot(namespace: number, queueNumber: number, isKeyless: boolean): number {
    const root = this.nodes.rows.add(namespace);
    if (isKeyless) this.nodes.kind.set(root, NodeKind.keylessRoot);
    this.nodes.subject.set(root, queueNumber);
    return root;
  }

  /** Returns the ticket of the best job below a root that can start, or `none`. */
  bestTicket(root: number): number {
    const { nodes } = this;
    const { tickets } = this.tables;
    let node = nodes.best.get(root);
    if (node === none) return none;
    const arrival = nodes.arrival.get(node);
    for (; ; node = nodes.best.get(node)) {
      const ticket = nodes.firstTicket.get(node);
      if (ticket !== none && tickets.arrival.get(ticket) === arrival) return ticket;
    }
  }

  /** Adds a pending job. A negative `arrival` puts it ahead of the other jobs of its group. */
  insert(root: number, ticket: number, arrival: number, isResumed: boolean): void {
    const { keys, groups, tickets, uses } = this.tables;
    const { pathKeys } = this;
    let count = 0;
    for (let use = tickets.firstUse.get(ticket); use !== none; use = uses.next.get(use)) {
      const key = uses.key.get(use);
      let at = count++;
      for (; at > 0 && keys.jobs.get(pathKeys[at - 1]) < keys.jobs.get(key); at--) pathKeys[at] = pathKeys[at - 1];
      pathKeys[at] = key;
    }
    const group = tickets.group.get(ticket);
    const keyKind = isResumed ? NodeKind.paidKey : NodeKind.key;
    let node = root;
    let i = 0;
    for (; i < count && keys.jobs.get(pathKeys[i]) > groups.jobs.get(group); i++)
      node = this.child(node, keyKind, pathKeys[i]);
    node = this.child(node, NodeKind.group, group);
    for (; i < count; i++) node = this.child(node, keyKind, pathKeys[i]);

    tickets.arrival.set(ticket, arrival);
    tickets.node.set(ticket, node);
    const followed = keepsPlace(arrival) ? this.woken.add(node, arrival) : undefined;
    if (followed !== undefined)
      this.ticketsOfNode.insertAfter(node, this.tables.ticketOf(liveJobRow(this.s, followed)), ticket);
    else if (arrival < 0) this.ticketsOfNode.prepend(node, ticket);
    else this.ticketsOfNode.append(node, ticket);
    if (this.nodes.firstTicket.get(node) === ticket) this.update(node);
  }

  /** Removes a job and the nodes that only this job needed. */
  remove(ticket: number): void {
    const { nodes } = this;
    const { tickets } = this.tables;
    let node = tickets.node.get(ticket);
    const wasFirst = nodes.firstTicket.get(node) === ticket;
    this.ticketsOfNode.remove(node, ticket);
    const arrival = tickets.arrival.get(ticket);
    if (keepsPlace(arrival)) this.woken.remove(node, arrival);
    tickets.node.set(ticket, none);
    if (!wasFirst) return;
    this.update(node);
    while (node !== none && nodes.firstTicket.get(node) === none && nodes.children.get(node) === 0)
      node = this.removeNode(node);
  }

  /** Call this after a key has opened or closed. */
  keyChanged(key: number): void {
    const { nodes, s } = this;
    for (let node = this.tables.keys.firstNode.get(key); node !== none; node = nodes.next.get(node)) {
      this.update(node);
      if (nodes.spine.get(node) === 0) continue;
      // The key's jobs need not be the best of their queue to start, because those may wait for a shared key.
      let root = node;
      while (nodes.parent.get(root) !== none) root = nodes.parent.get(root);
      const queue = s.queues.of(nodes.subject.get(root));
      if (queue.scheduler?.hasClosedSharedKey) s.wake(queue);
    }
  }

  /** Call this after a group's share or turn has changed. */
  groupChanged(group: number): void {
    for (let node = this.tables.groups.firstNode.get(group); node !== none; node = this.nodes.next.get(node))
      this.update(node);
  }

  reindex(): void {
    const { nodes } = this;
    this.index = new HashIndex();
    this.paidKeyNodes = 0;
    for (const node of nodes.rows.all()) {
      if (nodes.prev.get(node) !== none) this.index.add(this.hashOf(node), node);
      if (nodes.kind.get(node) === NodeKind.paidKey) this.paidKeyNodes++;
    }
    const { tickets } = this.tables;
    this.woken = new WokenOrder();
    for (const ticket of tickets.rows.all()) {
      const [node, arrival] = [tickets.node.get(ticket), tickets.arrival.get(ticket)];
      if (node !== none && keepsPlace(arrival)) this.woken.add(node, arrival);
    }
  }

  /** Returns the child for a key or group, and adds it if needed. */
  private child(parent: number, kind: number, subject: number): number {
    const { nodes, index } = this;
    const list = isKeyNode(kind) ? this.nodesOfKey : this.nodesOfGroup;
    const first = list.first.get(subject);
    if (first !== none) {
      if (nodes.parent.get(first) === parent) return first;
      for (let node = index.first(hashOf(parent, kind, subject)); node !== none; node = index.next())
        if (nodes.subject.get(node) === subject && nodes.parent.get(node) === parent && nodes.kind.get(node) === kind)
          return node;
    }
    const node = nodes.rows.add(nodes.rows.namespace(parent));
    nodes.kind.set(node, kind);
    if (kind === NodeKind.paidKey) this.paidKeyNodes++;
    nodes.subject.set(node, subject);
    nodes.parent.set(node, parent);
    nodes.children.add(parent, 1);
    list.append(subject, node);
    if (first !== none) index.add(hashOf(parent, kind, subject), node);
    return node;
  }

  /** Removes an empty node, and returns its parent. */
  private removeNode(node: number): number {
    const { nodes } = this;
    const parent = nodes.parent.get(node);
    if (parent !== none) {
      if (nodes.kind.get(node) === NodeKind.paidKey) this.paidKeyNodes--;
      const list = isKeyNode(nodes.kind.get(node)) ? this.nodesOfKey : this.nodesOfGroup;
      // If the first node is removed, the next node becomes the first and leaves the index.
      const indexed = nodes.prev.get(node) === none ? nodes.next.get(node) : node;
      if (indexed !== none) this.index.remove(this.hashOf(indexed), indexed);
      list.remove(nodes.subject.get(node), node);
      nodes.children.add(parent, -1);
    }
    nodes.rows.remove(node);
    return parent;
  }

  private hashOf(node: number): number {
    return hashOf(this.nodes.parent.get(node), this.nodes.kind.get(node), this.nodes.subject.get(node));
  }

  /** Returns the arrival of the best job at or below a node, or Infinity if none of them can start. */
  bestArrival(node: number): number {
    const { nodes } = this;
    const { keys, tickets } = this.tables;
    const kind = nodes.kind.get(node);
    if (isKeyNode(kind) && !isOpenFor(keys.state.get(nodes.subject.get(node)), kind === NodeKind.paidKey))
      return Infinity;
    const best = nodes.best.get(node);
    const ticket = nodes.firstTicket.get(node);
    // Jobs are listed only at or below their group's node, where they differ only in their arrival.
    const own = ticket === none ? Infinity : tickets.arrival.get(ticket);
    return best === none ? own : Math.min(own, nodes.arrival.get(best));
  }

  /** Stores the rank of a node that has a job that can start. Returns true if the rank has changed. */
  private setRank(node: number, arrival: number): boolean {
    const { nodes } = this;
    const { groups } = this.tables;
    const best = nodes.best.get(node);
    let share = 0;
    let turn = 0;
    if (nodes.kind.get(node) === NodeKind.group) {
      const group = nodes.subject.get(node);
      share = Math.floor(groups.active.get(group) / groups.weight.get(group));
      turn = groups.turn.get(group);
    } else if (best !== none) {
      share = nodes.share.get(best);
      turn = nodes.turn.get(best);
    }
    return this.heaps.setRank(node, share, turn, arrival);
  }

  /** Recomputes the rank of a node and of its ancestors, and wakes the queue when it gets a job that can start. */
  private update(from: number): void {
    const { nodes, heaps, s } = this;
    for (let node = from, parent = nodes.parent.get(node); parent !== none;) {
      this.updates++;
      s.work.schedulerUpdates++;
      const arrival = this.bestArrival(node);
      const wasInHeap = nodes.spine.get(node) !== 0;
      if (!wasInHeap && arrival === Infinity) return;
      if (arrival !== Infinity && !this.setRank(node, arrival) && wasInHeap) return;

      const bestBefore = nodes.best.get(parent);
      let best: number;
      if (arrival === Infinity) best = heaps.remove(bestBefore, node);
      else best = wasInHeap ? heaps.reorder(bestBefore, node) : heaps.add(bestBefore, node);
      if (best !== bestBefore) nodes.best.set(parent, best);
      else if (best !== node) return;
      node = parent;
      parent = nodes.parent.get(node);
      if (parent !== none) continue;
      const queue = s.queues.of(nodes.subject.get(node));
      if (bestBefore === none || (best !== none && queue.scheduler?.hasClosedSharedKey)) s.wake(queue);
    }
  }
}

function hashOf(parent: number, kind: number, subject: number): number {
  return hashMore(hashNumber(kind, parent), subject);
}
