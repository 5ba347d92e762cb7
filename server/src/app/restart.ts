// Restarts the server inside the running process, after it has restored a backup or received a snapshot from the
// leader. The port stays open, and new connections wait until the restarted server takes over the port.
import { sleep, systemClock } from "@corvo/protocol";
import type { Port } from "@corvo/transport";

/**
 * How long to wait before responding to a restore. Clients must notice that their idle connections were closed before
 * they read the response and send their next request.
 */
const closingNoticedMs = 50;

/** Passes a request for a restart, along with the open port, from the running server to `runServer`. */
export class Restart {
  private resolve: (port: Port) => void = () => {};
  /** Resolves with the port when the server must stop and be replaced. */
  readonly requested = new Promise<Port>((resolve) => {
    this.resolve = resolve;
  });
  /** Takes the port away from the listener. Returns undefined if the server is stopping. */
  release: () => Port | undefined = () => undefined;

  /**
   * Requests the restart. Call it once the new data is ready. A restore request should send its response when the
   * returned promise resolves.
   */
  readonly request = async (): Promise<void> => {
    const port = this.release();
    if (port === undefined) return;
    await sleep(systemClock, closingNoticedMs);
    // The restart waits for the next turn of the event loop, so that the response is sent first.
    setImmediate(() => this.resolve(port));
  };
}
