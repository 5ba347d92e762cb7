// The hook that loads the statistics for charts.
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type GetStatsResponse, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import { useState } from "react";
import { serverNow, useNow } from "../api/server-status.js";
import type { Range } from "../words/series.js";
import { periodOf } from "../words/zoom.js";
import { useLive } from "./use-live.js";

/** The numbers of a period, and the time of the server when they were read. */
export interface Stats {
  data: GetStatsResponse | undefined;
  atMs: number;
  /** True until the numbers of the chosen period and queue have arrived. */
  isLoading: boolean;
  /** The error, if the data could not be loaded. Charts must not draw that as a period without activity. */
  failure: unknown;
}

/** Loads statistics for one queue or for all queues. Long periods are refreshed less often. */
export function useStats(range: Range, queue: string, everyMs: number): Stats {
  // In whole intervals, so that the request stays the same for a while.
  const now = useNow();
  const [fromMs] = periodOf(range, now);
  const to = range.toMs === undefined ? undefined : timestampFromMs(range.toMs - 1);
  const request = { queue, from: timestampFromMs(fromMs), to, runTimes: queue !== "" };
  const { data, dataUpdatedAt, error, isPlaceholderData } = useLive(StatsService.method.getStats, request, {
    everyMs: Math.max(everyMs, range.stepMs / 10),
  });
  // Each new request clears the query's error, but the failure lasts until a request has succeeded.
  const [lastError, setLastError] = useState(error);
  if (error !== null && error !== lastError) setLastError(error);
  // A period that only moves with the clock keeps its chart while the next interval loads.
  const choice = JSON.stringify([queue, range.label, range.toMs]);
  const [loadedChoice, setLoadedChoice] = useState<string>();
  if (data !== undefined && !isPlaceholderData && loadedChoice !== choice) setLoadedChoice(choice);
  // While another period loads, the data are those of the one before, and have no time.
  return {
    data,
    isLoading: data === undefined || loadedChoice !== choice,
    failure: data === undefined && lastError,
    atMs: dataUpdatedAt === 0 ? now : dataUpdatedAt + serverNow() - Date.now(),
  };
}
