// Stores what SQS clients have set for a queue, and purges queues. Every queue is an SQS queue, with or without settings.

import {
  type PurgeSqsQueueCommand,
  PurgeSqsQueueResultSchema,
  type PutSqsQueueCommand,
  SqsSettingsSchema,
} from "@corvo/gen/corvo/internal/v1/sqs_pb.js";
import { isRefusal, quoted, type Refusal, refuse } from "@corvo/protocol";
import { respond } from "../../core/feature.js";
import { sweepJobsMax } from "../../core/limits.js";
import { makePending, rowsInList } from "../../core/lists.js";
import { memoryRefusal } from "../../core/memory.js";
import { canAccess, findQueueNamed, getOrCreateQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { List, type Queue } from "../../core/tables/queues.js";
import type { Tenant } from "../../core/tenant.js";
import { clear } from "../../lifecycle/clear.js";
import { receivedOverSqs } from "../../lifecycle/sqs-leases.js";
import { needsForce } from "../../lifecycle/workflow-jobs.js";

/** The key is the queue's name. Each change replaces the row, so its serial is the version of the settings. */
export const settingsTable = defineTable({
  kind: 106,
  owner: "namespace",
  value: SqsSettingsSchema,
  numbers: ["updatedMs"],
  flags: ["hasDeadLetterQueue"],
});

/** A queue as SQS clients see it. Times are Unix milliseconds. */
export interface SqsQueueRecord {
  name: string;
  createdMs: number;
  updatedMs: number;
  /** Identifies the settings within this shard. It is 0 if the queue has none. */
  version: number;
  /** See `SqsSettings`. It is empty if the queue has no settings. */
  document: string;
  visible: number;
  notVisible: number;
  delayed: number;
}

export function settingsOf(s: State, queue: Queue): RowIn<typeof settingsTable> | undefined {
  return settingsTable.find(s, queue.namespace, queue.ownBytes);
}

export function noSuchQueue(name: string): Refusal {
  return refuse("NOT_FOUND", `The queue ${quoted(name)} does not exist.`, { field: "queue" });
}

export function levelRefusal(s: State): Refusal | undefined {
  if (s.level >= 2) return undefined;
  return refuse("UNSUPPORTED", "SQS clients need engine level 2. Finish the upgrade of all nodes first.");
}

export function sqsQueue(s: State, tenant: Tenant, name: string): SqsQueueRecord | undefined {
  const queue = findQueueNamed(s, tenant, name);
  // Even an admin reaches only the queues of one namespace.
  if (queue?.ownName !== name) return undefined;
  const settings = settingsOf(s, queue);
  return {
    name,
    createdMs: queue.createdMs,
    updatedMs: settings?.updatedMs ?? queue.createdMs,
    version: settings?.serial ?? 0,
    document: settings?.load().document ?? "",
    visible: queue.pending + queue.blocked,
    notVisible: queue.active + queue.retrying,
    delayed: queue.scheduled,
  };
}

/** Lists the queues of the tenant's namespace, or only those that send their dead letters to one queue. */
export function sqsQueueNames(s: State, tenant: Tenant, deadLetterQueue?: string): string[] {
  const isWanted = (queue: Queue): boolean =>
    deadLetterQueue === undefined || settingsOf(s, queue)?.load().deadLetterQueue === deadLetterQueue;
  return [...s.queues.bySerial.values()]
    .filter((queue) => queue.namespace === tenant.namespace && canAccess(tenant, queue) && isWanted(queue))
    .map(({ ownName }) => ownName);
}

export function putQueue(s: State, { queue: name, creates, version, settings }: PutSqsQueueCommand) {
  const known = findQueueNamed(s, s.tenant, name);
  const before = known && settingsOf(s, known);
  // A full memory must not keep anybody from changing a visibility timeout, which may be what drains it.
  const refusal = levelRefusal(s) ?? (before ? undefined : memoryRefusal(s, s.tenant.namespace));
  if (refusal !== undefined) return refusal;
  if (known === undefined && !creates) return noSuchQueue(name);
  if ((before?.serial ?? 0) !== version)
    return refuse("SETTING_CHANGED", `Another request has changed the queue ${quoted(name)}. Retry the request.`);
  const queue = getOrCreateQueue(s, name);
  if (isRefusal(queue)) return queue;
  before?.remove();
  const row = settingsTable.add(s, queue.namespace, queue.ownBytes, settings);
  row.updatedMs = s.logTimeMs;
  row.hasDeadLetterQueue = Boolean(settings?.deadLetterQueue);
  return undefined;
}

/** Works like `ClearQueue`, but also deletes the jobs that SQS clients have received, which would otherwise return. */
export function purgeQueue(s: State, { queue: name }: PurgeSqsQueueCommand): Refusal | undefined {
  const queue = levelRefusal(s) ?? findQueueNamed(s, s.tenant, name) ?? noSuchQueue(name);
  if (isRefusal(queue)) return queue;
  const received = [List.active, List.retrying].flatMap((list) =>
    Iterator.from(rowsInList(s, queue, list))
      .filter((row) => s.jobs.hasFlag(row, receivedOverSqs) && !needsForce(s, row))
      .take(sweepJobsMax)
      .toArray(),
  );
  s.touchQueue(queue);
  for (const row of received) makePending(s, row);
  clear(s, [queue], { includeWorkflows: false, keepDelayed: false, token: "" });
  respond(s, PurgeSqsQueueResultSchema, { hasMore: received.length >= sweepJobsMax });
  return undefined;
}
