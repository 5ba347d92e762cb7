// The hooks that poll `LiveService` for the state of queues, workers, jobs and the cluster.
import type { DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import { ClusterService } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { LiveService, LiveTopic, type PollRequestSchema, type PollResponse } from "@corvo/gen/corvo/v1/live_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { type JobSummary, SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useMemo } from "react";
import { noteResponse } from "../api/server-status.js";
import { useSession } from "../api/session.js";
import { binaryTransport } from "../api/transport.js";
import { msOf } from "../words/time.js";
import { pollMs } from "./use-live.js";

const service = createClient(LiveService, binaryTransport);
/** A poll that takes longer counts as a lost connection. */
const timeoutMs = 10_000;

async function poll(request: MessageInitShape<typeof PollRequestSchema>, signal: AbortSignal): Promise<PollResponse> {
  const response = await service.poll(request, { signal, timeoutMs });
  noteResponse(msOf(response.now));
  return response;
}

type Part = "totals" | "conditions" | "serverConditions" | "queues" | "workers" | "cluster" | "errors";
type Source = readonly [LiveTopic, DescMethod];

const overview: Source = [LiveTopic.OVERVIEW, StatsService.method.getStats];

/** For each part of the response, its topic and the method that a user must be allowed to call in order to see it. */
const sources: Record<Part, Source> = {
  totals: overview,
  conditions: overview,
  serverConditions: overview,
  queues: [LiveTopic.QUEUES, QueueService.method.listQueues],
  workers: [LiveTopic.WORKERS, ClusterService.method.listWorkers],
  cluster: [LiveTopic.CLUSTER, ClusterService.method.getClusterStatus],
  errors: [LiveTopic.ERRORS, StatsService.method.listErrorGroups],
};

/** The part of the held jobs that the inbox shows. */
interface HeldPage {
  heldQueue: string;
  heldOffset: number;
}

function useTopics<Data>(
  topics: LiveTopic[],
  isAllowed: boolean,
  select: (response: PollResponse) => Data,
  page?: HeldPage,
) {
  const { mayPoll } = useSession();
  return useQuery({
    queryKey: ["poll", topics, page],
    queryFn({ client, queryKey, signal }) {
      // Only a routine poll may come from the server's cache. The first one, and the one after an action, must show
      // what the user has just done.
      const { data, isInvalidated } = client.getQueryState(queryKey)!;
      return poll({ topics, ...page, allowCached: data !== undefined && !isInvalidated }, signal);
    },
    select,
    enabled: mayPoll && isAllowed,
    refetchInterval: pollMs,
    // A page that is opened later must not start with old numbers.
    gcTime: pollMs,
  }).data;
}

/**
 * Polls one part of the server's state. Components that use the same topic share its requests. Returns undefined until
 * the part has arrived, and if the user may not see it.
 */
export function usePolled<Name extends Part>(part: Name): PollResponse[Name] | undefined {
  const [topic, method] = sources[part];
  return useTopics([topic], useSession().may(method), (response) => response[part]);
}

/** Polls a page of the held jobs, and the number of held jobs in each queue. */
export function usePolledInbox(page: HeldPage): Pick<PollResponse, "heldJobs" | "heldQueues"> | undefined {
  return useTopics([LiveTopic.INBOX], useSession().may(SearchService.method.searchJobs), (response) => response, page);
}

/** Polls a fact that every response has. It comes with the overview, which the navigation needs anyway. */
export function useServerFact<Fact extends "serverVersion" | "leaderId" | "logIndex">(fact: Fact) {
  const [topic, method] = overview;
  return useTopics(useSession().may(method) ? [topic] : [], true, (response) => response[fact]);
}

/** Polls the summaries of jobs, and returns them by ID. A deleted job has the value null. */
export function usePolledJobs(jobIds: string[]): ReadonlyMap<string, JobSummary | null> {
  const session = useSession();
  const { data } = useQuery({
    queryKey: ["poll jobs", jobIds],
    async queryFn({ signal }) {
      const { jobs } = await poll({ jobIds }, signal);
      return jobIds.map((id) => [id, jobs.find((job) => job.id === id) ?? null] as const);
    },
    enabled: jobIds.length > 0 && session.mayPoll && session.may(SearchService.method.searchJobs),
    refetchInterval: pollMs,
    placeholderData: keepPreviousData,
    gcTime: 0,
  });
  return useMemo(() => new Map(data), [data]);
}
