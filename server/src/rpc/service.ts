// Adapts Connect service implementations, which work on messages, to the transport's handlers, which work on bytes.
import { TransformStream } from "node:stream/web";
import { create, type DescMethod, type DescService, type Message } from "@bufbuild/protobuf";
import {
  createMethodImplSpec,
  type Interceptor,
  type MethodImpl,
  type MethodImplSpec,
  type ServiceImpl,
  type UnaryResponse,
} from "@connectrpc/connect";
import { type Clock, toBytes } from "@corvo/protocol";
import {
  type BidiHandler,
  type Call,
  type Handler,
  type Route,
  RpcError,
  type ServerStreamHandler,
  type UnaryHandler,
} from "@corvo/transport";
import { CallContext, InterceptedCall, InterceptedResponse } from "../util/call-context.js";
import { decode, decodeSteps, encode } from "../util/messages.js";
import { shortRequestBytesMax, whileWanted } from "./long-requests.js";

type Implementation<Kind> = Extract<MethodImplSpec, { kind: Kind }>;

/**
 * The hand-written handlers of a service. A method that maps directly to a Raft command or an engine query can be
 * omitted, because `deriveMethod` creates its handler.
 */
export type Handlers<S extends DescService> = Partial<ServiceImpl<S>>;

/** Each interceptor costs a call a few promises, so one that concerns only some methods can say which. */
type MethodInterceptor = Interceptor & { appliesTo?: (method: DescMethod) => boolean };

/** Leaves an interceptor out of the routes of all other methods. */
export const onlyFor = (appliesTo: (method: DescMethod) => boolean, interceptor: Interceptor): MethodInterceptor =>
  Object.assign(interceptor, { appliesTo });

/** Returns the routes for those methods of a service that are in `handlers`. */
export function serviceRoutes<S extends DescService>(
  clock: Clock,
  service: S,
  handlers: Handlers<S>,
  interceptors: readonly MethodInterceptor[] = [],
): Route[] {
  return service.methods
    .filter((method) => method.localName in handlers)
    .map((method) => methodRoute(clock, method, handlers[method.localName as keyof S["method"]], interceptors));
}

/** Returns a route that decodes the request, runs the interceptors and the implementation, and encodes the response. */
export function methodRoute(
  clock: Clock,
  method: DescMethod,
  implementation: unknown,
  interceptors: readonly MethodInterceptor[],
): Route {
  const spec = createMethodImplSpec(method, implementation as MethodImpl<DescMethod>);
  return { method, handler: handlerOf(clock, spec, interceptors), hot: false };
}

function handlerOf(clock: Clock, spec: MethodImplSpec, interceptors: readonly MethodInterceptor[]): Handler {
  switch (spec.kind) {
    case "unary":
      return unary(clock, spec, interceptors);
    case "server_streaming":
      return serverStream(clock, spec);
    case "client_streaming":
      return clientStream(clock, spec);
    case "bidi_streaming":
      throw new Error(`${spec.method.name} needs a native handler`);
  }
}

function unary(
  clock: Clock,
  { method, impl }: Implementation<"unary">,
  interceptors: readonly MethodInterceptor[],
): UnaryHandler {
  const run = async (request: InterceptedCall): Promise<UnaryResponse> =>
    new InterceptedResponse(request, create(method.output, await impl(request.message, request.context)));
  type Next = ReturnType<Interceptor>;
  const intercepted = interceptors
    .filter(({ appliesTo }) => appliesTo?.(method) ?? true)
    .reduceRight((next, interceptor) => interceptor(next), run as Next);
  return {
    kind: "unary",
    async handle(call, bytes) {
      const context = new CallContext(call, clock);
      try {
        const request =
          bytes.length <= shortRequestBytesMax
            ? decode(method.input, bytes)
            : await whileWanted(call, decodeSteps(method.input, bytes));
        const response = await intercepted(new InterceptedCall(context, method, request));
        return toBytes(method.output, response.message as Message);
      } finally {
        context.sendHeaders();
      }
    },
  };
}

function serverStream(clock: Clock, { method, impl }: Implementation<"server_streaming">): ServerStreamHandler {
  return {
    kind: "server_stream",
    async handle(call, request, out) {
      const context = new CallContext(call, clock);
      for await (const response of untilAborted(call, impl(decode(method.input, request), context))) {
        context.sendHeaders();
        await out.send(encode(method.output, response));
      }
    },
  };
}

/** Yields the items of a stream until the call is aborted. */
export async function* untilAborted<T>(
  call: Pick<Call, "aborted" | "onAbort">,
  items: AsyncIterable<T>,
): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]();
  let stop = (): void => {};
  call.onAbort(() => stop());
  try {
    for (;;) {
      const next = await new Promise<IteratorResult<T> | undefined>((resolve, reject) => {
        stop = () => resolve(undefined);
        if (call.aborted) stop();
        else iterator.next().then(resolve, reject);
      });
      if (next === undefined || next.done) return;
      yield next.value;
    }
  } finally {
    // `return` is not awaited, because it does not resolve while the generator is still blocked in an `await`.
    iterator.return?.().catch(() => {});
  }
}

function clientStream(clock: Clock, { method, impl }: Implementation<"client_streaming">): BidiHandler {
  return {
    kind: "bidi",
    open(call, out) {
      const context = new CallContext(call, clock);
      const { readable, writable } = new TransformStream<Message, Message>();
      const requests = writable.getWriter();
      call.onAbort(
        () =>
          void requests
            .abort(new RpcError("canceled", "", "The client cancelled the request before it finished."))
            .catch(() => {}),
      );
      const response = impl(readable, context);
      // This prevents an unhandled rejection. The error is reported when the next message arrives or the stream ends.
      response.catch(() => {});
      return {
        // If the handler has stopped reading requests, `requests.write` fails, and we report the handler's own error
        // from `response` instead. The bytes are copied, because the handler may read them after the transport has
        // reused its buffer.
        message: async (request) =>
          void (await requests.write(decode(method.input, request.slice())).catch(() => response)),
        async end() {
          await requests.close().catch(() => response);
          const bytes = encode(method.output, await response);
          context.sendHeaders();
          await out.send(bytes);
        },
      };
    },
  };
}
