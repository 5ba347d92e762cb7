// The edges between jobs and their unmet dependencies. A job is parked once for each of its edges. An edge is removed
// when the dependent job ends, or after the dependency has completed, which is permanent: see `release.ts`.

import { parkingCounter } from "../../core/feature.js";
import { timesParked } from "../../core/lists.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";

export const unmetDependencies = parkingCounter(0, 14);

/**
 * A job that others wait for. The key is its ID. `first` and `last` are the serials of its oldest and newest edge.
 * `lastMet` is that of the newest edge that it had when it completed.
 */
export const targets = defineTable({
  kind: 2,
  owner: "namespace",
  numbers: ["first", "last", "count", "lastMet"],
  relativeTimers: true,
});
/** The key is the dependent job's sequence number and the target's serial. A target's edges form a linked list. */
export const edges = defineTable({ kind: 22, owner: "namespace", numbers: ["seq", "target", "prev", "next"] });
export type Target = RowIn<typeof targets>;
type Edge = RowIn<typeof edges>;

export function findEdge(s: State, seq: number, target: Target | undefined): Edge | undefined {
  return target && edges.find(s, target.namespace, numericKey(seq, target.serial));
}

/** Reports whether an edge only waits for its turn to be removed. */
export function isMet(edge: Edge, target: Target): boolean {
  return edge.serial <= target.lastMet;
}

/** Returns false if the edge exists already, because the request names the same job twice. */
export function addEdge(s: State, seq: number, targetId: Uint8Array): boolean {
  const target = targets.findOrAdd(s, s.tenant.namespace, targetId);
  if (findEdge(s, seq, target) !== undefined) return false;
  const edge = edges.add(s, target.namespace, numericKey(seq, target.serial));
  edge.seq = seq;
  edge.target = target.serial;
  edge.prev = target.last;
  if (target.last === 0) target.first = edge.serial;
  else edges.bySerial(s, target.last)!.next = edge.serial;
  target.last = edge.serial;
  target.count++;
  return true;
}

export function removeEdge(s: State, edge: Edge): void {
  const { prev, next } = edge;
  const target = targets.bySerial(s, edge.target)!;
  if (prev === 0) target.first = next;
  else edges.bySerial(s, prev)!.next = next;
  if (next === 0) target.last = prev;
  else edges.bySerial(s, next)!.prev = prev;
  edge.remove();
  if (--target.count === 0) target.remove();
}

/** Yields the edges of a target, oldest first. The loop may remove the current edge. */
export function* edgesTo(s: State, target: Target | undefined): Generator<Edge> {
  for (let serial = target?.first ?? 0; serial !== 0;) {
    const edge = edges.bySerial(s, serial);
    ensure(edge !== undefined, `dependency ${serial} does not exist`);
    serial = edge.next;
    yield edge;
  }
}

export function checkGraph(s: State): void {
  const waits = new Map<number, number>();
  let listed = 0;
  for (const target of targets.rows(s)) {
    let prev = 0;
    let count = 0;
    for (const edge of edgesTo(s, target)) {
      ensure(edge.target === target.serial && edge.prev === prev, `dependency ${edge.serial} is in the wrong place`);
      waits.set(edge.seq, (waits.get(edge.seq) ?? 0) + 1);
      prev = edge.serial;
      count++;
    }
    ensure(target.last === prev && target.count === count && count > 0, "wrong count of dependencies");
    ensure(target.first > target.lastMet || target.dueMs !== 0, "nothing will release the dependents of a job");
    listed += count;
  }
  ensure(listed === edges.count(s), "a dependency is in no list");
  for (let row = 0; row < s.jobs.rows; row++) {
    if (s.jobs.state(row) === 0) continue;
    const count = waits.get(s.jobs.seq(row)) ?? 0;
    const parked = timesParked(s, row, unmetDependencies);
    ensure(parked === count, `row ${row} waits for ${parked} jobs, but has ${count} dependencies`);
    waits.delete(s.jobs.seq(row));
  }
  ensure(waits.size === 0, "a dependency of a job that does not exist");
}
