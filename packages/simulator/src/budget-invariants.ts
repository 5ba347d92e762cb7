// Checks from commands and responses alone that no job is leased while its daily budget is used up.

import type { JobHistory } from "./job-history.js";
import type { Command, Grant, UsageReport } from "./model/command.js";

export class BudgetInvariants {
  readonly #reports: { atMs: number; queue: string; nanos: number }[] = [];
  readonly #budgets: {
    scope: string;
    target: string;
    of?: string;
    daily: number;
    alerts: boolean;
    reports: { atMs: number; nanos: number }[];
  }[] = [];

  /** Records reported usage. A budget counts it from 00:00 UTC, and a tag's budget only from its creation. */
  reported(job: JobHistory, usage: UsageReport | undefined, nowMs: number): void {
    const nanos = usage && usage.costUsd > 0 ? Math.round(usage.costUsd * 1e9) : 0;
    if (nanos === 0) return;
    this.#reports.push({ atMs: nowMs, queue: job.queue, nanos });
    for (const budget of this.#budgets.filter(({ of }) => isOf(job.queue, of)))
      if (budget.scope === "tag" && hasTag(job.tags, budget.target)) budget.reports.push({ atMs: nowMs, nanos });
  }

  changed(command: Extract<Command, { verb: "setBudget" | "deleteBudget" }>): void {
    const target = command.scope === "global" ? "*" : command.target;
    const old = this.#budgets.find(
      ({ scope, target: other, of }) => scope === command.scope && other === target && of === command.of,
    );
    if (old) this.#budgets.splice(this.#budgets.indexOf(old), 1);
    if (command.verb === "deleteBudget") return;
    const kept = command.removeDailyUsd ? Infinity : (old?.daily ?? Infinity);
    const daily = command.dailyUsd === undefined ? kept : Math.round(command.dailyUsd * 1e9);
    this.#budgets.push({
      scope: command.scope,
      target,
      of: command.of,
      daily,
      alerts: command.onExceed === "" ? old?.alerts === true : command.onExceed === "alert_only",
      reports: old?.reports ?? [],
    });
  }

  /** Checks that a leased job's daily budgets are not used up, unless a person approved the job. */
  granted({ jobId, queue }: Grant, job: JobHistory, nowMs: number): void {
    if (job.approved) return;
    const fromMs = Math.floor(nowMs / 86_400_000) * 86_400_000;
    for (const budget of this.#budgets.filter(({ of }) => isOf(queue, of))) {
      const { scope, target, of, daily } = budget;
      if (budget.alerts || (scope === "queue" && target !== queue) || (scope === "tag" && !hasTag(job.tags, target)))
        continue;
      const all: { atMs: number; nanos: number }[] =
        scope === "tag"
          ? budget.reports
          : this.#reports.filter((one) => (scope === "global" ? isOf(one.queue, of) : one.queue === queue));
      const spent = all.filter((one) => one.atMs >= fromMs).reduce((sum, one) => sum + one.nanos, 0);
      assert(
        spent < daily,
        `P6: ${jobId} of ${queue} was leased when ${spent} of ${daily} had been spent for ${scope} ${target}`,
      );
    }
  }
}

/** Reports whether a queue belongs to the namespace `of`. Without a namespace, every queue does. */
function isOf(queue: string, of: string | undefined): boolean {
  return of === undefined || of === (queue.includes("::") ? queue.split("::")[0] : "default");
}

function hasTag(tags: string, target: string): boolean {
  const [key, value] = target.split(/[:=]/);
  return tags !== "" && (JSON.parse(tags) as Record<string, unknown>)[key] === value;
}

function assert(holds: boolean, breach: string): asserts holds {
  if (!holds) throw new Error(breach);
}
