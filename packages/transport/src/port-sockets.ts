import type { Socket } from "node:net";

/** Sockets for each connection of the limit: there is room for spare connections and TLS handshakes, even when all are in use. */
export const socketsPerConnection = 1.1;

/** The open sockets of ports that share one limit. Each takes a descriptor of the process, also before a listener has it. */
export class PortSockets {
  #open = 0;
  readonly #max: number;
  readonly #unprovenMax: number;
  /** Those that have not completed their TLS handshake, by their addresses. */
  readonly #unproven = new Map<string, Socket>();

  constructor(connectionsMax: number) {
    this.#max = Math.ceil(connectionsMax * socketsPerConnection);
    this.#unprovenMax = Math.ceil(connectionsMax / 2);
  }

  /** Counts a socket until it closes. False: there is no room. */
  add(socket: Socket): boolean {
    if (this.#open >= this.#max) return false;
    this.#count(socket);
    return true;
  }

  /**
   * The same before a TLS handshake. Clients that begin none leave room for others: above half of all connections, or when
   * there is no more room, the oldest one is closed.
   */
  addUnproven(socket: Socket): boolean {
    const [oldest] = this.#unproven;
    if (oldest === undefined) {
      if (this.#open >= this.#max) return false;
    } else if (this.#open + 1 >= this.#max || this.#unproven.size >= this.#unprovenMax) {
      this.#unproven.delete(oldest[0]);
      oldest[1].destroy();
    }
    this.#count(socket);
    const ends = endsOf(socket);
    this.#unproven.set(ends, socket);
    socket.once("close", () => {
      if (this.#unproven.get(ends) === socket) this.#unproven.delete(ends);
    });
    return true;
  }

  /** The handshake of this TLS socket is complete. */
  proven(socket: Socket): void {
    this.#unproven.delete(endsOf(socket));
  }

  /** The plain socket below a TLS socket whose handshake is not complete. */
  below(socket: Socket): Socket | undefined {
    return this.#unproven.get(endsOf(socket));
  }

  closeUnproven(localPort: number): void {
    for (const socket of this.#unproven.values()) if (socket.localPort === localPort) socket.destroy();
  }

  #count(socket: Socket): void {
    this.#open++;
    socket.on("close", this.#closed);
  }

  readonly #closed = (): void => {
    this.#open--;
  };
}

/** A client can use one address and port for connections to different ones. */
const endsOf = ({ remoteAddress, remotePort, localAddress, localPort }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
