import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import tls from "node:tls";

/** Certificates of a port, in PEM. */
export interface PortTls {
  cert: string | Buffer;
  key: string | Buffer;
  /** Authorities of clients: without a certificate of one of them, a connection is closed. Undefined: everybody may connect. */
  clientCa?: string | Buffer | undefined;
}

export interface PortOptions {
  /** 0: any free one. */
  port: number;
  /** Undefined: all addresses. */
  host: string | undefined;
  connectionsMax: number;
  /** Undefined: connections are not encrypted. */
  tls?: PortTls | undefined;
  /** Time for a TLS handshake. Default: 10 s. */
  handshakeTimeoutMs?: number;
}

/** Serves the connections of a port. */
export interface PortUser {
  connected(socket: Socket): void;
  /** A connection above the limit was closed. */
  dropped(peer: string): void;
  failed(cause: Error): void;
}

/**
 * A listening socket that can outlive its listener. While the server restarts within the process, new connections are
 * accepted and wait, so that clients see neither a refused connection nor a response with old data.
 */
export class Port {
  private user: PortUser | undefined;
  private readonly waiting = new Set<Socket>();
  /** Called once, when the port accepts no more connections. */
  onClosed: () => void = () => {};

  /** Connections that have not completed their TLS handshake, by the address of the client. */
  private readonly unproven = new Map<string, Socket>();

  /** Number of open TLS connections, with these. */
  private encrypted = 0;

  private constructor(
    private readonly server: Server | tls.Server,
    private readonly unprovenMax: number,
  ) {
    server.on(server instanceof tls.Server ? "secureConnection" : "connection", (socket: Socket) => {
      this.unproven.delete(clientOf(socket));
      if (this.user) this.user.connected(socket);
      else this.hold(socket);
    });
    if (server instanceof tls.Server) {
      server.on("connection", (socket: Socket) => this.prove(socket));
      server.on("tlsClientError", ({ code }: NodeJS.ErrnoException, socket) => {
        const plain = this.unproven.get(clientOf(socket));
        if (code === "ERR_SSL_HTTP_REQUEST" && plain !== undefined) answerPlain(plain);
        else socket.destroy(); // after a timeout, Node leaves it open
      });
    }
    server.on("drop", (data) => this.user?.dropped(data?.remoteAddress ?? ""));
    server.on("error", (cause) => this.user?.failed(cause));
  }

  static open(options: PortOptions): Promise<Port> {
    const sockets = { allowHalfOpen: true, noDelay: true };
    const server =
      options.tls === undefined
        ? createServer(sockets)
        : tls.createServer({
            ...sockets,
            ...contextOf(options.tls),
            ALPNProtocols: ["h2", "http/1.1"],
            handshakeTimeout: options.handshakeTimeoutMs ?? 10_000,
            requestCert: options.tls.clientCa !== undefined,
          });
    // There is room for spare connections and TLS handshakes, even when the listener has all its connections.
    server.maxConnections = Math.ceil(options.connectionsMax * 1.1);
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ port: options.port, host: options.host, backlog: 1024 }, () => {
        server.off("error", reject);
        resolve(new Port(server, Math.ceil(options.connectionsMax / 2)));
      });
    });
  }

  /** New connections get these certificates. Throws if they are invalid. `clientCa` cannot be added or removed. */
  renew(renewed: PortTls): void {
    if (this.server instanceof tls.Server) this.server.setSecureContext(contextOf(renewed));
  }

  get address(): AddressInfo {
    return this.server.address() as AddressInfo;
  }

  /** Waiting connections are served first. */
  attach(user: PortUser): void {
    this.user = user;
    for (const socket of this.waiting) {
      socket.off("error", closeSocket);
      user.connected(socket);
    }
    this.waiting.clear();
  }

  /** New connections wait from now on. */
  detach(): void {
    this.user = undefined;
  }

  /** Accepts no more connections. Resolves when all have ended. */
  close(): Promise<void> {
    this.onClosed();
    for (const socket of [...this.waiting, ...this.unproven.values()]) socket.destroy();
    return new Promise((resolve) => this.server.close(() => resolve()));
  }

  /**
   * Clients that begin no handshake leave room for others: above half of all connections, or when the port is full, the
   * oldest one is closed.
   */
  private prove(socket: Socket): void {
    const client = clientOf(socket);
    const [oldest] = this.unproven;
    const isFull = ++this.encrypted >= this.server.maxConnections && oldest !== undefined;
    if (isFull || this.unproven.size >= this.unprovenMax) {
      this.unproven.delete(oldest[0]);
      oldest[1].destroy();
    }
    this.unproven.set(client, socket);
    socket.once("close", () => {
      this.encrypted--;
      if (this.unproven.get(client) === socket) this.unproven.delete(client);
    });
  }

  private hold(socket: Socket): void {
    this.waiting.add(socket);
    socket.on("error", closeSocket);
    socket.once("close", () => this.waiting.delete(socket));
  }
}

const clientOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

const contextOf = ({ cert, key, clientCa }: PortTls): tls.SecureContextOptions => ({ cert, key, ca: clientCa });

/** For REST, `error`; for Connect, `code` and `message`. */
const httpsNeeded = "this port speaks HTTPS; use a URL that begins with https://";
const plainBody = JSON.stringify({ error: httpsNeeded, code: "failed_precondition", message: httpsNeeded });

/** A client has sent a request without TLS. */
function answerPlain(socket: Socket): void {
  const head = ["HTTP/1.1 400 Bad Request", "Content-Type: application/json", "Connection: close"];
  socket.setTimeout(plainTimeoutMs, closeSocket);
  socket.end(`${head.join("\r\n")}\r\nContent-Length: ${plainBody.length}\r\n\r\n${plainBody}`);
}
const plainTimeoutMs = 1000;

function closeSocket(this: Socket): void {
  this.destroy();
}
