// Describes the dependencies of a job for `GetJob` and `GetDependencies`.
import { create } from "@bufbuild/protobuf";
import type { QueriedJob } from "@corvo/engine";
import { type JobDependency, JobDependencySchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { findJob, isDataLost } from "../../rpc/find-job.js";
import { stateName } from "../../util/messages.js";

/**
 * Returns the jobs that `record` depends on, each with its state. If a dependency is not yet met, its entry also gives
 * the reason. The list is empty for a finished job.
 */
export async function dependencies(deps: RpcDeps, call: Call, record: QueriedJob): Promise<JobDependency[]> {
  const reads = readsOf(deps, call);
  const stateOf = async (jobId: string): Promise<number | undefined> => {
    const id = parseJobId(jobId);
    // For an unfinished job, read only its state. A job can have a thousand dependencies, and copying all their records
    // would take too long.
    return (id && reads.stateOfLive(id)) ?? (await findJob(deps, call, jobId))?.state;
  };
  const one = async (jobId: string): Promise<JobDependency> => {
    const found = await stateOf(jobId).catch((cause) => {
      // If the dependency's record was lost through disk damage, report it as missing, so that the job that depends on
      // it can still be read.
      if (isDataLost(cause)) return undefined;
      throw cause;
    });
    const state = found === undefined ? "missing" : stateName(found);
    const met = record.waits === 0 || !reads.stillWaits(record, jobId);
    return create(JobDependencySchema, { jobId, state, met, reason: met ? "" : reasonOf(jobId, state) });
  };
  return await Promise.all(record.request.dependsOn.map(one));
}

function reasonOf(jobId: string, state: string): string {
  switch (state) {
    case "missing":
      return `job ${jobId} does not exist; cancel or delete the job that depends on it`;
    case "parked":
    case "dead":
    case "cancelled":
      return `${jobId} is ${state}; retry it, or cancel the job that depends on it`;
    case "held":
      return `${jobId} is held; approve it so that it can run`;
    default:
      return `${jobId} is ${state}`;
  }
}
