// Does the slow part of validating a long request, which the server runs in a thread: it converts `chain_config_json`
// to ordinary fields, and scans all JSON. The validation that follows on the main thread then has to do neither.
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
  LifecycleStreamRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { partsRefusal } from "../message-guard.js";
import { isRefusal, type Refusal, refuse } from "../refusal.js";
import type { ClientVerb } from "../verbs.js";
import { commandRule } from "./command-rules.js";
import { FrameCheck } from "./frame.js";
import { normalizeRelations } from "./relations.js";
import { type CheckedJson, rewrite, type ValidationOptions } from "./validate-request.js";

/** How much `chain_config_json` may remain after the conversion. Validating this much takes about 0.15 s at worst. */
const remainingBytesMax = 1024 * 1024;

const batch = new EnqueueBatchRequestReader();
const commit = new CommitRequestReader();
const frame = new LifecycleStreamRequestReader();
const job = new EnqueueRequestReader();

export interface LongRequestSettings extends Pick<ValidationOptions, "rest" | "sender"> {
  /** The request's command, or undefined for a frame. */
  readonly verb: ClientVerb | undefined;
}

export interface LongRequestCheck {
  /** The request to continue with, if it has been converted. */
  bytes?: Uint8Array;
  texts: CheckedJson["texts"];
}

export function checkLongRequest(request: Uint8Array, settings: LongRequestSettings): LongRequestCheck | Refusal {
  const schema = settings.verb === undefined ? LifecycleStreamRequestSchema : commandRule(settings.verb).schema;
  if (!hasRawRelations(schema, request)) return { texts: checkTexts(request, settings) };
  const converted = rewrite(schema, request, normalizeJobs);
  const bytes = isRefusal(converted) ? request : converted;
  return convertedRefusal(schema, bytes) ?? { bytes, texts: checkTexts(bytes, settings) };
}

/** Validates a request only for what this finds out about its JSON. The server's own limits are applied later. */
function checkTexts(request: Uint8Array, { verb, rest, sender }: LongRequestSettings): CheckedJson["texts"] {
  const options = { payloadBytesMax: 0, rest, sender, checkedJson: { request, texts: new Map() } };
  if (verb === undefined) new FrameCheck().check(request, options);
  else commandRule(verb).validate(request, options);
  return options.checkedJson.texts;
}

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
function convertedRefusal(schema: DescMessage, request: Uint8Array): Refusal | undefined {
  if (configBytes(schema, request) <= remainingBytesMax) return partsRefusal(schema, request, Number.POSITIVE_INFINITY);
  const message = `The "chain_config" fields of these jobs have more than ${remainingBytesMax} bytes of data other than steps and dependencies. Split the request.`;
  return refuse("TOO_LARGE", message, { field: "chain_config_json" });
}

function normalizeJobs(message: Message): void {
  const { jobs, enqueues } = message as Message & { jobs?: EnqueueRequest[]; enqueues?: EnqueueRequest[] };
  for (const one of jobs ?? enqueues ?? []) normalizeRelations(one);
}
