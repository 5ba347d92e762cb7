// Gives access to the chunks of a readable stream before they are read. Node limits only their bytes, although each
// chunk is an object and can keep a whole 64 KiB read alive. A client that sends single bytes could therefore take
// thousands of times more memory than it sends.

import type { Readable } from "node:stream";

/** A chunk may keep this many times its size in memory. */
const keptFactorMax = 4;

/** Keeps the chunks of a new stream from holding much more memory than their size, without limiting their number. */
export function detachChunks(stream: Readable): void {
  const { push } = stream;
  stream.push = (chunk: Buffer | null): boolean => push.call(stream, chunk && detached(chunk));
}

/** Returns the chunk, or a copy if the chunk would keep much more than its own size in memory. */
export function detached(chunk: Buffer): Buffer {
  return chunk.length * keptFactorMax >= chunk.buffer.byteLength ? chunk : copyOf(chunk);
}

type WithBuffer = Readable & { readableBuffer: Buffer[] };

/** Detaches the chunks that already wait in a stream. Nobody must have read from the stream yet. */
export function detachWaiting(stream: Readable): void {
  const chunks = (stream as WithBuffer).readableBuffer;
  for (const [i, chunk] of chunks.entries()) chunks[i] = detached(chunk);
}

/**
 * Returns an upper bound on the number of waiting chunks. Node keeps empty slots in its array for some that were
 * already read.
 */
export function chunksIn(stream: Readable): number {
  return stream.readableLength === 0 ? 0 : (stream as WithBuffer).readableBuffer.length;
}

/** The copy does not come from Node's pool, where it would keep 64 KiB alive. */
function copyOf(chunk: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(chunk.length);
  copy.set(chunk);
  return copy;
}

/** Passes a stream's chunks to `onChunk` instead of its `push`, which `onChunk` calls for the chunks that it lets in. */
export function interceptChunks<Stream extends Readable>(
  stream: Stream,
  onChunk: (this: Stream, chunk: Buffer | null) => boolean,
): void {
  stream.push = onChunk;
}
