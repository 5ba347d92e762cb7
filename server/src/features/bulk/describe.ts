// Describes a bulk action for the audit log.
import { toJson } from "@bufbuild/protobuf";
import type { BulkRequest } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { type SearchFilter, SearchFilterSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { rejected } from "@corvo/transport";

const filterCharsMax = 800;
const namedQueuesMax = 3;
const maskedFields = [
  "payloadContains",
  "payloadJq",
  "errorContains",
  "errorMessage",
  "uniqueKey",
  "idempotencyKey",
  "waitingStep",
  "group",
  "sequence",
  "limitKey",
  "chainId",
] as const;

/**
 * Formats a search filter as JSON for the audit log. Values that may contain job data are masked, because such data
 * must not outlive the jobs when they are erased.
 */
export function describeFilter(filter: SearchFilter): string {
  const shown = { ...filter, tags: Object.fromEntries(Object.keys(filter.tags).map((name) => [name, "***"])) };
  for (const field of maskedFields) shown[field] &&= "***";
  let text: string;
  try {
    text = JSON.stringify(toJson(SearchFilterSchema, shown, { useProtoFieldName: true }));
  } catch (cause) {
    // Converting to JSON fails if a binary protobuf request contained a timestamp that is out of range.
    throw rejected("INVALID_VALUE", `Invalid filter: ${(cause as Error).message}.`, { field: "filter" });
  }
  return text.length > filterCharsMax ? `${text.slice(0, filterCharsMax)}...` : text;
}

/** Returns a text such as `delete 3 jobs in mail matching {"queue":"mail"}`. `filter` is undefined for jobs that were listed by ID. */
export function describeAction(
  { action, moveToQueue, priority }: BulkRequest,
  jobs: number,
  queues: readonly string[],
  filter?: string,
  eligible = jobs,
): string {
  const target = action === "move" ? ` to ${moveToQueue}` : action === "change_priority" ? ` to ${priority}` : "";
  const more = queues.length > namedQueuesMax ? ` and ${queues.length - namedQueuesMax} more` : "";
  const place = queues.length === 0 ? "" : ` in ${queues.slice(0, namedQueuesMax).join(", ")}${more}`;
  const amount = eligible < jobs ? `${eligible} of ${jobs}` : jobs;
  return `${action} ${amount} ${jobs === 1 ? "job" : "jobs"}${place} ${filter === undefined ? "by ID" : `matching ${filter}`}${target}`;
}

/** Returns a text such as `2 changed, 1 skipped`. An action that ends early leaves jobs that it has not reached. */
export function describeCounts(changed: number, skipped: number, notReached: number): string {
  return `${changed} changed, ${skipped} skipped${notReached > 0 ? `, ${notReached} not reached` : ""}`;
}
