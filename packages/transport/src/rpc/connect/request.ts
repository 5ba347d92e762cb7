// Authenticates a request that connect-node serves, and applies Corvo's limits to its body before connect-node sees it.

import { createContextKey } from "@connectrpc/connect";
import { canceled, methodPath, type Route, RpcError } from "../../calls/handler.js";
import { type NodeRequest, type NodeResponse, requestIdHeader } from "../../calls/http.js";
import type { ServerContext } from "../../http/context.js";
import { chunkOverheadBytes } from "../../limits/body-buffer.js";
import { noteCaller } from "../../limits/connection-guard.js";
import { type BudgetPart, countedBytes, noRoomForResponse, outOfBudget } from "../../limits/memory-budget.js";
import { resetStream } from "../../node-patches/index.js";
import { checkMessage } from "../check-message.js";
import { messageTooLarge } from "../envelope.js";
import { httpStatus, toConnectError, toRpcError } from "../errors.js";
import { MessageLimits } from "../message-limits.js";
import type { MessageFormat } from "./adapt-request.js";
import { ConnectCall } from "./call.js";
import { decompress } from "./gzip.js";
import { WholeMessages } from "./whole-messages.js";

export const requestKey = createContextKey<ConnectRequest | undefined>(undefined);

/**
 * A request that connect-node serves. connect-node reads the message before it calls the method, so the caller is
 * authenticated when the body is first read. The size of the body counts towards the memory that all bodies share,
 * until the response is closed and the handler has settled.
 */
export class ConnectRequest {
  readonly call: ConnectCall;
  readonly id: string;
  /** The request body for connect-es to read. It contains only whole messages that have passed all checks. */
  readonly body: AsyncIterable<Uint8Array>;
  #admitted: Promise<unknown> | undefined;
  #memory: BudgetPart | undefined;
  /** This is set once the caller is authenticated. */
  #limits!: MessageLimits;
  #messages: WholeMessages | undefined;
  #held = 0;
  #closed = false;

  constructor(
    private readonly server: ServerContext,
    private readonly route: Route,
    private readonly request: NodeRequest,
    private readonly response: NodeResponse,
    readonly format: MessageFormat,
  ) {
    this.call = new ConnectCall(server, route, request, (principal) => this.#identified(principal));
    this.id = String(response.getHeader(requestIdHeader));
    response.once("close", () => {
      this.#closed = true;
      this.#memory?.release();
    });
    this.body = this.#checkedBody(request);
    // Authenticate right away, because until then the stream counts as unauthenticated.
    this.admit().catch(() => {});
  }

  /** Authenticates the caller. Rejects with the error of `authenticate`. */
  admit(): Promise<unknown> {
    this.#admitted ??= this.#authenticate();
    return this.#admitted;
  }

  /** Returns the message in a GET request's URL. It is checked in one step, so it must be short. */
  async messageOf(query: URLSearchParams): Promise<Uint8Array> {
    const given = Buffer.from(query.get("message") ?? "", query.get("base64") === "1" ? "base64" : "utf8");
    const bytesMax = this.server.limits.anonymousMessageBytesMax;
    const message = this.format.gzip
      ? await decompress(given, bytesMax, (bytes) => this.#grow(bytes), this.call.principal)
      : given;
    this.#check(message);
    return message;
  }

  /** Aborts the response and discards whatever has not been sent. */
  drop(): void {
    if ("stream" in this.response) resetStream(this.response.stream);
    else this.request.socket.destroy();
  }

  /** The call's principal, or the one that its handler has accepted later (see `Call.identified`). */
  get principal(): unknown {
    return this.#limits.principal;
  }

  #identified(principal: unknown): void {
    this.#limits.identified(principal);
    this.#memory?.set(0);
    this.#memory = this.server.budget.part(principal, this.call.peer);
    noteCaller(this.request, principal);
  }

  get #isStream(): boolean {
    const { methodKind } = this.route.method;
    return methodKind === "client_streaming" || methodKind === "bidi_streaming";
  }

  #wholeMessages(): WholeMessages {
    const limits = this.#limits;
    return (this.#messages ??= new WholeMessages({
      enveloped: this.format.type.enveloped,
      single: !this.#isStream,
      gzip: this.format.gzip,
      get messageBytesMax() {
        return limits.messageBytesMax;
      },
      check: (message) => this.#check(message),
      grow: (bytes) => this.#grow(bytes),
      principal: this.call.principal,
    }));
  }

  #check(message: Uint8Array): void {
    // JSON messages are checked by their codec.
    if (!this.format.type.json) checkMessage(this.route, message);
  }

  /**
   * Counts the memory of the current message, both as it arrived (connect-node keeps that until the next message) and
   * as the handler gets it. Throws if the budget is exhausted, or if the request is closed, because then nothing would
   * count the message.
   */
  holds(wire: Uint8Array, decoded: Uint8Array): void {
    if (this.#closed) throw canceled();
    const bytes = wire === decoded ? wire.length : wire.length + decoded.length;
    this.#hold(bytes + (this.#messages?.held ?? 0));
  }

  /** Keeps the request's memory counted until `work` has settled. Returns `work`. */
  keepDuring<T>(work: T): T {
    if (work instanceof Promise) this.#memory?.keepDuring(work);
    return work;
  }

  /** Counts the memory of a response while it is converted to JSON. */
  holdsResponse(bytes: number): void {
    this.#hold(bytes, noRoomForResponse);
  }

  #hold(bytes: number, noRoom = outOfBudget): void {
    if (this.#closed) return;
    this.#held = bytes;
    this.#memory ??= this.server.budget.part(this.call.principal, this.call.peer);
    if (!this.#memory.set(countedBytes(this.#held))) throw noRoom();
  }

  #grow(bytes: number): void {
    // A closed request is not counted any more.
    if (this.#closed) throw canceled();
    this.#hold(this.#held + bytes);
  }

  async #authenticate(): Promise<void> {
    const { call, server, route } = this;
    const path = methodPath(route.method);
    try {
      const pending = server.authenticate?.((name) => call.header(name), path, call.peer, call);
      const principal = pending instanceof Promise ? await pending : pending;
      if (principal instanceof RpcError) throw principal;
      call.principal = principal;
      this.#limits = new MessageLimits(server, principal, call.peer);
      noteCaller(this.request, principal);
    } catch (thrown) {
      throw toRpcError(thrown, (cause) => server.onError(cause, path, this.id));
    }
  }

  #checkedBody(request: NodeRequest): AsyncIterable<Uint8Array> {
    const { call, format, server, route } = this;
    const { enveloped } = format.type;
    const declared = Number(request.headers["content-length"] ?? 0);
    const ready: Uint8Array[] = [];
    let ended = false;
    const startedMs = server.clock.monotonicMs();
    const iterate = (): AsyncIterator<Uint8Array> => {
      const chunks = request[Symbol.asyncIterator]();
      const next = chunks.next.bind(chunks);
      chunks.next = async () => {
        try {
          await this.admit();
          const messages = this.#wholeMessages();
          const { messageBytesMax } = this.#limits;
          if (declared > messageBytesMax && !enveloped) throw messageTooLarge(declared, messageBytesMax);
          const isNext = ready.length === 0;
          if (isNext && messages.hasMore) ready.push(...(await this.keepDuring(messages.more())));
          while (ready.length === 0 && !ended) {
            const chunk = await next();
            ended = chunk.done === true;
            const part = ended ? undefined : (chunk.value as Buffer);
            if (part !== undefined) this.#hold(this.#held + part.length + chunkOverheadBytes);
            ready.push(...(await this.keepDuring(messages.take(part))));
          }
          if (this.#isStream && isNext && ready.length > 0) await this.keepDuring(this.#limits.turn());
          const value = ready.shift();
          return value === undefined ? { done: true, value } : { done: false, value };
        } catch (caught) {
          const thrown = isCallerGone(caught) ? canceled() : caught;
          if (!(thrown instanceof RpcError)) throw thrown;
          // connect-node does not end an iterator that throws.
          await chunks.return?.();
          // Once the method has started, `OpenConnectCall` reports the call.
          if (!call.begun)
            server.observe.call?.(
              route,
              call.protocol,
              thrown.code,
              statusOf(call, thrown),
              server.clock.monotonicMs() - startedMs,
            );
          throw toConnectError(thrown);
        }
      };
      return chunks;
    };
    return { [Symbol.asyncIterator]: iterate };
  }
}

/** Recognizes Node's errors for a client that disconnected before the end of its body. */
function isCallerGone(thrown: unknown): boolean {
  const { code } = thrown as { code?: unknown };
  return code === "ERR_STREAM_PREMATURE_CLOSE" || code === "ECONNRESET";
}

function statusOf({ protocol, method }: ConnectCall, error: RpcError): number {
  return protocol === "connect" && method.methodKind === "unary" ? httpStatus(error.code) : 200;
}
