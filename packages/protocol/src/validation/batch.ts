import { CreateBatchRequestReader, SealBatchRequestReader } from "@corvo/gen/corvo/v1/batch_fast.js";
import { CreateBatchRequestSchema, SealBatchRequestSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { limits } from "../limits.js";
import type { Refusal } from "../refusal.js";
import { unlessBlank } from "./enqueue.js";
import { nameViolation, textViolation } from "./fields.js";
import { callbackOptionsViolation, callbackViolation } from "./relations.js";
import { admit, defaultOptions, type ValidationOptions, type ValidRequest } from "./validate-request.js";

const creation = new CreateBatchRequestReader();
const seal = new SealBatchRequestReader();

/** `corvo.v1.CreateBatchRequest`. Its first fields are the same as in BatchCallback. */
export function validateCreateBatch(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(
    creation,
    CreateBatchRequestSchema,
    bytes,
    options,
    (r) => {
      const unknown = r.hasUnknown;
      const fault = callbackViolation(r, r.start, r.end, "", options);
      // The reader of BatchCallback does not know the other fields of this request.
      r.hasUnknown =
        unknown || (fault !== undefined && fault.reason === "INVALID_JSON" && unlessBlank(textAt(r)) === "");
      return (
        fault ??
        callbackOptionsViolation(r, r.start, r.end, "") ??
        textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id")
      );
    },
    (message) => {
      message.callbackPayloadJson = unlessBlank(message.callbackPayloadJson);
    },
  );
}

/** `corvo.v1.SealBatchRequest`. */
export function validateSealBatch(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(
    seal,
    SealBatchRequestSchema,
    bytes,
    options,
    (r) =>
      nameViolation(r.buf, r.batchIdStart, r.batchIdEnd, "batch_id", "batch_id is required", limits.entityIdBytesMax) ??
      textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id"),
  );
}

function textAt(r: CreateBatchRequestReader): string {
  return new TextDecoder().decode(r.buf.subarray(r.callbackPayloadJsonStart, r.callbackPayloadJsonEnd));
}
