import type { MessageInitShape } from "@bufbuild/protobuf";
import { callUnaryMethod, useTransport } from "@connectrpc/connect-query";
import {
  type JobSummary,
  type SearchJobsRequestSchema,
  type SearchJobsResponse,
  SearchService,
} from "@corvo/gen/corvo/v1/search_pb.js";
import { type InfiniteData, useInfiniteQuery } from "@tanstack/react-query";
import { useEffect, useMemo, useState } from "react";
import { useLive } from "../../live/use-live.js";
import { msOf } from "../../words/time.js";

const { searchJobs } = SearchService.method;
const pageSize = 100;
type Pages = InfiniteData<SearchJobsResponse, string>;
type Key = [kind: string, query: string, epoch: number];

export interface ListedJob {
  job: JobSummary;
  /** It has changed and does not match any more. It stays until the list is read again. */
  gone: boolean;
}

/**
 * The jobs that match, newest first. Rows keep their places: values change in them, and new jobs are only counted until
 * `readAgain`.
 */
export function useJobs(request: MessageInitShape<typeof SearchJobsRequestSchema> | undefined, key: string) {
  const transport = useTransport();
  const [epoch, setEpoch] = useState(0);
  const list = useInfiniteQuery<SearchJobsResponse, Error, Pages, Key, string>({
    queryKey: ["jobs", key, epoch],
    // Of the same search: the old rows stay until the new ones are there.
    placeholderData: (old, query) => (query?.queryKey[1] === key ? old : undefined),
    queryFn: ({ pageParam, signal }) =>
      callUnaryMethod(transport, searchJobs, { ...request, why: true, limit: pageSize, cursor: pageParam }, { signal }),
    initialPageParam: "",
    getNextPageParam: (last) => (last.hasMore ? last.cursor : undefined),
    enabled: request !== undefined,
    staleTime: Number.POSITIVE_INFINITY,
    meta: { keepsRows: true },
  });
  const latest = useLive(
    searchJobs,
    { ...request, why: true, limit: pageSize },
    { everyMs: request === undefined ? false : 3000 },
  );
  const pages = list.data?.pages;
  const now = latest.isPlaceholderData ? undefined : latest.data;

  const { jobs, newer } = useMemo(() => {
    const loaded = pages?.flatMap((page) => page.jobs) ?? [];
    if (now === undefined) return { jobs: loaded.map((job): ListedJob => ({ job, gone: false })), newer: 0 };
    const current = new Map(now.jobs.map((job) => [job.id, job]));
    const oldest = now.hasMore ? (msOf(now.jobs.at(-1)?.createdAt) ?? 0) : 0;
    // What is newer than this response says nothing about.
    const newest = msOf(now.jobs[0]?.createdAt) ?? Number.POSITIVE_INFINITY;
    const known = new Set(loaded.map(({ id }) => id));
    return {
      jobs: loaded.map((job): ListedJob => {
        const changed = current.get(job.id);
        const addedMs = msOf(job.createdAt) ?? 0;
        return { job: changed ?? job, gone: changed === undefined && addedMs > oldest && addedMs <= newest };
      }),
      newer: now.jobs.filter(({ id }) => !known.has(id)).length,
    };
  }, [pages, now]);

  // Where no row can move, new jobs appear by themselves.
  const isOver = pages !== undefined && newer > 0 && jobs.every(({ gone }) => gone);
  useEffect(() => {
    if (isOver) setEpoch((old) => old + 1);
  }, [isOver]);

  return {
    list,
    jobs: pages && jobs,
    /** New jobs that are not in the list. At most one page is counted. */
    newer: pages && newer,
    readAgain: () => setEpoch((old) => old + 1),
    /** About the latest search. */
    facts: now ?? pages?.[0],
  };
}
