// Provides HTTP/2 between nodes, on the port that Raft also uses. It carries forwarded requests, snapshots and
// membership changes. Only nodes with the cluster key pass the TLS handshake, so handlers check no credential. Every
// handler must handle the `error` event of its stream.
import http2, { type ClientHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { type Clock, repeat } from "@corvo/protocol";
import type { TlsLinks } from "@corvo/raft";
import { detachChunks, keepSession, misdirected, transportLimits } from "@corvo/transport";

const { sessionMemoryMiB } = transportLimits;
const protocol = "h2";
const pingIntervalMs = 1000;
/** How often a node checks for idle connections that it can close. */
const spareIntervalMs = 10_000;
/** A connection is closed if no data has arrived on it for this many consecutive ping intervals. */
const unansweredMax = 3;
/**
 * The maximum number of HTTP/2 connections to one node. That node accepts only a limited number of connections on its
 * peer port, and some must remain available for Raft.
 */
const connectionsMax = 32;
/** The maximum number of concurrent streams on one connection. */
const streamsMax = 16_384;
/**
 * The HTTP/2 flow-control window of one stream. This size allows 250 MB/s at a round-trip time of 1 ms. If a client
 * stops reading a forwarded response, this node buffers up to this many bytes, and counts them towards the limit on
 * unread response data for that client.
 */
const streamWindowBytes = 256 * 1024;
/**
 * The HTTP/2 flow-control window of a whole connection. A single `upload` may use the entire window, which allows 200
 * MB/s at a round-trip time of 80 ms.
 */
const sessionWindowBytes = 16 * 1024 * 1024;
/**
 * A request between nodes may have this many more headers than a client's request, because a node adds its own headers
 * when it forwards a request.
 */
const addedHeadersMax = 32;
/**
 * The maximum size in bytes of the headers that this node sends in one request. Node.js closes the HTTP/2 session if
 * the headers are larger. This limit must stay below 144 KiB (nine HTTP/2 frames), because the receiving node closes
 * the session at that size.
 */
const sentHeaderBytesMax = 4 * transportLimits.headerBytesMax;
const settings: http2.Settings = { enablePush: false, initialWindowSize: streamWindowBytes };

export type PeerHandler = (
  stream: http2.ServerHttp2Stream,
  headers: http2.IncomingHttpHeaders,
  rawHeaders: string[],
) => void;

interface Connection {
  readonly address: string;
  readonly session: http2.ClientHttp2Session;
  readonly allowance: ResetAllowance;
  /**
   * Whether the other node has rejected a stream on this connection because of overload. New requests avoid such a
   * connection, because it may keep rejecting streams although it responds to pings.
   */
  isRetired: boolean;
}

type OnStream = (
  stream: http2.ServerHttp2Stream,
  headers: http2.IncomingHttpHeaders,
  flags: number,
  rawHeaders: string[],
) => void;

/** Enlarges the flow-control window for an `upload`, so that it stays fast on a link with a long round trip. */
export function acceptUpload({ session }: http2.ServerHttp2Stream): void {
  if (session?.destroyed === false) session.settings({ initialWindowSize: sessionWindowBytes });
}

/** The HTTP/2 client and server for requests between nodes. It pools the outgoing connections, and closes dead ones. */
export class PeerHttp {
  readonly #links: TlsLinks;
  readonly #clock: Clock;
  readonly #server: http2.Http2Server;
  readonly #handlers = new Map<string, PeerHandler>();
  readonly #dialled = new Set<Connection>();
  readonly #sessions = new Set<http2.Http2Session>();
  readonly #sockets = new Set<Socket>();

  constructor(links: TlsLinks, clock: Clock) {
    this.#clock = clock;
    this.#links = links;
    this.#server = http2.createServer({
      maxSessionMemory: sessionMemoryMiB,
      maxSendHeaderBlockLength: sentHeaderBytesMax,
      maxSessionRejectedStreams: streamsMax,
      // Invalid frames are tolerated, because the forwarded requests of many clients share a connection, and one bad
      // request must not close it.
      maxSessionInvalidFrames: 2 ** 32 - 1,
      maxHeaderListPairs: transportLimits.headersMax + addedHeadersMax,
      settings: { ...settings, maxConcurrentStreams: streamsMax },
    });
    this.#server.on("session", (session) => this.#add(session));
    const onStream: OnStream = (stream, headers, _flags, rawHeaders) => this.#serve(stream, headers, rawHeaders);
    this.#server.on("stream", onStream);
    links.accept(protocol, (socket) => this.#server.emit("connection", this.#track(socket)));
  }

  /**
   * Sends a request to a node's peer port, such as `host:9400`. Requests to the same address share connections. The
   * stream emits `error` if the node cannot be reached or stops responding.
   */
  request(
    peerAddress: string,
    headers: http2.OutgoingHttpHeaders,
    options?: http2.ClientSessionRequestOptions,
  ): http2.ClientHttp2Stream {
    return this.#send(this.#connectionTo(peerAddress), headers, options);
  }

  /**
   * Like `request`, but for a very large body. It gets a connection of its own, so that it can have a large flow-control
   * window and does not delay other requests. The handler on the other node must call `acceptUpload`.
   */
  upload(peerAddress: string, headers: http2.OutgoingHttpHeaders): http2.ClientHttp2Stream {
    const connection = this.#dial(peerAddress);
    this.#dialled.delete(connection);
    // The connection was removed from the pool, so no other request uses it, and `#closeIfSpare` closes it after the
    // upload.
    return this.#send(connection, headers, { endStream: false });
  }

  #send(
    connection: Connection,
    headers: http2.OutgoingHttpHeaders,
    options?: http2.ClientSessionRequestOptions,
  ): http2.ClientHttp2Stream {
    const stream = connection.session.request(headers, options);
    connection.allowance.add(stream);
    stream.once("close", () => {
      if (stream.rstCode === http2.constants.NGHTTP2_ENHANCE_YOUR_CALM) connection.isRetired = true;
    });
    keepSession(stream);
    detachChunks(stream);
    return stream;
  }

  /** Returns the round-trip time to a node in milliseconds, or undefined if it does not respond within a second. */
  async ping(peerAddress: string): Promise<number | undefined> {
    const { session } = this.#connectionTo(peerAddress);
    return await new Promise((resolve) => {
      const cancelTimer = this.#clock.after(pingIntervalMs, () => resolve(undefined));
      const end = (ms?: number): void => {
        cancelTimer();
        resolve(ms);
      };
      const send = (): void => {
        // Node.js emits `connect` even for a session that was destroyed while it was connecting. Calling `ping` on such
        // a session would throw.
        if (session.destroyed) end();
        else session.ping((error, ms) => end(error ? undefined : ms));
      };
      if (session.connecting) session.once("connect", send);
      else send();
    });
  }

  /**
   * Chooses the connection for a request, in this order of preference:
   * - The oldest connection that has room for another stream and has not been reported as overloaded (`isRetired`).
   * - A new connection, if fewer than `connectionsMax` are open. Overloaded connections count towards that limit,
   *   because long-running streams can keep them open indefinitely.
   * - An overloaded connection that has room.
   * - The newest connection.
   */
  #connectionTo(address: string): Connection {
    const open = [...this.#dialled].filter(
      (one) => one.address === address && !one.session.closed && !one.session.destroyed,
    );
    const usable = open.find(({ allowance, isRetired }) => allowance.hasRoom && !isRetired);
    if (usable !== undefined) return usable;
    if (open.length < connectionsMax) return this.#dial(address);
    return open.find(({ allowance }) => allowance.hasRoom) ?? open[connectionsMax - 1];
  }

  /**
   * Closes a connection if it is idle. For each node, the oldest connection that is not marked `isRetired` stays open
   * for future requests.
   */
  #closeIfSpare(connection: Connection): void {
    const oldest = [...this.#dialled].find(({ address, isRetired }) => address === connection.address && !isRetired);
    if (connection !== oldest && connection.allowance.isIdle) connection.session.close();
  }

  /**
   * Registers a handler for the paths that start with `path`, such as `/peer/copy`. The longest matching prefix wins.
   */
  on(path: string, handler: PeerHandler): void {
    this.#handlers.set(path, handler);
  }

  /** Ends the connections to a node that does not respond. Their streams emit `error`. */
  disconnect(peerAddress: string): void {
    for (const { address, session } of this.#dialled)
      if (address === peerAddress) session.destroy(new Error("the other node is not responding"));
  }

  /** Closes all connections and their streams. */
  async close(): Promise<void> {
    const closed = [...this.#sessions].map((session) => new Promise((resolve) => session.once("close", resolve)));
    for (const session of this.#sessions) session.destroy();
    // The sockets are destroyed too, because a session that has begun a graceful close waits for the other node to
    // close the socket, which may never happen.
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(closed);
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.once("close", () => this.#sockets.delete(socket));
  }

  #dial(address: string): Connection {
    const socket = this.#links.connect(address, protocol);
    if (socket === undefined)
      throw new RangeError(`${address} is not a valid address; use host:port, such as node-1:9400`);
    socket.setNoDelay(true);
    const session = http2.connect("http://peer", {
      createConnection: () => this.#track(socket),
      maxSessionMemory: sessionMemoryMiB,
      maxSendHeaderBlockLength: sentHeaderBytesMax,
      peerMaxConcurrentStreams: streamsMax,
      settings,
    });
    // When the socket closes, the session is destroyed with an explicit error. Otherwise Node.js would report the
    // session's streams as if this node had cancelled them.
    socket.prependListener("close", () => session.destroy(new Error(`the connection to ${address} was closed`)));
    const connection = { address, session, allowance: new ResetAllowance(this.#clock), isRetired: false };
    const stopTimer = repeat(this.#clock, spareIntervalMs, () => this.#closeIfSpare(connection));
    // A connection that is closing leaves the pool, so that no new request uses it.
    const forget = (): void => {
      stopTimer();
      this.#dialled.delete(connection);
    };
    session.on("goaway", forget).on("error", forget).on("close", forget);
    this.#dialled.add(connection);
    this.#add(session);
    return connection;
  }

  #add(session: http2.Http2Session): void {
    const widen = (): void => {
      // Node.js emits `connect` even for a session that was destroyed while it was connecting.
      if (!session.destroyed) session.setLocalWindowSize(sessionWindowBytes);
    };
    if (session.connecting) session.once("connect", widen);
    else widen();
    this.#sessions.add(session);
    session.on("error", () => {
      // The error is ignored here, because each of the session's streams reports it to its own caller, and the `close`
      // handler cleans up.
    });
    let read = -1;
    let pending = 0;
    const stopTimer = repeat(this.#clock, pingIntervalMs, () => {
      if (session.destroyed) return;
      const { bytesRead } = session.socket;
      pending = bytesRead === read ? pending + 1 : 0;
      if (pending < unansweredMax) session.ping(() => {});
      else session.destroy(new Error("the other node is not responding"));
      read = bytesRead;
    });
    session.once("close", () => {
      stopTimer();
      this.#sessions.delete(session);
    });
  }

  #serve(stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders, rawHeaders: string[]): void {
    keepSession(stream);
    const path = headers[":path"] ?? "";
    let best = "";
    for (const start of this.#handlers.keys()) if (path.startsWith(start) && start.length > best.length) best = start;
    const handler = this.#handlers.get(best);
    if (handler !== undefined) return handler(stream, headers, rawHeaders);
    // No handler matches. A starting node can vote, and even be elected, before it has registered its handlers, so it
    // responds with a status that makes the sender retry.
    stream.on("error", () => {});
    stream.respond({ ":status": misdirected }, { endStream: true });
  }
}

/**
 * `resetsBurst` and `msPerReset` limit how fast streams are reset (cancelled) on one connection. They stay below the
 * limits of nghttp2, the HTTP/2 library in Node.js, which allows a burst of 1,000 resets and then 33 per second.
 * nghttp2 has a similar limit on malformed requests, which Node.js cannot configure. A malformed request also ends with
 * a reset, so counting resets keeps a connection within both limits.
 */
const resetsBurst = 800;
const msPerReset = 1000 / 25;

/**
 * Limits the open streams of one connection, because an HTTP/2 server closes the whole connection if too many streams
 * are reset. Clients can cancel their forwarded calls at any time, so a connection takes only as many streams as could
 * safely be reset all at once.
 */
class ResetAllowance {
  #open = 0;
  /**
   * Tracks the rate of HTTP/2 stream resets as a leaky bucket. This is the monotonic time at which the bucket will be
   * empty, and each reset moves it forward by `msPerReset`.
   */
  #forgottenMs = 0;

  constructor(private readonly clock: Clock) {}

  get isIdle(): boolean {
    return this.#open === 0;
  }

  get hasRoom(): boolean {
    return this.#open + Math.max(0, this.#forgottenMs - this.clock.monotonicMs()) / msPerReset < resetsBurst;
  }

  add(stream: ClientHttp2Stream): void {
    this.#open++;
    stream.once("close", () => {
      this.#open--;
      if (stream.rstCode !== 0 || stream.aborted || !stream.readableEnded)
        this.#forgottenMs = Math.max(this.#forgottenMs, this.clock.monotonicMs()) + msPerReset;
    });
  }
}
