import { EntityKind, entityKindsMax } from "./entity-kinds.js";
import type { NamespaceMemory } from "./namespace-memory.js";

/** Owner of what concerns all namespaces: budgets, policies and webhooks of the whole server. */
export const wholeServer = 65_535;

/** Kinds that belong to a namespace. All others belong to the server as such: there are few of them, or they are small. */
const ofNamespaces = new Set<number>([
  EntityKind.batch,
  EntityKind.bulkItem,
  EntityKind.chain,
  EntityKind.chainJob,
  EntityKind.child,
  EntityKind.dependency,
  EntityKind.dependencyEdge,
  EntityKind.document,
  EntityKind.iteration,
  EntityKind.policy,
  EntityKind.queueDepth,
  EntityKind.schedule,
  EntityKind.scheduleSet,
  EntityKind.webhook,
  EntityKind.webhookDelivery,
  EntityKind.workerOrder,
]);

/** Number of entities by kind, and by kind and namespace. Also counts their memory for their namespaces. */
export class EntityCounts {
  private readonly all = new Int32Array(entityKindsMax);
  private readonly byNamespace = new Map<number, number>();
  private readonly changed = new Int32Array(entityKindsMax);
  private readonly bytesOfDocuments = new Map<number, number>();

  constructor(private readonly memory: NamespaceMemory) {}

  /** Counts an entity that was added (`by` 1) or will be removed (-1). */
  add(kind: number, namespace: number, by: 1 | -1, bytes: number): void {
    this.all[kind] += by;
    this.changed[kind]++;
    const owner = kind + namespace * entityKindsMax;
    const count = (this.byNamespace.get(owner) ?? 0) + by;
    if (count === 0) this.byNamespace.delete(owner);
    else this.byNamespace.set(owner, count);
    this.resize(kind, namespace, by * bytes);
  }

  /** The text of an entity changed by this many bytes. */
  resize(kind: number, namespace: number, bytes: number): void {
    if (ofNamespaces.has(kind)) this.memory.add(namespace, bytes);
    if (kind !== EntityKind.document) return;
    const sum = (this.bytesOfDocuments.get(namespace) ?? 0) + bytes;
    if (sum === 0) this.bytesOfDocuments.delete(namespace);
    else this.bytesOfDocuments.set(namespace, sum);
  }

  /** Like `share`, for the memory of documents. */
  documentBytes(namespace: number): { own: number; ofOthers: number } {
    let ofOthers = 0;
    for (const [owner, bytes] of this.bytesOfDocuments) if (owner !== 0) ofOthers += bytes;
    return { own: this.bytesOfDocuments.get(namespace) ?? 0, ofOthers };
  }

  of(kind: number): number {
    return this.all[kind];
  }

  /** For a change other than adding or removing that readers with copies must see. */
  noteChange(kind: number): void {
    this.changed[kind]++;
  }

  /** Rises whenever one of this kind is added or removed, and with `noteChange`. Not part of the state. */
  changes(kind: number): number {
    return this.changed[kind];
  }

  /** How many an owner has, and how many all namespaces except `default` have. */
  share(kind: number, namespace: number): { own: number; ofOthers: number } {
    const ofDefault = this.byNamespace.get(kind) ?? 0;
    const ofServer = this.byNamespace.get(kind + wholeServer * entityKindsMax) ?? 0;
    const own = this.byNamespace.get(kind + namespace * entityKindsMax) ?? 0;
    return { own, ofOthers: this.all[kind] - ofDefault - ofServer };
  }
}
