// The HTTP client for one URL. It uses HTTP/2 where the other end speaks it, and HTTP/1.1 otherwise. connect-node is
// not used, because it needs to be told the version in advance, and some of its network errors end the process.
import { Agent, type ClientRequest, type IncomingHttpHeaders, type OutgoingHttpHeaders, request } from "node:http";
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import type { TLSSocket } from "node:tls";
import { Code, ConnectError } from "@connectrpc/connect";
import type { UniversalClientFn } from "@connectrpc/connect/protocol";
import { ProbeSchedule } from "../core/retry.js";
import { cancelStream, Http2Connection } from "./http2-connection.js";
import { proxyAuthorization, proxyFor } from "./proxy.js";
import { type SocketOptions, Sockets, unavailable } from "./sockets.js";
import { baseUrlOf } from "./transport-options.js";

export interface EndpointOptions extends SocketOptions {
  readonly transport: "auto" | "http1";
}

/** This is shorter than the time after which common servers and proxies close an idle HTTP/1.1 connection. */
const keepAliveMs = 4_000;

export class Endpoint {
  private readonly url: URL;
  /** The path of the URL, without a trailing slash. */
  readonly basePath: string;
  readonly proxy: URL | undefined;
  private readonly sockets: Sockets;
  private readonly agent = new Agent({ keepAlive: true, timeout: keepAliveMs });
  private readonly mayUseHttp2: boolean;
  private connection: Http2Connection | undefined;
  private connecting: Promise<Http2Connection | undefined> | undefined;
  /** True if the last HTTP/2 handshake has failed. Calls then use HTTP/1.1 without waiting for the next one. */
  private prefersHttp1 = false;
  private readonly handshakes = new ProbeSchedule();
  private isClosed = false;

  constructor(
    url: string,
    options: EndpointOptions,
    /** Called when the server does not respond, which may be after all calls have given up. */
    private readonly onSilence: (error: ConnectError) => void = () => {},
  ) {
    this.url = new URL(url);
    this.basePath = baseUrlOf(this.url.pathname);
    this.proxy = proxyFor(this.url);
    this.mayUseHttp2 = options.transport === "auto" && !this.proxy;
    this.sockets = new Sockets(this.url, options, this.proxy, onSilence);
    this.agent.createConnection = (_options, done) => {
      const opened = done as (error: unknown, socket?: Socket) => void;
      this.sockets.open(["http/1.1"]).then((socket) => opened(null, socket), opened);
      return undefined;
    };
  }

  /** The HTTP/2 connection, if one is open. */
  get http2(): Http2Connection | undefined {
    return this.connection?.isOpen ? this.connection : undefined;
  }

  /** Sends the request of a stream. It reads the whole body first, so it cannot stream to the server. */
  readonly httpClient: UniversalClientFn = async ({ url, header, body, signal }) => {
    const parts: Uint8Array[] = [];
    for await (const part of body ?? []) parts.push(part);
    const bytes = parts.length === 1 ? parts[0] : Buffer.concat(parts);
    const response = await this.send(new URL(url).pathname, Object.fromEntries(header), bytes, signal);
    return { ...response, body: chunksOf(response.body, signal), trailer: new Headers() };
  };

  /** Sends one request, and resolves when its response begins. `signal` must belong to this request alone. */
  send(path: string, given: OutgoingHttpHeaders, bytes: Uint8Array, signal?: AbortSignal): Promise<HttpResponse> {
    const headers = { ...given, "content-length": bytes.length };
    return new Promise((resolve, reject) => {
      let cancel = (): void => {};
      const abort = (): void => {
        reject(ConnectError.from(signal?.reason, Code.Canceled));
        cancel();
      };
      if (signal?.aborted) return abort();
      // Connect also fires a stream's signal when the stream is over.
      signal?.addEventListener("abort", abort);
      const call: Call = { path, headers, bytes, resolve, fail: (cause) => reject(unavailable(cause)), signal };
      this.chooseConnection()
        .then((connection) => {
          if (this.isClosed) throw closedError();
          if (!signal?.aborted) cancel = connection ? sendHttp2(connection, call) : this.sendHttp1(call);
        })
        .catch(call.fail);
    });
  }

  /** Fails the calls that are in flight. The next call opens a new connection. */
  disconnect(error: ConnectError): void {
    this.connection = undefined;
    this.sockets.destroy(error);
  }

  /** Fails the calls that are in flight, and all later ones. */
  close(): void {
    this.isClosed = true;
    this.disconnect(closedError());
  }

  /** Resolves with undefined if the call is to use HTTP/1.1. */
  private async chooseConnection(): Promise<Http2Connection | undefined> {
    const open = this.http2;
    if (open || !this.mayUseHttp2 || this.isClosed) return open;
    if (this.prefersHttp1 && !this.handshakes.isDue) return undefined;
    this.connecting ??= this.connectHttp2(this.prefersHttp1).finally(() => {
      this.connecting = undefined;
    });
    if (!this.prefersHttp1) return this.connecting;
    this.connecting.catch(() => {});
    return undefined;
  }

  /** An HTTP/1.1 server rejects the HTTP/2 preface as a bad request, so the attempt has no side effects. */
  private async connectHttp2(isInBackground: boolean): Promise<Http2Connection | undefined> {
    const socket = await this.sockets.open(["h2", "http/1.1"]);
    if (this.url.protocol === "http:" || (socket as TLSSocket).alpnProtocol === "h2") {
      const connection = new Http2Connection(this.url, socket, this.onSilence);
      if (!isInBackground) connection.hold();
      if (await connection.handshake) {
        if (!isInBackground) connection.release();
        this.prefersHttp1 = false;
        this.handshakes.reset();
        this.connection = connection;
        return connection;
      }
    }
    socket.destroy();
    this.prefersHttp1 = true;
    this.handshakes.failed();
    return undefined;
  }

  /** Returns the function that cancels the request. */
  private sendHttp1({ path, headers, bytes, resolve, fail, signal }: Call): () => void {
    const { url, agent } = this;
    const proxy = url.protocol === "http:" ? this.proxy : undefined;
    const sent: ClientRequest = request({
      agent,
      method: "POST",
      path: proxy ? url.origin + path : path,
      headers: { ...headers, host: url.host, ...(proxy && proxyAuthorization(proxy)) },
    });
    let cancel = (): void => void sent.destroy();
    sent.on("error", (cause) => {
      fail(cause);
      if (signal?.aborted) return;
      // The handshake may have failed because of an outage, so it says nothing about the server that comes back.
      this.prefersHttp1 = false;
      this.handshakes.reset();
    });
    sent.on("response", (response) => {
      cancel = () => void (response.complete && sent.writableFinished ? response.resume() : sent.destroy());
      resolve(responseOf(response.statusCode, response.headers, response));
    });
    sent.end(bytes);
    return () => cancel();
  }
}

interface HttpResponse {
  readonly status: number;
  readonly header: Headers;
  readonly body: Readable;
}

interface Call {
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly bytes: Uint8Array;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (response: HttpResponse) => void;
  readonly fail: (cause: unknown) => void;
}

const closedError = (): ConnectError => new ConnectError("the client was closed", Code.Canceled);

/** Returns the function that cancels the request. */
function sendHttp2(connection: Http2Connection, { path, headers, bytes, resolve, fail }: Call): () => void {
  const stream = connection.request(path, headers);
  let hasResponse = false;
  connection.hold();
  stream.on("error", fail);
  stream.on("close", () => {
    connection.release();
    if (!hasResponse) fail(`the HTTP/2 stream was closed with error code ${stream.rstCode} before the response`);
  });
  stream.on("response", (head) => {
    hasResponse = true;
    connection.hasServed ||= head[":status"] === 200;
    resolve(responseOf(head[":status"], head, stream));
  });
  stream.end(bytes);
  return () => {
    if (!(stream.readableEnded && stream.writableFinished)) cancelStream(stream);
  };
}

function responseOf(status: number | undefined, head: IncomingHttpHeaders, body: Readable): HttpResponse {
  const header = new Headers();
  for (const [name, value] of Object.entries(head)) if (!name.startsWith(":")) header.set(name, String(value));
  body.on("error", () => {}); // The body of a response is not always read.
  return { status: status ?? 0, header, body };
}

async function* chunksOf(body: Readable, signal: AbortSignal | undefined): AsyncGenerator<Uint8Array> {
  try {
    yield* body;
  } catch (cause) {
    throw signal?.aborted ? ConnectError.from(signal.reason, Code.Canceled) : unavailable(cause);
  }
}
