// Copies the options of a job by descriptor, so that a new field of `EnqueueRequest` survives an export, an import and a
// replay without any code there. Retries and schedules reuse the whole stored request.

import { type DescField, type JsonObject, toJson } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { type EnqueueRequest, EnqueueRequestSchema, JobOptionsSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { withRestFlow } from "@corvo/protocol";
import { decode, putFieldsExcept } from "../core/tables/bytes.js";

const timingFields = [
  ...[
    "max_retries",
    "retry_backoff",
    "retry_base_delay",
    "retry_base_delay_ms",
    "retry_max_delay",
    "retry_max_delay_ms",
  ],
  ...["scheduled_at", "delay_ms", "expire_after", "expire_after_ms"],
];

/** The fields that exports and imports convert or leave out. Add a new option only if copying it would be wrong. */
const convertedFields = new Set([
  ...timingFields,
  ...["queue", "payload_json", "tags_json", "checkpoint_json", "priority", "agent", "unique_key"],
  ...["parent_id", "batch_id", "depends_on", "ignore_missing_dependencies", "schedule_id", "schedule_slot_ms"],
  ...["chain", "chain_id", "chain_step", "chain_config_json", "request_id", "idempotency_key", "validate_only"],
  ...["imported_hold", "creator", "stable_key", "sqs_needs_queue", "sqs_deduplication_key"],
]);

/** The options that are exported and imported unchanged, under the names of their fields. */
export const copiedOptions = EnqueueRequestSchema.fields.filter(({ name }) => !convertedFields.has(name));

/** The options that a replay inherits: those that a chain step can have, except for retries and timing. */
export const replayedOptions = EnqueueRequestSchema.fields.filter(
  ({ name, localName }) => localName in JobOptionsSchema.field && !timingFields.includes(name),
);

/** The options that a job keeps if it starts again as a new job: all but its times and its links to other jobs. */
export const restartedOptions = EnqueueRequestSchema.fields.filter(
  ({ name }) =>
    !convertedFields.has(name) ||
    (timingFields.includes(name) && name !== "scheduled_at" && name !== "delay_ms") ||
    ["tags_json", "priority", "agent", "unique_key", "creator"].includes(name),
);

/** Decodes some fields of a stored request, and skips the others. */
function decodeFields(request: Uint8Array, fields: readonly DescField[]): EnqueueRequest {
  const selected = new Writer(256);
  putFieldsExcept(selected, request, (tag) => !fields.some(({ number }) => number === tag >>> 3));
  return decode(EnqueueRequestSchema, selected.view());
}

/** Returns the values of some fields of a stored request, for use in another message that has the same fields. */
export function readOptions(
  request: Uint8Array,
  fields: readonly DescField[],
): Partial<Omit<EnqueueRequest, "$typeName">> {
  const message: Record<string, unknown> = decodeFields(request, fields);
  return Object.fromEntries(fields.map(({ localName }) => [localName, message[localName]]));
}

/** Returns the `copiedOptions` that a stored request has, as an export shows them. */
export function copiedOptionsToJson(request: Uint8Array): JsonObject {
  const message = decodeFields(request, copiedOptions);
  const json = toJson(EnqueueRequestSchema, message, { useProtoFieldName: true }) as JsonObject;
  for (const { name, localName } of copiedOptions) {
    const value = (message as Record<string, unknown>)[localName];
    if (name in json && typeof value === "bigint") json[name] = Number(value); // Protobuf's JSON would quote it.
  }
  return withRestFlow(json);
}
