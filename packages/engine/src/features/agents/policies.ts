// Approval policies hold an agent job between two iterations if it matches their conditions. A policy never changes. It
// belongs to a namespace or to the whole server.

import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { ServerSetting } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { type SetApprovalPolicyRequest, SetApprovalPolicyRequestSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { entityId, parseEntityId, refuse } from "@corvo/protocol";
import { perEntry } from "../../core/feature.js";
import type { SharedSetting } from "../../core/hooks.js";
import { quotaExceeded } from "../../core/quotas.js";
import { canAccessRow, fullNameRefusal, fullQueueName, visibleRows } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { type AnyRow, defineTable, type RowIn } from "../../core/table.js";
import { encode } from "../../core/tables/bytes.js";
import { wholeServer } from "../../core/tables/entities.js";
import { readTags } from "../../core/tags.js";
import {
  namesOtherNamespace,
  ownerName,
  requestedOwner,
  serverTenant,
  type Tenant,
  tenantName,
  writtenNameFor,
} from "../../core/tenant.js";
import { sharedSettingChanged, sharedSettingsRefusal } from "../shards/index.js";
import { PolicyIndex } from "./policy-index.js";

/** In a copy of a server-wide policy, `originalSerial` is the serial that the policy has in shard 0. */
export const policyTable = defineTable({
  kind: 5,
  owner: "namespace",
  value: SetApprovalPolicyRequestSchema,
  numbers: ["createdMs", "originalSerial"],
});
export type PolicyRecord = ReturnType<typeof readPolicy>;

const idPrefix = "apol_";
/** The limits for one namespace, and for all except `default` together. Each ack of an agent job checks all policies. */
const policiesMax = 1000;
const policiesTotalMax = 10_000;
/** The enabled policies that apply to each namespace. */
const indexes = perEntry(() => new Map<number, PolicyIndex>());

export function addPolicy(s: State, request: SetApprovalPolicyRequest) {
  if (request.name === "") return refuse("INVALID_POLICY", "name is required", { field: "name" });
  // Clients of Corvo 0.3 reach another namespace through the queue's full name.
  const owner = requestedOwner(s.tenant, request.allNamespaces || namesOtherNamespace(s.tenant, request.queue));
  if (typeof owner !== "number") return owner;
  const { own, ofOthers } = policyTable.share(s, owner);
  const value = encode(SetApprovalPolicyRequestSchema, request);
  const refusal =
    fullNameRefusal(fullQueueName(s, s.tenant.namespace, request.queue), "queue") ??
    quotaExceeded("policies", tenantName(s, s.tenant), own, policiesMax, ofOthers, policiesTotalMax) ??
    sharedSettingsRefusal(s, owner, value.length);
  if (refusal !== undefined) return refusal;
  const row = policyTable.add(s, owner, "", value);
  row.createdMs = s.logTimeMs;
  sharedSettingChanged(s, owner);
  indexes(s).clear();
  return { policy: { ...readPolicy(s, s.tenant, row), createdAt: timestampFromMs(row.createdMs) } };
}

/** Jobs that the policy has held stay held. */
export function deletePolicy(s: State, { id }: { id: string }) {
  const parsed = parseEntityId(idPrefix, id);
  const row = parsed && policyTable.bySerial(s, parsed.serial);
  if (row === undefined || row.createdMs !== parsed?.createdMs || !canAccessRow(s, policyTable, row))
    return refuse("NOT_FOUND", `approval policy not found: ${id}`, { field: "id" });
  sharedSettingChanged(s, row.namespace);
  removePolicy(s, row);
  return { status: "deleted" };
}

function removePolicy(s: State, row: AnyRow): void {
  row.remove();
  indexes(s).clear();
}

/** An empty `namespace` means the whole server. */
function readPolicy(s: State, tenant: Tenant, row: RowIn<typeof policyTable>) {
  const {
    name,
    mode,
    enabled = true,
    queue,
    tagKey,
    tagValue,
    tagsJson,
    minCostUsd,
    minIteration,
    answerWithinSeconds,
  } = row.load();
  return {
    id: entityId(idPrefix, row.createdMs, row.originalSerial || row.serial),
    name,
    mode: mode || "any",
    enabled,
    queue: writtenNameFor(s, tenant, row.namespace === wholeServer ? 0 : row.namespace, queue),
    ...{ tagKey, tagValue, tagsJson, minCostUsd, minIteration, answerWithinSeconds },
    createdMs: row.createdMs,
    namespace: ownerName(s, row.namespace),
  };
}

/** Returns the policies that the tenant may see, newest first. */
export function listPolicies(s: State, tenant: Tenant): PolicyRecord[] {
  return visibleRows(s, policyTable, tenant)
    .reverse()
    .map((row) => readPolicy(s, tenant, row));
}

/** Returns the name of the newest policy that holds the job after this iteration and at this total cost. */
export function matchingPolicy(s: State, row: number, iteration: number, costNanos: number): string | undefined {
  if (policyTable.count(s) === 0) return undefined;
  const { namespace, name } = s.queueOfJob(row);
  let index = indexes(s).get(namespace);
  if (index === undefined) {
    const policies = [...policyTable.newestFirst(s)]
      .filter((policy) => policy.namespace === namespace || policy.namespace === wholeServer)
      .map((policy) => readPolicy(s, serverTenant, policy))
      .filter(({ enabled }) => enabled);
    // A copy from shard 0 can arrive after the namespace has created a newer policy of its own.
    if (s.placement.shard !== 0) policies.sort((a, b) => b.createdMs - a.createdMs);
    indexes(s).set(namespace, (index = new PolicyIndex(policies, ownerName(s, namespace))));
  }
  return index.newestAgainst(name, index.tagKeys.size > 0 ? readTags(s, row, index.tagKeys) : [], iteration, costNanos);
}

export function listSharedPolicies(s: State, settings: SharedSetting[]): void {
  for (const row of policyTable.rows(s))
    if (row.namespace === wholeServer)
      settings.push({
        kind: policyTable.kind,
        row,
        originalSerial: row.originalSerial || row.serial,
        createdMs: row.createdMs,
        remove: () => removePolicy(s, row),
      });
}

export function addSharedPolicy(s: State, setting: ServerSetting): void {
  if (setting.kind !== policyTable.kind) return;
  const row = policyTable.add(s, wholeServer, "", setting.content);
  row.originalSerial = Number(setting.serial);
  row.createdMs = Number(setting.createdMs);
  indexes(s).clear();
}
