// Presents this node's conditions as its status, and as the responses of `/healthz` and `/readyz`.

import type { Replica } from "@corvo/replica";
import type { NodeDeps } from "../shards/deps.js";
import type { Conditions } from "./conditions/conditions.js";
import type { ServerRow } from "./conditions/row.js";

/** Returns the first condition that gives this node a status, apart from the ones in `ignored`. */
const firstWithStatus = (conditions: Conditions, ...ignored: ServerRow["status"][]) =>
  conditions.ofNode(({ status }) => status && !ignored.includes(status)).at(0);

/** Returns the `status` of the cluster status. */
export function nodeStatus(conditions: Conditions): string {
  return firstWithStatus(conditions, "disk_failed", "disk_full")?.row.status ?? "healthy";
}

/** Returns why clients should not use this node, or undefined if it is ready. */
export function whyNotReady(conditions: Conditions): string | undefined {
  return conditions.ofNode(({ isUnready }) => isUnready).at(0)?.condition.message;
}

export interface HealthDeps extends Pick<NodeDeps, "reports"> {
  readonly replica: Replica;
  readonly conditions: Conditions;
}

/** Returns the body of `/healthz`, whose HTTP status is always 200. `status` is `ok` only while storage accepts writes. */
export async function health({ conditions, reports, replica }: HealthDeps): Promise<Record<string, unknown>> {
  await reports.measureWritable();
  const { row, condition } = firstWithStatus(conditions, "degraded") ?? {};
  return {
    status: row?.status ?? "ok",
    raft_state: replica.serving ? "Leader" : "Follower",
    leader: replica.serving,
    reason: condition?.message,
    remedy: condition?.remedy || undefined,
    runbook: condition?.runbook || undefined,
  };
}
