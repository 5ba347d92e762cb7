// A frame is one request with acknowledgements, a fetch or new jobs. It travels on an open stream where streams work, and
// as a unary call otherwise. Its retry ID makes it take effect once, however often and by whichever way it is sent.
import type { DescMethodUnary, MessageInitShape } from "@bufbuild/protobuf";
import type { Transport } from "@connectrpc/connect";
import type { LifecycleStreamRequestInit } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  type FrameError,
  type LifecycleStreamRequestSchema,
  type LifecycleStreamResponse,
  type LifecycleStreamResponseSchema,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { newRequestId } from "../core/calls.js";
import { afterUnknown, CorvoError, cancelled, toCorvoError } from "../core/errors.js";

export type FrameRequest = LifecycleStreamRequestInit & { requestId: number };

export type FrameResponse = Pick<
  LifecycleStreamResponse,
  | "error"
  | "jobs"
  | "outcomes"
  | "enqueuedJobIds"
  | "enqueueOutcomes"
  | "enqueueErrors"
  | "ackErrors"
  | "fetchError"
  | "frameError"
  | "leaseRevision"
> & { queueSetId?: string };

/** The transports that can carry a frame to the server. */
export interface FrameRoutes {
  readonly transport: Transport;
  /** Returns undefined if the frame was not sent, because no stream is available for it. */
  readonly sendOnStream?: (frame: Frame) => Promise<FrameResponse | undefined> | undefined;
}

/** The server also accepts a single frame as a unary call of its streaming method. */
export const frameMethod = {
  ...WorkerService.method.streamLifecycle,
  methodKind: "unary",
} as unknown as DescMethodUnary<typeof LifecycleStreamRequestSchema, typeof LifecycleStreamResponseSchema>;

/** Asks a follower to forward frames to the leader, like any other call. */
export const frameHeaders = { "x-corvo-proxy-stream": "1" };

let framesMade = 0;

/** A frame of any method, as a stream sees it. */
export class SentFrame<Request> {
  isCancelled = false;
  private onCancel: (() => void) | undefined;
  /** Called if the frame's first try was a call, and has reached the server. */
  onPassed: (() => void) | undefined;

  constructor(
    readonly request: Request,
    /** A proxy can keep a connection alive whose server is gone, so each try has this time limit. */
    readonly timeoutMs: number,
  ) {}

  /**
   * Replaces the function that `cancel` calls. This is a method because V8 allocates a function literal in the old generation
   * if it is assigned directly to a property. The function would then keep the frame's payloads alive until the next full collection.
   */
  whenCancelled(stop: () => void): void {
    this.onCancel = stop;
  }

  /** Stops waiting for the response. The frame may still take effect. */
  cancel(): void {
    this.isCancelled = true;
    this.onCancel?.();
  }
}

export class Frame extends SentFrame<FrameRequest> {
  private wasSent = false;

  constructor(content: LifecycleStreamRequestInit) {
    content.requestId = ++framesMade;
    content.retryId = newRequestId();
    super(content as FrameRequest, content.waitMs ? content.waitMs + 10_000 : 30_000);
  }

  /**
   * Makes one try, and rejects with a `CorvoError` unless the frame was executed. Later tries are unary calls, because a
   * proxy that rejects a frame on an open stream can only reset that stream, without saying why.
   */
  async send({ transport, sendOnStream }: FrameRoutes): Promise<FrameResponse> {
    const isFirst = !this.wasSent;
    this.wasSent = true;
    let response: FrameResponse | undefined;
    try {
      if (isFirst) response = await sendOnStream?.(this);
    } catch (thrown) {
      const error = toCorvoError(thrown);
      if (error.outcomeUnknown) throw error;
      // The error may concern only this stream, for example because its token has expired. It may also have ended the stream
      // after the frame was executed, so a rejection of the next try does not prove that nothing happened.
      return this.send({ transport }).catch((next: CorvoError) => Promise.reject(afterUnknown(next)));
    }
    if (response === undefined || response.error === "NOT_LEADER") response = await this.call(transport);
    if (isFirst) this.onPassed?.();
    if (response.frameError) throw errorOf(response.frameError);
    if (response.error === "NOT_LEADER")
      throw new CorvoError("This node is not the cluster's leader. Try again shortly.", {
        code: "unavailable",
        reason: "NOT_LEADER",
      });
    const { acks, enqueues } = this.request;
    if (response.outcomes.length < (acks?.length ?? 0) || response.enqueueOutcomes.length < (enqueues?.length ?? 0))
      throw new CorvoError("The server's response is incomplete. A proxy may have cut it off.", {
        code: "unavailable",
        reason: "UNAVAILABLE",
      });
    return response;
  }

  private async call(transport: Transport): Promise<FrameResponse> {
    if (this.isCancelled) throw cancelled(undefined);
    const call = new AbortController();
    this.whenCancelled(() => call.abort());
    const request = { ...this.request, requestId: BigInt(this.request.requestId) };
    const message = request as MessageInitShape<typeof LifecycleStreamRequestSchema>;
    try {
      return (await transport.unary(frameMethod, call.signal, this.timeoutMs, frameHeaders, message)).message;
    } catch (thrown) {
      throw toCorvoError(thrown, call.signal);
    }
  }
}

/** Returns the error that a unary call would have rejected with. */
export function errorOf({ message, code, reason, field, retryAfterMs }: FrameError): CorvoError {
  return new CorvoError(message, {
    code,
    reason: reason || code.toUpperCase(),
    field: field || undefined,
    retryAfterMs: retryAfterMs || undefined,
  });
}
