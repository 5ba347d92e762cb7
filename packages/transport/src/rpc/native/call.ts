// The base class of calls on the native path, which is our own implementation of Connect and gRPC for the most common
// requests. It handles authentication, deadlines, timeouts and errors.

import type { DescMethod } from "@bufbuild/protobuf";
import { type Call, type Route, RpcError } from "../../calls/handler.js";
import { OpenCall } from "../../calls/open-calls.js";
import { bodyStalled } from "../../http/body-timeout.js";
import type { ServerContext } from "../../http/context.js";
import type { Exchange, ExchangeSink, Metadata } from "../../http/exchange.js";
import { readDeadlineMs } from "../../limits/settings.js";
import { toRpcError } from "../errors.js";
import { timeoutMs, timerMsMax } from "../headers.js";

/**
 * What unary calls and streams on the native path have in common. A call is started, authenticated, reads its request,
 * finishes with a response, and is finally closed.
 */
export abstract class NativeCall extends OpenCall implements Call, ExchangeSink {
  readonly method: DescMethod;
  readonly protocol: "connect" | "grpc";
  deadlineMs: number | undefined;
  aborted = false;
  protected readonly startedMs: number;
  /** What this call is waiting for, and since when. The listener's timer checks it. */
  protected waits: "request" | "handler" | "reader" = "request";
  protected sinceMs: number;
  /** Whether the response is being sent, and so cannot change any more. */
  protected finished = false;
  protected headersOut: [string, string][] | undefined;
  protected trailersOut: [string, string][] | undefined;
  /** How many bytes had arrived when the request last made progress. */
  #arrived = 0;
  #cancelDeadline: (() => void) | undefined;
  #onAbort: (() => void)[] | undefined;

  constructor(
    protected readonly server: ServerContext,
    readonly route: Route,
    protected readonly exchange: Exchange,
    protocol: "connect" | "grpc",
  ) {
    super();
    this.sinceMs = this.startedMs = server.clock.monotonicMs();
    this.method = route.method;
    this.protocol = protocol;
  }

  get peer(): string {
    return this.exchange.peer;
  }
  header(name: string): string | undefined {
    const value = this.exchange.header[name];
    return typeof value === "string" ? value : value?.join(", ");
  }
  *headers(): Iterable<readonly [string, string]> {
    for (const [name, value] of Object.entries(this.exchange.header)) {
      if (value !== undefined && !name.startsWith(":"))
        yield [name, typeof value === "string" ? value : value.join(", ")];
    }
  }
  addHeader(name: string, value: string): void {
    (this.headersOut ??= []).push([name.toLowerCase(), value]);
  }
  addTrailer(name: string, value: string): void {
    (this.trailersOut ??= []).push([name.toLowerCase(), value]);
  }
  onAbort(run: () => void): void {
    if (this.aborted) run();
    else (this.#onAbort ??= []).push(run);
  }

  start(path: string): void {
    const { server, exchange } = this;
    server.open.add(this);
    exchange.attach(this);
    try {
      const ms = timeoutMs(
        this.protocol,
        this.header(this.protocol === "connect" ? "connect-timeout-ms" : "grpc-timeout"),
      );
      if (ms !== undefined) this.#setDeadline(ms);
      this.admit();
      if (server.authenticate !== undefined) {
        const principal = server.authenticate((name) => this.header(name), path, exchange.peer, this);
        if (principal instanceof Promise) {
          this.after(principal, (settled) => this.#authenticated(settled));
          return;
        }
        this.#authenticated(principal);
        return;
      }
    } catch (thrown) {
      this.fail(thrown);
      return;
    }
    this.#authenticated(undefined);
  }

  #authenticated(principal: unknown): void {
    if (this.finished) return;
    if (principal instanceof RpcError) {
      this.fail(principal);
      return;
    }
    this.principal = principal;
    this.exchange.connection.admitted(principal, this.exchange.stream);
    this.begin();
  }

  #setDeadline(ms: number): void {
    this.deadlineMs = this.startedMs + ms;
    if (ms > timerMsMax) return;
    this.#cancelDeadline = this.server.clock.after(ms, () => {
      if (this.finished) return;
      this.fail(new RpcError("deadline_exceeded", "", "deadline exceeded"));
    });
  }

  /** The number of bytes received for the request, or for its current message. */
  protected abstract get arrived(): number;
  /** Runs the checks that need only the headers. It may throw. */
  protected abstract admit(): void;
  /** Starts reading the request, once the caller is authenticated. */
  protected abstract begin(): void;
  /** Responds with an error in the format of the protocol. */
  protected abstract reject(error: RpcError): void;
  protected abstract release(): void;
  abstract data(chunk: Uint8Array): void;
  abstract ended(): void;

  /** Continues with the value of a promise. Any exception becomes the error of the call. */
  protected after<T>(promise: Promise<T>, run: (value: T) => void): void {
    promise.then(
      (value) => {
        try {
          run(value);
        } catch (thrown) {
          this.fail(thrown);
        }
      },
      (thrown) => this.fail(thrown),
    );
  }

  /** Fails the call with an error. It never throws: if the error cannot be sent, it closes the connection. */
  fail(thrown: unknown): void {
    if (this.finished) return;
    try {
      const error = toRpcError(thrown, (cause) => {
        this.server.onError(cause, `${this.method.parent.typeName}/${this.method.name}`, this.exchange.requestId);
      });
      this.reject(error);
    } catch (cause) {
      this.exchange.connection.fail(cause, "fail");
    }
    this.abort();
  }

  cut(error: RpcError): void {
    this.fail(error);
  }

  protected wait(what: "request" | "handler" | "reader"): void {
    this.waits = what;
    this.sinceMs = this.server.clock.monotonicMs();
  }

  check(nowMs: number): void {
    const { limits } = this.server;
    const { arrived } = this;
    // A smaller count than before means that a new message has begun.
    if (arrived < this.#arrived || arrived >= this.#arrived + limits.requestProgressBytes) {
      this.#arrived = arrived;
      if (this.waits === "request") this.sinceMs = nowMs;
    }
    const waitedMs = nowMs - this.sinceMs;
    if (this.waits === "request" && waitedMs > limits.requestTimeoutMs) {
      if (this.finished) this.exchange.destroy();
      else this.fail(bodyStalled(limits));
      this.sinceMs = nowMs;
    } else if (this.waits === "reader" && waitedMs > readDeadlineMs(limits, this.exchange.unsent)) {
      this.server.observe.abuse?.("slow reader", this.peer);
      this.exchange.destroy();
    }
  }

  /** Call it once, when the last part of the response is passed to the exchange. */
  protected finish(code: string, status: number): void {
    this.finished = true;
    this.wait("reader");
    this.#cancelDeadline?.();
    this.release();
    this.server.observe.call?.(this.route, this.protocol, code, status, this.sinceMs - this.startedMs);
  }

  closed(): void {
    this.server.open.delete(this);
    if (!this.finished) {
      this.finish("canceled", 499);
      this.abort();
    }
  }

  override get unread(): number {
    return this.exchange.queuedMemory;
  }
  override drop(): void {
    this.exchange.destroy();
  }

  protected abort(): void {
    if (this.aborted) return;
    this.aborted = true;
    const runs = this.#onAbort;
    this.#onAbort = undefined;
    for (const run of runs ?? []) {
      try {
        run();
      } catch (thrown) {
        this.server.onError(thrown, "onAbort");
      }
    }
  }
}

/** Adds metadata to headers. Several values with one name stay separate. */
export function addMetadata(
  into: Record<string, number | string | string[] | undefined>,
  from: Metadata | undefined,
  prefix = "",
): void {
  if (from === undefined) return;
  for (const [name, value] of from) {
    const key = prefix + name;
    const there = into[key];
    into[key] = there === undefined ? value : Array.isArray(there) ? [...there, value] : [String(there), value];
  }
}

export function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as { then?: unknown } | undefined | null)?.then === "function";
}
