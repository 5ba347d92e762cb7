// Serves statistics for charts, and lists and compares error groups.

import { fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import type { Reads } from "@corvo/engine";
import { histogramBoundsMs } from "@corvo/engine";
import * as pb from "@corvo/gen/corvo/v1/stats_pb.js";
import { type Clock, pageSize, toMessage } from "@corvo/protocol";
import { type Call, RpcError, rejected } from "@corvo/transport";
import { fullName, ownName } from "../../auth/names.js";
import { type Principal, principalOf } from "../../auth/principal.js";
import { lacksData } from "../../auth/user-data.js";
import { type DescribedGroup, type Reading, withExamples } from "../../features/error-groups/examples.js";
import { readsOf } from "../../rpc/context.js";
import { applied, setLogIndex } from "../../rpc/index-waits.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { longRead } from "../interceptors/read-turns.js";
import type { ServiceDeps } from "./deps.js";
import { isPayloadPath, querySearchIndex } from "./search.js";

const minuteMs = 60_000;

export const statsService = (deps: ServiceDeps): Handlers<typeof pb.StatsService> => ({
  getThroughput: (_request, context) => throughput(deps.clock, readsOf(deps, callOf(context))),
  async getStats(request, context) {
    const call = callOf(context);
    const runTimes = request.runTimes ? await runTimesOf(deps, call, request) : undefined;
    return { ...stats(deps.clock, readsOf(deps, call), request), runTimes };
  },
  listErrorGroups(request, context) {
    const call = callOf(context);
    return longRead(deps, call, (read) => errorGroups({ deps, call, read, isPatient: true }, request));
  },
  async compareErrorGroup({ id, minIndex }, context) {
    const call = callOf(context);
    await applied(deps, call, Number(minIndex));
    const found = readsOf(deps, call).errorGroup(id);
    if (found === undefined) {
      setLogIndex(call, deps.replica.engine.appliedIndex);
      throw rejected("NOT_FOUND", `error group "${id}" not found`, { field: "id" });
    }
    const compared = await querySearchIndex(deps, call, Number(minIndex), (view, timeMs, by) =>
      view.compare(id, found.queue, timeMs, by),
    );
    const response = fromBinary(pb.CompareErrorGroupResponseSchema, compared);
    if (lacksData(call)) response.facts = response.facts.filter(({ name }) => !isPayloadPath(name));
    return response;
  },
});

/** Returns the number of enqueued, completed and failed jobs for each of the last 60 minutes. */
function throughput(clock: Clock, reads: Reads): MessageInitShape<typeof pb.GetThroughputResponseSchema> {
  const nowMs = Math.max(clock.nowMs(), reads.logTimeMs);
  const last = Math.floor(nowMs / minuteMs) * minuteMs;
  const first = last - 59 * minuteMs;
  const minutes = Array.from({ length: 60 }, (_, i) => ({
    minute: localTime(first + i * minuteMs),
    enqueued: 0n,
    completed: 0n,
    failed: 0n,
  }));
  for (const one of reads.counts("", first, nowMs)) {
    const minute = minutes[Math.round((one.atMs - first) / minuteMs)];
    if (minute === undefined || one.spanMs !== minuteMs) continue;
    minute.enqueued += BigInt(one.enqueued);
    minute.completed += BigInt(one.completed);
    minute.failed += BigInt(one.failed);
  }
  return { minutes };
}

function stats(
  clock: Clock,
  reads: Reads,
  { queue, from, to }: pb.GetStatsRequest,
): MessageInitShape<typeof pb.GetStatsResponseSchema> {
  const nowMs = Math.max(clock.nowMs(), reads.logTimeMs);
  const fromMs = from === undefined ? nowMs - 60 * minuteMs : Number(from.seconds) * 1000;
  const toMs = to === undefined ? nowMs : Number(to.seconds) * 1000;
  const oldest = queue === "" ? 0 : reads.oldestPendingMs(queue);
  return {
    points: reads
      .counts(queue, fromMs, toMs)
      .map((one) => toMessage(pb.StatsPointSchema, { ...one, seconds: one.spanMs / 1000, held: one.heldDepth })),
    boundsMs: histogramBoundsMs.map(BigInt),
    oldestPendingMs: BigInt(oldest === 0 ? 0 : Math.max(0, nowMs - oldest)),
  };
}

/** Returns undefined if the search index is off, behind or busy, because the other statistics do not need it. */
async function runTimesOf(
  deps: ServiceDeps,
  call: Call,
  { queue, minIndex }: pb.GetStatsRequest,
): Promise<pb.RunTimes | undefined> {
  if (queue === "")
    throw rejected("INVALID_VALUE", 'Run times are measured for one queue. Set "queue" too.', { field: "run_times" });
  const name = fullName(principalOf(call), queue);
  if (deps.view === undefined || deps.view.opening) return undefined;
  try {
    const found = await querySearchIndex(deps, call, Number(minIndex), (view, timeMs, by) =>
      view.runTimes(name, timeMs, by),
    );
    return fromBinary(pb.RunTimesSchema, found);
  } catch (cause) {
    if (cause instanceof RpcError) return undefined;
    throw cause;
  }
}

async function errorGroups(
  reading: Reading,
  { queue, limit, offset, ids }: pb.ListErrorGroupsRequest,
): Promise<MessageInitShape<typeof pb.ListErrorGroupsResponseSchema>> {
  const { deps, call } = reading;
  const principal = principalOf(call);
  const wanted = fullName(principal, queue);
  const reads = readsOf(deps, call);
  const isWanted = (name: string): boolean => queue === "" || name === wanted;
  const found =
    ids.length === 0
      ? reads.errorGroups(Infinity, isWanted)
      : [...new Set(ids)]
          .flatMap((id) => reads.errorGroup(id) ?? [])
          .filter((group) => isWanted(group.queue))
          .sort((a, b) => b.lastMs - a.lastMs);
  const described = await withExamples(reading, found, { max: offset + pageSize(limit, 100) });
  const [groups, total] = [described.groups.slice(offset), described.total];
  deps.guard.checkUnchanged(call);
  return { groups: groups.map((group) => errorGroupMessage(principal, group)), total: BigInt(total) };
}

export function errorGroupMessage(
  principal: Principal | undefined,
  group: DescribedGroup,
): MessageInitShape<typeof pb.ErrorGroupSchema> {
  return toMessage(pb.ErrorGroupSchema, { ...group, queue: ownName(principal, group.queue) });
}

/** Formats a time as RFC 3339 in the server's time zone. */
function localTime(ms: number): string {
  const offsetMinutes = -new Date(ms).getTimezoneOffset();
  const text = new Date(ms + offsetMinutes * minuteMs).toISOString().slice(0, 19);
  if (offsetMinutes === 0) return `${text}Z`;
  const two = (n: number): string => String(Math.floor(Math.abs(n))).padStart(2, "0");
  return `${text}${offsetMinutes < 0 ? "-" : "+"}${two(offsetMinutes / 60)}:${two(Math.abs(offsetMinutes) % 60)}`;
}
