// HTTP/2 between nodes, on the port that Raft also uses. It carries forwarded requests, snapshots and membership
// changes. Only nodes with the cluster key pass the TLS handshake, so handlers check no credential. They must handle
// the `error` event of their streams.
import http2, { type ClientHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { type Clock, repeat } from "@corvo/protocol";
import type { TlsLinks } from "@corvo/raft";
import { detachChunks, keepSession, misdirected, transportLimits } from "@corvo/transport";

const { sessionMemoryMiB } = transportLimits;
const protocol = "h2";
const pingIntervalMs = 1000;
/** How often a node looks for connections that it needs no more. */
const spareIntervalMs = 10_000;
/** The other node counts as gone when this many PINGs in a row bring no data. */
const unansweredMax = 3;
/** The most connections to one node, whose port must keep room for Raft. */
const connectionsMax = 32;
/** The most concurrent streams on one connection. */
const streamsMax = 16_384;
/** This much waits for each client that does not read, and counts as its unread response. It allows 250 MB/s at 1 ms. */
const streamWindowBytes = 256 * 1024;
/** An upload may use this whole window, which allows up to 200 MB/s at a round trip of 80 ms. */
const sessionWindowBytes = 16 * 1024 * 1024;
/** Room for the headers that a node adds to a request which it forwards. */
const addedHeadersMax = 32;
/** Node ends a session that is to send more. The other side would end it above 144 KiB, which is nine frames. */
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
  /** It has rejected a stream for lack of room, and may do so forever, although it answers PINGs. */
  isRetired: boolean;
}

type OnStream = (
  stream: http2.ServerHttp2Stream,
  headers: http2.IncomingHttpHeaders,
  flags: number,
  rawHeaders: string[],
) => void;

/** Lets the sender of an `upload` fill a link with a long round trip. */
export function acceptUpload({ session }: http2.ServerHttp2Stream): void {
  if (session?.destroyed === false) session.settings({ initialWindowSize: sessionWindowBytes });
}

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
      // What a client has sent must not end the calls of all others.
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
   * Sends a request to a node's peer port (`host:9400`). Requests to one address share connections. The stream emits
   * `error` when the node cannot be reached or does not answer any more.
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
    // The connection is closed as a spare one after the request.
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
        // Node also emits `connect` for a session that was destroyed while it connected, and a PING would then throw.
        if (session.destroyed) end();
        else session.ping((error, ms) => end(error ? undefined : ms));
      };
      if (session.connecting) session.once("connect", send);
      else send();
    });
  }

  /**
   * Returns the oldest connection with room for a request. If all allowed connections are full, only the newest is
   * overloaded. Retired connections count toward the limit and are the last resort, because clients can keep them open
   * with streams that never finish.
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

  /** Closes a connection without requests, unless it is the oldest one to its node that is not retired. */
  #closeIfSpare(connection: Connection): void {
    const oldest = [...this.#dialled].find(({ address, isRetired }) => address === connection.address && !isRetired);
    if (connection !== oldest && connection.allowance.isIdle) connection.session.close();
  }

  /** Serves requests whose path starts with `path`, for example `/peer/copy`. The longest of all such paths counts. */
  on(path: string, handler: PeerHandler): void {
    this.#handlers.set(path, handler);
  }

  /** Ends the connections to a node that does not respond. Their streams emit `error`. */
  disconnect(peerAddress: string): void {
    for (const { address, session } of this.#dialled)
      if (address === peerAddress) session.destroy(new Error("the other node is not responding"));
  }

  /** Ends all connections, with their streams. */
  async close(): Promise<void> {
    const closed = [...this.#sessions].map((session) => new Promise((resolve) => session.once("close", resolve)));
    for (const session of this.#sessions) session.destroy();
    // A session that had begun to close gracefully would wait for the other side, which may never close its socket.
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
    // Without an error, Node ends the streams as if this side had cancelled them.
    socket.prependListener("close", () => session.destroy(new Error(`the connection to ${address} was closed`)));
    const connection = { address, session, allowance: new ResetAllowance(this.#clock), isRetired: false };
    const stopTimer = repeat(this.#clock, spareIntervalMs, () => this.#closeIfSpare(connection));
    // No new request takes a connection that ends.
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
      // Node also emits `connect` for a session that was destroyed while it connected.
      if (!session.destroyed) session.setLocalWindowSize(sessionWindowBytes);
    };
    if (session.connecting) session.once("connect", widen);
    else widen();
    this.#sessions.add(session);
    session.on("error", () => {
      // Its streams report it, and `close` follows.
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
    // A node votes, and can even be elected, before it serves calls. This status makes the other node try again.
    stream.on("error", () => {});
    stream.respond({ ":status": misdirected }, { endStream: true });
  }
}

/**
 * These stay below nghttp2's limits on resets, which are 1,000 at once and 33 a second. Node can raise those, but it has no
 * option for nghttp2's limit on malformed requests. Such requests end with a reset too, so this allowance covers both limits.
 */
const resetsBurst = 800;
const msPerReset = 1000 / 25;

/**
 * A server of HTTP/2 ends a connection with all its streams when too many are cancelled. Clients decide when their
 * forwarded calls are cancelled, so a connection takes only as many streams as may all be cancelled at once.
 */
class ResetAllowance {
  #open = 0;
  /** The monotonic time at which past resets no longer count. */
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
