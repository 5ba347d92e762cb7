import type { Transport } from "@connectrpc/connect";
import type { LifecycleStreamResponse } from "@corvo/gen/corvo/v1/worker_pb.js";
import { toCorvoError } from "./errors.js";
import { baseUrlOf } from "./transport-options.js";

/** Asks a node that is not the leader to pass a stream of frames on, where the client cannot reach the leader itself. */
const proxyStreamHeader = "x-corvo-proxy-stream";
/** No answer came, or the server ends, or it has not found a leader for a while. */
const leaveReasons = new Set(["UNAVAILABLE", "SHUTTING_DOWN", "NOT_LEADER"]);
/** A leader that did not answer is not tried again for this time. */
const lostMs = 10_000;
const isTls = (url: string): boolean => new URL(url).protocol === "https:";

/**
 * One of several servers of a cluster at a time. Calls go to the same one until it does not answer, then to the next. Any of them takes
 * any call; streams of workers go to the leader, whose address the others tell.
 */
export class Servers {
  private current: string;
  /** The last server that failed. */
  private lost = { url: "", untilMs: 0 };
  /** The leader is out of reach: the current server passes streams on. */
  private proxied = false;
  private readonly transports = new Map<string, Transport>();

  constructor(
    /** Without slashes at their end. */
    private readonly urls: readonly string[],
    /** `gone` is to be called when a server cannot be reached. */
    private readonly open: (url: string, gone: (error: unknown) => void) => Transport,
    /** True: a call that took too long is a reason to go on to the next server, too. */
    private readonly impatient = false,
  ) {
    this.current = urls[0];
  }

  readonly transport: Transport = {
    unary: async (...call) => {
      const url = this.current;
      try {
        return await this.of(url).unary(...call);
      } catch (thrown) {
        this.failed(url, thrown);
        throw thrown;
      }
    },
    stream: async (method, signal, timeoutMs, header, ...rest) => {
      const url = this.current;
      const headers = new Headers(header);
      if (this.proxied) headers.set(proxyStreamHeader, "1");
      try {
        const answer = await this.of(url).stream(method, signal, timeoutMs, headers, ...rest);
        return { ...answer, message: this.watched(url, answer.message) };
      } catch (thrown) {
        this.failed(url, thrown);
        throw thrown;
      }
    },
  };

  private async *watched<Message>(url: string, messages: AsyncIterable<Message>): AsyncGenerator<Message> {
    try {
      for await (const message of messages) {
        const { error, leaderAddr } = message as Partial<LifecycleStreamResponse>;
        if (error === "NOT_LEADER") this.follow(url, baseUrlOf(leaderAddr ?? ""));
        yield message;
      }
    } catch (thrown) {
      this.failed(url, thrown);
      throw thrown;
    }
  }

  private of(url: string): Transport {
    let transport = this.transports.get(url);
    if (transport === undefined)
      this.transports.set(url, (transport = this.open(url, (error) => this.failed(url, error))));
    return transport;
  }

  /** Other calls may have noticed it before. */
  private failed(url: string, thrown: unknown): void {
    const { reason } = toCorvoError(thrown);
    if (url !== this.current || !(leaveReasons.has(reason) || (this.impatient && reason === "TIMEOUT"))) return;
    this.lost = { url, untilMs: performance.now() + lostMs };
    this.proxied = false;
    this.current = this.urls[(this.urls.indexOf(url) + 1) % this.urls.length];
  }

  private follow(url: string, leader: string): void {
    if (url !== this.current || !URL.canParse(leader)) return;
    const isLost = leader === this.lost.url && performance.now() < this.lost.untilMs;
    // Credentials do not leave TLS.
    this.proxied = isLost || (isTls(url) && !isTls(leader));
    if (!this.proxied) this.current = leader;
  }
}
