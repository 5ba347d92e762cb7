// Compares what the engine reports about limits, keys, groups and demand with the model, and checks that the engine
// keeps no memory for keys and groups that are no longer in use.

import { LimitService } from "@corvo/gen/corvo/v1/limit_pb.js";
import { SchedulingService } from "@corvo/gen/corvo/v1/scheduling_pb.js";
import type { GroupRecord, LimitRecord } from "./model/command.js";
import { groupOf, groupRecords, runnable } from "./model/groups.js";
import { keyRecord, keysInUse, limitRecord } from "./model/limits.js";
import type { State } from "./model/state.js";
import { namespaceOf, ownNameOf } from "./model/workflows.js";
import type { Subject } from "./subject.js";
import { keyRecordOf } from "./wire/outcomes.js";

const { getLimit, listLimitKeys } = LimitService.method;
const { getDemand, listGroups } = SchedulingService.method;

/** Yields what to compare: a description, the engine's value and the model's value. */
export function* flowFacts(subject: Subject, state: State): Generator<[string, unknown, unknown]> {
  const rows = { keys: 0, groups: 0, jobs: state.unfinished().filter((job) => groupOf(job) !== undefined).length };
  for (const limit of state.limits) {
    const { namespace, settings } = limit;
    const { name } = settings;
    const shown = subject.query<{ limit: LimitRecord }>(namespace, getLimit, { name });
    const { keys } = subject.query<{ keys: Parameters<typeof keyRecordOf>[0][] }>(namespace, listLimitKeys, { name });
    const expected = keysInUse(state, limit).map((key) => keyRecord(state, key));
    yield [`keys of limit ${name} of ${namespace}`, sorted(keys.map(keyRecordOf), "key"), sorted(expected, "key")];
    yield [`limit ${name} of ${namespace}`, shown.limit, limitRecord(state, limit)];
    rows.keys += new Set(["", ...expected.map(({ key }) => key)]).size;
  }
  for (const queue of state.queues.values()) {
    const [namespace, name] = [namespaceOf(queue.name), ownNameOf(queue.name)];
    const { groups } = subject.query<{ groups: GroupRecord[] }>(namespace, listGroups, { name });
    yield [`groups of ${queue.name}`, sorted(groups, "group"), groupRecords(state, queue)];
    rows.groups += groups.length;
    const expected = runnable(state, queue);
    if (expected === undefined) continue;
    const demand = subject.query<{ runnable: number }>(namespace, getDemand, { queues: [name] });
    yield [`runnable jobs of ${queue.name}`, demand.runnable, expected];
  }
  const { keys, groups, jobs } = subject.flowRows;
  if (state.groupsDestroyedMs === undefined) yield ["rows of flow control", { keys, groups, jobs }, rows];
}

function sorted<T>(records: T[], field: keyof T): T[] {
  return records.sort((a, b) => (a[field] < b[field] ? -1 : 1));
}
