// Sets of schedules that an application declares in its code. Every running worker declares its whole set again and
// again, and each distinct list of schedules is a version. During a deploy, workers declare different versions at the
// same time, so this file decides which one is in effect:
//
// - A version that was first seen later than the current one takes effect at once. That is a deploy.
// - An older version takes effect only after it has been declared for a while in which the current one was not. That
//   is a rollback. An old worker that merely outlives or restarts beside the new ones therefore changes nothing.
//
// Nothing happens while nobody declares a set, so its schedules keep running when all workers are down.

import { type DeclareSchedulesRequest, DeclareSchedulesRequestSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { isRefusal, limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { memoryRefusal } from "../../core/memory.js";
import { foreignNameRefusal } from "../../core/placement.js";
import { addNamed, canAccessRow, findNamed, nameRefusal, qualifierEnd } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable } from "../../core/table.js";
import { encode, encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { type Tenant, writtenNameFor } from "../../core/tenant.js";
import { addSchedule, removeSchedule, replaceSchedule, scheduleQuotaRefusal, scheduleToReplace } from "./put.js";
import { parseContent, type ScheduleRow, scheduleTable } from "./schedule.js";

/** The value of a set's row, as JSON. Its key is the name of the set. */
interface ScheduleSet {
  /** The versions that were declared recently, in the order in which they were first seen. */
  versions: string[];
  /** The version that is in effect. */
  current: string;
  /** The keys of its schedules. */
  names: string[];
  /** An older version that has been declared since the current one last was, with its first and latest declaration. */
  rollback?: { version: string; sinceMs: number; seenMs: number };
}

/** An older version takes effect after it has been declared for this long. */
const rollbackAfterMs = 4 * limits.scheduleSetRepeatMs;
/** After a longer gap the wait starts again: the server may have been down, so that no worker could declare anything. */
const gapMsMax = 2 * limits.scheduleSetRepeatMs;
const versionsKept = 32;

/** Decides which version is in effect after this one was declared. */
function afterDeclaration(set: ScheduleSet, version: string, force: boolean, nowMs: number): ScheduleSet {
  const { versions, current, names, rollback } = set;
  const rank = versions.indexOf(version);
  if (rank === -1 || force)
    return {
      versions: [...versions.filter((one) => one !== version), version].slice(-versionsKept),
      current: version,
      names,
    };
  const inEffect = { versions, current: version, names };
  if (rank >= versions.indexOf(current)) return inEffect;
  const isUnbroken = rollback !== undefined && rollback.seenMs <= nowMs && nowMs - rollback.seenMs <= gapMsMax;
  // Of several older versions that are still running, the newest takes over.
  if (isUnbroken && rank < versions.indexOf(rollback.version)) return set;
  const sinceMs = isUnbroken && rollback.version === version ? rollback.sinceMs : nowMs;
  return nowMs - sinceMs >= rollbackAfterMs ? inEffect : { ...set, rollback: { version, sinceMs, seenMs: nowMs } };
}

export const setTable = defineTable({
  kind: 24,
  owner: "namespace",
  allows: (_s, { inScope }, set) => inScope?.(set.key) ?? true,
});

/** Records a declaration, and replaces the schedules of the set if its version takes effect. */
export function declareSchedules(s: State, request: DeclareSchedulesRequest) {
  const { name, version } = request;
  let set = findNamed(s, setTable, name);
  const refusal = prefixRefusal(name) ?? nameRefusal(s, name, "name") ?? (set && setScopeRefusal(s, set));
  if (refusal !== undefined) return refusal;
  const before = set ? readSet(set) : { versions: [], current: "", names: [] };
  const after = afterDeclaration(before, version, request.force, s.logTimeMs);
  const counts = { created: 0, updated: 0, deleted: 0 };
  if (set === undefined || after.current !== before.current) {
    const members = new Map((set ? schedulesIn(s, set) : []).map((schedule) => [schedule.serial, schedule]));
    const existing = checkSchedules(s, request, members, set === undefined);
    if (isRefusal(existing)) return existing;
    set ??= addNamed(s, setTable, name);
    after.names = existing.map((known, i) => {
      const declared = { ...request.schedules[i], set: name };
      if (known === undefined) counts.created++;
      else if (replaceSchedule(s, known, declared)) counts.updated++;
      members.delete(known?.serial ?? 0);
      return (known ?? addSchedule(s, declared)).key;
    });
    for (const dropped of members.values()) removeSchedule(s, dropped);
    counts.deleted = members.size;
  }
  set.bytes = encodeUtf8(JSON.stringify(after));
  return { ...counts, inEffect: after.current === version, logIndex: BigInt(s.appliedIndex) };
}

/** A set and its schedules are in the caller's namespace, so their names cannot select another. */
function prefixRefusal(name: string): Refusal | undefined {
  const bytes = encodeUtf8(name);
  if (qualifierEnd(bytes) === -1) return undefined;
  const message = `The name ${quoted(name)} starts with a namespace. Remove the prefix, and select the namespace with --namespace or the X-Corvo-Namespace header.`;
  return refuse("INVALID_VALUE", message, { field: "name" });
}

/** Checks everything before the first change. Returns the existing schedule, if any, for each declared one. */
function checkSchedules(
  s: State,
  request: DeclareSchedulesRequest,
  members: Map<number, ScheduleRow>,
  isNew: boolean,
): (ScheduleRow | undefined)[] | Refusal {
  const { namespace } = s.tenant;
  const existing = new Map<string, ScheduleRow | undefined>();
  for (const [i, declared] of request.schedules.entries()) {
    const { name } = declared;
    const known = prefixRefusal(name) ?? scheduleToReplace(s, declared);
    if (isRefusal(known)) return { ...known, field: `schedules[${i}].${known.field}` };
    const field = `schedules[${i}].name`;
    if (existing.has(name))
      return refuse(
        "INVALID_VALUE",
        `The schedule ${quoted(name)} is declared twice. Give each schedule its own name.`,
        { field },
      );
    const taken = known && !members.has(known.serial) ? takenRefusal(known, request.takeOver, field) : undefined;
    if (taken !== undefined) return taken;
    existing.set(name, known);
  }
  const rows = [...existing.values()];
  const growth = rows.filter((row) => row === undefined || members.has(row.serial)).length - members.size;
  const grows =
    encode(DeclareSchedulesRequestSchema, request).length >
    [...members.values()].reduce((sum, row) => sum + row.byteLength, 0);
  return (
    (isNew ? scheduleQuotaRefusal(s, setTable, namespace) : undefined) ??
    (growth > 0 ? scheduleQuotaRefusal(s, scheduleTable, namespace, growth) : undefined) ??
    (grows && (isNew || rows.length > 0) ? memoryRefusal(s, namespace) : undefined) ??
    rows
  );
}

/**
 * Returns why an existing schedule cannot join a set. Workers retry after `WRONG_STATE`, because the other set may give the
 * schedule up in the same deploy. The other error stops a new worker, because it does not go away by itself.
 */
function takenRefusal({ key, bytes }: ScheduleRow, takeOver: boolean, field: string): Refusal | undefined {
  const { set } = parseContent(bytes);
  if (set !== "") {
    const message = `The schedule ${quoted(key)} already belongs to the set ${quoted(set)}. Rename the schedule, or remove it from that set.`;
    return refuse("WRONG_STATE", message, { field });
  }
  const message = `The schedule ${quoted(key)} already exists outside this set. Use another name, delete that schedule, or declare the whole set with "take_over" (--take-over).`;
  return takeOver ? undefined : refuse("INVALID_VALUE", message, { field });
}

/** Deletes a set with its schedules. Their jobs stay. */
export function deleteScheduleSet(s: State, { name }: { name: string }) {
  const set = findNamed(s, setTable, name);
  if (set === undefined)
    return (
      foreignNameRefusal(s, "schedule", name, "name") ?? refuse("NOT_FOUND", `schedule set ${quoted(name)} not found`)
    );
  const refusal = setScopeRefusal(s, set);
  if (refusal !== undefined) return refusal;
  const members = schedulesIn(s, set);
  for (const schedule of members) removeSchedule(s, schedule);
  set.remove();
  return { deleted: members.length };
}

/** Reports whether declaring this version would change nothing, so that it needs no log entry. */
export function isScheduleSetAt(s: State, tenant: Tenant, name: string, version: string): boolean {
  const set = findNamed(s, setTable, name, tenant);
  if (set === undefined || setScopeRefusal(s, set, tenant) !== undefined) return false;
  const { current, rollback } = readSet(set);
  return current === version && rollback === undefined;
}

/** Returns the names of a set's schedules, as the tenant writes them. */
export function schedulesOfSet(s: State, tenant: Tenant, name: string): string[] {
  const set = findNamed(s, setTable, name, tenant);
  return set === undefined ? [] : readSet(set).names.map((key) => writtenNameFor(s, tenant, set.namespace, key));
}

/** A key with a queue scope must not replace or delete schedules that it cannot access one by one. */
function setScopeRefusal(s: State, set: AnyRow, tenant = s.tenant): Refusal | undefined {
  if (schedulesIn(s, set).every((schedule) => canAccessRow(s, scheduleTable, schedule, tenant))) return undefined;
  return refuse(
    "FORBIDDEN",
    "The schedule set contains schedules that are outside the key's queue scope. Use a key that may access all of them.",
    { field: "name" },
  );
}

function schedulesIn(s: State, set: AnyRow): ScheduleRow[] {
  return readSet(set).names.map((name) => scheduleTable.find(s, set.namespace, name)!);
}

function readSet(set: AnyRow): ScheduleSet {
  return JSON.parse(textOf(set.bytes));
}
