// Keeps Node from freeing an HTTP/2 session too early, which aborts the process. Any client can cause that.

import type { Http2Stream } from "node:http2";
import { nativeOf } from "./handles.js";

/**
 * Holds each native session until one of its streams has been collected.
 *
 * Node aborts the process (`Assertion failed: (current_nghttp2_memory_) == (0)`) if it collects the native part of a
 * session before that of a stream that still holds headers. A stream holds headers when its peer has started trailers
 * and not finished them. Node frees a closed stream one turn of the event loop later, or only by garbage collection if
 * a write was in progress, and may collect the session first. So any client could crash the server.
 *
 * This was seen in earlier releases of Node 24. It depends on the order of garbage collection, so a test that passes
 * without this patch does not show that the fault is fixed.
 */
const sessions = new FinalizationRegistry<object>(() => {});

/** Makes the native session outlive this stream. Call it for each new stream, before anything can close the stream. */
export function keepSession(stream: Http2Stream): void {
  stream._destroy = destroy;
}

function destroy(this: Http2Stream, error: Error | null, done: (error?: Error | null) => void): void {
  // A stream whose input has ended cannot hold unfinished trailers.
  if (!this.readableEnded && this.session !== undefined) {
    const [native, session] = [nativeOf(this), nativeOf(this.session)];
    if (native !== undefined && session !== undefined) sessions.register(native, session);
  }
  Object.getPrototypeOf(this)._destroy.call(this, error, done);
}
