// The server's limits on the size of a request.
import { toBinary } from "@bufbuild/protobuf";
import { type EnqueueRequest, EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { CorvoError } from "../core/errors.js";

/** The server reads at most 16 MiB in one message. */
export const messageBytesMax = 16 * 1024 * 1024;
/** The bytes available for jobs. The rest is reserved for the request ID and for a batch's callback. */
const jobBytesMax = messageBytesMax - 512 * 1024;
const jobsMax = 10_000;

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

/** Throws if jobs do not fit into one request. They are never split, because a failure would then leave some of them stored. */
export function checkJobsFit(jobs: readonly EnqueueRequest[]): void {
  if (jobs.length <= jobsMax && bytesAtMost(jobs) <= jobBytesMax) return;
  const bytes = jobs.reduce((all, job) => all + toBinary(EnqueueRequestSchema, job).length + 5, 0);
  if (jobs.length <= jobsMax && bytes <= jobBytesMax) return;
  if (jobs.length === 1) {
    const message = `job too large: ${bytes} bytes (max ${jobBytesMax})`;
    throw new CorvoError(message, { code: "invalid_argument", reason: "PAYLOAD_TOO_LARGE", field: "payload_json" });
  }
  const message = `The list has ${jobs.length} jobs and ${bytes} bytes, but one call can enqueue at most 10,000 jobs or 15 MiB. Split the jobs over several calls.`;
  throw new CorvoError(message, { code: "invalid_argument", reason: "TOO_LARGE", field: "jobs" });
}

/** Returns an upper bound for the encoded size of a value, much faster than encoding it. */
export function bytesAtMost(value: unknown): number {
  if (typeof value === "string") return 3 * value.length + 6;
  if (typeof value !== "object" || value === null) return 12;
  let bytes = 6;
  for (const item of Array.isArray(value) ? value : Object.values(value)) bytes += bytesAtMost(item);
  return bytes;
}
