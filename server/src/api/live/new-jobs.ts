// Counts the jobs that match a dashboard's search filter, so that the dashboard can tell the user when new jobs have
// arrived.

import { fromBinary } from "@bufbuild/protobuf";
import { type SearchFilter, SearchJobsResponseSchema } from "@corvo/gen/corvo/v1/search_pb.js";
import type { Call, RpcError } from "@corvo/transport";
import { filterOf, queryView, viewOf, within } from "../../features/search/queries.js";
import type { Part } from "./board.js";
import type { LiveDeps } from "./deps.js";

const everyMs = 2_000;
const countMsMax = 1_000;

/** Counts the jobs that match one subscriber's filter, at most once every two seconds. */
export class NewJobs {
  private count: bigint | undefined;
  private sent: bigint | undefined;
  private startedMs = Number.NEGATIVE_INFINITY;
  private running: Promise<void> | undefined;
  private failure: unknown;

  constructor(
    private readonly deps: LiveDeps,
    private readonly filter: SearchFilter,
  ) {}

  /**
   * Returns the number of matching jobs, or undefined if that number has not changed since the last call. If `wait` is
   * true, it first waits for any running count query to finish.
   */
  async next(call: Call, wait: boolean): Promise<Part | undefined> {
    const nowMs = this.deps.clock.monotonicMs();
    if (this.running === undefined && nowMs - this.startedMs >= everyMs) {
      this.startedMs = nowMs;
      this.running = this.run(call);
    }
    if (wait) await this.running;
    if (this.failure !== undefined) throw this.failure;
    if (this.count === this.sent) return undefined;
    this.sent = this.count;
    return { newJobs: this.count };
  }

  private async run(call: Call): Promise<void> {
    try {
      const filter = { ...filterOf(call, this.filter), ...within(this.deps, call) };
      const query = { filter, sort: "", order: "", limit: 1, cursor: "" };
      const page = await queryView(this.deps, call, (by) => viewOf(this.deps).page(query, countMsMax, by));
      this.count = fromBinary(SearchJobsResponseSchema, page).total;
    } catch (cause) {
      // Ignore temporary errors, such as a timeout or a search index that is not ready yet. The count query runs again
      // shortly.
      if (!isTransient(cause)) this.failure = cause;
    } finally {
      this.running = undefined;
    }
  }
}

function isTransient(cause: unknown): boolean {
  const { reason } = cause as Partial<RpcError>;
  return reason === "DEADLINE" || reason === "VIEW_UNAVAILABLE" || reason === "OVERLOADED";
}
