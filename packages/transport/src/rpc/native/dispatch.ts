// Chooses between the native path and connect-node for an RPC request, and starts native calls. The native path takes
// the hot methods, and all unary Connect calls in binary protobuf, unless they use gRPC-Web, GET or compression.

import type { IncomingHttpHeaders } from "node:http2";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Route } from "../../calls/handler.js";
import type { ServerContext } from "../../http/context.js";
import type { Exchange } from "../../http/exchange.js";
import { acceptPost, type RpcType, rpcType } from "../headers.js";
import { StreamCall } from "./stream.js";
import { UnaryCall } from "./unary.js";

/** Which part of the transport serves a request to an RPC path, or the response that rejects it. */
export type Admission =
  | { by: "native"; type: RpcType }
  | { by: "connect" }
  | { by: "refused"; status: number; headers: Record<string, string> };

const connect: Admission = { by: "connect" };

/** Decides who serves a request, from its method, path and headers alone. */
export function admit(
  { compression }: ServerContext,
  route: Route,
  verb: string,
  header: IncomingHttpHeaders,
  http2: boolean,
): Admission {
  const { method } = route;
  const unary = method.methodKind === "unary";
  const single = route.singleExchange === true;
  if (verb !== "POST") {
    if (verb === "GET" && unary && method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS)
      return connect;
    return { by: "refused", status: 405, headers: { allow: "POST" } };
  }
  const type = rpcType(header["content-type"]);
  const fits = type !== undefined && (type.protocol !== "connect" || (type.enveloped ? !unary : unary || single));
  if (!http2 && method.methodKind === "bidi_streaming" && !(fits && !type.enveloped)) {
    // A caller that waits for a bidirectional stream on HTTP/1.1 would wait forever, so its connection is closed.
    return { by: "refused", status: 505, headers: { connection: "close" } };
  }
  if (!fits) return { by: "refused", status: 415, headers: { "accept-post": acceptPost(unary, single) } };
  const oneOfMany = !unary && !type.enveloped;
  // An ordinary method's response can be long. Only connect-node compresses it, or counts the memory for its JSON.
  const isPlain = !type.enveloped && !type.json && !compression;
  if (!route.hot && !oneOfMany && !isPlain) return connect;
  if (type.protocol === "grpc-web" || (type.protocol === "grpc" && !http2)) return connect;
  const encoding =
    header[
      type.protocol === "grpc" ? "grpc-encoding" : type.enveloped ? "connect-content-encoding" : "content-encoding"
    ];
  if (encoding !== undefined && encoding !== "identity") return connect;
  return { by: "native", type };
}

/** Serves the requests that `admit` assigns to it. */
export class NativeDispatcher {
  constructor(readonly context: ServerContext) {}

  serve(route: Route, path: string, type: RpcType, exchange: Exchange): void {
    const { codecs } = this.context;
    const codec = route.hot ? codecs.native(route.method, type.json) : codecs.of(route.method, type.json);
    const call = type.enveloped
      ? new StreamCall(this.context, route, exchange, type, codec)
      : new UnaryCall(this.context, route, exchange, type, codec);
    call.start(path);
  }
}
