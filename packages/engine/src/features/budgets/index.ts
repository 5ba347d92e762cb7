// Budgets limit the cost that jobs report, per day and per job. This file has their commands and queries.

import {
  BudgetSchema,
  BudgetService,
  type DeleteBudgetRequest,
  type SetBudgetRequest,
} from "@corvo/gen/corvo/v1/budget_pb.js";
import { entityId, isRefusal, namespaceIn, quoted, type Refusal, refuse, toMessage } from "@corvo/protocol";
import { isTagWorkSpent } from "../../core/command.js";
import { command, defineFeature, onTimer } from "../../core/feature.js";
import type { JobView } from "../../core/job-view.js";
import { nanosOf, usdOf } from "../../core/money.js";
import { foreignNameRefusal, selectNamespaceHint } from "../../core/placement.js";
import { canAccess, fullNameOf, fullNameRefusal, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { tooMuchTagWork } from "../../core/tags.js";
import {
  defaultNamespace,
  isOther,
  mayKnow,
  namesOtherNamespace,
  ownNameFor,
  queuesOf,
  requestedOwner,
  type Tenant,
  tenantName,
} from "../../core/tenant.js";
import {
  hasAncestors,
  hasDescendants,
  leaveFamily,
  purgedTotalsTable,
  totalsTable,
} from "../../lifecycle/ancestors.js";
import { forgetFinished } from "../batches/forget.js";
import { requireNamespace, SplitImpossible } from "../shards/split.js";
import {
  addBudget,
  type BudgetKey,
  type BudgetRow,
  budgetKey,
  budgetQuotaRefusal,
  budgetScopes,
  budgetTable,
  dayOf,
  findBudget,
  indexBudgets,
  isSpent,
  limitsCost,
  nextMidnightMs,
  onExceedNames,
  removeBudget,
  spentOnDay,
  tagBudgets,
} from "./budgets.js";
import {
  ackOverBudget,
  budgetChanged,
  budgetLeaseCheck,
  chargeAck,
  chargeRunningJob,
  explainBudgets,
  fetchOverBudget,
  rejectsQueue,
} from "./enforcement.js";
import {
  budgetHolds,
  heldByBudget,
  holdTable,
  overridesBudget,
  reservesFirst,
  reviewHolds,
  reviewTable,
  scheduleReview,
  stopReviewing,
} from "./holds.js";
import {
  checkReservations,
  recountReservations,
  reservationTable,
  reservedInQueues,
  reservedTotalTable,
} from "./reservations.js";
import {
  archiveTotals,
  checkTotals,
  finishedTotals,
  followMove,
  purgeTotals,
  rejoinFamily,
  releaseTotals,
} from "./totals.js";
import { mergeUsage, spentToday, type UsageGrouping, UsageWalk, usageSince, usageTable } from "./usage.js";

export type BudgetRecord = ReturnType<typeof readBudget>;

export const budgets = defineFeature({
  tables: [
    budgetTable,
    holdTable,
    reviewTable,
    usageTable,
    reservationTable,
    reservedTotalTable,
    totalsTable,
    purgedTotalsTable,
  ],
  jobFlags: [heldByBudget, overridesBudget, reservesFirst, hasDescendants, hasAncestors],
  holds: budgetHolds,
  commands: [
    command(BudgetService.method.setBudget, setBudget),
    command(BudgetService.method.deleteBudget, (s, request) => {
      const key = requestedBudget(s, request);
      if (isRefusal(key)) return key;
      const budget = findBudget(s, key);
      const ofServer = { ...key, namespace: "" };
      if (budget !== undefined) {
        removeBudget(s, budget);
        budgetChanged(s, key);
      } else if (
        key.namespace === defaultNamespace &&
        findBudget(s, ofServer) !== undefined &&
        canSee(s, s.tenant, ofServer)
      )
        return refuse(
          "FORBIDDEN",
          `This budget applies to the whole server. Only an admin of the "default" namespace can delete it, by setting "all_namespaces" (--all-namespaces).`,
        );
      return { status: "deleted" };
    }),
  ],
  timers: [
    onTimer(usageTable, mergeUsage),
    onTimer(reviewTable, reviewHolds),
    onTimer(budgetTable, (s, budget) => {
      budget.dueMs = nextMidnightMs(s.logTimeMs);
      budgetChanged(s, budgetKey(budget));
    }),
  ],
  queries: {
    /** Returns the tenant's budgets by scope and target, with their cost on the UTC day of this time. */
    budgets(s, tenant, nowMs: number): BudgetRecord[] {
      const order = ({ scope, target, namespace }: BudgetRecord): string => `${scope}\0${target}\0${namespace}`;
      return [...budgetTable.rows(s)]
        .filter((budget) => canSee(s, tenant, budgetKey(budget)))
        .map((budget) => readBudget(s, tenant, budget, Math.max(nowMs, s.logTimeMs)))
        .sort((a, b) => (order(a) < order(b) ? -1 : 1));
    },
    /** Returns which budget a request means, with that budget if it exists. */
    requestedBudget(s, tenant, request: SetBudgetRequest | DeleteBudgetRequest, nowMs: number) {
      const key = requestedBudget(s, request);
      if (isRefusal(key)) return undefined;
      const budget = findBudget(s, key);
      return { key, budget: budget && readBudget(s, tenant, budget, Math.max(nowMs, s.logTimeMs)) };
    },
    /**
     * Counts the tenant's jobs among `rows` holds, starting at the hold with this serial or at 0. `next` is 0 at the end.
     * Returns undefined if that hold no longer exists.
     */
    budgetHoldsFrom(s, tenant, serial: number, rows: number): { count: number; next: number } | undefined {
      const from = holdTable.bySerial(s, serial);
      if (serial !== 0 && from === undefined) return undefined;
      let count = 0;
      let left = rows;
      for (const hold of holdTable.rows(s, from)) {
        if (left-- === 0) return { count, next: hold.serial };
        const row = liveJobRow(s, hold.seq);
        if (row !== -1 && canAccess(tenant, s.queueOfJob(row))) count++;
      }
      return { count, next: 0 };
    },
    /** Returns why a fetch from the queues with these full names would be rejected. */
    refusesFetch: (s, _tenant, queues: readonly (string | Uint8Array)[], nowMs: number): Refusal | undefined =>
      budgetTable.count(s) === 0
        ? undefined
        : fetchOverBudget(
            s,
            queues.map((name) => (typeof name === "string" ? name : textOf(name))),
            Math.max(nowMs, s.logTimeMs),
          ),
    spentTodayUsd: (s, _tenant, isWanted?: (queue: string) => boolean): number => usdOf(spentToday(s, isWanted)),
    inheritsCostLimit: (s, _tenant, { document }: Pick<JobView, "document">): boolean =>
      document.hasLineage && limitsCost(s, document.lineageBytes),
    usageSince,
    usageWalk: (s, _tenant, fromMs: number, by: UsageGrouping | undefined, isWanted?: (queue: string) => boolean) =>
      new UsageWalk(s, fromMs, by, isWanted),
  },
  properties: { heldForBudgets: (s): number => holdTable.count(s) },
  hooks: {
    admitFetch(s, r) {
      if (budgetTable.count(s) === 0) return undefined;
      const queues = r.queuesBytes.map((queue) => fullNameOf(s, s.tenant.namespace, queue));
      return fetchOverBudget(s, queues, s.logTimeMs);
    },
    blocksQueue: (s, queue, nowMs) => rejectsQueue(s, queue.name, nowMs) || undefined,
    beforeLease: budgetLeaseCheck,
    afterEntry: (s) => forgetFinished(s, finishedTotals),
    leaseRevoked: (s, row) => s.jobs.clearFlag(row, overridesBudget),
    leaseEnded(s, row) {
      // An approval that came while a revoked lease went on is for the next lease.
      if (s.jobs.state(row) === JobState.active) s.jobs.clearFlag(row, overridesBudget);
    },
    admitAck: ackOverBudget,
    recordAck: chargeAck,
    // Finding the budgets now counts their work before anything has changed.
    admitUsage: (s, row) => (isTagWorkSpent(s) ? tooMuchTagWork("jobs") : void tagBudgets(s, row)),
    recordUsage: chargeRunningJob,
    jobEnded: (s, row, _state, change) => archiveTotals(s, row, change),
    jobRemoved(s, row) {
      stopReviewing(s, row);
      releaseTotals(s, row);
    },
    moving: leaveFamily,
    moved(s, row, from) {
      followMove(s, row, from);
      // The new queue may have other budgets.
      if (s.jobs.hasFlag(row, heldByBudget | hasDescendants) && holdTable.count(s) > 0) scheduleReview(s);
    },
    revived: (s, row, _request, job) => rejoinFamily(s, row, job),
    purged: purgeTotals,
    explainQueue: explainBudgets,
    clockStepped(s, ms) {
      if (ms > 0) return; // The timers are then simply reached earlier.
      for (const budget of budgetTable.rows(s)) if (budget.dueMs !== 0) budget.dueMs = nextMidnightMs(s.logTimeMs);
      for (const review of reviewTable.rows(s)) if (review.dueMs !== 0) review.dueMs = Math.max(1, review.dueMs + ms);
    },
    restored: indexBudgets,
    check(s) {
      checkReservations(s);
      checkTotals(s);
    },
    beforeSplit(s, split) {
      for (const budget of [...budgetTable.rows(s)])
        if (budgetKey(budget).namespace === "") split.warn(giveToNamespace(s, budget));
      for (const budget of budgetTable.rows(s)) requireNamespace(s, budgetKey(budget).namespace);
    },
    afterSplit(s) {
      recountReservations(s);
      if (holdTable.count(s) > 0) scheduleReview(s); // The budget that held a job may no longer apply.
    },
  },
});

/** Replaces the earlier budget for the same target. Today's cost stays counted, and reaching the new limit alerts again. */
function setBudget(s: State, request: SetBudgetRequest) {
  const { scope, dailyUsd, perJobUsd } = request;
  if (!budgetScopes.includes(scope))
    return refuse("INVALID_BUDGET", `invalid budget scope: ${JSON.stringify(scope)}`, { field: "scope" });
  if (!onExceedNames.includes(request.onExceed))
    return refuse("INVALID_BUDGET", `invalid on_exceed: ${quoted(request.onExceed)}`, { field: "on_exceed" });
  const key = requestedBudget(s, request);
  if (isRefusal(key)) return key;
  const old = findBudget(s, key);
  // An update keeps the settings that it omits.
  const limit = (usd: number | undefined, isRemoved: boolean, current = -1): number =>
    usd !== undefined ? nanosOf(usd) : isRemoved ? -1 : current;
  const dailyLimit = limit(dailyUsd, request.removeDailyUsd, old?.dailyLimit);
  const perJobLimit = limit(perJobUsd, request.removePerJobUsd, old?.perJobLimit);
  if (dailyLimit < 0 && perJobLimit < 0)
    return refuse("INVALID_BUDGET", "at least one limit is required (daily_usd or per_job_usd)", {
      field: "daily_usd",
    });
  const onExceed = onExceedNames.indexOf(request.onExceed) || (old?.onExceed ?? onExceedNames.indexOf("hold"));
  const refusal =
    (scope === "queue" ? fullNameRefusal(key.target, "target") : undefined) ??
    (old ? undefined : budgetQuotaRefusal(s, key.namespace));
  if (refusal !== undefined) return refusal;
  const isCovered = scope === "queue" ? (queue: string) => queue === key.target : queuesOf(key.namespace);
  const spent = old ? spentOnDay(old, s.logTimeMs) : scope === "tag" ? 0 : spentToday(s, isCovered);
  const reserved = old?.reserved ?? (scope === "tag" ? 0 : reservedInQueues(s, isCovered));
  const reservedSince = old?.reservedSince ?? (scope === "tag" ? s.entities.lastSerial : 0);
  if (old !== undefined) removeBudget(s, old);
  const budget = Object.assign(addBudget(s, key), {
    createdMs: s.logTimeMs,
    dailyLimit,
    perJobLimit,
    spent,
    spentDay: dayOf(s.logTimeMs),
    reserved,
    reservedSince,
    onExceed,
    dueMs: dailyLimit < 0 ? 0 : nextMidnightMs(s.logTimeMs),
  });
  budgetChanged(s, key);
  return { budget: toMessage(BudgetSchema, readBudget(s, s.tenant, budget, s.logTimeMs)) };
}

/** Returns which budget a request means. It belongs to the request's namespace, unless an admin names another owner. */
function requestedBudget(s: State, request: SetBudgetRequest | DeleteBudgetRequest): BudgetKey | Refusal {
  const { scope, allNamespaces } = request;
  const target = scope === "global" ? "*" : request.target;
  const owner = requestedOwner(s.tenant, allNamespaces);
  if (isRefusal(owner)) return owner;
  const refusal = s.tenant.isConfinedAdmin ? shardedBudgetRefusal(s, request) : undefined;
  if (refusal !== undefined) return refusal;
  // The server owns an admin's budget for `acme::mail`, so that the tenant cannot raise it.
  if (request.namespace === "" && (scope === "queue" ? namesOtherNamespace(s.tenant, target) : allNamespaces))
    return { scope, target, namespace: "" };
  if (allNamespaces) {
    const message = `A budget for a queue or for a named namespace cannot cover all namespaces. Omit "all_namespaces", or use a global or tag budget without "namespace".`;
    return refuse("INVALID_BUDGET", message, { field: "all_namespaces" });
  }
  const caller = tenantName(s, s.tenant);
  if (caller !== "" && request.namespace !== "" && request.namespace !== caller)
    return refuse(
      "FORBIDDEN",
      `You can only manage budgets in your own namespace, "${caller}". Omit the namespace field.`,
      { field: "namespace" },
    );
  const namespace = caller || request.namespace || defaultNamespace;
  const prefix = `${namespace}::`;
  if (scope !== "queue" || target === "") return { scope, target, namespace };
  if (namespace !== defaultNamespace)
    return { scope, target: target.startsWith(prefix) ? target : prefix + target, namespace };
  const own = namespaceIn(target) === namespace ? target.slice(prefix.length) : target;
  return namespaceIn(own) !== ""
    ? refuse("FORBIDDEN", `queue "${target}" is in another namespace`, { field: "target" })
    : { scope, target: own, namespace };
}

function shardedBudgetRefusal(s: State, request: SetBudgetRequest | DeleteBudgetRequest): Refusal | undefined {
  const { scope, target, namespace, allNamespaces } = request;
  if (isOther(namespace)) {
    const message = `The budget is in another namespace. On a sharded server, a request can use only one namespace, so ${selectNamespaceHint(`"${namespace}"`)}.`;
    return refuse("UNSUPPORTED", message, { field: "namespace" });
  }
  if (scope === "queue") return foreignNameRefusal(s, "queue", target, "target");
  if (!allNamespaces) return undefined;
  const message = `On a sharded server, a budget cannot cover the whole server. Omit "all_namespaces", and set a budget in each namespace.`;
  return refuse("UNSUPPORTED", message, { field: "all_namespaces" });
}

/** A server-wide budget reveals what all namespaces spend, so `default` sees it only if that is all its own cost. */
function canSee(s: State, tenant: Tenant, { namespace }: BudgetKey): boolean {
  const caller = tenantName(s, tenant);
  return caller === "" || caller === namespace || (mayKnow(caller, namespace) && s.queues.size === s.queues.countOf(0));
}

function readBudget(s: State, tenant: Tenant, budget: BudgetRow, nowMs: number) {
  const { scope, target, namespace } = budgetKey(budget);
  const limit = (nanos: number): number | undefined => (nanos < 0 ? undefined : usdOf(nanos));
  return {
    id: entityId("budget_", budget.createdMs, budget.serial),
    scope,
    target: scope === "queue" ? ownNameFor(s, tenant, target) : target,
    dailyUsd: limit(budget.dailyLimit),
    perJobUsd: limit(budget.perJobLimit),
    onExceed: onExceedNames[budget.onExceed],
    createdMs: budget.createdMs,
    spentUsd: usdOf(spentOnDay(budget, nowMs)),
    reservedUsd: usdOf(budget.reserved),
    exceeded: isSpent(budget, nowMs),
    resetsMs: budget.dailyLimit < 0 ? 0 : nextMidnightMs(nowMs),
    namespace,
    version: undefined, // The server computes it.
  };
}

/** Gives a server-wide budget to the namespace of its queue, or else to `default`. Returns a warning about that. */
function giveToNamespace(s: State, old: BudgetRow): string {
  const { scope, target } = budgetKey(old);
  const namespace = (scope === "queue" && namespaceIn(target)) || defaultNamespace;
  const name = scope === "global" ? "global budget" : `budget for the ${scope} "${target}"`;
  if (findBudget(s, { scope, target, namespace }) !== undefined)
    throw new SplitImpossible(
      `both the server and the namespace ${namespace} have a ${name}, and they would replace each other. Delete one of the two budgets, and make a new backup`,
    );
  const { createdMs, dailyLimit, perJobLimit, spent, spentDay, alertedDay, onExceed, dueMs } = old;
  const budget = Object.assign(addBudget(s, { scope, target, namespace }), {
    createdMs,
    dailyLimit,
    perJobLimit,
    spent,
    spentDay,
    alertedDay,
    onExceed,
    dueMs,
  });
  removeBudget(s, old);
  if (scope === "global")
    Object.assign(budget, { spent: spentToday(s, queuesOf(namespace)), spentDay: dayOf(s.logTimeMs) });
  const effect = scope === "queue" ? "whose admins can change it" : "and no longer limits other namespaces";
  return `the server-wide ${name} now belongs to the namespace ${namespace}, ${effect}`;
}
