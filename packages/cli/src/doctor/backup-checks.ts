// Reports whether the continuous backup works, on a cluster that has one.

import type { ClusterNode } from "@corvo/gen/corvo/rest-types.js";
import { type Finding, fail, ok } from "./finding.js";

const runbook = "docs/operations/troubleshooting.md#the-continuous-backup-is-failing";

export function backupChecks(all: readonly ClusterNode[]): Finding[] {
  const nodes = all.filter(({ reachable, self, heard_at }) => self || (reachable && heard_at));
  if (!nodes.some((node) => node.continuous_backup)) return [];
  const problems = nodes.flatMap(({ id, continuous_backup: backup }) => {
    if (backup === undefined)
      return fail("backup", `${id} has no continuous backup`, "give every node the same backup settings", runbook);
    if (!backup.problem) return [];
    const advice = "keep the data directories until the backup works again";
    return fail("backup", `the continuous backup on ${id} has a problem: ${backup.problem}`, advice, runbook);
  });
  if (problems.length > 0) return problems;
  // The maximum includes the node that has responded, whose own lag covers all shards and is never outdated.
  const lagMs = Math.max(...nodes.map((node) => Number(node.continuous_backup?.lag_ms ?? 0)));
  return [
    ok("backup", `the continuous backup is ${lagMs === 0 ? "up to date" : `${Math.ceil(lagMs / 1000)}s behind`}`),
  ];
}
