import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerRequest, Http2ServerResponse, ServerHttp2Stream } from "node:http2";
import type { Readable } from "node:stream";
import type { TimedLimits } from "../core/context.js";
import { sendContinue } from "../core/continue.js";
import { drain } from "../core/drain.js";
import { MessageEnds } from "../core/envelope.js";
import { closeAfterEndStream } from "../core/reset-stream.js";
import { BodyPatience } from "../core/stall.js";

export type NodeRequest = IncomingMessage | Http2ServerRequest;
export type NodeResponse = ServerResponse | Http2ServerResponse;
export type NodeHandler = (request: NodeRequest, response: NodeResponse) => void;

/**
 * Wraps a handler of Node requests that may give up a request body before its end, as `for await` over a request does when
 * its loop ends early. Node destroys the request object then but keeps the connection: the rest of the body is in the way.
 * Here the request stays whole and what is left of it is drained after the answer. A body that stalls fails with
 * `deadline_exceeded`. `isStream`: its caller may pause between two messages.
 */
export function drainRequest(
  handler: NodeHandler,
  context: TimedLimits,
  isStream: (request: NodeRequest) => boolean = () => false,
): NodeHandler {
  return (request, response) => {
    const readable = request as Readable & NodeRequest & { complete?: boolean };
    const { socket } = request;
    const stream = "stream" in request ? (request.stream as ServerHttp2Stream) : undefined;
    const leave = (): Promise<boolean> => drain(readable, context);
    readable[Symbol.asyncIterator] = () => {
      const chunks = readable.iterator({ destroyOnReturn: false });
      const patience = new BodyPatience(context, isStream(request) ? new MessageEnds() : undefined);
      let asked = false;
      let waiting = false;
      const iterator: AsyncIterableIterator<unknown> & AsyncDisposable = {
        async next() {
          if (!asked) sendContinue(request.headers, stream ?? (response as ServerResponse));
          asked = waiting = true;
          const chunk = await patience.wait(chunks.next());
          waiting = false;
          return chunk;
        },
        async return(value) {
          // After a stall, the iterator would first wait for its next part.
          if (!waiting) await chunks.return?.(value);
          // A caller that stops before its declared length because of an early response breaks its own stream, so it
          // must finish first.
          if (stream !== undefined && request.headers["content-length"] !== undefined) await leave();
          return { done: true, value };
        },
        [Symbol.asyncIterator]() {
          return this;
        },
        async [Symbol.asyncDispose]() {
          await this.return?.();
        },
      };
      return iterator as unknown as NodeJS.AsyncIterator<unknown>;
    };
    if (stream !== undefined) {
      stream.once("finish", () => {
        void leave().then((ended) => {
          if (!ended) closeAfterEndStream(stream, context);
        });
      });
    } else {
      response.once("finish", () => {
        void leave().then((ended) => {
          if (!ended) socket.destroy();
        });
      });
    }
    handler(request, response);
  };
}
