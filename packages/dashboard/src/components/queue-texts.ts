// Rates and describes the health of queues.
import type { Worker } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { type Condition, ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { ExplainReasonCode as Code } from "@corvo/gen/corvo/v1/explain_pb.js";
import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import { age, count, duration, rate } from "../words/numbers.js";
import type { StateName } from "../words/states.js";
import { msOf } from "../words/time.js";
import { reasonText } from "../words/why.js";
import type { IconName } from "./icon.js";

/** A queue's health, as the Status column shows it. */
export interface QueueStatus {
  text: string;
  icon?: IconName;
  tone?: StateName;
  /** The severity. A healthy queue has 0, and worse queues have higher numbers. */
  rank: number;
  /** The server has a condition for the queue. */
  needsAttention: boolean;
}

/** A queue counts as healthy while its oldest job has waited less than this. */
const shortWaitMs = 10_000;
const longWaitMs = 60_000;

/** The reasons for which jobs wait because someone has set a limit. */
const limitCodes: readonly Code[] = [Code.CONCURRENCY_LIMIT, Code.THROTTLED, Code.LIMIT];

type Label = Omit<QueueStatus, "needsAttention">;

/** Describes a queue's state. A queue for which the server has a condition is never called healthy. */
export function queueStatus(queue: Queue, nowMs: number, conditions: readonly Condition[] = []): QueueStatus {
  const own = statusFromNumbers(queue, nowMs);
  const condition = conditions.find(({ area, subject }) => subject === queue.name && queueAreas.includes(area));
  if (condition === undefined) return { ...own, needsAttention: false };
  const status = labels[condition.kind]?.(condition) ?? {
    text: "needs attention",
    icon: "warn",
    tone: "held",
    rank: 3,
  };
  if (own.rank >= status.rank) return { ...own, needsAttention: true };
  // Operators often pause a queue because of a condition, so the condition must not hide the pause.
  return { ...status, text: queue.paused ? `${own.text}; ${status.text}` : status.text, needsAttention: true };
}

const queueAreas = ["queues", "workers", "budgets"];

/** Labels that fit into a table's column. */
const labels: Partial<Record<Kind, (condition: Condition) => Label>> = {
  [Kind.NO_WORKER]: () => ({ text: "no workers", icon: "blocked", tone: "blocked", rank: 6 }),
  [Kind.WORKERS_CRASHING]: () => ({ text: "workers are crashing", icon: "dead", tone: "dead", rank: 5 }),
  [Kind.PARKED]: ({ jobs }) => ({ text: `${count(jobs, "workflow")} parked`, icon: "parked", tone: "parked", rank: 5 }),
  [Kind.DYING]: ({ jobs }) => ({ text: `${count(jobs, "job")} still dead`, icon: "dead", tone: "dead", rank: 5 }),
  [Kind.GROWING]: () => ({ text: "backlog is growing", icon: "up", tone: "dead", rank: 4 }),
  [Kind.BUDGET_EXCEEDED]: () => ({ text: "over budget", icon: "cost", tone: "held", rank: 4 }),
};

/** Says who has paused a queue, when, and with which note. */
export const pauseText = ({ why }: Queue, nowMs: number): string =>
  why?.code === Code.QUEUE_PAUSED ? reasonText(why, nowMs).replace(/^queue /, "") : "paused";

function statusFromNumbers(queue: Queue, nowMs: number): Label {
  const { paused, pending, active, held, retrying, why } = queue;
  const reason = why === undefined ? "" : reasonText(why, nowMs);
  const waitedMs = nowMs - (msOf(queue.oldestPendingAt) ?? nowMs);
  const isLate = waitedMs > longWaitMs;
  if (paused) {
    return { text: pauseText(queue, nowMs), icon: "pause", tone: "pending", rank: pending > 0n ? 3 : 1 };
  }
  // Jobs that wait for dependencies count as pending, but are never the oldest pending job.
  if (pending > 0n && queue.oldestPendingAt === undefined)
    return { text: `${count(pending, "job")} blocked`, icon: "blocked", tone: "blocked", rank: 2 };
  // The server decides whether this is a problem. It is none for a temporary queue, for example.
  if (pending > 0n && why?.code === Code.NO_WORKER) return { text: reason, icon: "blocked", tone: "blocked", rank: 1 };
  if (pending > 0n && why !== undefined && limitCodes.includes(why.code))
    return { text: reason, icon: "up", tone: "held", rank: 3 };
  const isStuck = waitedMs > shortWaitMs && queue.outPerSecond === 0;
  if (pending > 0n && (isStuck || isLate))
    return { text: `jobs waiting for ${age(waitedMs)}`, icon: "up", tone: "held", rank: 3 };
  if (held > 0n) return { text: `${count(held, "job")} held`, icon: "held", tone: "held", rank: 2 };
  const isIdle = pending + active === 0n && queue.inPerSecond + queue.outPerSecond === 0;
  if (isIdle && retrying > 0n)
    return { text: `${count(retrying, "job")} retrying`, icon: "retrying", tone: "retrying", rank: 1 };
  if (isIdle && queue.waiting + queue.rollingBack > 0n) return { text: "workflows in progress", rank: 0 };
  return { text: isIdle ? "idle" : "healthy", rank: 0 };
}

/** Several hosts can use the same worker ID. */
export const workerKey = ({ id, hostname }: Worker): string => (hostname === "" ? id : `${id} on ${hostname}`);

/** A worker names its queues as a JSON array. */
export function queuesOf({ queues }: Worker): readonly string[] {
  try {
    const names: unknown = JSON.parse(queues || "[]");
    return Array.isArray(names) ? names.map(String) : [];
  } catch {
    return [];
  }
}

/**
 * Estimates the effect of a new concurrency limit, assuming that workers have free slots. Returns undefined if the
 * current limit is not the bottleneck.
 */
export function limitEffect(
  { active, maxConcurrency, outPerSecond, inPerSecond, pending }: Queue,
  max: number,
): string | undefined {
  const binds = maxConcurrency > 0 && Number(active) >= maxConcurrency && outPerSecond > 0;
  if (!binds || max === 0 || max === maxConcurrency) return undefined;
  const next = (outPerSecond / maxConcurrency) * max;
  const net = next - inPerSecond;
  const then =
    net > 0
      ? `The backlog would clear in about ${duration((Number(pending) / net) * 1000)}.`
      : "The backlog would still grow.";
  return `About ${rate(next)} jobs per second instead of ${rate(outPerSecond)}. ${then}`;
}

/** Compares the jobs that are completed per second with those that are enqueued. */
export function paceText(completed: number, enqueued: number, pending: bigint): string {
  // The rates also differ if jobs are delayed, cancelled or still running.
  if (pending === 0n) return "no backlog";
  const difference = Math.abs(completed - enqueued);
  // Low rates are compared by their share, so that 0 is not as many as 0.4.
  if (difference <= Math.min(0.5, Math.max(completed, enqueued) / 5)) return "keeping up";
  return `${completed < enqueued ? "falling behind" : "catching up"} by ${rate(difference)}/s`;
}
