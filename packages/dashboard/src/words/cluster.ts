import type { GetClusterStatusResponse } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { rate } from "./numbers.js";

/** `Shard 1` and `node-2 leads, 840 events/s` for each shard. None if there is only one. */
export function shardFacts({ groups }: Pick<GetClusterStatusResponse, "groups">): [string, string][] {
  return groups.map(({ shard, leaderId, eventsPerSecond }) => [
    `Shard ${shard}`,
    `${leaderId === "" ? "no leader" : `${leaderId} leads`}, ${rate(eventsPerSecond)} events/s`,
  ]);
}

/** Is the cluster fine, and can it lose a node? */
export function clusterAnswer({ status, nodes, leaderId }: GetClusterStatusResponse): { first: string; more: string } {
  const voters = nodes.filter((node) => node.voter);
  const heard = voters.filter((node) => node.reachable || node.self);
  const silent = nodes.filter((node) => !node.reachable && !node.self).map(({ id }) => id);
  const spare = heard.length - (Math.floor(voters.length / 2) + 1);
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
