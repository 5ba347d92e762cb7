// Finds the jobs that budgets hold.
import type { Budget } from "@corvo/gen/corvo/v1/budget_pb.js";
import { jobsWhere } from "../../words/addresses.js";
import { inQuotes } from "../../words/conditions.js";

const heldByBudgets = "state:held hold:budget,job_budget,reservation";

export const allHeldJobs = jobsWhere(heldByBudgets);

/** Returns the address of the held jobs in a budget's queue, with its tag, or in its namespace. */
export function heldJobsOf({ scope, target, namespace }: Budget, ownNamespace: string): string {
  const conditions = [heldByBudgets];
  const tag = /^([^:=\s"]+)[:=](.*)$/s.exec(target);
  if (scope === "queue") conditions.push(`queue:${inQuotes(target)}`);
  if (scope === "tag" && tag !== null) conditions.push(`tag.${tag[1]}:${inQuotes(tag[2])}`);
  // Only the server's admin sees the budgets of other namespaces, and to that admin their queues have a prefix.
  if (scope !== "queue" && namespace !== "" && namespace !== ownNamespace) conditions.push(`queue:${namespace}::*`);
  return jobsWhere(conditions.join(" "));
}
