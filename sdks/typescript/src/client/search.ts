// The calls of `client.search` that are written by hand, because they take a job filter in a form of their own.
import { BulkService } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { SearchService } from "@corvo/gen/corvo/v1/search_pb.js";
import { type CallOptions, type ChangeOptions, callOptionNames, changeOptionNames } from "../core/calls.js";
import { reportDamaged } from "../core/errors.js";
import { checkOptions, type OptionNames } from "../core/option-names.js";
import { SearchBase } from "../gen/calls.gen.js";
import {
  checkedInteger,
  checkedLimit,
  checkedList,
  checkedObject,
  checkedPriority,
  checkedType,
  checkedWord,
  notEmpty,
  withoutUndefined,
} from "../gen/conversions.js";
import { decodeBulkResult, decodeFoundJobs, encodeJobFilter } from "../gen/converters.gen.js";
import type { BulkAction, BulkResult, FoundJob, FoundJobs, JobFilter, JobState, Priority } from "../gen/types.gen.js";

/** The options of `client.search.page`. */
export interface PageOptions extends CallOptions {
  /** The field to sort by. The default is `created_at`. */
  sort?: "created_at" | "priority" | "started_at" | "completed_at" | "attempt";
  /** The sort direction. The default is `desc`. */
  order?: "asc" | "desc";
  /** The page size, from 1 to 1,000. The default is 50. */
  limit?: number;
  /** The `cursor` from the previous page. Omit it for the first page. */
  cursor?: string;
  /**
   * The log index that the results must include. The call rejects with the reason `BEHIND` if the server does not
   * catch up in time.
   */
  minIndex?: number;
  /**
   * Lets a search that must read many jobs stop early, instead of rejecting with the reason `DEADLINE`. The page then
   * has `partial` set, and its `cursor` continues the search even if the page has no jobs. The default is false.
   */
  allowPartial?: boolean;
}

/** The options of `client.search.bulk`. */
export interface BulkOptions extends ChangeOptions {
  /** The target queue for the action `move`. */
  moveToQueue?: string;
  /** The new priority for the action `change_priority`. */
  priority?: Priority;
  /**
   * The number of jobs that you expect to select, which is required with a filter. The call rejects with the reason
   * `SCOPE_CHANGED` if the number differs.
   */
  expectedCount?: number;
  /** Runs the action in the background even if only a few jobs match. */
  async?: boolean;
  /** Makes `cancel` stop jobs with steps at once. By default their handlers can undo their steps first. */
  force?: boolean;
  /** Skips the listed jobs that are in none of these states. A retry skips completed jobs unless you name that state. */
  ifState?: readonly JobState[];
}

/** The jobs of a bulk action: a filter, a list of IDs, or the result of `preview`. */
type Selection = JobFilter | readonly string[] | { token: string };

const pageNames: OptionNames<PageOptions> = {
  ...callOptionNames,
  sort: true,
  order: true,
  limit: true,
  cursor: true,
  minIndex: true,
  allowPartial: true,
};
const bulkNames: OptionNames<BulkOptions> = {
  ...changeOptionNames,
  moveToQueue: true,
  priority: true,
  expectedCount: true,
  async: true,
  force: true,
  ifState: true,
};

/** Searches for jobs, changes many jobs at once, and reports on errors and queue activity. Use it as `client.search`. */
export class Search extends SearchBase {
  /** Returns one page of the jobs that match the filter. */
  async page(filter: JobFilter, options: PageOptions = {}): Promise<FoundJobs> {
    checkOptions("search.page", options, pageNames);
    const { sort, order, limit = 50, cursor, minIndex = 0, allowPartial = false } = options;
    const request = {
      ...encodeJobFilter(checkedObject("filter", filter)),
      sort: sort && checkedWord("sort", sort, ["created_at", "priority", "started_at", "completed_at", "attempt"]),
      order: order && checkedWord("order", order, ["asc", "desc"]),
      limit: checkedLimit("limit", limit, 1000),
      cursor,
      minIndex: BigInt(checkedInteger("minIndex", minIndex, 0)),
      allowPartial: checkedType("allowPartial", allowPartial, "boolean"),
    };
    return decodeFoundJobs(
      await this.caller.read(options, (call) => this.caller.stub(SearchService).searchJobs(request, call)),
    );
  }

  /**
   * Iterates over all matching jobs, newest first, and loads them page by page. `pageSize` is 1 to 1,000, and 200 by
   * default. A search of payloads goes on for as long as it takes, and `requestTimeoutMs` applies to each request.
   *
   * If the search needs payloads that are damaged on the server's disk, it first yields all other matches. It then passes
   * those jobs' IDs to `onDamaged`, or throws a `DATA_LOST` error if you have not set that.
   */
  async *jobs(
    filter: JobFilter,
    options: CallOptions & { pageSize?: number; onDamaged?: (jobId: string) => void } = {},
  ): AsyncGenerator<FoundJob, void, undefined> {
    checkOptions("search.jobs", options, { ...callOptionNames, pageSize: true, onDamaged: true });
    const { pageSize = 200, onDamaged, ...callOptions } = options;
    const damaged: string[] = [];
    let cursor = "";
    do {
      const page = await this.page(filter, { ...callOptions, limit: pageSize, cursor, allowPartial: true });
      yield* page.jobs;
      damaged.push(...page.damagedJobIds);
      cursor = page.cursor;
    } while (cursor !== "");
    reportDamaged(damaged, onDamaged);
  }

  /**
   * Applies an action to the jobs of a `preview`, to a list of IDs, or to a filter with `expectedCount`. More than
   * 10,000 jobs are processed in the background, and `task` reports the progress. An unset or empty condition throws.
   *
   * With `validateOnly()`, the request is only checked, and `affected` is always 0. Use `preview` to count the jobs.
   */
  async bulk(action: BulkAction, which: Selection, options: BulkOptions = {}): Promise<BulkResult> {
    checkOptions("bulk", options, bulkNames);
    if (!Array.isArray(which)) checkedObject("filter", which);
    const { moveToQueue, priority, expectedCount, async = false, force = false, ifState } = options;
    const request = {
      action,
      moveToQueue,
      priority: priority && checkedPriority(priority),
      expectedCount:
        expectedCount === undefined ? undefined : BigInt(checkedInteger("expectedCount", expectedCount, 0)),
      async: checkedType("async", async, "boolean"),
      force: checkedType("force", force, "boolean"),
      ifState: ifState === undefined ? [] : notEmpty("ifState", [...checkedList("ifState", ifState)]),
      ...selection(which),
    };
    const response = await this.caller.change(options, (call, requestId) =>
      this.caller.stub(BulkService).bulk({ ...request, requestId }, call),
    );
    return decodeBulkResult(response);
  }
}

function selection(which: Selection) {
  if (Array.isArray(which)) return { jobIds: [...which] };
  return "token" in which ? { token: which.token } : { filter: encodeJobFilter(withoutUndefined(which as JobFilter)) };
}
