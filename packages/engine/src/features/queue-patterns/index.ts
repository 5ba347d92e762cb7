// Counts, pauses, clears and deletes the queues that match a pattern. A paused pattern is stored, so that it also pauses
// the queues that are created later. It is independent of a queue's own pause and of other patterns, so ending one pause
// never ends another. `selection.ts` has the patterns of workers.

import { PausedPatternSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { type PauseQueuesRequest, QueueService, type ResumeQueuesRequest } from "@corvo/gen/corvo/v1/queue_pb.js";
import { isRefusal, overlapsScope, quoted, type Refusal, readQueuePattern, refuse } from "@corvo/protocol";
import { command, defineFeature, query } from "../../core/feature.js";
import { quotaExceeded } from "../../core/quotas.js";
import { patternRefusal, queuesMatching } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import type { PausedPattern, Queue } from "../../core/tables/queues.js";
import { type Tenant, tenantName } from "../../core/tenant.js";
import { clear } from "../../lifecycle/clear.js";
import { notePause, noteResume, pausablePattern } from "../../lifecycle/pauses.js";
import { destroy } from "../../lifecycle/queue-commands.js";
import { queueRecord } from "../../lifecycle/read-queues.js";
import { selectQueues } from "./selection.js";

const { method } = QueueService;

/** The key is the pattern. */
const pauseTable = defineTable({ kind: 38, owner: "namespace", value: PausedPatternSchema, numbers: ["atMs"] });
/** Each new queue is compared with all paused patterns of its namespace. */
const pausesMax = 100;
const pausesOfOthersMax = 100_000;
/** One command clears or deletes at most this many queues, because it runs without yielding. */
const deletedQueuesMax = 10_000;

export const queuePatterns = defineFeature({
  tables: [pauseTable],
  commands: [
    command(
      method.pauseQueues,
      (s, request) => patternRefusal(s.tenant, request.pattern, "change") ?? pause(s, request),
    ),
    command(
      method.resumeQueues,
      (s, request) => patternRefusal(s.tenant, request.pattern, "change") ?? resume(s, request),
    ),
    command(method.clearQueues, (s, request) => {
      const queues = confirmedQueues(s, request.pattern, request.confirm);
      if (isRefusal(queues)) return queues;
      const counts = clear(s, queues, request);
      return isRefusal(counts) ? counts : { matched: queues.length, ...counts };
    }),
    command(method.destroyQueues, (s, { pattern, confirm }) => {
      const queues = confirmedQueues(s, pattern, confirm);
      if (isRefusal(queues)) return queues;
      return destroy(s, queues) ?? { matched: queues.length };
    }),
  ],
  rpcQueries: [
    query(
      method.countQueues,
      (s, tenant, { pattern }) => patternRefusal(tenant, pattern, "read") ?? count(s, tenant, pattern),
    ),
  ],
  queries: {
    selectQueues,
    pausedPatterns: (s, tenant): string[] =>
      pausesOf(s, tenant.namespace)
        .map(({ pattern }) => pattern)
        .filter((pattern) => overlapsScope(pattern, tenant.queueScope)),
    countMatching: (s, tenant, pattern: string) => queuesMatching(s, tenant, pattern).length,
    refusesPattern: (_s, tenant, pattern: string) => patternRefusal(tenant, pattern, "read"),
  },
  hooks: { restored: indexPauses, afterSplit: indexPauses },
});

function pausesOf(s: State, namespace: number): PausedPattern[] {
  return s.queues.pausedPatterns.get(namespace) ?? [];
}

function indexPause(s: State, row: RowIn<typeof pauseTable>): void {
  const { key: pattern, namespace, atMs } = row;
  const { actor, reason } = row.load();
  const added = { pattern, matches: readQueuePattern(pattern), actor, atMs, reason };
  s.queues.pausedPatterns.set(namespace, [...pausesOf(s, namespace), added]);
}

function indexPauses(s: State): void {
  s.queues.pausedPatterns.clear();
  for (const row of pauseTable.rows(s)) indexPause(s, row);
  for (const queue of s.queues.bySerial.values()) s.queues.applyPausedPatterns(queue);
}

function pause(s: State, { pattern, note }: PauseQueuesRequest) {
  const { namespace } = s.tenant;
  const isNew = pauseTable.find(s, namespace, pattern) === undefined;
  if (isNew) {
    const { own, ofOthers } = pauseTable.share(s, namespace);
    const full = quotaExceeded("paused patterns", tenantName(s, s.tenant), own, pausesMax, ofOthers, pausesOfOthersMax);
    if (full !== undefined) return full;
    const row = pauseTable.add(s, namespace, pattern, { actor: s.events.actor, reason: note });
    row.atMs = s.logTimeMs;
    indexPause(s, row);
  }
  const queues = queuesMatching(s, s.tenant, pattern);
  for (const queue of queues) applyPauses(s, queue, note);
  const pauseId = notePause(s, pausablePattern(namespace, pattern), note);
  return { matched: queues.length, pauseId: isNew ? pauseId : undefined };
}

function resume(s: State, { pattern, pauseId }: ResumeQueuesRequest) {
  const { namespace } = s.tenant;
  const queues = queuesMatching(s, s.tenant, pattern);
  const row = pauseTable.find(s, namespace, pattern);
  if (row !== undefined) {
    const refusal = noteResume(s, pausablePattern(namespace, pattern), pauseId);
    if (refusal !== undefined) return refusal;
    row.remove();
    s.queues.pausedPatterns.set(
      namespace,
      pausesOf(s, namespace).filter((one) => one.pattern !== pattern),
    );
    for (const queue of queues) applyPauses(s, queue, "");
  }
  const paused = queues.filter((queue) => queue.isPaused);
  if (row !== undefined || paused.length === 0) return { matched: queues.length, stillPaused: paused.length };
  const [{ ownName, pausedBy }] = paused;
  const cause = pausedBy
    ? `the pattern ${quoted(pausedBy.pattern)}, so resume that pattern`
    : "its name, so resume that queue";
  const message = `The pattern ${quoted(pattern)} is not paused. Queue ${quoted(ownName)} was paused by ${cause}.`;
  return refuse("WRONG_STATE", message, { field: "pattern" });
}

/** Updates a queue after its namespace's patterns have changed, and emits an event if that pauses or resumes it. */
function applyPauses(s: State, queue: Queue, note: string): void {
  const wasPaused = queue.isPaused;
  s.queues.applyPausedPatterns(queue);
  if (queue.isPaused === wasPaused) return;
  s.emitQueueEvent(wasPaused ? EventType.queueResumed : EventType.queuePaused, queue);
  if (!wasPaused) s.events.setReason(encodeUtf8(note));
  else if (queue.pending > 0) s.wake(queue);
}

/** Returns the queues that a deletion applies to, ready to be changed. */
function confirmedQueues(s: State, pattern: string, confirm: string): Queue[] | Refusal {
  const refusal = patternRefusal(s.tenant, pattern, "change");
  if (refusal !== undefined) return refusal;
  if (confirm !== pattern) {
    const message = `To delete from every queue that matches ${quoted(pattern)}, repeat the pattern in "confirm".`;
    return refuse("INVALID_VALUE", message, { field: "confirm" });
  }
  const queues = queuesMatching(s, s.tenant, pattern);
  if (queues.length > deletedQueuesMax) {
    const message = `The pattern matches ${queues.length} queues, and the limit is ${deletedQueuesMax}. Use several narrower patterns.`;
    return refuse("INVALID_VALUE", message, { field: "pattern" });
  }
  for (const queue of queues) s.touchQueue(queue);
  return queues;
}

const counted = [
  "pending",
  "active",
  "held",
  "scheduled",
  "retrying",
  "completed",
  "dead",
  "cancelled",
  "waiting",
  "rollingBack",
  "parked",
] as const;

function count(s: State, tenant: Tenant, pattern: string) {
  const queues = queuesMatching(s, tenant, pattern).map((queue) => queueRecord(s, tenant, queue));
  return {
    ...Object.fromEntries(
      counted.map((state) => [state, BigInt(queues.reduce((sum, queue) => sum + queue[state], 0))]),
    ),
    matched: queues.length,
    paused: queues.filter(({ paused }) => paused).length,
    pausedPatterns: pausesOf(s, tenant.namespace)
      .map((one) => one.pattern)
      .filter((one) => overlapsScope(one, pattern) && overlapsScope(one, tenant.queueScope)),
    logIndex: BigInt(s.appliedIndex),
  };
}
