import type { Readable } from "node:stream";
import { chunkOverheadBytes } from "./body-buffer.js";
import type { Budget, BudgetPart } from "./budget.js";
import type { ConnectionGuard } from "./connection-guard.js";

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
  from: Pick<ConnectionGuard, "peer" | "known">,
  drop: () => void,
): void {
  const { push } = stream;
  // Node reports a stream of HTTP/2 after the frames that came together with its headers.
  let waiting = chunksIn(stream);
  let isFirst = waiting === 0;
  let memory: BudgetPart | undefined;
  /** What was known about the connection when `memory` was made. */
  let wasKnown: boolean | undefined;
  const fits = (): boolean => {
    if (waiting > uncountedChunks && wasKnown !== from.known) {
      wasKnown = from.known;
      memory?.set(0);
      const part = wasKnown ? budget.part(undefined, from.peer) : budget.anonymousPart(from.peer);
      stream.once("close", () => part.set(0));
      memory = part;
    }
    if (memory?.set(Math.max(0, waiting - uncountedChunks) * chunkOverheadBytes) !== false) return true;
    drop();
    return false;
  };
  if (!fits()) return;
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk === null || stream.destroyed) return push.call(stream, chunk);
    waiting = Math.min(waiting, chunksIn(stream)) + 1;
    if (!fits()) return false;
    // Most requests have one chunk, which is not worth a copy.
    const mayStay = isFirst || chunk.length * keptFactorMax >= chunk.buffer.byteLength;
    isFirst = false;
    return push.call(stream, mayStay ? chunk : copyOf(chunk));
  };
}

/** Newer versions of Node also count some chunks that were read. */
function chunksIn(stream: Readable): number {
  return stream.readableLength === 0 ? 0 : (stream as Readable & { readableBuffer: unknown[] }).readableBuffer.length;
}

/** Not from Node's pool, of which the copy would keep 8 KiB. */
function copyOf(chunk: Buffer): Buffer {
  const copy = Buffer.allocUnsafeSlow(chunk.length);
  copy.set(chunk);
  return copy;
}
