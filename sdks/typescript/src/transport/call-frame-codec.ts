// Writes and reads the frames of `StreamCalls`. On a stream this runs for every call, so it uses the generated fast codec.
import { type DescMethodUnary, fromBinary } from "@bufbuild/protobuf";
import {
  CallResultReader,
  encodeStreamCallsRequest,
  StreamCallsResponseReader,
} from "@corvo/gen/corvo/v1/call_fast.js";
import {
  type CallResult,
  CallResultSchema,
  CallService,
  type StreamCallsRequestSchema,
  type StreamCallsResponseSchema,
} from "@corvo/gen/corvo/v1/call_pb.js";
import type { FrameKind } from "./frame-streams.js";
import { SentFrame } from "./frames.js";

export interface SentCall {
  method: string;
  request: Uint8Array;
  /** 0 means that the call has no time limit. */
  timeoutMs: number;
}

export interface CallsRequest {
  frameId: number;
  calls: SentCall[];
}

export type Result = Pick<CallResult, "response" | "error" | "callAlone" | "headers">;

/** The server also accepts a single frame as a unary call of its streaming method. */
export const callsMethod = { ...CallService.method.streamCalls, methodKind: "unary" } as unknown as DescMethodUnary<
  typeof StreamCallsRequestSchema,
  typeof StreamCallsResponseSchema
>;

/** A frame outlasts its calls by this much, so that each of them ends with its own timeout. */
const graceMs = 1000;
let lastFrameId = 0;

export function newCallFrame(calls: SentCall[]): SentFrame<CallsRequest> {
  lastFrameId = (lastFrameId + 1) >>> 0;
  const longestMs = calls.reduce((ms, { timeoutMs }) => Math.max(ms, timeoutMs || Number.POSITIVE_INFINITY), 0);
  return new SentFrame({ frameId: lastFrameId, calls }, longestMs + graceMs);
}

const frameReader = new StreamCallsResponseReader();
const resultReader = new CallResultReader();

export const callFrames: FrameKind<CallsRequest, Result[]> = {
  method: callsMethod,
  headers: {},
  emptyFrame: () => newCallFrame([]),
  write: encodeStreamCallsRequest,
  read(bytes, start, end, { frameId, calls }) {
    const frame = frameReader.read(bytes, start, end);
    if (frame.frameId !== frameId) return undefined;
    if (frame.resultsCount !== calls.length) throw new Error("the server's response is incomplete");
    return calls.map((_, i) => {
      const result = resultReader.read(bytes, frame.resultsStart[i], frame.resultsEnd[i]);
      return result.hasError || result.callAlone ? fromBinary(CallResultSchema, result.encoded) : new Success(result);
    });
  },
  isLast: () => false,
};

/** The result of a call that has succeeded. Its headers are rarely read. */
class Success implements Result {
  readonly callAlone = false;
  readonly response: Uint8Array;
  private readonly bytes: Uint8Array;
  private readonly start: number;
  private readonly end: number;

  constructor({ buf, start, end, responseStart, responseEnd }: CallResultReader) {
    // The message's fields of bytes get the type of this array.
    this.response = new Uint8Array(buf.buffer, buf.byteOffset + responseStart, responseEnd - responseStart);
    this.bytes = buf;
    this.start = start;
    this.end = end;
  }

  get headers(): Result["headers"] {
    return fromBinary(CallResultSchema, this.bytes.subarray(this.start, this.end)).headers;
  }
}
