// Describes the cluster's state in words.
import type { GetClusterStatusResponse } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { type Condition, ConditionSeverity } from "@corvo/gen/corvo/v1/condition_pb.js";
import { count } from "./numbers.js";

const namespacesShown = 8;

/** Lists a shard's namespaces, of which there can be thousands. */
export function namespaceList(names: readonly string[]): string {
  const more = names.length - namespacesShown;
  return `${names.slice(0, namespacesShown).join(", ") || "none yet"}${more > 0 ? ` and ${more} more` : ""}`;
}

/** Turns the message or the remedy of a condition into a sentence. */
export const sentence = (text: string): string =>
  text && `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;

export const needsAttention = ({ severity }: Condition): boolean => severity > ConditionSeverity.NOTICE;

export const problemsText = (problems: number): string =>
  problems === 0 ? "Nothing needs attention." : `${count(problems, "problem needs", "problems need")} attention.`;

/** Says how many node failures the cluster tolerates. */
export function toleranceText({ nodes }: GetClusterStatusResponse): string {
  const voters = nodes.filter(({ voter }) => voter);
  if (voters.length <= 1) return "Running as a single node, so the data is not replicated.";
  const spare = voters.filter(({ reachable }) => reachable).length - (Math.floor(voters.length / 2) + 1);
  if (spare < 0) return "";
  return spare === 0
    ? "One more node failure would stop all writes."
    : `The cluster tolerates ${count(spare, "node failure")}.`;
}
