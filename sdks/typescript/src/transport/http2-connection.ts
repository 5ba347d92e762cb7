// One HTTP/2 connection. It keeps the process alive only while a call waits, and it closes itself when the server goes
// silent or when it has been idle for long.
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type OutgoingHttpHeaders,
} from "node:http2";
import type { Socket } from "node:net";
import type { ConnectError } from "@connectrpc/connect";
import { clearInterval, nextTick, setInterval } from "../core/real-timers.js";
import { unavailable } from "./sockets.js";

/** A silent connection is closed after 11 s, so that a worker is back at work within 15 s. */
const pingAfterSeconds = 6;
const pingTimeoutSeconds = 5;
/** Load balancers and firewalls drop idle connections after about a minute, often without telling either end. */
const idleMs = 45_000;
/**
 * The highest value. Node rejects all responses while a connection has more megabytes to send, by default 10, and counts
 * the unsent part of a cancelled request for ever.
 */
const maxSessionMemory = 2 ** 32 - 1;
/** With the default of 64 KiB, a response with large payloads would take several round trips. */
const streamWindowBytes = 1024 * 1024;

export class Http2Connection {
  /** Tests shorten this. */
  static secondMs = 1000;
  /** Resolves with true when the server has sent its settings, and with false if it does not speak HTTP/2. */
  readonly handshake: Promise<boolean>;
  /** True when a call has succeeded, which shows that a server is behind whatever proxy this connection leads to. */
  hasServed = false;
  /** These are called every second, and when the connection stops taking new calls. */
  readonly onTick = new Map<object, () => void>();
  private readonly session: ClientHttp2Session;
  private calls = 0;
  private wasUsed = false;
  /** By the wall clock, which also advances while the process is frozen between two invocations of a serverless function. */
  private usedAtMs = Date.now();
  private bytesRead = 0;
  private silentSeconds = 0;

  constructor(
    private readonly url: URL,
    private readonly socket: Socket,
    /** Called when the server has gone silent, which may be after all calls have given up. */
    private readonly onSilence: (error: ConnectError) => void,
  ) {
    const settings = { enablePush: false, initialWindowSize: streamWindowBytes };
    const session = connect(url.origin, { createConnection: () => socket, maxSessionMemory, settings });
    this.session = session;
    socket.unref();
    // Seconds are counted by a timer, so that a blocked event loop is not taken for a silent server.
    const timer = setInterval(() => this.tick(), Http2Connection.secondMs).unref();
    session.on("goaway", () => void Promise.resolve().then(() => this.callTickers()));
    session.on("close", () => clearInterval(timer));
    // The handshake has as long as a PING.
    this.silentSeconds = pingAfterSeconds;
    this.handshake = new Promise((resolve, reject) => {
      session.once("remoteSettings", () => {
        if (!session.destroyed) session.setLocalWindowSize(16 * streamWindowBytes);
        resolve(true);
      });
      // An error of ours means silence or a closed client. Later errors reach the calls through their streams.
      session.on("error", (error) => (error.name === "ConnectError" ? reject(error) : resolve(false)));
      session.on("close", () => resolve(false));
    });
  }

  /** Whether the connection takes new calls. */
  get isOpen(): boolean {
    const { session } = this;
    if (this.calls === 0 && Date.now() - this.usedAtMs > idleMs) session.destroy();
    return !session.closed && !session.destroyed;
  }

  /** Call it when a caller starts to wait for the server, and call `release` afterwards. */
  hold(): void {
    this.wasUsed = true;
    if (this.calls++ === 0) this.socket.ref();
  }

  release(): void {
    if (--this.calls > 0) return;
    this.usedAtMs = Date.now();
    this.socket.unref();
  }

  /** Starts a POST request. If its response is cut off, the stream emits an error. */
  request(path: string, headers: OutgoingHttpHeaders): ClientHttp2Stream {
    // Node would leave out the brackets of an IPv6 address.
    const stream = this.session.request({ ...headers, ":method": "POST", ":path": path, ":authority": this.url.host });
    failWhenCut(stream);
    return stream;
  }

  private callTickers(): void {
    for (const tick of this.onTick.values()) tick();
  }

  private tick(): void {
    const { session } = this;
    this.callTickers();
    if (!this.isOpen) return; // after a GOAWAY, Node sends no PING
    const isInUse = this.wasUsed || this.calls > 0;
    const { bytesRead } = this.socket;
    this.silentSeconds = bytesRead === this.bytesRead ? this.silentSeconds + 1 : 0;
    this.bytesRead = bytesRead;
    this.wasUsed = false;
    // An idle connection gets its PING with the next call.
    if (this.silentSeconds === pingAfterSeconds && !isInUse) this.silentSeconds--;
    if (this.silentSeconds === pingAfterSeconds) session.ping(() => {});
    if (this.silentSeconds < pingAfterSeconds + pingTimeoutSeconds) return;
    const error = unavailable(`${this.url.origin} does not respond`);
    this.onSilence(error);
    session.destroy(error);
    this.socket.destroy(); // the session would wait until its last bytes are written
  }
}

/** Tells the server that the caller has given up. */
export function cancelStream(stream: ClientHttp2Stream): void {
  stream.close(constants.NGHTTP2_CANCEL);
  stream.destroy();
}

/**
 * Node ends a response like a complete one when its stream is reset with NO_ERROR, and any beginning of a message may be
 * a valid message. The difference is that END_STREAM arrives while the stream is still open.
 */
function failWhenCut(stream: ClientHttp2Stream): void {
  const { push } = stream;
  let isComplete = false;
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk === null) isComplete ||= !stream.closed && !stream.destroyed;
    if (chunk !== null || isComplete) return push.call(stream, chunk);
    // Node still uses the stream.
    nextTick(() => stream.destroy(unavailable("the response was cut off")));
    return false;
  };
}
