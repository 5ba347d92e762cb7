// The tests in this folder show the faults that `src/node-patches/` prevents, in plain Node and without any of Corvo's
// code. Each test passes while Node has its fault. When one fails after a Node upgrade, its name says which patch can
// be removed. This file has what they share.
import { once } from "node:events";
import type { AddressInfo, Server, Socket } from "node:net";
import { onTestFinished } from "vitest";

export const ignore = (): void => {};

/** Listens on a free port of this machine until the test ends, and returns the port. */
export async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

/** Counts calls of `count`, and notes how many there were before the event loop could run anything else. */
export class Burst {
  private calls = 0;
  private readonly firstTurn = Promise.withResolvers<number>();
  readonly size = this.firstTurn.promise;

  readonly count = (): void => {
    if (this.calls++ === 0) setImmediate(() => this.firstTurn.resolve(this.calls));
  };
}
