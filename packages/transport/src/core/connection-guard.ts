import { EventEmitter } from "node:events";
import type { ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TransportLimits } from "../limits.js";
import type { SmallRecords } from "./small-records.js";
import { waitingMemory } from "./waiting-writes.js";

const guardOf = Symbol("guard");
const onCaller = Symbol("onCaller");
type Guarded = { [guardOf]?: ConnectionGuard; [onCaller]?: (principal: unknown) => void };

/** Notes whose stream or socket this is, for `noteCaller`. */
export function setGuard(stream: ServerHttp2Stream | Socket, guard: ConnectionGuard): void {
  (stream as Guarded)[guardOf] = guard;
}

/** A socket has read a chunk. With TLS, that is one record, and the socket may be closed for it. */
export function noteRead(socket: Socket, chunk: Buffer): void {
  (socket as Guarded)[guardOf]?.smallRecords?.add(chunk.length);
}

/** Calls back each time the caller of this stream was authenticated, also as anonymous. */
export function whenAuthenticated(stream: ServerHttp2Stream, run: (principal: unknown) => void): void {
  (stream as Guarded)[onCaller] = run;
}

const callerKey = Symbol("caller");

/** The principal of a request that was authenticated. */
export function callerOf(request: object): unknown {
  return (request as { [callerKey]?: unknown })[callerKey];
}

/**
 * To be called after authentication of a request. Its response counts as that of the caller, and HTTP/2 connections
 * without a known caller have few streams (`anonymousStreamsMax`).
 */
export function noteCaller(request: object, principal: unknown): void {
  (request as { [callerKey]?: unknown })[callerKey] = principal;
  const { stream, socket } = request as { stream?: Guarded; socket?: Guarded };
  (stream ?? socket)?.[guardOf]?.admitted(principal, stream);
}

/** Address of the client: of the other side of the connection or, for a request that another node has handed on, of that node's client. */
export function peerOf(request: { socket?: { remoteAddress?: string | undefined } | null }): string {
  const { stream, socket } = request as { stream?: Guarded; socket?: Guarded };
  return (stream ?? socket)?.[guardOf]?.peer ?? request.socket?.remoteAddress ?? "";
}

/** What `Authenticate` returns for a call that needs no credential has `anonymous: true`. */
export function isAnonymous(principal: unknown): boolean {
  return (principal as { anonymous?: boolean } | undefined)?.anonymous === true;
}

/** Maximum size of one message of this caller. */
export function messageBytesMaxOf(principal: unknown, limits: TransportLimits): number {
  return isAnonymous(principal) ? limits.anonymousMessageBytesMax : limits.messageBytesMax;
}

/** Reports an exception that closed a connection. `where`: the event or method that threw it. */
export type ConnectionFailed = (cause: unknown, where: string, peer: string) => void;

/**
 * Limits the effect of exceptions to one connection, or to one request that another node has handed on. An exception in a listener of a guarded emitter, or in a guarded
 * method, is reported and closes this connection. Otherwise it would end the process.
 */
export class ConnectionGuard<Connection extends Duplex = Duplex> {
  /** A caller on it has shown a credential, or needs none for anything. */
  known = false;
  /** The caller with the last credential on it. */
  caller: unknown;
  /** See UnsentOutput, SessionInput and ParserInput. */
  keptBytes = 0;
  /** Only with TLS, and until a caller is known. */
  smallRecords: SmallRecords | undefined;
  /** The only paths that the port of this connection serves. Undefined: it serves all paths. */
  allowedPaths: ReadonlySet<string> | undefined;
  readonly #whenKnown: (() => void)[] = [];
  #whenClosed: Set<() => void> | undefined;
  readonly #emit: EventEmitter["emit"];

  constructor(
    readonly socket: Connection,
    private readonly report: ConnectionFailed,
    readonly peer: string,
  ) {
    const guard = this;
    this.#emit = function (this: EventEmitter, event, ...values) {
      try {
        return EventEmitter.prototype.emit.call(this, event, ...values);
      } catch (cause) {
        guard.fail(cause, String(event));
        return true;
      }
    };
    this.emitter(socket);
  }

  /** A caller was authenticated on this connection. `stream`: that of its request, over HTTP/2. */
  admitted(principal: unknown, stream?: object): void {
    if (!isAnonymous(principal)) {
      this.caller = principal;
      if (!this.known) {
        this.known = true;
        this.smallRecords = undefined;
        for (const run of this.#whenKnown.splice(0)) run();
      }
    }
    (stream as Guarded | undefined)?.[onCaller]?.(principal);
  }

  /** Calls back when `known` becomes true. */
  whenKnown(run: () => void): void {
    this.#whenKnown.push(run);
  }

  /**
   * Calls back once, when a request or this connection has closed. Node never closes a request of HTTP/1.1 that was answered
   * before all of it was read.
   */
  whenOver(request: EventEmitter, run: () => void): void {
    if (this.socket.destroyed) return process.nextTick(run);
    if (this.#whenClosed === undefined) {
      this.#whenClosed = new Set();
      this.socket.once("close", () => {
        for (const over of this.#whenClosed!) over();
      });
    }
    const over = (): void => {
      if (this.#whenClosed!.delete(over)) run();
    };
    this.#whenClosed.add(over);
    request.once("close", over);
  }

  /** Memory of the output that waits for the socket, and of input that waits for its turn. Not what waits for the window of a stream. */
  get unread(): number {
    // Node writes HTTP/2 frames past the socket object.
    const { _handle } = this.socket as unknown as { _handle?: { writeQueueSize?: number } | null };
    return Math.max(waitingMemory(this.socket), _handle?.writeQueueSize ?? 0) + this.keptBytes;
  }

  drop(): void {
    this.socket.destroy();
  }

  /** Guards all listeners of an emitter: its socket, an HTTP/2 session or stream, a request, a response. */
  emitter(emitter: EventEmitter): void {
    emitter.emit = this.#emit;
  }

  /** Guards a method that handlers can call at any time, for example from a promise. */
  method<Name extends string, Target extends Record<Name, (...values: never[]) => unknown>>(
    target: Target,
    name: Name,
  ): void {
    const inner = target[name];
    const guarded = (...values: never[]): unknown => {
      try {
        return inner.apply(target, values);
      } catch (cause) {
        this.fail(cause, name);
        return target;
      }
    };
    target[name] = guarded as Target[Name];
  }

  /** Closes the connection after an exception. */
  fail(cause: unknown, where: string): void {
    // Exceptions after the first one are its consequences.
    if (!this.socket.destroyed) this.report(cause, where, this.peer);
    this.socket.destroy();
  }
}

/** Of a connection of a client. */
export type SocketGuard = ConnectionGuard<Socket>;
