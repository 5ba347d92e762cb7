// Counts the different messages of an error group, so that a person sees what an action on the group would cover.

import { fromBinary } from "@bufbuild/protobuf";
import { CountJobsResponseSchema, type SearchFilter } from "@corvo/gen/corvo/v1/search_pb.js";
import type { Call } from "@corvo/transport";
import { filterOf, queryView, type SearchDeps, viewOf, within } from "../search/queries.js";

const messagesMax = 5;
const countMsMax = 500;

/** Returns the most frequent last errors of the jobs that match a filter. */
export async function frequentErrorMessages(
  deps: SearchDeps,
  call: Call,
  given: SearchFilter,
): Promise<{ message: string; count: bigint }[]> {
  const filter = { ...filterOf(call, given), ...within(deps, call) };
  const query = { filter, by: [{ name: "error_message", prefix: "" }], limit: messagesMax };
  const counted = await queryView(deps, call, (by) => viewOf(deps).count(query, countMsMax, by));
  return fromBinary(CountJobsResponseSchema, counted).counts.map(({ value, count }) => ({ message: value, count }));
}
