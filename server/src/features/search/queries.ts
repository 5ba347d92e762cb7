// Runs queries against the search index for a caller: waits until the index is recent enough, limits the query to the
// queues that the caller may see, and turns failures into RPC errors.

import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { SearchFilter, SearchJobsRequest } from "@corvo/gen/corvo/v1/search_pb.js";
import { isServerChainId } from "@corvo/protocol";
import { type Call, type ClientNames, rejected } from "@corvo/transport";
import {
  BadCondition,
  BadCursor,
  type JobFilter,
  type Requester,
  TooSlow,
  type View,
  ViewUnavailable,
} from "@corvo/view";
import { fullName, ownName } from "../../auth/names.js";
import { principalOf } from "../../auth/principal.js";
import { readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import { applied, behind, waitMsMax } from "../../rpc/index-waits.js";
import { tenantOf } from "../../rpc/open-limits.js";

export interface SearchDeps extends RpcDeps {
  /** The search index of the shard. It is undefined if search is turned off. */
  readonly view: View | undefined;
  /**
   * Returns the keys, such as the caller's namespace and credential, under which a caller's usage counts towards limits
   * that all clients share.
   */
  readonly clientNames: ClientNames;
}

/** How long a search waits for the index to catch up with earlier writes. */
export const freshMsMax = 1_000;

const conditionsMax = 100;

function ms(time: Timestamp | undefined): number | undefined {
  return time && Number(time.seconds) * 1000 + Math.floor(time.nanos / 1_000_000);
}

/**
 * Runs a query against the search index, within the caller's limit on concurrent searches. Failures become RPC errors.
 */
export async function queryView<T>(deps: SearchDeps, call: Call, run: (by: Requester) => Promise<T>): Promise<T> {
  const leave = deps.open.searches.enter(call);
  const client = tenantOf(deps.clientNames(call.principal, call.peer));
  try {
    const found = await run({ client, isGone: () => call.aborted });
    deps.guard.checkUnchanged(call);
    return found;
  } catch (cause) {
    throw refusal(cause);
  } finally {
    leave();
  }
}

/**
 * Returns the search index after giving it time to catch up with earlier writes. Throws if it has not reached the log
 * index `minIndex`.
 */
export async function fresh(deps: SearchDeps, call: Call, minIndex: number): Promise<View> {
  const view = viewOf(deps);
  const { engine } = deps.replica;
  await applied(deps, call, minIndex);
  const leave = deps.open.waitingReads.enter(call);
  const seen = await view
    .whenSeen(engine.appliedIndex, minIndex > view.index || view.opening ? waitMsMax : freshMsMax)
    .finally(leave);
  if (!seen && view.index < minIndex) throw behind(view.index, minIndex);
  return view;
}

export function viewOf(deps: SearchDeps): View {
  if (deps.view === undefined)
    throw rejected(
      "UNSUPPORTED",
      "Search is turned off on this server. Start it without --read-view=false or --sqlite-mirror=false.",
    );
  return deps.view;
}

export function refusal(cause: unknown): unknown {
  if (cause instanceof BadCondition)
    return rejected("INVALID_VALUE", `build search query: ${cause.message}`, {
      field: "payload_jq",
    });
  if (cause instanceof TooSlow)
    return rejected(
      "DEADLINE",
      "The search took too long. Narrow it down by queue, state or time range, or search for jobs with allow_partial and follow the cursors. To search many payloads, turn on the queue's text index.",
    );
  if (cause instanceof BadCursor) return rejected("INVALID_VALUE", cause.message, { field: "cursor" });
  if (cause instanceof ViewUnavailable) return rejected("VIEW_UNAVAILABLE", cause.message, { retryAfterMs: 500 });
  return cause;
}

/**
 * Limits a search to the queues that the caller may see. Call this after your last `await`, so that newly created
 * queues are included.
 */
export function within(deps: SearchDeps, call: Call): { onlyQueues?: string[] } {
  const onlyQueues = readsOf(deps, call).fullQueueNames();
  return onlyQueues === undefined ? {} : { onlyQueues };
}

/**
 * Catches the mistake of using `*` as a wildcard in a filter's queue name, which would silently match nothing. Throws
 * unless a queue has exactly that name. REST callers get a warning instead, since Corvo 0.3 accepts such a filter. Call
 * this after the caller's last `await`, so that it sees newly created queues.
 */
export function checkQueueIsNoPattern(deps: SearchDeps, call: Call, { queue }: JobFilter, field: string): void {
  if (!queue?.includes("*")) return;
  const names = readsOf(deps, call).fullQueueNames() ?? [...deps.replica.engine.queueNames()];
  if (names.includes(queue)) return;
  const message = `A * in "${field}" is not a wildcard, and no queue has this name. To select several queues, pass the start of their names, without the *, as "queue_prefix" (queuePrefix in TypeScript).`;
  if (call.protocol !== "rest") throw rejected("INVALID_VALUE", message, { field });
  call.addHeader("corvo-warning", message);
}

/** Converts a search request or a bulk filter, which have the same fields, to a filter for the search index. */
export function filterOf(call: Call, f: SearchFilter | SearchJobsRequest): JobFilter {
  const who = principalOf(call);
  const tags = Object.entries(f.tags);
  // Limit the number of tags and states, because each adds a level to the SQL expression, and SQLite rejects an
  // expression that is more than 1,000 levels deep.
  for (const [field, list] of Object.entries({ tags, state: f.state }))
    if (list.length > conditionsMax)
      throw rejected("TOO_LARGE", `too many ${field}: ${list.length} (max ${conditionsMax})`, { field });
  return {
    queue: fullName(who, f.queue),
    queuePrefix: fullName(who, f.queuePrefix),
    states: f.state,
    holdKinds: f.holdKind,
    waitingStep: f.waitingStep,
    waitingFor: f.waitingFor,
    waitingSinceAfter: ms(f.waitingSinceAfter),
    waitingSinceBefore: ms(f.waitingSinceBefore),
    priority: f.priority,
    tags,
    payloadContains: f.payloadContains,
    payloadJq: f.payloadJq,
    createdAfter: ms(f.createdAfter),
    createdBefore: ms(f.createdBefore),
    scheduledAfter: ms(f.scheduledAfter),
    scheduledBefore: ms(f.scheduledBefore),
    startedAfter: ms(f.startedAfter),
    startedBefore: ms(f.startedBefore),
    completedAfter: ms(f.completedAfter),
    completedBefore: ms(f.completedBefore),
    expiresAfter: ms(f.expireAfter),
    expiresBefore: ms(f.expireBefore),
    attemptMin: f.attemptMin,
    attemptMax: f.attemptMax,
    uniqueKey: f.uniqueKey,
    idempotencyKey: f.idempotencyKey,
    batch: f.batchId,
    worker: f.workerId,
    parent: f.parentId,
    chain: isServerChainId(f.chainId) || f.chainId === "" ? f.chainId : (who?.prefix ?? "") + ownName(who, f.chainId),
    agent: f.agent,
    hasErrors: f.hasErrors,
    errorContains: f.errorContains,
    idPrefix: f.jobIdPrefix,
    cause: f.errorGroup,
    errorMessage: f.errorMessage,
    group: f.group,
    sequence: f.sequence,
    limitName: f.limitName,
    limitKey: f.limitKey,
  };
}
