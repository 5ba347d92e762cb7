import { AuditEntryReader } from "@corvo/gen/corvo/internal/v1/auth_fast.js";
import { textOf } from "../state/command.js";
import { EntityKind, type EntityTable } from "../tables/entities.js";

/** All custom roles count as one, because callers can create any number of them. */
const builtInRoles = new Set(["readonly", "worker", "app", "operator", "admin"]);
const reader = new AuditEntryReader();

/** The rows of all namespaces, of one namespace, of one role in it, or of one principal with that role. */
class Share {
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

/**
 * Who has how many rows of the audit log, so that no caller can push out the rows of those who have fewer. Roles come
 * before principals, because a caller that may create keys has any number of names. It follows from the rows alone and
 * is not in snapshots.
 */
export class AuditShares {
  private readonly all = new Share();
  private lastSerial = 0;

  constructor(private readonly entities: EntityTable) {}

  /** Removes a row of one of these namespaces, and returns the number of its namespace. */
  removeOne(ofOwner: (owner: number) => boolean): number {
    const { entities } = this;
    this.follow();
    const row = entities.bySerial(
      EntityKind.audit,
      this.all.take((owner) => ofOwner(Number(owner))),
    );
    const owner = entities.namespace(row);
    entities.remove(row);
    return owner;
  }

  /** Counts the rows that were added since the last call. */
  private follow(): void {
    const { entities: e } = this;
    const added: number[] = [];
    for (let row = e.last(EntityKind.audit); row !== -1 && e.serial(row) > this.lastSerial; row = e.preceding(row))
      added.push(row);
    for (const row of added.reverse()) {
      const r = reader.read(e.textMemory(row), e.textStart(row), e.textEnd(row));
      const role = textOf(r.buf, r.roleStart, r.roleEnd);
      const principal = textOf(r.buf, r.principalStart, r.principalEnd);
      this.lastSerial = e.serial(row);
      this.all.add([String(e.namespace(row)), builtInRoles.has(role) ? role : "", principal], this.lastSerial);
    }
  }
}
