// One request of an Amazon SQS client and its response, over either HTTP version or the HTTP/1.1 fast path.

import type { IncomingMessage, ServerResponse } from "node:http";
import { canceled } from "../calls/handler.js";
import { type NodeRequest, type NodeResponse, requestIdHeader, sendContinue } from "../calls/http.js";
import { callerGone } from "../calls/observer.js";
import { BufferedRequest, type BufferedResponse } from "../http1/buffered-messages.js";
import { jsonExcess } from "../json/size-limits.js";
import { noteCaller, peerOf } from "../limits/connection-guard.js";
import type { Budget } from "../limits/memory-budget.js";
import type { TimedLimits } from "../limits/settings.js";
import { announcedBytes, BodyReceiver } from "../rest/receive-body.js";
import { SqsError } from "./errors.js";
import { sendSqs, sendSqsError } from "./wire.js";

/** SQS allows 1 MiB of messages in a request, which JSON's escapes can make six times as long. */
const bodyRules = { bytesMax: 8 * 1024 * 1024, mustBeJson: false, isPayload: false };
const utf8 = new TextDecoder("utf-8", { fatal: true });

export class SqsExchange {
  /** The status of the response, or 499 until there is one. */
  status = callerGone;
  /** Whether the client has disconnected before its response. */
  aborted = false;
  readonly peer: string;
  #aborts: (() => void)[] | undefined;
  #receiver: BodyReceiver | undefined;

  constructor(
    private readonly context: TimedLimits & { readonly budget: Budget },
    private readonly req: NodeRequest | BufferedRequest,
    private readonly res: NodeResponse | BufferedResponse,
  ) {
    this.peer = peerOf(req);
    (res as ServerResponse).on("close", () => {
      if (this.status !== callerGone) return;
      this.aborted = true;
      for (const run of this.#aborts ?? []) run();
    });
  }

  get url(): string {
    return this.req.url ?? "/";
  }

  get requestId(): string {
    return String(this.res.getHeader(requestIdHeader));
  }

  readonly header = (name: string): string | undefined => {
    const value = Object.hasOwn(this.req.headers, name) ? this.req.headers[name] : undefined;
    return typeof value === "string" ? value : value?.join(", ");
  };

  *headers(): Iterable<readonly [name: string, value: string]> {
    for (const name of Object.keys(this.req.headers)) if (!name.startsWith(":")) yield [name, this.header(name) ?? ""];
  }

  onAbort(run: () => void): void {
    if (this.aborted) run();
    else (this.#aborts ??= []).push(run);
  }

  /** Returns the body. It counts towards the memory of `principal` until `end`. */
  read(principal: unknown): Uint8Array | Promise<Uint8Array> {
    const { req, res, context } = this;
    noteCaller(req, principal);
    if (req instanceof BufferedRequest) return req.body;
    announcedBytes(req, bodyRules);
    sendContinue(req.headers, "stream" in res ? res.stream : (res as ServerResponse));
    const memory = context.budget.part(principal, this.peer);
    return new Promise((resolve, reject) => {
      this.#receiver = new BodyReceiver(req as IncomingMessage, bodyRules, context, memory, resolve, reject);
      req.on("error", () => reject(canceled()));
      this.onAbort(() => reject(canceled()));
    });
  }

  /** Returns the JSON object in a body. */
  static parse(body: Uint8Array): Record<string, unknown> {
    let input: unknown;
    try {
      if (jsonExcess(body) === undefined) input = body.length === 0 ? {} : JSON.parse(utf8.decode(body));
    } catch {
      // The error below covers this.
    }
    if (typeof input === "object" && input !== null && !Array.isArray(input)) return input as Record<string, unknown>;
    throw new SqsError("SerializationException", "The request's body must be a JSON object in UTF-8.");
  }

  /** Sends the response, unless the client has disconnected, and frees the request's memory. */
  end(outcome: object | SqsError): void {
    this.#receiver?.stop();
    if (this.aborted) return;
    this.status = outcome instanceof SqsError ? outcome.status : 200;
    if (outcome instanceof SqsError) sendSqsError(this.res, outcome);
    else sendSqs(this.res, 200, outcome);
  }
}
