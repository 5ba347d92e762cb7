import { constants, type Http2Stream } from "node:http2";
import { readerPatienceMs } from "../limits.js";
import type { TimedLimits } from "./context.js";

const ignore = (): void => {};

/**
 * Ends an HTTP/2 stream at once and frees what it holds. `close` alone does nothing to a stream that its peer has closed,
 * and Node keeps a closed stream until its input is read and its output is written, which may be never.
 */
export function resetStream(stream: Http2Stream | undefined, code: number = constants.NGHTTP2_CANCEL): void {
  stream?.on("error", ignore); // also if it is destroyed: its error may still be to come
  if (stream === undefined || stream.destroyed) return;
  stream.close(code);
  stream.destroy();
}

const abandoned = new WeakSet<Http2Stream>();

/** True: the stream has not ended normally. */
export function wasReset(stream: Http2Stream): boolean {
  return stream.aborted || stream.rstCode !== constants.NGHTTP2_NO_ERROR || abandoned.has(stream);
}

/**
 * True: a request body that has ended after so many bytes is only a part. Node also ends it when its HTTP/2 stream is reset or
 * its connection closes.
 */
export function isCutOff(bytes: number, declared: number | undefined, stream: Http2Stream | undefined): boolean {
  return declared === undefined ? stream !== undefined && wasReset(stream) : bytes < declared;
}

/**
 * Lets a response that is cut off close without `end`, so that reading it fails. Node ends it like a complete one when its stream
 * is reset or its connection closes. The difference: END_STREAM arrives while the stream is still open.
 */
export function endOnlyWhenComplete(stream: Http2Stream): void {
  const { push } = stream;
  let isComplete = false;
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk === null) isComplete ||= !stream.closed && !stream.destroyed;
    if (chunk !== null || isComplete) return push.call(stream, chunk);
    process.nextTick(() => stream.destroy()); // Node still uses the stream
    return false;
  };
}

/** Frees the stream if its peer resets it with NO_ERROR while output waits. Node takes that for a normal end. */
export function freeWhenAbandoned(stream: Http2Stream): void {
  stream.push = push;
}

/** Node has no event for it, but ends the input. */
function push(this: Http2Stream, chunk: Buffer | null): boolean {
  if (chunk === null && this.closed && !this.destroyed && this.writableLength > 0 && this.state.localClose !== 1) {
    abandoned.add(this);
    process.nextTick(resetStream, this); // Node still uses the stream
  }
  return Object.getPrototypeOf(this).push.call(this, chunk);
}

/**
 * Tells a caller to stop sending, but only after END_STREAM was sent: an earlier reset would overtake body and trailers.
 * Node has no event for that either, so this checks at growing intervals, and resets the stream of a slow reader.
 * `stream`: that of a response, which has none any more after a reset.
 */
export function closeAfterEndStream(stream: Http2Stream | undefined, { limits, clock }: TimedLimits): void {
  if (stream === undefined || stream.destroyed) return;
  const patienceMs = readerPatienceMs(limits, stream.writableLength);
  let cancelTimer = ignore;
  stream.once("close", () => cancelTimer());
  const look = (waitedMs: number): void => {
    if (stream.closed || stream.state.localClose === 1) return void stream.destroy(); // resets with NO_ERROR
    if (waitedMs >= patienceMs) return resetStream(stream);
    const nextMs = Math.min(2 * waitedMs + 10, patienceMs);
    cancelTimer = clock.after(nextMs - waitedMs, () => look(nextMs), { unref: true });
  };
  look(0);
}
