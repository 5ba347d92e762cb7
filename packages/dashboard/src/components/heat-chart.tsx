// A heat map that shows the distribution of durations over time.
import { heatOf } from "../words/heat.js";
import { duration, exact } from "../words/numbers.js";
import { quantileText, type Range } from "../words/series.js";
import { ChartFrame, chartHeight, chartWidth } from "./chart.js";

export interface HeatProps {
  title: string;
  /** A histogram for each interval, oldest first. */
  histograms: readonly (readonly bigint[])[];
  /** Upper bounds of the buckets. */
  boundsMs: readonly bigint[];
  /** A summary for screen readers. */
  summary: string;
  endMs: number;
  stepMs: number;
  range: Range;
  isLoading: boolean;
}

/** A heat map of durations over time, with one row per histogram bucket. */
export function HeatChart({ title, histograms, boundsMs, summary, endMs, stepMs, range, isLoading }: HeatProps) {
  const { cells, rows, edges } = heatOf(histograms, boundsMs);
  const [stepX, stepY] = [chartWidth / Math.max(1, histograms.length), chartHeight / rows];
  const below = (share: number) => (step: number) => quantileText(histograms[step], boundsMs, share);
  return (
    <ChartFrame
      title={title}
      isLoading={isLoading}
      summary={summary}
      range={range}
      cells
      note={<span className="t-12 muted">stronger colour = more jobs</span>}
      marks={edges.map((ms) => duration(ms))}
      endMs={endMs}
      stepMs={stepMs}
      steps={histograms.length}
      series={[
        { name: "jobs", text: (step) => exact(histograms[step].reduce((sum, jobs) => sum + jobs, 0n)) },
        { name: "median", text: below(0.5) },
        { name: "p95", text: below(0.95) },
      ]}
    >
      {cells.map(({ column, row, share }) => (
        <rect
          key={`${column} ${row}`}
          className="s-active"
          x={(column * stepX).toFixed(1)}
          width={(stepX * 0.94).toFixed(1)}
          y={(chartHeight - (row + 1) * stepY).toFixed(1)}
          height={(stepY * 0.94).toFixed(1)}
          opacity={(0.12 + 0.68 * share).toFixed(2)}
        />
      ))}
    </ChartFrame>
  );
}
