/**
 * A limit that clients share so that none of them can lock out the others: a client may hold no more than what is left.
 * The first one gets half of everything, the second one half of the rest, and so on. As parts are returned and taken
 * again, the shares become equal.
 */
export class SharedLimit {
  used = 0;
  readonly #held = new Map<string, number>();

  constructor(readonly max: number) {}

  heldBy(name: string): number {
    return this.#held.get(name) ?? 0;
  }

  /**
   * Adds to what a client holds. False: that is too much, and nothing has changed. `client`: the names under which it is
   * counted, for example its namespace and its key; their sum counts. Without names, only the whole limit applies.
   */
  add(client: readonly string[], amount: number): boolean {
    if (amount > 0) {
      let held = 0;
      for (const name of client) held += (this.#held.get(name) ?? 0) + amount;
      if (held > this.max - this.used - amount) return false;
    }
    this.used += amount;
    for (const name of client) {
      const now = (this.#held.get(name) ?? 0) + amount;
      if (now === 0) this.#held.delete(name);
      else this.#held.set(name, now);
    }
    return true;
  }
}
