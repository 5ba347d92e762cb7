// Serves one call of a frame. It takes the same steps as a unary request, from authentication to the metrics, and
// leaves its result for the frame's response.

import type { DescMethod } from "@bufbuild/protobuf";
import type { CallHeaderInit, CallResultInit } from "@corvo/gen/corvo/v1/call_fast.js";
import { type Call, type Route, RpcError, type UnaryHandler } from "../../calls/handler.js";
import { requestIdHeader, requestIdOf } from "../../calls/http.js";
import { callerGone } from "../../calls/observer.js";
import type { ServerContext } from "../../http/context.js";
import { checkMessage } from "../check-message.js";
import { httpStatus, retryAfterMsOf, toRpcError } from "../errors.js";

/** A method that may travel in a frame. */
export interface ShortRoute {
  readonly route: Route;
  readonly handler: UnaryHandler;
  readonly path: string;
  readonly isRead: boolean;
}

/** What a call needs from its frame. */
export interface CallOwner {
  readonly server: ServerContext;
  /** The request that carries the frame. */
  readonly carrier: Call;
  readonly header: (name: string) => string | undefined;
  readonly startedMs: number;
  /** A read with a longer response is handed back. */
  readonly readBytesMax: number;
  /** Called once, when the call has its result. */
  settled(call: FramedCall): void;
}

export const callAlone: CallResultInit = { callAlone: true };

export class FramedCall implements Call {
  readonly isInFrame = true;
  readonly method: DescMethod;
  principal: unknown;
  aborted = false;
  result: CallResultInit | undefined;
  #headersOut: CallHeaderInit[] | undefined;
  #onAbort: (() => void)[] | undefined;
  #requestId: string | undefined;

  constructor(
    private readonly frame: CallOwner,
    readonly short: ShortRoute,
    private readonly request: Uint8Array,
    readonly deadlineMs: number | undefined,
  ) {
    this.method = short.route.method;
  }

  get protocol(): Call["protocol"] {
    return this.frame.carrier.protocol;
  }
  get peer(): string {
    return this.frame.carrier.peer;
  }
  header(name: string): string | undefined {
    return this.frame.header(name);
  }
  headers(): Iterable<readonly [string, string]> {
    return this.frame.carrier.headers();
  }
  addHeader(name: string, value: string): void {
    (this.#headersOut ??= []).push({ name: name.toLowerCase(), value });
  }
  addTrailer(name: string, value: string): void {
    this.addHeader(`trailer-${name}`, value);
  }
  onAbort(run: () => void): void {
    if (this.aborted) run();
    else (this.#onAbort ??= []).push(run);
  }

  /** Authenticates the caller and runs the handler. It never throws. */
  start(): void {
    if (this.result !== undefined) return;
    const { server, header } = this.frame;
    try {
      const principal = server.authenticate?.(header, this.short.path, this.peer, this);
      if (principal instanceof Promise) principal.then((settled) => this.#handle(settled)).catch(this.fail);
      else this.#handle(principal);
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  #handle(principal: unknown): void {
    if (this.result !== undefined) return;
    if (principal instanceof RpcError) throw principal;
    this.principal = principal;
    checkMessage(this.short.route, this.request);
    const response = this.short.handler.handle(this, this.request);
    if (response instanceof Promise) response.then(this.#respond, this.fail);
    else this.#respond(response);
  }

  readonly #respond = (response: Uint8Array): void => {
    if (this.result !== undefined) return;
    if (this.short.isRead && response.length > this.frame.readBytesMax) return this.handBack();
    this.#report("ok", 200);
    this.#settle({ response, headers: this.#headersOut });
  };

  readonly fail = (thrown: unknown): void => {
    if (this.result !== undefined) return;
    const { code, message, reason, more } = toRpcError(thrown, (cause) => {
      this.frame.server.onError(cause, this.short.path.slice(1), this.requestId);
    });
    this.addHeader(requestIdHeader, this.requestId);
    this.#report(code, httpStatus(code));
    const error = { code, message, reason, field: more.field, retryAfterMs: retryAfterMsOf(more.retryAfterMs) };
    this.#settle({ error, headers: this.#headersOut });
    this.#abort();
  };

  /**
   * Tells the client to send the call as a request of its own. Only that request appears in the metrics. Do not use it
   * for a change that has started.
   */
  handBack(): void {
    if (this.result !== undefined) return;
    this.#settle(callAlone);
    this.#abort();
  }

  /** Ends the call because its client has disconnected. */
  cancel(): void {
    if (this.result !== undefined) return;
    this.#report("canceled", callerGone);
    this.#settle({ error: { code: "canceled" } });
    this.#abort();
  }

  private get requestId(): string {
    return (this.#requestId ??= requestIdOf({ [requestIdHeader]: this.header(requestIdHeader) }));
  }

  #report(code: string, status: number): void {
    const { server, startedMs } = this.frame;
    const { route, path } = this.short;
    const durationMs = server.clock.monotonicMs() - startedMs;
    server.observe.call?.(route, this.protocol, code, status, durationMs);
    server.observe.request?.({ id: this.requestId, verb: "POST", path, status, durationMs, peer: this.peer });
  }

  #settle(result: CallResultInit): void {
    this.result = result;
    this.frame.settled(this);
  }

  #abort(): void {
    this.aborted = true;
    for (const run of this.#onAbort ?? []) {
      try {
        run();
      } catch (thrown) {
        this.frame.server.onError(thrown, "onAbort");
      }
    }
  }
}
