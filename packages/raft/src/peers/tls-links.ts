// Implements `Links` with TLS. Nodes authenticate each other with the cluster key or with certificates.

import { createHash } from "node:crypto";
import type { AddressInfo, Socket } from "node:net";
import tls from "node:tls";
import type { Link, LinkEvents, Links, Listener } from "./links.js";
import { TlsLink } from "./tls-link.js";

const handshakeTimeoutMs = 3000;
const connectionsMax = 512;
/** The name of the links' own protocol in ALPN, which chooses what a connection carries. */
const linkProtocol = "corvo-raft";
/** With a shared key, Node would choose ChaCha20, which is slower than AES on processors that have instructions for that. */
const ciphers = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

export interface TlsLinksOptions {
  /** How nodes authenticate each other. */
  credentials: SharedKeys | Certificates;
  /**
   * The most connections that have not completed their handshake. Beyond it the oldest is closed, since a real node needs
   * only milliseconds. The default is 256.
   */
  unprovenMax?: number;
  /**
   * Called when a connection fails, mostly because the other side has another key or certificate, or is not listening.
   */
  onError?: (address: string, error: Error) => void;
  /** Called when a node has connected with a key that is not known here. */
  onUnknownKey?: (host: string) => void;
}

/**
 * Keys of 32 bytes that all nodes share. The first one that the other side also knows is used, so a new key can be put
 * in front of the old one, node by node.
 */
export interface SharedKeys {
  keys: readonly Uint8Array[];
}

/**
 * Certificates in PEM format. Both sides need one that `ca` has signed, and the accepting side's must name its host.
 */
export interface Certificates {
  cert: string | Buffer;
  key: string | Buffer;
  ca: string | Buffer;
}

/** Connections over TLS 1.3. Without the key or a certificate no byte passes. */
export class TlsLinks implements Links {
  readonly #options: TlsLinksOptions;
  readonly #keys: readonly { psk: Buffer; identity: string }[];
  readonly #common: tls.SecureContextOptions & { ecdhCurve: string };
  /** Which key the last connection to an address tried, where that was not the first. */
  readonly #keyIndex = new Map<string, number>();
  readonly #others = new Map<string, (socket: tls.TLSSocket) => void>();

  /** Throws a RangeError for keys that are not safe, and what `tls` throws for certificates that it cannot read. */
  constructor(options: TlsLinksOptions) {
    const { credentials } = options;
    const keys = "keys" in credentials ? credentials.keys : undefined;
    if (keys !== undefined && (keys.length === 0 || keys.some(({ length }) => length !== 32)))
      throw new RangeError("the cluster needs at least one key, and each key needs 32 bytes");
    this.#options = options;
    this.#keys = (keys ?? []).map((key) => ({ psk: Buffer.from(key), identity: identityOf(key) }));
    const certificates = "keys" in credentials ? {} : credentials;
    this.#common = { minVersion: "TLSv1.3", ecdhCurve: "X25519", ciphers, ...certificates };
    tls.createSecureContext(this.#common);
  }

  dial(address: string, events: LinkEvents): Link {
    const socket = this.connect(address, linkProtocol);
    return socket === undefined ? this.#neverConnected(address, events) : new TlsLink(socket, () => events);
  }

  /**
   * Connects with the same credentials for another protocol, given by its ALPN name. Returns undefined if the address
   * is invalid.
   */
  connect(address: string, protocol: string): tls.TLSSocket | undefined {
    const target = parseAddress(address);
    if (target === undefined) return undefined;
    const index = this.#keyIndex.get(address) ?? 0;
    const key = this.#keys[index];
    const socket = tls.connect({
      ...this.#common,
      ...target,
      ALPNProtocols: [protocol],
      rejectUnauthorized: true, // This overrides the environment.
      ...(key && { pskCallback: () => key, checkServerIdentity: rejectCertificate }),
    });
    let isHandshaking = false;
    socket.once("connect", () => {
      isHandshaking = true;
    });
    socket.once("secureConnect", () => {
      isHandshaking = false;
    });
    socket.on("error", (error) => {
      // Any error can mean that the key was rejected: a pending write reports it as EPROTO, and a proxy as a reset.
      if (isHandshaking && this.#keys.length > 1) this.#keyIndex.set(address, (index + 1) % this.#keys.length);
      this.#options.onError?.(address, error);
    });
    return socket;
  }

  /** Accepts connections for another protocol at the port of `listen`. They have passed the same check. */
  accept(protocol: string, take: (socket: tls.TLSSocket) => void): void {
    this.#others.set(protocol, take);
  }

  async listen(address: string, accept: (link: Link) => LinkEvents): Promise<Listener> {
    const target = parseAddress(address);
    if (target === undefined) throw new RangeError(notAnAddress(address));
    const server = tls.createServer({
      ...this.#common,
      handshakeTimeout: handshakeTimeoutMs,
      ALPNCallback: ({ protocols }) => protocols.find((name) => name === linkProtocol || this.#others.has(name)),
      ...(this.#keys.length > 0
        ? { pskCallback: (socket: tls.TLSSocket, identity: string) => this.#keyOf(identity, socket) }
        : { requestCert: true, rejectUnauthorized: true }),
    });
    server.maxConnections = connectionsMax;
    const failed = (socket: tls.TLSSocket, error: Error) =>
      this.#options.onError?.(`${socket.remoteAddress ?? "unknown"}:${socket.remotePort ?? 0}`, error);
    limitUnproven(server, this.#options.unprovenMax);
    server.on("tlsClientError", (error, socket) => {
      failed(socket, error);
      socket.destroy(); // After a timeout, Node leaves the socket open.
    });
    server.on("secureConnection", (socket) => {
      socket.on("error", (error) => failed(socket, error));
      if (socket.alpnProtocol === linkProtocol) new TlsLink(socket, accept);
      else if (socket.alpnProtocol) this.#others.get(socket.alpnProtocol)?.(socket);
      else socket.destroy(); // The client did not use ALPN.
    });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(target, resolve);
    });
    server.on("error", (error) => this.#options.onError?.(address, error));
    return listenerOf(server);
  }

  #keyOf(identity: string, socket: tls.TLSSocket): Buffer | null {
    const known = this.#keys.find((key) => key.identity === identity);
    if (known === undefined) this.#options.onUnknownKey?.(socket.remoteAddress ?? "unknown");
    return known?.psk ?? null;
  }

  #neverConnected(address: string, events: LinkEvents): Link {
    const timer = setImmediate(() => {
      this.#options.onError?.(address, new RangeError(notAnAddress(address)));
      events.closed(false);
    });
    return { unsentBytes: 0, send: () => {}, close: () => clearImmediate(timer) };
  }
}

/** The other side may ignore an offered key and show a certificate instead (RFC 8446 §4.2.11). Node calls this only then. */
const rejectCertificate = (): Error =>
  new Error(
    "the other side presented a TLS certificate instead of the cluster key, so it is not a node of this cluster",
  );

/**
 * Keeps clients without a key from locking nodes out. Above the limit, the connection that has waited longest for its
 * handshake is closed.
 */
function limitUnproven(server: tls.Server, unprovenMax = 256): void {
  const unproven = new Map<string, Socket>();
  const clientOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
  server.on("secureConnection", (socket) => unproven.delete(clientOf(socket)));
  server.on("connection", (socket: Socket) => {
    const client = clientOf(socket);
    const [oldest] = unproven;
    if (unproven.size >= unprovenMax) {
      unproven.delete(oldest[0]);
      oldest[1].destroy();
    }
    unproven.set(client, socket);
    socket.once("close", () => {
      if (unproven.get(client) === socket) unproven.delete(client);
    });
  });
}

function listenerOf(server: tls.Server): Listener {
  const { address, family, port } = server.address() as AddressInfo;
  return {
    address: `${family === "IPv6" ? `[${address}]` : address}:${port}`,
    // Does not wait for the callback: it comes only when the last connection has ended.
    close: async () => void server.close(),
  };
}

/** Tells the other side which key is meant, without saying anything about the key. */
const identityOf = (key: Uint8Array): string =>
  createHash("sha256").update("corvo peer key").update(key).digest("hex").slice(0, 16);

/** Parses `host:port`, `[::1]:port`, or `:port` for all interfaces. */
function parseAddress(address: string): { host?: string; port: number } | undefined {
  const [, host, port] = /^(.*):(\d{1,5})$/.exec(address) ?? [];
  if (port === undefined || Number(port) > 65_535) return undefined;
  return { host: host.replace(/^\[(.*)\]$/, "$1") || undefined, port: Number(port) };
}

const notAnAddress = (address: string): string =>
  `${address} is not a valid address; use host:port, such as node-1:9400`;
