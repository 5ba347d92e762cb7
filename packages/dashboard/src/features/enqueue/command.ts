import { corvo, flag } from "../../words/shell.js";
import type { Settings } from "./like.js";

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
export function enqueueCommand(facts: EnqueueFacts, settings: Partial<Settings> = {}): string {
  const { queue, payload, priority, maxRetries, uniqueKey, tags, startMs } = facts;
  const startAt = startMs === undefined || Number.isNaN(startMs) ? undefined : new Date(startMs).toISOString();
  const { retryBackoff, retryBaseDelay, retryMaxDelay, callbackUrl, agent } = settings;
  return corvo(
    ...["enqueue", queue || "QUEUE", payload, ...flag("priority", priority === "normal" ? "" : priority)],
    ...[...flag("max-retries", maxRetries), ...flag("unique-key", uniqueKey), ...flag("tags", tags)],
    ...[...flag("scheduled-at", startAt), ...flag("callback-url", callbackUrl), ...flag("retry-backoff", retryBackoff)],
    ...[...flag("retry-base-delay", retryBaseDelay), ...flag("retry-max-delay", retryMaxDelay)],
    ...[...flag("agent-max-iterations", agent?.maxIterations), ...flag("agent-max-cost-usd", agent?.maxCostUsd)],
    ...flag("agent-iteration-timeout", agent?.iterationTimeout),
  );
}
