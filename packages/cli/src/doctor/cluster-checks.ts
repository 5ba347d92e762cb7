// Checks the cluster and each of its nodes. Everything here works without a leader: the status comes from the node that was
// asked, and the other nodes answer `/healthz` even while they are damaged or cannot start serving.

import type {
  ClusterNode,
  GetClusterStatusResponse,
  SettingDifference,
  ShardStatus,
} from "@corvo/gen/corvo/rest-types.js";
import { Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { byteText, shortDuration } from "../text/format.js";
import { archiveChecks } from "./archive-checks.js";
import { backupChecks } from "./backup-checks.js";
import { diskAdvice, type Finding, fail, freeSpace, ok, warn } from "./finding.js";

/** A node is reported if half of its syncs take longer than this. */
const slowSyncMs = 100;

/** The response of `/healthz`. */
interface Health {
  status?: string;
  reason?: string;
  other_cluster_id?: string;
}

/** `serverNowMs` is the time on the server's clock, to which its forecasts refer. */
export async function clusterChecks(
  session: Session,
  status: GetClusterStatusResponse,
  serverNowMs: number,
): Promise<Finding[]> {
  const { nodes = [], groups = [] } = status;
  const ofNodes = await Promise.all(nodes.map(async (node) => nodeChecks(node, await healthOf(session, node, status))));
  const findings = [leadership(status), ...ofNodes.flat(), ...nodes.flatMap(archiveChecks)];
  if (groups.length > 0 && status.leader_id) findings.push(shards(groups));
  findings.push(...(status.setting_differences ?? []).map(differentSetting));
  findings.push(...nodes.flatMap((node) => certificate(node, session.io.nowMs())));
  findings.push(...nodes.flatMap((node) => diskForecast(node, serverNowMs)));
  findings.push(...backupChecks(nodes));
  if (status.raft_nosync)
    findings.push(
      warn(
        "durability",
        "writes are acknowledged before they reach the disk, so a power failure can lose the most recent ones",
        "restart the server without --durable=false",
      ),
    );
  return findings;
}

function leadership({
  status,
  leader_id: leader,
  node_id: asked,
  live_jobs = 0,
  nodes = [],
}: GetClusterStatusResponse): Finding {
  const voters = nodes.filter(({ voter }) => voter);
  const silent = voters.filter(({ reachable }) => reachable === false).map(({ id }) => id);
  const reached = `${voters.length - silent.length} of ${voters.length} voters`;
  if (!leader) {
    const advice =
      2 * silent.length >= voters.length && silent.length > 0
        ? `there is no majority: bring back ${silent.join(" or ")}, or repair the network between the nodes`
        : "an election takes a few seconds; if no leader appears, check the logs and disks of all nodes";
    const message = `there is no leader, so no jobs are accepted or handed out; ${asked} reaches ${reached}`;
    return fail("cluster", message, advice, "docs/operations/troubleshooting.md#no-leader");
  }
  const facts = `${leader} leads, ${live_jobs.toLocaleString("en-US")} live jobs`;
  if (status === undefined || status === "healthy") return ok("cluster", `healthy, ${facts}`);
  if (status === "frozen")
    return warn(
      "cluster",
      `${asked} is read-only, because it runs with --inspect or has been replaced`,
      "send writes to the live server",
    );
  if (status === "read_only")
    return fail(
      "cluster",
      `new jobs are rejected, because the disk or the memory of ${asked} is full; ${facts}`,
      "workers can still fetch and finish jobs",
      "docs/operations/troubleshooting.md#jobs-are-rejected",
    );
  if (silent.length > 0)
    return warn("cluster", `only ${reached} answer; ${facts}`, "corvo cluster status shows how many more can fail");
  return warn("cluster", `the server is ${status}; ${facts}`, "run corvo doctor again in a moment");
}

/**
 * Returns a node's health, or undefined if it does not respond. That may also mean that its URL does not work from this
 * machine.
 */
async function healthOf(
  { client }: Session,
  node: ClusterNode,
  status: GetClusterStatusResponse,
): Promise<Health | undefined> {
  const url = node.self || node.id === status.node_id ? client.server : node.client_url;
  try {
    return url ? ((await client.probe(url, "/healthz")).body as Health) : undefined;
  } catch (error) {
    if (error instanceof Failure || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function nodeChecks(node: ClusterNode, { status, reason = "", other_cluster_id: other }: Health = {}): Finding[] {
  const { id, role, reachable, disk_free_bytes: freeBytes = 0, disk_bytes: totalBytes } = node;
  const damage = damageOf(id, reason);
  if (damage !== undefined) return [damage];
  if (reachable === false) {
    const [message, advice] =
      status === undefined
        ? [
            `${id} does not answer`,
            `start ${id}. If it does not start, read its log, or run corvo doctor on its machine`,
          ]
        : status === "starting"
          ? [`${id} does not serve yet: ${reason}`, `if this continues, check the log of ${id}`]
          : [`${id} is running, but is cut off from other nodes`, "check the network and the --raft-bind ports"];
    return [fail("node", message, advice, "docs/operations/troubleshooting.md#a-node-is-down")];
  }
  const findings: Finding[] = [];
  if (other)
    findings.push(
      fail(
        "cluster",
        `a node that ${id} has in --join or --discover belongs to another cluster, ${other}`,
        `the log of ${id} has its address; stop the nodes of the wrong cluster, and move their data directories aside`,
        "docs/operations/troubleshooting.md#a-node-belongs-to-another-cluster",
      ),
    );
  if (node.drained)
    findings.push(
      warn(
        "node",
        `${id} is drained, so it leaves the leadership to others`,
        `when its maintenance is over, run corvo cluster undrain ${id}`,
      ),
    );
  const syncMs = Math.round((node.sync_p50_us ?? 0) / 1000);
  if (syncMs > slowSyncMs)
    findings.push(
      warn(
        "disk",
        `${id} has needed about ${syncMs} ms for a disk sync in the last minute`,
        "check its system log, its volume's I/O limits and its CPU load",
        "docs/operations/troubleshooting.md#a-disk-is-slow",
      ),
    );
  if (role === "Rejoining")
    findings.push(
      fail(
        "node",
        `${id} has damaged or lost data, and does not vote until it has copied the leader's${reason && `: ${reason}`}`,
        "keep the other nodes running until the copy is complete, and check this node's disk",
        "docs/operations/troubleshooting.md#a-node-is-damaged",
      ),
    );
  if (status === "read_only" && reason.includes("memory"))
    findings.push(
      fail(
        "memory",
        `${id}: ${reason}`,
        reason.includes("idempotency keys")
          ? "raise --max-memory, or wait until some idempotency keys and unique periods expire"
          : "start more workers, delete jobs that you do not need, or raise --max-memory",
        "docs/operations/troubleshooting.md#jobs-are-rejected",
      ),
    );
  if (status === "disk_failed")
    findings.push(fail("disk", `${id} cannot read its data directory: ${reason}`, "check its disk and its system log"));
  else if (status === "disk_full" || reason.includes("disk is full"))
    findings.push(fail("disk", `${id}: ${reason}`, ...diskAdvice));
  else if (totalBytes)
    findings.push(...[freeSpace("disk", `on ${id}`, { freeBytes, totalBytes })].filter((one) => one.status !== "ok"));
  return findings;
}

/** Explains the reason that a node gives for not serving, if that reason is damage. */
export function damageOf(node: string, reason: string): Finding | undefined {
  if (reason.includes("entries that the leader lacks")) return diverged(node);
  if (!reason.includes("this node's data is damaged")) return undefined;
  return fail(
    "node",
    `${node} has damaged data, and is waiting for a leader to copy the data from`,
    "keep this node running and start all other nodes; it will then repair itself",
    "docs/operations/troubleshooting.md#a-node-is-damaged",
  );
}

export const diverged = (node: string): Finding =>
  fail(
    "node",
    `${node} has diverged: it holds committed entries that the leader lacks, so it has stopped serving`,
    "do not delete its data directory, which may hold the only copy of acknowledged jobs",
    "docs/operations/troubleshooting.md#a-node-has-diverged",
  );

const growthCauses: Readonly<Record<string, [what: string, remedy: string]>> = {
  finished: [
    "finished jobs",
    "find the largest queues with corvo queue list and keep fewer of their jobs with corvo retention set",
  ],
  unfinished: ["a growing backlog", "find the backlog with corvo queue list and start more workers"],
  other: ["the files of other programs", "find those files with du and move them"],
};

function diskForecast({ id, reachable, disk_forecast: forecast }: ClusterNode, nowMs: number): Finding[] {
  if (forecast === undefined || reachable === false) return [];
  if (!forecast.full_at) return [ok("disk", `the disk of ${id} is not expected to fill within two weeks`)];
  const left = shortDuration(Math.max(60_000, Date.parse(forecast.full_at) - nowMs));
  const [what, remedy] = growthCauses[forecast.cause ?? ""] ?? growthCauses.finished;
  return [
    warn(
      "disk",
      `the disk of ${id} will be full in about ${left}: it gains ${byteText(forecast.growth_bytes_per_day ?? 0)} a day, mostly from ${what}`,
      `enlarge the disk, or ${remedy}`,
      "docs/operations/troubleshooting.md#the-disk-will-be-full-soon",
    ),
  ];
}

/** Tools that renew certificates normally do so earlier than this. */
const renewalMs = 14 * 86_400_000;

function certificate({ id, certificate_expires_at: expiresAt }: ClusterNode, nowMs: number): Finding[] {
  if (!expiresAt) return [];
  const leftMs = Date.parse(expiresAt) - nowMs;
  if (leftMs >= renewalMs) return [ok("tls", `the certificates of ${id} are valid until ${expiresAt}`)];
  const advice = [
    "renew it in --tls-cert or --tls-client-ca; the node loads the new files without a restart",
    "docs/operations/troubleshooting.md#a-certificate-is-expiring",
  ] as const;
  if (leftMs <= 0) return [fail("tls", `a certificate of ${id} expired at ${expiresAt}`, ...advice)];
  return [warn("tls", `a certificate of ${id} expires in ${shortDuration(leftMs)}, at ${expiresAt}`, ...advice)];
}

function differentSetting({ flag, values, effective }: SettingDifference): Finding {
  const ofNodes = Object.entries(values).map(([node, value]) => `${value} on ${node}`);
  return warn(
    "settings",
    `--${flag} is ${ofNodes.join(", ")}; ${effective ? `the cluster uses ${effective}` : "each node uses its own value"}`,
    new Set(Object.values(values)).size === 1
      ? `removing a flag never shortens retention, so restart each node with --${flag} and the period that you want`
      : "give all nodes the same value, and restart the ones that you change, one at a time",
    "docs/operations/troubleshooting.md#settings-differ-between-nodes",
  );
}

/** Checks that every shard has a leader, and that the namespaces are spread over several shards. */
function shards(groups: readonly ShardStatus[]): Finding {
  const leaderless = groups.filter(({ leader_id }) => leader_id === "").map(({ shard }) => shard);
  if (leaderless.length > 0)
    return fail(
      "shards",
      `there is no leader for shard ${leaderless.join(", ")}, so the namespaces there accept no changes`,
      "run corvo cluster status, and check that the nodes can reach each other on every shard's peer port",
    );
  const counts = groups.map(({ namespaces = [] }) => namespaces.length).filter((count) => count > 0);
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (counts.length > 1) return ok("shards", `${total} namespaces use ${counts.length} of the ${groups.length} shards`);
  const cause = total > 1 ? "all namespaces are in the same one" : "only one namespace";
  return warn(
    "shards",
    `the server has ${groups.length} shards but ${cause}, so one shard does all the work`,
    "give each application a namespace of its own (corvo namespace create NAME), or run a server with one shard",
  );
}
