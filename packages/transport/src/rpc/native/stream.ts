// Serves Connect streams and all gRPC calls on the native path. It delivers one message at a time, and stops reading
// while the handler is busy or the client does not read its responses.

import type { OutgoingHttpHeaders } from "node:http2";
import { type BidiStream, type MessageSink, type Route, RpcError, rejected } from "../../calls/handler.js";
import type { ServerContext } from "../../http/context.js";
import type { Exchange } from "../../http/exchange.js";
import type { MessageCodec } from "../../json/codec.js";
import { JsonSink } from "../../json/sink.js";
import { type BudgetPart, outOfBudget, uncountedBytesMax } from "../../limits/memory-budget.js";
import { noteResponse } from "../../limits/unread-responses.js";
import { EnvelopeReader, endStreamFlag, incompleteMessage, secondMessage } from "../envelope.js";
import { connectErrorJson, grpcErrorTrailers } from "../errors.js";
import { checkVersion, type RpcType } from "../headers.js";
import { MessageLimits } from "../message-limits.js";
import { addMetadata, isPromise, NativeCall } from "./call.js";
import { EnvelopeWriter } from "./envelope-writer.js";

/** When more input than this waits for a stream's busy handler, the stream is paused. */
const inputBytesMax = 64 * 1024;

let dirty: StreamCall[] = [];
/** Sends all responses of one turn of the event loop together, with one write per stream. */
function flushDirty(): void {
  const calls = dirty;
  dirty = [];
  for (const call of calls) flushCall(call);
}

function flushCall(call: StreamCall): void {
  try {
    call.flush();
  } catch (thrown) {
    call.fail(thrown);
  }
}

/** A call with envelopes: Connect streams and all of gRPC. */
export class StreamCall extends NativeCall implements MessageSink {
  readonly #reader: EnvelopeReader;
  readonly #out = new EnvelopeWriter();
  #framesOut = 0;
  #memory: BudgetPart | undefined;
  #limits!: MessageLimits;
  /** Converts the handler's responses before they reach `send`, if the client uses JSON. */
  #json: JsonSink | undefined;
  #bidi: BidiStream | undefined;
  /** The message of a method that accepts only one. */
  #single: Uint8Array | undefined;
  /** The size of the message that was delivered last. */
  #deliveredBytes = 0;
  /** Whether the handler is processing a message, so that the next one has to wait. */
  #busy = false;
  #inputEnded = false;
  #isShutdownDue = false;
  #paused = false;
  #dirty = false;
  #isFlushDue = false;
  #counted = false;
  #room: { promise: Promise<void>; resolve: () => void } | undefined;

  constructor(
    server: ServerContext,
    route: Route,
    exchange: Exchange,
    private readonly type: RpcType,
    private readonly codec: MessageCodec,
  ) {
    super(server, route, exchange, type.protocol as "connect" | "grpc");
    this.#reader = new EnvelopeReader(server.limits.messageBytesMax);
    if (type.protocol === "grpc") exchange.trailers();
  }

  protected admit(): void {
    if (this.type.protocol === "connect") checkVersion(this.header("connect-protocol-version"));
  }

  protected get arrived(): number {
    return this.#reader.held;
  }

  protected begin(): void {
    this.#memory = this.server.budget.part(this.principal, this.peer);
    this.#limits = new MessageLimits(this.server, this.principal, this.peer);
    this.#reader.messageBytesMax = this.#limits.messageBytesMax;
    const { handler } = this.route;
    if (handler.kind !== "unary") {
      if (this.type.json) this.#json = new JsonSink(this.codec, this, this.#limits, this);
      this.#counted = true;
      this.server.observe.stream?.(this.route, 1);
    }
    if (handler.kind === "bidi") {
      try {
        this.#bidi = handler.open(this, this.#json ?? this);
      } catch (thrown) {
        this.fail(thrown);
        return;
      }
      this.waits = "handler";
    }
    if (!this.finished) this.exchange.read();
  }

  identified(principal: unknown): void {
    if (this.finished) return;
    this.#limits.identified(principal);
    this.#reader.messageBytesMax = this.#limits.messageBytesMax;
    this.#memory!.set(0);
    this.#memory = this.server.budget.part(principal, this.peer);
    this.exchange.connection.admitted(principal, this.exchange.stream);
  }

  // Receiving

  data(chunk: Uint8Array): void {
    if (this.finished) return;
    this.#reader.push(chunk);
    if (!this.#busy) this.#pump();
    else this.#account();
    if (this.#busy && !this.#paused && this.#reader.held > inputBytesMax) {
      this.#paused = true;
      this.exchange.pause();
    }
  }

  ended(): void {
    this.#inputEnded = true;
    if (!this.finished && !this.#busy) this.#pump();
  }

  /** Delivers complete messages while the handler is ready and the caller reads its responses. */
  #pump(): void {
    let delivered = 0;
    try {
      while (!this.finished && !this.#busy && !this.#congested()) {
        const message = this.#reader.next();
        if (message === undefined) {
          if (this.#inputEnded) this.#finishInput();
          break;
        }
        this.server.observe.frames?.(this.route, "in", 1, message.length);
        this.#deliver(message);
        delivered++;
      }
      if (this.finished) return;
      this.#account();
      if (!this.#busy) this.#watch(delivered > 0);
      // While the handler is ready, any held bytes are the start of a message, and we must read on however long it is.
      const hasRoom = !this.#busy || this.#reader.held <= inputBytesMax;
      if (this.#paused && hasRoom && !this.#congested()) {
        this.#paused = false;
        this.exchange.resume();
      }
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  #account(): void {
    const inUse = (this.#busy || this.#single !== undefined) && this.#deliveredBytes > uncountedBytesMax;
    if (!this.#memory!.set(this.#reader.held + (inUse ? this.#deliveredBytes : 0))) this.fail(outOfBudget());
  }

  /** The timeout applies while a message is incomplete, not between two messages. */
  #watch(moved: boolean): void {
    const what = this.#congested() ? "reader" : this.#bidi !== undefined && this.#reader.clean ? "handler" : "request";
    if (moved || this.waits !== what) this.wait(what);
  }

  #deliver(message: Uint8Array): void {
    this.#deliveredBytes = message.length;
    const turn = this.#bidi === undefined ? undefined : this.#limits.turn();
    const done = turn === undefined ? this.#decode(message) : turn.then(() => this.#decode(message));
    if (isPromise(done)) this.#work(this.#withMessage(done));
  }

  /** Keeps the last delivered message counted in the budget until `work` has settled. */
  #withMessage<T>(work: Promise<T>): Promise<T> {
    return this.#deliveredBytes > uncountedBytesMax ? this.#memory!.keepDuring(work) : work;
  }

  #decode(message: Uint8Array): void | Promise<void> {
    if (this.finished) return;
    const request = this.codec.request(message, this);
    return isPromise(request) ? request.then((decoded) => this.#receive(decoded)) : this.#receive(request);
  }

  #receive(request: Uint8Array): void | Promise<void> {
    if (this.finished) return;
    if (this.#bidi !== undefined) {
      const done = this.#bidi.message(request);
      this.#sendHeadersSoon();
      return done;
    }
    if (this.#single !== undefined) throw secondMessage();
    this.#single = request;
  }

  #finishInput(): void {
    if (!this.#reader.clean) throw incompleteMessage();
    this.waits = "handler";
    const { handler } = this.route;
    this.#busy = true;
    if (this.#bidi !== undefined) {
      this.#endAfter(this.#bidi.end());
      return;
    }
    const request = this.#single;
    if (request === undefined)
      throw new RpcError(
        "unimplemented",
        "",
        "protocol error: this method takes one message, but the request has none",
      );
    if (handler.kind === "unary") {
      const response = handler.handle(this, request);
      if (!isPromise(response)) this.#sendResponse(response);
      else this.after(this.#withMessage(response), (bytes) => this.#sendResponse(bytes));
    } else if (handler.kind === "server_stream") {
      this.#endAfter(this.#withMessage(handler.handle(this, request, this.#json ?? this)));
      this.#sendHeadersSoon();
    }
  }

  #sendResponse(bytes: Uint8Array): void {
    if (this.finished) return;
    const response = this.codec.unaryResponse(bytes, this);
    if (isPromise(response)) this.after(response, (message) => this.#only(message));
    else this.#only(response);
  }

  #only(message: Uint8Array): void {
    if (this.finished) return;
    this.#out.add(message);
    void this.#added(1);
    this.#end(undefined);
  }

  #work(done: Promise<void>): void {
    this.#busy = true;
    this.after(done, () => {
      this.#busy = false;
      if (this.#isShutdownDue) this.shutdown();
      else if (!this.finished) this.#pump();
    });
  }

  #endAfter(done: void | Promise<void>): void {
    const out = this.#json ?? this;
    if (isPromise(done)) this.after(done, () => out.end());
    else out.end();
  }

  // Sending

  send(message: Uint8Array): void | Promise<void> {
    if (this.finished) return;
    this.#out.add(message);
    return this.#added(1);
  }

  sendEnvelopes(envelopes: Uint8Array, count: number): void | Promise<void> {
    if (this.finished) return;
    this.#out.addReady(envelopes);
    return this.#added(count);
  }

  override get unread(): number {
    return super.unread + (this.#json?.waitingBytes ?? 0);
  }

  #added(messages: number): void | Promise<void> {
    this.#framesOut += messages;
    if (this.#bidi === undefined) this.#touch();
    else this.#flushSoon();
    if (!this.#congested()) return;
    if (this.#room === undefined) {
      let resolve!: () => void;
      const promise = new Promise<void>((r) => {
        resolve = r;
      });
      this.#room = { promise, resolve };
    }
    return this.#room.promise;
  }

  end(error?: RpcError): void {
    if (error === undefined) this.#end(undefined);
    else this.fail(error);
  }

  #congested(): boolean {
    return this.#out.length + this.exchange.unsent > this.server.limits.sendBufferBytes;
  }

  #touch(): void {
    if (this.#dirty) return;
    this.#dirty = true;
    if (dirty.push(this) === 1) setImmediate(flushDirty);
  }

  /**
   * Flushes in this tick, because a client is waiting. Node writes to the socket in the turn after a flush, so flushing
   * at the end of this turn would put the response behind the next command's disk sync.
   */
  #flushSoon(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    process.nextTick(flushCall, this);
  }

  #sendHeadersSoon(): void {
    // A method with one response sends its headers together with it.
    if (!this.finished && !this.exchange.responded && this.method.methodKind !== "client_streaming") this.#touch();
  }

  flush(): void {
    this.#dirty = this.#isFlushDue = false;
    if (this.finished) return;
    this.#respond();
    this.#write();
    if (this.#congested()) this.#watch(false);
    else this.#freed();
  }

  #write(): void {
    if (this.#out.length === 0) return;
    this.server.observe.frames?.(this.route, "out", this.#framesOut, this.#out.length);
    this.#framesOut = 0;
    noteResponse(this.#out.length);
    const { bytes, sent } = this.#out.take(this.exchange.unsent > 0);
    this.exchange.write(bytes, sent);
  }

  drained(): void {
    if (this.finished || this.#congested()) return;
    this.#freed();
    if (this.#busy) this.wait("handler");
    else this.#pump();
  }

  #freed(): void {
    const room = this.#room;
    this.#room = undefined;
    room?.resolve();
  }

  #respond(): void {
    if (this.exchange.responded) return;
    const headers: OutgoingHttpHeaders = { "content-type": this.type.contentType };
    addMetadata(headers, this.headersOut);
    this.exchange.respond(200, headers);
  }

  protected reject(error: RpcError): void {
    this.#end(error);
  }

  #end(error: RpcError | undefined): void {
    if (this.finished) return;
    const { exchange } = this;
    if (this.type.protocol === "grpc") {
      const trailers: Record<string, string | string[]> = {};
      addMetadata(trailers, this.trailersOut);
      if (error === undefined) trailers["grpc-status"] = "0";
      else grpcErrorTrailers(error, trailers);
      this.finish(error?.code ?? "ok", 200);
      this.#leave(error, () => {
        this.#write();
        exchange.endWith(trailers);
      });
    } else {
      const end: Record<string, unknown> = {};
      if (error !== undefined) end.error = connectErrorJson(error);
      if (this.trailersOut !== undefined) {
        const metadata: Record<string, string[]> = {};
        for (const [name, value] of this.trailersOut) (metadata[name] ??= []).push(value);
        end.metadata = metadata;
      }
      this.finish(error?.code ?? "ok", 200);
      this.#out.add(Buffer.from(JSON.stringify(end), "utf8"), endStreamFlag);
      this.#leave(error, () => {
        this.server.observe.frames?.(this.route, "out", this.#framesOut, this.#out.length);
        const { bytes, sent } = this.#out.take();
        exchange.end(bytes, sent);
      });
    }
  }

  #leave(error: RpcError | undefined, say: () => void): void {
    const leave = (): void => {
      this.#respond();
      say();
    };
    if (error === undefined) leave();
    else this.exchange.early(leave);
  }

  protected release(): void {
    this.#reader.drop();
    this.#single = undefined;
    this.#memory?.release();
    this.#freed(); // Otherwise a handler that waits for room would never settle.
    if (this.#counted) this.server.observe.stream?.(this.route, -1);
  }

  shutdown(): void {
    if (this.route.handler.kind === "unary") return;
    this.#isShutdownDue = true;
    if (this.route.finishesMessage && this.#busy) return;
    this.fail(rejected("SHUTTING_DOWN", "the server is shutting down", { retryAfterMs: 100 }));
  }
}
