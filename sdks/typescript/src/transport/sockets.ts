// Opens the TCP and TLS connections that both HTTP versions use.
import { once } from "node:events";
import { request } from "node:http";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { Code, ConnectError } from "@connectrpc/connect";
import { hostOf, portOf, proxyAuthorization } from "./proxy.js";

/** TLS certificates and keys, in PEM format. */
export interface TlsOptions {
  /** The certificates of the trusted authorities. Default: the file that `CORVO_CA_CERT` names, or else those of Node. */
  ca?: string | Buffer;
  /** The certificate and key of this client, if the server requires them. Default: the files that `CORVO_CLIENT_CERT` and `CORVO_CLIENT_KEY` name. */
  cert?: string | Buffer;
  key?: string | Buffer;
}

export interface SocketOptions {
  readonly tls: TlsOptions;
}

/** How long a connection may take to open. A host that is gone does not refuse it, and the system would wait for minutes. */
const connectMs = 5_000;

/** Returns the error of a call that got no response. Its outcome counts as unknown. */
export function unavailable(cause: unknown): ConnectError {
  return typeof cause === "string"
    ? new ConnectError(cause, Code.Unavailable)
    : ConnectError.from(cause, Code.Unavailable);
}

/** Opens the sockets to one server, and can destroy all of them at once. */
export class Sockets {
  private readonly all = new Set<Socket>();

  constructor(
    private readonly url: URL,
    private readonly options: SocketOptions,
    /** With it, a socket for an `http` URL leads to the proxy, and a socket for an `https` URL is a tunnel through it. */
    private readonly proxy: URL | undefined,
    /** Called when a connection has timed out, which may be after all its calls have given up. */
    private readonly onTimeout: (error: ConnectError) => void,
  ) {}

  /** Resolves when the socket is ready for HTTP. With TLS, it offers the server these `protocols`. */
  async open(protocols: string[]): Promise<Socket> {
    const { url, proxy } = this;
    const first = proxy ?? url;
    let socket = connect({ host: hostOf(first), port: portOf(first), noDelay: true });
    const timer = setTimeout(() => {
      const error = unavailable(`connect ETIMEDOUT ${first.origin}`);
      this.onTimeout(error);
      socket.destroy(error);
    }, connectMs);
    const secure = async (to: URL, options: object): Promise<void> => {
      const host = hostOf(to);
      socket = connectTls({ ...options, socket, host, servername: isIP(host) ? undefined : host });
      await once(this.track(socket), "secureConnect");
    };
    try {
      await once(this.track(socket), "connect");
      if (proxy?.protocol === "https:") await secure(proxy, {});
      if (url.protocol === "https:") {
        if (proxy) await tunnel(socket, proxy, `${url.hostname}:${portOf(url)}`);
        await secure(url, { ...this.options.tls, ALPNProtocols: protocols });
      }
      return socket;
    } catch (cause) {
      socket.destroy();
      throw unavailable(cause);
    } finally {
      clearTimeout(timer);
    }
  }

  destroy(error: ConnectError): void {
    for (const socket of [...this.all].reverse()) socket.destroy(error);
  }

  /** The calls on a socket report its errors. Without a listener, an error between two calls would end the process. */
  private track(socket: Socket): Socket {
    this.all.add(socket);
    return socket.on("error", () => {}).on("close", () => this.all.delete(socket));
  }
}

async function tunnel(socket: Socket, proxy: URL, target: string): Promise<void> {
  const headers = { host: target, ...proxyAuthorization(proxy) };
  const asked = request({ method: "CONNECT", path: target, headers, createConnection: () => socket });
  const [{ statusCode }] = await once(asked.end(), "connect");
  if (statusCode !== 200)
    throw unavailable(`the proxy ${proxy.origin} rejected a tunnel to ${target} with HTTP ${statusCode}`);
}
