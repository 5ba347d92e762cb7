// Patches for Node's HTTP/1.1 server. Without them, a flood of chunks holds the event loop, trailers take memory, and a
// slow request never times out.

import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";

const ignore = (): void => {};

/** Starts a server's checks for slow requests. Node starts them when a server listens, and ours is handed its sockets. */
export function startTimeoutChecks(server: Server): void {
  server.emit("listening");
}

/**
 * Passes a socket's input to `read` instead of Node's parser, and returns the function that parses bytes. The parser
 * would handle a whole read, which can contain 11,000 chunks, without a pause. Call this in the tick in which Node's
 * server got the socket.
 */
export function takeParserInput(socket: Socket, read: (chunk: Buffer) => void): (bytes: Buffer) => void {
  const parse = socket.listeners("data").at(-1) as (bytes: Buffer) => void;
  // Adding a listener makes the parser stop reading from the native socket directly.
  socket.off("data", parse).on("data", read);
  return parse;
}

/** Reports whether Node has paused the socket because a body or the responses are not being read. Node resumes it later. */
export function isPausedByServer(socket: Socket & { _paused?: boolean }): boolean {
  return socket.isPaused() || socket._paused === true;
}

/** Drops a request's trailers, which Node would keep in memory although nothing reads them. */
export function discardTrailers(request: IncomingMessage): void {
  (request as IncomingMessage & { _addHeaderLines(): void })._addHeaderLines = ignore;
}
