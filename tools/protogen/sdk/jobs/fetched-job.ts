// The members of the job that a handler receives, in all three SDKs. An option with `for_handlers` needs no entry here.
//
// A member either converts a `field` of `FetchBatchJob`, or has an expression for each language that offers it. In a
// comment, NONE stands for what the language has in place of a missing value.

import type { Member } from "./types.ts";

export const fetchedJobMembers: (Omit<Member, "value"> & { field?: string })[] = [
  { name: "id", field: "job_id", doc: "The job's ID." },
  { name: "queue", field: "queue", doc: "The name of the job's queue." },
  {
    name: "stable_key",
    doc: "The key to send to other systems as an idempotency key. It is the same in every attempt and, unlike the ID, also when Corvo creates the job again after a restore.",
    ts: ["string", "job.stableKey || job.jobId"],
    go: ["string", "cmp.Or(job.StableKey, job.JobId)"],
    py: ["str", "job.stable_key or job.job_id"],
  },
  {
    name: "payload",
    doc: "The job's input, which is decoded on first use.",
    ts: ["Payload", 'parseExactly(this.payloadJson || "{}", "payload") as Payload', "cached"],
    py: ["In", 'self._read(job.payload_json or "{}")', "cached"],
  },
  { name: "payload_json", doc: "The payload as it was sent.", ts: ["string", "job.payloadJson"] },
  {
    name: "raw_payload",
    doc: "The payload as it was sent.",
    go: ["json.RawMessage", "convert.RawJSON(job.PayloadJson)"],
  },
  {
    name: "attempt",
    field: "attempt",
    doc: "The number of this attempt, starting at 1. It can exceed the maximum, because each durable step has its own attempts, and an outage behind a circuit breaker uses none.",
  },
  { name: "max_attempts", field: "max_retries", doc: "How many attempts the job has in total." },
  {
    name: "attempts_left",
    doc: "How many more attempts the job had when it was fetched. The count starts again whenever a step finishes.",
    ts: ["number", "Math.max(0, job.maxRetries - job.attempt + job.attemptsBefore)"],
    go: ["int", "int(max(0, job.MaxRetries-job.Attempt+job.AttemptsBefore))"],
    py: ["int", "max(0, job.max_retries - job.attempt + job.attempts_before)"],
  },
  {
    name: "releases",
    field: "releases",
    doc: "How many times the job has been snoozed or released. These do not count as attempts.",
  },
  {
    name: "fence",
    field: "fence",
    doc: "The fencing token, a number that increases with every delivery. Store it with your own writes and reject smaller tokens, so that a stalled worker cannot overwrite a newer result: `UPDATE ... WHERE id = $1 AND fence < $2`.",
  },
  {
    name: "lease_seconds",
    field: "lease_duration",
    doc: "How long the job stays reserved for this worker without a heartbeat, in seconds.",
    py: ["int", "job.lease_duration"],
  },
  {
    name: "last_checkpoint",
    doc: "The latest checkpoint from an earlier attempt or iteration, or NONE if there is none.",
    ts: ["unknown", 'this.checkpointJson ? parseExactly(this.checkpointJson, "checkpoint") : undefined', "cached"],
    py: ["Any", "convert.parsed(job.checkpoint_json)"],
  },
  { name: "checkpoint_json", doc: "The JSON text of `lastCheckpoint`.", ts: ["string", "job.checkpointJson"] },
  {
    name: "tags",
    doc: "The tags that the job was enqueued with.",
    ts: ["Record<string, unknown>", "convert.parseJson(this.tagsJson, {}) as Record<string, unknown>", "cached"],
    py: ["dict[str, Any]", "convert.parsed(job.tags_json, {})"],
  },
  { name: "tags_json", doc: "The JSON text of `tags`.", ts: ["string", "job.tagsJson"] },
  {
    name: "agent",
    field: "agent",
    doc: "The iteration, cost and limits of an agent job. For other jobs it is NONE, until they ask for another iteration or are held by their handler.",
  },
  { name: "flow", field: "flow", doc: "The job's limits, group and sequence, or NONE if it has none of them." },
  {
    name: "time_limit_ms",
    field: "time_limit_ms",
    doc: "How long this attempt may run, in milliseconds, or NONE if the job has no time limit.",
    ts: ["number", "job.timeLimitMs ? Number(job.timeLimitMs) : 0"],
    py: ["float | None", "job.time_limit_ms / 1000 or None"],
  },
  { name: "revision_note", field: "revision_note", doc: "The note from the person who revised the job, or NONE." },
  {
    name: "traceparent",
    field: "traceparent",
    doc: "The producer's W3C trace context, or NONE. The worker continues the trace if OpenTelemetry is set up.",
  },
  { name: "tracestate", field: "tracestate", doc: "The W3C `tracestate` that belongs to the trace context, or NONE." },
  {
    name: "idempotency_key",
    field: "idempotency_key",
    doc: "The idempotency key that the job was enqueued with, or NONE.",
  },
  { name: "unique_key", field: "unique_key", doc: "The unique key that the job was enqueued with, or NONE." },
  {
    name: "batch",
    field: "batch",
    doc: "The batch that the job belongs to, or NONE. A batch's callback gets that batch, with its counts.",
  },
  {
    name: "enqueued_at",
    doc: "When the job was enqueued, by the server's clock.",
    ts: ["Date", "convert.timeInId(this.id)", "getter"],
    go: ["time.Time", "convert.TimeInID(job.JobId)"],
    py: ["datetime", "convert.time_in_id(job.job_id)"],
  },
  {
    name: "due_at",
    doc: "The time for which the job was first planned: its scheduled run, the end of its delay, or else the time at which it was enqueued. It stays the same when the job is late, is retried or wakes up.",
    ts: ["Date", "this.#job.dueMs ? new Date(Number(this.#job.dueMs)) : this.enqueuedAt", "getter"],
    go: ["time.Time", "convert.UnixMilliOr(job.DueMs, d.EnqueuedAt)"],
    py: ["datetime", "datetime.fromtimestamp(job.due_ms / 1000, UTC) if job.due_ms else self.enqueued_at"],
  },
  {
    name: "undoing",
    field: "undoing",
    doc: "The step that this job reverses, with its key and result. It is NONE unless this is an undo job.",
  },
  {
    name: "steps_cursor",
    doc: "@internal Identifies the state of the job's steps. It is empty if the job has none.",
    ts: ["string", "job.stepsCursor"],
  },
  {
    name: "may_have_run",
    doc: "@internal Whether a handler may have run for this job before.",
    ts: ["boolean", 'job.attempt > 1 || job.releases > 0 || job.retried || job.stepsCursor !== ""'],
  },
  {
    name: "_start_now",
    doc: "Whether the job must not wait for a free slot, because it has limits, a group or a time limit.",
    py: ["bool", "job.start_now"],
  },
];
