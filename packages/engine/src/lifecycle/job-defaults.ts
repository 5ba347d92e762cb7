// A worker's definitions fill in the attempts, the back-off and the time limit that a job's producer has left unset. The
// fetch states them, and they are added to the stored request before the job is leased. They therefore hold if the worker
// crashes, and everything that reads the job sees them as if its producer had sent them.

import { putInt32, putRange, putRaw, putUint64, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { EnqueueRequestReader, JobDefaultsReader, EnqueueRequestTag as Tag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { rangeIs } from "@corvo/protocol";
import { jobFlag } from "../core/feature.js";
import type { FetchFields } from "../core/hooks.js";
import { replaceRequest } from "../core/memory.js";
import type { State } from "../core/state.js";

export const hasTimeLimit = jobFlag(12);

const defaults = new JobDefaultsReader();
const request = new EnqueueRequestReader();
const added = new Writer(128);
const completed = new Writer(4096);

/** Returns the defaults for the queue at an index of a fetch, if it has any. They are valid until the next call. */
export function defaultsOf(r: FetchFields, index: number): JobDefaultsReader | undefined {
  const at = Math.min(index, r.jobDefaultsCount - 1);
  if (at < 0 || r.jobDefaultsEnd[at] === r.jobDefaultsStart[at]) return undefined;
  return defaults.read(r.buf, r.jobDefaultsStart[at], r.jobDefaultsEnd[at]);
}

/** Gives a pending job the options that it lacks. They are appended, because the last value of a protobuf field wins. */
export function applyDefaults(s: State, row: number, d: JobDefaultsReader): void {
  const r = s.readRequest(row, request);
  const takesAttempts = d.hasMaxRetries && !r.hasMaxRetries;
  const takesTimeLimit = d.timeLimitMs > 0 && r.timeLimitMs <= 0;
  added.reset();
  if (takesAttempts) putInt32(added, Tag.maxRetries, d.maxRetries);
  if (takesTimeLimit) putUint64(added, Tag.timeLimitMs, d.timeLimitMs);
  if (r.retryBackoffEnd === r.retryBackoffStart || rangeIs(r.buf, r.retryBackoffStart, r.retryBackoffEnd, "auto"))
    addText(Tag.retryBackoff, d.retryBackoffStart, d.retryBackoffEnd);
  if (r.retryBaseDelayMs <= 0 && r.retryBaseDelayEnd === r.retryBaseDelayStart)
    addText(Tag.retryBaseDelay, d.retryBaseDelayStart, d.retryBaseDelayEnd);
  if (r.retryMaxDelayMs <= 0 && r.retryMaxDelayEnd === r.retryMaxDelayStart)
    addText(Tag.retryMaxDelay, d.retryMaxDelayStart, d.retryMaxDelayEnd);
  if (added.pos === 0) return;

  s.jobs.touch(row);
  if (takesAttempts) s.jobs.setMaxRetries(row, d.maxRetries);
  if (takesTimeLimit) s.jobs.setFlag(row, hasTimeLimit);
  putRaw(completed.reset(), r.buf, r.start, r.end);
  putRaw(completed, added.buf, 0, added.pos);
  replaceRequest(s, row, completed.view());
}

function addText(tag: number, start: number, end: number): void {
  if (end > start) putRange(added, tag, defaults.buf, start, end);
}
