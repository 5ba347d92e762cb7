// Reads the jobs that a bulk action has selected, from memory or from the archive. Other requests can run in between.

import type { QueriedJob, Reads } from "@corvo/engine";
import { bulkBlockJobs, formatJobId, parseJobId } from "@corvo/protocol";
import type { FinishedJobs } from "@corvo/replica";
import { type Call, Turn } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { cancelledByClient } from "../../rpc/long-requests.js";
import type { Chosen } from "./by-ids.js";

/**
 * Calls `visit` with each job, its index in `seqs`, and its record if it is in the archive. It leaves out the jobs that
 * are missing or damaged, and rejects if the caller disconnects.
 */
export async function eachJob(
  call: Call,
  reads: Reads,
  archive: FinishedJobs,
  { seqs, times }: Pick<Chosen, "seqs" | "times">,
  visit: (job: QueriedJob, i: number, archived?: Uint8Array) => void,
): Promise<void> {
  const turn = new Turn(principalOf(call));
  for (let from = 0; from < seqs.length; from += bulkBlockJobs) {
    if (call.aborted) throw cancelledByClient();
    const indexBySeq = new Map<number, number>();
    for (let i = from; i < Math.min(from + bulkBlockJobs, seqs.length); i++) {
      const id = parseJobId(formatJobId(times[i], seqs[i]))!;
      const live = reads.findLive(id);
      if (live !== undefined) visit(live, i);
      else if (reads.finishedSeq(id) !== undefined) indexBySeq.set(seqs[i], i);
      await turn.end();
    }
    await archive.findEach(
      [...indexBySeq.keys()],
      ({ seq, bytes, place }) => {
        const i = indexBySeq.get(seq)!;
        const job = reads.readArchived(bytes, place);
        if (job?.id === formatJobId(times[i], seq)) visit(job, i, bytes);
      },
      () => {},
    );
  }
}
