import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { DocumentEdit } from "../state/document.js";
import { tenantOfJob } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { type FinishedState, JobFlag, JobState } from "../tables/job-table.js";
import { memberEnded } from "./batch.js";
import { stepEnded } from "./chain.js";
import { childEnded } from "./children.js";
import { removeDependencies } from "./dependencies.js";

const request = new EnqueueRequestReader();
const related = JobFlag.chained | JobFlag.awaited | JobFlag.hasParent;

/** It belongs to a batch, chain or parent, waits for other jobs, or others wait for it. */
export function isLinked({ jobs }: State, row: number): boolean {
  return (jobs.flags(row) & related) !== 0 || jobs.batch(row) !== 0 || jobs.waits(row) !== 0;
}

/**
 * Runs everything that depends on the end of this job. Called once for every end, whatever the reason, while row and
 * document still exist and before the archive record is written. `state` 0: the job is deleted, alone or with its
 * queue. `change`: the document changes of the ending verb. Returns true if the next step of its chain has replaced it in
 * its batch.
 */
export function onJobEnded(s: State, row: number, state: FinishedState | 0, change: DocumentEdit | undefined): boolean {
  s.change(); // a dry run must not add jobs
  const { jobs } = s;
  const flags = jobs.flags(row);
  const batch = jobs.batch(row);
  s.endedNow?.set(jobs.seq(row), { state, createdMs: jobs.createdMs(row), namespace: tenantOfJob(s, row).namespace });
  if (!isLinked(s, row)) return false;
  const continues = (flags & JobFlag.chained) !== 0 && stepEnded(s, row, state, change);
  if (batch !== 0 && !continues) memberEnded(s, batch, state);
  if (jobs.waits(row) !== 0) removeDependencies(s, row);
  if ((flags & JobFlag.hasParent) !== 0) {
    const address = jobs.request(row);
    const start = s.arena.start(address);
    const r = request.read(s.arena.memory(address), start, start + s.arena.length(address));
    childEnded(s, row, r.buf, r.parentIdStart, r.parentIdEnd, state);
  }
  if ((flags & JobFlag.awaited) !== 0 && state === JobState.completed)
    s.follow.completed(jobs.seq(row), jobs.createdMs(row), tenantOfJob(s, row).namespace);
  return continues || (batch === 0 && (flags & JobFlag.chained) !== 0);
}
