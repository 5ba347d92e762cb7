// A job is encoded if its handler needs a value that a codec has encoded. Only a worker with a codec can fetch it, as
// `features/encoded-jobs` describes.

import { isEncoded } from "@corvo/protocol";
import { jobFlag } from "./feature.js";
import type { State } from "./state.js";

/** A job keeps this flag for good, because the engine cannot tell from a reference whether a value is encoded. */
export const hasEncodedValues = jobFlag(27);

/** Call this with each payload, checkpoint, step result, fingerprint or signal that an unfinished job stores. */
export function noteIfEncoded(s: State, row: number, buf: Uint8Array, start = 0, end = buf.length): void {
  if (isEncoded(buf, start, end)) s.jobs.setFlag(row, hasEncodedValues);
}
