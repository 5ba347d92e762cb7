// Cuts the connections between the nodes of this process, by their peer addresses.
import type { Socket } from "node:net";
import { TlsLinks } from "@corvo/raft";
import { vi } from "vitest";
import { cleanUps } from "./clean-up.js";

/** Create it before the nodes start, so that it knows all their connections. */
export class Partitions {
  readonly #ownAddress = new WeakMap<TlsLinks, string>();
  readonly #connections = new Map<Socket, { from: TlsLinks; to: string }>();
  #isolated: readonly string[] = [];

  constructor() {
    const partitions = this;
    const { listen, connect } = TlsLinks.prototype;
    const spies = [
      vi.spyOn(TlsLinks.prototype, "listen").mockImplementation(function (this: TlsLinks, address, accept) {
        partitions.#ownAddress.set(this, address);
        return listen.call(this, address, accept);
      }),
      vi.spyOn(TlsLinks.prototype, "connect").mockImplementation(function (this: TlsLinks, to, protocol) {
        const socket = connect.call(this, to, protocol);
        if (socket === undefined) return undefined;
        partitions.#connections.set(socket, { from: this, to });
        socket.once("close", () => partitions.#connections.delete(socket));
        setImmediate(() => partitions.#cut());
        return socket;
      }),
    ];
    cleanUps.push(() => {
      for (const spy of spies) spy.mockRestore();
    });
  }

  /** Breaks every connection from or to these addresses until `heal` is called. */
  isolate(addresses: readonly string[]): void {
    this.#isolated = addresses;
    this.#cut();
  }

  heal(): void {
    this.#isolated = [];
  }

  #cut(): void {
    for (const [socket, { from, to }] of this.#connections)
      if (this.#isolated.some((address) => address === to || address === this.#ownAddress.get(from)))
        socket.destroy(new Error("The test has cut this connection."));
  }
}
