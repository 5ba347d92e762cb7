// Limits how much stored data the jobs of one command can make the engine copy. An item of 40 bytes with the mode
// `replace`, `collect` or `cancel` rewrites or archives a job that may have hundreds of kilobytes, and a request can
// contain 10,000 items. A list is added atomically, so the excess cannot be left to another command and is rejected.

import type { SequenceReader } from "@corvo/gen/corvo/v1/flow_fast.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { type Refusal, refuse, Verb } from "@corvo/protocol";
import { perCommand } from "../../core/feature.js";
import { writtenBytesMax } from "../../core/limits.js";
import { findQueueNamed, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textBytes } from "../../lifecycle/fetch.js";
import { lastMember } from "./members.js";

/** The jobs that the admitted items of the current command may change, and their total size. */
const affected = perCommand(() => ({ seqs: new Set<number>(), bytes: 0 }));

/** Returns an error if a request would change an existing job, and the command already changes too much. */
export function rewriteRefusal(s: State, r: EnqueueRequestReader, options: SequenceReader): Refusal | undefined {
  const queue = findQueueNamed(s, s.tenant, r.queueBytes);
  const last = queue && lastMember(s, queue, options.keyBytes);
  if (last?.mode !== options.mode || (!last.isOpen && last.mode !== SequenceMode.CANCEL)) return undefined;
  const total = affected(s);
  if (total.seqs.has(last.seq)) return undefined;
  if (total.bytes >= writtenBytesMax) return tooMuchToRewrite(s);
  total.seqs.add(last.seq);
  total.bytes += textBytes(s, liveJobRow(s, last.seq));
  return undefined;
}

function tooMuchToRewrite(s: State): Refusal {
  const rule = `One request can merge into or cancel at most ${writtenBytesMax / 2 ** 20} MiB of existing jobs.`;
  // The SDKs combine unrelated calls into one frame, and retry the items that get a temporary error.
  return s.command.verb === Verb.LIFECYCLE
    ? refuse("OVERLOADED", `${rule} Send this job again.`, { retryAfterMs: 1 })
    : refuse("TOO_LARGE", `${rule} Split the jobs into several requests.`, { field: "flow.sequence" });
}
