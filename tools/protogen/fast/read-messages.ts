// Lists the messages that the product reads in place, and that therefore get a reader. Add one only if decoding it is too
// slow, or would change bytes that must stay as they are.

import type { DescMessage } from "@bufbuild/protobuf";

/** The messages inside these get a reader too. */
export const readMessages = [
  "corvo.internal.v1.ArchivedJob",
  "corvo.internal.v1.AuditEntry",
  "corvo.internal.v1.BatchFacts",
  "corvo.internal.v1.BulkBlock",
  "corvo.internal.v1.BulkChunkCommand",
  "corvo.internal.v1.BulkChunkDone",
  "corvo.internal.v1.BulkItem",
  "corvo.internal.v1.ChainFacts",
  "corvo.internal.v1.Command",
  "corvo.internal.v1.ErrorGroupText",
  "corvo.internal.v1.FinishedJobCommand",
  "corvo.internal.v1.FinishedJobFact",
  "corvo.internal.v1.IterationRecord",
  "corvo.internal.v1.JobDocument",
  "corvo.internal.v1.JobFailure",
  "corvo.internal.v1.LogEntry",
  "corvo.internal.v1.OutputTail",
  "corvo.internal.v1.SqsDelivery",
  "corvo.internal.v1.SqsReceiptsCommand",
  "corvo.internal.v1.StepFacts",
  "corvo.internal.v1.StoredUndo",
  "corvo.internal.v1.WebhookDeliveryText",
  "corvo.internal.v1.WebhookText",
  "corvo.v1.AckBatchItem",
  "corvo.v1.AckBatchRequest",
  "corvo.v1.AckBatchResponse",
  "corvo.v1.AckRequest",
  "corvo.v1.AgentConfig",
  "corvo.v1.ApproveJobRequest",
  "corvo.v1.BatchCallback",
  "corvo.v1.CancelJobRequest",
  "corvo.v1.Chain",
  "corvo.v1.ChainStep",
  "corvo.v1.ChangeJobPriorityRequest",
  "corvo.v1.ChangeJobRequest",
  "corvo.v1.CommitRequest",
  "corvo.v1.DeleteJobRequest",
  "corvo.v1.EnqueueBatchRequest",
  "corvo.v1.EnqueueBatchResponse",
  "corvo.v1.EnqueueRequest",
  "corvo.v1.EnqueueResponse",
  "corvo.v1.FailRequest",
  "corvo.v1.FetchBatchJob",
  "corvo.v1.FetchBatchRequest",
  "corvo.v1.FetchBatchResponse",
  "corvo.v1.FetchRequest",
  "corvo.v1.FetchResponse",
  "corvo.v1.Flow",
  "corvo.v1.HeartbeatJobUpdate",
  "corvo.v1.HeartbeatRequest",
  "corvo.v1.HeartbeatResponse",
  "corvo.v1.JobArtifact",
  "corvo.v1.JobDefaults",
  "corvo.v1.JobOptions",
  "corvo.v1.LifecycleStreamRequest",
  "corvo.v1.LifecycleStreamResponse",
  "corvo.v1.LimitReport",
  "corvo.v1.LimitUse",
  "corvo.v1.MoveJobRequest",
  "corvo.v1.PutScheduleRequest",
  "corvo.v1.QueueSelector",
  "corvo.v1.QueueSet",
  "corvo.v1.RejectJobRequest",
  "corvo.v1.ReleaseRequest",
  "corvo.v1.RetryJobRequest",
  "corvo.v1.Sequence",
  "corvo.v1.StepFinish",
  "corvo.v1.StepRecord",
  "corvo.v1.StepStart",
  "corvo.v1.StepUpdate",
  "corvo.v1.StepWait",
  "corvo.v1.StreamCallsRequest",
  "corvo.v1.StreamCallsResponse",
  "corvo.v1.Suspension",
  "corvo.v1.Undoing",
  "corvo.v1.UnreadSignal",
  "corvo.v1.UsageReport",
  "corvo.v1.WriteStepsRequest",
  "corvo.v1.WriteStepsResponse",
  "google.protobuf.Timestamp",
];

/** Returns the messages that get a reader, out of all that have the option `fast`. `decoded` need one too. */
export function withReaders(fastMessages: Iterable<DescMessage>, decoded: Iterable<DescMessage>): Set<DescMessage> {
  const byName = new Map(Array.from(fastMessages, (message) => [message.typeName, message]));
  const found = new Set(decoded);
  for (const name of readMessages) {
    const message = byName.get(name);
    if (message === undefined) throw new Error(`${name} is listed in read-messages.ts, but lacks the option fast`);
    found.add(message);
  }
  for (const { fields } of found) for (const { message } of fields) if (message) found.add(message);
  return found;
}
