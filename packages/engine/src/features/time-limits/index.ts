// `time_limit_ms` limits how long one attempt may run. The lifecycle enforces the limit: it asks the handler to stop,
// and fails the attempt if the handler overruns its grace period. See `lifecycle/stopping.ts`.

import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { defineFeature } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { hasTimeLimit } from "../../lifecycle/job-defaults.js";

export const timeLimits = defineFeature({
  jobOptions: [EnqueueRequestSchema.field.timeLimitMs],
  jobFlags: [hasTimeLimit],
  hooks: {
    created: markJob,
    revived: markJob,
    timeLimit: (s, row) => ({ ms: s.job(row).request.timeLimitMs, error: "time limit exceeded" }),
    // The time starts with the lease, so a prefetched job would spend some of it waiting inside the worker.
    forbidsPrefetch: () => true,
  },
});

function markJob(s: State, row: number, r: EnqueueRequestReader): void {
  if (r.timeLimitMs > 0) s.jobs.setFlag(row, hasTimeLimit);
}
