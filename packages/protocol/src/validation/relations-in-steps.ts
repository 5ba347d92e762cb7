import type { DescMessage, Message } from "@bufbuild/protobuf";
import {
  EnqueueBatchRequestReader,
  EnqueueRequestReader,
  LifecycleStreamRequestReader,
  StepRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  EnqueueBatchRequestSchema,
  type EnqueueRequest,
  type LifecycleEnqueueItem,
  LifecycleStreamRequestSchema,
  StepRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { messageParts } from "../message-parts.js";
import { isRefusal } from "../refusal.js";
import { normalizeJob } from "./enqueue.js";
import { rewrite } from "./validate-request.js";

/** Jobs are converted together up to this size. */
const partBytesMax = 64 * 1024;

const batch = new EnqueueBatchRequestReader();
const step = new StepRequestReader();
const frame = new LifecycleStreamRequestReader();
const job = new EnqueueRequestReader();

/** True: a job in this list of jobs has a `chain_config_json`. Bytes that are not a valid message have none. */
export function hasRawRelations(schema: DescMessage, request: Uint8Array): boolean {
  try {
    if (schema === EnqueueBatchRequestSchema || schema === StepRequestSchema) {
      const { jobsCount, jobsStart, jobsEnd } = (schema === StepRequestSchema ? step : batch).read(
        request,
        0,
        request.length,
      );
      return anyRaw(request, jobsCount, jobsStart, jobsEnd);
    }
    if (schema !== LifecycleStreamRequestSchema) return false;
    const { enqueuesCount, enqueuesStart, enqueuesEnd } = frame.read(request, 0, request.length);
    return anyRaw(request, enqueuesCount, enqueuesStart, enqueuesEnd);
  } catch {
    return false; // the validation says why
  }
}

function anyRaw(buf: Uint8Array, count: number, starts: ArrayLike<number>, ends: ArrayLike<number>): boolean {
  for (let i = 0; i < count; i++) {
    job.read(buf, starts[i], ends[i]);
    if (job.chainConfigJsonEnd > job.chainConfigJsonStart) return true;
  }
  return false;
}

/**
 * Converts the `chain_config_json` of all jobs to fields in steps, so that other work can run between them. The
 * validation would convert them in one step, and reads each text ten times for that. Returns the request to validate.
 */
export function* relationsInSteps(schema: DescMessage, request: Uint8Array): Generator<void, Uint8Array> {
  const parts: Uint8Array[] = [];
  for (const part of messageParts(request, partBytesMax)) {
    const normal = hasRawRelations(schema, part) ? rewrite(schema, part, normalizeJobs) : part;
    if (isRefusal(normal)) return request; // by the validation
    parts.push(normal);
    yield;
  }
  return Buffer.concat(parts);
}

function normalizeJobs(message: Message): void {
  const { jobs, enqueues } = message as Message & { jobs?: EnqueueRequest[]; enqueues?: LifecycleEnqueueItem[] };
  for (const one of jobs ?? enqueues ?? []) normalizeJob(one);
}
