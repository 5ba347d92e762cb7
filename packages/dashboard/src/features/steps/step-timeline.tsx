// The timeline of a job's steps, with one row and one bar for each. A job can have 10,000 steps, so only the rows near
// the visible part of the list are rendered.
import { type CSSProperties, memo, useLayoutEffect, useMemo, useRef, useState } from "react";
import { useNow } from "../../api/server-status.js";
import { Icon } from "../../components/icon.js";
import { duration, money } from "../../words/numbers.js";
import { type Span, type TimeScale, timeScale } from "../../words/time-scale.js";
import { type Segment, segmentWords, timeSpentText } from "../../words/timeline.js";
import type { Row } from "./rows.js";
import { UndoSummary } from "./undos.js";

interface RowControls {
  selected: Row | undefined;
  isExpanded(row: Row): boolean;
  /** Undefined if rows cannot be expanded at the moment. */
  onExpand?(row: Row, isOn: boolean): void;
  onSelect(row: Row): void;
}

interface StepTimelineProps extends RowControls {
  queue: string;
  /** The periods of the job's own life. */
  segments: readonly Segment[];
  /** Everything that the scale must cover, including hidden rows, so that filtering does not move the bars. */
  spans: readonly Row[];
  rows: readonly Row[];
}

const rowsRendered = 48;
const rowsAbove = 15;
const heightOf = (rows: number): string => `calc(${rows} * var(--step-row))`;
const percent = (share: number): string => `${(share * 100).toFixed(3)}%`;

export function StepTimeline({ queue, segments, spans, rows, ...controls }: StepTimelineProps) {
  const clockMs = useNow();
  // A finished run does not need to be redrawn every second.
  const isOngoing = useMemo(() => [...spans, ...segments].some(({ toMs }) => toMs === undefined), [spans, segments]);
  const now = isOngoing ? clockMs : 0;
  const scale = useMemo(
    () => timeScale([...spans, ...segments.map((each) => ({ ...each, isWork: each.kind === "run" }))], now),
    [spans, segments, now],
  );
  const hasCost = useMemo(() => spans.some(({ costUsd }) => costUsd > 0), [spans]);
  const scroller = useRef<HTMLDivElement>(null);
  const [topRow, setTopRow] = useState(0);
  const [initialShare] = useState(() => Math.max(0, rows.indexOf(controls.selected!) - 3) / (rows.length || 1));
  useLayoutEffect(() => {
    scroller.current!.scrollTop = initialShare * scroller.current!.scrollHeight;
  }, [initialShare]);
  const first = Math.max(0, Math.min(topRow - rowsAbove, rows.length - rowsRendered));
  return (
    <div className={`step-timeline ${hasCost ? "" : "without-cost"}`}>
      <div className="step-head">
        <Axis scale={scale} />
        {segments.length > 0 && <JobRow queue={queue} segments={segments} scale={scale} now={now} />}
      </div>
      <div
        ref={scroller}
        className="step-rows"
        onScroll={({ currentTarget: { scrollTop, scrollHeight } }) =>
          setTopRow(Math.floor((scrollTop / scrollHeight) * rows.length))
        }
      >
        {rows.length === 0 && <p className="pad muted">No steps match this filter.</p>}
        <ol aria-label="Timeline" style={{ height: heightOf(rows.length), paddingTop: heightOf(first) }}>
          {rows.slice(first, first + rowsRendered).map((row, i) => (
            <li key={row.key} aria-posinset={first + i + 1} aria-setsize={rows.length}>
              <CachedStepRow row={row} scale={scale} now={now} {...controls} />
            </li>
          ))}
        </ol>
      </div>
    </div>
  );
}

function placeOf({ position }: TimeScale, { fromMs, toMs }: Omit<Span, "isWork">): CSSProperties {
  const left = position(fromMs);
  return { left: percent(left), width: percent((toMs === undefined ? 1 : position(toMs)) - left) };
}

/** The column headings. A linear scale gets ticks, and a scale with breaks says how long each break really is. */
function Axis({ scale }: { scale: TimeScale }) {
  return (
    <div className="step-row axis" aria-hidden>
      <span className="step-name">Name</span>
      <span className="track">
        <Breaks scale={scale} labelled />
        {scale.breaks.length === 0 &&
          [0, 0.25, 0.5, 0.75].map((share) => (
            <span key={share} className="tick" style={{ left: percent(share) }}>
              {share === 0 ? "0" : duration(share * scale.totalMs)}
            </span>
          ))}
      </span>
      <span className="step-time">Duration</span>
      <span className="step-cost">Cost</span>
      <span className="step-outcome">Result</span>
    </div>
  );
}

/** With more breaks than this, each is too narrow to be marked. */
const breaksMarkedMax = 20;

function Breaks({ scale, labelled }: { scale: TimeScale; labelled?: boolean }) {
  if (scale.breaks.length > breaksMarkedMax) return labelled && <span>Waits are shortened</span>;
  return scale.breaks.map((period) => {
    const length = duration(period.toMs - period.fromMs);
    return (
      <span key={period.fromMs} className="break" style={placeOf(scale, period)} title={`${length}, not to scale`}>
        {labelled && length}
      </span>
    );
  });
}

function JobRow({
  queue,
  segments,
  scale,
  now,
}: Pick<StepTimelineProps, "queue" | "segments"> & { scale: TimeScale; now: number }) {
  const tones = {
    wait: "pending",
    run: "active",
    back: "retrying",
    held: "held",
    suspended: "waiting",
    undo: "rolling_back",
    parked: "parked",
  };
  const spent = timeSpentText(segments, now);
  return (
    <div className="step-row">
      <span className="step-name">
        <b>{queue}</b>
      </span>
      <span className="track" aria-hidden>
        <Breaks scale={scale} />
        {segments.map((segment, i) => (
          <span
            // biome-ignore lint/suspicious/noArrayIndexKey: segments are only ever appended
            key={i}
            className={`span s-${segment.ok ? tones[segment.kind] : "dead"} ${segment.kind === "run" ? "work" : ""}`}
            style={placeOf(scale, segment)}
            title={`${segmentWords[segment.kind]} ${duration((segment.toMs ?? now) - segment.fromMs)}`}
          />
        ))}
      </span>
      <span className="step-time">{duration((segments.at(-1)!.toMs ?? now) - segments[0].fromMs)}</span>
      <span className="step-outcome" title={spent}>
        {spent}
      </span>
    </div>
  );
}

function StepRow({
  row,
  scale,
  now,
  selected,
  isExpanded,
  onExpand,
  onSelect,
}: RowControls & { row: Row; scale: TimeScale; now: number }) {
  const { name, status, step, costUsd, fromMs, toMs } = row;
  const isOn = isExpanded(row);
  return (
    <div
      className={`step-row s-${status.state} ${row === selected ? "selected" : ""}`}
      style={{ "--depth": Math.min(row.depth, 6) } as CSSProperties}
    >
      <span className="step-name">
        <Icon name={status.state} small className="tone" />
        <button
          type="button"
          className="select"
          title={name}
          aria-current={row === selected || undefined}
          onClick={() => onSelect(row)}
        >
          {onExpand ? row.label : name}
        </button>
        <span className="hidden">{status.word}</span>
        {row.children && onExpand && (
          <button
            type="button"
            className="expand"
            aria-label={`Expand ${name}`}
            aria-expanded={isOn}
            onClick={() => onExpand(row, !isOn)}
          >
            <Icon name={isOn ? "down" : "right"} small />
          </button>
        )}
      </span>
      <span className="track" aria-hidden>
        <Breaks scale={scale} />
        <span
          className={`span ${row.isWork ? "work" : ""} ${toMs === undefined ? "ongoing" : ""}`}
          style={placeOf(scale, row)}
        />
      </span>
      <span className="step-time">{duration((toMs ?? now) - fromMs)}</span>
      <span className="step-cost">{costUsd > 0 && `${step?.costEstimated ? "~" : ""}${money(costUsd)}`}</span>
      <span className="step-outcome">
        {step?.irreversible && <span className="step-mark s-held">point of no return</span>}
        {step && <UndoSummary undos={step.undos} />}
        {row.outcome(now)}
        {step && step.reservedUsd > 0 && `, ${money(step.reservedUsd)} reserved`}
      </span>
    </div>
  );
}

/** Scrolling only renders the rows that come into view. */
const CachedStepRow = memo(StepRow);
