import { beginMessage, endMessage } from "@corvo/gen/corvo/fast/runtime.js";
import {
  type ApprovalPolicyInit,
  DeleteApprovalPolicyRequestReader,
  encodeApprovalPolicy,
  SetApprovalPolicyRequestReader,
  SetApprovalPolicyResponseTag,
} from "@corvo/gen/corvo/v1/agent_fast.js";
import { entityId, parseEntityId, type Refusal, refuse } from "@corvo/protocol";
import { policiesMax, policiesTotalMax } from "../limits.js";
import { answerStatus, type Command, textOf } from "../state/command.js";
import { tagsOf } from "../state/job-tags.js";
import { quotaExceeded, reachesOwner } from "../state/namespace-quotas.js";
import { fullNameOf, fullNameRefusal } from "../state/resolve.js";
import { originalSerial, settingChanged, settingsSizeRefusal, sortedByCreation } from "../state/server-settings.js";
import { writtenNameFor } from "../state/shown-names.js";
import type { State } from "../state/state.js";
import { everyTenant, ownerName, ownerNumber, type Tenant, tenantName } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { wholeServer } from "../tables/entity-counts.js";
import { PolicyIndex } from "./policy-index.js";

const reader = new SetApprovalPolicyRequestReader();
const deleteReader = new DeleteApprovalPolicyRequestReader();
const nothing = new Uint8Array(0);
const idPrefix = "apol_";
/** Number 0 of a policy's entity is its creation time. Its text is the request. */
export const createdMsNum = 0;

/** Data of an approval policy. */
export interface PolicyRecord {
  id: string;
  name: string;
  mode: string;
  enabled: boolean;
  queue: string;
  tagKey: string;
  tagValue: string;
  /** JSON text. Empty: none. */
  tagsJson: string;
  minCostUsd: number | undefined;
  minIteration: number;
  /** Only for those who decide: the engine does nothing when it is over. 0: none. */
  answerWithinSeconds: number;
  createdMs: number;
  /** Only jobs of this namespace. Empty: all. */
  namespace: string;
}

/** Adds an approval policy. */
export function setPolicy(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.nameEnd === r.nameStart) return refuse("INVALID_POLICY", "name is required", { field: "name" });
  const twice = fullNameRefusal(fullNameOf(s, s.tenant.namespace, c.buf, r.queueStart, r.queueEnd), "queue");
  if (twice !== undefined) return twice;
  const owner = ownerNumber(s.tenant);
  const { own, ofOthers } = s.entities.counts.share(EntityKind.policy, owner);
  const full = quotaExceeded("policies", tenantName(s, s.tenant), own, policiesMax, ofOthers, policiesTotalMax);
  const refusal = full ?? settingsSizeRefusal(s, owner, -1, c.end - c.start);
  if (refusal !== undefined) return refusal;
  const row = s.entities.add(EntityKind.policy, owner, nothing, 0, 0, c.buf, c.start, c.end);
  s.entities.setNum(row, createdMsNum, s.logTimeMs);
  settingChanged(s, owner);
  s.memo.policies.clear();
  if (!s.answering) return undefined;
  const at = beginMessage(s.out, SetApprovalPolicyResponseTag.policy, 100);
  encodeApprovalPolicy(s.out, policyInit(policyRecord(s, s.tenant, row)));
  endMessage(s.out, at);
  return undefined;
}

function policyInit({ createdMs, ...policy }: PolicyRecord): ApprovalPolicyInit {
  const seconds = Math.floor(createdMs / 1000);
  return { ...policy, createdAt: { seconds, nanos: (createdMs - seconds * 1000) * 1_000_000 } };
}

/** Deletes an approval policy. Jobs that it held stay held. */
export function deletePolicy(s: State, c: Command): Refusal | undefined {
  const r = deleteReader.read(c.buf, c.start, c.end);
  const id = textOf(c.buf, r.idStart, r.idEnd);
  const parsed = parseEntityId(idPrefix, id);
  const row = parsed === undefined ? -1 : s.entities.bySerial(EntityKind.policy, parsed.serial);
  const there = row !== -1 && s.entities.num(row, createdMsNum) === parsed!.createdMs;
  if (!there || !reachesOwner(s.tenant, s.entities.namespace(row))) {
    return refuse("NOT_FOUND", `approval policy not found: ${id}`, { field: "id" });
  }
  settingChanged(s, s.entities.namespace(row));
  s.entities.remove(row);
  s.memo.policies.clear();
  if (s.answering) answerStatus(s.out, "deleted");
  return undefined;
}

function policyRecord(s: State, tenant: Tenant, row: number): PolicyRecord {
  const bytes = s.entities.textOf(row);
  const r = reader.read(bytes, 0, bytes.length);
  const createdMs = s.entities.num(row, createdMsNum);
  const owner = s.entities.namespace(row);
  const home = owner === wholeServer ? 0 : owner;
  return {
    id: entityId(idPrefix, createdMs, originalSerial(s, row)),
    name: textOf(bytes, r.nameStart, r.nameEnd),
    mode: textOf(bytes, r.modeStart, r.modeEnd) || "any",
    enabled: !r.hasEnabled || r.enabled,
    queue: writtenNameFor(s, tenant, home, textOf(bytes, r.queueStart, r.queueEnd)),
    tagKey: textOf(bytes, r.tagKeyStart, r.tagKeyEnd),
    tagValue: textOf(bytes, r.tagValueStart, r.tagValueEnd),
    tagsJson: textOf(bytes, r.tagsJsonStart, r.tagsJsonEnd),
    minCostUsd: r.hasMinCostUsd ? r.minCostUsd : undefined,
    minIteration: r.minIteration,
    answerWithinSeconds: r.answerWithinSeconds,
    createdMs,
    namespace: ownerName(s, owner),
  };
}

/** The policies that a tenant may see, newest first. */
export function policyRecords(s: State, tenant: Tenant): PolicyRecord[] {
  const records: PolicyRecord[] = [];
  for (let row = s.entities.last(EntityKind.policy); row !== -1; row = s.entities.preceding(row))
    if (reachesOwner(tenant, s.entities.namespace(row))) records.push(policyRecord(s, tenant, row));
  return records;
}

/**
 * Name of the newest policy that holds this agent job. Undefined: none. `iteration` is the one that ends; `costNanos`
 * is the cost of the job including it.
 */
export function policyAgainst(s: State, row: number, iteration: number, costNanos: number): string | undefined {
  if (s.entities.count(EntityKind.policy) === 0) return undefined;
  const queue = s.queues.of(s.jobs.queue(row));
  const index = indexOf(s, queue.namespace);
  const tags = index.tagKeys.size > 0 ? tagsOf(s, row, index.tagKeys) : [];
  return index.newestAgainst(queue.name, tags, iteration, costNanos);
}

/** The enabled policies of a namespace and of the whole server. They are read once for all jobs of an entry. */
function indexOf(s: State, namespace: number): PolicyIndex {
  let index = s.memo.policies.get(namespace);
  if (index !== undefined) return index;
  const policies: PolicyRecord[] = [];
  for (let row = s.entities.last(EntityKind.policy); row !== -1; row = s.entities.preceding(row)) {
    const owner = s.entities.namespace(row);
    const policy = owner === namespace || owner === wholeServer ? policyRecord(s, everyTenant, row) : undefined;
    if (policy?.enabled) policies.push(policy);
  }
  index = new PolicyIndex(sortedByCreation(s, policies), ownerName(s, namespace));
  s.memo.policies.set(namespace, index);
  return index;
}
