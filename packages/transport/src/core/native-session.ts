import type { Http2Session, Http2Stream } from "node:http2";

/**
 * Native sessions, each held until a stream of it is collected.
 *
 * Node ends the process (`Assertion failed: (current_nghttp2_memory_) == (0)`) when it collects the native part of an HTTP/2 session
 * before that of a stream that still holds headers. A stream holds headers when its peer has begun trailers and not finished them. Node
 * frees an ended stream one turn of the event loop later, or only by garbage collection if a write was in progress, and may collect the
 * session earlier. So any client could end the server. This was seen in earlier releases of Node 24. It depends on the
 * order of garbage collection, so a test that passes without this defence does not show that it is fixed.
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

type Acknowledged = (...values: unknown[]) => void;
interface NativeSession {
  settings(acknowledged: Acknowledged): boolean;
}

/** Callbacks of the SETTINGS frames that a native session has sent. */
const callbacks = new WeakMap<object, Acknowledged[]>();
let isWrapped = false;

/**
 * Lets a session be collected although its peer has never acknowledged its SETTINGS.
 *
 * The native session holds the callback of that frame, and so the session, as a root of the garbage collector. After a protocol error, the
 * session holds the native one through the stack trace of the error, and both stay for ever. Node sends the frame before it
 * shows the session, so this takes effect from the second session of the process on.
 */
export function freeSettingsOnClose(session: Http2Session): void {
  const native = nativeOf(session);
  if (native === undefined) return;
  if (!isWrapped) wrapSettings(Object.getPrototypeOf(native));
  const own = callbacks.get(native);
  session.once("close", () => own?.splice(0));
}

function wrapSettings(prototype: NativeSession): void {
  isWrapped = true;
  const { settings } = prototype;
  prototype.settings = function (acknowledged) {
    const own = callbacks.get(this) ?? [];
    callbacks.set(this, own);
    const at = own.push(acknowledged) - 1;
    return settings.call(this, (...values) => own[at]?.(...values));
  };
}

let key: symbol | undefined;

/** The native part of a session or stream. Undefined: it has none yet, or none any more. */
export function nativeOf(object: object): object | undefined {
  key ??= Object.getOwnPropertySymbols(object).find((symbol) => symbol.description === "kHandle");
  return key === undefined ? undefined : (object as Record<symbol, object | undefined>)[key];
}
