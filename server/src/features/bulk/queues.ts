// Finds the queues of a bulk action's jobs, so that the audit log can name them.

import type { Reads } from "@corvo/engine";
import { bulkBlockJobs, formatJobId, parseJobId } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import { Turn } from "@corvo/transport";
import type { Chosen } from "./by-ids.js";

/** Returns the queues as the caller names them. Call it before the action, which can move or delete the jobs. */
export async function queuesOfJobs(reads: Reads, archive: FinishedJobs, { seqs, times }: Chosen): Promise<string[]> {
  const queues = new Set<string>();
  const turn = new Turn();
  for (let from = 0; from < seqs.length; from += bulkBlockJobs) {
    const finished: number[] = [];
    for (let i = from; i < Math.min(from + bulkBlockJobs, seqs.length); i++) {
      const id = parseJobId(formatJobId(times[i], seqs[i]));
      const queue = id && reads.queueOfLive(id);
      if (queue !== undefined) queues.add(queue);
      else if (id && reads.finishedSeq(id) !== undefined) finished.push(seqs[i]);
    }
    if (finished.length > 0)
      await archive.findEach(
        finished,
        ({ place, bytes }) => {
          const queue = reads.queueOfArchived(bytes, place);
          if (queue !== undefined) queues.add(queue);
        },
        () => {
          // The action itself reports a damaged job.
        },
      );
    await turn.end();
  }
  return [...queues];
}
