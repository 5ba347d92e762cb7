// Lets health probes through at the connection limit, because an orchestrator would otherwise restart a server that is
// only busy.

import type { Clock } from "@corvo/protocol";
import type { ConnectionGuard } from "./connection-guard.js";

/** The number of slots, as a fraction of the connection limit. The port leaves room for them. */
const slotShare = 1 / 25;
/** How long a connection may keep its slot. */
const slotMs = 5000;

/**
 * Keeps a few connections beyond the limit open until they have shown what they want. Such a connection is closed when it
 * requests anything but a probe, when a newer one needs its slot, or after a few seconds.
 */
export class ProbeSlots {
  readonly #open = new Set<ConnectionGuard>();

  /** `closed` is called for each connection that is closed for lack of room. Without `paths`, there are no slots. */
  constructor(
    private readonly connectionsMax: number,
    private readonly paths: ReadonlySet<string> | undefined,
    private readonly clock: Clock,
    private readonly closed: (peer: string) => void,
  ) {}

  /** Takes a connection for which the limit has no room. Returns false if it has closed the connection instead. */
  add(guard: ConnectionGuard): boolean {
    const close = (): void => {
      this.#open.delete(guard);
      if (!guard.socket.destroyed) this.closed(guard.peer);
      guard.drop();
    };
    if (this.paths === undefined) {
      close();
      return false;
    }
    const [oldest] = this.#open;
    if (this.#open.size >= Math.floor(this.connectionsMax * slotShare)) oldest?.closeOverLimit?.();
    this.#open.add(guard);
    guard.allowedPaths = this.paths;
    guard.closeOverLimit = close;
    const cancelTimer = this.clock.after(slotMs, close);
    guard.socket.once("close", () => {
      cancelTimer();
      this.#open.delete(guard);
    });
    return true;
  }
}
