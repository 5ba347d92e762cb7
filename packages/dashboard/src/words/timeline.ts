import type { SubscribeEvent } from "@corvo/gen/corvo/v1/worker_pb.js";

/** Part of a job's life: in line, running, waiting before another try, or held. */
export interface Segment {
  kind: "wait" | "run" | "back" | "held";
  fromMs: number;
  /** Undefined: it goes on. */
  toMs?: number;
  /** Only of `run`. */
  attempt: number;
  /** Only of `run`, when it has ended. */
  ok: boolean;
}

const next: Readonly<Record<string, Segment["kind"] | "end">> = {
  enqueued: "wait",
  promoted: "wait",
  retried: "wait",
  requeued: "wait",
  approved: "wait",
  released: "wait",
  reclaimed: "wait",
  continued: "wait",
  started: "run",
  retrying: "back",
  held: "held",
  completed: "end",
  dead: "end",
  cancelled: "end",
  rejected: "end",
  expired: "end",
};

/** What a job did when, from its events, oldest first. */
export function timelineOf(events: readonly SubscribeEvent[]): Segment[] {
  const segments: Segment[] = [];
  for (const { type, atNs, attempt } of events) {
    const kind = next[type];
    const atMs = Number(atNs / 1000n) / 1000;
    const last = segments.at(-1);
    if (type === "failed" && last?.kind === "run") last.ok = false;
    if (kind === undefined) continue;
    if (last !== undefined && last.toMs === undefined) {
      last.toMs = atMs;
      if (type === "reclaimed") last.ok = false;
    }
    if (kind !== "end") segments.push({ kind, fromMs: atMs, attempt, ok: true });
  }
  return segments;
}
