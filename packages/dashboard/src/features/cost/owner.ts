// Works out whether a budget belongs to a namespace or to the whole server.
import { createClient } from "@connectrpc/connect";
import { type Budget, BudgetService } from "@corvo/gen/corvo/v1/budget_pb.js";
import { flag } from "../../api/shell.js";
import { transport } from "../../api/transport.js";

/**
 * Returns how a request and a command name a budget's owner, which is empty for the whole server. `own` is the page's
 * namespace. There are no flags for another namespace, because the page's commands already select one.
 */
export function selectOwner(owner: string, own: string) {
  const fields = { namespace: owner === own ? "" : owner, allNamespaces: owner === "" };
  return { fields, flags: fields.namespace === "" ? flag("all-namespaces", fields.allNamespaces) : undefined };
}

const listBudgets = async () => (await createClient(BudgetService, transport).listBudgets({})).budgets;

/** Asks the server what has become of a budget. */
export async function readBudget({ namespace, scope, target }: Budget): Promise<Budget | undefined> {
  return (await listBudgets()).find(
    (one) => one.namespace === namespace && one.scope === scope && one.target === target,
  );
}

/** Asks the server. A budget of another owner with this target is not replaced: both apply. */
export async function budgetExists(scope: string, target: string, owner: string): Promise<boolean> {
  const budgets = await listBudgets();
  const isSame = (listed: string): boolean =>
    listed === target || (scope === "queue" && `${owner}::${listed}` === target);
  // The server owns the budget that its admin sets for another namespace's queue.
  const owners = scope === "queue" ? [owner, ""] : [owner];
  return budgets.some((budget) => owners.includes(budget.namespace) && budget.scope === scope && isSame(budget.target));
}
