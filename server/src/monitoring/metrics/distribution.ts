// Provides histograms that are cheap enough for the hot path. The histogram of prom-client looks up its labels for
// every observation, and creates objects for its buckets.

import type { Metric, Registry } from "prom-client";

/**
 * A histogram whose buckets are stored in a typed array. Recording a value takes only a few comparisons and additions.
 */
export class Distribution {
  private readonly counts: Float64Array;
  private sum = 0;
  count = 0;

  constructor(private readonly bounds: readonly number[]) {
    this.counts = new Float64Array(bounds.length + 1);
  }

  add(value: number): void {
    const { bounds } = this;
    let bucket = 0;
    while (bucket < bounds.length && value > bounds[bucket]) bucket++;
    this.counts[bucket]++;
    this.sum += value;
    this.count++;
  }

  read(): Omit<Sample, "labels"> {
    return { bounds: this.bounds, counts: this.counts, sum: this.sum };
  }
}

/**
 * One histogram with its labels. `counts` is not cumulative, and has one more bucket than `bounds` for the largest
 * values.
 */
export interface Sample {
  labels: Record<string, string>;
  bounds: readonly number[];
  counts: ArrayLike<number>;
  sum: number;
}

/** Registers a histogram whose values come from `read` when it is scraped. */
export function register(registry: Registry, name: string, help: string, read: () => readonly Sample[]): void {
  const metric = {
    name,
    help,
    type: "histogram",
    aggregator: "sum",
    reset() {},
    async get() {
      const values: { metricName: string; labels: Record<string, string | number>; value: number }[] = [];
      for (const { labels, bounds, counts, sum } of read()) {
        let below = 0;
        for (let i = 0; i <= bounds.length; i++) {
          below += counts[i];
          values.push({
            metricName: `${name}_bucket`,
            labels: { ...labels, le: i < bounds.length ? bounds[i] : "+Inf" },
            value: below,
          });
        }
        values.push(
          { metricName: `${name}_sum`, labels, value: sum },
          { metricName: `${name}_count`, labels, value: below },
        );
      }
      return { name, help, type: "histogram", aggregator: "sum", values };
    },
  };
  registry.registerMetric(metric as unknown as Metric<string>);
}
