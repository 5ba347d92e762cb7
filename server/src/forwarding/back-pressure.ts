// Provides helpers that wait until a writable stream can accept more data. Request forwarding uses them so that a slow
// reader cannot make this node buffer unlimited data.
import type { Writable } from "node:stream";

/** Resolves when a stream can take more data or has closed. It removes its listeners afterwards. */
export function whenDrained(stream: Writable): Promise<void> {
  if (stream.destroyed || !stream.writableNeedDrain) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off("drain", done).off("close", done);
      resolve();
    };
    stream.on("drain", done).on("close", done);
  });
}

/**
 * Writes a chunk, and resolves when it has been flushed or the stream has closed. Use it when a client controls the
 * size of the chunks. Ordinary back pressure counts only payload bytes, so thousands of tiny chunks could queue up, and
 * their overhead would not count towards any memory limit.
 */
export function written(stream: Writable, part: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off("close", done);
      resolve();
    };
    stream.on("close", done).write(part, done);
  });
}
