// Restarts the server inside the running process, after it has restored a backup or received a snapshot from the
// leader. The port stays open, and new connections wait until the restarted server takes over the port.
import { sleep, systemClock } from "@corvo/protocol";
import type { Port } from "@corvo/transport";

/**
 * How many milliseconds to wait before responding to a restore request. A restore restarts the server, which closes
 * idle connections. The delay lets the client notice that, so that it does not send its next request on a closed
 * connection.
 */
const closingNoticedMs = 50;

/**
 * Lets the running server ask `runServer` for a restart, and hands over the open network port so that the new server
 * can reuse it.
 */
export class Restart {
  private resolve: (port: Port) => void = () => {};
  /**
   * Resolves when a restart has been requested. The value is the open network port, which the new server takes over.
   */
  readonly requested = new Promise<Port>((resolve) => {
    this.resolve = resolve;
  });
  /**
   * Detaches the open network port from the running server without closing it, and returns the port. Returns undefined
   * if the server is already stopping.
   */
  release: () => Port | undefined = () => undefined;

  /**
   * Requests a restart of the server. Call this once the new data, such as a restored backup, is ready on disk. The
   * handler of a restore request should send its response when the returned promise resolves.
   */
  readonly request = async (): Promise<void> => {
    const port = this.release();
    if (port === undefined) return;
    await sleep(systemClock, closingNoticedMs);
    // The restart waits for the next turn of the event loop, so that the response is sent first.
    setImmediate(() => this.resolve(port));
  };
}
