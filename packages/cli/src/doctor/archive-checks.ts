// Reports what the nodes have found in their archives, which hold finished jobs and large payloads.

import type { ClusterNode } from "@corvo/gen/corvo/rest-types.js";
import { plural } from "../text/format.js";
import { type Finding, fail, warn } from "./finding.js";

const runbook = "docs/operations/troubleshooting.md#records-in-the-archive-are-damaged";

export function archiveChecks({ id, archive = {} }: ClusterNode): Finding[] {
  const { damaged_records: damaged, lost_records: lost, repaired_records: repaired, problem } = archive;
  const findings: Finding[] = [];
  if (lost) {
    const jobs = archive.lost_job_ids?.join(", ");
    const former = archive.former_data_dirs?.join(", ");
    findings.push(
      fail(
        "archive",
        `${id} has ${plural(lost, "damaged record")} without any intact copy; ${jobs ? `affected jobs: ${jobs}` : "the affected jobs are unknown"}${former ? `; its old files in ${former} may still have a copy` : ""}`,
        "all other jobs are safe. Check the disk, get the affected jobs from an earlier backup if you need them, and then delete them. Until then, deleted jobs in the same file are not erased",
        runbook,
      ),
    );
  }
  if (damaged)
    findings.push(
      fail(
        "archive",
        `${id} cannot repair ${plural(damaged, "damaged record")} yet: ${problem}`,
        `make sure that all nodes are running and that ${id} has free disk space; it then repairs itself`,
        runbook,
      ),
    );
  else if (problem)
    findings.push(
      warn("archive", `${id} cannot check or rewrite its archive: ${problem}`, `read the log of ${id}`, runbook),
    );
  if (repaired)
    findings.push(
      warn(
        "archive",
        `${id} has repaired ${plural(repaired, "damaged record")} since it started`,
        "check its disk, and replace it if the number grows",
        runbook,
      ),
    );
  return findings;
}
