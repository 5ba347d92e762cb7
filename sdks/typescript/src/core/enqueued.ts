// What a producer gets for a job that it has enqueued. An error can carry these results too.

/** The ID of a job. It is a plain string that remembers the type of the job's result, for `finished` and `job`. */
export type JobId<Result = unknown> = string & { readonly resultType?: Result };

/** The result of enqueuing a job. */
export interface Enqueued<Result = unknown> {
  /** The job's ID. Pass it to `client.finished` to wait for the result. */
  id: JobId<Result>;
  /**
   * Whether the job can run now (`pending`), runs later (`scheduled`), already existed (`duplicate`), or was merged
   * into the latest job of its sequence (`merged`).
   */
  status: "pending" | "scheduled" | "duplicate" | "merged";
  /**
   * True if another job already has the same unique key or idempotency key. No job was created, and `id` is the
   * existing job's ID.
   */
  duplicate: boolean;
  /**
   * True if the sequence mode `replace` or `collect` has put the payload into the sequence's latest job. No job was
   * created, and `id` is that job's ID.
   */
  merged: boolean;
}
