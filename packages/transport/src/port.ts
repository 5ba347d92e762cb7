// Opens a TCP or TLS port, and hands its connections to whichever listener is attached.

import { X509Certificate } from "node:crypto";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import tls from "node:tls";
import { type Clock, systemClock } from "@corvo/protocol";
import { limitKeyUpdates } from "./limits/tls-floods.js";
import { PortSockets } from "./port-sockets.js";

/** A port's certificates, in PEM format. */
export interface PortTls {
  cert: string | Buffer;
  key: string | Buffer;
  /** If this is set, a client must present a certificate from one of these authorities. */
  clientCa?: string | Buffer | undefined;
}

export interface PortOptions {
  /** The port number, or 0 for any free port. */
  port: number;
  /** The address to listen on, or undefined for all addresses. */
  host: string | undefined;
  connectionsMax: number;
  /** Another port whose limit the two ports share, instead of `connectionsMax`. */
  beside?: Port | undefined;
  /** Without this, connections are not encrypted. */
  tls?: PortTls | undefined;
  /** The time allowed for a TLS handshake. The default is 10 s. */
  handshakeTimeoutMs?: number;
  /** Measures how often a connection renews its TLS keys. Default: the system's clock. */
  clock?: Clock;
}

type DropReason = "connections" | "key updates";

/** Serves the connections of a port. */
export interface PortUser {
  connected(socket: Socket): void;
  /** A connection was closed because it exceeded the limit or renewed its TLS keys too often. */
  dropped(peer: string, why: DropReason): void;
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

  private constructor(
    private readonly server: Server | tls.Server,
    private readonly sockets: PortSockets,
    clock: Clock,
    /** When the certificates that are in use expire, in Unix milliseconds. It is undefined without TLS. */
    public certificateExpiresMs: number | undefined,
  ) {
    if (server instanceof tls.Server) {
      server.on("connection", (socket: Socket) => {
        if (!sockets.addHandshaking(socket)) this.drop(socket);
      });
      server.on("secureConnection", (socket) => {
        sockets.proven(socket);
        limitKeyUpdates(socket, clock, () => this.drop(socket, "key updates"));
        this.serve(socket);
      });
      server.on("tlsClientError", ({ code }: NodeJS.ErrnoException, socket) => {
        const plain = sockets.below(socket);
        if (code === "ERR_SSL_HTTP_REQUEST" && plain !== undefined) rejectPlainHttp(plain);
        else socket.destroy(); // After a timeout, Node leaves the socket open.
      });
    } else {
      server.on("connection", (socket) => (sockets.add(socket) ? this.serve(socket) : this.drop(socket)));
    }
    server.on("error", (cause) => this.user?.failed(cause));
  }

  static open(options: PortOptions): Promise<Port> {
    // HTTP/1.1 has no PING. Without TCP keepalives, a silent stream would outlive a client that has vanished.
    const sockets = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: 120_000 };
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
    const expiresMs = options.tls && expiryOf(options.tls);
    return new Promise((resolve, reject) => {
      server.once("error", reject);
      server.listen({ port: options.port, host: options.host, backlog: 1024 }, () => {
        server.off("error", reject);
        const counted = options.beside?.sockets ?? new PortSockets(options.connectionsMax);
        resolve(new Port(server, counted, options.clock ?? systemClock, expiresMs));
      });
    });
  }

  /** New connections get these certificates. Throws if they are invalid. `clientCa` cannot be added or removed. */
  renew(renewed: PortTls): void {
    if (!(this.server instanceof tls.Server)) return;
    const expiresMs = expiryOf(renewed);
    this.server.setSecureContext(contextOf(renewed));
    this.certificateExpiresMs = expiresMs;
  }

  get address(): AddressInfo {
    return this.server.address() as AddressInfo;
  }

  /** Passes connections to `user` from now on, starting with those that are waiting. */
  attach(user: PortUser): void {
    this.user = user;
    for (const socket of this.waiting) {
      socket.off("error", closeSocket);
      user.connected(socket);
    }
    this.waiting.clear();
  }

  /** Makes new connections wait until the next `attach`. */
  detach(): void {
    this.user = undefined;
  }

  /** Stops accepting connections. Resolves when all of them have closed. */
  close(): Promise<void> {
    this.onClosed();
    for (const socket of this.waiting) socket.destroy();
    if (this.server.listening) this.sockets.closeHandshaking(this.address.port);
    return new Promise((resolve) => this.server.close(() => resolve()));
  }

  private serve(socket: Socket): void {
    if (this.user) this.user.connected(socket);
    else this.hold(socket);
  }

  private drop(socket: Socket, why: DropReason = "connections"): void {
    this.user?.dropped(socket.remoteAddress ?? "", why);
    socket.destroy();
  }

  private hold(socket: Socket): void {
    this.waiting.add(socket);
    socket.on("error", closeSocket);
    socket.once("close", () => this.waiting.delete(socket));
  }
}

function contextOf({ cert, key, clientCa }: PortTls): tls.SecureContextOptions {
  // An unauthenticated client chooses the group and can replay its hello, and P-521 took 20 times as long as these
  // groups. With TLS 1.2, the curve of a client's certificate must be among them. The first group resists quantum
  // computers.
  const groups = ["X25519MLKEM768", "X25519", "P-256", ...(clientCa === undefined ? [] : ["P-384"])];
  return { cert, key, ca: clientCa, ecdhCurve: groups.join(":") };
}

/**
 * Returns when connections start to fail: when the first certificate of the chain expires, or the last authority for
 * clients. A file of authorities often keeps an old one next to its successor.
 */
function expiryOf({ cert, clientCa = "" }: PortTls): number {
  const expiries = (pem: string | Buffer): number[] =>
    Array.from(String(pem).matchAll(/-----BEGIN (\w+ )?CERTIFICATE-----[^-]+-----END [\w ]+-----/g), ([one]) =>
      new X509Certificate(one).validToDate.getTime(),
    );
  const authorities = expiries(clientCa);
  return Math.min(...expiries(cert), ...(authorities.length > 0 ? [Math.max(...authorities)] : []));
}

/** REST clients read `error` from the body, and Connect clients read `code` and `message`. */
const httpsNeeded = "This port uses HTTPS. Use a URL that begins with https://";
const plainBody = JSON.stringify({ error: httpsNeeded, code: "failed_precondition", message: httpsNeeded });

/** Responds to a client that has sent a request without TLS. */
function rejectPlainHttp(socket: Socket): void {
  const head = ["HTTP/1.1 400 Bad Request", "Content-Type: application/json", "Connection: close"];
  socket.setTimeout(plainTimeoutMs, closeSocket);
  socket.end(`${head.join("\r\n")}\r\nContent-Length: ${plainBody.length}\r\n\r\n${plainBody}`);
}
const plainTimeoutMs = 1000;

function closeSocket(this: Socket): void {
  this.destroy();
}
