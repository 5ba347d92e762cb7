// Lists the handlers of the performance-critical RPC methods, which are called for every job. For speed, these handlers
// work directly on encoded protobuf bytes instead of creating message objects.
import { FetchBatchRequestReader, FetchRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type ClientVerb, commandRule, Verb } from "@corvo/protocol";
import type { Handler, UnaryHandler } from "@corvo/transport";
import { commandHandler } from "../../rpc/commands.js";
import type { NativeDeps } from "./deps.js";
import { enqueueBatchHandler, enqueueHandler } from "./enqueue.js";
import { type FetchQuery, fetchHandler } from "./fetch.js";
import { heartbeatHandler } from "./heartbeat.js";
import { lifecycleHandler } from "./lifecycle.js";
import { subscribeHandler } from "./subscribe.js";

export function nativeHandlers(deps: NativeDeps): Partial<Record<keyof typeof WorkerService.method, Handler>> {
  const command = (verb: ClientVerb): UnaryHandler => commandHandler(deps, commandRule(verb));
  return {
    enqueue: enqueueHandler(deps),
    enqueueBatch: enqueueBatchHandler(deps),
    fetch: fetchHandler(deps, commandRule(Verb.FETCH), queryOf(new FetchRequestReader()), nothing),
    fetchBatch: fetchHandler(deps, commandRule(Verb.FETCH_BATCH), queryOf(new FetchBatchRequestReader()), nothing),
    ack: command(Verb.ACK),
    ackBatch: command(Verb.ACK_BATCH),
    fail: command(Verb.FAIL),
    commit: command(Verb.COMMIT),
    release: command(Verb.RELEASE),
    heartbeat: heartbeatHandler(deps, deps.workers),
    streamLifecycle: lifecycleHandler(deps, deps.streams),
    subscribe: subscribeHandler(deps),
  };
}

const nothing = new Uint8Array(0);

function queryOf(reader: FetchRequestReader | FetchBatchRequestReader): (body: Uint8Array) => FetchQuery {
  return (body) => {
    const r = reader.read(body, 0, body.length);
    const text = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
    const queues = Array.from({ length: r.queuesCount }, (_, i) =>
      text.toString("utf8", r.queuesStart[i], r.queuesEnd[i]),
    );
    const [workerId, hostname] = [
      text.toString("utf8", r.workerIdStart, r.workerIdEnd),
      text.toString("utf8", r.hostnameStart, r.hostnameEnd),
    ];
    const isOnlyAhead = "freeSlots" in r && r.hasFreeSlots && r.freeSlots === 0;
    const pattern = text.toString("utf8", r.patternStart, r.patternEnd);
    return { queues, pattern, isOnlyAhead, leaseSeconds: r.leaseDuration, workerId, hostname };
  };
}
