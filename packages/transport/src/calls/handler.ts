// The contract between the transport and the server: a route pairs a method with its handler, a handler receives a
// `Call` and binary protobuf, and it reports failures as `RpcError`. A handler does not know which protocol or HTTP
// version its caller uses.

import type { DescMethod } from "@bufbuild/protobuf";
import { type Reason, reasons, shortMessage, withShortField } from "@corvo/protocol";

/** An error code of Connect and gRPC, in lower snake case. */
export type RpcCode = string;

/**
 * An error that a handler reports to its caller. Any other exception reaches the caller as `internal` with a neutral
 * message, and is logged.
 */
export class RpcError extends Error {
  constructor(
    readonly code: RpcCode,
    /** The reason for programs, in upper case, such as `STALE_FENCE`. It is empty for errors of the protocol itself. */
    readonly reason: string,
    message: string,
    readonly more: {
      field?: string;
      retryAfterMs?: number;
      /** Overrides the code that REST derives from the reason. */
      restCode?: string;
      /** Sets REST's `Retry-After` header. The body then has no retry delay. */
      restRetryAfter?: string;
      /** Overrides the status that REST derives from the reason. */
      restStatus?: number;
      /** Additional fields of the error body, for REST methods with `plain_errors`. */
      restErrorFields?: Readonly<Record<string, unknown>>;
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

/** Creates the error for a reason. Its code in Connect and gRPC, and its status in REST, follow from the reason. */
export function rejected(reason: Reason, message: string, more?: RpcError["more"]): RpcError {
  return new RpcError(reasons[reason].code, reason, message, more);
}

/** One call, in any protocol. Its properties are computed on demand. */
export interface Call {
  readonly method: DescMethod;
  readonly protocol: "connect" | "grpc" | "grpc-web" | "rest";
  /** Whether this is a Connect call without side effects that was sent as an HTTP GET. */
  readonly get?: boolean;
  /** Whether the call shares a request of `StreamCalls` with other calls. It then has that request's headers. */
  readonly isInFrame?: boolean;
  /** The HTTP method and URL, if this is a REST call. */
  readonly rest?: { readonly verb: string; readonly url: string };
  /** Returns a request header by its lower-case name. Several values are joined with commas. */
  header(name: string): string | undefined;
  /** Returns all request headers, with lower-case names. */
  headers(): Iterable<readonly [name: string, value: string]>;
  /**
   * Adds a response header. It has no effect once the first response has been sent or a stream's handler has first
   * returned.
   */
  addHeader(name: string, value: string): void;
  /**
   * Adds a trailer, at any time before the call finishes. Unary Connect sends it as a header with the prefix
   * `trailer-`.
   */
  addTrailer(name: string, value: string): void;
  /** The client's address. */
  readonly peer: string;
  /** The caller's deadline in the monotonic time of the listener's clock, if the caller has set one. */
  readonly deadlineMs: number | undefined;
  /** Whether the caller has disconnected or its deadline has passed. */
  readonly aborted: boolean;
  /**
   * Calls `run` once when the caller disconnects or its deadline passes, or immediately if that has already happened.
   */
  onAbort(run: () => void): void;
  /**
   * A stream's handler calls this when it has accepted a credential that arrived in a message. Until then, the limits
   * for unauthenticated callers apply. The call's `principal` does not change.
   */
  identified?(principal: unknown): void;
  /** The request, if the transport has already validated all its JSON fields. Only REST does that. */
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
  /** Called when the client has closed its side. The stream ends when this settles. */
  end(): void | Promise<void>;
}
/** Sends a stream's responses. All responses from one turn of the event loop go out in one write. */
export interface MessageSink {
  /**
   * Sends a copy of the message. It returns a promise only if the handler should wait, because the client reads too
   * slowly or the message is being converted to JSON in the thread. It does nothing after the stream has ended.
   */
  send(message: Uint8Array): void | Promise<void>;
  /**
   * Sends messages that already have envelopes (a zero byte and four bytes of big-endian length) without copying them,
   * so that many streams can share them. They must not change afterwards. This is undefined if the messages need JSON
   * conversion or compression; call `send` for each one then.
   */
  sendEnvelopes?: (envelopes: Uint8Array, count: number) => void | Promise<void>;
  /**
   * Ends the stream, optionally with an error. Earlier messages are sent first, but an error drops those that are still
   * being converted to JSON.
   */
  end(error?: RpcError): void;
}
export type Handler = UnaryHandler | ServerStreamHandler | BidiHandler;

/** A method with its handler. */
export interface Route {
  method: DescMethod;
  handler: Handler;
  /**
   * Whether the native path serves the method in every protocol that it supports, and not only in binary unary Connect.
   * The responses are the same on both paths.
   */
  hot: boolean;
  /**
   * Whether this stream also accepts a single message as a plain POST (`application/json` or `application/proto`), even
   * over HTTP/1.1. The stream's first response is the result.
   */
  singleExchange?: boolean;
  /** Whether a shutdown lets this stream's current message finish, as it does with a unary call. */
  finishesMessage?: boolean;
}

/** Returns a method's path, which is `/package.Service/Method`. */
export function methodPath(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

/** Authenticates a caller by its request headers. Returns the principal, or returns or throws an RpcError. */
export type Authenticate = (
  header: (name: string) => string | undefined,
  path: string,
  peer: string,
  call: Call,
) => unknown | RpcError | Promise<unknown | RpcError>;

/** Receives the cause of an error that callers see only as "internal error". */
export type OnError = (cause: unknown, where: string, requestId?: string) => void;

/** Returns the error for a call whose caller has disconnected. */
export const canceled = (): RpcError =>
  new RpcError("canceled", "", "The client cancelled the request before it finished.");

/** The response header that tells a client about input that the server has ignored. */
export const warningHeader = "Corvo-Warning";
