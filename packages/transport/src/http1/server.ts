import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { pathOf, reportHttp1 } from "../core/answered.js";
import type { Budget } from "../core/budget.js";
import type { SocketGuard } from "../core/connection-guard.js";
import type { ServerContext } from "../core/context.js";
import type { Cors } from "../core/cors.js";
import { requestIdHeader, requestIdOf } from "../core/request-id.js";
import { requestMemory } from "../core/request-memory.js";
import { anonymousClient, clientOf } from "../core/shared-turns.js";
import { limitChunks } from "../core/small-chunks.js";
import type { UnreadAnswers } from "../core/unread-answers.js";
import { Http1Exchange } from "../native/exchange.js";
import type { Placement } from "../placement.js";
import { type Router, refuse } from "../router.js";
import { ParserInput } from "./parser-input.js";

interface Connection {
  readonly guard: SocketGuard;
  /**
   * Responses that are not through. An array: a Set that is added to and deleted from all the time leaves a chain of dead tables behind that
   * carries every response into the old generation (10 ms scavenges instead of 0.2 ms).
   */
  readonly responses: ServerResponse[];
  /** Number of requests that Node has answered itself, for example those without a host. */
  refusedByNode: number;
  /** Path of the last request that this node did not serve itself. */
  elsewhere?: string;
}

/** Node's parser of a connection. It calls `onIncoming` for the head of each request. */
interface Parser {
  onIncoming(request: IncomingMessage, keepAlive: boolean): number;
}
/** A result of `onIncoming`: the remaining bytes are not HTTP. */
const stopParsing = 2;
/** When so many pipelined requests wait for their turn, another one closes its connection, unless that has a credential. */
const waitingRequestsMax = 4096;

const ignore = (): void => {};

/** Serves HTTP/1.1 connections with Node's parser. */
export class Http1Server {
  private readonly server;
  private readonly connections = new Map<Socket, Connection>();
  private waitingRequests = 0;

  constructor(
    private readonly context: ServerContext,
    private readonly router: Router,
    private readonly cors: Cors,
    private readonly unread: UnreadAnswers,
    /** For `openRequestBytesMax`. */
    private readonly requests: Budget,
  ) {
    const { limits } = context;
    this.server = createServer({
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.headersTimeoutMs,
      // The reader of a body ends it when it stalls. One that makes progress may take long.
      requestTimeout: 0,
      keepAliveTimeout: limits.idleTimeoutMs,
      connectionsCheckingInterval: Math.max(50, Math.min(1000, limits.headersTimeoutMs / 4)),
      insecureHTTPParser: false,
      noDelay: true,
    });
    this.server.maxHeadersCount = limits.headersMax + 1;
    // Node starts its watch over slow requests when a server listens; this one is handed its connections.
    this.server.emit("listening");
    this.server.on("request", (req, res) => this.request(req, res));
    // The reader of the body sends the 100.
    this.server.on("checkContinue", (req, res) => this.request(req, res));
  }

  /** Serves a connection from here on. */
  add(guard: SocketGuard): void {
    const { socket } = guard;
    const responses: ServerResponse[] = [];
    const connection = { guard, responses, refusedByNode: 0 };
    this.connections.set(socket, connection);
    socket.on("close", () => {
      this.connections.delete(socket);
      setImmediate(() => {
        // Node tells a pipelined response that was not its connection's first nothing of the end.
        for (const response of [...responses]) {
          response.destroyed = true;
          response.emit("close");
        }
      });
    });
    this.server.emit("connection", socket);
    this.limitParser(connection);
  }

  /** Node parses all that it has read, also after the connection was closed, and one read can bring 2,400 requests. */
  private limitParser(connection: Connection): void {
    const { guard, responses } = connection;
    const { limits, observe, turns, budget } = this.context;
    const input = new ParserInput(guard, () => turns.wait(clientOf(guard, budget)));
    const { parser } = guard.socket as Socket & { parser: Parser };
    const { onIncoming } = parser;
    parser.onIncoming = (request, keepAlive) => {
      if (guard.socket.destroyed) return stopParsing;
      const isCrowded = responses.length > 0 && !guard.known && this.waitingRequests >= waitingRequestsMax;
      if (isCrowded || responses.length + connection.refusedByNode >= limits.pipelinedRequestsMax) {
        observe.abuse?.("pipelining", guard.peer);
        guard.drop();
        return stopParsing;
      }
      // An ordinary request never waits for the lines of earlier ones. The heads of pipelined ones have the limits above.
      const isFirst = responses.length + connection.refusedByNode === 0;
      input.forgive(isFirst ? Number.POSITIVE_INFINITY : request.rawHeaders.length / 2 + 2);
      connection.refusedByNode++; // until `request` gets it
      return onIncoming.call(parser, request, keepAlive);
    };
  }

  /** Idle connections end now, the others after the responses that they carry. */
  closeIdle(): void {
    for (const { responses } of this.connections.values())
      for (const response of responses) response.shouldKeepAlive = false;
    this.server.closeIdleConnections();
  }

  /** Closes the connections that owe no response, even if their client is still sending. */
  closeAnswered(): void {
    for (const [socket, { responses }] of this.connections) if (responses.length === 0) socket.destroy();
  }

  close(): void {
    this.server.close();
  }

  /** Node calls this from its parser, where no event of a guarded emitter is under way. */
  private request(req: IncomingMessage, res: ServerResponse): void {
    const connection = this.connections.get(req.socket);
    if (connection === undefined) {
      req.socket.destroy();
      return;
    }
    connection.refusedByNode--;
    const { guard, responses } = connection;
    guard.emitter(req);
    guard.emitter(res);
    guard.method(res, "writeHead");
    if (responses.length > 0 && !this.countPipelined(guard, req, res)) return;
    // Node would keep trailers, and nothing reads them.
    (req as IncomingMessage & { _addHeaderLines(): void })._addHeaderLines = ignore;
    limitChunks(req, this.context.budget, this.unread, guard, () => guard.drop());
    responses.push(res);
    res.on("close", () => {
      const at = responses.indexOf(res);
      if (at >= 0) responses.splice(at, 1);
    });
    const serve = (): void => {
      try {
        if (!guard.socket.destroyed) this.serve(connection, req, res);
      } catch (cause) {
        guard.fail(cause, "request");
      }
    };
    // Their credentials are not read yet. One line for all also keeps their order.
    const turn = responses.length > 1 ? this.context.turns.wait(anonymousClient) : undefined;
    if (turn === undefined) return serve();
    this.waitingRequests++;
    void turn.then(() => {
      this.waitingRequests--;
      serve();
    });
  }

  /** The first request is limited by the number of connections. False: there is no room, and the connection is closed. */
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
    res.setHeader(requestIdHeader, id);
    for (const [name, value] of Object.entries(this.cors.headers(req.headers, verb) ?? {})) res.setHeader(name, value);
    reportHttp1(this.context, id, req, res, guard.peer);
    const exchange = (): Http1Exchange => new Http1Exchange(req, res, guard, this.context);
    // Node drops headers beyond its count without a word; a dropped one could be the one that forbids.
    if (req.rawHeaders.length > 2 * limits.headersMax) return refuse(exchange(), 431, { connection: "close" });
    const path = pathOf(req.url ?? "");
    if (this.isHereAgain(connection, { path, verb, header: req.headers, peer: guard.peer }))
      res.shouldKeepAlive = false;
    this.router.route({
      path,
      verb,
      header: req.headers,
      peer: guard.peer,
      http2: false,
      forwarded: false,
      allowedPaths: guard.allowedPaths,
      isGone: () => req.socket.destroyed,
      fail: (cause) => guard.fail(cause, "request"),
      addHeader: (name, value) => void res.setHeader(name, value),
      exchange,
      serve: (handler) => {
        this.unread.add(req, res, guard.peer, () => req.socket.destroy());
        if (res.socket === null) destroyWithConnection(res, guard);
        handler(req, res);
      },
    });
  }

  /** This node has become the leader. The client's next connection is served without Node's parser, which costs less. */
  private isHereAgain(connection: Connection, request: Parameters<Placement["isHere"]>[0]): boolean {
    const { placement } = this.context;
    if (placement?.active !== true) return false;
    if (placement.isHere(request)) return connection.elsewhere === request.path;
    connection.elsewhere = request.path;
    return false;
  }
}

/**
 * For a response behind others. Node's `destroy` would wait for its turn, which may never come, and its handler would keep what
 * it holds until then. So the connection ends at once, as it does for the first response.
 */
function destroyWithConnection(res: ServerResponse, { socket }: Connection["guard"]): void {
  res.destroy = () => {
    socket.destroy();
    return res;
  };
}
