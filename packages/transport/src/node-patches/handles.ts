// Finds the native objects behind Node's sockets, HTTP/2 sessions and streams, for the other patches.

import type { Duplex } from "node:stream";

let key: symbol | undefined;

/** Returns the native part of a session or stream, or undefined if it has none yet or has been destroyed. */
export function nativeOf(object: object): object | undefined {
  key ??= Object.getOwnPropertySymbols(object).find((symbol) => symbol.description === "kHandle");
  return key === undefined ? undefined : (object as Record<symbol, object | undefined>)[key];
}

/** The native part of a socket. */
export interface SocketHandle {
  readonly bytesWritten: number;
  readonly writeQueueSize: number;
  readStart(): void;
  readStop(): void;
}

/** Returns the native part of a socket. There is none once it is destroyed, or if the stream is not a socket. */
export function socketHandle(socket: Duplex): SocketHandle | null | undefined {
  return (socket as Duplex & { _handle?: SocketHandle | null })._handle;
}
