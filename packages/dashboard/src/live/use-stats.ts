import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type GetStatsResponse, StatsService } from "@corvo/gen/corvo/v1/stats_pb.js";
import type { Range } from "../words/series.js";
import { serverNow, useNow } from "./pulse.js";
import { useLive } from "./use-live.js";

/** The numbers of a period, and the time of the server when they were read. */
export interface Stats {
  data: GetStatsResponse | undefined;
  atMs: number;
}

/** For one queue or for all. Long periods are read less often. */
export function useStats({ steps, stepMs }: Range, queue: string, everyMs: number): Stats {
  // In whole intervals, so that the request stays the same for a while.
  const now = useNow();
  const fromMs = (Math.floor(now / stepMs) - steps + 1) * stepMs;
  const request = { queue, from: timestampFromMs(fromMs) };
  const { data, dataUpdatedAt } = useLive(StatsService.method.getStats, request, {
    everyMs: Math.max(everyMs, stepMs / 10),
  });
  return { data, atMs: data === undefined ? now : dataUpdatedAt + serverNow() - Date.now() };
}
