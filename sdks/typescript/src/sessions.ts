import type { ClientHttp2Stream, Http2Session } from "node:http2";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import { Http2SessionManager } from "@connectrpc/connect-node";
import { WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { directCalls } from "./direct-call.js";
import type { ProbeConnection } from "./leader-probe.js";
import type { Connecting, OpenTransport, TlsOptions } from "./node-transport.js";
import { Servers, type ServersOptions } from "./servers.js";
import type { Serves } from "./silence.js";
import { Identity } from "./transport-options.js";

/** A node without a leader must not answer from its old state. With this header it refuses, and the call goes to the next server. */
export const noStaleReads = "x-corvo-no-stale-reads";

interface OpenOptions extends Pick<ServersOptions, "impatient"> {
  /** This is an argument so that the heartbeat thread, which follows no leader, does not have to load it. */
  probeLeader?: (leader: ProbeConnection, current: ProbeConnection) => Promise<boolean>;
}

/**
 * One HTTP/2 connection to each server that is used, opened by its first call, reopened when it breaks. `complete` makes the
 * transport to one server.
 */
export function openServers(
  { urls, tls, ...credentials }: Connecting,
  { impatient, probeLeader }: OpenOptions,
  complete: (
    directCall: Transport["unary"],
    baseUrl: string,
    sessions: Http2SessionManager,
    identity: Identity,
  ) => Transport,
): OpenTransport {
  const identity = new Identity(credentials);
  const headers = async () => ({ ...(await identity.headers()), [noStaleReads]: "1" });
  const opened = new Set<Sessions>();
  const inUse = new Map<string, Sessions>();
  let isClosed = false;
  const open = (baseUrl: string, gone: (error: unknown) => void): Transport => {
    const sessions = new Sessions(baseUrl, tls, gone);
    opened.add(sessions);
    inUse.set(baseUrl, sessions);
    return complete(directCalls(baseUrl, sessions, headers), baseUrl, sessions, identity);
  };
  const openForProbe = (baseUrl: string): ProbeConnection => {
    const sessions = new Sessions(baseUrl, tls, () => {});
    opened.add(sessions);
    return {
      withCredential: directCalls(baseUrl, sessions, headers),
      withoutCredential: directCalls(baseUrl, sessions, async () => ({})),
      close() {
        opened.delete(sessions);
        sessions.abort();
      },
    };
  };
  const probe =
    probeLeader &&
    (async (leader: string, current: string) => !isClosed && probeLeader(openForProbe(leader), openForProbe(current)));
  // The check has a connection of its own, because large requests can hold up the one that is in use.
  const serves: Serves = async (url, signal) => {
    if (isClosed) return false;
    const { withCredential, close } = openForProbe(url);
    return withCredential(WorkerService.method.getServerInfo, signal, undefined, undefined, {})
      .then(
        () => true,
        () => false,
      )
      .finally(close);
  };
  const disconnect = (url: string): void =>
    inUse.get(url)?.abort(new ConnectError(`${url} does not serve calls, but another node does`, Code.Unavailable));
  const close = (): void => {
    isClosed = true;
    identity.cancel();
    for (const sessions of opened) sessions.abort();
  };
  return { transport: new Servers(urls, open, { impatient, probe, silence: { serves, disconnect } }).transport, close };
}

/** How long a connection may take to open. A host that is gone does not refuse it, and the system waits for minutes. */
const connectMs = 5_000;
/** A silent connection is closed after 15 s, well within the default lease. */
const pingAfterSeconds = 10;
const pingTimeoutSeconds = 5;
/**
 * The highest value. Node rejects all responses while a connection has more megabytes to send, by default 10, and counts
 * the unsent part of a cancelled request for ever.
 */
const maxSessionMemory = 2 ** 32 - 1;

/**
 * Node ends a response like a complete one when its stream is reset with NO_ERROR, and any beginning of a message may be a valid message. The
 * difference: END_STREAM arrives while the stream is still open.
 */
function failWhenCut(stream: ClientHttp2Stream): void {
  const { push } = stream;
  let isComplete = false;
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk === null) isComplete ||= !stream.closed && !stream.destroyed;
    if (chunk !== null || isComplete) return push.call(stream, chunk);
    // Node still uses the stream.
    process.nextTick(() => stream.destroy(new ConnectError("the response was cut off", Code.Unavailable)));
    return false;
  };
}

const startHint = "Start one with `corvo dev` of the package @corvo/cli, or set CORVO_SERVER to the URL of yours";

/** The error for a name with several addresses has the code of the first. */
function isRefused(thrown: unknown): boolean {
  return (
    thrown instanceof Error && ((thrown as NodeJS.ErrnoException).code === "ECONNREFUSED" || isRefused(thrown.cause))
  );
}

/** The connection to one server. */
class Sessions extends Http2SessionManager {
  private readonly newestSocket: { end?: AbortController };
  private readonly watched = new WeakSet<Http2Session>();
  private requests = 0;

  constructor(
    private readonly url: string,
    tls: TlsOptions,
    private readonly gone: (error: ConnectError) => void,
  ) {
    const newestSocket: { end?: AbortController } = {};
    const options = {
      ...tls,
      maxSessionMemory,
      // One for each connection: a signal that they shared would keep all their sockets in memory, also the closed ones.
      get signal(): AbortSignal {
        newestSocket.end = new AbortController();
        return newestSocket.end.signal;
      },
    };
    super(url, {}, options);
    this.newestSocket = newestSocket;
  }

  override abort(reason?: Error): void {
    super.abort(reason);
    // A session that is closed while it connects leaves its socket open, for minutes if the host is gone.
    this.newestSocket.end?.abort();
  }

  override async request(...call: Parameters<Http2SessionManager["request"]>): Promise<ClientHttp2Stream> {
    const timer = setTimeout(() => {
      if (this.state() !== "connecting") return;
      const error = new ConnectError(`connect ETIMEDOUT ${this.url}`, Code.Unavailable);
      this.gone(error); // also if no call has waited for so long
      this.abort(error);
    }, connectMs);
    try {
      const stream = await super.request(...call);
      this.requests++;
      if (stream.session) this.watch(stream.session);
      // The response of a stream has a last message, which connect-node misses by itself.
      if (call[2]["content-type"] === "application/proto") failWhenCut(stream);
      return stream;
    } catch (thrown) {
      if (!isRefused(thrown)) throw thrown;
      const message = `connect ECONNREFUSED ${this.url}: no server listens there. ${startHint}`;
      throw new ConnectError(message, Code.Unavailable, undefined, undefined, thrown);
    } finally {
      clearTimeout(timer);
    }
  }

  /**
   * Closes a connection that does not answer a PING. The PINGs of connect-node are not used, because it forgets their time
   * limit whenever a call ends, and then all later calls wait for ever. Seconds are counted by a timer, so that a blocked
   * event loop is not taken for a silent server.
   */
  private watch(session: Http2Session): void {
    if (this.watched.has(session)) return;
    this.watched.add(session);
    let [bytesRead, requests, silentSeconds] = [0, 0, 0];
    const timer = setInterval(() => {
      if (session.destroyed || session.closed) return clearInterval(timer); // after a GOAWAY, Node sends no PING
      const isInUse = requests !== this.requests || this.state() === "open";
      silentSeconds = bytesRead === session.socket.bytesRead ? silentSeconds + 1 : 0;
      [bytesRead, requests] = [session.socket.bytesRead, this.requests];
      // An idle connection gets its PING with the next call.
      if (silentSeconds === pingAfterSeconds && !isInUse) silentSeconds--;
      if (silentSeconds === pingAfterSeconds) session.ping(() => {});
      if (silentSeconds < pingAfterSeconds + pingTimeoutSeconds) return;
      const error = new ConnectError(`${this.url} does not respond`, Code.Unavailable);
      this.gone(error); // also if no call has waited for so long
      session.destroy(error);
    }, 1000).unref();
  }
}
