import { type DescMessage, fromBinary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { type Reader, WireError } from "@corvo/gen/corvo/fast/runtime.js";
import { limits } from "../limits.js";
import { partsRefusal } from "../message-guard.js";
import type { Reason } from "../reasons.js";
import { type Refusal, refuse } from "../refusal.js";
import { requestHash } from "../request-id.js";
import type { CheckedJson } from "./checked-json.js";

/** Options of the validation. */
export interface ValidationOptions {
  /**
   * Maximum size of a payload in bytes (`--max-payload-size`). 0: only the maximum size of a message. Default:
   * limits.payloadBytesMax.
   */
  readonly payloadBytesMax: number;
  /** Levels of the payload of a job, if it may have one more than other JSON. */
  readonly payloadDepthMax?: number;
  /** True: the request came over REST, which has its own limits and messages. Default: false. */
  readonly rest: boolean;
  /** Returns why the server sends no requests to a URL's host, or undefined if it does. Default: every host is allowed. */
  readonly checkHost?: ((host: string) => string | undefined) | undefined;
  /** The JSON texts that were checked before. Default: none. */
  readonly checkedJson?: CheckedJson | undefined;
}

export const defaultOptions: ValidationOptions = { payloadBytesMax: limits.payloadBytesMax, rest: false };

/** An error in a request or in one of its items, before it becomes a refusal. Callers add prefixes to its text. */
export interface Violation {
  readonly reason: Reason;
  readonly text: string;
  /** As it is named in the request. */
  readonly field: string;
}

export function violation(reason: Reason, field: string, text: string): Violation {
  return { reason, field, text };
}

export function refusalOf(fault: Violation): Refusal {
  return refuse(fault.reason, fault.text, { field: fault.field });
}

/** A valid request, with the properties that later steps need. */
export interface ValidRequest {
  /** The bytes for the log. */
  readonly body: Uint8Array;
  /** See `requestHash`. Undefined: the request has no request ID. */
  readonly requestHash: Uint8Array | undefined;
  /** `validate_only`: the request must not change anything. */
  readonly dryRun: boolean;
  /** It adds jobs. */
  readonly addsJobs: boolean;
  /** One of its jobs depends on other jobs. */
  readonly dependsOn: boolean;
}

/** Properties that only the inspector of a message knows. */
export interface Findings {
  addsJobs: boolean;
  dependsOn: boolean;
}

/**
 * Checks a decoded request. Sets `hasUnknown` of the reader if the bytes must not be logged unchanged: a nested message
 * has unknown fields, or a JSON text consists only of white space.
 */
export type Inspector<R extends Reader> = (
  reader: R,
  options: ValidationOptions,
  findings: Findings,
) => Violation | undefined;

/** Fields that many requests have. */
interface CommonFields {
  requestIdStart?: number;
  requestIdEnd?: number;
  validateOnly?: boolean;
}

/**
 * Returns a valid request or a refusal. Valid bytes are returned without copying. A message with unknown
 * fields is encoded again without them, so that a later meaning of such a field cannot change a replay.
 */
export function admit<
  R extends Reader & CommonFields & { read(buf: Uint8Array, start?: number, end?: number): R },
  Desc extends DescMessage,
>(
  reader: R,
  schema: Desc,
  bytes: Uint8Array,
  options: ValidationOptions,
  inspect: Inspector<R>,
  normalize: (message: MessageShape<Desc>, options: ValidationOptions) => void = () => {},
): ValidRequest | Refusal {
  const findings = { addsJobs: false, dependsOn: false };
  try {
    reader.read(bytes, 0, bytes.length);
    const fault = inspect(reader, options, findings);
    if (!reader.hasUnknown) return fault === undefined ? valid(reader, schema, bytes, findings) : refusalOf(fault);
  } catch (error) {
    return malformed(schema, error);
  }
  const normalized = rewrite(schema, bytes, (message) => normalize(message, options));
  if (!(normalized instanceof Uint8Array)) return normalized;
  reader.read(normalized, 0, normalized.length);
  const fault = inspect(reader, options, findings);
  if (reader.hasUnknown) throw new Error(`${schema.typeName}: still not canonical after it was encoded again`);
  return fault === undefined ? valid(reader, schema, normalized, findings) : refusalOf(fault);
}

function valid(
  { requestIdStart = 0, requestIdEnd = 0, validateOnly = false }: CommonFields,
  schema: DescMessage,
  body: Uint8Array,
  { addsJobs, dependsOn }: Findings,
): ValidRequest {
  const hash = requestIdEnd > requestIdStart ? requestHash(schema, body) : undefined;
  return { body, requestHash: hash, dryRun: validateOnly, addsJobs, dependsOn };
}

/** Decodes a message with protobuf-es without unknown fields, lets `normalize` change it, and encodes it. */
export function rewrite<Desc extends DescMessage>(
  schema: Desc,
  bytes: Uint8Array,
  normalize: (message: MessageShape<Desc>) => void,
): Uint8Array | Refusal {
  const refusal = partsRefusal(schema, bytes);
  if (refusal !== undefined) return refusal;
  try {
    const message = fromBinary(schema, bytes, { readUnknownFields: false });
    normalize(message);
    return toBinary<DescMessage>(schema, message);
  } catch (error) {
    return malformed(schema, error);
  }
}

/** The refusal for bytes that are not a valid message. Other errors are thrown again. */
export function malformed(schema: DescMessage, error: unknown): Refusal {
  if (!(error instanceof Error)) throw error;
  const ours = error instanceof TypeError && !(error as { code?: unknown }).code?.toString().startsWith("ERR_ENCODING");
  if (ours) throw error;
  const what = error instanceof WireError ? error.message : "malformed protobuf";
  return refuse("INVALID_MESSAGE", `invalid ${schema.name}: ${what}`);
}
