// The response to an ack or a commit can repeat the worker's hold reason. A response that is stored for retries can outlive
// its job, so it gets a marker in place of that text. A retry is the same request, and therefore brings the text again.

import { putBytes, putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  AckRequestReader,
  AckResponseTag,
  CommitRequestReader,
  CommitResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import type { Command } from "../core/command.js";
import { noteBytesMax } from "../core/limits.js";
import { fieldEnd, truncateText } from "../core/tables/bytes.js";
import { sameBytes } from "../core/tables/hash-index.js";

/** This is not valid UTF-8, so no reason can look like it. */
const marker = Uint8Array.of(0xff);

/** Converts a command's response to the form in which it is stored, or back. Most responses have only one form. */
export function convertResponse(c: Command, response: Uint8Array, to: "stored" | "sent"): Uint8Array {
  if (response.length === 0 || (c.verb !== Verb.ACK && c.verb !== Verb.COMMIT)) return response;
  const request = c.verb === Verb.ACK ? c.read(new AckRequestReader()) : c.read(new CommitRequestReader());
  if (!request.hasHoldReason) return response;
  const tag = (c.verb === Verb.ACK ? AckResponseTag : CommitResponseTag).holdReason;
  const reason = truncateText(request.holdReasonBytes, noteBytesMax);
  const [before, after] = to === "stored" ? [reason, marker] : [marker, reason];
  const [field, w] = [new Writer(256), new Writer(256)];
  putBytes(field, tag, before);
  for (let at = 0, end = 0; at < response.length; at = end) {
    end = fieldEnd(response, at, response.length);
    if (sameBytes(response, at, end, field.buf, 0, field.pos)) putBytes(w, tag, after);
    else putRaw(w, response, at, end);
  }
  return w.view();
}
