// Predicts which jobs a log entry will make available, so that waiting fetches can lease them in the same entry. A wrong
// prediction costs only time, because the engine still decides what each fetch gets.

import {
  EnqueueBatchRequestReader,
  EnqueueRequestReader,
  LifecycleStreamRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, EntryReader, rangeIs, textOf, Verb } from "@corvo/protocol";

const entry = new EntryReader();
const batch = new EnqueueBatchRequestReader();
const frame = new LifecycleStreamRequestReader();
const job = new EnqueueRequestReader();

/** Commands with these flags are not counted, because their jobs often wait for others or their request is wrapped. */
const skippedFlags = commandFlags.dependent | commandFlags.finishedJob | commandFlags.imported;

/**
 * Counts the jobs that an entry enqueues, by the full name of their queue. It leaves out jobs with a delay, dependencies
 * or flow control.
 */
export function countNewJobs(bytes: Uint8Array): Map<string, number> {
  const counts = new Map<string, number>();
  entry.read(bytes);
  for (let i = 0; i < entry.count; i++) {
    const { verb, flags, namespaceStart, namespaceEnd, bodyStart, bodyEnd } = entry.command(i);
    if ((flags & skippedFlags) !== 0) continue;
    let name = "";
    let fullName = "";
    forEachJob(verb, bytes, bodyStart, bodyEnd, ({ delayMs, hasScheduledAt, hasFlow, queueStart, queueEnd }) => {
      if (delayMs > 0 || hasScheduledAt || hasFlow) return;
      // The jobs of a request usually share a queue, and decoding its name costs more than the rest of this loop.
      if (!rangeIs(bytes, queueStart, queueEnd, name)) {
        const prefix = namespaceEnd > namespaceStart ? `${textOf(bytes, namespaceStart, namespaceEnd)}::` : "";
        name = textOf(bytes, queueStart, queueEnd);
        fullName = name.startsWith(prefix) ? name : prefix + name;
      }
      counts.set(fullName, (counts.get(fullName) ?? 0) + 1);
    });
  }
  return counts;
}

function forEachJob(
  verb: number,
  buf: Uint8Array,
  start: number,
  end: number,
  visit: (job: EnqueueRequestReader) => void,
): void {
  if (verb === Verb.ENQUEUE) visit(job.read(buf, start, end));
  else if (verb === Verb.ENQUEUE_BATCH) {
    const { jobsCount, jobsStart, jobsEnd } = batch.read(buf, start, end);
    for (let i = 0; i < jobsCount; i++) visit(job.read(buf, jobsStart[i], jobsEnd[i]));
  } else if (verb === Verb.LIFECYCLE) {
    const { enqueuesCount, enqueuesStart, enqueuesEnd } = frame.read(buf, start, end);
    for (let i = 0; i < enqueuesCount; i++) visit(job.read(buf, enqueuesStart[i], enqueuesEnd[i]));
  }
}
