// Merges later polls into the results of a job search.
import type { JobSummary, SearchJobsResponse } from "@corvo/gen/corvo/v1/search_pb.js";
import { stateName } from "../../words/states.js";
import { msOf } from "../../words/time.js";

export interface ListedJob {
  job: JobSummary;
  /** It has changed and does not match any more. It stays until the list is read again. */
  gone: boolean;
}

interface Sources {
  /** The rows, as they were when the list was read. */
  loaded: readonly JobSummary[];
  /** The first page of the same search, read later. */
  latest?: Pick<SearchJobsResponse, "jobs" | "hasMore">;
  /** The drawn jobs that are not on that page. A deleted job has the value null. */
  polled: ReadonlyMap<string, JobSummary | null>;
  /** The states that the search asks for. An empty list means all states. */
  states: readonly string[];
}

/** The rows of a list with their present values. */
export function currentRows({ loaded, latest, polled, states }: Sources): ListedJob[] {
  const found = new Map(latest?.jobs.map((job) => [job.id, job]));
  // The latest search says nothing about jobs that are older or newer than its page, which is empty if the search
  // has stopped early without a match.
  const oldest = latest?.hasMore ? (msOf(latest.jobs.at(-1)?.createdAt) ?? Number.POSITIVE_INFINITY) : 0;
  const newest = msOf(latest?.jobs[0]?.createdAt) ?? Number.POSITIVE_INFINITY;
  return loaded.map((first) => {
    const addedMs = msOf(first.createdAt) ?? 0;
    const isMissing = latest !== undefined && !found.has(first.id) && addedMs > oldest && addedMs <= newest;
    const searched = found.get(first.id) ?? first;
    const live = found.has(first.id) ? undefined : polled.get(first.id);
    if (!live) return { job: searched, gone: isMissing || live === null };
    // Only searches say why a job waits. That holds until the job goes on.
    const isSame =
      live.state === searched.state &&
      live.attempt === searched.attempt &&
      live.queue === searched.queue &&
      live.holds[0]?.id === searched.holds[0]?.id;
    const isOtherState = states.length > 0 && !states.includes(stateName(live.state));
    const { payloadJson, hiddenFields } = live.payloadOmitted ? searched : live;
    const job = { ...live, payloadJson, hiddenFields, why: isSame ? searched.why : undefined };
    return { job, gone: isMissing || isOtherState };
  });
}
