// A request's `job_id` can have one of the job's keys in place of its ID, as `idempotency:KEY` or `unique:QUEUE=KEY`. In the
// queue's name, `%` and `=` are written as `%25` and `%3D`. The key is taken literally.

import { quoted, type Refusal, refuse } from "./refusal.js";

export interface JobKey {
  /** The queue of a unique key. It is undefined for an idempotency key. */
  readonly queue: string | undefined;
  readonly key: string;
}

export function isJobKey(text: string): boolean {
  return text.startsWith("idempotency:") || text.startsWith("unique:");
}

export function parseJobKey(text: string): JobKey | Refusal {
  const found = /^(?:idempotency:|unique:([^=]+)=)(.+)$/s.exec(text);
  if (found !== null)
    return { queue: found[1]?.replace(/%(25|3D|3d)/g, (code) => (code === "%25" ? "%" : "=")), key: found[2] };
  const message = `The job reference ${quoted(text)} lacks its key or its queue. Use "idempotency:KEY" or "unique:QUEUE=KEY", with values that are not empty.`;
  return refuse("INVALID_VALUE", message, { field: "job_id" });
}

/** Returns the error for a job that does not exist. For a key, it does not reveal whether another caller could find a job. */
export function jobNotFoundText(idOrKey: string): string {
  if (!isJobKey(idOrKey)) return `job "${idOrKey}" not found`;
  return `No job was found for ${quoted(idOrKey)}. Corvo remembers the key of a finished job only for a limited time, so search for an older job and use its ID.`;
}
