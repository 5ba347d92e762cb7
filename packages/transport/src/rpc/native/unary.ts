// Serves unary Connect calls on the native path, and single messages that are posted to a stream.

import type { OutgoingHttpHeaders } from "node:http2";
import { type BidiHandler, type Route, RpcError } from "../../calls/handler.js";
import type { ServerContext } from "../../http/context.js";
import type { Exchange } from "../../http/exchange.js";
import type { MessageCodec } from "../../json/codec.js";
import { BodyBuffer } from "../../limits/body-buffer.js";
import { messageBytesMaxOf } from "../../limits/connection-guard.js";
import { type BudgetPart, outOfBudget, uncountedBytesMax } from "../../limits/memory-budget.js";
import { noteResponse } from "../../limits/unread-responses.js";
import { isCutOff } from "../../node-patches/index.js";
import { checkMessage } from "../check-message.js";
import { messageTooLarge } from "../envelope.js";
import { connectErrorJson, httpStatus } from "../errors.js";
import { checkVersion, type RpcType } from "../headers.js";
import { addMetadata, isPromise, NativeCall } from "./call.js";

/** A Connect unary call: the body is the message, and the response is a message or a JSON error. */
export class UnaryCall extends NativeCall {
  readonly #body = new BodyBuffer();
  #memory: BudgetPart | undefined;
  #declared: number | undefined;

  constructor(
    server: ServerContext,
    route: Route,
    exchange: Exchange,
    private readonly type: RpcType,
    private readonly codec: MessageCodec,
  ) {
    super(server, route, exchange, "connect");
  }

  protected admit(): void {
    checkVersion(this.header("connect-protocol-version"));
    const length = this.header("content-length");
    if (length === undefined) return;
    this.#declared = Number(length);
    if (this.#declared > this.server.limits.messageBytesMax)
      throw messageTooLarge(this.#declared, this.server.limits.messageBytesMax);
  }

  protected get arrived(): number {
    return this.#body.length;
  }

  protected begin(): void {
    this.exchange.read();
  }

  data(chunk: Uint8Array): void {
    if (this.finished) return;
    const size = this.#body.length + chunk.length;
    const bytesMax = messageBytesMaxOf(this.principal, this.server.limits);
    if (size > bytesMax) {
      this.fail(messageTooLarge(size, bytesMax));
      return;
    }
    this.#body.add(chunk, this.#declared);
    if (size === this.#declared && size <= uncountedBytesMax) return;
    this.#memory ??= this.server.budget.part(this.principal, this.peer);
    if (!this.#memory.set(this.#body.held)) this.fail(outOfBudget());
  }

  ended(): void {
    // If the body was cut off, the stream's `close` event finishes the call.
    if (this.finished || isCutOff(this.#body.length, this.#declared, this.exchange.stream)) return;
    this.waits = "handler";
    try {
      const body = this.#body.take();
      if (!this.route.hot && !this.type.json) checkMessage(this.route, body);
      const request = this.codec.request(body, this);
      if (isPromise(request)) this.after(this.#counted(request), (bytes) => this.#handle(bytes));
      else this.#handle(request);
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  #handle(request: Uint8Array): void {
    if (this.finished) return;
    const { handler } = this.route;
    const response =
      handler.kind === "unary" ? handler.handle(this, request) : this.#exchangeOne(handler as BidiHandler, request);
    if (isPromise(response)) this.after(this.#counted(response), (bytes) => this.#sendResponse(bytes));
    else this.#sendResponse(response);
  }

  /** Keeps the request counted in the budget until `work` has settled. */
  #counted<T>(work: Promise<T>): Promise<T> {
    return this.#memory?.keepDuring(work) ?? work;
  }

  /** Sends one message to the handler of a stream. Its first response is the result. */
  async #exchangeOne(handler: BidiHandler, request: Uint8Array): Promise<Uint8Array> {
    let response: Uint8Array | undefined;
    let over = false;
    let error: RpcError | undefined;
    const stream = handler.open(this, {
      send: (message) => {
        if (!over) response ??= Buffer.from(message);
      },
      end: (why) => {
        over = true;
        error ??= why;
      },
    });
    if (!over && response === undefined) await stream.message(request);
    if (!over) await stream.end();
    if (response !== undefined) return response;
    throw error ?? new RpcError("unimplemented", "", "the stream ended without a response");
  }

  #sendResponse(bytes: Uint8Array): void {
    if (this.finished) return;
    const response = this.codec.unaryResponse(bytes, this);
    if (isPromise(response)) this.after(response, (body) => this.#ok(body));
    else this.#ok(response);
  }

  #ok(body: Uint8Array): void {
    if (!this.finished) this.#send("ok", 200, this.type.contentType, body);
  }

  protected reject(error: RpcError): void {
    const body = Buffer.from(JSON.stringify(connectErrorJson(error)), "utf8");
    this.#send(error.code, httpStatus(error.code), "application/json", body);
  }

  #send(code: string, status: number, contentType: string, body: Uint8Array): void {
    const { exchange } = this;
    const headers: OutgoingHttpHeaders = { "content-type": contentType };
    if (this.headersOut !== undefined) addMetadata(headers, this.headersOut);
    if (this.trailersOut !== undefined) addMetadata(headers, this.trailersOut, "trailer-");
    if (!exchange.http2) headers["content-length"] = body.length;
    this.finish(code, status);
    noteResponse(body.length);
    const send = (): void => {
      exchange.respond(status, headers);
      exchange.end(body);
    };
    if (code === "ok") send();
    else exchange.early(send);
  }

  protected release(): void {
    this.#body.take();
    this.#memory?.release();
  }

  shutdown(): void {
    // A running call may finish within the grace period of the listener.
  }
}
