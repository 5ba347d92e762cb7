// Sums up the tokens and cost that jobs have reported, for the usage and billing summaries of BudgetService.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { UsageWalk } from "@corvo/engine";
import { nanosPerUsd, type UsageGrouping, type UsageTotals } from "@corvo/engine";
import type {
  GetBillingSummaryRequest,
  GetBillingSummaryResponseSchema,
  GetUsageSummaryRequest,
  GetUsageSummaryResponseSchema,
} from "@corvo/gen/corvo/v1/budget_pb.js";
import { parseDurationWithDays, quoted } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import { knownQueues, ownName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { timestamp } from "../../util/messages.js";
import { longRead } from "../interceptors/read-turns.js";

const defaultPeriod = "24h";

function parsePeriod(given: string): { period: string; ms: number } {
  const period = given || defaultPeriod;
  const ms = parseDurationWithDays(period);
  if (Number.isNaN(ms) || ms <= 0) {
    throw rejected("INVALID_PERIOD", `invalid period ${quoted(period)}: use a duration such as 90m, 24h or 7d`, {
      field: "period",
    });
  }
  return { period, ms };
}

/** While adding up usage, we yield to other requests after this many records, which take about a millisecond. */
const rowsPerTurn = 2_000;
/**
 * The maximum number of times that a scan of the usage records may start over. A scan starts over whenever the engine
 * merges old records, which it does several times in a row once a minute.
 */
const restartsMax = 20;

/** Adds up the token usage and cost recorded since `fromMs`, pausing regularly to let other requests run. */
async function sumUsage(
  { replica, readTurns }: RpcDeps,
  call: Call,
  fromMs: number,
  by: UsageGrouping | undefined,
): Promise<UsageWalk> {
  const walk = replica.engine.usageWalk(fromMs, by, knownQueues(principalOf(call)));
  while (!walk.step(rowsPerTurn)) {
    if (walk.restarts > restartsMax)
      throw rejected(
        "UNAVAILABLE",
        "Cannot report the usage, because it kept changing during the request. Try again.",
        {
          retryAfterMs: 1000,
        },
      );
    await readTurns.next(call);
  }
  return walk;
}

function totalsFields({ costNanos, count, ...tokens }: UsageTotals) {
  return {
    inputTokens: BigInt(tokens.inputTokens),
    outputTokens: BigInt(tokens.outputTokens),
    cacheCreationTokens: BigInt(tokens.cacheCreationTokens),
    cacheReadTokens: BigInt(tokens.cacheReadTokens),
    costUsd: costNanos / nanosPerUsd,
    count: BigInt(count),
  };
}

/**
 * Sorts usage groups by cost, highest first, and then by name. If the usage is grouped by hour or day, the groups are
 * sorted by time instead.
 */
function sorted(groups: ReadonlyMap<string, UsageTotals>, by?: UsageGrouping): { key: string; totals: UsageTotals }[] {
  const isTime = by === "hour" || by === "day";
  return [...groups]
    .map(([key, totals]) => ({ key, totals }))
    .sort((a, b) => (isTime ? 0 : b.totals.costNanos - a.totals.costNanos) || (a.key < b.key ? -1 : 1));
}

export async function usageSummary(
  deps: RpcDeps,
  call: Call,
  request: GetUsageSummaryRequest,
): Promise<MessageInitShape<typeof GetUsageSummaryResponseSchema>> {
  const { engine } = deps.replica;
  const { period, ms } = parsePeriod(request.period);
  // The cast is safe, because validation has already checked that `group_by` is empty, "none" or a `UsageGrouping`.
  const by = ["", "none"].includes(request.groupBy) ? undefined : (request.groupBy as UsageGrouping);
  const toMs = Math.max(deps.clock.nowMs(), engine.logTimeMs);
  const { totals, groups } = await longRead(deps, call, () => sumUsage(deps, call, toMs - ms, by));
  const nameOf = (key: string): string => (by === "queue" ? ownName(principalOf(call), key) : key);
  return {
    period,
    from: timestamp(Math.max(1, toMs - ms)),
    to: timestamp(toMs),
    totals: totalsFields(totals),
    groups: sorted(groups, by).map(({ key, totals }) => ({ key: nameOf(key), ...totalsFields(totals) })),
  };
}

export async function billingSummary(
  deps: RpcDeps,
  call: Call,
  request: GetBillingSummaryRequest,
): Promise<MessageInitShape<typeof GetBillingSummaryResponseSchema>> {
  const { engine } = deps.replica;
  const { period, ms } = parsePeriod(request.period);
  const { groups } = await longRead(deps, call, () =>
    sumUsage(deps, call, Math.max(deps.clock.nowMs(), engine.logTimeMs) - ms, "namespace"),
  );
  const summary = sorted(groups).map(({ key, totals }) => {
    const { count, ...sums } = totalsFields(totals);
    return { namespace: key, rows: count, ...sums };
  });
  return { period, summary };
}
