// The table of error groups. From engine level 2 on, a row has no text of an error, because an error can name a person,
// and the row outlives its jobs.

import { ErrorGroupTextReader } from "@corvo/gen/corvo/internal/v1/stats_fast.js";
import { ErrorGroupTextSchema } from "@corvo/gen/corvo/internal/v1/stats_pb.js";
import { hasRoomFor } from "../../core/quotas.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type RowIn } from "../../core/table.js";
import { ownNameFor } from "../../core/tenant.js";

declare module "../../core/state.js" {
  interface EngineOptions {
    /** Beyond this number of error groups, a namespace's oldest is removed. See `hasRoomFor`. The default is 10,000. */
    errorGroupsMax?: number;
  }
}

export const states = ["open", "muted", "resolved"];

/** The key is the group's ID. `state` is an index into `states`, and `stateSetMs` is when an operator chose it. */
export const groups = defineTable({
  kind: 11,
  owner: "namespace",
  unmetered: true,
  value: ErrorGroupTextSchema,
  numbers: ["failures", "dead", "firstMs", "lastMs", "lastSeq", "lastCreatedMs", "stateSetMs"],
  integers: ["state"],
  allows: (s, tenant, group): boolean => tenant.inScope?.(ownNameFor(s, tenant, queueOf(group))) ?? true,
});
export type Group = RowIn<typeof groups>;

export function queueOf(group: AnyRow): string {
  return group.read(new ErrorGroupTextReader()).queue;
}

export function sampleOf(group: AnyRow): string {
  return group.read(new ErrorGroupTextReader()).sample;
}

/** `times` multiplies the limit. */
export function hasRoomForGroup(s: State, namespace: number, times = 1): boolean {
  return hasRoomFor(s, groups, namespace, times * (s.options.errorGroupsMax ?? 10_000));
}
