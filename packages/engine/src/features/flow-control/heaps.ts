// The heaps in which each node of the tree keeps its children, ordered by rank. They are leftist heaps, because those need
// no array and every operation takes logarithmic time in the worst case.
//
// Each start of a job passes through this code several times. It therefore looks up a node's page once and reads the fields
// directly, because V8 inlines only a limited number of column accessors into one function. A link is stored as its row
// number plus 1.

import { none, type Rows } from "./columns.js";
import type { NodeTable } from "./tables.js";

/** The methods that change a heap take its top, which is `none` for an empty heap, and return the new top. */
export class NodeHeaps {
  private readonly rows: Rows;
  /** The number of integers in a row. */
  private readonly stride: number;

  constructor(private readonly nodes: NodeTable) {
    this.rows = nodes.rows;
    this.stride = nodes.rows.strideBytes >>> 2;
  }

  ranksBefore(a: number, b: number): boolean {
    const { i32, f64 } = this.rows;
    const { share, turn, arrival } = this.nodes;
    const atA = (a & 1023) * this.stride;
    const atB = (b & 1023) * this.stride;
    const byShare = i32[a >>> 10][atA + share.field] - i32[b >>> 10][atB + share.field];
    if (byShare !== 0) return byShare < 0;
    const pageA = f64[a >>> 10];
    const pageB = f64[b >>> 10];
    const byTurn = pageA[(atA >>> 1) + turn.field] - pageB[(atB >>> 1) + turn.field];
    return byTurn !== 0 ? byTurn < 0 : pageA[(atA >>> 1) + arrival.field] < pageB[(atB >>> 1) + arrival.field];
  }

  /** Stores a node's rank, and returns true if it has changed. Call `reorder` then if the node is in a heap. */
  setRank(node: number, share: number, turn: number, arrival: number): boolean {
    const { rows, nodes } = this;
    const integers = rows.i32[node >>> 10];
    const doubles = rows.f64[node >>> 10];
    const at = (node & 1023) * this.stride;
    const shareAt = at + nodes.share.field;
    const turnAt = (at >>> 1) + nodes.turn.field;
    const arrivalAt = (at >>> 1) + nodes.arrival.field;
    if (integers[shareAt] === share && doubles[turnAt] === turn && doubles[arrivalAt] === arrival) return false;
    rows.touch(node);
    integers[shareAt] = share;
    doubles[turnAt] = turn;
    doubles[arrivalAt] = arrival;
    return true;
  }

  add(top: number, node: number): number {
    const { up, left, right, spine } = this.nodes;
    this.rows.touch(node);
    const page = this.rows.i32[node >>> 10];
    const at = (node & 1023) * this.stride;
    page[at + up.field] = page[at + left.field] = page[at + right.field] = none + 1;
    page[at + spine.field] = 1;
    return top === none ? node : this.merge(top, node);
  }

  remove(top: number, node: number): number {
    const { nodes } = this;
    this.rows.touch(node);
    const page = this.rows.i32[node >>> 10];
    const at = (node & 1023) * this.stride;
    const left = page[at + nodes.left.field] - 1;
    const right = page[at + nodes.right.field] - 1;
    let up = page[at + nodes.up.field] - 1;
    page[at + nodes.spine.field] = 0;
    // A node that has only one child has it on the left.
    const rest = right === none ? left : this.merge(left, right);
    if (rest !== none) nodes.up.set(rest, up);
    if (up === none) return rest;
    (nodes.left.get(up) === node ? nodes.left : nodes.right).set(up, rest);
    while (up !== none && this.rebalance(up)) up = nodes.up.get(up);
    return top;
  }

  /** Moves a node whose rank has changed, unless it can keep its position. */
  reorder(top: number, node: number): number {
    const { nodes } = this;
    const page = this.rows.i32[node >>> 10];
    const at = (node & 1023) * this.stride;
    const up = page[at + nodes.up.field] - 1;
    const left = page[at + nodes.left.field] - 1;
    const right = page[at + nodes.right.field] - 1;
    const isInOrder =
      (up === none || this.ranksBefore(up, node)) &&
      (left === none || this.ranksBefore(node, left)) &&
      (right === none || this.ranksBefore(node, right));
    return isInOrder ? top : this.add(this.remove(top, node), node);
  }

  /** Merges two heaps that are not empty. It does not change the link `up` of the new top. */
  private merge(a: number, b: number): number {
    const { rows, nodes, stride } = this;
    const top = this.ranksBefore(a, b) ? a : b;
    const other = top === a ? b : a;
    const page = rows.i32[top >>> 10];
    const rightAt = (top & 1023) * stride + nodes.right.field;
    const right = page[rightAt] - 1;
    const merged = right === none ? other : this.merge(right, other);
    if (merged !== right) {
      rows.touch(top);
      rows.touch(merged);
      page[rightAt] = merged + 1;
      rows.i32[merged >>> 10][(merged & 1023) * stride + nodes.up.field] = top + 1;
    }
    this.rebalance(top);
    return top;
  }

  /** Puts the child with the shorter spine on the right. Returns true if the node's own spine has changed. */
  private rebalance(node: number): boolean {
    const { rows, nodes, stride } = this;
    const { i32 } = rows;
    const spineField = nodes.spine.field;
    const page = i32[node >>> 10];
    const at = (node & 1023) * stride;
    const left = page[at + nodes.left.field] - 1;
    const right = page[at + nodes.right.field] - 1;
    const leftSpine = left === none ? 0 : i32[left >>> 10][(left & 1023) * stride + spineField];
    const rightSpine = right === none ? 0 : i32[right >>> 10][(right & 1023) * stride + spineField];
    rows.touch(node);
    if (leftSpine < rightSpine) {
      page[at + nodes.left.field] = right + 1;
      page[at + nodes.right.field] = left + 1;
    }
    const spineBefore = page[at + spineField];
    return (page[at + spineField] = Math.min(leftSpine, rightSpine) + 1) !== spineBefore;
  }
}
