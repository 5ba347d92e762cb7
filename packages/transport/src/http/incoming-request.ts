// A request as the HTTP servers hand it to the router, before anything has been checked or read, and the interface
// through which a cluster decides which node serves it.

import type { IncomingHttpHeaders } from "node:http2";
import type { RpcError } from "../calls/handler.js";
import type { NodeHandler } from "../calls/http.js";
import type { Exchange } from "./exchange.js";

/** Decides which node of a cluster serves a request, before anything is checked or read. */
export interface Placement {
  /** When this is false, this node serves every request. It is a field because it is read for each request. */
  readonly active: boolean;
  /** Reports whether this node can serve the request without asking another node. */
  isHere(request: Pick<IncomingRequest, "verb" | "path" | "header" | "peer">): boolean;
  /**
   * Waits until it is known who serves a request for which `isHere` was false. Resolves to true for this node, false
   * for another node, or an error if no node can.
   */
  decide(request: PlacedRequest): Promise<boolean | RpcError>;
  /** Forwards a request to the other node, and relays its response. */
  readonly forward: NodeHandler;
}

/** What decides where a request is served. A call in a frame has it too. */
export type PlacedRequest = Pick<
  IncomingRequest,
  "verb" | "path" | "header" | "peer" | "forwarded" | "isGone" | "addHeader"
>;

/** One request over HTTP/1.1 or HTTP/2. */
export interface IncomingRequest {
  /** The path without the query. */
  readonly path: string;
  /** Whether the URL has query parameters. */
  readonly hasQuery: boolean;
  readonly verb: string;
  readonly header: IncomingHttpHeaders;
  /** The address of the client. */
  readonly peer: string;
  readonly http2: boolean;
  /** Whether another node has forwarded the request. */
  readonly forwarded: boolean;
  /** If this is set, the request's connection serves only these paths. */
  readonly allowedPaths: ReadonlySet<string> | undefined;
  /** See `ConnectionGuard.closeOverLimit`. */
  readonly closeOverLimit: (() => void) | undefined;
  /** Reports whether the client has disconnected. */
  isGone(): boolean;
  /** Asks for a share of the event loop on behalf of the request's client. See `SharedTurns.wait`. */
  turn(): Promise<void> | undefined;
  /** Reports an exception and closes the connection. */
  fail(cause: unknown): void;
  /** Adds a header to the response. Call it before `exchange` and `serve`. */
  addHeader(name: string, value: string): void;
  exchange(): Exchange;
  /** Creates Node's request and response objects for a handler that needs them. */
  serve(handler: NodeHandler): void;
}

/** The status that tells a forwarding node that this node is no longer the leader, and that nothing has happened. */
export const misdirected = 421;

/** Takes the requests of both HTTP servers. `Router` implements it. */
export interface RequestRouter {
  route(request: IncomingRequest): void;
}
