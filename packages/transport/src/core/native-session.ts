import type { Http2Stream } from "node:http2";

/**
 * Native sessions, each held until a stream of it is collected.
 *
 * Node ends the process (`Assertion failed: (current_nghttp2_memory_) == (0)`) when it collects the native part of an HTTP/2 session
 * before that of a stream that still holds headers. A stream holds headers when its peer has begun trailers and not finished them. Node
 * frees an ended stream one turn of the event loop later, or only by garbage collection if a write was in progress, and may collect the
 * session earlier. So any client could end the server. Seen in Node 20, 22 and 24.
 */
const sessions = new FinalizationRegistry<object>(() => {});

/** Makes the native session outlive this stream. To be called for each new stream, before anything can end it. */
export function keepSession(stream: Http2Stream): void {
  stream._destroy = destroy;
}

function destroy(this: Http2Stream, error: Error | null, done: (error?: Error | null) => void): void {
  // Nothing follows the end of a message.
  if (!this.readableEnded && this.session !== undefined) {
    const [native, session] = [nativeOf(this), nativeOf(this.session)];
    if (native !== undefined && session !== undefined) sessions.register(native, session);
  }
  Object.getPrototypeOf(this)._destroy.call(this, error, done);
}

let key: symbol | undefined;

/** The native part of a session or stream. Undefined: it has none yet, or none any more. */
export function nativeOf(object: object): object | undefined {
  key ??= Object.getOwnPropertySymbols(object).find((symbol) => symbol.description === "kHandle");
  return key === undefined ? undefined : (object as Record<symbol, object | undefined>)[key];
}
