import { corvo, flag } from "../../words/shell.js";

export interface EnqueueFacts {
  queue: string;
  payload: string;
  priority: string;
  maxRetries: number;
  uniqueKey: string;
  /** A JSON object. */
  tags?: string;
  startMs?: number;
}

/** The same on the command line. */
export function enqueueCommand(facts: EnqueueFacts): string {
  const { queue, payload, priority, maxRetries, uniqueKey, tags, startMs } = facts;
  const startAt = startMs === undefined || Number.isNaN(startMs) ? undefined : new Date(startMs).toISOString();
  return corvo(
    ...["enqueue", queue || "QUEUE", payload, ...flag("priority", priority === "normal" ? "" : priority)],
    ...[...flag("max-retries", maxRetries), ...flag("unique-key", uniqueKey), ...flag("tags", tags)],
    ...flag("scheduled-at", startAt),
  );
}
