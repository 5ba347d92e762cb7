import { encodePurgeResult, PurgeCommandReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { forgetRelations } from "../batch/join.js";
import type { Command } from "../state/command.js";
import type { State } from "../state/state.js";
import type { ArchiveSegment, FinishedCounts } from "../tables/archive.js";
import { EventType } from "../tables/events.js";
import type { Queue } from "../tables/queues.js";
import { Hashed } from "../tables/rolling-hash.js";

const reader = new PurgeCommandReader();
const encoder = new TextEncoder();

/**
 * Drops finished jobs that ended before a time: whole archive segments whose newest job ended before it, oldest first.
 */
export function purge(s: State, c: Command): void {
  const { endedBeforeMs, segmentSpanMs, dropsDeleted } = reader.read(c.buf, c.start, c.end);
  if (segmentSpanMs > 0) s.archive.segmentSpanMs = segmentSpanMs;
  const counts = purgeEnded(s, endedBeforeMs, dropsDeleted);
  if (s.answering) encodePurgeResult(s.out, counts);
}

/** Reports whether a purge drops this segment once it is the oldest. */
export function isPurgeable(s: State, segment: ArchiveSegment, endedBeforeMs: number, dropsDeleted: boolean): boolean {
  if (segment.newestMs < endedBeforeMs) return true;
  return dropsDeleted && ![...segment.counts.keys()].some((serial) => s.queues.bySerial.has(serial));
}

export function purgeEnded(s: State, endedBeforeMs: number, dropsDeleted = false): FinishedCounts {
  const counts: FinishedCounts = { completed: 0, dead: 0, cancelled: 0 };
  forgetRelations(s, endedBeforeMs);
  const queueOf = (serial: number): Queue | undefined => {
    const queue = s.queues.bySerial.get(serial);
    if (queue !== undefined) s.touchQueue(queue);
    return queue;
  };
  const last = s.archive.purge((segment) => isPurgeable(s, segment, endedBeforeMs, dropsDeleted), queueOf, counts);
  if (last === 0) return counts;
  s.feed?.purged(last);
  s.marks.dropThrough(last);
  s.deleted.dropThrough(last);
  s.hash.mix(Hashed.purged, last, s.archive.next.segment);
  reportPurge(s, endedBeforeMs, counts);
  return counts;
}

/** Writes one event for all jobs, because there can be millions. */
function reportPurge(s: State, endedBeforeMs: number, counts: FinishedCounts): void {
  const jobs = counts.completed + counts.dead + counts.cancelled;
  if (jobs === 0) return;
  s.events.add(EventType.purged, 0, 0, undefined, s.logTimeMs);
  s.events.attach(encoder.encode(JSON.stringify({ jobs, ...counts, ended_before_ms: endedBeforeMs })));
}
