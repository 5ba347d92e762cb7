// What a worker tells a job's limits when an attempt finishes: the attempt's real cost, and pauses after a status 429.

import { checkOptions } from "../core/option-names.js";
import { checkedText } from "../gen/conversions.js";
import type { FetchedJob } from "./fetched-job.gen.js";
import { costMax } from "./flow.js";

/** Tells one of a job's limits what happened during an attempt. It applies to the key that the job uses. */
export interface LimitReport {
  /** The name of the limit. */
  name: string;
  /**
   * The attempt's real cost, from 0 to 1,000,000,000. The key's rate limit is corrected by the difference from the cost
   * that was charged at the start. By default, nothing is corrected.
   */
  cost?: number;
  /** Pauses the key for all workers for this many ms, up to a day. */
  pauseMs?: number;
}

/** The option of `ack`, `fail`, `release` and `commit` that reports to the job's limits. */
export interface LimitReportOptions {
  /** At most one report for each of the job's limits. The reports take effect only if the call succeeds. */
  limits?: readonly LimitReport[];
}

const pauseMsMax = 86_400_000;

/** Checks reports and converts them for a request. */
export function encodeReports(reports: readonly LimitReport[] = []) {
  return reports.map((report, i) => {
    checkOptions(`limits[${i}]`, report, { name: true, cost: true, pauseMs: true });
    const { name, cost, pauseMs } = report;
    return {
      name: checkedText(name, `limits[${i}].name`),
      cost: cost === undefined ? undefined : checkedRealCost(`limits[${i}].cost`, cost),
      pauseMs: BigInt(pauseMs === undefined ? 0 : checkedPauseMs(`limits[${i}].pauseMs`, pauseMs)),
    };
  });
}

/** Returns the reports with `cost` added to the charges of a limit. Throws if the job does not use that limit. */
export function withCharge(
  job: FetchedJob,
  reports: readonly LimitReport[],
  name: string,
  cost: number,
): LimitReport[] {
  const error = unusedLimitError(job, name);
  if (error) throw error;
  const sum = chargedTo(reports, name) + checkedRealCost("cost", cost);
  return [...reports.filter((report) => report.name !== name), { name, cost: Math.min(sum, costMax) }];
}

/** Returns the reports with a pause for a limit. The limit gets back whatever the handler has not charged to it. */
export function withPause(reports: readonly LimitReport[], name: string, pauseMs: number): LimitReport[] {
  return [...reports.filter((report) => report.name !== name), { name, cost: chargedTo(reports, name), pauseMs }];
}

/** Returns an error if the job does not use a limit with this name. */
export function unusedLimitError({ flow }: FetchedJob, name: string): RangeError | undefined {
  const names = flow?.limits.map((limit) => limit.name) ?? [];
  if (names.includes(name)) return undefined;
  const remedy =
    names.length > 0 ? `Its limits are: ${names.join(", ")}.` : "Add it to flow.limits when you enqueue the job.";
  return new RangeError(`The job does not use the limit "${String(name).slice(0, 70)}". ${remedy}`);
}

/** A pause of 0 is rejected, because a missing Retry-After header would otherwise make a job retry without any delay. */
export function checkedPauseMs(name: string, ms: number): number {
  if (ms > 0 && ms <= pauseMsMax) return Math.ceil(ms);
  throw new RangeError(`Invalid ${name} ${ms}: use 1 to ${pauseMsMax} ms (a day).`);
}

function checkedRealCost(name: string, cost: number): number {
  if (typeof cost === "number" && cost >= 0 && cost <= costMax) return Math.ceil(cost);
  throw new RangeError(`Invalid ${name} ${cost}: use a number from 0 to ${costMax}.`);
}

function chargedTo(reports: readonly LimitReport[], name: string): number {
  return reports.find((report) => report.name === name)?.cost ?? 0;
}
