// Handles the `Subscribe` RPC, which streams job and queue events in the order in which they happened, starting after
// the event ID that the client gives.
import { create, toBinary } from "@bufbuild/protobuf";
import { SubscribeEventSchema, SubscribeRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { unknownFieldRefusal } from "@corvo/protocol";
import { type MessageSink, rejected, type ServerStreamHandler } from "@corvo/transport";
import { principalOf } from "../../auth/principal.js";
import { envelopeBytes } from "../../features/events/encode.js";
import { checkQuery, EventFilter, eventViewOf, filterWarning } from "../../features/events/filter.js";
import { setLogIndex } from "../../rpc/index-waits.js";
import { decode, toRpcError } from "../../util/messages.js";
import type { NativeDeps } from "./deps.js";

/** An empty event, which is sent to keep an idle stream open. */
const keepalive = toBinary(SubscribeEventSchema, create(SubscribeEventSchema));

/**
 * The maximum size of an event filter, in bytes. The size is limited because the filter stays in memory while the
 * stream is open. The HTTP version of this stream takes its filter from the URL, which has about the same limit.
 */
const filterBytesMax = 32 * 1024;

/**
 * Returns the handler of `Subscribe`. If a client reads so slowly that events are discarded before it receives them, it
 * gets a `gap` event in their place.
 */
export function subscribeHandler(deps: NativeDeps): ServerStreamHandler {
  return {
    kind: "server_stream",
    handle(call, request, out) {
      if (request.length > filterBytesMax)
        throw rejected(
          "TOO_LARGE",
          `The event filter is larger than the limit of ${filterBytesMax} bytes. Use a shorter filter.`,
        );
      const unknown = unknownFieldRefusal(SubscribeRequestSchema, request);
      if (unknown !== undefined) throw toRpcError(unknown);
      const view = eventViewOf(principalOf(call));
      const query = checkQuery(decode(SubscribeRequestSchema, request), view);
      const warning = filterWarning(query);
      if (warning) call.addHeader("corvo-warning", warning);
      const after =
        query.lastEventId > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(query.lastEventId);
      setLogIndex(call, deps.replica.engine.appliedIndex);
      // Without this header, nginx holds events back until its buffer is full.
      call.addHeader("x-accel-buffering", "no");
      const leave = deps.open.eventStreams.enter(call);
      return new Promise<void>((resolve) => {
        let waiting = false;
        const wait = (room: void | Promise<void>): void => {
          if (room === undefined) return;
          waiting = true;
          void room.then(() => {
            waiting = false;
            subscription.resume();
          });
        };
        const subscription = deps.events.subscribe(
          new EventFilter(query, view),
          after === 0 && query.fromNow ? undefined : after,
          {
            form: "rpc",
            ready: () => !waiting,
            write: (bytes) => wait(sendAll(out, bytes)),
            keepalive: () => wait(out.send(keepalive)),
            end: () => {
              // There is nothing to do, because the transport ends its own streams.
            },
            giveUp: resolve,
          },
        );
        call.onAbort(() => {
          subscription.close();
          resolve();
        });
      }).finally(leave);
    },
  };
}

/**
 * Sends a buffer that holds several messages, each already preceded by the length prefix that RPC streams use. If the
 * client's protocol cannot use the buffer as it is, the prefixes are removed and the messages are sent one by one.
 */
function sendAll(out: MessageSink, envelopes: Buffer): void | Promise<void> {
  if (out.sendEnvelopes !== undefined) return out.sendEnvelopes(envelopes, 1);
  let last: Promise<void> | undefined;
  for (let at = 0; at < envelopes.length;) {
    const end = at + envelopeBytes + envelopes.readUInt32BE(at + 1);
    const room = out.send(envelopes.subarray(at + envelopeBytes, end));
    if (room instanceof Promise) last = room;
    at = end;
  }
  return last;
}
