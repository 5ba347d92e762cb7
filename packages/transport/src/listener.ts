// The entry point of the transport. A listener takes the connections of its ports, passes each to the server for its
// HTTP version, runs the timers that enforce timeouts, and shuts everything down.

import type { AddressInfo, Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { Registry } from "@bufbuild/protobuf";
import { type Clock, repeat, systemClock } from "@corvo/protocol";
import { type Authenticate, methodPath, type OnError, type Route } from "./calls/handler.js";
import type { NodeHandler } from "./calls/http.js";
import type { Observer } from "./calls/observer.js";
import { OpenCalls } from "./calls/open-calls.js";
import type { ServerContext } from "./http/context.js";
import { type BrowserTokens, Cors } from "./http/cors.js";
import type { Placement } from "./http/incoming-request.js";
import { type BufferedHandler, BufferedServer } from "./http1/buffered-server.js";
import { Http1Server } from "./http1/server.js";
import { type ForwardedRequest, Http2Server } from "./http2/server.js";
import { Codecs } from "./json/codec.js";
import { ConnectionGuard, type SocketGuard, setGuard } from "./limits/connection-guard.js";
import { ConnectionShares } from "./limits/connection-shares.js";
import { Budget } from "./limits/memory-budget.js";
import { ProbeSlots } from "./limits/probe-slots.js";
import { resolveLimits, type TimedLimits, type TransportLimits } from "./limits/settings.js";
import { SharedTurns } from "./limits/shared-turns.js";
import { SmallRecords } from "./limits/tls-floods.js";
import { afterLongResponses, UnreadResponses } from "./limits/unread-responses.js";
import { Port } from "./port.js";
import { Router } from "./router.js";

export interface ListenerOptions {
  routes: readonly Route[];
  /**
   * Handles everything that is not RPC: REST, health checks and pages. It may stop reading a request at any point, and
   * the rest of the body is then drained.
   */
  http: NodeHandler;
  /** Gets the first chance at REST requests that arrived in one piece over HTTP/1.1, before `http`. */
  whole?: BufferedHandler;
  limits?: Partial<TransportLimits>;
  /** The paths of health probes, which are served even at the connection limit. By default there are none. */
  probePaths?: ReadonlySet<string>;
  /**
   * Measures time limits, deadlines and durations. Default: the system's clock. Timers that belong to Node or connect-es
   * always run in real time: the header and idle timeouts of Node's HTTP/1.1 server, and deadlines of calls that connect-es serves.
   */
  clock?: Clock;
  /** Receives errors inside handlers or the transport, for the log. Callers never see them. */
  onError: OnError;
  /**
   * Runs once for each RPC call, before the body is read. It does not run for `http`. By default all callers are
   * accepted.
   */
  authenticate?: Authenticate;
  /**
   * Runs for each new connection. If it returns a promise, the connection's requests wait for it, and have its result as
   * their `peer`, also on the node to which they are forwarded. It must not reject.
   */
  describePeer?: (socket: Socket) => Promise<string> | undefined;
  observe?: Observer;
  /** Decides which requests another node serves. By default this node serves them all. */
  placement?: Placement;
  /** The origins whose pages may read responses, or `*` for every origin. By default there are none. */
  corsOrigins?: readonly string[];
  browserTokens?: BrowserTokens;
  /** Whether requests and responses may use gzip, through connect-node. It is off by default. */
  compression?: boolean;
  /**
   * The memory for unfinished bodies, if it is shared with others. By default this listener gets `bufferedBytesMax` to
   * itself.
   */
  budget?: Budget;
  /** Whether unknown fields in JSON are an error. By default they are only named in the `Corvo-Warning` header. */
  strict?: boolean;
  /** The message types that `google.protobuf.Any` may contain in JSON. The thread for long messages has none. */
  registry?: Registry;
}

/** How often the memory of unread responses is checked, if long ones do not cause that earlier. */
const unreadCheckMs = 250;
/** How often a shutdown looks for connections that stay open although they have all their responses. */
const finishedCheckMs = 250;

/**
 * Serves HTTP/1.1 and cleartext HTTP/2, distinguished by their first bytes. `Upgrade: h2c` is ignored, as RFC
 * 7540 §3.2 allows. Its limits apply to all its ports together, so a process needs only one.
 */
export class Listener {
  readonly context: ServerContext;
  private readonly http1: Http1Server;
  private readonly http2: Http2Server;
  /** Serves HTTP/1.1 connections until they send a request that needs Node's parser. */
  private readonly buffered: BufferedServer;
  private readonly describePeer: ListenerOptions["describePeer"];
  private readonly guards = new Set<SocketGuard>();
  private readonly shares: ConnectionShares;
  private readonly probes: ProbeSlots;
  private readonly unread: UnreadResponses;
  private readonly stopChecks: (() => void)[];
  private checkedAtMs: number;
  private port: Port | undefined;
  private readonly otherPorts: Port[] = [];
  private closing: Promise<void> | undefined;
  private allClosed: (() => void) | undefined;

  constructor(options: ListenerOptions) {
    this.context = contextOf(options);
    this.describePeer = options.describePeer;
    const cors = new Cors(options.corsOrigins ?? [], options.browserTokens);
    const router = new Router(this.context, options.http);
    const { connectionsMax } = this.context.limits;
    const closed = (peer: string) => this.context.observe.abuse?.("connections", peer);
    this.shares = new ConnectionShares(connectionsMax, this.context.budget.namesOf, closed);
    this.probes = new ProbeSlots(connectionsMax, options.probePaths, this.context.clock, closed);
    this.unread = new UnreadResponses(this.context, this.guards);
    const requests = new Budget(this.context.limits.openRequestBytesMax, this.context.budget.namesOf);
    this.http1 = new Http1Server(this.context, router, cors, this.unread, requests);
    this.http2 = new Http2Server(this.context, router, cors, this.unread, requests);
    this.buffered = new BufferedServer(this.context, router.native, options.whole, (guard) => this.http1.add(guard));
    const { clock, limits } = this.context;
    this.checkedAtMs = clock.monotonicMs();
    this.stopChecks = [
      repeatAfterIo(clock, checkIntervalMs(limits), () => this.check()),
      repeatAfterIo(clock, unreadCheckMs, () => this.unread.limit()),
      afterLongResponses(() => this.unread.limit()),
    ];
  }

  /**
   * Opens a port and serves it. Port 0 picks a free one. The default host accepts only local clients, and an empty host
   * means all addresses.
   */
  async listen(port: number, host = "127.0.0.1"): Promise<AddressInfo> {
    const {
      limits: { connectionsMax },
      clock,
    } = this.context;
    return this.attach(await Port.open({ port, host: host === "" ? undefined : host, connectionsMax, clock }));
  }

  /** Serves a port that another listener has released. */
  attach(port: Port): AddressInfo {
    this.port = port;
    return this.serve(port);
  }

  /**
   * Serves only `allowedPaths` on an additional port, which was opened `beside` the first. `release` does not return
   * this port; it closes with the listener.
   */
  attachOther(port: Port, allowedPaths: ReadonlySet<string>): AddressInfo {
    this.otherPorts.push(port);
    return this.serve(port, allowedPaths);
  }

  private serve(port: Port, allowedPaths?: ReadonlySet<string>): AddressInfo {
    port.attach({
      connected: (socket) => this.accept(socket, allowedPaths),
      dropped: (peer, why) => this.context.observe.abuse?.(why, peer),
      failed: (cause) => this.context.onError(cause, "listener"),
    });
    return port.address;
  }

  /**
   * Serves a request that another node has forwarded. Requests from clients never get here, whatever their headers say.
   */
  forwarded(request: ForwardedRequest): void {
    this.http2.forwarded(request);
  }

  /**
   * Closes idle connections, and the others after their calls. New connections wait for the next listener of the port.
   */
  release(): Port | undefined {
    const released = this.port;
    this.port = undefined;
    released?.detach();
    this.endConnections();
    return released;
  }

  get address(): AddressInfo | undefined {
    return this.port?.address;
  }
  /** The number of open connections. */
  get connections(): number {
    return this.guards.size;
  }
  /** The number of HTTP/1.1 connections that are served without Node's parser. */
  get bufferedConnections(): number {
    return this.buffered.size;
  }
  /** The number of RPCs in progress, including those whose response is still being read. */
  get calls(): number {
    return this.open.size;
  }
  /** The RPCs in progress. The server uses this to abort the calls of a principal that has lost its access. */
  get open(): OpenCalls {
    return this.context.open;
  }
  /** The size of all bodies in memory. */
  get bufferedBytes(): number {
    return this.context.budget.used;
  }

  /**
   * Stops accepting connections, closes streams, waits at most `graceMs` for unary calls, and then closes the remaining
   * connections.
   */
  close({ graceMs }: { graceMs: number }): Promise<void> {
    return (this.closing ??= this.shutdown(graceMs));
  }

  private accept(socket: Socket, allowedPaths: ReadonlySet<string> | undefined): void {
    const { observe } = this.context;
    const peer = socket.remoteAddress ?? "";
    const guard = new ConnectionGuard(socket, (cause, where, peer) => observe.failed?.(cause, where, peer), peer);
    guard.allowedPaths = allowedPaths;
    if (!this.shares.add(guard) && !this.probes.add(guard)) return;
    setGuard(socket, guard);
    if (socket instanceof TLSSocket)
      guard.smallRecords = new SmallRecords(() => {
        observe.abuse?.("small records", peer);
        guard.drop();
      });
    this.guards.add(guard);
    socket.on("error", () => {
      // `close` follows.
    });
    let httpVersion: "1.1" | "2" | undefined;
    socket.on("close", () => {
      this.guards.delete(guard);
      if (httpVersion !== undefined) observe.connection?.(-1, httpVersion);
      if (this.guards.size === 0) this.allClosed?.();
    });
    const serve = (): void =>
      detectProtocol(socket, this.context, (http) => {
        httpVersion = http;
        observe.connection?.(1, http);
        if (http === "2") this.http2.add(guard);
        else this.buffered.add(guard);
      });
    const description = this.describePeer?.(socket);
    if (description === undefined) return serve();
    void description.then((described) => {
      guard.peer = described;
      // A socket that has ended without any data would never report that again.
      if (socket.readableEnded) socket.destroy();
      if (!socket.destroyed) serve();
    });
  }

  private check(): void {
    const { clock, limits } = this.context;
    const nowMs = clock.monotonicMs();
    // A late check means that the process was suspended, or that a test has moved the clock. Clients could not be served
    // in that time, so it makes no connection idle and no PING overdue.
    const suspendedMs = Math.max(0, nowMs - this.checkedAtMs - checkIntervalMs(limits));
    this.checkedAtMs = nowMs;
    this.open.visit((call) => call.check(nowMs));
    this.http1.check(nowMs, suspendedMs);
    this.http2.check(nowMs, suspendedMs);
    this.unread.check(nowMs);
    this.buffered.check(nowMs, suspendedMs);
  }

  /** Closes idle connections now, and the others after their calls. */
  private endConnections(): void {
    this.context.closing = true;
    this.http2.closeIdle();
    this.http1.closeIdle();
    this.buffered.closeIdle();
  }

  /** Closes the streams and connections that are owed nothing, and only wait for their client to finish. */
  private closeFinished(): void {
    this.http2.closeFinished();
    this.http1.closeFinished();
    for (const { socket } of this.guards) if (socket.writableFinished || socket.bytesRead === 0) socket.destroy();
  }

  private async shutdown(graceMs: number): Promise<void> {
    const stopped = Promise.all([this.port, ...this.otherPorts].map((port) => port?.close()));
    this.open.visit((call) => call.shutdown());
    this.endConnections();
    // Node has no event for some of these states. They are polled in real time, so that a shutdown also ends on a clock
    // that stands still.
    const stopClosing = repeat(systemClock, finishedCheckMs, () => this.closeFinished());
    if (this.guards.size > 0)
      await new Promise<void>((resolve) => {
        const cancelTimer = this.context.clock.after(graceMs, resolve);
        this.allClosed = () => {
          cancelTimer();
          resolve();
        };
      });
    for (const { socket } of this.guards) socket.destroy();
    stopClosing();
    for (const stop of this.stopChecks) stop();
    this.http1.close();
    await stopped;
  }
}

function contextOf(options: ListenerOptions): ServerContext {
  const limits = resolveLimits(options.limits);
  return {
    routes: new Map(options.routes.map((route) => [methodPath(route.method), route])),
    limits,
    clock: options.clock ?? systemClock,
    authenticate: options.authenticate,
    onError: options.onError,
    observe: options.observe ?? {},
    placement: options.placement,
    codecs: new Codecs(options.registry, options.strict ?? false),
    compression: options.compression ?? false,
    budget: options.budget ?? new Budget(limits.bufferedBytesMax),
    turns: new SharedTurns(),
    open: new OpenCalls(),
    closing: false,
  };
}

/** Like `repeat`, but each run comes after the pending I/O, so that a check never overlooks input that has already arrived. */
function repeatAfterIo(clock: Clock, intervalMs: number, run: () => void): () => void {
  let isStopped = false;
  const setTimer = (): (() => void) => clock.after(intervalMs, () => clock.soon(fire), { unref: true });
  const fire = (): void => {
    if (isStopped) return;
    cancelTimer = setTimer();
    run();
  };
  let cancelTimer = setTimer();
  return () => {
    isStopped = true;
    cancelTimer();
  };
}

function checkIntervalMs(limits: TransportLimits): number {
  const shortestMs = Math.min(
    limits.headersTimeoutMs,
    limits.requestTimeoutMs,
    limits.readerTimeoutMs,
    limits.idleTimeoutMs,
    limits.keepaliveTimeoutMs,
  );
  return Math.max(25, Math.min(1000, shortestMs / 4));
}

/**
 * Detects a connection's HTTP version from its first bytes, which are `PRI` only for HTTP/2, and puts them back. It
 * listens for `readable`, because with a `data` listener the HTTP/2 session would never receive those bytes.
 */
function detectProtocol(socket: Socket, { limits, clock }: TimedLimits, found: (http: "1.1" | "2") => void): void {
  const cancelTimer = clock.after(limits.headersTimeoutMs, () => socket.destroy());
  let held: Buffer | undefined;
  const onError = (): void => {
    socket.destroy();
  };
  const onReadable = (): void => {
    for (;;) {
      const chunk: Buffer | null = socket.read();
      if (chunk === null) return;
      held = held === undefined ? chunk : Buffer.concat([held, chunk]);
      const preface =
        held.length >= 3
          ? held.subarray(0, 3).equals(pri)
          : !pri.subarray(0, held.length).equals(held)
            ? false
            : undefined;
      if (preface === undefined) continue;
      leave();
      socket.unshift(held);
      found(preface ? "2" : "1.1");
      return;
    }
  };
  const leave = (): void => {
    cancelTimer();
    socket.off("readable", onReadable).off("error", onError).off("close", leave).off("end", onError);
  };
  socket.on("readable", onReadable).on("error", onError).on("close", leave).on("end", onError);
}

const pri = Buffer.from("PRI");
