import { EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { sameBytes } from "../tables/hash-index.js";

/**
 * True: two encoded jobs differ only in their payloads, as most jobs of a list do. False says nothing: it only recognizes
 * jobs that begin with a short queue name and then the payload, which is how encoders write them.
 */
export function areAlike(buf: Uint8Array, a: number, aEnd: number, b: number, bEnd: number): boolean {
  if (buf[a] !== EnqueueRequestTag.queue || buf[a + 1] > 127) return false;
  const head = 2 + buf[a + 1];
  const aRest = afterPayload(buf, a + head, aEnd);
  const bRest = afterPayload(buf, b + head, bEnd);
  return (
    aRest !== -1 &&
    bRest !== -1 &&
    sameBytes(buf, a, a + head, buf, b, b + head) &&
    sameBytes(buf, aRest, aEnd, buf, bRest, bEnd)
  );
}

/** Where the payload field that starts at `at` ends. -1: there is none, or it has 2 MiB or more. */
function afterPayload(buf: Uint8Array, at: number, end: number): number {
  if (at >= end || buf[at] !== EnqueueRequestTag.payloadJson) return -1;
  let length = 0;
  for (let pos = at + 1, shift = 0; pos < end && shift < 21; shift += 7) {
    const b = buf[pos++];
    length |= (b & 127) << shift;
    if (b < 128) return length <= end - pos ? pos + length : -1;
  }
  return -1;
}
