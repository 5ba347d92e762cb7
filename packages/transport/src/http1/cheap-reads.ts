import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { noteRead } from "../core/connection-guard.js";
import { pushJoined } from "./paused-input.js";

/** All sockets read into it. Its bytes are copied before anything else runs. */
const shared = Buffer.allocUnsafeSlow(64 * 1024);

/** Where a socket keeps the option `onread`. Undefined: this version of Node keeps it elsewhere. */
const [bufferKey, callbackKey] = ["kBuffer", "kBufferCb"].map((name) =>
  Object.getOwnPropertySymbols(new Socket()).find(({ description }) => description === name),
);

/**
 * Sets the option `onread` of a socket, which Node offers only for outgoing connections. Without it, each read allocates
 * 64 KiB and then shrinks them. It cannot be undone. A chunk under 4 KiB is a part of Node's pool of 8 KiB, and keeps that
 * in memory. False: the socket reads as before.
 */
export function shareReadBuffer(socket: Socket): boolean {
  const handle = (socket as { _handle?: { useUserBuffer?(buffer: Buffer): void } | null })._handle;
  if (!bufferKey || !callbackKey || !handle?.useUserBuffer || socket instanceof TLSSocket) return false;
  const onRead = (length: number): boolean => {
    const chunk = Buffer.allocUnsafe(length);
    shared.copy(chunk, 0, 0, length);
    return socket.push(chunk);
  };
  Object.assign(socket, { [bufferKey]: shared, [callbackKey]: onRead });
  handle.useUserBuffer(shared);
  return true;
}

/** `push` of a socket without its bookkeeping, which queues a task after each read that finds nothing to do. */
export function pushAtOnce(this: Socket, chunk: Buffer | null): boolean {
  if (chunk === null || this.readableFlowing !== true || this.readableLength > 0) return pushJoined.call(this, chunk);
  noteRead(this, chunk);
  this.emit("data", chunk);
  return true;
}
