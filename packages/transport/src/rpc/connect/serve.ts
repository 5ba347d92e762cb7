// Serves the RPC requests that the native path does not take, by adapting Corvo's handlers to connect-node.

import type { OutgoingHttpHeaders, ServerResponse } from "node:http";
import type {
  DescMethodBiDiStreaming,
  DescMethodClientStreaming,
  DescMethodServerStreaming,
  DescMethodUnary,
} from "@bufbuild/protobuf";
import type { BytesValue, Empty } from "@bufbuild/protobuf/wkt";
import {
  Code,
  ConnectError,
  type ConnectRouter,
  createConnectRouter,
  createContextValues,
  type HandlerContext,
} from "@connectrpc/connect";
import type { UniversalServerResponse } from "@connectrpc/connect/protocol";
import { universalRequestFromNodeRequest } from "@connectrpc/connect-node";
import { canceled, type Route, RpcError, rejected } from "../../calls/handler.js";
import { type NodeHandler, pathOf } from "../../calls/http.js";
import { OpenCall } from "../../calls/open-calls.js";
import type { ServerContext } from "../../http/context.js";
import { type JsonDestination, JsonSink } from "../../json/sink.js";
import { chunkOverheadBytes } from "../../limits/body-buffer.js";
import { conversionBytes } from "../../limits/memory-budget.js";
import { noteResponse } from "../../limits/unread-responses.js";
import { codeName, toConnectError, toRpcError } from "../errors.js";
import { checkVersion } from "../headers.js";
import { asBinaryRequest, formatOf, hasAuthority } from "./adapt-request.js";
import { AsyncQueue } from "./async-queue.js";
import type { ConnectCall } from "./call.js";
import { responseGzip } from "./gzip.js";
import { encodedMessage, headBytesMax, methodOfBytes } from "./message-bytes.js";
import { ConnectRequest, requestKey } from "./request.js";

/**
 * Serves all routes with connect-node: gRPC-Web, compression, Connect GET, gRPC over HTTP/1.1. Handlers, codecs, limits,
 * errors and authentication are the same as on the native path.
 */
export function connectHandler(server: ServerContext): NodeHandler {
  const router = createConnectRouter({
    acceptCompression: server.compression ? [responseGzip] : [],
    readMaxBytes: server.limits.messageBytesMax + headBytesMax,
  });
  for (const route of server.routes.values()) register(router, server, route);
  const handlers = new Map(router.handlers.map((handler) => [handler.requestPath, handler]));
  return (request, response) => {
    if (!hasAuthority(request)) {
      response.statusCode = 400;
      response.setHeader("content-type", "text/plain");
      response.end("the Host header is missing or invalid\n");
      return;
    }
    const path = pathOf(request.url!);
    const format = formatOf(request, server.compression);
    const served = new ConnectRequest(server, server.routes.get(path)!, request, response, format);
    const values = createContextValues().set(requestKey, served);
    const universal = universalRequestFromNodeRequest(request, response, undefined, values);
    handlers.get(path)!(asBinaryRequest(universal, format, served.body))
      .then((result) => {
        // connect-es saw only binary messages, but the caller gets the format that it asked for.
        if (format.type.json && result.header?.get("content-type")?.endsWith("proto"))
          result.header.set("content-type", format.type.contentType);
        return writeResponse(result, response as ServerResponse);
      })
      .catch((thrown) => {
        server.onError(thrown, path, served.id);
        served.drop();
      });
  };
}

function register(router: ConnectRouter, server: ServerContext, route: Route): void {
  const method = methodOfBytes(route);
  switch (method.methodKind) {
    case "unary":
      router.rpc(method as DescMethodUnary, (request, context) =>
        runOne(server, route, request as BytesValue, context),
      );
      break;
    case "server_streaming":
      router.rpc(method as DescMethodServerStreaming, (request, context) =>
        runStream(server, route, [request as BytesValue], context),
      );
      break;
    case "client_streaming":
      router.rpc(method as DescMethodClientStreaming, async (requests, context) => {
        for await (const result of runStream(server, route, requests as AsyncIterable<BytesValue>, context))
          return result;
        throw new ConnectError("the stream ended without a response", Code.Unimplemented);
      });
      break;
    case "bidi_streaming":
      router.rpc(method as DescMethodBiDiStreaming, (requests, context) =>
        runStream(server, route, requests as AsyncIterable<BytesValue>, context),
      );
      break;
  }
}

async function open(context: HandlerContext, guard: OpenConnectCall): Promise<ConnectRequest> {
  const request = context.values.get(requestKey)!;
  const { call } = request;
  call.begin(context);
  if (call.protocol === "connect") checkVersion(call.header("connect-protocol-version"));
  await request.admit();
  guard.principal = call.principal;
  guard.call = call;
  return request;
}

async function runOne(
  server: ServerContext,
  route: Route,
  request: BytesValue,
  context: HandlerContext,
): Promise<Empty> {
  const { method, handler } = route;
  if (handler.kind !== "unary") throw new ConnectError(`${method.name} has a handler of the wrong type`, Code.Internal);
  const call = new OpenConnectCall(server, route, context);
  try {
    const opened = await open(context, call);
    const { query, type } = opened.format;
    const codec = server.codecs.of(method, type.json);
    const wire = query === undefined ? request.value : await opened.messageOf(query);
    const decoded = opened.keepDuring(codec.request(wire, opened.call));
    const bytes = await (decoded instanceof Promise ? Promise.race([decoded, call.aborted]) : decoded);
    opened.holds(request.value, bytes);
    const result = await Promise.race([opened.keepDuring(handler.handle(opened.call, bytes)), call.aborted]);
    if (type.json) opened.holdsResponse(conversionBytes(method, result.length));
    const converted = await codec.unaryResponse(result, opened.call);
    opened.holdsResponse(0); // From here on, the response counts as unread.
    noteResponse(converted.length);
    return call.finish("ok", encodedMessage(converted));
  } catch (thrown) {
    throw call.fail(thrown);
  }
}

async function* runStream(
  server: ServerContext,
  route: Route,
  requests: Iterable<BytesValue> | AsyncIterable<BytesValue>,
  context: HandlerContext,
): AsyncGenerator<Empty> {
  const { method, handler } = route;
  const guard = new OpenConnectCall(server, route, context);
  const responses = new AsyncQueue<Uint8Array>(server.limits.sendBufferBytes);
  const wire: JsonDestination = {
    send: (message) => {
      server.observe.frames?.(route, "out", 1, message.length);
      noteResponse(message.length);
      // Copy into a plain array, because a Buffer from Node's pool would keep 64 KiB alive.
      return responses.push(new Uint8Array(message), message.length + chunkOverheadBytes);
    },
    end: (error) => (error === undefined ? responses.end() : responses.fail(error)),
    fail: (thrown) => responses.fail(thrown),
  };
  guard.aborted.catch((error) => responses.fail(error));
  guard.responses = responses;
  try {
    const opened = await open(context, guard);
    const { call, format } = opened;
    const codec = server.codecs.of(method, format.type.json);
    if (format.type.json) guard.json = new JsonSink(codec, call, opened, wire);
    const out = guard.json ?? wire;
    const work = async (): Promise<void> => {
      if (handler.kind === "bidi") {
        const stream = handler.open(call, out);
        for await (const request of requests) {
          if (responses.over) return;
          const bytes = await opened.keepDuring(codec.request(request.value, call));
          opened.holds(request.value, bytes);
          server.observe.frames?.(route, "in", 1, bytes.length);
          await opened.keepDuring(stream.message(bytes));
          await responses.room();
        }
        if (!responses.over) await stream.end();
      } else if (handler.kind === "server_stream") {
        for await (const request of requests) {
          const bytes = await opened.keepDuring(codec.request(request.value, call));
          opened.holds(request.value, bytes);
          await opened.keepDuring(handler.handle(call, bytes, out));
        }
      } else {
        throw new Error(`${method.name} has a handler of the wrong type`);
      }
    };
    work().then(
      () => out.end(),
      (thrown) => responses.fail(thrown),
    );
    for await (const result of responses) yield encodedMessage(result);
    guard.finish("ok", undefined);
  } catch (thrown) {
    throw guard.fail(thrown);
  } finally {
    responses.end();
    guard.finish("canceled", undefined);
  }
}

/** Tracks one call for the observer and the listener's shutdown, and converts its errors for connect-es. */
class OpenConnectCall extends OpenCall {
  readonly #startedMs: number;
  /** Rejects if the caller disconnected or the deadline passed. */
  readonly aborted: Promise<never>;
  /** A stream's responses that connect-node has not taken yet. */
  responses: AsyncQueue<Uint8Array> | undefined;
  json: JsonSink | undefined;
  #over = false;
  #stop!: () => void;
  #reject!: (error: RpcError) => void;
  constructor(
    private readonly server: ServerContext,
    private readonly route: Route,
    private readonly context: HandlerContext,
  ) {
    super();
    this.#startedMs = server.clock.monotonicMs();
    server.open.add(this);
    if (route.handler.kind !== "unary") server.observe.stream?.(route, 1);
    this.aborted = new Promise((_, reject) => {
      this.#reject = reject;
      this.#stop = (): void => {
        const { reason } = context.signal;
        if (reason instanceof ConnectError && reason.code === Code.DeadlineExceeded) {
          reject(new RpcError("deadline_exceeded", "", "deadline exceeded"));
        } else reject(canceled());
      };
      if (context.signal.aborted) this.#stop();
      else context.signal.addEventListener("abort", this.#stop);
    });
    this.aborted.catch(() => {
      // Callers that await it get the error. There may be none.
    });
  }
  get method(): Route["method"] {
    return this.route.method;
  }
  get peer(): string {
    return this.call?.peer ?? "";
  }
  override get unread(): number {
    return (this.responses?.weight ?? 0) + (this.json?.waitingBytes ?? 0);
  }
  override drop(): void {
    this.responses?.drop(
      new RpcError("canceled", "", "The stream was closed because the client stopped reading responses."),
    );
    this.context.values.get(requestKey)!.drop();
  }
  check(): void {
    // connect-node does the reading and writing, so only the timeouts of Node and the HTTP/2 session apply.
  }
  shutdown(): void {
    this.responses?.fail(rejected("SHUTTING_DOWN", "the server is shutting down", { retryAfterMs: 100 }));
  }
  /** The call as its handler sees it, after authentication. */
  call: ConnectCall | undefined;
  cut(error: RpcError): void {
    this.#reject(error);
    this.call?.cut();
  }
  finish<T>(code: string, result: T): T {
    if (this.#over) return result;
    this.#over = true;
    const { server, route } = this;
    server.open.delete(this);
    this.context.signal.removeEventListener("abort", this.#stop);
    if (route.handler.kind !== "unary") server.observe.stream?.(route, -1);
    const durationMs = server.clock.monotonicMs() - this.#startedMs;
    server.observe.call?.(route, this.context.protocolName as "connect", code, 200, durationMs);
    return result;
  }
  fail(thrown: unknown): ConnectError {
    if (thrown instanceof ConnectError) {
      this.finish(codeName(thrown.code), undefined);
      return thrown;
    }
    const { method } = this.route;
    const error = toRpcError(thrown, (cause) => {
      this.server.onError(cause, `${method.parent.typeName}/${method.name}`, this.context.values.get(requestKey)?.id);
    });
    this.finish(error.code, undefined);
    return toConnectError(error);
  }
}

/**
 * Writes the response of a connect-es handler.
 *
 * connect-node's own function is not used, because it reads the rest of an HTTP/1.1 request before it responds, and sets no
 * time limit for that. A client whose body stalls would never be told so. `drainRequest` reads the rest afterwards instead.
 */
async function writeResponse(
  { status, header, body, trailer }: UniversalServerResponse,
  response: ServerResponse,
): Promise<void> {
  const writeHead = (): void => {
    if (!response.headersSent) response.writeHead(status, toNodeHeaders(header));
  };
  // A closed response aborts its call, so the body ends soon. It is read to that end, which lets the call clean up.
  for await (const chunk of body ?? []) {
    if (response.destroyed) continue;
    writeHead(); // A streaming handler can add headers until its first message.
    if (!response.write(chunk)) await drainedOrClosed(response);
  }
  if (response.destroyed) return;
  writeHead();
  if (trailer !== undefined) response.addTrailers(toNodeHeaders(trailer));
  response.end();
}

function drainedOrClosed(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      response.off("drain", done).off("close", done);
      resolve();
    };
    if (response.destroyed) resolve();
    else response.on("drain", done).on("close", done);
  });
}

function toNodeHeaders(headers = new Headers()): OutgoingHttpHeaders {
  const result: OutgoingHttpHeaders = Object.fromEntries(headers);
  if (headers.has("set-cookie")) result["set-cookie"] = headers.getSetCookie();
  return result;
}
