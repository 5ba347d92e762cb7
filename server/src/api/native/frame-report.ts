// Validates one request message (a frame) on a `StreamLifecycle` stream, and builds its response. Invalid acks and jobs
// are removed before the request is written to the Raft log. Their errors are later merged with the results of the
// valid items, so that the response lists everything in the order of the request.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { putRaw, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { LifecycleStreamResponseReader, LifecycleStreamResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  AckOutcome,
  EnqueueOutcome,
  type FrameError,
  FrameErrorSchema,
  LifecycleStreamRequestSchema,
  type LifecycleStreamResponse,
  LifecycleStreamResponseSchema,
  type QueueSet,
  QueueSetSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  type FrameCheck,
  type FrameFaults,
  limits,
  type Refusal,
  requestHash,
  type ValidationOptions,
} from "@corvo/protocol";

const reader = new LifecycleStreamResponseReader();

/**
 * Validates one request message (a frame) of a `StreamLifecycle` stream. After the frame has been executed, this class
 * builds the response by combining the validation errors with the engine's results.
 */
export class FrameReport {
  /** The error that explains why the whole request message is invalid, or undefined if it is valid. */
  readonly refusal: Refusal | undefined;
  /**
   * The encoded request message, as it will be written to the Raft log. Any rejected acknowledgements and rejected new
   * jobs have been removed from it.
   */
  readonly body: Uint8Array;
  /** The message of the first error found in this request, or an empty string if there is no error. */
  private readonly error: string;
  /** Whether the request was invalid in part, or was rejected for another reason than the server's load. */
  isClientAtFault: boolean;
  /**
   * A hash of `body`, which lets the engine recognize a retry of the same request. It is undefined if the client did
   * not set `retry_id`.
   */
  readonly requestHash: Uint8Array | undefined;
  readonly waitMs: number;
  /**
   * The number of jobs that the worker could start immediately, or undefined if the worker did not send this number.
   */
  readonly freeSlots: number | undefined;
  /**
   * Set if the request is a long poll that waits until the worker loses a job's lease, for example because the job was
   * cancelled. The value is the last `lease_revision` that the worker has seen, a number that changes with each lost
   * lease.
   */
  readonly watchedRevision: number | undefined;
  /**
   * This is true if the client has set `retry_id`, which lets it resend the request without the request being executed
   * twice. Corvo's SDKs set this field.
   */
  readonly hasRetryId: boolean;
  /**
   * If the server rejected all new jobs in this request, for example because of a rate limit, this is the error.
   * Otherwise, it is undefined.
   */
  readonly jobsRejected: Refusal | undefined;
  private readonly faults: FrameFaults | undefined;
  readonly fetchOnly: boolean;
  readonly hasWork: boolean;
  private readonly requestIdHi: number;
  private readonly requestIdLo: number;
  private readonly rejectedAcks: readonly number[];
  private readonly rejectedEnqueues: readonly number[];
  readonly fetches: boolean;
  private readonly enqueues: number;
  private readonly rejectedJobs: number;

  constructor(
    private readonly check: FrameCheck,
    request: Uint8Array,
    options: ValidationOptions,
    /**
     * Returns an error if the new jobs in an otherwise valid request must be rejected, for example because of a rate
     * limit.
     */
    rejectsJobs: (frame: Uint8Array, jobs: number) => Refusal | undefined,
  ) {
    this.refusal = check.check(request, options);
    this.rejectedAcks = check.rejectedAcks;
    this.rejectedEnqueues = check.rejectedEnqueues;
    this.error = check.error;
    this.faults = check.faults;
    this.body = check.bytes;
    const jobs = this.refusal ? 0 : check.frame.enqueuesCount;
    this.jobsRejected = jobs > 0 ? rejectsJobs(check.bytes, jobs) : undefined;
    this.rejectedJobs = this.jobsRejected ? jobs : 0;
    if (this.jobsRejected) {
      this.error ||= `enqueue: ${this.jobsRejected.message}`;
      this.body = withoutEnqueues(check.bytes);
      check.check(this.body, options);
    }
    this.isClientAtFault = this.error !== "";
    const frame = check.frame;
    this.requestIdHi = frame.requestIdHi;
    this.requestIdLo = frame.requestIdLo;
    this.hasRetryId = frame.retryIdEnd > frame.retryIdStart;
    this.freeSlots = frame.hasFreeSlots ? frame.freeSlots : undefined;
    this.requestHash = this.hasRetryId ? requestHash(LifecycleStreamRequestSchema, this.body) : undefined;
    this.waitMs = frame.waitMs;
    this.watchedRevision = frame.hasWatchLeases ? frame.watchLeases : undefined;
    this.fetches = frame.fetchCount > 0;
    this.enqueues = frame.enqueuesCount;
    const writes = frame.acksCount > 0 || frame.enqueuesCount > 0 || frame.cancelFetchEnd > frame.cancelFetchStart;
    this.fetchOnly = this.fetches && !writes;
    this.hasWork = this.fetches || writes;
  }

  /** The ID that the client gave this request message, so that it can match the response to the request. */
  get requestId(): bigint {
    return (BigInt(this.requestIdHi) << 32n) | BigInt(this.requestIdLo);
  }

  /** Reports whether any of the new jobs in this request depends on other jobs. */
  get dependsOn(): boolean {
    return this.check.dependsOn;
  }

  /** Reports whether any new job in this request failed validation and was removed. */
  get hasInvalidJobs(): boolean {
    return this.rejectedEnqueues.length > 0;
  }

  /** Reports whether this request enqueues at least one job. */
  get adds(): boolean {
    return this.enqueues > 0;
  }

  /** The names of the queues from which this request fetches jobs. */
  get queues(): string[] {
    const { frame } = this.check;
    const names: string[] = [];
    for (let i = 0; i < frame.queuesCount; i++) names.push(this.text(frame.queuesStart[i], frame.queuesEnd[i]));
    return names;
  }

  /**
   * The queue set (a list of queue names and patterns) from which this request fetches jobs. The value is the set
   * itself, or a string if the request refers to the set by ID. It is an empty string if the request lists plain queue
   * names instead.
   */
  get queueSet(): QueueSet | string {
    const { frame } = this.check;
    if (frame.queuesCount > 0) return "";
    if (!frame.hasQueueSet) return this.text(frame.queueSetIdStart, frame.queueSetIdEnd);
    return fromBinary(QueueSetSchema, frame.buf.subarray(frame.queueSetStart, frame.queueSetEnd));
  }

  /** The ID of the worker that sent this request. */
  get workerId(): string {
    const { frame } = this.check;
    return this.text(frame.workerIdStart, frame.workerIdEnd);
  }

  get hostname(): string {
    const { frame } = this.check;
    return this.text(frame.hostnameStart, frame.hostnameEnd);
  }

  private text(start: number, end: number): string {
    const { buf } = this.check.frame;
    return (Buffer.isBuffer(buf) ? buf : Buffer.from(buf.buffer, buf.byteOffset, buf.length)).toString(
      "utf8",
      start,
      end,
    );
  }

  /**
   * Returns the encoded request with `fetchCount` set to 0, so that it leases no jobs. This is used when an operator
   * has told the worker to stop fetching.
   */
  withoutFetch(): Uint8Array {
    const message = fromBinary(LifecycleStreamRequestSchema, this.body);
    message.fetchCount = 0;
    return toBinary(LifecycleStreamRequestSchema, message);
  }

  /**
   * Reports whether the response should be delayed, so that an idle client does not poll in a tight loop. That applies
   * to a request that tried to fetch jobs and neither acknowledged nor enqueued any. A request that sets `free_slots`
   * is never delayed, because such a worker waits for jobs in a separate long poll. Call this only if the fetch found
   * no jobs.
   */
  isIdle(response: Uint8Array): boolean {
    return (
      this.fetches &&
      this.freeSlots === undefined &&
      this.enqueues === 0 &&
      reader.read(response, 0, response.length).acked === 0
    );
  }

  /**
   * Builds the response for the client by adding the validation errors to `bytes`, which is the engine's response.
   * `bytes` is undefined if the engine returned nothing. If there are no validation errors, `bytes` is returned as it
   * is.
   */
  response(bytes: Uint8Array | undefined): Uint8Array {
    const plain = this.error === "" && this.rejectedAcks.length === 0 && this.rejectedEnqueues.length === 0;
    if (bytes && plain) return bytes;
    const message = bytes
      ? fromBinary(LifecycleStreamResponseSchema, bytes)
      : create(LifecycleStreamResponseSchema, { requestId: this.requestId });
    const validationError = this.error;
    const engineError = message.error;
    if (this.jobsRejected) {
      message.enqueueOutcomes = Array(this.rejectedJobs).fill(EnqueueOutcome.REFUSED);
      message.enqueueErrors = Array(this.rejectedJobs).fill(frameError(this.jobsRejected));
    }
    const { ack = [], fetch = [], enqueue = [] } = this.faults ?? {};
    [message.outcomes, message.ackErrors] = withInvalid(
      message.outcomes,
      message.ackErrors,
      AckOutcome.REFUSED,
      this.rejectedAcks,
      ack,
    );
    [message.enqueueOutcomes, message.enqueueErrors] = withInvalid(
      message.enqueueOutcomes,
      message.enqueueErrors,
      EnqueueOutcome.REFUSED,
      this.rejectedEnqueues,
      enqueue,
    );
    if (fetch.length > 0) message.fetchError = frameError(fetch[0]);
    const isValidationFirst = this.isFirstErrorOurs(message);
    message.error = engineError === "" || (validationError !== "" && isValidationFirst) ? validationError : engineError;
    return toBinary(LifecycleStreamResponseSchema, message);
  }

  /** Whether validation caused the first error in a merged response. Acks come first, then the fetch, then new jobs. */
  private isFirstErrorOurs({ outcomes, fetchError, enqueueOutcomes }: LifecycleStreamResponse): boolean {
    const ack = outcomes.findIndex((one) => one === AckOutcome.REFUSED || one === AckOutcome.BUDGET_EXCEEDED);
    if (ack >= 0) return ack === this.rejectedAcks[0];
    if (fetchError !== undefined) return (this.faults?.fetch.length ?? 0) > 0;
    return enqueueOutcomes.indexOf(EnqueueOutcome.REFUSED) === this.rejectedEnqueues[0];
  }

  /**
   * Builds the response for a request that was rejected as a whole. Nothing was executed and the client will resend the
   * entire request, so the response has a single error and no results for individual acknowledgements or jobs.
   */
  rejectionResponse(refusal: Refusal): Uint8Array {
    const what = this.fetches ? "fetch" : this.enqueues + this.rejectedJobs > 0 ? "enqueue" : "ack";
    const isOverloaded = refusal.reason === "OVERLOADED";
    this.isClientAtFault = !isOverloaded;
    const error = `${isOverloaded ? "OVERLOADED: " : ""}${what}: ${refusal.message}`;
    const { requestId } = this;
    const response = create(LifecycleStreamResponseSchema, { requestId, error, frameError: frameError(refusal) });
    return toBinary(LifecycleStreamResponseSchema, response);
  }
}

function frameError({ code, message, reason, field, retryAfterMs }: Refusal): FrameError {
  return create(FrameErrorSchema, { code, message, reason, field, retryAfterMs });
}

/**
 * Returns the outcomes and errors of all items in request order, by merging the executed items with the items that
 * failed validation. `positions` holds the indexes that the invalid items had in the request.
 */
function withInvalid<Outcome>(
  executed: Outcome[],
  executedErrors: FrameError[],
  rejected: Outcome,
  positions: readonly number[],
  faults: readonly Refusal[],
): [Outcome[], FrameError[]] {
  const outcomes: Outcome[] = [];
  const errors: FrameError[] = [];
  for (let at = 0, invalid = 0, failed = 0; at < executed.length + positions.length; at++) {
    if (positions[invalid] === at) {
      outcomes.push(rejected);
      // The number of errors is limited, so that an oversized request cannot cause an even larger response.
      if (invalid < limits.itemsMax) errors.push(frameError(faults[invalid] ?? faults[0]));
      invalid++;
    } else {
      outcomes.push(executed[at - invalid]);
      if (outcomes[at] === rejected) errors.push(executedErrors[failed++]);
    }
  }
  return [outcomes, errors];
}

export function withoutQueueSet(frame: Uint8Array): Uint8Array {
  return toBinary(LifecycleStreamRequestSchema, {
    ...fromBinary(LifecycleStreamRequestSchema, frame),
    queueSet: undefined,
  });
}

export function withQueueSetId(response: Uint8Array, id: string): Uint8Array {
  const w = new Writer(response.length + 128);
  putRaw(w, response, 0, response.length);
  putText(w, LifecycleStreamResponseTag.queueSetId, id);
  return w.view();
}

function withoutEnqueues(bytes: Uint8Array): Uint8Array {
  const message = fromBinary(LifecycleStreamRequestSchema, bytes);
  message.enqueues = [];
  return toBinary(LifecycleStreamRequestSchema, message);
}
