// What the APIs for keys and for groups have in common: the quota of settings, and the ranking by pending jobs.

import type { Refusal } from "@corvo/protocol";
import { memoryRefusal } from "../../core/memory.js";
import { quotaExceeded } from "../../core/quotas.js";
import { none } from "./columns.js";
import type { FlowState } from "./state.js";
import type { NamedTable } from "./tables.js";

/** A namespace can give this many keys and groups their own capacity, weight or pause. */
const settingsMax = 100_000;
/** The namespaces other than `default` together get this many times the quota of one namespace. */
export const quotasOfOthers = 10;

/**
 * Returns an error if the namespace cannot have another setting of a key or group. A key or group that already has a row
 * needs no more memory, so an operator can still pause the key whose jobs have filled the memory.
 */
export function settingsRefusal({ s, settings }: FlowState, namespace: number, addsRow: boolean): Refusal | undefined {
  const full = addsRow ? memoryRefusal(s, namespace) : undefined;
  if (full !== undefined) return full;
  let ofOthers = 0;
  for (const [number, count] of settings) if (number !== 0) ofOthers += count;
  return quotaExceeded(
    "keys and groups with their own capacity, weight or pause",
    s.namespaceNames[namespace] ?? "",
    settings.get(namespace) ?? 0,
    s.options.flowSettingsMax ?? settingsMax,
    ofOthers,
    settingsMax * quotasOfOthers,
  );
}

declare module "../../core/state.js" {
  interface EngineOptions {
    /** Lowers the quota of settings of keys and groups, for tests. */
    flowSettingsMax?: number;
  }
}

/** A ranking looks at this many rows. The oldest rows come first, and a busy key or group tends to stay in use. */
const rankedRowsMax = 10_000;

/** Returns up to `max` of an owner's rows, those with the most pending jobs first. A `max` of 0 means 100. */
export function rankByPending(
  table: NamedTable,
  owner: number,
  max: number,
  without = none,
): { rows: number[]; sampled: boolean } {
  const rows = [...table.byOwner.items(owner, rankedRowsMax + 2)].filter((row) => row !== without);
  const sampled = rows.splice(rankedRowsMax).length > 0;
  rows.sort((a, b) => table.pending.get(b) - table.pending.get(a) || table.jobs.get(b) - table.jobs.get(a));
  return { rows: rows.slice(0, max || 100), sampled };
}
