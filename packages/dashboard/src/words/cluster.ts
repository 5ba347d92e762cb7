import type { GetClusterStatusResponse } from "@corvo/gen/corvo/v1/cluster_pb.js";

const namespacesShown = 8;

/** Lists a shard's namespaces, of which there can be thousands. */
export function namespaceList(names: readonly string[]): string {
  const more = names.length - namespacesShown;
  return `${names.slice(0, namespacesShown).join(", ") || "none yet"}${more > 0 ? ` and ${more} more` : ""}`;
}

/** Is the cluster fine, and can it lose a node? */
export function clusterAnswer({ status, nodes, leaderId, groups }: GetClusterStatusResponse): {
  first: string;
  more: string;
} {
  const voters = nodes.filter((node) => node.voter);
  const heard = voters.filter((node) => node.reachable || node.self);
  const silent = nodes.filter((node) => !node.reachable && !node.self).map(({ id }) => id);
  const spare = heard.length - (Math.floor(voters.length / 2) + 1);
  const leaderless = groups.filter((shard) => shard.leaderId === "").map(({ shard }) => shard);
  if (leaderId !== "" && leaderless.length > 0)
    return {
      first: `There is no leader for shard ${leaderless.join(", ")}.`,
      more: "The namespaces there accept no changes until a leader is elected.",
    };
  if (status === "no_leader" || leaderId === "")
    return { first: "There is no leader.", more: "You can read. Changes are refused until the election ends." };
  if (status === "read_only")
    return {
      first: "New jobs are refused.",
      more: "The disk or the memory for jobs is full. Jobs can be completed and deleted.",
    };
  if (voters.length <= 1)
    return { first: "One node serves.", more: "It has no copy: back it up, or let two more nodes join." };
  if (silent.length > 0)
    return {
      first: `${silent.join(", ")} ${silent.length === 1 ? "does" : "do"} not answer.`,
      more: spare > 0 ? `Writes go on. ${spare} more may fail.` : "Writes go on. Losing another node would stop them.",
    };
  return {
    first: `All ${nodes.length} nodes serve.`,
    more: `${spare} may fail without a loss.`,
  };
}
