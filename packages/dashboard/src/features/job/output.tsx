// The panel with a job's live output: its log lines, streamed text, data and progress.
import { type Job, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { type OutputEntry, OutputKind } from "@corvo/gen/corvo/v1/output_pb.js";
import { memo, useLayoutEffect, useMemo, useRef, useState } from "react";
import { describeError, isUnreachable } from "../../api/errors.js";
import { useSession } from "../../api/session.js";
import { Button } from "../../components/button.js";
import { StateMark } from "../../components/data.js";
import { LongText } from "../../components/long-text.js";
import { hiddenNote } from "../../words/hidden.js";
import { type OutputLine, outputLines, reachesLevel } from "../../words/output.js";
import { msOf, precise } from "../../words/time.js";
import { useOutput } from "./use-output.js";

const levels = [
  { value: "debug", label: "All levels" },
  { value: "info", label: "Info and above" },
  { value: "warn", label: "Warn and above" },
  { value: "error", label: "Errors" },
];
const linesPerPage = 300;

export function Output({ job }: { job: Job }) {
  if (useSession().readsData) return <OutputPanel job={job} />;
  return <p className="table-note">The job's logs and output are hidden. {hiddenNote}</p>;
}

/** Shows nothing until the job has written something, because most jobs never do. */
function OutputPanel({ job }: { job: Job }) {
  const { entries, error } = useOutput(job);
  const [step, setStep] = useState("");
  const [level, setLevel] = useState("debug");
  const lines = useMemo(() => outputLines(entries), [entries]);
  // The page's banner already reports an unreachable server.
  const fault = error !== undefined && !isUnreachable(error) && describeError(error).title;
  if (!fault && entries.every(({ kind }) => kind === OutputKind.END || kind === OutputKind.QUESTION)) return null;
  const steps = [...new Set(["", ...lines.map(({ entry }) => entry.step)])];
  return (
    <section className="output" aria-label="Output">
      <div className="toolbar">
        <h2>Output</h2>
        <span className="tone s-dead">
          {fault || (job.state === JobState.ACTIVE && !error && <StateMark state="active" word="live" chip />)}
        </span>
        {steps.length > 1 && (
          <select
            className="btn"
            aria-label="Filter by step"
            value={step}
            onChange={(event) => setStep(event.target.value)}
          >
            {steps.map((name) => (
              <option key={name} value={name}>
                {name || "All steps"}
              </option>
            ))}
          </select>
        )}
        <select
          className="btn"
          aria-label="Filter by level"
          value={level}
          onChange={(event) => setLevel(event.target.value)}
        >
          {levels.map(({ value, label }) => (
            <option key={value} value={value}>
              {label}
            </option>
          ))}
        </select>
      </div>
      {lines.length > 0 && (
        <Lines
          key={`${level} ${step}`}
          lines={lines.filter(({ entry }) => (step === "" || entry.step === step) && reachesLevel(entry, level))}
        />
      )}
    </section>
  );
}

/** Stays scrolled to the newest line, unless the user has scrolled up to read. */
function Lines({ lines }: { lines: readonly OutputLine[] }) {
  const scroller = useRef<HTMLDivElement>(null);
  // The first rendered line is fixed while the user reads, so that new output does not push it away.
  const [pinnedSeq, setPinnedSeq] = useState<bigint>();
  const first = Math.max(
    0,
    pinnedSeq === undefined ? lines.length - linesPerPage : lines.findIndex(({ entry }) => entry.seq >= pinnedSeq),
  );
  const pin = (index: number): void => setPinnedSeq(lines[Math.max(0, index)]?.entry.seq);
  useLayoutEffect(() => {
    if (pinnedSeq === undefined) scroller.current!.scrollTop = scroller.current!.scrollHeight;
  });
  return (
    <div
      ref={scroller}
      className="output-lines"
      role="log"
      aria-label="Output lines"
      aria-live="off"
      // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the output
      tabIndex={0}
      onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) =>
        scrollHeight - scrollTop - clientHeight < 4 ? setPinnedSeq(undefined) : pin(first)
      }
    >
      {first > 0 && <Button onClick={() => pin(first - linesPerPage)}>Show earlier lines</Button>}
      {lines.length === 0 && <p className="muted">No output matches these filters.</p>}
      {lines.slice(first).map((line) => (
        <Line key={line.entry.seq} {...line} />
      ))}
    </div>
  );
}

const Line = memo(({ entry, text, isReplaced }: OutputLine) => {
  const atMs = msOf(entry.at);
  const content = (
    <p>
      <LongText text={noticeOf(entry) ?? text} />
      {entry.dataJson && (
        <span className="muted">
          {text && " "}
          <LongText text={entry.dataJson} />
        </span>
      )}
    </p>
  );
  return (
    <div className="output-line" data-level={entry.level}>
      <time className="faint">{atMs && precise(atMs)}</time>
      <span className="level">{entry.level || OutputKind[entry.kind]?.toLowerCase()}</span>
      <span className="muted" title={entry.step}>
        {entry.step}
      </span>
      {isReplaced ? (
        <details className="muted">
          <summary>Replaced output from attempt {entry.attempt}</summary>
          {content}
        </details>
      ) : (
        content
      )}
    </div>
  );
});

function noticeOf({ kind, state }: OutputEntry): string | undefined {
  if (kind === OutputKind.GAP) return "Earlier output is no longer stored.";
  return kind === OutputKind.END ? `The job is ${state}.` : undefined;
}
