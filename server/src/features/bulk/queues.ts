// Finds the queues that a bulk action's jobs are in now. All names are those that the caller uses.

import type { Reads } from "@corvo/engine";
import { bulkBlockJobs, formatJobId, parseJobId } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import { Turn } from "@corvo/transport";
import type { Chosen } from "./by-ids.js";

type Jobs = Pick<Chosen, "seqs" | "times">;

/** Returns the queues for the audit log. Call it before the action, which can move or delete the jobs. */
export async function queuesOfJobs(reads: Reads, archive: FinishedJobs, jobs: Jobs): Promise<string[]> {
  const queues = new Set<string>();
  await eachQueue(reads, archive, jobs, (queue) => queues.add(queue));
  return [...queues];
}

/** Returns a copy of the expected states, with 0 for each job that has left these queues, so that it is skipped. */
export async function statesWithinQueues(
  reads: Reads,
  archive: FinishedJobs,
  jobs: Jobs & { states: Uint8Array },
  queues: ReadonlySet<string>,
): Promise<Uint8Array> {
  const states = Uint8Array.from(jobs.states);
  await eachQueue(reads, archive, jobs, (queue, i) => {
    if (!queues.has(queue)) states[i] = 0;
  });
  return states;
}

/** Calls `visit` with each job's queue and its index in `seqs`. It leaves out the jobs that are missing or damaged. */
async function eachQueue(
  reads: Reads,
  archive: FinishedJobs,
  { seqs, times }: Jobs,
  visit: (queue: string, i: number) => void,
): Promise<void> {
  const turn = new Turn();
  for (let from = 0; from < seqs.length; from += bulkBlockJobs) {
    const indexOfFinished = new Map<number, number>();
    for (let i = from; i < Math.min(from + bulkBlockJobs, seqs.length); i++) {
      const id = parseJobId(formatJobId(times[i], seqs[i]));
      const queue = id && reads.queueOfLive(id);
      if (queue !== undefined) visit(queue, i);
      else if (id && reads.finishedSeq(id) !== undefined) indexOfFinished.set(seqs[i], i);
    }
    if (indexOfFinished.size > 0)
      await archive.findEach(
        [...indexOfFinished.keys()],
        ({ seq, place, bytes }) => {
          const queue = reads.queueOfArchived(bytes, place);
          if (queue !== undefined) visit(queue, indexOfFinished.get(seq)!);
        },
        () => {
          // The action itself reports a damaged job.
        },
      );
    await turn.end();
  }
}
