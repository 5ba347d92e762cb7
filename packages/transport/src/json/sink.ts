// Sends the responses of a stream whose client uses JSON.

import type { Call, MessageSink, RpcError } from "../calls/handler.js";
import type { MessageCodec } from "./codec.js";

/** The stream that gets the JSON. */
export interface JsonDestination extends Pick<MessageSink, "send" | "end"> {
  fail(thrown: unknown): void;
}

/** Converts the responses of a stream to JSON, and keeps their order while long ones are converted in the thread. */
export class JsonSink implements MessageSink {
  /** The size of the JSON that waits for an earlier message. */
  waitingBytes = 0;
  /** Resolves when all messages so far have been passed on. It is undefined if none is pending. */
  #passed: Promise<void> | undefined;
  #isEnded = false;

  /**
   * `caller` is the client whose turns the work takes. It can change when a stream authenticates with its first
   * message.
   */
  constructor(
    private readonly codec: MessageCodec,
    private readonly call: Pick<Call, "aborted">,
    private readonly caller: Pick<Call, "principal">,
    private readonly out: JsonDestination,
  ) {}

  get aborted(): boolean {
    return this.call.aborted;
  }
  get principal(): unknown {
    return this.caller.principal;
  }

  send(message: Uint8Array): void | Promise<void> {
    if (this.#isEnded || this.aborted) return;
    try {
      const json = this.codec.streamResponse(message, this);
      if (this.#passed === undefined && !(json instanceof Promise)) return this.out.send(json);
      return this.#sendInOrder(json);
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  /** An error does not wait for conversions: the caller may have lost its access. */
  end(error?: RpcError): void {
    this.#isEnded = true;
    if (error !== undefined || this.#passed === undefined) this.out.end(error);
    else this.#passed.then(() => this.out.end()).catch((thrown) => this.#fail(thrown));
  }

  /** Resolves when the message was passed on and the stream has room. Never rejects. */
  #sendInOrder(converted: Uint8Array | Promise<Uint8Array>): Promise<void> {
    const earlier = this.#passed;
    let room: void | Promise<void>;
    const pass = async (): Promise<void> => {
      const json = await converted;
      this.waitingBytes += json.length;
      await earlier;
      this.waitingBytes -= json.length;
      room = this.out.send(json);
    };
    const passed = pass().catch((thrown) => this.#fail(thrown));
    this.#passed = passed;
    return passed.then(() => {
      if (this.#passed === passed) this.#passed = undefined;
      return room;
    });
  }

  #fail(thrown: unknown): void {
    this.#isEnded = true;
    this.out.fail(thrown);
  }
}
