// Implements the `BatchService` methods that the engine cannot handle alone, because they read the archive of finished
// jobs or the search index.

import { fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import * as pb from "@corvo/gen/corvo/v1/batch_pb.js";
import { CountJobsResponseSchema, SearchJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { limits, toMessage } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { within } from "../../features/search/queries.js";
import { commands } from "../../rpc/commands.js";
import { readsOf } from "../../rpc/context.js";
import { findJob, jobNotFound } from "../../rpc/find-job.js";
import { applied, setLogIndex } from "../../rpc/index-waits.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { dependencies } from "./dependencies.js";
import type { ServiceDeps } from "./deps.js";
import { querySearchIndex, shownJobs } from "./search.js";

export const batchService = (deps: ServiceDeps): Handlers<typeof pb.BatchService> => {
  const changes = commands(deps, pb.BatchService);
  return {
    // The number of open batches is limited, because an open batch is never deleted automatically. The limit is stored
    // in the Raft command, so that replaying the log gives the same result even if a later version changes the limit.
    createBatch: (request, context) => changes.createBatch({ ...request, openMax: limits.openBatchesMax }, context),
    getDependencies: ({ jobId }, context) => getDependencies(deps, callOf(context), jobId),
    getChildren: (request, context) => getChildren(deps, callOf(context), request),
  };
};

/** Returns the dependencies of a job, and the jobs that depend on it. */
async function getDependencies(
  deps: ServiceDeps,
  call: Call,
  jobId: string,
): Promise<MessageInitShape<typeof pb.GetDependenciesResponseSchema>> {
  const record = await findJob(deps, call, jobId);
  if (!record) throw jobNotFound(jobId);
  const dependsOn = await dependencies(deps, call, record);
  const waiting = dependsOn.filter(({ met }) => !met).length;
  return { dependsOn, waiting, dependents: readsOf(deps, call).waitingFor(record, 1000) };
}

const noChildren = { total: 0, pending: 0, succeeded: 0, failed: 0, cancelled: 0, deleted: 0 };

/**
 * Returns a job's child jobs. The counts by state come from the engine. The list of jobs comes from the search index,
 * and is empty if the search index is disabled.
 */
async function getChildren(
  deps: ServiceDeps,
  call: Call,
  { jobId, limit, cursor, minIndex }: pb.GetChildrenRequest,
): Promise<pb.GetChildrenResponse> {
  const { engine } = deps.replica;
  await applied(deps, call, Number(minIndex));
  const filter = { parent: jobId, ...within(deps, call) };
  const list =
    deps.view !== undefined && jobId !== ""
      ? await querySearchIndex(deps, call, Number(minIndex), (view, timeMs, by) =>
          view.page({ filter, sort: "created_at", order: "desc", limit, cursor }, timeMs, by),
        )
      : undefined;
  if (list === undefined) setLogIndex(call, engine.appliedIndex);
  const found = list && fromBinary(SearchJobsResponseSchema, list);
  const kept = readsOf(deps, call).children(jobId);
  const isForgotten = kept === undefined && Boolean(found?.jobs.length) && filter.onlyQueues === undefined;
  return toMessage(pb.GetChildrenResponseSchema, {
    ...(isForgotten ? await countChildren(deps, call, jobId, Number(minIndex)) : (kept ?? noChildren)),
    jobs: shownJobs(call, found?.jobs ?? []),
    cursor: found?.cursor ?? "",
    logIndex: found?.logIndex ?? engine.appliedIndex,
  });
}

/** Counts a job's children in the search index, because the engine forgets finished families when memory is short. */
async function countChildren(deps: ServiceDeps, call: Call, parent: string, minIndex: number) {
  const query = { filter: { parent }, by: [{ name: "state", prefix: "" }], limit: 100 };
  const counted = await querySearchIndex(deps, call, minIndex, (view, timeMs, by) => view.count(query, timeMs, by));
  const { total, counts } = fromBinary(CountJobsResponseSchema, counted);
  const [succeeded, failed, cancelled] = ["completed", "dead", "cancelled"].map(
    (state) => counts.find(({ value }) => value === state)?.count ?? 0n,
  );
  return { total, pending: total - succeeded - failed - cancelled, succeeded, failed, cancelled, deleted: 0n };
}
