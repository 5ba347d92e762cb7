// Says which jobs a change of a queue's retention deletes.
import type { Retention } from "@corvo/gen/corvo/v1/queue_pb.js";
import { periodText, sizeText } from "@corvo/sdk/where";

export type RetentionChange = Partial<Pick<Retention, "completedMs" | "deadMs" | "cancelledMs" | "maxBytes">>;

export const finishedStates = [
  { state: "completed", field: "completedMs", title: "Completed jobs" },
  { state: "dead", field: "deadMs", title: "Dead jobs" },
  { state: "cancelled", field: "cancelledMs", title: "Cancelled jobs" },
] as const;

/**
 * Lists the jobs that a queue keeps with its own settings `before`, but not with those `after`. The result is empty if there
 * are none. If the server's defaults are unknown, every change from or to a default counts as a loss.
 */
export function lossesOf(
  before: RetentionChange | undefined,
  after: RetentionChange,
  defaults: RetentionChange | undefined,
): string {
  const losses = finishedStates.flatMap(({ state, field }) => {
    const [beforeMs, afterMs] = [before?.[field] ?? defaults?.[field], after[field] ?? defaults?.[field]];
    if (after[field] === before?.[field] || (afterMs ?? 0) >= (beforeMs ?? Number.POSITIVE_INFINITY)) return [];
    return `${state} jobs older than ${afterMs === undefined ? "the server's default" : periodText(Number(afterMs))}`;
  });
  if (after.maxBytes && after.maxBytes < (before?.maxBytes || Number.POSITIVE_INFINITY))
    losses.push(`the oldest finished jobs beyond ${sizeText(Number(after.maxBytes))}`);
  return new Intl.ListFormat("en").format(losses);
}
