import type { Readable } from "node:stream";
import { chunkOverheadBytes } from "./body-buffer.js";
import { type Budget, type BudgetPart, uncountedBytesMax } from "./budget.js";
import type { ConnectionGuard } from "./connection-guard.js";
import type { UnreadAnswers } from "./unread-answers.js";

/** A chunk may keep this many times its size in memory. */
const keptFactorMax = 4;
/** So many chunks may wait in a stream before they are counted. */
const uncountedChunks = 64;

/**
 * Limits the memory of the chunks of a request. Flow control counts only their bytes. But each chunk is an object, and
 * over HTTP/2 a part of all that Node has read at once: a frame of one byte keeps up to 64 KiB. `drop` ends the request.
 */
export function limitChunks(
  stream: Readable,
  budget: Budget,
  unread: UnreadAnswers,
  from: ConnectionGuard,
  drop: () => void,
): void {
  const { push } = stream;
  // Node reports a stream of HTTP/2 after the frames that came together with its headers.
  let waiting = chunksIn(stream);
  let isWatched = false;
  let memory: BudgetPart | undefined;
  /** What was known about the connection when `memory` was made. */
  let wasKnown: boolean | undefined;
  const fits = (): boolean => {
    if (waiting > uncountedChunks && wasKnown !== from.known) {
      wasKnown = from.known;
      memory?.set(0);
      const part = wasKnown ? budget.part(from.caller, from.peer) : budget.anonymousPart(from.peer);
      from.whenOver(stream, () => part.set(0));
      memory = part;
    }
    if (memory?.set(Math.max(0, waiting - uncountedChunks) * chunkOverheadBytes) !== false) return true;
    drop();
    return false;
  };
  const watch = (): void => {
    if (isWatched || stream.readableLength <= uncountedBytesMax || stream.destroyed) return;
    isWatched = true;
    unread.addInput(stream, from, drop);
  };
  if (!fits()) return;
  if (waiting > 0) detachWaiting(stream);
  watch();
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk === null || stream.destroyed) return push.call(stream, chunk);
    waiting = Math.min(waiting, chunksIn(stream)) + 1;
    if (!fits()) return false;
    const hasRoom = push.call(stream, detached(chunk));
    watch();
    return hasRoom;
  };
}

/** Keeps the chunks of a new stream from holding much more memory than their size. `limitChunks` does that too. */
export function detachChunks(stream: Readable): void {
  const { push } = stream;
  stream.push = (chunk: Buffer | null): boolean => push.call(stream, chunk && detached(chunk));
}

/** Memory of the chunks that wait in a stream. */
export function chunksMemory(stream: Readable): number {
  return stream.readableLength + chunksIn(stream) * chunkOverheadBytes;
}

/** The chunk, or a copy if it would keep much more than itself in memory. */
function detached(chunk: Buffer): Buffer {
  return chunk.length * keptFactorMax >= chunk.buffer.byteLength ? chunk : copyOf(chunk);
}

type WithBuffer = Readable & { readableBuffer: Buffer[] };

/** Call it only for a stream that nobody has read from yet. */
function detachWaiting(stream: Readable): void {
  const chunks = (stream as WithBuffer).readableBuffer;
  for (const [i, chunk] of chunks.entries()) chunks[i] = detached(chunk);
}

/** Returns an upper bound, because Node keeps empty places in its array for some chunks that were already read. */
function chunksIn(stream: Readable): number {
  return stream.readableLength === 0 ? 0 : (stream as WithBuffer).readableBuffer.length;
}

/** Not from Node's pool, of which the copy would keep 8 KiB. */
function copyOf(chunk: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(chunk.length);
  copy.set(chunk);
  return copy;
}
