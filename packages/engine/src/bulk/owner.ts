import { BulkTaskTextReader } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { textOf } from "../state/command.js";
import { findEntity } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { everyTenant, type Tenant, tenantOfCaller } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";

/** Integer of a task: 1 when its jobs may be of any namespace. */
export const ofAllNamespaces = 0;

const taskText = new BulkTaskTextReader();

/** For whom a task runs: the caller who started it. */
export function tenantOfTask({ entities }: State, task: number): Tenant {
  if (entities.int4(task, ofAllNamespaces) !== 0) return everyTenant;
  const t = taskText.read(entities.textMemory(task), entities.textStart(task), entities.textEnd(task));
  return tenantOfCaller(0, entities.namespace(task), textOf(t.buf, t.queueScopeStart, t.queueScopeEnd));
}

/** May this tenant know of the task? One of all namespaces is stored in `default`, but does not belong to it. */
export function reachesTask({ entities }: State, tenant: Tenant, task: number): boolean {
  if (tenant.allNamespaces) return true;
  if (entities.namespace(task) !== tenant.namespace) return false;
  return tenant.isConfinedAdmin || entities.int4(task, ofAllNamespaces) === 0;
}

/** The task with this ID. -1: it does not exist, or the tenant has no access to it. */
export function findTask(s: State, tenant: Tenant, id: Uint8Array): number {
  const task = findEntity(s, EntityKind.bulkTask, id, 0, id.length, tenant);
  return task !== -1 && reachesTask(s, tenant, task) ? task : -1;
}
