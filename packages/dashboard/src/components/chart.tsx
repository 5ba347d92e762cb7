// Line and bar charts over time, and the frame that all charts share.
import { type ReactNode, useState } from "react";
import { serverNow } from "../api/server-status.js";
import { type Range, roundUp } from "../words/series.js";
import type { StateName } from "../words/states.js";
import { clock } from "../words/time.js";
import { Button } from "./button.js";
import { ChartPointer } from "./chart-pointer.js";
import { ChartTable, type Intervals, type Series } from "./chart-table.js";
import { ZoomMenu } from "./range.js";

export interface Line {
  name: string;
  tone: StateName;
  /** One value for each interval, oldest first. An interval that was not measured is undefined. */
  values: readonly (number | undefined)[];
  /** Draws the line dashed, so that it can be told apart from another line without color. */
  dashed?: boolean;
  /** Fills the area below the line. */
  area?: boolean;
}

export interface ChartProps {
  title: string;
  lines: readonly Line[];
  /** Draws bars instead of a line. It requires that the chart has only one line. */
  bars?: boolean;
  /** When the last interval begins. */
  endMs: number;
  /** The length of one interval. */
  stepMs: number;
  format(value: number): string;
  /** Content that replaces the legend. */
  note?: ReactNode;
  /** Makes the chart as wide as the page, instead of a third of it. */
  wide?: boolean;
  /** The range of the page, if the chart shows it. It can then be zoomed. */
  range?: Range;
  /** True until the data has arrived. The chart then draws nothing, because a line at zero would look like no activity. */
  isLoading?: boolean;
}

export const chartWidth = 400;
export const chartHeight = 120;
const [width, height] = [chartWidth, chartHeight];

/** A line or bar chart over time. Its accessible name includes the latest values. */
export function Chart({ title, lines, bars, endMs, stepMs, format, note, wide, range, isLoading }: ChartProps) {
  const all = lines.flatMap(({ values }) => values.filter((value) => value !== undefined));
  const top = roundUp(Math.max(0, ...all));
  const summary = lines.map(({ name, values }) => `${name} ${formatLast(values, format)}`).join(", ");
  return (
    <ChartFrame
      title={title}
      wide={wide}
      range={range}
      cells={bars}
      isLoading={isLoading}
      summary={`${range?.toMs === undefined ? "now" : "at the end"} ${summary}`}
      note={
        note ?? (
          <span className="key">
            {lines.map(({ name, tone, dashed }) => (
              <span key={name} className={`s-${tone} ${dashed ? "dash" : ""}`}>
                {name}
              </span>
            ))}
          </span>
        )
      }
      marks={[format(top), format(top / 2) === format(top) ? "" : format(top / 2), "0"]}
      endMs={endMs}
      stepMs={stepMs}
      steps={lines[0].values.length}
      series={lines.map(({ name, values }) => ({
        name,
        text: (step) => (values[step] === undefined ? undefined : format(values[step])),
      }))}
    >
      {lines.map((line) =>
        bars ? <Bars key={line.name} line={line} top={top} /> : <Curve key={line.name} line={line} top={top} />,
      )}
    </ChartFrame>
  );
}

interface FrameProps extends Intervals {
  title: string;
  wide?: boolean;
  range?: Range;
  /** True if each interval has a width, like a bar. */
  cells?: boolean;
  isLoading?: boolean;
  /** A summary for screen readers. */
  summary: string;
  /** Content that appears next to the title. */
  note: ReactNode;
  /** The labels at the right edge, from top to bottom. */
  marks: readonly string[];
  /** The values for the chart's table view. */
  series: Series[];
  /** The drawing, in a coordinate system of `chartWidth` by `chartHeight`. */
  children: ReactNode;
}

/** The title of a chart, and its picture or its table. */
export function ChartFrame(props: FrameProps) {
  const { title, wide, note, range } = props;
  const [isTable, setIsTable] = useState(false);
  return (
    <figure className={wide ? "w6" : "w2"}>
      <figcaption className="cap">
        <h2>{title}</h2>
        <span className="chart-tools">
          {!isTable && note}
          {range && <ZoomMenu title={title} range={range} />}
          <Button
            kind="quiet"
            icon="table"
            label={`Show ${title} as a table`}
            aria-pressed={isTable}
            onClick={() => setIsTable(!isTable)}
          />
        </span>
      </figcaption>
      {props.isLoading ? (
        <p className="chart-loading muted" aria-busy>
          Loading…
        </p>
      ) : isTable ? (
        <ChartTable {...props} />
      ) : (
        <Plot {...props} />
      )}
    </figure>
  );
}

function Plot(props: FrameProps) {
  const { title, summary, marks, endMs, steps, stepMs, wide, range, children } = props;
  const firstMs = endMs - (steps - 1) * stepMs;
  const timeAt = (share: number): string =>
    clock(firstMs + Math.round(share * (steps - 1)) * stepMs, serverNow(), { seconds: false });
  // Times with their days need twice the room.
  const shares = timeAt(0).length > 5 && !wide ? [0, 0.5, 1] : [0, 0.25, 0.5, 0.75, 1];
  return (
    <svg className="chart" height={height + 26} role="img" aria-label={`${title}: ${summary}`}>
      <svg
        className="plot"
        y="6"
        height={height}
        viewBox={`0 0 ${width} ${height}`}
        preserveAspectRatio="none"
        aria-hidden
      >
        <path className="base" d={`M0 ${height}H${width}`} />
        <path className="grid" d={`M0 ${height / 2}H${width}M0 0H${width}`} />
        {children}
      </svg>
      {marks.map((mark, i) => {
        const y = 10 + (i * height) / (marks.length - 1);
        return (
          <text key={y} className="y" x="100%" y={y}>
            {mark}
          </text>
        );
      })}
      <svg className="plot" height={height + 26} aria-hidden>
        {shares.map((share) => (
          <text
            key={share}
            className={share % 0.5 === 0 ? undefined : "desk"}
            x={`${share * 100}%`}
            y={height + 22}
            textAnchor={share === 0 ? "start" : share === 1 ? "end" : "middle"}
          >
            {timeAt(share)}
          </text>
        ))}
      </svg>
      <ChartPointer {...props} height={height} canZoom={range !== undefined} />
    </svg>
  );
}

function formatLast(values: readonly (number | undefined)[], format: (value: number) => string): string {
  const last = values.findLast((value) => value !== undefined);
  return last === undefined ? "no data" : format(last);
}

function Curve({ line: { values, tone, dashed, area }, top }: { line: Line; top: number }) {
  const step = width / Math.max(1, values.length - 1);
  let path = "";
  /** Isolated values are drawn as dots, because a line would not show them. */
  let dots = "";
  let pen = "M";
  for (const [i, value] of values.entries()) {
    if (value === undefined) pen = "M";
    else {
      const point = `${(i * step).toFixed(1)} ${(height - (value / top) * height).toFixed(1)}`;
      path += `${pen}${point}`;
      if (pen === "M" && values[i + 1] === undefined) dots += `M${point}h.1`;
      pen = "L";
    }
  }
  const isWhole = area && path !== "" && !path.includes("M", 1);
  const first = values.findIndex((value) => value !== undefined) * step;
  const last = values.findLastIndex((value) => value !== undefined) * step;
  return (
    <>
      {isWhole && <path className={`area s-${tone}`} d={`${path}L${last} ${height}L${first} ${height}Z`} />}
      <path className={`s-${tone} ${dashed ? "dash" : ""}`} d={path} />
      {dots && <path className={`dots s-${tone}`} d={dots} />}
    </>
  );
}

function Bars({ line: { values, tone }, top }: { line: Line; top: number }) {
  const step = width / values.length;
  return values.map((value, i) => {
    const size = ((value ?? 0) / top) * height;
    return (
      <rect
        // biome-ignore lint/suspicious/noArrayIndexKey: the place is what a bar is
        key={i}
        className={`s-${tone}`}
        x={(i * step + step * 0.15).toFixed(1)}
        width={(step * 0.7).toFixed(1)}
        y={(height - size).toFixed(1)}
        height={size.toFixed(1)}
      />
    );
  });
}
