import type { Worker } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { ExplainReasonCode as Code } from "@corvo/gen/corvo/v1/explain_pb.js";
import type { Queue } from "@corvo/gen/corvo/v1/queue_pb.js";
import type { StateName } from "../components/data.js";
import type { IconName } from "../components/icon.js";
import { age, count, duration, rate } from "./numbers.js";
import { msOf } from "./time.js";
import { reasonText } from "./why.js";

/** How a queue does, in words. */
export interface QueueStatus {
  text: string;
  icon?: IconName;
  tone?: StateName;
  /** 0: fine. Worse queues have higher numbers. */
  rank: number;
  /** An operator should do something. */
  needsYou: boolean;
}

/** A queue whose next job has waited for less keeps up, whatever its numbers say. */
const shortWaitMs = 10_000;
const longWaitMs = 60_000;

export function queueStatus(queue: Queue, nowMs: number): QueueStatus {
  const { paused, pending, active, held, why } = queue;
  const reason = why === undefined ? "" : reasonText(why, nowMs);
  const waitedMs = nowMs - (msOf(queue.oldestPendingAt) ?? nowMs);
  if (paused) {
    const text = why?.code === Code.QUEUE_PAUSED ? reason.replace(/^queue /, "") : "paused";
    return { text, icon: "pause", tone: "pending", rank: pending > 0n ? 3 : 1, needsYou: false };
  }
  if (pending > 0n && why?.code === Code.NO_WORKER)
    return { text: reason, icon: "blocked", tone: "blocked", rank: 5, needsYou: true };
  const growth = queue.inPerSecond - queue.outPerSecond;
  const grows = growth > Math.max(0.2, queue.inPerSecond / 20);
  const limits = why?.code === Code.CONCURRENCY_LIMIT || why?.code === Code.THROTTLED ? reason : "";
  if (pending > 0n && waitedMs > shortWaitMs && grows) {
    const text = `grows by ${rate(growth)}/s${limits && `, ${limits}`}`;
    return { text, icon: "up", tone: "dead", rank: 4, needsYou: waitedMs > longWaitMs };
  }
  if (pending > 0n && limits !== "") return { text: limits, icon: "up", tone: "held", rank: 3, needsYou: false };
  const isStuck = waitedMs > shortWaitMs && queue.outPerSecond === 0;
  if (pending > 0n && (isStuck || waitedMs > longWaitMs))
    return { text: `waits ${age(waitedMs)}`, icon: "up", tone: "held", rank: 3, needsYou: waitedMs > longWaitMs };
  if (held > 0n) return { text: `${count(held, "job")} held`, icon: "held", tone: "held", rank: 2, needsYou: false };
  const isIdle = pending + active === 0n && queue.inPerSecond + queue.outPerSecond === 0;
  return { text: isIdle ? "idle" : "keeps up", rank: 0, needsYou: false };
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
 * What another limit on running jobs would change, if the workers have slots for it. Undefined: this limit does not hold the queue
 * back.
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
      ? `The jobs that wait now are done in about ${duration((Number(pending) / net) * 1000)}.`
      : "Even then, more jobs arrive.";
  return `About ${rate(next)} a second instead of ${rate(outPerSecond)}. ${then}`;
}

/** Compares the jobs that are completed per second with those that are enqueued. */
export function paceText(completed: number, enqueued: number): string {
  const difference = Math.abs(completed - enqueued);
  // Low rates are compared by their share, so that 0 is not as many as 0.4.
  if (difference <= Math.min(0.5, Math.max(completed, enqueued) / 5)) return "as many as enqueued";
  return `${rate(difference)} ${completed < enqueued ? "fewer" : "more"} than enqueued`;
}
