// Identifies a job by its ID or by one of its keys. The server resolves a key in the request that acts on the job.

import type { JobId } from "../core/enqueued.js";
import { CorvoError } from "../core/errors.js";
import { checkOptions } from "../core/option-names.js";
import { checkedText } from "./conversions.js";

/**
 * A job's ID, or a key that it was enqueued with. A key refers to the job that holds it, or else to the job that held it
 * last. `queue` is the name or the definition that you passed to `enqueue`.
 */
export type JobRef<Result = unknown> =
  | JobId<Result>
  | { idempotencyKey: string; queue?: never; uniqueKey?: never }
  | { queue: string | { readonly queue: string }; uniqueKey: string; idempotencyKey?: never };

/** Returns the text for a request's `job_id`. */
export function jobRefText(job: JobRef): string {
  if (typeof job !== "object" || job === null) return checkedId(job);
  if (job.idempotencyKey !== undefined) {
    checkOptions("a reference by idempotency key", job, { idempotencyKey: true });
    return `idempotency:${checkedText(job.idempotencyKey, "idempotencyKey")}`;
  }
  if (job.uniqueKey === undefined)
    throw new TypeError("Identify the job by its ID, by { idempotencyKey }, or by { queue, uniqueKey }.");
  checkOptions("a reference by unique key", job, { queue: true, uniqueKey: true });
  const queue = checkedText(typeof job.queue === "object" ? job.queue?.queue : job.queue, "queue");
  return `unique:${queue.replace(/[%=]/g, encodeURIComponent)}=${checkedText(job.uniqueKey, "uniqueKey")}`;
}

/** Reverses `jobRefText`. */
export function parseJobRef(text: string): JobRef {
  if (text.startsWith("idempotency:")) return { idempotencyKey: text.slice("idempotency:".length) };
  const unique = /^unique:([^=]*)=(.*)$/s.exec(text);
  return unique ? { queue: decodeURIComponent(unique[1]), uniqueKey: unique[2] } : text;
}

/** An ID often comes from an application's user, who must not reach other jobs by guessing their keys. */
function checkedId(id: string): string {
  if (!/^(idempotency|unique):/.test(checkedText(id, "jobId"))) return id;
  const message = `No job has the ID "${id}". To find a job by its key, pass { idempotencyKey } or { queue, uniqueKey }.`;
  throw new CorvoError(message, { code: "not_found", reason: "NOT_FOUND" });
}
