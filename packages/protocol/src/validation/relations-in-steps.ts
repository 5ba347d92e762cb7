// Converts the `chain_config_json` of a long list of jobs to ordinary fields in steps, so that other requests can be
// served in between. Validation would do this in one step, and reads each text ten times to do so.
import type { DescMessage, Message } from "@bufbuild/protobuf";
import {
  CommitRequestReader,
  EnqueueBatchRequestReader,
  EnqueueRequestReader,
  LifecycleStreamRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  CommitRequestSchema,
  EnqueueBatchRequestSchema,
  type EnqueueRequest,
  type LifecycleEnqueueItem,
  LifecycleStreamRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { partsRefusal } from "../message-guard.js";
import { messageParts } from "../message-parts.js";
import { isRefusal, type Refusal, refuse } from "../refusal.js";
import { normalizeRelations } from "./relations.js";
import { rewrite } from "./validate-request.js";

/** Jobs are converted in groups of about this size. */
const partBytesMax = 64 * 1024;
/** How much `chain_config_json` may remain after the conversion. Validating this much takes about 0.15 s at worst. */
const remainingBytesMax = 1024 * 1024;

const batch = new EnqueueBatchRequestReader();
const commit = new CommitRequestReader();
const frame = new LifecycleStreamRequestReader();
const job = new EnqueueRequestReader();

/** Reports whether a job in a request has a `chain_config_json`. */
export function hasRawRelations(schema: DescMessage, request: Uint8Array): boolean {
  return configBytes(schema, request) > 0;
}

/** Returns the total size of all `chain_config_json` fields in a request, or 0 if the request is malformed. */
function configBytes(schema: DescMessage, request: Uint8Array): number {
  try {
    if (schema === EnqueueBatchRequestSchema || schema === CommitRequestSchema) {
      const { jobsCount, jobsStart, jobsEnd } = (schema === CommitRequestSchema ? commit : batch).read(request);
      return sumOfConfigs(request, jobsCount, jobsStart, jobsEnd);
    }
    if (schema !== LifecycleStreamRequestSchema) return 0;
    const { enqueuesCount, enqueuesStart, enqueuesEnd } = frame.read(request);
    return sumOfConfigs(request, enqueuesCount, enqueuesStart, enqueuesEnd);
  } catch {
    return 0; // the validation says why
  }
}

function sumOfConfigs(buf: Uint8Array, count: number, starts: ArrayLike<number>, ends: ArrayLike<number>): number {
  let sum = 0;
  for (let i = 0; i < count; i++)
    sum += job.read(buf, starts[i], ends[i]).chainConfigJsonEnd - job.chainConfigJsonStart;
  return sum;
}

/**
 * Returns an error if a converted request would be too expensive to validate. The limit on values has not yet counted
 * the steps and dependencies that were inside the JSON, and the remaining JSON may be converted again in one step.
 */
export function convertedRefusal(schema: DescMessage, request: Uint8Array): Refusal | undefined {
  if (configBytes(schema, request) <= remainingBytesMax) return partsRefusal(schema, request, Number.POSITIVE_INFINITY);
  const message = `The "chain_config" fields of these jobs have more than ${remainingBytesMax} bytes of data other than steps and dependencies. Split the request.`;
  return refuse("TOO_LARGE", message, { field: "chain_config_json" });
}

/** Converts all jobs of a request, and yields after each group. Returns the request to validate. */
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
  for (const one of jobs ?? enqueues ?? []) normalizeRelations(one);
}
