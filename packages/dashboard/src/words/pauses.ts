// Says whose pause a Resume would end.
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import { clock, msOf } from "./time.js";

/** Returns a text such as `paused by ben at 09:30`, or nothing if the server does not know. */
export function pausedText({ pausedBy, pausedAt }: { pausedBy: string; pausedAt?: Timestamp }, nowMs: number) {
  const atMs = msOf(pausedAt);
  if (atMs === undefined) return undefined;
  return `paused${pausedBy && ` by ${pausedBy}`} at ${clock(atMs, nowMs, { seconds: false })}`;
}
