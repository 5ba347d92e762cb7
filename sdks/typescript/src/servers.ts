import type { Transport } from "@connectrpc/connect";
import type { LifecycleStreamResponse } from "@corvo/gen/corvo/v1/worker_pb.js";
import { toCorvoError } from "./errors.js";
import { type Serves, SilenceWatch, watchFrames } from "./silence.js";
import { baseUrlOf } from "./transport-options.js";

/** Asks a node that is not the leader to pass a stream of frames on, where the client cannot reach the leader itself. */
const proxyStreamHeader = "x-corvo-proxy-stream";
/** No answer came, or the server ends, or it has not found a leader for a while. */
const leaveReasons = new Set(["UNAVAILABLE", "SHUTTING_DOWN", "NOT_LEADER"]);
/** A server that has failed a call or a probe is not followed as the leader for this long. */
const lostMs = 10_000;
/** A probe keeps the process alive while it runs. It starts this late, so that a short script exits without one. */
const probeDelayMs = 500;
const isTls = (url: string): boolean => /^https:/i.test(url);

/** A node that has forwarded a call to the leader of the caller's namespace names that leader's URL in this header. */
export const leaderHeader = "corvo-leader";

export interface ServersOptions {
  /** Whether a call that times out is also a reason to move on to the next server. */
  impatient?: boolean;
  /**
   * Resolves with whether `leader` can be used in place of `current`, and never rejects. Without it, the `Corvo-Leader`
   * header is ignored.
   */
  probe?: (leader: string, current: string) => Promise<boolean>;
  /** How to check a server that has gone silent, and how to end the calls that wait for it. Without it, they keep waiting. */
  silence?: { serves: Serves; disconnect(url: string): void };
}

/**
 * Chooses the node of a cluster that gets the calls. Any node takes any call, so the client stays with one until it fails or
 * goes silent, and then moves on to the next configured URL. It also moves to the leader of its namespace when a node names it, which
 * saves the cluster from forwarding every call.
 */
export class Servers {
  private current: string;
  /** The last server that failed. */
  private lost = { url: "", untilMs: 0 };
  /** The leader is out of reach: the current server passes streams on. */
  private proxied = false;
  private isProbeScheduled = false;
  private runningProbe: Promise<void> | undefined;
  private readonly transports = new Map<string, Transport>();
  private readonly watches = new Map<string, SilenceWatch>();

  constructor(
    /** Without slashes at their end. */
    private readonly urls: readonly string[],
    /** `gone` is to be called when a server cannot be reached. */
    private readonly open: (url: string, gone: (error: unknown) => void) => Transport,
    private readonly options: ServersOptions = {},
  ) {
    this.current = urls[0];
  }

  readonly transport: Transport = {
    unary: async (...call) => {
      const url = this.current;
      const watch = call[0].name.startsWith("Fetch") ? undefined : this.watchOf(url); // a fetch waits for a job
      watch?.sent();
      let hasTimedOut = false;
      try {
        const response = await this.of(url).unary(...call);
        // A direct call has the value as a property, because building its `header` is slow.
        const leader = "leader" in response ? response.leader : response.header.get(leaderHeader);
        if (typeof leader === "string") this.scheduleProbe(url, baseUrlOf(leader));
        return response;
      } catch (thrown) {
        hasTimedOut = toCorvoError(thrown).reason === "TIMEOUT";
        this.failed(url, thrown);
        throw thrown;
      } finally {
        watch?.ended(hasTimedOut);
      }
    },
    stream: async (method, signal, timeoutMs, header, input, context) => {
      const url = this.current;
      const headers = new Headers(header);
      if (this.proxied) headers.set(proxyStreamHeader, "1");
      const frames = watchFrames(input, method.name === "StreamLifecycle" ? this.watchOf(url) : undefined);
      try {
        const answer = await this.of(url).stream(method, signal, timeoutMs, headers, frames.input, context);
        return { ...answer, message: this.watched(url, answer.message, frames.ended) };
      } catch (thrown) {
        frames.ended();
        this.failed(url, thrown);
        throw thrown;
      }
    },
  };

  private async *watched<Message>(
    url: string,
    messages: AsyncIterable<Message>,
    ended: () => void,
  ): AsyncGenerator<Message> {
    try {
      for await (const message of messages) {
        ended();
        const { error, leaderAddr } = message as Partial<LifecycleStreamResponse>;
        if (error === "NOT_LEADER") await this.redirectStreams(url, baseUrlOf(leaderAddr ?? ""));
        yield message;
      }
    } catch (thrown) {
      this.failed(url, thrown);
      throw thrown;
    } finally {
      ended();
    }
  }

  /** Returns undefined if there is no other server to go to. */
  private watchOf(url: string): SilenceWatch | undefined {
    const { silence } = this.options;
    if (silence === undefined || (this.urls.length === 1 && this.urls[0] === url)) return undefined;
    let watch = this.watches.get(url);
    if (watch === undefined) {
      const others = this.urls.filter((other) => other !== url);
      watch = new SilenceWatch(url, others, silence.serves, (other) => {
        this.markLost(url);
        if (url === this.current) this.moveTo(other);
        silence.disconnect(url);
      });
      this.watches.set(url, watch);
    }
    return watch;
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
    if (url !== this.current || !(leaveReasons.has(reason) || (this.options.impatient && reason === "TIMEOUT"))) return;
    this.markLost(url);
    this.moveTo(this.urls[(this.urls.indexOf(url) + 1) % this.urls.length]);
  }

  /** Calls keep going to the current server meanwhile, so a leader that is out of reach does not delay them. */
  private scheduleProbe(url: string, leader: string): void {
    if (this.isProbeScheduled || !this.options.probe || !this.mayFollow(url, leader)) return;
    this.isProbeScheduled = true;
    setTimeout(() => {
      this.isProbeScheduled = false;
      void this.probeAndFollow(url, leader);
    }, probeDelayMs).unref();
  }

  /** The server at `url` has rejected a stream. The next one goes to the leader, or else through that server. */
  private async redirectStreams(url: string, leader: string): Promise<void> {
    if (!URL.canParse(leader)) return;
    if (!this.urls.includes(leader)) await this.probeAndFollow(url, leader);
    else if (this.mayFollow(url, leader)) this.moveTo(leader);
    if (url === this.current) this.proxied = true;
  }

  private async probeAndFollow(url: string, leader: string): Promise<void> {
    while (this.runningProbe) await this.runningProbe;
    if (!this.mayFollow(url, leader)) return;
    this.runningProbe = this.options.probe?.(leader, url).then((isUsable) => {
      this.runningProbe = undefined;
      if (!isUsable) this.markLost(leader);
      else if (url === this.current) this.moveTo(leader);
    });
    await this.runningProbe;
  }

  /** Whether it is worth trying the leader that the server at `url` has named. Credentials never leave TLS. */
  private mayFollow(url: string, leader: string): boolean {
    if (url !== this.current || leader === url || (isTls(url) && !isTls(leader))) return false;
    const isLost = leader === this.lost.url && performance.now() < this.lost.untilMs;
    return !isLost && /^https?:/i.test(leader) && URL.canParse(leader);
  }

  private moveTo(url: string): void {
    this.current = url;
    this.proxied = false;
  }

  private markLost(url: string): void {
    this.lost = { url, untilMs: performance.now() + lostMs };
  }
}
