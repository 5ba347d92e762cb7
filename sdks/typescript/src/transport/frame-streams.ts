// Sends frames on open HTTP/2 streams, which costs both ends much less than a request for each frame. This code runs for
// every frame, so it writes the Connect protocol directly and uses the generated fast codec.

import type { ClientHttp2Stream } from "node:http2";
import { type DescMethod, fromBinary } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import { contentTypeStreamProto, endStreamFromJson } from "@connectrpc/connect/protocol-connect";
import { textAt, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { decodeFetchBatchJob } from "@corvo/gen/corvo/v1/decoders.js";
import { encodeLifecycleStreamRequest, LifecycleStreamResponseReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { LifecycleStreamResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { ProbeSchedule } from "../core/retry.js";
import type { Endpoint } from "./endpoint.js";
import { Frame, type FrameRequest, type FrameResponse, frameHeaders, frameMethod, type SentFrame } from "./frames.js";
import { cancelStream, type Http2Connection } from "./http2-connection.js";
import { unavailable } from "./sockets.js";
import type { Identity } from "./transport-options.js";

/** By default nginx limits a request to 1 MiB, and all frames of a stream count as one request. */
const streamBytesMax = 1000 * 1000;
/** Every proxy is assumed to accept a call of this size. */
const smallCallBytes = 4096;
/** A new stream costs no round trip, so an idle one is ended long before a proxy's read timeout. */
const idleSeconds = 5;
/** A proxy that buffers requests never passes the probe on. */
const probeSeconds = 5;
/** A flag byte and a length precede each message. */
const prefixBytes = 5;

/** The error of a stream whose path the server does not know, for example because it has an older version. */
export const missingMethod = new ConnectError(
  "cannot open a streaming connection: the response has the HTTP status 404. Check the server's URL and any proxy in between.",
  Code.Unavailable,
);

/** What the streams need to know about the method whose frames they carry. */
export interface FrameKind<Request, Response> {
  readonly method: DescMethod;
  readonly headers: Record<string, string>;
  /** Returns a frame that does nothing. */
  emptyFrame(): SentFrame<Request>;
  write(writer: Writer, request: Request): void;
  /** Returns undefined if the response belongs to another frame. An earlier one that comes twice must not pass for this one. */
  read(bytes: Buffer, start: number, end: number, request: Request): Response | undefined;
  /** Whether the server ends the stream after this response. */
  isLast(response: Response): boolean;
}

/** The streams of one method to one server. Each carries one frame at a time, so that a long poll delays no other frame. */
export class FrameStreams<Request, Response> {
  private readonly streams = new Set<FrameStream<Request, Response>>();
  /** The connection on which an empty frame was answered, with the headers that were accepted there. */
  private proven: { connection: Http2Connection; headers: Record<string, string> } | undefined;
  /**
   * The size of the largest frame that has passed as a call. A larger one takes no stream: if that stream broke and a proxy
   * rejected the retry as too large, the frame's outcome would stay unknown.
   */
  private passedBytes = smallCallBytes;
  private isProbing = false;
  private readonly probes = new ProbeSchedule();

  constructor(
    private readonly kind: FrameKind<Request, Response>,
    private readonly endpoint: Endpoint,
    private readonly baseUrl: string,
    private readonly identity: Identity,
    /** Called after each frame with the response headers of its stream, so that it counts like a request of its own. */
    private readonly onHeaders: (headers: Record<string, unknown>) => void,
  ) {}

  /** Returns undefined if streams are not known to work, or if the frame is too large for one. Nothing was sent then. */
  send(frame: SentFrame<Request>): Promise<Response | undefined> | undefined {
    const connection = this.endpoint.http2;
    if (connection === undefined) return undefined;
    if (connection !== this.proven?.connection) return void this.probe(connection);
    if (!this.identity.canChange) return this.sendWith(connection, this.proven.headers, frame);
    const waiting = new AbortController();
    frame.whenCancelled(() => waiting.abort());
    return this.identity
      .headers(waiting.signal)
      .then((headers) =>
        frame.isCancelled || !connection.isOpen ? undefined : this.sendWith(connection, headers, frame),
      );
  }

  private sendWith(
    connection: Http2Connection,
    headers: Record<string, string>,
    frame: SentFrame<Request>,
  ): Promise<Response> | undefined {
    const bytes = encode(this.kind, frame.request);
    if (bytes.length > streamBytesMax) return undefined;
    if (bytes.length > this.passedBytes) {
      frame.onPassed = () => (this.passedBytes = Math.max(this.passedBytes, bytes.length));
      return undefined;
    }
    for (const stream of this.streams) {
      if (stream.isBusy) continue;
      const fits = stream.bytesSent + bytes.length <= streamBytesMax;
      if (fits && stream.connection === connection && stream.authorization === headers.authorization)
        return stream.send(frame, bytes);
      stream.end();
    }
    return this.open(connection, headers).send(frame, bytes);
  }

  private open(connection: Http2Connection, headers: Record<string, string>): FrameStream<Request, Response> {
    const { kind } = this;
    const { pathname } = new URL(`${this.baseUrl}/${kind.method.parent.typeName}/${kind.method.name}`);
    const protocol = { "content-type": contentTypeStreamProto, "connect-protocol-version": "1" };
    const request = connection.request(pathname, { ...headers, ...kind.headers, ...protocol });
    const stream = new FrameStream(kind, connection, request, headers.authorization, this.onHeaders, (hasFailed) => {
      this.streams.delete(stream);
      if (hasFailed) this.passedBytes = smallCallBytes; // The proxy may have a new limit.
      if (hasFailed && this.proven?.connection === connection) this.proven = undefined;
    });
    this.streams.add(stream);
    connection.onTick.set(this, () => {
      for (const one of this.streams) if (one.connection === connection) one.tick();
    });
    return stream;
  }

  /**
   * Sends an empty frame in the background. An outage says nothing about streams, so each probe needs a call that has
   * succeeded since the last one.
   */
  private async probe(connection: Http2Connection): Promise<void> {
    if (this.isProbing || !connection.hasServed || !this.probes.isDue) return;
    this.isProbing = true;
    try {
      const headers = await this.identity.headers();
      const frame = this.kind.emptyFrame();
      const response = await this.open(connection, headers).send(frame, encode(this.kind, frame.request), true);
      if (this.kind.isLast(response)) throw unavailable("the server has ended the stream");
      this.proven = { connection, headers };
      this.probes.reset();
    } catch {
      connection.hasServed = false;
      if (connection.isOpen) this.probes.failed();
    }
    this.isProbing = false;
  }
}

interface Pending<Request, Response> {
  readonly request: Request;
  readonly isProbe: boolean;
  readonly resolve: (response: Response) => void;
  readonly reject: (error: unknown) => void;
}

class FrameStream<Request, Response> {
  bytesSent = 0;
  private pending: Pending<Request, Response> | undefined;
  /** Until the pending frame times out, or until the idle stream is ended. */
  private secondsLeft = idleSeconds;
  private responseHeaders: Record<string, unknown> = {};
  private unread: Buffer[] = [];
  private unreadBytes = 0;
  /** How many unread bytes the next step of parsing needs. */
  private neededBytes = prefixBytes;

  constructor(
    private readonly kind: FrameKind<Request, Response>,
    readonly connection: Http2Connection,
    private readonly stream: ClientHttp2Stream,
    readonly authorization: string | undefined,
    private readonly onHeaders: (headers: Record<string, unknown>) => void,
    /** Called when the stream takes no more frames. `hasFailed` means that a frame got no response. */
    private readonly onEnd: (hasFailed: boolean) => void,
  ) {
    stream.on("response", (head) => {
      this.responseHeaders = head;
      if (head[":status"] === 404) this.fail(missingMethod);
      else if (head[":status"] !== 200 || head["content-type"] !== contentTypeStreamProto)
        this.fail(
          unavailable(
            `cannot open a streaming connection: the response has the HTTP status ${head[":status"]} and the content type ${head["content-type"] ?? "none"}. Check the server's URL and any proxy in between.`,
          ),
        );
    });
    stream.on("data", (chunk: Buffer) => this.read(chunk));
    stream.on("error", (cause) => this.fail(unavailable(cause)));
    for (const event of ["end", "close"]) stream.on(event, () => this.fail(undefined));
  }

  get isBusy(): boolean {
    return this.pending !== undefined;
  }

  /** A probe does not keep the process alive. */
  send(frame: SentFrame<Request>, bytes: Buffer, isProbe = false): Promise<Response> {
    return new Promise((resolve, reject) => {
      this.pending = { request: frame.request, isProbe, resolve, reject };
      this.secondsLeft = isProbe ? probeSeconds : frame.timeoutMs / 1000;
      this.bytesSent += bytes.length;
      const { pending } = this;
      frame.whenCancelled(() => {
        if (this.pending !== pending) return;
        this.takePending()?.reject(new ConnectError("the request was cancelled", Code.Canceled));
        this.fail(undefined);
      });
      if (!isProbe) this.connection.hold();
      this.stream.write(bytes);
    });
  }

  tick(): void {
    const isDue = --this.secondsLeft < 0;
    if (!this.isBusy && (isDue || !this.connection.isOpen)) this.end();
    else if (isDue) this.fail(new ConnectError("the server did not respond in time", Code.DeadlineExceeded));
  }

  /** Ends an idle stream in the regular way. */
  end(): void {
    this.onEnd(false);
    this.stream.end();
  }

  private read(chunk: Buffer): void {
    this.unread.push(chunk);
    this.unreadBytes += chunk.length;
    while (this.unreadBytes >= this.neededBytes && !this.stream.destroyed) {
      const bytes = this.unread.length === 1 ? this.unread[0] : Buffer.concat(this.unread);
      const end = prefixBytes + bytes.readUInt32BE(1);
      if (bytes.length < end) {
        this.unread = [bytes];
        this.neededBytes = end;
        return;
      }
      this.unread = bytes.length > end ? [bytes.subarray(end)] : [];
      this.unreadBytes -= end;
      this.neededBytes = prefixBytes;
      try {
        if (bytes[0] === 0) this.receive(bytes, end);
        else this.fail(endStreamFromJson(bytes.subarray(prefixBytes, end)).error, true);
      } catch (cause) {
        this.fail(unavailable(cause));
      }
    }
  }

  private receive(bytes: Buffer, end: number): void {
    const response = this.pending && this.kind.read(bytes, prefixBytes, end, this.pending.request);
    if (response === undefined) return;
    this.takePending()?.resolve(response);
    this.onHeaders(this.responseHeaders);
    this.secondsLeft = idleSeconds;
    if (this.kind.isLast(response) || !this.connection.isOpen) this.end();
  }

  /** `isOrderly` means that the server has ended the stream itself, so it needs no reset. */
  private fail(error: ConnectError | undefined, isOrderly = false): void {
    const pending = this.takePending();
    this.onEnd(pending !== undefined);
    pending?.reject(error ?? unavailable("the server closed the stream before it responded"));
    if (isOrderly) this.stream.end();
    else if (!this.stream.destroyed && !(this.stream.readableEnded && this.stream.writableEnded))
      cancelStream(this.stream);
  }

  private takePending(): Pending<Request, Response> | undefined {
    const { pending } = this;
    this.pending = undefined;
    if (pending && !pending.isProbe) this.connection.release();
    return pending;
  }
}

let writer = new Writer();

/** Returns the same bytes as a unary call would send, which the server requires of a repeated frame. */
function encode<Request>(kind: FrameKind<Request, unknown>, request: Request): Buffer {
  writer.pos = prefixBytes;
  kind.write(writer, request);
  const bytes = Buffer.from(writer.view());
  bytes.writeUInt32BE(bytes.length - prefixBytes, 1);
  if (writer.buf.length > 4 * streamBytesMax) writer = new Writer();
  return bytes;
}

const responseReader = new LifecycleStreamResponseReader();

/** The frames with acknowledgements, fetches and new jobs. */
export const lifecycleFrames: FrameKind<FrameRequest, FrameResponse> = {
  method: frameMethod,
  headers: frameHeaders,
  emptyFrame: () => new Frame({}),
  write: encodeLifecycleStreamRequest,
  read(bytes, start, end, request) {
    const { requestId } = responseReader.read(bytes, start, end);
    // A node that does not lead responds without a number.
    return requestId === request.requestId || requestId === 0 ? decode(responseReader, bytes) : undefined;
  },
  isLast: ({ error }) => error === "NOT_LEADER",
};

function decode(r: LifecycleStreamResponseReader, bytes: Buffer): FrameResponse {
  // Errors are rare, and only they have the remaining fields.
  if (r.errorEnd > r.errorStart) return fromBinary(LifecycleStreamResponseSchema, bytes.subarray(r.start, r.end));
  const response: FrameResponse = {
    error: "",
    jobs: [],
    outcomes: [],
    enqueuedJobIds: [],
    enqueueOutcomes: [],
    enqueueErrors: [],
    ackErrors: [],
    leaseRevision: r.hasLeaseRevision ? BigInt(r.leaseRevision) : undefined,
    queueSetId: r.queueSetIdEnd > 0 ? bytes.toString("utf8", r.queueSetIdStart, r.queueSetIdEnd) : undefined,
  };
  for (let i = 0; i < r.jobsCount; i++) response.jobs.push(decodeFetchBatchJob(bytes, r.jobsStart[i], r.jobsEnd[i]));
  for (let i = 0; i < r.outcomesCount; i++) response.outcomes.push(r.outcomes[i]);
  for (let i = 0; i < r.enqueueOutcomesCount; i++) response.enqueueOutcomes.push(r.enqueueOutcomes[i]);
  for (let i = 0; i < r.enqueuedJobIdsCount; i++)
    response.enqueuedJobIds.push(textAt(bytes, r.enqueuedJobIdsStart[i], r.enqueuedJobIdsEnd[i]));
  return response;
}
