// Tells which optional features a tenant does not use, so that a user interface can leave them out. It reads only
// counters, because every open dashboard asks all the time.

import { OptionalFeature } from "@corvo/gen/corvo/v1/live_pb.js";
import type { State } from "./core/state.js";
import type { AnyTable } from "./core/table.js";
import { wholeServer } from "./core/tables/entities.js";
import { canAccessOwner, type Tenant, tenantName, unknownNamespace } from "./core/tenant.js";
import { batchTable } from "./features/batches/index.js";
import { hasBudgets } from "./features/budgets/budgets.js";
import { usageTable } from "./features/budgets/usage.js";
import { tasks } from "./features/bulk/index.js";
import { limitTable } from "./features/flow-control/tables.js";
import { scheduleTable } from "./features/schedules/schedule.js";
import { journalTable } from "./features/steps/tables.js";
import { webhookTable } from "./features/webhooks/tables.js";

export function unusedFeatures(s: State, tenant: Tenant): OptionalFeature[] {
  // The counters cover a whole namespace, so they would tell a key with a queue scope about other queues.
  if (tenant.inScope !== undefined) return [];
  const has = (table: AnyTable): boolean => hasRows(s, table, tenant);
  const uses: [OptionalFeature, boolean][] = [
    [OptionalFeature.WORKFLOWS, has(journalTable)],
    [OptionalFeature.BATCHES, has(batchTable)],
    [OptionalFeature.SCHEDULES, has(scheduleTable)],
    [OptionalFeature.LIMITS, has(limitTable)],
    [OptionalFeature.COST, has(usageTable) || hasBudgets(s, tenantName(s, tenant))],
    [OptionalFeature.WEBHOOKS, has(webhookTable)],
    [OptionalFeature.BULK_TASKS, has(tasks)],
  ];
  return uses.filter(([, isUsed]) => !isUsed).map(([feature]) => feature);
}

function hasRows(s: State, table: AnyTable, tenant: Tenant): boolean {
  if (tenant.allNamespaces) return table.count(s) > 0;
  if (tenant.namespace === unknownNamespace) return false;
  const owners = [tenant.namespace, wholeServer].filter((owner) => canAccessOwner(tenant, owner));
  return owners.some((owner) => table.share(s, owner).own > 0);
}
