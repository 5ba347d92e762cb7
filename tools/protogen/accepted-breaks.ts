// Lists the complaints of `buf breaking` about changes that keep the bytes and the JSON, and that the changelog names.
// buf can only ignore whole files, which would leave every other message in them unprotected.

const accepted = [
  'Previously present message "LifecycleEnqueueItem" was deleted from file.',
  'Field "8" with name "enqueues" on message "LifecycleStreamRequest" changed type from "corvo.v1.LifecycleEnqueueItem" to "corvo.v1.EnqueueRequest".',
];

export function withoutAcceptedBreaks(output: string): string {
  const lines = output.split("\n");
  return lines.filter((line) => !accepted.some((complaint) => line.endsWith(complaint))).join("\n");
}
