// Tells `corvo undelete` which jobs from a backup no longer exist on the server, and can therefore be restored. The
// engine repeats this check when it restores the jobs.

import type { UndeleteService } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { parseJobId } from "@corvo/protocol";
import { readsOf } from "../../rpc/context.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import type { ServiceDeps } from "./deps.js";

export const undeleteService = (deps: ServiceDeps): Handlers<typeof UndeleteService> => ({
  async findMissingJobs({ jobs }, context) {
    const ids = jobs.map(({ jobId }) => jobId);
    const existing = await existingJobs(deps, ids);
    const reads = readsOf(deps, callOf(context));
    const missing: number[] = [];
    const expired: number[] = [];
    for (const [i, { jobId, queue, state, endedMs }] of jobs.entries()) {
      if (existing.has(jobId)) continue;
      (reads.hasExpired(queue, state, Number(endedMs), deps.nowMs()) ? expired : missing).push(i);
    }
    const shardLogIndexes = deps.shards.map(({ replica }) => BigInt(replica.engine.appliedIndex));
    const { formerClusterIds } = deps.shards[0].replica.engine;
    return { missing, expired, clusterId: deps.clusterId, formerClusterIds, shardLogIndexes };
  },
});

/**
 * Returns the IDs in `ids` whose jobs still exist. It searches all namespaces of the shard, because a job may have been
 * moved to another namespace. A job with a damaged archive record counts as existing.
 */
async function existingJobs({ replica: { engine, archive } }: ServiceDeps, ids: string[]): Promise<Set<string>> {
  const existing = new Set<string>();
  const finished = new Map<number, string>();
  for (const text of ids) {
    const id = parseJobId(text);
    const seq = id && engine.finishedSeq(id);
    if (seq !== undefined) finished.set(seq, text);
    else if (id && engine.findLive(id)) existing.add(text);
  }
  await archive.findEach(
    [...finished.keys()],
    ({ bytes, place }) => {
      const job = engine.readArchived(bytes, place);
      if (job !== undefined) existing.add(job.id);
    },
    ({ seq }) => existing.add(finished.get(seq)!),
  );
  return existing;
}
