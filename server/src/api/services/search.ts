// Searches and counts jobs in the search index, and adds the details that only the engine knows.

import { create, fromBinary } from "@bufbuild/protobuf";
import type { Engine } from "@corvo/engine";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import {
  type CountJobsRequest,
  type CountJobsResponse,
  CountJobsResponseSchema,
  type JobSummary,
  SearchFilterSchema,
  SearchFulltextResponseSchema,
  type SearchJobsResponse,
  SearchJobsResponseSchema,
  type SearchService,
} from "@corvo/gen/corvo/v1/search_pb.js";
import { pageSize, parseJobId, quoted } from "@corvo/protocol";
import { type Call, rejected, Turn } from "@corvo/transport";
import type { Requester, View } from "@corvo/view";
import { ownName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { requireData } from "../../auth/user-data.js";
import {
  checkQueueIsNoPattern,
  filterOf,
  fresh,
  queryView,
  refusal,
  viewOf,
  within,
} from "../../features/search/queries.js";
import { warnOfDamage, warnOfEncoded } from "../../rpc/find-job.js";
import { setLogIndex } from "../../rpc/index-waits.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";
import type { ServiceDeps } from "./deps.js";
import { firstReason } from "./explain.js";

/** The timeout for a search, in milliseconds. A search ends sooner if the caller's deadline comes first. */
const searchMsMax = 5_000;
/** A `CountJobs` query stops counting after this many milliseconds. */
const countMsMax = 500;

export const searchService = (deps: ServiceDeps) =>
  ({
    async searchJobs(request, context) {
      const call = callOf(context);
      const { sort, order, limit, cursor, allowPartial } = request;
      const filter = filterOf(call, request);
      const page = await querySearchIndex(deps, call, Number(request.minIndex), (view, timeMs, by) =>
        view.page(
          { filter: { ...filter, ...within(deps, call) }, sort, order, limit, cursor, allowPartial },
          timeMs,
          by,
        ),
      );
      checkQueueIsNoPattern(deps, call, filter, "queue");
      const found = withLive(deps.replica.engine, fromBinary(SearchJobsResponseSchema, page));
      shownJobs(call, found.jobs);
      if (request.why) await explainAll(deps, call, found.jobs);
      warnOfEncoded(call, found);
      return warnOfDamage(call, found);
    },
    countJobs: (request, context) => countJobs(deps, callOf(context), request),
    async searchFulltext({ q, limit, minIndex }, context) {
      const call = callOf(context);
      const wanted = /^\d{1,3}$/.test(limit) ? Number(limit) : 0;
      const found = await querySearchIndex(deps, call, Number(minIndex), (view, timeMs, by) =>
        view.fulltext(q, pageSize(wanted, 50, 500), within(deps, call).onlyQueues, timeMs, by),
      );
      const response = fromBinary(SearchFulltextResponseSchema, found);
      shownJobs(call, response.results);
      warnOfEncoded(call, response);
      return warnOfDamage(call, response);
    },
    async rebuildView() {
      const view = viewOf(deps);
      const rebuilt = await Promise.all(deps.shards.flatMap((shard) => shard.view?.rebuild() ?? [])).catch((cause) => {
        throw refusal(cause);
      });
      const durationMs = Math.max(...rebuilt.map((one) => one.durationMs));
      return { status: "ok", rebuilt: true, durationMs: BigInt(durationMs), logIndex: BigInt(view.index) };
    },
  }) satisfies Handlers<typeof SearchService>;

const countedFields =
  /^(state|queue|priority|error_group|error_message|worker_id|group|sequence|hold_kind|waiting_step|waiting_for|(tags|payload)\..+)$/s;
/**
 * The maximum length of a field name that `CountJobs` can group by. It is limited because the response repeats the name
 * for every distinct value of that field.
 */
const countedFieldCharsMax = 1024;

/** Reports whether jobs are counted or compared by a part of their payloads. */
export const isPayloadPath = (name: string): boolean => name === "payload" || name.startsWith("payload.");

async function countJobs(deps: ServiceDeps, call: Call, request: CountJobsRequest): Promise<CountJobsResponse> {
  if (request.by.some((name) => name.length > countedFieldCharsMax))
    throw rejected(
      "TOO_LARGE",
      `A field name in "by" is longer than the limit of ${countedFieldCharsMax} characters.`,
      {
        field: "by",
      },
    );
  const wrong = request.by.find((name) => !countedFields.test(name));
  if (wrong !== undefined)
    throw rejected(
      "INVALID_VALUE",
      `Jobs cannot be counted by ${quoted(wrong)}. Use state, queue, priority, error_group, error_message, worker_id, group, sequence, hold_kind, waiting_step, waiting_for, tags.NAME or payload.PATH.`,
      {
        field: "by",
      },
    );
  if (request.by.some(isPayloadPath)) requireData(deps.guard, call, "by");
  const who = principalOf(call);
  const filter = filterOf(call, request.filter ?? create(SearchFilterSchema));
  const by = request.by.map((name) => ({
    name,
    prefix: name === "queue" ? (who?.prefix ?? "") + request.prefix : request.prefix,
  }));
  const limit = pageSize(request.limit, 10, 100);
  const counted = await querySearchIndex(deps, call, Number(request.minIndex), (view, timeMs, asker) =>
    view.count({ filter: { ...filter, ...within(deps, call) }, by, limit }, Math.min(countMsMax, timeMs), asker),
  );
  checkQueueIsNoPattern(deps, call, filter, "filter.queue");
  const response = fromBinary(CountJobsResponseSchema, counted);
  for (const one of response.counts) if (one.by === "queue") one.value = ownName(who, one.value);
  warnOfEncoded(call, response);
  return response;
}

/**
 * Adds the lease's expiry time to each active job in a search result. The search index does not store that time,
 * because it changes with every heartbeat.
 */
function withLive(engine: Engine, page: SearchJobsResponse): SearchJobsResponse {
  for (const job of page.jobs) {
    const id = job.state === JobState.ACTIVE ? parseJobId(job.id) : undefined;
    if (id !== undefined) job.leaseExpiresAt = timestamp(engine.leaseExpiresMs(id));
  }
  return page;
}

const explainedMax = 200;
const notWaiting: ReadonlySet<JobState> = new Set([
  JobState.ACTIVE,
  JobState.COMPLETED,
  JobState.DEAD,
  JobState.CANCELLED,
]);

/** Adds to each waiting job the reason why it is not running. */
async function explainAll(deps: ServiceDeps, call: Call, jobs: readonly JobSummary[]): Promise<void> {
  const turn = new Turn(call.principal);
  for (const job of jobs.slice(0, explainedMax)) {
    if (notWaiting.has(job.state)) continue;
    job.why = firstReason(deps, call, job.id);
    await turn.end();
  }
}

/**
 * Waits until the search index includes all changes up to the Raft log index `minIndex`, and then runs a query. Throws
 * an `RpcError` if the wait or the query fails.
 */
export async function querySearchIndex(
  deps: ServiceDeps,
  call: Call,
  minIndex: number,
  run: (view: View, timeMs: number, by: Requester) => Promise<Uint8Array>,
): Promise<Uint8Array> {
  const view = await fresh(deps, call, minIndex);
  const leftMs = (call.deadlineMs ?? Number.POSITIVE_INFINITY) - deps.clock.monotonicMs();
  setLogIndex(call, view.index);
  const found = await queryView(deps, call, (by) => run(view, Math.max(1, Math.min(searchMsMax, leftMs)), by));
  // Decoding a large result is slow, so we let other waiting reads run first.
  await deps.readTurns.next(call);
  return found;
}

/**
 * The search index stores queue names and chain IDs with a namespace prefix. This function converts them, in place, to
 * the names that the caller uses.
 */
export function shownJobs<J extends { queue: string; chainId?: string }>(call: Call, jobs: J[]): J[] {
  const who = principalOf(call);
  for (const job of jobs) {
    job.queue = ownName(who, job.queue);
    if (job.chainId !== undefined) job.chainId = ownName(who, job.chainId);
  }
  return jobs;
}
