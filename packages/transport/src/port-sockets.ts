// Keeps the process from running out of file descriptors because of sockets that no listener has counted yet.

import type { Socket } from "node:net";

/**
 * The sockets that a port allows for each connection of the limit. The excess is for spare connections, probes and TLS
 * handshakes.
 */
export const socketsPerConnection = 1.1;

/** The open sockets of ports that share one limit. Each takes a descriptor of the process, also before a listener has it. */
export class PortSockets {
  #open = 0;
  readonly #max: number;
  readonly #handshakingMax: number;
  /** The sockets that have not completed their TLS handshake, by their addresses. */
  readonly #handshaking = new Map<string, Socket>();

  constructor(connectionsMax: number) {
    this.#max = Math.ceil(connectionsMax * socketsPerConnection);
    this.#handshakingMax = Math.ceil(connectionsMax / 2);
  }

  /** Counts a socket until it closes. Returns false if there is no room. */
  add(socket: Socket): boolean {
    if (this.#open >= this.#max) return false;
    this.#count(socket);
    return true;
  }

  /**
   * Counts a socket that still needs its TLS handshake. Clients that never start one must leave room for others, so the
   * oldest such socket is closed when they hold half of all connections or there is no room.
   */
  addHandshaking(socket: Socket): boolean {
    const [oldest] = this.#handshaking;
    if (oldest === undefined) {
      if (this.#open >= this.#max) return false;
    } else if (this.#open + 1 >= this.#max || this.#handshaking.size >= this.#handshakingMax) {
      this.#handshaking.delete(oldest[0]);
      oldest[1].destroy();
    }
    this.#count(socket);
    const ends = endsOf(socket);
    this.#handshaking.set(ends, socket);
    socket.once("close", () => {
      if (this.#handshaking.get(ends) === socket) this.#handshaking.delete(ends);
    });
    return true;
  }

  /** Records that a TLS socket has completed its handshake. */
  proven(socket: Socket): void {
    this.#handshaking.delete(endsOf(socket));
  }

  /** Returns the plain socket underneath a TLS socket whose handshake is incomplete. */
  below(socket: Socket): Socket | undefined {
    return this.#handshaking.get(endsOf(socket));
  }

  closeHandshaking(localPort: number): void {
    for (const socket of this.#handshaking.values()) if (socket.localPort === localPort) socket.destroy();
  }

  #count(socket: Socket): void {
    this.#open++;
    socket.on("close", this.#closed);
  }

  readonly #closed = (): void => {
    this.#open--;
  };
}

/**
 * Identifies a socket by both its ends, because a client can use one address and port for connections to different
 * servers.
 */
const endsOf = ({ remoteAddress, remotePort, localAddress, localPort }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
