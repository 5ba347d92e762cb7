// Shows the server's conditions for `corvo doctor`. The server decides what is wrong, and this file adds no judgement.

import type { ClusterNode, Condition, GetClusterStatusResponse, ShardStatus } from "@corvo/gen/corvo/rest-types.js";
import { Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { type Finding, fail, ok, warn } from "./finding.js";

const namespacesMax = 50;
const statuses: Readonly<Record<string, Finding["status"]>> = { notice: "note", warning: "warn", error: "fail" };

function findingOf({ area, severity, message, example, remedy, runbook, kind }: Condition): Finding {
  const text = example ? `${message}. Example error: ${example}` : message;
  return { check: area, status: statuses[severity], message: text, advice: remedy, runbook, condition: kind };
}

/** Shows the conditions of the cluster and of each node. It works without a leader. */
export async function clusterFindings(session: Session, status: GetClusterStatusResponse): Promise<Finding[]> {
  const { nodes = [], conditions = [], leader_id: leader, live_jobs: jobs = 0 } = status;
  const silent = nodes.filter(({ reachable }) => !reachable);
  const ofSilent = await Promise.all(silent.map(({ client_url: url }) => (url ? ownAccount(session, url) : undefined)));
  const findings = [...conditions.map(findingOf), ...ofSilent.flatMap((finding) => finding ?? [])];
  if (!findings.some(({ check }) => check === "backup")) findings.push(...backupLag(nodes));
  if (!leader || findings.some((finding) => finding.status === "fail")) return findings;
  return [ok("cluster", `${leader} leads, ${jobs.toLocaleString("en-US")} live jobs`), ...findings];
}

/** Asks a node why it does not serve. A node answers `/healthz` even if it is cut off or cannot open its data. */
export async function ownAccount({ client }: Session, url: string): Promise<Finding | undefined> {
  try {
    const { reason, remedy, runbook } = (await client.probe(url, "/healthz")).body as Record<
      string,
      string | undefined
    >;
    return reason ? fail("node", `${url}: ${reason}`, remedy ?? "if this continues, read its log", runbook) : undefined;
  } catch (error) {
    if (error instanceof Failure || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Reports how far the continuous backup is behind, if it works. */
export function backupLag(all: readonly ClusterNode[]): Finding[] {
  const nodes = all.filter(({ reachable, self, heard_at }) => self || (reachable && heard_at));
  // The lag promises something only if every node uploads without a problem.
  if (nodes.length === 0 || nodes.some(({ continuous_backup: backup }) => !backup || backup.problem)) return [];
  // The maximum includes the node that has responded, whose own lag covers all shards and is never outdated.
  const lagMs = Math.max(...nodes.map((node) => Number(node.continuous_backup?.lag_ms ?? 0)));
  const lag = lagMs === 0 ? "up to date" : `at most ${Math.ceil(lagMs / 1000)}s behind`;
  return [ok("backup", `the continuous backup is ${lag}`)];
}

/** Shows the conditions of the queues that the caller may see. */
export async function queueFindings(session: Session, groups: readonly ShardStatus[] = []): Promise<Finding[]> {
  // With several shards, a request sees only one namespace.
  const all = session.client.namespace === "" ? groups.flatMap(({ namespaces = [] }) => namespaces) : [];
  const findings: Finding[] = [];
  if (all.length < 2) findings.push(...(await inNamespace(session, {})));
  else
    for (const name of all.slice(0, namespacesMax))
      for (const one of await inNamespace(session, { "X-Corvo-Namespace": name }))
        findings.push({ ...one, message: `namespace ${name}: ${one.message}` });
  if (all.length > namespacesMax) {
    const message = `only ${namespacesMax} of ${all.length} namespaces were checked`;
    findings.push(warn("queues", message, "check another one with corvo doctor --namespace NAME"));
  }
  return findings.length > 0 ? findings : [ok("queues", "no queue needs attention")];
}

async function inNamespace({ client }: Session, headers: Record<string, string>): Promise<Finding[]> {
  try {
    const { conditions = [] } = (await client.call("poll", { topics: ["overview"] }, { headers })).body;
    return conditions.map(findingOf);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return [warn("queues", `the queues could not be checked: ${error.message}`, error.hint ?? "corvo whoami")];
  }
}
