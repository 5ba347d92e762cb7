// Runs the calls of one frame concurrently, and collects their results. The frame has a single response, so a call that
// would hold up the others is handed back to the client, which then sends it as a request of its own.

import type { IncomingHttpHeaders } from "node:http2";
import type { CallResultInit } from "@corvo/gen/corvo/v1/call_fast.js";
import { type Call, RpcError } from "../../calls/handler.js";
import type { ServerContext } from "../../http/context.js";
import type { PlacedRequest, Placement } from "../../http/incoming-request.js";
import { timerMsMax } from "../headers.js";
import { type CallOwner, callAlone, FramedCall, type ShortRoute } from "./framed-call.js";

/** The longest response of a read that shares its frame. */
const sharedReadBytesMax = 64 * 1024;
/** Once a read has its result, the frame's other reads are handed back if none of them finishes for this long. */
export const slowReadMs = 25;

/** A call as the client has sent it. `short` is undefined if its method cannot travel in a frame. */
export interface SentCall {
  readonly short: ShortRoute | undefined;
  readonly request: Uint8Array;
  readonly timeoutMs: number;
}

/** What the frames of one stream share. */
export interface FrameStream extends Pick<CallOwner, "server" | "carrier" | "header"> {
  readonly headers: IncomingHttpHeaders;
  /** Called for a call that was authenticated before it was handed back. */
  handedBack(call: Call): void;
}

export class CallFrame implements CallOwner {
  readonly server: ServerContext;
  readonly carrier: Call;
  readonly header: CallOwner["header"];
  readonly startedMs: number;
  readonly readBytesMax: number;
  /** Whether a call has needed another node. */
  isMisplaced = false;
  /** One entry for each call that was sent. It is undefined for a call that was not accepted. */
  readonly #places: (FramedCall | undefined)[];
  readonly #calls: FramedCall[];
  readonly #hasChanges: boolean;
  #running: number;
  #done!: (results: CallResultInit[]) => void;
  #cancelDeadline: (() => void) | undefined;
  #cancelWatch: (() => void) | undefined;

  constructor(
    private readonly stream: FrameStream,
    sent: readonly SentCall[],
  ) {
    this.server = stream.server;
    this.carrier = stream.carrier;
    this.header = stream.header;
    this.startedMs = this.server.clock.monotonicMs();
    this.readBytesMax = sent.length > 1 ? sharedReadBytesMax : Number.POSITIVE_INFINITY;
    this.#hasChanges = sent.some(({ short }) => short?.isRead === false);
    this.#places = sent.map(({ short, request, timeoutMs }) => {
      if (short === undefined || (short.isRead && this.#hasChanges)) return undefined;
      return new FramedCall(this, short, request, timeoutMs > 0 ? this.startedMs + timeoutMs : undefined);
    });
    this.#calls = this.#places.filter((call) => call !== undefined);
    this.#running = this.#calls.length;
  }

  /** Resolves with one result for each call. */
  run(): Promise<CallResultInit[]> {
    return new Promise((resolve) => {
      this.#done = resolve;
      if (this.#running === 0) return this.#finish();
      if (this.#running < this.#places.length) this.#watchSlowReads();
      this.#watchDeadlines();
      const { placement } = this.server;
      if (!placement?.active) for (const call of this.#calls) call.start();
      else for (const calls of Map.groupBy(this.#calls, ({ short }) => short).values()) this.#place(placement, calls);
    });
  }

  /** Ends the calls because the client has disconnected. */
  cancel(): void {
    for (const call of this.#calls) call.cancel();
  }

  settled(call: FramedCall): void {
    if (call.result === callAlone && call.principal !== undefined) this.stream.handedBack(call);
    if (--this.#running === 0) this.#finish();
    else if (this.#cancelWatch === undefined) this.#watchSlowReads();
  }

  #finish(): void {
    this.#cancelDeadline?.();
    this.#cancelWatch?.();
    this.#done(this.#places.map((call) => call?.result ?? callAlone));
  }

  /** Starts the calls of one method if this node may serve them. They have arrived together, so one decision is enough. */
  #place(placement: Placement, calls: readonly FramedCall[]): void {
    const request: PlacedRequest = {
      verb: "POST",
      path: calls[0].short.path,
      header: this.stream.headers,
      peer: this.carrier.peer,
      // The frame has already been brought to the leader. If another node leads now, it does not wait for that one.
      forwarded: true,
      isGone: () => calls.every(({ result }) => result !== undefined),
      addHeader: (name, value) => {
        for (const call of calls) call.addHeader(name, value);
      },
    };
    const follow = (decision: unknown): void => {
      this.isMisplaced ||= decision === false && !request.isGone();
      for (const call of calls) {
        if (decision === true) call.start();
        else if (decision === false) call.handBack();
        else call.fail(decision);
      }
    };
    if (placement.isHere(request)) follow(true);
    else placement.decide(request).then(follow, follow);
  }

  /** Fails each call at its deadline, with one timer for the whole frame. */
  #watchDeadlines(): void {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { result, deadlineMs = nextMs } of this.#calls)
      if (result === undefined) nextMs = Math.min(nextMs, deadlineMs);
    const { clock } = this.server;
    const waitMs = Math.ceil(nextMs - clock.monotonicMs());
    if (waitMs > timerMsMax) return;
    this.#cancelDeadline = clock.after(Math.max(0, waitMs), () => {
      const dueMs = Math.max(nextMs, clock.monotonicMs());
      for (const call of this.#calls)
        if (call.deadlineMs !== undefined && call.deadlineMs <= dueMs)
          call.fail(new RpcError("deadline_exceeded", "", "deadline exceeded"));
      this.#watchDeadlines();
    });
  }

  /** A busy server is not made busier: while reads keep finishing, the others are only waiting for their turn. */
  #watchSlowReads(): void {
    if (this.#hasChanges) return;
    const running = this.#running;
    this.#cancelWatch = this.server.clock.after(slowReadMs, () => {
      if (this.#running < running) this.#watchSlowReads();
      else for (const call of this.#calls) call.handBack();
    });
  }
}
