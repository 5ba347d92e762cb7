// Describes queues by combining the engine's counters with what this node knows about workers. Most commands that change
// a queue need no code here.

import { create, type UnknownField } from "@bufbuild/protobuf";
import type { QueueActivity } from "@corvo/engine";
import { ListQueuesResponseSchema, type Queue, QueueSchema, QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { toMessage } from "@corvo/protocol";
import { type Call, rejected } from "@corvo/transport";
import { command } from "../../rpc/commands.js";
import { readsOf } from "../../rpc/context.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { encode, encodedField } from "../../util/messages.js";
import { longRead } from "../interceptors/read-turns.js";
import type { ServiceDeps } from "./deps.js";
import { reasonMessage } from "./explain.js";
import { workersByQueue } from "./worker-list.js";

export const queueService = (deps: ServiceDeps): Handlers<typeof QueueService> => ({
  async clearQueue(request, context) {
    const response = await command(deps, QueueService.method.clearQueue)(request, context);
    const { name, includeWorkflows, keepDelayed, validateOnly } = request;
    return validateOnly ? readsOf(deps, callOf(context)).previewClear(name, includeWorkflows, keepDelayed) : response;
  },
  getQueue({ name, trend }, context) {
    const call = callOf(context);
    return longRead(deps, call, async (read) => {
      const [row] = queueRows(deps, call, await workersByQueue(deps, call, read), trend, name);
      if (row === undefined) throw rejected("NOT_FOUND", `queue "${name}" not found`, { field: "name" });
      return { queue: queueMessage(row) };
    });
  },
  listQueues({ trend }, context) {
    const call = callOf(context);
    return longRead(deps, call, async (read) => {
      const found: { name: string; field: UnknownField }[] = [];
      const workers = await workersByQueue(deps, call, read);
      for (const row of queueRows(deps, call, workers, trend)) {
        const bytes = encode(QueueSchema, queueMessage(row));
        found.push({ name: row.name, field: encodedField(ListQueuesResponseSchema.field.queues, bytes) });
        await read.end();
      }
      const queues = found.sort((a, b) => (a.name < b.name ? -1 : 1)).map(({ field }) => field);
      return Object.assign(create(ListQueuesResponseSchema), { $unknown: queues });
    });
  },
});

/** How many minutes `Queue.trend` covers. */
const trendMinutes = 30;

export interface QueueRow extends QueueActivity {
  workers: number;
  trend: number[];
}

/**
 * Yields the caller's queues in no particular order, or just the queue named `only`. A namespace can have 10,000
 * queues. Pass the result of `workersByQueue` as `workers`.
 */
export function* queueRows(
  deps: ServiceDeps,
  call: Call,
  workers: ReadonlyMap<string, number>,
  withTrend: boolean,
  only?: string,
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
    inPerSecond: row.enqueuedPerSecond,
    outPerSecond: row.startedPerSecond,
    why: row.why && reasonMessage({ ...row.why, jobIds: undefined, workers: undefined }),
  });
}
