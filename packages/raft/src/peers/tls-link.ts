// Implements one `Link` on a TLS socket.

import type { TLSSocket } from "node:tls";
import type { Link, LinkEvents } from "./links.js";

/** Encrypting this much takes less than a millisecond: a large frame does not hold up the process. */
const writeBytesMax = 256 * 1024;
/** A connection that was closed and does not take its last bytes in this time is cut. */
const lingerMs = 1000;

/** One TLS connection. Frames that arrive while bytes are on their way to the system are written together. */
export class TlsLink implements Link {
  readonly #socket: TLSSocket;
  readonly #queue: Uint8Array[] = [];
  #events: LinkEvents | undefined;
  #isWriting = false;
  #isClosing = false;
  unsentBytes = 0;

  constructor(socket: TLSSocket, join: (link: Link) => LinkEvents) {
    this.#socket = socket;
    socket.setNoDelay(true);
    let isRejected = false;
    socket.on("error", (error: NodeJS.ErrnoException) => {
      isRejected = error.code === "ECONNREFUSED";
    });
    socket.on("close", () => this.#events?.closed(isRejected));
    socket.on("data", (part: Buffer) => this.#events?.bytes(part));
    const events = join(this);
    if (!this.#isClosing) this.#events = events;
  }

  send(parts: readonly Uint8Array[]): void {
    if (this.#isClosing) return;
    for (const part of parts) {
      this.unsentBytes += part.length;
      if (part.length <= writeBytesMax) this.#queue.push(part);
      else
        for (let at = 0; at < part.length; at += writeBytesMax) this.#queue.push(part.subarray(at, at + writeBytesMax));
    }
    this.#write();
  }

  close(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#events = undefined;
    const timer = setTimeout(() => this.#socket.destroy(), lingerMs);
    this.#socket.once("close", () => clearTimeout(timer));
    this.#write();
  }

  #write(): void {
    if (this.#isWriting) return;
    const bytes = this.#take();
    if (bytes.length === 0) {
      if (this.#isClosing) this.#socket.end();
      return;
    }
    this.#isWriting = true;
    this.#socket.write(bytes, (error) => {
      if (error) this.#queue.length = 0; // The socket's `close` event reports the failure.
      this.#isWriting = false;
      this.unsentBytes -= bytes.length;
      this.#write();
    });
  }

  #take(): Uint8Array {
    let count = 0;
    for (let size = 0; count < this.#queue.length && size + this.#queue[count].length <= writeBytesMax; count++)
      size += this.#queue[count].length;
    const parts = this.#queue.splice(0, count);
    return parts.length === 1 ? parts[0] : Buffer.concat(parts);
  }
}
