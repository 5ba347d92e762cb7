// Creates the route of `StreamCalls`. The transport runs the calls of each frame, and this file adds what only the server
// knows: the limit on open streams, and what happens when a caller loses access.

import { CallService } from "@corvo/gen/corvo/v1/call_pb.js";
import { isSingleExchange, type Listener, type Route, streamCallsHandler } from "@corvo/transport";
import type { NativeDeps } from "./deps.js";

export function callFramesRoute({ guard, open, streams }: NativeDeps, listener: () => Listener): Route {
  const frames = streamCallsHandler(listener, (call) => guard.limits.prepayRead(call));
  return {
    method: CallService.method.streamCalls,
    hot: true,
    singleExchange: true,
    finishesMessage: true,
    handler: {
      kind: "bidi",
      open(call, out) {
        const leave = isSingleExchange(call.header("content-type")) ? undefined : open.callStreams.enter(call);
        if (leave) call.onAbort(leave);
        const stream = frames.open(call, out);
        return {
          // A unary call gets its response even if its key is revoked meanwhile, and so does a frame.
          async message(request) {
            streams.callFrames++;
            guard.finishing.add(call);
            try {
              await stream.message(request);
            } finally {
              guard.finishing.delete(call);
            }
          },
          end() {
            leave?.();
            return stream.end();
          },
        };
      },
    },
  };
}
