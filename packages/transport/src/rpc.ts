import type { DescMethod } from "@bufbuild/protobuf";
import { type Reason, reasons, shortMessage, withShortField } from "@corvo/protocol";

/** Codes of Connect and gRPC, in lower snake case. */
export type RpcCode = string;

/**
 * An error of a handler. Any other exception becomes `internal` with a neutral sentence; its cause only goes to the
 * log.
 */
export class RpcError extends Error {
  constructor(
    readonly code: RpcCode,
    /** Reason for programs, in upper case, for example `STALE_FENCE`. Empty: the error has no `ErrorDetail`. */
    readonly reason: string,
    message: string,
    readonly more: {
      field?: string;
      retryAfterMs?: number;
      /** For REST: overrides the code that follows from `code`. */
      restCode?: string;
      /** For REST: value of the header `Retry-After`; the body then has no retry delay. */
      restRetryAfter?: string;
      /** For REST: overrides the status that follows from `code`. */
      restStatus?: number;
      /** For REST methods with `plain_errors`: more members of the response. */
      restMembers?: Readonly<Record<string, unknown>>;
      cause?: unknown;
      /** Additional encoded details: type name without prefix, and message as bytes. They follow the `ErrorDetail`. */
      details?: readonly { type: string; value: Uint8Array }[];
    } = {},
  ) {
    super(shortMessage(message), { cause: more.cause });
    this.more = withShortField(more);
    this.name = "RpcError";
  }
}

/** An error with a reason. Its code in Connect and gRPC, and its status in REST, follow from the reason. */
export function refused(reason: Reason, message: string, more?: RpcError["more"]): RpcError {
  return new RpcError(reasons[reason].code, reason, message, more);
}

/** One call, in any protocol. All data are created on demand. */
export interface Call {
  readonly method: DescMethod;
  readonly protocol: "connect" | "grpc" | "grpc-web" | "rest";
  /** True: a Connect call without side effects that was sent as HTTP GET. */
  readonly get?: boolean;
  /** For REST: HTTP method and URL of the request. */
  readonly rest?: { readonly verb: string; readonly url: string };
  /** Value of a request header, by its name in lower case. Several values are joined by a comma. */
  header(name: string): string | undefined;
  /** All request headers, names in lower case. */
  headers(): Iterable<readonly [name: string, value: string]>;
  /**
   * Adds a response header. Possible until the first response is sent, and for streams until the handler first returns;
   * later calls have no effect.
   */
  addHeader(name: string, value: string): void;
  /** Adds a trailer (Connect unary: a header with the prefix `trailer-`). Possible until the call ends. */
  addTrailer(name: string, value: string): void;
  /** Remote address. */
  readonly peer: string;
  /** The caller's deadline in the monotonic time of the listener's clock, if the caller has set one. */
  readonly deadlineMs: number | undefined;
  /** True: the caller disconnected or its deadline passed. */
  readonly aborted: boolean;
  /** Calls back once when the caller disconnects or its deadline passes; at once if that has happened already. */
  onAbort(run: () => void): void;
  /**
   * For a stream whose credential comes in a message: its handler has accepted it. Until then, the limits of callers
   * without a credential apply. `principal` of the call stays as it is.
   */
  identified?(principal: unknown): void;
  /** The request, if the transport knows that all its JSON texts are valid. Only REST reads them. */
  readonly checkedRequest?: Uint8Array | undefined;
  /** Set by the server's authentication. The transport does not use it. */
  principal: unknown;
}

/**
 * A handler with binary protobuf. `request` contains the message and is valid until the handler returns or its promise
 * settles, so copy what is needed longer. The result contains the response; the handler must not change it afterwards.
 * The transport handles JSON, REST, envelopes and compression. The handler validates the message and rejects invalid
 * ones with `invalid_argument`. The request counts towards the memory of all requests until the promise settles, so
 * every handler, also of a stream, must settle after its call was aborted.
 */
export interface UnaryHandler {
  kind: "unary";
  handle(call: Call, request: Uint8Array): Uint8Array | Promise<Uint8Array>;
}
export interface ServerStreamHandler {
  kind: "server_stream";
  handle(call: Call, request: Uint8Array, out: MessageSink): Promise<void>;
}
/**
 * `open` is called at the start of the stream. The transport then calls the returned object with one message at a time:
 * the next one is delivered after `message` has settled, so that a handler can slow down its caller through HTTP/2 flow
 * control. Also used for methods with a stream of requests and one response.
 */
export interface BidiHandler {
  kind: "bidi";
  open(call: Call, out: MessageSink): BidiStream;
}
export interface BidiStream {
  message(request: Uint8Array): void | Promise<void>;
  /** The caller closed its side. The stream ends when this settles. */
  end(): void | Promise<void>;
}
/** Sends responses. Those of one turn are sent in one write. */
export interface MessageSink {
  /**
   * Copies the message before it returns. Returns a promise only if the handler should wait: the caller reads too
   * slowly, or the message becomes JSON in turns. Does nothing after the end of the stream.
   */
  send(message: Uint8Array): void | Promise<void>;
  /**
   * Sends messages that already have envelopes (five bytes: 0 and the length, big-endian), without copying them. They
   * must not change afterwards, so many streams can share them. Undefined if messages need conversion (JSON,
   * compression); then call `send` for each.
   */
  sendEnvelopes?: (envelopes: Uint8Array, count: number) => void | Promise<void>;
  /** Ends the stream, optionally with an error. Earlier messages are sent first; an error drops those that are not JSON yet. */
  end(error?: RpcError): void;
}
export type Handler = UnaryHandler | ServerStreamHandler | BidiHandler;

/** A method with its handler. */
export interface Route {
  method: DescMethod;
  handler: Handler;
  /** True: served by the native path if the protocol allows it. The responses are the same on both paths. */
  hot: boolean;
  /**
   * True: a request to this stream can also be sent as a POST (`application/json` or `application/proto`), also over
   * HTTP/1.1. The first response of the stream is the result.
   */
  singleExchange?: boolean;
}

/** Path of a method: `/package.Service/Method`. */
export function methodPath(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}
