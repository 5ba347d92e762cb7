// Lets Corvo see and pace the input of an HTTP/2 session. Node passes each whole read to nghttp2 and does not count
// invalid headers, so a flood of frames or HPACK references can hold the event loop for seconds.

import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";
import { nativeOf, socketHandle } from "./handles.js";

/** Node's HTTP/1.1 parser. Its callbacks are numbered properties. */
interface Parser {
  [callback: number]: (chunk: Buffer) => void;
  initialize(type: number, resource: object): void;
  execute(bytes: Buffer): void;
  consume(handle: object): void;
  close(): void;
}

/** `assertNodeInternals` reports a missing module, so loading this file must not throw. */
export const { HTTPParser } = (process.getBuiltinModule("_http_common") ?? {}) as {
  HTTPParser: { new (): Parser; RESPONSE: number; kOnBody: number };
};

/** A response without a length, so that the parser treats all further bytes as its body. */
const endlessResponse = Buffer.from("HTTP/1.1 200 OK\r\n\r\n");

/**
 * Passes a socket's input to `read` instead of its HTTP/2 session, which reads and writes the native socket directly. A
 * Duplex between the two would copy all output, and each write would take a turn of the event loop. Node's HTTP/1.1
 * parser is the only reader that leaves writes, back pressure and the end of input to the session. So that parser reads
 * the connection, as if it were the body of an endless response.
 */
export function takeSessionInput(socket: Socket, read: (chunk: Buffer) => void): void {
  const parser = new HTTPParser();
  // Nothing else frees the parser. It may still be running when the socket closes, so wait a turn.
  socket.once("close", () => setImmediate(() => parser.close()));
  parser.initialize(HTTPParser.RESPONSE, {});
  parser.execute(endlessResponse);
  parser[HTTPParser.kOnBody] = (chunk) => socket.destroyed || read(chunk);
  parser.consume(socketHandle(socket)!);
}

/** Gives a session bytes as if it had read them from its socket. */
export function feedSession(session: Http2Session, bytes: Buffer): void {
  (nativeOf(session) as { receive(bytes: Buffer): void }).receive(bytes);
}

/** Stops reading from a socket whose input was taken. The socket's own `pause` has no effect there. */
export function stopNativeReads(socket: Socket): void {
  socketHandle(socket)?.readStop();
}

export function startNativeReads(socket: Socket): void {
  socketHandle(socket)?.readStart();
}
