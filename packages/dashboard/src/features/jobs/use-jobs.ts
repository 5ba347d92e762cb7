// Loads the pages of a job search, and keeps the visible jobs up to date.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { callUnaryMethod, skipToken, useTransport } from "@connectrpc/connect-query";
import {
  type JobSummary,
  type SearchJobsRequestSchema,
  type SearchJobsResponse,
  SearchService,
} from "@corvo/gen/corvo/v1/search_pb.js";
import { type InfiniteData, useInfiniteQuery } from "@tanstack/react-query";
import { useCallback, useEffect, useMemo, useRef, useState } from "react";
import { useLive } from "../../live/use-live.js";
import { usePolledJobs } from "../../live/use-polled.js";
import { currentRows } from "./rows.js";

const { searchJobs } = SearchService.method;
const pageSize = 100;
type Pages = InfiniteData<SearchJobsResponse, string>;
type Key = [kind: string, query: string, epoch: number];

/** Rows are polled when the user has stopped scrolling for this time, because other rows need a new request. */
const settleMs = 200;
/** The server's limit on jobs in one poll. */
const polledMax = 200;

/**
 * The jobs that match a search, newest first. Polls update the rows in place. New jobs are only counted until
 * `readAgain` is called.
 */
export function useJobs(request: MessageInitShape<typeof SearchJobsRequestSchema> | undefined, key: string) {
  const transport = useTransport();
  const [epoch, setEpoch] = useState(0);
  const firstPage = { ...request, why: true, limit: pageSize, allowPartial: true };
  const list = useInfiniteQuery<SearchJobsResponse, Error, Pages, Key, string>({
    queryKey: ["jobs", key, epoch],
    // Of the same search: the old rows stay until the new ones are there.
    placeholderData: (old, query) => (query?.queryKey[1] === key ? old : undefined),
    queryFn: ({ pageParam, signal }) =>
      callUnaryMethod(transport, searchJobs, { ...firstPage, cursor: pageParam }, { signal }),
    initialPageParam: "",
    getNextPageParam: (last) => (last.hasMore ? last.cursor : undefined),
    enabled: request !== undefined,
    staleTime: Number.POSITIVE_INFINITY,
    meta: { keepsRows: true },
  });
  const latest = useLive(searchJobs, request ? firstPage : skipToken);
  const pages = list.data?.pages;
  const now = latest.isPlaceholderData ? undefined : latest.data;
  const loaded = useMemo(() => pages?.flatMap((page) => page.jobs) ?? [], [pages]);
  const { polled, onDrawn } = useDrawnJobs(loaded, now?.jobs ?? loaded);
  const jobs = currentRows({ loaded, latest: now, polled, states: request?.state ?? [] });
  const newer = useMemo(() => {
    const known = new Set(loaded.map(({ id }) => id));
    return now?.jobs.filter(({ id }) => !known.has(id)).length ?? 0;
  }, [loaded, now]);

  // Where no row can move, new jobs appear by themselves: once for each search that finds some.
  const overAt = pages !== undefined && newer > 0 && jobs.every(({ gone }) => gone) ? now : undefined;
  useEffect(() => {
    if (overAt !== undefined) setEpoch((old) => old + 1);
  }, [overAt]);

  return {
    list,
    jobs: pages && jobs,
    /** New jobs that are not in the list. At most one page is counted. */
    newer: pages && newer,
    readAgain: () => setEpoch((old) => old + 1),
    /** The table calls this function when it draws other rows. */
    onDrawn,
    /** About the latest search. */
    facts: factsOf(now ?? pages?.[0], pages ?? [], loaded.length),
  };
}

/** A search that has stopped early without an exact total has counted only its own matches, and further pages have found more. */
function factsOf(latest: SearchJobsResponse | undefined, pages: readonly SearchJobsResponse[], loaded: number) {
  if (!(latest?.partial && latest.totalAtLeast) || pages.length === 0) return latest;
  const durationMs = pages.reduce((sum, page) => sum + page.durationMs, 0n);
  return { total: BigInt(loaded), totalAtLeast: pages.at(-1)!.hasMore, durationMs };
}

/** Polls the jobs whose rows are drawn, unless the latest search has returned them. A table reports its rows to `onDrawn`. */
function useDrawnJobs(loaded: readonly JobSummary[], searched: readonly JobSummary[]) {
  const [[first, end], setDrawn] = useState([0, 0]);
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const onDrawn = useCallback((from: number, to: number) => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => setDrawn([from, to]), settleMs);
  }, []);
  const current = new Set(searched.map(({ id }) => id));
  const others = loaded.slice(first, end).filter(({ id }) => !current.has(id));
  return { polled: usePolledJobs(others.slice(0, polledMax).map(({ id }) => id)), onDrawn };
}
