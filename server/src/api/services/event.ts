// Lists past events page by page. Streams of new events are served by `../native/subscribe.ts`.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { type EventLog, type EventRecord, eventTypes } from "@corvo/engine";
import type { EventService, ListEventsRequest, ListEventsResponseSchema } from "@corvo/gen/corvo/v1/event_pb.js";
import type { SubscribeEventSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, pageSize } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { gapData, gapType } from "../../features/events/encode.js";
import { EventFilter, type EventView, eventViewOf, filterWarning, splitQuery } from "../../features/events/filter.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import type { ServiceDeps } from "./deps.js";

/**
 * One `ListEvents` request scans at most this many events. If that does not fill the page, the client can continue from
 * the response's `next_after_seq` or `next_before_seq`.
 */
const scannedEventsMax = 100_000;

export const eventService = (deps: ServiceDeps): Handlers<typeof EventService> => ({
  listEvents: (request, context) => listEvents(deps, callOf(context), request),
});

type EventMessage = MessageInitShape<typeof SubscribeEventSchema>;

/**
 * Returns one page of the matching events between `after_seq` and `before_seq`. If the stored events do not continue
 * from `after_seq`, a page that lists the oldest first starts with a `gap` event.
 */
function listEvents(
  { replica }: ServiceDeps,
  call: Call,
  request: ListEventsRequest,
): MessageInitShape<typeof ListEventsResponseSchema> {
  const view = eventViewOf(principalOf(call));
  const query = splitQuery(request, view);
  const warning = filterWarning(query);
  if (warning) call.addHeader("corvo-warning", warning);
  const filter = new EventFilter(query, view);
  const log = replica.engine.events;
  const limit = pageSize(request.limit, 100);
  const isOfWorker = workerTest(log, request.workerId);
  const events: EventMessage[] = [];
  const addIfMatching = (seq: number): void => {
    const at = log.slot(seq);
    const type = log.typeAt(at);
    const queue = log.queueAt(at)?.name ?? "";
    if (isOfWorker(at) && filter.passes(type, log.jobSeqAt(at), queue))
      events.push(eventMessage(log.record(seq), eventTypes[type], view));
  };
  const stored = { firstSeq: BigInt(log.firstSeq), lastSeq: BigInt(log.lastSeq) };
  const newest = request.beforeSeq === 0n ? log.lastSeq : Math.min(log.lastSeq, Number(request.beforeSeq) - 1);
  let after = Math.min(Number(request.afterSeq), Number.MAX_SAFE_INTEGER);
  if (request.newestFirst) {
    const oldest = Math.max(log.firstSeq, after + 1);
    const last = Math.max(oldest, newest - scannedEventsMax + 1);
    let seq = newest;
    for (; seq >= last && events.length < limit; seq--) addIfMatching(seq);
    const nextBeforeSeq = seq < oldest ? 0n : BigInt(seq + 1);
    return { events, nextAfterSeq: BigInt(newest), nextBeforeSeq, ...stored };
  }
  if (after < log.firstSeq - 1 || after > log.lastSeq) {
    const to = log.firstSeq - 1;
    const dataJson = JSON.stringify(gapData(log, after, to));
    if (after > 0) events.push({ seq: BigInt(to), type: gapType, dataJson });
    after = to;
  }
  const last = Math.min(newest, after + scannedEventsMax);
  for (; after < last && events.length < limit; after++) addIfMatching(after + 1);
  return { events, nextAfterSeq: BigInt(after), ...stored };
}

/** Returns a function that tells whether the event in a slot names this worker. An empty ID matches every event. */
function workerTest(log: EventLog, workerId: string): (slot: number) => boolean {
  if (workerId === "") return () => true;
  const id = Buffer.from(workerId);
  return (slot) => {
    const worker = log.workerAt(slot);
    if (worker?.idBytes !== id.length) return false;
    for (let i = id.length - 1; i >= 0; i--) if (worker.name[i] !== id[i]) return false;
    return true;
  };
}

/**
 * Converts an event to its API message. `view` is set if the caller may see only some queues. The queue name is then
 * converted to the name that the caller uses, and event data that the caller may not see is omitted.
 */
function eventMessage(event: EventRecord, type: string, view: EventView | undefined): EventMessage {
  const isHidden = view?.hidesData(type, event.data);
  return {
    seq: BigInt(event.seq),
    type,
    jobId: event.jobSeq === 0 ? "" : formatJobId(event.jobCreatedMs, event.jobSeq),
    queue: view === undefined ? event.queue : view.shown(event.queue),
    atNs: BigInt(event.atMs) * 1_000_000n,
    dataJson: isHidden ? "" : Buffer.from(event.data).toString(),
    index: BigInt(event.index),
    actor: event.actor,
    reason: event.reason,
    attempt: event.attempt,
    workerId: event.workerId,
  };
}
