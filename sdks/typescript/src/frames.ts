import type { MessageInitShape } from "@bufbuild/protobuf";
import { type Client, createContextValues } from "@connectrpc/connect";
import type {
  LifecycleStreamRequestSchema,
  LifecycleStreamResponse,
  WorkerService,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { CorvoError, toCorvoError } from "./errors.js";
import { pause } from "./retry.js";
import { serverTimeoutMs } from "./transport-options.js";

export type Frame = MessageInitShape<typeof LifecycleStreamRequestSchema>;

export type FrameAnswer = Pick<LifecycleStreamResponse, "jobs" | "outcomes" | "error">;

/** Streams that were cut before their first answer, in a row, after which calls are tried. */
const cutsMax = 2;
/**
 * So long after an answer, cuts are taken for faults of network or server. A call does not get the jobs that were granted
 * to the frame that it replaces, so each of them would lose an attempt.
 */
const trustMs = 60_000;
/** How long calls take the place of streams. */
const callsMs = 300_000;
/** How long an answer may take beyond the wait of its frame. */
const answerMs = 30_000;
/** A server sends its headers when it has the first frame. After so long without them, a call finds out whether the server is there. */
const headersMs = 2_000;
/** How much longer than that call the headers may take. */
const headersLaterMs = 1_000;

/**
 * One lifecycle stream: frames out, answers in, one after the other. A broken stream rejects; the next exchange opens a new one. Where a proxy breaks
 * or holds back all of them, single calls serve for five minutes.
 */
export class FrameStream {
  private open: OpenStream | undefined;
  private frames = 0n;
  private cuts = 0;
  private trustedUntilMs = 0;
  private callsUntilMs = 0;
  private calling: AbortController | undefined;

  constructor(private readonly rpc: Client<typeof WorkerService>) {}

  /**
   * Sends a frame and waits for its answer. Not to be called again before that. When the server names the leader, the client has connected
   * there, and the frame goes out once more.
   */
  async exchange(frame: Frame): Promise<FrameAnswer> {
    frame.requestId ??= ++this.frames;
    if (performance.now() < this.callsUntilMs) return this.call(frame);
    const answer = await this.tryExchange(frame);
    if (answer.error !== "NOT_LEADER") return answer;
    const again = answer.leaderAddr === "" ? answer : await this.tryExchange(frame);
    if (again.error !== "NOT_LEADER") return again;
    throw new CorvoError("the server does not lead", { code: "unavailable", reason: "NOT_LEADER" });
  }

  private async tryExchange(frame: Frame): Promise<FrameAnswer & { leaderAddr?: string }> {
    this.open ??= new OpenStream(this.rpc, performance.now() >= this.trustedUntilMs);
    const open = this.open;
    // A proxy can keep a connection alive whose server is gone. The frame can be repeated.
    const timer = setTimeout(() => open.end(), (frame.waitMs ?? 0) + answerMs);
    try {
      const answer = await open.exchange(frame);
      this.cuts = 0;
      this.trustedUntilMs = performance.now() + trustMs;
      if (answer.error === "NOT_LEADER") this.end();
      return answer;
    } catch (thrown) {
      const ended = this.open !== open;
      open.end();
      if (!ended) this.open = undefined;
      const error = toCorvoError(thrown);
      if (ended || !(open.isHeldBack || this.breaksStreams(error, open.answered))) throw error;
      this.cuts = 0;
      const answer = await this.call(frame);
      this.callsUntilMs = performance.now() + callsMs;
      return answer;
    } finally {
      clearTimeout(timer);
    }
  }

  /** A server that is away is no proxy that breaks streams: then the connection fails, or a stream that has worked. */
  private breaksStreams({ code, message, reason }: CorvoError, hadWorked: boolean): boolean {
    if (code === "unimplemented" || message === "HTTP 505") return true;
    if (hadWorked || performance.now() < this.trustedUntilMs) return false;
    if (reason === "UNAVAILABLE" && !/^(connect|getaddrinfo) /.test(message)) this.cuts++;
    return this.cuts >= cutsMax;
  }

  /** The same by a single call. Its request ID is another one, because the content differs from that of the frame. */
  private async call(frame: Frame): Promise<FrameAnswer> {
    this.calling = new AbortController();
    const { signal } = this.calling;
    const requestId = `${frame.retryId}/call`;
    try {
      if (frame.acks?.length) {
        const { outcomes } = await this.rpc.ackBatch({ items: frame.acks, requestId }, { signal, timeoutMs: answerMs });
        return { jobs: [], outcomes, error: "" };
      }
      const { queues, workerId, hostname, leaseDuration, fetchCount: count, waitMs = 0 } = frame;
      const request = { queues, workerId, hostname, leaseDuration, count, requestId };
      // A server ends its wait 50 ms before the deadline that it is told.
      const contextValues = createContextValues().set(serverTimeoutMs, waitMs + 50);
      const { jobs } = await this.rpc.fetchBatch(request, { signal, contextValues, timeoutMs: waitMs + 10_000 });
      return { jobs, outcomes: [], error: "" };
    } catch (thrown) {
      throw toCorvoError(thrown);
    }
  }

  /** Breaks off what is on its way. */
  end(): void {
    this.open?.end();
    this.open = undefined;
    this.calling?.abort();
  }
}

class OpenStream {
  private readonly abort = new AbortController();
  private readonly answers: AsyncIterator<LifecycleStreamResponse>;
  private readonly queued: Frame[] = [];
  private wanted: ((frame: IteratorResult<Frame, undefined>) => void) | undefined;
  private ended = false;
  /** Fires when the headers of the response have come, or the stream has ended. */
  private readonly heard = new AbortController();
  answered = false;
  /** It was ended because it stayed silent while the server answered a call. */
  isHeldBack = false;

  /** `doubted`: no stream has worked lately. */
  constructor(rpc: Client<typeof WorkerService>, doubted: boolean) {
    const over = (): Promise<IteratorReturnResult<undefined>> => {
      this.finish();
      return Promise.resolve({ done: true, value: undefined });
    };
    // The transport insists on `throw`: by it, it tells of a broken connection, which the answers tell too.
    const frames = { next: () => this.nextFrame(), return: over, throw: over };
    this.answers = rpc
      .streamLifecycle(
        { [Symbol.asyncIterator]: () => frames },
        { signal: this.abort.signal, onHeader: () => this.heard.abort() },
      )
      [Symbol.asyncIterator]();
    if (doubted) void this.endIfHeldBack(rpc);
  }

  /** A proxy that passes a request on when it has all of it, like `proxy_pass` of nginx, never passes on a stream. */
  private async endIfHeldBack(rpc: Client<typeof WorkerService>): Promise<void> {
    const { signal } = this.heard;
    await pause(headersMs, signal);
    if (signal.aborted) return;
    try {
      await rpc.getServerInfo({}, { signal, timeoutMs: answerMs });
    } catch {
      return; // the silence says nothing about streams
    }
    await pause(headersLaterMs, signal);
    if (signal.aborted) return;
    this.isHeldBack = true;
    this.end();
  }

  async exchange(frame: Frame): Promise<LifecycleStreamResponse> {
    if (this.wanted) {
      const deliver = this.wanted;
      this.wanted = undefined;
      deliver({ done: false, value: frame });
    } else this.queued.push(frame);
    for (;;) {
      const { done, value } = await this.answers.next();
      if (done) throw new CorvoError("the server ended the stream", { code: "unavailable", reason: "UNAVAILABLE" });
      this.answered = true;
      // An earlier answer that comes twice must not pass for this one. A node that does not lead answers without a number.
      if (value.requestId === frame.requestId || value.requestId === 0n) return value;
    }
  }

  end(): void {
    this.finish();
    this.heard.abort();
    this.abort.abort();
  }

  private finish(): void {
    this.ended = true;
    this.wanted?.({ done: true, value: undefined });
    this.wanted = undefined;
  }

  private nextFrame(): Promise<IteratorResult<Frame, undefined>> {
    const queued = this.queued.shift();
    if (queued) return Promise.resolve({ done: false, value: queued });
    if (this.ended) return Promise.resolve({ done: true, value: undefined });
    return new Promise((resolve) => {
      this.wanted = resolve;
    });
  }
}
