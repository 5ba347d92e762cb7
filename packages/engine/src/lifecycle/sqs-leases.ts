// A lease of an Amazon SQS client is its message's visibility timeout. Such a client asks for a retry by letting the lease
// expire, so that is no sign of a crash. `features/sqs` has the other rules for these clients.

import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { DocumentEdit, readDocument, updateFacts } from "../core/document.js";
import { jobFlag } from "../core/feature.js";
import type { State } from "../core/state.js";
import { encodeUtf8 } from "../core/tables/bytes.js";
import { failAttempt } from "./fail.js";

/** The job's latest lease went to an SQS client, which can delete the job even after that lease has expired. */
export const receivedOverSqs = jobFlag(25);

const notDeletedText = encodeUtf8("not deleted in time: the message's visibility timeout has passed");

/** Call this just before a job is leased. A job that is delivered only once needs no document for its first delivery. */
export function noteConsumer(s: State, row: number, isSqsClient: boolean): void {
  const { jobs } = s;
  if (!isSqsClient) return jobs.clearFlag(row, receivedOverSqs);
  jobs.setFlag(row, receivedOverSqs);
  if (jobs.startedMs(row) !== 0 && readDocument(s, row).firstReceivedMs === 0)
    updateFacts(s, row, { firstReceivedMs: jobs.startedMs(row) });
}

/**
 * Fails the attempt of an active job whose visibility timeout has ended. A message that an SQS client has sent is visible
 * again at once, so its back-off applies only if one of Corvo's workers fails it.
 */
export function failAsNotDeleted(s: State, row: number): void {
  const change = new DocumentEdit();
  change.kind = FailureKind.NOT_DELETED;
  change.error = notDeletedText;
  failAttempt(s, row, change, { leaseLost: true, afterMs: s.job(row).request.hasSqsMessage ? 0 : undefined });
}
