// Defines the topics that `Poll` returns: who may see each one, and how it is read.

import type { DescField, DescMethod, UnknownField } from "@bufbuild/protobuf";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { LiveTopic, type PollRequest, PollResponseSchema } from "@corvo/gen/corvo/v1/live_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { parseJobId } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { withExamples } from "../../features/error-groups/examples.js";
import { readsOf } from "../../rpc/context.js";
import type { LongRead } from "../../rpc/read-turns.js";
import { encode, encodedField } from "../../util/messages.js";
import { firstReason } from "../services/explain.js";
import { jobSummary } from "../services/job.js";
import { queueMessage, queueRows } from "../services/queue.js";
import { errorGroupMessage } from "../services/stats.js";
import { workerMessage, workerRows, workersByQueue } from "../services/worker-list.js";
import type { LiveDeps } from "./deps.js";
import { readOverview, recentErrorGroups } from "./overview.js";
import { unusedFeatures } from "./unused-features.js";

export interface Topic {
  /** The method that returns the same data. Its permission also protects the topic. */
  readonly method: DescMethod;
  /** Returns the parts of a request that change what is read, if there are any. */
  variant?(request: PollRequest): string;
  /** Yields the topic's messages, each with the field of `PollResponse` that it belongs in. */
  read(source: Source): AsyncIterable<[DescField, object]>;
}

interface Source {
  deps: LiveDeps;
  call: Call;
  read: LongRead;
  request: PollRequest;
  spentUsd(): Promise<number>;
}

const { field } = PollResponseSchema;
const heldMax = 500;

export const topics: Partial<Record<LiveTopic, Topic>> = {
  [LiveTopic.OVERVIEW]: {
    method: StatsService.method.getStats,
    async *read({ deps, call, read, spentUsd }) {
      const { totals, conditions, serverConditions } = await readOverview(deps, call, read);
      yield [field.totals, { ...totals, spentUsd: await spentUsd(), unusedFeatures: unusedFeatures(deps, call) }];
      for (const one of conditions) yield [field.conditions, one];
      for (const one of serverConditions) yield [field.serverConditions, one];
    },
  },
  [LiveTopic.QUEUES]: {
    method: QueueService.method.listQueues,
    async *read({ deps, call, read }) {
      const workers = await workersByQueue(deps, call, read);
      for (const row of queueRows(deps, call, workers, true)) yield [field.queues, queueMessage(row)];
    },
  },
  [LiveTopic.WORKERS]: {
    method: ClusterService.method.listWorkers,
    async *read({ deps, call, read }) {
      for (const row of await workerRows(deps, call, read)) yield [field.workers, workerMessage(row)];
    },
  },
  [LiveTopic.CLUSTER]: {
    method: ClusterService.method.getClusterStatus,
    async *read({ deps, call }) {
      yield [field.cluster, deps.clusterStatus(call)];
    },
  },
  [LiveTopic.INBOX]: {
    method: SearchService.method.searchJobs,
    variant: ({ heldOffset, heldQueue }) => `${heldOffset} ${heldQueue}`,
    async *read({ deps, call, request: { heldOffset, heldQueue } }) {
      const reads = readsOf(deps, call);
      const page = reads.heldJobs({ queue: heldQueue, offset: heldOffset, max: heldMax });
      for (const { queue, jobs } of reads.heldQueues()) yield [field.heldQueues, { queue, jobs: BigInt(jobs) }];
      for (const { id } of page) {
        const record = reads.findLive(parseJobId(id)!);
        const hold = record?.holds.at(0);
        // The job may have been approved since it was listed.
        if (record === undefined || hold === undefined) continue;
        const summary = jobSummary(record, deps.replica.engine.level);
        if (hold.kind === HoldKind.QUESTION) summary.why = firstReason(deps, call, id);
        yield [field.heldJobs, summary];
      }
    },
  },
  [LiveTopic.ERRORS]: {
    method: StatsService.method.listErrorGroups,
    async *read({ deps, call, read }) {
      const who = principalOf(call);
      const { groups } = await withExamples({ deps, call, read }, recentErrorGroups(deps, call), { max: Infinity });
      for (const group of groups) yield [field.errors, errorGroupMessage(who, group)];
    },
  },
};

/** Reads a topic and encodes it, so that any number of responses can include it. It pauses for other requests. */
export async function encodeTopic(topic: Topic, source: Source): Promise<UnknownField[]> {
  const encoded: UnknownField[] = [];
  for await (const [place, message] of topic.read(source)) {
    encoded.push(encodedField(place, encode(place.message!, message as never)));
    await source.read.end();
  }
  return encoded;
}
