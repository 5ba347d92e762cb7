import type { State } from "../state/state.js";
import type { Queue } from "../tables/queues.js";
import { alert, BudgetNum, budgetsOf, dailyExceeded, dayOf, hasBudgets, spentBy } from "./budgets.js";

/** Adds a cost to all budgets of a job. Each budget writes an event once a day when its limit is reached. */
export function spend(s: State, row: number, queue: Queue, nanos: number): void {
  if (nanos === 0 || !hasBudgets(s)) return;
  const { entities: e } = s;
  const day = dayOf(s.logTimeMs);
  for (const budget of budgetsOf(s, row, queue)) {
    e.setNum(budget, BudgetNum.spent, spentBy(s, budget) + nanos);
    e.setNum(budget, BudgetNum.day, day);
    if (!dailyExceeded(s, budget) || e.num(budget, BudgetNum.alertedDay) === day) continue;
    e.setNum(budget, BudgetNum.alertedDay, day);
    alert(s, row, queue, budget, "daily", spentBy(s, budget), e.num(budget, BudgetNum.daily));
  }
}
