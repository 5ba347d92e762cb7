// Follows the links of a waiting job to their end. That is either a cycle, or a job that waits for something other than a
// job: the root cause.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { listedMax, type Reason, ReasonCode } from "../../core/reasons.js";
import { findSeq40 } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Tenant } from "../../core/tenant.js";
import { describeCycle, isAccessible, linksOf, type WaitLink, WaitSearch } from "../../core/wait-links.js";
import { isHeldForReview } from "../../lifecycle/holds.js";
import type { ParsedId } from "../../lifecycle/reads.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";

/** An explanation follows far more links than a command, so that it finds the cycles that a command has let through. */
const cycleLinksMax = 200_000;
/** The search for root causes stops after this many jobs and links. */
const rootWorkMax = 20_000;
const rootsMax = 20;

/** A job at which a chain of waits ends, and the jobs on the way there. */
interface Root {
  id: string;
  viaIds: string[];
}

/** Returns the deadlock that a job is in or behind, or else the jobs that may be the root cause, most likely first. */
export function explainWaiting(s: State, tenant: Tenant, id: ParsedId): { deadlock?: Reason; roots: Root[] } {
  const row = findSeq40(s, tenant, id.createdMs, id.seq40);
  if (row < 0) return { roots: [] };
  const start: WaitLink = { kind: "call", id: s.jobId(row), row, isBlocking: true };
  const path = new WaitSearch(s, (_link, isOnPath) => isOnPath, cycleLinksMax).find([start]);
  return path === undefined ? { roots: findRoots(s, start) } : { deadlock: explainDeadlock(s, path), roots: [] };
}

/** `path` starts with the explained job, and ends with a job that it has passed before. */
function explainDeadlock(s: State, path: WaitLink[]): Reason {
  const at = path.findIndex(({ id }) => id === path.at(-1)!.id);
  const [first, ...cycle] = path.slice(at);
  const description = isAccessible(s, first) ? `: ${describeCycle(s, first.id, cycle)}` : "";
  const ahead = jobToRequeue(s, cycle);
  const child = cycle.find((link) => link.kind === "call" && isAccessible(s, link))?.id;
  const advice = ahead
    ? ` Cancel job ${ahead} with --force and retry it, which puts it at the end of its sequence.`
    : child && ` Cancel job ${child}, which fails its parent's step.`;
  const jobId = ahead ?? child;
  const jobs = [first, ...cycle.slice(0, -1)].filter((link) => isAccessible(s, link));
  return {
    code: ReasonCode.deadlock,
    message: `The job is ${at === 0 ? "in" : "waiting for jobs that are in"} a deadlock${description}.${advice ?? ""}`,
    jobIds: jobs.slice(0, listedMax).map(({ id }) => id),
    // A job in a deadlock could not run to undo its steps.
    remedy: jobId ? { action: RemedyAction.CANCEL_BY_FORCE, jobId } : undefined,
  };
}

/** Returns a job that breaks a cycle by going to the end of its sequence. It has not started, so cancelling it loses nothing. */
export function jobToRequeue(s: State, cycle: WaitLink[]): string | undefined {
  const isUnstarted = (row: number): boolean => s.jobs.startedMs(row) === 0 && s.jobs.state(row) !== JobState.held;
  return cycle.find(
    (link, i) =>
      link.kind === "sequence" && cycle[i + 1]?.kind !== "sequence" && isAccessible(s, link) && isUnstarted(link.row),
  )?.id;
}

/** Searches breadth first. Of the jobs that are in the same situation in one queue, it returns only the nearest. */
function findRoots(s: State, start: WaitLink): Root[] {
  const waiters = new Map<string, string | undefined>([[start.id, undefined]]);
  const stuck: string[] = [];
  const others = new Map<string, string>();
  const reached = [start];
  let work = 0;
  for (const { id, row } of reached) {
    if (work > rootWorkMax) break;
    const links = linksOf(s, row).filter(({ isBlocking }) => isBlocking);
    work += 1 + links.length;
    const hasLostDependency = links.some((link) => link.kind === "dependency" && link.row === -1);
    const isHeld = links.length === 0 ? s.jobs.state(row) === JobState.held : isHeldForReview(s, row);
    const situation = [s.queueOfJob(row).serial, s.jobs.state(row), s.jobs.hasFlag(row, suspendedFlag)].join();
    if (id !== start.id && (isHeld || hasLostDependency)) stuck.push(id);
    else if (id !== start.id && links.length === 0 && !others.has(situation)) others.set(situation, id);
    for (const link of links) {
      if (waiters.has(link.id) || !isAccessible(s, link)) continue;
      waiters.set(link.id, id);
      reached.push(link);
    }
  }
  return [...stuck, ...others.values()].slice(0, rootsMax).map((id) => {
    const via: string[] = [];
    for (let one = waiters.get(id)!; one !== start.id; one = waiters.get(one)!) via.push(one);
    return { id, viaIds: via.reverse().slice(0, listedMax) };
  });
}
