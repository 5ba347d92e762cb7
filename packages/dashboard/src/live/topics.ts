import type { DescMethod } from "@bufbuild/protobuf";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { LiveTopic } from "@corvo/gen/corvo/v1/live_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";

/** What a user has to be allowed to see a topic. */
const methods: readonly (readonly [LiveTopic, DescMethod])[] = [
  [LiveTopic.OVERVIEW, StatsService.method.getStats],
  [LiveTopic.QUEUES, QueueService.method.listQueues],
  [LiveTopic.WORKERS, ClusterService.method.listWorkers],
  [LiveTopic.CLUSTER, ClusterService.method.getClusterStatus],
  [LiveTopic.INBOX, SearchService.method.searchJobs],
  [LiveTopic.ERRORS, StatsService.method.listErrorGroups],
];

/** All topics that the server does not refuse. The rail needs most of them on every page. */
export function topicsFor(may: (method: DescMethod) => boolean): LiveTopic[] {
  return methods.filter(([, method]) => may(method)).map(([topic]) => topic);
}
