// Validates one frame (a request message on a `StreamLifecycle` stream) and builds its response. Invalid acks and jobs
// are removed before the frame is written to the Raft log. Their errors are then inserted into the engine's response,
// so that the results are in the same order as the request's items.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { putRaw, putText, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { LifecycleStreamResponseReader, LifecycleStreamResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  AckOutcome,
  EnqueueOutcome,
  type FrameError,
  FrameErrorSchema,
  LifecycleStreamRequestSchema,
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

/** Validates a frame, and builds its response from the validation errors and the engine's results. */
export class FrameReport {
  /** The error if the bytes are not a valid frame. */
  readonly refusal: Refusal | undefined;
  /**
   * The encoded frame that is written to the Raft log. Acks and new jobs that were rejected have been removed from it.
   */
  readonly body: Uint8Array;
  /** The first error of the frame, or an empty string if there is none. */
  error: string;
  /**
   * The hash of `body`, which the engine uses to recognize a retried frame. It is undefined if the frame has no retry
   * ID.
   */
  readonly requestHash: Uint8Array | undefined;
  readonly waitMs: number;
  /** The number of jobs that the worker could start immediately, or undefined if the frame does not report it. */
  readonly freeSlots: number | undefined;
  /**
   * This is set if the frame is a long poll that waits until the worker loses a lease. The value is the last revision
   * of its leases that the worker has seen.
   */
  readonly watchedRevision: number | undefined;
  /**
   * This is true if the frame has a retry ID, which lets the client resend the frame without executing it twice. Our
   * SDKs set a retry ID.
   */
  readonly hasRetryId: boolean;
  /**
   * The error, such as a rate limit, for which all new jobs were removed from the frame. It is undefined if the frame
   * was allowed to enqueue jobs.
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
    /** Returns the reason why the new jobs of a valid frame must be rejected, if there is one. */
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

  /** The ID that identifies the frame within its stream. */
  get requestId(): bigint {
    return (BigInt(this.requestIdHi) << 32n) | BigInt(this.requestIdLo);
  }

  /** Reports whether any of the frame's new jobs depends on other jobs. */
  get dependsOn(): boolean {
    return this.check.dependsOn;
  }

  /** Reports whether validation has removed a new job from the frame. */
  get hasInvalidJobs(): boolean {
    return this.rejectedEnqueues.length > 0;
  }

  /** Reports whether the frame adds jobs. */
  get adds(): boolean {
    return this.enqueues > 0;
  }

  /** The names of the queues that the frame fetches from. */
  get queues(): string[] {
    const { frame } = this.check;
    const names: string[] = [];
    for (let i = 0; i < frame.queuesCount; i++) names.push(this.text(frame.queuesStart[i], frame.queuesEnd[i]));
    return names;
  }

  /**
   * The queue set (a list of queue names and patterns) that the frame fetches from. The frame can contain either the
   * set itself or its ID. The value is an empty string if the frame lists its queues directly.
   */
  get queueSet(): QueueSet | string {
    const { frame } = this.check;
    if (frame.queuesCount > 0) return "";
    if (!frame.hasQueueSet) return this.text(frame.queueSetIdStart, frame.queueSetIdEnd);
    return fromBinary(QueueSetSchema, frame.buf.subarray(frame.queueSetStart, frame.queueSetEnd));
  }

  /** The ID of the worker that sent the frame. */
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
   * Returns the encoded frame with `fetchCount` set to 0, so that it leases no jobs. This is used when an operator has
   * told the worker to stop fetching.
   */
  withoutFetch(): Uint8Array {
    const message = fromBinary(LifecycleStreamRequestSchema, this.body);
    message.fetchCount = 0;
    return toBinary(LifecycleStreamRequestSchema, message);
  }

  /**
   * Reports whether the frame tried to fetch jobs but neither acknowledged nor enqueued any. Call this only if no jobs
   * were leased. The server delays its response to such an idle frame, so that the client does not poll in a tight
   * loop. A worker that reports `freeSlots` is never considered idle, because it waits for jobs in a separate frame.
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
   * Builds the frame's response by inserting the validation errors into `bytes`, the engine's response. `bytes` is
   * undefined if the engine returned nothing. If there are no validation errors, `bytes` is returned without a copy.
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
    const isValidationFirst =
      partOf(validationError) === partOf(engineError)
        ? this.rejectedEnqueues[0] === message.enqueueOutcomes.indexOf(EnqueueOutcome.REFUSED)
        : partOf(validationError) < partOf(engineError);
    message.error = engineError === "" || (validationError !== "" && isValidationFirst) ? validationError : engineError;
    return toBinary(LifecycleStreamResponseSchema, message);
  }

  /**
   * Returns the response for a frame that was rejected as a whole. Nothing was executed, and the client will resend the
   * entire frame, so the response has no results for individual acks or jobs, not even for the invalid ones.
   */
  rejectionResponse(refusal: Refusal): Uint8Array {
    const what = this.fetches ? "fetch" : this.enqueues + this.rejectedJobs > 0 ? "enqueue" : "ack";
    this.error = `${refusal.reason === "OVERLOADED" ? "OVERLOADED: " : ""}${what}: ${refusal.message}`;
    const { requestId, error } = this;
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

/**
 * Returns the stage of frame processing that an error message comes from: 0 for acks, 1 for the fetch, 2 for enqueues,
 * or -1 if the message names no stage.
 */
function partOf(error: string): number {
  return ["ack", "fetch", "enqueue"].indexOf(/^(?:OVERLOADED: )?(\w+):/.exec(error)?.[1] ?? "");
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
