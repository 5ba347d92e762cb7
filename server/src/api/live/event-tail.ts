// Reads new job and queue events from the event log, and passes them to one open dashboard.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { type EventLog, eventTypes } from "@corvo/engine";
import type { SubscribeEventSchema, SubscribeRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { EventView } from "../../features/events/filter.js";
import { EventFilter } from "../../features/events/filter.js";
import { eventMessage } from "../services/event.js";
import type { Part } from "./board.js";

/**
 * The maximum number of events in one response. At four responses a second, a subscriber can keep up with 2,000 events
 * a second.
 */
const shownMax = 500;
/** While building one response, we check at most this many events against the subscriber's filter. */
const checkedMax = 2_000;
/** If a subscriber falls more than this many events behind, it skips ahead to the newest `checkedMax` events. */
const waitingMax = 10_000;

/**
 * Streams events to one subscriber. If the subscriber falls far behind, older events are skipped, and the response says
 * how many.
 */
export class EventTail {
  private seenSeq: number;

  /**
   * Chooses where the stream starts. If the request has a `last_event_id`, the stream starts after that event.
   * Otherwise, it starts after the Raft log index `afterIndex`. If both are 0, it starts with the oldest stored event,
   * or with the next new event if `from_now` is set.
   */
  constructor(
    private readonly events: EventLog,
    private readonly request: SubscribeRequest,
    afterIndex: number,
  ) {
    const after = Number(request.lastEventId);
    if (after > 0) this.seenSeq = Math.min(after, events.lastSeq);
    else if (afterIndex > 0) this.seenSeq = lastSeqAt(events, afterIndex);
    else this.seenSeq = request.fromNow ? events.lastSeq : events.firstSeq - 1;
  }

  /** Returns the next events that match the filter, or undefined if none match and none were skipped. */
  next(view: EventView | undefined): Part | undefined {
    const { events } = this;
    const from = this.seenSeq;
    const isFarBehind = events.lastSeq - from > waitingMax;
    this.seenSeq = Math.max(from, events.firstSeq - 1, isFarBehind ? events.lastSeq - checkedMax : 0);
    const eventsLeftOut = BigInt(this.seenSeq - from);
    const last = Math.min(events.lastSeq, this.seenSeq + checkedMax);
    const filter = new EventFilter(this.request, view);
    const found: MessageInitShape<typeof SubscribeEventSchema>[] = [];
    for (; this.seenSeq < last && found.length < shownMax; this.seenSeq++) {
      const at = events.slot(this.seenSeq + 1);
      const type = events.typeAt(at);
      if (!filter.passes(type, events.jobSeqAt(at), events.queueAt(at)?.name ?? "")) continue;
      found.push(eventMessage(events.record(this.seenSeq + 1), eventTypes[type], view));
    }
    return found.length === 0 && eventsLeftOut === 0n ? undefined : { events: found, eventsLeftOut };
  }
}

/**
 * Returns the sequence number of the last event at or before a Raft log index. If no such event is stored, it returns
 * `events.firstSeq - 1`.
 */
function lastSeqAt(events: EventLog, index: number): number {
  let low = events.firstSeq - 1;
  let high = events.lastSeq;
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (events.indexAt(events.slot(middle)) <= index) low = middle;
    else high = middle - 1;
  }
  return low;
}
