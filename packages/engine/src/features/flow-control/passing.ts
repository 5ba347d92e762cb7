// Finds the job that starts next while the best job of a tree waits for a shared key. The tree does not know of shared
// keys, so this searches it. Jobs with the same path wait for the same keys, so it looks at only one of them, and its cost
// follows the number of paths that wait. That is rare, because the jobs that name no limit have roots of their own.

import { none } from "./columns.js";
import type { FlowState } from "./state.js";
import { NodeKind } from "./tables.js";

/** Returns a group's active jobs divided by its weight, which is the first part of the rank of its jobs. */
export function shareOf({ groups }: FlowState, group: number): number {
  return Math.floor(groups.active.get(group) / groups.weight.get(group));
}

/** Reports whether a job with this rank starts before the job of a ticket in the tree. */
function beats(flow: FlowState, share: number, turn: number, arrival: number, ticket: number): boolean {
  const group = flow.tickets.group.get(ticket);
  const order =
    share - shareOf(flow, group) || turn - flow.groups.turn.get(group) || arrival - flow.tickets.arrival.get(ticket);
  return order < 0;
}

/** Returns which of two tickets in a queue's trees starts first. Either of them can be `none`. */
export function firstOfTwo(flow: FlowState, ticket: number, other: number): number {
  if (ticket === none || other === none) return ticket === none ? other : ticket;
  const { groups, tickets } = flow;
  const group = tickets.group.get(ticket);
  return beats(flow, shareOf(flow, group), groups.turn.get(group), tickets.arrival.get(ticket), other) ? ticket : other;
}

/** Returns the best ticket below a root whose keys are open and that need not wait otherwise, or `none`. */
export function bestPassingTicket(flow: FlowState, root: number, mustWait: (ticket: number) => boolean): number {
  const { nodes } = flow;
  let found = none;
  // Each entry is a node, followed by the node of its group if that is further up, because only that has the whole rank.
  const stack = [nodes.best.get(root), none];
  while (stack.length > 0) {
    const groupAbove = stack.pop()!;
    const node = stack.pop()!;
    if (node === none) continue;
    const ranked = groupAbove === none ? node : groupAbove;
    // No job below a node, or further down in the same heap, has a better rank than the node.
    if (found !== none && !beats(flow, nodes.share.get(ranked), nodes.turn.get(ranked), nodes.arrival.get(node), found))
      continue;
    const ticket = nodes.firstTicket.get(node);
    if (ticket !== none && !mustWait(ticket)) found = firstOfTwo(flow, ticket, found);
    stack.push(nodes.right.get(node), groupAbove, nodes.left.get(node), groupAbove);
    stack.push(nodes.best.get(node), nodes.kind.get(node) === NodeKind.group ? node : groupAbove);
  }
  return found;
}
