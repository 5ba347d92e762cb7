// Says which jobs a change of a queue's retention deletes, so that the CLI and the dashboard can ask for confirmation.
import { periodText } from "./duration.js";
import { sizeText } from "./size.js";

type RetentionSettings = Partial<Record<"completedMs" | "deadMs" | "cancelledMs" | "maxBytes", number | bigint>>;

/**
 * Lists the jobs that a queue keeps with its own settings `before`, but not with those `after`. The result is empty if there
 * are none. If the server's defaults are unknown, every change from or to a default counts as a loss.
 */
export function retentionLosses(
  before: RetentionSettings | undefined,
  after: RetentionSettings,
  defaults: RetentionSettings | undefined,
): string {
  const losses = (["completed", "dead", "cancelled"] as const).flatMap((state) => {
    const field = `${state}Ms` as const;
    const [beforeMs, afterMs] = [before?.[field] ?? defaults?.[field], after[field] ?? defaults?.[field]];
    if (after[field] === before?.[field] || (afterMs ?? 0) >= (beforeMs ?? Number.POSITIVE_INFINITY)) return [];
    return `${state} jobs older than ${afterMs === undefined ? "the server's default" : periodText(Number(afterMs))}`;
  });
  if (after.maxBytes && after.maxBytes < (before?.maxBytes || Number.POSITIVE_INFINITY))
    losses.push(`the oldest finished jobs beyond ${sizeText(Number(after.maxBytes))}`);
  return new Intl.ListFormat("en").format(losses);
}
