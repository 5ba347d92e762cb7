// One try of a short call. It ends as a unary request would: with its response, with a `ConnectError` from the server, or
// when its caller gives up.

import {
  create,
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  type Message,
  type MessageInitShape,
  toBinary,
} from "@bufbuild/protobuf";
import { Code, ConnectError, type Transport, type UnaryResponse } from "@connectrpc/connect";
import { codeFromString } from "@connectrpc/connect/protocol-connect";
import { ErrorDetailSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { clearTimeout, setTimeout } from "../core/real-timers.js";
import { timerMsMax } from "../core/retry.js";
import type { Result, SentCall } from "./call-frame-codec.js";
import { unavailable } from "./sockets.js";

/** A larger request goes alone, so that a full frame stays below the limits of the server and of common proxies. */
const requestBytesMax = 4096;

export interface ShortMethod {
  readonly method: DescMethodUnary;
  readonly path: string;
  readonly isRead: boolean;
  decode(response: Uint8Array): Message;
}

type Input = MessageInitShape<DescMessage>;

export class FramedCall {
  readonly response: Promise<UnaryResponse>;
  /** True once the call has ended, or has been handed to a request of its own. */
  isOver = false;
  private resolve!: (response: UnaryResponse) => void;
  private reject!: (error: unknown) => void;
  private readonly untilMs: number | undefined;
  private readonly timer: NodeJS.Timeout | undefined;
  private onGivenUp: (() => void) | undefined;

  /** Returns undefined if the request must go alone. That includes an invalid one, which gets its error there. */
  static of(short: ShortMethod, input: Input, signal?: AbortSignal, timeoutMs = 0): FramedCall | undefined {
    const schema = short.method.input;
    let request: Uint8Array;
    try {
      request = toBinary(schema, create(schema, input));
    } catch {
      return undefined;
    }
    return request.length > requestBytesMax ? undefined : new FramedCall(short, request, signal, timeoutMs);
  }

  private constructor(
    private readonly short: ShortMethod,
    private readonly request: Uint8Array,
    private readonly signal: AbortSignal | undefined,
    timeoutMs: number,
  ) {
    this.response = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
    if (timeoutMs > 0 && timeoutMs <= timerMsMax) {
      this.untilMs = performance.now() + timeoutMs;
      this.timer = setTimeout(expire, timeoutMs, this);
    }
    signal?.addEventListener("abort", this);
  }

  toSend(nowMs: number): SentCall {
    return { method: this.short.path, request: this.request, timeoutMs: this.leftMs(nowMs) };
  }

  /** Sets the function that is called if the caller stops waiting for the frame. */
  whenGivenUp(run: () => void): void {
    this.onGivenUp = run;
  }

  /** The caller's signal calls this. */
  handleEvent(): void {
    this.giveUp(ConnectError.from(this.signal?.reason, Code.Canceled));
  }

  giveUp(error: ConnectError): void {
    this.fail(error);
    this.onGivenUp?.();
  }

  fail(error: unknown): void {
    if (this.end()) this.reject(error);
  }

  finish(result: Result): void {
    if (!this.end()) return;
    if (result.error) {
      const { code, message, reason, field, retryAfterMs } = result.error;
      const error = new ConnectError(message, codeFromString(code) ?? Code.Unknown, headersOf(result));
      const value = toBinary(ErrorDetailSchema, create(ErrorDetailSchema, { reason, field, retryAfterMs }));
      if (value.length > 0) error.details = [{ type: ErrorDetailSchema.typeName, value }];
      return this.reject(error);
    }
    try {
      const { method, decode } = this.short;
      this.resolve(new FramedResponse(method, decode(result.response), result));
    } catch (cause) {
      this.reject(unavailable(cause));
    }
  }

  /** Sends the call as an ordinary request in the time that is left. Resolves when that request has ended. */
  async sendAlone(alone: Transport["unary"]): Promise<void> {
    if (!this.end()) return;
    const { method } = this.short;
    // The caller may have changed its object in the meantime.
    const input = fromBinary(method.input, this.request);
    await alone(method, this.signal, this.leftMs(performance.now()), undefined, input).then(this.resolve, this.reject);
  }

  private leftMs(nowMs: number): number {
    return this.untilMs === undefined ? 0 : Math.max(1, Math.ceil(this.untilMs - nowMs));
  }

  /** Returns false if the call was already over. */
  private end(): boolean {
    if (this.isOver) return false;
    this.isOver = true;
    clearTimeout(this.timer);
    this.signal?.removeEventListener("abort", this);
    return true;
  }
}

function expire(call: FramedCall): void {
  call.giveUp(new ConnectError("the operation timed out", Code.DeadlineExceeded));
}

/** The response to a call in a frame. Its headers are built on demand, because that costs more than the call. */
export class FramedResponse implements UnaryResponse {
  readonly stream = false;

  constructor(
    readonly method: DescMethodUnary,
    readonly message: Message,
    private readonly result: Result,
  ) {}

  get service(): UnaryResponse["service"] {
    return this.method.parent;
  }
  get header(): Headers {
    return headersOf(this.result);
  }
  /** No method of the API has trailers. */
  get trailer(): Headers {
    return new Headers();
  }
}

function headersOf({ headers }: Result): Headers {
  return new Headers(headers.map(({ name, value }): [string, string] => [name, value]));
}
