/**
 * What callers hold before they have shown a credential: connections, or streams. Whether a newcomer has one is only
 * known once it was let in. So when there is no room, the client that holds the most must give up its oldest.
 */
export class Strangers<Item> {
  readonly #byClient = new Map<string, Set<Item>>();
  size = 0;

  add(client: string, item: Item): void {
    this.#byClient.set(client, (this.#byClient.get(client) ?? new Set<Item>()).add(item));
    this.size++;
  }

  delete(client: string, item: Item): void {
    const items = this.#byClient.get(client);
    if (items?.delete(item) !== true) return;
    this.size--;
    if (items.size === 0) this.#byClient.delete(client);
  }

  /** The oldest first. */
  of(client: string): ReadonlySet<Item> {
    return this.#byClient.get(client) ?? none;
  }

  /** What the client with the most holds. */
  most(): ReadonlySet<Item> {
    let most: ReadonlySet<Item> = none;
    for (const items of this.#byClient.values()) if (items.size > most.size) most = items;
    return most;
  }
}

const none: ReadonlySet<never> = new Set();
