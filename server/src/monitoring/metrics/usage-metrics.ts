// Registers the metrics of AI agent jobs and their spending budgets. The values are read when the metrics are scraped.

import type { BudgetRecord, Reads } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";
import { Counter, Gauge, type Registry } from "prom-client";
import { sumOver } from "../../shards/shard.js";

/** At most this many budgets have their own series, so that a scrape stays small. */
const budgetLabelsMax = 500;

/** Returns a budget's labels. A server-wide budget has no `namespace` label. */
function labelsOf({ scope, target, namespace }: BudgetRecord): Record<string, string> {
  return namespace === "" ? { scope, target } : { scope, target, namespace };
}

/**
 * Registers the metrics of AI agent jobs and spending budgets. The counters include only what happens after this call,
 * so replaying the Raft log at startup does not inflate them.
 */
export function moneyMetrics(registry: Registry, engines: readonly Reads[], clock: Clock): void {
  const eventsOf = (type: Parameters<Reads["eventsOf"]>[0]): number => sumOver(engines, (one) => one.eventsOf(type));
  const budgets = () => engines.flatMap((engine) => engine.budgets(clock.nowMs())).slice(0, budgetLabelsMax);
  const counter = (name: string, help: string, read: () => number): void => {
    const before = read();
    const made = new Counter({
      name,
      help,
      registers: [registry],
      collect() {
        this.reset();
        this.inc(Math.max(0, read() - before));
      },
    });
    void made;
  };
  counter(
    "corvo_agent_iterations_continued_total",
    "Agent job iterations that asked to continue with another iteration.",
    () => eventsOf("continued"),
  );
  counter("corvo_jobs_revised_total", "Held jobs that a reviewer sent back for revision.", () => eventsOf("revised"));
  counter("corvo_budget_exceeded_total", "Number of times that a budget was exhausted.", () =>
    eventsOf("budget_exceeded"),
  );
  new Gauge({
    name: "corvo_budget_held_jobs",
    help: "Number of jobs that are held because a budget is exhausted.",
    registers: [registry],
    collect() {
      this.set(sumOver(engines, (engine) => engine.heldForBudgets));
    },
  });
  new Gauge({
    name: "corvo_budget_spent_usd",
    help: "Amount spent so far in the current UTC day, in US dollars, by budget.",
    labelNames: ["scope", "target", "namespace"],
    registers: [registry],
    collect() {
      this.reset();
      for (const budget of budgets()) this.set(labelsOf(budget), budget.spentUsd);
    },
  });
  new Gauge({
    name: "corvo_budget_daily_limit_usd",
    help: "Daily spending limit in US dollars, by budget.",
    labelNames: ["scope", "target", "namespace"],
    registers: [registry],
    collect() {
      this.reset();
      for (const budget of budgets()) {
        if (budget.dailyUsd !== undefined) this.set(labelsOf(budget), budget.dailyUsd);
      }
    },
  });
}
