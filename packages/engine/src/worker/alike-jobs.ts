import { EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { WordView } from "@corvo/protocol";

const words = new WordView();

/**
 * True: two encoded jobs differ only in their payloads, as most jobs of a list do. False says nothing: it only recognizes
 * jobs that begin with a short queue name and then the payload, which is how encoders write them.
 */
export function areAlike(buf: Uint8Array, a: number, aEnd: number, b: number, bEnd: number): boolean {
  if (buf[a] !== EnqueueRequestTag.queue || buf[a + 1] > 127) return false;
  const head = 2 + buf[a + 1];
  const aRest = afterPayload(buf, a + head, aEnd);
  const bRest = afterPayload(buf, b + head, bEnd);
  if (aRest === -1 || bRest === -1 || aEnd - aRest !== bEnd - bRest) return false;
  const view = words.of(buf);
  return areSame(view, a, b, head) && areSame(view, aRest, bRest, aEnd - aRest);
}

function areSame(view: DataView, a: number, b: number, bytes: number): boolean {
  let i = 0;
  for (; i + 4 <= bytes; i += 4) if (view.getInt32(a + i, true) !== view.getInt32(b + i, true)) return false;
  for (; i < bytes; i++) if (view.getUint8(a + i) !== view.getUint8(b + i)) return false;
  return true;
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
