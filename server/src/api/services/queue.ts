// Implements `QueueService`. Queue details combine the engine's counters with this node's information about workers.
// Requests that change a queue are passed on to the engine.

import { create, type UnknownField } from "@bufbuild/protobuf";
import type { HandlerContext } from "@connectrpc/connect";
import type { QueueActivity, Reads } from "@corvo/engine";
import { ListQueuesResponseSchema, type Queue, QueueSchema, QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { namespaceIn, toMessage } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { commands } from "../../rpc/commands.js";
import { readsOf } from "../../rpc/context.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { encode, encodedField, toRpcError } from "../../util/messages.js";
import { longRead } from "../interceptors/read-turns.js";
import type { ServiceDeps } from "./deps.js";
import { reasonMessage } from "./explain.js";
import { workersByQueue } from "./worker-list.js";

export const queueService = (deps: ServiceDeps): Handlers<typeof QueueService> => ({
  ...queueCommands(deps),
  getQueue({ name, trend }, context) {
    const call = callOf(context);
    return longRead(deps, call, async (read) => {
      const [row] = queueRows(deps, call, await workersByQueue(deps, call, read), trend, name);
      // A queue that has never been used is normally reported with zero counts. That would be misleading if the name
      // looks like a pattern or refers to another namespace, so those names get a "not found" error.
      const isForeign = !principalOf(call)?.seesAll && namespaceIn(row?.name ?? "") !== "";
      if (row === undefined || (row.createdMs === 0 && (name.includes("*") || isForeign)))
        throw rejected("NOT_FOUND", `queue "${name}" not found`, { field: "name" });
      return { queue: queueMessage(row) };
    });
  },
  listQueues({ trend, pattern }, context) {
    const call = callOf(context);
    const refusal = pattern === "" ? undefined : readsOf(deps, call).refusesPattern(pattern);
    if (refusal !== undefined) throw toRpcError(refusal);
    return longRead(deps, call, async (read) => {
      const found: { name: string; field: UnknownField }[] = [];
      const workers = await workersByQueue(deps, call, read);
      for (const row of queueRows(deps, call, workers, trend, pattern === "" ? undefined : { pattern })) {
        const bytes = encode(QueueSchema, queueMessage(row));
        found.push({ name: row.name, field: encodedField(ListQueuesResponseSchema.field.queues, bytes) });
        await read.end();
      }
      const queues = found.sort((a, b) => (a.name < b.name ? -1 : 1)).map(({ field }) => field);
      return Object.assign(create(ListQueuesResponseSchema), { $unknown: queues });
    });
  },
});

/**
 * Returns the handlers that change queues, which pass each request on to the engine. Some handlers add a warning if the
 * queue name contains `*`. Some also report, in a dry run, how many queues or jobs the request would affect.
 */
function queueCommands(deps: ServiceDeps) {
  const plain = commands(deps, QueueService);
  const previewing =
    <Request extends { validateOnly: boolean }, Response, Preview>(
      run: (request: Request, context: HandlerContext) => Promise<Response>,
      preview: (reads: Reads, request: Request) => Preview,
    ) =>
    async (request: Request, context: HandlerContext) => {
      const response = await run(request, context);
      return request.validateOnly ? preview(readsOf(deps, callOf(context)), request) : response;
    };
  const matched = (reads: Reads, { pattern }: { pattern: string }) => ({ matched: reads.countMatching(pattern) });
  // For compatibility with Corvo 0.3, `*` is allowed in a queue name. The caller has probably meant it as a wildcard,
  // so the response includes a warning.
  const warning =
    <Request extends { name: string }, Response>(run: (request: Request, context: HandlerContext) => Response) =>
    (request: Request, context: HandlerContext): Response => {
      if (request.name.includes("*"))
        callOf(context).addHeader(
          "corvo-warning",
          "A * in a queue's name is not a wildcard, so this request applies to only one queue.",
        );
      return run(request, context);
    };
  return {
    pauseQueue: warning(plain.pauseQueue),
    resumeQueue: warning(plain.resumeQueue),
    drainQueue: warning(plain.drainQueue),
    clearQueue: warning(previewing(plain.clearQueue, (reads, request) => reads.previewClear(request))),
    destroyQueue: warning(previewing(plain.destroyQueue, (reads, { name }) => reads.previewDestroy(name))),
    setConcurrency: warning(plain.setConcurrency),
    setDepthLimit: warning(plain.setDepthLimit),
    setThrottle: warning(plain.setThrottle),
    pauseQueues: previewing(plain.pauseQueues, matched),
    resumeQueues: previewing(plain.resumeQueues, matched),
    clearQueues: previewing(plain.clearQueues, (reads, request) => ({
      ...matched(reads, request),
      ...reads.previewClear(request),
    })),
    destroyQueues: previewing(plain.destroyQueues, matched),
  };
}

/** The number of minutes of history in `Queue.trend`, which shows how a queue's number of pending jobs has changed. */
const trendMinutes = 30;

export interface QueueRow extends QueueActivity {
  workers: number;
  trend: number[];
}

/**
 * Yields the queues that the caller may see, in no particular order. Pass `only` to select one queue name or pattern.
 * `workers` maps each queue name to its number of workers. A namespace can have 10,000 queues, so code that iterates
 * over the result should regularly yield to other requests.
 */
export function* queueRows(
  deps: ServiceDeps,
  call: Call,
  workers: ReadonlyMap<string, number>,
  withTrend: boolean,
  only?: string | { pattern: string },
): Generator<QueueRow> {
  const { waiters } = deps.replica;
  const reads = readsOf(deps, call);
  const nowMs = deps.clock.nowMs();
  for (const queue of reads.queueActivity(nowMs, (name) => waiters.has(name), deps.workers.slotsOf, only))
    yield {
      ...queue,
      workers: workers.get(queue.name) ?? 0,
      trend: withTrend ? reads.pendingTrend(queue.name, nowMs, trendMinutes) : [],
    };
}

export function queueMessage(row: QueueRow): Queue {
  return toMessage(QueueSchema, {
    ...row,
    version: undefined,
    inPerSecond: row.enqueuedPerSecond,
    outPerSecond: row.startedPerSecond,
    why: row.why && reasonMessage({ ...row.why, jobIds: undefined, workers: undefined }),
  });
}
