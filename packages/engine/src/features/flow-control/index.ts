// Flow control by key: limits decide whether a job may start, and groups decide whose job starts next. Priority ageing and
// the demand for autoscalers are here too, because they depend on the same choice of the next job.
//
// Read `scheduler.ts` first for the rules, then `keys.ts` for what opens and closes a key, and `tree.ts` for the data
// structure that makes blocked jobs cost nothing.

import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { defineFeature, onTimer } from "../../core/feature.js";
import { schedulerFlag } from "../../core/tables/queues.js";
import { shiftBreakerTimes } from "./breaker.js";
import { explainJob, explainPosition, explainQueue } from "./explain.js";
import {
  forgetGroupsOf,
  groupDepthRefusal,
  queueDemand,
  removeWeights,
  schedulingCommands,
  schedulingQueries,
} from "./groups.js";
import { checkFlow } from "./invariants.js";
import {
  addMissingUses,
  addTicket,
  admitApproval,
  admitJob,
  admitMove,
  admitReports,
  admitRetry,
  moveTicket,
  recordReports,
  removeTicket,
} from "./jobs.js";
import { applyChanges, fireKeyTimers, shiftKeyTimes } from "./keys.js";
import { forgetBreaker, limitCommands, limitMetrics, limitQueries, trippedLimits } from "./limits.js";
import { dropOtherShards, rebuild } from "./restore.js";
import { keepUnits, returnUnits } from "./revoked-leases.js";
import { Scheduler, schedulerOf } from "./scheduler.js";
import { bindListedQueues, bindNewQueue, unbindDeletedQueue } from "./shared-keys.js";
import { flowOf } from "./state.js";
import { breakerTable, deletedQueueTable, keyTimerTable, limitTable, pagedTables } from "./tables.js";

export const flowControl = defineFeature({
  tables: [limitTable, keyTimerTable, deletedQueueTable, breakerTable],
  pagedTables: Object.values(pagedTables),
  commands: [...limitCommands, ...schedulingCommands],
  rpcQueries: [...limitQueries, ...schedulingQueries],
  queries: { limitMetrics, queueDemand, trippedLimits },
  properties: {
    /** The number of rows in each table, and how many nodes of the tree this process has updated. */
    flowMetrics(s) {
      const { keys, groups, nodes, tickets, uses, tree } = flowOf(s);
      const rows = {
        keys: keys.rows.used,
        groups: groups.rows.used,
        nodes: nodes.rows.used,
        jobs: tickets.rows.used,
        uses: uses.rows.used,
      };
      return { rows, updates: tree.updates };
    },
  },
  timers: [
    onTimer(keyTimerTable, (s) => fireKeyTimers(flowOf(s))),
    onTimer(limitTable, (s, row) => applyChanges(flowOf(s), flowOf(s).limits.get(row.serial)!)),
    onTimer(deletedQueueTable, removeWeights),
    onTimer(breakerTable, forgetBreaker),
  ],
  jobOptions: [EnqueueRequestSchema.field.flow],
  jobFlags: [schedulerFlag],
  holds: [{ kind: HoldKind.UNKNOWN_LIMIT, admitRelease: admitApproval, ended: addMissingUses }],
  hooks: {
    admit: admitJob,
    admitToQueue: groupDepthRefusal,
    created: addTicket,
    admitRetry: (s, _job, request, _action, queue) => admitRetry(s, request, queue),
    revived: (s, row, request, _job, queue) => addTicket(s, row, request, queue),
    admitMove,
    moving: moveTicket,
    jobRemoved: removeTicket,
    beforeLease: (_s, queue) => schedulerOf(queue)?.leaseCheck,
    forbidsPrefetch: () => true,
    leaseRevoked: keepUnits,
    revokedLeaseEnded: returnUnits,
    admitReports,
    recordReports,
    queueCreated: bindNewQueue,
    levelReached(s, before) {
      if (before < 2) bindListedQueues(s);
    },
    queueDestroyed(s, queue) {
      unbindDeletedQueue(s, queue);
      forgetGroupsOf(s, queue);
    },
    explainJob,
    explainQueue,
    explainPosition,
    describeQueue(queue, settings) {
      settings.maxGroupDepth = schedulerOf(queue)?.groupDepthMax ?? 0;
      settings.ageingMs = schedulerOf(queue)?.ageingMs ?? 0;
    },
    clockStepped(s, ms) {
      shiftKeyTimes(flowOf(s), ms);
      shiftBreakerTimes(s, ms);
    },
    restoreGate: Scheduler.restore,
    restored: rebuild,
    afterSplit: dropOtherShards,
    check: checkFlow,
  },
});
