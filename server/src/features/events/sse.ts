// Serves `GET /api/v1/events`, which streams events to browsers and other HTTP clients as server-sent events.

import type { ServerResponse } from "node:http";
import { logIndexHeader, type NodeRequest, type NodeResponse, serverTiming } from "@corvo/transport";
import { withoutChunks } from "./block.js";
import type { EventHub, EventSink, Subscription } from "./event-hub.js";
import { EventFilter, type EventView, filterWarning, splitQuery } from "./filter.js";

const keepaliveText = ":keepalive\n\n";
const keepaliveChunk = Buffer.from(`${keepaliveText.length.toString(16)}\r\n${keepaliveText}\r\n`);

/**
 * Responds to an HTTP request with a stream of server-sent events. Over HTTP/1.1, each event is sent in its own chunk,
 * because Corvo 0.3 clients lose an event that spans two chunks. `seen` is the last Raft log index that this node has
 * applied, which is reported in a response header.
 */
export function serveEvents(
  hub: EventHub,
  req: NodeRequest,
  res: NodeResponse,
  startMs: number,
  seen: number,
  view?: EventView,
): void {
  const url = req.url ?? "";
  const mark = url.indexOf("?");
  const query = new URLSearchParams(mark < 0 ? "" : url.slice(mark + 1));
  const given = { queues: query.getAll("queues"), jobIds: query.getAll("job_ids"), types: query.getAll("types") };
  const selection = splitQuery(given, view);
  const filter = new EventFilter(selection, view);
  const warning = filterWarning(selection);
  const header = req.headers["last-event-id"];
  // A reconnecting browser sends its latest position in the `Last-Event-ID` header, while its URL still has the
  // position that it started from. The header therefore takes precedence.
  const after =
    position(typeof header === "string" ? header : undefined) ??
    position(query.get("last_event_id")) ??
    (query.get("from") === "now" ? undefined : 0);
  const http1 = req.httpVersionMajor === 1;
  const outgoing = res as ServerResponse;
  // An invalid event ID causes a warning instead of an error, because Corvo 0.3 ignores it.
  const isIgnored = [header, query.get("last_event_id")].some((text) => text && position(String(text)) === undefined);
  outgoing.writeHead(200, [
    ...(isIgnored
      ? ["Corvo-Warning", "ignored an invalid last event ID: pass the ID of the last event that you received"]
      : []),
    ...["Server-Timing", serverTiming(hub.clock.monotonicMs() - startMs), logIndexHeader, String(seen)],
    ...["Content-Type", "text/event-stream", "Cache-Control", "no-cache", "X-Accel-Buffering", "no"],
    ...(warning ? ["Corvo-Warning", warning] : []),
    ...(http1 ? ["Connection", "keep-alive"] : []),
  ]);
  outgoing.flushHeaders();
  // Events are encoded in advance as HTTP/1.1 chunks. HTTP/2 and HTTP/1.0 have no chunked encoding, so for them
  // `framed` is false, and the chunk framing is stripped before sending.
  const framed = http1 && outgoing.chunkedEncoding;
  if (framed) outgoing.chunkedEncoding = false;
  const taken = (): void => subscription.resume();
  const sink: EventSink = {
    form: "sse",
    // Accept more events only after the previous write has been flushed. `EventHub` limits the time spent on
    // subscribers, but it cannot measure the time that Node.js spends later on sending buffered data.
    ready: () => !(outgoing.writableLength > 0),
    unsent: () => outgoing.writableLength || 0,
    write: (bytes) => void outgoing.write(framed ? bytes : withoutChunks(bytes), taken),
    keepalive: () => void outgoing.write(framed ? keepaliveChunk : keepaliveText),
    end: () => void outgoing.end(framed ? "0\r\n\r\n" : undefined),
    giveUp: () => outgoing.destroy(),
  };
  const subscription: Subscription = hub.subscribe(filter, after, sink);
  outgoing.on("close", () => subscription.close());
  outgoing.on("error", () => subscription.close());
}

/** Parses an event's sequence number, and returns undefined if it is invalid. */
function position(text: string | null | undefined): number | undefined {
  if (text === null || text === undefined || !/^\d{1,20}$/.test(text)) return undefined;
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER);
}
