// Decides which row a full audit log drops, so that no caller can push out the rows of callers who have fewer.

/**
 * All other roles count as one, because callers can create any number of them. That includes `on-call`, which old logs
 * can have as a custom role.
 */
export const builtInRoles = new Set(["readonly", "worker", "app", "operator", "admin"]);

/** The rows of all namespaces, of one namespace, of one role in it, or of one principal with that role. */
export class Share {
  count = 0;
  readonly parts = new Map<string, Share>();
  /** Only of a principal, oldest first. */
  readonly serials: number[] = [];

  get oldest(): number {
    let oldest = this.serials[0] ?? Number.POSITIVE_INFINITY;
    for (const part of this.parts.values()) oldest = Math.min(oldest, part.oldest);
    return oldest;
  }

  add([name, ...rest]: readonly string[], serial: number): void {
    this.count++;
    if (name === undefined) return void this.serials.push(serial);
    const part = this.parts.get(name) ?? new Share();
    this.parts.set(name, part);
    part.add(rest, serial);
  }

  /** Removes the oldest row of the largest part, and returns its serial. `among`: which parts may lose it. */
  take(among: (name: string) => boolean = () => true): number {
    this.count--;
    if (this.parts.size === 0) return this.serials.shift()!;
    let largest: [name: string, part: Share] | undefined;
    for (const one of this.parts)
      if (among(one[0]) && (largest === undefined || one[1].losesBefore(largest[1]))) largest = one;
    const [name, part] = largest!;
    if (part.count === 1) this.parts.delete(name);
    return part.take();
  }

  private losesBefore(other: Share): boolean {
    return this.count === other.count ? this.oldest < other.oldest : this.count > other.count;
  }
}
