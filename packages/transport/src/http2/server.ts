// Serves HTTP/2 connections with Node's server, and requests that other nodes have forwarded. It puts each session
// under the limits in this folder, and hands each stream to the router.

import {
  constants,
  createServer,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import { pathOf, requestIdHeader, requestIdOf } from "../calls/http.js";
import { reportHttp2 } from "../calls/observer.js";
import type { ServerContext } from "../http/context.js";
import type { Cors } from "../http/cors.js";
import { refuse } from "../http/exchange.js";
import type { IncomingRequest, RequestRouter } from "../http/incoming-request.js";
import { ConnectionGuard, type SocketGuard, setGuard } from "../limits/connection-guard.js";
import type { Budget } from "../limits/memory-budget.js";
import { limitChunks } from "../limits/request-chunks.js";
import { headerFieldsMax } from "../limits/settings.js";
import { clientOf } from "../limits/shared-turns.js";
import type { UnreadResponses } from "../limits/unread-responses.js";
import {
  createRequest,
  createResponse,
  freeWhenAbandoned,
  keepSession,
  resetStream,
  rewriteResponseHeaders,
} from "../node-patches/index.js";
import { Http2AbuseLimiter } from "./abuse-limiter.js";
import { Http2Exchange } from "./exchange.js";
import { SessionInput } from "./session-input.js";

/** A request that another node has forwarded. */
export interface ForwardedRequest {
  stream: ServerHttp2Stream;
  header: IncomingHttpHeaders;
  rawHeaders: string[];
  /** The address of the original client. */
  client: string;
  /**
   * Returns extra response headers. `names` are those under which limits count the caller, or undefined if it is
   * unauthenticated.
   */
  more(names: readonly string[] | undefined): Record<string, string>;
}

const unlimited = 2 ** 31 - 1;

/** Forwarded requests take their turns as one client, because their callers are not known yet. */
const otherNodes = "other nodes";

/** Serves HTTP/2 connections. */
export class Http2Server {
  private readonly server;
  private readonly abuse: Http2AbuseLimiter;

  constructor(
    private readonly context: ServerContext,
    private readonly router: RequestRouter,
    private readonly cors: Cors,
    private readonly unread: UnreadResponses,
    requests: Budget,
  ) {
    const { limits, observe, clock } = context;
    this.abuse = new Http2AbuseLimiter(limits, observe, requests, clock);
    this.server = createServer({
      maxSessionMemory: limits.sessionMemoryMiB,
      maxHeaderListPairs: headerFieldsMax(limits),
      maxSessionInvalidFrames: limits.invalidFramesMax,
      maxSessionRejectedStreams: limits.resetsBurst,
      // nghttp2 counts every reset, also that of a long poll, so the abuse limiter takes its place.
      streamResetBurst: unlimited,
      streamResetRate: unlimited,
      settings: {
        maxConcurrentStreams: limits.streamsPerConnectionMax,
        maxHeaderListSize: limits.headerBytesMax,
        initialWindowSize: limits.streamWindowBytes,
        enablePush: false,
        enableConnectProtocol: false,
      },
    });
    this.server.on("sessionError", () => {
      // Node closes a session that has violated the protocol.
    });
    const onStream = (stream: ServerHttp2Stream, header: IncomingHttpHeaders, _flags: number, raw: string[]): void =>
      this.stream(stream, header, raw);
    this.server.on("stream", onStream);
  }

  /** Takes over a connection. */
  add(guard: SocketGuard): void {
    const { socket } = guard;
    socket.allowHalfOpen = false;
    const onSession = (session: ServerHttp2Session): void => {
      session.setLocalWindowSize(this.context.limits.connectionWindowBytes);
      const frames = this.abuse.add(session, guard);
      const rejected = (): void => this.abuse.destroy({ session, connection: guard }, "header blocks");
      new SessionInput(session, guard, frames, rejected, () => this.turn(guard)).start();
    };
    this.server.once("session", onSession);
    this.server.emit("connection", socket);
    if (!this.server.listeners("session").includes(onSession)) return;
    // With TLS, Node creates no session unless ALPN chose h2. It would go on reading the socket for 10 s, without any
    // of our limits.
    this.server.off("session", onSession);
    guard.drop();
  }

  check(nowMs: number, suspendedMs: number): void {
    this.abuse.check(nowMs, suspendedMs);
  }

  /** Sends GOAWAY on all connections. Each one closes when its streams have finished. */
  closeIdle(): void {
    this.abuse.close();
  }

  closeFinished(): void {
    this.abuse.closeFinished();
  }

  /** See `Listener.forwarded`. */
  forwarded({ stream, header, rawHeaders, client, more }: ForwardedRequest): void {
    const failed = (cause: unknown, where: string): void => this.context.observe.failed?.(cause, where, client);
    const guard = new ConnectionGuard(stream, failed, client);
    const names = () => (guard.known ? this.context.budget.namesOf(guard.caller, client) : undefined);
    rewriteResponseHeaders(stream, (headers) => withShortValues({ ...headers, ...more(names()) }), withShortValues);
    this.request(stream, header, rawHeaders, guard, true);
  }

  private stream(stream: ServerHttp2Stream, header: IncomingHttpHeaders, rawHeaders: string[]): void {
    keepSession(stream);
    const guard = this.abuse.stream(stream, rawHeaders);
    if (guard === undefined) resetStream(stream);
    else this.request(stream, header, rawHeaders, guard, false);
  }

  private request(
    stream: ServerHttp2Stream,
    header: IncomingHttpHeaders,
    rawHeaders: string[],
    guard: ConnectionGuard,
    forwarded: boolean,
  ): void {
    setGuard(stream, guard);
    freeWhenAbandoned(stream);
    const drop = (): void => resetStream(stream, constants.NGHTTP2_ENHANCE_YOUR_CALM);
    limitChunks(stream, this.context.budget, this.unread, guard, drop);
    if (stream.destroyed) return;
    const verb = header[":method"] as string;
    // All protocols see the host under one name.
    if (header[":authority"] !== undefined) header.host = header[":authority"];
    const id = requestIdOf(header);
    const url = (header[":path"] = this.cors.takeToken(header[":path"] ?? "", header));
    const more: Record<string, string> = { [requestIdHeader]: id, ...this.cors.headers(header, verb, url) };
    reportHttp2(this.context, id, header, stream, guard.peer);
    const exchange = (): Http2Exchange => new Http2Exchange(stream, header, guard, this.context, more);
    stream.on("error", ignoreReset);
    if (verb === "CONNECT") return refuse(exchange(), 405, { allow: "GET, POST" });
    const path = pathOf(url);
    const incoming: IncomingRequest = {
      path,
      hasQuery: url.length > path.length + 1,
      verb,
      header,
      peer: guard.peer,
      http2: true,
      forwarded,
      allowedPaths: guard.allowedPaths,
      closeOverLimit: guard.closeOverLimit,
      isGone: () => stream.closed || stream.destroyed,
      turn: () => (forwarded ? this.context.turns.wait(otherNodes) : this.turn(guard)),
      fail: (cause) => guard.fail(cause, "stream"),
      addHeader(name, value) {
        more[name] = value;
      },
      exchange,
      serve: (handler) => {
        const response = createResponse(stream);
        guard.method(response, "writeHead");
        for (const [name, value] of Object.entries(more)) response.setHeader(name, value);
        const request = createRequest(stream, header, rawHeaders);
        limitChunks(request, this.context.budget, this.unread, guard, drop);
        // The body is empty, and Node reported its end before the request object existed.
        if (stream.readableEnded) request.push(null);
        this.unread.add(request, response, guard.peer, () => resetStream(stream));
        handler(request, response);
      },
    };
    // One read can bring hundreds of streams. The first is served at once, because it shows whether the connection has
    // a credential.
    const turn = stream.id === 1 ? undefined : incoming.turn();
    if (turn === undefined) return this.router.route(incoming);
    turn.then(() => (incoming.isGone() ? undefined : this.router.route(incoming))).catch(incoming.fail);
  }

  private turn(guard: ConnectionGuard): Promise<void> | undefined {
    return this.context.turns.wait(clientOf(guard, this.context.budget));
  }
}

/** A stream can be reset while it waits for its turn or for the leader. Its request learns of that through `close`. */
function ignoreReset(): void {}

/** Well below the 64 KiB at which nghttp2 closes a session. This server's longest error has 18,000 characters. */
const valueCharsMax = 20_000;

/** Replaces header values that are long enough to close the session, for a session that many callers share. */
export function withShortValues(headers: OutgoingHttpHeaders): OutgoingHttpHeaders {
  let short = headers;
  for (const name in headers)
    if (String(headers[name]).length > valueCharsMax) short = { ...short, [name]: "too long" };
  return short;
}
