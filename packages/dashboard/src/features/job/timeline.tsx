// The timeline of a job that has no steps or iterations.
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { useNow } from "../../api/server-status.js";
import { duration } from "../../words/numbers.js";
import { type Segment, segmentWords, timelineOf, timeSpentText } from "../../words/timeline.js";

/**
 * Shows to scale how a job has spent its time. `startsMs` is its estimated next start, which is shown if it is near.
 */
export function Timeline({ events, startsMs }: { events: readonly SubscribeEvent[]; startsMs?: number }) {
  const now = useNow();
  const segments = timelineOf(events);
  if (segments.length === 0) return null;
  const start = segments[0].fromMs;
  const endOf = (segment: Segment): number => Math.max(segment.fromMs, segment.toMs ?? now);
  const isOngoing = segments.at(-1)!.toMs === undefined;
  const lived = endOf(segments.at(-1)!) - start;
  // What lies ahead takes at most half of the picture.
  const ahead = isOngoing && startsMs !== undefined ? Math.min(Math.max(0, startsMs - now), Math.max(lived, 1000)) : 0;
  const end = start + lived + ahead;
  const total = Math.max(1, end - start);
  const share = (ms: number): string => `${(((ms - start) / total) * 100).toFixed(2)}%`;
  // Labels of short attempts that follow each other would lie on top of each other.
  let labelled = Number.NEGATIVE_INFINITY;
  const hasRoom = (fromMs: number): boolean => {
    const place = (fromMs - start) / total;
    if (place - labelled < 0.08) return false;
    labelled = place;
    return true;
  };
  const spent = timeSpentText(segments, now);
  return (
    <section className="band" aria-labelledby="timeline">
      <div className="w6">
        <div className="cap">
          <h2 id="timeline">Timeline</h2>
          <span className="t-12 muted">{spent}</span>
        </div>
        <svg className="strip" height="46" role="img" aria-label={`Timeline: ${spent}`}>
          {segments.map((segment) => {
            const width = ((endOf(segment) - segment.fromMs) / total) * 100;
            const x = share(segment.fromMs);
            const middleMs = (segment.fromMs + endOf(segment)) / 2;
            const side = anchor((middleMs - start) / total);
            const labelX = share({ start: segment.fromMs, middle: middleMs, end: endOf(segment) }[side]);
            const failed = segment.kind === "run" && !segment.ok;
            return (
              <g key={`${segment.kind}${segment.fromMs}`}>
                <rect
                  className={`${segment.kind} ${segment.kind === "run" && segment.ok ? "ok" : ""}`}
                  x={x}
                  width={`${Math.max(0.25, width - 0.1)}%`}
                  y="18"
                  height="14"
                />
                {segment.kind === "run" && hasRoom(segment.fromMs) && (
                  <text x={labelX} y="12" textAnchor={side}>
                    attempt {segment.attempt}
                    {failed ? " ✕" : ""}
                  </text>
                )}
                {segment.kind !== "run" && width > 9 && (
                  <text x={x} y="44">
                    {segmentWords[segment.kind]} {duration(endOf(segment) - segment.fromMs)}
                  </text>
                )}
              </g>
            );
          })}
          {ahead > 0 && startsMs !== undefined && (
            <>
              <rect className="next" x={share(now)} width={`${(ahead / total) * 100}%`} y="18.5" height="13" />
              <rect className="now" x={share(now)} width="2" y="14" height="22" />
              <text x={share(now)} y="12" textAnchor="middle" className="now">
                now
              </text>
              {ahead / total > 0.12 && (
                <text x={share(now)} y="44" dx="4">
                  starts in about {duration(startsMs - now)}
                </text>
              )}
            </>
          )}
        </svg>
      </div>
    </section>
  );
}

/** Texts at an edge do not leave the picture. */
function anchor(at: number): "start" | "middle" | "end" {
  return at < 0.1 ? "start" : at > 0.9 ? "end" : "middle";
}
