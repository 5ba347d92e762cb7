/** Waiting items of several clients, which take turns. */
export class FairQueue<Item> {
  /** The client whose turn is next comes first. */
  readonly #waiting = new Map<string, Item[]>();

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  add(client: string, item: Item): void {
    const items = this.#waiting.get(client);
    if (items === undefined) this.#waiting.set(client, [item]);
    else items.push(item);
  }

  /** Takes an item out before its turn. False: it does not wait. */
  remove(client: string, item: Item): boolean {
    const items = this.#waiting.get(client) ?? [];
    const at = items.indexOf(item);
    if (at < 0) return false;
    items.splice(at, 1);
    if (items.length === 0) this.#waiting.delete(client);
    return true;
  }

  /** The oldest item of this client, out of turn. */
  takeOf(client: string): Item | undefined {
    const item = this.#waiting.get(client)?.[0];
    if (item !== undefined) this.remove(client, item);
    return item;
  }

  /** The oldest item of the client whose turn it is. Undefined: nothing waits. */
  take(): Item | undefined {
    for (const [client, items] of this.#waiting) {
      this.#waiting.delete(client);
      const item = items.shift();
      if (items.length > 0) this.#waiting.set(client, items);
      return item;
    }
    return undefined;
  }
}
