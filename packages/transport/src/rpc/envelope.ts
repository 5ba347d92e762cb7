// Reads the envelopes that frame each message in Connect streams and gRPC, and defines the errors for invalid framing.

import { RpcError } from "../calls/handler.js";
import { BodyBuffer, chunkOverheadBytes, empty } from "../limits/body-buffer.js";

/** The size of an envelope: one byte of flags, and four bytes for the length of the message, in big-endian order. */
export const envelopeBytes = 5;
export const compressedFlag = 0b01;
export const endStreamFlag = 0b10;

/**
 * Splits a byte stream into messages. Messages can be split at any byte, and several can share a chunk. Limits are
 * checked before anything is stored.
 */
export class EnvelopeReader {
  #queue: Uint8Array[] = [];
  #at = 0;
  #pos = 0;
  #queued = 0;
  readonly #header = new BodyBuffer();
  readonly #message = new BodyBuffer();
  /** The length of the current message, or -1 while its envelope is being read. */
  #length = -1;

  constructor(public messageBytesMax: number) {}

  /** The memory that incomplete messages take. */
  get held(): number {
    return this.#queued + this.#message.held;
  }
  /** Whether the reader is between two messages, so that the stream may end. */
  get clean(): boolean {
    return this.#length === -1 && this.#header.length === 0 && this.#at === this.#queue.length;
  }

  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#queue.push(chunk);
    this.#queued += chunk.length + chunkOverheadBytes;
  }

  /**
   * Returns the next complete message, without copying it if possible, or undefined if more bytes are needed. Throws an
   * RpcError for an invalid envelope.
   */
  next(): Uint8Array | undefined {
    for (;;) {
      const chunk = this.#queue[this.#at];
      if (chunk === undefined) return undefined;
      const there = chunk.length - this.#pos;
      if (this.#length === -1) {
        if (this.#header.length === 0 && there >= envelopeBytes) {
          this.#length = this.#open(chunk, this.#pos);
          this.#skip(chunk, envelopeBytes);
        } else {
          const n = Math.min(there, envelopeBytes - this.#header.length);
          this.#header.add(chunk.subarray(this.#pos, this.#pos + n), envelopeBytes);
          this.#skip(chunk, n);
          if (this.#header.length < envelopeBytes) continue;
          this.#length = this.#open(this.#header.take(), 0);
        }
        if (this.#length === 0) {
          this.#length = -1;
          return empty;
        }
        continue;
      }
      const n = Math.min(there, this.#length - this.#message.length);
      const part = chunk.subarray(this.#pos, this.#pos + n);
      this.#skip(chunk, n);
      if (n === this.#length) {
        this.#length = -1;
        return part;
      }
      this.#message.add(part, this.#length);
      if (this.#message.length === this.#length) {
        this.#length = -1;
        return this.#message.take();
      }
    }
  }

  /** Discards all data. */
  drop(): void {
    this.#queue = [];
    this.#at = this.#pos = this.#queued = 0;
    this.#message.take();
    this.#header.take();
    this.#length = -1;
  }

  /** Checks the envelope at `at`, and returns the length of its message. */
  #open(bytes: Uint8Array, at: number): number {
    const flags = bytes[at]!;
    const length = ((bytes[at + 1]! << 24) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 8) | bytes[at + 4]!) >>> 0;
    if (flags === compressedFlag) throw undeclaredCompression();
    if (flags !== 0) throw invalidFlags(flags);
    if (length > this.messageBytesMax) throw messageTooLarge(length, this.messageBytesMax);
    return length;
  }

  #skip(chunk: Uint8Array, n: number): void {
    this.#pos += n;
    if (this.#pos < chunk.length) return;
    this.#queued -= chunk.length + chunkOverheadBytes;
    this.#pos = 0;
    this.#queue[this.#at++] = empty;
    if (this.#at === this.#queue.length) {
      this.#queue.length = this.#at = 0;
    } else if (this.#at > 1024) {
      this.#queue.splice(0, this.#at);
      this.#at = 0;
    }
  }
}

/** Knows where messages end in a stream of envelopes that other code reads. */
export class MessageEnds {
  #header = 0;
  #left = 0;

  /** Whether the stream is between two messages. */
  get clean(): boolean {
    return this.#header === 0;
  }

  /** Follows a chunk, and reports whether a message ended in it. */
  add(chunk: Uint8Array): boolean {
    let ended = false;
    for (let at = 0; at < chunk.length;) {
      if (this.#header < envelopeBytes) {
        if (this.#header > 0) this.#left = this.#left * 256 + chunk[at]!;
        this.#header++;
        at++;
        if (this.#header < envelopeBytes) continue;
      } else {
        const n = Math.min(this.#left, chunk.length - at);
        this.#left -= n;
        at += n;
      }
      if (this.#left > 0) continue;
      this.#header = 0;
      ended = true;
    }
    return ended;
  }
}

export const undeclaredCompression = (): RpcError =>
  new RpcError("internal", "", "protocol error: the message is compressed, but no header declares its encoding");

/** Returns the error for envelope flags other than "compressed", which no request may have. */
export function invalidFlags(flags: number): RpcError {
  const what =
    flags === endStreamFlag
      ? "protocol error: a request message must not set the end-of-stream flag"
      : `unknown envelope flags 0x${flags.toString(16).padStart(2, "0")}`;
  return new RpcError("invalid_argument", "", `protocol error: ${what}`);
}
export function incompleteMessage(): RpcError {
  return new RpcError("invalid_argument", "", "protocol error: the request ended in the middle of a message");
}
export function secondMessage(): RpcError {
  return new RpcError(
    "unimplemented",
    "",
    "protocol error: this method takes one message, but the request has several",
  );
}
export function messageTooLarge(bytes: number, bytesMax: number): RpcError {
  return new RpcError("resource_exhausted", "", `message size ${bytes} is larger than the limit of ${bytesMax} bytes`);
}
