// Encodes an `RpcError` for Connect and gRPC: its code, its details, and the JSON or trailers that carry them.

import { create, toBinary, toJson } from "@bufbuild/protobuf";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type RpcCode, RpcError } from "../calls/handler.js";

/** The gRPC number and Connect's HTTP status for each code, as the protocols define them. */
const table: Record<string, readonly [grpc: number, http: number]> = {
  canceled: [1, 499],
  unknown: [2, 500],
  invalid_argument: [3, 400],
  deadline_exceeded: [4, 504],
  not_found: [5, 404],
  already_exists: [6, 409],
  permission_denied: [7, 403],
  resource_exhausted: [8, 429],
  failed_precondition: [9, 400],
  aborted: [10, 409],
  out_of_range: [11, 400],
  unimplemented: [12, 501],
  internal: [13, 500],
  unavailable: [14, 503],
  data_loss: [15, 500],
  unauthenticated: [16, 401],
};

const names: readonly RpcCode[] = ["ok", ...Object.keys(table)];

function grpcNumber(code: RpcCode): number {
  return (table[code] ?? table.unknown!)[0];
}
export function httpStatus(code: RpcCode): number {
  return (table[code] ?? table.unknown!)[1];
}
export function codeName(grpc: number): RpcCode {
  return names[grpc] ?? "unknown";
}

/**
 * Converts any thrown value to an RpcError, the same for all protocols: a code for the transport, a reason for
 * programs, a sentence for people. Other errors are passed to `report` and become `internal`; their text is never sent.
 */
export function toRpcError(thrown: unknown, report: (cause: unknown) => void): RpcError {
  if (thrown instanceof RpcError) {
    if (thrown.more.cause !== undefined) report(thrown.more.cause);
    return thrown;
  }
  report(thrown);
  return new RpcError("internal", "", "internal error");
}

export interface PackedDetail {
  /** The type name without a prefix, for example `corvo.v1.ErrorDetail`. */
  type: string;
  value: Uint8Array;
}

/** Encodes an error's details: first its `ErrorDetail`, unless that is empty, and then those that the handler added. */
function packDetails(error: RpcError): readonly PackedDetail[] {
  const { field, retryAfterMs, details } = error.more;
  const own = detailOf(error.reason, field, retryAfterMs);
  if (own === undefined) return details ?? [];
  const first = { type: ErrorDetailSchema.typeName, value: toBinary(ErrorDetailSchema, own) };
  return details === undefined ? [first] : [first, ...details];
}

function detailOf(reason: string, field: string | undefined, retryAfterMs: number | undefined) {
  if (reason === "" && field === undefined && retryAfterMs === undefined) return undefined;
  return create(ErrorDetailSchema, {
    reason,
    field: field ?? "",
    retryAfterMs: retryAfterMsOf(retryAfterMs),
  });
}

/** Converts a delay to the value of a `retry_after_ms` field. */
export function retryAfterMsOf(ms = 0): number {
  return Math.min(Math.max(0, Math.ceil(ms)), 0xffff_ffff);
}

/** Converts an error to the form in which connect-es throws it. */
export function toConnectError(error: RpcError): ConnectError {
  const out = new ConnectError(error.message, grpcNumber(error.code));
  out.details = packDetails(error).map(({ type, value }) => ({ type, value: new Uint8Array(value) }));
  return out;
}

/**
 * Returns Connect's JSON for an error, which is the body of a unary error or the `error` of an end-of-stream message.
 */
export function connectErrorJson(error: RpcError): Record<string, unknown> {
  const json: Record<string, unknown> = { code: error.code };
  if (error.message !== "") json.message = error.message;
  const details = packDetails(error);
  if (details.length > 0) {
    const own = detailOf(error.reason, error.more.field, error.more.retryAfterMs);
    json.details = details.map(({ type, value }, i) => {
      const base64 = Buffer.from(value.buffer, value.byteOffset, value.byteLength)
        .toString("base64")
        .replace(/=+$/, "");
      return i === 0 && own !== undefined
        ? { type, value: base64, debug: toJson(ErrorDetailSchema, own) }
        : { type, value: base64 };
    });
  }
  return json;
}

/** Adds an error to gRPC trailers. */
export function grpcErrorTrailers(error: RpcError, into: Record<string, string | string[]>): void {
  const number = grpcNumber(error.code);
  into["grpc-status"] = String(number);
  if (error.message !== "") into["grpc-message"] = percentEncode(error.message);
  const details = packDetails(error);
  if (details.length === 0) return;
  const status = new BinaryWriter().uint32((1 << 3) | 0).int32(number);
  if (error.message !== "") status.uint32((2 << 3) | 2).string(error.message);
  for (const { type, value } of details) {
    status.uint32((3 << 3) | 2).fork();
    status.uint32((1 << 3) | 2).string(`type.googleapis.com/${type}`);
    status.uint32((2 << 3) | 2).bytes(value);
    status.join();
  }
  into["grpc-status-details-bin"] = Buffer.from(status.finish()).toString("base64").replace(/=+$/, "");
}

/**
 * Percent-encodes a gRPC message. Printable ASCII other than `%` is kept, and all else becomes UTF-8 bytes in
 * hexadecimal.
 */
function percentEncode(text: string): string {
  if (/^[\x20-\x24\x26-\x7e]*$/.test(text)) return text;
  let out = "";
  for (const byte of Buffer.from(text, "utf8")) {
    out +=
      byte >= 0x20 && byte <= 0x7e && byte !== 0x25
        ? String.fromCharCode(byte)
        : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return out;
}
