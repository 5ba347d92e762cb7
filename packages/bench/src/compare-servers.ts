import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Bounds, Measured } from "./loads.js";
import { ServerProcess } from "./server-process.js";
import { sideBySide } from "./side-by-side.js";
import { median, type Result, rate, round, type TestBed } from "./test-bed.js";

/** The speed of a shared machine changes from second to second, so both halves of a pair fit into one. */
const turnMs = 200;
/** Least number of rounds; `--runs` can ask for more. */
const roundsMin = 7;
/** Each turn has new connections. When the first ones end, V8 compiles much again, so that must happen in the warm-up. */
const warmParts = 20;

export interface Setting {
  flags: readonly string[];
  env?: Record<string, string>;
}

export interface Comparison {
  without: Setting;
  having: Setting;
  load: (server: ServerProcess, bounds: Bounds) => Promise<Measured>;
  /** Both servers complete this many jobs first, so that they have the same age and data. */
  warmJobs: number;
}

interface Round {
  /** In per cent. */
  cost: number;
  /** Of the main thread's processor time, in per cent. Undefined: this system cannot measure it. */
  cpuCost: number | undefined;
  /** Jobs a second, without and with the setting. */
  rates: number[];
  /** All that the server with the setting has completed. */
  jobs: number;
  errors: number;
}

/**
 * Measures how much a setting of the server reduces a rate, in per cent. Equal processes differ for as long as they run,
 * which more turns do not even out. So each round has two new ones, and counts as one value.
 */
export async function costOfSetting(
  bed: TestBed,
  home: string,
  comparison: Comparison,
): Promise<Result & Pick<Round, "jobs">> {
  const rounds: Round[] = [];
  for (let i = 0; i < Math.max(roundsMin, bed.options.runs); i++) {
    rounds.push(await roundOf(bed, join(home, "round"), comparison, i % 2 === 0 ? [0, 1] : [1, 0]));
    const { cost, cpuCost, rates } = rounds[i];
    const cpu = cpuCost === undefined ? "" : `, ${round(cpuCost)} % of the main thread`;
    bed.options.say(`  round ${i + 1}: ${round(cost)} % of ${rates[0]} jobs/s${cpu}`);
  }
  const { mean, low, high } = meanInterval(rounds.map(({ cost }) => cost));
  const [bare, loaded] = [0, 1].map((side) => median(rounds.map(({ rates }) => rates[side])));
  const spread = `${rounds.length} pairs of processes, 95 % interval ${round(low)} to ${round(high)} %`;
  return {
    value: round(mean),
    jobs: rounds.reduce((sum, { jobs }) => sum + jobs, 0),
    errors: rounds.reduce((sum, { errors }) => sum + errors, 0),
    note: `${bare} jobs/s without, ${loaded} with; ${spread}${cpuNote(rounds)}`,
  };
}

function cpuNote(rounds: readonly Round[]): string {
  const costs = rounds.flatMap(({ cpuCost }) => cpuCost ?? []);
  if (costs.length < rounds.length) return "";
  const { mean, low, high } = meanInterval(costs);
  return `; time of the main thread ${round(mean)} % (${round(low)} to ${round(high)} %)`;
}

/** The median of the pairs of turns, in the order A B B A. Each server works for `--seconds`. */
async function roundOf(bed: TestBed, home: string, comparison: Comparison, order: readonly number[]): Promise<Round> {
  const { without, having, load, warmJobs } = comparison;
  const servers: ServerProcess[] = [];
  try {
    for (const side of order) {
      const { flags, env } = [without, having][side];
      servers[side] = await ServerProcess.start(bed.options.corvo, join(home, String(side)), flags, env);
    }
    let [jobs, errors] = [0, 0];
    const loadOn = async (side: number, bounds: Bounds): Promise<Measured> => {
      const measured = await load(servers[side], bounds);
      if (side === 1) jobs += measured.completed;
      errors += rate(measured).errors;
      return measured;
    };
    for (let part = 0; part < warmParts; part++)
      await Promise.all(order.map((side) => loadOn(side, { jobs: warmJobs / warmParts, ms: 60_000 })));
    const cpuCost = await sideBySide(servers, bed.ms, loadOn);
    const rates: number[][] = [[], []];
    for (let pair = 0; pair < bed.ms / turnMs; pair++)
      for (const side of pair % 2 === 0 ? order : order.toReversed())
        rates[side].push(rate(await loadOn(side, { jobs: Number.POSITIVE_INFINITY, ms: turnMs })).value);
    const ratios = rates[1].map((value, pair) => value / rates[0][pair]);
    return { cost: 100 - 100 * median(ratios), cpuCost, rates: rates.map(median), jobs, errors };
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
    rmSync(home, { recursive: true, force: true });
  }
}

/** The mean of at least seven values, with its 95 % interval by Student's t distribution. */
export function meanInterval(values: readonly number[]): { mean: number; low: number; high: number } {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const freedom = values.length - 1;
  const variance = values.reduce((sum, value) => sum + (value - mean) ** 2, 0) / freedom;
  const t = 1.96 + 2.37 / freedom + 3.3 / freedom ** 2; // within 0.01 of the table
  const margin = t * Math.sqrt(variance / values.length);
  return { mean, low: mean - margin, high: mean + margin };
}
