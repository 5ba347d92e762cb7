import type { BudgetRecord } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";
import { Counter, Gauge, type Registry } from "prom-client";
import type { ReplicaAccess } from "../shards/interfaces.js";

/** Maximum number of budgets with their own metrics, so that a scrape stays small. */
const budgetLabelsMax = 500;

/** Budgets of the whole server have no namespace. */
function labelsOf({ scope, target, namespace }: BudgetRecord): Record<string, string> {
  return namespace === "" ? { scope, target } : { scope, target, namespace };
}

/** Metrics of agent jobs and costs. Values are read when metrics are scraped. */
export function moneyMetrics(registry: Registry, { engine }: ReplicaAccess, clock: Clock): void {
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
  counter("corvo_agent_iterations_continued_total", "Iterations of agent jobs that were followed by another one.", () =>
    engine.eventsOf("continued"),
  );
  counter("corvo_jobs_revised_total", "Held jobs that were returned with a revision.", () =>
    engine.eventsOf("revised"),
  );
  counter("corvo_budget_exceeded_total", "Number of times that a budget was exhausted.", () =>
    engine.eventsOf("budget_exceeded"),
  );
  new Gauge({
    name: "corvo_budget_held_jobs",
    help: "Jobs held by budgets.",
    registers: [registry],
    collect() {
      this.set(engine.heldForBudgets);
    },
  });
  new Gauge({
    name: "corvo_budget_spent_usd",
    help: "Costs of the current UTC day in USD, by budget.",
    labelNames: ["scope", "target", "namespace"],
    registers: [registry],
    collect() {
      this.reset();
      for (const budget of engine.budgets(clock.nowMs()).slice(0, budgetLabelsMax))
        this.set(labelsOf(budget), budget.spentUsd);
    },
  });
  new Gauge({
    name: "corvo_budget_daily_limit_usd",
    help: "Daily limit in USD, by budget.",
    labelNames: ["scope", "target", "namespace"],
    registers: [registry],
    collect() {
      this.reset();
      for (const budget of engine.budgets(clock.nowMs()).slice(0, budgetLabelsMax)) {
        if (budget.dailyUsd !== undefined) this.set(labelsOf(budget), budget.dailyUsd);
      }
    },
  });
}
