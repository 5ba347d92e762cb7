// Checks the queues: what the dashboard lists as needing attention, and jobs whose workers stop responding.

import type { Attention, ErrorGroup, Job, ShardStatus } from "@corvo/gen/corvo/rest-types.js";
import { Failure } from "../core/failure.js";
import type { Session } from "../core/session.js";
import { shortDuration } from "../text/format.js";
import { type Finding, fail, ok, warn } from "./finding.js";

type Headers = Record<string, string>;

const namespacesMax = 50;
const crashingQueuesMax = 10;
/** An expired lease is of interest for this long, unless its job has died. */
const recentMs = 10 * 60_000;
const crashRunbook = "docs/operations/troubleshooting.md#workers-are-crashing";

const isExpiry = ({ kind }: { kind?: string }): boolean => kind === "lease_expired";

export async function queueChecks(session: Session, groups: readonly ShardStatus[] = []): Promise<Finding[]> {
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

async function inNamespace(session: Session, headers: Headers): Promise<Finding[]> {
  try {
    const overview = await session.client.call("poll", { topics: ["overview"] }, { headers });
    const items = overview.body.attention ?? [];
    const { groups } = (await session.client.call("listErrorGroups", { limit: 1000 }, { headers })).body;
    const expiries = groups.filter((group) => isExpiry(group) && group.state !== "resolved" && group.state !== "muted");
    const isExplained = ({ error_group }: Attention) => expiries.some(({ id }) => id === error_group);
    const findings = items.filter((item) => !isExplained(item)).flatMap(attentionFindings);
    for (const group of expiries.slice(0, crashingQueuesMax)) {
      const deaths = items.find(({ error_group }) => error_group === group.id);
      findings.push(...(await checkExpiredLeases(session, group, deaths, headers)));
    }
    return findings;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return [warn("queues", `the queues could not be checked: ${error.message}`, error.hint ?? "corvo whoami")];
  }
}

function attentionFindings({ kind, message = "", jobs }: Attention): Finding[] {
  switch (kind) {
    // The checks of the cluster say more about these.
    case "node":
    case "disk":
    case "archive":
      return [];
    case "storage":
      return [
        fail(
          "queues",
          message,
          "workers can still fetch and finish jobs",
          "docs/operations/troubleshooting.md#jobs-are-rejected",
        ),
      ];
    case "no_worker":
      return [
        fail(
          "queues",
          `${jobs === 1 ? "1 job is" : `${jobs} jobs are`} ready to run. ${message}`,
          "start a worker for this queue, and check that producers and workers use the same queue name: corvo worker list",
          "docs/operations/troubleshooting.md#a-queue-has-no-workers",
        ),
      ];
    case "dying":
      return [
        warn(
          "queues",
          message,
          "corvo error list lists the causes",
          "docs/operations/troubleshooting.md#jobs-are-dying",
        ),
      ];
    case "parked":
      return [
        warn(
          "queues",
          message,
          "corvo error list --parked lists the causes",
          "docs/operations/troubleshooting.md#workflows-are-parked",
        ),
      ];
    case "growing":
      return [
        warn("queues", message, "start more workers", "docs/operations/troubleshooting.md#jobs-are-waiting-too-long"),
      ];
    default:
      return [warn("queues", message, "the overview in the dashboard has the details")];
  }
}

/** A worker can die for any reason, so a job is blamed only if it has died, or if its lease has expired repeatedly. */
async function checkExpiredLeases(
  session: Session,
  { queue, last_at = "", last_job_id: id = "" }: ErrorGroup,
  deaths: Attention | undefined,
  headers: Headers,
): Promise<Finding[]> {
  const agoMs = Math.max(0, session.io.nowMs() - Date.parse(last_at));
  if (deaths === undefined && !(agoMs < recentMs)) return [];
  // The job may have been deleted since.
  const response = await session.client.call("getJob", { job_id: id }, { headers }).catch(() => undefined);
  const job: Partial<Job> = response?.body ?? {};
  const expired = job.errors?.filter(isExpiry).length ?? 0;
  const isDead = job.state === "dead";
  if (isDead || (expired > 1 && job.state !== "completed" && job.state !== "cancelled"))
    return [
      fail(
        "workers",
        `job ${id} in queue ${queue} may be crashing its workers: they stopped responding in ${expired} of its attempts${isDead ? ", and the job is dead" : ""}`,
        `look at its payload with corvo inspect ${id}, and at the workers' logs. Fix the handler before you retry the job, or delete the job`,
        crashRunbook,
      ),
    ];
  if (deaths !== undefined)
    return [fail("workers", deaths.message ?? "", "list these jobs with corvo search --state dead", crashRunbook)];
  const message = `a worker of queue ${queue} stopped responding ${shortDuration(agoMs)} ago, while it ran job ${id}`;
  return [warn("workers", message, "check whether the worker crashed, was killed or is blocked", crashRunbook)];
}
