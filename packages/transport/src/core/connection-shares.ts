import type { ClientNames } from "./budget.js";
import type { ConnectionGuard } from "./connection-guard.js";
import { SharedLimit } from "./shared-limit.js";
import { Strangers } from "./strangers.js";

interface Place {
  readonly guard: ConnectionGuard;
  /** Where it is listed, and under which name: its address or, among the known ones, its tenant. Undefined: it has ended. */
  list: Strangers<Place> | undefined;
  client: string;
  /** Under these it is counted. Undefined: it is a spare one. */
  names: readonly string[] | undefined;
}

/** Number of spare places, as a part of the limit. The port leaves room for them. */
const spareShare = 1 / 20;

/**
 * The connections of a listener, shared by the clients (see SharedLimit and Strangers). A tenant with many addresses can
 * fill the limit, so newcomers then get a spare place. Only a credential lets them take the place of a known connection.
 */
export class ConnectionShares {
  readonly #limit: SharedLimit;
  readonly #strangers = new Strangers<Place>();
  readonly #known = new Strangers<Place>();
  readonly #spare = new Strangers<Place>();

  /** `closed`: a connection was closed for lack of room. */
  constructor(
    max: number,
    private readonly namesOf: ClientNames,
    private readonly closed: (peer: string) => void,
  ) {
    this.#limit = new SharedLimit(max);
  }

  /** Counts a connection until it closes. False: there is no room, and it was closed. */
  add(guard: ConnectionGuard): boolean {
    const own = this.namesOf(undefined, guard.peer);
    const client = own.join();
    const names = this.#limit.add(own, 1) ? own : this.#replace(this.#strangers, client)?.names;
    if (names === undefined && !this.#findSpare(client)) {
      this.#close(guard);
      return false;
    }
    const place: Place = { guard, list: undefined, client, names };
    move(place, names === undefined ? this.#spare : this.#strangers, client);
    guard.whenKnown(() => this.#becameKnown(place));
    guard.socket.on("close", () => {
      if (place.list !== undefined && place.names !== undefined) this.#limit.add(place.names, -1);
      move(place, undefined, "");
    });
    return true;
  }

  #findSpare(client: string): boolean {
    const { max } = this.#limit;
    if (this.#known.size <= max / 2) return false;
    return this.#spare.size < Math.floor(max * spareShare) || this.#replace(this.#spare, client) !== undefined;
  }

  #becameKnown(place: Place): void {
    if (place.list === undefined) return;
    const [tenant = ""] = this.namesOf(place.guard.caller, place.guard.peer);
    // With a lead of one, two tenants would take the same place from each other again and again.
    place.names ??= this.#replace(this.#known, tenant, 2)?.names;
    if (place.names !== undefined) move(place, this.#known, tenant);
  }

  /** Closes and returns the oldest connection of the client with the most, if that has `lead` more than this client. */
  #replace(list: Strangers<Place>, client: string, lead = 1): Place | undefined {
    const most = list.most();
    if (most.size < list.of(client).size + lead) return undefined;
    const [oldest] = most;
    move(oldest, undefined, "");
    this.#close(oldest.guard);
    return oldest;
  }

  #close(guard: ConnectionGuard): void {
    this.closed(guard.peer);
    guard.drop();
  }
}

function move(place: Place, list: Strangers<Place> | undefined, client: string): void {
  place.list?.delete(place.client, place);
  place.list = list;
  place.client = client;
  list?.add(client, place);
}
