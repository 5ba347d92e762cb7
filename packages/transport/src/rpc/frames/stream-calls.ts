// Handles `StreamCalls`, on which a client sends calls of other methods in frames. It has no code for any single method:
// each call goes to the listener's ordinary route.

import type { IncomingHttpHeaders } from "node:http2";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { textAt, WireError, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { short } from "@corvo/gen/corvo/options/v1/short_pb.js";
import {
  encodeStreamCallsResponse,
  FramedCallReader,
  StreamCallsRequestReader,
} from "@corvo/gen/corvo/v1/call_fast.js";
import { StreamCallsRequestSchema } from "@corvo/gen/corvo/v1/call_pb.js";
import { unknownFieldRefusal } from "@corvo/protocol";
import {
  type BidiHandler,
  type BidiStream,
  type Call,
  type MessageSink,
  RpcError,
  rejected,
} from "../../calls/handler.js";
import { optionOf } from "../../descriptors/options.js";
import type { ServerContext } from "../../http/context.js";
import { CallFrame, type FrameStream, type SentCall } from "./call-frame.js";
import type { ShortRoute } from "./framed-call.js";

/** The calls of a frame start in one turn of the event loop, and their responses are in memory together. */
const callsMax = 128;
const frameBytesMax = 1024 * 1024;

const frameReader = new StreamCallsRequestReader();
const callReader = new FramedCallReader();
const writerBytesMax = 1024 * 1024;
let writer = new Writer();

/**
 * Returns the handler of `StreamCalls`. `listener` is a function because the handler is one of that listener's routes.
 * `handedBack` is called for each read that has passed authentication, but that its client must send again.
 */
export function streamCallsHandler(
  listener: () => { readonly context: ServerContext },
  handedBack: (call: Call) => void,
): BidiHandler {
  let routes: ReadonlyMap<string, ShortRoute> | undefined;
  return {
    kind: "bidi",
    open(call, out) {
      const { context } = listener();
      routes ??= shortRoutes(context);
      return new CallStream(context, routes, call, out, handedBack);
    },
  };
}

function shortRoutes({ routes }: ServerContext): Map<string, ShortRoute> {
  const found = new Map<string, ShortRoute>();
  for (const [path, route] of routes) {
    const { method, handler } = route;
    if (optionOf(method, short) !== true) continue;
    if (handler.kind !== "unary") throw new Error(`${method.name} is marked as short, but it is a stream.`);
    const isRead = method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS;
    found.set(path, { route, handler, path, isRead });
  }
  return found;
}

/** Serves the frames of one stream, one after another. */
class CallStream implements BidiStream, FrameStream {
  #frame: CallFrame | undefined;
  #headers: IncomingHttpHeaders | undefined;

  constructor(
    readonly server: ServerContext,
    private readonly routes: ReadonlyMap<string, ShortRoute>,
    readonly carrier: Call,
    private readonly out: MessageSink,
    readonly handedBack: (call: Call) => void,
  ) {
    carrier.onAbort(() => this.#frame?.cancel());
  }

  readonly header = (name: string): string | undefined => this.carrier.header(name);

  get headers(): IncomingHttpHeaders {
    return (this.#headers ??= Object.fromEntries(this.carrier.headers()));
  }

  async message(request: Uint8Array): Promise<void> {
    const { frameId, calls } = this.#read(request);
    const frame = (this.#frame = new CallFrame(this, calls));
    const results = await frame.run();
    this.#frame = undefined;

    encodeStreamCallsResponse(writer.reset(), { frameId, results });
    const sent = this.out.send(writer.view());
    if (writer.buf.length > writerBytesMax) writer = new Writer();
    if (sent) await sent;
    // A new stream goes to the node that leads now.
    if (frame.isMisplaced) this.out.end(rejected("NOT_LEADER", "The leader has changed. Open a new stream."));
  }

  end(): void {}

  #read(bytes: Uint8Array): { frameId: number; calls: SentCall[] } {
    if (bytes.length > frameBytesMax) throw tooLarge();
    try {
      const frame = frameReader.read(bytes);
      if (frame.callsCount > callsMax) throw tooLarge();
      let { hasUnknown } = frame;
      const calls: SentCall[] = [];
      for (let i = 0; i < frame.callsCount; i++) {
        const call = callReader.read(bytes, frame.callsStart[i], frame.callsEnd[i]);
        hasUnknown ||= call.hasUnknown;
        calls.push({
          short: this.routes.get(textAt(bytes, call.methodStart, call.methodEnd)),
          // A handler can outlive its frame, after which the transport reuses the frame's bytes.
          request: Buffer.from(bytes.subarray(call.requestStart, call.requestEnd)),
          timeoutMs: call.timeoutMs,
        });
      }
      const refusal = hasUnknown ? unknownFieldRefusal(StreamCallsRequestSchema, bytes) : undefined;
      if (refusal) throw new RpcError(refusal.code, refusal.reason, refusal.message, { field: refusal.field });
      return { frameId: frame.frameId, calls };
    } catch (thrown) {
      if (!(thrown instanceof WireError)) throw thrown;
      throw rejected("INVALID_VALUE", `The frame is not valid protobuf: ${thrown.message}`);
    }
  }
}

const tooLarge = (): RpcError =>
  rejected("TOO_LARGE", `A frame can have at most ${callsMax} calls and 1 MiB. Split it into several frames.`, {
    field: "calls",
  });
