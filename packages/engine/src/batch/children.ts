import { findOwnEntity, tenantOfJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { JobFlag, JobState } from "../tables/job-table.js";

/**
 * Counters of a parent's children: outcomes of the jobs with this parent, which need not exist. Invariant: total =
 * pending + succeeded + failed + cancelled + deleted.
 */
export const FamilyNumber = {
  total: 0,
  pending: 1,
  succeeded: 2,
  failed: 3,
  cancelled: 4,
  deleted: 5,
  endedMs: 6,
} as const;

/** Counts a new job for its parent. */
export function joinFamily(s: State, row: number, buf: Uint8Array, start: number, end: number): void {
  const { entities, tenant } = s;
  let family = findOwnEntity(s, tenant, EntityKind.child, buf, start, end);
  if (family === -1) family = entities.add(EntityKind.child, tenant.namespace, buf, start, end, buf, 0, 0);
  s.jobs.setFlags(row, s.jobs.flags(row) | JobFlag.hasParent);
  count(s, family, FamilyNumber.total, 1);
  count(s, family, FamilyNumber.pending, 1);
}

/** Records the end of a job with a parent. `state` 0: it was deleted. */
export function childEnded(s: State, row: number, buf: Uint8Array, start: number, end: number, state: number): void {
  const family = findOwnEntity(s, tenantOfJob(s, row), EntityKind.child, buf, start, end);
  if (family === -1) return;
  count(s, family, FamilyNumber.pending, -1);
  count(s, family, numberOf(state), 1);
  s.entities.setNum(family, FamilyNumber.endedMs, s.logTimeMs);
}

/** Records that a job with a parent runs again that had ended in this state. */
export function childRevived(s: State, row: number, buf: Uint8Array, start: number, end: number, state: number): void {
  const family = findOwnEntity(s, s.tenant, EntityKind.child, buf, start, end);
  if (family === -1 || s.entities.num(family, numberOf(state)) === 0) return;
  s.jobs.setFlags(row, s.jobs.flags(row) | JobFlag.hasParent);
  count(s, family, numberOf(state), -1);
  count(s, family, FamilyNumber.pending, 1);
}

/** True if all children have ended, the last one before this time. */
export function familyIsOver(s: State, family: number, endedBeforeMs: number): boolean {
  return (
    s.entities.num(family, FamilyNumber.pending) === 0 && s.entities.num(family, FamilyNumber.endedMs) < endedBeforeMs
  );
}

function numberOf(state: number): number {
  if (state === JobState.completed) return FamilyNumber.succeeded;
  if (state === JobState.dead) return FamilyNumber.failed;
  return state === JobState.cancelled ? FamilyNumber.cancelled : FamilyNumber.deleted;
}

function count(s: State, family: number, number: number, by: number): void {
  s.entities.setNum(family, number, s.entities.num(family, number) + by);
}
