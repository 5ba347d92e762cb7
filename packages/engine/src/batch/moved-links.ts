import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { MovedJobInit, MovedJobReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { State } from "../state/state.js";
import { JobFlag } from "../tables/job-table.js";
import { stepMovedHere, stepMovesAway } from "./chain.js";
import { childMoved } from "./children.js";
import { addDependencies, removeDependencies } from "./dependencies.js";
import { finishedMemberLeaves } from "./recount.js";
import { watchedLeaves } from "./watch.js";

/**
 * A job that moves to another shard takes its links with it: its chain, its place among the children of its parent, and its
 * dependencies. For its batch, see `steps-elsewhere.ts`. The tenant is that of the job.
 */
type Links = Pick<MovedJobInit, "flags" | "chainFlag" | "dependsOn">;

const request = new EnqueueRequestReader();

/** Removes the links of a live job from this shard. */
export function takeLinks(s: State, row: number): Links {
  const { jobs } = s;
  const flags = jobs.flags(row);
  const dependsOn: string[] = [];
  if (jobs.waits(row) !== 0) removeDependencies(s, row, dependsOn);
  watchedLeaves(s, s.tenant.namespace, { seq: jobs.seq(row), createdMs: jobs.createdMs(row) });
  const bytes = s.arena.view(jobs.request(row));
  const r = request.read(bytes, 0, bytes.length);
  if ((flags & JobFlag.hasParent) !== 0) childMoved(s, parentOf(r), jobs.state(row), -1);
  return { flags, dependsOn, chainFlag: (flags & JobFlag.chained) === 0 ? 0 : stepMovesAway(s, r) };
}

/** The same for a finished job, which needs them if it runs again. */
export function takeLinksOfRecord(s: State, job: ArchivedJobReader): Links {
  watchedLeaves(s, s.tenant.namespace, job);
  const r = request.read(job.buf, job.requestStart, job.requestEnd);
  if (r.batchIdEnd > r.batchIdStart && !job.replacedInBatch)
    finishedMemberLeaves(s, r.buf, r.batchIdStart, r.batchIdEnd, job.state);
  const isChild = r.parentIdEnd > r.parentIdStart && childMoved(s, parentOf(r), job.state, -1);
  return { flags: isChild ? JobFlag.hasParent : 0, chainFlag: r.hasChain ? stepMovesAway(s, r) : 0 };
}

/** Adds the links of a job that arrives. Its row is not in a list yet. `row` -1: it is finished. */
export function tieLinks(s: State, row: number, links: MovedJobReader, job: ArchivedJobReader): void {
  const r = request.read(job.buf, job.requestStart, job.requestEnd);
  if ((links.flags & JobFlag.hasParent) !== 0) childMoved(s, parentOf(r), job.state, 1);
  if (links.chainFlag !== 0) stepMovedHere(s, r, job, links.chainFlag);
  if (row !== -1) addDependencies(s, row, links);
}

function parentOf(r: EnqueueRequestReader): Uint8Array {
  return r.buf.slice(r.parentIdStart, r.parentIdEnd);
}
