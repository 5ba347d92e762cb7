// Serves the HTTP/1.1 connections that have left the fast path (`buffered-connection.ts`), using Node's server. It adds
// limits on pipelining and on the parser's work, and hands each request to the router.

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { pathOf, requestIdHeader, requestIdOf } from "../calls/http.js";
import { reportHttp1 } from "../calls/observer.js";
import type { ServerContext } from "../http/context.js";
import type { Cors } from "../http/cors.js";
import { refuse } from "../http/exchange.js";
import type { Placement, RequestRouter } from "../http/incoming-request.js";
import type { SocketGuard } from "../limits/connection-guard.js";
import type { Budget } from "../limits/memory-budget.js";
import { limitChunks } from "../limits/request-chunks.js";
import { requestMemory } from "../limits/request-memory.js";
import { anonymousClient, clientOf } from "../limits/shared-turns.js";
import type { UnreadResponses } from "../limits/unread-responses.js";
import { discardTrailers, isPausedByServer, startTimeoutChecks } from "../node-patches/index.js";
import { Http1Exchange } from "./exchange.js";
import { ParserInput } from "./parser-input.js";

interface Connection {
  readonly guard: SocketGuard;
  /**
   * The unfinished responses. This is an array because a Set that changes all the time leaves a chain of dead hash
   * tables behind, which carries every response into V8's old generation. Scavenges then take 10 ms instead of 0.2 ms.
   */
  readonly responses: ServerResponse[];
  readonly input: ParserInput;
  /** The path of the last request that was forwarded to another node. */
  forwardedPath?: string;
  /** When the server stopped reading while a pipelined request was waiting. It is reset whenever a response closes. */
  stalledSinceMs?: number | undefined;
}

/**
 * When this many pipelined requests wait for their turn, another one closes its connection, unless that is
 * authenticated.
 */
const waitingRequestsMax = 4096;

/** If a request's target is an absolute URL, its host replaces the `Host` header (RFC 9112, section 3.2.2). */
function useOriginForm(req: IncomingMessage): void {
  const absolute = /^https?:\/\/([\w.:[\]-]+)(\/[^?]*)?(\?.*)?$/i.exec(req.url ?? "");
  if (absolute === null) return;
  const [, host, path = "/", query = ""] = absolute;
  req.headers.host = host;
  req.url = path + query;
}

/** Serves HTTP/1.1 connections with Node's parser. */
export class Http1Server {
  private readonly server;
  private readonly connections = new Map<Socket, Connection>();
  private waitingRequests = 0;

  constructor(
    private readonly context: ServerContext,
    private readonly router: RequestRouter,
    private readonly cors: Cors,
    private readonly unread: UnreadResponses,
    /** The budget of `openRequestBytesMax`. */
    private readonly requests: Budget,
  ) {
    const { limits } = context;
    this.server = createServer({
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.headersTimeoutMs,
      // Whoever reads a body detects that it has stalled. A body that makes progress may take long.
      requestTimeout: 0,
      keepAliveTimeout: limits.idleTimeoutMs,
      connectionsCheckingInterval: Math.max(50, Math.min(1000, limits.headersTimeoutMs / 4)),
      insecureHTTPParser: false,
      // Node would respond to a request without a host by itself, and no limit on pipelining would count it.
      requireHostHeader: false,
      noDelay: true,
    });
    this.server.maxHeadersCount = limits.headersMax + 1;
    startTimeoutChecks(this.server);
    this.server.on("request", (req, res) => this.request(req, res));
    // Whoever reads the body sends the 100 response.
    this.server.on("checkContinue", (req, res) => this.request(req, res));
    this.server.on("checkExpectation", (req, res) => this.request(req, res, true));
  }

  /** Takes over a connection. */
  add(guard: SocketGuard): void {
    const { socket } = guard;
    const { turns, budget } = this.context;
    socket.on("close", () => this.connections.delete(socket));
    this.server.emit("connection", socket);
    const input = new ParserInput(guard, () => turns.wait(clientOf(guard, budget)));
    this.connections.set(socket, { guard, responses: [], input });
  }

  /** Limits the number of pipelined requests. If there are too many, it closes the connection and returns false. */
  private admit({ guard, responses, input }: Connection, request: IncomingMessage): boolean {
    const { limits, observe } = this.context;
    const isOverloaded = responses.length > 0 && !guard.known && this.waitingRequests >= waitingRequestsMax;
    if (isOverloaded || responses.length >= limits.pipelinedRequestsMax) {
      observe.abuse?.("pipelining", guard.peer);
      guard.drop();
      return false;
    }
    // An ordinary request never waits because of earlier requests' lines. Pipelined heads are covered by the limits
    // above.
    input.refund(responses.length === 0 ? Number.POSITIVE_INFINITY : request.rawHeaders.length / 2 + 2);
    return true;
  }

  /**
   * Closes the connections that a pipelined request has stalled for `requestTimeoutMs`. Node stops reading a socket when
   * nobody consumes a request's body, and then cannot see the client disconnect. Behind an endless response, the connection
   * would stay open for ever. `suspendedMs` is the part of the time since the last check that does not count against the
   * client.
   */
  check(nowMs: number, suspendedMs: number): void {
    for (const connection of this.connections.values()) {
      const { guard, responses, stalledSinceMs = nowMs } = connection;
      if (responses.length <= 1 || !isPausedByServer(guard.socket)) {
        connection.stalledSinceMs = undefined;
        continue;
      }
      connection.stalledSinceMs = Math.min(nowMs, stalledSinceMs + suspendedMs);
      if (nowMs - connection.stalledSinceMs <= this.context.limits.requestTimeoutMs) continue;
      this.context.observe.abuse?.("pipelining", guard.peer);
      guard.drop();
    }
  }

  /** Closes idle connections now, and the others after their pending responses. */
  closeIdle(): void {
    for (const { responses } of this.connections.values())
      for (const response of responses) response.shouldKeepAlive = false;
    this.server.closeIdleConnections();
  }

  /** Closes the connections that owe no response, even if their client is still sending. */
  closeFinished(): void {
    for (const [socket, { responses }] of this.connections) if (responses.length === 0) socket.destroy();
  }

  close(): void {
    this.server.close();
  }

  /** Node calls this from its parser, outside any guarded emitter, so it has to catch exceptions itself. */
  private request(req: IncomingMessage, res: ServerResponse, hasUnknownExpectation = false): void {
    const connection = this.connections.get(req.socket);
    if (connection === undefined) {
      req.socket.destroy();
      return;
    }
    if (!this.admit(connection, req)) return;
    const { guard, responses } = connection;
    guard.emitter(req);
    guard.emitter(res);
    guard.method(res, "writeHead");
    if (responses.length > 0 && !this.countPipelined(guard, req, res)) return;
    discardTrailers(req);
    limitChunks(req, this.context.budget, this.unread, guard, () => guard.drop());
    responses.push(res);
    res.on("close", () => {
      const at = responses.indexOf(res);
      if (at >= 0) responses.splice(at, 1);
      connection.stalledSinceMs = undefined;
    });
    if (req.httpVersion === "1.1" && req.headers.host === undefined)
      return void res.writeHead(400, { Connection: "close" }).end();
    if (hasUnknownExpectation) return void res.writeHead(417).end();
    const serve = (): void => {
      try {
        if (!guard.socket.destroyed) this.serve(connection, req, res);
      } catch (cause) {
        guard.fail(cause, "request");
      }
    };
    // These requests are not authenticated yet. Queuing them all under one name also keeps their order.
    const turn = responses.length > 1 ? this.context.turns.wait(anonymousClient) : undefined;
    if (turn === undefined) return serve();
    this.waitingRequests++;
    void turn.then(() => {
      this.waitingRequests--;
      serve();
    });
  }

  /**
   * Counts the memory of a pipelined request. If there is no room, it closes the connection and returns false. A
   * connection's first request is not counted, because the connection limit covers it.
   */
  private countPipelined(guard: SocketGuard, req: IncomingMessage, res: ServerResponse): boolean {
    const memory = guard.known ? this.requests.part(guard.caller, guard.peer) : this.requests.anonymousPart(guard.peer);
    res.on("close", () => memory.set(0));
    if (memory.set(requestMemory(req.rawHeaders) + req.url!.length)) return true;
    this.context.observe.abuse?.("pipelining", guard.peer);
    guard.drop();
    return false;
  }

  private serve(connection: Connection, req: IncomingMessage, res: ServerResponse): void {
    const { guard } = connection;
    const { limits, closing } = this.context;
    if (closing) res.shouldKeepAlive = false;
    const id = requestIdOf(req.headers);
    const verb = req.method ?? "";
    useOriginForm(req);
    req.url = this.cors.takeToken(req.url ?? "", req.headers);
    res.setHeader(requestIdHeader, id);
    for (const [name, value] of Object.entries(this.cors.headers(req.headers, verb, req.url) ?? {}))
      res.setHeader(name, value);
    reportHttp1(this.context, id, req, res, guard.peer);
    const exchange = (): Http1Exchange => new Http1Exchange(req, res, guard, this.context);
    // Node silently drops headers beyond its limit, and a dropped header could be one that restricts the request.
    if (req.rawHeaders.length > 2 * limits.headersMax) return refuse(exchange(), 431, { connection: "close" });
    const path = pathOf(req.url);
    if (this.isLocalAgain(connection, { path, verb, header: req.headers, peer: guard.peer }))
      res.shouldKeepAlive = false;
    this.router.route({
      path,
      hasQuery: req.url.length > path.length + 1,
      verb,
      header: req.headers,
      peer: guard.peer,
      http2: false,
      forwarded: false,
      allowedPaths: guard.allowedPaths,
      closeOverLimit: guard.closeOverLimit,
      isGone: () => req.socket.destroyed,
      turn: () => this.context.turns.wait(clientOf(guard, this.context.budget)),
      fail: (cause) => guard.fail(cause, "request"),
      addHeader: (name, value) => void res.setHeader(name, value),
      exchange,
      serve: (handler) => {
        this.unread.add(req, res, guard.peer, () => req.socket.destroy());
        // A queued response that is destroyed would keep its connection until its turn, which may never come.
        if (res.socket === null) res.once("close", () => res.writableFinished || guard.drop());
        handler(req, res);
      },
    });
  }

  /**
   * Reports whether this node now serves a path that it forwarded before, because it has become the leader. The
   * connection is then closed, so that the client's next one can use the cheaper BufferedConnection.
   */
  private isLocalAgain(connection: Connection, request: Parameters<Placement["isHere"]>[0]): boolean {
    const { placement } = this.context;
    if (placement?.active !== true) return false;
    if (placement.isHere(request)) return connection.forwardedPath === request.path;
    connection.forwardedPath = request.path;
    return false;
  }
}
