// Divides a job's life into the segments of its timeline.
import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";
import { duration } from "./numbers.js";
import { objectOf } from "./untrusted.js";

/** A period in a job's life, during which it was in one state. */
export interface Segment {
  kind: "wait" | "run" | "back" | "held" | "suspended" | "undo" | "parked";
  fromMs: number;
  /** The end of the period, or undefined if it is still going on. */
  toMs?: number;
  /** The attempt's number. It applies only to a `run` segment. */
  attempt: number;
  /** True if the attempt succeeded. It applies only to a `run` segment that has finished. */
  ok: boolean;
}

const next: Readonly<Record<string, Segment["kind"] | "end">> = {
  enqueued: "wait",
  promoted: "wait",
  retried: "wait",
  requeued: "wait",
  approved: "wait",
  revised: "wait",
  released: "wait",
  reclaimed: "wait",
  continued: "wait",
  resumed: "wait",
  suspended: "suspended",
  rolling_back: "undo",
  parked: "parked",
  started: "run",
  retrying: "back",
  held: "held",
  completed: "end",
  dead: "end",
  cancelled: "end",
  rejected: "end",
  expired: "end",
};

/** Builds a job's timeline from its events, oldest first. */
export function timelineOf(events: readonly SubscribeEvent[]): Segment[] {
  const segments: Segment[] = [];
  for (const { type, atNs, attempt, dataJson } of events) {
    const kind = next[type];
    const atMs = Number(atNs / 1000n) / 1000;
    const last = segments.at(-1);
    if (type === "failed" && last?.kind === "run") last.ok = false;
    // A question and its answer interrupt nothing, and no hold interrupts a suspension.
    const isAboutHold = ["held", "approved", "rejected", "revised"].includes(type);
    if (kind === undefined || (isAboutHold && (last?.kind === "suspended" || objectOf(dataJson)?.kind === "question")))
      continue;
    if (last !== undefined && last.toMs === undefined) {
      last.toMs = atMs;
      if (type === "reclaimed") last.ok = false;
    }
    if (kind !== "end") segments.push({ kind, fromMs: atMs, attempt, ok: true });
  }
  return segments;
}

export const segmentWords = {
  wait: "waited",
  run: "ran",
  back: "backoff",
  held: "held",
  suspended: "suspended",
  undo: "rolled back",
  parked: "parked",
} as const;

/** Adds up how a job has spent its time, like `waited 2 s, ran 680 ms`. */
export function timeSpentText(segments: readonly Segment[], nowMs: number): string {
  const sums = Object.entries(segmentWords).map(([kind, word]) => {
    const spent = segments
      .filter((each) => each.kind === kind)
      .reduce((sum, { fromMs, toMs = nowMs }) => sum + Math.max(0, toMs - fromMs), 0);
    return spent > 0 && `${word} ${duration(spent)}`;
  });
  return sums.filter(Boolean).join(", ");
}
