import http2 from "node:http2";
import type { TlsLinks } from "@corvo/raft";
import { keepSession } from "@corvo/transport";

const protocol = "h2";
const pingIntervalMs = 1000;
/** When so many PINGs in a row bring no byte, the other side is gone. */
const unansweredMax = 3;
/** Enough for all calls that one node can have open. */
const streamsMax = 16_384;
/** This much waits for each client that does not read. It allows 250 MB/s at 1 ms. */
const streamWindowBytes = 256 * 1024;
const sessionWindowBytes = 16 * 1024 * 1024;
/** Node refuses streams when a session holds more. */
const sessionMemoryMiB = 256;
const settings: http2.Settings = { enablePush: false, initialWindowSize: streamWindowBytes };

export type PeerHandler = (
  stream: http2.ServerHttp2Stream,
  headers: http2.IncomingHttpHeaders,
  rawHeaders: string[],
) => void;

type OnStream = (
  stream: http2.ServerHttp2Stream,
  headers: http2.IncomingHttpHeaders,
  flags: number,
  rawHeaders: string[],
) => void;

/**
 * HTTP/2 between members, at the port that Raft uses too. Only members pass TLS, so handlers need no credential. They have to handle
 * the `error` event of their streams.
 */
export class PeerHttp {
  readonly #links: TlsLinks;
  readonly #server: http2.Http2Server;
  readonly #handlers = new Map<string, PeerHandler>();
  readonly #dialled = new Map<string, http2.ClientHttp2Session>();
  readonly #sessions = new Set<http2.Http2Session>();

  constructor(links: TlsLinks) {
    this.#links = links;
    this.#server = http2.createServer({
      maxSessionMemory: sessionMemoryMiB,
      maxSessionRejectedStreams: streamsMax,
      settings: { ...settings, maxConcurrentStreams: streamsMax },
    });
    this.#server.on("session", (session) => this.#add(session));
    const onStream: OnStream = (stream, headers, _flags, rawHeaders) => this.#serve(stream, headers, rawHeaders);
    this.#server.on("stream", onStream);
    links.accept(protocol, (socket) => this.#server.emit("connection", socket));
  }

  /**
   * Sends a request to a member's peer port (`host:9400`). Requests to one address share a connection. The stream emits `error` when the
   * member cannot be reached or does not answer any more.
   */
  request(
    peerAddress: string,
    headers: http2.OutgoingHttpHeaders,
    options?: http2.ClientSessionRequestOptions,
  ): http2.ClientHttp2Stream {
    const stream = this.#sessionWith(peerAddress).request(headers, options);
    keepSession(stream);
    return stream;
  }

  /** How long a message to a member and back takes, in milliseconds. Undefined: it does not answer within a second. */
  async ping(peerAddress: string): Promise<number | undefined> {
    const session = this.#sessionWith(peerAddress);
    return await new Promise((resolve) => {
      const timer = setTimeout(resolve, pingIntervalMs);
      const send = (): void =>
        void session.ping((error, ms) => {
          clearTimeout(timer);
          resolve(error ? undefined : ms);
        });
      if (session.connecting) session.once("connect", send);
      else send();
    });
  }

  #sessionWith(address: string): http2.ClientHttp2Session {
    const open = this.#dialled.get(address);
    return open === undefined || open.closed || open.destroyed ? this.#dial(address) : open;
  }

  /** Serves requests whose path starts with `path`, for example `/peer/copy`. The longest of all such paths counts. */
  on(path: string, handler: PeerHandler): void {
    this.#handlers.set(path, handler);
  }

  /** Ends all connections, with their streams. */
  async close(): Promise<void> {
    const closed = [...this.#sessions].map((session) => new Promise((resolve) => session.once("close", resolve)));
    for (const session of this.#sessions) session.destroy();
    await Promise.all(closed);
  }

  #dial(address: string): http2.ClientHttp2Session {
    const socket = this.#links.connect(address, protocol);
    if (socket === undefined) throw new RangeError(`${address} is not an address like host:9400`);
    socket.setNoDelay(true);
    const session = http2.connect("http://peer", {
      createConnection: () => socket,
      maxSessionMemory: sessionMemoryMiB,
      peerMaxConcurrentStreams: streamsMax,
      settings,
    });
    // Without an error, Node ends the streams as if this side had cancelled them.
    socket.prependListener("close", () => session.destroy(new Error(`the connection to ${address} ended`)));
    // No new request takes a connection that ends.
    const forget = (): void => {
      if (this.#dialled.get(address) === session) this.#dialled.delete(address);
    };
    session.on("goaway", forget).on("error", forget).on("close", forget);
    this.#dialled.set(address, session);
    this.#add(session);
    return session;
  }

  #add(session: http2.Http2Session): void {
    const widen = (): void => session.setLocalWindowSize(sessionWindowBytes);
    if (session.connecting) session.once("connect", widen);
    else widen();
    this.#sessions.add(session);
    session.on("error", () => {
      // Its streams report it, and `close` follows.
    });
    let read = -1;
    let unanswered = 0;
    const timer = setInterval(() => {
      if (session.destroyed) return;
      const { bytesRead } = session.socket;
      unanswered = bytesRead === read ? unanswered + 1 : 0;
      if (unanswered < unansweredMax) session.ping(() => {});
      else session.destroy(new Error("the member does not answer"));
      read = bytesRead;
    }, pingIntervalMs);
    session.once("close", () => {
      clearInterval(timer);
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
    stream.on("error", () => {});
    stream.respond({ ":status": 404 }, { endStream: true });
  }
}
