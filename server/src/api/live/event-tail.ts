// Follows the event log for one subscriber of the dashboard's live updates.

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
/** The maximum number of events that are checked against the filter for one response. */
const checkedMax = 2_000;
/** A subscriber that is more than this many events behind skips all but the newest `checkedMax`. */
const waitingMax = 10_000;

/** Streams events to one subscriber. If it falls far behind, it skips events and reports how many. */
export class EventTail {
  private seenSeq: number;

  /**
   * The request's `last_event_id` says where to continue. Without it, the stream continues after the log index
   * `afterIndex`. If that is 0 too, `from_now` chooses between the newest and the oldest stored event.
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
 * Returns the sequence number of the last event at or before a log index. If no such event is stored, it returns the
 * number before the first stored event.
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
