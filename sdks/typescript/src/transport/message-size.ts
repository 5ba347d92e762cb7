// The server's limits on the size of a request, and the splitting of long lists so that each request fits.
import { toBinary } from "@bufbuild/protobuf";
import { type EnqueueRequest, EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { CorvoError } from "../core/errors.js";

/** The server reads at most 16 MiB in one message. */
export const messageBytesMax = 16 * 1024 * 1024;
/** The bytes available for jobs. The rest is reserved for the request ID and for a batch's callback or ID. */
const jobBytesMax = messageBytesMax - 512 * 1024;
const jobsMax = 10_000;
/** The longest payload, unless the server runs with another `--max-payload-size`. */
const payloadBytesDefault = 256 * 1024;

/** Splits a list where the next item would be one too many, or too large. An item that is too large by itself gets a part of its own. */
export function split<T>(items: readonly T[], sizes: readonly number[], countMax: number, bytesMax: number): T[][] {
  const parts: T[][] = [[]];
  let bytes = 0;
  for (const [i, item] of items.entries()) {
    const part = parts[parts.length - 1];
    if (part.length > 0 && (part.length === countMax || bytes + sizes[i] > bytesMax)) {
      parts.push([item]);
      bytes = 0;
    } else part.push(item);
    bytes += sizes[i];
  }
  return parts;
}

/**
 * Splits jobs into as few messages as possible. Rejects with the reason `PAYLOAD_TOO_LARGE` when one of them is too large for the server:
 * then nothing has been sent. `payloadBytesMax` asks the server for its limit, 0 for none; it is called only when that can matter.
 */
export async function jobMessages(
  jobs: readonly EnqueueRequest[],
  payloadBytesMax: () => Promise<number>,
): Promise<EnqueueRequest[][]> {
  const atMost = jobs.map(bytesAtMost);
  if (jobs.length <= jobsMax && atMost.every((bytes) => bytes <= payloadBytesDefault) && sum(atMost) <= jobBytesMax)
    return [[...jobs]];
  const sizes = jobs.map((job) => toBinary(EnqueueRequestSchema, job).length + 5);
  rejectLarger("job", sizes, jobBytesMax);
  const parts = split(jobs, sizes, jobsMax, jobBytesMax);
  const payloads = jobs.map((job) => new TextEncoder().encode(job.payloadJson).length);
  if (parts.length > 1 || payloads.some((bytes) => bytes > payloadBytesDefault)) {
    rejectLarger("payload", payloads, (await payloadBytesMax()) || Number.POSITIVE_INFINITY);
  }
  return parts;
}

/** Throws the same error that the server would return. */
function rejectLarger(what: string, sizes: readonly number[], max: number): void {
  const i = sizes.findIndex((bytes) => bytes > max);
  if (i === -1) return;
  const text = `${what} too large: ${sizes[i]} bytes (max ${max})`;
  const [message, field] =
    sizes.length === 1 ? [text, "payload_json"] : [`jobs[${i}]: ${text}`, `jobs[${i}].payload_json`];
  throw new CorvoError(message, { code: "invalid_argument", reason: "PAYLOAD_TOO_LARGE", field });
}

/** Returns an upper bound for the encoded size of a value, much faster than encoding it. */
export function bytesAtMost(value: unknown): number {
  if (typeof value === "string") return 3 * value.length + 6;
  if (typeof value !== "object" || value === null) return 12;
  let bytes = 6;
  for (const name in value) bytes += bytesAtMost((value as Record<string, unknown>)[name]);
  return bytes;
}

function sum(sizes: readonly number[]): number {
  return sizes.reduce((all, bytes) => all + bytes, 0);
}
