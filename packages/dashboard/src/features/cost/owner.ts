import { createClient } from "@connectrpc/connect";
import { type Budget, BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import type { Session } from "../../api/session.js";
import { transport } from "../../api/transport.js";

/** The namespace that a request must name to mean this budget. Empty: none, it is the user's own. */
export function namespaceToName(budget: Budget | undefined, { owner }: Session): string {
  return budget === undefined || budget.namespace === owner ? "" : budget.namespace;
}

const listBudgets = async () => (await createClient(BudgetService, transport).listBudgets({})).budgets;

/** Asks the server what has become of a budget. */
export async function readBudget({ namespace, scope, target }: Budget): Promise<Budget | undefined> {
  return (await listBudgets()).find(
    (one) => one.namespace === namespace && one.scope === scope && one.target === target,
  );
}

/** Asks the server. A budget of another owner with this target is not replaced: both apply. */
export async function budgetExists(scope: string, target: string, { owner }: Session): Promise<boolean> {
  const budgets = await listBudgets();
  const isSame = (listed: string): boolean =>
    listed === target || (scope === "queue" && `${owner}::${listed}` === target);
  return budgets.some((budget) => budget.namespace === owner && budget.scope === scope && isSame(budget.target));
}
