import type { Registry } from "@bufbuild/protobuf";
import type { Clock } from "@corvo/protocol";
import type { TransportLimits } from "../limits.js";
import type { Placement } from "../placement.js";
import type { Call, Route, RpcCode, RpcError } from "../rpc.js";
import type { Budget } from "./budget.js";
import type { Codecs } from "./codec.js";
import type { SharedTurns } from "./shared-turns.js";

/** Authenticates a caller by its request headers. Returns the principal, or returns or throws an RpcError. */
export type Authenticate = (
  header: (name: string) => string | undefined,
  path: string,
  peer: string,
  call: Call,
) => unknown | RpcError | Promise<unknown | RpcError>;

/**
 * Callbacks for metrics and logs. All are optional. They run on the hot path, so they must be fast and must not throw.
 */
export interface Observer {
  connection?(change: 1 | -1, http: "1.1" | "2"): void;
  /** A call has ended. `code`: `ok` or the error's. `status`: the HTTP status. */
  call?(route: Route, protocol: Call["protocol"], code: RpcCode | "ok", status: number, durationMs: number): void;
  /** A REST request had unknown fields or values. `route`: the template of its path. */
  unknownInput?(verb: string, route: string): void;
  /** A stream was opened (1) or has ended (-1). */
  stream?(route: Route, change: 1 | -1): void;
  /** Messages of a stream were received or sent. */
  frames?(route: Route, direction: "in" | "out", count: number, bytes: number): void;
  /**
   * A connection or streams were closed because of abuse: `rapid reset`, `control frames`, `header blocks`, `pipelining`,
   * `keepalive`, `protocol error`, `GOAWAY`, `connections`, `key updates`, `small records`, `slow reader`,
   * `unread responses`.
   */
  abuse?(why: string, peer: string): void;
  /**
   * A request has a response, or its caller disconnected. Define it only if needed, because it runs for every request.
   */
  request?(request: AnsweredRequest): void;
  /** An exception in the handling closed a connection: an error of the server, not of the caller. */
  failed?(cause: unknown, where: string, peer: string): void;
}

export interface AnsweredRequest {
  readonly id: string;
  readonly verb: string;
  /** Path without query. */
  readonly path: string;
  /** 499: the caller disconnected before the response. */
  readonly status: number;
  /** Status of gRPC, if it was sent in a trailer. */
  readonly grpcStatus?: string | undefined;
  readonly durationMs: number;
  readonly peer: string;
}

/** Receives the cause of an error that callers see only as "internal error". */
export type OnError = (cause: unknown, where: string, requestId?: string) => void;

/** The limits, and the clock on which their times are measured. */
export interface TimedLimits {
  readonly limits: TransportLimits;
  readonly clock: Clock;
}

/** Data that the native path and connect-node share. */
export interface ServerContext extends TimedLimits {
  readonly routes: ReadonlyMap<string, Route>;
  readonly authenticate: Authenticate | undefined;
  readonly onError: OnError;
  readonly observe: Observer;
  readonly placement: Placement | undefined;
  readonly registry: Registry | undefined;
  readonly codecs: Codecs;
  /** True: gzip is supported in both directions. */
  readonly compression: boolean;
  readonly budget: Budget;
  readonly turns: SharedTurns;
  /** Calls in progress. */
  readonly open: OpenCalls;
  /** True after `close` was called: responses close their connections. */
  closing: boolean;
}

/** Methods of a call for the listener's timer and shutdown. */
export abstract class OpenCall {
  /** Links of the list OpenCalls. */
  next: OpenCall | undefined;
  previous: OpenCall | undefined;
  /** Set by the server's authentication. */
  principal: unknown;
  /** Called regularly. Ends the call if its request does not arrive or its response is not read. */
  abstract check(nowMs: number): void;
  /** The server is shutting down: streams end now, unary calls continue. */
  abstract shutdown(): void;
  /** Ends the call with this error, whatever its handler does, because the caller lost its access. */
  abstract cut(error: RpcError): void;
  /** Address of the caller. */
  abstract readonly peer: string;
  /** Its principal, if it was authenticated. */
  get caller(): unknown {
    return this.principal;
  }
  /** Memory of the output that waits in an HTTP/2 stream, or behind an earlier response of HTTP/1.1. */
  get unread(): number {
    return 0;
  }
  /** Ends the response without its rest. */
  drop(): void {}
}

/**
 * A list with very cheap insertion and removal. A Set that changes constantly rebuilds its hash table again and again.
 */
export class OpenCalls {
  #first: OpenCall | undefined;
  size = 0;

  add(call: OpenCall): void {
    call.next = this.#first;
    if (this.#first !== undefined) this.#first.previous = call;
    this.#first = call;
    this.size++;
  }
  delete(call: OpenCall): void {
    if (!this.#has(call)) return;
    if (call.previous !== undefined) call.previous.next = call.next;
    else this.#first = call.next;
    if (call.next !== undefined) call.next.previous = call.previous;
    call.next = call.previous = undefined;
    this.size--;
  }
  #has(call: OpenCall): boolean {
    return call.previous !== undefined || this.#first === call;
  }
  /** Calls can be removed during the visit. */
  visit(run: (call: OpenCall) => void): void {
    const calls: OpenCall[] = [];
    for (let call = this.#first; call !== undefined; call = call.next) calls.push(call);
    for (const call of calls) if (this.#has(call)) run(call);
  }
}
