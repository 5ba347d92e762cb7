// A map for jobs and requests, which come and go many times a second.
//
// A long-lived `Map` or `Set` keeps deleted entries alive until the next full garbage collection. V8 replaces its hash table
// after a few changes, and the discarded table keeps its entries and points to the new table. Once one table has reached the old
// generation, every minor collection copies all later tables and their payloads, which pauses the process for 10 ms or more.
// Moving the entries to a new `Map` from time to time breaks that chain.

/** The map is copied once the deletions exceed its size by this number, so that a deletion takes constant time on average. */
const deletionsMin = 16;

export class InFlight<Key, Value> {
  private map = new Map<Key, Value>();
  private deletions = 0;

  get size(): number {
    return this.map.size;
  }

  /** The value whose key was added first, or undefined if the map is empty. */
  get oldest(): Value | undefined {
    return this.map.values().next().value;
  }

  get(key: Key): Value | undefined {
    return this.map.get(key);
  }

  set(key: Key, value: Value): void {
    this.map.set(key, value);
  }

  delete(key: Key): void {
    this.map.delete(key);
    if (++this.deletions < deletionsMin + this.map.size) return;
    this.deletions = 0;
    this.map = new Map(this.map);
  }

  /** Returns a copy of the keys, from the oldest to the newest. */
  keys(): Key[] {
    return [...this.map.keys()];
  }

  /** Returns a copy of the values, in the order of `keys`. */
  values(): Value[] {
    return [...this.map.values()];
  }
}
