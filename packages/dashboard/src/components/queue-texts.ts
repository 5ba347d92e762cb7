// Rates and describes the health of queues.
import { create } from "@bufbuild/protobuf";
import type { Worker } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { ExplainReasonCode as Code } from "@corvo/gen/corvo/v1/explain_pb.js";
import { type Attention, AttentionSchema } from "@corvo/gen/corvo/v1/live_pb.js";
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
  /** An operator should do something. */
  needsAttention: boolean;
}

/** A queue counts as healthy while its oldest job has waited less than this. */
const shortWaitMs = 10_000;
const longWaitMs = 60_000;

/** The reasons for which jobs wait because someone has set a limit. */
const limitCodes: readonly Code[] = [Code.CONCURRENCY_LIMIT, Code.THROTTLED, Code.LIMIT];

/** Rates a queue's health. A queue that appears in `alerts`, the server's list of problems, is never rated healthy. */
export function queueStatus(queue: Queue, nowMs: number, alerts: readonly Attention[] = []): QueueStatus {
  const own = statusFromNumbers(queue, nowMs);
  const alert = alerts.find(({ kind, name }) => name === queue.name && Object.hasOwn(alertStatus, kind));
  if (alert === undefined) return own;
  const status = alertStatus[alert.kind](alert);
  if (own.rank >= status.rank) return { ...own, needsAttention: true };
  // Operators often pause a queue because of an alert, so the alert must not hide the pause.
  return { ...status, text: queue.paused ? `paused, ${status.text}` : status.text, needsAttention: true };
}

const alertStatus: Readonly<Record<string, (alert: Attention) => Omit<QueueStatus, "needsAttention">>> = {
  no_worker: () => ({ text: "no workers", icon: "blocked", tone: "blocked", rank: 6 }),
  parked: ({ jobs }) => ({ text: `${count(jobs, "workflow")} parked`, icon: "parked", tone: "parked", rank: 5 }),
  dying: ({ jobs }) => ({ text: `${count(jobs, "job")} died recently`, icon: "dead", tone: "dead", rank: 5 }),
  growing: () => ({ text: "backlog is growing", icon: "up", tone: "dead", rank: 4 }),
  budget: () => ({ text: "over budget", icon: "cost", tone: "held", rank: 4 }),
};

function statusFromNumbers(queue: Queue, nowMs: number): QueueStatus {
  const { paused, pending, active, held, retrying, why } = queue;
  const reason = why === undefined ? "" : reasonText(why, nowMs);
  const waitedMs = nowMs - (msOf(queue.oldestPendingAt) ?? nowMs);
  const isLate = waitedMs > longWaitMs;
  if (paused) {
    const text = why?.code === Code.QUEUE_PAUSED ? reason.replace(/^queue /, "") : "paused";
    return { text, icon: "pause", tone: "pending", rank: pending > 0n ? 3 : 1, needsAttention: false };
  }
  // Jobs that wait for dependencies count as pending, but are never the oldest pending job.
  if (pending > 0n && queue.oldestPendingAt === undefined)
    return {
      text: `${count(pending, "job")} blocked`,
      icon: "blocked",
      tone: "blocked",
      rank: 2,
      needsAttention: false,
    };
  if (pending > 0n && why?.code === Code.NO_WORKER)
    return { text: reason, icon: "blocked", tone: "blocked", rank: 6, needsAttention: isLate };
  const growth = queue.inPerSecond - queue.outPerSecond;
  const grows = growth > Math.max(0.2, queue.inPerSecond / 20);
  const limits = why !== undefined && limitCodes.includes(why.code) ? reason : "";
  if (pending > 0n && waitedMs > shortWaitMs && grows) {
    const text = `growing by ${rate(growth)}/s${limits && `, ${limits}`}`;
    return { text, icon: "up", tone: "dead", rank: 4, needsAttention: isLate };
  }
  if (pending > 0n && limits !== "") return { text: limits, icon: "up", tone: "held", rank: 3, needsAttention: false };
  const isStuck = waitedMs > shortWaitMs && queue.outPerSecond === 0;
  if (pending > 0n && (isStuck || isLate))
    return { text: `jobs waiting for ${age(waitedMs)}`, icon: "up", tone: "held", rank: 3, needsAttention: isLate };
  if (held > 0n)
    return { text: `${count(held, "job")} held`, icon: "held", tone: "held", rank: 2, needsAttention: false };
  const isIdle = pending + active === 0n && queue.inPerSecond + queue.outPerSecond === 0;
  if (isIdle && retrying > 0n)
    return {
      text: `${count(retrying, "job")} retrying`,
      icon: "retrying",
      tone: "retrying",
      rank: 1,
      needsAttention: false,
    };
  if (isIdle && queue.waiting + queue.rollingBack > 0n)
    return { text: "workflows in progress", rank: 0, needsAttention: false };
  return { text: isIdle ? "idle" : "healthy", rank: 0, needsAttention: false };
}

/** The server's alerts, plus one for each other queue whose status needs attention, so that a page cannot contradict itself. */
export function allAlerts(alerts: readonly Attention[], queues: readonly Queue[], nowMs: number): Attention[] {
  const named = new Set(alerts.map(({ name }) => name));
  const more = queues.flatMap((queue) => {
    const { text, needsAttention } = statusFromNumbers(queue, nowMs);
    return needsAttention && !named.has(queue.name)
      ? create(AttentionSchema, { kind: "backlog", name: queue.name, message: text })
      : [];
  });
  return [...alerts, ...more];
}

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
