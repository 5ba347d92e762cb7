// Chooses the node of a cluster that gets the calls. Any node takes any call, so the client stays with one until it fails
// or goes silent, and then moves on to the next configured URL. It also moves to the leader of its namespace when a node
// names it, which saves the cluster from forwarding every call.
import type { Transport } from "@connectrpc/connect";
import { toCorvoError } from "../core/errors.js";
import { FramedResponse } from "./framed-call.js";
import type { Frame, FrameResponse, FrameRoutes } from "./frames.js";
import { proxySettingFor } from "./proxy.js";
import { type Serves, SilenceWatch } from "./silence.js";
import { baseUrlOf } from "./transport-options.js";

/** No response came, or the server is shutting down, or it has not found a leader for a while. */
const leaveReasons = new Set(["UNAVAILABLE", "SHUTTING_DOWN", "NOT_LEADER"]);
/** A server that has failed a call or a probe is not followed as the leader for this long. */
const lostMs = 10_000;
/** A probe keeps the process alive while it runs. It starts this late, so that a short script exits without one. */
const probeDelayMs = 500;
const isTls = (url: string): boolean => /^https:/i.test(url);
const isReadByProxy = (url: string): boolean => !isTls(url) && proxySettingFor(new URL(url)) !== "";

/** A node that has forwarded a call to the leader of the caller's namespace names that leader's URL in this header. */
const leaderHeader = "corvo-leader";

export interface Server extends FrameRoutes {
  /** Fails the calls that wait for this server. */
  readonly disconnect?: () => void;
}

export type OpenServer = (
  url: string,
  listener: {
    /** To be called when the server does not respond, which may be after all calls have given up. */
    onSilence(error: unknown): void;
    /** To be called with the response headers of each frame of calls, and of each frame on a stream. */
    onHeaders(headers: Record<string, unknown>): void;
  },
) => Server;

export interface ServersOptions {
  /** Whether a call that times out is also a reason to move on to the next server. */
  impatient?: boolean;
  /** Resolves with whether `leader` can be used in place of `current`. Without it, the `Corvo-Leader` header is ignored. */
  probe?: (leader: string, current: string) => Promise<boolean>;
  /** Checks a server that has gone silent. Without it, calls keep waiting. */
  serves?: Serves;
}

export class Servers implements FrameRoutes {
  private currentUrl: string;
  /** The last server that failed. */
  private lost = { url: "", untilMs: 0 };
  private isProbing = false;
  private readonly servers = new Map<string, Server>();
  private readonly watches = new Map<string, SilenceWatch>();

  constructor(
    /** The servers' URLs, without trailing slashes. */
    private readonly urls: readonly string[],
    private readonly open: OpenServer,
    private readonly options: ServersOptions = {},
  ) {
    this.currentUrl = urls[0];
  }

  readonly transport: Transport = {
    unary: async (...call) => {
      const url = this.currentUrl;
      const [{ name }, , , , request] = call;
      const isLongPoll =
        name.startsWith("Fetch") || name === "AwaitJobs" || (name === "StreamLifecycle" && "waitMs" in request);
      const response = await this.observe(url, this.of(url).transport.unary(...call), isLongPoll);
      if (!(response instanceof FramedResponse)) this.considerLeader(url, response.header.get(leaderHeader));
      return response;
    },
    stream: async (...call) => {
      const url = this.currentUrl;
      const response = await this.observe(url, this.of(url).transport.stream(...call), true);
      return { ...response, message: this.observeMessages(url, response.message) };
    },
  };

  readonly sendOnStream = (frame: Frame): Promise<FrameResponse | undefined> | undefined => {
    const url = this.currentUrl;
    const sent = this.of(url).sendOnStream?.(frame);
    return sent && this.hasAlternative(url) ? this.observe(url, sent, "waitMs" in frame.request) : sent;
  };

  /** Leaves the server if the call shows that it is gone. `mayWait` means that a late response is no sign of trouble. */
  private async observe<Response>(url: string, call: Promise<Response>, mayWait: boolean): Promise<Response> {
    const watch = mayWait ? undefined : this.watchOf(url);
    watch?.sent();
    let isUnanswered = false;
    try {
      return await call;
    } catch (thrown) {
      isUnanswered = toCorvoError(thrown).reason === "TIMEOUT" || isCancellation(thrown);
      this.failed(url, thrown);
      throw thrown;
    } finally {
      watch?.ended(isUnanswered);
    }
  }

  private async *observeMessages<Message>(url: string, messages: AsyncIterable<Message>): AsyncGenerator<Message> {
    try {
      yield* messages;
    } catch (thrown) {
      this.failed(url, thrown);
      throw thrown;
    }
  }

  private hasAlternative(url: string): boolean {
    return this.urls.length > 1 || this.urls[0] !== url;
  }

  private watchOf(url: string): SilenceWatch | undefined {
    const { serves } = this.options;
    if (serves === undefined || !this.hasAlternative(url)) return undefined;
    let watch = this.watches.get(url);
    if (watch === undefined) {
      const others = this.urls.filter((other) => other !== url);
      watch = new SilenceWatch(url, others, serves, (other) => {
        this.markLost(url);
        if (url === this.currentUrl) this.currentUrl = other;
        this.of(url).disconnect?.();
      });
      this.watches.set(url, watch);
    }
    return watch;
  }

  private of(url: string): Server {
    let server = this.servers.get(url);
    if (server === undefined) {
      server = this.open(url, {
        onSilence: (error) => this.failed(url, error),
        onHeaders: (headers) => this.considerLeader(url, headers[leaderHeader]),
      });
      this.servers.set(url, server);
    }
    return server;
  }

  /** Other calls may have noticed it before. */
  private failed(url: string, thrown: unknown): void {
    if (url !== this.currentUrl || isCancellation(thrown)) return;
    const { reason } = toCorvoError(thrown);
    if (!leaveReasons.has(reason) && !(this.options.impatient && reason === "TIMEOUT")) return;
    this.markLost(url);
    this.currentUrl = this.urls[(this.urls.indexOf(url) + 1) % this.urls.length];
  }

  /** Probes a leader in the background. Calls keep going to the current server, so an unreachable leader does not delay them. */
  private considerLeader(url: string, header: unknown): void {
    const { probe } = this.options;
    if (typeof header !== "string" || this.isProbing || !probe) return;
    const leader = baseUrlOf(header);
    if (!this.mayFollow(url, leader)) return;
    this.isProbing = true;
    setTimeout(async () => {
      if (this.mayFollow(url, leader)) {
        if (!(await probe(leader, url).catch(() => false))) this.markLost(leader);
        else if (url === this.currentUrl) this.currentUrl = leader;
      }
      this.isProbing = false;
    }, probeDelayMs).unref();
  }

  /**
   * Whether it is worth trying the leader that the server at `url` has named. Credentials never leave TLS, and a forward
   * proxy that cannot read them now never gets to read them.
   */
  private mayFollow(url: string, leader: string): boolean {
    if (url !== this.currentUrl || leader === url || (isTls(url) && !isTls(leader))) return false;
    const isLost = leader === this.lost.url && performance.now() < this.lost.untilMs;
    if (isLost || !/^https?:/i.test(leader) || !URL.canParse(leader)) return false;
    return !isReadByProxy(leader) || isReadByProxy(url);
  }

  private markLost(url: string): void {
    this.lost = { url, untilMs: performance.now() + lostMs };
  }
}

/** A caller that gives up says nothing about the server. */
const isCancellation = (thrown: unknown): boolean => toCorvoError(thrown).code === "canceled";
