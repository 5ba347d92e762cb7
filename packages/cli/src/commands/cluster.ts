// `corvo cluster` shows the cluster's status, changes its nodes and leader, and recovers it after the loss of a
// majority.

import type { ClusterNode, GetClusterStatusResponse, ShardStatus } from "@corvo/gen/corvo/rest-types.js";
import { type CommandGroup, type CommandSpec, durationFlagMs, flagValue } from "../core/command.js";
import { exitCodes, Failure, usageFailure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { backupLag } from "../doctor/conditions.js";
import { requireFlag } from "../input/values.js";
import { printTable } from "../output/table.js";
import { byteText, plural } from "../text/format.js";
import { asFailure, endpointFlags, takeOverFlags, takeOverOf } from "./continuous-backup.js";
import { declared, rpcCommand } from "./rpc-command.js";

const pauseMs = 250;
const namespacesShown = 5;

const status: CommandSpec = {
  name: "status",
  summary: "show the cluster's nodes and its leader",
  watch: true,
  examples: ["corvo cluster status", "corvo cluster status --wait --timeout 5m"],
  flags: [
    { flags: "--wait", description: "wait until the cluster has a leader and every node has started and caught up" },
    {
      flags: "--voters <n>",
      description: "with --wait, also wait until the cluster has this many voting nodes (default: 1)",
    },
    {
      flags: "--timeout <duration>",
      description: "with --wait, how long to wait; CORVO_TIMEOUT does not apply (default: 1m)",
    },
  ],
  notes: [
    "A cluster is available as long as more than half of its voting nodes are reachable.",
    "LAG is the number of log entries by which a node is behind the leader. SYNC P99 is the 99th percentile of the node's disk sync time over the last minute. During an upgrade, the last line shows the engine level (the feature version) that each node supports.",
    "The exit code is 6 if the cluster or one of its shards has no leader, or if --wait times out.",
    "On a sharded server, admins also see each shard's leader, namespaces and events per second over roughly the last 10 seconds. On such a server, the first line of the output and the ROLE column describe only shard 0.",
  ],
  async run(session, _, flags) {
    requireFlag(flags, "wait", "voters");
    const wait = flags.wait === true;
    const endMs = wait ? session.io.nowMs() + durationFlagMs("--timeout", flagValue(flags, "timeout") ?? "1m") : 0;
    const voters = Number(flagValue(flags, "voters") ?? 1);
    for (;;) {
      const response = await session.client.call("getClusterStatus").catch((error: unknown) => {
        if (wait && error instanceof Failure && error.exitCode === exitCodes.unreachable) return error;
        throw error;
      });
      if (!(response instanceof Failure) && (!wait || isReady(response.body, voters))) {
        if (!session.object(response.text)) printStatus(session, response.body);
        return hasLeaders(response.body) ? exitCodes.ok : exitCodes.unreachable;
      }
      if (session.io.nowMs() >= endMs) {
        if (response instanceof Failure) throw response;
        throw new Failure(exitCodes.unreachable, "timed out waiting for all nodes of the cluster to be ready", {
          hint: "corvo cluster status",
        });
      }
      await session.io.sleep(pauseMs);
    }
  },
};

const hasLeaders = ({ leader_id, groups = [] }: GetClusterStatusResponse): boolean =>
  [leader_id, ...groups.map((one) => one.leader_id)].every((leader) => leader !== "");

const isReady = (cluster: GetClusterStatusResponse, voters: number): boolean =>
  hasLeaders(cluster) &&
  cluster.nodes.every(({ reachable, behind }) => reachable !== false && !behind) &&
  cluster.nodes.filter(({ voter }) => voter).length >= voters;

/** Says how many more failures the cluster tolerates. `spare` is the number of voters that respond, beyond a majority. */
function tolerance(spare: number, isLed: boolean): string {
  if (spare < 0) return `; ${-spare} more ${spare === -1 ? "is" : "are"} needed for a majority`;
  if (!isLed) return "";
  return spare > 0 ? `; ${spare} more can fail` : "; none to spare";
}

function printStatus(session: Session, cluster: GetClusterStatusResponse): void {
  const { nodes, leader_id: leader, groups = [] } = cluster;
  if (session.output === "name") return session.lines(nodes.map(({ id }) => id));
  const voters = nodes.filter(({ voter }) => voter);
  const answering = voters.filter(({ reachable }) => reachable !== false).length;
  const spare = answering - Math.floor(voters.length / 2) - 1;
  session.line(
    `${leader === "" ? session.colors.red("no leader") : `${leader} leads${groups.length > 0 ? " shard 0" : ""}`}, ${answering} of ${voters.length} voters answer${tolerance(spare, leader !== "")}`,
  );
  for (const { shard } of groups.filter(({ leader_id }) => leader_id === ""))
    session.line(session.colors.red(`shard ${shard} has no leader`));
  if (spare < 0) {
    const silent = voters.filter(({ reachable }) => reachable === false).map(({ id }) => id);
    session.line(`Start ${silent.join(", ") || "the other nodes"}, or check the network between the nodes.`);
    session.line("If most nodes are lost for good, see: corvo cluster recover --help");
  } else if (!hasLeaders(cluster))
    session.line(
      "An election takes a few seconds. If no leader appears, check the nodes' logs and the network between them.",
    );
  session.line("");
  const led = (id: string) => groups.flatMap(({ shard, leader_id }) => (leader_id === id ? shard : [])).join(", ");
  const columns = [
    { title: "NODE", value: ({ id, self }: ClusterNode) => (self ? `${id} *` : id) },
    { title: "ROLE", value: ({ role, drained }: ClusterNode) => `${role || "-"}${drained ? " (drained)" : ""}` },
    { title: "VOTER", value: ({ voter }: ClusterNode) => (voter ? "yes" : "not yet") },
    {
      title: "REACHABLE",
      value: ({ reachable }: ClusterNode) => (reachable === false ? "no" : "yes"),
      paint: (shown: string) => (shown === "no" ? session.colors.red(shown) : shown),
    },
    ...(groups.length > 0 ? [{ title: "LEADS SHARDS", value: ({ id }: ClusterNode) => led(id) || "-" }] : []),
    {
      title: "LAG",
      value: ({ lag, reachable }: ClusterNode) => (reachable === false || leader === "" ? "-" : (lag ?? 0)),
    },
    {
      title: "SYNC P99",
      value: ({ sync_p99_us: us }: ClusterNode) => (us ? `${(us / 1000).toFixed(1)}ms` : "-"),
      right: true,
    },
    { title: "ADDRESS", value: ({ address }: ClusterNode) => address || "-" },
    { title: "URL", value: ({ client_url }: ClusterNode) => client_url || "-", spare: true as const },
    { title: "VERSION", value: ({ version }: ClusterNode) => version || "-", spare: true as const },
  ];
  printTable(session, columns, nodes);
  for (const { id, reachable, copied_bytes: copied = 0, copy_total_bytes: total } of nodes)
    if (total && reachable)
      session.line(`${id} is copying the leader's data: ${byteText(copied)} of about ${byteText(total)}`);
  const ofBackup = cluster.conditions?.filter(({ area, severity }) => area === "backup" && severity === "error") ?? [];
  for (const { message } of [...ofBackup, ...backupLag(nodes)]) session.line(message);
  if (nodes.some(({ voter }) => !voter))
    session.line(
      "A new node becomes a voter once it has caught up. The number of voters is kept odd, so a fourth node waits until a fifth joins.",
    );
  if (groups.length > 0) printShards(session, groups);
  if (cluster.engine_level === undefined) return;
  session.line("");
  session.line(levelLine(cluster.engine_level, nodes));
}

function printShards(session: Session, shards: readonly ShardStatus[]): void {
  const columns = [
    { title: "SHARD", value: ({ shard }: ShardStatus) => String(shard) },
    { title: "LEADER", value: ({ leader_id }: ShardStatus) => leader_id || "-" },
    { title: "EVENTS/S", value: ({ events_per_second: load = 0 }: ShardStatus) => Math.round(load) },
    { title: "LIVE JOBS", value: ({ live_jobs: jobs = 0 }: ShardStatus) => jobs },
    { title: "NAMESPACES", value: ({ namespaces = [] }: ShardStatus) => namespacesText(namespaces) },
  ];
  session.line("");
  printTable(session, columns, shards);
}

/** A shard can have thousands of namespaces. `corvo namespace list` shows all of them. */
function namespacesText(names: readonly string[]): string {
  const more = names.length - namespacesShown;
  return `${names.slice(0, namespacesShown).join(", ") || "-"}${more > 0 ? ` and ${more} more` : ""}`;
}

function levelLine(level: number, nodes: readonly ClusterNode[]): string {
  const highest = Math.max(...nodes.map(({ engine_level_max: known = 0 }) => known));
  if (highest <= level) return `engine level ${level}`;
  const known = nodes.map(({ id, engine_level_max: known }) => `${id} knows ${known ?? "?"}`).join(", ");
  return `engine level ${level}; ${known}. It rises 10 minutes after the last upgrade, if all nodes answer, and the leader logs the exact time`;
}

const add: CommandSpec = {
  name: "add",
  args: "<name> <address>",
  summary: "add a running node to the cluster",
  mutatesWithoutDryRun: true,
  examples: ["corvo cluster add node-2 10.0.0.2:9000", "corvo cluster add node-3 corvo-3.internal:9000"],
  notes: [
    "Start the new node first, with an empty data directory and the CORVO_CLUSTER_KEY of the other nodes: corvo server --bootstrap=false --node-id node-2. Then pass its node ID and its peer address (--raft-bind) to this command.",
    "You do not need this command for a node started with --join, which adds itself.",
  ],
  async run(session, [name, address]) {
    const { text, body } = await session.client.call("joinCluster", { node_id: name, addr: address });
    if (!session.object(text)) session.success(`Node ${name} ${body.added ? "added" : "is already in the cluster"}`);
  },
};

const remove = rpcCommand("removeNode", {
  command: "remove <name>",
  summary: "remove a node from the cluster permanently",
  examples: ["corvo cluster remove node-3", "corvo cluster remove node-3 --yes"],
  notes: ["The removed node shuts down. To add it again later, start it with an empty data directory."],
  confirm: ({ session, request }) =>
    session.confirm(`Remove node ${request.name} from the cluster?`, { inScripts: true }),
  success: (_, { request }) => `Node ${request.name} removed`,
});

const drain: CommandSpec = {
  name: "drain",
  args: "<name>",
  summary: "keep the leadership away from a node, for example during maintenance",
  mutatesWithoutDryRun: true,
  examples: ["corvo cluster drain node-2", "corvo cluster drain node-2 -o json"],
  notes: [
    "The node hands over all shards that it leads, and stays drained until you run corvo cluster undrain, even if it restarts. It still stores data, votes and forwards requests.",
    "The exit code is 1 if the node still leads a shard after five seconds. It then keeps trying, and you can run this command again to wait for it.",
  ],
  async run(session, [name]) {
    const { text, body } = await session.client.call("drainNode", { name });
    if (body.status !== "drained")
      throw new Failure(
        exitCodes.failed,
        `${name} is marked as drained, but other nodes have not taken over all shards yet`,
        {
          hint: "check the other nodes with corvo cluster status, and run this command again",
        },
      );
    if (!session.object(text)) session.success(`Node ${name} is drained and leads nothing`);
  },
};

const recover: CommandSpec = {
  name: "recover",
  summary: "rebuild a cluster from one node after losing the majority permanently",
  offline: true,
  mutatesWithoutDryRun: true,
  examples: [
    "corvo cluster recover --data-dir data --examine",
    "corvo cluster recover --data-dir data",
    "corvo cluster recover --data-dir /var/lib/corvo --take-over --backup-url s3://acme/corvo --yes",
  ],
  flags: [
    { flags: "--data-dir <directory>", description: "data directory of the stopped node (required)" },
    { flags: "--examine", description: "show the node's term, log index and job counts without changing anything" },
    ...takeOverFlags,
    ...endpointFlags,
  ],
  notes: [
    "Use this only as a last resort. If you can still start more than half of the voting nodes, do that instead, and you will lose no data.",
    "Otherwise, stop the surviving nodes and run this command with --examine on each. The output shows each node's term, a number that rises with every leader election. Recover the node with the highest term. If several have that term, choose the one with the highest index. Changes that were stored only on the lost nodes cannot be recovered.",
    "If the cluster has a continuous backup, add --take-over. Then start the recovered node with its usual flags. Start the other nodes with --join and empty data directories. The previous data is kept in the before-restore subdirectory.",
  ],
  async run(session, _, flags) {
    const dataDir = flagValue(flags, "dataDir");
    if (dataDir === undefined) throw usageFailure("--data-dir is missing", "corvo cluster recover --data-dir data");
    const examine = flags.examine === true;
    if (examine && flags.takeOver) throw usageFailure("--examine changes nothing", "leave out --take-over");
    requireFlag(flags, "take-over", "backup-endpoint");
    requireFlag(flags, "take-over", "backup-addressing");
    const takeover = await takeOverOf(session, flags);
    const question = `Create a new cluster from ${dataDir}? You must never start the old cluster again.`;
    if (!examine && !(await session.confirm(question, { preview: "--examine" }))) return exitCodes.failed;
    const { recoverCluster, RestoreWarnings } = await session.io.load.backups();
    const warnings = new RestoreWarnings();
    try {
      const found = await recoverCluster(dataDir, { examine, warnings, ...takeover });
      for (const warning of warnings.sentences()) session.note(warning);
      if (found.damagedRecords > 0)
        session.note(
          `warning: this node has ${plural(found.damagedRecords, "damaged record")}. If another node has the same term and index, recover that one instead.`,
        );
      if (session.object(found)) return;
      const { term, index, liveJobs, finishedJobs, queues, previous } = found;
      session.line(
        `term ${term}, index ${index}: ${liveJobs} live and ${plural(finishedJobs, "finished job")} in ${plural(queues, "queue")}`,
      );
      if (!examine) session.success(`${dataDir} is now a single-node cluster. The previous data is in ${previous}`);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      if (error.name === "RecoveryFailed")
        throw new Failure(exitCodes.failed, error.message, { hint: (error as Error & { hint: string }).hint });
      if (error.name !== "RestoreRefused") asFailure(error);
      throw new Failure(exitCodes.wrongState, error.message, {
        hint: "stop the node first, and check that --data-dir is its data directory",
      });
    }
  },
};

export const clusterGroup: CommandGroup = {
  name: "cluster",
  summary: "manage the nodes of a cluster",
  subcommands: [status, add, remove, declared("cluster transfer"), drain, declared("cluster undrain"), recover],
};
