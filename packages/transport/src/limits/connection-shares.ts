// Decides which connection to close when the server has reached its connection limit, so that no client can lock out
// the others.

import type { ConnectionGuard } from "./connection-guard.js";
import type { ClientNames } from "./memory-budget.js";
import { SharedLimit } from "./shared-limit.js";
import { UnauthenticatedPool } from "./unauthenticated-pool.js";

interface Slot {
  readonly guard: ConnectionGuard;
  /**
   * The pool that lists the connection, which is undefined once it has closed. `client` is its name there: its address,
   * or its tenant once it has authenticated.
   */
  list: UnauthenticatedPool<Slot> | undefined;
  client: string;
  /** The names under which the connection counts towards the limit. This is undefined for a spare slot. */
  names: readonly string[] | undefined;
}

/** The number of spare slots, as a fraction of the limit. The port leaves room for them. */
const spareShare = 1 / 20;

/**
 * Shares a listener's connection limit among clients (see SharedLimit and UnauthenticatedPool). A tenant with many
 * addresses can still fill the limit, so new connections then get a spare slot. They can replace an authenticated
 * connection only after they have authenticated themselves.
 */
export class ConnectionShares {
  readonly #limit: SharedLimit;
  readonly #unauthenticated = new UnauthenticatedPool<Slot>();
  readonly #known = new UnauthenticatedPool<Slot>();
  readonly #spare = new UnauthenticatedPool<Slot>();

  /** `closed` is called for each connection that is closed to make room for another. */
  constructor(
    max: number,
    private readonly namesOf: ClientNames,
    private readonly closed: (peer: string) => void,
  ) {
    this.#limit = new SharedLimit(max);
  }

  /** Counts a connection until it closes. Returns false if there is no room. */
  add(guard: ConnectionGuard): boolean {
    const own = this.namesOf(undefined, guard.peer);
    const client = own.join();
    const names = this.#limit.add(own, 1) ? own : this.#replace(this.#unauthenticated, client)?.names;
    if (names === undefined && !this.#findSpare(client)) return false;
    const slot: Slot = { guard, list: undefined, client, names };
    move(slot, names === undefined ? this.#spare : this.#unauthenticated, client);
    guard.whenKnown(() => this.#onAuthenticated(slot));
    guard.socket.on("close", () => {
      if (slot.list !== undefined && slot.names !== undefined) this.#limit.add(slot.names, -1);
      move(slot, undefined, "");
    });
    return true;
  }

  #findSpare(client: string): boolean {
    const { max } = this.#limit;
    if (this.#known.size <= max / 2) return false;
    return this.#spare.size < Math.floor(max * spareShare) || this.#replace(this.#spare, client) !== undefined;
  }

  #onAuthenticated(slot: Slot): void {
    if (slot.list === undefined) return;
    const [tenant = ""] = this.namesOf(slot.guard.caller, slot.guard.peer);
    // With a lead of only one, two tenants would keep taking the same slot from each other.
    slot.names ??= this.#replace(this.#known, tenant, 2)?.names;
    if (slot.names !== undefined) move(slot, this.#known, tenant);
  }

  /**
   * Closes and returns the oldest connection of the client that has the most, provided it has `lead` more than
   * `client`.
   */
  #replace(list: UnauthenticatedPool<Slot>, client: string, lead = 1): Slot | undefined {
    const largest = list.largestHolding();
    if (largest.size < list.of(client).size + lead) return undefined;
    const [oldest] = largest;
    move(oldest, undefined, "");
    this.#close(oldest.guard);
    return oldest;
  }

  #close(guard: ConnectionGuard): void {
    this.closed(guard.peer);
    guard.drop();
  }
}

function move(slot: Slot, list: UnauthenticatedPool<Slot> | undefined, client: string): void {
  slot.list?.delete(slot.client, slot);
  slot.list = list;
  slot.client = client;
  list?.add(client, slot);
}
