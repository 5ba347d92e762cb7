// Gives a job with encoded values only to workers that have a codec, so that no handler receives ciphertext. The fetches of
// other workers postpone it.

import { hasEncodedValues } from "../../core/encoded-jobs.js";
import { defineFeature } from "../../core/feature.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import { postpone, postponementOf } from "../postponed-jobs/index.js";

export const encodedJobs = defineFeature({
  jobFlags: [hasEncodedValues],
  hooks: {
    skipForFetch: (s, row, fetch) =>
      fetch.canDecode ? undefined : () => postpone(s, row, s.logTimeMs - s.jobs.createdMs(row)),
    revived(s, row, _request, job) {
      if (job.jobFlags & hasEncodedValues) s.jobs.setFlag(row, hasEncodedValues);
    },
    explainJob,
  },
});

function explainJob({ s, row }: ExplainSubject, reasons: Reason[]): void {
  const postponement = postponementOf(s, row);
  if (!postponement?.needsCodec || postponement.load().workers.length > 0) return;
  const message =
    "The job has encoded values, and a worker without a codec has asked for it. It runs as soon as a worker with the producer's codec is free.";
  reasons.unshift({ code: ReasonCode.needsCodec, message });
}
