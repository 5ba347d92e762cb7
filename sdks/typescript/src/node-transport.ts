import { readFileSync } from "node:fs";
import type { ClientHttp2Stream } from "node:http2";
import { Code, ConnectError, type Interceptor, type Transport } from "@connectrpc/connect";
import { createConnectTransport, Http2SessionManager } from "@connectrpc/connect-node";
import { encodeJobs } from "./job-encoding.js";
import { messageBytesMax } from "./message-size.js";
import { Servers } from "./servers.js";
import { baseUrlOf, type Credentials, identify } from "./transport-options.js";

/** All in PEM. */
export interface TlsOptions {
  /** Certificates of the authorities that are trusted. Default: the file of `CORVO_CA_CERT`, else those of Node. */
  ca?: string | Buffer;
  /** Certificate and key of this client, for servers that want one. Default: the files of `CORVO_CLIENT_CERT` and `CORVO_CLIENT_KEY`. */
  cert?: string | Buffer;
  key?: string | Buffer;
}

/** To which servers, as whom. Everything in it but a function as `bearerToken` can be sent to another thread. */
export interface Connecting extends Credentials {
  readonly urls: readonly string[];
  readonly tls: TlsOptions;
}

/** A node without a leader must not answer from its old state. It refuses, and the call goes to the next server. */
const noStaleReads: Interceptor = (next) => (request) => {
  request.header.set("x-corvo-no-stale-reads", "1");
  return next(request);
};

/** One HTTP/2 connection to each server that is used, opened by its first call, reopened when it breaks. */
export function openTransport(
  { urls, tls, ...credentials }: Connecting,
  { impatient = false } = {},
): { transport: Transport; close: () => void } {
  const interceptors = [identify(credentials), noStaleReads, encodeJobs];
  const opened: Sessions[] = [];
  const open = (baseUrl: string, gone: (error: unknown) => void): Transport => {
    const sessionManager = new Sessions(baseUrl, tls, gone);
    opened.push(sessionManager);
    return createConnectTransport({
      baseUrl,
      httpVersion: "2",
      useBinaryFormat: true,
      // A server that refuses a message while it is being sent ends the connection, and every other call on it.
      writeMaxBytes: messageBytesMax,
      interceptors,
      sessionManager,
    });
  };
  const servers = new Servers(urls, open, impatient);
  const close = (): void => {
    for (const sessions of opened) sessions.abort();
  };
  return { transport: servers.transport, close };
}

/** How long a connection may take to open. A host that is gone does not refuse it, and the system waits for minutes. */
const connectMs = 5_000;
/**
 * The highest value. Node rejects all responses while a connection has more megabytes to send, by default 10, and counts
 * the unsent part of a cancelled request for ever.
 */
const maxSessionMemory = 2 ** 32 - 1;

class Sessions extends Http2SessionManager {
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

  override async request(...call: Parameters<Http2SessionManager["request"]>): Promise<ClientHttp2Stream> {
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

export function urlsOf(given: string | readonly string[]): string[] {
  const urls = (typeof given === "string" ? given.split(",") : given).map((url) => baseUrlOf(url.trim()));
  for (const url of urls)
    if (!/^https?:\/\/[^/]/i.test(url) || !URL.canParse(url))
      throw new TypeError(`url: "${url}" is not an address like http://localhost:8080`);
  if (urls.length === 0) throw new TypeError("url: the list has no address");
  return urls;
}

export function tlsOf({ ca, cert, key }: TlsOptions = {}): TlsOptions {
  const file = (name: string): Buffer | undefined => {
    const path = process.env[name];
    return path ? readFileSync(path) : undefined;
  };
  return {
    ca: ca ?? file("CORVO_CA_CERT"),
    cert: cert ?? file("CORVO_CLIENT_CERT"),
    key: key ?? file("CORVO_CLIENT_KEY"),
  };
}
