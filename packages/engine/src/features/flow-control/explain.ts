// Explains which limits a pending job is waiting for, and what is ahead of a job that has no exact position.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { LimitKeyState } from "@corvo/gen/corvo/v1/limit_pb.js";
import { quoted } from "@corvo/protocol";
import { type ExplainSubject, formatTime, type Reason, ReasonCode, runningTimes } from "../../core/reasons.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { resumesAttempt, schedulerFlag, schedulerList } from "../../core/tables/queues.js";
import { none } from "./columns.js";
import { capacityOf } from "./keys.js";
import { holdersOf, isInScope, opensAtMs, pauseIdOfKey, pauseOfKey } from "./limits.js";
import { fits, schedulerOf } from "./scheduler.js";
import { flowOf, unitsMax } from "./state.js";
import { isOpenFor } from "./tables.js";

/** Adds a reason for each key that keeps a pending job from starting. */
export function explainJob(subject: ExplainSubject, reasons: Reason[]): void {
  if (subject.state === JobState.pending) reasons.push(...closedKeys(subject, subject.row));
}

/** If limits block all pending jobs of a queue, this adds the reason why the longest-waiting job cannot start. */
export function explainQueue(subject: ExplainSubject, reasons: Reason[]): void {
  const { row, queue } = subject;
  if (row !== none || queue.pending === 0 || queue.scheduler?.next() !== none) return;
  const first = queue.count[schedulerList] > 0 ? queue.head[schedulerList] : queue.head.find((head) => head !== none)!;
  reasons.push(...closedKeys(subject, first));
}

const unnamed = " Jobs that name none of their queue's limits are counted together.";

function closedKeys(subject: ExplainSubject, row: number): Reason[] {
  const { s, queue } = subject;
  const flow = flowOf(s);
  const { keys, uses } = flow;
  const isResumed = s.jobs.hasFlag(row, resumesAttempt);
  const named = s.jobs.hasFlag(row, schedulerFlag) ? flow.usesOf(flow.ticketOf(row)) : [];
  const shared = schedulerOf(queue)?.sharedLimitsOf(row) ?? [];
  const needs = [
    ...named.map((use) => ({ key: uses.key.get(use), cost: uses.cost.get(use), hasRoom: fits(flow, use), why: "" })),
    ...shared.map((limit) => ({
      key: limit.sharedKey,
      cost: 1,
      hasRoom: true,
      why: limit.matches(queue) ? "" : unnamed,
    })),
  ];
  return needs
    .filter(({ key, hasRoom }) => !isOpenFor(keys.state.get(key), isResumed) || !hasRoom)
    .map((need) => {
      const reason = describeClosedKey(subject, need, isResumed);
      return { ...reason, message: reason.message + need.why };
    });
}

function describeClosedKey(
  { s, tenant, nowMs }: ExplainSubject,
  { key: row, cost, hasRoom }: { key: number; cost: number; hasRoom: boolean },
  isResumed: boolean,
): Reason {
  const flow = flowOf(s);
  const { keys, uses } = flow;
  const limit = flow.limitOf(row);
  const { name, namespace } = limit;
  const breaker = limit.breakerOf(row);
  const key = keys.name(row);
  const { concurrency, rate, periodMs } = capacityOf(flow, row);
  const untilMs = opensAtMs(flow, row, nowMs);
  const holders = holdersOf(flow, tenant, row);
  const forKey = key === "" ? "" : ` for key ${quoted(key)}`;
  const reason = {
    code: ReasonCode.limit,
    name,
    key,
    untilMs,
    jobIds: holders.map(({ jobId }) => jobId),
    workers: [...new Set(holders.map(({ workerId }) => workerId))].filter((id) => id !== ""),
  };
  const target = { name, key, namespace: tenant.allNamespaces && namespace !== 0 ? s.namespaceNames[namespace] : "" };

  if (keys.state.get(row) === LimitKeyState.PAUSED) {
    const until = untilMs === undefined ? "until someone resumes it" : `until ${formatTime(keys.timerMs.get(row))}`;
    const message = `Limit ${name} is paused${forKey} ${until}.`;
    const remedy = { action: RemedyAction.RESUME_LIMIT, ...target, pauseId: pauseIdOfKey(flow, row) };
    const pause = pauseOfKey(flow, row);
    return { ...reason, message, detail: "paused", actor: pause?.actor, atMs: pause?.atMs, remedy };
  }
  if (breaker !== undefined && keys.state.get(row) === LimitKeyState.TRIPPED) {
    // The error can be that of a job in any of the limit's queues.
    const error = isInScope(tenant, limit) ? ` The latest error was ${JSON.stringify(textOf(breaker.bytes))}.` : "";
    return {
      ...reason,
      message: `The circuit breaker of limit ${name} has been tripped${forKey} since ${formatTime(breaker.trippedMs)}.${error} The next probe starts at ${formatTime(untilMs!)}.`,
      atMs: breaker.trippedMs,
      detail: "tripped",
      remedy: { action: RemedyAction.PROBE_LIMIT, ...target },
    };
  }
  if (keys.state.get(row) === LimitKeyState.RATE_LIMITED && !isResumed)
    return {
      ...reason,
      message: `Limit ${name} has reached its rate of ${rate} per ${periodMs} ms${forKey}. The next job can start at ${formatTime(untilMs!)}.`,
      detail: "rate_limited",
      limit: rate,
      current: rate,
      remedy: { action: RemedyAction.SET_LIMIT_RATE, ...target, value: Math.min(2 * rate, unitsMax) },
    };
  const used = keys.unitsUsed.get(row);
  if (breaker?.recoveryUnits === concurrency)
    return {
      ...reason,
      message: `Limit ${name} is recovering from an outage${forKey}, and allows ${concurrency} at a time for now. Each job that succeeds raises that.`,
      detail: "recovering",
      limit: concurrency,
      current: used,
      remedy: { action: RemedyAction.RESET_LIMIT, ...target },
    };
  const savingFor = keys.savingFor.get(row);
  let more = "";
  if (cost > 1 && !hasRoom) more = ` This job needs ${cost}.`;
  else if (savingFor !== none && used < concurrency)
    more = ` The rest is being saved for an earlier job that needs ${uses.cost.get(savingFor)}.`;
  const { sentence, atMs } = runningTimes(
    holders.map(({ startedMs }) => startedMs),
    nowMs,
  );
  return {
    ...reason,
    message: `Limit ${name} allows ${concurrency} at a time${forKey}, and ${used} ${used === 1 ? "is" : "are"} in use.${more}${sentence}`,
    atMs,
    detail: "full",
    limit: concurrency,
    current: used,
    remedy: {
      action: RemedyAction.SET_LIMIT_CONCURRENCY,
      ...target,
      value: Math.min(Math.max(2 * concurrency, used + cost), unitsMax),
    },
  };
}

/** Gives the numbers of the job's group, unless the job is waiting for a limit. */
export function explainPosition(subject: ExplainSubject): Reason | undefined {
  const { s, row, queue, name } = subject;
  const scheduler = schedulerOf(queue);
  if (scheduler === undefined || closedKeys(subject, row).length > 0) return undefined;
  const code = ReasonCode.inLine;
  const flow = flowOf(s);
  const { groups } = flow;
  const group = s.jobs.hasFlag(row, schedulerFlag) ? flow.tickets.group.get(flow.ticketOf(row)) : none;
  const key = group === none ? "" : groups.name(group);
  if (key === "")
    return { code, message: `The job is waiting for its turn among ${queue.pending} pending jobs in queue ${name}.` };
  const pending = groups.pending.get(group);
  return {
    code,
    message: `The job is waiting for its turn in queue ${name}. Its group ${quoted(key)} has weight ${groups.weight.get(group)}, with ${pending} pending and ${groups.active.get(group)} running.`,
    key,
    current: pending,
  };
}
