import { finished } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { compressionGzip } from "@connectrpc/connect-node";
import { RpcError } from "../rpc.js";

/** Input can take long without any output: 3 ms for so many bytes of empty blocks. */
const sliceBytes = 16 * 1024;

let last: Promise<unknown> = Promise.resolve();

/** zlib runs in the four threads of the process that also sync the log. This gives it one of them at most. */
function oneAtATime<T>(work: () => Promise<T>): Promise<T> {
  const result = last.then(work);
  last = result.then(ignore, ignore);
  return result;
}

const ignore = (): void => {};

/** For the responses of connect-node. */
export const responseGzip: typeof compressionGzip = {
  ...compressionGzip,
  compress: (bytes) => oneAtATime(() => compressionGzip.compress(bytes)),
};

/**
 * Throws an RpcError for what is no gzip, or is longer than `bytesMax`. `grow` counts the bytes that are added, and throws
 * if there is no room for them. Messages take turns, slice by slice.
 */
export async function decompress(
  message: Uint8Array,
  bytesMax: number,
  grow: (bytes: number) => void,
): Promise<Uint8Array> {
  if (message.length === 0) return message;
  const gunzip = createGunzip();
  const parts: Buffer[] = [];
  let bytes = 0;
  gunzip.on("data", (part: Buffer) => {
    try {
      bytes += part.length;
      if (bytes > bytesMax)
        throw new RpcError("resource_exhausted", "", `message is larger than ${bytesMax} bytes after decompression`);
      grow(part.length);
      parts.push(part);
    } catch (cause) {
      gunzip.destroy(cause as Error);
    }
  });
  // After an error, zlib does not call back for the write.
  let written = ignore;
  const ended = finished(gunzip).finally(() => written());
  ended.catch(ignore);
  const write = (slice: Uint8Array): Promise<void> =>
    new Promise((resolve) => {
      written = resolve;
      if (gunzip.destroyed || gunzip.readableEnded) resolve();
      else gunzip.write(slice, () => resolve());
    });
  for (let at = 0; at < message.length && !gunzip.destroyed; at += sliceBytes)
    await oneAtATime(() => write(message.subarray(at, at + sliceBytes)));
  gunzip.end();
  await ended.catch((cause) => {
    throw cause instanceof RpcError ? cause : new RpcError("invalid_argument", "", "decompression failed");
  });
  return Buffer.concat(parts);
}
