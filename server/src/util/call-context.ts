// Adapts a `Call` from Corvo's own transport to the `HandlerContext` and `UnaryRequest` interfaces that Connect
// services and interceptors expect.
import type { DescMethod, DescMethodUnary, DescService, Message } from "@bufbuild/protobuf";
import {
  type ContextValues,
  createContextKey,
  createContextValues,
  type HandlerContext,
  type UnaryRequest,
  type UnaryResponse,
} from "@connectrpc/connect";
import type { Clock } from "@corvo/protocol";
import type { Call } from "@corvo/transport";

const callKey = createContextKey<Call | undefined>(undefined, { description: "call" });

/** Returns the underlying `Call` from a Connect handler's context. */
export function callOf(context: HandlerContext): Call {
  return context instanceof CallContext ? context.call : callIn(context.values);
}

/** Returns the underlying `Call` from the context values of a request that an interceptor receives. */
export function callIn(values: ContextValues): Call {
  const call = values.get(callKey);
  if (call === undefined) throw new Error("internal error: an API method was called outside a request");
  return call;
}

/**
 * Implements Connect's `HandlerContext` on top of a `Call`. Headers and the abort signal are created only if the
 * service asks for them.
 */
export class CallContext implements HandlerContext {
  private headersOut: Headers | undefined;
  private trailersOut: Headers | undefined;
  private aborts: AbortController | undefined;
  private own: ContextValues | undefined;

  constructor(
    readonly call: Call,
    private readonly clock: Clock,
  ) {}

  get method(): DescMethod {
    return this.call.method;
  }
  get service(): DescService {
    return this.call.method.parent;
  }
  get protocolName(): string {
    return this.call.protocol;
  }
  get requestMethod(): string {
    return this.call.rest?.verb ?? (this.call.get ? "GET" : "POST");
  }
  get url(): string {
    return this.call.rest?.url ?? `/${this.service.typeName}/${this.method.name}`;
  }
  get requestHeader(): Headers {
    return new Headers([...this.call.headers()].map(([name, value]): [string, string] => [name, value]));
  }
  get responseHeader(): Headers {
    return (this.headersOut ??= new Headers());
  }
  get responseTrailer(): Headers {
    return (this.trailersOut ??= new Headers());
  }
  get values(): ContextValues {
    return (this.own ??= createContextValues().set(callKey, this.call));
  }
  get signal(): AbortSignal {
    if (this.aborts === undefined) {
      const aborts = (this.aborts = new AbortController());
      this.call.onAbort(() => aborts.abort());
    }
    return this.aborts.signal;
  }
  readonly timeoutMs = (): number | undefined =>
    this.call.deadlineMs === undefined ? undefined : Math.max(0, this.call.deadlineMs - this.clock.monotonicMs());

  /** Copies the response headers and trailers that the service has set into the underlying `Call`, which sends them. */
  sendHeaders(): void {
    for (const [name, value] of this.headersOut ?? []) this.call.addHeader(name, value);
    for (const [name, value] of this.trailersOut ?? []) this.call.addTrailer(name, value);
    this.headersOut = this.trailersOut = undefined;
  }
}

/** Implements Connect's `UnaryRequest` on top of a `Call`, so that interceptors can read it. */
export class InterceptedCall implements UnaryRequest {
  readonly stream = false;

  constructor(
    readonly context: CallContext,
    readonly method: DescMethodUnary,
    readonly message: Message,
  ) {}

  get service(): DescService {
    return this.method.parent;
  }
  get requestMethod(): string {
    return this.context.requestMethod;
  }
  get url(): string {
    return this.context.url;
  }
  get signal(): AbortSignal {
    return this.context.signal;
  }
  get header(): Headers {
    return this.context.requestHeader;
  }
  get contextValues(): ContextValues {
    return this.context.values;
  }
}

/** Implements Connect's `UnaryResponse`. Creating its headers would cost more than a short call, so that is put off. */
export class InterceptedResponse implements UnaryResponse {
  readonly stream = false;

  constructor(
    private readonly request: InterceptedCall,
    readonly message: Message,
  ) {}

  get service(): DescService {
    return this.request.service;
  }
  get method(): DescMethodUnary {
    return this.request.method;
  }
  get header(): Headers {
    return this.request.context.responseHeader;
  }
  get trailer(): Headers {
    return this.request.context.responseTrailer;
  }
}
