// `corvo status` prints a short overview of the server, its queues and anything that needs attention.

import type { Condition, DiskUsage } from "@corvo/gen/corvo/rest-types.js";
import type { Client } from "../core/client.js";
import type { CommandSpec } from "../core/command.js";
import { noteHiddenNamespaces } from "../output/shards.js";
import { printTable } from "../output/table.js";
import { byteText } from "../text/format.js";
import { encodeObject, RawJson } from "../text/json.js";
import { queueColumns } from "./queues.js";

/** Returns the conditions of the caller's queues, or none if the server cannot report them. */
async function queueConditions(client: Client): Promise<Condition[]> {
  const response = await client.call("poll", { topics: ["overview"] }).catch(() => undefined);
  return response?.body.conditions ?? [];
}

/** Lists what uses the disk, largest first. */
function diskText(usage: DiskUsage): string {
  const uses = Object.entries({
    "unfinished jobs": usage.unfinished_bytes,
    "finished jobs": usage.finished_bytes,
    "waiting to be freed": usage.reclaimable_bytes,
    log: usage.log_bytes,
    snapshots: usage.snapshot_bytes,
    "search index": usage.search_index_bytes,
    reserved: usage.reserved_bytes,
  })
    .filter(([, bytes]) => bytes > 0)
    .sort(([, a], [, b]) => b - a);
  const total = uses.reduce((sum, [, bytes]) => sum + bytes, 0);
  return `${byteText(total)} (${uses.map(([use, bytes]) => `${use} ${byteText(bytes)}`).join(", ")})`;
}

export const status: CommandSpec = {
  name: "status",
  summary: "show the state of the server, its disk usage and its queues",
  examples: ["corvo status"],
  watch: true,
  async run(session) {
    const [cluster, queues, ofQueues] = await Promise.all([
      session.client.call("getClusterStatus"),
      session.client.call("listQueues"),
      queueConditions(session.client),
    ]);
    const node = cluster.body;
    const attention = [...(node.conditions ?? []), ...ofQueues].filter(({ severity }) => severity !== "notice");
    noteHiddenNamespaces(session, node);
    if (
      session.object(
        encodeObject({
          cluster: new RawJson(cluster.text.trimEnd()),
          queues: new RawJson(queues.text.trimEnd()),
          attention,
        }),
      )
    )
      return;
    if (session.output === "name") return session.lines((node.nodes ?? []).map((each) => each.id));
    const state = node.status ?? node.state?.toLowerCase() ?? "unknown";
    const c = session.colors;
    session.line(`Mode: ${node.mode ?? "unknown"}  Status: ${state === "healthy" ? c.green(state) : c.yellow(state)}`);
    const more = [
      node.node_id && `Node: ${node.node_id} (${node.state})`,
      node.leader_id && node.leader_id !== node.node_id && `Leader: ${node.leader_id}`,
      node.groups?.length && `Shards: ${node.groups.length}`,
      node.term !== undefined && `Term: ${node.term}`,
      node.applied_index !== undefined && `Applied: ${node.applied_index}`,
      node.live_jobs !== undefined && `Live jobs: ${node.live_jobs}`,
    ].filter(Boolean);
    if (more.length > 0) session.line(more.join("  "));
    if (node.memory_limit_bytes)
      session.line(`Memory: ${byteText(node.memory_used_bytes ?? 0)} of ${byteText(node.memory_limit_bytes)}`);
    if (node.disk_usage) session.line(`Disk: ${diskText(node.disk_usage)}`);
    for (const { message } of attention) session.line(c.yellow(`Needs attention: ${message}`));
    session.line("");
    const rows = queues.body;
    if (rows.length === 0) session.line("No queues");
    else printTable(session, queueColumns(session), rows);
  },
};
