import { commandFlags, decodeUtf8, readQueueScope } from "@corvo/protocol";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { wholeServer } from "../tables/entity-counts.js";
import type { State } from "./state.js";

/** For whom a command or a read runs. */
export interface Tenant {
  /** Number of the namespace; 0: `default`; `unknownNamespace`: one in which nothing was ever made. */
  readonly namespace: number;
  /** Reaches all namespaces: server administrators, and the server itself. */
  readonly allNamespaces: boolean;
  /** An admin of `default` who cannot reach the other namespaces. See `placement.ts`. */
  readonly isConfinedAdmin: boolean;
  /** The queues that a key is limited to, by their names in the namespace; undefined: all. */
  readonly inScope: ((queue: string) => boolean) | undefined;
  /** The text of `inScope`. Empty: all. */
  readonly queueScope: string;
  /** Name of an `unknownNamespace`. */
  readonly newName?: string;
}

export const unknownNamespace = -1;
/** Namespaces beside `default` that may ever have existed. */
export const namespacesMax = 65_534;
const namespaceBytesMax = 63;

/** The server itself, and callers with access to everything. */
export const everyTenant: Tenant = {
  namespace: 0,
  allNamespaces: true,
  isConfinedAdmin: false,
  inScope: undefined,
  queueScope: "",
};

const confinedAdmin: Tenant = { ...everyTenant, allNamespaces: false, isConfinedAdmin: true };

const tenants: Tenant[] = [];

/** A tenant that may use all queues of its namespace. */
export function tenantOf(namespace: number): Tenant {
  return (tenants[namespace + 1] ??= {
    namespace,
    allNamespaces: false,
    isConfinedAdmin: false,
    inScope: undefined,
    queueScope: "",
  });
}

/** The tenant of a caller, from the flags and the queue scope of its command. */
export function tenantOfCaller(flags: number, namespace: number, queueScope = ""): Tenant {
  if ((flags & commandFlags.allNamespaces) !== 0) return everyTenant;
  if ((flags & commandFlags.confinedAdmin) !== 0) return confinedAdmin;
  return queueScope === "" ? tenantOf(namespace) : scopedTenant(namespace, queueScope);
}

/** The same for a read or a dry run, which must not number a new namespace. */
export function tenantNamed(s: State, flags: number, namespace: string, queueScope?: string): Tenant {
  const number =
    namespace === "" ? 0 : namespaceNumber(s, nameBytes, 0, encoder.encodeInto(namespace, nameBytes).written);
  const tenant = tenantOfCaller(flags, number, queueScope);
  return tenant.namespace !== unknownNamespace ? tenant : { ...tenant, newName: namespace };
}
const encoder = new TextEncoder();
/** A name that does not fit is still too long for a namespace when it is cut. */
const nameBytes = new Uint8Array(2 * namespaceBytesMax);

function scopedTenant(namespace: number, queueScope: string): Tenant {
  const key = `${namespace} ${queueScope}`;
  let tenant = scoped.get(key);
  if (tenant === undefined) {
    if (scoped.size >= scopedMax) scoped.clear();
    tenant = {
      namespace,
      allNamespaces: false,
      isConfinedAdmin: false,
      inScope: readQueueScope(queueScope),
      queueScope,
    };
    scoped.set(key, tenant);
  }
  return tenant;
}
/** Tenants of keys with a queue scope, because parsing a scope takes longer than most commands. */
const scoped = new Map<string, Tenant>();
const scopedMax = 1000;

/** Number of the namespace that owns a webhook or policy which this tenant creates. */
export function ownerNumber({ allNamespaces, isConfinedAdmin, namespace }: Tenant): number {
  return allNamespaces || isConfinedAdmin ? wholeServer : namespace;
}

/** Name of the tenant's namespace. Empty: it reaches all. */
export function tenantName({ namespaceNames }: State, { allNamespaces, namespace, newName }: Tenant): string {
  return allNamespaces ? "" : (newName ?? namespaceNames[namespace]);
}

/** Name of an owner. Empty: the whole server. */
export function ownerName({ namespaceNames }: State, owner: number): string {
  return owner === wholeServer ? "" : namespaceNames[owner];
}

const nothing = new Uint8Array(0);

/** Number of a namespace; `unknownNamespace`: nothing was ever made there. */
export function namespaceNumber({ entities }: State, buf: Uint8Array, start: number, end: number): number {
  if (isDefault(buf, start, end)) return 0;
  const known = entities.find(EntityKind.namespaceNumber, noNamespace, buf, start, end);
  return known === -1 ? unknownNamespace : entities.int4(known, 0);
}

/** The same; a namespace that has no number gets one. `unknownNamespace`: there are too many. `place`: see `Placement.add`. */
export function numberedNamespace(s: State, buf: Uint8Array, start: number, end: number, place?: number): number {
  if (end < start) return unknownNamespace;
  const known = namespaceNumber(s, buf, start, end);
  if (known !== unknownNamespace) return known;
  const { entities } = s;
  const number = entities.count(EntityKind.namespaceNumber) + 1;
  if (number > namespacesMax || end - start > namespaceBytesMax) return unknownNamespace;
  const row = entities.add(EntityKind.namespaceNumber, noNamespace, buf, start, end, nothing, 0, 0);
  entities.setInt4(row, 0, number);
  s.namespaceNames[number] = decodeUtf8(buf.subarray(start, end));
  s.placement.add(entities, row, place);
  return number;
}

/** After a restore: what follows from the entities. */
export function namespacesRestored({ entities, namespaceNames, placement }: State): void {
  for (let row = entities.first(EntityKind.namespaceNumber); row !== -1; row = entities.following(row))
    namespaceNames[entities.int4(row, 0)] = decodeUtf8(entities.keyOf(row));
  placement.rebuild(entities);
}

const defaultBytes = new TextEncoder().encode("default");

function isDefault(buf: Uint8Array, start: number, end: number): boolean {
  if (end === start) return true;
  if (end - start !== defaultBytes.length) return false;
  for (let i = 0; i < defaultBytes.length; i++) if (buf[start + i] !== defaultBytes[i]) return false;
  return true;
}
