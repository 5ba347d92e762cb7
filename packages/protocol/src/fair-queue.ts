// A queue that serves several clients round-robin, so that a client with many waiting items cannot starve the others.

export class FairQueue<Item> {
  /** The items of each client. The first client in the map is served next. */
  readonly #waiting = new Map<string, Item[]>();

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  add(client: string, item: Item): void {
    const items = this.#waiting.get(client);
    if (items === undefined) this.#waiting.set(client, [item]);
    else items.push(item);
  }

  /** Removes a waiting item. Returns false if the item is not in the queue. */
  remove(client: string, item: Item): boolean {
    const items = this.#waiting.get(client) ?? [];
    const at = items.indexOf(item);
    if (at < 0) return false;
    items.splice(at, 1);
    if (items.length === 0) this.#waiting.delete(client);
    return true;
  }

  /** Removes and returns the oldest item of one client, regardless of whose turn it is. */
  takeOf(client: string): Item | undefined {
    const item = this.#waiting.get(client)?.[0];
    if (item !== undefined) this.remove(client, item);
    return item;
  }

  /** Removes and returns the oldest item of the next client, or undefined if the queue is empty. */
  take(): Item | undefined {
    for (const [client, items] of this.#waiting) {
      const item = items.shift();
      if (items.length > 0 && this.#waiting.size === 1) return item; // Moving a key makes the map allocate.
      this.#waiting.delete(client);
      if (items.length > 0) this.#waiting.set(client, items);
      return item;
    }
    return undefined;
  }
}
