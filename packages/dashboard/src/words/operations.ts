// Describes the result of a bulk operation.
import type { BulkTask } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { duration, exact } from "./numbers.js";
import { msOf } from "./time.js";

const skipReasons: Readonly<Record<string, string>> = {
  wrong_state: "already in another state",
};

/** Describes what a bulk operation has done, and why it skipped jobs. */
export function resultText({ affected, errors, skipped, createdAt, finishedAt }: BulkTask): string {
  const parts = [`${exact(affected)} changed`];
  for (const [reason, jobs] of Object.entries(skipped))
    parts.push(`${exact(jobs)} skipped (${skipReasons[reason] ?? reason.replaceAll("_", " ")})`);
  if (errors > 0n) parts.push(`${exact(errors)} failed`);
  if (finishedAt) parts.push(`in ${duration((msOf(finishedAt) ?? 0) - (msOf(createdAt) ?? 0))}`);
  return parts.join(", ");
}
