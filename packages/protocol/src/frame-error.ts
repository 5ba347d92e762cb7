// Encodes an error for the response to a frame. The engine and the server both reject parts of frames.
import { beginMessage, endMessage, putText, putUint32, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { FrameErrorTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { Refusal } from "./refusal.js";

/** Writes a `corvo.v1.FrameError` as the field with this tag. */
export function putFrameError(w: Writer, tag: number, { code, message, reason, field, retryAfterMs }: Refusal): void {
  const at = beginMessage(w, tag, 100);
  putText(w, FrameErrorTag.code, code);
  putText(w, FrameErrorTag.message, message);
  putText(w, FrameErrorTag.reason, reason);
  if (field) putText(w, FrameErrorTag.field, field);
  if (retryAfterMs) putUint32(w, FrameErrorTag.retryAfterMs, retryAfterMs);
  endMessage(w, at);
}
