// Routes each request by its path and headers: to another node of the cluster, to the native RPC path, to connect-node,
// or to the server's handler for everything else, which includes REST.

import type { IncomingHttpHeaders } from "node:http2";
import { type RpcError, rejected } from "./calls/handler.js";
import { type NodeHandler, type NodeRequest, pathOf } from "./calls/http.js";
import { drainRequest } from "./drain-request.js";
import { respondWithError } from "./error-response.js";
import type { ServerContext } from "./http/context.js";
import { refuse } from "./http/exchange.js";
import { type IncomingRequest, misdirected, type RequestRouter } from "./http/incoming-request.js";
import { connectHandler } from "./rpc/connect/serve.js";
import { admit, NativeDispatcher } from "./rpc/native/dispatch.js";

/** Decides who serves a request: the native path, connect-node, or the handler of everything that is not RPC. */
export class Router implements RequestRouter {
  readonly native: NativeDispatcher;
  private readonly connect: NodeHandler;
  private readonly http: NodeHandler;
  private readonly forward: NodeHandler | undefined;

  constructor(
    private readonly context: ServerContext,
    http: NodeHandler,
  ) {
    this.native = new NativeDispatcher(context);
    const { placement } = context;
    const { sendsStream } = this;
    this.connect = drainRequest(this.guarded(connectHandler(context), "connect", 400), context, sendsStream);
    this.http = drainRequest(this.guarded(http, "http", 500), context);
    this.forward = placement && drainRequest(this.guarded(placement.forward, "forward", 500), context, sendsStream);
  }

  route(request: IncomingRequest): void {
    if (request.allowedPaths?.has(request.path) === false) {
      if (request.closeOverLimit) return request.closeOverLimit();
      return isGrpc(request.header)
        ? refuse(request.exchange(), 200, unknownGrpcMethod)
        : refuse(request.exchange(), 404, {});
    }
    const { placement } = this.context;
    if (placement === undefined || !placement.active || placement.isHere(request)) return this.serve(request);
    placement
      .decide(request)
      .then(async (here) => {
        // The end of an election releases thousands of requests. Handling them in one go would delay Raft's heartbeats
        // for long enough to cause the next election.
        const turn = request.turn();
        if (turn !== undefined) await turn;
        if (request.isGone()) return;
        if (here === true) this.serve(request);
        else if (here !== false) this.fail(request, here);
        else if (request.forwarded) refuse(request.exchange(), misdirected, {});
        else request.serve(this.forward!);
      })
      .catch(request.fail);
  }

  private serve(request: IncomingRequest): void {
    const { path, verb, header, http2 } = request;
    const found = this.context.routes.get(path);
    if (found === undefined) {
      if (isGrpc(header)) refuse(request.exchange(), 200, unknownGrpcMethod);
      else request.serve(this.http);
      return;
    }
    if (verb === "OPTIONS") return refuse(request.exchange(), 200, {});
    // A parameter such as `validate_only` restricts a request, so it must not be ignored.
    if (verb === "POST" && request.hasQuery) return this.fail(request, rejected("INVALID_VALUE", queryText));
    const admission = admit(this.context, found, verb, header, http2);
    if (admission.by === "native") this.native.serve(found, path, admission.type, request.exchange());
    else if (admission.by === "connect") request.serve(this.connect);
    else refuse(request.exchange(), admission.status, admission.headers);
  }

  private fail(request: IncomingRequest, error: RpcError): void {
    const { routes } = this.context;
    const respond: NodeHandler = (req, res) => respondWithError(req, res, routes.has(request.path), error);
    request.serve(drainRequest(this.guarded(respond, "placement", 500), this.context, this.sendsStream));
  }

  private readonly sendsStream = ({ url = "" }: NodeRequest): boolean => {
    const kind = this.context.routes.get(pathOf(url))?.method.methodKind;
    return kind === "client_streaming" || kind === "bidi_streaming";
  };

  /** Wraps a handler so that a synchronous exception is logged and the client gets `status`. */
  private guarded(handler: NodeHandler, where: string, status: number): NodeHandler {
    return (request, response) => {
      try {
        handler(request, response);
      } catch (thrown) {
        this.context.onError(thrown, where);
        if (!response.headersSent) {
          response.statusCode = status;
          response.end();
        }
      }
    };
  }
}

const queryText = "An RPC that is sent with POST cannot have query parameters. Put all fields into the body.";

const unknownGrpcMethod = {
  "content-type": "application/grpc",
  "grpc-status": "12",
  "grpc-message": "unknown method",
};

function isGrpc(header: IncomingHttpHeaders): boolean {
  return (
    header[":method"] === "POST" &&
    header["content-type"]?.startsWith("application/grpc") === true &&
    !header["content-type"].startsWith("application/grpc-web")
  );
}
