// Describes the result of a bulk operation.
import type { BulkTask } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { duration, exact } from "./numbers.js";
import { msOf } from "./time.js";

/** Besides a change in the meantime, these are the reasons for which an action skips a job with `wrong_state`. */
const obstacles: Readonly<Record<string, string>> = {
  retry: "already retried, unable to continue",
  delete: "part of an unfinished workflow",
  approve: "a question, a reservation or no hold",
  reject: "a question or no hold",
};

/** Says why an action does not apply to some jobs. */
export function obstacleText(action: string): string {
  return obstacles[action] ?? "in a state that does not allow it";
}

/** Describes the jobs that a bulk action has skipped, with one text for each reason. */
export function skippedTexts(action: string, skipped: BulkTask["skipped"]): string[] {
  const reasons: Readonly<Record<string, string>> = {
    wrong_state: `${obstacleText(action)}, or changed in the meantime`,
    refused: "refused by the server, for example because of a limit",
  };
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
