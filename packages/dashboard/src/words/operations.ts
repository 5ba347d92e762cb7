// Describes the result of a bulk operation.
import type { BulkTask } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { duration, exact } from "./numbers.js";
import { msOf } from "./time.js";

const skipReasons: Readonly<Record<string, string>> = {
  wrong_state: "already in another state",
};
const skipReasonsOfDeletion: typeof skipReasons = {
  wrong_state: "part of an unfinished workflow, or changed in the meantime",
};

/** Describes the jobs that a bulk action has skipped, with one text for each reason. */
export function skippedTexts(action: string, skipped: BulkTask["skipped"]): string[] {
  const reasons = action === "delete" ? skipReasonsOfDeletion : skipReasons;
  return Object.entries(skipped).map(
    ([reason, jobs]) => `${exact(jobs)} skipped (${reasons[reason] ?? reason.replaceAll("_", " ")})`,
  );
}

/** Describes what a bulk operation has done, and why it skipped jobs. */
export function resultText({ action, affected, errors, skipped, createdAt, finishedAt }: BulkTask): string {
  const parts = [`${exact(affected)} changed`, ...skippedTexts(action, skipped)];
  if (errors > 0n) parts.push(`${exact(errors)} failed`);
  if (finishedAt) parts.push(`in ${duration((msOf(finishedAt) ?? 0) - (msOf(createdAt) ?? 0))}`);
  return parts.join(", ");
}
