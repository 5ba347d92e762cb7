// Validates one frame of a lifecycle stream and builds its response. Invalid items are removed before the frame reaches
// the log, and their errors are merged into the engine's response at the right positions.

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
  /** The part of the frame that goes into the log, without the rejected items. */
  readonly body: Uint8Array;
  /** The first error of the frame, or an empty string if there is none. */
  error: string;
  /** The hash of `body`, by which the engine recognizes a retry. Only frames with a retry ID have it. */
  readonly requestHash: Uint8Array | undefined;
  readonly waitMs: number;
  /** How many jobs the worker can start at once, if the frame says so. */
  readonly freeSlots: number | undefined;
  /** The lease revision that the worker knows, if the frame only waits for the worker to lose a lease. */
  readonly watchedRevision: number | undefined;
  /** This is true if the client can safely send the frame again, as our SDKs do. */
  readonly hasRetryId: boolean;
  /** The reason why the new jobs were removed from the frame, if they were. */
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

  /** The queue set to fetch from, or its ID. It is an empty string if the frame names its queues. */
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

  /** Returns the frame without its fetch, for a worker that may not fetch. */
  withoutFetch(): Uint8Array {
    const message = fromBinary(LifecycleStreamRequestSchema, this.body);
    message.fetchCount = 0;
    return toBinary(LifecycleStreamRequestSchema, message);
  }

  /**
   * Reports whether a frame that leased no jobs asked for some, and neither acknowledged nor added any. Such a response
   * is delayed, so that the client does not poll in a tight loop. A worker that reports its free slots is exempt,
   * because it waits for jobs in a separate frame.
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
   * Returns the engine's response, if there is one, with the validation results inserted at their positions. It may
   * return `bytes` itself.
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
   * Returns the response for a frame that the replica or the engine rejected as a whole. Nothing was executed and the
   * client sends the frame again, so not even the invalid items get an outcome.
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
 * Merges the items that validation removed, at their original `positions`, with the outcomes and errors of the executed
 * items.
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

/** Returns the position of an error's part in the order in which a frame is processed: acks, fetch, enqueues. */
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
