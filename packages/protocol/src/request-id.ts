import { hash } from "node:crypto";
import type { DescMessage } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { putRaw, putText, putUint32, Writer } from "@corvo/gen/corvo/fast/runtime.js";

/** Length of a request hash. */
export const requestHashBytes = 16;

/**
 * Hash that tells whether two requests with the same request ID have the same content: the first 16 bytes of the
 * SHA-256 of the request without its own `request_id`, with its fields sorted by number. `request` is validated. IDs of
 * nested items are part of the content; trace contexts are not, because they differ when a request is repeated. Computed before the command is logged, never when it is applied.
 */
export function requestHash(schema: DescMessage, request: Uint8Array): Uint8Array {
  const cleared =
    schema.fields.find((field) => field.number === requestIdField && field.fieldKind === "scalar")?.number ?? 0;
  scratch.reset();
  putText(scratch, 0, schema.typeName); // the same bytes in another message type are a different request
  const jobs = schema.fields.find(({ message }) => message?.field.traceparent !== undefined)?.number;
  for (const { no, start, end } of inOrder(split(request)))
    if (no === jobs) putJobs(request.subarray(start, end));
    else if (no !== cleared && no !== traceparentField) putRaw(scratch, request, start, end);
  return hash("sha256", scratch.view(), "buffer").subarray(0, requestHashBytes);
}

/** Writes each job of a list without its trace context, and then its length. */
function putJobs(list: Uint8Array): void {
  const reader = new BinaryReader(list);
  while (reader.pos < reader.len) {
    reader.tag();
    const job = reader.bytes();
    const from = scratch.pos;
    for (const { no, start, end } of split(job)) if (no !== traceparentField) putRaw(scratch, job, start, end);
    putUint32(scratch, 0, scratch.pos - from);
  }
}

/**
 * Starts the request IDs that nodes give to calls which they hand on. These are needed for seconds, and there are many, so they must not push
 * out those of clients.
 */
export const nodeRequestIdPrefix = "corvo-node-";

/** `request_id`, or `retry_id` in messages where `request_id` is a different field. */
const requestIdField = 110;
const traceparentField = 128;

const scratch = new Writer();

interface Piece {
  no: number;
  start: number;
  end: number;
}

function inOrder(pieces: Piece[]): Piece[] {
  for (let i = 1; i < pieces.length; i++)
    if (pieces[i].no < pieces[i - 1].no) return pieces.sort((a, b) => a.no - b.no);
  return pieces;
}

/**
 * The fields of a valid message with their tags. Consecutive fields with the same number are one piece. Validation
 * rejects groups.
 */
function split(bytes: Uint8Array): Piece[] {
  const pieces: Piece[] = [];
  let pos = 0;
  const varint = () => {
    let value = 0;
    for (let shift = 0; ; shift += 7) {
      const b = bytes[pos++];
      if (shift < 32) value |= (b & 127) << shift;
      if (b < 128) return value >>> 0;
    }
  };
  while (pos < bytes.length) {
    const start = pos;
    const tag = varint();
    if ((tag & 7) === 0) varint();
    else if ((tag & 7) === 2) {
      const n = varint();
      pos += n;
    } else pos += (tag & 7) === 1 ? 8 : 4;
    const last = pieces.at(-1);
    if (last !== undefined && last.no === tag >>> 3) last.end = pos;
    else pieces.push({ no: tag >>> 3, start, end: pos });
  }
  return pieces;
}
