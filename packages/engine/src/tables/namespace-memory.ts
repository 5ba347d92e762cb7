/** Numbers of namespaces are below this. */
const namespacesEnd = 65_536;

/**
 * Memory that each namespace takes for its jobs, unique keys and entities, in bytes: rows, index entries and texts. It
 * follows from the tables, so it is the same on all replicas and in no snapshot.
 */
export class NamespaceMemory {
  private readonly bytes = new Float64Array(namespacesEnd);
  /** Of all namespaces. */
  total = 0;

  add(namespace: number, bytes: number): void {
    this.total += bytes;
    this.bytes[namespace] += bytes;
  }

  of(namespace: number): number {
    return this.bytes[namespace] ?? 0;
  }

  /** The first namespace that takes another amount there. -1: none. */
  firstDifference(other: NamespaceMemory): number {
    const [mine, theirs] = [this.bytes, other.bytes];
    for (let namespace = 0; namespace < namespacesEnd; namespace++)
      if (mine[namespace] !== theirs[namespace]) return namespace;
    return -1;
  }
}
