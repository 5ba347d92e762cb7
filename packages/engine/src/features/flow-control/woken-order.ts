// Keeps the woken jobs of the tree in the order of their creation, ahead of the other jobs of their group. Such a job
// joins the list of its node in the middle, and this index finds the place without walking through the list.
// `core/tables/woken-jobs.ts` does the same for plain jobs. The index is not in snapshots, because it follows from the tree.

import { SortedNumbers } from "../../core/tables/sorted-numbers.js";

/** Released jobs count down from 0, and never get this far. */
const arrivalBase = -(2 ** 52);
const arrivalMax = arrivalBase / 2;

/** Returns the arrival number of a woken job with this sequence number. */
export function arrivalOfWoken(seq: number): number {
  return arrivalBase + seq;
}

/** Reports whether an arrival number comes from `arrivalOfWoken`. A job that woke at engine level 1 has an ordinary one. */
export function keepsPlace(arrival: number): boolean {
  return arrival < arrivalMax;
}

export class WokenOrder {
  private readonly seqsByNode = new Map<number, SortedNumbers>();

  /** Adds a job, and returns the sequence number of the job that it follows, or undefined if it is the node's first. */
  add(node: number, arrival: number): number | undefined {
    const seqs = this.seqsByNode.get(node) ?? new SortedNumbers();
    this.seqsByNode.set(node, seqs);
    const seq = arrival - arrivalBase;
    const before = seqs.highestBelow(seq);
    seqs.add(seq);
    return before;
  }

  remove(node: number, arrival: number): void {
    const seqs = this.seqsByNode.get(node)!;
    if (seqs.size === 1) this.seqsByNode.delete(node);
    else seqs.remove(arrival - arrivalBase);
  }
}
