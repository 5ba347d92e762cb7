// The fast path for HTTP/1.1, which every new connection starts on. `head.ts` parses its requests, and anything unusual
// goes to Node's server (`server.ts`). `test/same-as-node.system.test.ts` checks that both respond alike.

import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { Clock } from "@corvo/protocol";
import { requestIdOf } from "../calls/http.js";
import { callerGone } from "../calls/observer.js";
import type { SocketGuard } from "../limits/connection-guard.js";
import type { Budget, BudgetPart } from "../limits/memory-budget.js";
import { readDeadlineMs, type TransportLimits } from "../limits/settings.js";
import { interceptChunks } from "../node-patches/index.js";
import { type Head, HeadReader, readHead } from "./head.js";
import { pushJoined } from "./paused-input.js";

/** What a connection needs from the server that owns it. */
export interface BufferedHost {
  readonly limits: TransportLimits;
  readonly clock: Clock;
  readonly budget: Budget;
  /** Whether the server is shutting down, so that responses close their connections. */
  readonly closing: boolean;
  /** Serves a request, now or later. Returns false, without doing anything, if Node's server must handle it. */
  serve(head: Head, body: Uint8Array, connection: BufferedConnection): boolean;
  /** Starts the report of a request. This is undefined if nobody observes requests. */
  readonly reporter: ((id: string, verb: string, url: string, peer: string) => (status: number) => void) | undefined;
  /** Passes the connection to Node, with all unserved bytes. */
  leave(connection: SocketGuard): void;
  /** Reports that the connection is being closed because of abuse. */
  abuse(why: string, peer: string): void;
  /** Reports that the connection was closed or passed to Node. */
  gone(connection: BufferedConnection): void;
}

/**
 * How long we wait for the rest of a request. After that, Node serves the connection, with its own timeouts and limits.
 */
const incompleteMsMax = 100;
/** When more bytes than this arrive during a request, reading pauses until the response is sent. */
const aheadBytesMax = 64 * 1024;
/**
 * Node takes over a request that arrives in more chunks than this. Each chunk makes us copy and read all held bytes
 * again, and with TLS one read can bring thousands of chunks.
 */
export const partsMax = 32;

/**
 * An HTTP/1.1 connection whose requests arrive more or less in one piece, with a small body, as calls of the hot
 * methods do. They are served one at a time without Node's request and response objects, which saves a third of the
 * cost. At the first request that needs more (a long body, chunked encoding, `Expect`, another method or pipelining),
 * Node takes over the connection for good.
 */
export class BufferedConnection {
  readonly socket: Socket;
  #held: Buffer | undefined;
  /** The number of chunks that `#held` was joined from. */
  #parts = 0;
  readonly #heads = new HeadReader();
  readonly #memory: BudgetPart;
  /** Whether part of a request has arrived. */
  #begun = false;
  #busy = false;
  /** The number and size of the complete requests that wait behind the current one. */
  #aheadRequests = 0;
  #aheadBytes = 0;
  /** Whether the response has been written, but the client has not read all of it. */
  #responded = false;
  #sinceMs: number;
  /** Reports the status of the current request, if there is an observer. */
  #report: ((status: number) => void) | undefined;
  /** The ID of the current request. */
  requestId = "";
  #onOver: (() => void) | undefined;

  constructor(
    readonly guard: SocketGuard,
    private readonly host: BufferedHost,
  ) {
    const { socket } = guard;
    this.socket = socket;
    this.#sinceMs = host.clock.monotonicMs();
    this.#memory = host.budget.anonymousPart(guard.peer);
    interceptChunks(socket, pushJoined);
    socket.on("data", this.#onData).on("end", this.#onEnd).on("error", this.#onError).on("close", this.#onClose);
  }

  /** Calls `run` once, when the current request's response has been written or the connection has closed. */
  onOver(run: () => void): void {
    const before = this.#onOver;
    this.#onOver =
      before === undefined
        ? run
        : () => {
            before();
            run();
          };
  }

  /**
   * Sends the response to the current request. `headers` alternates names and values. A string body is sent as Latin-1.
   */
  respond(status: number, headers: readonly string[], body: string | Uint8Array): void {
    if (!this.#busy || this.#responded || !this.socket.writable) return;
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "unknown"}\r\nX-Request-Id: ${this.requestId}\r\n`;
    for (let i = 0; i < headers.length; i += 2) {
      head += `${headers[i]}: ${inHeader(headers[i + 1]!)}\r\n`;
    }
    head += `Date: ${httpDate(this.host.clock.nowMs())}\r\n`;
    head += this.host.closing ? "Connection: close\r\n\r\n" : this.#keepAlive();
    this.#responded = true;
    this.#report?.(status);
    this.#sinceMs = this.host.clock.monotonicMs();
    if (typeof body === "string" || body.length <= oneWriteBytesMax) {
      const text =
        typeof body === "string" ? body : Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString("latin1");
      this.socket.write(head + text, "latin1");
      // The kernel takes most responses at once. A callback would then cost another round of Node's queues.
      if (this.socket.writableLength === 0 && this.#held === undefined) this.#onTaken();
      else this.socket.write("", this.#onTaken);
    } else {
      this.socket.cork();
      this.socket.write(head, "latin1");
      // The caller may reuse the bytes of the response after this returns.
      this.socket.write(Buffer.from(body), this.#onTaken);
      this.socket.uncork();
    }
  }

  /**
   * Enforces the timeouts. `suspendedMs` is the part of the time since the last check that does not count against the
   * client.
   */
  check(nowMs: number, suspendedMs: number): void {
    this.#sinceMs = Math.min(nowMs, this.#sinceMs + suspendedMs);
    const ms = nowMs - this.#sinceMs;
    if (this.#responded) {
      if (ms > readDeadlineMs(this.host.limits, this.socket.writableLength)) this.socket.destroy();
    } else if (!this.#busy) {
      if (this.#begun && ms > incompleteMsMax) this.#leave();
      else if (ms > this.host.limits.idleTimeoutMs) this.socket.destroy();
    }
  }

  /** Closes the connection for a shutdown, unless a response is pending. */
  closeIdle(): void {
    if (!this.#busy) this.socket.end();
  }

  #keepAlive(): string {
    return `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(this.host.limits.idleTimeoutMs / 1000)}\r\n\r\n`;
  }

  readonly #onData = (chunk: Buffer): void => {
    this.#parts = this.#held === undefined ? 1 : this.#parts + 1;
    const held = this.#held === undefined ? chunk : Buffer.concat([this.#held, chunk]);
    if (this.#busy) this.#ahead(held, this.#hold(held));
    else this.#serve(held);
  };

  /** Counts the requests that arrive before the current one has its response. Node serves them afterwards. */
  #ahead(bytes: Buffer, fits: boolean): void {
    if (!fits || bytes.length > aheadBytesMax || this.#parts >= partsMax) this.socket.pause();
    while (this.#aheadRequests < this.host.limits.pipelinedRequestsMax) {
      const rest = bytes.subarray(this.#aheadBytes);
      const head = readHead(rest);
      if (typeof head === "string" || rest.length < head.bytes + head.bodyBytes) return;
      this.#aheadBytes += head.bytes + head.bodyBytes;
      this.#aheadRequests++;
    }
    this.host.abuse("pipelining", this.guard.peer);
    this.socket.destroy();
  }

  /**
   * Serves the request if it is complete, as most are. Only bytes that have to wait count towards the memory budget.
   */
  #serve(bytes: Buffer): void {
    this.#held = bytes;
    const head = this.#heads.read(bytes);
    if (head === "unusual") return this.#leave();
    const end = head === "unfinished" ? Number.POSITIVE_INFINITY : head.bytes + head.bodyBytes;
    if (head === "unfinished" || bytes.length < end) {
      // Node handles requests above the limits, because it rejects them with a message.
      if (!this.#hold(bytes) || this.#parts >= partsMax) return this.#leave();
      if (!this.#begun) this.#sinceMs = this.host.clock.monotonicMs();
      this.#begun = true;
      return;
    }
    // The client is pipelining, or the head exceeds the listener's limits.
    if (bytes.length > end || head.bytes > this.host.limits.headerBytesMax || head.lines > this.host.limits.headersMax)
      return this.#leave();
    this.#busy = true;
    this.requestId = requestIdOf(head.headers);
    this.#report = this.host.reporter?.(this.requestId, head.verb, head.url, this.guard.peer);
    if (!this.host.serve(head, bytes.subarray(head.bytes, end), this)) return this.#leave();
    this.#begun = false;
    this.#hold(undefined);
  }

  /** Runs when the socket has taken the whole response. */
  readonly #onTaken = (error?: Error | null): void => {
    if (error) return;
    this.#busy = this.#responded = false;
    this.#sinceMs = this.host.clock.monotonicMs();
    this.#over();
    if (this.host.closing) this.socket.end();
    else if (this.#held !== undefined) this.#leave();
  };

  #over(): void {
    const run = this.#onOver;
    this.#onOver = undefined;
    run?.();
  }

  /** Keeps bytes for later. Returns false if the memory budget is exhausted. */
  #hold(bytes: Buffer | undefined): boolean {
    this.#held = bytes;
    return this.#memory.set(bytes?.length ?? 0);
  }

  #leave(): void {
    const { socket } = this;
    const held = this.#held;
    this.#forget();
    if (socket.destroyed) return;
    socket.pause();
    if (held !== undefined) socket.unshift(held);
    this.host.leave(this.guard);
    socket.resume();
  }

  #forget(): void {
    this.socket
      .off("data", this.#onData)
      .off("end", this.#onEnd)
      .off("error", this.#onError)
      .off("close", this.#onClose);
    this.#hold(undefined);
    this.host.gone(this);
  }

  /**
   * Runs when the client closes its side. As in Node, a pending response is not sent, and an incomplete request gets an
   * error.
   */
  readonly #onEnd = (): void => {
    const part = !this.#busy && this.#held?.some((byte) => byte !== 13 && byte !== 10);
    this.socket.end(part ? "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n" : "");
  };
  readonly #onError = (): void => void this.socket.destroy();
  readonly #onClose = (): void => {
    if (this.#busy && !this.#responded) this.#report?.(callerGone);
    this.#forget();
    this.#over();
  };
}

/** As in Node, bodies up to this size are written together with their head. */
const oneWriteBytesMax = 8 * 1024;

const notInHeader = /[^\t\x20-\x7e\x80-\xff]/;
const allNotInHeader = new RegExp(notInHeader, "g");
/** Replaces line breaks and other characters that a header value must not contain. */
function inHeader(value: string): string {
  return notInHeader.test(value) ? value.replace(allNotInHeader, "?") : value;
}

let date = "";
let dateUntilMs = 0;
/** Formats the `Date` header (RFC 9110 §6.6.1). The text is computed once per second. */
function httpDate(nowMs: number): string {
  if (nowMs >= dateUntilMs || nowMs < dateUntilMs - 1000) {
    date = new Date(nowMs).toUTCString();
    dateUntilMs = nowMs - (nowMs % 1000) + 1000;
  }
  return date;
}
