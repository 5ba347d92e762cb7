// Describes the cluster's state in words.
import type { GetClusterStatusResponse } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { count } from "./numbers.js";

const namespacesShown = 8;

/** Lists a shard's namespaces, of which there can be thousands. */
export function namespaceList(names: readonly string[]): string {
  const more = names.length - namespacesShown;
  return `${names.slice(0, namespacesShown).join(", ") || "none yet"}${more > 0 ? ` and ${more} more` : ""}`;
}

/** Summarizes the cluster's health and how many failures it tolerates. */
export function clusterSummary({ status, nodes, leaderId, groups }: GetClusterStatusResponse): {
  first: string;
  more: string;
} {
  const voters = nodes.filter((node) => node.voter);
  const reachable = voters.filter((node) => node.reachable || node.self);
  const silent = nodes.filter((node) => !node.reachable && !node.self).map(({ id }) => id);
  const spare = reachable.length - (Math.floor(voters.length / 2) + 1);
  const leaderless = groups.filter((shard) => shard.leaderId === "").map(({ shard }) => shard);
  if (leaderId !== "" && leaderless.length > 0)
    return {
      first: `There is no leader for shard ${leaderless.join(", ")}.`,
      more: "Changes to its namespaces are rejected until a leader is elected.",
    };
  if (status === "no_leader" || leaderId === "")
    return {
      first: "There is no leader.",
      more: "You can view data, but changes are rejected until a leader is elected.",
    };
  if (status === "frozen")
    return {
      first: "This server is read-only.",
      more: "It was started with --inspect, or another server has taken its place.",
    };
  if (status === "read_only")
    return {
      first: "New jobs are being rejected.",
      more: "The server is out of disk space or memory. Existing jobs can still be completed or deleted.",
    };
  if (voters.length <= 1)
    return {
      first: "Running as a single node.",
      more: "Data is not replicated, so take backups or add two more nodes.",
    };
  if (silent.length > 0)
    return {
      first: `${silent.join(", ")} ${silent.length === 1 ? "is" : "are"} unreachable.`,
      more:
        spare > 0
          ? `Writes still work, and the cluster tolerates ${count(spare, "more failure")}.`
          : "Writes still work, but one more node failure would stop them.",
    };
  const troubled = nodes.filter(
    ({ archive, diskForecast }) => archive?.damagedRecords || archive?.lostRecords || diskForecast?.fullAt,
  );
  return {
    first:
      troubled.length > 0
        ? `Check the disk of ${troubled.map(({ id }) => id).join(", ")}.`
        : `All ${nodes.length} nodes are healthy.`,
    more: `The cluster tolerates ${count(spare, "node failure")}.`,
  };
}
