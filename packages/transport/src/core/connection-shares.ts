import type { ConnectionGuard } from "./connection-guard.js";
import { SharedLimit } from "./shared-limit.js";
import { Strangers } from "./strangers.js";

interface Place {
  readonly guard: ConnectionGuard;
  readonly client: string;
  /** Under these it is counted. Undefined: another connection has taken it. */
  names: readonly string[] | undefined;
}

/** The connections of a listener, shared by the clients (see SharedLimit and Strangers). */
export class ConnectionShares {
  readonly #limit: SharedLimit;
  readonly #strangers = new Strangers<Place>();

  /** `closed`: a connection was closed for lack of room. */
  constructor(
    max: number,
    private readonly closed: (peer: string) => void,
  ) {
    this.#limit = new SharedLimit(max);
  }

  /** Counts a connection until it closes. False: there is no room, and it was closed. */
  add(guard: ConnectionGuard, own: readonly string[]): boolean {
    const client = own.join();
    const names = this.#limit.add(own, 1) ? own : this.#takeFromStranger(client);
    if (names === undefined) {
      this.#close(guard);
      return false;
    }
    const place: Place = { guard, client, names };
    this.#strangers.add(client, place);
    guard.whenKnown(() => this.#strangers.delete(client, place));
    guard.socket.on("close", () => {
      this.#strangers.delete(client, place);
      if (place.names !== undefined) this.#limit.add(place.names, -1);
    });
    return true;
  }

  #takeFromStranger(client: string): readonly string[] | undefined {
    const most = this.#strangers.most();
    if (most.size <= this.#strangers.of(client).size) return undefined;
    const [oldest] = most;
    const { names } = oldest;
    oldest.names = undefined;
    this.#strangers.delete(oldest.client, oldest);
    this.#close(oldest.guard);
    return names;
  }

  #close(guard: ConnectionGuard): void {
    this.closed(guard.peer);
    guard.drop();
  }
}
