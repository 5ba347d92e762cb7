// Reads single fields from encoded requests before the handler runs. Authorization uses this to find the size of a
// batch, and to detect fields that need an extra permission.

import type { DescField, DescMessage, MessageShape } from "@bufbuild/protobuf";
import * as codeq from "@corvo/gen/codeq/v1/task_pb.js";
import { WireError } from "@corvo/gen/corvo/fast/runtime.js";
import {
  BulkGetJobsRequestSchema,
  CancelJobRequestSchema,
  ChangeJobRequestSchema,
  RejectJobRequestSchema,
  RetryJobRequestSchema,
} from "@corvo/gen/corvo/v1/job_pb.js";
import { DeclareSchedulesRequestSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { WriteStepsRequestReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import * as fast from "@corvo/gen/corvo/v1/worker_fast.js";
import * as pb from "@corvo/gen/corvo/v1/worker_pb.js";
import { RpcError } from "@corvo/transport";
import { decode } from "../util/messages.js";

/** Reads a number from an encoded request, or returns undefined if the request is malformed. */
export type Count = (request: Uint8Array) => number | undefined;

/**
 * A request with more bytes than this is parsed with a new reader instead of the shared reader, because a reader's
 * internal arrays never shrink and would keep holding that memory.
 */
const sharedBytesMax = 256 * 1024;

function counter<R extends { read(buf: Uint8Array): R }>(Reader: new () => R, count: (reader: R) => number): Count {
  const shared = new Reader();
  return (request) => {
    try {
      return count((request.length > sharedBytesMax ? new Reader() : shared).read(request));
    } catch (cause) {
      if (cause instanceof WireError) return undefined;
      throw cause;
    }
  };
}

/**
 * Returns a `Count` function that decodes the whole request with protobuf-es. Use it for methods whose handlers decode
 * their requests in the same way.
 */
function decoding<M extends DescMessage>(schema: M, count: (request: MessageShape<M>) => number): Count {
  return (request) => {
    try {
      return count(decode(schema, request));
    } catch (cause) {
      if (cause instanceof RpcError) return undefined;
      throw cause;
    }
  };
}

const counters = new Map<DescField, Count>([
  [pb.EnqueueBatchRequestSchema.field.jobs, counter(fast.EnqueueBatchRequestReader, (r) => r.jobsCount)],
  [pb.FetchBatchRequestSchema.field.count, counter(fast.FetchBatchRequestReader, (r) => r.count)],
  [pb.AckBatchRequestSchema.field.items, counter(fast.AckBatchRequestReader, (r) => r.itemsCount)],
  [pb.CommitRequestSchema.field.jobs, counter(fast.CommitRequestReader, (r) => r.jobsCount)],
  [BulkGetJobsRequestSchema.field.jobIds, decoding(BulkGetJobsRequestSchema, (r) => r.jobIds.length)],
  [ChangeJobRequestSchema.field.payloadJson, decoding(ChangeJobRequestSchema, (r) => r.payloadJson.length)],
  [RejectJobRequestSchema.field.revise, decoding(RejectJobRequestSchema, (r) => Number(r.revise))],
  [RetryJobRequestSchema.field.asNew, decoding(RetryJobRequestSchema, (r) => Number(r.asNew))],
  [RetryJobRequestSchema.field.skipUndo, decoding(RetryJobRequestSchema, (r) => Number(r.skipUndo))],
  [CancelJobRequestSchema.field.undoAnyway, decoding(CancelJobRequestSchema, (r) => Number(r.undoAnyway))],
  [DeclareSchedulesRequestSchema.field.takeOver, decoding(DeclareSchedulesRequestSchema, (r) => Number(r.takeOver))],
  [WriteStepsRequestSchema.field.updates, counter(WriteStepsRequestReader, (r) => r.updatesCount)],
  [pb.LifecycleStreamRequestSchema.field.acks, counter(fast.LifecycleStreamRequestReader, (r) => r.acksCount)],
  [pb.LifecycleStreamRequestSchema.field.fetchCount, counter(fast.LifecycleStreamRequestReader, (r) => r.fetchCount)],
  [
    pb.LifecycleStreamRequestSchema.field.cancelFetch,
    counter(fast.LifecycleStreamRequestReader, (r) => r.cancelFetchEnd - r.cancelFetchStart),
  ],
  [
    pb.LifecycleStreamRequestSchema.field.watchLeases,
    counter(fast.LifecycleStreamRequestReader, (r) => Number(r.hasWatchLeases)),
  ],
  [codeq.CreateTasksRequestSchema.field.tasks, decoding(codeq.CreateTasksRequestSchema, (r) => r.tasks.length)],
  [codeq.ClaimTasksRequestSchema.field.count, decoding(codeq.ClaimTasksRequestSchema, (r) => r.count)],
  [codeq.SubmitResultsRequestSchema.field.results, decoding(codeq.SubmitResultsRequestSchema, (r) => r.results.length)],
]);

/**
 * Returns a function that reads `field` from an encoded request as a number: the length of a list or string, or the
 * value of a number or boolean. It uses the same parser as the method's handler, so that a crafted request cannot mean
 * one thing to authorization and another to the handler.
 */
export function countOf(field: DescField): Count {
  const count = counters.get(field);
  if (count === undefined) throw new Error(`internal error: the field ${field} is not counted for rate limits`);
  return count;
}
