import type { ClientHttp2Stream, Http2Session } from "node:http2";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import { Http2SessionManager } from "@connectrpc/connect-node";
import { directCalls } from "./direct-call.js";
import type { Connecting, TlsOptions } from "./node-transport.js";
import { Servers } from "./servers.js";
import { identity } from "./transport-options.js";

/** A node without a leader must not answer from its old state. With this header it refuses, and the call goes to the next server. */
export const noStaleReads = "x-corvo-no-stale-reads";

export interface OpenTransport {
  transport: Transport;
  close: () => void;
}

/**
 * One HTTP/2 connection to each server that is used, opened by its first call, reopened when it breaks. `impatient`: see `Servers`. `complete`
 * makes the transport to one server.
 */
export function openServers(
  { urls, tls, ...credentials }: Connecting,
  impatient: boolean,
  complete: (directCall: Transport["unary"], baseUrl: string, sessions: Sessions) => Transport,
): OpenTransport {
  const headers = async () => ({ ...(await identity(credentials)), [noStaleReads]: "1" });
  const opened: Sessions[] = [];
  const open = (baseUrl: string, gone: (error: unknown) => void): Transport => {
    const sessions = new Sessions(() => new Manager(baseUrl, tls, gone));
    opened.push(sessions);
    return complete(directCalls(baseUrl, sessions, headers), baseUrl, sessions);
  };
  const close = (): void => {
    for (const sessions of opened) sessions.abort();
  };
  return { transport: new Servers(urls, open, impatient).transport, close };
}

/** How long a connection may take to open. A host that is gone does not refuse it, and the system waits for minutes. */
const connectMs = 5_000;
/**
 * The highest value. Node rejects all responses while a connection has more megabytes to send, by default 10, and counts
 * the unsent part of a cancelled request for ever.
 */
const maxSessionMemory = 2 ** 32 - 1;

type Request = Parameters<Http2SessionManager["request"]>;

/**
 * The connection to one server. Before a call on a connection that was silent, connect-node sends a PING. If the connection ends without an
 * error before the answer, its manager waits for ever, with all later calls. So it is replaced then.
 */
export class Sessions {
  readonly authority: string;
  private manager: Manager;
  private session: Http2Session | undefined;
  private closed = false;

  constructor(private readonly newManager: () => Manager) {
    this.manager = newManager();
    this.authority = this.manager.authority;
  }

  async request(...call: Request): Promise<ClientHttp2Stream> {
    const { manager, session } = this;
    const opening = manager.request(...call);
    const stream = await (session && manager.state() === "verifying" ? unlessClosed(session, opening) : opening);
    if (stream !== undefined) {
      this.session = stream.session;
      return stream;
    }
    if (this.closed) throw new ConnectError("connection aborted", Code.Canceled);
    if (manager === this.manager) {
      this.manager = this.newManager();
      manager.abort(new ConnectError("the connection has ended", Code.Unavailable));
    }
    return this.request(...call);
  }

  notifyResponseByteRead(stream: ClientHttp2Stream): void {
    this.manager.notifyResponseByteRead(stream);
  }

  abort(): void {
    this.closed = true;
    this.manager.abort();
  }
}

/** Undefined: the session has closed first, without an error. After an error, the manager connects again by itself. */
function unlessClosed(
  session: Http2Session,
  opening: Promise<ClientHttp2Stream>,
): Promise<ClientHttp2Stream | undefined> {
  return new Promise((resolve, reject) => {
    const closed = (): void => resolve(undefined);
    const leave = (): void => void session.off("close", closed).off("error", leave);
    session.setMaxListeners(0).on("close", closed).on("error", leave);
    opening.then(resolve, reject).finally(leave);
  });
}

class Manager extends Http2SessionManager {
  private readonly newestSocket: { end?: AbortController };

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
    // A silent peer is found out after 15 s, well within the shortest default lease.
    super(url, { pingIntervalMs: 10_000, pingTimeoutMs: 5_000 }, options);
    this.newestSocket = newestSocket;
  }

  override abort(reason?: Error): void {
    super.abort(reason);
    // A session that is closed while it connects leaves its socket open, for minutes if the host is gone.
    this.newestSocket.end?.abort();
  }

  override async request(...call: Request): Promise<ClientHttp2Stream> {
    const timer = setTimeout(() => {
      if (this.state() !== "connecting") return;
      const error = new ConnectError(`connect ETIMEDOUT ${this.url}`, Code.Unavailable);
      this.gone(error); // also if no call has waited for so long
      this.abort(error);
    }, connectMs);
    try {
      return await super.request(...call);
    } finally {
      clearTimeout(timer);
    }
  }
}
