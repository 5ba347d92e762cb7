// Sends the short calls to one server in frames, like a database's group commit. It sits below the retries and the choice
// of a server, so each call keeps its own tries, time limit and error. Whatever a frame cannot carry goes alone, as an
// ordinary request.

import { type DescMethodUnary, getOption } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import type { Transport } from "@connectrpc/connect";
import { short } from "@corvo/gen/corvo/options/v1/short_pb.js";
import { responseDecoders } from "@corvo/gen/corvo/v1/short_messages.js";
import { toCorvoError } from "../core/errors.js";
import { foreignStatus } from "../core/foreign-errors.js";
import { outsideOfJobs } from "../core/job-scope.js";
import { clearTimeout, nextTick, setImmediate, setTimeout } from "../core/real-timers.js";
import { timerMsMax } from "../core/retry.js";
import { type CallsRequest, callsMethod, newCallFrame, type Result } from "./call-frame-codec.js";
import { type FrameStreams, missingMethod } from "./frame-streams.js";
import { FramedCall, type ShortMethod } from "./framed-call.js";
import type { SentFrame } from "./frames.js";
import { unavailable } from "./sockets.js";

/** The server's limit. */
const callsPerFrame = 128;
/** While this many frames are open, new calls wait for the next one. They do so for `collectMs` at most. */
const openFramesMax = 2;
const collectMs = 10;
/**
 * Node writes to a socket only between turns of the event loop. If one turn woke all callers, the server would wait for
 * the last of them, and they would then all wait for the server.
 */
const callersPerTurn = 16;
/** After a frame has failed as a POST request, calls go alone for this long. An older server has no such method. */
const pauseMs = 10_000;

const shortMethods = new WeakMap<DescMethodUnary, ShortMethod | false>();

function shortMethodOf(method: DescMethodUnary): ShortMethod | false {
  let found = shortMethods.get(method);
  if (found === undefined) {
    found = getOption(method, short) && {
      method,
      path: `/${method.parent.typeName}/${method.name}`,
      isRead: method.idempotency === MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS,
      decode: responseDecoders[method.output.typeName]!,
    };
    shortMethods.set(method, found);
  }
  return found;
}

export class CallFrames {
  /** A read never waits for a change, which has to reach the disk. */
  private readonly reads = new Lane((calls) => this.send(calls));
  private readonly changes = new Lane((calls) => this.send(calls));
  private pausedUntilMs = 0;
  private woken = 0;
  private nextTurn: Promise<void> | undefined;

  constructor(
    private readonly alone: Transport["unary"],
    private readonly streams: FrameStreams<CallsRequest, Result[]>,
    /** Called with the response headers of each frame that was a POST request. */
    private readonly onHeaders: (headers: Record<string, unknown>) => void,
  ) {}

  readonly unary: Transport["unary"] = (method, signal, timeoutMs, headers, input, values) => {
    // The calls of a frame share its headers.
    const known = headers === undefined && values === undefined && !signal?.aborted && shortMethodOf(method);
    const call = known && performance.now() >= this.pausedUntilMs && FramedCall.of(known, input, signal, timeoutMs);
    if (!call) return this.alone(method, signal, timeoutMs, headers, input, values);
    (known.isRead ? this.reads : this.changes).add(call);
    return call.response as never;
  };

  /** Settles the calls, or hands them to requests of their own. It never rejects. */
  private async send(calls: readonly FramedCall[]): Promise<void> {
    const nowMs = performance.now();
    const sent = calls.map((call) => call.toSend(nowMs));
    const frame = newCallFrame(sent);
    let waiting = calls.length;
    const onGivenUp = (): void => {
      if (--waiting === 0) frame.cancel();
    };
    for (const call of calls) call.whenGivenUp(onGivenUp);

    let results: readonly Result[] | undefined;
    try {
      const streamed = this.streams.send(frame);
      if (streamed === undefined && calls.length === 1) return await calls[0].sendAlone(this.alone);
      results = await (streamed ?? this.post(frame));
    } catch (thrown) {
      if (mayHaveRun(thrown)) for (const call of calls) call.fail(thrown);
    }
    for (let i = 0; i < calls.length; i++) {
      while (this.nextTurn) await this.nextTurn;
      const result = results?.[i];
      if (result === undefined || result.callAlone) void calls[i].sendAlone(this.alone);
      else calls[i].finish(result);
      if (++this.woken % callersPerTurn === 0) this.endTurn();
    }
  }

  private endTurn(): void {
    this.nextTurn = new Promise((resolve) =>
      setImmediate(() => {
        this.nextTurn = undefined;
        resolve();
      }),
    );
  }

  private async post(frame: SentFrame<CallsRequest>): Promise<Result[]> {
    const cancellation = new AbortController();
    frame.whenCancelled(() => cancellation.abort());
    try {
      const timeoutMs = frame.timeoutMs <= timerMsMax ? frame.timeoutMs : undefined;
      const response = await this.alone(callsMethod, cancellation.signal, timeoutMs, undefined, frame.request);
      const { results } = response.message;
      if (results.length !== frame.request.calls.length)
        throw unavailable("the server's response is incomplete; a proxy may have cut it off");
      frame.onPassed?.();
      this.onHeaders(Object.fromEntries(response.header));
      return results;
    } catch (thrown) {
      if (!frame.isCancelled) this.pausedUntilMs = performance.now() + pauseMs;
      throw thrown;
    }
  }
}

/** If a frame may have been executed, its error is that of each call. Otherwise each call finds out its own. */
function mayHaveRun(thrown: unknown): boolean {
  const status = foreignStatus(thrown) ?? 0;
  const isTurnedAway = thrown === missingMethod || (status >= 400 && status < 500);
  return !isTurnedAway && toCorvoError(thrown).outcomeUnknown;
}

/** Collects the calls that can share a frame. Nobody joins a frame once it is sent, so a read sees all earlier writes. */
class Lane {
  private waiting: FramedCall[] = [];
  private openFrames = 0;
  private isScheduled = false;
  private timer: NodeJS.Timeout | undefined;

  constructor(private readonly send: (calls: readonly FramedCall[]) => Promise<void>) {}

  add(call: FramedCall): void {
    this.waiting.push(call);
    this.schedule();
  }

  /** The tick comes after all pending promises, so the callers that one response has woken share the next frame. */
  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    outsideOfJobs(() => nextTick(this.sendIfDue));
  }

  private readonly sendIfDue = (): void => {
    this.isScheduled = false;
    if (this.openFrames < openFramesMax || this.waiting.length >= callsPerFrame) this.sendAll();
    else this.timer ??= setTimeout(this.sendAll, collectMs);
  };

  private readonly sendAll = (): void => {
    clearTimeout(this.timer);
    this.timer = undefined;
    const calls = this.waiting.filter(({ isOver }) => !isOver);
    this.waiting = [];
    for (let start = 0; start < calls.length; start += callsPerFrame) {
      this.openFrames++;
      void this.send(calls.slice(start, start + callsPerFrame)).then(this.frameEnded);
    }
  };

  private readonly frameEnded = (): void => {
    this.openFrames--;
    if (this.waiting.length > 0) this.schedule();
  };
}
