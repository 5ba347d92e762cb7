// Defines the topics that a dashboard can subscribe to, and where the rows of each topic come from.

import type { ErrorGroupRecord, MarkedJob } from "@corvo/engine";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { LiveTopic } from "@corvo/gen/corvo/v1/live_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { knownQueues } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { readsOf } from "../../rpc/context.js";
import { jobSummary } from "../services/job.js";
import { type QueueRow, queueMessage, queueRows } from "../services/queue.js";
import { errorGroupMessage } from "../services/stats.js";
import { type WorkerRow, workerMessage, workerRows, workersByQueue } from "../services/worker-list.js";
import { Board, type Part, type Topic } from "./board.js";
import type { LiveDeps } from "./deps.js";
import { overviewTopic } from "./overview.js";

const heldMax = 500;
const errorGroupsMax = 500;

/** Creates an empty cache (a `Board`) for the rows of a topic. Returns undefined if the topic is unknown. */
export function boardOf(deps: LiveDeps, topic: LiveTopic): Board | undefined {
  const make = makers[topic as keyof typeof makers];
  return make && new Board(make(deps) as Topic<object>, deps.readTurns);
}

const makers = {
  [LiveTopic.OVERVIEW]: overviewTopic,
  [LiveTopic.QUEUES]: queues,
  [LiveTopic.WORKERS]: workers,
  [LiveTopic.CLUSTER]: cluster,
  [LiveTopic.INBOX]: inbox,
  [LiveTopic.ERRORS]: errors,
};

/**
 * The list of workers is refreshed at most once in this many milliseconds. Refreshing it on every change would be too
 * expensive, because the list is slow to read and changes whenever a worker fetches a job.
 */
const workersEveryMs = 1_000;

function queues(deps: LiveDeps): Topic<QueueRow> {
  let workers = { byQueue: new Map() as ReadonlyMap<string, number>, atMs: Number.NEGATIVE_INFINITY };
  return {
    method: QueueService.method.listQueues,
    async rows(call, read) {
      const nowMs = deps.clock.monotonicMs();
      if (nowMs - workers.atMs >= workersEveryMs)
        workers = { byQueue: await workersByQueue(deps, call, read), atMs: nowMs };
      return byName(queueRows(deps, call, workers.byQueue, true));
    },
    changed: (row) => ({ queues: [queueMessage(row)] }),
    gone: (goneQueues) => ({ goneQueues }),
  };
}

function* byName(rows: Iterable<QueueRow>): Generator<[string, QueueRow]> {
  for (const row of rows) yield [row.name, row];
}

function workers(deps: LiveDeps): Topic<WorkerRow> {
  return {
    method: ClusterService.method.listWorkers,
    everyMs: workersEveryMs,
    rows: async (call, read) => (await workerRows(deps, call, read)).map((row) => [row.id, row]),
    changed: (row) => ({ workers: [workerMessage(row)] }),
    gone: (goneWorkerIds) => ({ goneWorkerIds }),
  };
}

function cluster(deps: LiveDeps): Topic<Part> {
  return {
    method: ClusterService.method.getClusterStatus,
    everyMs: 1000,
    rows: (call) => [["", { cluster: deps.clusterStatus(call) }]],
    changed: (row) => row,
    gone: () => ({}),
  };
}

function inbox(deps: LiveDeps): Topic<MarkedJob> {
  return {
    method: SearchService.method.searchJobs,
    rows: (call) =>
      readsOf(deps, call)
        .heldJobs(heldMax)
        .map((job) => [job.id, job]),
    changed({ id }, call) {
      const record = readsOf(deps, call).findLive(parseJobId(id)!);
      // The job may have been approved since it was listed.
      return { heldJobs: record?.holds.length ? [jobSummary(record)] : undefined };
    },
    gone: (goneHeldJobIds) => ({ goneHeldJobIds }),
  };
}

function errors({ replica }: LiveDeps): Topic<ErrorGroupRecord> {
  return {
    method: StatsService.method.listErrorGroups,
    rows(call: Call) {
      const who = principalOf(call);
      return replica.engine.errorGroups(errorGroupsMax, knownQueues(who)).map((one) => [one.id, one] as const);
    },
    changed: (row, call) => ({ errors: [errorGroupMessage(principalOf(call), row)] }),
    gone: (goneErrorIds) => ({ goneErrorIds }),
  };
}
