// Makes a forwarded request safe to retry. If the leader fails before it responds, the request may already have been
// executed, so it is sent again only if it is idempotent or has a request ID. This node adds an ID where it can.
import { randomUUID } from "node:crypto";
import { type DescField, type DescMethod, ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { HeartbeatRequestSchema, LifecycleStreamRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, nodeRequestIdPrefix } from "@corvo/protocol";
import type { IncomingRequest } from "@corvo/transport";
import { jsonExcess } from "@corvo/transport";
import { decode } from "../util/messages.js";

const { retryId } = LifecycleStreamRequestSchema.field;

/** A forwarded request, prepared so that it can be retried with a new leader if the current leader fails. */
export interface RetryableRequest {
  /** The headers to add to the request that the leader receives. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** Reports whether the request may be sent again although a failed leader may already have executed it. */
  mayRetry(): boolean;
}

/**
 * Prepares a request so that it can be retried safely, by adding a request ID if the method supports one and the client
 * sent none. `restBody` is the body format of a REST request, and is undefined for an RPC.
 */
export function retryable(
  method: DescMethod,
  header: IncomingRequest["header"],
  body: Uint8Array,
  restBody: "json" | "raw" | "none" | undefined,
): RetryableRequest {
  const unchanged = (mayRetry: () => boolean): RetryableRequest => ({ headers: {}, body, mayRetry });
  if (method.idempotency !== MethodOptions_IdempotencyLevel.IDEMPOTENCY_UNKNOWN) return unchanged(() => true);
  const type = header["content-type"] ?? "";
  const envelopeBytes = restBody === undefined && type.startsWith("application/grpc") ? 5 : 0;
  const isCompressed =
    (header["content-encoding"] ?? "identity") !== "identity" || (envelopeBytes > 0 && body[0] !== 0);
  const message = body.subarray(envelopeBytes);
  if (method === WorkerService.method.heartbeat)
    return unchanged(() => !isCompressed && !mayAccumulate(message, restBody !== undefined || type.includes("json")));
  if (method === WorkerService.method.streamLifecycle)
    return unchanged(() => !isCompressed && !type.includes("json") && idInMessage(message, retryId) === "given");
  const field = method.input.fields.find(({ name, scalar }) => name === "request_id" && scalar === ScalarType.STRING);
  if (field === undefined) return unchanged(() => false);
  if (restBody !== undefined) {
    if (header["idempotency-key"]) return unchanged(() => restBody !== "json" || isCompressed || !hasEmptyId(body));
    const headers = { "idempotency-key": newId() };
    return { headers, body, mayRetry: () => restBody !== "json" || (!isCompressed && !hasEmptyId(body)) };
  }
  if (isCompressed) return unchanged(() => false);
  const id = type.includes("json") ? idInJson(message) : idInMessage(message, field);
  if (id === "given") return unchanged(() => true);
  if (id === "unknown") return unchanged(() => false);
  return { headers: {}, body: withEnvelope(id, envelopeBytes), mayRetry: () => true };
}

/**
 * Reports whether a heartbeat may contain `usage` or `stream_delta`. The server adds these to the job's earlier values,
 * so a retry could add them twice. It also returns true if the request cannot be parsed.
 */
function mayAccumulate(message: Uint8Array, isJson: boolean): boolean {
  if (isJson) {
    const text = Buffer.from(message.buffer, message.byteOffset, message.length);
    // JSON can spell these field names with `\u` escapes, so any such escape counts as a match too.
    return /"usage"|"stream_?delta"|\\u/i.test(text.toString("latin1"));
  }
  try {
    return Object.values(decode(HeartbeatRequestSchema, message).jobs).some(
      ({ usage, streamDelta }) => usage !== undefined || streamDelta !== "",
    );
  } catch {
    return true;
  }
}

const newId = (): string => `${nodeRequestIdPrefix}${randomUUID()}`;

/**
 * The result of adding a request ID to a message. It is one of the following:
 * - The encoded message with the new ID.
 * - `given`, if the message already has an ID.
 * - `unknown`, if we cannot tell whether it has an ID. Such a request is not retried.
 */
type Identified = Uint8Array | "given" | "unknown";

function idInMessage(message: Uint8Array, { number }: DescField): Identified {
  try {
    const reader = new BinaryReader(message);
    for (let fields = 1; reader.pos < reader.len; fields++) {
      const [found, wire] = reader.tag();
      // Give up on a message with more than `limits.valuesMax` fields, because parsing it would block the event loop
      // for too long. Also give up at a protobuf group, which could contain any number of nested fields.
      if (fields > limits.valuesMax || wire === WireType.StartGroup) return "unknown";
      if (found === number) return wire === WireType.LengthDelimited && reader.uint32() > 0 ? "given" : "unknown";
      reader.skip(wire, found);
    }
  } catch {
    return "unknown";
  }
  const id = new BinaryWriter().tag(number, WireType.LengthDelimited).string(newId()).finish();
  return Buffer.concat([message, id]);
}

function idInJson(json: Uint8Array): Identified {
  const text = Buffer.from(json.buffer, json.byteOffset, json.length);
  const given = idOf(text);
  if (given !== undefined) return given === "" ? "unknown" : "given";
  const start = text.indexOf("{") + 1;
  if (start === 0) return "unknown";
  const isEmpty = /^\s*\}/.test(text.toString("latin1", start, start + 100));
  const id = Buffer.from(`"request_id":"${newId()}"${isEmpty ? "" : ","}`);
  return Buffer.concat([text.subarray(0, start), id, text.subarray(start)]);
}

function withEnvelope(message: Uint8Array, envelopeBytes: number): Uint8Array {
  if (envelopeBytes === 0) return message;
  const envelope = Buffer.alloc(envelopeBytes);
  envelope.writeUInt32BE(message.length, 1);
  return Buffer.concat([envelope, message]);
}

/**
 * Reports whether a JSON body has a request ID that is empty or unreadable. Such a request is not safe to retry. Adding
 * an `Idempotency-Key` header would not help, because the ID in the body overrides that header.
 */
const hasEmptyId = (json: Uint8Array): boolean => idOf(Buffer.from(json.buffer, json.byteOffset, json.length)) === "";

/** Larger JSON bodies are not parsed to find their request ID, because that would block the event loop for too long. */
const jsonBytesMax = 1024 * 1024;

/**
 * Returns the request ID of a JSON object, or undefined if it has none. It returns an empty string if the ID is not a
 * string or the object is too large to parse.
 */
function idOf(json: Buffer): string | undefined {
  // A Unicode escape could spell the field's name, so a body that contains one must be parsed too.
  if (!["request_id", "requestId", "\\u"].some((mention) => json.includes(mention))) return undefined;
  if (json.length > jsonBytesMax || jsonExcess(json) !== undefined) return "";
  try {
    const request = JSON.parse(json.toString());
    if (!("request_id" in request || "requestId" in request)) return undefined;
    const id = request.request_id ?? request.requestId;
    return typeof id === "string" ? id : "";
  } catch {
    return "";
  }
}
