// Turns the measurements of a comparison into rows. A row's result is the median of Corvo's ratios in all rounds.
import { type Product, products, type Shape } from "./shapes.js";
import { median, round } from "./test-bed.js";

/** What one turn has measured. A figure is absent if the load or the operating system does not provide it. */
export interface Figures {
  perSecond?: number;
  /** The time until the handler starts. If the load only enqueues, it is the duration of a call. */
  p50Ms?: number;
  p99Ms?: number;
  /** The CPU time of all threads, for each job or step. */
  serverCpuUs?: number;
  clientCpuUs?: number;
  /** The server's highest resident memory. */
  memoryMb?: number;
}

/** One product's part of a row. */
export interface ProductResult {
  product: Product;
  turns: Figures[];
  error?: string;
}

/** What a row of the comparison has in addition to its ratio. */
export interface Compared {
  figure: Shape["figure"];
  unit: string;
  /** The length of a turn. */
  seconds: number;
  /** Names the peer to which the ratio refers. */
  rival: string;
  /** Corvo comes first. */
  results: ProductResult[];
}

/** The share of its speed that Corvo must keep against another checkout. A smaller loss is noise. */
const baselineRatioMin = 0.85;

/** Returns the median of a figure over a product's turns. */
export function figureOf({ turns }: ProductResult, figure: keyof Figures): number | undefined {
  const values = turns.flatMap((turn) => turn[figure] ?? []);
  return values.length > 0 ? round(median(values)) : undefined;
}

/**
 * Returns the shape's row, followed by its row on memory if it has one. If a product has failed, the row has an error and
 * no ratio. If a peer to which the targets refer was left out, the row has no targets.
 */
export function rowsOf(shape: Shape, results: ProductResult[], caveat?: string) {
  const { name, figure, seconds, memoryRow } = shape;
  const [own, ...peers] = results.filter(({ product }) => product !== "everysec");
  const hasBaseline = peers.some(({ product }) => product === "baseline");
  const wanted = hasBaseline ? ["baseline"] : shape.rival ? [shape.rival] : shape.peers;
  const found = peers.filter(({ product }) => wanted.includes(product));
  const rivals = found.length > 0 ? found : peers;
  const targets = hasBaseline ? { must: baselineRatioMin } : { must: shape.must, aim: shape.aim };
  const errors = results.filter(({ error }) => error).length;
  const runs = errors > 0 || rivals.length === 0 ? [] : ratios(own, rivals, figure);
  const counted = shape.load === "steps" || shape.steps > 0 ? "steps" : shape.load === "read" ? "reads" : "jobs";
  const unit = figure === "perSecond" ? `${counted}/s` : "ms";
  const rival = rivals.length === 1 ? products[rivals[0].product].name : "the best peer";
  const compared: Compared = { figure, unit, seconds, rival, results };
  const row = { name, unit: "x", more: true, runs, median: median(runs), errors, caveat, compared };
  const rows = [{ ...row, ...(found.length === wanted.length && targets) }];
  const memory = own.turns.flatMap(({ memoryMb }) => memoryMb ?? []);
  if (!memoryRow || own.error || memory.length === 0) return rows;
  return [...rows, { ...memoryRow, unit: "MB", more: false, runs: memory, median: median(memory), errors: 0, caveat }];
}

/** Returns, for each round, how many times better Corvo was than the best of its rivals. */
function ratios(own: ProductResult, rivals: ProductResult[], figure: Shape["figure"]): number[] {
  return own.turns.map((_, turn) => {
    const [value, ...others] = [own, ...rivals].map(({ turns }) => turns[turn][figure]!);
    return round(figure === "perSecond" ? value / Math.max(...others) : Math.min(...others) / value);
  });
}
