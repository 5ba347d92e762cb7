// A condition is a problem that lasts for a while, such as a node that is down or a full disk. The other files in this
// folder detect which conditions hold right now. This file logs one line when a condition starts and another when it is
// over. It also limits the logging when a condition comes and goes, or affects thousands of queues.

import type { Log } from "../../util/log.js";
import { durationText } from "../../util/times.js";

type Facts = Record<string, unknown>;

export interface Condition {
  /**
   * The message that is logged when the problem starts. It also serves as the key for this kind of problem, so it must
   * not contain names or numbers.
   */
  starts: string;
  /** The message that is logged when the condition is over, at the level `info`. */
  ends: string;
  level: "warn" | "error";
  /**
   * What the problem concerns, such as `{ node: "node-2" }`. These fields are logged when the problem starts and when
   * it ends. The same problem is tracked separately for each subject.
   */
  subject?: Record<string, string>;
  /** Extra fields for the log line that reports the problem, including a `hint` or a link to the `runbook`. */
  facts: Facts;
  /** Returns extra fields for the log line that says the problem is over. */
  endFacts?: () => Facts;
  /**
   * How long the condition must hold continuously before it is logged. If this value changes while the condition holds,
   * the largest value applies. The default is 0.
   */
  delayMs?: number;
  /** How long the problem had already lasted when it was noticed. The default is 0. */
  ageMs?: number;
  /**
   * How long the condition must be absent before it counts as over. Use this for problems that show up as repeated
   * events, such as rejected requests. The default is 0.
   */
  quietMs?: number;
  /**
   * Returns the reason why this node can no longer check the condition, such as not being the leader any more. Returns
   * undefined while the node can check it.
   */
  whyUnknown?: () => string | undefined;
}

interface Tracked {
  condition: Condition;
  noticedMs: number;
  sinceMs: number;
  /** The time of the first check at which the condition no longer held. It is undefined while the condition holds. */
  goneMs?: number;
  isLogged: boolean;
  isFlapping: boolean;
}

/**
 * A condition that comes back within this time after it ended is flapping. A flapping condition counts as over only
 * after it has been absent for this long.
 */
const flappingMs = 60_000;
/**
 * The maximum number of problems of the same kind that are tracked at once. For example, a problem that affects
 * thousands of queues is logged for only this many of them.
 */
const subjectsMax = 20;

/** Tracks the node's current problems, such as low disk space, and logs when each one starts and ends. */
export class ConditionLog {
  private readonly tracked = new Map<string, Tracked>();
  /**
   * The time at which each recently ended condition was logged as over. This is used to detect a condition that keeps
   * coming back. Each entry is dropped after `flappingMs`.
   */
  private readonly endedMs = new Map<string, number>();

  constructor(private readonly log: Log) {}

  /**
   * Logs the conditions that have started or ended. Call this regularly, with all conditions that currently hold in
   * `present`. `nowMs` is monotonic time.
   */
  update(present: readonly Condition[], nowMs: number): void {
    for (const [key, atMs] of this.endedMs) if (nowMs - atMs > flappingMs) this.endedMs.delete(key);
    const holding = this.limited(present);
    for (const [key, one] of this.tracked) if (!holding.has(key)) this.absent(key, one, nowMs);
    for (const [key, condition] of holding) this.holds(key, condition, nowMs);
  }

  /**
   * Returns the conditions by their keys. If more than `subjectsMax` conditions are of the same kind, the extra ones
   * are replaced by a single "too many problems" condition.
   */
  private limited(present: readonly Condition[]): Map<string, Condition> {
    const counts = new Map<string, number>();
    const count = ({ starts }: Condition) => counts.set(starts, (counts.get(starts) ?? 0) + 1);
    for (const { condition } of this.tracked.values()) count(condition);
    const holding = new Map<string, Condition>();
    for (const found of present) {
      const isNew = !this.tracked.has(keyOf(found)) && !holding.has(keyOf(found));
      const condition = isNew && (counts.get(found.starts) ?? 0) >= subjectsMax ? overflowOf(found) : found;
      if (isNew) count(found);
      holding.set(keyOf(condition), condition);
    }
    return holding;
  }

  private holds(key: string, condition: Condition, nowMs: number): void {
    const { starts, level, subject, facts, ageMs = 0 } = condition;
    const delayMs = Math.max(condition.delayMs ?? 0, this.tracked.get(key)?.condition.delayMs ?? 0);
    const isFlapping = this.endedMs.has(key);
    const known = this.tracked.get(key) ?? { noticedMs: nowMs, sinceMs: nowMs - ageMs, isLogged: false, isFlapping };
    const isDue = !known.isLogged && nowMs - known.noticedMs >= delayMs;
    this.tracked.set(key, {
      ...known,
      condition: { ...condition, delayMs },
      goneMs: undefined,
      isLogged: known.isLogged || isDue,
    });
    if (isDue) this.log[level](starts, { ...subject, ...facts });
  }

  private absent(key: string, one: Tracked, nowMs: number): void {
    if (!one.isLogged) return void this.tracked.delete(key);
    const { starts, ends, subject, endFacts, quietMs = 0, whyUnknown } = one.condition;
    one.goneMs ??= nowMs;
    const reason = whyUnknown?.();
    if (reason === undefined && nowMs - one.goneMs < Math.max(quietMs, one.isFlapping ? flappingMs : 0)) return;
    this.tracked.delete(key);
    this.endedMs.set(key, nowMs);
    const duration = durationText(one.goneMs - one.sinceMs);
    if (reason === undefined) this.log.info(ends, { ...subject, ...endFacts?.(), duration });
    else
      this.log.info("this node can no longer tell whether a problem that it reported still exists", {
        condition: starts,
        ...subject,
        reason,
        duration,
      });
  }
}

const keyOf = ({ starts, subject }: Condition): string => JSON.stringify([starts, subject]);

function overflowOf({ starts, level, delayMs, quietMs }: Condition): Condition {
  return {
    starts: "too many problems of the same kind; further ones are not logged",
    ends: "all problems of this kind are being logged again",
    subject: { condition: starts },
    facts: { limit: subjectsMax, hint: "see the dashboard or the metrics for the full list" },
    ...{ level, delayMs, quietMs },
  };
}
