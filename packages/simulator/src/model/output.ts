// The output of jobs in the model. Random programs write too little for entries to be dropped, so it keeps all of them.

import type { CommandOf, Outcome } from "./command.js";
import type { Job, State } from "./state.js";

/** Adds an entry, in the form that `Subject.output` returns. */
export function addOutput(job: Job, kind: string, content: string): void {
  job.output.push(`${job.output.length + 1} ${kind} ${content}`);
}

/** Appends the entries that the job's current lease has not sent before. */
export function appendOutput(state: State, { chunks }: CommandOf<"appendOutput">): Outcome {
  const errors = chunks.map(({ jobId, fence, offset, entries }) => {
    const job = state.jobs.get(jobId);
    if (fence === 0) return "REQUIRED";
    if (job?.state !== "active") return "WRONG_STATE";
    if (fence !== job.fence) return "STALE_FENCE";
    for (const [i, { kind, text }] of entries.entries()) if (offset + i >= job.outputSent) addOutput(job, kind, text);
    job.outputSent = Math.max(job.outputSent, offset + entries.length);
    return "";
  });
  return { kind: "outputAppended", errors };
}
